/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_STATE_FILE_H
#define COMMON_STATE_FILE_H 1

/* Files that outlive the agent and a reboot.
 * ==========================================
 *
 * A state file holds one JSON object and lies beside Open vSwitch's database,
 * in ovs_dbdir():
 *
 *     PVRDMA STATE <SHA-1 of the rest, in hexadecimal>\n
 *     {...}\n
 *
 * It is replaced as a whole.  The hash reveals damage that leaves valid JSON.
 *
 * The member "version" numbers the object's format.  Releases 0.2.0 and 0.3.0
 * wrote the options and the policy without it, which counts as version 1.
 * Those releases also ignore the member, so a later format must either be safe
 * for them to read, or lack the members that they need.  The first line is the
 * same in all versions.
 *
 * A file of an unknown version is not used.  Before it would be replaced or
 * removed, it is renamed to NAME.vVERSION.
 *
 * Until new contents are on the disk, they are in NAME.pending in
 * ovs_rundir(), which readers prefer.  An empty object there stands for the
 * file's removal.
 *
 * Place: agent/config/state-writer.c writes them; the agent and the switch's
 * plug-in read them.
 *
 * Thread-safety: one thread, except for state_file_store().
 *
 * Trust: a file may hold anything.  The caller checks the object's members. */

#include "openvswitch/json.h"

#define STATE_FILE_VERSION_KEY "version"

/* The last good options of each port and uplink: agent/config/last-good.h. */
#define STATE_FILE_OPTIONS "pvrdma-options.state"
#define STATE_FILE_OPTIONS_VERSION 1

/* The cluster's last policy: agent/cluster/last-policy.h. */
#define STATE_FILE_POLICY "pvrdma-policy.state"
#define STATE_FILE_POLICY_VERSION 2

/* The host's own settings and ports: agent/config/host-backup.h. */
#define STATE_FILE_HOST "pvrdma-host.state"
#define STATE_FILE_HOST_VERSION 1

/* The last state of each port's VM: agent/port/staleness.h. */
#define STATE_FILE_VMS "pvrdma-vms.state"
#define STATE_FILE_VMS_VERSION 1

/* The other hosts and their ports: agent/cluster/last-view.h. */
#define STATE_FILE_VIEW "pvrdma-view.state"

char *state_file_read(const char *name, struct json **);
char *state_file_read_version(const char *name, int version, struct json **);
char *state_file_remove(const char *name);

[[nodiscard]] int state_file_set_aside(const char *name);
[[nodiscard]] int state_file_store(const char *name, const char *text);
bool state_file_read_pending(const char *name, struct json **);
void state_file_set_pending(const char *name, const char *text);
void state_file_drop_pending(const char *name);

char *state_file_encode(const struct json *);
struct json *state_file_decode(const char *text, size_t size);
const struct json *state_file_member(const struct json *, const char *name,
                                     enum json_type);

const char *state_file_options_key(const char *interface);
const struct json *state_file_find_options(const struct json *,
                                           const char *interface);

#endif /* common/state-file.h */
