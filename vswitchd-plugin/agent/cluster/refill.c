/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/refill.h"

#include <string.h>

#include "openvswitch/poll-loop.h"
#include "ovsdb/pvrdma-idl.h"
#include "timeval.h"

/* An agent tries its next server after at most 8 s. */
#define REFILL_MS 30000

static bool had_row;            /* This host was there at the last reading. */
static bool was_away;           /* The connection has broken since. */
static long long int end;       /* Of the refill; 0: none is under way. */

/* Begins a refill if 'idl' has lost this host while it was not reached. */
void
refill_read(const struct ovsdb_idl *idl, const char *own_name)
{
    const struct pvrec_host *row;
    bool has_row = false;

    PVREC_HOST_FOR_EACH (row, idl) {
        has_row = has_row || !strcmp(row->name, own_name);
    }
    if (was_away && had_row && !has_row) {
        end = time_msec() + REFILL_MS;
    }
    had_row = has_row;
    was_away = false;
}

/* Returns true if a refill has just ended. */
bool
refill_run(bool is_connected)
{
    was_away = was_away || !is_connected;
    if (!end || time_msec() < end) {
        return false;
    }
    end = 0;
    return true;
}

void
refill_wait(void)
{
    if (end) {
        poll_timer_wait_until(end);
    }
}

bool
refill_is_under_way(void)
{
    return end != 0;
}
