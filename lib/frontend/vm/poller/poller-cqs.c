/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* When a watched CQ is notified.
 *
 * Arming and polling write the same word of a page, so most arms are lost.
 * The device therefore takes every CQ for armed, and moderates the
 * notifications by what the guest does with its ring.  It notifies
 *
 *   - a program at once if it has seen the arm, and otherwise when the program
 *     has left its completions untouched for a tick.  One that spins thus
 *     causes no interrupt;
 *   - the kernel when a batch of receives is full (batch.h), at once of rarer
 *     completions, and otherwise when the next is overdue.  None of this
 *     applies while the kernel has yet to take what it was notified of, which
 *     it does until the ring is empty.  No batch waits while the poller
 *     rests;
 *   - of all that is left, when no completion has come for QUIET_NS.  Only a
 *     program is then notified of completions that it has taken.
 *
 * A CQ is "busy" from a completion until that last rule has been applied.  The
 * poller looks at no others.  Before a sleep it is enough that the kernel has
 * taken all, or with a signal that it has been notified of all. */

#include "base/clock.h"
#include "frontend/vm/vm-private.h"
#include "progress/cq-poll.h"
#include "verbs/cq.h"

#define QUIET_NS (1 * CLOCK_NS_PER_MS)

/* The progress thread's round, if the poller sleeps until a signal.  A SEND's
 * completion alone needs the poller's tick, but mostly the receive follows in
 * the same round, and both are notified at once. */
static thread_local struct {
    bool is_open;
    const struct vm_cq *unnotified;     /* It may be gone by now. */
    bool has_others;                    /* Further CQs were so. */
} pushes;

/* Has the guest of 'cq' taken all that it was notified of?  'n_left' is the
 * number of entries in the ring. */
static bool
has_caught_up(const struct poller_cq *watch, uint32_t n_left)
{
    return n_left <= watch->n_pushed - watch->n_notified;
}

static void
mark_notified(struct poller_cq *watch, bool timed_out)
{
    batch_end(&watch->batch, timed_out);
    watch->n_notified = watch->n_pushed;
    watch->armed = false;
}

static void
mark_busy(struct vm_cq *cq)
{
    struct vm_poller *poller = &cq->up.dev->poller;
    uint32_t handle = cq->up.handle;

    cq->watch.busy = true;
    cq->watch.is_attended = !poller->is_signalled;
    atomic_fetch_or(&poller->new_cqs[handle / 64], UINT64_C(1) << handle % 64);

    /* Store, then load: pairs with the reverse order in the poller. */
    atomic_store(&poller->any_new_cqs, true);
}

/* Sees to it that the poller takes the CQs that have become busy. */
static void
wake_for_new_cqs(struct vm_poller *poller)
{
    if (atomic_load(&poller->any_new_cqs)
        && !atomic_load(&poller->is_back_soon)) {
        poller_wake(poller);
    }
}

bool
poller_begin_pushes(struct device_handler *handler)
{
    pushes = (typeof(pushes)) { .is_open = true };
    interrupt_gather();
    return true;
}

void
poller_end_pushes(struct device_handler *handler)
{
    pushes.is_open = false;
    interrupt_flush();
    if (pushes.unnotified || pushes.has_others) {
        wake_for_new_cqs(LIST_ELEMENT(handler, struct vm_poller, handler));
    }
}

static void
note_push_in_round(const struct vm_cq *cq)
{
    if (cq->watch.n_pushed != cq->watch.n_notified) {
        pushes.has_others |= pushes.unnotified && pushes.unnotified != cq;
        pushes.unnotified = cq;
    } else if (pushes.unnotified == cq) {
        pushes.unnotified = NULL;
    }
}

static bool
is_due_to_kernel(struct vm_cq *cq, const struct wc *wc)
{
    struct poller_cq *watch = &cq->watch;
    bool is_usual = !wc->status
                    && (wc->opcode == WC_SEND || wc->opcode == WC_RECV);
    bool is_receive = wc->opcode == WC_RECV;

    return (!is_usual || batch_add(&watch->batch, is_receive)
            || (is_receive && atomic_load(&cq->up.dev->poller.is_resting))
            || watch->n_pushed - watch->n_notified > 2 * BATCH_MAX)
           && has_caught_up(watch, vm_ring_count(&cq->ring, false));
}

/* The core has put 'wc' into the ring of 'cq', and holds its lock. */
void
poller_note_push(struct vm_cq *cq, const struct wc *wc)
{
    struct vm_poller *poller = &cq->up.dev->poller;
    struct poller_cq *watch = &cq->watch;

    if (cq->up.context || wc->opcode != WC_SEND) {
        count_loosely(&poller->n_answers);
        if (PV_UNLIKELY(atomic_load(&poller->wants_answer))) {
            poller_wake(poller);
        }
    }
    watch->n_pushed++;
    if (cq->up.context ? watch->armed : is_due_to_kernel(cq, wc)) {
        mark_notified(watch, false);
        cq_arm_for_push(cq->core);
    }
    if (PV_UNLIKELY(!watch->is_attended)) {
        if (!watch->busy) {
            mark_busy(cq);
        }
        if (pushes.is_open) {
            note_push_in_round(cq);
        } else {
            wake_for_new_cqs(poller);
        }
    }
}

/* The guest has armed 'cq'. */
void
poller_note_arm(struct vm_cq *cq)
{
    struct poller_cq *watch = &cq->watch;

    if (!cq->up.context) {
        return;
    }
    spin_lock(&cq->core->lock);
    bool due = watch->n_pushed != watch->n_notified
               && vm_ring_count(&cq->ring, false);
    watch->armed = true;
    if (due) {
        mark_notified(watch, false);
    }
    spin_unlock(&cq->core->lock);
    if (due) {
        interrupt_notify_cq(cq->up.dev, cq->up.handle);
    }
}

/* Moves the CQs of 'new_cqs' to 'busy_cqs'.  That has room for each handle,
 * but may list those of destroyed CQs until the next tick. */
void
poller_take_new_cqs(struct vm_poller *poller)
{
    atomic_store(&poller->any_new_cqs, false);
    for (uint32_t i = 0; i < VM_MAX_QUEUES / 64; i++) {
        uint64_t bits = atomic_load(&poller->new_cqs[i]);

        for (; bits; bits &= bits - 1) {
            if (poller->n_busy_cqs == VM_MAX_QUEUES) {
                atomic_store(&poller->any_new_cqs, true);
                return;
            }
            atomic_fetch_and(&poller->new_cqs[i], ~(bits & -bits));
            poller->busy_cqs[poller->n_busy_cqs++]
                = i * 64 + __builtin_ctzll(bits);
        }
    }
}

static struct vm_cq *
busy_cq(const struct vm_poller *poller, uint32_t i)
{
    return poller_find(poller, POLLER_CQ + poller->busy_cqs[i]);
}

/* Serves each lane of the busy CQs once, as a polling process does.  The round
 * has had 'work' so far, or not. */
void
poller_serve_cqs(struct vm_poller *poller, bool work)
{
    struct cq_pass pass;

    pass.visited.n = 0;
    pass.busy = work;
    pass.has_asked = false;
    for (uint32_t i = 0; i < poller->n_busy_cqs; i++) {
        const struct vm_cq *cq = busy_cq(poller, i);

        if (cq) {
            cq_serve(cq->core, &pass);
        }
    }
    poller->has_traffic |= pass.busy;
}

/* Ends interrupt_gather().  If an interrupt is due, the kernel's other CQs
 * share it.  Their batches have not filled, and so count as timed out.  So
 * do those of a poller that rests. */
void
poller_interrupt(struct vm_poller *poller)
{
    bool is_due = interrupt_is_owed() || atomic_load(&poller->is_resting);

    for (uint32_t i = 0; is_due && i < poller->n_busy_cqs; i++) {
        struct vm_cq *cq = busy_cq(poller, i);

        if (cq && !cq->up.context) {
            spin_lock(&cq->core->lock);
            bool waits = cq->watch.batch.n_held
                         && vm_ring_count(&cq->ring, false);
            if (waits) {
                mark_notified(&cq->watch, true);
            }
            spin_unlock(&cq->core->lock);
            if (waits) {
                interrupt_notify_cq(cq->up.dev, cq->up.handle);
            }
        }
    }
    interrupt_flush();
}

/* Gives the busy CQs' lanes back to the progress thread, which would otherwise
 * take a millisecond or two to miss their poller. */
void
poller_leave_cqs(struct vm_poller *poller)
{
    for (uint32_t i = 0; i < poller->n_busy_cqs; i++) {
        const struct vm_cq *cq = busy_cq(poller, i);

        if (cq) {
            cq_hand_over(cq->core);
        }
    }
}

/* Applies the rules that take time to 'cq'.  Returns true if it stays busy.
 */
static bool
tick_cq(struct vm_cq *cq, uint64_t now_ns, bool would_sleep)
{
    struct poller_cq *watch = &cq->watch;
    bool program = cq->up.context;

    spin_lock(&cq->core->lock);
    if (watch->n_pushed != watch->seen_pushed) {
        uint64_t gap_ns = now_ns - watch->pushed_ns;

        watch->gap_ns = (7 * watch->gap_ns
                         + (gap_ns < QUIET_NS ? gap_ns : QUIET_NS)) / 8;
        watch->pushed_ns = now_ns;
    }
    uint32_t n_left = vm_ring_count(&cq->ring, false);
    uint32_t n_taken = watch->n_pushed - n_left;
    bool untouched = n_taken == watch->seen_taken
                     && n_taken != watch->seen_pushed;
    bool is_told = cq->up.dev->poller.is_signalled
                   && watch->n_pushed == watch->n_notified;
    bool quiet = now_ns - watch->pushed_ns >= QUIET_NS
                 || (would_sleep && !program && (!n_left || is_told));
    bool overdue = watch->batch.n_held > watch->batch.n_extra
                   || !watch->batch.n_extra
                   || now_ns - watch->pushed_ns >= 2 * watch->gap_ns;
    bool due = watch->n_pushed != watch->n_notified
               && (quiet ? program || n_left
                   : program ? untouched
                   : untouched && overdue && has_caught_up(watch, n_left));

    if (due) {
        mark_notified(watch, true);
    }
    watch->seen_pushed = watch->n_pushed;
    watch->seen_taken = n_taken;
    watch->busy = !quiet;
    watch->is_attended &= !quiet;
    spin_unlock(&cq->core->lock);
    if (due) {
        interrupt_notify_cq(cq->up.dev, cq->up.handle);
    }
    return !quiet;
}

void
poller_tick_cqs(struct vm_poller *poller, uint64_t now_ns, bool would_sleep)
{
    interrupt_gather();
    for (uint32_t i = poller->n_busy_cqs; i-- > 0; ) {
        struct vm_cq *cq = busy_cq(poller, i);

        if (!cq || !tick_cq(cq, now_ns, would_sleep)) {
            poller->busy_cqs[i] = poller->busy_cqs[--poller->n_busy_cqs];
        }
    }
    poller_interrupt(poller);
}
