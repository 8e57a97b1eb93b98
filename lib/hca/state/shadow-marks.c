/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Marks a QP for work that the caller cannot do now, because it holds the lane
 * or is amid completions. */

#include "hca/state/shadow-state.h"

/* 's' cannot go on: the background thread is to see what it needs.  The lane
 * is held. */
void
shadow_block(struct shadow_qp *s)
{
    if (list_is_empty(&s->blocked_node) && !s->sealed) {
        list_push_back(&s->sl->blocked, &s->blocked_node);
        atomic_store(&s->sl->work, true);
        device_kick(s->sl->device);
    }
}

/* 's', whose lane is held, can do nothing more on the device: it is to leave,
 * wherever to. */
void
shadow_lose(struct shadow_qp *s)
{
    s->lost = true;
    s->rts = false;
    express_chill(qp_express(s->qp));
    atomic_store(&s->sl->device->hca->lost, true);
    device_kick(s->sl->device);
}

/* Notes the failed completion 'wc' of 's' for shadow_fail_all(). */
void
shadow_note_failure(struct shadow_qp *s, const struct hca_wc *wc)
{
    const struct send_queue *r = &s->qp->sq;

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

    shadow_note_failure(s, &wc);
    s->sl->armed = false;       /* Who serves the lane is to look. */
    device_kick(s->sl->device);
}
