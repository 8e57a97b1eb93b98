/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include <string.h>

#include "agent/path/array-sources.h"
#include "test-agent.h"
#include "util.h"

enum { OWN = 100, OTHER = 200, NONE = -1, DEFAULT = 0 };

/* An address 192.0.NET.1 of the host, and its route to 192.0.9.50. */
struct address {
    uint8_t net;
    uint16_t vlan;
    struct path_route route;
};

static const struct address *addresses;

static void
find_route(const struct hca_gid *from, const uint8_t to[16] OVS_UNUSED,
           struct path_route *route)
{
    *route = addresses[addresses[0].net != from->raw[14]].route;
}

/* Returns the net of the best of two addresses, or 0 if neither is a source.
 * The array has 'wire_vlan' unless that is NONE, and is 'also_on' a VLAN. */
static int
choose(const struct address two[2], int wire_vlan, uint16_t also_on)
{
    const struct path_native array = {
        .bridge = "dvs0", .vlan = OWN, .is_nvme = true,
        .gid = { [10] = 0xff, 0xff, 192, 0, 9, 50 },
        .has_wire_vlan = wire_vlan != NONE, .wire_vlan = wire_vlan,
    };
    struct path_native twin = array;
    struct hca_gid gids[2];
    struct path_uplink uplinks[2];
    const struct path_host host = { .uplinks = uplinks, .n_uplinks = 2 };
    const struct path_port port = { .bridge = "dvs0", .vlan = OWN,
                                    .host = &host };
    struct array_sources sources;
    struct path_view view;

    for (size_t i = 0; i < 2; i++) {
        gids[i] = (struct hca_gid) {
            .raw = { [10] = 0xff, 0xff, 192, 0, two[i].net, 1 },
            .v2 = true, .vlan = two[i].vlan,
        };
        uplinks[i] = (struct path_uplink) { .bridge = "dvs0", .up = true,
                                            .gids = &gids[i], .n_gids = 1 };
    }
    addresses = two;
    twin.vlan = also_on;
    path_view_init(&view);
    view.find_route = find_route;
    path_view_add_native(&view, &array);
    path_view_add_native(&view, &twin);
    array_sources_find(&view, &port, array.gid, &sources);
    path_view_uninit(&view);
    return sources.n ? sources.all[0].gid->raw[14] : 0;
}

static void
test_array_sources(void)
{
    static const struct {
        int best;
        struct address two[2];
        int wire_vlan;
        uint16_t also_on;
    } cases[] = {
#define ROUTE(LENGTH, ...) { .prefix_len = (LENGTH), __VA_ARGS__ }
        /* A route beats a similar address, and a longer prefix wins. */
        { 1, { { 1, OWN, ROUTE(24) }, { 9, OWN, ROUTE(NONE) } }, NONE, 0 },
        { 1, { { 1, OWN, ROUTE(25) }, { 9, OWN, ROUTE(24) } }, NONE, 0 },
        { 1, { { 1, OTHER, ROUTE(8) }, { 9, OWN, ROUTE(DEFAULT) } }, NONE, 0 },
        { 1, { { 1, OWN, ROUTE(16, .is_hosts_device = true) },
               { 9, OWN, ROUTE(16) } }, NONE, 0 },

        /* A rule hides the longer prefix, also for another VLAN. */
        { 1, { { 1, OWN, ROUTE(DEFAULT, .is_hosts_source = true) },
               { 9, OWN, ROUTE(24, .is_hidden = true) } }, NONE, 0 },
        { 1, { { 1, OTHER, ROUTE(DEFAULT, .is_hosts_source = true) },
               { 9, OWN, ROUTE(24, .is_hidden = true) } }, NONE, 0 },
        { 1, { { 1, OWN, ROUTE(8, .is_hidden = true) },
               { 9, OWN, ROUTE(NONE) } }, NONE, 0 },

        /* What release 0.7.0 reaches, it reaches in the same way. */
        { 8, { { 1, OWN, ROUTE(NONE) }, { 8, OWN, ROUTE(NONE) } }, NONE, 0 },
        { 1, { { 1, OWN, ROUTE(NONE) }, { 9, OTHER, ROUTE(DEFAULT) } },
          NONE, 0 },
        { 1, { { 1, OWN, ROUTE(24) }, { 9, OTHER, ROUTE(24) } }, NONE, 0 },

        /* Another VLAN needs a route, and must not be another tenant's. */
        { 0, { { 1, OTHER, ROUTE(NONE) }, { 9, 0, ROUTE(NONE) } }, NONE, 0 },
        { 0, { { 1, 0, ROUTE(NONE) }, { 9, OTHER, ROUTE(24) } }, NONE, OTHER },
        { 9, { { 1, OWN, ROUTE(25) }, { 9, OTHER, ROUTE(24) } },
          OTHER, OTHER },
        { 0, { { 1, OWN, ROUTE(25) }, { 9, OTHER, ROUTE(24) } }, 7, 0 },
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct address *two = cases[i].two;
        const struct address swapped[] = { two[1], two[0] };

        CU_ASSERT_EQUAL(choose(two, cases[i].wire_vlan, cases[i].also_on),
                        cases[i].best);
        CU_ASSERT_EQUAL(choose(swapped, cases[i].wire_vlan, cases[i].also_on),
                        cases[i].best);
    }
}

CU_TestInfo array_sources_tests[] = {
    { "the best source", test_array_sources },
    CU_TEST_INFO_NULL,
};
