/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_TRACE_TEXT_H
#define AGENT_RULES_TRACE_TEXT_H 1

/* The OpenFlow lines of a trace.
 * ==============================
 *
 * They tell what the flows do with the packet itself.  Left out is all that
 * happens to a mirror's copy, to a packet that check_pkt_larger finds large,
 * within a tunnel's underlay, and after the action NORMAL, whose table of MACs
 * any guest can fill with lies.  A remark counts only for its own action.
 *
 * The switch prints the headers neither at a patch port nor at NORMAL, so they
 * are followed here.  walk.c believes an output or a fork only if the
 * datapath's actions have it too, with the same headers.
 *
 * Place: walk.c, and "pvrdma-ctl doctor".  Pure.
 *
 * Trust: the text is the local ovs-vswitchd's, of any version. */

#include <stddef.h>

#include "agent/rules/frame.h"

struct switch_ports;

enum trace_event_type {
    TRACE_BRIDGE,               /* The packet enters a bridge's tables. */
    TRACE_OUTPUT,               /* To 'port'. */
    TRACE_ABSENT,               /* The same, but there is no such port. */
    TRACE_BLOCKED,              /* The same, but a spanning tree blocks it. */
    TRACE_NORMAL,               /* Its checks of the input port have passed. */
    TRACE_FORK,                 /* It goes on after the connection tracker. */
    TRACE_CONTROLLER,           /* A controller is to decide. */
    TRACE_NEIGHBOUR,            /* OVN asks for the next hop's MAC. */
};

/* The headers at one point of a trace.  An address that the connection tracker
 * has translated is hidden from the flows until the packet recirculates. */
struct trace_headers {
    struct flow seen;           /* By the flows. */
    struct flow real;
};

struct trace_event {
    enum trace_event_type type;
    char bridge[64];
    struct trace_headers headers;

    /* OFPP_ALL: the text does not tell which. */
    ofp_port_t port;
    bool has_underlay;          /* One of those is a tunnel in user space. */

    /* For TRACE_BRIDGE: the last flow that the packet meets there. */
    char flow[112];             /* "table 0, priority 100: ip,nw_src=...". */
    bool is_miss;               /* It is none: table 0 has no match. */

    /* For TRACE_NORMAL and TRACE_FORK. */
    bool is_first_bridge;       /* The packet has crossed no patch port. */
    char *tunnel_actions;       /* That have set a tunnel's fields; each ends
                                 * in a comma.  A fork's flow may lack them. */

    /* For TRACE_FORK. */
    int table;
    uint32_t recirc_id;
    char *pipeline;             /* ",reg0=0x5,metadata=0x1" and the like. */
};

struct trace_text {
    struct trace_event *events;
    size_t n_events, allocated;

    const char *actions;        /* After "Datapath actions: ", or NULL. */
    uint32_t hash_mask;         /* The bits of dp_hash that have counted. */
    bool has_failed;            /* The switch would drop the packet. */
    bool keeps_state;           /* The packet meets ct() or learn(). */
    bool lacks_stack;           /* An action has popped an empty stack. */
    bool is_incomplete;         /* 'events' lacks some. */
};

void trace_text_parse(const char *text, const struct trace_headers *sent,
                      const struct switch_ports *, struct trace_text *);
void trace_text_uninit(struct trace_text *);

#endif /* agent/rules/trace-text.h */
