/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_COMMANDS_TOP_H
#define CTL_COMMANDS_TOP_H 1

/* The command "top", which prints the agent's pvrdma/top.
 *
 * Place: main() runs it alone, without a database. */

int top_main(int argc, char *argv[]);

#endif /* ctl/commands/top.h */
