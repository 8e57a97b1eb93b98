/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* An array for vm-nvme, on any RDMA device.
 *
 * usage: nvme-array ADDRESS [DISK]
 *
 * It serves the file DISK at port 4420, and answers all commands with success.
 * Without DISK it moves no data, and so takes almost no time.  It refuses
 * queues of more than MAX_ENTRIES entries.  It appends the source and the
 * traffic class of each admin queue to the file $NVME_ARRAY_LOG.
 *
 * If the file $NVME_ARRAY_GATE exists, an I/O queue appends a byte to that
 * file at its first command, and answers when nobody has the file's lock.
 * $NVME_ARRAY_ACCEPT_GATE does the same at an I/O queue's request.
 *
 * While the file $NVME_ARRAY_REVOKED exists, it refuses the host of each
 * Connect.
 *
 * A write may ask to be held for some milliseconds.  The array fetches its
 * data then, or as soon as two other writes have changed those blocks.
 *
 * No version (vm-nvme-version.h) may fall.  A write that was overtaken within
 * the array is dropped.  It is late if its queue still delivers after that, or
 * if its capsule or data have come after the newer write was stored.
 * The file DISK.events gets a line for each write that is "held", and then
 * "stored" or "dropped", and for each that is "late" or "inline". */

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <rdma/rdma_verbs.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "scale/scale.h"
#include "vm-nvme-version.h"

enum { MAX_ENTRIES = 128, DISK_SIZE = 512 << 10, MAX_IO = 128 << 10 };
enum { BLOCK = 512, N_BLOCKS = DISK_SIZE / BLOCK, TICK_MS = 250 };
enum { WRITE = 1, READ = 2, BAD_QUEUE_SIZE = 4, INVALID_HOST = 0x4184 };
enum { INLINE = 1, KEYED_INVALIDATE = 0x4f, IDENTIFY = 6 };
enum { IDENTITY_SIZE = 4096, IDENTITY_SGLS = 536, IDENTITY_IOCCSZ = 1792 };

struct __attribute__((packed)) capsule {
    uint8_t opcode, flags;
    uint16_t id;
    uint32_t space;
    uint64_t hold_ms, unused;
    uint64_t address;
    uint8_t size[3];
    uint32_t key;
    uint8_t type;
    uint64_t block;
    uint8_t rest[16], data[4096];
    uint16_t response[8];
};

struct queue {
    struct rdma_cm_id *id;
    struct ibv_mr *mr, *data_mr;
    uint32_t n_entries;
    bool is_admin;
    uint64_t earlier[N_BLOCKS]; /* Versions that the last message follows. */
    uint8_t data[MAX_IO];
    struct capsule capsules[];  /* Twice as many as entries. */
};

static uint8_t *disk;
static pthread_mutex_t disk_mutex = PTHREAD_MUTEX_INITIALIZER;
static int events_fd;

/* Returns 0 for data without a version. */
static uint64_t
get_version(const uint8_t *data)
{
    struct nvme_version version;

    memcpy(&version, data, sizeof version);
    return version.magic == NVME_VERSION_MAGIC ? version.number : 0;
}

/* Sleeps until 'cq' has an event, and notes the versions that were stored a
 * whole tick before it.  A shorter time may be the array's own slowness. */
static void
watch_disk(struct queue *q, const struct ibv_cq *cq)
{
    struct pollfd event = { .fd = cq->channel->fd, .events = POLLIN };
    uint64_t seen[N_BLOCKS];

    for (bool has_seen = false; !poll(&event, 1, TICK_MS); has_seen = true) {
        if (has_seen) {
            memcpy(q->earlier, seen, sizeof seen);
        }
        for (size_t i = 0; i < N_BLOCKS; i++) {
            seen[i] = get_version(disk + i * BLOCK);
        }
    }
}

/* Returns false if the queue has ended. */
static bool
await_completion(struct queue *q, struct ibv_cq *cq, struct ibv_wc *wc)
{
    int n = ibv_poll_cq(cq, 1, wc);

    while (!n && !ibv_req_notify_cq(cq, 0) && !(n = ibv_poll_cq(cq, 1, wc))) {
        if (disk) {
            watch_disk(q, cq);
        }
        await_event(cq);
        n = ibv_poll_cq(cq, 1, wc);
    }
    return n == 1 && !wc->status;
}

static bool
await_send(struct queue *q, int result)
{
    struct ibv_wc wc;

    return !result && await_completion(q, q->id->send_cq, &wc);
}

/* All held writes together wake once a millisecond. */
static void
hold(const struct capsule *c, const uint8_t *at)
{
    static _Atomic unsigned int n_held;
    uint64_t last = get_version(at);
    int n_changes = 0;

    dprintf(events_fd, "held\n");
    n_held++;
    for (uint64_t ms = 0; ms < c->hold_ms && n_changes < 2;) {
        unsigned int step_ms = n_held;

        usleep(1000 * step_ms);
        ms += step_ms;
        n_changes += last != get_version(at);
        last = get_version(at);
    }
    n_held--;
}

/* For inline data, this only asks whether the peer's QP is still there. */
static bool
fetch(struct queue *q, const struct capsule *c, size_t size)
{
    return await_send(q, rdma_post_read(
        q->id, NULL, q->data, c->type == INLINE ? 0 : size, q->data_mr,
        IBV_SEND_SIGNALED, c->address, c->key));
}

/* Returns false if the queue has ended. */
static bool
store(struct queue *q, const struct capsule *c, uint8_t *at, size_t size)
{
    const uint8_t *data = c->type == INLINE ? c->data : q->data;
    uint64_t before = get_version(at);

    if (c->type != INLINE && !fetch(q, c, size)) {
        return false;
    }
    pthread_mutex_lock(&disk_mutex);
    uint64_t version = get_version(data);
    bool falls = version && version < get_version(at);
    if (!falls) {
        memcpy(at, data, size);
    }
    pthread_mutex_unlock(&disk_mutex);

    if (falls && (version < q->earlier[c->block]
                  || (c->type != INLINE && version < before)
                  || fetch(q, c, size))) {
        dprintf(events_fd, "late\n");
    }
    return !falls;
}

static bool
move_data(struct queue *q, const struct capsule *c)
{
    size_t size = c->size[0] | c->size[1] << 8 | c->size[2] << 16;
    uint8_t *at = disk + c->block * BLOCK;

    CHECK(size <= MAX_IO && c->block * BLOCK + size <= DISK_SIZE);
    if (c->opcode == READ) {
        return await_send(q, rdma_post_write(
            q->id, NULL, memcpy(q->data, at, size), size, q->data_mr,
            IBV_SEND_SIGNALED, c->address, c->key));
    }
    if (c->type == INLINE) {
        dprintf(events_fd, "inline\n");
    }
    if (!c->hold_ms) {
        return store(q, c, at, size);
    }
    hold(c, at);

    bool is_stored = store(q, c, at, size);
    dprintf(events_fd, is_stored ? "stored\n" : "dropped\n");
    return is_stored;
}

/* Tells the size of a capsule, and that it may have data. */
static bool
identify(struct queue *q, const struct capsule *c)
{
    const uint32_t sgls = 1 << 20;
    const uint32_t n_units = offsetof(struct capsule, response) / 16;

    memset(q->data, 0, IDENTITY_SIZE);
    memcpy(&q->data[IDENTITY_SGLS], &sgls, sizeof sgls);
    memcpy(&q->data[IDENTITY_IOCCSZ], &n_units, sizeof n_units);
    return await_send(q, rdma_post_write(
        q->id, NULL, q->data, IDENTITY_SIZE, q->data_mr, IBV_SEND_SIGNALED,
        c->address, c->key));
}

static bool
await_capsule(struct queue *q, struct capsule *c)
{
    return !rdma_post_recv(q->id, c, c, offsetof(struct capsule, response),
                           q->mr);
}

/* Gives 'c' back to the receive queue, and sends its response. */
static bool
respond(struct queue *q, struct capsule *c, int flags)
{
    struct ibv_sge sge = { (uintptr_t) c->response, sizeof c->response,
                           q->mr->lkey };
    struct ibv_send_wr wr = {
        .opcode = c->type == KEYED_INVALIDATE ? IBV_WR_SEND_WITH_INV
                                              : IBV_WR_SEND,
        .sg_list = &sge, .num_sge = 1, .send_flags = flags,
        .invalidate_rkey = c->key,
    };
    struct ibv_send_wr *bad = NULL;

    return await_capsule(q, c) && !ibv_post_send(q->id->qp, &wr, &bad)
           && (!flags || await_send(q, 0));
}

static void
pass_gate(const char *variable)
{
    const char *path = getenv(variable);
    int fd = path ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;

    if (fd >= 0) {
        CHECK(write(fd, "q", 1) == 1 && !flock(fd, LOCK_SH));
        close(fd);
    }
}

/* A queue's objects stay until the program ends. */
static void *
serve(void *q_)
{
    const char *revoked = getenv("NVME_ARRAY_REVOKED");
    struct queue *q = q_;
    struct ibv_wc wc;

    for (size_t n = 1; await_completion(q, q->id->recv_cq, &wc); n++) {
        struct capsule *c = (struct capsule *) (uintptr_t) wc.wr_id;
        bool is_io = disk && (c->opcode == READ || c->opcode == WRITE);
        int flags = n % q->n_entries ? 0 : IBV_SEND_SIGNALED;

        if (n == 1 && !q->is_admin) {
            pass_gate("NVME_ARRAY_GATE");
        }
        c->response[0] = 1;     /* The controller's id, or its readiness. */
        c->response[6] = c->id;
        c->response[7] = n == 1 && revoked && !access(revoked, F_OK)
                         ? INVALID_HOST << 1 : 0;
        if ((is_io && !move_data(q, c))
            || (c->opcode == IDENTIFY && !identify(q, c))
            || !respond(q, c, flags)) {
            break;
        }
    }
    return NULL;
}

static void
accept_queue(struct rdma_cm_id *id, uint32_t n_entries, bool is_admin)
{
    const uint8_t reply[32] = { [2] = n_entries };
    size_t size = 2 * sizeof(struct capsule) * n_entries;
    struct rdma_conn_param param = {
        .private_data = reply, .private_data_len = sizeof reply,
        .initiator_depth = 1, .rnr_retry_count = 7,
    };
    struct ibv_qp_init_attr init = {
        .qp_type = IBV_QPT_RC,
        .cap = { 2 * n_entries, 2 * n_entries, 1, 1, 0 },
    };
    struct queue *q = calloc(1, sizeof *q + size);
    pthread_t thread;

    CHECK(q);
    if (rdma_create_qp(id, NULL, &init)) {
        CHECK(errno == EINVAL);         /* The request was withdrawn. */
        free(q);
        return;
    }
    q->id = id;
    q->n_entries = n_entries;
    q->is_admin = is_admin;
    q->mr = rdma_reg_msgs(id, q->capsules, size);
    q->data_mr = rdma_reg_msgs(id, q->data, sizeof q->data);
    CHECK(q->mr && q->data_mr);
    for (uint32_t i = 0; i < 2 * n_entries; i++) {
        CHECK(await_capsule(q, &q->capsules[i]));
    }
    rdma_accept(id, &param);
    CHECK(!pthread_create(&thread, NULL, serve, q));
}

static void
log_request(struct rdma_cm_id *id)
{
    const struct sockaddr_in *from = (void *) rdma_get_peer_addr(id);
    const char *path = getenv("NVME_ARRAY_LOG");
    FILE *log = path ? fopen(path, "ae") : NULL;

    if (log) {
        fprintf(log, "from %s tos %u\n", inet_ntoa(from->sin_addr),
                id->route.path_rec->traffic_class);
        fclose(log);
    }
}

int
main(int argc, char *argv[])
{
    struct rdma_event_channel *channel = rdma_create_event_channel();
    struct sockaddr_in own = { .sin_family = AF_INET,
                               .sin_port = htons(4420) };
    struct rdma_cm_event *event = NULL;
    struct rdma_cm_id *listener = NULL;
    struct rlimit files;        /* Each queue takes two. */

    getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
    CHECK(channel && argc > 1 && inet_aton(argv[1], &own.sin_addr));
    if (argc > 2) {
        int fd = open(argv[2], O_RDWR | O_CREAT, 0600);
        char name[PATH_MAX];

        snprintf(name, sizeof name, "%s.events", argv[2]);
        events_fd = open(name, O_WRONLY | O_CREAT | O_APPEND, 0600);
        CHECK(fd >= 0 && events_fd >= 0 && !ftruncate(fd, DISK_SIZE));
        disk = mmap(NULL, DISK_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, fd,
                    0);
    }
    CHECK(!rdma_create_id(channel, &listener, NULL, RDMA_PS_TCP)
          && !rdma_bind_addr(listener, (struct sockaddr *) &own)
          && !rdma_listen(listener, 0));
    puts("listening");
    fflush(stdout);
    while (!rdma_get_cm_event(channel, &event)) {
        const uint8_t *request = event->param.conn.private_data;

        if (event->event == RDMA_CM_EVENT_CONNECT_REQUEST) {
            if (!request[2]) {
                log_request(event->id);
            } else {
                pass_gate("NVME_ARRAY_ACCEPT_GATE");
            }
            if (request[6] < MAX_ENTRIES && !request[7]) {
                accept_queue(event->id, request[6] + 1, !request[2]);
            } else {
                rdma_reject(event->id, (uint8_t[]) { 0, 0, BAD_QUEUE_SIZE, 0 },
                            4);
            }
        } else if (event->event == RDMA_CM_EVENT_DISCONNECTED) {
            rdma_disconnect(event->id);
        }
        rdma_ack_cm_event(event);
    }
    return EXIT_FAILURE;
}
