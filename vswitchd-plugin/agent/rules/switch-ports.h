/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_SWITCH_PORTS_H
#define AGENT_RULES_SWITCH_PORTS_H 1

/* The Ethernet ports of this host's ovs-vswitchd.
 * ===============================================
 *
 * A trace names ports by their numbers in the datapath.  The answer to
 * dpif/show has those, and the database tells what each port is for.
 *
 * Place: tracer.c makes it anew about once a second; half.c reads it.  Pure.
 *
 * Life cycle: switch_ports_init(), switch_ports_describe() for each bridge,
 * switch_ports_uninit(). */

#include <netinet/in.h>
#include <stdint.h>

#include "openvswitch/hmap.h"
#include "openvswitch/shash.h"

struct ovsdb_idl;
struct ovsrec_bridge;
struct sset;

/* How likely it is that a port leads to other hosts, the least first. */
enum switch_port_kind {
    SWITCH_PORT_LOCAL,          /* A guest's, the host's, or a mirror's. */
    SWITCH_PORT_VETH,           /* A container's, or a nested host's NIC. */
    SWITCH_PORT_NIC,
    SWITCH_PORT_TUNNEL,
};

struct switch_port {
    struct hmap_node node;      /* In 'by_number', unless it is a patch. */
    char name[64];
    char bridge[64];
    char datapath[32];          /* Its type: "system", "netdev". */
    uint32_t ofport;
    uint32_t number;            /* In the datapath; tunnels share theirs. */
    enum switch_port_kind kind;
    struct in6_addr remote;     /* Of a tunnel; zeros: the flows set it. */
    bool is_patch;              /* It has no 'number'. */
    bool is_trunk;              /* Its guest must tag its frames. */
    bool is_bonded;
    bool is_live;               /* Its link and LACP are up. */

    /* For the action NORMAL. */
    unsigned long *vlans;       /* Those that it carries; NULL: all. */
    uint16_t native_vlan;       /* Of the frames that come without a tag. */
    uint16_t untagged_vlan;     /* Of those that leave so. */
};

struct switch_ports {
    struct shash by_name;       /* Contains "struct switch_port"s. */
    struct hmap by_number;
    uint8_t mirror_vlans[4096 / 8];
    uint32_t controllers;       /* Changes when an ovn-controller starts. */
};

void switch_ports_add_columns(struct ovsdb_idl *);

void switch_ports_init(struct switch_ports *, const char *dpif_show);
void switch_ports_describe(struct switch_ports *,
                           const struct ovsrec_bridge *);
void switch_ports_uninit(struct switch_ports *);

const struct switch_port *switch_ports_find(const struct switch_ports *,
                                            const char *datapath,
                                            uint32_t number,
                                            const struct in6_addr *remote);
const struct switch_port *switch_ports_find_bond(const struct switch_ports *,
                                                 const struct sset *bridges);
bool switch_ports_have_tunnel(const struct switch_ports *,
                              const struct in6_addr *remote);
bool switch_ports_mirror_to(const struct switch_ports *, uint16_t vlan);

#endif /* agent/rules/switch-ports.h */
