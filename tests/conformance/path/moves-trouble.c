/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* QP pairs that move, when something ends in the middle of it. */

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "path/channel.h"
#include "path/qp-move.h"
#include "progress/progress.h"
#include "transport/transport-provider.h"
#include "verbs/device-private.h"

/* Stops 'p', whose 'qa' asks for lane 1, before its peer can have heard. */
static bool
stop_asked(struct conf_pair *p)
{
    atomic_store(&conf_dummy.cut, true);
    if (conf_move(p->qa, 1)) {
        return false;
    }
    uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
    while (conf_count_arriving(p->qa) != 1) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        conf_pump();
    }
    return true;
}

/* Connects both ends anew; where one was destroyed makes another. */
static bool
connect_anew(struct conf_pair *p)
{
    struct qp_attr reset = { .state = QPS_RESET };

    if (!p->qa) {
        p->qa = conf_qp_create(p->a, NULL);
    }
    return p->qa && !qp_modify(p->qa, &reset, QP_STATE)
           && !qp_modify(p->qb, &reset, QP_STATE)
           && conf_connect(p->qa, 1, p->qb->qpn, NULL)
           && conf_connect(p->qb, 0, p->qa->qpn, NULL) && conf_roundtrip(p)
           && conf_stays(p);
}

enum trouble { DESTROY, RESET, ERROR };

/* The asker's QP ends before it is answered; the peer hears of it as ever,
 * and others move as before. */
static void
asker_in_trouble(enum trouble trouble, bool heard)
{
    struct qp_attr reset = { .state = QPS_RESET }, err = { .state = QPS_ERR };
    struct conf_pair p, q;
    REQUIRE(conf_open_wide(&p, NULL));
    REQUIRE(conf_pair_more(&p, &q, NULL));
    REQUIRE(conf_roundtrip(&q));
    REQUIRE(stop_asked(&p));
    if (heard) {
        atomic_store(&conf_dummy.cut, false);
    }
    switch (trouble) {
    case DESTROY:
        conf_qp_destroy(p.a, p.qa);
        p.qa = NULL;
        break;
    case RESET:
        REQUIRE(!qp_modify(p.qa, &reset, QP_STATE));
        break;
    case ERROR:
        REQUIRE(!qp_modify(p.qa, &err, QP_STATE));
        break;
    }
    atomic_store(&conf_dummy.cut, false);
    REQUIRE(trouble == ERROR || !conf_count_arriving(q.qa));
    REQUIRE(!conf_send(p.qb, 5, p.b->buf, 64));
    REQUIRE(conf_expect(p.b, 5, WC_RETRY_EXC_ERR));
    REQUIRE(conf_moved(&q, 1));
    REQUIRE(conf_roundtrip(&q));
    REQUIRE(connect_anew(&p));
    REQUIRE(conf_moved(&p, 2));
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(!conf_count_arriving(q.qa) && !conf_count_arriving(q.qb));
}

static void
test_move_asker_destroyed(void)
{
    asker_in_trouble(DESTROY, false);
}

static void
test_move_asker_destroyed_when_heard(void)
{
    asker_in_trouble(DESTROY, true);
}

static void
test_move_asker_reset(void)
{
    asker_in_trouble(RESET, false);
}

static void
test_move_asker_reset_when_heard(void)
{
    asker_in_trouble(RESET, true);
}

static void
test_move_asker_fails(void)
{
    asker_in_trouble(ERROR, false);
}

/* Posts requests that do not get done: there is no receive for them. */
static bool
keep_waiting(struct conf_pair *p)
{
    return !conf_send(p->qb, 7, p->b->buf, 64)
           && !conf_send(p->qb, 8, p->b->buf, 64) && conf_quiet(p->b, 2);
}

/* A pair that does not get done stays, as it was, at either end. */
static void
test_move_not_drained(void)
{
    struct conf_pair p;
    REQUIRE(conf_open_wide(&p, NULL));
    REQUIRE(keep_waiting(&p));
    for (int i = 0; i < 4; i++) {
        REQUIRE(!conf_move(i & 1 ? p.qa : p.qb, 1));
        REQUIRE(conf_settled(&p));
        REQUIRE(conf_lane(p.qa) == 0 && conf_lane(p.qb) == 0);
    }
    /* What was held meanwhile went on. */
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(!conf_recv(p.qa, 1, p.a->buf, 64));
    REQUIRE(!conf_recv(p.qa, 2, p.a->buf, 64));
    REQUIRE(conf_expect(p.b, 7, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 8, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_moved(&p, 1));
    REQUIRE(conf_roundtrip(&p));
}

/* The other's QP ends while it is not done. */
static void
other_in_trouble(enum trouble trouble)
{
    struct qp_attr reset = { .state = QPS_RESET }, err = { .state = QPS_ERR };
    struct conf_pair p;
    REQUIRE(conf_open_wide(&p, NULL));
    REQUIRE(keep_waiting(&p));
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    bool yields;
    do {
        conf_move(p.qa, 1);
        pthread_mutex_lock(&p.b->device->mutex);
        yields = qp_move(p.qb)->state == QP_MOVE_YIELD;
        pthread_mutex_unlock(&p.b->device->mutex);
        REQUIRE(clock_now_ns() < deadline);
    } while (!yields);
    if (trouble == ERROR) {
        REQUIRE(!qp_modify(p.qb, &err, QP_STATE));
    } else {
        REQUIRE(!qp_modify(p.qb, &reset, QP_STATE));
    }
    if (trouble == DESTROY) {
        conf_qp_destroy(p.b, p.qb);
    }
    if (trouble == ERROR) {
        REQUIRE(conf_expect(p.b, 7, WC_WR_FLUSH_ERR));
        REQUIRE(conf_expect(p.b, 8, WC_WR_FLUSH_ERR));
    }
    REQUIRE(!conf_send(p.qa, 5, p.a->buf, 64));
    REQUIRE(conf_expect(p.a, 5, WC_RETRY_EXC_ERR));
    REQUIRE(!conf_is_moving(p.qa));
    REQUIRE(!conf_count_arriving(p.qa));
}

static void
test_move_other_destroyed(void)
{
    other_in_trouble(DESTROY);
}

static void
test_move_other_reset(void)
{
    other_in_trouble(RESET);
}

static void
test_move_other_fails(void)
{
    other_in_trouble(ERROR);
}

/* Ends lane 'number' of the channel of 'qp', as a protocol error would. */
static void
kill_lane(struct qp *qp, unsigned int number)
{
    pthread_mutex_lock(&qp->device->mutex);
    struct lane *lane = atomic_load(&qp->lane)->owner->lanes[number];
    spin_lock(&lane->lock);
    lane_die(lane);
    spin_unlock(&lane->lock);
    pthread_mutex_unlock(&qp->device->mutex);
}

/* The other end has no such lane, or only a dead one: both stay. */
static void
test_move_to_no_lane(void)
{
    struct conf_pair p;
    REQUIRE(conf_open_wide(&p, NULL));
    kill_lane(p.qb, 1);
    REQUIRE(!conf_move(p.qa, 1));
    REQUIRE(conf_settled(&p));
    REQUIRE(qp_move(p.qa)->declined == CHAN_MOVE_NO_LANE);
    REQUIRE(conf_lane(p.qa) == 0 && conf_lane(p.qb) == 0);
    REQUIRE(conf_move(p.qb, 1) == ENOENT);
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(conf_moved(&p, 2));
    REQUIRE(conf_roundtrip(&p));
}

/* The lane that the asker waits to arrive on dies: what it has to send fails
 * there, and it does not wait for ever. */
static void
test_move_new_lane_dies(void)
{
    struct conf_pair p;
    REQUIRE(conf_open_wide(&p, NULL));
    REQUIRE(stop_asked(&p));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 64));
    kill_lane(p.qa, 1);
    atomic_store(&conf_dummy.cut, false);
    REQUIRE(conf_expect(p.a, 1, WC_RETRY_EXC_ERR));
    REQUIRE(conf_settled(&p));
    REQUIRE(!conf_count_arriving(p.qa));
}

/* The old lane dies instead. */
static void
test_move_old_lane_dies(void)
{
    struct conf_pair p;
    REQUIRE(conf_open_wide(&p, NULL));
    REQUIRE(stop_asked(&p));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 64));
    kill_lane(p.qa, 0);
    atomic_store(&conf_dummy.cut, false);
    REQUIRE(conf_expect(p.a, 1, WC_RETRY_EXC_ERR));
    REQUIRE(conf_settled(&p));
    REQUIRE(!conf_count_arriving(p.qa));
}

/* The channel is revoked in mid-move. */
static void
test_move_channel_revoked(void)
{
    struct conf_pair p;
    for (int round = 0; round < 3; round++) {
        REQUIRE(round ? conf_lanes_become(&p, PORT_CHANNEL_MAX_LANES, true)
                      : conf_open_wide(&p, NULL));
        REQUIRE(stop_asked(&p));
        fake_agent_revoke_all(conf_agent);
        uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
        while (conf_state(p.qa) != QPS_ERR
               || conf_state(p.qb) != QPS_ERR) {
            REQUIRE(clock_now_ns() < deadline);
            usleep(1000);
        }
        REQUIRE(conf_settled(&p));
        REQUIRE(!conf_count_arriving(p.qa));
        atomic_store(&conf_dummy.cut, false);
        REQUIRE(connect_anew(&p));
    }
}

/* An agent's successor finds the channel with its lanes; moves go on without
 * it, too. */
static void
test_move_without_agent(void)
{
    struct conf_pair p, q;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p) && conf_stays(&p));
    REQUIRE(conf_lanes_become(&p, 2, true));
    REQUIRE(conf_moved(&p, 1));
    unsigned int before = fake_agent_n_resumed(conf_agent);
    fake_agent_stop(conf_agent);
    bool ok = conf_moved(&p, 0) && conf_roundtrip(&p) && conf_moved(&p, 1);
    fake_agent_start(conf_agent);
    REQUIRE(ok);
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    while (fake_agent_n_resumed(conf_agent) < before + 2 * 4) {
        REQUIRE(clock_now_ns() < deadline);     /* QP, CQ, MR, channel. */
        conf_pump();
    }
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(conf_pair_more(&p, &q, NULL));
    REQUIRE(conf_roundtrip(&q));
    REQUIRE(conf_lane(p.qa) == 1);
    REQUIRE(conf_lanes_become(&p, 3, true));
    REQUIRE(conf_moved(&q, 2) && conf_moved(&p, 2));
    REQUIRE(conf_roundtrip(&p) && conf_roundtrip(&q));
}

/* Has 'ep' dealt with all that 'peer' said on any lane? */
static bool
is_heard(struct conf_ep *ep, struct conf_ep *peer)
{
    bool heard = true;

    pthread_mutex_lock(&peer->device->mutex);
    for (size_t i = 1; i < peer->device->n_lanes; i++) {
        struct lane *lane = peer->device->lanes[i];
        spin_lock(&lane->lock);
        struct transport_lane *t = lane->transport;
        heard = heard && (!t || (!t->unsent && !t->ops->pending(t)));
        spin_unlock(&lane->lock);
    }
    pthread_mutex_unlock(&peer->device->mutex);
    pthread_mutex_lock(&ep->device->mutex);
    for (size_t i = 1; i < ep->device->n_lanes; i++) {
        struct lane *lane = ep->device->lanes[i];
        spin_lock(&lane->lock);
        struct transport_lane *t = lane->transport;
        struct transport_rx rx;
        /* What a stream carries is never pending. */
        heard = heard && !lane->n_told && (!t || t->ops->peek(t, &rx));
        spin_unlock(&lane->lock);
    }
    pthread_mutex_unlock(&ep->device->mutex);
    return heard;
}

/* A peer that says anything about moves: its own pair may suffer, another
 * channel's may not, and this one works again when connected anew. */
static void
test_move_hostile(void)
{
    struct conf_pair p, other;
    uint32_t random = 1;
    /* On a stream what is no message at all ends the channel. */
    unsigned int n_ops = conf_mode->streams ? 3 : 4;
    REQUIRE(conf_open_wide(&p, NULL));
    other.a = p.a;
    other.b = conf_ep_open(2, 4 << 20);
    REQUIRE(other.b && conf_pair_more(&other, &other, NULL));
    REQUIRE(conf_roundtrip(&other));
    for (uint32_t i = 0; i < 3000; i++) {
        struct lane *lane = p.b->device->lanes[1 + i % 4];
        random = random * 1103515245 + 12345;
        struct chan_move msg = {
            .seq = random >> 8 & 7, .target = random >> 12 & 7,
            .from = random & 0x10000 ? p.qb->qpn : random,
            .psn = random & 0x40000 ? p.qa->resp.psn : random,
            .reason = random >> 28,
        };
        struct chan_hdr hdr = {
            .w0 = chan_w0(CHAN_OP_MOVE_ASK + (random >> 20) % n_ops, 0,
                          CHAN_FIRST | CHAN_LAST,
                          random & 0x20000 ? p.qa->qpn : random & 0xffffff),
        };
        spin_lock(&lane->lock);
        if (lane->transport) {
            lane->transport->ops->send(lane->transport, hdr, &msg, sizeof msg,
                                       NULL, 0, 0);
        }
        spin_unlock(&lane->lock);
        if (i % 8 == 0) {
            conf_pump();
        }
        if (i % 256 == 0) {
            conf_move(p.qa, random >> 9 & 3);
        }
    }
    REQUIRE(conf_roundtrip(&other));
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    struct qp_attr reset = { .state = QPS_RESET };
    REQUIRE(!qp_modify(p.qa, &reset, QP_STATE));
    while (!is_heard(p.a, p.b)) {
        REQUIRE(clock_now_ns() < deadline);
        conf_pump();
    }
    REQUIRE(connect_anew(&p));
    REQUIRE(conf_moved(&p, 1));
    REQUIRE(conf_roundtrip(&p));
}

/* A process that moves and sends until it is killed. */
struct killed {
    _Atomic uint32_t ready, peer_qpn, our_qpn, connected;
};

static int
killed_main(void *killed_)
{
    struct killed *k = killed_;
    struct conf_ep *ep = conf_ep_open(1, 1 << 20);
    struct qp *qp = ep ? conf_qp_create(ep, NULL) : NULL;
    if (!qp) {
        return 1;
    }
    atomic_store(&k->peer_qpn, qp->qpn);
    atomic_store(&k->ready, 1);
    if (!conf_until(&k->our_qpn, 1, conf_ms(2000))
        || !conf_connect(qp, 0, atomic_load(&k->our_qpn), NULL)) {
        return 1;
    }
    atomic_store(&k->connected, 1);
    for (uint32_t i = 0; ; i++) {
        conf_recv(qp, 1, ep->buf, 64);
        conf_pump();
        ep->tail = ep->head;
        if (i % 64 == 0 && qp->bound) {
            conf_want_lanes(qp, PORT_CHANNEL_MAX_LANES);
            conf_move(qp, i / 64 % 4);
        }
    }
}

static void
test_move_peer_killed(void)
{
    for (int round = 0; round < 6; round++) {
        struct killed *k = conf_shared(sizeof *k);
        struct wc wc = { 0 };
        uint32_t posted = 0, done = 0;
        pid_t pid = conf_fork(killed_main, k);
        struct conf_ep *ep = conf_ep_open(0, 1 << 20);
        struct qp *qp = ep ? conf_qp_create(ep, NULL) : NULL;
        bool ok = qp && conf_until(&k->ready, 1, conf_ms(2000));
        if (ok) {
            atomic_store(&k->our_qpn, qp->qpn);
            ok = conf_connect(qp, 1, atomic_load(&k->peer_qpn), NULL)
                 && conf_until(&k->connected, 1, conf_ms(2000));
        }
        uint64_t until = clock_now_ns()
                         + (20 + round * 7) * CLOCK_NS_PER_MS;
        while (ok && clock_now_ns() < until) {
            while (posted - done < 16
                   && !conf_send(qp, posted, ep->buf, 64)) {
                posted++;
            }
            conf_move(qp, posted % 4);
            ok = conf_wait(ep, &wc, conf_ms(2000)) && !wc.status
                 && wc.wr_id == done++;
        }
        conf_kill(pid);
        for (; ok && done < posted; done++) {
            ok = conf_wait(ep, &wc, conf_ms(1000)) && wc.wr_id == done;
        }
        if (ok && wc.status == WC_SUCCESS) {
            ok = !conf_send(qp, done, ep->buf, 64)
                 && conf_expect(ep, done, WC_RETRY_EXC_ERR);
        }
        munmap(k, sizeof *k);
        REQUIRE(ok);
        REQUIRE(!conf_is_moving(qp) && !conf_count_arriving(qp));
        conf_ep_close(ep);
    }
}

/* Makes 'qp' wait for its peer, and binds it to the same channel again.  The
 * agent does that if the peer's agent has restarted during a migration. */
static void
hold_and_bind(struct qp *qp)
{
    struct port_msg_bound msg = { .qpn = qp->qpn, .peer_qpn = qp->peer_qpn,
                                  .peer_binding = qp->binding.peer };

    pthread_mutex_lock(&qp->device->mutex);
    uint32_t channel = qp_lane(qp)->owner->id;
    channel_handle_bound(qp->device, &msg);
    msg.channel = channel;
    channel_handle_bound(qp->device, &msg);
    pthread_mutex_unlock(&qp->device->mutex);
}

/* The other end reads the question only when the asker is bound again. */
static void
test_move_asker_bound_again(void)
{
    struct conf_pair p;

    REQUIRE(conf_open_wide(&p, NULL) && conf_moved(&p, 0));

    struct lane *unread = qp_lane(p.qb);
    spin_lock(&unread->lock);
    int error = conf_move(p.qa, 1);
    unsigned int n_asked = conf_count_arriving(p.qa);
    hold_and_bind(p.qa);
    spin_unlock(&unread->lock);
    REQUIRE(!error && n_asked == 1);

    uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
    while (conf_lane(p.qb) != 1) {
        REQUIRE(clock_now_ns() < deadline);
        conf_pump();
    }
    REQUIRE(conf_roundtrip(&p) && conf_lane(p.qa) == conf_lane(p.qb));
}

const struct conf_case move_trouble_cases[] = {
    CASE(test_move_asker_destroyed, ON_DUMMY),
    CASE(test_move_asker_destroyed_when_heard, ON_DUMMY),
    CASE(test_move_asker_reset, ON_DUMMY),
    CASE(test_move_asker_reset_when_heard, ON_DUMMY),
    CASE(test_move_asker_fails, ON_DUMMY),
    CASE(test_move_asker_bound_again, NOT_LOSSY),
    CASE(test_move_not_drained, NOT_LOSSY),
    CASE(test_move_other_destroyed, NOT_LOSSY),
    CASE(test_move_other_reset, NOT_LOSSY),
    CASE(test_move_other_fails, NOT_LOSSY),
    CASE(test_move_to_no_lane, NOT_LOSSY),
    CASE(test_move_new_lane_dies, ON_DUMMY),
    CASE(test_move_old_lane_dies, ON_DUMMY),
    CASE(test_move_channel_revoked, ON_DUMMY),
    CASE(test_move_without_agent, NOT_LOSSY),
    CASE(test_move_hostile, NOT_LOSSY),
    CASE(test_move_peer_killed, IN_PROCESSES),
    { 0 },
};
