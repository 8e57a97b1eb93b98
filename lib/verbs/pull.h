/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_PULL_H
#define VERBS_PULL_H 1

/* Pulled queues.
 * ==============
 *
 * A front end whose queues lie in its guest's memory does not post: it rings,
 * and the core takes ("pulls") work requests when it has use for them.
 *
 *     guest's ring --source->pull_send()--> send queue    as room appears
 *     guest's ring --source->pull_recv()--> receive queue  one, when a message
 *                                                         needs it
 *
 * What lies with the source when a QP is reset is the front end's to drop.
 *
 * Sends are pulled at the doorbell, and, when the send queue was full then,
 * as requests complete.  Receives stay with the guest until a message comes.
 *
 * Place: front ends give 'struct qp_source' (qp.h) and 'struct srq_source'
 * (srq.h) and ring by qp_doorbell() and rq_posted(); requester and responder
 * pull.
 *
 * Thread-safety: everything here with the QP's lane held but qp_doorbell().
 *
 * Trust: a source copies from memory that the guest can still write, once,
 * and what it copied is the guest's word: it is checked here, before anything
 * else looks at it.  A malformed send completes with WC_LOC_QP_OP_ERR, in its
 * turn; a malformed receive is one that no byte can be placed in. */

#include <stdbool.h>
#include <stdint.h>

struct qp;
struct rwqe;
struct srq;
struct swqe;

bool pull_check_send(const struct qp *, struct swqe *);
void pull_check_recv(uint32_t max_sge, struct rwqe *);
void pull_rung(struct qp *);
bool pull_sends(struct qp *);
bool pull_recv(struct qp *);
bool pull_shared_recv(struct srq *);

#endif /* lib/verbs/pull.h */
