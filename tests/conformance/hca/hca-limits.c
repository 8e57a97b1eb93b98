/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A device has limits that the port has not, and refuses: what it cannot carry
 * goes on by another path, as if nothing had been; nothing is left behind. */

#include "conformance/harness/conf.h"

#include <stdlib.h>
#include <string.h>

#include "hca/qp/shadow-qp.h"
#include "hca/shadow-private.h"
#include "support/fake-ibverbs/fake.h"

#define MSG 65536               /* The device's longest message... */
#define LONG (5 * MSG + 1234)   /* ...and one that it has not. */

/* Opens a pair on a device with these 'limits'. */
static bool
open_limited(struct conf_pair *p, const struct fake_limits *limits)
{
    struct conf_opts opts = conf_default_opts();

    opts.timeout = 0;
    opts.rd_atomic = opts.dest_rd_atomic = 4;
    opts.access |= ACCESS_REMOTE_ATOMIC;
    fake_set_limits(limits);
    return conf_pair_open(p, &opts) && conf_roundtrip(p);
}

static bool
open_short(struct conf_pair *p)
{
    struct fake_limits limits = fake_default_limits();

    limits.max_msg_size = MSG + 100;    /* No multiple of the MTU. */
    return open_limited(p, &limits) && conf_path(p->qa) == PORT_PATH_HCA;
}

static bool
post(struct conf_pair *p, uint64_t wr_id, enum wr_opcode opcode,
     const struct sge *sge, uint32_t n_sge, const void *remote)
{
    struct conf_wr wr = {
        .wr_id = wr_id, .opcode = opcode, .flags = WR_SIGNALED,
        .n_sge = n_sge, .remote_addr = (uintptr_t) remote,
        .rkey = p->b->mr->key, .imm = 77,
    };
    memcpy(wr.sge, sge, n_sge * sizeof *sge);
    return !conf_post(p->qa, &wr);
}

/* WRITEs and READs that are longer than the device's messages stay on it, in
 * their order with others. */
static void
test_limits_long_write_and_read(void)
{
    struct conf_pair p;
    struct fake_counts before, after;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_short(&p));
    uint8_t *src = p.a->buf, *dst = p.b->buf;
    const struct sge pieces[] = {
        conf_sge(p.a, src, 3 * MSG + 7), conf_sge(p.a, src + 3 * MSG + 7, 1),
        conf_sge(p.a, src + 3 * MSG + 8, LONG - 3 * MSG - 8),
    };
    const struct sge back = conf_sge(p.a, src + 6 * MSG, LONG);
    conf_fill(src, LONG, 5);
    before = fake_count();
    REQUIRE(!conf_recv(p.qb, 9, dst + 7 * MSG, 64));
    REQUIRE(!conf_write(p.qa, 1, src, 64, p.b, dst + 6 * MSG));
    REQUIRE(post(&p, 2, WR_RDMA_WRITE, pieces, 3, dst));
    REQUIRE(post(&p, 3, WR_RDMA_READ, &back, 1, dst));
    REQUIRE(!conf_send(p.qa, 4, src, 64));
    for (uint64_t id = 1; id <= 4; id++) {
        REQUIRE(conf_expect(p.a, id, WC_SUCCESS));
    }
    REQUIRE(conf_expect(p.b, 9, WC_SUCCESS));
    REQUIRE(!memcmp(src, dst, LONG));
    REQUIRE(!memcmp(src + 6 * MSG, dst, LONG));
    after = fake_count();
    REQUIRE(after.n_sends - before.n_sends == 2 + 2 * 6);
    REQUIRE(conf_path(p.qa) == PORT_PATH_HCA);
    REQUIRE(conf_roundtrip(&p));
}

/* One whose later bytes the peer has not registered fails, as ever. */
static void
test_limits_long_write_out_of_bounds(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_short(&p));
    const struct sge sge = conf_sge(p.a, p.a->buf, LONG);
    REQUIRE(post(&p, 1, WR_RDMA_WRITE, &sge, 1,
                 p.b->buf + p.b->size - 2 * MSG));
    REQUIRE(conf_expect(p.a, 1, WC_REM_ACCESS_ERR));
}

/* The path changes in the middle of one. */
static void
test_limits_long_write_moves(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_short(&p));
    const struct sge sge = conf_sge(p.a, p.a->buf, LONG);
    conf_fill(p.a->buf, LONG, 6);
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    REQUIRE(post(&p, 1, WR_RDMA_WRITE, &sge, 1, p.b->buf));
    REQUIRE(!conf_write(p.qa, 2, p.a->buf, 64, p.b, p.b->buf + 6 * MSG));
    REQUIRE(conf_quiet(p.a, 20));
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(!memcmp(p.a->buf, p.b->buf, LONG));
    REQUIRE(conf_roundtrip(&p));
}

/* Posts a WRITE or READ of WR_MAX_SGE SGEs of 100 bytes. */
static bool
post_wide(struct conf_pair *p, uint64_t wr_id, enum wr_opcode opcode,
          uint8_t *local, const void *remote)
{
    struct sge sges[WR_MAX_SGE];

    for (size_t i = 0; i < WR_MAX_SGE; i++) {
        sges[i] = conf_sge(p->a, local + 100 * i, 100);
    }
    return post(p, wr_id, opcode, sges, WR_MAX_SGE, remote);
}

/* Requests with more SGEs than the device takes stay on it.  Their pieces have
 * more packets than the whole, which a change of path has to know: nothing
 * that was executed is repeated, and nothing else is lost. */
static void
test_limits_wide_requests_move(void)
{
    const size_t size = 100 * WR_MAX_SGE;
    struct fake_limits limits = fake_default_limits();
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    limits.max_sge = 6;
    REQUIRE(open_limited(&p, &limits));
    uint8_t *src = p.a->buf, *dst = p.b->buf;
    conf_fill(src, size, 7);
    REQUIRE(post_wide(&p, 1, WR_RDMA_WRITE, src, dst));
    REQUIRE(post_wide(&p, 2, WR_RDMA_READ, src + size, dst));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_is_filled(src + size, size, 7));
    REQUIRE(conf_path(p.qa) == PORT_PATH_HCA);

    fake_set_wire(FAKE_WIRE_ONE_WAY);
    REQUIRE(post_wide(&p, 3, WR_RDMA_WRITE, src, dst + size));
    fake_set_wire(FAKE_WIRE_CUT);
    REQUIRE(conf_is_filled(dst + size, size, 7));
    memset(dst + size, 0x77, size);
    REQUIRE(!conf_write(p.qa, 4, src, 64, p.b, dst + 2 * size));
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 4, WC_SUCCESS));
    CU_ASSERT(conf_is_byte(dst + size, size, 0x77));
    CU_ASSERT(conf_is_filled(dst + 2 * size, 64, 7));
}

/* SENDs, and WRITEs with an immediate value, cannot be cut: they take another
 * path, with what is before and behind them. */
static void
test_limits_long_send_takes_tcp(void)
{
    static const enum wr_opcode opcodes[] = { WR_SEND,
                                              WR_RDMA_WRITE_WITH_IMM };

    SKIP_ON_REAL_HCA();
    for (size_t i = 0; i < 2; i++) {
        struct conf_pair p;
        struct wc wc;

        REQUIRE(open_short(&p));
        const struct sge sge = conf_sge(p.a, p.a->buf, LONG);
        conf_fill(p.a->buf, LONG, i);
        REQUIRE(!conf_recv(p.qb, 11, p.b->buf + 7 * MSG, 64));
        REQUIRE(!conf_recv(p.qb, 12, p.b->buf, LONG));
        REQUIRE(!conf_recv(p.qb, 13, p.b->buf + 8 * MSG, 64));
        REQUIRE(!conf_send(p.qa, 1, p.a->buf, 64));
        REQUIRE(post(&p, 2, opcodes[i], &sge, 1, p.b->buf));
        REQUIRE(!conf_send(p.qa, 3, p.a->buf + 64, 64));
        for (uint64_t id = 1; id <= 3; id++) {
            REQUIRE(conf_expect(p.a, id, WC_SUCCESS));
        }
        REQUIRE(conf_expect(p.b, 11, WC_SUCCESS));
        REQUIRE(conf_wait(p.b, &wc, 1000));
        REQUIRE(wc.wr_id == 12 && !wc.status && wc.byte_len == LONG);
        REQUIRE(conf_expect(p.b, 13, WC_SUCCESS));
        REQUIRE(!memcmp(p.a->buf, p.b->buf, LONG));
        REQUIRE(conf_path(p.qa) == PORT_PATH_TCP);
        REQUIRE(conf_path(p.qb) == PORT_PATH_TCP);
        conf_cleanup();
    }
}

/* A QP that the device cannot have never gets there; others do. */
static void
test_limits_of_queue_pairs(void)
{
    SKIP_ON_REAL_HCA();
    for (int i = 0; i < 3; i++) {
        struct fake_limits limits = fake_default_limits();
        struct conf_opts opts = conf_default_opts();
        struct conf_pair p, q;

        if (i == 0) {
            limits.max_sge = opts.max_sge - 1;  /* Until all are used. */
        } else if (i == 1) {
            limits.max_inline = 64;
        } else {
            limits.max_qp_wr = 2;       /* Fewer at a time will do. */
        }
        fake_set_limits(&limits);
        REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
        REQUIRE(conf_path(p.qa) == (i == 1 ? PORT_PATH_TCP : PORT_PATH_HCA));
        for (uint64_t id = 1; id <= opts.max_send_wr; id++) {
            REQUIRE(!conf_write(p.qa, id, p.a->buf, 8, p.b, p.b->buf));
        }
        for (uint64_t id = 1; id <= opts.max_send_wr; id++) {
            REQUIRE(conf_expect(p.a, id, WC_SUCCESS));
        }
        limits = fake_default_limits();
        fake_set_limits(&limits);
        REQUIRE(conf_pair_more(&p, &q, &opts) && conf_roundtrip(&q));
        REQUIRE(conf_path(q.qa) == PORT_PATH_HCA);
        conf_cleanup();
    }
}

/* Sends 'n_from' SGEs of 100 bytes into 'n_to' of them, and compares. */
static bool
send_sges(const struct conf_pair *p, struct srq *srq, uint32_t n_from,
          uint32_t n_to)
{
    struct conf_wr wr = { .wr_id = 1, .opcode = WR_SEND, .flags = WR_SIGNALED,
                          .n_sge = n_from };
    struct sge to[WR_MAX_SGE];
    uint32_t size = 100 * n_from;

    for (size_t i = 0; i < WR_MAX_SGE; i++) {
        wr.sge[i] = conf_sge(p->a, p->a->buf + 100 * i, 100);
        to[i] = conf_sge(p->b, p->b->buf + 100 * i, n_to > 1 ? 100 : size);
    }
    conf_fill(p->a->buf, size, size);
    return !(srq ? conf_post_srq(p->b, srq, 2, to, n_to)
                 : conf_post_recv(p->qb, 2, to, n_to))
           && !conf_post(p->qa, &wr) && conf_expect(p->a, 1, WC_SUCCESS)
           && conf_expect(p->b, 2, WC_SUCCESS)
           && conf_is_filled(p->b->buf, size, size);
}

/* A QP with more SGEs than the device's stays there until it uses them: in a
 * send, in a receive, or in a receive of its SRQ. */
static void
test_limits_fewer_sges(void)
{
    for (int i = 0; i < 3; i++) {
        struct fake_limits limits = fake_default_limits();
        struct conf_opts opts = conf_default_opts();
        struct conf_pair p;

        limits.max_sge = 30;
        REQUIRE(open_limited(&p, &limits));
        if (i == 2) {
            opts.srq = conf_srq(p.b, 16, WR_MAX_SGE);
            p.qa = conf_qp_create(p.a, NULL);
            p.qb = conf_qp_create(p.b, &opts);
            REQUIRE(opts.srq && p.qa && p.qb);
            REQUIRE(conf_connect(p.qa, p.b->port, p.qb->qpn, &opts));
            REQUIRE(conf_connect(p.qb, p.a->port, p.qa->qpn, &opts));
        }
        REQUIRE(send_sges(&p, opts.srq, 30, 30));
        REQUIRE(conf_path(p.qa) == PORT_PATH_HCA);
        REQUIRE(send_sges(&p, opts.srq, i ? 30 : 32, i ? 32 : 1));
        REQUIRE(conf_path(p.qa) == PORT_PATH_TCP);
        conf_qp_destroy(p.b, p.qb);
        REQUIRE(!opts.srq || !conf_srq_destroy(p.b, opts.srq));
        conf_cleanup();
    }
}

/* The same for inline room that a QP got without asking. */
static void
test_limits_less_inline_room(void)
{
    struct fake_limits limits = fake_default_limits();
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;

    limits.max_inline = 0;
    fake_set_limits(&limits);
    opts.no_inline = true;
    REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
    REQUIRE(conf_path(p.qa) == PORT_PATH_HCA);

    conf_fill(p.a->buf, 16, 5);
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 16));
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_SEND, .flags = WR_SIGNALED | WR_INLINE,
        .sge = { conf_sge(p.a, p.a->buf, 16) }, .n_sge = 1 }));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.b->buf, 16, 5));
    REQUIRE(conf_path(p.qa) == PORT_PATH_TCP);
}

/* A device without atomic operations. */
static void
test_limits_no_atomics(void)
{
    struct fake_limits limits = fake_default_limits();
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    limits.has_atomics = false;
    REQUIRE(open_limited(&p, &limits));
    REQUIRE(conf_path(p.qa) == PORT_PATH_HCA);
    uint64_t *counter = (uint64_t *) (void *) p.b->buf;
    struct conf_wr wr = {
        .wr_id = 1, .opcode = WR_ATOMIC_FETCH_AND_ADD, .flags = WR_SIGNALED,
        .n_sge = 1, .sge = { conf_sge(p.a, p.a->buf, 8) }, .compare_add = 2,
        .remote_addr = (uintptr_t) counter,
    };
    struct mr *mr = conf_mr(p.b, counter, 8, ACCESS_LOCAL_WRITE
                                             | ACCESS_REMOTE_ATOMIC);
    REQUIRE(mr);
    wr.rkey = mr->key;
    *counter = 40;
    REQUIRE(!conf_post(p.qa, &wr));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(*counter == 42);
    REQUIRE(conf_path(p.qa) == PORT_PATH_TCP);
}

/* Opens a pair on a device that does not say how far it came. */
static bool
open_intel(struct conf_pair *p)
{
    struct fake_limits limits = fake_default_limits();
    struct conf_opts opts = conf_default_opts();

    opts.timeout = 0;
    limits.vendor_id = FAKE_INTEL;
    fake_set_limits(&limits);
    if (!conf_pair_open(p, &opts)) {
        return false;
    }
    struct conf_pair back = { .a = p->b, .b = p->a, .qa = p->qb, .qb = p->qa };
    return conf_roundtrip(&back) && conf_path(p->qa) == PORT_PATH_HCA;
}

/* What it may have received is not sent again. */
static void
test_limits_unknown_psn(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_intel(&p));
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 64));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 64));
    REQUIRE(!conf_send(p.qa, 3, p.a->buf, 64));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    REQUIRE(conf_expect(p.a, 3, WC_RETRY_EXC_ERR));
    REQUIRE(conf_quiet(p.b, 20));
}

/* It is given the time to say that all has arrived, if it gets on. */
static void
test_limits_unknown_psn_of_slow_device(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_intel(&p));
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    for (uint64_t id = 1; id <= 4; id++) {
        REQUIRE(!conf_write(p.qa, id, p.a->buf, 64, p.b, p.b->buf));
    }
    REQUIRE(conf_quiet(p.a, 20));
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    for (uint64_t id = 1; id <= 4; id++) {
        REQUIRE(conf_quiet(p.a, 120));
        fake_answer_one();
        REQUIRE(conf_expect(p.a, id, WC_SUCCESS));
    }
    fake_set_wire(FAKE_WIRE_UP);
    REQUIRE(conf_roundtrip(&p) && conf_path(p.qa) == PORT_PATH_TCP);
}

/* Waits until the device has nothing of ours any more. */
static bool
nothing_is_left(void)
{
    uint64_t end = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
    struct fake_counts c;

    do {
        conf_pump();
        c = fake_count();
    } while ((c.n_contexts || c.n_pds || c.n_mrs || c.n_cqs || c.n_qps
              || c.n_srqs || c.pinned) && clock_now_ns() < end);
    return !c.n_contexts && !c.n_pds && !c.n_mrs && !c.n_cqs && !c.n_qps
           && !c.n_srqs && !c.pinned;
}

/* Memory that cannot be pinned: at the sender, at the receiver, and where the
 * peer is to write.  Those that are there already stay. */
static void
test_limits_no_more_pinned(void)
{
    SKIP_ON_REAL_HCA();
    for (int i = 0; i < 3; i++) {
        struct fake_limits limits = fake_default_limits();
        struct conf_pair p, q;

        REQUIRE(open_limited(&p, &limits));
        REQUIRE(conf_pair_more(&p, &q, NULL) && conf_roundtrip(&q));
        struct conf_ep *ep = i ? p.b : p.a;
        uint8_t *more = calloc(1, 8 * MSG);
        struct mr *mr = more ? conf_mr(ep, more, 8 * MSG,
                                       ACCESS_LOCAL_WRITE
                                       | ACCESS_REMOTE_WRITE) : NULL;
        REQUIRE(mr);
        struct sge sge = { (uintptr_t) more, 64, mr->key };
        if (i == 2) {
            fake_break(FAKE_BREAK_REG_MR);
        } else {
            limits.max_pinned = fake_count().pinned + MSG;
            fake_set_limits(&limits);
        }
        if (i == 0) {
            REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 64));
            REQUIRE(post(&p, 1, WR_SEND, &sge, 1, NULL));
        } else if (i == 1) {
            REQUIRE(!conf_post_recv(p.qb, 2, &sge, 1));
            REQUIRE(!conf_send(p.qa, 1, p.a->buf, 64));
        } else {
            struct conf_wr wr = {
                .wr_id = 1, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
                .n_sge = 1, .sge = { conf_sge(p.a, p.a->buf, 64) },
                .remote_addr = (uintptr_t) more, .rkey = mr->key,
            };
            REQUIRE(!conf_post(p.qa, &wr));
        }
        REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
        REQUIRE(i == 2 || conf_expect(p.b, 2, WC_SUCCESS));
        REQUIRE(conf_path(p.qa) == PORT_PATH_TCP);
        REQUIRE(conf_path(q.qa) == PORT_PATH_HCA && conf_roundtrip(&q));
        fake_break(FAKE_BREAK_NONE);
        conf_cleanup();
        free(more);
        REQUIRE(nothing_is_left());
    }
}

/* The device has no QPs left, or its port no GID: new QPs take another path,
 * those that are there go on. */
static void
test_limits_device_refuses(void)
{
    static const enum fake_break breaks[] = { FAKE_BREAK_CREATE_QP,
                                              FAKE_BREAK_GID };

    SKIP_ON_REAL_HCA();
    for (size_t i = 0; i < 2; i++) {
        const struct fake_limits limits = fake_default_limits();
        struct conf_pair p, q, r;

        REQUIRE(open_limited(&p, &limits));
        fake_break(breaks[i]);
        REQUIRE(conf_pair_more(&p, &q, NULL) && conf_roundtrip(&q));
        REQUIRE(conf_path(q.qa) == PORT_PATH_TCP);
        REQUIRE(conf_path(p.qa) == PORT_PATH_HCA && conf_roundtrip(&p));
        fake_break(FAKE_BREAK_NONE);
        REQUIRE(conf_pair_more(&p, &r, NULL) && conf_roundtrip(&r));
        REQUIRE(conf_path(r.qa) == PORT_PATH_HCA);
        conf_cleanup();
        REQUIRE(nothing_is_left());
    }
}

/* It refuses from the beginning: it cannot even be opened. */
static void
test_limits_device_cannot_be_opened(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    fake_break(FAKE_BREAK_GID);
    REQUIRE(conf_pair_open(&p, NULL) && conf_roundtrip(&p));
    REQUIRE(conf_path(p.qa) == PORT_PATH_TCP);
    REQUIRE(nothing_is_left());
}

/* A key is its owner's: on a QP to another port it is refused, or is that
 * port's own of the same number, and the owner's memory stays as it is. */
static void
test_limits_key_of_another_namespace(void)
{
    struct conf_pair p, q = { .a = conf_ep_open(0, 4096) };

    q.b = conf_ep_open(2, 4096);
    REQUIRE(q.a && q.b && conf_pair_more(&q, &q, NULL) && conf_roundtrip(&q));
    memset(q.b->buf, 0x33, 4096);
    struct mr *mr = conf_mr(q.b, q.b->buf, 4096,
                            ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE);
    REQUIRE(mr);
    REQUIRE(conf_pair_open(&p, NULL) && conf_roundtrip(&p));
    struct conf_wr wr = {
        .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(p.a, p.a->buf, 64) }, .wr_id = 1,
    };
    memset(p.a->buf, 0x44, 64);

    /* The owner's peer may use it. */
    wr.sge[0] = conf_sge(q.a, q.a->buf, 64);
    memset(q.a->buf, 0x55, 64);
    wr.remote_addr = (uintptr_t) q.b->buf + 64;
    wr.rkey = mr->key;
    REQUIRE(!conf_post(q.qa, &wr));
    REQUIRE(conf_expect(q.a, 1, WC_SUCCESS));
    REQUIRE(conf_is_byte(q.b->buf + 64, 64, 0x55));

    /* The other port has the same number, or none. */
    wr.sge[0] = conf_sge(p.a, p.a->buf, 64);
    wr.remote_addr = (uintptr_t) q.b->buf;
    REQUIRE(!conf_post(p.qa, &wr));
    REQUIRE(conf_expect(p.a, 1, WC_REM_ACCESS_ERR));
    REQUIRE(conf_is_byte(q.b->buf, 64, 0x33));
}

/* The agents tell that the peer is in error before anybody has looked at what
 * the device completed: that counts, and says why. */
static bool
receive_is_seen_late(struct conf_pair *p)
{
    struct device *device = p->qa->device;

    p->a->deaf = true;
    pthread_mutex_lock(&device->mutex);         /* Its thread is busy. */
    bool ok = !conf_recv(p->qb, 1, p->b->buf, 8)
              && !conf_recv(p->qb, 2, p->b->buf, 7)
              && !conf_send(p->qa, 3, p->a->buf, 8)
              && !conf_send(p->qa, 4, p->a->buf, 8)
              && conf_expect(p->b, 1, WC_SUCCESS)
              && conf_expect(p->b, 2, WC_LOC_LEN_ERR);
    /* As if what was said at first had been slow: the answer is that the peer
     * is in error. */
    shadow_tell_again(device, p->qa->shadow);
    ok = ok && conf_quiet(p->b, 10);
    pthread_mutex_unlock(&device->mutex);
    ok = ok && conf_quiet(p->b, 10);
    p->a->deaf = false;
    return ok && conf_expect(p->a, 3, WC_SUCCESS)
           && conf_expect(p->a, 4, WC_REM_INV_REQ_ERR);
}

static void
test_limits_of_a_receive_seen_late(void)
{
    for (int i = 0; i < 10; i++) {
        struct conf_pair p;
        REQUIRE(conf_pair_open(&p, NULL) && conf_roundtrip(&p));
        REQUIRE(receive_is_seen_late(&p));
        conf_cleanup();
    }
}

const struct conf_case hca_limit_cases[] = {
    CASE(test_limits_long_write_and_read, ON_HCA),
    CASE(test_limits_long_write_out_of_bounds, ON_HCA),
    CASE(test_limits_long_write_moves, ON_HCA),
    CASE(test_limits_wide_requests_move, ON_HCA),
    CASE(test_limits_long_send_takes_tcp, ON_HCA),
    CASE(test_limits_of_queue_pairs, ON_HCA),
    CASE(test_limits_fewer_sges, ON_HCA),
    CASE(test_limits_less_inline_room, ON_HCA),
    CASE(test_limits_no_atomics, ON_HCA),
    CASE(test_limits_unknown_psn, ON_HCA),
    CASE(test_limits_unknown_psn_of_slow_device, ON_HCA),
    CASE(test_limits_no_more_pinned, ON_HCA),
    CASE(test_limits_device_refuses, ON_HCA),
    CASE(test_limits_of_a_receive_seen_late, ON_HCA),
    CASE(test_limits_device_cannot_be_opened, ON_HCA),
    CASE(test_limits_key_of_another_namespace, ON_HCA),
    { 0 },
};
