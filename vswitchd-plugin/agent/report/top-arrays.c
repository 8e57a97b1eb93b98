/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/top-arrays.h"

#include <stdlib.h>

#include "agent/gateway/gateways.h"
#include "agent/port/port.h"
#include "agent/report/cpu-wait.h"
#include "agent/report/gateway-report.h"
#include "agent/report/report-private.h"
#include "base/clock.h"
#include "common/ovs-compat.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/shash.h"
#include "util.h"

/* A gateway with work reports each second, unless it is stopped. */
#define STALE_MS 3000

/* Returns what 'g' and its VM's device have waited for a processor. */
static uint64_t
get_waited_ns(const struct gateway *g)
{
    struct port *vm = gateways_find_vm(g);

    return (g->port ? cpu_wait_get_ns(g->port) : 0)
           + (vm ? cpu_wait_get_ns(vm) : 0);
}

/* Adds a malloc()ed first reading for each gateway to 'waits'. */
void
top_arrays_begin(struct shash *waits)
{
    const struct gateway *g = NULL;

    HMAP_FOR_EACH (g, node, gateways_get_all()) {
        uint64_t ns = get_waited_ns(g);

        shash_add(waits, g->name, xmemdup(&ns, sizeof ns));
    }
}

static int64_t
get_waited_percent(const struct gateway *g, const struct shash *waits,
                   long long int ms)
{
    const uint64_t *before = shash_find_data(waits, g->name);
    uint64_t ns = get_waited_ns(g);

    return before && ns > *before
           ? (int64_t) (100 * (ns - *before) / (ms * CLOCK_NS_PER_MS)) : 0;
}

/* A gateway's figures are untrusted, and the result must fit JSON. */
static int64_t
divide(uint64_t a, uint64_t b)
{
    return b ? (int64_t) MIN(a / b, INT64_MAX) : 0;
}

static struct json *
make_row(const struct gateway *g, const struct gateway_account *account)
{
    const struct gateway_status *status = g->process.status;
    const struct gateway_work *work = &account->recent;
    uint64_t ms = status->counted_ms > clock_now_ms() - STALE_MS
                  ? status->recent_ms : 0;
    struct json *row = json_object_create();
    char text[INET6_ADDRSTRLEN];
    uint32_t oldest_s = 0;
    uint64_t n = 0;

    for (size_t i = 0; ms && i < GATEWAY_N_OPS; i++) {
        n += work->n_commands[i];
    }
    for (uint32_t i = 0; i < status->n_links; i++) {
        if (!memcmp(status->links[i].route.array, account->array, 16)) {
            oldest_s = MAX(oldest_s, status->links[i].oldest_s);
        }
    }
    json_object_put_string(row, "port", g->vm);
    json_object_put_string(row, "peer",
                           gateway_report_address(account->array, text));
    json_object_put_string(row, "path", TOP_ARRAY_PATH);
    json_object_put_string(row, "uplink", g->uplink);
    put_int(row, "commands_s", divide(1000 * n, ms));
    put_int(row, "read_bytes_s",
            divide(1000 * work->n_bytes[GATEWAY_READ], ms));
    put_int(row, "write_bytes_s",
            divide(1000 * work->n_bytes[GATEWAY_WRITE], ms));
    put_int(row, "array_us", divide(work->array_ns / CLOCK_NS_PER_US, n));
    put_int(row, "gateway_us", divide(work->gateway_ns / CLOCK_NS_PER_US, n));
    put_int(row, "oldest_s", oldest_s);
    return row;
}

/* Returns an array of the rows of the port 'only', or of all, by VM.  'waits'
 * was read 'ms' ago. */
struct json *
top_arrays_end(const struct shash *waits, long long int ms, const char *only)
{
    struct shash rows = SHASH_INITIALIZER(&rows);
    struct json *array = json_array_create_empty();
    const struct gateway *g = NULL;

    HMAP_FOR_EACH (g, node, gateways_get_all()) {
        const struct gateway_status *status = g->process.status;
        int64_t percent = get_waited_percent(g, waits, ms);

        for (uint32_t i = 0;
             i < status->n_accounts && (!only || !strcmp(only, g->vm)); i++) {
            struct json *row = make_row(g, &status->accounts[i]);

            put_int(row, "waited_percent", percent);
            shash_add_nocopy(&rows, xasprintf("%s\t%s\t%s\t%"PRIu32, g->vm,
                                              g->uplink, g->name, i), row);
        }
    }

    const struct shash_node **nodes = shash_sort(&rows);
    for (size_t i = 0; i < shash_count(&rows); i++) {
        json_array_add(array, nodes[i]->data);
    }
    free((void *) nodes);
    shash_destroy(&rows);
    return array;
}

static const struct json *
get(const struct json *row, const char *name)
{
    return shash_find_data(json_object(row), name);
}

static double
get_number(const struct json *row, const char *name)
{
    return (double) json_integer(get(row, name));
}

/* Appends a table of those 'rows' that have TOP_ARRAY_PATH, if any. */
void
top_arrays_format(const struct json *rows, struct ds *ds)
{
    bool is_first = true;

    for (size_t i = 0; i < json_array_size(rows); i++) {
        const struct json *row = json_array_at(rows, i);

        if (strcmp(json_string(get(row, "path")), TOP_ARRAY_PATH) != 0) {
            continue;
        }
        if (is_first) {
            ds_put_format(ds, "\n%-15s %-15s %-8s %7s %7s %7s %8s %6s %6s "
                          "%8s\n", "vm", "array", "uplink", "iops", "rd-MB/s",
                          "wr-MB/s", "array-ms", "gw-ms", "oldest",
                          "cpu-wait");
            is_first = false;
        }
        ds_put_format(ds, "%-15s %-15s %-8s %7.0f %7.1f %7.1f %8.2f %6.2f "
                      "%5.0fs %7.0f%%\n", json_string(get(row, "port")),
                      json_string(get(row, "peer")),
                      json_string(get(row, "uplink")),
                      get_number(row, "commands_s"),
                      get_number(row, "read_bytes_s") / 1e6,
                      get_number(row, "write_bytes_s") / 1e6,
                      get_number(row, "array_us") / 1e3,
                      get_number(row, "gateway_us") / 1e3,
                      get_number(row, "oldest_s"),
                      get_number(row, "waited_percent"));
    }
}
