/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/logical-ports.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "agent/cluster/replica.h"
#include "agent/config/policy.h"
#include "agent/util/port-map.h"
#include "base/text.h"
#include "common/definition.h"
#include "common/setting.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "ovsdb/pvrdma-idl.h"
#include "util.h"
#include "uuid.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_logical_ports);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 5);

static struct port_map logical_ports = PORT_MAP_INITIALIZER(&logical_ports);
static struct uuid database;            /* Its Global row, or zeros. */
static struct shash pins = SHASH_INITIALIZER(&pins);    /* By switch. */

/* Returns what the database says of 'port', or NULL. */
const struct logical_port *
logical_port_lookup(const char *bridge, const char *port)
{
    return port_map_find(&logical_ports, bridge, port);
}

static void
logical_port_destroy(void *lp_)
{
    struct logical_port *lp = lp_;

    sset_destroy(&lp->allowed_gids);
    sset_destroy(&lp->allowed_peers);
    sset_destroy(&lp->arrays);
    sset_destroy(&lp->hosts);
    free(lp->requested_host);
    free(lp->group);
    free(lp->domain);
    free(lp);
}

static void
forget(const struct scope *scope)
{
    struct shash_node *node;

    port_map_drop(&logical_ports, scope, logical_port_destroy);
    SELECTION_FOR_EACH (node, scope_select(scope, &scope->switches, &pins)) {
        struct switch_pin *pin = node->data;

        free(pin->by);
        free(pin);
        shash_delete(&pins, node);
    }
}

void
logical_ports_clear(void)
{
    forget(&scope_of_all);
}

/* What operators alone decide counts in rows that are theirs.  A host can
 * delete one that it made, and make another that says what it likes. */
static bool
is_operators(const char *created_by, const char *table, const char *name,
             bool decides)
{
    if (created_by[0] && decides) {
        VLOG_WARN_RL(&rl, "%s %s: settings that host %s made are ignored "
                     "(what pvrdma-ctl set %s %s sets is an operator's)",
                     table, name, created_by, table, SHELL_WORD(name));
    }
    return !created_by[0];
}

/* Returns the port; makes one without restrictions if there is none. */
struct logical_port *
logical_port_ensure(const char *bridge, const char *port)
{
    struct logical_port *lp = port_map_find(&logical_ports, bridge, port);

    if (!lp) {
        lp = xzalloc(sizeof *lp);
        sset_init(&lp->allowed_gids);
        sset_init(&lp->allowed_peers);
        sset_init(&lp->arrays);
        sset_init(&lp->hosts);
        lp->vlan = -1;
        port_map_add(&logical_ports, bridge, port, lp);
    }
    return lp;
}

/* Returns all "struct logical_port"s. */
const struct port_map *
logical_ports_get_all(void)
{
    return &logical_ports;
}

/* Adds the 'n' 'items' to 'list' in their clean form.  A wrong item stays as
 * it is: it matches nothing, and keeps the list from being empty. */
static void
add_items(struct sset *list, char *const items[], size_t n)
{
    for (size_t i = 0; i < n; i++) {
        char *clean = NULL;

        free(setting_parse_peer(items[i], &clean));
        sset_add(list, clean ? clean : items[i]);
        free(clean);
    }
    if (sset_count(list) > 1) {
        sset_find_and_delete(list, SETTING_EVERYBODY);
    }
}

/* On a switch to which no host was added, "*" stays, and stands for each host
 * that has made the port by hand. */
static void
add_hosts(struct logical_port *lp, const struct pvrec_port *row,
          const struct replica *db)
{
    const struct pvrec_switch *sw = replica_find_switch(db, row->switch_);

    sset_add_array(&lp->hosts, row->hosts, row->n_hosts);
    if (sw && sw->n_hosts && !sw->created_by[0]
        && sset_find_and_delete(&lp->hosts, CLAIMS_ALL_HOSTS)) {
        sset_add_array(&lp->hosts, sw->hosts, sw->n_hosts);
        lp->has_all_hosts = true;
    }
    if (row->requested_host) {
        sset_add(&lp->hosts, row->requested_host);
    }
}

static void
add_arrays(struct logical_port *lp, const struct pvrec_port *row,
           const struct replica *db)
{
    const struct pvrec_port_group *group = replica_find_group(db, row);

    if (row->n_arrays) {
        sset_add_array(&lp->arrays, row->arrays, row->n_arrays);
    } else if (group) {
        sset_add_array(&lp->arrays, group->arrays, group->n_arrays);
    }
}

static void
add_row(const struct pvrec_port *row, const struct replica *db)
{
    struct logical_port *lp = logical_port_ensure(row->switch_, row->name);

    lp->namespace_id = row->namespace_;
    if (!is_operators(row->created_by, "Port", row->name,
                      row->n_vlan || row->requested_host || row->n_hosts
                      || row->n_allowed_gids || row->n_allowed_peers)) {
        return;
    }
    lp->vlan = row->n_vlan ? *row->vlan : -1;
    free(lp->requested_host);
    lp->requested_host = nullable_xstrdup(row->requested_host);
    if (row->n_hosts) {
        add_hosts(lp, row, db);
    }
    free(lp->group);
    lp->group = nullable_xstrdup(row->port_group);
    free(lp->domain);
    lp->domain = nullable_xstrdup(smap_get(&row->external_ids,
                                           DEFINITION_DOMAIN));
    lp->is_operators = true;
    lp->definition_id = definition_get_id(&row->external_ids, row->namespace_);
    add_items(&lp->allowed_gids, row->allowed_gids, row->n_allowed_gids);
    add_items(&lp->allowed_peers, row->allowed_peers, row->n_allowed_peers);
    add_arrays(lp, row, db);
}

/* Demands 'path' of all pairs of 'bridge', which has no such demand yet. */
void
switch_pin_add(const char *bridge, enum port_path path)
{
    struct switch_pin *pin = xmalloc(sizeof *pin);

    pin->path = path;
    pin->by = xasprintf("Switch %s", bridge);
    shash_add(&pins, bridge, pin);
}

/* Returns all "struct switch_pin"s, by switch. */
const struct shash *
switch_pins_get_all(void)
{
    return &pins;
}

/* agent/config/audit.c complains of a wrong value. */
static void
add_pin(const struct pvrec_switch *row)
{
    const char *value = smap_get(&row->options, "pvrdma-path");

    if (is_operators(row->created_by, "Switch", row->name, value) && value
        && policy_path_from_string(value)) {
        switch_pin_add(row->name, policy_path_from_string(value));
    }
}

/* Returns what the database demands of all pairs of 'bridge', or NULL. */
const struct switch_pin *
switch_pin_lookup(const char *bridge)
{
    return shash_find_data(&pins, bridge);
}

/* Reads the ports and switches in 'scope' anew.  Ports borrow from their
 * switch, so 'scope' must have all ports of its switches. */
void
logical_ports_update(const struct replica *db, const struct scope *scope)
{
    const struct pvrec_global *global = pvrec_global_first(db->idl);
    const struct pvrec_switch *sw;
    const struct pvrec_port *row;

    database = global ? global->header_.uuid : UUID_ZERO;
    forget(scope);
    SELECTION_FOR_EACH (sw, replica_select(db, REPLICA_SWITCHES, scope)) {
        add_pin(sw);
    }
    SELECTION_FOR_EACH (row, replica_select(db, REPLICA_PORTS, scope)) {
        add_row(row, db);
    }
}

/* These three take NULL for 'lp'. */

/* Is 'lp' a later definition than the one with 'id', whose Interface has
 * 'mark' as DEFINITION_MARK? */
bool
logical_port_supersedes(const struct logical_port *lp, uint64_t id,
                        const char *mark)
{
    const char *slash = mark ? strrchr(mark, '/') : NULL;
    struct uuid source;

    return lp && lp->definition_id && id && id != lp->definition_id && slash
           && uuid_from_string(&source, slash + 1)
           && uuid_equals(&source, &database);
}

bool
logical_port_follows_vm(const struct logical_port *lp)
{
    return lp && !sset_is_empty(&lp->hosts);
}

bool
logical_port_lists_host(const struct logical_port *lp, const char *host)
{
    return lp && (sset_contains(&lp->hosts, host)
                  || sset_contains(&lp->hosts, CLAIMS_ALL_HOSTS));
}

/* Returns whom alone the port may talk to, or NULL if that is everybody;
 * 'lp' may be NULL. */
const struct sset *
logical_port_get_peers(const struct logical_port *lp)
{
    return (lp && !sset_is_empty(&lp->allowed_peers)
            && !sset_contains(&lp->allowed_peers, SETTING_EVERYBODY)
            ? &lp->allowed_peers : NULL);
}

/* May the port have 'gid', which is in its one form? */
bool
logical_port_allows_gid(const struct logical_port *lp, const char *gid)
{
    return sset_is_empty(&lp->allowed_gids)
           || sset_contains(&lp->allowed_gids, gid);
}

static char *
check_vlan(const struct logical_port *lp, const char *name, uint16_t vlan)
{
    if (lp->vlan < 0 || lp->vlan == vlan) {
        return NULL;
    }
    char *is = vlan ? xasprintf("its tag is %u", vlan)
                    : xstrdup("it has no tag");
    char *remedy = lp->vlan ? xasprintf("ovs-vsctl set Port %s tag=%d",
                                        SHELL_WORD(name), lp->vlan)
                            : xasprintf("ovs-vsctl clear Port %s tag",
                                        SHELL_WORD(name));
    char *s = xasprintf("the cluster has port %s in VLAN %d, but here %s: "
                        "change that (%s), or the cluster (pvrdma-ctl set "
                        "Port %s vlan=%u)", name, lp->vlan, is, remedy,
                        SHELL_WORD(name), vlan);

    free(is);
    free(remedy);
    return s;
}

/* Returns a malloc()ed sentence about why 'lp' does not let this host have
 * the port 'name' with this VLAN and these GIDs, or NULL if it does. */
char *
logical_port_check(const struct logical_port *lp, const char *name,
                   uint16_t vlan, const uint8_t (*gids)[16], size_t n_gids)
{
    char *problem = check_vlan(lp, name, vlan);

    for (size_t i = 0; i < n_gids && !problem; i++) {
        char gid[INET6_ADDRSTRLEN];

        inet_ntop(AF_INET6, gids[i], gid, sizeof gid);
        if (!logical_port_allows_gid(lp, gid)) {
            char *allowed = sset_join(&lp->allowed_gids, ", ", "");

            problem = xasprintf("the cluster allows port %s only the gids "
                                "%s, but here it has %s: change that, or "
                                "allow it (pvrdma-ctl add Port %s "
                                "allowed_gids '\"%s\"')", name, allowed, gid,
                                SHELL_WORD(name), gid);
            free(allowed);
        }
    }
    return problem;
}
