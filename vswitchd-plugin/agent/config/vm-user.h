/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_VM_USER_H
#define AGENT_CONFIG_VM_USER_H 1

/* The user that runs the devices of VMs.
 * ======================================
 *
 * A guest cannot get at the descriptors of its device process, so that process
 * may hold what a guest's own process may not.  The agent recognizes it by the
 * user that the table Open_vSwitch names:
 *
 *     external_ids:pvrdma-vm-user     a name or a number; empty: no user;
 *                                     default: VM_USER_DEFAULT, if it exists
 *                                     and is not root
 *
 * Place: the main loop configures it.  agent/port/session.c compares it with a
 * session's SO_PEERCRED; agent/port/port-socket.c admits it to port sockets.
 *
 * Trust: the setting is the operator's.  Nothing that an endpoint sends has a
 * part in it. */

#include <sys/types.h>

#define VM_USER_DEFAULT "pvrdma-vm"
#define VM_USER_NONE ((uid_t) -1)

void vm_user_configure(const char *setting);
void vm_user_run(void);
void vm_user_wait(void);

uid_t vm_user_get(void);
bool vm_user_is_named(void);
const char *vm_user_get_problem(void);

#endif /* agent/config/vm-user.h */
