/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RC_REMINDER_H
#define RC_REMINDER_H 1

/* Sequence NAKs for a peer that has fallen silent after a loss.
 * =============================================================
 *
 * No packet reveals the loss of a burst's tail, and a gap draws only one NAK.
 * The peer would wait for its ACK time-out, so the responder sends a further
 * NAK, a reminder.  Each may spend one of the peer's retries, and so needs
 * evidence of a loss.  Documentation/topics/roce.rst has the rules.
 *
 * Place: rc/flow.c calls it for RC QPs.
 *
 * Life cycle: reminder_init() at each binding.  Nothing is saved.
 *
 * Thread-safety: the caller holds the QP's lane. */

#include <stdint.h>

struct qp;

struct reminder {
    uint64_t silent_ns;         /* The start of the pause; 0: not yet timed. */
    uint32_t silent_heard;      /* The lane's 'n_heard' at 'silent_ns'. */
    uint32_t n_overflows;       /* The lane's count that is dealt with. */
    uint32_t gap_psn;           /* The highest PSN seen behind a gap. */
    bool has_gap;               /* The message with 'gap_psn' is incomplete. */
    bool had_evidence;          /* At the last reminder_run(). */
    bool was_within;            /* The last reminder was within a message. */
    bool has_helped;            /* Such a reminder has brought the expected
                                 * packet, and no duplicate. */
    bool not_ready;             /* The expected request has drawn a NAK. */
    uint8_t n_sent;             /* Reminders for the expected PSN. */
};

void reminder_init(struct qp *);
void reminder_note_request(struct qp *, uint32_t psn, int32_t ahead);
bool reminder_run(struct qp *, uint64_t now_ns);

#endif /* lib/rc/reminder.h */
