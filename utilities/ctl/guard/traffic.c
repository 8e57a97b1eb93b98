/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Changes that end the traffic of a port in use.
 *
 * This predicts what agents will do.  Where Live_Path has a port's partners,
 * each pair is judged.  Otherwise any loss of reach counts. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "common/peer-list.h"
#include "common/port-options.h"
#include "common/value.h"
#include "ctl/base/warnings.h"
#include "ctl/db/pvctl.h"
#include "ctl/guard/change.h"
#include "util.h"

/* Returns what 'old' is after the change, with no definition if that has
 * ended. */
static const struct port_state *
get_new(const struct change *c, const struct port_state *old)
{
    static const struct port_state none = {
        .vlan = -1,
        .allowed_gids = SSET_INITIALIZER(&none.allowed_gids),
        .options = SMAP_INITIALIZER(&none.options),
    };
    const struct port_state *new = shash_find_data(&c->new->ports, old->name);

    return new && !change_ends_owner(c, old->name) ? new : &none;
}

/* Does the definition 'port' have the agent of 'host' keep the port? */
static bool
is_kept_on(const struct port_state *port, const char *host)
{
    if (!port->host || !sset_contains(&port->sw->hosts, host)) {
        return false;
    }
    return !sset_contains(&port->sw->hosts, port->host)
           || !strcmp(port->host, host);
}

/* This and check_addresses() return true if the traffic of 'old' ends. */
static bool
check_place(struct change *c, const struct port_state *old,
            const struct port_state *new)
{
    bool is_placed = (new->host && sset_contains(&c->new->hosts, new->host)
                      && !(nullable_string_is_equal(old->host, new->host)
                           && sset_contains(&c->old->hosts, new->host)));
    const char *to = is_placed ? new->host : new->holder;

    if (to && strcmp(to, old->holder) != 0) {
        change_find(c, FINDING_ENDS, old->name, "moved to host %s", to);
        return true;
    }
    if (old->realised && is_kept_on(old, old->holder)
        && !is_kept_on(new, old->holder)) {
        change_find(c, FINDING_ENDS, old->name, "removed while in use");
        sset_add(&warnings.codes, WARNINGS_PORT_IN_USE);
        return true;
    }
    return false;
}

static bool
is_subset(const struct sset *a, const struct sset *b)
{
    const char *item;

    SSET_FOR_EACH (item, a) {
        if (!peer_list_covers(b, item)) {
            return false;
        }
    }
    return true;
}

static bool
changes_option(const struct port_state *old, const struct port_state *new,
               const char *key)
{
    return old->realised && old->is_operators
           && !nullable_string_is_equal(smap_get(&old->options, key),
                                        smap_get(&new->options, key));
}

static bool
check_addresses(struct change *c, const struct port_state *old,
                const struct port_state *new)
{
    const char *cause = NULL;
    struct sset from, to;

    snapshot_get_defined_gids(old, &from);
    snapshot_get_defined_gids(new, &to);
    if ((old->realised && !is_subset(&from, &to))
        || changes_option(old, new, "mac")
        || changes_option(old, new, "companion")) {
        cause = "an address is taken away";
    } else if (!sset_is_empty(&new->allowed_gids)
               && (!is_subset(&old->bound_gids, &new->allowed_gids)
                   || (changes_option(old, new, "ip")
                       && !is_subset(&to, &new->allowed_gids)))) {
        cause = "allowed_gids lack an address, perhaps the link-local one";
    } else if (!old->realised && new->vlan >= 0
               && new->vlan != old->bound_vlan) {
        cause = "the tag that was set by hand is another VLAN";
    }
    if (cause) {
        change_find(c, FINDING_ENDS, old->name, "%s", cause);
    }
    sset_destroy(&from);
    sset_destroy(&to);
    return cause != NULL;
}

/* A port that is in use, with its definition before or after the change. */
struct end {
    const struct port_state *bound;     /* For what its host reports. */
    const struct port_state *defined;   /* For its definition. */
    const struct switch_state *sw;      /* At the same moment. */
};

static int
get_vlan(const struct end *end)
{
    return (end->bound->realised && end->defined->is_operators
            ? MAX(end->defined->vlan, 0) : end->bound->bound_vlan);
}

static const char *
get_pin(const struct end *end)
{
    return (end->sw->path ? end->sw->path
            : end->bound->realised ? end->defined->path : NULL);
}

static bool
has_option(const struct port_state *port, const char *key, const char *word)
{
    return value_is_word(smap_get_def(&port->options, key, ""), word);
}

/* Does 'end' lack an uplink, or a right to use it, that it had? */
static bool
loses_hca(const struct end *end)
{
    const struct port_state *old = end->bound, *new = end->defined;

    return (sset_contains(&old->sw->uplink_hosts, old->holder)
            && !sset_contains(&end->sw->uplink_hosts, old->holder))
           || (!has_option(new, "hca", "trusted")
               && (changes_option(old, new, "hca")
                   || (changes_option(old, new, "trust")
                       && has_option(new, "trust", "none"))));
}

/* Returns why 'a' keeps 'b' from talking with it, or NULL.  'path' is the one
 * that they use. */
static const char *
find_obstacle(const struct end *a, const struct end *b, const char *path)
{
    const char *pin = get_pin(a);

    if (get_vlan(a) != get_vlan(b)) {
        return "connected ports are put on different VLANs";
    }
    if (!snapshot_admits(a->defined->peers, b->bound->name, b->defined->group,
                         &b->bound->bound_gids)) {
        return "a connected port is no longer an allowed peer";
    }
    if (pin && ((get_pin(b) && !value_is_word(pin, get_pin(b)))
                || (value_is_word(pin, "memcpy")
                    && strcmp(a->bound->holder, b->bound->holder) != 0)
                || (value_is_word(pin, "hca")
                    && (strcmp(path, "hca") != 0 || loses_hca(a)
                        || loses_hca(b))))) {
        return "a path is demanded that connected ports do not have";
    }
    return NULL;
}

/* Returns the number of ports that the port is known to talk with. */
static size_t
check_partners(struct change *c, const struct end *old, const struct end *new)
{
    const struct smap_node *node;
    size_t n = 0;

    SMAP_FOR_EACH (node, &old->bound->partners) {
        const struct port_state *port = shash_find_data(&c->old->ports,
                                                        node->key);
        if (!port || !port->in_use || port->gateway_for) {
            continue;
        }
        n++;

        const struct end was = { port, port, c->old };
        const struct end is = { port, get_new(c, port), c->new };
        const char *cause = find_obstacle(new, &is, node->value);
        if (cause && !find_obstacle(old, &was, node->value)) {
            change_find(c, FINDING_ENDS, old->bound->name, "%s", cause);
            change_find(c, FINDING_ENDS, port->name, "%s", cause);
        }
    }
    return n;
}

/* Has 'to' all of the peers 'from' that outlive the change? */
static bool
keeps_peers(const struct change *c, const struct sset *from,
            const struct sset *to)
{
    const char *item;

    SSET_FOR_EACH (item, from) {
        if (!peer_list_covers(to, item) && !change_ends_owner(c, item)) {
            return false;
        }
    }
    return true;
}

/* Does the change take away anything that the port could reach? */
static bool
narrows(const struct change *c, const struct end *old, const struct end *new)
{
    const struct sset *from = old->defined->peers, *to = new->defined->peers;
    const char *pin = get_pin(new);

    return get_vlan(old) != get_vlan(new)
           || (to && to != from && (!from || !keeps_peers(c, from, to)))
           || (pin && !nullable_string_is_equal(pin, get_pin(old))
               && (old->bound->has_tap
                   || !value_is_word(pin, old->bound->native_ids ? "hca"
                                                                 : "tcp")));
}

/* Does the VM of 'end' have to give its tap back? */
static bool
loses_tap(const struct end *end)
{
    const struct port_state *old = end->bound;
    const char *mtu = smap_get(&old->sw->roce_mtus, old->holder);

    return (mtu && !nullable_string_is_equal(
                mtu, smap_get(&end->sw->roce_mtus, old->holder)))
           || (changes_option(old, end->defined, "trust")
               && has_option(end->defined, "trust", "none"));
}

/* Does the port of 'end' no longer get an NVMe gateway? */
static bool
loses_gateway(const struct end *end)
{
    const char *pin = get_pin(end);

    return (pin && !value_is_word(pin, "hca"))
           || (changes_option(end->bound, end->defined, "hca")
               && has_option(end->defined, "hca", "off"));
}

/* Does the native endpoint 'key' go, or change from the way that 'port' may
 * take to it? */
static bool
loses_native(const struct change *c, const struct port_state *port,
             const char *key)
{
    const char *was_array = smap_get(&c->old->arrays, key);
    const char *is_array = smap_get(&c->new->arrays, key);

    if (was_array && port->has_gateway) {
        return !is_array || strcmp(is_array, was_array) != 0;
    }
    return !shash_find(&c->new->natives, key)
           ? port->native_ids || port->has_tap
           : is_array && !was_array && port->has_tap
             && sset_contains(&c->new->uplink_hosts, port->holder);
}

static bool
loses_natives(const struct change *c, const struct end *new)
{
    char *on_vlan = snapshot_address(new->bound->bound_vlan, "");
    const struct shash_node *node;
    bool loses = ((new->bound->has_tap && loses_tap(new))
                  || (new->bound->native_ids && loses_hca(new))
                  || (new->bound->has_gateway && loses_gateway(new))
                  || changes_option(new->bound, new->defined, "ids"));

    SHASH_FOR_EACH (node, &c->old->natives) {
        loses = loses || (!strcmp(strchr(node->name, ' '), on_vlan)
                          && loses_native(c, new->bound, node->name));
    }
    free(on_vlan);
    return loses;
}

static void
check_reach(struct change *c, const struct port_state *port)
{
    const struct end old = { port, port, c->old };
    const struct end new = { port, get_new(c, port), c->new };
    bool has_natives = port->native_ids || port->has_tap || port->has_gateway;
    bool knows_all = (check_partners(c, &old, &new) && !has_natives
                      && !c->before->partners_missing);

    if (has_natives && loses_natives(c, &new)) {
        change_find(c, FINDING_ENDS, port->name,
                    "native endpoints are put out of reach");
    } else if (!knows_all && narrows(c, &old, &new)) {
        change_find(c, FINDING_ENDS, port->name, "any connection that the new "
                    "VLAN, peers or path exclude");
    }
}

/* A port with several hosts has a VM that is meant to move. */
static void
check_mobility(struct change *c, const struct port_state *old,
               const struct port_state *new)
{
    if (has_option(new, "ids", "native") && !has_option(old, "ids", "native")
        && pvctl_port_find(c->new->name, new->name)->n_hosts > 1) {
        change_warn(c, PORT_STATE_FMT": with ids=native "PORT_NATIVE_PRICE
                    "; an NVMe array needs only protocol=nvme",
                    PORT_STATE_ARGS(new));
    }
}

void
traffic_check(struct change *c)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *old = node->data;
        const struct port_state *new = get_new(c, old);

        check_mobility(c, old, new);
        if (old->in_use && !old->gateway_for && !check_place(c, old, new)
            && !check_addresses(c, old, new)) {
            check_reach(c, old);
        } else if (!old->in_use && old->is_awaited
                   && change_ends_owner(c, old->name)) {
            change_find(c, FINDING_ENDS, old->name,
                        "removed while its VM is saved or moving");
            sset_add(&warnings.codes, WARNINGS_PORT_IN_USE);
        }
    }
}
