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
 * Place: the agent writes them; the agent and the switch's plug-in read them.
 *
 * Trust: a file may hold anything.  The caller checks the object's members. */

#include "openvswitch/json.h"

/* The last good options of each port and uplink: agent/config/last-good.h. */
#define STATE_FILE_OPTIONS "pvrdma-options.state"

/* The cluster's last policy: agent/cluster/last-policy.h. */
#define STATE_FILE_POLICY "pvrdma-policy.state"

/* The other hosts and their ports: agent/cluster/last-view.h. */
#define STATE_FILE_VIEW "pvrdma-view.state"

char *state_file_read(const char *name, struct json **);
char *state_file_write(const char *name, const struct json *);

struct json *state_file_decode(const char *text, size_t size);
const struct json *state_file_member(const struct json *, const char *name,
                                     enum json_type);

#endif /* common/state-file.h */
