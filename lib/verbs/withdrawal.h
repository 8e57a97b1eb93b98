/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_WITHDRAWAL_H
#define VERBS_WITHDRAWAL_H 1

/* Withdrawal of a stopped QP's messages from a stream.
 * ====================================================
 *
 * An application that has stopped a QP repeats its open writes elsewhere, and
 * then writes newer data.  A socket, a relay or an adapter may still hold the
 * old ones, and a stream cannot leave single messages out.  So the stop
 * completes only when one of these is true:
 *
 *   - The transport holds nothing any more.
 *   - The peer has echoed a probe that followed the messages.
 *   - The stream is cut, and the host has dropped its packets.  The lane's
 *     other QPs repeat their requests on the next stream.
 *
 *     closed --begin--> open --silent, over or overdue--> cut
 *        ^               |                                 |
 *        +-- empty, echo +---- empty, or another stream ---+
 *
 * Withdrawals that overlap share one probe, one cut and one wait.
 *
 * Place: each lane has one.  stop.c supplies the facts and acts.
 *
 * Thread-safety: the caller holds the lane.  No I/O and no clock. */

#include <stdint.h>

/* How long a stream may take to deliver the messages before it is cut. */
#define WITHDRAWAL_PATIENCE_MS 1000

/* All zeros is a lane that has had none. */
struct withdrawal {
    uint32_t n_begun;           /* Free-running, as are the next two. */
    uint32_t n_probed;          /* Those that the last probe follows. */
    uint32_t n_done;            /* Those that are complete. */
    uint8_t probe;              /* The last probe's number, from 1. */
    bool awaits_echo;           /* That probe is under way. */
    bool is_cut;                /* The present stream is. */
    bool follows_cut;           /* The stream before it was. */
    uint64_t since_ns;          /* When the wait began, or the cut was made. */
};

struct withdrawal_facts {
    bool holds;                 /* As the transport's holds(). */
    bool is_stuck;              /* The stream is over, or silent. */
    bool has_heard;             /* Something has come by the present stream. */
};

enum withdrawal_action {
    WITHDRAWAL_WAIT,            /* Also if none is open. */
    WITHDRAWAL_PROBE,           /* Send one, and call withdrawal_probed(). */
    WITHDRAWAL_CUT,
    WITHDRAWAL_GAVE_UP,         /* The host has not confirmed the cut. */
};

uint32_t withdrawal_begin(struct withdrawal *, uint64_t now_ns);
enum withdrawal_action withdrawal_step(struct withdrawal *,
                                       struct withdrawal_facts,
                                       uint64_t now_ns);
uint8_t withdrawal_next_probe(const struct withdrawal *);
void withdrawal_probed(struct withdrawal *);
void withdrawal_echoed(struct withdrawal *, unsigned int peer_probe,
                       uint64_t now_ns);
void withdrawal_end_stream(struct withdrawal *);

static inline bool
withdrawal_is_open(const struct withdrawal *w)
{
    return w->n_done != w->n_begun;
}

/* 'ticket' is from withdrawal_begin(). */
static inline bool
withdrawal_is_done(const struct withdrawal *w, uint32_t ticket)
{
    return (int32_t) (w->n_done - ticket) >= 0;
}

#endif /* lib/verbs/withdrawal.h */
