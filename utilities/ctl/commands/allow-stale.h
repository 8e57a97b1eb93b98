/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_COMMANDS_ALLOW_STALE_H
#define CTL_COMMANDS_ALLOW_STALE_H 1

/* The command "allow-stale", which calls the agent's pvrdma/allow-stale.
 *
 * The permission lifts the mark in the VM's device.  Nothing stores it, so it
 * cannot apply to a later resumption. */

int allow_stale_main(int argc, char *argv[]);

#endif /* ctl/commands/allow-stale.h */
