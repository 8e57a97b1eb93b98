/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Completions of a device, and who waits for them. */

#include "hca/shadow-private.h"

#include <limits.h>

#include "hca/shadow-ud.h"
#include "rc/requester.h"
#include "verbs/cq.h"
#include "verbs/pull.h"
#include "verbs/qp-private.h"

#define BATCH 16

/* Returns the shadow that 'wr_id' names, or NULL if it is gone. */
static inline struct shadow_qp *
find(const struct shadow_lane *sl, uint64_t wr_id)
{
    uint32_t slot = wr_id >> 48;
    struct shadow_qp *s = PV_LIKELY(slot < sl->n_slots) ? sl->slots[slot]
                                                        : NULL;
    return PV_LIKELY(s && !((s->wr_id ^ wr_id) >> 33)) ? s : NULL;
}

/* The same for any completion. */
static inline struct shadow_qp *
find_of(const struct shadow_lane *sl, const struct hca_wc *wc)
{
    return PV_LIKELY(wc->wr_id < SHADOW_SHARED)
           ? find(sl, wc->wr_id) : shadow_by_qpn(sl, wc->qp_num);
}

static void
note_failure(struct shadow_qp *s, const struct hca_wc *wc)
{
    const struct requester *r = &s->qp->rqst;

    if (!(wc->wr_id & SHADOW_RECV)
        && (uint32_t) wc->wr_id - r->tail < r->sent - r->tail) {
        s->over_set = true;
        s->over = (uint32_t) wc->wr_id + 1;
    }
    if (!(wc->wr_id & SHADOW_RECV) && !s->failed
        && wc->status != WC_WR_FLUSH_ERR) {
        s->failed = true;
        s->fail_index = (uint32_t) wc->wr_id;
        s->fail_status = wc->status;
        s->fail_vendor = wc->vendor_err;
    }
    s->refused = false;
    if (!s->sealed && list_is_empty(&s->failing_node)) {
        list_push_back(&s->sl->failing, &s->failing_node);
    }
}

/* The next request of 's' fails with the requester's 'fail_status': all before
 * it completed.  Not at once: who calls may be in the middle of what the
 * device completed, and to end the QP means to take all that follows. */
void
shadow_refuse(struct shadow_qp *s)
{
    if (!s->sealed && list_is_empty(&s->failing_node)) {
        s->refused = true;
        list_push_back(&s->sl->failing, &s->failing_node);
        s->sl->armed = false;   /* Who serves the lane is to look. */
        device_kick(s->sl->device);
    }
}

/* The request of 's' with 'index', which was posted, fails with 'status': the
 * device is not to go on. */
void
shadow_fail_request(struct shadow_qp *s, uint32_t index, uint32_t status)
{
    const struct hca_wc wc = { .wr_id = s->wr_id | index, .status = status };

    note_failure(s, &wc);
    s->sl->armed = false;       /* Who serves the lane is to look. */
    device_kick(s->sl->device);
}

/* The request that 'wc' names, and with it all before it, was executed. */
static inline void
sent(struct shadow_qp *s, const struct hca_wc *wc, struct cq_poller *poller)
{
    struct qp *qp = s->qp;
    struct requester *r = &qp->rqst;
    uint32_t end = (uint32_t) wc->wr_id + 1;

    if (PV_UNLIKELY(end - r->tail > r->sent - r->tail)) {
        return;                 /* None of ours. */
    } else if (PV_UNLIKELY(s->piece_out) && end == r->sent) {
        end--;
        shadow_piece_done(s);
    }
    while (r->tail != end) {
        if (PV_UNLIKELY(s->silent)) {
            r->tail++;
        } else {
            requester_complete(qp, WC_SUCCESS, 0, poller);
        }
    }
    if (PV_UNLIKELY(r->fail_status || r->draining)) {
        if (r->fail_status && r->tail == r->sent) {
            shadow_refuse(s);
            return;
        } else if (r->draining && r->tail == r->held_from) {
            requester_drained(qp);
        }
    }
    if (PV_UNLIKELY(r->source_left)) {
        pull_sends(qp);
    }
    if (PV_UNLIKELY(r->sent != r->head || s->piece_left) && !s->sealed) {
        shadow_run(qp, poller);
    }
    express_expect(qp);
}

/* Does what a completion, '*wc', of 'sl' asks for. */
void
shadow_dispatch(struct shadow_lane *sl, const struct hca_wc *wc,
         struct cq_poller *poller)
{
    struct shadow_qp *s = find_of(sl, wc);

    if (PV_UNLIKELY(!s)) {
        return;
    }
    if (PV_UNLIKELY(s->ud)) {
        shadow_ud_completed(s, wc, poller);
        return;
    }
    bool ok = wc->status == WC_SUCCESS;
    bool recv = wc->wr_id & SHADOW_RECV;
    if (PV_UNLIKELY(wc->wr_id >= SHADOW_SHARED)) {
        s->blamed = s->blamed || (!ok && wc->status != WC_WR_FLUSH_ERR);
        shadow_srq_received(s, wc, poller);
        if (!ok) {
            note_failure(s, wc);
        }
        return;
    }
    if (PV_LIKELY(ok) && !recv) {
        sent(s, wc, poller);
        return;
    } else if (ok) {
        shadow_received(s, wc, poller);
        if (s->n_lent < s->low && !s->sealed) {
            shadow_lend(s->qp);
        }
        return;
    }
    if (recv) {
        if (wc->status != WC_WR_FLUSH_ERR) {
            s->blamed = true;
            shadow_received(s, wc, poller);
        } else if (s->n_lent) {
            s->n_lent--;        /* It is taken back. */
        }
    }
    note_failure(s, wc);
}

/* Takes what completions there are now, whoever they belong to.  Returns how
 * many. */
unsigned int
shadow_poll_all(struct shadow_lane *sl, struct cq_poller *poller)
{
    struct hca_wc wcs[BATCH];
    unsigned int n = 0;

    for (uint32_t i = 0; i < sl->n_cqs; i++) {
        /* What finds no room with the poller waits in the CQ's ring. */
        int room = poller && poller->n - poller->got < BATCH
                   ? poller->n - poller->got : BATCH;
        int got = hca_poll(sl->cqs[i].cq, room > 0 ? room : 1, wcs);
        for (int j = 0; j < got; j++) {
            shadow_dispatch(sl, &wcs[j], poller);
        }
        n += got > 0 ? got : 0;
    }
    return n;
}

/* Takes all that the device has completed by now.  The lane is held. */
void
shadow_poll_dry(struct shadow_lane *sl, struct cq_poller *poller)
{
    /* As much as a CQ holds, by a few at a time. */
    for (int i = 0; i < 1024 && shadow_poll_all(sl, poller); i++) {
        continue;
    }
}

/* Looks at one QP, the next in turn, whether it has receives to lend that
 * nobody told us of. */
void
shadow_look_around(struct shadow_lane *sl)
{
    if (++sl->look >= sl->n_slots) {
        sl->look = 0;
    }
    struct shadow_qp *s = sl->slots[sl->look];
    if (s && s->rtr && s->n_lent < s->low
        && list_is_empty(&s->blocked_node)) {
        shadow_lend(s->qp);
    }
}

unsigned int
shadow_progress(struct lane *lane, struct cq_poller *poller)
{
    struct shadow_lane *sl = lane->shadow;
    unsigned int n = shadow_poll_all(sl, poller);

    if (PV_UNLIKELY(!list_is_empty(&sl->failing))) {
        shadow_fail_all(sl, poller);
    }
    if (!n && sl->n_slots) {
        shadow_look_around(sl);
    }
    return n;
}

/* Arms all CQs of 'sl'. */
static void
arm(struct shadow_lane *sl)
{
    for (uint32_t i = 0; i < sl->n_cqs; i++) {
        hca_cq_arm(sl->cqs[i].cq);
    }
    for (uint32_t i = 0; i < sl->n_slots; i++) {
        shadow_look_around(sl);
    }
}

/* As offload_ops has it.  A CQ that is armed rings for what comes after; what
 * came before is taken now; and a receive whose poster just missed that it
 * was waited for is found one tick later. */
int
shadow_prepare_sleep(struct lane *lane, bool polled)
{
    struct shadow_lane *sl = lane->shadow;

    if (polled) {
        return 1;
    }
    if (!sl->armed) {
        arm(sl);
        sl->armed = true;
        sl->confirmed = false;
        lane->offload->progress(lane, NULL);
        return 1;
    } else if (!sl->confirmed) {
        sl->confirmed = true;
        arm(sl);
        if (lane->offload->progress(lane, NULL)) {
            sl->armed = false;
            return 1;
        }
    }
    return INT_MAX;
}
