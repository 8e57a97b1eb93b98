/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_TRACE_TEXT_H
#define AGENT_RULES_TRACE_TEXT_H 1

/* The answer to ofproto/trace.
 * ============================
 *
 * Where a packet leaves is read from the lines "Datapath actions:" alone.  The
 * lines of the OpenFlow tables only explain a packet that does not arrive.
 *
 * Place: tracer.c parses, half.c judges.  Pure.
 *
 * Trust: the text is the local ovs-vswitchd's, of any version.  An action that
 * is not known here makes the whole trace unreadable. */

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>

#include "openvswitch/types.h"
#include "sset.h"

/* The headers of a packet that the other host's switch sees. */
struct frame {
    struct eth_addr src, dst;
    uint16_t vlan;              /* 0: no tag. */
    uint16_t option_class;      /* Of its Geneve option; 0: it has none. */
    uint8_t option_type;
    uint32_t option;
    uint64_t key;               /* Of its tunnel. */
};

/* In place of a datapath port: the member of a bond that a hash chooses. */
#define TRACE_BOND UINT32_MAX

struct trace_output {
    uint32_t port;              /* Of the datapath. */
    struct frame frame;
    struct in6_addr local;      /* The tunnel's ends, or zeros.  They count */
    struct in6_addr remote;     /* only if 'port' is a tunnel's. */
};

struct trace_text {
    struct trace_output *outputs;
    size_t n_outputs, allocated;
    bool is_unreadable;
    bool has_outage;            /* A link, a neighbour or a port is missing. */
    struct sset normal_bridges; /* Those that ran the action NORMAL. */

    /* The last flow that the packet met. */
    char bridge[64];
    char flow[112];             /* "table 0, priority 100: ip,nw_src=...". */
    bool is_miss;               /* It is none: table 0 has no match. */
    bool is_normal;             /* It ran NORMAL... */
    bool is_misled;             /* ...which went by a MAC table or a bond. */

    /* The same happened on the first bridge, whatever came after it. */
    bool began_misled;
    struct frame misled_frame;  /* As that bridge's flows had made it. */
};

void trace_text_parse(const char *text, const struct frame *sent,
                      struct trace_text *);
void trace_text_uninit(struct trace_text *);

#endif /* agent/rules/trace-text.h */
