/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_POLLER_PACE_H
#define FRONTEND_VM_POLLER_PACE_H 1

/* When the poller spins, how long it pauses, and when it sleeps.
 * ==============================================================
 *
 * The poller waits for two things: the guest's next send, and an answer for
 * the guest.  After each it spins only if that has paid (spin-account.h).  A
 * guest that sends at each answer thus finds it awake, even with a slow disk.
 * It spins after both where I/Os are so dense that a whole processor pays.
 * "doorbells=polled" is a wish for latency, and sets a higher worth.
 *
 * A thread that loses its processor to a spinning vCPU waits for a whole time
 * slice, whereas one that wakes from a pause preempts it.  So with polled
 * doorbells that time counts as spent.  A guest's kernel does not spin.
 *
 * A pause is a third of the median time between sends, so an I/O costs a few
 * pauses at any rate.  In a long silence it is an eighth of that, so a guest
 * waits for a small share of its own think time.
 *
 * A sleep costs as much as several pauses.  It begins at once where sends are
 * rare, and otherwise after a long silence.  A program that polls an empty CQ
 * writes its page all the time, and ends each sleep at once.  Each such sleep
 * doubles the silence before the next.
 *
 * Place: poller.c gives the times.  This module reads no clock. */

#include <stdint.h>

#include "base/clock.h"
#include "progress/spin-account.h"

#define PACE_MIN_PAUSE_NS (50 * CLOCK_NS_PER_US)
#define PACE_ANSWER_PAUSE_NS (450 * CLOCK_NS_PER_US)    /* At rare sends. */
#define PACE_STALL_NS (500 * CLOCK_NS_PER_US)   /* The least long loss. */
#define PACE_SLEEP_NS (500 * CLOCK_NS_PER_US)   /* Replaces such a pause. */

enum pace_event { PACE_SEND, PACE_ANSWER, PACE_N_EVENTS };

/* What the poller has found since its last look. */
struct pace_look {
    uint64_t now_ns;
    uint64_t lost_ns;           /* In which it spun without a processor. */
    uint32_t n_answers;
    bool has_sent;
    bool has_traffic;           /* It has taken messages from a lane. */
    bool is_woken;              /* By a command, or by a completion. */
};

struct pace {
    bool is_polled;             /* Immutable. */
    struct spin_terms terms;    /* Immutable. */
    struct spin_account after[PACE_N_EVENTS];
    struct spin_account throughout;     /* As if it spun all the time. */
    enum pace_event event;      /* The last one. */
    bool is_spinning;
    uint64_t spent_ns;          /* By that spin, without its work. */

    uint64_t look_ns;           /* The last look. */
    uint64_t heard_ns;          /* When the silence began. */
    uint64_t sent_ns;           /* The last send. */
    uint64_t gap_ns;            /* The median time between sends. */
    unsigned int n_vain_sleeps; /* In a row, without work between them. */
};

void pace_init(struct pace *, bool is_polled);
void pace_note_look(struct pace *, const struct pace_look *);
void pace_note_sleep(struct pace *, uint64_t start_ns, uint64_t now_ns);

/* These are for the time of the last look. */
uint64_t pace_pause(const struct pace *, uint64_t max_ns);
bool pace_should_sleep(const struct pace *, uint64_t max_ns);

/* Would the poller spin after 'event'? */
static inline bool
pace_spins_after(const struct pace *pace, enum pace_event event)
{
    return spin_account_pays(&pace->after[event])
           || spin_account_pays(&pace->throughout);
}

#endif /* lib/frontend/vm/poller/pace.h */
