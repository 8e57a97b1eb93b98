/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/conditions.h"

#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "util.h"

/* What the IDL was given last, if 'is_composed'. */
static struct ovsdb_idl_condition bindings, gids, ports, natives, uplinks,
    alive, own_ids, own_paths;
static bool is_composed;

/* The tables that schema 1.1.0 lacks have no condition: such a server would
 * refuse the whole request. */
static const struct {
    const struct ovsdb_idl_table_class *class;
    struct ovsdb_idl_condition *condition;
} tables[] = {
    { &pvrec_table_port_binding, &bindings },
    { &pvrec_table_port_gid, &gids },
    { &pvrec_table_port, &ports },
    { &pvrec_table_native_endpoint, &natives },
    { &pvrec_table_uplink, &uplinks },
    { &pvrec_table_host_private, &alive },
    { &pvrec_table_translation, &own_ids },
    { &pvrec_table_live_path, &own_paths },
};

static void
add_switches(const struct sset *switches)
{
    const char *name;

    SSET_FOR_EACH (name, switches) {
        pvrec_port_binding_add_clause_switch_(&bindings, OVSDB_F_EQ, name);
        pvrec_port_gid_add_clause_switch_(&gids, OVSDB_F_EQ, name);
        pvrec_port_add_clause_switch_(&ports, OVSDB_F_EQ, name);
        pvrec_native_endpoint_add_clause_switch_(&natives, OVSDB_F_EQ, name);
        pvrec_uplink_add_clause_switch_(&uplinks, OVSDB_F_EQ, name);
    }
}

static void
compose(struct ovsdb_idl *idl, const char *host, bool all,
        conditions_interests *add_interests)
{
    struct sset switches = SSET_INITIALIZER(&switches);

    conditions_clear();
    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        ovsdb_idl_condition_init(tables[i].condition);
    }
    is_composed = true;

    add_interests(idl, host, &switches, &alive);
    if (all) {
        ovsdb_idl_condition_add_clause_true(&bindings);
        ovsdb_idl_condition_add_clause_true(&gids);
        ovsdb_idl_condition_add_clause_true(&ports);
        ovsdb_idl_condition_add_clause_true(&natives);
        ovsdb_idl_condition_add_clause_true(&uplinks);
    } else {
        add_switches(&switches);
        pvrec_port_add_clause_created_by(&ports, OVSDB_F_EQ, host);
        pvrec_uplink_add_clause_host(&uplinks, OVSDB_F_EQ, host);
        pvrec_port_binding_add_clause_host(&bindings, OVSDB_F_EQ, host);
        pvrec_port_gid_add_clause_host(&gids, OVSDB_F_EQ, host);
    }
    pvrec_host_private_add_clause_host(&alive, OVSDB_F_EQ, host);
    pvrec_translation_add_clause_host(&own_ids, OVSDB_F_EQ, host);
    pvrec_live_path_add_clause_host(&own_paths, OVSDB_F_EQ, host);
    sset_destroy(&switches);
}

/* Returns the sequence number from which on the conditions hold.  A new
 * connection can lower that number, so it is asked for each time. */
static unsigned int
submit(struct ovsdb_idl *idl)
{
    unsigned int last = 0;

    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        unsigned int seqno = ovsdb_idl_set_condition(idl, tables[i].class,
                                                     tables[i].condition);
        last = MAX(last, seqno);
    }
    return last;
}

/* Asks for the rows that concern 'host' now; with 'all', for those of every
 * switch.  Returns the ovsdb_idl_get_condition_seqno() from which on they are
 * there.  Until then, call again whenever that number or the rows change. */
unsigned int
conditions_update(struct ovsdb_idl *idl, const char *host, bool all,
                  conditions_interests *add_interests)
{
    unsigned int under_way = is_composed ? submit(idl) : 0;

    if (under_way > ovsdb_idl_get_condition_seqno(idl)) {
        return under_way + 1;
    }
    compose(idl, host, all, add_interests);
    return submit(idl);
}

/* To be called when the IDL is destroyed. */
void
conditions_clear(void)
{
    for (size_t i = 0; is_composed && i < ARRAY_SIZE(tables); i++) {
        ovsdb_idl_condition_destroy(tables[i].condition);
    }
    is_composed = false;
}
