/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A storage target, or an initiator with many queues, by rdma_cm.
 *
 * usage: scale-queues [TARGET]
 *
 * The initiator's commands:
 *
 *   N      opens so many further queues at once, and then checks an echo on
 *          each queue that it has: queues=
 *   close  destroys all queues */

#include <arpa/inet.h>
#include <poll.h>
#include <rdma/rdma_verbs.h>

#include "programs/scale/scale.h"

enum { MAX_QUEUES = 16000, PORT = 4420, RESOLVE_MS = 5000 };

static struct queue {
    struct rdma_cm_id *id;
    uint32_t out, in;
} queues[MAX_QUEUES];

static int n_queues, n_established, n_echoes;
static bool is_target;
static struct rdma_event_channel *events;
static struct ibv_cq *cq;
static struct ibv_mr *mr;

static void
post_receive(struct queue *q)
{
    CHECK(!rdma_post_recv(q->id, q, &q->in, sizeof q->in, mr));
}

static void
post_send(struct queue *q, uint32_t value)
{
    q->out = value;
    CHECK(!rdma_post_send(q->id, q, &q->out, sizeof q->out, mr,
                          IBV_SEND_SIGNALED));
}

static void
add_queue(struct rdma_cm_id *id)
{
    if (!cq) {
        cq = create_cq(id->verbs, 4 * MAX_QUEUES);
        mr = ibv_reg_mr(ibv_alloc_pd(id->verbs), queues, sizeof queues,
                        IBV_ACCESS_LOCAL_WRITE);
    }

    struct ibv_qp_init_attr init = { .send_cq = cq, .recv_cq = cq,
                                     .cap = { 4, 1, 1, 1, 0 },
                                     .qp_type = IBV_QPT_RC };
    CHECK(mr && n_queues < MAX_QUEUES && !rdma_create_qp(id, mr->pd, &init));
    queues[n_queues].id = id;
    post_receive(&queues[n_queues++]);
}

static void
handle_event(void)
{
    struct rdma_conn_param param = { .retry_count = 7, .rnr_retry_count = 7 };
    struct rdma_cm_event *event = NULL;

    CHECK(!rdma_get_cm_event(events, &event));
    if (event->event == RDMA_CM_EVENT_ADDR_RESOLVED) {
        CHECK(!rdma_resolve_route(event->id, RESOLVE_MS));
    } else if (event->event == RDMA_CM_EVENT_ROUTE_RESOLVED
               || event->event == RDMA_CM_EVENT_CONNECT_REQUEST) {
        add_queue(event->id);
        CHECK(!(is_target ? rdma_accept : rdma_connect)(event->id, &param));
    } else if (event->event == RDMA_CM_EVENT_ESTABLISHED) {
        n_established++;
    } else {
        check(is_target, rdma_event_str(event->event));
    }
    rdma_ack_cm_event(event);
}

static void
handle_completions(void)
{
    await_event(cq);
    for (struct ibv_wc wc; ibv_poll_cq(cq, 1, &wc) > 0;) {
        struct queue *q = &queues[(wc.wr_id - (uintptr_t) queues) / sizeof *q];

        check(is_target || !wc.status, ibv_wc_status_str(wc.status));
        if (!wc.status && wc.opcode == IBV_WC_RECV) {
            post_receive(q);
            if (is_target) {
                post_send(q, q->in);
            }
            CHECK(is_target || q->in == q->out);
            n_echoes++;
        }
    }
}

/* The target ends with its standard input. */
static bool
serve_once(void)
{
    struct pollfd fds[] = { { events->fd, POLLIN, 0 },
                            { cq ? cq->channel->fd : -1, POLLIN, 0 },
                            { is_target ? 0 : -1, POLLIN, 0 } };

    poll(fds, 3, -1);
    if (fds[0].revents) {
        handle_event();
    }
    if (cq && fds[1].revents) {
        handle_completions();
    }
    return !fds[2].revents;
}

static void
open_and_echo(struct sockaddr *target, int n)
{
    int n_wanted = n_established + n;
    struct rdma_cm_id *id = NULL;

    for (int i = 0; i < n; i++) {
        CHECK(!rdma_create_id(events, &id, NULL, RDMA_PS_TCP));
        CHECK(!rdma_resolve_addr(id, NULL, target, RESOLVE_MS));
    }
    while (n_established < n_wanted) {
        serve_once();
    }
    for (int i = 0; i < n_queues; i++) {
        post_send(&queues[i], 1 + n_echoes + i);
    }
    n_wanted = n_echoes + n_queues;
    while (n_echoes < n_wanted) {
        serve_once();
    }
}

static void
close_all(void)
{
    struct ibv_wc wc;

    for (int i = 0; i < n_queues; i++) {
        rdma_destroy_ep(queues[i].id);
    }
    while (cq && ibv_poll_cq(cq, 1, &wc) > 0) {
        continue;
    }
    n_queues = n_established = 0;
}

int
main(int argc, char *argv[])
{
    struct sockaddr_in target = { .sin_family = AF_INET,
                                  .sin_port = htons(PORT) };
    struct rdma_cm_id *listener = NULL;

    is_target = argc < 2;
    events = rdma_create_event_channel();
    CHECK(events);
    if (is_target) {
        CHECK(!rdma_create_id(events, &listener, NULL, RDMA_PS_TCP));
        CHECK(!rdma_bind_addr(listener, (struct sockaddr *) &target));
        CHECK(!rdma_listen(listener, 0));
    } else {
        CHECK(inet_pton(AF_INET, argv[1], &target.sin_addr) == 1);
    }
    setlinebuf(stdout);
    puts("ok");
    while (is_target && serve_once()) {
        continue;
    }
    for (char line[16]; fgets(line, sizeof line, stdin);) {
        if (!strcmp(line, "close\n")) {
            close_all();
        }
        open_and_echo((struct sockaddr *) &target,
                      (int) strtol(line, NULL, 10));
        printf("ok queues=%d\n", n_queues);
    }
    return EXIT_SUCCESS;
}
