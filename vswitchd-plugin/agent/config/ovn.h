/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_OVN_H
#define AGENT_CONFIG_OVN_H 1

/* What the Open_vSwitch database says of OVN.
 * ===========================================
 *
 * Finds the integration bridges of this host's ovn-controllers, and the
 * Interfaces there that stand for logical ports.  Only the database counts,
 * not whether a controller runs: a stopped controller's flows still separate
 * the tenants' Ethernet, and the agent may start before the controller.
 *
 * Place: ovs-view.c and audit.c.  agent/port/separation.c acts on the result.
 *
 * Thread-safety: no state. */

#include <stdbool.h>

struct ovsrec_bridge;
struct ovsrec_interface;
struct smap;

/* The key of Bridge:other_config that lets RDMA bypass OVN's rules. */
#define OVN_BYPASS_KEY "pvrdma-bypass-ovn"

/* What a pvrdma port is to OVN. */
enum ovn_role {
    OVN_ROLE_NONE,              /* No ovn-controller manages its bridge. */
    OVN_ROLE_UNBOUND,           /* It has no iface-id, nor has a companion. */
    OVN_ROLE_TENANT,            /* It or its companion has an iface-id. */
    OVN_ROLE_BYPASSING,         /* The same, and the bridge has opted in. */
};

bool ovn_manages_bridge(const struct smap *host_ids, const char *bridge,
                        const struct smap *bridge_ids);
enum ovn_role ovn_get_role(const struct smap *host_ids,
                           const struct ovsrec_bridge *,
                           const struct ovsrec_interface *,
                           const struct ovsrec_interface *companion);
const char *ovn_get_iface_id(const struct ovsrec_interface *);

#endif /* agent/config/ovn.h */
