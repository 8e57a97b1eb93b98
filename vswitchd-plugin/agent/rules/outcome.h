/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_OUTCOME_H
#define AGENT_RULES_OUTCOME_H 1

/* What the steps of a walk add up to.
 * ===================================
 *
 * A half passes if its packet leaves by the receiver's companion as that guest
 * would take it, or by a tunnel or a NIC if the receiver is on another host.
 *
 * Otherwise it is dropped, unless the flows have sent it toward the receiver
 * and something on that very way is out of order.  An absent port excuses
 * nothing else.
 *
 * Place: walk.c.  Pure.
 *
 * Life cycle: outcome_init(), outcome_note() for each event of each step, and
 * outcome_judge(). */

#include "agent/rules/walk.h"

struct trace_actions;
struct trace_event;

struct outcome {
    struct walk_result result;
    char start[64];             /* The bridge on which the half begins. */
    int scores[N_MEDIA];        /* Of the departure's ports. */

    bool has_arrived;
    bool is_away;               /* Something on its way is out of order. */
    bool is_unreadable;         /* It may have arrived. */

    /* Where its way ends. */
    char bridge[64];
    char flow[112];
    const char *detail;
};

/* What the notes are about. */
struct outcome_scene {
    const struct half_question *q;
    const struct switch_ports *ports;
    const struct trace_actions *actions;        /* Of the step. */
};

void outcome_init(struct outcome *, const struct half *, const char *start);
void outcome_note(struct outcome *, const struct outcome_scene *,
                  const struct trace_event *, bool is_last);
void outcome_note_cause(struct outcome *, enum cause);
void outcome_judge(struct outcome *, const struct half_question *,
                   const struct switch_ports *);

bool outcome_is_goal(const struct switch_port *, const void *question);

#endif /* agent/rules/outcome.h */
