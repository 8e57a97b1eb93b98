/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/harness/traffic.h"

#include <stdio.h>
#include <string.h>

#define N_RECVS 32
#define MAX_SIZE 30000
#define SLOT 32768

/* Each fourth request is of one kind; its size and its bytes follow from its
 * number. */
static uint32_t
size_of(uint32_t i)
{
    uint32_t x = (i + 1) * 2654435761u;
    return i % 8 < 4 ? x >> 16 & 127 : (x >> 8) % MAX_SIZE;
}

static uint8_t *
slot(uint8_t *base, uint32_t i)
{
    return base + (size_t) (i % TRAFFIC_DEPTH) * SLOT;
}

/* What a WRITE puts there stays until the READ behind it is done. */
static uint8_t *
target(const struct traffic *t, uint32_t i)
{
    return t->dst + (size_t) (i % (2 * TRAFFIC_DEPTH)) * SLOT;
}

static uint8_t *
recv_slot(const struct traffic *t, uint32_t i)
{
    return t->dst + (size_t) (2 * TRAFFIC_DEPTH + i % N_RECVS) * SLOT;
}

static void
post_recv(struct traffic *t, uint32_t i)
{
    CU_ASSERT(!conf_recv(t->p.qb, i, recv_slot(t, i), SLOT));
}

/* Opens the pair 'index' on the endpoints of 'on', whose buffers have
 * 8 MiB. */
bool
traffic_open(struct traffic *t, unsigned int index, const struct conf_pair *on)
{
    struct conf_opts opts = conf_default_opts();

    opts.timeout = 0;           /* For ever. */
    opts.rd_atomic = opts.dest_rd_atomic = 8;
    opts.access |= ACCESS_REMOTE_ATOMIC;
    *t = (struct traffic) { .index = index };
    if (!conf_pair_more(on, &t->p, &opts)) {
        return false;
    }
    size_t share = (2 * TRAFFIC_DEPTH + N_RECVS) * SLOT;
    t->src = t->p.a->buf + index * share;
    t->results = t->src + TRAFFIC_DEPTH * SLOT;
    t->dst = t->p.b->buf + index * share;
    t->counter = (uint64_t *) (void *) (t->p.b->buf + TRAFFIC_QPS * share
                                        + index * 64);
    t->counter_mr = conf_mr(t->p.b, t->counter, sizeof *t->counter,
                            ACCESS_LOCAL_WRITE | ACCESS_REMOTE_ATOMIC);
    for (uint32_t i = 0; i < N_RECVS; i++) {
        post_recv(t, i);
    }
    return t->counter_mr;
}

static bool
post(struct traffic *t)
{
    uint32_t i = t->posted++;
    uint32_t size = size_of(i);
    struct conf_wr wr = {
        .wr_id = i, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(t->p.a, slot(t->src, i), size) },
        .remote_addr = (uintptr_t) target(t, i),
        .rkey = t->p.b->mr->key,
    };

    conf_fill(slot(t->src, i), size, i);
    switch (i % 4) {
    case 0:
        wr.opcode = WR_SEND;
        break;
    case 1:
        wr.opcode = WR_RDMA_WRITE;
        memset(target(t, i), 0, size);
        break;
    case 2:
        /* Of what the last WRITE put there. */
        wr.opcode = WR_RDMA_READ;
        wr.remote_addr = (uintptr_t) target(t, i - 1);
        wr.sge[0] = conf_sge(t->p.a, slot(t->results, i), size_of(i - 1));
        break;
    default:
        wr.opcode = WR_ATOMIC_FETCH_AND_ADD;
        wr.remote_addr = (uintptr_t) t->counter;
        wr.rkey = t->counter_mr->key;
        wr.compare_add = 1;
        wr.sge[0] = conf_sge(t->p.a, slot(t->results, i), 8);
    }
    return !conf_post(t->p.qa, &wr);
}

/* Takes one completion of 'a'. */
static bool
sent(struct traffic *t, const struct wc *wc)
{
    uint32_t i = t->done++;
    uint64_t before;

    if (wc->status || wc->wr_id != i) {
        fprintf(stderr, "  QP %u: %llu status %u, not %u\n", t->index,
                (unsigned long long) wc->wr_id, wc->status, i);
        return false;
    }
    switch (i % 4) {
    case 1:
        return conf_is_filled(target(t, i), size_of(i), i);
    case 2:
        return conf_is_filled(slot(t->results, i), size_of(i - 1), i - 1);
    case 3:
        memcpy(&before, slot(t->results, i), sizeof before);
        return before == t->n_added++;
    default:
        return true;
    }
}

/* Takes one completion of 'b': SENDs come once, in order, whole. */
bool
traffic_got(struct traffic *t, const struct wc *wc)
{
    uint32_t n = t->received++;
    uint8_t *at = recv_slot(t, n);

    if (wc->status || wc->wr_id != n || wc->byte_len != size_of(4 * n)
        || !conf_is_filled(at, wc->byte_len, 4 * n)) {
        fprintf(stderr, "  QP %u: received %u\n", t->index, n);
        return false;
    }
    post_recv(t, n + N_RECVS);
    return true;
}

struct traffic *
traffic_find(struct traffic *ts, uint32_t qpn, bool b)
{
    for (int i = 0; i < TRAFFIC_QPS; i++) {
        if ((b ? ts[i].p.qb : ts[i].p.qa)->qpn == qpn) {
            return &ts[i];
        }
    }
    return NULL;
}

/* Takes what 'b' has received. */
static bool
take_received(struct traffic *ts)
{
    struct conf_ep *b = ts[0].p.b;
    struct wc wc;

    while (b->head != b->tail) {
        if (!conf_wait(b, &wc, 0)
            || !traffic_got(traffic_find(ts, wc.qp_num, true), &wc)) {
            return false;
        }
    }
    return true;
}

/* Waits for the next completion of 'a', which may need a receive that 'b'
 * posts only when it has seen one complete. */
static bool
wait_sent(struct traffic *ts, struct wc *wc)
{
    uint64_t end = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;

    while (!conf_wait(ts[0].p.a, wc, 1)) {
        if (!take_received(ts) || clock_now_ns() > end) {
            return false;
        }
    }
    return true;
}

/* Lets traffic run until enough() says so, or for as long as it may take.
 * Returns whether all was as it has to be. */
bool
traffic_run(struct traffic *ts, bool (*enough)(void *aux), void *aux)
{
    bool stop = false;
    struct wc wc;

    for (uint32_t i = 0; ; i++) {
        uint32_t outstanding = 0;
        stop = stop || enough(aux);
        for (int q = 0; q < TRAFFIC_QPS; q++) {
            while (!stop && ts[q].posted - ts[q].done < TRAFFIC_DEPTH) {
                if (!post(&ts[q])) {
                    return false;
                }
            }
            outstanding += ts[q].posted - ts[q].done;
        }
        if (!outstanding) {
            return true;
        }
        if (!wait_sent(ts, &wc)) {
            fprintf(stderr, "  stuck after %u\n", i);
            return false;
        }
        if (!sent(traffic_find(ts, wc.qp_num, false), &wc)
            || !take_received(ts)) {
            return false;
        }
    }
}

/* Takes what is still to be received, and checks that nothing was lost or
 * doubled: nothing else comes, and the counters are exact. */
bool
traffic_is_exact(struct traffic *ts)
{
    struct conf_ep *b = ts[0].p.b;
    struct wc wc;

    for (int i = 0; i < TRAFFIC_QPS; i++) {
        struct traffic *t = &ts[i];
        while (t->received < (t->posted + 3) / 4) {
            if (!conf_wait(b, &wc, conf_ms(2000))
                || !traffic_got(traffic_find(ts, wc.qp_num, true), &wc)) {
                return false;
            }
        }
        if (*t->counter != t->posted / 4 || t->n_added != *t->counter) {
            return false;
        }
    }
    return conf_quiet(b, 20);
}
