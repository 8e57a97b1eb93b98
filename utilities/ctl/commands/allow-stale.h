/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_COMMANDS_ALLOW_STALE_H
#define CTL_COMMANDS_ALLOW_STALE_H 1

/* The commands "allow-stale" and "allow-stuck", which call the agent's
 * commands of those names.
 *
 * Nothing stores such a permission, so it cannot apply to a later resumption
 * or a later VM. */

int allow_stale_main(int argc, char *argv[]);

#endif /* ctl/commands/allow-stale.h */
