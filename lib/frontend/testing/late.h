/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_TESTING_LATE_H
#define FRONTEND_TESTING_LATE_H 1

/* Requests that begin late: the check "buffers".
 * ==============================================
 *
 * The device usually copies a request's data inside ibv_post_send(), and an
 * adapter reads them afterwards.  Here a request begins when the program next
 * asks for a completion.  For a program that does not ask, a thread begins it
 * after a millisecond.
 *
 * Thread-safety: any thread, with no lane held. */

struct fe_qp;

void late_add(struct fe_qp *);
void late_begin_all(void);

#endif /* lib/frontend/testing/late.h */
