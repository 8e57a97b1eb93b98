/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/control.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>

#include "base/clock.h"
#include "verbs/device-private.h"
#include "verbs/refusal.h"

/* How long an operation waits for the agent if its caller does not say. */
#define TIMEOUT_MS 10000

/* Numbers asked for around a wanted one: a power of two. */
#define WANTED_BLOCK 64
#define QPN_MIN 2               /* Those below are the IBTA's own. */

/* A caller that waits, see control_wait(). */
struct waiter {
    struct control_op op;
    bool done;                  /* Guarded by the device's mutex, as... */
    int error;                  /* ...its result. */
    void *object;
};

static void
wake_waiter(struct control_op *op, int error, void *object)
{
    struct waiter *w = LIST_ELEMENT(op, struct waiter, op);
    struct device *device = op->device;

    pthread_mutex_lock(&device->mutex);
    w->error = error;
    w->object = object;
    w->done = true;
    pthread_cond_broadcast(&device->cond);
    pthread_mutex_unlock(&device->mutex);
}

/* Does 'op' belong to a call that waits, in the thread that it would wait
 * for? */
static bool
is_deadlock(const struct device *device, const struct control_op *op)
{
    return op->done == wake_waiter && device->has_thread
           && pthread_equal(pthread_self(), device->thread);
}

/* Ends 'op', which took what it needs, or with 'error' did not.  Without the
 * mutex. */
static void
end(struct control_op *op, int error)
{
    if (!error) {
        error = op->finish(op);
        if (error) {
            pthread_mutex_lock(&op->device->mutex);
            session_put_back(op->device, op);
            pthread_mutex_unlock(&op->device->mutex);
        }
    }
    void *object = op->object;
    if (error) {
        op->abandon(op);
        object = NULL;
    }
    op->done(op, error, object);
}

/* Asks the agent for what 'op' needs, if that was not done already. */
static void
ask(struct device *device, struct control_op *op)
{
    uint32_t first = op->id, count = 0;

    if (op->kind != PORT_LEASE_QP || !op->id) {
        session_ask(device, op->kind);
        return;
    } else if (op->asked & 1 || device->attach.state != ATTACH_UP) {
        return;
    }
    if (op->asked == CONTROL_ASK_BLOCK) {
        first = op->id / WANTED_BLOCK * WANTED_BLOCK;
        count = WANTED_BLOCK;
        if (!first) {
            first = QPN_MIN;
            count -= QPN_MIN;
        }
    } else {
        count = op->n_ids ? op->n_ids : 1;
    }
    op->asked++;
    attach_lease(&device->attach, PORT_LEASE_QP, first, count,
                 SESSION_COOKIE_WANTED | op->id);
    session_sent(device);
}

/* Lets 'op' wait.  The mutex is held. */
static void
enqueue(struct device *device, struct control_op *op)
{
    uint64_t ms = op->timeout_ms ? op->timeout_ms : TIMEOUT_MS;

    op->deadline_ns = clock_now_ns() + ms * CLOCK_NS_PER_MS;
    list_push_back(&device->waiting, &op->node);
    device_kick(device);        /* To mind the deadline. */
}

/* Begins 'op', whose members the caller has filled: takes what it needs and
 * ends it, or lets it wait.  'op' may be gone when this returns. */
void
control_submit(struct device *device, struct control_op *op)
{
    int error;

    list_init(&op->node);
    op->device = device;
    op->error = 0;
    op->poll = NULL;
    op->asked = op->kind == PORT_LEASE_QP && op->n_ids ? CONTROL_ASK_ONE
                                                       : CONTROL_ASK_BLOCK;
    if (!device_usable(device)) {
        op->abandon(op);
        op->done(op, EIO, NULL);
        return;
    }
    pthread_mutex_lock(&device->mutex);
    error = session_take(device, op);
    if (error == EAGAIN && is_deadlock(device, op)) {
        error = EDEADLK;
    } else if (error == EAGAIN && device->attach.has_left) {
        error = ENODEV;
    }
    if (error == EAGAIN) {
        enqueue(device, op);
        ask(device, op);
    }
    pthread_mutex_unlock(&device->mutex);
    if (error != EAGAIN) {
        end(op, error);
    }
}

/* Lets 'op', which needs no lease and whose 'finish' cannot fail, wait until
 * 'poll' has a result.  It succeeds when its time is over, and at once if the
 * caller could not wait.  'op' may be gone when this returns. */
void
control_submit_poll(struct device *device, struct control_op *op,
                    int (*poll)(struct control_op *))
{
    list_init(&op->node);
    op->device = device;
    op->kind = N_LEASE_KINDS;
    op->poll = poll;

    pthread_mutex_lock(&device->mutex);
    int error = poll(op);
    bool waits = error == EAGAIN && !is_deadlock(device, op);
    if (waits) {
        enqueue(device, op);
    }
    pthread_mutex_unlock(&device->mutex);
    if (!waits) {
        end(op, error == EAGAIN ? 0 : error);
    }
}

/* Waits for the end of the operation that 'start' begins, with what it was
 * given and 'aux'.  Returns its error; and the object in '*objectp'.  Who is
 * cancelled meanwhile goes when it is over. */
int
control_wait(struct device *device,
             void (*start)(struct control_op *, const void *aux),
             const void *aux, void **objectp)
{
    struct waiter w = { .op = { .done = wake_waiter, .device = device } };

    *objectp = NULL;
    if (!device_usable(device)) {
        return EIO;             /* In a forked child the mutex may be held. */
    }
    int old;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &old);
    start(&w.op, aux);
    pthread_mutex_lock(&device->mutex);
    while (!w.done) {
        pthread_cond_wait(&device->cond, &device->mutex);
    }
    pthread_mutex_unlock(&device->mutex);
    pthread_setcancelstate(old, NULL);
    *objectp = w.object;
    return w.error;
}

/* Cancels 'op' of 'device', if it still waits: its done() has been called
 * with ECANCELED when this returns true.  False: it was called, or is about
 * to be. */
bool
control_cancel(struct device *device, struct control_op *op)
{
    bool found = false;

    pthread_mutex_lock(&device->mutex);
    for (struct list *node = device->waiting.next;
         node != &device->waiting && !found; node = node->next) {
        found = node == &op->node;
    }
    if (found) {
        list_remove(&op->node);
    }
    pthread_mutex_unlock(&device->mutex);
    if (found) {
        end(op, ECANCELED);
    }
    return found;
}

/* Moves the operations that need not wait any more to '*ready', for
 * control_end(), and asks the agent for what the others need.  The mutex is
 * held. */
void
control_collect(struct device *device, struct list *ready)
{
    uint64_t now = list_is_empty(&device->waiting) ? 0 : clock_now_ns();

    for (struct list *node = device->waiting.next, *next;
         node != &device->waiting; node = next) {
        struct control_op *op = LIST_ELEMENT(node, struct control_op, node);
        int error = op->poll ? op->poll(op) : session_take(device, op);

        next = node->next;
        if (op->poll) {
            if (error != EAGAIN || now >= op->deadline_ns) {
                op->error = error == EAGAIN ? 0 : error;
                list_remove(&op->node);
                list_push_back(ready, &op->node);
            }
            continue;
        }
        if (error == EAGAIN && !op->error && now < op->deadline_ns) {
            ask(device, op);
            continue;
        }
        if (error == EAGAIN && op->error) {
            error = op->error;
        }
        if (error == EAGAIN || error == ENOMEM) {
            refusal_report_lease(device, op->kind, error);
        }
        op->error = error;
        list_remove(&op->node);
        list_push_back(ready, &op->node);
    }
}

/* Ends what control_collect() gathered, without the mutex. */
void
control_end(struct list *ready)
{
    LIST_FOR_EACH_POP (struct control_op, op, node, ready) {
        end(op, op->error);
    }
}

/* Cancels every operation of 'device' that waits. */
void
control_cancel_all(struct device *device)
{
    struct list cancelled;

    list_init(&cancelled);
    pthread_mutex_lock(&device->mutex);
    while (!list_is_empty(&device->waiting)) {
        struct control_op *op = LIST_ELEMENT(device->waiting.next,
                                             struct control_op, node);
        op->error = ECANCELED;
        list_remove(&op->node);
        list_push_back(&cancelled, &op->node);
    }
    pthread_mutex_unlock(&device->mutex);
    control_end(&cancelled);
}

/* Returns in how many milliseconds the time of the first operation is over,
 * INT_MAX if none waits.  The mutex is held. */
int
control_timeout_ms(const struct device *device, uint64_t now_ns)
{
    uint64_t ms = INT_MAX;

    for (struct list *node = device->waiting.next; node != &device->waiting;
         node = node->next) {
        uint64_t at = LIST_ELEMENT(node, struct control_op,
                                   node)->deadline_ns;
        uint64_t left = at > now_ns ? (at - now_ns) / CLOCK_NS_PER_MS + 1 : 0;
        ms = left < ms ? left : ms;
    }
    return ms;
}

/* The agent refused, with 'error', what operations of 'kind' and, for a
 * wanted QP number, 'id' asked for; ECONNRESET: it went away before it
 * answered.  The mutex is held. */
void
control_refused(struct device *device, uint32_t kind, uint32_t id, int error)
{
    LIST_FOR_EACH (struct control_op, op, node, &device->waiting) {
        if (op->kind != kind || op->id != id) {
            continue;
        }
        if (error == ECONNRESET) {
            op->asked &= ~1u;   /* Again. */
        } else if (!id || op->asked == CONTROL_ASKED_ONE) {
            op->error = error == EADDRINUSE ? EEXIST : error;
        } else if (op->asked == CONTROL_ASKED_BLOCK) {
            op->asked = CONTROL_ASK_ONE;
        }
    }
}
