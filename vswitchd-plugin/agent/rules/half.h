/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_HALF_H
#define AGENT_RULES_HALF_H 1

/* One switch's part of a packet's way.
 * ====================================
 *
 * Between two hosts each direction has two halves.  The outward one leads from
 * the sender's companion to a tunnel or a NIC.  The inward one, on the other
 * host, leads from there to the receiver's companion, and is where OVN applies
 * its ingress ACLs.  It begins with the headers that the sender's switch made,
 * on the port by which the receiver's own packets leave.
 *
 * The action NORMAL goes by a table of MACs, which any guest can fill with
 * lies.  Where that leads a packet astray, a second trace floods it by hand,
 * as the bridge would with an empty table.  So a guest can neither hide a
 * later bridge's drop, nor fake one.
 *
 * Place: tracer.c has it word each question and judge each answer.  Pure. */

#include <netinet/in.h>

#include "agent/rules/trace-text.h"
#include "agent/rules/verdict.h"
#include "openvswitch/dynamic-string.h"

struct switch_ports;

struct half {
    enum finding finding;
    char why[160];              /* Unless it passes. */
};

/* The networks that can join two hosts. */
enum medium { MEDIUM_TUNNEL, MEDIUM_NIC, N_MEDIA };

/* How an outward half leaves.  A flood may take both media, and a bridge
 * without a NIC takes none. */
struct crossing {
    bool takes[N_MEDIA];
    struct frame frames[N_MEDIA];
};

bool crossing_equals(const struct crossing *, const struct crossing *);

/* A crossing, with what only the sender's host needs. */
struct departure {
    struct crossing crossing;
    char ports[N_MEDIA][64];    /* Interfaces. */
    struct in6_addr local, remote;      /* The tunnel's ends. */
};

/* One of the two guests. */
struct half_end {
    const char *port;
    const char *companion;      /* NULL if it has none on this host. */
    bool is_local;
    struct eth_addr mac;
    const struct eth_addr *router;      /* Its options:router-mac, or NULL. */
    struct in6_addr address;
    struct in6_addr tunnel;     /* Where its host's tunnels end, or zeros. */
    uint16_t vlan;
};

struct half_question {
    struct half_end from, to;
    bool by_router;             /* Outward: it goes to 'from.router'. */

    /* How this host's guest reached the other one last, or NULL. */
    const struct departure *own;
    const struct crossing *peers;       /* Inward: how the packet comes. */
    const struct frame *flood;  /* The last trace's 'misled_frame', or NULL. */
};

/* A command of ovs-vswitchd. */
struct half_call {
    const char *command;
    struct ds arguments[3];
    size_t n_arguments;
};

void half_call_init(struct half_call *);
void half_call_uninit(struct half_call *);

bool half_ask(const struct half_question *, const struct switch_ports *,
              struct half_call *, struct frame *sent, struct half *);
void half_judge(const struct half_question *, const struct switch_ports *,
                const struct trace_text *, struct half *, struct departure *);
void half_set(struct half *, enum finding, const char *format, ...)
    OVS_PRINTF_FORMAT(3, 4);

#endif /* agent/rules/half.h */
