/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_QP_FAILURES_H
#define AGENT_REPORT_QP_FAILURES_H 1

/* The count and the log of failed QPs.
 * ====================================
 *
 * The agent's side of wire/failures.h.  Every failure is counted on its port.
 * The log and pvrdma/history get a limited number of lines for each port, so
 * that one tenant cannot push out the failures of another.
 *
 * Place: agent/handlers.c at FAILED, agent/observers.c at a session's end, and
 * metrics.c.
 *
 * Trust: the endpoint writes the record at any time.  It holds only numbers,
 * so no text of a guest reaches the log. */

#include "agent/port/session.h"

void qp_failures_collect(struct session *);
session_handler qp_failures_handle;
const char *qp_failures_get_status_name(unsigned int status);
bool qp_failures_is_usual(unsigned int status);

#endif /* agent/report/qp-failures.h */
