/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_FAILURES_H
#define WIRE_FAILURES_H 1

/* The record of a session's failed QPs.
 * =====================================
 *
 * It is in the counters page, so the agent finds it also if the program ends
 * right after the failure.  An endpoint that lives on sends FAILED
 * (port-msg-faults.h).  The counts are exact; of the entries only the latest
 * are kept.  A library that does not know the record leaves zeros.
 *
 * Place: verbs/failure.c writes it, and agent/report/qp-failures.c reads it.
 *
 * Trust: as in counters.h. */

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "wire/counters.h"

#define FAILURES_OFS 3200
#define FAILURES_N_STATUSES 22  /* Of enum ibv_wc_status. */
#define FAILURES_N_ENTRIES 16

/* New causes go to the end. */
enum failure_cause {
    FAILURE_BY_STATUS,          /* The status says it. */
    FAILURE_SILENCE,
    FAILURE_NO_STREAM,
    FAILURE_HOST_LOST,
    FAILURE_PEER_ENDED,
    FAILURE_PEER_UNFIT,
    FAILURE_NO_PATH,
    FAILURE_REVOKED,
    FAILURE_REFUSAL,
    FAILURE_CQ_OVERFLOW,
    FAILURE_MOVE,
    N_FAILURE_CAUSES
};

struct failure_entry {
    uint32_t qpn;
    uint32_t peer_qpn;
    uint8_t peer_gid[16];       /* Zeros for a UD QP. */
    uint16_t status;
    uint16_t cause;             /* enum failure_cause. */
};

struct failures {
    /* The endpoint adds to these, and the agent exchanges them for 0. */
    _Atomic uint32_t counts[FAILURES_N_STATUSES];

    _Atomic uint32_t n_written; /* By the endpoint, after each entry. */
    _Atomic uint32_t n_read;    /* By the agent. */
    struct failure_entry entries[FAILURES_N_ENTRIES];   /* A ring. */
};
static_assert(sizeof(struct failures) == 544, "wire format");
static_assert(COUNTERS_MEMORY_OFS + sizeof(struct counters_memory)
              <= FAILURES_OFS
              && FAILURES_OFS + sizeof(struct failures) <= COUNTERS_HEAD_SIZE,
              "place in the page");

static inline struct failures *
failures_of_page(struct counters_head *head)
{
    return (struct failures *) (void *) ((char *) head + FAILURES_OFS);
}

/* Returns NULL for FAILURE_BY_STATUS and for an unknown 'cause'. */
static inline const char *
failures_describe(unsigned int cause)
{
    static const char *const texts[N_FAILURE_CAUSES] = {
        [FAILURE_SILENCE] = "the network delivers nothing to the peer",
        [FAILURE_NO_STREAM] = "the stream to the peer has ended, and no other "
                              "could be made",
        [FAILURE_HOST_LOST] = "the peer's host does not answer",
        [FAILURE_PEER_ENDED] = "the peer has ended, or the switch has revoked "
                               "the path",
        [FAILURE_PEER_UNFIT] = "the peer's QP is destroyed, is in RESET or "
                               "ERR, or expects another PSN",
        [FAILURE_NO_PATH] = "the switch has found no path to a QP that names "
                            "this one",
        [FAILURE_REVOKED] = "the switch has revoked the path",
        [FAILURE_REFUSAL] = "the QP could not execute a request of its peer",
        [FAILURE_CQ_OVERFLOW] = "its CQ has overflowed",
        [FAILURE_MOVE] = "it could not follow its peer to another path",
    };

    return cause < N_FAILURE_CAUSES ? texts[cause] : NULL;
}

#endif /* lib/wire/failures.h */
