/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* SENDs with invalidate.
 *
 * What they take back are memory windows, and ports have none on a device.  So
 * the window's owner does it when the message arrives, which goes as a SEND
 * with immediate: the key.  A program may send that number, too.  Therefore
 * the owner is told before:
 *
 *     who sends                              the owner
 *        | all before it completes
 *        | EXPECT, key ------- agents ------> is it one that its peer
 *        | <------------------ agents ------- EXPECTED     may take back?
 *        | key as immediate -- device ------> completes as with invalidate
 *
 * What was sent before has arrived then, and nothing else is sent meanwhile.
 * A key that is refused takes tcp, to fail there as it does everywhere.
 *
 * The messages are HCA_KEYs, see wire/port-msg-hca.h. */

#include "hca/shadow-private.h"

#include <arpa/inet.h>
#include <errno.h>

#include "verbs/mw.h"
#include "verbs/qp-private.h"

/* Does 's' send them so? */
static bool
is_announced(const struct shadow_qp *s)
{
    return !s->sl->native && s->qp->type == QP_RC;
}

/* Makes 'wr' of 'wqe', a SEND with invalidate, the one at 'sent' of 's'.
 * Returns 0; EAGAIN if the owner is to be told first; EINPROGRESS if it was,
 * or if something else is to complete first: then shadow_run() follows; with
 * SHADOW_UNFIT that it cannot go by a device. */
int
shadow_inv_translate(struct shadow_qp *s, const struct swqe *wqe,
                     struct hca_send_wr *wr)
{
    const struct requester *r = &s->qp->rqst;

    if (!is_announced(s)) {
        /* A native peer's key is the device's.  Of UC's messages nobody knows
         * which have arrived. */
        return s->sl->native ? 0 : SHADOW_UNFIT | EOPNOTSUPP;
    } else if (s->inv.state != SHADOW_INV_MAY) {
        return s->inv.state == SHADOW_INV_ASKED || r->sent != r->tail
               ? EINPROGRESS : EAGAIN;
    }
    s->inv.state = SHADOW_INV_NONE;     /* The next one is another. */
    wr->opcode = WR_SEND_WITH_IMM;
    wr->imm = htonl(wqe->imm);
    return 0;
}

static void
ask(const struct shadow_qp *s)
{
    shadow_key_say(s->sl, &(struct port_msg_hca_key) {
        .op = PORT_HCA_KEY_EXPECT, .rkey = s->inv.key,
        .qpn = s->qp->peer_qpn, .peer_qpn = s->qp->qpn,
        .number = s->inv.number });
}

/* Tells the owner of the key that 's' is to take back next, if it is time.
 * The mutex is held, and no lane. */
void
shadow_inv_ask(struct shadow_qp *s)
{
    const struct requester *r = &s->qp->rqst;
    struct lane *lane = s->sl->lane;
    bool due = false;

    spin_lock(&lane->lock);
    if (is_announced(s) && s->rts && !s->sealed
        && s->inv.state == SHADOW_INV_NONE && r->sent == r->tail
        && r->sent != r->head
        && sq_entry(s->qp, r->sent)->opcode == WR_SEND_WITH_INV) {
        s->inv.state = SHADOW_INV_ASKED;
        s->inv.key = sq_entry(s->qp, r->sent)->imm;
        s->inv.number++;
        due = true;
    }
    spin_unlock(&lane->lock);
    if (due) {
        ask(s);
    }
}

/* What 's' said may be lost.  The mutex is held. */
void
shadow_inv_repeat(struct shadow_qp *s)
{
    struct lane *lane = s->sl->lane;

    spin_lock(&lane->lock);
    bool asked = s->inv.state == SHADOW_INV_ASKED;
    spin_unlock(&lane->lock);
    if (asked) {
        ask(s);
    }
}

/* Returns the QP that 'msg', from the peer of 'sl', is for, or NULL. */
static struct shadow_qp *
find(const struct shadow_lane *sl, const struct port_msg_hca_key *msg)
{
    const struct qp *qp = id_table_lookup(&sl->device->qps, msg->qpn);

    return qp && qp->shadow && qp->shadow->sl == sl
           && qp->peer_qpn == msg->peer_qpn ? qp->shadow : NULL;
}

/* The peer of 's', whose lane is held, is about to take 'key' back.  Returns
 * 0, or EINVAL if it may not. */
static int
expect(struct shadow_qp *s, uint32_t key)
{
    uint32_t n = hca_get_attr(s->sl->link->hca)->max_cqe;

    /* What has arrived before is none of it. */
    while (n && shadow_progress(s->sl->lane, NULL)) {
        n--;
    }
    s->inv.expected = mw_is_bound_to(s->qp, key) ? key : 0;
    return s->inv.expected ? 0 : EINVAL;
}

/* EXPECT.  The mutex is held. */
void
shadow_inv_heard(struct shadow_lane *sl, const struct port_msg_hca_key *msg)
{
    struct shadow_qp *s = find(sl, msg);
    int error = 0;              /* Who is gone fails it as any request. */

    spin_lock(&sl->lane->lock);
    if (s && !s->sealed) {
        if (msg->number != s->inv.heard) {      /* Else it was repeated. */
            s->inv.heard = msg->number;
            s->inv.error = expect(s, msg->rkey);
        }
        error = s->inv.error;
    }
    spin_unlock(&sl->lane->lock);
    shadow_key_say(sl, &(struct port_msg_hca_key) {
        .op = PORT_HCA_KEY_EXPECTED, .rkey = msg->rkey, .error = error,
        .qpn = msg->peer_qpn, .peer_qpn = msg->qpn, .number = msg->number });
}

/* EXPECTED.  The mutex is held. */
void
shadow_inv_answered(struct shadow_lane *sl, const struct port_msg_hca_key *msg)
{
    struct shadow_qp *s = find(sl, msg);

    spin_lock(&sl->lane->lock);
    if (s && !s->sealed && s->inv.state == SHADOW_INV_ASKED
        && s->inv.number == msg->number) {
        s->inv.state = msg->error ? SHADOW_INV_NONE : SHADOW_INV_MAY;
        if (msg->error) {
            shadow_unfit(s, EOPNOTSUPP);
        } else {
            shadow_run(s->qp, NULL);
        }
    }
    spin_unlock(&sl->lane->lock);
}

/* Takes the key back that the peer of 's' has announced, if '*wc', of a
 * receive, says so.  The lane is held.  Returns whether it does. */
bool
shadow_inv_received(struct shadow_qp *s, const struct hca_wc *wc)
{
    if (wc->status || wc->opcode != WC_RECV || !(wc->wc_flags & WC_WITH_IMM)
        || ntohl(wc->imm) != s->inv.expected) {
        return false;
    }
    /* If its own program has done so meanwhile that is as well. */
    mw_invalidate(s->qp, s->inv.expected);
    s->inv.expected = 0;
    return true;
}
