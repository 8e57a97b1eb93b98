/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DEFINITIONS_INHERIT_H
#define CTL_DEFINITIONS_INHERIT_H 1

/* What ports inherit from their groups.
 * =====================================
 *
 * Agents of every version enforce Port:vlan and Port:allowed_peers, so a
 * group's values are copied there.  Port:inherited records the copy.  A column
 * that differs from the record is the port's own, whichever command or client
 * wrote it.
 *
 * Place: pvrdma-ctl.c calls inherit_run() after the last command, in the same
 * transaction.  It does nothing unless a prerequisite called inherit_pre().
 *
 * Thread-safety: one thread. */

#include <stddef.h>

struct ctl_context;
struct pvrec_port;

/* inherit.c */
void inherit_pre(struct ctl_context *);
void inherit_run(struct ctl_context *);

/* inherit-record.c */
bool inherit_owns_vlan(const struct pvrec_port *);
bool inherit_owns_peers(const struct pvrec_port *);
void inherit_forget(const struct pvrec_port *, const char *key);
char *inherit_join(char *const *strings, size_t n);

#endif /* ctl/definitions/inherit.h */
