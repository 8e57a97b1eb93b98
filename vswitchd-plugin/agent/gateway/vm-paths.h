/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_VM_PATHS_H
#define AGENT_GATEWAY_VM_PATHS_H 1

/* Which of a VM's paths to arrays are live, and which are lost.
 * =============================================================
 *
 * Here a path is an array's address.  It is live while a gateway of any host
 * has an I/O queue to it.
 *
 * A path is lost when it fails the check of path-checks.h, or when the guest
 * repeats a request that has led to no live queue.  Linux gives up after ten
 * minutes.  The path stays lost until it is live, the VM stops, or the address
 * is no array's any more.
 *
 * The lost paths are in the port's binding.  The next agent reads them there,
 * and so does a host that the VM may move to.
 *
 * Place: agent/cm/cm.c reports the requests.  The main loop runs it after the
 * gateways.
 *
 * Trust: a guest can make its own paths look lost, one for each array that it
 * may reach. */

#include <stdint.h>

struct port;
struct replica;
struct scope;
struct sset;

void vm_paths_note_request(const struct port *vm, const uint8_t array[16],
                           bool is_io, uint32_t attempt);
bool vm_paths_lacks(const struct port *vm, const uint8_t array[16]);
void vm_paths_lose(struct port *vm, const uint8_t array[16]);
void vm_paths_run(void);
void vm_paths_wait(void);
void vm_paths_read(const struct replica *, const struct scope *);
void vm_paths_find_live(const struct port *vm, struct sset *addresses);

#endif /* agent/gateway/vm-paths.h */
