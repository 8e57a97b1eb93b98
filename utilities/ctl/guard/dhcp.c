/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Ports whose guests get less by DHCP than their definitions say, and guests
 * whose routes a change adds or takes away.
 *
 * The vmxnet3 drops TCP, so a route to an array ends the guest's TCP to that
 * address.  No host can see whether a guest has any, so this only warns. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "common/peer-list.h"
#include "common/port-options.h"
#include "common/value.h"
#include "ctl/db/pvctl.h"
#include "ctl/guard/change.h"
#include "packets.h"
#include "util.h"

#define MAX_LISTED 8            /* Ports, or addresses, in a warning. */

static bool
keeps(const struct port_state *old, const struct port_state *new,
      const char *key)
{
    return old && nullable_string_is_equal(smap_get(&old->options, key),
                                           smap_get(&new->options, key));
}

static void
check_port(struct change *c, const struct port_state *port)
{
    const struct port_state *old = shash_find_data(&c->old->ports, port->name);
    struct port_options options;

    if (!smap_get(&port->options, "dhcp")
        || (keeps(old, port, "dhcp") && keeps(old, port, "ip"))) {
        return;
    }

    char *error = port_options_parse(port->name, &port->options, &options);
    if (!error && options.dhcp && options.n_ips > 1) {
        change_warn(c, PORT_STATE_FMT": DHCP gives only "IP_FMT"; set the "
                    "port's other addresses in the guest",
                    PORT_STATE_ARGS(port), IP_ARGS(options.dhcp_address));
    }
    port_options_uninit(&options);
    free(error);
}

static bool
wants_routes(const struct port_state *port)
{
    bool dhcp = false, routes = false;

    free(value_parse_bool(smap_get_def(&port->options, "dhcp", "false"),
                          &dhcp));
    free(value_parse_bool(smap_get_def(&port->options, "dhcp-routes", "false"),
                          &routes));
    return dhcp && routes;
}

/* Adds the IPv4 addresses of the arrays that 'port' may reach, outside its
 * own subnet, to 'routes'.  The rows are those after the change. */
static void
find_arrays(const struct change *c, const struct port_state *port,
            const struct port_options *options, struct sset *routes)
{
    ovs_be32 mask = be32_prefix_mask(options->dhcp_prefix);
    const struct pvrec_native_endpoint *row = NULL;

    PVREC_NATIVE_ENDPOINT_FOR_EACH (row, c->ctx->idl) {
        char *key = snapshot_address(MAX(port->vlan, 0), row->gid);
        const struct native_state *native = shash_find_data(&port->sw->natives,
                                                            key);
        struct in6_addr ip;

        if (native && native->path.is_nvme && ipv6_parse(row->gid, &ip)
            && IN6_IS_ADDR_V4MAPPED(&ip)
            && (in6_addr_get_mapped_ipv4(&ip) ^ options->dhcp_address) & mask
            && (!port->peers || peer_list_covers(port->peers, row->gid))) {
            sset_add_and_free(routes, xasprintf(
                IP_FMT, IP_ARGS(in6_addr_get_mapped_ipv4(&ip))));
        }
        free(key);
    }
}

/* Adds the routes of 'port', which wants them, to 'routes'. */
static void
find_routes(const struct change *c, const struct port_state *port,
            struct sset *routes)
{
    const char *pin = port->sw->path ? port->sw->path : port->path;
    struct port_options options;
    char *error = port_options_parse(port->name, &port->options, &options);

    if (!error && !options.hca_off && options.ids != PORT_IDS_NATIVE
        && (!pin || value_is_word(pin, "hca"))) {
        find_arrays(c, port, &options, routes);
    }
    port_options_uninit(&options);
    free(error);
}

static bool
has_uplink(const struct switch_state *sw, const char *name)
{
    const struct host_state *host = shash_find_data(&sw->host_states, name);

    return host && !shash_is_empty(&host->defined);
}

/* Does the host of 'port' get its first defined uplink? */
static bool
gains_uplink(const struct change *c, const struct port_state *port)
{
    const char *host = port->holder ? port->holder : port->host;

    return host && !has_uplink(c->old, host) && has_uplink(c->new, host);
}

/* Is a gateway of 'vm' in use, on any host? */
static bool
has_gateway(const struct port_state *vm)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &vm->sw->ports) {
        const struct port_state *port = node->data;

        if (port->in_use
            && nullable_string_is_equal(port->gateway_for, vm->name)) {
            return true;
        }
    }
    return false;
}

/* Adds the routes that 'new' has and 'old' lacks to 'gained'.  Returns true if
 * there are any. */
static bool
find_new_routes(const struct change *c, const struct port_state *old,
                const struct port_state *new, struct sset *gained)
{
    struct sset before = SSET_INITIALIZER(&before);
    struct sset after = SSET_INITIALIZER(&after);
    const char *address;
    bool gains = false;

    if (!gains_uplink(c, new)) {
        find_routes(c, old, &before);
    }
    find_routes(c, new, &after);
    SSET_FOR_EACH (address, &after) {
        if (!sset_contains(&before, address)) {
            sset_add(gained, address);
            gains = true;
        }
    }
    sset_destroy(&before);
    sset_destroy(&after);
    return gains;
}

/* A command that sets dhcp-routes has asked for the routes. */
static void
check_routes(struct change *c)
{
    struct sset ports = SSET_INITIALIZER(&ports);
    struct sset gained = SSET_INITIALIZER(&gained);
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *old = node->data;
        const struct port_state *new = shash_find_data(&c->new->ports,
                                                       old->name);

        if (!new || !new->is_operators || !wants_routes(old)) {
            continue;
        }
        if (wants_routes(new) && find_new_routes(c, old, new, &gained)) {
            sset_add(&ports, new->name);
        } else if (!wants_routes(new) && has_gateway(old)) {
            change_warn(c, PORT_STATE_FMT": its guest loses its routes to "
                        "arrays, and can then reconnect only the paths that "
                        "name its own address; make them by \"nvme connect -w "
                        "ADDRESS\"", PORT_STATE_ARGS(new));
        }
    }
    if (!sset_is_empty(&ports)) {
        char *names = change_join(&ports, MAX_LISTED);
        char *addresses = change_join(&gained, MAX_LISTED);
        bool is_one = sset_count(&ports) == 1;

        change_warn(c, "port%s %s of switch %s: dhcp-routes gives the guest a "
                    "route to %s with its next lease, which ends its TCP to "
                    "there, such as NFS or iSCSI; if it has any, connect its "
                    "arrays by \"nvme connect -w ADDRESS\", and give "
                    "\"pvrdma-ctl port-set %s %s dhcp-routes=false\"",
                    is_one ? "" : "s", names, c->new->name, addresses,
                    SHELL_WORD(c->new->name),
                    is_one ? SHELL_WORD(names) : "PORT");
        free(names);
        free(addresses);
    }
    sset_destroy(&ports);
    sset_destroy(&gained);
}

void
dhcp_check(struct change *c)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &c->new->ports) {
        check_port(c, node->data);
    }
    check_routes(c);
}
