/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RELAY_JAIL_H
#define RELAY_JAIL_H 1

/* Confinement of the relay.
 * =========================
 *
 * The relay needs only the descriptors that it has or is handed.  A relay that
 * root started takes an empty, deleted directory as its root, if it may, and
 * becomes JAIL_USER, or "nobody" on a host without that user.  Every relay
 * then drops all capabilities, sets no_new_privs and loads a seccomp
 * allow-list that has no call to name a file, make a socket or start a
 * program.
 *
 * Place: ovs-pvrdma-relay.c, after it has opened everything.  relay.c
 * reads the exit status.
 *
 * Thread-safety: no other thread may exist. */

#define JAIL_USER "pvrdma-relay"

/* Exit status of the relay's first process: the relay runs, but the system
 * refused a step of its confinement. */
#define JAIL_EXIT_INCOMPLETE 3

bool jail_enter(const char *socket_path);

#endif /* relay/jail.h */
