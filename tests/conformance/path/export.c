/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* One end of a live QP pair moves to another device: nothing is lost, nothing
 * is done twice.  The suite vm-state has that for whole devices of VMs; this
 * one also runs on slow lanes and under ThreadSanitizer. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "conformance/harness/conf-handover.h"
#include "endpoint/handover.h"
#include "path/export.h"
#include "verbs/device-private.h"

#define N_MOVES 6
#define N_DAMAGES 500

/* A pair whose ends can move to new endpoints of their ports. */
struct travel {
    struct conf_ep *ends[2];
    struct qp *qp[2];
};

static struct conf_opts
travel_opts(void)
{
    struct conf_opts opts = conf_default_opts();

    opts.access |= ACCESS_REMOTE_ATOMIC;
    opts.rd_atomic = opts.dest_rd_atomic = 8;
    opts.timeout = 0;           /* However busy the machine is. */
    opts.sl = 9;
    opts.traffic_class = 0x9a;
    opts.flow_label = 0x87654;
    return opts;
}

static bool
has_class(struct qp *qp)
{
    const struct conf_opts opts = travel_opts();
    struct qp_attr attr;

    qp_query(qp, &attr);
    return attr.sl == opts.sl && attr.traffic_class == opts.traffic_class
           && attr.flow_label == opts.flow_label;
}

static bool
travel_open(struct travel *t)
{
    struct conf_opts opts = travel_opts();

    for (unsigned int end = 0; end < 2; end++) {
        struct conf_ep *ep = t->ends[end] = conf_handover_open(end, 4 << 20);

        t->qp[end] = ep ? conf_qp_create(ep, &opts) : NULL;
        if (!t->qp[end]) {
            return false;
        }
    }
    return conf_connect(t->qp[0], 1, t->qp[1]->qpn, &opts)
           && conf_connect(t->qp[1], 0, t->qp[0]->qpn, &opts);
}

static bool
travel_move(struct travel *t, int end)
{
    t->qp[end] = conf_hand_over(t->ends[end]);
    return t->qp[end] && has_class(t->qp[end]);
}

#define N_WRS 32

/* What 'round' posts at end 0: SENDs of all sizes with their number in them,
 * WRITEs, READs, additions. */
static bool
post_round(struct travel *t, uint32_t round)
{
    static const uint32_t sizes[] = { 8, 300, 70000, 200000, 40, 5000 };
    uint8_t *src = t->ends[0]->buf, *dst = t->ends[1]->buf;
    uint32_t key = t->ends[0]->mr->key, rkey = t->ends[1]->mr->key;

    for (uint32_t i = 0; i < N_WRS; i++) {
        uint64_t id = round * N_WRS + i;
        uint32_t size = sizes[(round + i) % 6];
        struct conf_wr wr = { .wr_id = id, .flags = WR_SIGNALED, .n_sge = 1 };
        wr.rkey = rkey;
        if (i % 4 == 0) {
            wr.opcode = WR_SEND;
            conf_fill(src + i / 4 * 204800, size, id);
            wr.sge[0] = (struct sge) { (uintptr_t) src + i / 4 * 204800,
                                       size, key };
            struct sge recv = { (uintptr_t) dst + i / 4 * 204800, 204800,
                                rkey };
            if (conf_post_recv(t->qp[1], id, &recv, 1)) {
                return false;
            }
        } else if (i % 4 == 1) {
            wr.opcode = WR_ATOMIC_FETCH_AND_ADD;
            wr.compare_add = 3;
            wr.sge[0] = (struct sge) { (uintptr_t) src + (3 << 20) + i * 8,
                                       8, key };
            wr.remote_addr = (uintptr_t) dst + (3 << 20);
        } else {
            wr.opcode = i % 4 == 2 ? WR_RDMA_WRITE : WR_RDMA_READ;
            wr.sge[0] = (struct sge) { (uintptr_t) src + (2 << 20)
                                       + (i % 4 == 2 ? 0 : 600000), size,
                                       key };
            wr.remote_addr = (uintptr_t) dst + (2 << 20);
        }
        if (conf_post(t->qp[0], &wr)) {
            return false;
        }
    }
    return true;
}

static bool
check_round(struct travel *t, uint32_t round)
{
    static const uint32_t sizes[] = { 8, 300, 70000, 200000, 40, 5000 };
    const uint8_t *dst = t->ends[1]->buf;
    uint64_t counter;

    for (uint32_t i = 0; i < N_WRS; i++) {
        uint64_t id = round * N_WRS + i;
        if (!conf_expect(t->ends[0], id, WC_SUCCESS)
            || (i % 4 == 0 && !conf_expect(t->ends[1], id, WC_SUCCESS))) {
            return false;
        }
    }
    for (uint32_t i = 0; i < N_WRS; i += 4) {
        if (!conf_is_filled(dst + i / 4 * 204800, sizes[(round + i) % 6],
                            round * N_WRS + i)) {
            return false;
        }
    }
    memcpy(&counter, dst + (3 << 20), sizeof counter);
    return counter == 3 * (uint64_t) (round + 1) * (N_WRS / 4);
}

/* Either end moves, to and fro, with everything under way. */
static void
travel_under_traffic(int end, bool both)
{
    struct travel t;
    REQUIRE(travel_open(&t));
    for (uint32_t round = 0; round < N_MOVES; round++) {
        REQUIRE(post_round(&t, round));
        for (uint32_t i = 0; i < round * 13; i++) {
            conf_pump();
        }
        REQUIRE(travel_move(&t, end));
        if (both) {
            for (uint32_t i = 0; i < round * 5; i++) {
                conf_pump();
            }
            REQUIRE(travel_move(&t, !end));
        }
        REQUIRE(check_round(&t, round));
    }
    for (int e = 0; e < 2; e++) {
        REQUIRE(conf_state(t.qp[e]) == QPS_RTS);
        REQUIRE(conf_quiet(t.ends[e], 1));
    }
}

static void
test_export_responder_end(void)
{
    travel_under_traffic(1, false);
}

static void
test_export_requester_end(void)
{
    travel_under_traffic(0, false);
}

static void
test_export_both_ends(void)
{
    travel_under_traffic(0, true);
}

/* Exported bytes with anything changed make a QP or are refused; whichever,
 * nobody else notices. */
static void
test_import_is_hostile(void)
{
    struct travel t;
    struct conf_pair p;
    uint32_t seed = 1, n_refused = 0;
    static struct conf_saved saved;
    static uint8_t copy[sizeof saved.bytes];
    REQUIRE(travel_open(&t));
    REQUIRE(conf_pair_open(&p, NULL));
    struct conf_ep *ep = t.ends[1];
    struct sge recv = conf_sge(ep, ep->buf, 100);
    for (uint32_t i = 0; i < 8; i++) {
        REQUIRE(!conf_post_recv(t.qp[1], i, &recv, 1));
    }
    /* Without a receive the SEND stays in the queue, and the WRITE too. */
    REQUIRE(!conf_send(t.qp[1], 1, ep->buf, 8));
    REQUIRE(!conf_write(t.qp[1], 2, ep->buf, 200000, t.ends[0],
                        t.ends[0]->buf));
    REQUIRE(conf_handover_save(ep, &saved));
    const size_t size = saved.size;

    /* A neighbour keeps the numbers leased: each lease takes rows of counters,
     * which the fake agent does not use twice. */
    saved.init.qpn ^= 1;
    REQUIRE(conf_handover_create_qp(ep, &saved));
    saved.init.qpn ^= 1;
    for (uint32_t i = 0; i < N_DAMAGES; i++) {
        memcpy(copy, saved.bytes, size);
        for (uint32_t k = 0; k <= i % 3; k++) {
            seed = seed * 1664525 + 1013904223;
            uint32_t at = (seed >> 8) % size;
            seed = seed * 1664525 + 1013904223;
            copy[at] = k ? seed >> 24 : copy[at] ^ 1u << (seed >> 29);
        }
        size_t cut = i % 7 ? size : (seed >> 8) % size;
        struct qp *qp = conf_handover_create_qp(ep, &saved);
        REQUIRE(qp);
        handover_freeze(ep->device);
        if (qp_import(qp, copy, cut)) {
            conf_qp_destroy(ep, qp);
            n_refused++;
        }
        REQUIRE(!handover_thaw(ep->device));
        conf_pump();
        conf_qp_destroy(ep, qp);        /* If it is still there. */
    }
    REQUIRE(n_refused > N_DAMAGES / 6 && n_refused < N_DAMAGES);
    REQUIRE(!conf_write(p.qa, 5, p.a->buf, 4096, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 5, WC_SUCCESS));
}

/* A QP that is destroyed while it waits for its peer takes its completions
 * along, as any other does. */
static void
test_destroy_while_peer_moves(void)
{
    static struct conf_saved saved;
    struct travel t;
    struct wc wc;

    REQUIRE(travel_open(&t));
    struct conf_ep *ep = t.ends[0];
    ep->deaf = true;
    REQUIRE(!conf_recv(t.qp[0], 1, ep->buf, 8)
            && !conf_send(t.qp[1], 2, t.ends[1]->buf, 8)
            && conf_expect(t.ends[1], 2, WC_SUCCESS));
    REQUIRE(conf_handover_save(t.ends[1], &saved));

    fake_agent_catch_up(conf_agent);
    pthread_mutex_lock(&ep->device->mutex);
    device_read_agent(ep->device);
    bool waits = t.qp[0]->travels;
    pthread_mutex_unlock(&ep->device->mutex);
    REQUIRE(waits);
    conf_qp_destroy(ep, t.qp[0]);
    REQUIRE(!cq_poll(ep->cq, 1, &wc));
}

const struct conf_case export_cases[] = {
    CASE(test_export_responder_end, NOT_LOSSY),
    CASE(test_export_requester_end, NOT_LOSSY),
    CASE(test_export_both_ends, NOT_LOSSY),
    CASE(test_import_is_hostile, ON_MEMCPY),
    CASE(test_destroy_while_peer_moves, ON_MEMCPY),
    { 0 },
};
