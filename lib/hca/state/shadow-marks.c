/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Marks a QP for work that the caller cannot do now, because it holds the lane
 * or is amid completions. */

#include "hca/state/shadow-state.h"

/* Has the progress thread get the key or the registration that 's' waits for.
 * The lane is held. */
void
shadow_block(struct shadow_qp *s)
{
    if (list_is_empty(&s->blocked_node) && !s->sealed) {
        list_push_back(&s->sl->blocked, &s->blocked_node);
        atomic_store(&s->sl->work, true);
        device_kick(s->sl->device);
    }
}

/* Has 's', which can do nothing more on the device, leave for any other path.
 * The lane is held. */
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

/* Has the next request of 's' fail with the requester's 'fail_status'.  All
 * earlier requests have completed.  The QP fails later, because that drains
 * the device's CQ, and the caller may be amid a batch from that CQ. */
void
shadow_refuse(struct shadow_qp *s)
{
    if (!s->sealed && list_is_empty(&s->failing_node)) {
        s->refused = true;
        list_push_back(&s->sl->failing, &s->failing_node);
        s->sl->armed = false;   /* So that the lane is polled again. */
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
    s->sl->armed = false;       /* So that the lane is polled again. */
    device_kick(s->sl->device);
}
