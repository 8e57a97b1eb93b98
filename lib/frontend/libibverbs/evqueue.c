/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "evqueue.h"

#include <errno.h>
#include <stdint.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "base/wake.h"

static bool
has_raisers(const struct evqueue *q)
{
    return atomic_load(&q->n_raising) && getpid() == q->pid;
}

/* Waits for those that are raising 'q', which must not be locked.
 * Sleeps meanwhile: a thread that has precedence may be on their processor.
 * In a child of fork() they are not there. */
static void
await_raisers(const struct evqueue *q)
{
    while (has_raisers(q)) {
        syscall(SYS_nanosleep, &(struct timespec) { .tv_nsec = 20000 }, NULL);
    }
}

/* Makes 'q''s descriptor unreadable, without waiting even if the program left
 * it blocking and another thread took the count before us.  Returns true if
 * it was readable. */
static bool
clear_fd(struct evqueue *q)
{
    uint64_t count;
    struct iovec iov = { &count, sizeof count };
    /* Not the C library's, in which a thread can be cancelled. */
    return syscall(SYS_preadv2, q->fd, &iov, 1, -1L, 0L, RWF_NOWAIT) > 0;
}

/* Returns 0 or errno. */
int
evqueue_init(struct evqueue *q)
{
    int fd = eventfd(0, EFD_CLOEXEC);

    if (fd < 0) {
        return errno;
    }
    evqueue_init_fd(q, fd);
    return 0;
}

/* The same with 'fd', an eventfd whose count is 0, which 'q' then owns. */
void
evqueue_init_fd(struct evqueue *q, int fd)
{
    q->fd = fd;
    pthread_mutex_init(&q->lock, NULL);
    list_init(&q->ready);
    q->n_attending = 0;
    q->raise = false;
    q->pid = getpid();
    atomic_init(&q->n_raising, 0);
}

void
evqueue_uninit(struct evqueue *q)
{
    await_raisers(q);
    close(q->fd);
    pthread_mutex_destroy(&q->lock);
}

void
evqueue_lock(struct evqueue *q)
{
    pthread_mutex_lock(&q->lock);
}

/* Who is woken takes the lock next: so it is woken after that is free. */
void
evqueue_unlock(struct evqueue *q)
{
    bool raise = q->raise;

    if (raise) {
        q->raise = false;
        atomic_fetch_add(&q->n_raising, 1);
    }
    pthread_mutex_unlock(&q->lock);
    if (raise) {
        wake_eventfd((struct wake) { q->fd, &q->n_raising });
    }
}

/* Makes 'q', which is locked and has got a node, known to who waits. */
static void
tell(struct evqueue *q)
{
    q->raise = q->raise || !q->n_attending;
}

/* Puts 'node' at the end of 'q', if it is not in it.  'q' is locked. */
void
evqueue_add(struct evqueue *q, struct list *node)
{
    if (list_is_empty(node)) {
        if (list_is_empty(&q->ready)) {
            tell(q);
        }
        list_push_back(&q->ready, node);
    }
}

/* Waits, if the program's descriptor is blocking, until 'q' has a node.
 * Returns 0 with the first one in '*nodep' and 'q' locked, for
 * evqueue_release(); or the errno of read(). */
int
evqueue_wait(struct evqueue *q, struct list **nodep)
{
    for (;;) {
        uint64_t count;

        if (read(q->fd, &count, sizeof count) < 0) {
            return errno;
        }
        evqueue_lock(q);
        if (!list_is_empty(&q->ready)) {
            *nodep = q->ready.next;
            return 0;
        }
        evqueue_unlock(q);
    }
}

/* As evqueue_wait(), but returns false instead of waiting for a new node. */
bool
evqueue_try(struct evqueue *q, struct list **nodep)
{
    evqueue_lock(q);
    while (!list_is_empty(&q->ready)) {
        bool is_due = atomic_load(&q->n_raising);

        if (clear_fd(q)) {
            *nodep = q->ready.next;
            return true;
        }
        if (!is_due) {
            break;              /* Another thread is about to take it. */
        }
        evqueue_unlock(q);
        await_raisers(q);
        evqueue_lock(q);
    }
    evqueue_unlock(q);
    return false;
}

/* The caller will look for what is added to 'q' from now on: evqueue_look().
 * Nothing may end the thread before.  Returns false, and nothing is begun, if
 * 'q' has a node already, of which the descriptor tells. */
bool
evqueue_attend(struct evqueue *q)
{
    evqueue_lock(q);
    bool empty = list_is_empty(&q->ready);
    q->n_attending += empty;
    evqueue_unlock(q);
    return empty;
}

/* Ends what evqueue_attend() began.  Returns true as evqueue_wait() returns 0,
 * or false if 'q' has no node. */
bool
evqueue_look(struct evqueue *q, struct list **nodep)
{
    evqueue_lock(q);
    q->n_attending--;
    if (!list_is_empty(&q->ready)) {
        *nodep = q->ready.next;
        return true;
    }
    evqueue_unlock(q);
    return false;
}

/* After a successful evqueue_look(): the caller will look once more. */
void
evqueue_keep_attending(struct evqueue *q)
{
    q->n_attending++;
}

/* Ends what a successful evqueue_wait() or evqueue_look() began: 'node' goes
 * to the end of 'q' if it has 'more' events, else out of it.  Unlocks 'q'. */
void
evqueue_release(struct evqueue *q, struct list *node, bool more)
{
    list_remove(node);
    if (more) {
        list_push_back(&q->ready, node);
    }
    if (!list_is_empty(&q->ready)) {
        tell(q);
    }
    evqueue_unlock(q);
}

/* Takes 'node' out of 'q', if it is in it.  'q' is locked, but may be
 * unlocked meanwhile. */
void
evqueue_forget(struct evqueue *q, struct list *node)
{
    if (!list_is_empty(node)) {
        list_remove(node);
        while (list_is_empty(&q->ready) && has_raisers(q)) {
            evqueue_unlock(q);
            await_raisers(q);
            evqueue_lock(q);
        }
        if (list_is_empty(&q->ready)) {
            q->raise = false;
            clear_fd(q);
        }
    }
}
