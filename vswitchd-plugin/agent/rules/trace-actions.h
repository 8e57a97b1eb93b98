/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_TRACE_ACTIONS_H
#define AGENT_RULES_TRACE_ACTIONS_H 1

/* The line "Datapath actions:" of a trace.
 * ========================================
 *
 * It has all that the switch would do to the packet and to its copies, but
 * not which is which.  trace-text.h tells that.
 *
 * Place: walk.c.  Pure.
 *
 * Trust: the text is the local ovs-vswitchd's, of any version.  Nothing counts
 * after an action that is not known here. */

#include <stddef.h>

#include "agent/rules/frame.h"

/* A whole packet that leaves by a port, or that recirculates. */
struct trace_output {
    bool is_recirculation;
    uint32_t number;            /* Of the datapath's port, or the recirc_id. */
    struct frame frame;         /* With the connection tracker's fields. */
};

struct trace_actions {
    struct trace_output *outputs;
    size_t n_outputs, allocated;
    bool is_unreadable;         /* 'outputs' may lack some. */
};

/* What one packet has committed to the connection tracker, which a trace
 * leaves out.  All zeros at first. */
struct trace_commits {
    struct trace_commit {
        uint32_t key;           /* A hash of the zone and the headers. */
        uint32_t mark;
        ovs_u128 label;
    } entries[64];
    size_t n;                   /* With those that have been replaced. */
};

void trace_actions_parse(const char *line, const struct flow *sent,
                         struct trace_commits *, struct trace_actions *);
void trace_actions_uninit(struct trace_actions *);

#endif /* agent/rules/trace-actions.h */
