/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#include <config.h>

#include "agent/config/ovs-names.h"

#include <stdlib.h>
#include <string.h>

#include "common/roce-options.h"
#include "openvswitch/shash.h"
#include "ovsdb-idl.h"
#include "util.h"
#include "vswitch-idl.h"

static struct shash names = SHASH_INITIALIZER(&names);
static const struct named_rows no_rows;

/* Returns NULL if no row has 'name'. */
struct ovs_name *
ovs_names_lookup(const char *name)
{
    return shash_find_data(&names, name);
}

/* Selects the "struct ovs_name"s of the ports in 'scope'. */
struct selection
ovs_names_select(const struct scope *scope)
{
    struct selection s = scope_select(scope, &scope->ports, &names);

    for (size_t i = 0; i < s.n; i++) {
        s.items[i] = ((const struct shash_node *) s.items[i])->data;
    }
    return s;
}

static void
forget(struct shash_node *node)
{
    struct ovs_name *n = node->data;

    free(n->companion);
    free(n);
    shash_delete(&names, node);
}

void
ovs_names_clear(void)
{
    struct shash_node *node = NULL;

    SHASH_FOR_EACH_SAFE (node, &names) {
        forget(node);
    }
}

static struct named_rows *
found(const char *name)
{
    struct ovs_name *n = ovs_names_lookup(name);

    if (!n) {
        n = xzalloc(sizeof *n);
        n->name = shash_add(&names, name, n)->name;
    }
    return &n->found;
}

static void
find_port(const struct ovsrec_bridge *br, const struct ovsrec_port *port)
{
    bool has_namesake = false;

    for (size_t i = 0; i < port->n_interfaces; i++) {
        struct named_rows *rows = found(port->interfaces[i]->name);

        if (!rows->iface) {
            rows->other_port = rows->port;
            rows->iface = port->interfaces[i];
            rows->port = port;
            rows->bridge = br;
        }
        has_namesake |= !strcmp(port->interfaces[i]->name, port->name);
    }

    struct named_rows *rows = has_namesake ? NULL : found(port->name);
    if (rows && rows->port) {
        rows->other_port = port;
    } else if (rows) {
        rows->port = port;
        rows->bridge = br;
    }
}

static void
add_port(const struct ovsrec_port *port, struct scope *scope)
{
    sset_add(&scope->ports, port->name);
    for (size_t i = 0; i < port->n_interfaces; i++) {
        sset_add(&scope->ports, port->interfaces[i]->name);
    }
}

static void
add_bridge(const struct ovsrec_bridge *br, struct scope *scope)
{
    sset_add(&scope->switches, br->name);
    if (!ovsrec_bridge_is_deleted(br)
        && (ovsrec_bridge_is_updated(br, OVSREC_BRIDGE_COL_OTHER_CONFIG)
            || ovsrec_bridge_is_updated(br, OVSREC_BRIDGE_COL_FAIL_MODE)
            || ovsrec_bridge_is_updated(br, OVSREC_BRIDGE_COL_CONTROLLER))) {
        for (size_t i = 0; i < br->n_ports; i++) {
            add_port(br->ports[i], scope);
        }
    }
}

/* The IDL also tracks each row that refers to a changed one. */
static void
add_tracked(const struct ovsdb_idl *idl, struct scope *scope)
{
    const struct ovsrec_open_vswitch *root = ovsrec_open_vswitch_first(idl);
    const struct ovsrec_interface *iface = NULL;
    const struct ovsrec_bridge *br = NULL;
    const struct ovsrec_port *port = NULL;

    scope->all |= !root || ovsrec_open_vswitch_is_new(root)
                  || ovsrec_open_vswitch_is_updated(
                      root, OVSREC_OPEN_VSWITCH_COL_EXTERNAL_IDS);
    OVSREC_BRIDGE_FOR_EACH_TRACKED (br, idl) {
        add_bridge(br, scope);
    }
    OVSREC_PORT_FOR_EACH_TRACKED (port, idl) {
        if (!ovsrec_port_is_deleted(port)) {
            add_port(port, scope);
        }
    }
    OVSREC_INTERFACE_FOR_EACH_TRACKED (iface, idl) {
        sset_add(&scope->ports, iface->name);
    }
}

/* Takes over what was found, and forgets the names that are gone. */
static void
add_moved(struct scope *scope)
{
    struct shash_node *node = NULL;

    SHASH_FOR_EACH_SAFE (node, &names) {
        struct ovs_name *n = node->data;

        if (memcmp(&n->rows, &n->found, sizeof n->rows) != 0) {
            sset_add(&scope->ports, n->name);
        }
        n->rows = n->found;
        n->found = no_rows;
        if (!n->rows.port && !n->rows.namesake) {
            scope->all |= n->is_uplink;
            forget(node);
        }
    }
}

/* All ports depend on the uplinks, each on its companion, and a bridge on its
 * ports. */
static void
add_dependents(struct scope *scope)
{
    const struct shash_node *node = NULL;
    struct ovs_name *n = NULL;

    SELECTION_FOR_EACH (n, ovs_names_select(scope)) {
        const char *type = n->rows.iface ? n->rows.iface->type : "";

        scope->all |= n->is_uplink;
        n->is_uplink = !strcmp(type, "hca") || !strcmp(type, ROCE_TYPE);
        scope->all |= n->is_uplink;
        if (n->rows.bridge) {
            sset_add(&scope->switches, n->rows.bridge->name);
        }
    }
    SHASH_FOR_EACH (node, &names) {
        n = node->data;
        if (n->companion && sset_contains(&scope->ports, n->companion)) {
            sset_add(&scope->ports, n->name);
        }
    }
}

/* Adds what has changed since the last call to 'scope'. */
void
ovs_names_update(struct ovsdb_idl *idl, struct scope *scope)
{
    const struct ovsrec_bridge *br = NULL;

    OVSREC_BRIDGE_FOR_EACH (br, idl) {
        found(br->name)->namesake = br;
        for (size_t i = 0; i < br->n_ports; i++) {
            find_port(br, br->ports[i]);
        }
    }
    add_tracked(idl, scope);
    add_moved(scope);
    add_dependents(scope);
    ovsdb_idl_track_clear(idl);
}
