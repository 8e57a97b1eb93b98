/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_OVS_VIEW_H
#define AGENT_OVS_VIEW_H 1

/* The agent's own view of the Open_vSwitch database.
 * ==================================================
 *
 * It monitors only the columns that matter, so the agent works beside any
 * ovs-vswitchd.  What it yields is the wanted configuration of each Interface
 * of type "pvrdma", and of each of type "hca", on a bridge.
 *
 * Place: main loop of ovs-pvrdmad.c; the configurations go to
 * agent/port/registry.c and agent/uplink/uplinks.c.
 *
 * Life cycle: create, then run and wait in each round of the poll loop. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/config/host-config.h"
#include "agent/config/policy.h"
#include "openvswitch/shash.h"
#include "openvswitch/types.h"
#include "smap.h"

/* An Interface's ingress_policing_rate and ingress_policing_burst. */
struct policing {
    uint32_t rate_kbps;
    uint32_t burst_kb;
};

/* What the database wants one port to be. */
struct port_config {
    char *name;
    char *bridge;
    uint16_t vlan;
    bool defined;               /* Created from a central definition? */
    uint64_t definition_id;     /* Its id; 0: not known. */
    char *mark;                 /* Its DEFINITION_MARK, or NULL. */
    bool is_disabled;           /* It is administratively down. */
    bool has_rules;             /* Its bridge forwards by OpenFlow rules. */
    bool has_iface_id;          /* It stands for a logical port itself. */
    struct in6_addr tunnel;     /* Where OVN's tunnels end here, or zeros. */
    char *problem;              /* Why it cannot be up, or NULL. */
    char *no_tap;               /* The same, if that is so only while its VM is
                                 * not here. */
    bool has_companion_mac;
    bool awaits_companion_mac;  /* ovs-vswitchd has not written it yet. */
    struct eth_addr companion_mac;
    struct smap options;        /* In force; wrong if none ever were. */
    char *options_error;        /* Why they are not the latest, or NULL. */
    struct policy policy;
    struct policing policing, companion_policing;
};

struct ovs_view;
struct scope;

struct ovs_view *ovs_view_create(const char *remote);
void ovs_view_destroy(struct ovs_view *);
bool ovs_view_run(struct ovs_view *, struct scope *);
void ovs_view_wait(struct ovs_view *);
struct ovsdb_idl *ovs_view_get_idl(struct ovs_view *);

bool ovs_view_is_complete(const struct ovs_view *);
void ovs_view_get_host(const struct ovs_view *, struct host_config *);
const char *ovs_view_get_vm_user(const struct ovs_view *);
void ovs_view_get_ports(const struct ovs_view *, const struct scope *,
                        struct shash *configs);
void ovs_view_get_uplinks(const struct ovs_view *, const char *type,
                          struct shash *configs);
void port_configs_clear(struct shash *configs);

#endif /* agent/config/ovs-view.h */
