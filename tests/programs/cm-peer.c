/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* One end of rdma_cm connections, by plain librdmacm.  It prints each event,
 * so that a test can compare a port with the kernel.
 *
 *     cm-peer accept ADDRESS PORT N    echoes on N connections
 *     cm-peer reject ADDRESS PORT N    rejects N requests, with private data
 *     cm-peer once ADDRESS PORT        connects, checks an echo, disconnects
 *     cm-peer hold ADDRESS PORT        checks echoes until an event comes
 *     cm-peer ask ADDRESS PORT         sends its input, prints the answer
 *     cm-peer rate ADDRESS PORT N      prints connections a second
 *     cm-peer foreign ADDRESS PORT N   asks in the name of QP number N
 *
 * A client's source address is CM_PEER_SOURCE, if that is set.  The exit
 * status is 0 whatever the events, and 1 if a call fails or data differ. */

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <rdma/rdma_verbs.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"

#define ECHO_SIZE 6000          /* Several packets at any MTU. */
#define MAX_CONNS 16
#define WAIT_MS 150000          /* Longer than the kernel's time-outs. */

#define CHECK(CONDITION) check(CONDITION, #CONDITION)

struct conn {
    struct rdma_cm_id *id;      /* NULL: the slot is free. */
    struct ibv_mr *mr;          /* Of 'data'. */
    uint8_t data[2][ECHO_SIZE]; /* To send, to receive. */
};

static struct rdma_event_channel *channel;
static struct conn conns[MAX_CONNS];
static bool quiet;

static void
check(bool ok, const char *what)
{
    if (!ok) {
        printf("failed: %s: %s\n", what, strerror(errno));
        exit(EXIT_FAILURE);
    }
}

static bool
event_waits(int timeout_ms)
{
    struct pollfd pfd = { .fd = channel->fd, .events = POLLIN };

    return poll(&pfd, 1, timeout_ms) > 0;
}

/* Prints and acknowledges the next event.  Returns its type, and its id in
 * '*idp'. */
static enum rdma_cm_event_type
next_event(struct rdma_cm_id **idp)
{
    struct rdma_cm_event *event = NULL;

    CHECK(event_waits(WAIT_MS) && !rdma_get_cm_event(channel, &event));

    const struct rdma_conn_param *param = &event->param.conn;
    enum rdma_cm_event_type type = event->event;
    if (!quiet) {
        printf("%s %d", rdma_event_str(type) + strlen("RDMA_CM_EVENT_"),
               event->status);
        if (param->private_data_len) {
            printf(" data %u \"%.*s\" reads %u/%u", param->private_data_len,
                   param->private_data_len, (const char *) param->private_data,
                   param->responder_resources, param->initiator_depth);
        }
        printf("\n");
    }
    *idp = event->id;
    rdma_ack_cm_event(event);
    return type;
}

static struct addrinfo *
look_up(const char *address, const char *port)
{
    const struct addrinfo hints = { .ai_flags = AI_NUMERICHOST };
    struct addrinfo *info = NULL;

    CHECK(!getaddrinfo(address, port, &hints, &info));
    return info;
}

static void
post_receive(struct conn *conn)
{
    CHECK(!rdma_post_recv(conn->id, NULL, conn->data[1], ECHO_SIZE, conn->mr));
}

static void
post_send(struct conn *conn)
{
    CHECK(!rdma_post_send(conn->id, NULL, conn->data[0], ECHO_SIZE, conn->mr,
                          IBV_SEND_SIGNALED));
}

static struct conn *
conn_create(struct rdma_cm_id *id)
{
    struct ibv_qp_init_attr attr = {
        .qp_type = IBV_QPT_RC,
        .cap = { .max_send_wr = 4, .max_recv_wr = 4, .max_send_sge = 1,
                 .max_recv_sge = 1 },
    };
    struct conn *conn = conns;

    while (conn->id) {
        CHECK(++conn < conns + MAX_CONNS);
    }
    conn->id = id;
    id->context = conn;
    CHECK(!rdma_create_qp(id, NULL, &attr));
    conn->mr = rdma_reg_msgs(id, conn->data, sizeof conn->data);
    CHECK(conn->mr != NULL);
    post_receive(conn);
    return conn;
}

static void
id_destroy(struct rdma_cm_id *id)
{
    struct conn *conn = id->context;

    if (conn) {
        rdma_destroy_qp(id);
        rdma_dereg_mr(conn->mr);
        conn->id = NULL;
    }
    rdma_destroy_id(id);
}

/* The server. */

static void
echo_all(void)
{
    for (struct conn *conn = conns; conn < conns + MAX_CONNS; conn++) {
        struct ibv_wc wc;

        if (conn->id && ibv_poll_cq(conn->id->recv_cq, 1, &wc) > 0
            && wc.status == IBV_WC_SUCCESS) {
            ibv_poll_cq(conn->id->send_cq, 1, &wc);
            memcpy(conn->data[0], conn->data[1], ECHO_SIZE);
            post_receive(conn);
            post_send(conn);
        }
    }
}

static void
serve(struct sockaddr *addr, bool accepts, long n)
{
    struct rdma_conn_param param = {
        .private_data = "welcome", .private_data_len = 7,
        .responder_resources = 2, .initiator_depth = 1, .rnr_retry_count = 7,
    };
    struct rdma_cm_id *listener = NULL;

    CHECK(!rdma_create_id(channel, &listener, NULL, RDMA_PS_TCP));
    CHECK(!rdma_bind_addr(listener, addr) && !rdma_listen(listener, 8));
    printf("listening\n");
    while (n > 0) {
        struct rdma_cm_id *id = NULL;

        echo_all();
        if (!event_waits(50)) {
            continue;
        }

        enum rdma_cm_event_type type = next_event(&id);
        if (type == RDMA_CM_EVENT_CONNECT_REQUEST && accepts) {
            conn_create(id);
            CHECK(!rdma_accept(id, &param));
        } else if (type == RDMA_CM_EVENT_CONNECT_REQUEST) {
            CHECK(!rdma_reject(id, "go away", 7));
            id_destroy(id);
            n--;
        } else if (type != RDMA_CM_EVENT_ESTABLISHED) {
            n = id == listener ? 0 : n - 1;
            id_destroy(id);
        }
    }
}

/* The client. */

/* Returns a new id, and whether it is connected in '*connectedp'.  A 'qpn'
 * other than 0 stands in for the id's own QP. */
static struct rdma_cm_id *
connect_to(struct sockaddr *addr, uint32_t qpn, bool *connectedp)
{
    struct rdma_conn_param param = {
        .private_data = "hello", .private_data_len = 5, .qp_num = qpn,
        .responder_resources = 1, .initiator_depth = 2,
        .retry_count = 7, .rnr_retry_count = 7,
    };
    const char *source = getenv("CM_PEER_SOURCE");
    struct addrinfo *src = source ? look_up(source, "0") : NULL;
    struct rdma_cm_id *id = NULL;

    *connectedp = false;
    CHECK(!rdma_create_id(channel, &id, NULL, RDMA_PS_TCP));
    CHECK(!rdma_resolve_addr(id, src ? src->ai_addr : NULL, addr, 20000));
    if (src) {
        freeaddrinfo(src);
    }
    if (next_event(&id) == RDMA_CM_EVENT_ADDR_RESOLVED) {
        CHECK(!rdma_resolve_route(id, 20000));
        CHECK(next_event(&id) == RDMA_CM_EVENT_ROUTE_RESOLVED);
        if (!qpn) {
            conn_create(id);
        }
        CHECK(!rdma_connect(id, &param));
        *connectedp = next_event(&id) == RDMA_CM_EVENT_ESTABLISHED;
    }
    return id;
}

/* Sends a pattern and compares its echo.  Returns false if an event comes
 * first. */
static bool
check_echo(struct conn *conn, unsigned int round)
{
    struct ibv_wc wc;

    for (size_t i = 0; i < ECHO_SIZE; i++) {
        conn->data[0][i] = (uint8_t) (i * 7 + i / 256 + round);
    }
    post_send(conn);
    for (int i = 0; i < WAIT_MS / 10 && !event_waits(10); i++) {
        if (ibv_poll_cq(conn->id->recv_cq, 1, &wc) > 0) {
            if (wc.status != IBV_WC_SUCCESS) {
                break;
            }
            CHECK(wc.byte_len == ECHO_SIZE
                  && !memcmp(conn->data[0], conn->data[1], ECHO_SIZE));
            ibv_poll_cq(conn->id->send_cq, 1, &wc);
            post_receive(conn);
            printf("echo ok\n");
            return true;
        }
    }
    return false;
}

static void
hang_up(struct rdma_cm_id *id)
{
    CHECK(!rdma_disconnect(id));
    next_event(&id);
}

static void
run_client(struct sockaddr *addr, uint32_t qpn, bool holds)
{
    bool connected = false;
    struct rdma_cm_id *id = connect_to(addr, qpn, &connected);
    unsigned int round = 0;

    if (connected) {
        bool ok = check_echo(id->context, round);

        while (ok && holds) {
            ok = !event_waits(300) && check_echo(id->context, ++round);
        }
        if (ok) {
            hang_up(id);
        } else {
            next_event(&id);
        }
    }
    id_destroy(id);
}

static void
ask(struct sockaddr *addr)
{
    bool connected = false;
    struct rdma_cm_id *id = connect_to(addr, 0, &connected);
    struct conn *conn = id->context;
    struct ibv_wc wc;

    CHECK(connected);

    size_t size = fread(conn->data[0], 1, ECHO_SIZE, stdin);
    CHECK(!rdma_post_send(id, NULL, conn->data[0], size, conn->mr, 0));
    CHECK(rdma_get_recv_comp(id, &wc) == 1 && wc.status == IBV_WC_SUCCESS);
    printf("answer ");
    for (uint32_t i = 0; i < wc.byte_len; i++) {
        printf("%02x", conn->data[1][i]);
    }
    printf("\n");
    hang_up(id);
    id_destroy(id);
}

/* The first connection opens the devices, and is not timed. */
static void
measure(struct sockaddr *addr, long n)
{
    uint64_t start_ns = 0;

    quiet = true;
    for (long i = 0; i < n; i++) {
        bool connected = false;
        struct rdma_cm_id *id = connect_to(addr, 0, &connected);

        CHECK(connected);
        hang_up(id);
        id_destroy(id);
        start_ns = i ? start_ns : clock_now_ns();
    }
    printf("%.1f connections a second\n",
           1e9 * (double) (n - 1) / (double) (clock_now_ns() - start_ns));
}

int
main(int argc, char *argv[])
{
    if (argc < 4) {
        fprintf(stderr, "usage: cm-peer MODE ADDRESS PORT [N]\n");
        return 2;
    }

    const char *mode = argv[1];
    struct addrinfo *info = look_up(argv[2], argv[3]);
    long n = argc > 4 ? strtol(argv[4], NULL, 0) : 0;

    setvbuf(stdout, NULL, _IOLBF, 0);
    channel = rdma_create_event_channel();
    CHECK(channel != NULL);
    if (!strcmp(mode, "accept") || !strcmp(mode, "reject")) {
        serve(info->ai_addr, !strcmp(mode, "accept"), n);
    } else if (!strcmp(mode, "ask")) {
        ask(info->ai_addr);
    } else if (!strcmp(mode, "rate")) {
        measure(info->ai_addr, n);
    } else {
        run_client(info->ai_addr, (uint32_t) n, !strcmp(mode, "hold"));
    }
    freeaddrinfo(info);
    return EXIT_SUCCESS;
}
