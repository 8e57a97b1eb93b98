/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/refusals.h"

#include <inttypes.h>
#include <string.h>

#include "agent/port/session.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "wire/counters.h"

static_assert(PORT_N_REFUSALS == N_REFUSALS, "port.h counts all kinds");

#define PREFIX "refused_"

static const char *const keys[N_REFUSALS] = {
    [REFUSAL_QPS] = PREFIX "qps",
    [REFUSAL_CQS] = PREFIX "cqs",
    [REFUSAL_MRS] = PREFIX "mrs",
    [REFUSAL_CHANNELS] = PREFIX "channels",
    [REFUSAL_PINNED] = PREFIX "pinned",
    [REFUSAL_GROUPS] = PREFIX "groups",
    [REFUSAL_LISTENERS] = PREFIX "listeners",
    [REFUSAL_DESCRIPTORS] = PREFIX "descriptors",
    [REFUSAL_MEMORY] = PREFIX "memory",
    [REFUSAL_ADDRESSES] = PREFIX "addresses",
    [REFUSAL_PATHS] = PREFIX "paths",
};

static void
add_session(uint64_t sums[N_REFUSALS], const struct session *s)
{
    struct counters_head *head = s->counters;

    for (int i = 0; head && i < N_REFUSALS; i++) {
        sums[i] += atomic_load_explicit(&head->n_refusals[i],
                                        memory_order_relaxed);
    }
}

/* Keeps the counts of 's', which ends, in its port. */
void
refusals_session_gone(const struct session *s)
{
    add_session(s->port->past_refusals, s);
}

/* Raises the 'peak_refusals' of 'port' to its present counts.  The peaks never
 * decrease, even if a guest lowers the numbers in its page. */
void
refusals_update_peaks(struct port *port)
{
    uint64_t sums[N_REFUSALS];
    const struct session *s;

    memcpy(sums, port->past_refusals, sizeof sums);
    LIST_FOR_EACH (s, node, &port->sessions) {
        add_session(sums, s);
    }
    for (int i = 0; i < N_REFUSALS; i++) {
        port->peak_refusals[i] = MAX(port->peak_refusals[i], sums[i]);
    }
}

/* Returns the name of 'kind', one of REFUSAL_*. */
const char *
refusals_get_name(int kind)
{
    return keys[kind] + strlen(PREFIX);
}

/* Adds a member to the object 'json' for each kind of refusal that has
 * occurred on 'port'. */
void
refusals_put(struct json *json, const struct port *port)
{
    uint64_t sums[N_REFUSALS];
    const struct session *s;

    memcpy(sums, port->past_refusals, sizeof sums);
    LIST_FOR_EACH (s, node, &port->sessions) {
        add_session(sums, s);
    }
    for (int i = 0; i < N_REFUSALS; i++) {
        if (sums[i]) {
            json_object_put(json, keys[i],
                            json_integer_create((long long int) sums[i]));
        }
    }
}

/* Appends a line with what refusals_put() added to 'port', if anything. */
void
refusals_format(struct ds *ds, const struct json *port)
{
    size_t start = ds->length;

    for (int i = 0; i < N_REFUSALS; i++) {
        const struct json *n = shash_find_data(json_object(port), keys[i]);

        if (n) {
            ds_put_format(ds, "%s%s %"PRId64,
                          ds->length == start ? "  refused: " : ", ",
                          keys[i] + strlen(PREFIX), json_integer(n));
        }
    }
    if (ds->length != start) {
        ds_put_char(ds, '\n');
    }
}
