/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_FAILURE_H
#define VERBS_FAILURE_H 1

/* The endpoint's side of wire/failures.h.
 * =======================================
 *
 * explain.h tells the program why a request has failed.  This module tells the
 * host's operator that a QP has, without the program's addresses and keys.
 *
 * Thread-safety: failure_record() needs the QP's lane, and the others need the
 * device's mutex. */

#include "wire/failures.h"

struct device;
struct qp;

void failure_record(const struct qp *, unsigned int status, enum failure_cause)
    __attribute__((cold));
void failure_change_page(struct device *, struct counters_head *);
void failure_tell_agent(struct device *);

#endif /* lib/verbs/failure.h */
