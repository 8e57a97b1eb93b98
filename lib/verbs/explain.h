/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_EXPLAIN_H
#define VERBS_EXPLAIN_H 1

/* The causes of a guest's errors, in words.
 * =========================================
 *
 * A status or an errno value does not say which key, range or right was wrong.
 * These functions look again after the failure, so the data path keeps nothing
 * for them.  A process gets the line on stderr with PVRDMA_DEBUG, and a VM's
 * device logs it.
 *
 * Trust: a line tells only of its own endpoint's objects, and stays there.
 * The cause of a remote error is therefore in the responder's line.
 *
 * Thread-safety: explain() with any lock held.  The others need the QP's lane,
 * and no key may be entered. */

#include <stdarg.h>
#include <stdint.h>

struct device;
struct qp;
struct rwqe;
struct sge;
struct swqe;

#define EXPLAIN_SIZE 256        /* Of a cause. */
#define EXPLAIN_COLD __attribute__((cold))

void explain(const struct device *, const char *format, ...)
    __attribute__((cold, format(printf, 2, 3)));
void explain_valist(const struct device *, const char *format, va_list)
    __attribute__((cold, format(printf, 2, 0)));
const char *explain_opcode(unsigned int opcode);

/* The requester's. */
void explain_send(const struct qp *, const struct swqe *, unsigned int status,
                  const char *cause) EXPLAIN_COLD;

/* The responder's. */
void explain_receive(const struct qp *, const struct rwqe *, uint64_t length)
    EXPLAIN_COLD;
void explain_access(const struct qp *, const struct sge *peer_range,
                    uint32_t access) EXPLAIN_COLD;
void explain_invalidation(const struct qp *, uint32_t peer_rkey) EXPLAIN_COLD;
void explain_refusal(const struct qp *, const char *cause) EXPLAIN_COLD;

/* A datagram from or for the QP numbered 'qpn'.  Any lock may be held. */
void explain_drop(const struct device *, uint32_t qpn, const char *cause)
    EXPLAIN_COLD;

/* Explains a failed completion of which only the status is known. */
void explain_completion(const struct device *, uint32_t qpn, uint64_t wr_id,
                        unsigned int status) EXPLAIN_COLD;

#endif /* lib/verbs/explain.h */
