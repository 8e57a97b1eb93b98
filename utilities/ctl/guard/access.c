/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Changes that let a port reach more, or be trusted with more. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "common/definition.h"
#include "common/peer-list.h"
#include "common/setting.h"
#include "common/value.h"
#include "ctl/guard/change.h"
#include "hmapx.h"
#include "util.h"

#define PEERS_REMEDY                                                    \
    "set allowed_peers=" SETTING_NOBODY " to admit no peer, or "        \
    "allowed_peers=" SETTING_EVERYBODY " to admit all"

#define MAX_ITEMS 10            /* That a warning names of a list. */

/* Warns that 'state' has lost a list.  Refuses that if "remove" took the last
 * item, which is meant to restrict. */
static void
object(struct change *c, const struct port_state *state, const char *predicate)
{
    if (c->removes) {
        change_refuse(c, NULL, PORT_STATE_FMT" %s", PORT_STATE_ARGS(state),
                      predicate);
    } else {
        change_warn(c, PORT_STATE_FMT" %s", PORT_STATE_ARGS(state), predicate);
    }
}

/* Did the list 'old' admit all that 'item' does? */
static bool
was_admitted(const struct change *c, const struct sset *old, const char *item)
{
    const struct port_state *port = shash_find_data(&c->old->ports, item);

    return peer_list_covers(old, item)
           || (port && snapshot_admits(old, item, port->group,
                                       &port->bound_gids));
}

/* Returns a malloc()ed list of what 'new' admits beyond 'old', or NULL. */
static char *
find_additions(const struct change *c, const struct sset *old,
               const struct sset *new)
{
    struct sset added = SSET_INITIALIZER(&added);
    const char *item;

    SSET_FOR_EACH (item, new) {
        if (!was_admitted(c, old, item)) {
            sset_add(&added, item);
        }
    }

    char *list = sset_is_empty(&added) ? NULL : change_join(&added, MAX_ITEMS);
    sset_destroy(&added);
    return list;
}

static void
compare_peers(struct change *c, const struct port_state *old,
              const struct port_state *new)
{
    if (!old->peers || old->peers == new->peers) {
        return;
    }
    if (!new->has_peers) {
        object(c, new, "has no allowed_peers, which admits every peer: "
               PEERS_REMEDY);
        return;
    }

    char *added = (new->peers ? find_additions(c, old->peers, new->peers)
                   : xstrdup(SETTING_EVERYBODY));
    if (added && !old->inherits_peers && new->inherits_peers) {
        object(c, new, "has its group's allowed_peers, which admit more "
               "peers: " PEERS_REMEDY);
    } else if (added && !new->is_group) {
        change_find(c, FINDING_WIDENS, new->name, "the peers now include %s",
                    added);
    }
    free(added);
}

static void
compare_gids(struct change *c, const struct port_state *old,
             const struct port_state *new)
{
    if (sset_is_empty(&old->allowed_gids)) {
        return;
    }
    if (sset_is_empty(&new->allowed_gids)) {
        object(c, new, c->removes
               ? "has no allowed_gids, which allows it every address: if that "
                 "is meant, use \"clear\""
               : "has no allowed_gids, which allows it every address");
        return;
    }

    char *added = find_additions(c, &old->allowed_gids, &new->allowed_gids);
    if (added) {
        change_find(c, FINDING_WIDENS, new->name,
                    "allowed_gids now include %s", added);
    }
    free(added);
}

/* A defined port without a VLAN is untagged; on another its host decides. */
static int
get_vlan(const struct port_state *port, const struct port_state *old)
{
    bool defined = old->realised
                   || (old->host && sset_contains(&old->sw->hosts, old->host));

    return port->vlan < 0 && defined && !old->by_hand ? 0 : port->vlan;
}

static void
compare_vlans(struct change *c, const struct port_state *old,
              const struct port_state *new)
{
    int from = get_vlan(old, old), to = get_vlan(new, old);

    if (from < 0 || from == to || !old->is_operators) {
        return;
    }
    if (to < 0) {
        change_find(c, FINDING_WIDENS, new->name,
                    "the host may choose any VLAN instead of VLAN %d", from);
    } else {
        change_find(c, FINDING_WIDENS, new->name,
                    "VLAN %d is in reach instead of VLAN %d", to, from);
    }
}

/* The harmless value restricts more than none does: a VM is trusted by
 * default. */
static void
compare_trust(struct change *c, const struct port_state *old,
              const struct port_state *new)
{
    const char *key, *harmless;

    for (size_t i = 0; (key = definition_entrusting(i, &harmless)); i++) {
        const char *from = smap_get(&old->options, key);
        const char *to = smap_get(&new->options, key);

        if (to && !nullable_string_is_equal(from, to)
            && !(harmless && value_is_word(to, harmless))) {
            change_find(c, FINDING_WIDENS, new->name, "%s=%s", key, to);
        } else if (!to && from && harmless && value_is_word(from, harmless)) {
            change_find(c, FINDING_WIDENS, new->name, "%s=%s is lifted", key,
                        from);
        }
    }
}

/* A port's new group or address may be on others' lists, which 'listed' has
 * all items of. */
static void
compare_identity(struct change *c, const struct port_state *old,
                 const struct port_state *new, const struct sset *listed)
{
    const struct peer_identity member = { .group = new->group };
    struct sset from, to;
    const char *gid;

    if (!nullable_string_is_equal(old->group, new->group)
        && peer_list_admits(listed, &member)) {
        change_find(c, FINDING_WIDENS, new->name, "other ports have "
                    PEER_LIST_GROUP "%s among their peers", new->group);
    }
    if (smap_equal(&old->options, &new->options)) {
        return;
    }
    snapshot_get_defined_gids(old, &from);
    snapshot_get_defined_gids(new, &to);
    SSET_FOR_EACH (gid, &to) {
        if (!sset_contains(&from, gid) && peer_list_covers(listed, gid)) {
            change_find(c, FINDING_WIDENS, new->name,
                        "other ports have the new address among their peers");
        }
    }
    sset_destroy(&from);
    sset_destroy(&to);
}

static void
check_deleted(struct change *c, const struct port_state *old)
{
    bool had_lists = old->peers || !sset_is_empty(&old->allowed_gids);

    if (old->by_hand && (had_lists || old->vlan >= 0)) {
        change_warn(c, PORT_STATE_FMT" loses its %s with its row, but stays "
                    "on its host: delete it there too (ovs-vsctl del-port)",
                    PORT_STATE_ARGS(old),
                    had_lists ? "allowed_peers and allowed_gids" : "VLAN");
    }
}

/* Initializes 'listed' with all peers in 'sw' that are no ports' names. */
static void
unite_lists(const struct switch_state *sw, struct sset *listed)
{
    struct hmapx seen = HMAPX_INITIALIZER(&seen);
    const struct shash_node *node;
    const char *item;

    sset_init(listed);
    SHASH_FOR_EACH (node, &sw->ports) {
        const struct port_state *port = node->data;

        if (port->peers
            && hmapx_add(&seen, CONST_CAST(struct sset *, port->peers))) {
            SSET_FOR_EACH (item, port->peers) {
                if (!peer_list_is_port(item)) {
                    sset_add(listed, item);
                }
            }
        }
    }
    hmapx_destroy(&seen);
}

void
access_check(struct change *c)
{
    const struct shash_node *node;
    struct sset listed;

    SHASH_FOR_EACH (node, &c->old->groups) {
        const struct port_state *new = shash_find_data(&c->new->groups,
                                                       node->name);

        if (new) {
            compare_peers(c, node->data, new);
        }
    }
    unite_lists(c->new, &listed);
    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *old = node->data;
        const struct port_state *new = shash_find_data(&c->new->ports,
                                                       node->name);

        if (new) {
            compare_peers(c, old, new);
            compare_gids(c, old, new);
            compare_vlans(c, old, new);
            compare_trust(c, old, new);
            compare_identity(c, old, new, &listed);
        } else {
            check_deleted(c, old);
        }
    }
    sset_destroy(&listed);
}
