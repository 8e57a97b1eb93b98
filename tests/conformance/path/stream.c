/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Streams that end, and come back, or do not. */

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conformance/harness/traffic.h"
#include "progress/progress.h"
#include "rc/requester.h"
#include "verbs/device-private.h"
#include "verbs/mw.h"

#define MEAN_BYTES 40000        /* Between two breaks. */

static bool
has_streams(void *n_)
{
    const unsigned int *n = n_;
    return fake_agent_n_streams(conf_agent) >= *n;
}

/* Whatever position a stream breaks at, nothing is lost or doubled. */
static void
test_stream_breaks_anywhere(void)
{
    struct traffic ts[TRAFFIC_QPS];
    struct conf_pair on = { .a = conf_ep_open(0, 8 << 20) };
    on.b = conf_ep_open(1, 8 << 20);
    REQUIRE(on.a && on.b);
    fake_agent_cut_after(conf_agent, MEAN_BYTES);
    for (int i = 0; i < TRAFFIC_QPS; i++) {
        REQUIRE(traffic_open(&ts[i], i, &on));
    }
    unsigned int n = fake_agent_n_streams(conf_agent)
                     + (conf_is_sanitized() ? 200 : 2000);
    while (!has_streams(&n)) {
        /* The next break would hide that a QP is stuck, so traffic ends. */
        unsigned int next = fake_agent_n_streams(conf_agent) + 1;
        REQUIRE(traffic_run(ts, has_streams, &next));
    }
    REQUIRE(traffic_is_exact(ts));
}

#define N_LARGE 3
#define LARGE (1u << 20)

/* Has the 'i'th LARGE bytes of a's buffer brought to b's, by a WRITE of a or
 * by a READ of b. */
static int
bring_large(const struct conf_pair *p, int i, bool by_read)
{
    uint8_t *from = p->a->buf + i * LARGE, *to = p->b->buf + i * LARGE;
    const struct conf_wr read = {
        .wr_id = i, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
        .sge = { conf_sge(p->b, to, LARGE) }, .n_sge = 1,
        .remote_addr = (uintptr_t) from, .rkey = p->a->mr->key,
    };

    return by_read ? conf_post(p->qb, &read)
                   : conf_write(p->qa, i, from, LARGE, p->b, to);
}

/* The same where several QPs take turns with large WRITEs or READs: what is
 * sent again is cut otherwise than it was. */
static void
test_stream_breaks_in_large_messages(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair ps[N_LARGE];
    struct conf_pair on = { .a = conf_ep_open(0, N_LARGE * LARGE) };
    struct wc wc;
    on.b = conf_ep_open(1, N_LARGE * LARGE);
    REQUIRE(on.a && on.b);
    opts.timeout = 0;           /* For ever. */
    fake_agent_cut_after(conf_agent, LARGE);
    for (int i = 0; i < N_LARGE; i++) {
        REQUIRE(conf_pair_more(&on, &ps[i], &opts));
    }
    unsigned int n = fake_agent_n_streams(conf_agent)
                     + (conf_is_sanitized() ? 50 : 400);
    for (int round = 0; !has_streams(&n); round++) {
        bool by_read = round % 2;
        conf_fill(on.a->buf, N_LARGE * LARGE, round);
        for (int i = 0; i < N_LARGE; i++) {
            REQUIRE(!bring_large(&ps[i], i, by_read));
        }
        for (int i = 0; i < N_LARGE; i++) {
            REQUIRE(conf_wait(by_read ? on.b : on.a, &wc, conf_ms(5000))
                    && !wc.status);
        }
        REQUIRE(conf_is_filled(on.b->buf, N_LARGE * LARGE, round));
    }
}

/* Cuts the stream of 'p' and waits until both ends know. */
static bool
cut(const struct conf_pair *p)
{
    uint64_t end = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;

    fake_agent_cut_streams(conf_agent);
    while (!lane_stream_is_over(atomic_load(&p->qa->lane))
           || !lane_stream_is_over(atomic_load(&p->qb->lane))) {
        if (clock_now_ns() > end) {
            return false;
        }
        conf_pump();
    }
    return true;
}

/* Whatever descriptors came last, a stream's channel has no others. */
static bool
has_stream_only(const struct qp *qp)
{
    const struct channel *channel = atomic_load(&qp->lane)->owner;
    return channel && channel->doorbell == -1;
}

static bool
open_and_use(struct conf_pair *p, const struct conf_opts *opts)
{
    return conf_pair_open(p, opts)
           && !conf_write(p->qa, 0, p->a->buf, 8, p->b, p->b->buf)
           && conf_expect(p->a, 0, WC_SUCCESS)
           && has_stream_only(p->qa) && has_stream_only(p->qb);
}

/* Sends a READ of LARGE bytes with 'flags' in the name of 'qa', which is held.
 * Returns the payload of the first response in bytes, 0 if none comes. */
static uint32_t
first_response(const struct conf_pair *p, unsigned int flags)
{
    struct transport_lane *t = atomic_load(&p->qa->lane)->transport;
    uint64_t end = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
    struct chan_reth reth = { (uintptr_t) p->b->buf, p->b->mr->key, LARGE };
    struct chan_hdr hdr = {
        .w0 = chan_w0(CHAN_OP_READ_REQ, 0, CHAN_FIRST | CHAN_LAST | flags,
                      p->qb->qpn),
        .w1 = chan_w1(p->qa->sq.psn, CHAN_ACK, p->qa->resp.acked),
    };
    struct transport_rx rx;

    CU_ASSERT(!t->ops->send(t, hdr, &reth, sizeof reth, NULL, 0, 0));
    t->ops->push(t);
    while (clock_now_ns() < end) {
        t->fresh = true;
        if (t->ops->peek(t, &rx)) {
            conf_pump();
        } else if (chan_op(rx.hdr.w0) == CHAN_OP_READ_RESP) {
            return rx.length;
        } else {
            t->ops->consume(t, &rx);
        }
    }
    return 0;
}

/* Long responses go to who asks for them: older programs take none. */
static void
test_stream_long_responses(void)
{
    for (int asks = 0; asks < 2; asks++) {
        struct conf_pair p;
        REQUIRE(open_and_use(&p, NULL));
        qp_lock(p.qa);
        uint32_t size = first_response(&p, asks ? CHAN_LONG_RESP : 0);
        qp_unlock(p.qa);
        REQUIRE(size == (asks ? LARGE : CHAN_MAX_SEGMENT));
        conf_cleanup();
    }
}

/* Has b READ LARGE bytes of a's, and hear 'n' responses before the true one:
 * of these 'sizes', with the READ's first PSN, its second, and so on. */
static bool
answer_early(const struct conf_pair *p, const uint32_t sizes[], uint32_t n)
{
    struct transport_lane *t = atomic_load(&p->qa->lane)->transport;

    qp_lock(p->qa);
    bool ok = !bring_large(p, 0, true);
    for (uint32_t i = 0; ok && i < n; i++) {
        uint32_t psn = (p->qa->resp.psn + i) & CHAN_PSN_MASK;
        struct transport_iov iov = { p->a->buf, sizes[i] };
        struct chan_hdr hdr = {
            .w0 = chan_w0(CHAN_OP_READ_RESP, sizes[i], 0, p->qb->qpn),
            .w1 = chan_w1(psn, CHAN_ACK, (psn - 1) & CHAN_PSN_MASK),
        };
        ok = !t->ops->send(t, hdr, NULL, 0, &iov, 1, sizes[i]);
    }
    qp_unlock(p->qa);
    return ok;
}

/* A response that repeats a part has the rest asked for again; one that goes
 * beyond the READ's end fails it, and is not placed. */
static void
test_stream_odd_responses(void)
{
    static const uint32_t sizes[] = { CHAN_MAX_SEGMENT, LARGE };
    struct conf_pair p;

    REQUIRE(open_and_use(&p, NULL));
    conf_fill(p.a->buf, LARGE, 5);
    REQUIRE(answer_early(&p, sizes, 1) && conf_expect(p.b, 0, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.b->buf, LARGE, 5));

    memset(p.b->buf, 0xee, 2 * LARGE);
    REQUIRE(answer_early(&p, sizes, 2));
    REQUIRE(conf_expect(p.b, 0, WC_BAD_RESP_ERR));
    REQUIRE(conf_is_byte(p.b->buf + CHAN_MAX_SEGMENT, LARGE, 0xee));
}

/* Without a stream requests wait; with another one they go on. */
static void
test_stream_comes_back(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    opts.timeout = 12;          /* The budget is shorter than the wait. */
    for (int i = 0; i < 2; i++) {
        REQUIRE(open_and_use(&p, &opts));
        fake_agent_hold_streams(conf_agent, true);
        REQUIRE(cut(&p));
        REQUIRE(!conf_write(p.qa, 1, p.a->buf, 100000, p.b, p.b->buf));
        REQUIRE(!conf_recv(p.qa, 2, p.a->buf, 8));
        REQUIRE(!conf_send(p.qb, 3, p.b->buf, 8));
        REQUIRE(conf_quiet(p.a, 300) && conf_quiet(p.b, 1));
        fake_agent_hold_streams(conf_agent, false);
        bool first = true;
        for (int j = 0; j < 2; j++) {
            struct wc wc;
            REQUIRE(conf_wait(p.a, &wc, conf_ms(1000)) && !wc.status);
            REQUIRE(wc.wr_id == 1 || (wc.wr_id == 2 && first));
            first = first && wc.wr_id == 1;
        }
        REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
        conf_cleanup();
        opts.timeout = 0;       /* For ever. */
    }
}

/* A poller alone notices that the stream has ended, also if an adapter carries
 * the messages.  The case holds the lane, as a busy poller may. */
static void
test_stream_ends_under_poller(void)
{
    struct conf_pair p;
    REQUIRE(open_and_use(&p, NULL));
    struct lane *lane = atomic_load(&p.qa->lane);
    spin_lock(&lane->lock);
    fake_agent_cut_streams(conf_agent);
    CONF_WHILE (conf_ms(1000), !lane_stream_is_over(lane)) {
        atomic_store(&lane->stream.check_asked, true);
        lane_progress(lane, NULL);
    }
    bool is_over = lane_stream_is_over(lane);
    lane_unlock(lane);
    REQUIRE(is_over);
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
}

/* Past the retry budget requests fail, at either end, and none that failed
 * was executed without a trace. */
static void
test_stream_does_not_come_back(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p, idle, patient;
    struct wc wc;
    opts.timeout = 14;          /* 67 ms. */
    opts.retry_cnt = 3;
    fake_agent_set_fail_fast(conf_agent, true);
    REQUIRE(open_and_use(&p, &opts));
    REQUIRE(conf_pair_more(&p, &idle, &opts));
    opts.timeout = 0;
    REQUIRE(conf_pair_more(&p, &patient, &opts));
    REQUIRE(!conf_write(patient.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    fake_agent_hold_streams(conf_agent, true);
    uint64_t start = clock_now_ns();
    REQUIRE(cut(&p));
    REQUIRE(!conf_write(patient.qa, 9, p.a->buf, 8, p.b, p.b->buf + 64));
    for (uint32_t i = 0; i < 5; i++) {
        REQUIRE(!conf_write(p.qa, i, p.a->buf, 8, p.b, p.b->buf));
        REQUIRE(!conf_write(p.qb, i, p.b->buf, 8, p.a, p.a->buf));
    }
    for (uint32_t i = 0; i < 5; i++) {
        REQUIRE(conf_wait(p.a, &wc, conf_ms(1000)));
        REQUIRE(wc.wr_id == i && wc.qp_num == p.qa->qpn);
        REQUIRE(wc.status == (i ? WC_WR_FLUSH_ERR : WC_RETRY_EXC_ERR));
        REQUIRE(conf_wait(p.b, &wc, conf_ms(1000)));
        REQUIRE(wc.wr_id == i && wc.qp_num == p.qb->qpn);
        REQUIRE(wc.status == (i ? WC_WR_FLUSH_ERR : WC_RETRY_EXC_ERR));
    }
    REQUIRE(clock_now_ns() - start >= 4 * 67 * CLOCK_NS_PER_MS);
    fake_agent_hold_streams(conf_agent, false);
    REQUIRE(conf_expect(p.a, 9, WC_SUCCESS));
    /* Who had nothing to send noticed nothing. */
    REQUIRE(!conf_write(idle.qa, 7, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 7, WC_SUCCESS));
}

/* A peer that does not read, but lives, fails nobody. */
static void
test_stream_slow_peer(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    opts.timeout = 10;          /* 4 ms. */
    opts.retry_cnt = 1;
    REQUIRE(open_and_use(&p, &opts));
    struct lane *lane = atomic_load(&p.qb->lane);
    spin_lock(&lane->lock);     /* Neither pollers nor their thread. */
    bool ok = true;
    for (uint32_t i = 0; ok && i < 20; i++) {
        ok = !conf_write(p.qa, i, p.a->buf, 4 << 20, p.b, p.b->buf);
    }
    ok = ok && conf_quiet(p.a, 1500);
    spin_unlock(&lane->lock);
    REQUIRE(ok);
    for (uint32_t i = 0; i < 20; i++) {
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
}

/* Leaves the socket of the lane of 'qp' little room. */
static void
make_narrow(const struct qp *qp)
{
    int fd = atomic_load(&qp->lane)->stream.fd, size = 65536;

    CU_ASSERT(!setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof size));
    CU_ASSERT(!setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size));
}

/* Has the peer of 'qp' say that it has executed all that 'qp' was given. */
static bool
claim_all_executed(struct qp *qp)
{
    qp_lock(qp);
    struct chan_hdr hdr = {
        .w0 = chan_w0(CHAN_OP_ACK, 0, CHAN_FIRST | CHAN_LAST, qp->qpn),
        .w1 = chan_w1(0, CHAN_ACK, (qp->sq.psn - 1) & CHAN_PSN_MASK),
    };
    bool waits = atomic_load(&qp->lane)->transport->unsent;
    qp_unlock(qp);
    return waits && fake_agent_inject(conf_agent, &hdr, sizeof hdr);
}

/* Who acknowledges what he did not get yet gets what it was, not what the
 * program has in that memory by then. */
static void
test_stream_acked_before_sent(void)
{
    const uint32_t size = 3 * (LARGE / 2);
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    REQUIRE(open_and_use(&p, &opts));
    /* Our agent speaks for side 0. */
    bool a_lies = !atomic_load(&p.qa->lane)->side;
    struct qp *qp = a_lies ? p.qb : p.qa, *liar = a_lies ? p.qa : p.qb;
    struct conf_ep *ep = conf_ep_of(qp), *to = conf_ep_of(liar);
    make_narrow(qp);
    make_narrow(liar);
    conf_fill(ep->buf, size, 5);
    struct lane *lane = atomic_load(&liar->lane);
    spin_lock(&lane->lock);     /* It reads nothing. */
    bool ok = true;
    for (uint32_t i = 0; i < 3; i++) {
        ok = ok && !conf_write(qp, i, ep->buf + i * (size / 3), size / 3, to,
                               to->buf + i * (size / 3));
    }
    ok = ok && claim_all_executed(qp);
    for (uint32_t i = 0; i < 3; i++) {
        ok = ok && conf_expect(ep, i, WC_SUCCESS);
    }
    memset(ep->buf, 0xee, size);
    spin_unlock(&lane->lock);
    REQUIRE(ok);
    uint64_t end = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    for (bool filled = false; !filled; ) {
        REQUIRE(clock_now_ns() < end);
        conf_pump();
        qp_lock(liar);          /* Who writes there has it. */
        filled = conf_is_filled(to->buf, size, 5);
        qp_unlock(liar);
    }
}

#define N_READS 8
#define READ_SIZE (512 << 10)

/* Lets 'qa' READ 'key' at the start of b's buffer, several times, with nobody
 * to receive the answers: 'a', its lane, is held.  Returns true when b's
 * socket is full. */
static bool
read_into_full_socket(struct conf_pair *p, struct lane *a, uint32_t key)
{
    struct lane *b = atomic_load(&p->qb->lane);
    bool full = false;

    for (uint32_t i = 0; i < N_READS; i++) {
        struct swqe *wqe = sq_next(p->qa);
        *wqe = (struct swqe) { .wr_id = i, .opcode = WR_RDMA_READ,
                               .flags = WR_SIGNALED, .n_sge = 1,
                               .length = READ_SIZE, .rkey = key,
                               .remote_addr = (uintptr_t) p->b->buf };
        wqe->sge[0] = conf_sge(p->a, p->a->buf + i * READ_SIZE, READ_SIZE);
        if (sq_commit(p->qa)) {
            return false;
        }
    }
    requester_run(p->qa, NULL);
    lane_push(a);
    CONF_WHILE (conf_ms(1000), !full) {
        conf_pump();
        spin_lock(&b->lock);
        full = b->transport->unsent;
        spin_unlock(&b->lock);
    }
    return full;
}

/* Memory that was taken back, as a region or as a window, is sent no more, nor
 * is what it holds by then, whatever waits for room in the socket. */
static void
test_stream_memory_taken_back(void)
{
    for (int i = 0; i < 2; i++) {
        struct conf_opts opts = conf_default_opts();
        struct conf_pair p;
        struct wc wc;
        opts.rd_atomic = opts.dest_rd_atomic = N_READS;
        REQUIRE(open_and_use(&p, &opts));
        struct mr *mr = conf_mr(p.b, p.b->buf, READ_SIZE,
                                ACCESS_LOCAL_WRITE | ACCESS_MW_BIND
                                | (i ? 0 : ACCESS_REMOTE_READ));
        struct mw *mw = i ? conf_mw(p.b, MW_TYPE_2) : NULL;
        REQUIRE(mr && (mw || !i));
        if (i) {
            REQUIRE(!conf_post(p.qb, &(struct conf_wr) {
                .wr_id = 1, .opcode = WR_BIND_MW, .flags = WR_SIGNALED,
                .rkey = mw_key(mw) ^ 1, .mw_lkey = mr->key,
                .remote_addr = (uintptr_t) p.b->buf, .mw_length = READ_SIZE,
                .mw_access = ACCESS_REMOTE_READ }));
            REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
        }
        conf_fill(p.b->buf, READ_SIZE, 5);
        struct lane *a = atomic_load(&p.qa->lane);
        spin_lock(&a->lock);
        bool ok = read_into_full_socket(&p, a, i ? mw_key(mw) : mr->key);
        if (i) {
            ok = ok && !conf_post(p.qb, &(struct conf_wr) {
                .wr_id = 2, .opcode = WR_LOCAL_INV, .imm = mw_key(mw),
                .flags = WR_SIGNALED });
            ok = ok && conf_expect(p.b, 2, WC_SUCCESS);
        } else {
            ok = ok && !conf_mr_dereg(p.b, mr);
        }
        memset(p.b->buf, 0xee, READ_SIZE);
        spin_unlock(&a->lock);
        REQUIRE(ok);
        uint32_t n = 0;
        for (; n < N_READS; n++) {
            REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)) && wc.wr_id == n);
            if (wc.status) {
                break;
            }
            REQUIRE(conf_is_filled(p.a->buf + n * READ_SIZE, READ_SIZE, 5));
        }
        REQUIRE(n < N_READS && wc.status == WC_REM_ACCESS_ERR);
        for (size_t j = 0; j < READ_SIZE; j++) {
            REQUIRE(p.a->buf[n * READ_SIZE + j] != 0xee);
        }
        conf_cleanup();
    }
}

/* What is no message ends the channel, at both ends. */
static void
test_stream_garbage(void)
{
    static const uint8_t garbage[64] = { 0x42, 0x42, 0x42, 0x42 };
    struct conf_pair p;
    REQUIRE(open_and_use(&p, NULL));
    REQUIRE(fake_agent_inject(conf_agent, garbage, sizeof garbage));
    for (uint64_t end = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
         conf_state(p.qa) != QPS_ERR
         || conf_state(p.qb) != QPS_ERR; ) {
        REQUIRE(clock_now_ns() < end);
        conf_pump();
    }
    /* The devices are none the worse for it. */
    REQUIRE(conf_pair_more(&p, &p, NULL));
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
}

/* Does what begins now fail when its own budget, 4 x 67 ms, has run, however
 * long the network has been silent?  'p' is a pair on the same channel. */
static bool
fails_in_its_time(const struct conf_pair *p, const struct conf_opts *opts)
{
    struct conf_pair late;
    uint64_t start = clock_now_ns();

    return conf_pair_more(p, &late, opts)
           && !conf_write(late.qa, 4, p->a->buf, 8, p->b, p->b->buf)
           && conf_expect(p->a, 4, WC_RETRY_EXC_ERR)
           && clock_now_ns() - start >= 4 * 67 * CLOCK_NS_PER_MS;
}

/* A network that swallows everything: no socket tells, but the budget runs. */
static void
test_stream_silent_network(void)
{
    struct conf_opts opts = conf_default_opts(), hasty;
    struct conf_pair p, patient;

    SKIP_IF(!conf_own_network, "no network namespaces");
    opts.timeout = 14;
    opts.retry_cnt = 3;
    fake_agent_set_fail_fast(conf_agent, true);
    REQUIRE(open_and_use(&p, &opts));
    hasty = opts;
    opts.timeout = 19;          /* 2 s. */
    REQUIRE(conf_pair_more(&p, &patient, &opts));
    REQUIRE(!conf_write(patient.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    fake_agent_hold_streams(conf_agent, true);  /* The failure cuts it. */
    REQUIRE(conf_set_loopback(false));
    uint64_t start = clock_now_ns();
    bool ok = !conf_write(p.qa, 2, p.a->buf, 8, p.b, p.b->buf)
              && !conf_write(patient.qa, 3, p.a->buf, 8, p.b, p.b->buf)
              && conf_expect(p.a, 2, WC_RETRY_EXC_ERR)
              && clock_now_ns() - start >= 4 * 67 * CLOCK_NS_PER_MS
              && fails_in_its_time(&p, &hasty);
    bool is_up = conf_set_loopback(true);
    fake_agent_hold_streams(conf_agent, false);
    REQUIRE(ok && is_up);
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
}

/* A stream may end after a thread looked at its clock and before it looks at
 * the lane: that is no stall of 2^64 ns. */
static void
test_stream_older_clock(void)
{
    struct conf_pair p;
    REQUIRE(open_and_use(&p, NULL));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 8));      /* For nobody, yet. */

    struct lane *lane = atomic_load(&p.qa->lane);
    spin_lock(&lane->lock);
    uint64_t now_ns = clock_now_ns();
    const struct stall stall = { .since_ns = now_ns + CLOCK_NS_PER_MS };
    bool waits = requester_stalled(p.qa, &stall, now_ns);
    spin_unlock(&lane->lock);
    REQUIRE(waits && conf_state(p.qa) == QPS_RTS);

    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 8));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
}

const struct conf_case stream_cases[] = {
    CASE(test_stream_breaks_anywhere, ON_SOCKETS | NOT_RELOADED),
    CASE(test_stream_breaks_in_large_messages, ON_SOCKETS | NOT_RELOADED),
    CASE_NOT_VM(test_stream_long_responses, ON_SOCKETS, VM_HOLDS_LANE),
    CASE(test_stream_odd_responses, ON_SOCKETS | NOT_RELOADED | NOT_MAPPED),
    CASE(test_stream_comes_back, ON_STREAM | NOT_RELOADED),
    CASE_NOT_VM(test_stream_ends_under_poller, ON_STREAM, VM_HOLDS_LANE),
    CASE(test_stream_does_not_come_back, ON_STREAM | NOT_RELOADED),
    CASE(test_stream_slow_peer, ON_STREAM | NOT_RELOADED),
    CASE_NOT_VM(test_stream_acked_before_sent, ON_SOCKETS, VM_HOLDS_LANE),
    CASE_NOT_VM(test_stream_memory_taken_back, ON_SOCKETS, VM_HOLDS_LANE),
    CASE(test_stream_garbage, ON_SOCKETS | NOT_RELOADED),
    CASE(test_stream_silent_network, ON_TCP | NOT_RELOADED),
    CASE(test_stream_older_clock, ON_STREAM | NOT_RELOADED | NOT_MAPPED),
    { 0 },
};
