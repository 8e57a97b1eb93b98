/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_QUESTION_H
#define AGENT_RULES_QUESTION_H 1

/* What a walk needs to know of a pair.
 * ====================================
 *
 * A walk is pure.  This module looks up the two guests for it, and asks the
 * kernel's routes about the ends of tunnels.
 *
 * Place: tracer.c. */

struct departure;
struct half;
struct half_question;
struct probe;

bool question_make(const struct probe *, struct half_question *,
                   struct half *);
void question_complete_departure(struct departure *);

#endif /* agent/rules/question.h */
