/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_TRACER_H
#define AGENT_RULES_TRACER_H 1

/* The traces of this host's switch.
 * =================================
 *
 * Walks each probe of pairs.h once a second, in batches, and at most 300 a
 * second in all.  Beyond that the routine slows down, and new pairs do not.
 *
 * Place: rules.c. */

struct ovsdb_idl;

void tracer_init(struct ovsdb_idl *ovs_idl);
void tracer_run(void);
void tracer_wait(void);
void tracer_destroy(void);

#endif /* agent/rules/tracer.h */
