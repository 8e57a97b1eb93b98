/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_RESPONDER_H
#define VERBS_RESPONDER_H 1

/* The responder: executes what the peer's requester sends.
 * ========================================================
 *
 * Requests are executed in PSN order, each once.  One that is ahead of what
 * is expected draws a sequence NAK, one that finds no receive an RNR NAK;
 * after a NAK everything is discarded until the expected PSN comes.  What was
 * executed is acknowledged on the next message to the requester, or, when
 * nothing else is to be done, by a message of its own.
 *
 * Place: called with the QP's lane held by lane_progress().
 *
 * Trust: every field of a request is the peer's.  Keys and ranges are checked
 * against the QP's protection domain and rights before a byte is placed. */

#include <stdbool.h>
#include <stdint.h>

struct cq_poller;
struct lane;
struct qp;
struct transport_rx;

bool responder_handle(struct qp *, const struct transport_rx *,
                      struct cq_poller *);
void responder_send_ack(struct qp *);
void responder_send_owed(struct qp *);
void responder_replies_done(struct qp *, struct cq_poller *);
void responder_replies_failed(struct qp *, uint32_t psn, struct cq_poller *);
void responder_repeat_refusal(struct qp *, uint32_t psn);
void responder_leave(struct qp *);
void responder_reset(struct qp *);
void responder_flush(struct qp *, struct cq_poller *);
void lane_flush(struct lane *);

#endif /* lib/rc/responder.h */
