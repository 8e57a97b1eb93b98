/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_VOLLEY_H
#define VERBS_VOLLEY_H 1

/* WRITEs that two programs send each other in turn.
 * =================================================
 *
 * Who waits for a WRITE looks at his memory.  He polls for the completion of
 * his own last request, and then no more: what the peer writes lies there
 * until the background thread comes, a tick later or more.  So
 *
 * - the acknowledgement of a large WRITE rides on the one that answers it, so
 *   that the poller is still there when that comes (volley_may_wait());
 * - who has his last completion first takes what is coming just now
 *   (volley_leave());
 * - if nothing is, he leaves a stream to the background thread.
 *
 * See "Waiting for an RDMA WRITE" in Documentation/topics/progress.rst.
 *
 * Place: responder and requester note what comes and goes; pollers and the
 * background thread go by it.
 *
 * Thread-safety: the lane is held, but for volley_leave(). */

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Requests that go out at most before the other end's turn, if who sends them
 * waits for WRITEs: data and a flag, for instance. */
#define VOLLEY_MAX 4

/* A lane's. */
struct lane_volley {
    _Atomic bool on;            /* Both ends write in turn. */
    bool is_answer;             /* The last WRITE was begun when the peer had
                                 * executed all that we had sent. */
    bool writing;               /* It is under way. */
    bool answered;              /* The acknowledgement of a large one is not to
                                 * wait for a request of ours. */
    uint32_t n_sent;            /* Requests that went out since a WRITE
                                 * came... */
    uint32_t n_came;            /* ...or WRITEs that came since one did... */
    uint32_t n_expected;        /* ...and as many as came the last time. */
    uint64_t due_ns;            /* When the background thread sends that
                                 * acknowledgement; 0: it was not there. */
    uint64_t stay_ns;           /* Nobody stays for a WRITE until then, as
                                 * somebody did in vain. */
};

/* Makes '*v' one of a lane on which nothing came. */
static inline void
volley_reset(struct lane_volley *v)
{
    atomic_store_explicit(&v->on, false, memory_order_relaxed);
    v->is_answer = v->writing = false;
    v->answered = true;
    v->n_sent = VOLLEY_MAX + 1;
    v->n_came = v->n_expected = 0;
    v->due_ns = v->stay_ns = 0;
}

/* Notes that the last segment of a request of ours went out. */
static inline void
volley_sent(struct lane_volley *v)
{
    if (v->n_sent > VOLLEY_MAX) {
        return;
    } else if (!v->n_sent++) {
        v->n_expected = v->n_came;
    }
    v->answered = true;
    if (v->n_sent > VOLLEY_MAX) {
        atomic_store_explicit(&v->on, false, memory_order_relaxed);
    }
}

/* Notes that a WRITE begins to come, which says that the peer has executed all
 * of ours, or not. */
static inline void
volley_begins(struct lane_volley *v, bool is_answer)
{
    v->is_answer = is_answer;
    if (!is_answer) {
        atomic_store_explicit(&v->on, false, memory_order_relaxed);
    }
}

/* Notes that a segment of a WRITE of which its target hears nothing came; with
 * 'last', its last one.  Returns whether our program, which was waiting for
 * it, is about to answer. */
static inline bool
volley_came(struct lane_volley *v, bool last)
{
    v->writing = !last;
    if (!last) {
        return false;
    }
    bool on = v->is_answer;
    if (v->n_sent) {            /* It is the peer's turn now. */
        on = on && v->n_sent <= VOLLEY_MAX;
        v->n_sent = v->n_came = 0;
        v->answered = true;
        v->due_ns = 0;
    } else {
        on = on && atomic_load_explicit(&v->on, memory_order_relaxed)
             && v->n_came < VOLLEY_MAX;
    }
    v->n_came++;
    v->answered = v->answered || !on;
    atomic_store_explicit(&v->on, on, memory_order_relaxed);
    return on;
}

/* Has all come that the peer is likely to write before it is our turn? */
static inline bool
volley_is_ours(const struct lane_volley *v)
{
    return !v->n_sent && v->n_came >= v->n_expected;
}

#endif /* lib/verbs/volley.h */
