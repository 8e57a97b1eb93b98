/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Shared receive queues on a device.
 *
 * Receives are lent to a physical SRQ, which the QPs on the device share, so
 * that each goes to whoever needs it first.  (Lent to each QP apart, few
 * receives and many QPs would leave one QP with receives that it does not
 * use, and another waiting for ever: a device does not say that it waits.)
 * Where the SRQ has QPs on software paths, too, they have as much as a device,
 * and else an eighth stays for those that may come: a device gives nothing
 * back.
 *
 * When the last QP has ended on the device, what the physical SRQ did not use
 * goes back in front, in order; it ends with the last QP's shadow.
 *
 * What is here is guarded by the virtual SRQ's consumer's lock, its list of
 * shadows by the device's mutex. */

#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "hca/memory/shadow-sge.h"
#include "verbs/cq.h"
#include "verbs/mr-private.h"
#include "verbs/qp-private.h"
#include "wire/counters.h"

static void
free_list(struct list *list)
{
    LIST_FOR_EACH_POP (struct srq_loan, loan, node, list) {
        free(loan);
    }
}

static void
free_shadow(struct shadow_srq *ss)
{
    free_list(&ss->pool);
    free(ss->loans);
    free(ss->free_numbers);
    free(ss);
}

static struct shadow_srq *
alloc_shadow(struct srq *srq, struct shadow_link *link)
{
    const struct hca_attr *attr = hca_get_attr(link->hca);
    struct shadow_srq *ss = calloc(1, sizeof *ss);
    uint32_t max = srq_max_wr(srq);

    if (!ss) {
        return NULL;
    }
    max = max < SHADOW_MAX_WR ? max : SHADOW_MAX_WR;
    max = max < attr->max_srq_wr ? max : attr->max_srq_wr;
    list_init(&ss->pool);
    list_init(&ss->lent);
    ss->srq = srq;
    ss->link = link;
    ss->max = max;
    ss->low = max > 32 ? 16 : (max + 1) / 2;
    ss->loans = calloc(max + 1, sizeof *ss->loans);
    ss->free_numbers = calloc(max + 1, sizeof *ss->free_numbers);
    bool ok = ss->loans && ss->free_numbers;
    for (uint32_t i = 0; i < max && ok; i++) {
        struct srq_loan *loan = srq_loan_alloc(srq);
        ok = loan != NULL;
        if (ok) {
            list_push_back(&ss->pool, &loan->node);
            ss->free_numbers[i] = max - 1 - i;
        }
    }
    if (!ok) {
        free_shadow(ss);
        return NULL;
    }
    return ss;
}

/* Adds a QP to 'ss'.  Returns false if that ends. */
static bool
join(struct shadow_srq *ss)
{
    spin_lock(&ss->srq->consumer_lock);
    bool ok = !ss->retired;
    ss->n_live += ok;
    spin_unlock(&ss->srq->consumer_lock);
    return ok;
}

/* Finds, or makes, what 'srq' is on 'link', and uses it in '*ssp', for one
 * QP.  The mutex is held.  Returns 0 or a positive errno. */
int
shadow_srq_get(struct srq *srq, struct shadow_link *link,
               struct shadow_srq **ssp)
{
    struct shadow_srq *ss = srq->shadows;
    struct hca_pd *pd;

    while (ss && (ss->link != link || !join(ss))) {
        ss = ss->next;
    }
    if (!ss) {
        int error = shadow_pd_get(srq->pd, link, &pd);
        if (error) {
            return error;
        }
        ss = alloc_shadow(srq, link);
        if (!ss) {
            return ENOMEM;
        }
        uint32_t max_sge = srq->rq.wq.max_sge ? srq->rq.wq.max_sge : 1;
        uint32_t limit = hca_get_attr(link->hca)->max_sge;

        error = hca_srq_create(pd, ss->max, max_sge < limit ? max_sge : limit,
                               &ss->hca);
        if (error) {
            free_shadow(ss);
            return error;
        }
        ss->next = srq->shadows;
        srq->shadows = ss;
        spin_lock(&srq->consumer_lock);
        srq->n_shadows++;
        ss->n_live = 1;
        spin_unlock(&srq->consumer_lock);
    }
    ss->n_users++;
    *ssp = ss;
    return 0;
}

/* The device uses no receive of 'ss' any more: they go back. */
static void
retire(struct shadow_srq *ss) PV_REQUIRES(ss->srq->consumer_lock)
{
    struct srq *srq = ss->srq;

    ss->retired = true;
    srq->n_shadows--;
    srq->n_away -= ss->n_lent;
    ss->n_lent = 0;
    memset(ss->loans, 0, ss->max * sizeof *ss->loans);
    if (ss->stuck) {
        srq_give_back(ss->srq, ss->stuck);
        ss->stuck = NULL;
    }
    while (!list_is_empty(&ss->lent)) {
        struct srq_loan *loan = LIST_ELEMENT(ss->lent.prev, struct srq_loan,
                                             node);
        list_remove(&loan->node);
        srq_give_back(ss->srq, loan);
    }
}

/* A QP of 'ss' ended on the device, which, 'stuck', may not be done with it.
 * Its program may take its time to reset it, and others need the receives.
 * Its lane is held. */
void
shadow_srq_sealed(struct shadow_srq *ss, bool stuck)
{
    spin_lock(&ss->srq->consumer_lock);
    ss->stuck_qp = ss->stuck_qp || stuck;
    bool ends = !--ss->n_live && !ss->stuck_qp;
    if (ends) {
        retire(ss);
    }
    spin_unlock(&ss->srq->consumer_lock);
    if (ends) {
        device_kick(ss->srq->device);   /* Another device may want them. */
    }
}

/* Takes one use back, of a QP that was 'sealed' or not.  The mutex is held,
 * and the QP's shadow gone.  No-op for NULL. */
void
shadow_srq_put(struct shadow_srq *ss, bool sealed)
{
    struct srq *srq = ss ? ss->srq : NULL;

    if (ss && !sealed) {
        shadow_srq_sealed(ss, false);
    }
    if (!ss || --ss->n_users) {
        return;
    }
    int error = hca_srq_destroy(ss->hca);
    if (error) {
        device_log(srq->device, "device: cannot destroy an SRQ");
    }
    for (struct shadow_srq **sp = &srq->shadows; *sp; sp = &(*sp)->next) {
        if (*sp == ss) {
            *sp = ss->next;
            break;
        }
    }
    spin_lock(&ss->srq->consumer_lock);
    if (!ss->retired) {
        retire(ss);
    }
    spin_unlock(&ss->srq->consumer_lock);
    free_shadow(ss);
}

struct hca_srq *
shadow_srq_hca(const struct shadow_srq *ss)
{
    return ss->hca;
}

/* Ends what 'srq', which has no QP, has on devices.  The mutex is not
 * held. */
void
shadow_forget_srq(struct srq *srq)
{
    pthread_mutex_lock(&srq->device->mutex);
    shadow_reap(srq->device);
    pthread_mutex_unlock(&srq->device->mutex);
}

/* May another one be lent?  Devices that share an SRQ have equal parts. */
static bool
may_lend(const struct shadow_srq *ss)
{
    struct srq *srq = ss->srq;
    const struct rq *rq = &srq->rq;
    uint32_t n = atomic_load_explicit(&rq->head, memory_order_relaxed)
                 - atomic_load_explicit(&rq->tail, memory_order_relaxed)
                 + atomic_load_explicit(&rq->n_lent, memory_order_relaxed)
                 + (srq->source ? srq->source->count(srq) : 0);
    uint32_t stay = atomic_load_explicit(&srq->n_here, memory_order_relaxed)
                    ? n / (srq->n_shadows + 1)
                    : ss->n_lent ? (n + 6) / 8 : 0;
    uint32_t part = (n - stay + srq->n_shadows - 1) / srq->n_shadows;

    return ss->n_lent < part && ss->n_lent < ss->max
           && srq->n_away < n - stay;
}

/* Takes the next receive to be lent.  Returns NULL if there is none; posting
 * then makes us look again. */
static struct srq_loan *
next_loan(struct shadow_srq *ss) PV_REQUIRES(ss->srq->consumer_lock)
{
    struct srq *srq = ss->srq;
    struct srq_loan *loan = ss->stuck;

    if (loan) {
        ss->stuck = NULL;
        return loan;
    }
    loan = LIST_ELEMENT(ss->pool.next, struct srq_loan, node);
    if (!srq_take_locked(ss->srq, &loan->wqe)) {
        /* Say so first, look again after. */
        atomic_store_explicit(&srq->rq.starved, true, memory_order_seq_cst);
        if (!srq_take_locked(ss->srq, &loan->wqe)) {
            return NULL;
        }
    }
    atomic_fetch_add(&srq->rq.n_lent, 1);
    list_remove(&loan->node);
    return loan;
}

/* Hands 'loan' to the device.  Returns 0; as shadow_translate_recv(), unless
 * native peers leave no other path; or ENOBUFS if the device refuses. */
static int
lend_one(struct shadow_srq *ss, struct srq_loan *loan)
{
    struct hca_sge sges[WR_MAX_SGE];
    uint32_t number = ss->free_numbers[ss->max - ss->n_lent - 1];
    struct hca_recv_wr *bad, wr = {
        .wr_id = SHADOW_SHARED | SHADOW_RECV | number,
        .sg_list = sges, .num_sge = shadow_recv_n_sge(ss->link, &loan->wqe),
    };

    int error = shadow_translate_recv(ss->srq->pd, ss->link, &loan->wqe,
                                      sges);
    if (error & SHADOW_UNFIT && ss->srq->device->hca->native) {
        error = 0;
    }
    if (!error && hca_post_srq_recv(ss->hca, &wr, &bad)) {
        error = ENOBUFS;
    }
    if (!error) {
        ss->loans[number] = loan;
        ss->n_lent++;
        ss->srq->n_away++;
        list_push_back(&ss->lent, &loan->node);
    }
    return error;
}

static int
lend_some(struct shadow_srq *ss) PV_REQUIRES(ss->srq->consumer_lock)
{
    int error = 0;

    while (!error && may_lend(ss)) {
        struct srq_loan *loan = next_loan(ss);
        if (!loan) {
            break;
        }
        error = lend_one(ss, loan);
        ss->stuck = error ? loan : NULL;
    }
    return error;
}

/* Lends the device what it has room for.  A lane or the mutex is held.
 * Returns 0, or as shadow_translate_recv(). */
int
shadow_srq_lend(struct shadow_srq *ss)
{
    int error = 0;

    spin_lock(&ss->srq->consumer_lock);
    if ((ss->n_lent < ss->low || ss->stuck) && !ss->retired) {
        error = lend_some(ss);
    }
    if (ss->n_lent < ss->low && !ss->retired && !error) {
        /* Who posts more is to tell us.  Say so first, look again after. */
        atomic_store_explicit(&ss->srq->rq.starved, true,
                              memory_order_seq_cst);
        error = lend_some(ss);
    }
    spin_unlock(&ss->srq->consumer_lock);
    return error == ENOBUFS ? 0 : error;
}

/* Finds the regions that the receive which is stuck needs.  Returns how many
 * SGEs are in 'sges', which has room for WR_MAX_SGE. */
unsigned int
shadow_srq_needs(struct shadow_srq *ss, struct sge *sges)
{
    unsigned int n = 0;

    spin_lock(&ss->srq->consumer_lock);
    for (; ss->stuck && n < ss->stuck->wqe.n_sge && n < WR_MAX_SGE; n++) {
        sges[n] = ss->stuck->wqe.sge[n];
    }
    spin_unlock(&ss->srq->consumer_lock);
    return n;
}

/* Tells the QPs of 'ss' that a receive cannot be lent, for 'why': they wait
 * for it, or leave the device.  The mutex is held. */
static void
tell_qps(const struct shadow_srq *ss, int why)
{
    struct device *device = ss->srq->device;

    for (struct list *node = device->qp_list.next; node != &device->qp_list;
         node = node->next) {
        struct shadow_qp *s = LIST_ELEMENT(node, struct qp,
                                           device_node)->shadow;
        if (s && s->srq == ss) {
            spin_lock(&s->sl->lane->lock);
            shadow_cannot_lend(s, why);
            spin_unlock(&s->sl->lane->lock);
        }
    }
}

/* Lends the devices of 'srq' its receives, also those whose memory is new to
 * them.  The mutex is held.  Returns true if memory is being pinned. */
static bool
lend_all(struct srq *srq)
{
    struct sge sges[WR_MAX_SGE];
    bool pinning = false;

    for (struct shadow_srq *ss = srq->shadows; ss; ss = ss->next) {
        int error;

        while ((error = shadow_srq_lend(ss)) == EAGAIN && !ss->link->gone) {
            unsigned int n = shadow_srq_needs(ss, sges);

            if (shadow_register(ss->link, sges, n, true) == EINPROGRESS) {
                pinning = true;
                break;
            }
        }
        if (error) {
            tell_qps(ss, error);
        }
    }
    return pinning;
}

/* Receives were posted to 'srq' which a device may have been waiting for.  No
 * lane is held. */
void
shadow_srq_posted(struct srq *srq)
{
    if (!srq->shadows) {
        return;
    }
    uint64_t deadline_ns = shadow_pinner_deadline();
    pthread_mutex_lock(&srq->device->mutex);
    while (lend_all(srq) && shadow_pinner_wait(srq->device, deadline_ns)) {
    }
    pthread_mutex_unlock(&srq->device->mutex);
}

/* May the receive of a message that 's' did not get all of stay with its QP?
 * If that fails, too, it is flushed; else the message comes again, by another
 * path. */
static bool
keep_recv(struct shadow_qp *s, const struct hca_wc *from,
          const struct rwqe *wqe)
{
    struct qp *qp = s->qp;

    if (from->status != WC_WR_FLUSH_ERR || s->silent || qp->resp.has_rwqe) {
        return false;
    }
    srq_copy_recv(qp->srq_wqe, wqe);
    return qp->resp.has_rwqe = true;
}

/* The receive that '*from' names is done with, by 's', whose lane is held. */
void
shadow_srq_received(struct shadow_qp *s, const struct hca_wc *from,
                    struct cq_poller *poller)
{
    struct shadow_srq *ss = s->srq;
    uint32_t number = (uint32_t) from->wr_id;
    uint64_t wr_id = 0;
    struct hca_wc failed;
    bool kept = false;

    spin_lock(&ss->srq->consumer_lock);
    struct srq_loan *loan = number < ss->max ? ss->loans[number] : NULL;
    if (loan) {
        wr_id = loan->wqe.wr_id;
        from = shadow_sge_received(s, ss->srq->pd, &loan->wqe, from, &failed);
        kept = keep_recv(s, from, &loan->wqe);
        ss->loans[number] = NULL;
        ss->n_lent--;
        ss->srq->n_away--;
        ss->free_numbers[ss->max - ss->n_lent - 1] = number;
        list_remove(&loan->node);
        list_push_back(&ss->pool, &loan->node);
        atomic_fetch_sub(&ss->srq->rq.n_lent, 1);
        srq_check_limit(ss->srq);
    }
    spin_unlock(&ss->srq->consumer_lock);
    if (loan && !kept) {
        shadow_complete_recv(s, from, wr_id, poller);
    }
    if (loan) {
        int error = shadow_srq_lend(ss);
        if (error) {
            shadow_cannot_lend(s, error);
        }
    }
}
