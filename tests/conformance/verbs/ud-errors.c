/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Unreliable datagrams: what is dropped, what is refused, and what ends. */

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "conformance/verbs/ud.h"
#include "transport/transport-provider.h"
#include "ud/ud.h"
#include "verbs/device-private.h"
#include "wire/chan-msg.h"
#include "wire/counters.h"

#define GUARD 0xa5
#define PRIVILEGED (UINT32_C(1) << 31)

/* Returns how many datagrams of 'qp' found no target. */
static uint64_t
tx_drops(struct qp *qp)
{
    qp_lock(qp);                /* An agent's successor has other rows. */
    uint64_t n = atomic_load(&qp->row->tx_drops);
    qp_unlock(qp);
    return n;
}

/* Sends one datagram of 100 bytes from 'qa' to 'qb', again and again until
 * one arrives: the way there may have to be found anew.  The next only when
 * the one before must be lost, so that none comes late. */
static bool
reaches(struct ud_pair *p)
{
    struct wr_address to = ud_to(p->b->port, p->qb->qpn, UD_QKEY);
    uint64_t deadline = clock_now_ns() + conf_ms(3000) * CLOCK_NS_PER_MS;
    struct wc wc;

    memset(p->b->buf, GUARD, 4096);
    conf_fill(p->a->buf, 100, 42);
    if (conf_recv(p->qb, 1, p->b->buf, 4096)) {
        return false;
    }
    while (p->b->head == p->b->tail) {
        uint64_t before = tx_drops(p->qa);
        if (ud_send(p->qa, 2, p->a->buf, 100, &to)
            || !conf_expect(p->a, 2, WC_SUCCESS)
            || clock_now_ns() > deadline) {
            return false;
        }
        conf_quiet(p->b, tx_drops(p->qa) != before ? 2 : conf_ms(100));
    }
    return conf_wait(p->b, &wc, 1) && wc.wr_id == 1 && !wc.status
           && conf_is_filled(p->b->buf + GRH_SIZE, 100, 42);
}

static void
test_ud_wrong_qkey_is_dropped(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    REQUIRE(reaches(&p));
    memset(p.b->buf, GUARD, 4096);
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 4096));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY ^ 1);
    REQUIRE(!ud_send(p.qa, 2, p.a->buf, 100, &to));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(ud_drops_reach(&p.qb->row->rx_drops, 1));
    REQUIRE(conf_is_byte(p.b->buf, 4096, GUARD));
    to.qkey = UD_QKEY;
    REQUIRE(!ud_send(p.qa, 3, p.a->buf, 100, &to));
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
}

/* With its top bit set the request's Q_Key stands for the QP's own, which is
 * the one of both, and nothing else. */
static void
test_ud_privileged_qkey(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    struct wr_address to = ud_to(1, p.qb->qpn, PRIVILEGED | 99);
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 4096));
    REQUIRE(!ud_send(p.qa, 2, p.a->buf, 100, &to));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));

    /* The QP's own changes, on either side. */
    struct qp_attr attr = { .qkey = PRIVILEGED | 99 };
    REQUIRE(!conf_modify(p.qb, &attr, QP_QKEY));
    REQUIRE(!conf_recv(p.qb, 3, p.b->buf, 4096));
    REQUIRE(!ud_send(p.qa, 4, p.a->buf, 100, &to));
    REQUIRE(conf_expect(p.a, 4, WC_SUCCESS));
    REQUIRE(ud_drops_reach(&p.qb->row->rx_drops, 1));
    REQUIRE(!conf_modify(p.qa, &attr, QP_QKEY));
    REQUIRE(!ud_send(p.qa, 5, p.a->buf, 100, &to));
    REQUIRE(conf_expect(p.a, 5, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
}

/* A datagram waits a millisecond for its receive: one that comes in time gets
 * it, and one that comes late gets nothing. */
static void
test_ud_missing_receive(void)
{
    struct ud_pair p;
    uint32_t in_time = 0;
    REQUIRE(ud_open(&p));
    REQUIRE(reaches(&p));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    for (uint32_t i = 0; i < 500 && in_time < 5; i++) {
        uint64_t drops = atomic_load(&p.qb->row->rx_drops);
        REQUIRE(!ud_send(p.qa, i, p.a->buf, 100, &to));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        uint64_t deadline = clock_now_ns() + 200 * CLOCK_NS_PER_US;
        while (clock_now_ns() < deadline) {
            conf_pump();        /* Let it arrive. */
        }
        REQUIRE(!conf_recv(p.qb, i, p.b->buf, 4096));
        uint64_t end = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
        while (p.b->head == p.b->tail
               && atomic_load(&p.qb->row->rx_drops) == drops) {
            REQUIRE(clock_now_ns() < end);
            conf_pump();
        }
        if (p.b->head == p.b->tail) {
            /* Too late; the receive is for this one. */
            REQUIRE(!ud_send(p.qa, i, p.a->buf, 100, &to));
            REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        } else {
            in_time++;
        }
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
    }
    REQUIRE(in_time == 5);

    uint64_t drops = atomic_load(&p.qb->row->rx_drops);
    REQUIRE(!ud_send(p.qa, 1, p.a->buf, 100, &to));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(ud_drops_reach(&p.qb->row->rx_drops, drops + 1));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 4096));
    REQUIRE(conf_quiet(p.b, 20));
    REQUIRE(!atomic_load(&p.b->device->ud->has_due));
}

/* No more than some bytes wait; all that was sent is accounted for. */
static void
test_ud_flood_without_receives(void)
{
    const uint32_t n = 2000;
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    REQUIRE(reaches(&p));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    uint64_t drops = atomic_load(&p.qb->row->rx_drops);
    for (uint32_t i = 0; i < n; i++) {
        REQUIRE(!ud_send(p.qa, i, p.a->buf, 4096, &to));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        spin_lock(&p.qb->ud->rx_lock);
        uint32_t waiting = p.qb->ud->waiting_bytes;
        spin_unlock(&p.qb->ud->rx_lock);
        REQUIRE(waiting <= UD_WAIT_BYTES);
    }
    REQUIRE(ud_drops_reach(&p.qb->row->rx_drops, drops + n));
    REQUIRE(atomic_load(&p.qb->row->rx_drops) == drops + n);
    REQUIRE(reaches(&p));
}

/* Posts 'bad' between two datagrams.  The first arrives, 'bad' fails with
 * 'status', and the last is flushed.  The QP then goes back to RTS. */
static bool
fails_in_turn(struct ud_pair *p, struct conf_wr bad, enum wc_status status)
{
    const struct wr_address to = ud_to(1, p->qb->qpn, UD_QKEY);
    const struct qp_attr rts = { .state = QPS_RTS, .cur_state = QPS_SQE };

    bad.wr_id = 3;
    return !conf_recv(p->qb, 1, p->b->buf, 4096)
           && !ud_send(p->qa, 2, p->a->buf, 8, &to) && !conf_post(p->qa, &bad)
           && !ud_send(p->qa, 4, p->a->buf, 8, &to)
           && conf_expect(p->a, 2, WC_SUCCESS) && conf_expect(p->a, 3, status)
           && conf_expect(p->a, 4, WC_WR_FLUSH_ERR)
           && conf_expect(p->b, 1, WC_SUCCESS) && conf_state(p->qa) == QPS_SQE
           && !conf_modify(p->qa, &rts, QP_STATE | QP_CUR_STATE);
}

/* The first waits behind a datagram whose route is unknown, and the payloads
 * of such requests are copied to room for one MTU each. */
static void
test_ud_bad_requests_fail_in_turn(void)
{
    const enum wc_status too_long = conf_mode->vm ? WC_LOC_QP_OP_ERR
                                                  : WC_LOC_LEN_ERR;
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    struct conf_wr bad = {
        .opcode = WR_SEND, .to = ud_to(1, p.qb->qpn, UD_QKEY),
        .sge = { conf_sge(p.a, p.a->buf, p.a->size) }, .n_sge = 1,
    };
    REQUIRE(fails_in_turn(&p, bad, too_long));
    bad.sge[0].length = 4097;
    REQUIRE(fails_in_turn(&p, bad, too_long));

    bad.sge[0].length = 8;
    for (bad.opcode = 0; bad.opcode <= WR_ATOMIC_FETCH_AND_ADD; bad.opcode++) {
        REQUIRE(bad.opcode == WR_SEND || bad.opcode == WR_SEND_WITH_IMM
                || fails_in_turn(&p, bad, WC_LOC_QP_OP_ERR));
    }
    bad.opcode = WR_SEND;
    bad.to.qpn = CHAN_QPN_MASK + 1;
    REQUIRE(fails_in_turn(&p, bad, WC_LOC_QP_OP_ERR));
    REQUIRE(reaches(&p));
}

static void
test_ud_window_requests_are_refused(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    for (int opcode = WR_LOCAL_INV; opcode <= WR_SEND_WITH_INV; opcode++) {
        REQUIRE(conf_post(p.qa, &(struct conf_wr) {
            .opcode = opcode, .to = ud_to(1, p.qb->qpn, UD_QKEY) }) == EINVAL);
    }
    REQUIRE(reaches(&p));
}

/* The receive, which is too short by one byte, is for the next. */
static void
test_ud_too_long_for_receive(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    memset(p.b->buf, GUARD, 8192);
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, GRH_SIZE + 99));
    REQUIRE(!ud_send(p.qa, 2, p.a->buf, 100, &to));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(ud_drops_reach(&p.qb->row->rx_drops, 1));
    REQUIRE(conf_is_byte(p.b->buf, 8192, GUARD));
    REQUIRE(!ud_send(p.qa, 3, p.a->buf, 99, &to));
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));

    /* One of an SRQ is used up, and says why. */
    struct conf_opts opts = conf_default_opts();
    opts.srq = conf_srq(p.b, 4, 1);
    REQUIRE(opts.srq);
    struct qp *qp = ud_qp(p.b, &opts, UD_QKEY);
    REQUIRE(qp);
    struct sge sge = conf_sge(p.b, p.b->buf, GRH_SIZE + 99);
    REQUIRE(!conf_post_srq(p.b, opts.srq, 4, &sge, 1));
    to.qpn = qp->qpn;
    REQUIRE(!ud_send(p.qa, 5, p.a->buf, 100, &to));
    REQUIRE(conf_expect(p.a, 5, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 4, WC_LOC_LEN_ERR));
    conf_qp_destroy(p.b, qp);
    REQUIRE(!conf_srq_destroy(p.b, opts.srq));
}

/* Nobody there is no error, and who comes later is found. */
static void
test_ud_no_target(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    struct wr_address to = ud_to(1, 0xabcdef, UD_QKEY);
    REQUIRE(!ud_send(p.qa, 1, p.a->buf, 100, &to));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(atomic_load(&p.qa->row->tx_drops) == 1);

    uint32_t qpn = p.qb->qpn;
    to.qpn = qpn;
    conf_qp_destroy(p.b, p.qb);
    REQUIRE(!ud_send(p.qa, 2, p.a->buf, 100, &to));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(atomic_load(&p.qa->row->tx_drops) == 2);
    struct qp_init init = { .type = QP_UD, .qpn = qpn, .send_cq = p.b->cq,
                            .recv_cq = p.b->cq, .max_send_wr = 4,
                            .max_recv_wr = 4, .max_send_sge = 1,
                            .max_recv_sge = 1 };
    REQUIRE(!qp_create(p.b->pd, &init, &p.qb));
    p.b->qps[p.b->n_qps++] = p.qb;
    struct qp_attr attr = { .state = QPS_INIT, .port = 1, .qkey = UD_QKEY };
    REQUIRE(!conf_modify(p.qb, &attr, QP_STATE | QP_PKEY_INDEX | QP_PORT
                                      | QP_QKEY));
    attr.state = QPS_RTR;
    REQUIRE(!conf_modify(p.qb, &attr, QP_STATE));
    REQUIRE(reaches(&p));
}

/* The other end says so when a QP is gone; the agent is then asked again. */
static void
test_ud_target_destroyed(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    REQUIRE(reaches(&p));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    conf_qp_destroy(p.b, p.qb);
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    while (!atomic_load(&p.qa->row->tx_drops)) {
        REQUIRE(clock_now_ns() < deadline);
        REQUIRE(!ud_send(p.qa, 2, p.a->buf, 100, &to));
        REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
        conf_pump();
    }
    REQUIRE(atomic_load(&p.b->device->ud->n_strays) > 0);
}

/* A datagram that a peer, which writes what it likes, may send. */
struct forged {
    uint32_t qpn;
    uint32_t src;
    uint32_t length;
    uint8_t dgid[16];
};

static bool
forge(const struct ud_pair *p, const struct forged *f)
{
    const struct cq_lanes *lanes = atomic_load(&p->a->cq->lanes);
    struct lane *lane = atomic_load(&lanes->entries[0].lane);
    struct chan_deth deth = { .qkey = UD_QKEY, .src = f->src };
    struct chan_hdr hdr = { chan_w0(CHAN_OP_UD, f->length,
                                    CHAN_FIRST | CHAN_LAST, f->qpn), 0 };
    const struct transport_iov iov = { p->a->buf, f->length };
    int error = EAGAIN;         /* An adapter's lane may lack room. */

    memcpy(deth.dgid, f->dgid, sizeof deth.dgid);
    CONF_WHILE (conf_ms(2000), error == EAGAIN) {
        spin_lock(&lane->lock);
        error = lane->transport->ops->send(lane->transport, hdr, &deth,
                                           sizeof deth, &iov, 1, f->length);
        lane_settle(lane);
        lane_unlock(lane);
        usleep(100);
    }
    return !error;
}

/* What names an address that is not its sender's, or not ours, is for nobody;
 * and so is what is too long. */
static void
test_ud_forged(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    REQUIRE(reaches(&p));
    struct qp *rc = conf_qp_create(p.b, NULL);
    REQUIRE(rc != NULL);
    memset(p.b->buf, GUARD, 16384);
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 8192));

    const struct forged good = { p.qb->qpn, p.qa->qpn, 8,
                                 { 0xfe, 0x80, [15] = 2 } };
    struct forged bad[] = { good, good, good, good, good, good };
    bad[0].src |= 1u << 24;             /* The sender has one GID. */
    bad[1].dgid[15] = 1;                /* The sender's own. */
    bad[2].dgid[0] = 0xff;              /* A group's, to a QP. */
    bad[3].qpn = CHAN_QPN_MCAST;        /* To a group, a QP's. */
    bad[4].qpn = rc->qpn;
    bad[5].length = CHAN_MAX_DATAGRAM + 1;
    size_t n = sizeof bad / sizeof bad[0];
    if (conf_mode->streams) {
        n--;                            /* Ends a stream. */
    }
    uint32_t strays = atomic_load(&p.b->device->ud->n_strays);
    for (size_t i = 0; i < n; i++) {
        REQUIRE(forge(&p, &bad[i]));
    }
    REQUIRE(conf_until(&p.b->device->ud->n_strays, strays + n, conf_ms(2000)));
    REQUIRE(conf_is_byte(p.b->buf, 16384, GUARD));
    REQUIRE(forge(&p, &good));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(atomic_load(&p.b->device->ud->n_strays) == strays + n);
    REQUIRE(reaches(&p));
}

/* Where a stream is over, what is for its other end is lost after a while;
 * what stands behind it, for somebody else, arrives. */
static void
test_ud_network_gone(void)
{
    const uint32_t n = 40;
    struct ud_pair p;

    REQUIRE(ud_open(&p));
    REQUIRE(reaches(&p));
    struct qp *self = ud_qp(p.a, NULL, UD_QKEY);
    REQUIRE(self && !conf_recv(self, 1000, p.a->buf + 8192, 4136));
    fake_agent_hold_streams(conf_agent, true);
    fake_agent_cut_streams(conf_agent);
    struct wr_address lost = ud_to(1, p.qb->qpn, UD_QKEY);
    struct wr_address near = ud_to(0, self->qpn, UD_QKEY);
    for (uint32_t i = 0; i < n; i++) {
        REQUIRE(!ud_send(p.qa, i, p.a->buf, 4096, &lost));
    }
    conf_fill(p.a->buf + 4096, 100, 7);
    REQUIRE(!ud_send(p.qa, n, p.a->buf + 4096, 100, &near));
    for (uint32_t i = 0; i < n; i++) {
        struct wc wc;
        REQUIRE(conf_wait(p.a, &wc, conf_ms(10000)));
        REQUIRE(!wc.status && wc.wr_id == i);
    }
    bool sent = false, received = false;
    for (int i = 0; i < 2; i++) {
        struct wc wc;
        REQUIRE(conf_wait(p.a, &wc, conf_ms(10000)));
        REQUIRE(!wc.status);
        sent = sent || wc.wr_id == n;
        received = received || wc.wr_id == 1000;
    }
    REQUIRE(sent && received);
    REQUIRE(conf_is_filled(p.a->buf + 8192 + GRH_SIZE, 100, 7));
    fake_agent_hold_streams(conf_agent, false);
    REQUIRE(reaches(&p));
}

/* A request's own fault stops the send queue, and only that. */
static void
test_ud_bad_lkey_is_sqe(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    REQUIRE(reaches(&p));
    struct conf_wr bad = {
        .wr_id = 1, .opcode = WR_SEND, .to = ud_to(1, p.qb->qpn, UD_QKEY),
        .sge = { { (uintptr_t) p.a->buf, 8, p.a->mr->key ^ 1 } }, .n_sge = 1,
    };
    REQUIRE(!conf_post(p.qa, &bad));
    REQUIRE(!ud_send(p.qa, 2, p.a->buf, 8, &bad.to));
    REQUIRE(conf_expect(p.a, 1, WC_LOC_PROT_ERR));
    REQUIRE(conf_expect(p.a, 2, WC_WR_FLUSH_ERR));
    REQUIRE(conf_state(p.qa) == QPS_SQE);

    /* It still receives. */
    struct ud_pair back = { p.b, p.a, p.qb, p.qa };
    REQUIRE(reaches(&back));
    struct qp_attr attr = { .state = QPS_RTS, .cur_state = QPS_SQE };
    REQUIRE(!conf_modify(p.qa, &attr, QP_STATE | QP_CUR_STATE));
    REQUIRE(reaches(&p));
}

static void
test_ud_bad_receive_is_err(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    struct sge sge = { (uintptr_t) p.b->buf, 4096, p.b->mr->key ^ 1 };
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    REQUIRE(!conf_post_recv(p.qb, 1, &sge, 1));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 4096));
    REQUIRE(!ud_send(p.qa, 3, p.a->buf, 8, &to));
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 1, WC_LOC_PROT_ERR));
    REQUIRE(conf_expect(p.b, 2, WC_WR_FLUSH_ERR));
    REQUIRE(conf_state(p.qb) == QPS_ERR);
    REQUIRE(!conf_recv(p.qb, 4, p.b->buf, 4096));
    REQUIRE(conf_expect(p.b, 4, WC_WR_FLUSH_ERR));
}

static void
test_ud_transitions(void)
{
    struct conf_opts opts = conf_default_opts();
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    opts.type = QP_UD;
    struct qp *qp = conf_qp_create(p.a, &opts);
    REQUIRE(qp != NULL);
    struct qp_attr attr = { .state = QPS_INIT, .port = 1, .qkey = 1 };
    const uint32_t init = QP_STATE | QP_PKEY_INDEX | QP_PORT | QP_QKEY;
    REQUIRE(conf_modify(qp, &attr, init & ~QP_QKEY) == EINVAL);
    REQUIRE(conf_modify(qp, &attr, init | QP_ACCESS_FLAGS) == EINVAL);
    REQUIRE(!conf_modify(qp, &attr, init));
    REQUIRE(!conf_modify(qp, &attr, QP_QKEY));
    attr.state = QPS_RTR;
    REQUIRE(conf_modify(qp, &attr, QP_STATE | QP_DEST_QPN) == EINVAL);
    REQUIRE(!conf_modify(qp, &attr, QP_STATE | QP_QKEY));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    REQUIRE(ud_send(qp, 1, p.a->buf, 8, &to) == EINVAL);
    attr.state = QPS_RTS;
    REQUIRE(conf_modify(qp, &attr, QP_STATE) == EINVAL);
    REQUIRE(conf_modify(qp, &attr, QP_STATE | QP_SQ_PSN | QP_TIMEOUT)
            == EINVAL);
    REQUIRE(!conf_modify(qp, &attr, QP_STATE | QP_SQ_PSN));

    attr.state = QPS_ERR;
    REQUIRE(!conf_recv(qp, 1, p.a->buf, 64));
    REQUIRE(!conf_modify(qp, &attr, QP_STATE));
    REQUIRE(conf_expect(p.a, 1, WC_WR_FLUSH_ERR));
    REQUIRE(!ud_send(qp, 2, p.a->buf, 8, &to));
    REQUIRE(conf_expect(p.a, 2, WC_WR_FLUSH_ERR));
    attr.state = QPS_RESET;
    REQUIRE(!conf_modify(qp, &attr, QP_STATE));
    REQUIRE(conf_post_recv(qp, 1, NULL, 0) == EINVAL);
}

/* The peer's end, or that of its channel, loses datagrams, no more. */
static void
test_ud_peer_gone(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    REQUIRE(reaches(&p));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    fake_agent_revoke_all(conf_agent);
    REQUIRE(reaches(&p));

    conf_ep_close(p.b);
    for (uint32_t i = 0; i < 600; i++) {
        REQUIRE(!ud_send(p.qa, i, p.a->buf, 4096, &to));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    REQUIRE(conf_mode->streams == FAKE_ROCE     /* A wire does not tell. */
            || ud_drops_reach(&p.qa->row->tx_drops, 1));
    REQUIRE(conf_state(p.qa) == QPS_RTS);
}

/* What is known goes on without an agent, what is new waits for one. */
static void
test_ud_agent_restarts(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    struct qp *other = ud_qp(p.b, NULL, UD_QKEY);
    REQUIRE(other && reaches(&p));
    fake_agent_stop(conf_agent);
    REQUIRE(reaches(&p));
    struct wr_address to = ud_to(1, other->qpn, UD_QKEY);
    REQUIRE(!conf_recv(other, 1, p.b->buf, 4096));
    REQUIRE(!ud_send(p.qa, 2, p.a->buf, 100, &to));
    REQUIRE(conf_quiet(p.a, 50));
    unsigned int before = fake_agent_n_resolves(conf_agent);
    fake_agent_start(conf_agent);
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    uint64_t deadline = clock_now_ns() + conf_ms(3000) * CLOCK_NS_PER_MS;
    while (p.b->head == p.b->tail) {
        /* The first may have come before the peer was back. */
        REQUIRE(clock_now_ns() < deadline);
        REQUIRE(!ud_send(p.qa, 3, p.a->buf, 100, &to));
        REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
        conf_quiet(p.b, 5);
    }
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(fake_agent_n_resolves(conf_agent) >= before + 2);
    REQUIRE(reaches(&p));
}

static void
test_ud_unready_qp_drops(void)
{
    static const uint8_t states[] = { QPS_INIT, QPS_ERR };
    struct ud_pair p;

    REQUIRE(ud_open(&p) && reaches(&p) && !conf_recv(p.qb, 1, p.b->buf, 4096));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    for (size_t i = 0; i < sizeof states; i++) {
        atomic_store(&p.qb->state, states[i]);
        CU_ASSERT(!ud_send(p.qa, 2, p.a->buf, 100, &to)
                  && ud_drops_reach(&p.qb->row->rx_drops, i + 1));
    }
    atomic_store(&p.qb->state, QPS_RTS);
}

const struct conf_case ud_error_cases[] = {
    CASE(test_ud_wrong_qkey_is_dropped, NOT_LOSSY | NOT_RELOADED),
    CASE(test_ud_privileged_qkey, NOT_LOSSY | NOT_RELOADED | NOT_ROCE),
    CASE(test_ud_missing_receive, NOT_LOSSY | NOT_RELOADED | NOT_ROCE),
    CASE(test_ud_flood_without_receives, NOT_LOSSY | NOT_RELOADED),
    CASE(test_ud_bad_requests_fail_in_turn, NOT_LOSSY | NOT_RELOADED),
    CASE_NOT_VM(test_ud_window_requests_are_refused, ON_MEMCPY,
                "a guest learns of a bad request from its completion"),
    CASE(test_ud_too_long_for_receive, NOT_LOSSY | NOT_RELOADED),
    CASE_NOT_VM(test_ud_no_target, NOT_LOSSY | NOT_ROCE, VM_CALLS_CORE),
    CASE(test_ud_target_destroyed, NOT_LOSSY | NOT_RELOADED | NOT_ROCE),
    CASE(test_ud_network_gone, ON_STREAM | NOT_RELOADED),
    CASE(test_ud_forged, NOT_LOSSY | NOT_RELOADED | NOT_ROCE),
    CASE(test_ud_bad_lkey_is_sqe, NOT_LOSSY | NOT_RELOADED),
    CASE(test_ud_bad_receive_is_err, NOT_LOSSY),
    CASE(test_ud_unready_qp_drops, ON_MEMCPY | NOT_RELOADED),
    CASE(test_ud_transitions, ON_MEMCPY),
    CASE(test_ud_peer_gone, ON_ALL | NOT_RELOADED),
    CASE(test_ud_agent_restarts, ON_ALL | NOT_RELOADED),
    { 0 },
};
