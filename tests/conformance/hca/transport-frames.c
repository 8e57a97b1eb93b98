/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A hostile peer, and a failing adapter, under the transport.
 *
 * The test holds the target's lane, and sends frames of its own making on that
 * lane's QPs. */

#include <string.h>

#include "conformance/harness/traffic.h"
#include "conformance/hca/fast-bed.h"
#include "hca/transport/hca-lane.h"

#define SEGMENT 65536

enum { HELLO = 1, CONTROL = 4, DATA = 5, OFFER = 6 };

/* A frame of version 1, with room for one WRITE. */
struct frame {
    uint8_t version, kind, credits, grants, wants_offers, reserved;
    uint16_t head_size;
    uint32_t payload_size, value;
    uint64_t w0, w1;
    uint64_t addr;
    uint32_t key, length;
    uint8_t padding[16];
};

static struct {
    struct lane *lane;
    struct ibv_qp *qp, *bulk_qp;
    struct ibv_mr *mr;
    uint32_t psn;               /* The next that the guest expects. */
    uint8_t bytes[SEGMENT];
} liar;

static struct ibv_qp *
find_qp(const struct hca_qp *qp)
{
    pthread_mutex_lock(&fake_mutex);
    struct ibv_qp *ibv = &fake_qps[hca_qp_number(qp)]->ibv;
    pthread_mutex_unlock(&fake_mutex);
    return ibv;
}

static void PV_NO_ANALYSIS
begin_lies(void)
{
    liar.lane = g.link.port_qp->lane;
    spin_lock(&liar.lane->lock);

    struct hca_lane *hl = hca_lane_cast(liar.lane->transport);
    hl->tx.credits -= 2;        /* For the frames that the test forges. */
    liar.qp = find_qp(hl->qp);
    liar.bulk_qp = find_qp(hl->bulk_qp);
    liar.psn = g.link.port_qp->sq.psn;
    liar.mr = ibv_reg_mr_iova(liar.qp->pd, liar.bytes, sizeof liar.bytes,
                              (uintptr_t) liar.bytes, 0);
}

static void PV_NO_ANALYSIS
end_lies(void)
{
    ibv_dereg_mr(liar.mr);
    spin_unlock(&liar.lane->lock);
}

static void
send_bytes(struct ibv_qp *qp, uint32_t size)
{
    struct ibv_sge sge = { (uintptr_t) liar.bytes, size, liar.mr->lkey };
    struct ibv_send_wr wr = { .sg_list = &sge, .num_sge = 1,
                              .opcode = IBV_WR_SEND,
                              .send_flags = IBV_SEND_SOLICITED };
    struct ibv_send_wr *bad = NULL;

    fake_post_send(qp, &wr, &bad);
}

static void
send_frame(struct frame frame)
{
    pthread_mutex_lock(&fake_mutex);
    memcpy(liar.bytes, &frame, sizeof frame);
    pthread_mutex_unlock(&fake_mutex);
    send_bytes(liar.qp, sizeof frame);
    conf_quiet(g.ep, 2);
}

/* Returns the offer of a valid WRITE to the last registration. */
static struct frame
make_offer(uint32_t key)
{
    return (struct frame) {
        1, OFFER, .head_size = 48, .payload_size = SEGMENT,
        .w0 = chan_w0(CHAN_OP_WRITE, SEGMENT, CHAN_FIRST | CHAN_LAST,
                      g.link.qp->qpn),
        .w1 = liar.psn, .addr = g.iova, .key = key, .length = SEGMENT,
    };
}

/* Returns the number of bytes of the RAM that fill_ram() has not written. */
static size_t
n_touched(void)
{
    size_t n = 0;

    qp_lock(g.link.qp);
    for (size_t at = 0; at < RAM_SIZE; at += PAGE) {
        const uint8_t *page = g.file.base + at;

        if (*page != UNTOUCHED || memcmp(page, page + 1, PAGE - 1) != 0) {
            for (size_t i = 0; i < PAGE; i++) {
                n += page[i] != UNTOUCHED;
            }
        }
    }
    qp_unlock(g.link.qp);
    return n;
}

static void
send_payload(uint32_t size)
{
    pthread_mutex_lock(&fake_mutex);
    memset(liar.bytes, 0, sizeof liar.bytes);
    pthread_mutex_unlock(&fake_mutex);
    send_bytes(liar.bulk_qp, size);
}

static enum lie {
    TRUTH,
    OLD_PSN, OTHER_QP, LONGER_THAN_WRITE,   /* These place nothing. */
    VERSION, KIND, HELLO_AGAIN, CREDITS, GRANTS, HEAD_SIZE, PAYLOAD_SIZE,
    NO_PAYLOAD, OPCODE, NO_CREDIT, NO_OFFERS, BEFORE_SWITCH,
    SHORT_PAYLOAD,                          /* These end it all. */
    N_LIES
} lie;

static struct frame
make_lie(uint32_t key)
{
    struct frame f = make_offer(key);

    f.w1 = (f.w1 - (lie == OLD_PSN)) & CHAN_PSN_MASK;
    f.w0 += lie == OTHER_QP ? 1 : lie == OPCODE ? UINT64_C(100) << 56 : 0;
    f.length -= lie == LONGER_THAN_WRITE;
    f.version += lie == VERSION;
    f.kind = lie == KIND ? OFFER + 1 : lie == NO_PAYLOAD ? DATA : OFFER;
    f.credits = lie == CREDITS ? 25 : 0;
    f.grants = lie == GRANTS;
    f.head_size -= lie == HEAD_SIZE;
    f.payload_size -= lie == PAYLOAD_SIZE;
    return lie == HELLO_AGAIN ? (struct frame) { 1, HELLO, .head_size = 16 }
                              : f;
}

/* Returns whether the guest has posted a receive for a payload. */
static bool
has_granted(void)
{
    pthread_mutex_lock(&fake_mutex);
    const struct fake_qp *own = (const struct fake_qp *) liar.bulk_qp;
    const struct fake_qp *qp = fake_qps[own->attr.dest_qp_num];
    bool has = qp && qp->rq->head != qp->rq->tail;
    pthread_mutex_unlock(&fake_mutex);
    return has;
}

static void
tell_lie(uint32_t key)
{
    qp_lock(g.link.qp);
    struct hca_lane *hl = hca_lane_cast(qp_lane(g.link.qp)->transport);
    hl->max_sge *= lie != NO_OFFERS;
    hl->peer_step -= lie == BEFORE_SWITCH;
    qp_unlock(g.link.qp);

    for (int i = 0; i < (lie == NO_CREDIT ? 25 : 1); i++) {
        send_frame(make_lie(key));
    }
    if (lie < VERSION || lie == SHORT_PAYLOAD) {
        EVENTUALLY(has_granted());
        send_payload(lie == SHORT_PAYLOAD ? 0 : SEGMENT);
        conf_quiet(g.ep, 2);
    }
    if (lie >= VERSION) {
        EVENTUALLY(conf_state(g.link.qp) == QPS_ERR);
    }
    CU_ASSERT_EQUAL(n_touched(), lie == TRUTH ? SEGMENT : 0);
}

static void
hears_lie(void)
{
    uint32_t key = warm_up();

    REQUIRE(!reg(&key, SCATTERED));
    fill_ram();
    begin_lies();
    tell_lie(key);
    end_lies();
}

static void
test_frame_lies(void)
{
    for (lie = TRUTH; lie < N_LIES; lie++) {
        run(hears_lie, PORT);
    }
}

/* --- Borrowed pages --- */

static bool
is_borrowed(void)
{
    qp_lock(g.link.qp);
    bool is = qp_lane(g.link.qp)->transport->n_borrowed;
    qp_unlock(g.link.qp);
    return is;
}

static bool
target_has(uint32_t seed)
{
    static uint8_t expected[SIZE];

    conf_fill(expected, SIZE, seed);
    qp_lock(g.link.port_qp);
    bool has = !memcmp(g.buf, expected, SIZE);
    qp_unlock(g.link.port_qp);
    return has;
}

static void
acknowledge_early(void)
{
    qp_lock(g.link.qp);
    uint32_t last = (g.link.qp->sq.psn - 1) & CHAN_PSN_MASK;
    qp_unlock(g.link.qp);

    send_frame((struct frame) {
        1, DATA, .head_size = 32, .w1 = chan_w1(0, CHAN_ACK, last),
        .w0 = chan_w0(CHAN_OP_ACK, 0, CHAN_FIRST | CHAN_LAST, g.link.qp->qpn),
    });
    CU_ASSERT(!status());
}

static void (*release)(void);

/* The guest's pages get another use before the peer grants their offer.  The
 * peer gets what they held. */
static void
is_not_read(void)
{
    const struct mr *dma = conf_mr_of(g.ep, &(struct mr_args) {
        .pd = g.ep->pd, .kind = MR_DMA, .bus = &g.bus });

    REQUIRE(dma && warm_up());
    g.iova = RAM;
    conf_fill(g.file.base, SIZE, 9);
    begin_lies();
    send_frame((struct frame) { 1, CONTROL, .wants_offers = 1,
                                .head_size = 16 });
    qp_lock(g.link.qp);
    hca_lane_poll(hca_lane_cast(qp_lane(g.link.qp)->transport));
    qp_unlock(g.link.qp);
    post_rdma(WR_RDMA_WRITE, dma->key);
    CU_ASSERT(is_borrowed());
    release();
    fill_ram();
    end_lies();
    EVENTUALLY(target_has(9));
}

static void
test_frame_borrowed_pages(void)
{
    release = acknowledge_early;
    run(is_not_read, PORT);
    release = unplug_ram;
    run(is_not_read, PORT);
}

/* --- Failures --- */

struct round {
    uint64_t deadline_ns;
    unsigned int n_streams;     /* The agent's count of streams at the
                                 * start. */
    unsigned int n_calls;
    bool is_whole;
};

/* Fails the adapter's QPs once, and returns true when new ones carry the lane.
 * The fake agent repeats no attempt, so the failure must not hit the next. */
static bool
break_once(void *round_)
{
    struct round *r = round_;

    if (++r->n_calls == 5) {
        fake_agent_hold_streams(conf_agent, true);
        fake_break(FAKE_BREAK_PORT);
        fake_break(FAKE_BREAK_NONE);
        fake_agent_hold_streams(conf_agent, false);
    }
    r->is_whole = fake_agent_n_streams(conf_agent) > r->n_streams
                  && fake_agent_n_transports(conf_agent) == 1;
    return r->is_whole || clock_now_ns() > r->deadline_ns;
}

/* Traffic goes from TCP to the adapter and back, and nothing is lost or
 * doubled. */
static void
test_frame_adapter_fails(void)
{
    struct conf_pair on = { .a = conf_ep_open(0, 8 << 20) };
    struct traffic ts[TRAFFIC_QPS];

    SKIP_ON_REAL_HCA();
    on.b = conf_ep_open(1, 8 << 20);
    REQUIRE(on.a && on.b);
    for (int i = 0; i < TRAFFIC_QPS; i++) {
        REQUIRE(traffic_open(&ts[i], i, &on));
    }
    EVENTUALLY(fake_agent_n_transports(conf_agent) == 1);
    for (int i = 0; i < 30; i++) {
        struct round r = {
            .deadline_ns = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS,
            .n_streams = fake_agent_n_streams(conf_agent),
        };

        REQUIRE(traffic_run(ts, break_once, &r) && r.is_whole);
    }
    REQUIRE(traffic_is_exact(ts));
}

const struct conf_case frame_cases[] = {
    CASE(test_frame_lies, ON_TRANSPORT),
    CASE(test_frame_borrowed_pages, ON_TRANSPORT),
    CASE(test_frame_adapter_fails, ON_TRANSPORT),
    { 0 },
};
