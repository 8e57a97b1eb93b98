/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/hostile/hostile.h"

#include <string.h>

/* What the messages of the first and the second end are filled with. */
#define SEED_FIRST 1000
#define SEED_SECOND 500000

enum { WR_ID_RECV = 1, WR_ID_SEND = 2 };

static uint32_t
seed_of(bool first, uint32_t i)
{
    return (first ? SEED_FIRST : SEED_SECOND) + i;
}

static uint32_t
length_of(uint32_t i)
{
    return 1 + i * 37 % WITNESS_SIZE;
}

/* Makes 'ep' the first or the second end.  Its QP is the caller's to
 * connect. */
bool
witness_open(struct witness *w, struct conf_ep *ep, bool first)
{
    struct conf_opts opts = conf_default_opts();

    memset(w, 0, sizeof *w);
    w->ep = ep;
    w->first = first;
    w->mr = conf_mr(ep, w->tx, 2 * WITNESS_SIZE, ACCESS_LOCAL_WRITE);
    w->cq = conf_cq(ep, 64);
    opts.send_cq = opts.recv_cq = w->cq;
    w->qp = w->cq ? conf_qp_create(ep, &opts) : NULL;
    return w->mr && w->qp;
}

/* Posts the receive for the next message. */
void
witness_listen(struct witness *w)
{
    struct sge sge = { (uintptr_t) w->rx, WITNESS_SIZE, w->mr->key };

    w->failed = w->failed || conf_post_recv(w->qp, WR_ID_RECV, &sge, 1);
}

static void
witness_send(struct witness *w)
{
    uint32_t i = w->n_sent++;
    struct conf_wr wr = {
        .wr_id = WR_ID_SEND, .opcode = WR_SEND, .flags = WR_SIGNALED,
        .sge = { { (uintptr_t) w->tx, length_of(i), w->mr->key } },
        .n_sge = 1,
    };

    conf_fill(w->tx, length_of(i), seed_of(w->first, i));
    w->failed = w->failed || conf_post(w->qp, &wr);
}

static void
check_message(struct witness *w, uint32_t byte_len)
{
    uint32_t i = w->n_received++;

    w->failed = w->failed || byte_len != length_of(i)
                || !conf_is_filled(w->rx, byte_len, seed_of(!w->first, i));
}

/* Polls.  The second end answers what came; the first, if there is 'more' to
 * be done, sends its next message when the last one is answered. */
void
witness_run(struct witness *w, bool more)
{
    struct wc wc[4];
    int n = cq_poll(w->cq, 4, wc);

    for (int i = 0; i < n; i++) {
        w->n_under_way--;
        if (wc[i].status) {
            w->failed = true;
        } else if (wc[i].wr_id == WR_ID_RECV) {
            check_message(w, wc[i].byte_len);
            if (!w->first) {
                witness_listen(w);
                witness_send(w);
            }
        }
    }
    if (w->first && more && !w->n_under_way) {
        w->n_under_way = 2;     /* It, and the answer. */
        witness_listen(w);
        witness_send(w);
    }
}
