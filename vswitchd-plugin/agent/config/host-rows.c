/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/host-rows.h"

#include <stdlib.h>
#include <string.h>

#include "agent/config/last-good.h"
#include "agent/config/ovs-names.h"
#include "agent/util/scope.h"
#include "common/definition.h"
#include "common/ovs-compat.h"
#include "common/state-file.h"
#include "openvswitch/shash.h"
#include "ovsdb-data.h"
#include "ovsdb-error.h"
#include "sset.h"
#include "util.h"
#include "vswitch-idl.h"

/* Each list ends with NULL. */
typedef const struct ovsdb_idl_column *const column_list[];

static column_list host_maps = { &ovsrec_open_vswitch_col_external_ids, NULL };
static column_list ssl_columns = {
    &ovsrec_ssl_col_private_key, &ovsrec_ssl_col_certificate,
    &ovsrec_ssl_col_ca_cert, &ovsrec_ssl_col_external_ids, NULL,
};
static column_list bridge_columns = {
    &ovsrec_bridge_col_datapath_type, &ovsrec_bridge_col_fail_mode,
    &ovsrec_bridge_col_external_ids, &ovsrec_bridge_col_other_config, NULL,
};
static column_list bridge_maps = { &ovsrec_bridge_col_other_config, NULL };
static column_list port_columns = {
    &ovsrec_port_col_tag, &ovsrec_port_col_trunks, &ovsrec_port_col_vlan_mode,
    &ovsrec_port_col_protected_, &ovsrec_port_col_external_ids, NULL,
};
static column_list interface_columns = {
    &ovsrec_interface_col_name, &ovsrec_interface_col_type,
    &ovsrec_interface_col_options, &ovsrec_interface_col_other_config,
    &ovsrec_interface_col_external_ids,
    &ovsrec_interface_col_ingress_policing_rate,
    &ovsrec_interface_col_ingress_policing_burst, NULL,
};

/* --- Saving --- */

static struct json *
row_to_json(const struct ovsdb_idl_row *row, column_list columns)
{
    struct json *json = json_object_create();

    for (; *columns; columns++) {
        const struct ovsdb_datum *datum = ovsdb_idl_read(row, *columns);

        if (!ovsdb_datum_is_default(datum, &(*columns)->type)) {
            json_object_put(json, (*columns)->name,
                            ovsdb_datum_to_json(datum, &(*columns)->type));
        }
    }
    return json;
}

static void
put_map(struct json *row, const struct ovsdb_idl_column *column,
        const struct smap *map)
{
    struct ovsdb_datum datum;

    ovsdb_datum_from_smap(&datum, map);
    json_object_put(row, column->name,
                    ovsdb_datum_to_json(&datum, &column->type));
    ovsdb_datum_destroy(&datum, &column->type);
}

/* Stores the keys of 'map' that the agent reads, and returns how many.  OVN's
 * mark keeps a tenant's ports down until they are separated (ovn.h). */
static size_t
put_own_keys(struct json *row, const struct ovsdb_idl_column *column,
             const struct smap *map)
{
    struct smap own = SMAP_INITIALIZER(&own);
    const struct smap_node *node = NULL;

    SMAP_FOR_EACH (node, map) {
        if (!strncmp(node->key, "pvrdma-", strlen("pvrdma-"))
            || !strcmp(node->key, "system-id")
            || !strcmp(node->key, "ovn-startup-ts")) {
            smap_add(&own, node->key, node->value);
        }
    }
    put_map(row, column, &own);

    size_t n = smap_count(&own);
    smap_destroy(&own);
    return n;
}

static struct json *
interface_to_json(const struct ovsrec_interface *iface,
                  const struct last_good *good)
{
    struct json *json = row_to_json(&iface->header_, interface_columns);

    if (good->error) {
        put_map(json, &ovsrec_interface_col_options, &good->options);
    }
    if (good->peers) {
        struct smap config;

        smap_clone(&config, &iface->other_config);
        smap_replace(&config, "pvrdma-allowed-peers", good->peers);
        put_map(json, &ovsrec_interface_col_other_config, &config);
        smap_destroy(&config);
    }
    return json;
}

/* Frees 'json', and returns it as text that is not serialized again. */
static struct json *
pack(struct json *json)
{
    struct json *packed = json_serialized_object_create(json);

    json_destroy(json);
    return packed;
}

/* Makes 'json', a file's object or NULL, like that of host_rows_to_json(). */
void
host_rows_pack(struct json *json)
{
    const struct json *ports = state_file_member(json, "ports", JSON_OBJECT);
    struct shash_node *node = NULL;

    if (ports) {
        SHASH_FOR_EACH (node, json_object(ports)) {
            node->data = pack(node->data);
        }
    }
}

/* Returns NULL for a port that is not the agent's. */
static const struct last_good *
find_good(const struct ovsrec_port *port)
{
    return port->n_interfaces == 1
           ? last_good_lookup(port->interfaces[0]->name) : NULL;
}

static struct json *
port_to_json(const struct ovsrec_bridge *br, const struct ovsrec_port *port,
             const struct last_good *good)
{
    struct json *json = json_object_create();
    json_object_put_string(json, "bridge", br->name);
    json_object_put(json, "port", row_to_json(&port->header_, port_columns));
    json_object_put(json, "interface",
                    interface_to_json(port->interfaces[0], good));
    return pack(json);
}

/* Adds the ports and uplinks of 'br' that are in 'scope' to 'ports'. */
static void
put_ports(struct json *ports, const struct ovsrec_bridge *br,
          const struct scope *scope)
{
    for (size_t i = 0; i < br->n_ports; i++) {
        const struct ovsrec_port *port = br->ports[i];
        const struct last_good *good = scope_has_port(scope, port->name)
                                       ? find_good(port) : NULL;

        if (good) {
            json_object_put(ports, port->name, port_to_json(br, port, good));
        }
    }
}

/* Adds 'br' to 'bridges', unless it has nothing of the agent's. */
static void
put_bridge(struct json *bridges, const struct ovsrec_bridge *br)
{
    struct json *row = row_to_json(&br->header_, bridge_columns);

    put_own_keys(row, &ovsrec_bridge_col_external_ids, &br->external_ids);

    bool is_used = put_own_keys(row, bridge_maps[0], &br->other_config);
    for (size_t i = 0; !is_used && i < br->n_ports; i++) {
        is_used = find_good(br->ports[i]);
    }
    if (is_used) {
        json_object_put(bridges, br->name, row);
    } else {
        json_destroy(row);
    }
}

/* Returns a new object, whose bridges and ports are those in 'scope'.
 * last_good_update() must have seen the same rows. */
struct json *
host_rows_to_json(const struct ovsrec_open_vswitch *root,
                  const struct scope *scope)
{
    struct json *json = json_object_create();
    struct json *host = json_object_create();
    struct json *bridges = json_object_create();
    struct json *ports = json_object_create();

    put_own_keys(host, host_maps[0], &root->external_ids);
    for (size_t i = 0; i < root->n_bridges; i++) {
        const struct ovsrec_bridge *br = root->bridges[i];

        put_ports(ports, br, scope);
        if (scope_has_switch(scope, br->name)) {
            put_bridge(bridges, br);
        }
    }
    if (root->ssl) {
        json_object_put(json, "ssl",
                        row_to_json(&root->ssl->header_, ssl_columns));
    }
    json_object_put(json, "host", host);
    json_object_put(json, "bridges", bridges);
    json_object_put(json, "ports", ports);
    return json;
}

/* Makes the member 'name' of 'to' that of 'from', which may lack it.  Returns
 * true if that is a change. */
static bool
merge_member(struct json *to, const struct json *from, const char *name)
{
    const struct json *new = shash_find_data(json_object(from), name);
    struct json *old = shash_find_and_delete(json_object(to), name);
    bool changed = old && new ? !json_equal(old, new) : old != new;

    if (new) {
        json_object_put(to, name, json_clone(new));
    }
    json_destroy(old);
    return changed;
}

static bool
merge_table(struct json *to, const struct json *from, const char *table,
            const struct sset *names)
{
    bool changed = false;
    const char *name = NULL;

    SSET_FOR_EACH (name, names) {
        changed |= merge_member(shash_find_data(json_object(to), table),
                                shash_find_data(json_object(from), table),
                                name);
    }
    return changed;
}

/* Brings 'all' up to date by 'part', which host_rows_to_json() made of the
 * names in 'scope'.  Returns true if that is a change. */
bool
host_rows_merge(struct json *all, const struct json *part,
                const struct scope *scope)
{
    bool changed = merge_member(all, part, "host");

    changed |= merge_member(all, part, "ssl");
    changed |= merge_table(all, part, "bridges", &scope->switches);
    changed |= merge_table(all, part, "ports", &scope->ports);
    return changed;
}

/* --- Restoring --- */

struct restore {
    const struct ovsrec_open_vswitch *root;
    struct ovsdb_idl_txn *txn;
    struct shash bridges;       /* "struct ovsrec_bridge"s by name. */
    struct sset names;          /* Of the Ports and Interfaces that exist. */
};

/* Initializes 'datum' with 'column' of the ROW 'json', or returns false. */
static bool
parse_column(const struct json *json, const struct ovsdb_idl_column *column,
             struct ovsdb_datum *datum)
{
    if (!json || json->type != JSON_OBJECT) {
        return false;
    }

    const struct json *value = shash_find_data(json_object(json),
                                               column->name);
    if (!value) {
        ovsdb_datum_init_default(datum, &column->type);
        return true;
    }

    struct ovsdb_error *error = ovsdb_datum_from_json(datum, &column->type,
                                                      value, NULL);
    bool ok = !error;
    ovsdb_error_destroy(error);
    return ok;
}

/* Gives 'row' the 'columns' of 'json'.  Its maps keep the keys that they
 * have. */
static bool
fill_row(const struct ovsdb_idl_row *row, column_list columns,
         const struct json *json)
{
    for (; *columns; columns++) {
        const struct ovsdb_type *type = &(*columns)->type;
        struct ovsdb_datum datum;

        if (!parse_column(json, *columns, &datum)) {
            return false;
        }
        if (ovsdb_type_is_map(type)) {
            struct ovsdb_datum stored = datum;

            ovsdb_idl_txn_verify(row, *columns);
            ovsdb_datum_init_empty(&datum);
            ovsdb_datum_union(&datum, ovsdb_idl_read(row, *columns), type);
            ovsdb_datum_union(&datum, &stored, type);
            ovsdb_datum_destroy(&stored, type);
        }
        ovsdb_idl_txn_write(row, *columns, &datum);
    }
    return true;
}

/* Initializes 'map' with 'column' of the ROW that is 'member' of 'json'.  It
 * is empty if that is invalid. */
static void
parse_map(const struct json *json, const char *member,
          const struct ovsdb_idl_column *column, struct smap *map)
{
    struct ovsdb_datum datum;

    smap_init(map);
    if (parse_column(state_file_member(json, member, JSON_OBJECT), column,
                     &datum)) {
        for (size_t i = 0; i < datum.n; i++) {
            smap_add(map, json_string(datum.keys[i].s),
                     json_string(datum.values[i].s));
        }
        ovsdb_datum_destroy(&datum, &column->type);
    }
}

/* Has the host in 'json' a value for the external_ids 'key'? */
bool
host_rows_has_setting(const struct json *json, const char *key)
{
    struct smap ids;

    parse_map(json, "host", host_maps[0], &ids);

    bool has = smap_get_def(&ids, key, "")[0];
    smap_destroy(&ids);
    return has;
}

/* Returns true if 'json' and 'root' both have the external_ids 'key', with
 * different values. */
bool
host_rows_conflict(const struct json *json,
                   const struct ovsrec_open_vswitch *root, const char *key)
{
    const char *value = smap_get(&root->external_ids, key);
    struct smap ids;

    parse_map(json, "host", host_maps[0], &ids);

    bool differs = value && strcmp(smap_get_def(&ids, key, value), value) != 0;
    smap_destroy(&ids);
    return differs;
}

static const struct ovsrec_port *
insert_port(struct restore *r, const struct ovsrec_bridge *br,
            const char *name)
{
    struct ovsrec_interface *iface = ovsrec_interface_insert(r->txn);
    const struct ovsrec_port *port = ovsrec_port_insert(r->txn);

    ovsrec_interface_set_name(iface, name);
    ovsrec_port_set_name(port, name);
    ovsrec_port_set_interfaces(port, &iface, 1);
    ovsrec_bridge_update_ports_addvalue(br, port);
    return port;
}

static bool
restore_bridge(struct restore *r, const char *name, const struct json *json)
{
    const struct ovsrec_bridge *br = shash_find_data(&r->bridges, name);

    if (br) {
        return fill_row(&br->header_, bridge_maps, json);
    }
    br = ovsrec_bridge_insert(r->txn);
    ovsrec_bridge_set_name(br, name);
    ovsrec_interface_set_type(insert_port(r, br, name)->interfaces[0],
                              "internal");
    ovsrec_open_vswitch_update_bridges_addvalue(r->root, br);
    shash_add(&r->bridges, name, br);
    return fill_row(&br->header_, bridge_columns, json);
}

static bool
restore_port(struct restore *r, const char *name, const struct json *json)
{
    const struct json *bridge = state_file_member(json, "bridge", JSON_STRING);
    const struct ovsrec_bridge *br
        = bridge ? shash_find_data(&r->bridges, json_string(bridge)) : NULL;

    if (!br || sset_contains(&r->names, name)) {
        return br != NULL;
    }

    const struct ovsrec_port *port = insert_port(r, br, name);
    return fill_row(&port->header_, port_columns,
                    state_file_member(json, "port", JSON_OBJECT))
           && fill_row(&port->interfaces[0]->header_, interface_columns,
                       state_file_member(json, "interface", JSON_OBJECT));
}

static bool
restore_each(struct restore *r, const struct json *json, const char *member,
             bool (*restore)(struct restore *, const char *name,
                             const struct json *))
{
    const struct json *rows = state_file_member(json, member, JSON_OBJECT);
    const struct shash_node *node = NULL;

    if (!rows) {
        return false;
    }
    SHASH_FOR_EACH (node, json_object(rows)) {
        if (!restore(r, node->name, node->data)) {
            return false;
        }
    }
    return true;
}

/* The host's network scripts may be adding rows at the same time. */
static void
take_stock(struct restore *r)
{
    ovsrec_open_vswitch_verify_bridges(r->root);
    for (size_t i = 0; i < r->root->n_bridges; i++) {
        const struct ovsrec_bridge *br = r->root->bridges[i];

        ovsrec_bridge_verify_ports(br);
        shash_add(&r->bridges, br->name, br);
        for (size_t j = 0; j < br->n_ports; j++) {
            const struct ovsrec_port *port = br->ports[j];

            sset_add(&r->names, port->name);
            for (size_t k = 0; k < port->n_interfaces; k++) {
                sset_add(&r->names, port->interfaces[k]->name);
            }
        }
    }
}

/* Adds to 'txn' what 'json' has and the database of 'root' lacks.  Returns
 * false if 'json' is invalid; 'txn' must then not be committed. */
bool
host_rows_restore(const struct json *json,
                  const struct ovsrec_open_vswitch *root,
                  struct ovsdb_idl_txn *txn)
{
    const struct json *ssl = state_file_member(json, "ssl", JSON_OBJECT);
    struct restore r = { .root = root, .txn = txn };

    shash_init(&r.bridges);
    sset_init(&r.names);
    take_stock(&r);

    bool ok = (fill_row(&root->header_, host_maps,
                        state_file_member(json, "host", JSON_OBJECT))
               && restore_each(&r, json, "bridges", restore_bridge)
               && restore_each(&r, json, "ports", restore_port));
    if (ok && ssl && !root->ssl) {
        const struct ovsrec_ssl *row = ovsrec_ssl_insert(txn);

        ovsrec_open_vswitch_verify_ssl(root);
        ovsrec_open_vswitch_set_ssl(root, row);
        ok = fill_row(&row->header_, ssl_columns, ssl);
    }
    shash_destroy(&r.bridges);
    sset_destroy(&r.names);
    return ok;
}

/* --- Repairing --- */

/* Makes the bridge 'name' of 'all' known to 'r', and restores it if it is
 * gone.  The agent has made it then, so it gets the 'mark' of its port. */
static bool
repair_bridge(struct restore *r, const struct json *all, const char *name,
              const char *mark)
{
    const struct ovs_name *n = ovs_names_lookup(name);

    if (n) {
        shash_replace(&r->bridges, name, n->rows.namesake);
    } else if (!shash_find(&r->bridges, name)) {
        const struct json *row = state_file_member(
            state_file_member(all, "bridges", JSON_OBJECT), name, JSON_OBJECT);
        struct smap ids;

        if (!restore_bridge(r, name, row)) {
            return false;
        }

        const struct ovsrec_bridge *br = shash_find_data(&r->bridges, name);
        smap_clone(&ids, &br->external_ids);
        smap_replace(&ids, DEFINITION_MARK, mark);
        ovsrec_bridge_set_external_ids(br, &ids);
        smap_destroy(&ids);
    }
    return true;
}

/* Restores the port in 'node' of 'all', unless it is not defined, or another
 * row has taken its bridge's name. */
static bool
repair_port(struct restore *r, const struct json *all,
            const struct shash_node *node, host_rows_judge *is_defined,
            struct sset *names)
{
    char *text = json_to_string(node->data, 0);
    struct json *json = json_from_string(text);
    const struct json *member = state_file_member(json, "bridge", JSON_STRING);
    const char *bridge = member ? json_string(member) : NULL;
    struct smap ids;
    bool ok = true;

    parse_map(json, "interface", &ovsrec_interface_col_external_ids, &ids);

    const char *mark = smap_get(&ids, DEFINITION_MARK);
    if (bridge && mark && is_defined(bridge, node->name, &ids)) {
        ok = repair_bridge(r, all, bridge, mark);
        if (!ok || shash_find_data(&r->bridges, bridge)) {
            ok = ok && restore_port(r, node->name, json);
            sset_add(names, node->name);
        }
    }
    smap_destroy(&ids);
    json_destroy(json);
    free(text);
    return ok;
}

/* Adds to 'txn' the ports and uplinks of 'json' in 'scope' that are defined
 * and whose names no row has, with their bridges.  Adds their names to
 * 'names'.  Returns as host_rows_restore().
 *
 * The transaction verifies nothing, so a busy database cannot delay it.  The
 * server refuses it if another client has taken one of the names. */
bool
host_rows_repair(const struct json *json, const struct scope *scope,
                 host_rows_judge *is_defined,
                 const struct ovsrec_open_vswitch *root,
                 struct ovsdb_idl_txn *txn, struct sset *names)
{
    const struct json *ports = state_file_member(json, "ports", JSON_OBJECT);
    struct restore r = { .root = root, .txn = txn };
    const struct shash_node *node = NULL;
    bool ok = true;

    if (!ports) {
        return true;
    }
    shash_init(&r.bridges);
    sset_init(&r.names);
    SELECTION_FOR_EACH (node, scope_select(scope, &scope->ports,
                                           json_object(ports))) {
        if (ok && !ovs_names_lookup(node->name)) {
            ok = repair_port(&r, json, node, is_defined, names);
        }
    }
    shash_destroy(&r.bridges);
    sset_destroy(&r.names);
    return ok;
}
