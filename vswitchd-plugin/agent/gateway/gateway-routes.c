/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/gateway-routes.h"

#include <string.h>

#include "agent/port/registry.h"
#include "agent/uplink/uplinks.h"
#include "wire/gateway-msg.h"

struct search {
    struct gateway_config *config;
    struct path_port vm;        /* As if it were on this host. */
};

static uint8_t
get_traffic_class(const struct path_uplink *uplink)
{
    for (size_t i = 0; i < uplinks_count(); i++) {
        if (!strcmp(uplinks_get(i)->name, uplink->name)) {
            return uplinks_get(i)->options.traffic_class;
        }
    }
    return 0;
}

static void
add_routes(void *search_, const uint8_t array[16])
{
    const struct path_view *view = registry_get_view();
    struct path_source sources[PATH_MAX_SOURCES];
    const struct search *search = search_;
    struct gateway_config *config = search->config;
    struct path_decision d;

    path_decide(view, &search->vm, array, PORT_QP_RC, &d);

    size_t n = d.by_gateway
               ? path_find_sources(view, &search->vm, array, sources) : 0;
    for (size_t i = 0; i < n && config->n_routes < GATEWAY_MAX_ROUTES; i++) {
        struct gateway_route *route = &config->routes[config->n_routes++];

        memcpy(route->array, array, sizeof route->array);
        memcpy(route->source, sources[i].gid, sizeof route->source);
        route->traffic_class = get_traffic_class(sources[i].uplink);
    }
}

/* 'vm' may be on another host, or down for a move.  Its QPs to 'gateway' fail
 * if it is down for another reason. */
void
gateway_routes_fill(struct gateway_config *config, const struct path_port *vm,
                    const struct path_port *gateway)
{
    struct search search = { config, *vm };

    search.vm.up = true;
    search.vm.host = gateway->host;
    config->n_routes = 0;
    if (vm->vlan == gateway->vlan) {
        path_view_visit_gids(registry_get_view(), false, add_routes, &search);
    }
}
