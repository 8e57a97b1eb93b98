/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "cm-echo.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <rdma/rdma_verbs.h>

void
echo_check(bool ok, const char *text, const char *file, int line)
{
    if (!ok) {
        dprintf(STDERR_FILENO, "%s:%d: failed: %s (%m)\n", file, line, text);
        _exit(1);
    }
}

static struct rdma_cm_id *
create_endpoint(const char *ip, const char *port, enum ibv_qp_type type,
                int flags)
{
    struct rdma_addrinfo hints = {
        .ai_flags = flags | RAI_NUMERICHOST,
        .ai_family = AF_INET,
        .ai_qp_type = type,
        .ai_port_space = type == IBV_QPT_RC ? RDMA_PS_TCP : RDMA_PS_IB,
    };
    struct ibv_qp_init_attr attr = {
        .cap = { .max_send_wr = 2, .max_recv_wr = 2, .max_send_sge = 1,
                 .max_recv_sge = 1, .max_inline_data = sizeof(uint64_t) },
        .sq_sig_all = 1,
    };
    struct rdma_addrinfo *info;
    struct rdma_cm_id *id;

    CHECK(!rdma_getaddrinfo(ip, port, &hints, &info));
    CHECK(!rdma_create_ep(&id, info, NULL, &attr));
    rdma_freeaddrinfo(info);
    return id;
}

static void
post_receive(struct echo *echo)
{
    CHECK(!rdma_post_recv(echo->id, NULL, &echo->received,
                          sizeof echo->received, echo->mr));
}

static struct echo *
echo_create(struct rdma_cm_id *id)
{
    struct echo *echo = calloc(1, sizeof *echo);

    if (!echo) {
        abort();
    }
    echo->id = id;
    echo->mr = rdma_reg_msgs(id, &echo->received, sizeof echo->received);
    CHECK(echo->mr);
    post_receive(echo);
    return echo;
}

/* Returns true if 'value' was sent. */
static bool
send_value(struct echo *echo, uint64_t value)
{
    struct ibv_wc wc;

    return !rdma_post_send(echo->id, NULL, &value, sizeof value, NULL,
                           IBV_SEND_INLINE)
           && rdma_get_send_comp(echo->id, &wc) == 1 && !wc.status;
}

/* Returns true if a message came, and stores it in '*valuep'. */
static bool
receive_value(struct echo *echo, uint64_t *valuep)
{
    struct ibv_wc wc;

    if (rdma_get_recv_comp(echo->id, &wc) != 1 || wc.status) {
        return false;
    }
    *valuep = echo->received;
    post_receive(echo);
    return true;
}

struct rdma_cm_id *
echo_listen(const char *ip, const char *port, enum ibv_qp_type type)
{
    struct rdma_cm_id *id = create_endpoint(ip, port, type, RAI_PASSIVE);

    CHECK(!rdma_listen(id, 0));
    return id;
}

static void *
serve_one(void *echo_)
{
    struct echo *echo = echo_;
    uint64_t value;

    CHECK(!rdma_accept(echo->id, NULL));
    while (receive_value(echo, &value) && send_value(echo, ~value)) {
        continue;
    }
    return NULL;
}

/* Serves the clients of 'listener' until the process ends, each in a thread of
 * its own. */
void *
echo_serve(void *listener)
{
    for (;;) {
        struct rdma_cm_id *id;
        pthread_t thread;

        CHECK(!rdma_get_request(listener, &id));
        CHECK(!pthread_create(&thread, NULL, serve_one, echo_create(id)));
        CHECK(!pthread_detach(thread));
    }
}

/* Connects, and exchanges a first message. */
struct echo *
echo_connect(const char *ip, const char *port, enum ibv_qp_type type)
{
    struct echo *echo = echo_create(create_endpoint(ip, port, type, 0));

    CHECK(!rdma_connect(echo->id, NULL));
    echo_ping(echo);
    return echo;
}

/* Sends a value that no other process sends, and checks the answer. */
void
echo_ping(struct echo *echo)
{
    static _Atomic uint32_t n_sent;
    uint64_t value = (uint64_t) getpid() << 32 | n_sent++;
    uint64_t answer = value;

    CHECK(send_value(echo, value));
    CHECK(receive_value(echo, &answer));
    CHECK(answer == ~value);
}

void
echo_close(struct echo *echo)
{
    CHECK(!rdma_dereg_mr(echo->mr));
    rdma_destroy_ep(echo->id);
    free(echo);
}
