/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Changes that end traffic: a port in use leaves its host, or a connection
 * loses its path.  connections.h finds the latter. */

#include <config.h>

#include <arpa/inet.h>
#include <string.h>

#include "common/port-options.h"
#include "common/value.h"
#include "ctl/base/warnings.h"
#include "ctl/db/pvctl.h"
#include "ctl/guard/change.h"
#include "ctl/guard/connections.h"
#include "util.h"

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

/* Returns true if 'old', which is in use, leaves its host. */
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
has_option(const struct port_state *port, const char *key, const char *word)
{
    return value_is_word(smap_get_def(&port->options, key, ""), word);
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

/* What a change touches.  These may err towards true, which costs a question
 * to the hosts. */

static bool
touches_port(const struct port_state *old, const struct port_state *new)
{
    return old->is_operators != new->is_operators || old->vlan != new->vlan
           || old->peers != new->peers
           || !nullable_string_is_equal(old->group, new->group)
           || !nullable_string_is_equal(old->path, new->path)
           || !sset_equals(&old->allowed_gids, &new->allowed_gids)
           || !smap_equal(&old->options, &new->options);
}

static bool
moves_port(const struct change *c, const struct port_state *old,
           const struct port_state *new)
{
    return !nullable_string_is_equal(old->host, new->host)
           || (new->holder && strcmp(old->holder, new->holder) != 0)
           || is_kept_on(old, old->holder) != is_kept_on(new, old->holder)
           || change_ends_owner(c, old->name);
}

/* Adds the hosts with an uplink in 'a' that 'b' has otherwise to 'hosts'. */
static void
compare_uplinks(const struct switch_state *a, const struct switch_state *b,
                struct sset *hosts)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &a->host_states) {
        const struct host_state *x = node->data;
        const struct host_state *y = shash_find_data(&b->host_states,
                                                     node->name);

        if ((x->has_roce || !shash_is_empty(&x->defined))
            && (!y || x->is_member != y->is_member
                || x->has_roce != y->has_roce || x->roce_mtu != y->roce_mtu)) {
            sset_add(hosts, node->name);
        }
    }
    SHASH_FOR_EACH (node, &a->uplinks) {
        const struct smap *other = shash_find_data(&b->uplinks, node->name);

        if (!other || !smap_equal(node->data, other)) {
            sset_add_and_free(hosts, xmemdup0(node->name, strrchr(node->name,
                                              '/') - node->name));
        }
    }
}

/* Is 'gid' that of a native endpoint or a port in use, on any VLAN? */
static bool
is_known_address(const struct switch_state *sw, const uint8_t gid[16])
{
    const struct shash_node *node = NULL;
    char text[INET6_ADDRSTRLEN];

    SHASH_FOR_EACH (node, &sw->natives) {
        const struct native_state *native = node->data;

        if (!memcmp(native->path.gid, gid, sizeof native->path.gid)) {
            return true;
        }
    }
    inet_ntop(AF_INET6, gid, text, sizeof text);
    SHASH_FOR_EACH (node, &sw->ports) {
        const struct port_state *port = node->data;

        if (sset_contains(&port->bound_gids, text)) {
            return true;
        }
    }
    return false;
}

static bool
touches_natives(const struct change *c)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &c->old->natives) {
        const struct native_state *old = node->data;
        const struct native_state *new = shash_find_data(&c->new->natives,
                                                         node->name);

        if (!new || old->path.is_nvme != new->path.is_nvme
            || old->path.has_wire_vlan != new->path.has_wire_vlan
            || old->path.wire_vlan != new->path.wire_vlan) {
            return true;
        }
    }
    SHASH_FOR_EACH (node, &c->new->natives) {
        const struct native_state *new = node->data;

        if (!shash_find(&c->old->natives, node->name)
            && is_known_address(c->old, new->path.gid)) {
            return true;
        }
    }
    return false;
}

/* Adds the bound ports for which the agents may decide otherwise to 'touched'.
 * A gateway's port stands for its VM's too. */
static void
find_touched(const struct change *c, struct sset *touched)
{
    bool touches_all = !nullable_string_is_equal(c->old->path, c->new->path)
                       || touches_natives(c);
    struct sset hosts = SSET_INITIALIZER(&hosts);
    const struct shash_node *node = NULL;

    compare_uplinks(c->old, c->new, &hosts);
    compare_uplinks(c->new, c->old, &hosts);
    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *old = node->data;
        const struct port_state *new = change_get_new(c, old);

        if (old->holder
            && (touches_all || sset_contains(&hosts, old->holder)
                || touches_port(old, new) || moves_port(c, old, new))) {
            sset_add(touched, old->gateway_for ? old->gateway_for : old->name);
        }
    }
    sset_destroy(&hosts);
}

/* Adds the ports in use that leave their hosts to 'gone'. */
static void
check_places(struct change *c, struct sset *gone)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *old = node->data;
        const struct port_state *new = change_get_new(c, old);

        check_mobility(c, old, new);
        if (old->in_use && !old->gateway_for && check_place(c, old, new)) {
            sset_add(gone, old->name);
        } else if (!old->in_use && old->is_awaited
                   && change_ends_owner(c, old->name)) {
            change_find(c, FINDING_ENDS, old->name,
                        "removed while its VM is saved or moving");
            sset_add(&warnings.codes, WARNINGS_PORT_IN_USE);
            sset_add(gone, old->name);
        }
    }
}

/* Sets c->ctx->try_again instead if hosts have to be asked first. */
void
traffic_check(struct change *c)
{
    struct sset touched = SSET_INITIALIZER(&touched);
    struct sset gone = SSET_INITIALIZER(&gone);

    find_touched(c, &touched);
    if (!sset_is_empty(&touched) && connections_ask(c, &touched)) {
        c->ctx->try_again = true;
    } else {
        check_places(c, &gone);
        connections_check(c, &touched, &gone);
    }
    sset_destroy(&touched);
    sset_destroy(&gone);
}
