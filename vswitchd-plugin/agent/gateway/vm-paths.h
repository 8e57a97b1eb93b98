/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_VM_PATHS_H
#define AGENT_GATEWAY_VM_PATHS_H 1

/* Which of a VM's paths to arrays are live, and which are lost.
 * =============================================================
 *
 * Here a path is an array's address.  It is live while a gateway of any host
 * has an I/O queue to it.  Without a gateway, as on path roce, a declared one
 * is live while the VM has two QPs bound to it.
 *
 * path-watch.h has the rule for each path.  This module gathers its facts, and
 * forgets all when the guest stops or reboots.
 *
 * The lost paths and their causes are in the port's binding.  The next agent
 * reads them there, and so does a host that the VM may move to.
 *
 * Place: agent/cm/cm.c reports the requests.  The main loop runs it after the
 * gateways.
 *
 * Trust: a guest can make its own paths look lost or unwanted, one for each
 * array that it may reach. */

#include <stddef.h>
#include <stdint.h>

struct port;
struct replica;
struct scope;
struct sset;

/* Returns the number of RC QPs of 'vm' that are bound to 'gid'. */
typedef size_t vm_paths_counter(const struct port *vm, const uint8_t gid[16]);

void vm_paths_note_request(const struct port *vm, const uint8_t array[16],
                           bool is_io);
void vm_paths_run(vm_paths_counter *);
void vm_paths_wait(void);
void vm_paths_read(const struct replica *, const struct scope *);
void vm_paths_find_live(const struct port *vm, struct sset *addresses);

#endif /* agent/gateway/vm-paths.h */
