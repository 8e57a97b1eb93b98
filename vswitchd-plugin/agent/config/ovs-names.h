/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef AGENT_CONFIG_OVS_NAMES_H
#define AGENT_CONFIG_OVS_NAMES_H 1

/* The rows of the Open_vSwitch database by name, and what changed.
 * ================================================================
 *
 * A row does not know the rows that refer to it, so an update compares the
 * pointers of all bridges and ports.  It reads no other column of a row that
 * has not changed.  Whoever monitors a column that decides anything about a
 * port must track it, with ovsdb_idl_track_add_column().
 *
 * Place: ovs-view.c updates it after each ovsdb_idl_run().  The pointers are
 * good until the next.
 *
 * Thread-safety: one thread. */

#include "agent/util/scope.h"

struct ovsdb_idl;

/* The rows that have a name.  Each may be NULL. */
struct named_rows {
    const struct ovsrec_interface *iface;
    const struct ovsrec_port *port;         /* Of 'iface', or of that name. */
    const struct ovsrec_bridge *bridge;     /* Of 'port'. */
    const struct ovsrec_port *other_port;   /* Of that name, if not 'port'. */
    const struct ovsrec_bridge *namesake;   /* The bridge of that name. */
};

struct ovs_name {
    const char *name;
    struct named_rows rows;
    char *companion;            /* In force for a pvrdma port, or NULL. */

    struct named_rows found;    /* By the update under way. */
    bool is_uplink;
};

void ovs_names_update(struct ovsdb_idl *, struct scope *);
void ovs_names_clear(void);

struct ovs_name *ovs_names_lookup(const char *name);
struct selection ovs_names_select(const struct scope *);

#endif /* agent/config/ovs-names.h */
