/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Completions of a device, and who waits for them. */

#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"

#include <limits.h>
#include <string.h>

#include "hca/memory/shadow-fast.h"
#include "hca/ud/shadow-ud.h"
#include "verbs/cq.h"
#include "verbs/explain.h"
#include "verbs/pull.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"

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

/* The request that 'wc' names, and with it all before it, was executed. */
static inline void
sent(struct shadow_qp *s, const struct hca_wc *wc, struct cq_poller *poller)
{
    struct qp *qp = s->qp;
    struct send_queue *r = &qp->sq;
    uint32_t end = (uint32_t) wc->wr_id + 1;

    if (PV_UNLIKELY(s->fast.unbinding)) {
        shadow_fast_sent(s, wc);
    }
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
            sq_complete(qp, WC_SUCCESS, 0, poller);
        }
    }
    if (PV_UNLIKELY(r->fail_status || r->draining)) {
        if (r->fail_status && r->tail == r->sent) {
            shadow_refuse(s);
            return;
        } else if (r->draining && r->tail == r->held_from) {
            sq_drained(qp);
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
            shadow_note_failure(s, wc);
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
    shadow_note_failure(s, wc);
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

/* Arms all CQs of 'sl'.  Returns false if the device refuses one. */
static bool
arm(struct shadow_lane *sl)
{
    bool is_armed = true;

    for (uint32_t i = 0; i < sl->n_cqs; i++) {
        is_armed = !hca_cq_arm(sl->cqs[i].cq, false) && is_armed;
    }
    for (uint32_t i = 0; i < sl->n_slots; i++) {
        shadow_look_around(sl);
    }
    return is_armed;
}

/* As engine.h has it.  A CQ that is armed rings for what comes after; what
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
        sl->armed = arm(sl);
        sl->confirmed = false;
        lane->offload->progress(lane, NULL);
        return 1;
    } else if (!sl->confirmed) {
        sl->confirmed = true;
        if (!arm(sl) || lane->offload->progress(lane, NULL)) {
            sl->armed = false;
            return 1;
        }
    }
    return INT_MAX;
}

/* Asynchronous events of devices, told as ours.  The mutex is held.
 *
 * Those of a port are not: the port of the switch is up as long as the agent
 * says so, whatever carries its traffic. */

/* Returns the QP whose shadow on 'link' has number 'hca_qpn', or NULL. */
static struct qp *
find_qp(struct shadow_link *link, uint32_t hca_qpn)
{
    struct device *device = link->device;

    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (qp->shadow && qp->shadow->sl->link == link
            && qp->shadow->hca_qpn == hca_qpn) {
            return qp;
        }
    }
    return NULL;
}

static void
report_event(struct qp *qp, enum hca_event event)
{
    enum device_event ours = EVENT_QP_FATAL;

    if (event == HCA_EVENT_QP_REQ_ERR) {
        explain_refusal(qp, "the HCA finds it invalid");
        ours = EVENT_QP_REQ_ERR;
    } else if (event == HCA_EVENT_QP_ACCESS_ERR) {
        explain_refusal(qp, "the HCA finds its rkey, address or rights wrong");
        ours = EVENT_QP_ACCESS_ERR;
    } else if (event == HCA_EVENT_COMM_EST) {
        ours = EVENT_COMM_EST;
    }
    device_event(qp->device, ours, qp);
}

/* The device says that 'qp' failed.  Some also say so beside a completion that
 * tells more, and of a QP that we ended. */
static void
qp_failed(struct qp *qp, enum hca_event event)
{
    struct lane *lane = atomic_load(&qp->lane);
    struct shadow_qp *s = qp->shadow;

    spin_lock(&lane->lock);
    if (!s->sealed) {
        s->refused = false;
        shadow_fail(s, NULL);   /* It finds the event, if that is all. */
    } else if (atomic_load(&qp->state) == QPS_ERR && !s->told && !s->failed
               && (s->unexplained
                   || (!s->blamed && event != HCA_EVENT_QP_FATAL))) {
        s->told = true;
        report_event(qp, event);
    }                           /* Else it is leaving, or a completion says
                                 * why. */
    spin_unlock(&lane->lock);
}

/* Takes what events there are, as far as there is room. */
static void
take_events(struct shadow_link *link)
{
    struct shadow_event *e = &link->events[link->n_events];

    while (link->n_events < sizeof link->events / sizeof *e
           && hca_next_event(link->hca, &e->event, &e->hca_qpn)) {
        link->n_events++;
        e++;
    }
}

static bool
is_failure(enum hca_event event)
{
    return event >= HCA_EVENT_QP_FATAL && event <= HCA_EVENT_QP_ACCESS_ERR;
}

/* 's' failed without a completion that says why: if the device says so by an
 * event, tells.  The lane is held.  Returns false if there is none, yet. */
bool
shadow_explain(struct shadow_qp *s)
{
    struct shadow_link *link = s->sl->link;
    enum hca_event event = HCA_EVENT_OTHER;

    spin_lock(&s->sl->device->hca->lock);
    uint32_t n = link->n_events;
    take_events(link);
    bool others = link->n_events > n;
    for (uint32_t i = 0; i < link->n_events && !is_failure(event); i++) {
        if (link->events[i].hca_qpn == s->hca_qpn) {
            event = link->events[i].event;
        }
    }
    spin_unlock(&s->sl->device->hca->lock);
    if (others) {
        device_kick(s->sl->device);     /* It will not hear of them again. */
    }
    if (!is_failure(event)) {
        return false;
    }
    if (!s->told) {
        s->told = true;
        report_event(s->qp, event);
    }
    return true;
}

/* Did the device say that 's', which is in ERR, has completed all that it took
 * from its SRQ?  The lane is held. */
bool
shadow_is_flushed(struct shadow_qp *s)
{
    struct shadow_link *link = s->sl->link;

    spin_lock(&s->sl->device->hca->lock);
    uint32_t n = link->n_events;
    take_events(link);
    bool others = link->n_events > n;
    for (uint32_t i = 0; i < link->n_events && !s->flushed; i++) {
        struct shadow_event *e = &link->events[i];
        s->flushed = e->hca_qpn == s->hca_qpn
                     && e->event == HCA_EVENT_LAST_WQE;
        if (s->flushed && i >= link->n_running) {
            *e = link->events[--link->n_events];        /* Make room. */
            others = link->n_events > n;
        }
    }
    spin_unlock(&s->sl->device->hca->lock);
    if (others) {
        device_kick(s->sl->device);     /* It will not hear of them again. */
    }
    return s->flushed;
}

/* A message came for 's', whose lane is held: its program may not know yet
 * that the peer is there. */
void
shadow_established(struct shadow_qp *s)
{
    struct qp *qp = s->qp;

    if (!qp->resp.established && atomic_load(&qp->state) == QPS_RTR) {
        qp->resp.established = true;
        device_event(qp->device, EVENT_COMM_EST, qp);
    }
}

/* The QP with 'hca_qpn' on 'link' begins anew: what the device said of it so
 * far is past.  The mutex is held. */
void
shadow_forget_events(struct shadow_link *link, uint32_t hca_qpn)
{
    uint32_t n = 0;

    spin_lock(&link->device->hca->lock);
    take_events(link);
    for (uint32_t i = 0; i < link->n_events; i++) {
        if (link->events[i].hca_qpn != hca_qpn || i < link->n_running) {
            link->events[n++] = link->events[i];
        }
    }
    link->n_events = n;
    spin_unlock(&link->device->hca->lock);
}

static void
handle(struct shadow_link *link, const struct shadow_event *e)
{
    struct qp *qp = e->hca_qpn ? find_qp(link, e->hca_qpn) : NULL;

    if (e->event == HCA_EVENT_DEVICE_GONE) {
        shadow_link_gone(link);
    } else if (qp && e->event == HCA_EVENT_COMM_EST) {
        struct lane *lane = atomic_load(&qp->lane);
        spin_lock(&lane->lock);
        shadow_established(qp->shadow);
        spin_unlock(&lane->lock);
    } else if (qp && e->event == HCA_EVENT_LAST_WQE) {
        struct lane *lane = atomic_load(&qp->lane);
        spin_lock(&lane->lock);
        qp->shadow->flushed = true;
        spin_unlock(&lane->lock);
    } else if (qp && is_failure(e->event)) {
        qp_failed(qp, e->event);
    }
}

static void
run_link(struct shadow_link *link)
{
    struct shadow_event events[sizeof link->events / sizeof link->events[0]];

    spin_lock(&link->device->hca->lock);
    take_events(link);
    uint32_t n = link->n_running = link->n_events;
    memcpy(events, link->events, n * sizeof events[0]);
    spin_unlock(&link->device->hca->lock);
    for (uint32_t i = 0; i < n; i++) {
        handle(link, &events[i]);
    }
    /* Only now: shadow_explain() shall find what is not told yet. */
    spin_lock(&link->device->hca->lock);
    link->n_running = 0;
    link->n_events -= n;
    memmove(link->events, link->events + n,
            link->n_events * sizeof events[0]);
    spin_unlock(&link->device->hca->lock);
}

/* Tells of QPs that a device failed without a word. */
static void
tell_the_rest(struct device *device)
{
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (qp->shadow && qp->shadow->unexplained) {
            qp->shadow->unexplained = false;
            if (!qp->shadow->told) {
                qp->shadow->told = true;
                device_event(device, EVENT_QP_FATAL, qp);
            }
        }
    }
}

static void
mend_atomics(struct device *device)
{
    LIST_FOR_EACH (struct shadow_link, link, node, &device->hca->links) {
        for (struct list *j = link->pds.next; j != &link->pds; j = j->next) {
            shadow_atomic_mend(LIST_ELEMENT(j, struct shadow_pd, node));
        }
    }
}

/* Takes the events of all devices. */
void
shadow_run_events(struct device *device)
{
    LIST_FOR_EACH (struct shadow_link, link, node, &device->hca->links) {
        run_link(link);
    }
    if (atomic_exchange(&device->hca->event_due, false)) {
        tell_the_rest(device);
        mend_atomics(device);
    }
}

/* Is 'ptr' one that the background thread watches a device with? */
bool
shadow_is_link(const struct device *device, const void *ptr)
{
    for (const struct list *node = device->hca->links.next;
         node != &device->hca->links; node = node->next) {
        if (LIST_ELEMENT(node, struct shadow_link, node) == ptr) {
            return true;
        }
    }
    return false;
}
