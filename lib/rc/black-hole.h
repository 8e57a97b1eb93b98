/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RC_BLACK_HOLE_H
#define RC_BLACK_HOLE_H 1

/* Detection of a link that drops only long packets.
 * =================================================
 *
 * A switch port with too small an MTU tells nobody.  The sign is a QP that
 * fails at one PSN again and again, while short packets pass.  The finding
 * goes to the counters page, for the doctor, and changes nothing else.  It
 * outlives the QP, and ends when a long packet of that peer passes.
 *
 * Place: rc/flow.c calls it for RC QPs, before it handles each event.
 *
 * Life cycle: zeroed at each binding.  Nothing is saved.
 *
 * Thread-safety: the caller holds the QP's lane. */

#include <stdint.h>

struct qp;
struct transport_rx;

struct black_hole {
    uint32_t read_psn;          /* The READ that 'n_reads' counts. */
    uint8_t n_reads;            /* Times that the peer has repeated it. */
    uint8_t n_behind;           /* Short requests behind the present gap. */
    uint8_t n_stalls;           /* Failures of the QP's oldest request. */
    bool long_behind;           /* A long request came behind that gap. */
    bool long_answered;         /* A long request has ever made progress. */
};

void black_hole_note_request(struct qp *, const struct transport_rx *);
void black_hole_note_answer(struct qp *, const struct transport_rx *);
void black_hole_note_timeout(struct qp *);

#endif /* lib/rc/black-hole.h */
