/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The keys of fast regions between ports.
 *
 * A requester learns once for each QP and region which index the window has,
 * and from then on passes the tags through.  What it learned ends with the
 * physical QP, as the windows do, or when the owner deregisters the region.
 * wire/port-msg-hca.h has the messages. */

#include <errno.h>

#include "hca/memory/shadow-fast.h"
#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"
#include "verbs/mr-private.h"
#include "verbs/qp-private.h"

/* The requester's side. */

/* Translates 'key' if it belongs to a fast region of the peer of 's'.  Returns
 * 0, with SHADOW_BAD_KEY if the peer has refused it; ENOENT if it is not known
 * as such a key; EAGAIN if the peer is to be asked; EALREADY if it was; or an
 * errno with SHADOW_UNFIT. */
int
shadow_fast_key_translate(struct shadow_qp *s, uint32_t key, uint32_t *rkeyp)
{
    struct shadow_qp_fast *fast = &s->fast;

    *rkeyp = shadow_index_map(&fast->peers, key);
    if (*rkeyp) {
        return 0;
    } else if (!fast->want || fast->wanted != key) {
        return ENOENT;
    } else if (fast->want != SHADOW_WANT_REFUSED) {
        return fast->want == SHADOW_WANT_DUE ? EAGAIN : EALREADY;
    }
    fast->want = SHADOW_WANT_NONE;
    *rkeyp = SHADOW_BAD_KEY;
    return fast->refusal == EINVAL ? 0 : SHADOW_UNFIT | fast->refusal;
}

/* Returns whether shadow_fast_key_translate() is in charge of 'key'. */
bool
shadow_fast_key_is_tracked(const struct shadow_qp *s, uint32_t key)
{
    return (s->fast.want && s->fast.wanted == key)
           || shadow_index_map(&s->fast.peers, key);
}

/* Notes that the next request of 's' needs the window of the peer's 'key'. */
void
shadow_fast_key_want(struct shadow_qp *s, uint32_t key)
{
    s->fast.want = SHADOW_WANT_DUE;
    s->fast.wanted = key;
}

/* Forgets the windows of the region that had the index of 'key'. */
void
shadow_fast_key_drop(struct shadow_lane *sl, uint32_t key)
{
    for (uint32_t i = 0; i < sl->n_slots; i++) {
        if (sl->slots[i]) {
            shadow_index_drop(&sl->slots[i]->fast.peers, key);
        }
    }
}

/* Asks the peer of 's' for the wanted window if the question is in 'state'. */
static void
ask(struct shadow_qp *s, enum shadow_want state)
{
    spin_lock(&s->sl->lane->lock);
    bool due = s->fast.want == state;
    uint32_t key = s->fast.wanted;
    if (due) {
        s->fast.want = SHADOW_WANT_ASKED;
    }
    spin_unlock(&s->sl->lane->lock);
    if (due) {
        shadow_key_say(s->sl, &(struct port_msg_hca_key) {
            .op = PORT_HCA_KEY_ASK_WINDOW, .rkey = key,
            .qpn = s->qp->peer_qpn, .peer_qpn = s->qp->qpn,
            .number = s->peer_hca_qpn });
    }
}

/* Repeats the question of 's', which the agents may have lost. */
void
shadow_fast_key_repeat(struct shadow_qp *s)
{
    ask(s, SHADOW_WANT_ASKED);
}

/* Handles PORT_HCA_KEY_WINDOW. */
void
shadow_fast_key_handle_answer(struct shadow_lane *sl,
                              const struct port_msg_hca_key *msg)
{
    struct shadow_qp *s = shadow_key_find_qp(sl, msg);

    spin_lock(&sl->lane->lock);
    if (s && !s->sealed && s->fast.want == SHADOW_WANT_ASKED
        && s->fast.wanted == msg->rkey && s->peer_hca_qpn == msg->number) {
        int error = msg->error ? (int) msg->error
                    : shadow_index_put(&s->fast.peers, msg->rkey,
                                       msg->hca_rkey);

        s->fast.want = error ? SHADOW_WANT_REFUSED : SHADOW_WANT_NONE;
        s->fast.refusal = error;
        list_remove(&s->awaiting_node);
        shadow_block(s);
    }
    spin_unlock(&sl->lane->lock);
    shadow_run_device(sl->device);
}

/* The owner's side. */

/* Takes note of 'wc', a successful send completion of 's', whose peer waits
 * for an answer. */
void
shadow_fast_key_sent(struct shadow_qp *s, const struct hca_wc *wc)
{
    const struct send_queue *sq = &s->qp->sq;

    if (wc->opcode == WC_BIND_MW
        && (uint32_t) wc->wr_id - sq->tail >= sq->sent - sq->tail) {
        s->fast.binds_late = false;
    }
    if (!s->fast.binds_late) {
        shadow_block(s);
    }
}

/* Binds the window that the peer of 's' has asked for, and stores its key in
 * '*rkeyp'.  The lane is held.  Returns the error for the answer, or
 * EINPROGRESS if the answer has to wait. */
static int
bind_asked(struct shadow_qp *s, uint32_t *rkeyp)
{
    uint8_t state = atomic_load(&s->qp->state);

    if (!s->in_rts && (state == QPS_RTS || state == QPS_SQD)) {
        shadow_begin(s);
    }
    if (s->sealed || s->lost || s->fast.binds_late) {
        return EINPROGRESS;
    }
    int error = shadow_fast_bind_late(s, s->fast.asked, rkeyp);
    switch (error) {
    case EEXIST:
        return 0;
    case 0:
        s->fast.binds_late = true;
        return EINPROGRESS;
    case EAGAIN:
        shadow_block(s);
        return EINPROGRESS;
    case ENODEV:
    case EIO:
        shadow_lose(s);
        return EINPROGRESS;
    case ENOMEM:                /* A completion makes room. */
    case EINPROGRESS:
        return EINPROGRESS;
    default:
        /* To the peer EINVAL means that there is no such key. */
        return error == (SHADOW_UNFIT | EINVAL) ? EOPNOTSUPP
                                                : error & ~SHADOW_UNFIT;
    }
}

/* Answers the peer of 's' if it waits and the window is ready. */
static void
answer(struct shadow_qp *s)
{
    uint32_t rkey = 0;

    spin_lock(&s->sl->lane->lock);
    uint32_t key = s->fast.asked;
    int error = key ? bind_asked(s, &rkey) : EINPROGRESS;
    if (error != EINPROGRESS) {
        s->fast.asked = 0;
    }
    spin_unlock(&s->sl->lane->lock);
    if (error == EINPROGRESS) {
        return;
    } else if (!error) {
        struct mr *mr = mr_fast_find(s->qp->pd, key);

        error = mr ? shadow_tell(mr, s->sl->channel) : ENOENT;
    }
    shadow_key_say(s->sl, &(struct port_msg_hca_key) {
        .op = PORT_HCA_KEY_WINDOW, .rkey = key, .hca_rkey = error ? 0 : rkey,
        .error = error == ENOENT ? EINVAL : error,
        .qpn = s->qp->peer_qpn, .peer_qpn = s->qp->qpn,
        .number = s->hca_qpn });
}

/* Sends the question and the answer that are due for 's'. */
void
shadow_fast_key_run(struct shadow_qp *s)
{
    ask(s, SHADOW_WANT_DUE);

    spin_lock(&s->sl->lane->lock);
    uint32_t asked = s->fast.asked;
    spin_unlock(&s->sl->lane->lock);
    if (shadow_fast_prepare_bind(s, asked)) {
        shadow_pinner_park(s);
    } else {
        answer(s);
    }
}

/* Handles PORT_HCA_KEY_ASK_WINDOW.  A QP that is leaving the HCA, or has left
 * it, does not answer: the request is repeated on the next path. */
void
shadow_fast_key_handle_ask(struct shadow_lane *sl,
                           const struct port_msg_hca_key *msg)
{
    const struct qp *qp = id_table_lookup(&sl->device->qps, msg->qpn);
    struct shadow_qp *s = shadow_key_find_qp(sl, msg);

    spin_lock(&sl->lane->lock);
    bool serves = s && s->hca_qpn == msg->number && !s->sealed;
    bool left = s ? s->leave || s->lost
                  : qp && qp->left.channel == sl->channel->serial;
    if (serves) {
        s->fast.asked = msg->rkey;
    }
    spin_unlock(&sl->lane->lock);
    if (serves) {
        answer(s);
    } else if (!left) {
        shadow_key_say(sl, &(struct port_msg_hca_key) {
            .op = PORT_HCA_KEY_WINDOW, .rkey = msg->rkey, .error = EINVAL,
            .qpn = msg->peer_qpn, .peer_qpn = msg->qpn,
            .number = msg->number });
    }
}
