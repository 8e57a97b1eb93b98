/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_SWITCH_PORTS_H
#define AGENT_RULES_SWITCH_PORTS_H 1

/* The Ethernet ports of this host's ovs-vswitchd.
 * ===============================================
 *
 * A trace names ports by their numbers in OpenFlow and in the datapath.  The
 * answer to dpif/show has those, and the database tells what each port is for.
 *
 * Place: tracer.c makes it anew about once a second; a walk reads it.  Pure.
 *
 * Life cycle: switch_ports_init(), switch_ports_describe() for each bridge,
 * switch_ports_uninit(). */

#include <netinet/in.h>
#include <stdint.h>

#include "openvswitch/hmap.h"
#include "openvswitch/list.h"
#include "openvswitch/shash.h"
#include "openvswitch/types.h"

struct ovsdb_idl;
struct ovsrec_bridge;

/* How likely it is that a port leads to other hosts, the least first. */
enum switch_port_kind {
    SWITCH_PORT_LOCAL,          /* A guest's, the host's, or a mirror's. */
    SWITCH_PORT_VETH,           /* A container's, or a nested host's NIC. */
    SWITCH_PORT_NIC,
    SWITCH_PORT_TUNNEL,
};

struct switch_port {
    struct hmap_node node;      /* In 'by_ofport'. */
    struct ovs_list list_node;  /* In its bridge's 'ports'. */
    struct switch_bridge *bridge;
    char name[64];
    ofp_port_t ofport;
    uint32_t number;            /* In the datapath; tunnels share theirs. */
    enum switch_port_kind kind;
    char peer[64];              /* Of a patch port, which has no 'number'. */
    bool is_mirrors_nic;        /* It would be a NIC but for a mirror. */
    bool is_bonded;
    bool is_live;               /* Its link and LACP are up. */

    /* For a tunnel. */
    struct in6_addr remote;     /* Zeros: the flows set it. */
    char tunnel_kind[24];       /* "geneve", or with its port "vxlan:4790". */

    /* For the action NORMAL. */
    bool is_switched;           /* The database has it, but not as a mirror's
                                 * output. */
    unsigned long *vlans;       /* Those that it carries; NULL: all. */
    uint16_t native_vlan;       /* Of the frames that come without a tag. */
    uint16_t untagged_vlan;     /* Of those that leave so. */
    bool adds_tag;              /* Also to a frame that has one. */
    bool is_trunk;              /* Its guest must tag its frames. */
};

struct switch_bridge {
    char name[64];
    char datapath[32];          /* Its type: "system", "netdev". */
    struct ovs_list ports;
};

struct switch_ports {
    struct shash bridges;       /* Contains "struct switch_bridge"s. */
    struct shash by_name;       /* Contains "struct switch_port"s. */
    struct hmap by_ofport;
    uint32_t controllers;       /* Changes when an ovn-controller starts. */
};

void switch_ports_add_columns(struct ovsdb_idl *);

void switch_ports_init(struct switch_ports *, const char *dpif_show);
void switch_ports_describe(struct switch_ports *,
                           const struct ovsrec_bridge *);
void switch_ports_uninit(struct switch_ports *);

const struct switch_port *switch_ports_lookup(const struct switch_ports *,
                                              const char *name);
const struct switch_port *switch_ports_find(const struct switch_ports *,
                                            const char *bridge, ofp_port_t);
const struct switch_port *switch_ports_find_entry(const struct switch_ports *,
                                                  const char *from, ofp_port_t,
                                                  const char *to);
bool switch_ports_have_tunnel(const struct switch_ports *,
                              const struct in6_addr *remote);

typedef bool switch_port_test(const struct switch_port *, const void *aux);
bool switch_ports_lead_to(const struct switch_ports *, const char *bridge,
                          ofp_port_t entry, switch_port_test *,
                          const void *aux);

#endif /* agent/rules/switch-ports.h */
