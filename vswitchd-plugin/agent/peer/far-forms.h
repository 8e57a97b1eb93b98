/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_FAR_FORMS_H
#define AGENT_PEER_FAR_FORMS_H 1

/* The members that each message between agents must have.
 * =======================================================
 *
 * A message that lacks one, or has a value of another kind or beyond its
 * bound, reaches no handler.  So a handler reads these members without a
 * check.  It checks optional members, and what a value names, itself.
 *
 * A member that a release adds is optional, since older agents lack it.
 *
 * Place: agent/far.c. */

struct json;

/* Of a message of rdma_cm that nobody listens to. */
#define CM_MAX_TRIES 10

/* The greatest "enum finding" of agent/rules/verdict.h. */
#define MAX_FINDING 4

const char *far_forms_check(const char *method, const struct json *params);

#endif /* agent/peer/far-forms.h */
