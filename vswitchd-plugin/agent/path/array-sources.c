/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/path/array-sources.h"

#include <string.h>

#include "util.h"

static bool
is_ipv4(const uint8_t gid[16])
{
    static const uint8_t prefix[12] = { [10] = 0xff, [11] = 0xff };

    return !memcmp(gid, prefix, sizeof prefix);
}

/* Counts up to the usual length of a subnet. */
static unsigned int
count_common_bits(const uint8_t a[16], const uint8_t b[16])
{
    unsigned int n = 0, most = is_ipv4(a) ? 96 + 24 : 64;

    while (n < most && !((a[n / 8] ^ b[n / 8]) & 0x80 >> n % 8)) {
        n++;
    }
    return n;
}

/* Among routes with one prefix the host's choice wins.  Default routes say
 * little where each adapter has a table of its own, so among those the most
 * similar address wins. */
static unsigned int
rank(const struct path_route *route, bool is_own_vlan, unsigned int n_common)
{
    unsigned int choice = route->is_hosts_device + route->is_hosts_source;
    unsigned int class = route->prefix_len > 0 ? 3 + route->prefix_len
                         : is_own_vlan ? 2 + route->prefix_len : 0;

    return class << 16 | (unsigned int) is_own_vlan << 12
           | (route->prefix_len > 0 ? choice << 8 | n_common
                                    : n_common << 2 | choice);
}

/* Inserts 'new' behind those that are as good. */
static void
insert(struct array_sources *sources, struct array_source new)
{
    size_t i = 0;

    while (i < sources->n && sources->all[i].rank >= new.rank) {
        i++;
    }
    if (i < ARRAY_MAX_SOURCES) {
        sources->n = MIN(sources->n + 1, ARRAY_MAX_SOURCES);
        memmove(&sources->all[i + 1], &sources->all[i],
                (sources->n - i - 1) * sizeof new);
        sources->all[i] = new;
    }
}

static void
consider(const struct path_view *view, const struct path_native *array,
         const struct path_uplink *uplink, const struct hca_gid *gid,
         struct array_sources *sources)
{
    bool is_own_vlan = gid->vlan == sources->own_vlan;
    struct path_route route = { .prefix_len = -1 };

    if (!gid->v2 || gid->raw[0] == 0xfe || gid->vlan == HCA_VLAN_UNKNOWN
        || is_ipv4(gid->raw) != is_ipv4(array->gid)
        || path_view_has_port(view, gid->raw, true)
        || (array->has_wire_vlan && !is_own_vlan)) {
        return;
    }
    if (view->find_route) {
        view->find_route(gid, array->gid, &route);
    }
    if (!is_own_vlan && route.prefix_len < 0) {
        return;
    }
    if (!is_own_vlan
        && path_view_find_native(view, array->bridge, gid->vlan, array->gid)) {
        sources->shunned_vlan = gid->vlan;
        return;
    }
    insert(sources, (struct array_source) {
        uplink, gid, route,
        rank(&route, is_own_vlan, count_common_bits(gid->raw, array->gid)),
    });
}

static void
prefer_hosts_source(struct array_sources *sources)
{
    for (size_t i = 1; i < sources->n; i++) {
        const struct array_source one = sources->all[i];

        if (one.route.is_hosts_source) {
            memmove(&sources->all[1], &sources->all[0], i * sizeof one);
            sources->all[0] = one;
            return;
        }
    }
}

/* 'port' is of this host, or is to count as such. */
void
array_sources_find(const struct path_view *view, const struct path_port *port,
                   const uint8_t array[16], struct array_sources *sources)
{
    const struct path_native *native = path_view_find_native(
        view, port->bridge, port->vlan, array);

    sources->n = 0;
    sources->own_vlan = native && native->has_wire_vlan ? native->wire_vlan
                                                        : port->vlan;
    sources->shunned_vlan = -1;
    for (size_t i = 0; native && i < port->host->n_uplinks; i++) {
        const struct path_uplink *u = &port->host->uplinks[i];
        bool is_usable = u->up && !strcmp(u->bridge, port->bridge);

        for (size_t j = 0; is_usable && j < u->n_gids; j++) {
            consider(view, native, u, &u->gids[j], sources);
        }
    }
    if (sources->n && sources->all[0].route.is_hidden
        && sources->all[0].route.prefix_len > 0) {
        prefer_hosts_source(sources);
    }
}
