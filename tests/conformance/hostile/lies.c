/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Well-formed messages that no honest QP sends.  The test holds the lane of
 * 'qa' and sends them in its place, so that it also reads no answer. */

#include <errno.h>

#include "conformance/harness/conf-mw.h"
#include "conformance/verbs/ud.h"
#include "rc/marks.h"
#include "rc/rc.h"
#include "support/poke.h"
#include "ud/ud-private.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"
#include "wire/chan-msg.h"
#include "wire/marks.h"

#define WHOLE (CHAN_FIRST | CHAN_LAST)
#define BUF_SIZE (8U << 20)
#define N_OF(ARRAY) (sizeof (ARRAY) / sizeof (ARRAY)[0])

struct lie {
    unsigned int op, flags;
    uint32_t length;            /* Of its payload. */
    uint32_t announced;         /* The length in its RETH. */
    int psn;                    /* From the one that 'qb' expects. */
};

static struct conf_pair p;

static bool PV_NO_ANALYSIS
begin_as(enum qp_type type, uint32_t denied)
{
    struct conf_opts opts = conf_default_opts();

    opts.type = type;
    opts.access = (opts.access | ACCESS_REMOTE_ATOMIC) & ~denied;
    opts.timeout = 0;
    opts.rd_atomic = opts.dest_rd_atomic = REPLY_MAX;
    if (!conf_pair_open_sized(&p, &opts, BUF_SIZE)
        || !(type == QP_UC ? conf_uc_reach(p.qa, p.qb) : conf_roundtrip(&p))) {
        return false;
    }
    memset(p.a->buf, GUARD, 64);
    memset(p.b->buf, 0, 64);
    p.a->deaf = true;
    qp_lock(p.qa);
    return true;
}

static bool
begin(uint32_t denied)
{
    return begin_as(QP_RC, denied);
}

static void PV_NO_ANALYSIS
end(void)
{
    qp_unlock_idle(p.qa);
    conf_cleanup();
}

static struct qp
get_victim(uint32_t *n_heardp)
{
    conf_pump();
    qp_lock(p.qb);

    struct qp copy = *p.qb;
    *n_heardp = qp_lane(p.qb)->n_heard;
    qp_unlock_idle(p.qb);
    return copy;
}

/* Returns 'qb' as it is after 'lie'. */
static struct qp PV_NO_ANALYSIS
tell(struct lie lie)
{
    const union {
        struct chan_reth reth;
        uint8_t bytes[CHAN_MAX_EXT];
    } ext = { { (uintptr_t) p.b->buf, p.b->mr->key, lie.announced } };
    struct lane *lane = qp_lane(p.qa);
    uint32_t before = 0, n_heard = 0;
    struct qp victim = get_victim(&before);
    uint32_t psn = lie.op > CHAN_OP_ACK ? victim.sq.acked + 1
                                        : victim.resp.psn;
    const struct chan_hdr hdr = {
        chan_w0(lie.op, lie.length, lie.flags, victim.qpn),
        chan_w1((psn + lie.psn) & CHAN_PSN_MASK, p.qa->binding.peer,
                victim.sq.acked),
    };

    CU_ASSERT(!lane_send(lane, qp_flow(p.qa), hdr, &ext,
                         chan_ext_size(lie.op, lie.flags), p.a->buf,
                         lie.length));
    lane->transport->ops->flush(lane->transport);
    n_heard = before;
    CONF_WHILE (conf_ms(1000), n_heard == before) {
        victim = get_victim(&n_heard);
    }
    CU_ASSERT(n_heard != before);
    return victim;
}

static void
test_lies_in_requests(void)
{
    enum { BAD = CHAN_NAK_INV_REQ, DENIED = CHAN_NAK_ACCESS };
    enum { WRITE = CHAN_OP_WRITE, READ = CHAN_OP_READ_REQ };
    static const struct {
        unsigned int syndrome;
        struct lie lie;
        uint32_t denied;        /* Rights that the QP lacks. */
        bool is_in_write;       /* An empty first part of 8 bytes has come. */
    } rows[] = {
        { 0, { WRITE, WHOLE, 8, 8 } },
        { BAD, { WRITE, WHOLE, 8, 7 } },
        { BAD, { WRITE, WHOLE, 8, 9 } },
        { BAD, { WRITE, CHAN_FIRST, 8, 7 } },
        { BAD, { WRITE, CHAN_LAST, 0 } },
        { DENIED, { WRITE, CHAN_FIRST, 8, BUF_SIZE + 1 } },
        { DENIED, { WRITE, WHOLE }, ACCESS_REMOTE_WRITE },
        { DENIED, { READ, WHOLE }, ACCESS_REMOTE_READ },
        { BAD, { READ, WHOLE, 0, (1U << 30) + 1 } },
        { 0, { WRITE, CHAN_LAST, 8 }, .is_in_write = true },
        { BAD, { WRITE, 0, 9 }, .is_in_write = true },
        { BAD, { WRITE, WHOLE, 8, 8 }, .is_in_write = true },
        { BAD, { CHAN_OP_SEND, WHOLE, 8 }, .is_in_write = true },
        { BAD, { CHAN_OP_SEND, CHAN_LAST, 8 }, .is_in_write = true },
        { BAD, { READ, CHAN_FIRST, 0, 8 } },
        { BAD, { CHAN_OP_ACK - 1, WHOLE } },
    };

    for (size_t i = 0; i < N_OF(rows); i++) {
        REQUIRE(begin(rows[i].denied));
        if (rows[i].is_in_write) {
            tell((struct lie) { WRITE, CHAN_FIRST, 0, 8 });
        }
        CHECK_ROW(i, tell(rows[i].lie).resp.refusal, rows[i].syndrome);
        CHECK_ROW(i, p.b->buf[0], rows[i].syndrome ? 0 : GUARD);
        end();
    }
}

/* Repeated READs count for no max_dest_rd_atomic, but need room too. */
static void
test_lies_fill_the_replies(void)
{
    const struct lie small = { CHAN_OP_READ_REQ, WHOLE, 0, 8 };
    struct lie large = small, again = small;

    REQUIRE(begin(0));
    p.b->mr->access |= ACCESS_REMOTE_ATOMIC;
    tell((struct lie) { CHAN_OP_FETCH_ADD, WHOLE });
    for (int i = 0; i < 3; i++) {
        tell(small);
    }
    large.announced = BUF_SIZE;
    for (int i = 1; i < REPLY_MAX; i++) {
        CHECK_ROW(i, tell(large).resp.n_replies, i);
        again.psn -= (int) chan_n_segments(BUF_SIZE);
    }
    again.psn--;
    large.psn = again.psn;
    large.announced = UINT32_MAX / 2;
    CU_ASSERT(tell(large).resp.n_replies == REPLY_MAX - 1);
    CU_ASSERT(tell(again).resp.n_replies == REPLY_MAX);
    again.psn--;
    CU_ASSERT(tell(again).resp.n_replies == REPLY_MAX);
    again = (struct lie) { CHAN_OP_FETCH_ADD, WHOLE, .psn = again.psn - 2 };
    CU_ASSERT(tell(again).resp.n_replies == REPLY_MAX);
    CU_ASSERT(!qp_rc(p.qb)->replies.first);     /* None was overwritten. */
    CU_ASSERT(tell(small).resp.nak_sent);
    end();
}

/* 'qb' has asked for 8 bytes, with a READ behind that. */
static void
test_lies_in_responses(void)
{
    enum { DATA = CHAN_OP_READ_RESP, RESULT = CHAN_OP_ATOMIC_RESP, NONE = -1 };
    static const struct {
        enum wr_opcode asked;
        struct lie lie;
        int status;
    } rows[] = {
        { WR_RDMA_READ, { DATA, WHOLE, 8 }, WC_SUCCESS },
        { WR_RDMA_READ, { DATA, WHOLE, 7 }, WC_BAD_RESP_ERR },
        { WR_RDMA_READ, { DATA, WHOLE, 9 }, WC_BAD_RESP_ERR },
        { WR_RDMA_READ, { RESULT, WHOLE, 8 }, WC_BAD_RESP_ERR },
        { WR_ATOMIC_FETCH_AND_ADD, { DATA, WHOLE, 8 }, WC_BAD_RESP_ERR },
        { WR_RDMA_READ, { DATA, WHOLE, 8, .psn = -1 }, NONE },
        { WR_RDMA_READ, { DATA, WHOLE, 8, .psn = 1 }, NONE },
        { WR_RDMA_READ, { DATA, WHOLE, 8, .psn = 2 }, NONE },
        { WR_RDMA_WRITE, { RESULT, WHOLE }, NONE },
    };

    for (size_t i = 0; i < N_OF(rows); i++) {
        struct wc wc;

        REQUIRE(begin(0));
        conf_post_rdma(p.b, p.qb, rows[i].asked, 8, 0, 0, 1);
        conf_post_rdma(p.b, p.qb, WR_RDMA_READ, 8, 0, 0, 2);
        tell(rows[i].lie);
        CHECK_ROW(i, conf_wait(p.b, &wc, rows[i].status == NONE ? 2
                                         : conf_ms(1000))
                     ? (int) wc.status : NONE, rows[i].status);
        CHECK_ROW(i, p.b->buf[0], rows[i].status ? 0 : GUARD);
        CHECK_ROW(i, qp_rc(p.qb)->rd_asked_again, rows[i].lie.psn == 1);
        end();
    }
}

/* A window of type 1 serves each QP of its PD, and no other. */
static void
test_lies_name_another_pd(void)
{
    struct conf_pair other;
    struct windowed w;

    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_1)
            && conf_bind_usual(&w, RIGHTS));

    struct conf_ep *b = w.p.b;
    struct pd *own = b->pd;
    REQUIRE(!pd_alloc(b->device, NULL, &b->pd)
            && conf_pair_more(&w.p, &other, NULL));
    for (int i = 0; i < 2; i++) {
        CU_ASSERT(!conf_post_rdma(w.p.a, i ? other.qa : w.p.qa, WR_RDMA_READ,
                                  8,
                                  (uintptr_t) b->buf + AT, mw_key(w.mw), 1)
                  && conf_expect(w.p.a, 1,
                                 i ? WC_REM_ACCESS_ERR : WC_SUCCESS));
    }
    conf_qp_destroy(b, other.qb);
    CU_ASSERT(!pd_dealloc(b->pd));
    b->pd = own;
}

/* Each request would bind, or invalidate, across two PDs. */
static void
test_lies_cross_pds_in_a_window(void)
{
    for (int i = 0; i < 2; i++) {
        struct conf_pair other;
        struct windowed w;
        struct mw *mw = NULL;

        REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2)
                && conf_bind_usual(&w, RIGHTS));
        struct conf_ep *b = w.p.b;
        struct pd *own = b->pd;

        REQUIRE(!pd_alloc(b->device, NULL, &b->pd)
                && conf_pair_more(&w.p, &other, NULL)
                && !mw_alloc(b->pd, MW_TYPE_2, NULL, &mw));
        if (i) {
            conf_post_bind(other.qb, mw, w.mr, (uintptr_t) b->buf, 8, 0, 1);
        } else {
            conf_post(other.qb, &(struct conf_wr) {
                .wr_id = 1, .opcode = WR_LOCAL_INV, .imm = mw_key(w.mw) });
        }
        CU_ASSERT(conf_expect(b, 1, WC_MW_BIND_ERR));
        conf_qp_destroy(b, other.qb);
        CU_ASSERT(!mw_dealloc(mw) && !pd_dealloc(b->pd));
        b->pd = own;
        conf_cleanup();
    }
}

/* These ends share no memory, so not even a right reference is fetched. */
static void
test_lies_in_references(void)
{
    enum { RIGHT = sizeof(struct chan_reference), SEND = CHAN_OP_SEND };
    static const struct lie rows[] = {
        { SEND, WHOLE | CHAN_REFERENCE, RIGHT, 8 },
        { SEND, WHOLE | CHAN_REFERENCE, RIGHT + 1, 8 },
        { SEND, WHOLE | CHAN_REFERENCE, RIGHT, 0 },
        { SEND, WHOLE | CHAN_REFERENCE, RIGHT, CHAN_MAX_SEGMENT + 1 },
        { CHAN_OP_WRITE, WHOLE | CHAN_REFERENCE, RIGHT, 8 },
        { CHAN_OP_READ_REQ, WHOLE | CHAN_REFERENCE, RIGHT, 8 },
    };

    for (size_t i = 0; i < N_OF(rows); i++) {
        const struct chan_reference reference
            = { .payload.length = rows[i].announced, .flags = WHOLE };

        REQUIRE(begin(0));
        conf_recv(p.qb, 1, p.b->buf, BUF_SIZE);
        memcpy(p.a->buf, &reference, RIGHT);
        CHECK_ROW(i, tell(rows[i]).resp.refusal == CHAN_NAK_INV_REQ, i > 0);
        end();
    }
}

static void
test_lies_to_a_failed_qp(void)
{
    static const uint8_t states[] = { QPS_INIT, QPS_ERR };

    /* A QP is still on its lane for a moment after such a change. */
    for (size_t i = 0; i < N_OF(states); i++) {
        REQUIRE(begin(0));
        conf_post_rdma(p.b, p.qb, WR_RDMA_READ, 8, 0, 0, 1);
        atomic_store(&p.qb->state, states[i]);
        tell((struct lie) { CHAN_OP_WRITE, WHOLE, 8, 8 });
        tell((struct lie) { CHAN_OP_READ_RESP, WHOLE, 8 });
        CHECK_ROW(i, p.b->buf[0], 0);
        atomic_store(&p.qb->state, QPS_RTS);
        end();
    }
}

static void
test_lies_to_a_uc_qp(void)
{
    static const struct lie rows[] = {
        { CHAN_OP_WRITE, CHAN_LAST, 8 },
        { CHAN_OP_WRITE, CHAN_LAST, 8, .psn = 1 },
        { CHAN_OP_SEND, CHAN_LAST, 8 },
        { CHAN_OP_READ_REQ, WHOLE, 0, 8 },
    };

    for (size_t i = 0; i < N_OF(rows); i++) {
        REQUIRE(begin_as(QP_UC, 0));
        CHECK_ROW(i, tell(rows[3]).resp.psn, p.qa->sq.psn);
        uint32_t psn = tell((struct lie) { CHAN_OP_WRITE, CHAN_FIRST, 0,
                                           8 }).resp.psn;
        const struct responder after = tell(rows[i]).resp;

        CHECK_ROW(i, after.psn == psn, i > 0);
        CHECK_ROW(i, after.op || after.refusal || after.nak_sent, false);
        CHECK_ROW(i, p.b->buf[0], i ? 0 : GUARD);
        end();
    }
}

/* The address is aligned, but the memory behind it is not, or is in pieces. */
static void
test_lies_split_an_atomic(void)
{
    for (size_t n = 1; n <= 2; n++) {
        struct conf_opts opts = conf_default_opts();
        struct mr *mr = NULL;

        opts.access |= ACCESS_REMOTE_ATOMIC;
        REQUIRE(conf_pair_open(&p, &opts));
        struct mr_extent extents[] = { { p.b->buf, 4 }, { p.b->buf + 20, 8 } };
        REQUIRE(!mr_reg(p.b->pd, &extents[2 - n], n, 0,
                        ACCESS_LOCAL_WRITE | ACCESS_REMOTE_ATOMIC, 0, NULL,
                        &mr));
        conf_post_rdma(p.a, p.qa, WR_ATOMIC_FETCH_AND_ADD, 8, 0, mr->key, 1);
        CU_ASSERT(conf_expect(p.a, 1, WC_REM_OP_ERR));
        CU_ASSERT(!mr_dereg(mr));
        conf_cleanup();
    }
}

/* A READ is repeated while its answer waits, and behind another repeat. */
static void
test_lies_repeat_a_read(void)
{
    struct lie large = { CHAN_OP_READ_REQ, WHOLE, 0, BUF_SIZE };

    REQUIRE(begin(0));
    tell(large);
    tell(large);
    large.psn = -2 * (int) chan_n_segments(BUF_SIZE);
    CU_ASSERT(tell(large).resp.n_replies == 2);
    end();

    REQUIRE(begin(0));
    large.psn = -1000;
    const struct responder resp = tell(large).resp;
    CU_ASSERT(resp.n_replies == 1);

    const struct lie write = { CHAN_OP_WRITE, WHOLE, 8, 8, -1 };
    struct reply_record *record = qp_rc(p.qb)->replies.records;

    /* No atomic operation has had this PSN. */
    record->psn = (resp.psn - 1) & CHAN_PSN_MASK;
    const struct lie atomic = { CHAN_OP_FETCH_ADD, WHOLE, .psn = -1 };
    CU_ASSERT(tell(atomic).resp.n_replies == 1);
    record->valid = true;       /* One has, but a WRITE does not repeat it. */
    CU_ASSERT(tell(write).resp.n_replies == 1);
    const struct lie unknown = { CHAN_OP_ACK - 1, WHOLE, .psn = -1 };
    CU_ASSERT(tell(unknown).resp.n_replies == 1);
    large.psn = -500;
    CU_ASSERT(tell(large).resp.n_replies == 2);
    end();
}

/* Only an RC QP that the core runs has requests which a mark completes. */
static void
test_lies_in_marks(void)
{
    REQUIRE(begin(0));
    conf_post_rdma(p.b, p.qb, WR_RDMA_WRITE, 8, 0, 0, 1);
    qp_lock(p.qb);
    qp_lane(p.qb)->ring->tx->marks[p.qa->qpn % CHAN_N_MARKS]
        = mark_encode(p.qa->qpn + CHAN_N_MARKS, 0, p.qb->sq.psn - 1);
    marks_read(p.qb);           /* Another QP has had that slot. */
    for (int i = 4; i >= 0; i--) {
        atomic_store(&p.qb->state, i == 4 ? QPS_SQE : QPS_RTS);
        p.qb->type = i == 2 ? QP_UC : QP_RC;
        p.qb->bound = i == 1 ? QP_OFFLOADED : QP_BOUND;
        marks_take(p.qb, mark_encode(0, i == 3 ? CHAN_MAX_BINDING : 0,
                                     p.qb->sq.psn - 1));
        CHECK_ROW(i, p.qb->sq.head == p.qb->sq.tail, !i);
    }
    qp_unlock_idle(p.qb);
    end();
}

/* The second SGE of a READ has no region.  The peer is not even asked. */
static void
test_lies_in_a_read(void)
{
    REQUIRE(begin(0));
    conf_post(p.qb, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_RDMA_READ, .n_sge = 2,
        .sge = { conf_sge(p.b, p.b->buf, 8), { 0, 8, 0 } } });
    CU_ASSERT(conf_expect(p.b, 1, WC_LOC_PROT_ERR));
    end();
}

static void
test_lies_in_a_bind(void)
{
    for (int is_zero_based = 0; is_zero_based < 2; is_zero_based++) {
        struct windowed w;
        struct mw *mw = NULL;

        REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_1));
        CU_ASSERT(mw_alloc(w.p.b->pd, 3, NULL, &mw) == EINVAL);
        conf_post(w.p.qb, &(struct conf_wr) {
            .wr_id = 1, .opcode = WR_BIND_MW, .rkey = mw_key(w.mw),
            .remote_addr = (uintptr_t) w.p.b->buf, .mw_length = 8,
            .mw_lkey = is_zero_based ? w.mr->key : 0,
            .mw_access = is_zero_based * ACCESS_ZERO_BASED });
        CU_ASSERT(conf_expect(w.p.b, 1, WC_MW_BIND_ERR));
        conf_cleanup();
    }
}

/* Datagrams that an adapter hands over.  In the last receive, the place of
 * the GRH is in no region. */
static void
test_lies_in_datagrams(void)
{
    enum { NO_FLAG, NO_HEADER, GROUP, FAILED, VALID, NO_REGION };
    struct ud_pair u;

    REQUIRE(ud_open(&u) && !conf_recv(u.qa, VALID, u.a->buf, 99));
    const struct sge sges[] = { { 0, GRH_SIZE }, conf_sge(u.a, u.a->buf, 8) };
    REQUIRE(!conf_post_recv(u.qa, NO_REGION, sges, 2));
    for (int i = 0; i <= NO_REGION; i++) {
        struct wc wc = { .byte_len = GRH_SIZE + 8,
                         .wc_flags = i == NO_FLAG ? 0 : WC_GRH };
        uint8_t data[GRH_SIZE + 8] = { 0 };
        struct grh grh = { .v2 = true };

        fake_agent_gid(0, grh.dgid);
        grh.dgid[0] |= i == GROUP ? 0xff : 0;
        if (i != NO_HEADER) {
            grh_encode(data, &grh, 8, false);
        }
        pthread_mutex_lock(&u.a->device->mutex);
        u.qa->ud->rx_failed = i == FAILED;
        ud_receive_native(u.qa, data, &wc, NULL);
        u.qa->ud->rx_failed &= i != FAILED;
        pthread_mutex_unlock(&u.a->device->mutex);
        CHECK_ROW(i, i < VALID ? conf_quiet(u.a, 1)
                     : conf_expect(u.a, i, i == VALID ? WC_SUCCESS
                                                      : WC_LOC_PROT_ERR),
                  true);
    }
}

/* With a READ under way, the peer acknowledges what was never sent. */
static void
test_lies_in_acknowledgements(void)
{
    REQUIRE(begin(0));
    conf_post_rdma(p.b, p.qb, WR_RDMA_WRITE, 8, 0, 0, 1);
    conf_post_rdma(p.b, p.qb, WR_RDMA_READ, 8, 0, 0, 2);
    qp_lock(p.qb);
    marks_take(p.qb, p.qb->sq.psn);
    CU_ASSERT(p.qb->sq.head - p.qb->sq.tail == 2);
    qp_unlock_idle(p.qb);
    end();
}

/* A region's key in place of a window's. */
static void
test_lies_in_keys(void)
{
    struct windowed w;

    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
    void *aux = w.mr->aux;
    w.mr->aux = w.mw;
    conf_post(w.p.qb, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_BIND_MW, .rkey = w.mr->key,
        .remote_addr = (uintptr_t) w.p.b->buf, .mw_length = 8,
        .mw_lkey = w.mr->key });
    CU_ASSERT(conf_expect(w.p.b, 1, WC_MW_BIND_ERR));
    w.mr->aux = aux;
}

/* A receive without SGEs has those of an earlier one in its entry. */
static void
test_lies_to_an_empty_receive(void)
{
    REQUIRE(begin(0));
    conf_recv(p.qb, 1, p.b->buf, 8);
    struct rwqe *rwqe = rq_entry(p.qb->rq, atomic_load(&p.qb->rq->tail));
    rwqe->n_sge = rwqe->length = 0;
    tell((struct lie) { CHAN_OP_SEND, WHOLE, 8 });
    CU_ASSERT(!p.b->buf[0]);
    end();
}

/* The first datagram of a lane may come before the sender's GIDs. */
static void
test_lies_to_a_group(void)
{
    enum { NO_GIDS, ONE_QP, WRONG_GID, VALID };
    struct chan_deth deth = { .qkey = UD_QKEY, .imm = 7, .dgid = { 0xff } };
    struct wc wc;

    REQUIRE(conf_pair_open(&p, NULL) && conf_roundtrip(&p));
    struct qp *qp = ud_qp(p.a, NULL, UD_QKEY);
    struct lane *lane = qp_lane(p.qa);

    REQUIRE(qp && !mcast_attach(qp, deth.dgid)
            && !conf_recv(qp, 1, p.a->buf, 99));
    for (int i = 0; i <= VALID; i++) {
        struct transport_rx rx = {
            .hdr.w0 = chan_w0(CHAN_OP_UD, 0, WHOLE,
                              i == ONE_QP ? qp->qpn : CHAN_QPN_MCAST),
            .payload = p.a->buf,
        };

        deth.src = (i == WRONG_GID) << 24;
        memcpy(rx.ext, &deth, sizeof deth);
        qp_lock(p.qa);
        lane->n_peer_gids = i != NO_GIDS;
        CHECK_ROW(i, ud_receive(lane, &rx, NULL), i != NO_GIDS);
        qp_unlock_idle(p.qa);
        CHECK_ROW(i, conf_wait(p.a, &wc, i == VALID ? conf_ms(1000) : 1),
                  i == VALID);
    }
    CU_ASSERT(!wc.imm && !mcast_detach(qp, deth.dgid));
}

/* The last 8 bytes of a WRITE lie in two pieces of memory. */
static void
test_lies_split_a_tail(void)
{
    struct mr *mr = NULL;

    REQUIRE(conf_pair_open(&p, NULL));
    struct mr_extent extents[] = { { p.b->buf, 4 }, { p.b->buf + 20, 4 } };
    REQUIRE(!mr_reg(p.b->pd, extents, 2, 0, ACCESS_LOCAL_WRITE | RIGHTS, 0,
                    NULL, &mr));
    memset(p.a->buf, GUARD, 8);
    memset(p.b->buf, 0, 24);
    conf_post_rdma(p.a, p.qa, WR_RDMA_WRITE, 8, 0, mr->key, 1);
    CU_ASSERT(conf_expect(p.a, 1, WC_SUCCESS) && !mr_dereg(mr));
    CU_ASSERT(conf_is_byte(p.b->buf + 4, 16, 0) && p.b->buf[23] == GUARD);
}

const struct conf_case lie_cases[] = {
    CASE(test_lies_split_a_tail, ON_MEMCPY),
    CASE(test_lies_to_a_group, ON_MEMCPY),
    CASE(test_lies_in_keys, ON_MEMCPY),
    CASE(test_lies_to_an_empty_receive, ON_MEMCPY),
    CASE(test_lies_in_acknowledgements, ON_MEMCPY),
    CASE(test_lies_in_datagrams, ON_MEMCPY),
    CASE(test_lies_repeat_a_read, ON_MEMCPY),
    CASE(test_lies_in_marks, ON_MEMCPY),
    CASE(test_lies_in_a_read, ON_MEMCPY),
    CASE(test_lies_in_a_bind, ON_MEMCPY),
    CASE(test_lies_in_references, ON_MEMCPY),
    CASE(test_lies_to_a_failed_qp, ON_MEMCPY),
    CASE(test_lies_to_a_uc_qp, ON_MEMCPY),
    CASE(test_lies_cross_pds_in_a_window, ON_MEMCPY),
    CASE(test_lies_split_an_atomic, ON_MEMCPY),
    CASE(test_lies_in_requests, ON_MEMCPY),
    CASE(test_lies_fill_the_replies, ON_MEMCPY),
    CASE(test_lies_in_responses, ON_MEMCPY),
    CASE(test_lies_name_another_pd, ON_MEMCPY),
    { NULL },
};
