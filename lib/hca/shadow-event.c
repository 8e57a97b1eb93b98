/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Asynchronous events of devices, told as ours.  The mutex is held.
 *
 * Those of a port are not: the port of the switch is up as long as the agent
 * says so, whatever carries its traffic. */

#include "hca/shadow-private.h"

#include <string.h>

#include "verbs/qp-private.h"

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

static enum device_event
event_of(enum hca_event event)
{
    return event == HCA_EVENT_QP_REQ_ERR ? EVENT_QP_REQ_ERR
           : event == HCA_EVENT_QP_ACCESS_ERR ? EVENT_QP_ACCESS_ERR
           : event == HCA_EVENT_COMM_EST ? EVENT_COMM_EST : EVENT_QP_FATAL;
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
        device_event(qp->device, event_of(event), qp);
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
        device_event(s->sl->device, event_of(event), s->qp);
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
