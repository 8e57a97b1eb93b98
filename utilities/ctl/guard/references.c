/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Names that lead nowhere, and addresses or ids that lead to two places. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "common/definition.h"
#include "common/nqn.h"
#include "common/peer-list.h"
#include "ctl/db/pvctl.h"
#include "ctl/guard/change.h"
#include "util.h"

#define RENAME_REMEDY \
    "rename it everywhere in the output of \"export\", and \"apply\" that"

/* Names. */

static void
check_switch(struct change *c)
{
    const struct shash *const tables[] = { &c->new->groups, &c->new->ports };
    bool dangles = c->old->has_row;
    const struct shash_node *node;

    if (c->new->has_row || !c->new->has_definitions) {
        return;
    }

    /* A new row may name a switch that hosts have yet to make. */
    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        SHASH_FOR_EACH (node, tables[i]) {
            const struct port_state *new = node->data;
            const struct port_state *old = snapshot_find_row(c->before,
                                                             &new->uuid);

            dangles = dangles || (old && old->sw != c->old);
        }
    }
    if (dangles) {
        change_refuse(c, NULL, "definitions belong to a switch %s that does "
                      "not exist; \"switch-del\" deletes them with it, and "
                      "\"export\" and \"apply\" copy them to another name",
                      c->new->name);
    }
}

/* The commands refuse a switch that does not exist, but a file makes it. */
static void
check_new_switch(struct change *c)
{
    const char *other = c->is_applied && !c->old->has_row
                        ? snapshot_find_spelling(c->before, c->new->name)
                        : NULL;

    if (other) {
        change_warn(c, "switch %s is a new one beside switch %s, which does "
                    "not change; correct the name if that one is meant",
                    c->new->name, other);
    }
}

static void
check_group(struct change *c, const struct port_state *port)
{
    if (port->group && !shash_find(&c->new->groups, port->group)
        && shash_find(&c->old->groups, port->group)) {
        change_refuse(c, &port->uuid, PORT_STATE_FMT" is in a port group %s "
                      "that does not exist; give the port another group, or "
                      RENAME_REMEDY, PORT_STATE_ARGS(port), port->group);
    }
}

static void
check_name(struct change *c, const struct port_state *owner, const char *item)
{
    const struct port_state *was = change_find_named(c->old, item);

    if (change_find_named(c->new, item)) {
        return;
    }
    if (was && snapshot_find_row(c->after, &was->uuid)) {
        change_refuse(c, &owner->uuid, "the peers of "PORT_STATE_FMT" have "
                      "the old name %s; " RENAME_REMEDY,
                      PORT_STATE_ARGS(owner), item);
    } else if (change_ends_owner(c, item)) {
        change_refuse(c, &owner->uuid, "the peers of "PORT_STATE_FMT" have "
                      "the deleted %s, whose access a later owner of that "
                      "name would get; take it off that list too",
                      PORT_STATE_ARGS(owner), item);
    } else if (!was && (owner->wrote_peers || c->is_applied)) {
        change_warn(c, "the peer %s of "PORT_STATE_FMT" matches nothing; "
                    "correct the name, or define such a port or port group",
                    item, PORT_STATE_ARGS(owner));
    }
}

static void
check_peers(struct change *c, const struct port_state *owner)
{
    const char *item;

    if (!owner->peers || owner->inherits_peers) {
        return;
    }
    SSET_FOR_EACH (item, owner->peers) {
        if (peer_list_get_group(item) || peer_list_is_port(item)) {
            check_name(c, owner, item);
        }
    }
}

/* The same for the lists that hosts have of their own. */
static void
check_host_peers(struct change *c, const struct port_state *owner)
{
    const struct smap_node *node;

    SMAP_FOR_EACH (node, &owner->host_peers) {
        if (change_ends_owner(c, node->key)) {
            change_refuse(c, NULL, "host %s has the deleted %s among the "
                          "peers of port %s, whose access a later owner of "
                          "that name would get; first take it off there "
                          "(ovs-vsctl set Interface %s "
                          "other_config:pvrdma-allowed-peers=...)",
                          node->value, node->key, owner->name,
                          SHELL_WORD(owner->name));
        }
    }
}

/* Addresses. */

/* Initializes 'addresses' with those that 'port', which may be NULL, has or is
 * to have, as snapshot_address() writes them. */
static void
get_addresses(const struct port_state *port, struct sset *addresses)
{
    struct sset gids;
    const char *gid;

    sset_init(addresses);
    if (!port) {
        return;
    }

    bool by_hand = port->holder && !port->realised;
    if (by_hand) {
        sset_clone(&gids, &port->bound_gids);
    } else {
        snapshot_get_defined_gids(port, &gids);
    }
    SSET_FOR_EACH (gid, &gids) {
        sset_add_and_free(addresses, snapshot_address(
            by_hand ? port->bound_vlan : MAX(port->vlan, 0), gid));
    }
    sset_destroy(&gids);
}

/* Does the transaction give 'address' to 'port'? */
static bool
gains(const struct change *c, const struct port_state *port,
      const char *address)
{
    struct sset old;

    get_addresses(shash_find_data(&c->old->ports, port->name), &old);
    bool had = sset_contains(&old, address);
    sset_destroy(&old);
    return !had && (!port->holder || port->realised);
}

/* 'other' is NULL or a port that has 'address' too. */
static void
check_address(struct change *c, const char *address,
              const struct port_state *port, const struct port_state *other)
{
    const struct native_state *native = shash_find_data(&c->new->natives,
                                                        address);

    if (!other && !native) {
        return;
    }

    bool is_new = gains(c, port, address);
    if (other && (is_new || gains(c, other, address))) {
        change_refuse(c, is_new ? &port->uuid : &other->uuid,
                      "ports %s and %s of switch %s both have the address %s; "
                      "give one of them another %s", port->name, other->name,
                      c->new->name, address,
                      strncmp(address, "fe80:", 5) ? "ip" : "mac");
    } else if (native && !port->by_hand
               && (is_new || !shash_find(&c->old->natives, address))) {
        change_refuse(c, is_new ? &port->uuid : &native->uuid,
                      PORT_STATE_FMT" and a native endpoint both have the "
                      "address %s; give one of them another",
                      PORT_STATE_ARGS(port), address);
    }
}

static void
check_addresses(struct change *c)
{
    struct shash owners = SHASH_INITIALIZER(&owners);
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &c->new->ports) {
        struct sset addresses;
        const char *address;

        get_addresses(node->data, &addresses);
        SSET_FOR_EACH (address, &addresses) {
            check_address(c, address, node->data,
                          shash_replace(&owners, address, node->data));
        }
        sset_destroy(&addresses);
    }
    shash_destroy(&owners);
}

/* Copied lines of a file. */

/* Returns the malloc()ed value of 'key' that 'port' has, or NULL.  An id
 * counts within its switch, and a domain in all. */
static char *
get_identity(const struct port_state *port, const char *key)
{
    if (!port || !port->is_operators) {
        return NULL;
    }
    if (!strcmp(key, DEFINITION_ID_KEY)) {
        return xasprintf("%s/" DEFINITION_ID_FMT, port->sw->name, port->id);
    }
    return port->domain ? nqn_clean(port->domain) : NULL;
}

/* Did the port that is 'port' after the change lack 'identity' before? */
static bool
gains_identity(const struct change *c, const struct port_state *port,
               const char *key, const char *identity)
{
    char *old = get_identity(snapshot_find_row(c->before, &port->uuid), key);
    bool gains = !nullable_string_is_equal(old, identity);

    free(old);
    return gains;
}

/* An export may have duplicates that an earlier release has let in, and it
 * must restore. */
static void
object_to_copy(struct change *c, const struct port_state *copy,
               const struct port_state *other, const char *key,
               bool are_both_new)
{
    char *problem = xasprintf(
        PORT_STATE_FMT" and "PORT_STATE_FMT" have the same %s, which stands "
        "for one VM; remove external-ids:%s from the line that is a copy",
        PORT_STATE_ARGS(copy), PORT_STATE_ARGS(other), key, key);

    if (are_both_new && !c->old->has_definitions) {
        change_warn(c, "%s", problem);
    } else {
        change_refuse(c, &copy->uuid, "%s", problem);
    }
    free(problem);
}

/* Compares the ports of the switch that get a 'key' with those in 'others'. */
static void
check_copies(struct change *c, const char *key, const struct shash *others)
{
    struct shash gainers = SHASH_INITIALIZER(&gainers);
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &c->new->ports) {
        char *identity = get_identity(node->data, key);

        if (identity && gains_identity(c, node->data, key, identity)) {
            shash_add_once(&gainers, identity, node->data);
        }
        free(identity);
    }
    SHASH_FOR_EACH (node, shash_is_empty(&gainers) ? &gainers : others) {
        const struct port_state *other = node->data;
        char *identity = get_identity(other, key);
        const struct port_state *copy
            = identity ? shash_find_data(&gainers, identity) : NULL;

        if (copy && copy != other) {
            object_to_copy(c, copy, other, key,
                           gains_identity(c, other, key, identity));
        }
        free(identity);
    }
    shash_destroy(&gainers);
}

void
references_check(struct change *c)
{
    const struct shash_node *node;

    check_switch(c);
    check_new_switch(c);
    SHASH_FOR_EACH (node, &c->new->ports) {
        check_group(c, node->data);
        check_host_peers(c, node->data);
        check_peers(c, node->data);
    }
    SHASH_FOR_EACH (node, &c->new->groups) {
        check_peers(c, node->data);
    }
    check_addresses(c);
    if (c->is_applied) {
        check_copies(c, DEFINITION_DOMAIN, &c->after->rows);
        check_copies(c, DEFINITION_ID_KEY, &c->new->ports);
    }
}
