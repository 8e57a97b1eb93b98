/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_LAST_GOOD_H
#define AGENT_CONFIG_LAST_GOOD_H 1

/* The last good settings of each port and uplink.
 * ===============================================
 *
 * A mistake in the settings of an Interface that worked leaves the last good
 * value in force, also after a restart of the agent or of the host.  The
 * values are in STATE_FILE_OPTIONS, by the Interface's name:
 *
 *     {"version": 1,
 *      "vm1": {"uuid": "...", "type": "pvrdma", "options": {"max-qp": "64"},
 *              "peers": "vm2,vm3"}}
 *
 * An Interface that is called "version" has the member "/version".
 *
 * The UUID keeps a new Interface from inheriting from one of the same name.
 *
 * Place: ovs-view.c, which makes its configurations of these values.
 *
 * Thread-safety: one thread.
 *
 * Trust: what the file holds is validated like the database's values.  Without
 * usable values an Interface with a mistake stays down. */

#include "smap.h"

struct json;
struct ovsrec_interface;
struct scope;

struct last_good {
    struct smap options;        /* In force; port_options_parse() or
                                 * uplink_options_parse() accepts them. */
    char *error;                /* Why they are not the database's, or NULL. */
    char *peers;                /* pvrdma-allowed-peers in force, or NULL. */
    bool opened;                /* A list of peers was removed. */
    struct json *record;        /* Its member of the file. */
};

void last_good_update(const struct scope *);
const struct last_good *last_good_lookup(const char *interface);
void last_good_clear(void);

struct last_good *last_good_create(const struct ovsrec_interface *,
                                   const struct json *old_record);
void last_good_destroy(struct last_good *);

#endif /* agent/config/last-good.h */
