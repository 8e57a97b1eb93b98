/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/gateway-routes.h"

#include <string.h>

#include "agent/path/array-sources.h"
#include "agent/port/registry.h"
#include "agent/uplink/uplinks.h"
#include "common/value.h"
#include "wire/gateway-msg.h"

struct search {
    struct gateway_config *config;
    struct path_port vm;        /* As if it were on this host. */
    const char *uplink;         /* The only one that counts, or NULL. */
    struct sset ended;          /* Addresses whose links are to end. */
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

static bool
is_ended(const struct search *search, const uint8_t array[16])
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;

    memcpy(&address, array, sizeof address);
    value_format_ip(&address, text);
    return sset_contains(&search->ended, text);
}

/* All sources are listed, so that a change of the host's routes ends no link.
 */
static void
add_routes(void *search_, const uint8_t array[16])
{
    const struct path_view *view = registry_get_view();
    const struct search *search = search_;
    struct gateway_config *config = search->config;
    struct array_sources sources;
    struct path_decision d;

    path_decide(view, &search->vm, array, PORT_QP_RC, &d);
    if (!d.by_gateway) {
        return;
    }
    array_sources_find(view, &search->vm, array, &sources);
    for (size_t i = 0; i < sources.n && config->n_routes < GATEWAY_MAX_ROUTES;
         i++) {
        const struct array_source *s = &sources.all[i];

        if (!strcmp(search->uplink, s->uplink->name)) {
            struct gateway_route *route = &config->routes[config->n_routes++];

            memcpy(route->array, array, sizeof route->array);
            memcpy(route->source, s->gid->raw, sizeof route->source);
            route->traffic_class = get_traffic_class(s->uplink);
            route->is_ending = is_ended(search, array);
        }
    }
}

/* 'vm' may be on another host, or down for a move.  Its QPs to 'gateway' fail
 * if it is down for another reason.  'ended' has addresses with blanks
 * between. */
void
gateway_routes_fill(struct gateway_config *config, const struct path_port *vm,
                    const struct path_port *gateway, const char *uplink,
                    const char *ended)
{
    struct search search = { .config = config, .vm = *vm, .uplink = uplink };

    search.vm.up = true;
    search.vm.host = gateway->host;
    sset_from_delimited_string(&search.ended, ended, " ");
    config->n_routes = 0;
    if (vm->vlan == gateway->vlan) {
        path_view_visit_gids(registry_get_view(), false, add_routes, &search);
    }
    sset_destroy(&search.ended);
}
