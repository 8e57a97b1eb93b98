/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_HOST_NAMES_H
#define COMMON_HOST_NAMES_H 1

/* Hosts' names in place of their UUIDs, in messages.
 * ==================================================
 *
 * A host is known by its system-id, which the packages of Open vSwitch make a
 * UUID.  Code, JSON and metrics keep that id.  Text for people gets the
 * hostname on its way out, except where the reader has to type the id.
 *
 * Place: sinks.c, appctl.c and the doctor's output.  The agent and pvrdma-ctl
 * supply the table Host.
 *
 * Thread-safety: only programs with one thread call host_names_add().
 *
 * Trust: each host writes its own hostname.  One that another host has too, as
 * its hostname or its id, is not used. */

bool host_names_is_hostname(const char *name);
void host_names_clear(void);
void host_names_add(const char *id, const char *hostname);
char *host_names_apply(char *text);

#endif /* common/host-names.h */
