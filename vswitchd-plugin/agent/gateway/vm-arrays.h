/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_VM_ARRAYS_H
#define AGENT_GATEWAY_VM_ARRAYS_H 1

/* The addresses of the arrays that a VM's port declares.
 * ======================================================
 *
 * common/array-names.h says which they are.  The guest asks for them, and for
 * the host NQN to connect with (wire/disks.h).
 *
 * Place: handlers.c passes the questions.  vm-paths.c watches the addresses.
 *
 * Trust: the NQN in a question is any text.  The answer grants nothing, since
 * the gateway has each Connect command judged. */

#include <stddef.h>

#include "wire/disks.h"

struct path_native;
struct port;
struct port_msg_hdr;
struct session;

size_t vm_arrays_find(const struct port *vm,
                      const struct path_native *found[DISKS_MAX_ADDRESSES]);
void vm_arrays_handle_question(struct session *, const struct port_msg_hdr *,
                               int fds[]);

#endif /* agent/gateway/vm-arrays.h */
