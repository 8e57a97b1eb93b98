/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_JOIN_JOIN_H
#define CTL_JOIN_JOIN_H 1

/* The commands "host-join" and "host-leave".
 * ==========================================
 *
 * Each changes two databases, this host's Open_vSwitch and the cluster's
 * Pvrdma, and so runs outside pvrdma-ctl's transaction.  Each checks all that
 * it can before its first change.  "host-join" takes its changes back if a
 * later step fails or a signal arrives.
 *
 *     request.c    the command line
 *     address.c    the spellings of a remote; this host's address
 *     host.c       the Open_vSwitch database and the agent
 *     database.c   the Pvrdma database and the other hosts
 *     join.c       the steps of "host-join"
 *     leave.c      the steps of "host-leave"
 *
 * Place: main() calls join_main() or leave_main().
 *
 * Trust: any host can write the rows and hellos that are read here.  Messages
 * are escaped on output. */

struct shash;

/* The change was made, but something is left to the operator. */
#define JOIN_EXIT_INCOMPLETE 2

int join_main(int argc, char *argv[], const struct shash *options,
              const char *db);
int leave_main(int argc, char *argv[], const struct shash *options,
               const char *db);

#endif /* ctl/join/join.h */
