/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/grace-period.h"

#include <string.h>

#include "common/ovs-compat.h"
#include "common/state-file.h"
#include "openvswitch/poll-loop.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "timeval.h"
#include "uuid.h"

/* An agent tries its next server after at most 8 s. */
#define MIN_MS 30000

/* A host that the old database knew may be gone for good. */
#define MAX_MS 600000

static struct uuid own_row;     /* At the last reading; zero if it had none. */
static bool was_away;           /* The connection has broken since. */

/* The hosts of the last reading, and in the period those still missing. */
static struct sset known = SSET_INITIALIZER(&known);

/* Those of them whose agents have written to the present database. */
static struct sset present = SSET_INITIALIZER(&present);

static long long int start;     /* Of the period. */
static long long int end;       /* Of the period; 0: none is open. */

static void
begin(void)
{
    start = time_msec();
    end = start + MAX_MS;
}

/* Begins the period if 'idl' has lost this host's row while it was not
 * reached, and shortens the period once no host is missing. */
void
grace_period_read(const struct ovsdb_idl *idl, const char *own_name)
{
    const struct pvrec_host *row;

    if (was_away && !uuid_is_zero(&own_row)
        && !pvrec_host_get_for_uuid(idl, &own_row)) {
        begin();
    }
    was_away = false;
    uuid_zero(&own_row);
    sset_clear(&present);
    if (!end) {
        sset_clear(&known);
    }
    PVREC_HOST_FOR_EACH (row, idl) {
        if (!strcmp(row->name, own_name)) {
            own_row = row->header_.uuid;
        } else if (row->instance[0]) {
            sset_add(&known, row->name);
            sset_add(&present, row->name);
        }
    }
    if (end && sset_count(&present) == sset_count(&known)) {
        end = start + MIN_MS;
    }
}

/* Returns what the next agent needs to recognize or continue the period. */
struct json *
grace_period_save(void)
{
    struct json *json = json_object_create();
    struct json *hosts = json_array_create_empty();
    const char *name;

    SSET_FOR_EACH (name, &known) {
        json_array_add(hosts, json_string_create(name));
    }
    json_object_put(json, "hosts", hosts);
    json_object_put_format(json, "row", UUID_FMT, UUID_ARGS(&own_row));
    json_object_put(json, "under-way", json_boolean_create(end != 0));
    return json;
}

/* Goes on from what grace_period_save() returned.  With NULL, as for
 * another cluster's database, no host is awaited. */
void
grace_period_restore(const struct json *json)
{
    const struct json *hosts = state_file_member(json, "hosts", JSON_ARRAY);
    const struct json *row = state_file_member(json, "row", JSON_STRING);

    sset_clear(&known);
    if (!hosts || !row || !uuid_from_string(&own_row, json_string(row))) {
        return;
    }
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const struct json *name = json_array_at(hosts, i);

        if (name->type == JSON_STRING) {
            sset_add(&known, json_string(name));
        }
    }
    was_away = true;
    if (state_file_member(json, "under-way", JSON_TRUE)) {
        begin();
    }
}

/* Returns true if the period has just ended. */
bool
grace_period_run(bool is_connected)
{
    was_away = was_away || !is_connected;
    if (!end || time_msec() < end) {
        return false;
    }
    end = 0;
    return true;
}

void
grace_period_wait(void)
{
    if (end) {
        poll_timer_wait_until(end);
    }
}

bool
grace_period_is_open(void)
{
    return end != 0;
}

/* Has the database yet to hear from 'host'? */
bool
grace_period_awaits(const char *host)
{
    return end && sset_contains(&known, host)
           && !sset_contains(&present, host);
}
