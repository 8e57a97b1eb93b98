/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* usage: paced-array ADDRESS
 *
 * An array for paced-guest, which sleeps whenever it can.  It prints a line
 * when it listens.  A queue's objects stay until the program ends. */

#include <arpa/inet.h>
#include <rdma/rdma_verbs.h>

#include "base/list.h"
#include "bench/paced/paced.h"

#define N_CAPSULES (MAX_DEPTH + 8)

struct capsule {
    struct nvme_command command;
    struct rdma_cm_id *id;      /* Its context is the capsules' region. */
    struct list node;           /* In 'at_disk'. */
    uint64_t due_ns;
};

/* The last extent is for Identify, which offers no data in capsules. */
static uint64_t disk[N_EXTENTS + 1][IO_WORDS];
static struct ibv_mr *disk_mr;
static struct ibv_cq *cq;
static struct list at_disk;     /* The oldest first. */

static void
await_command(struct capsule *c)
{
    rdma_post_recv(c->id, c, &c->command, sizeof c->command, c->id->context);
}

static uint64_t *
find_extent(const struct nvme_command *command)
{
    return disk[command->opcode == NVME_IDENTIFY ? N_EXTENTS
                : command->io.first * BLOCK / IO_SIZE % N_EXTENTS];
}

/* As in Linux's nvmet-rdma, a read's data and its response are one post. */
static void
respond(struct capsule *c)
{
    const struct nvme_command command = c->command;
    const struct nvme_response response = { .id = command.id };
    bool invalidates = command.sgl >> 56 & NVME_SGL_INVALIDATE;
    struct ibv_send_wr *bad = NULL, send = {
        .sg_list = &(struct ibv_sge) { (uintptr_t) &response,
                                       sizeof response },
        .num_sge = 1,
        .opcode = invalidates ? IBV_WR_SEND_WITH_INV : IBV_WR_SEND,
        .send_flags = IBV_SEND_INLINE | IBV_SEND_SIGNALED,
        .invalidate_rkey = command.sgl >> 24,
    }, write = {
        .sg_list = &(struct ibv_sge) { (uintptr_t) find_extent(&command),
                                       IO_SIZE, disk_mr->lkey },
        .next = &send, .num_sge = 1, .opcode = IBV_WR_RDMA_WRITE,
        .wr.rdma = { command.addr, command.sgl >> 24 },
    };

    await_command(c);
    CHECK(!ibv_post_send(c->id->qp,
                         command.opcode == NVME_WRITE ? &send : &write, &bad));
}

/* A write's data are fetched first. */
static void
complete(struct capsule *c, enum ibv_wc_opcode opcode)
{
    if (opcode == IBV_WC_RECV && c->command.opcode == NVME_WRITE) {
        CHECK(!rdma_post_read(c->id, c, find_extent(&c->command), IO_SIZE,
                              disk_mr, IBV_SEND_SIGNALED, c->command.addr,
                              c->command.sgl >> 24));
    } else {
        c->due_ns = get_due_ns(&c->command);
        list_push_back(&at_disk, &c->node);
    }
}

/* Returns when the disk ends its next I/O, or 0 for none. */
static uint64_t
run_disk(void)
{
    LIST_FOR_EACH_SAFE (struct capsule, c, node, &at_disk) {
        if (c->due_ns > clock_now_ns()) {
            return c->due_ns;
        }
        list_remove(&c->node);
        respond(c);
    }
    return 0;
}

static void
accept_queue(struct rdma_cm_id *id)
{
    const uint16_t reply[16] = { 0, MAX_DEPTH };
    struct capsule *capsules = calloc(N_CAPSULES, sizeof *capsules);
    struct ibv_qp_init_attr init = {
        .qp_type = IBV_QPT_RC, .send_cq = cq, .recv_cq = cq,
        .cap = { 8 * N_CAPSULES, N_CAPSULES, 1, 1,
                 sizeof(struct nvme_response) },
    };

    CHECK(capsules && !rdma_create_qp(id, disk_mr->pd, &init));
    id->context = rdma_reg_msgs(id, capsules, N_CAPSULES * sizeof *capsules);
    CHECK(id->context);
    for (size_t i = 0; i < N_CAPSULES; i++) {
        capsules[i].id = id;
        await_command(&capsules[i]);
    }
    rdma_accept(id, &(struct rdma_conn_param) {
        .private_data = reply, .private_data_len = sizeof reply,
        .initiator_depth = 16, .rnr_retry_count = 7,
    });
}

static void
take_cm_event(struct rdma_event_channel *events)
{
    struct rdma_cm_event *event = NULL;

    CHECK(!rdma_get_cm_event(events, &event));
    if (event->event == RDMA_CM_EVENT_CONNECT_REQUEST) {
        accept_queue(event->id);
    } else if (event->event == RDMA_CM_EVENT_DISCONNECTED) {
        rdma_disconnect(event->id);
    }
    rdma_ack_cm_event(event);
}

static void
take_cq_event(void)
{
    void *context = NULL;

    CHECK(!ibv_get_cq_event(cq->channel, &cq, &context));
    ibv_ack_cq_events(cq, 1);
    CHECK(!ibv_req_notify_cq(cq, 0));
}

int
main(int argc, char *argv[])
{
    struct rdma_event_channel *events = rdma_create_event_channel();
    struct sockaddr_in own = { AF_INET, htons(NVME_PORT) };
    struct rdma_cm_id *listener = NULL;

    make_timers_exact();
    list_init(&at_disk);
    for (size_t i = 0; i < N_EXTENTS; i++) {
        disk[i][0] = disk[i][IO_WORDS - 1] = i * IO_SIZE;
    }
    memcpy(disk[N_EXTENTS], &(struct nvme_identity) { .capsule_units = 4 },
           sizeof(struct nvme_identity));
    CHECK(events && argc == 2 && inet_aton(argv[1], &own.sin_addr));
    CHECK(!rdma_create_id(events, &listener, NULL, RDMA_PS_TCP)
          && !rdma_bind_addr(listener, (struct sockaddr *) &own)
          && !rdma_listen(listener, 1024));

    struct ibv_context *device = listener->verbs;
    struct ibv_comp_channel *channel = ibv_create_comp_channel(device);
    CHECK(channel);
    cq = ibv_create_cq(device, 1 << 15, NULL, channel, 0);
    disk_mr = rdma_reg_msgs(listener, disk, sizeof disk);
    CHECK(cq && disk_mr && !ibv_req_notify_cq(cq, 0));
    puts("listening");
    fflush(stdout);
    for (;;) {
        struct pollfd fds[] = { { events->fd, POLLIN },
                                { channel->fd, POLLIN } };
        struct ibv_wc wc;

        poll_until(fds, 2, run_disk());
        if (fds[0].revents) {
            take_cm_event(events);
        }
        if (fds[1].revents) {
            take_cq_event();
        }
        while (ibv_poll_cq(cq, 1, &wc) == 1) {
            if (!wc.status && wc.wr_id) {
                complete((struct capsule *) (uintptr_t) wc.wr_id, wc.opcode);
            }
        }
    }
}
