/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/ovs-rows.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/definitions.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/undone.h"
#include "agent/config/ovs-names.h"
#include "base/text.h"
#include "common/definition.h"
#include "common/setting.h"
#include "hash.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/shash.h"
#include "util.h"
#include "vswitch-idl.h"

#define PATH_KEY "pvrdma-path"
#define PEERS_KEY "pvrdma-allowed-peers"

/* A name that a Port or an Interface has. */
struct occupant {
    const struct ovsrec_bridge *bridge;
    const struct ovsrec_port *port;
    bool marked;                /* Did an agent create it? */
};

/* One comparison. */
struct pass {
    struct ovsdb_idl_txn *txn;
    const struct ovsrec_open_vswitch *root;
    const struct definitions *definitions;
    const struct shash *outcomes;       /* Of earlier comparisons. */
    const struct scope *scope;
    struct ovs_rows_result *result;

    struct shash new_bridges;   /* "struct ovsrec_bridge"s by name. */
    struct shash occupants;     /* The scope's "struct occupant"s by name. */
    struct shash chosen;        /* The "struct definition" for each name. */
};

void
outcome_destroy(struct outcome *outcome)
{
    smap_destroy(&outcome->reports);
    free(outcome->note);
    free(outcome->kept_on);
    free(outcome);
}

/* Monitors the columns that agent/config/ovs-view.c does not. */
void
ovs_rows_add_columns(struct ovsdb_idl *idl)
{
    ovsdb_idl_track_add_column(idl, &ovsrec_bridge_col_external_ids);
    ovsdb_idl_track_add_column(idl, &ovsrec_bridge_col_datapath_type);
    ovsdb_idl_track_add_column(idl, &ovsrec_port_col_external_ids);
}

/* --- Marks and reports --- */

static const char *
get_mark(const struct smap *external_ids)
{
    return smap_get(external_ids, DEFINITION_MARK);
}

static bool
has_present_mark(const struct pass *p, const struct smap *external_ids)
{
    const char *source = p->definitions->source;

    return source && nullable_string_is_equal(get_mark(external_ids), source);
}

/* Sets 'key' of 'map' to 'value', or with NULL removes it. */
static void
set_key(struct smap *map, const char *key, const char *value)
{
    if (value) {
        smap_replace(map, key, value);
    } else {
        smap_remove(map, key);
    }
}

static struct outcome *
outcome_of(struct pass *p, const char *name)
{
    struct outcome *outcome = shash_find_data(&p->result->outcomes, name);

    if (!outcome) {
        outcome = xzalloc(sizeof *outcome);
        smap_init(&outcome->reports);
        shash_add(&p->result->outcomes, name, outcome);
    }
    return outcome;
}

/* Reports 'sentence', which it takes over, under "PREFIX/BRIDGE[/NAME]". */
static void
report(struct pass *p, const char *prefix, const char *bridge,
       const char *name, char *sentence)
{
    char *key = xasprintf("%s/%s%s%s", prefix, bridge, name ? "/" : "",
                          name ? name : "");

    smap_replace(&outcome_of(p, name ? name : bridge)->reports, key, sentence);
    free(key);
    free(sentence);
}

static bool
is_in_place(const struct pass *p, const char *name, uint32_t hash)
{
    const struct outcome *old = shash_find_data(p->outcomes, name);

    return old && old->is_in_place && old->hash == hash;
}

/* Records that the 'kind' of row 'name' was compared with the definition that
 * has 'hash'.  'what' says what differed, or is empty.  A difference from a
 * definition that was in place before is drift. */
static void
record(struct pass *p, const char *kind, const char *name, uint32_t hash,
       const char *what)
{
    bool was_in_place = is_in_place(p, name, hash);

    if (!what[0] || was_in_place) {
        outcome_of(p, name)->is_in_place = true;
        outcome_of(p, name)->hash = hash;
    }
    if (what[0] && was_in_place) {
        svec_add_nocopy(&p->result->repairs, xasprintf(
            "%s %s was changed by hand and is put back (%s): it is defined "
            "centrally, so change it with pvrdma-ctl", kind, name, what));
    } else if (what[0]) {
        svec_add_nocopy(&p->result->changes, xasprintf(
            "%s %s follows its definition (%s)", kind, name, what));
    }
}

/* --- What there is --- */

static void
take_stock(struct pass *p)
{
    const struct ovs_name *n;

    SELECTION_FOR_EACH (n, ovs_names_select(p->scope)) {
        const struct named_rows *r = &n->rows;

        if (r->port) {
            const struct occupant occupant = {
                r->bridge, r->port,
                (r->iface && r->port->n_interfaces == 1 && !r->other_port
                 && !strcmp(r->port->name, n->name)
                 && get_mark(&r->iface->external_ids)),
            };

            shash_add(&p->occupants, n->name,
                      xmemdup(&occupant, sizeof occupant));
        }
    }
}

/* Returns NULL if there is none. */
static const struct ovsrec_bridge *
find_bridge(const struct pass *p, const char *name)
{
    const struct ovs_name *n = ovs_names_lookup(name);

    return n && n->rows.namesake ? n->rows.namesake
                                 : shash_find_data(&p->new_bridges, name);
}

/* Bridges and ports have one space of names here, so puts all into the ports
 * of 'scope'.  Adds the definitions that have waited for their bridges. */
static void
widen(const struct pass *p, struct scope *scope)
{
    struct sset awaited = SSET_INITIALIZER(&awaited);
    const struct port_map_node *node;
    const char *name;

    SSET_FOR_EACH (name, &scope->switches) {
        sset_add(&scope->ports, name);
    }
    SSET_FOR_EACH (name, &scope->ports) {
        const struct outcome *old = shash_find_data(p->outcomes, name);
        char *key = xasprintf("bridge/%s", name);

        if (sset_contains(&p->definitions->bridges, name)
            && (!find_bridge(p, name) || !old
                || !smap_get(&old->reports, key))) {
            sset_add(&awaited, name);
        }
        free(key);
    }
    if (!sset_is_empty(&awaited)) {
        PORT_MAP_FOR_EACH (node, &p->definitions->all) {
            if (sset_contains(&awaited, node->bridge)) {
                sset_add(&scope->ports, node->name);
            }
        }
    }
    sset_destroy(&awaited);
}

/* --- Bridges --- */

/* Returns a new Port of 'br', with one Interface of the same 'name'. */
static const struct ovsrec_port *
insert_port(struct pass *p, const struct ovsrec_bridge *br, const char *name)
{
    struct ovsrec_interface *iface = ovsrec_interface_insert(p->txn);
    const struct ovsrec_port *port = ovsrec_port_insert(p->txn);

    ovsrec_interface_set_name(iface, name);
    ovsrec_port_set_name(port, name);
    ovsrec_port_set_interfaces(port, &iface, 1);
    ovsrec_bridge_update_ports_addvalue(br, port);
    return port;
}

static const struct ovsrec_bridge *
insert_bridge(struct pass *p, const char *name)
{
    const struct ovsrec_bridge *br = ovsrec_bridge_insert(p->txn);

    ovsrec_bridge_set_name(br, name);
    ovsrec_interface_set_type(insert_port(p, br, name)->interfaces[0],
                              "internal");
    ovsrec_open_vswitch_update_bridges_addvalue(p->root, br);
    shash_add(&p->new_bridges, name, br);
    return br;
}

static void
sync_bridge(struct pass *p, const char *name)
{
    const struct ovsrec_bridge *br = find_bridge(p, name);
    const char *type = smap_get(&p->root->external_ids,
                                "pvrdma-datapath-type");
    const char *source = p->definitions->source;
    const char *what = "";

    if (br && !get_mark(&br->external_ids)) {
        report(p, "bridge", name, NULL, xstrdup(
            "its bridge was made by hand; the agent only adds ports to it"));
        return;
    }
    if (!br && shash_find(&p->occupants, name)) {
        report(p, "failed", name, NULL, xasprintf(
            "host %s has a port named %s, so it cannot have such a bridge; "
            "delete the port there (ovs-vsctl del-port %s)",
            p->definitions->host, name, SHELL_WORD(name)));
        return;
    }
    if (!br) {
        br = insert_bridge(p, name);
        what = "created";
    }
    if (type && strcmp(br->datapath_type, type) != 0) {
        ovsrec_bridge_set_datapath_type(br, type);
        what = what[0] ? what : "datapath_type";
    }
    if (!has_present_mark(p, &br->external_ids)) {
        ovsrec_bridge_update_external_ids_setkey(br, DEFINITION_MARK, source);
        what = what[0] ? what : "adopted";
    }
    record(p, "bridge", name, hash_string(type ? type : "",
                                          hash_string(source, 0)), what);
    report(p, "bridge", name, NULL, xstrdup(""));
}

/* Deletes the bridges of this source that are no longer defined, once they
 * have only their local port: deleting a bridge deletes its ports. */
static void
remove_bridges(struct pass *p)
{
    const struct ovs_name *n;

    SELECTION_FOR_EACH (n, ovs_names_select(p->scope)) {
        const struct ovsrec_bridge *br = n->rows.namesake;

        if (br && has_present_mark(p, &br->external_ids)
            && !sset_contains(&p->definitions->bridges, br->name)
            && (!br->n_ports
                || (br->n_ports == 1
                    && !strcmp(br->ports[0]->name, br->name)))) {
            ovsrec_bridge_verify_ports(br);
            ovsrec_open_vswitch_update_bridges_delvalue(p->root, br);
            svec_add_nocopy(&p->result->changes, xasprintf(
                "bridge %s is removed: it is no longer defined", br->name));
        }
    }
}

/* --- Ports and uplinks --- */

static void
add_difference(struct ds *what, const char *column)
{
    ds_put_format(what, "%s%s", what->length ? ", " : "", column);
}

static void
sync_port_row(const struct ovsrec_port *port, const struct definition *d,
              struct ds *what)
{
    if ((port->n_tag ? *port->tag : 0) != d->vlan) {
        ovsrec_port_set_tag(port, &d->vlan, d->vlan != 0);
        add_difference(what, "tag");
    }
    if (port->n_trunks || port->vlan_mode) {
        ovsrec_port_set_trunks(port, NULL, 0);
        ovsrec_port_set_vlan_mode(port, NULL);
        add_difference(what, "trunks and vlan_mode");
    }
}

static const char *
get_peers(const struct definition *d)
{
    return d->peers ? d->peers : SETTING_EVERYBODY;
}

/* Is the host's list of 'iface' the copy that an agent without
 * DEFINITION_PEERS kept there?  One that differs stays, as the host's own. */
static bool
has_released_copy(const struct ovsrec_interface *iface,
                  const struct definition *d)
{
    return !smap_get(&iface->external_ids, DEFINITION_PEERS)
           && nullable_string_is_equal(
               smap_get(&iface->other_config, PEERS_KEY), get_peers(d));
}

static void
sync_interface_row(const struct ovsrec_interface *iface,
                   const struct definition *d, const struct smap *options,
                   struct ds *what)
{
    struct smap config;

    if (strcmp(iface->type, d->type) != 0) {
        ovsrec_interface_set_type(iface, d->type);
        add_difference(what, "type");
    }
    if (!smap_equal(&iface->options, options)) {
        ovsrec_interface_set_options(iface, options);
        add_difference(what, "options");
    }

    smap_clone(&config, &iface->other_config);
    set_key(&config, PATH_KEY, d->path);
    if (has_released_copy(iface, d)) {
        smap_remove(&config, PEERS_KEY);
    }
    if (!smap_equal(&iface->other_config, &config)) {
        ovsrec_interface_verify_other_config(iface);
        ovsrec_interface_set_other_config(iface, &config);
        add_difference(what, "other_config");
    }
    smap_destroy(&config);
    if (!strcmp(d->type, "pvrdma")
        && !nullable_string_is_equal(
            smap_get(&iface->external_ids, DEFINITION_PEERS), get_peers(d))) {
        ovsrec_interface_update_external_ids_setkey(iface, DEFINITION_PEERS,
                                                    get_peers(d));
        add_difference(what, "peers");
    }
}

/* Gives 'key' of the external_ids of 'iface' the 'value', or with NULL none.
 */
static void
sync_external_id(const struct ovsrec_interface *iface, const char *key,
                 const char *value, struct ds *what)
{
    if (nullable_string_is_equal(smap_get(&iface->external_ids, key), value)) {
        return;
    }
    if (value) {
        ovsrec_interface_update_external_ids_setkey(iface, key, value);
    } else {
        ovsrec_interface_update_external_ids_delkey(iface, key);
    }
    add_difference(what, key);
}

static void
sync_identity(const struct ovsrec_interface *iface, const struct definition *d,
              struct ds *what)
{
    char *id = d->id ? xasprintf(DEFINITION_ID_FMT, d->id) : NULL;

    sync_external_id(iface, DEFINITION_ID_KEY, id, what);
    sync_external_id(iface, DEFINITION_DOMAIN, d->domain, what);
    free(id);
}

static uint32_t
hash_definition(const struct pass *p, const struct definition *d,
                const struct smap *options)
{
    const char *const strings[] = { p->definitions->source, d->bridge, d->type,
                                    d->path, d->peers, d->domain };
    const struct smap_node *node;
    uint32_t hash = hash_uint64_basis(d->id, d->vlan);

    SMAP_FOR_EACH (node, options) {
        hash += hash_string(node->key, hash_string(node->value, 0));
    }
    for (size_t i = 0; i < ARRAY_SIZE(strings); i++) {
        hash = hash_string(strings[i] ? strings[i] : "", hash);
    }
    return hash;
}

/* Initializes 'options' with those of 'd' that this host allows. */
static void
choose_options(struct pass *p, const struct definition *d,
               struct smap *options)
{
    const char *allowed = smap_get_def(&p->root->external_ids,
                                       DEFINITION_ALLOW_KEY, "");

    smap_clone(options, &d->options);

    char *note = definition_withhold(options, allowed, p->definitions->host);
    if (note || d->mistake) {
        outcome_of(p, d->name)->note = xstrdup(note ? note : d->mistake);
    }
    free(note);
}

/* Creates or updates the rows of 'd' on 'br'.  'old' is NULL if it has
 * none. */
static void
sync_definition(struct pass *p, const struct definition *d,
                const struct ovsrec_bridge *br, const struct occupant *old)
{
    const struct ovsrec_port *port = old ? old->port
                                         : insert_port(p, br, d->name);
    const struct ovsrec_interface *iface = port->interfaces[0];
    const char *source = p->definitions->source;
    struct ds what = DS_EMPTY_INITIALIZER;
    struct smap options;

    if (old && old->bridge != br) {
        ovsrec_bridge_update_ports_delvalue(old->bridge, port);
        ovsrec_bridge_update_ports_addvalue(br, port);
        add_difference(&what, "bridge");
    }
    if (!has_present_mark(p, &port->external_ids)
        || !has_present_mark(p, &iface->external_ids)) {
        const struct smap mark = SMAP_CONST1(&mark, DEFINITION_MARK, source);

        if (old) {
            ovsrec_port_update_external_ids_setkey(port, DEFINITION_MARK,
                                                   source);
            ovsrec_interface_update_external_ids_setkey(iface, DEFINITION_MARK,
                                                        source);
        } else {
            ovsrec_port_set_external_ids(port, &mark);
            ovsrec_interface_set_external_ids(iface, &mark);
        }
        add_difference(&what, "adopted");
    }
    choose_options(p, d, &options);

    uint32_t hash = hash_definition(p, d, &options);
    if (old && is_in_place(p, d->name, hash)) {
        undone_note(d, &options, port);
    }
    sync_port_row(port, d, &what);
    sync_interface_row(iface, d, &options, &what);
    sync_identity(iface, d, &what);
    record(p, strcmp(d->type, "pvrdma") ? "uplink" : "port", d->name, hash,
           old ? ds_cstr(&what) : "created");
    smap_destroy(&options);
    ds_destroy(&what);
}

/* Returns true if 'a' has a better right than 'b' to their common name: it has
 * the rows already, or else it sorts first. */
static bool
is_preferred(const struct pass *p, const struct definition *a,
             const struct definition *b)
{
    const struct occupant *old = shash_find_data(&p->occupants, a->name);
    int order = strcmp(a->bridge, b->bridge);

    if (!order) {
        return strcmp(a->type, b->type) < 0;
    }
    if (old && !strcmp(old->bridge->name, a->bridge)) {
        return true;
    }
    return order < 0 && !(old && !strcmp(old->bridge->name, b->bridge));
}

/* Is this host to have 'd'? */
static bool
belongs_here(const struct pass *p, const struct definition *d)
{
    const struct occupant *old = shash_find_data(&p->occupants, d->name);

    return !d->stray_host
           || (old && old->marked && !strcmp(old->bridge->name, d->bridge));
}

static void
choose_definitions(struct pass *p)
{
    const struct port_map_node *n;

    SELECTION_FOR_EACH (n, port_map_select(&p->definitions->all, p->scope)) {
        const struct definition *d = n->data;
        const struct definition *rival = shash_find_data(&p->chosen, d->name);

        if (belongs_here(p, d) && (!rival || is_preferred(p, d, rival))) {
            shash_replace(&p->chosen, d->name, d);
        }
    }
}

/* Returns a malloc()ed sentence about why 'd' cannot be realised, or NULL. */
static char *
find_obstacle(const struct pass *p, const struct definition *d)
{
    const struct definition *chosen = shash_find_data(&p->chosen, d->name);
    const struct occupant *old = shash_find_data(&p->occupants, d->name);
    const char *host = p->definitions->host;

    if (d->failure) {
        return xstrdup(d->failure);
    }
    if (find_bridge(p, d->name)) {
        return xasprintf("host %s has a bridge named %s; choose another name",
                         host, d->name);
    }
    if (chosen != d) {
        return xasprintf("switch %s defines the name %s on host %s too; "
                         "choose another name or host", chosen->bridge,
                         d->name, host);
    }
    if (old && !old->marked) {
        return xasprintf("host %s has a %s that was made by hand, on bridge "
                         "%s; delete it there (ovs-vsctl del-port %s), or "
                         "choose another name", host, d->name,
                         old->bridge->name, SHELL_WORD(old->port->name));
    }
    return NULL;
}

/* Are 'ids' the external_ids of an Interface for an earlier definition of the
 * name of 'd'?  Another database may have the same one under a new id, as
 * after a restore from a file without ids. */
static bool
is_superseded(const struct pass *p, const struct smap *ids,
              const struct definition *d)
{
    uint64_t id = definition_get_id(ids, 0);

    return id && id != d->id && has_present_mark(p, ids);
}

/* Do 'definitions' have the port or uplink 'name' on 'bridge', whose marked
 * Interface has the external_ids 'ids'?  This is false for all rows that
 * ovs_rows_sync() deletes. */
bool
ovs_rows_would_keep(const struct definitions *definitions, const char *bridge,
                    const char *name, const struct smap *ids)
{
    const struct pass p = { .definitions = definitions };
    struct scope scope = SCOPE_INITIALIZER(&scope, false);
    bool is_defined = false, is_replaced = false;
    const struct port_map_node *n;

    sset_add(&scope.ports, name);
    SELECTION_FOR_EACH (n, port_map_select(&definitions->all, &scope)) {
        if (!strcmp(n->bridge, bridge)) {
            is_defined = true;
            is_replaced |= is_superseded(&p, ids, n->data);
        }
    }
    scope_uninit(&scope);
    return is_defined && !is_replaced;
}

static void
sync_definitions(struct pass *p)
{
    const struct port_map_node *n;

    SELECTION_FOR_EACH (n, port_map_select(&p->definitions->all, p->scope)) {
        const struct definition *d = n->data;
        const struct ovsrec_bridge *br = find_bridge(p, d->bridge);

        if (!belongs_here(p, d)) {
            continue;
        }
        const struct occupant *old = shash_find_data(&p->occupants, d->name);
        if (old && old->marked && shash_find_data(&p->chosen, d->name) == d
            && is_superseded(p, &old->port->interfaces[0]->external_ids, d)) {
            /* The next comparison creates the new port. */
            ovsrec_bridge_update_ports_delvalue(old->bridge, old->port);
            svec_add_nocopy(&p->result->changes, xasprintf(
                "%s is removed: another definition has its name", d->name));
            continue;
        }

        char *obstacle = find_obstacle(p, d);
        if (obstacle) {
            report(p, "failed", d->bridge, d->name, obstacle);
        } else if (br) {
            sync_definition(p, d, br, old);
        }
    }
}

/* Returns true if the present source has said that the marked rows of 'o',
 * which it does not define here, are to go. */
static bool
is_withdrawn(const struct pass *p, const struct occupant *o)
{
    const struct smap *ids = &o->port->interfaces[0]->external_ids;
    const struct logical_port *lp = logical_port_lookup(o->bridge->name,
                                                        o->port->name);
    const char *host = p->definitions->host;
    const char *mark = get_mark(ids);

    /* A port of an earlier database goes when this one places it elsewhere,
     * but not because this host has another name now. */
    return has_present_mark(p, ids)
           || (lp && lp->requested_host
               && strcmp(lp->requested_host, host) != 0
               && !logical_port_lists_host(lp, host)
               && !strncmp(mark, host, strlen(host))
               && mark[strlen(host)] == '/');
}

static void
remove_ports(struct pass *p)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &p->occupants) {
        const struct occupant *o = node->data;

        if (!o->marked || shash_find(&p->chosen, node->name)) {
            continue;
        }
        if (is_withdrawn(p, o)) {
            ovsrec_port_verify_interfaces(o->port);
            ovsrec_bridge_update_ports_delvalue(o->bridge, o->port);
            svec_add_nocopy(&p->result->changes, xasprintf(
                "%s is removed: it is no longer defined on this host",
                node->name));
        } else {
            outcome_of(p, node->name)->kept_on = xstrdup(o->bridge->name);
        }
    }
}

/* Makes the rows of 'idl' that are in 'scope' what 'definitions' say, by
 * 'txn', and fills the empty 'result'.  'outcomes' are from earlier results.
 * Afterwards the ports of 'scope' are all names that were compared. */
void
ovs_rows_sync(struct ovsdb_idl *idl, struct ovsdb_idl_txn *txn,
              const struct definitions *definitions,
              const struct shash *outcomes, struct scope *scope,
              struct ovs_rows_result *result)
{
    struct pass p = {
        .txn = txn, .root = ovsrec_open_vswitch_first(idl),
        .definitions = definitions, .outcomes = outcomes, .scope = scope,
        .result = result,
    };
    const char *name;

    if (!p.root || !definitions->host) {
        scope->all = true;
        return;
    }
    shash_init(&p.new_bridges);
    shash_init(&p.occupants);
    shash_init(&p.chosen);

    widen(&p, scope);
    take_stock(&p);
    choose_definitions(&p);

    const struct sset *names = scope->all ? &definitions->bridges
                                          : &scope->ports;
    SSET_FOR_EACH (name, names) {
        if (sset_contains(&definitions->bridges, name)) {
            sync_bridge(&p, name);
        }
    }
    sync_definitions(&p);
    remove_ports(&p);
    if (svec_is_empty(&result->changes) && svec_is_empty(&result->repairs)) {
        remove_bridges(&p);
    }

    shash_destroy(&p.new_bridges);
    shash_destroy_free_data(&p.occupants);
    shash_destroy(&p.chosen);
}
