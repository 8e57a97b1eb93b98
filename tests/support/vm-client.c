/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/vm-client.h"

#include <errno.h>
#include <linux/vfio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

/* Longer than QEMU's 5 s, for sanitizers on a busy machine. */
#define TIMEOUT_S 20

/* A control message with descriptors. */
union rights {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(VM_CLIENT_MAX_FDS * sizeof(int))];
};

/* Connects to the server's socket 'path' and stores the connection in
 * '*fdp'. */
int
vm_client_connect(const char *path, int *fdp)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    size_t length = strlen(path);

    if (length >= sizeof address.sun_path) {
        return ENAMETOOLONG;
    }
    memcpy(address.sun_path, path, length + 1);

    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return errno;
    }
    if (connect(fd, (struct sockaddr *) &address, sizeof address)) {
        int error = errno;
        close(fd);
        return error;
    }
    *fdp = fd;
    return 0;
}

/* Initializes 'client', which takes ownership of the connection 'fd'. */
void
vm_client_init(struct vm_client *client, int fd)
{
    const struct timeval timeout = { .tv_sec = TIMEOUT_S };

    client->fd = fd;
    client->last_id = 0;
    pthread_mutex_init(&client->mutex, NULL);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
}

void
vm_client_uninit(struct vm_client *client)
{
    close(client->fd);
    pthread_mutex_destroy(&client->mutex);
}

static int
socket_error(void)
{
    return errno == EAGAIN ? ETIMEDOUT : ECONNRESET;
}

/* Sends the 'size' > 0 bytes at 'data' as they are, with copies of the 'n_fds'
 * <= VM_CLIENT_MAX_FDS descriptors 'fds'. */
int
vm_client_send(struct vm_client *client, const void *data, size_t size,
               const int *fds, size_t n_fds)
{
    for (size_t done = 0; done < size;) {
        struct iovec iov = { (char *) data + done, size - done };
        struct msghdr msg = { .msg_iov = &iov, .msg_iovlen = 1 };
        union rights rights = { .header = { CMSG_LEN(n_fds * sizeof *fds),
                                            SOL_SOCKET, SCM_RIGHTS } };

        if (n_fds && !done) {
            memcpy(rights.bytes + CMSG_LEN(0), fds, n_fds * sizeof *fds);
            msg.msg_control = &rights;
            msg.msg_controllen = rights.header.cmsg_len;
        }
        ssize_t n = sendmsg(client->fd, &msg, MSG_NOSIGNAL);
        if (n >= 0) {
            done += n;
        } else if (errno != EINTR) {
            return socket_error();
        }
    }
    return 0;
}

/* Receives exactly 'size' bytes.  Stores a descriptor that comes with them in
 * '*fdp'. */
static int
receive_bytes(struct vm_client *client, void *data, size_t size, int *fdp)
{
    for (size_t done = 0; done < size;) {
        struct iovec iov = { (char *) data + done, size - done };
        union rights rights;
        struct msghdr msg = { .msg_iov = &iov, .msg_iovlen = 1,
                              .msg_control = &rights,
                              .msg_controllen = CMSG_LEN(sizeof *fdp) };

        ssize_t n = recvmsg(client->fd, &msg, MSG_CMSG_CLOEXEC);
        if (n > 0) {
            if (msg.msg_controllen) {
                memcpy(fdp, rights.bytes + CMSG_LEN(0), sizeof *fdp);
            }
            done += n;
        } else if (!n) {
            return ECONNRESET;
        } else if (errno != EINTR) {
            return socket_error();
        }
    }
    return 0;
}

/* Receives the next reply.  'reply->fd' is -1 unless it returns 0. */
int
vm_client_receive(struct vm_client *client, struct vm_reply *reply)
{
    struct vfc_header *header = &reply->header;

    reply->fd = -1;
    reply->size = 0;

    int error = receive_bytes(client, header, sizeof *header, &reply->fd);
    if (!error && ((header->flags & VFC_TYPE_MASK) != VFC_REPLY
                   || header->size < sizeof *header
                   || header->size - sizeof *header > sizeof reply->payload)) {
        error = EBADMSG;
    }
    if (!error) {
        reply->size = header->size - sizeof *header;
        error = receive_bytes(client, reply->payload, reply->size, &reply->fd);
    }
    if (!error && header->flags & VFC_ERROR) {
        error = header->error ? (int) header->error : EBADMSG;
    }
    if (error && reply->fd >= 0) {
        close(reply->fd);
        reply->fd = -1;
    }
    return error;
}

/* Sends 'command' with the 'size' bytes of 'payload' and with 'fds', and waits
 * for the reply, which it stores in '*reply' unless that is NULL. */
int
vm_client_call(struct vm_client *client, uint16_t command, const void *payload,
               size_t size, const int *fds, size_t n_fds,
               struct vm_reply *reply)
{
    struct {
        struct vfc_header header;
        uint8_t payload[VM_CLIENT_MAX_PAYLOAD];
    } request;
    struct vm_reply ignored;

    if (size > sizeof request.payload) {
        return EMSGSIZE;
    }
    if (size) {
        memcpy(request.payload, payload, size);
    }
    reply = reply ? reply : &ignored;
    reply->fd = -1;

    pthread_mutex_lock(&client->mutex);
    request.header = (struct vfc_header) {
        .id = ++client->last_id, .command = command,
        .size = sizeof request.header + size,
    };
    int error = vm_client_send(client, &request, request.header.size, fds,
                               n_fds);
    if (!error) {
        error = vm_client_receive(client, reply);
    }
    pthread_mutex_unlock(&client->mutex);

    if (!error && (reply->header.id != request.header.id
                   || reply->header.command != command)) {
        error = EBADMSG;
    }
    if (reply->fd >= 0 && (error || reply == &ignored)) {
        close(reply->fd);
        reply->fd = -1;
    }
    return error;
}

/* Negotiates the version, which a connection must begin with. */
int
vm_client_version(struct vm_client *client)
{
    static const struct {
        struct vfc_version version;
        char json[sizeof "{\"capabilities\":{\"max_msg_fds\":16}}"];
    } request = { { 0, 0 }, "{\"capabilities\":{\"max_msg_fds\":16}}" };

    return vm_client_call(client, VFC_VERSION, &request,
                          sizeof request.version + sizeof request.json, NULL,
                          0, NULL);
}

/* Puts 'size' bytes of the file 'fd', from 'offset' on, at the bus address
 * 'addr'.  An 'fd' of -1 stands for memory that is not shared.  'flags' are
 * VFC_DMA_READ and VFC_DMA_WRITE. */
int
vm_client_dma_map(struct vm_client *client, int fd, uint64_t offset,
                  uint64_t addr, uint64_t size, uint32_t flags)
{
    const struct vfc_dma_map map = { sizeof map, flags, offset, addr, size };

    return vm_client_call(client, VFC_DMA_MAP, &map, sizeof map, &fd, fd >= 0,
                          NULL);
}

int
vm_client_dma_unmap(struct vm_client *client, uint64_t addr, uint64_t size)
{
    const struct vfc_dma_unmap unmap = { sizeof unmap, 0, addr, size };

    return vm_client_call(client, VFC_DMA_UNMAP, &unmap, sizeof unmap, NULL, 0,
                          NULL);
}

/* Maps the first sparse area that 'reply', which begins with '*info', names
 * for 'region'. */
static int
map_sparse_area(const struct vm_reply *reply,
                const struct vfio_region_info *info, struct vm_region *region)
{
    struct vfio_region_info_cap_sparse_mmap cap;
    struct vfio_region_sparse_mmap_area area;

    if (reply->fd < 0 || !(info->flags & VFIO_REGION_INFO_FLAG_CAPS)
        || info->cap_offset + sizeof cap + sizeof area > reply->size) {
        return EBADMSG;
    }
    memcpy(&cap, &reply->payload[info->cap_offset], sizeof cap);
    memcpy(&area, &reply->payload[info->cap_offset + sizeof cap], sizeof area);
    if (cap.header.id != VFIO_REGION_INFO_CAP_SPARSE_MMAP || !cap.nr_areas) {
        return EBADMSG;
    }

    void *map = mmap(NULL, area.size, PROT_READ | PROT_WRITE, MAP_SHARED,
                     reply->fd, (off_t) (info->offset + area.offset));
    if (map == MAP_FAILED) {
        return errno;
    }
    region->map = map;
    region->map_offset = area.offset;
    region->map_size = area.size;
    return 0;
}

/* Describes region 'index' in '*region', and maps what the device offers of
 * it.  Like QEMU, it asks again if the capabilities need more room. */
int
vm_client_region_open(struct vm_client *client, uint32_t index,
                      struct vm_region *region)
{
    uint32_t room = sizeof(struct vfio_region_info);

    *region = (struct vm_region) { .size = 0 };
    for (int attempt = 0; attempt < 2; attempt++) {
        struct vfio_region_info info = { .argsz = room, .index = index };
        struct vm_reply reply;

        int error = vm_client_call(client, VFC_DEVICE_GET_REGION_INFO, &info,
                                   sizeof info, NULL, 0, &reply);
        if (error) {
            return error;
        }
        if (reply.size < sizeof info) {
            error = EBADMSG;
        } else {
            memcpy(&info, reply.payload, sizeof info);
            region->size = info.size;
            if (info.argsz <= room
                && info.flags & VFIO_REGION_INFO_FLAG_MMAP) {
                error = map_sparse_area(&reply, &info, region);
            }
        }
        if (reply.fd >= 0) {
            close(reply.fd);
        }
        if (error || info.argsz <= room) {
            return error;
        }
        room = info.argsz;
    }
    return EBADMSG;
}

static int
take_signals(struct vm_client *client, uint32_t index,
             struct vm_region *region)
{
    struct {
        struct vfc_region_io_fds head;
        struct vfc_io_fd words[2];
    } all = { .head = { .argsz = sizeof all, .index = index } };
    struct vm_reply reply;

    int error = vm_client_call(client, VFC_DEVICE_GET_REGION_IO_FDS, &all.head,
                               sizeof all.head, NULL, 0, &reply);
    if (error) {
        return error;
    }
    memcpy(&all, reply.payload, sizeof all);
    if (reply.fd < 0 || reply.size != sizeof all || all.head.count != 2
        || all.words[0].fd_index || all.words[0].size != sizeof(uint32_t)) {
        return EBADMSG;
    }
    region->signal_offsets[0] = all.words[0].offset;
    region->signal_offsets[1] = all.words[1].offset;
    region->n_signals = all.head.count;
    region->signal_fd = reply.fd;
    return 0;
}

/* Begins as QEMU does, and opens the region 'index'.  With 'offers_signals'
 * that is the patched QEMU. */
int
vm_client_greet(struct vm_client *client, bool offers_signals, uint32_t index,
                struct vm_region *region)
{
    static const struct {
        struct vfc_version version;
        char json[64];
    } request = { .json = "{\"capabilities\":{\"x-ioeventfds\":true}}" };
    struct vm_reply reply = { .size = 0 };

    int error = !offers_signals ? vm_client_version(client)
                : vm_client_call(client, VFC_VERSION, &request, sizeof request,
                                 NULL, 0, &reply);
    error = error ? error : vm_client_region_open(client, index, region);
    return !error && memmem(reply.payload, reply.size, "x-ioeventfds", 12)
           ? take_signals(client, index, region) : error;
}

void
vm_client_region_close(struct vm_region *region)
{
    if (region->n_signals) {
        close(region->signal_fd);
        region->n_signals = 0;
    }
    if (region->map) {
        munmap(region->map, region->map_size);
        region->map = NULL;
    }
}

/* Makes the eventfds 'fds' the first 'n_fds' MSI-X vectors. */
int
vm_client_set_irqs(struct vm_client *client, const int *fds, uint32_t n_fds)
{
    const struct vfio_irq_set set = {
        .argsz = sizeof set,
        .flags = VFIO_IRQ_SET_DATA_EVENTFD | VFIO_IRQ_SET_ACTION_TRIGGER,
        .index = VFIO_PCI_MSIX_IRQ_INDEX, .count = n_fds,
    };

    return vm_client_call(client, VFC_DEVICE_SET_IRQS, &set, sizeof set, fds,
                          n_fds, NULL);
}

int
vm_client_read32(struct vm_client *client, uint32_t region, uint64_t offset,
                 uint32_t *valuep)
{
    const struct vfc_access access = { offset, region, sizeof *valuep };
    struct vm_reply reply;

    *valuep = UINT32_MAX;

    int error = vm_client_call(client, VFC_REGION_READ, &access, sizeof access,
                               NULL, 0, &reply);
    if (error) {
        return error;
    }
    if (reply.size != sizeof access + sizeof *valuep) {
        return EBADMSG;
    }
    memcpy(valuep, &reply.payload[sizeof access], sizeof *valuep);
    return 0;
}

/* Writes 'value' and waits for the reply, as QEMU does without posted
 * writes. */
int
vm_client_write32(struct vm_client *client, uint32_t region, uint64_t offset,
                  uint32_t value)
{
    struct vfc_write request = { .access = { offset, region, sizeof value } };

    memcpy(request.data, &value, sizeof value);
    return vm_client_call(client, VFC_REGION_WRITE, &request,
                          sizeof request.access + sizeof value, NULL, 0, NULL);
}

/* Resets the device, as a reboot does. */
int
vm_client_reset(struct vm_client *client)
{
    return vm_client_call(client, VFC_DEVICE_RESET, NULL, 0, NULL, 0, NULL);
}
