/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Waiting for a completion event, with the semantics of read() on the
 * channel's descriptor.
 *
 * A wait has two phases.  For DEFERRAL_SERVE_NS the thread takes the messages
 * of its CQs' lanes itself (progress/await.h), which saves a thread switch: it
 * spins briefly, and then sleeps in ppoll().  After that it calls read().
 *
 * read() restarts after a handler that has SA_RESTART.  ppoll() fails after
 * any handler and does not report the signal.  So signals stay blocked in the
 * first phase, and those that are pending at its end decide the result. */

#include "frontend.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>

#include "base/absence.h"
#include "fe-signals.h"
#include "loop.h"
#include "progress/await.h"
#include "progress/waiter.h"

/* CQs of a channel that are looked at, for each wait: completions wait
 * meanwhile. */
#define MAX_CQS 64

static bool
fd_blocks(int fd)
{
    int flags = fcntl(fd, F_GETFL);

    return flags >= 0 && !(flags & O_NONBLOCK);
}

/* Can the caller, who is about to wait for an event of 'channel', see to it
 * himself?  Fills '*await' if so.  'is_new' is false within a wait. */
static bool
may_await(struct fe_channel *channel, bool is_new, struct await *await)
{
    uint64_t event_ns = atomic_load_explicit(&channel->event_ns,
                                             memory_order_relaxed);

    evqueue_lock(&channel->queue);
    bool can = list_is_empty(&channel->queue.ready);
    unsigned int n = 0;

    if (can && is_new) {
        await_init(await, event_ns ? absence_end(event_ns) : 1, 1);
    } else {
        await_init(await, 0, 0);
    }
    for (struct list *node = channel->cqs.next;
         can && node != &channel->cqs; node = node->next) {
        struct cq *core = LIST_ELEMENT(node, struct fe_cq, channel_node)->core;
        can = n++ < MAX_CQS && (!cq_is_armed(core) || await_add(await, core));
    }
    evqueue_unlock(&channel->queue);
    return can && await->n;
}

/* Returns true if delivering signal 'number' now would make read() fail. */
static bool
interrupts_read(int number)
{
    struct sigaction action;

    return (!sigaction(number, NULL, &action)
            && action.sa_handler != SIG_DFL && action.sa_handler != SIG_IGN
            && !(action.sa_flags & SA_RESTART));
}

/* Unblocks signals, which delivers those that are pending.  Returns true if a
 * handler without SA_RESTART ran in this thread. */
static bool
deliver_signals(struct fe_signals *signals)
{
    const struct timespec no_time = { 0 };
    bool interrupted = false;
    sigset_t pending;

    if (!sigpending(&pending)) {
        for (int i = 1; i < NSIG && !interrupted; i++) {
            /* ppoll() returns 0 if another thread has taken the signal. */
            interrupted = (sigismember(&pending, i) == 1
                           && !sigismember(&signals->before, i)
                           && interrupts_read(i)
                           && ppoll(NULL, 0, &no_time, &signals->before) < 0);
        }
    }
    fe_signals_unblock(signals);
    return interrupted;
}

/* Takes what has come for 'await', in a thread that may be cancelled, but not
 * here.  Returns true if an event came of it, as evqueue_look(). */
static bool
serve(struct evqueue *queue, struct await *await, struct list **nodep)
{
    bool found = false;
    int old;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &old);
    if (evqueue_attend(queue)) {
        await_serve(await);
        found = evqueue_look(queue, nodep);
        if (found) {
            await_end(await);
        }
    }
    pthread_setcancelstate(old, NULL);
    return found;
}

/* Spins as long as the thread's waiter allows.  Returns true if an event has
 * come, as evqueue_look(). */
static bool
spin(struct evqueue *queue, struct await *await, struct list **nodep)
{
    static __thread struct waiter waiter;
    bool found = false, may_spin = true;
    int old = 0;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &old);
    while (!found && may_spin && waiter_spin(&waiter)) {
        if (!evqueue_attend(queue)) {
            found = evqueue_try(queue, nodep);
            break;
        }
        may_spin = await_look(await);
        found = evqueue_look(queue, nodep);
    }
    pthread_setcancelstate(old, NULL);
    if (found) {
        waiter_note_work(&waiter);
    } else {
        waiter_stop(&waiter);
    }
    return found;
}

/* As evqueue_wait(), but takes what leads to an event off the wire itself
 * where that is possible.  The caller calls fe_signals_unblock() when he has
 * released the channel's queue. */
int
fe_wait(struct fe_channel *channel, struct list **nodep,
        struct fe_signals *signals)
{
    struct evqueue *queue = &channel->queue;
    struct await await;

    pthread_testcancel();
    if (channel->served.call || !may_await(channel, true, &await)
        || !fd_blocks(queue->fd)) {
        return evqueue_wait(queue, nodep);
    }

    uint64_t end_ns = clock_now_ns() + DEFERRAL_SERVE_NS;
    loop_forget();
    fe_signals_block(signals);
    if (spin(queue, &await, nodep)) {
        return 0;
    }
    while (await.kept) {
        if (serve(queue, &await, nodep)) {
            return 0;
        }
        uint64_t now_ns = clock_now_ns();
        if (now_ns >= end_ns) {
            await_leave(&await);
            break;
        }
        if (!await_sleep(&await, queue->fd, end_ns - now_ns)
            || !may_await(channel, false, &await)) {
            break;
        }
    }
    absence_note_sleep();
    return deliver_signals(signals) ? EINTR : evqueue_wait(queue, nodep);
}
