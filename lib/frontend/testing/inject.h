/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_TESTING_INJECT_H
#define FRONTEND_TESTING_INJECT_H 1

/* The rules of "pvrdma-sandbox --fail".
 * =====================================
 *
 * Each process counts for itself, so that a rule hits the same place on every
 * run.  A forked child goes on from its parent's counts.
 *
 * Thread-safety: any thread.  See each function for locks. */

struct qp;
struct swqe;

int inject_call(const char *verb);
int inject_named_call(const char *verb);
void inject_request(struct swqe *);
void inject_event(struct qp *);

#endif /* lib/frontend/testing/inject.h */
