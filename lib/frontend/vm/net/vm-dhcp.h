/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_VM_DHCP_H
#define FRONTEND_VM_NET_VM_DHCP_H 1

/* DHCP on the RDMA-only vmxnet3.
 * ==============================
 *
 * Keeps the lease that the agent has sent in VM_DHCP, and gives it to the
 * client that has the port's MAC.  The lease stays while the port is down or
 * the agent is away, so that an outage does not cost the guest its address.
 *
 * Place: the core calls vm_dhcp_handle_*(), and nic.c vm_dhcp_serve().
 *
 * Trust: frames are the guest's. */

#include <stddef.h>
#include <stdint.h>

#include "frontend/vm/net/dhcp.h"

struct port_msg_vm_dhcp;
struct port_msg_vm_routes;

struct vm_dhcp {
    /* Guarded by the device's 'misc_lock'. */
    struct dhcp_lease lease;    /* Address 0: the port has no DHCP. */

    /* Owned by the main loop. */
    bool told_off;              /* The log says that the port has no DHCP. */
    bool told_mac;              /* The log has a client with another MAC. */
};

void vm_dhcp_handle_lease(void *dev, const struct port_msg_vm_dhcp *);
void vm_dhcp_handle_routes(void *dev, const struct port_msg_vm_routes *);
size_t vm_dhcp_serve(void *dev, const uint8_t *guest_frame, size_t size,
                     uint8_t answer[DHCP_MAX_ANSWER]);

#endif /* lib/frontend/vm/net/vm-dhcp.h */
