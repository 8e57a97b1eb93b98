/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_UNDONE_H
#define AGENT_CLUSTER_UNDONE_H 1

/* Settings that were made by hand on a defined port or uplink, and put back.
 * ==========================================================================
 *
 * ovs-vsctl reports success for such a setting.  So the last one of each port
 * stays as that port's warning, with the command that makes it last, until the
 * definition changes.  That of an uplink is shown on the ports of its switch.
 *
 * Place: ovs-rows.c notes, realise.c expires, and port.c shows them.
 *
 * Thread-safety: one thread. */

struct definition;
struct ds;
struct ovsrec_port;
struct smap;

void undone_note(const struct definition *, const struct smap *options,
                 const struct ovsrec_port *);
void undone_forget(const char *name);
void undone_put_warning(const char *bridge, const char *port, struct ds *);

#endif /* agent/cluster/undone.h */
