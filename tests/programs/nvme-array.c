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
 * file at its first command, and answers when nobody has the file's lock. */

#include <arpa/inet.h>
#include <fcntl.h>
#include <pthread.h>
#include <rdma/rdma_verbs.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "scale/scale.h"

enum { MAX_ENTRIES = 128, DISK_SIZE = 512 << 10, MAX_IO = 128 << 10 };
enum { BLOCK = 512 };
enum { WRITE = 1, READ = 2, INLINE = 1, BAD_QUEUE_SIZE = 4 };

struct __attribute__((packed)) capsule {
    uint8_t opcode, flags;
    uint16_t id;
    uint8_t unused[20];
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
    uint8_t data[MAX_IO];
    struct capsule capsules[];  /* Twice as many as entries. */
};

static uint8_t *disk;

static bool
await_send(const struct queue *q, int result)
{
    struct ibv_wc wc;

    return !result && rdma_get_send_comp(q->id, &wc) == 1 && !wc.status;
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
    if (c->type != INLINE && !await_send(q, rdma_post_read(
            q->id, NULL, q->data, size, q->data_mr, IBV_SEND_SIGNALED,
            c->address, c->key))) {
        return false;
    }
    memcpy(at, c->type == INLINE ? c->data : q->data, size);
    return true;
}

static bool
await_capsule(struct queue *q, struct capsule *c)
{
    return !rdma_post_recv(q->id, c, c, offsetof(struct capsule, response),
                           q->mr);
}

static void
pass_gate(void)
{
    const char *path = getenv("NVME_ARRAY_GATE");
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
    struct queue *q = q_;
    struct ibv_wc wc;

    for (size_t n = 1; rdma_get_recv_comp(q->id, &wc) == 1 && !wc.status;
         n++) {
        struct capsule *c = (struct capsule *) (uintptr_t) wc.wr_id;
        bool is_io = disk && (c->opcode == READ || c->opcode == WRITE);
        int flags = n % q->n_entries ? 0 : IBV_SEND_SIGNALED;

        if (n == 1 && !q->is_admin) {
            pass_gate();
        }
        c->response[0] = 1;     /* The controller's id, or its readiness. */
        c->response[6] = c->id;
        if ((is_io && !move_data(q, c)) || !await_capsule(q, c)
            || rdma_post_send(q->id, NULL, c->response, sizeof c->response,
                              q->mr, flags)
            || (flags && !await_send(q, 0))) {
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

    CHECK(q && !rdma_create_qp(id, NULL, &init));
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

        CHECK(fd >= 0 && !ftruncate(fd, DISK_SIZE));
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
