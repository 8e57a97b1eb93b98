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
 * Place: walk.c follows the packet from the starts that are found here.  Pure.
 */

#include <netinet/in.h>

#include "agent/rules/cause.h"
#include "agent/rules/frame.h"
#include "agent/rules/verdict.h"

struct switch_port;
struct switch_ports;

struct half {
    enum finding finding;
    enum cause cause;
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
bool crossing_has_medium(const struct crossing *);

/* A crossing, with what only the sender's host needs. */
struct departure {
    struct crossing crossing;
    struct uplink_port {
        char name[64];
        char bridge[64];
        ofp_port_t ofport;
    } ports[N_MEDIA];
};

/* One of the two guests. */
struct half_end {
    const char *port;
    const char *companion;      /* NULL if it has none on this host. */
    bool is_local;
    struct eth_addr mac;
    struct in6_addr address;
    uint16_t vlan;

    /* On this host. */
    const struct eth_addr *router;      /* Its options:router-mac, or NULL. */
    bool is_off_link;           /* Is the other guest outside its prefix? */
    bool knows_prefix;          /* Else 'is_off_link' is a guess. */

    /* On another one. */
    struct in6_addr tunnel;     /* Where OVN's tunnels end there, or zeros. */
};

struct half_question {
    struct half_end from, to;

    /* How this host's guest reached the other one last, or NULL. */
    const struct departure *own;

    /* How the other guest's packets leave their host, or NULL.  An inward half
     * needs both. */
    const struct crossing *peers;
    bool is_tunnel_astray;      /* Its tunnel ends at no address of ours. */
};

/* Where a packet enters this host's switch. */
struct half_start {
    const struct switch_port *port;     /* NULL: at no port of 'bridge'. */
    const char *bridge;
    struct frame frame;
};

size_t half_find_starts(const struct half_question *,
                        const struct switch_ports *, bool by_router,
                        struct half_start[N_MEDIA], struct half *);
bool half_is_wireless(const struct half_question *);

void half_set(struct half *, enum finding, const char *format, ...)
    OVS_PRINTF_FORMAT(3, 4);

#endif /* agent/rules/half.h */
