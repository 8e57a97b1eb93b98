/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_HOST_BACKUP_H
#define AGENT_CONFIG_HOST_BACKUP_H 1

/* The host's settings when conf.db, or a row of it, has been deleted.
 * ===================================================================
 *
 * Proxmox VE deletes conf.db at each boot.  A host with a Pvrdma database
 * would then leave its cluster, or get its defined ports back without the
 * host's own restrictions.  So such a host keeps a copy in STATE_FILE_HOST:
 *
 *     {"version": 1, "database": UUID of the Open_vSwitch row,
 *      ...the members of host-rows.h}
 *
 * A database with another UUID gets the copy in one transaction, before the
 * agent acts on that database.  A new database that names another host or
 * another cluster does not: the disk may be a clone.
 *
 * A port or uplink that vanishes while it is defined, as by "ifreload -a", is
 * repaired from the copy.  The agent meanwhile follows only the other ports,
 * and so never sees it missing.  The definition could not replace the copy: it
 * lacks the host's own restrictions, and a new agent may not know it yet.  A
 * repair that the server refuses is given up, and the port is then removed.
 *
 * Place: ovs-view.c runs it.  agent/cluster/realise.c waits for it, and is the
 * judge of what is defined.
 *
 * Thread-safety: one thread.
 *
 * Trust: the file may hold anything.  It is restored whole or not at all. */

#include "agent/config/host-rows.h"

struct ovsdb_idl;
struct scope;

void host_backup_init(struct ovsdb_idl *);
void host_backup_destroy(void);
void host_backup_set_judge(host_rows_judge *);
void host_backup_run(const struct scope *changes);
void host_backup_wait(void);

const char *host_backup_get_hold(void);
bool host_backup_is_repairing(void);
bool host_backup_find_intact(const struct scope *changes,
                             struct scope *intact);
void host_backup_update(bool has_database, const struct scope *);

#endif /* agent/config/host-backup.h */
