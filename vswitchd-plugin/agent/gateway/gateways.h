/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_GATEWAYS_H
#define AGENT_GATEWAY_GATEWAYS_H 1

/* The NVMe gateways of this host.
 * ===============================
 *
 * A gateway is a process on a port of its own, which the agent adds to the
 * switch and VLAN of a VM's port.  So the VM's QPs are ordinary ones between
 * two ports, and stay connected to this host when the VM moves.
 *
 * Place: agent/cm/cm.c asks for a gateway at a VM's request for an array.
 *
 * Life cycle: a gateway lasts from that request until it has been without a
 * link for a while.  A file in the run directory tells the next agent of its
 * port. */

#include "agent/gateway/gateway-process.h"
#include "openvswitch/hmap.h"

struct port;

struct gateway {
    /* Immutable. */
    struct hmap_node node;      /* By 'vm'. */
    char *name;                 /* Of its port. */
    char *vm;                   /* The name of the port that it serves. */
    char *bridge;
    uint16_t vlan;
    bool is_relayed;            /* That port has trust=none. */

    struct port *port;          /* NULL until gateways_run(). */
    struct gateway_process process;
    bool is_asked;              /* A request waits for a process. */
    bool listened;              /* At the last gateways_run(). */
    long long int start_after;  /* time_msec(), as is the next. */
    long long int idle_since;   /* LLONG_MAX while it has links. */
};

void gateways_adopt(void);
void gateways_destroy(bool end_all);
bool gateways_run(void);
void gateways_wait(void);

const uint8_t *gateways_ask(const struct port *vm);
const struct gateway *gateways_find(const struct port *);
const struct gateway_link *gateways_find_link(const struct port *,
                                              uint32_t qpn);

#endif /* agent/gateway/gateways.h */
