/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Multicast: who gets what, as members come and go. */

#include <errno.h>
#include <string.h>

#include "conformance/verbs/ud.h"
#include "ud/mcast.h"
#include "ud/ud.h"
#include "verbs/device-private.h"
#include "wire/chan-msg.h"
#include "wire/counters.h"

static const uint8_t mgid[16] = { 0xff, 0x0e, [15] = 1 };
static const uint8_t other_mgid[16] = { 0xff, 0x0e, [15] = 2 };

static struct wr_address
to_group(const uint8_t gid[16])
{
    struct wr_address to = { .qpn = CHAN_QPN_MCAST, .qkey = UD_QKEY,
                             .hop_limit = 33,
                             .class_flow = 0x5a << 20 | 0x12345 };
    memcpy(to.dgid, gid, 16);
    return to;
}

/* QPs that are to hear, the first 'n_in', or not to hear, of a group. */
struct audience {
    struct qp *qps[16];
    size_t n, n_in;
    uint32_t first;             /* What is older than that does not count. */
    uint32_t heard[16];         /* Number heard last. */
};

#define SLOTS 16                /* Receives of each QP. */
#define SLOT_SIZE 64

static uint8_t *
slot(const struct audience *au, size_t i, size_t k)
{
    return conf_ep_of(au->qps[i])->buf + 4096 + (i * SLOTS + k) * SLOT_SIZE;
}

/* Takes what has come.  Returns false if something is wrong with it: it came
 * twice, or is for another group.  Sets '*sentp' if a send completed. */
static bool
take_all(struct audience *au, bool *sentp)
{
    conf_pump();
    for (size_t e = 0; e < CONF_MAX_EPS; e++) {
        struct wc wc;
        while (conf_eps[e] && conf_eps[e]->head != conf_eps[e]->tail
               && conf_wait(conf_eps[e], &wc, 1)) {
            if (wc.status || wc.opcode == WC_SEND) {
                *sentp = !wc.status;
                continue;
            }
            size_t i = wc.wr_id / SLOTS, k = wc.wr_id % SLOTS;
            const uint8_t *at = slot(au, i, k);
            uint32_t number;
            memcpy(&number, at + GRH_SIZE, sizeof number);
            if (memcmp(at + 24, mgid, sizeof mgid)
                || (number >= au->first && number <= au->heard[i])
                || conf_recv(au->qps[i], wc.wr_id, slot(au, i, k),
                             SLOT_SIZE)) {
                return false;
            }
            au->heard[i] = number;
        }
    }
    return true;
}

/* Have those heard 'number' who are to, and nobody else? */
static bool
all_heard(const struct audience *au, uint32_t number)
{
    for (size_t i = 0; i < au->n; i++) {
        if ((au->heard[i] == number) != (i < au->n_in)) {
            return false;
        }
    }
    return true;
}

/* Sends numbered datagrams from 'from' to the group until one is heard by all
 * who are to, and by nobody else: the agent's news is on its way, and so may
 * be older datagrams.  None may come twice. */
static bool
send_until_heard(struct qp *from, struct audience *au)
{
    static uint32_t number;
    struct conf_ep *ep = conf_ep_of(from);
    const struct wr_address addr = to_group(mgid);
    uint64_t deadline = clock_now_ns() + conf_ms(3000) * CLOCK_NS_PER_MS;

    au->first = number + 1;
    for (uint64_t now = 0; now < deadline; now = clock_now_ns()) {
        uint64_t until = 0;
        bool sent = false;
        number++;
        memcpy(ep->buf, &number, sizeof number);
        if (ud_send(from, 0, ep->buf, sizeof number, &addr)) {
            return false;
        }
        /* For those that are not to hear it is a while until we can tell. */
        for (now = clock_now_ns(); now < deadline && (!sent || now < until);
             now = clock_now_ns()) {
            bool before = sent;
            if (!take_all(au, &sent)) {
                return false;
            }
            if (sent && !before) {
                until = now + conf_ms(4) * CLOCK_NS_PER_MS;
            }
        }
        if (sent && all_heard(au, number)) {
            return true;
        }
    }
    return false;
}

/* Do the 'n' QPs 'to', and none of the 'n_not' QPs 'not', get what 'from'
 * sends to the group? */
static bool
reaches(struct qp *from, struct qp **to, size_t n, struct qp **not,
        size_t n_not)
{
    struct audience au = { .n = n + n_not, .n_in = n };

    memcpy(au.qps, to, n * sizeof *to);
    if (n_not) {
        memcpy(au.qps + n, not, n_not * sizeof *not);
    }
    for (size_t i = 0; i < au.n; i++) {
        for (size_t k = 0; k < SLOTS; k++) {
            if (conf_recv(au.qps[i], i * SLOTS + k, slot(&au, i, k),
                          SLOT_SIZE)) {
                return false;
            }
        }
    }
    bool ok = send_until_heard(from, &au);
    for (size_t i = 0; i < au.n; i++) {     /* Takes the receives back. */
        struct qp *qp = au.qps[i];
        spin_lock(&qp->ud->rx_lock);
        atomic_store(&qp->rq->tail, atomic_load(&qp->rq->head));
        spin_unlock(&qp->ud->rx_lock);
    }
    bool sent;
    return take_all(&au, &sent) && ok;
}

/* Members in three endpoints of two ports, one of them the sender's own. */
static void
test_mcast_fan_out(void)
{
    struct conf_ep *a = conf_ep_open(0, 1 << 20);
    struct conf_ep *b = conf_ep_open(1, 1 << 20);
    struct conf_ep *c = conf_ep_open(1, 1 << 20);
    REQUIRE(a && b && c);
    struct qp *sender = ud_qp(a, NULL, UD_QKEY);
    struct qp *qs[6] = {
        ud_qp(a, NULL, UD_QKEY), ud_qp(b, NULL, UD_QKEY),
        ud_qp(b, NULL, UD_QKEY), ud_qp(c, NULL, UD_QKEY),
        ud_qp(c, NULL, UD_QKEY ^ 1), ud_qp(b, NULL, UD_QKEY),
    };
    REQUIRE(sender && qs[0] && qs[1] && qs[2] && qs[3] && qs[4] && qs[5]);

    /* Nobody yet: lost. */
    const struct wr_address to = to_group(mgid);
    REQUIRE(!ud_send(sender, 1, a->buf, 8, &to));
    REQUIRE(conf_expect(a, 1, WC_SUCCESS));
    REQUIRE(atomic_load(&sender->row->tx_drops) == 1);

    for (int i = 0; i < 5; i++) {
        REQUIRE(!mcast_attach(qs[i], mgid));
    }
    REQUIRE(!mcast_attach(sender, mgid));       /* Not to itself. */
    REQUIRE(!mcast_attach(qs[0], mgid));        /* Once more is no more. */
    REQUIRE(!mcast_attach(qs[5], other_mgid));
    /* qs[4] has another Q_Key. */
    struct qp *no[3] = { sender, qs[4], qs[5] };
    for (int i = 0; i < 20; i++) {
        REQUIRE(reaches(sender, qs, 4, no, 3));
    }
    /* From another end. */
    struct qp *others[4] = { sender, qs[0], qs[2], qs[3] };
    REQUIRE(reaches(qs[1], others, 4, &qs[5], 1));
}

static void
test_mcast_members_change(void)
{
    struct conf_ep *a = conf_ep_open(0, 1 << 20);
    struct conf_ep *b = conf_ep_open(1, 1 << 20);
    struct conf_ep *c = conf_ep_open(2, 1 << 20);
    REQUIRE(a && b && c);
    struct qp *sender = ud_qp(a, NULL, UD_QKEY);
    struct qp *qs[2] = { ud_qp(b, NULL, UD_QKEY), ud_qp(c, NULL, UD_QKEY) };
    REQUIRE(sender && qs[0] && qs[1]);
    for (int round = 0; round < 3; round++) {
        REQUIRE(!mcast_attach(qs[0], mgid));
        REQUIRE(reaches(sender, &qs[0], 1, &qs[1], 1));
        REQUIRE(!mcast_attach(qs[1], mgid));
        REQUIRE(reaches(sender, qs, 2, NULL, 0));
        REQUIRE(!mcast_detach(qs[0], mgid));
        REQUIRE(mcast_detach(qs[0], mgid) == EINVAL);
        REQUIRE(reaches(sender, &qs[1], 1, &qs[0], 1));
        REQUIRE(!mcast_detach(qs[1], mgid));
    }
    /* A member that ends is none, and the others are. */
    REQUIRE(!mcast_attach(qs[0], mgid) && !mcast_attach(qs[1], mgid));
    REQUIRE(reaches(sender, qs, 2, NULL, 0));
    conf_ep_close(c);
    REQUIRE(reaches(sender, &qs[0], 1, NULL, 0));
    fake_agent_revoke_all(conf_agent);
    conf_qp_destroy(b, qs[0]);
    REQUIRE(!b->device->ud->n_attached);
}

static void
test_mcast_agent_restarts(void)
{
    struct conf_ep *a = conf_ep_open(0, 1 << 20);
    struct conf_ep *b = conf_ep_open(1, 1 << 20);
    REQUIRE(a && b);
    struct qp *sender = ud_qp(a, NULL, UD_QKEY);
    struct qp *qs[2] = { ud_qp(b, NULL, UD_QKEY), ud_qp(b, NULL, UD_QKEY) };
    REQUIRE(sender && qs[0] && qs[1]);
    REQUIRE(!mcast_attach(qs[0], mgid));
    REQUIRE(reaches(sender, qs, 1, NULL, 0));
    fake_agent_stop(conf_agent);
    REQUIRE(reaches(sender, qs, 1, NULL, 0));
    conf_qp_destroy(b, qs[1]);
    qs[1] = ud_qp(b, NULL, UD_QKEY);
    REQUIRE(qs[1] != NULL);
    fake_agent_start(conf_agent);
    REQUIRE(!mcast_attach(qs[1], mgid));
    REQUIRE(reaches(sender, qs, 2, NULL, 0));
    /* Only the new agent's word leads here. */
    struct qp *late = ud_qp(a, NULL, UD_QKEY);
    REQUIRE(late && reaches(late, qs, 2, NULL, 0));
}

/* One member that does not take anything has the sender wait, and neither
 * loses nor doubles anything for the other. */
static void
test_mcast_waits_for_room(void)
{
    const uint32_t n = 300;
    struct conf_opts opts = conf_default_opts();
    struct conf_ep *a = conf_ep_open(0, 2 << 20);
    struct conf_ep *b = conf_ep_open(1, 4 << 20);
    struct conf_ep *c = conf_ep_open(2, 4 << 20);
    REQUIRE(a && b && c);
    opts.max_send_wr = 512;
    struct qp *sender = ud_qp(a, &opts, UD_QKEY);
    struct qp *qs[2] = { ud_qp(b, NULL, UD_QKEY), ud_qp(c, NULL, UD_QKEY) };
    REQUIRE(sender && qs[0] && qs[1]);
    REQUIRE(!mcast_attach(qs[0], mgid) && !mcast_attach(qs[1], mgid));
    REQUIRE(reaches(sender, qs, 2, NULL, 0));
    for (uint32_t i = 0; i < n; i++) {
        REQUIRE(!conf_recv(qs[0], i, b->buf + i * 4608, 4136));
        REQUIRE(!conf_recv(qs[1], i, c->buf + i * 4608, 4136));
    }
    const struct cq_lanes *lanes = atomic_load(&c->cq->lanes);
    struct lane *lane = atomic_load(&lanes->entries[0].lane);
    REQUIRE(lanes->n == 1);
    c->deaf = true;
    spin_lock(&lane->lock);
    const struct wr_address to = to_group(mgid);
    for (uint32_t i = 0; i < n; i++) {
        conf_fill(a->buf + i * 4096, 4096, i);
        if (ud_send(sender, i, a->buf + i * 4096, 4096, &to)) {
            CU_FAIL("post");
        }
    }
    bool stuck = sender->sq.sent != sender->sq.head;
    spin_unlock(&lane->lock);
    c->deaf = false;
    REQUIRE(stuck);
    for (uint32_t i = 0; i < n; i++) {
        REQUIRE(conf_expect(a, i, WC_SUCCESS));
    }
    for (uint32_t i = 0; i < n; i++) {
        REQUIRE(conf_expect(b, i, WC_SUCCESS));
        REQUIRE(conf_expect(c, i, WC_SUCCESS));
        REQUIRE(conf_is_filled(b->buf + i * 4608 + GRH_SIZE, 4096, i));
        REQUIRE(conf_is_filled(c->buf + i * 4608 + GRH_SIZE, 4096, i));
    }
}

static void
test_mcast_bad_calls(void)
{
    const uint8_t unicast[16] = { 0xfe, 0x80, [15] = 1 };
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    struct qp *qp = ud_qp(p.a, NULL, UD_QKEY);
    REQUIRE(qp != NULL);
    REQUIRE(mcast_attach(p.qa, mgid) == EINVAL);
    REQUIRE(mcast_detach(p.qa, mgid) == EINVAL);
    REQUIRE(mcast_attach(qp, unicast) == EINVAL);
    REQUIRE(mcast_detach(qp, mgid) == EINVAL);
    for (uint32_t i = 0; i < PORT_MAX_ATTACHED; i++) {
        uint8_t gid[16] = { 0xff, 0x0e, [14] = i >> 8, [15] = i & 255 };
        REQUIRE(!mcast_attach(qp, gid));
    }
    REQUIRE(mcast_attach(qp, (uint8_t[16]) { 0xff, 1 }) == ENOMEM);
    conf_qp_destroy(p.a, qp);
    REQUIRE(!p.a->device->ud->n_attached);
}

const struct conf_case mcast_cases[] = {
    CASE(test_mcast_fan_out, NOT_LOSSY),
    CASE(test_mcast_members_change, NOT_LOSSY),
    CASE(test_mcast_agent_restarts, NOT_LOSSY),
    CASE(test_mcast_waits_for_room, ON_MEMCPY),
    CASE(test_mcast_bad_calls, ON_MEMCPY),
    { 0 },
};
