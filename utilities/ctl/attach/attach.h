/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_ATTACH_ATTACH_H
#define CTL_ATTACH_ATTACH_H 1

/* The commands vm-attach and vm-detach.
 * =====================================
 *
 * They are a sequence of calls of virsh, pvrdma-vm and pvrdma-ctl itself, so
 * the program pvrdma-libvirt runs them: the Python package in this folder,
 * whose map is in __init__.py.
 *
 * Place: pvrdma-ctl.c. */

#include "db-ctl-base.h"

extern const struct ctl_command_syntax attach_commands[];

char *attach_find_program(void);
void attach_exec_if_named(char *const argv[], int command);

#endif /* ctl/attach/attach.h */
