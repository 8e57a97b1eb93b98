/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/host/vfio-user.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd-msg.h"
#include "base/spinlock.h"
#include "base/syscalls.h"

/* A client that takes no reply for this long has given up on it. */
#define SEND_TIMEOUT_S 5

#define STRING_OF(X) #X
#define STRING(X) STRING_OF(X)

/* One command and its reply. */
struct call {
    const uint8_t *payload;     /* Not aligned. */
    size_t size;                /* Of 'payload', bytes. */
    int *fds;                   /* A handler puts -1 for one that it keeps. */
    size_t n_fds;

    uint8_t *reply;             /* Room for an access with its data. */
    size_t reply_size;
    int reply_fds[VFU_MAX_SIGNALS];
    size_t n_reply_fds;
};

static void
put(struct call *call, const void *data, size_t size)
{
    memcpy(call->reply + call->reply_size, data, size);
    call->reply_size += size;
}

/* Does the JSON of a VERSION give 'quoted_name' the value true?  No other part
 * of that text matters, so it is not parsed further. */
static bool
is_proposed(const struct call *call, const char *quoted_name)
{
    static const char blanks[] = " \t\r\n";
    size_t size = call->size - sizeof(struct vfu_version);
    char json[VFU_MAX_MESSAGE];

    memcpy(json, call->payload + sizeof(struct vfu_version), size);
    json[size] = '\0';

    const char *p = strstr(json, quoted_name);
    if (!p) {
        return false;
    }
    p += strlen(quoted_name);
    p += strspn(p, blanks);
    return *p == ':' && !strncmp(p + 1 + strspn(p + 1, blanks), "true", 4);
}

/* The client's limits concern what a server sends unasked, and this one sends
 * nothing.  QEMU warns of a capability that it has not proposed, and its
 * buffer for the reply is the request. */
static int
handle_version(struct vfu_server *server, struct call *call)
{
    static const char capabilities[] =
        "{\"capabilities\":{\"max_msg_fds\":" STRING(VFU_MAX_FDS)
        ",\"max_data_xfer_size\":" STRING(VFU_MAX_DATA)
        ",\"write_multiple\":true";
    static const char own_migration[] = "," VFU_OWN_MIGRATION ":true";
    static const char ioeventfds[] = "," VFU_IOEVENTFDS ":true";
    struct vfu_version version;

    memcpy(&version, call->payload, sizeof version);
    if (version.major) {
        server->ops->complain(server->aux, "the client speaks another major "
                              "version of vfio-user than 0; use QEMU 10.1 or "
                              "later with -device vfio-user-pci");
        return ENOTSUP;
    }
    version.minor = 0;
    put(call, &version, sizeof version);
    put(call, capabilities, strlen(capabilities));
    if (!server->keeps_blocker && is_proposed(call, VFU_OWN_MIGRATION)) {
        put(call, own_migration, strlen(own_migration));
    }
    if (server->ops->offer_signals && is_proposed(call, VFU_IOEVENTFDS)
        && server->ops->offer_signals(server->aux)) {
        put(call, ioeventfds, strlen(ioeventfds));
    }
    put(call, "}}", sizeof "}}");
    server->stream->greeted = true;
    return 0;
}

static int
handle_dma_map(struct vfu_server *server, struct call *call)
{
    struct vfu_dma_map map;

    memcpy(&map, call->payload, sizeof map);
    return server->ops->dma_map(server->aux, &map,
                                call->n_fds ? call->fds[0] : -1);
}

static int
handle_dma_unmap(struct vfu_server *server, struct call *call)
{
    struct vfu_dma_unmap unmap;

    memcpy(&unmap, call->payload, sizeof unmap);
    if (unmap.flags & ~VFU_DMA_UNMAP_ALL) {
        return ENOTSUP;
    }
    put(call, &unmap, sizeof unmap);
    return unmap.flags
           ? server->ops->dma_unmap(server->aux, 0, UINT64_MAX)
           : server->ops->dma_unmap(server->aux, unmap.addr, unmap.size);
}

static int
handle_get_info(struct vfu_server *server, struct call *call)
{
    const struct vfu_device_info info = {
        .argsz = sizeof info,
        .flags = VFIO_DEVICE_FLAGS_RESET | VFIO_DEVICE_FLAGS_PCI,
        .n_regions = VFIO_PCI_NUM_REGIONS,
        .n_irqs = VFIO_PCI_NUM_IRQS,
    };

    put(call, &info, sizeof info);
    return 0;
}

static int
handle_get_region_info(struct vfu_server *server, struct call *call)
{
    struct vfio_region_info asked;

    memcpy(&asked, call->payload, sizeof asked);
    if (asked.index >= VFIO_PCI_NUM_REGIONS) {
        return EINVAL;
    }
    const struct vfu_region *region = &server->regions[asked.index];
    struct vfio_region_info info = { .argsz = sizeof info,
                                     .index = asked.index,
                                     .size = region->size };
    if (region->size) {
        info.flags = VFIO_REGION_INFO_FLAG_READ | VFIO_REGION_INFO_FLAG_WRITE;
    }
    if (!region->size || region->fd < 0) {
        put(call, &info, sizeof info);
        return 0;
    }

    /* A client that gave too little room learns the size and asks again. */
    const struct vfio_region_info_cap_sparse_mmap sparse = {
        .header = { .id = VFIO_REGION_INFO_CAP_SPARSE_MMAP, .version = 1 },
        .nr_areas = 1,
    };
    const struct vfio_region_sparse_mmap_area area = {
        .offset = 0, .size = region->map_size,
    };
    info.argsz += sizeof sparse + sizeof area;
    info.flags |= VFIO_REGION_INFO_FLAG_MMAP;
    if (asked.argsz >= info.argsz) {
        info.flags |= VFIO_REGION_INFO_FLAG_CAPS;
        info.cap_offset = sizeof info;
    }
    put(call, &info, sizeof info);
    if (info.cap_offset) {
        put(call, &sparse, sizeof sparse);
        put(call, &area, sizeof area);
    }
    call->reply_fds[call->n_reply_fds++] = region->fd;
    return 0;
}

static int
handle_get_region_io_fds(struct vfu_server *server, struct call *call)
{
    struct vfu_region_io_fds asked;

    memcpy(&asked, call->payload, sizeof asked);
    if (asked.index >= VFIO_PCI_NUM_REGIONS || asked.flags || asked.count) {
        return EINVAL;
    }

    /* A client that gave too little room learns the size and asks again. */
    const struct vfu_region *region = &server->regions[asked.index];
    const struct vfu_region_io_fds head = {
        .argsz = sizeof head + region->n_signals * sizeof(struct vfu_io_fd),
        .index = asked.index, .count = region->n_signals,
    };
    put(call, &head, sizeof head);
    for (uint32_t i = 0; asked.argsz >= head.argsz && i < head.count; i++) {
        const struct vfu_io_fd word = { .offset = region->signals[i].offset,
                                        .size = sizeof(uint32_t),
                                        .fd_index = i };

        put(call, &word, sizeof word);
        call->reply_fds[call->n_reply_fds++] = region->signals[i].fd;
    }
    return 0;
}

static int
handle_get_irq_info(struct vfu_server *server, struct call *call)
{
    struct vfio_irq_info info;

    memcpy(&info, call->payload, sizeof info);
    info.argsz = sizeof info;
    info.flags = VFIO_IRQ_INFO_EVENTFD | VFIO_IRQ_INFO_NORESIZE;
    info.count = info.index == VFIO_PCI_MSIX_IRQ_INDEX ? server->n_vectors : 0;
    put(call, &info, sizeof info);
    return info.index < VFIO_PCI_NUM_IRQS ? 0 : EINVAL;
}

/* Makes sure that a write to 'fd' neither blocks nor reaches a file. */
static bool
prepare_eventfd(int fd)
{
    struct stat st;

    return !fstat(fd, &st) && !(st.st_mode & S_IFMT)
           && !fcntl(fd, F_SETFL, O_NONBLOCK);
}

static int
handle_set_irqs(struct vfu_server *server, struct call *call)
{
    struct vfio_irq_set set;

    memcpy(&set, call->payload, sizeof set);
    uint32_t n = set.index == VFIO_PCI_MSIX_IRQ_INDEX ? server->n_vectors : 0;
    if (set.index >= VFIO_PCI_NUM_IRQS || set.start > n
        || set.count > n - set.start
        || (call->n_fds && call->n_fds != set.count)) {
        return EINVAL;
    }
    if (set.flags == (VFIO_IRQ_SET_ACTION_TRIGGER | VFIO_IRQ_SET_DATA_NONE)
        && !set.count) {
        set.start = 0;          /* All vectors are switched off. */
        set.count = n;
    } else if (set.flags != (VFIO_IRQ_SET_ACTION_TRIGGER
                             | VFIO_IRQ_SET_DATA_EVENTFD)) {
        return ENOTSUP;
    }
    for (size_t i = 0; i < call->n_fds; i++) {
        if (!prepare_eventfd(call->fds[i])) {
            return EBADF;
        }
    }
    for (uint32_t i = 0; i < set.count; i++) {
        server->ops->set_vector(server->aux, set.start + i,
                                call->n_fds ? call->fds[i] : -1);
        if (call->n_fds) {
            call->fds[i] = -1;
        }
    }
    return 0;
}

static bool
is_inside(const struct vfu_server *server, const struct vfu_access *access)
{
    uint64_t size = access->region < VFIO_PCI_NUM_REGIONS
                    ? server->regions[access->region].size : 0;

    return access->count && access->count <= VFU_MAX_DATA
           && access->offset < size && access->count <= size - access->offset;
}

static int
handle_read(struct vfu_server *server, struct call *call)
{
    struct vfu_access access;

    memcpy(&access, call->payload, sizeof access);
    if (!is_inside(server, &access)) {
        return EINVAL;
    }
    put(call, &access, sizeof access);
    call->reply_size += access.count;
    return server->ops->read(server->aux, &access,
                             call->reply + sizeof access);
}

static int
handle_write(struct vfu_server *server, struct call *call)
{
    struct vfu_access access;

    memcpy(&access, call->payload, sizeof access);
    if (!is_inside(server, &access)
        || call->size - sizeof access != access.count) {
        return EINVAL;
    }
    put(call, &access, sizeof access);
    return server->ops->write(server->aux, &access,
                              call->payload + sizeof access);
}

static int
handle_write_multi(struct vfu_server *server, struct call *call)
{
    uint64_t count = 0;
    struct vfu_write one;
    size_t left = call->size - sizeof count;
    int error = 0;

    memcpy(&count, call->payload, sizeof count);
    if (left % sizeof one || left / sizeof one != count) {
        return EINVAL;
    }
    for (size_t i = 0; i < count && !error; i++) {
        memcpy(&one, call->payload + sizeof count + i * sizeof one,
               sizeof one);
        error = is_inside(server, &one.access)
                && one.access.count <= sizeof one.data
                ? server->ops->write(server->aux, &one.access, one.data)
                : EINVAL;
    }
    put(call, &count, sizeof count);
    return error;
}

static int
handle_reset(struct vfu_server *server, struct call *call)
{
    server->ops->reset(server->aux);
    return 0;
}

static const struct handler {
    const char *name;
    int (*handle)(struct vfu_server *, struct call *);
    size_t size;                /* Of the payload, bytes. */
    bool more;                  /* The payload may be longer. */
    size_t max_fds;
} handlers[] = {
    [VFU_VERSION] = { "VERSION", handle_version,
                      sizeof(struct vfu_version), true, 0 },
    [VFU_DMA_MAP] = { "DMA_MAP", handle_dma_map,
                      sizeof(struct vfu_dma_map), false, 1 },
    [VFU_DMA_UNMAP] = { "DMA_UNMAP", handle_dma_unmap,
                        sizeof(struct vfu_dma_unmap), false, 0 },
    [VFU_DEVICE_GET_INFO] = { "DEVICE_GET_INFO", handle_get_info,
                              sizeof(struct vfu_device_info), true, 0 },
    [VFU_DEVICE_GET_REGION_INFO] = { "DEVICE_GET_REGION_INFO",
                                     handle_get_region_info,
                                     sizeof(struct vfio_region_info), true,
                                     0 },
    [VFU_DEVICE_GET_REGION_IO_FDS] = { "DEVICE_GET_REGION_IO_FDS",
                                       handle_get_region_io_fds,
                                       sizeof(struct vfu_region_io_fds), true,
                                       0 },
    [VFU_DEVICE_GET_IRQ_INFO] = { "DEVICE_GET_IRQ_INFO", handle_get_irq_info,
                                  sizeof(struct vfio_irq_info), false, 0 },
    [VFU_DEVICE_SET_IRQS] = { "DEVICE_SET_IRQS", handle_set_irqs,
                              sizeof(struct vfio_irq_set), true,
                              VFU_MAX_FDS },
    [VFU_REGION_READ] = { "REGION_READ", handle_read,
                          sizeof(struct vfu_access), false, 0 },
    [VFU_REGION_WRITE] = { "REGION_WRITE", handle_write,
                           sizeof(struct vfu_access), true, 0 },
    [VFU_DEVICE_RESET] = { "DEVICE_RESET", handle_reset, 0, false, 0 },
    [VFU_REGION_WRITE_MULTI] = { "REGION_WRITE_MULTI", handle_write_multi,
                                 sizeof(uint64_t), true, 0 },
};

/* Checks the form of 'call' and executes it.  Returns 0 or a positive
 * errno. */
static int
dispatch(struct vfu_server *server, const struct vfu_header *header,
         struct call *call, bool lost_fds)
{
    const struct handler *h = NULL;
    int error = 0;

    if (header->command < sizeof handlers / sizeof handlers[0]
        && handlers[header->command].handle) {
        h = &handlers[header->command];
    }
    if (!h || header->flags & VFU_TYPE_MASK) {
        error = ENOTSUP;
    } else if (server->stream->greeted == (header->command == VFU_VERSION)) {
        error = EPROTO;
    } else if (call->size < h->size || (call->size > h->size && !h->more)) {
        error = EMSGSIZE;
    } else if (call->n_fds > h->max_fds || lost_fds) {
        error = EBADF;
    } else {
        error = h->handle(server, call);
    }
    if (error) {
        char line[160];

        snprintf(line, sizeof line, "vfio-user: refusing command %u (%s) of "
                 "%zu bytes with %zu descriptors: %s", header->command,
                 h ? h->name : "unknown", call->size, call->n_fds,
                 strerror(error));
        server->ops->complain(server->aux, line);
    }
    return error;
}

/* Sends 'size' bytes, and the descriptors of 'call'.  Returns 0 or a positive
 * errno. */
static int
send_reply(const struct vfu_server *server, void *data, size_t size,
           const struct call *call)
{
    struct mmsghdr *tx = &server->stream->tx;
    struct fd_msg m;
    int n = 0;

    tx->msg_hdr = *fd_msg_out(&m, data, size, call->reply_fds,
                              call->n_reply_fds);
    do {
        n = sys_sendmmsg(server->fd, tx, MSG_NOSIGNAL);
    } while (n < 0 && errno == EINTR);
    if (tx->msg_len == size) {
        return 0;
    }
    if (n < 0 && errno != EAGAIN) {
        return errno == EPIPE ? ECONNRESET : errno;
    }
    server->ops->complain(server->aux, "vfio-user: the client reads no "
                          "replies; closing the connection");
    return ETIMEDOUT;
}

static void
close_fds(struct vfu_server *server)
{
    for (size_t i = 0; i < server->n_fds; i++) {
        if (server->fds[i] >= 0) {
            close(server->fds[i]);
        }
    }
    server->n_fds = 0;
    server->lost_fds = false;
}

/* Executes and answers the message with 'header' and 'payload'.  'last': it is
 * the last one in the input, so the descriptors are its own.  Returns 0, or a
 * positive errno if the connection is over. */
static int
handle_message(struct vfu_server *server, struct vfu_header header,
               const uint8_t *payload, bool last)
{
    uint8_t output[sizeof header + sizeof(struct vfu_access) + VFU_MAX_DATA];
    struct call call = {
        .payload = payload, .size = header.size - sizeof header,
        .fds = server->fds, .n_fds = last ? server->n_fds : 0,
        .reply = output + sizeof header,
    };
    int error = dispatch(server, &header, &call, last && server->lost_fds);

    if (last) {
        close_fds(server);
    }
    if (header.flags & VFU_NO_REPLY) {
        return 0;
    }
    header.size = sizeof header + (error ? 0 : call.reply_size);
    header.flags = error ? VFU_REPLY | VFU_ERROR : VFU_REPLY;
    header.error = error;
    memcpy(output, &header, sizeof header);
    return send_reply(server, output, header.size, &call);
}

static void
take_fds(struct vfu_server *server, struct fd_msg *m)
{
    int fds[VFU_MAX_FDS];
    size_t n = fd_msg_take(m, fds);

    server->lost_fds = server->lost_fds || m->hdr.msg_flags & MSG_CTRUNC;
    for (size_t i = 0; i < n; i++) {
        if (server->n_fds < VFU_MAX_FDS) {
            server->fds[server->n_fds++] = fds[i];
        } else {
            server->lost_fds = true;
            close(fds[i]);
        }
    }
}

/* The transfer of 'msg' is accounted for. */
static inline void
forget_transfer(struct mmsghdr *msg)
{
    *(volatile unsigned int *) &msg->msg_len = 0;
}

/* Appends to the input.  The kernel ends a read with the bytes that carried
 * descriptors, so those belong to the last message that was read.  To keep
 * that true, a message that came in part is completed by itself.
 *
 * Returns 0, or a positive errno if the connection is over. */
static int
receive(struct vfu_server *server)
{
    struct vfu_stream *s = server->stream;
    struct vfu_header header = { .size = sizeof header };
    uint32_t start = s->n_bytes;
    uint32_t n_begun = start - s->n_done;
    struct fd_msg m;

    if (n_begun >= sizeof header) {
        memcpy(&header, s->input + s->n_done, sizeof header);
    }
    s->rx_start = start;
    s->rx.msg_hdr = *fd_msg_in(&m, s->input + start,
                               start ? header.size - n_begun : VFU_MAX_MESSAGE,
                               VFU_MAX_FDS);
    if (sys_recvmmsg(server->fd, &s->rx,
                     MSG_DONTWAIT | MSG_CMSG_CLOEXEC) < 0) {
        return errno == EAGAIN || errno == EINTR ? 0 : errno;
    }
    uint32_t n = s->rx.msg_len;
    s->n_bytes = start + n;
    forget_transfer(&s->rx);
    if (PV_UNLIKELY(s->rx.msg_hdr.msg_controllen
                    || s->rx.msg_hdr.msg_flags & MSG_CTRUNC)) {
        m.hdr = s->rx.msg_hdr;
        take_fds(server, &m);
    }
    if (!n && start) {
        server->ops->complain(server->aux, "vfio-user: the client left in "
                              "the middle of a message");
    }
    return n ? 0 : ECONNRESET;
}

static inline int
handle_input(struct vfu_server *server)
{
    struct vfu_stream *s = server->stream;
    const uint32_t n_bytes = s->n_bytes;
    uint32_t done = s->n_done;
    struct vfu_header header;
    int error = 0;

    while (!error && n_bytes - done >= sizeof header) {
        memcpy(&header, s->input + done, sizeof header);
        if (header.size < sizeof header || header.size > VFU_MAX_MESSAGE) {
            char line[160];

            snprintf(line, sizeof line, "vfio-user: a message of %u bytes, "
                     "where %zu to %d are possible; closing the connection",
                     header.size, sizeof header, VFU_MAX_MESSAGE);
            server->ops->complain(server->aux, line);
            return EPROTO;
        }
        if (header.size > n_bytes - done) {
            break;
        }
        const uint8_t *payload = s->input + done + sizeof header;
        done += header.size;
        s->tx_end = done;
        error = handle_message(server, header, payload, done == n_bytes);
        s->n_done = done;
        forget_transfer(&s->tx);
    }
    if (done == n_bytes) {
        s->n_bytes = 0;
        s->n_done = 0;
    }
    return error;
}

/* Reads once from the connection, and handles the messages that are complete.
 * Returns 0; ECONNRESET if the client has left; or another positive errno if
 * the connection cannot go on. */
PV_FLATTEN int
vfu_run(struct vfu_server *server)
{
    int error = receive(server);

    return error ? error : handle_input(server);
}

/* The same without reading.  It follows vfu_resume(). */
int
vfu_handle_input(struct vfu_server *server)
{
    int error = handle_input(server);

    return error ? error
           : server->stream->n_done >= VFU_MAX_MESSAGE ? EPROTO : 0;
}

/* Begins to serve the connected socket 'fd', which becomes the server's.
 * 'stream' is all zeros. */
void
vfu_init(struct vfu_server *server, int fd, struct vfu_stream *stream)
{
    const struct timeval timeout = { .tv_sec = SEND_TIMEOUT_S };

    fcntl(fd, F_SETFL, 0);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    server->fd = fd;
    server->stream = stream;
    server->n_fds = 0;
    server->lost_fds = false;
}

/* The same with the stream 's' as a predecessor has left it.  A message whose
 * descriptors went with the predecessor will get an error. */
void
vfu_resume(struct vfu_server *server, int fd, struct vfu_stream *s)
{
    struct vfu_header header = { .command = 0 };

    vfu_init(server, fd, s);
    if (s->rx.msg_len) {
        s->n_bytes = s->rx_start + s->rx.msg_len;
    }
    if (s->tx.msg_len) {
        s->n_done = s->tx_end;
    }
    forget_transfer(&s->rx);
    forget_transfer(&s->tx);
    if (s->n_done >= s->n_bytes || s->n_bytes > sizeof s->input) {
        s->n_bytes = 0;
        s->n_done = 0;
    } else if (s->n_bytes - s->n_done >= sizeof header) {
        memcpy(&header, s->input + s->n_done, sizeof header);
        server->lost_fds = s->rx.msg_hdr.msg_controllen != 0;
    }
    s->greeted = s->greeted && header.command != VFU_VERSION;
}

/* Lets the client send no more, and answers what it has sent. */
void
vfu_finish(struct vfu_server *server)
{
    if (!shutdown(server->fd, SHUT_RD)) {
        while (!vfu_run(server)) {
            continue;
        }
    }
}

/* Closes 'fd' with nothing unread.  The client's read would otherwise fail
 * with ECONNRESET, at which QEMU aborts. */
static void
hang_up(int fd)
{
    uint8_t unread[VFU_MAX_MESSAGE];

    if (!shutdown(fd, SHUT_RD)) {
        while (recv(fd, unread, sizeof unread, MSG_DONTWAIT) > 0) {
            continue;
        }
    }
    close(fd);
}

/* Closes the connection. */
void
vfu_uninit(struct vfu_server *server)
{
    close_fds(server);
    hang_up(server->fd);
    server->fd = -1;
}

/* Answers the first message on the new connection 'fd' with EBUSY, if it has
 * come, and closes 'fd'.  Does not block. */
void
vfu_refuse(int fd)
{
    struct vfu_header header;

    if (recv(fd, &header, sizeof header, MSG_DONTWAIT) == sizeof header) {
        header.size = sizeof header;
        header.flags = VFU_REPLY | VFU_ERROR;
        header.error = EBUSY;
        send(fd, &header, sizeof header, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
    hang_up(fd);
}
