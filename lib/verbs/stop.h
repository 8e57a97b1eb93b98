/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_STOP_H
#define VERBS_STOP_H 1

/* When a QP's stop is complete.
 * =============================
 *
 * A stop is a change to ERR or RESET, or the QP's destruction.  Once it is
 * complete, no request and no response of that QP leaves the host.
 * withdrawal.h has the rule for streams.  Other transports keep nothing back.
 * A datagram is exempt: its request has completed, and any network may delay
 * it.
 *
 * The probe is an empty SEND to STOP_PROBE_QPN, with its number in place of a
 * binding number.  No QP has that QPN, so each release answers with a NO_QP.
 *
 * Place: the QP's state machine begins a stop, and the application's call
 * waits for it.  The lane's timers complete that of a QP that has failed.
 *
 * Thread-safety: the caller holds the QP's lane, unless a function says
 * otherwise. */

#include <stdint.h>

#include "wire/chan-msg.h"

#define STOP_PROBE_QPN CHAN_QPN_MASK

struct lane;
struct qp;

/* A lane that may hold messages of a QP.  Lanes live as long as the device. */
struct stop_lane {
    struct lane *lane;          /* NULL: none. */
    uint32_t epoch;             /* The lane's, when the QP was on it. */
    uint32_t ticket;            /* Of the withdrawal, once that has begun. */
};

/* A QP's part. */
struct stop {
    struct stop_lane last;      /* On which it has stopped.  Lane's. */
    struct stop_lane former;    /* Which it has left to go on elsewhere.
                                 * Guarded by the device's mutex. */
    bool has_begun_former;      /* Guarded by the device's mutex. */
    uint64_t since_ns;          /* The first vain stop_run(); the same. */
};

void stop_begin(struct qp *, bool is_unreachable);
void stop_note_leaving(struct qp *);
[[nodiscard]] int stop_run(struct qp *);
void stop_await(struct qp *);
void stop_run_lane(struct lane *, uint64_t now_ns);

#endif /* lib/verbs/stop.h */
