/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_ATTACH_ATTACH_H
#define CTL_ATTACH_ATTACH_H 1

/* The commands vm-attach, vm-detach, bundle and qemu-build.
 * =========================================================
 *
 * They are sequences of calls of other programs, so the Python program
 * pvrdma-libvirt runs them.  The first two are the package in this folder,
 * whose map is in __init__.py, the third is monitoring/bundle.py, and the last
 * is ctl/qemu.  The package also takes "top" and "ping" to another host.
 *
 * Place: pvrdma-ctl.c, and the doctor. */

#include "db-ctl-base.h"

struct svec;

extern const struct ctl_command_syntax attach_commands[];

int attach_ask(const char *question, int timeout_ms, struct svec *lines);
void attach_exec_if_named(char *const argv[], int command);

#endif /* ctl/attach/attach.h */
