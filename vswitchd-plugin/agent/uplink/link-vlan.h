/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_LINK_VLAN_H
#define AGENT_LINK_VLAN_H 1

/* The VLAN of a network device.
 * =============================
 *
 * sysfs does not have it, and only root can read /proc/net/vlan.  Any user may
 * ask rtnetlink.
 *
 * Place: hca-state.c asks for the device of each GID.
 *
 * Thread-safety: any thread.  A query waits for the kernel's RTNL lock. */

#include <stdint.h>

struct ofpbuf;

int link_vlan_query(int ifindex, uint16_t *vlanp);
int link_vlan_parse(const struct ofpbuf *reply, uint16_t *vlanp);

#endif /* agent/uplink/link-vlan.h */
