/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_HOST_BACKUP_H
#define AGENT_CONFIG_HOST_BACKUP_H 1

/* The host's settings when conf.db has been deleted.
 * ==================================================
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
 * Place: ovs-view.c runs it.  agent/cluster/realise.c waits for it.
 *
 * Thread-safety: one thread.
 *
 * Trust: the file may hold anything.  It is restored whole or not at all. */

struct ovsdb_idl;
struct scope;

void host_backup_init(struct ovsdb_idl *);
void host_backup_destroy(void);
void host_backup_run(void);
void host_backup_wait(void);

const char *host_backup_get_hold(void);
void host_backup_update(bool has_database, const struct scope *);

#endif /* agent/config/host-backup.h */
