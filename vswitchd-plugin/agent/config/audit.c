/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/audit.h"

#include <string.h>

#include "agent/config/complaints.h"
#include "agent/config/ovs-names.h"
#include "agent/config/policy.h"
#include "base/text.h"
#include "common/definition.h"
#include "common/roce-options.h"
#include "common/setting.h"
#include "common/value.h"
#include "openvswitch/shash.h"
#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "util.h"
#include "vswitch-idl.h"

#define PEERS_KEY "pvrdma-allowed-peers"

/* A row under audit, and whom its mistakes concern. */
struct subject {
    const char *table;          /* As in struct setting_place. */
    const char *record;
    const char *bridge;         /* As for complaints_add(). */
    const char *port;
    bool foreign;               /* The row has no part in RDMA. */
    bool with_values;           /* No reader reports wrong values. */
};

/* Monitors the columns that only the audit reads. */
void
audit_add_columns(struct ovsdb_idl *ovs_idl)
{
    static const struct ovsdb_idl_column *const columns[] = {
        &ovsrec_open_vswitch_col_other_config,
        &ovsrec_bridge_col_fail_mode,
        &ovsrec_bridge_col_controller,
        &ovsrec_controller_col_target,
        &ovsrec_port_col_other_config,
        &ovsrec_port_col_external_ids,
        &ovsrec_port_col_cvlans,
        &ovsrec_port_col_qos,
        &ovsrec_qos_col_type,
        &ovsrec_interface_col_ingress_policing_kpkts_rate,
        &ovsrec_interface_col_mtu_request,
        &ovsrec_interface_col_mac,
    };

    for (size_t i = 0; i < ARRAY_SIZE(columns); i++) {
        ovsdb_idl_track_add_column(ovs_idl, columns[i]);
    }
}

static void
audit_keys(const struct subject *s, const char *column, const struct smap *map)
{
    const struct setting_place place = { s->table, s->record, column };
    const struct smap_node *node;

    SMAP_FOR_EACH (node, map) {
        bool with_value = (s->with_values || !strcmp(node->key, PEERS_KEY)
                           || !strcmp(node->key, POLICY_RULES_KEY)
                           || !strcmp(node->key, POLICY_BYPASS_KEY));

        if (!strcmp(node->key, DEFINITION_MARK)
            || !strcmp(node->key, ROCE_TAP_MARK)
            || !strcmp(node->key, DEFINITION_DOMAIN)
            || !strcmp(node->key, DEFINITION_PEERS)) {
            continue;           /* The agent's own, on any kind of row. */
        }
        if (!s->foreign || strcasestr(node->key, "pvrdma")) {
            complaints_add(s->bridge, s->port,
                           setting_check(&place, node->key,
                                         with_value ? node->value : NULL));
        }
    }
}

/* Complains of 'column' if it 'is_set'. */
static void
audit_column(const struct subject *s, bool is_set, const char *column,
             const char *why)
{
    if (is_set && !s->foreign) {
        complaints_add(s->bridge, s->port,
                       xasprintf("%s of %s %s is not applied to RDMA "
                                 "traffic: %s", column, s->table, s->record,
                                 why));
    }
}

static bool
is_port(const struct ovsrec_interface *iface)
{
    return !strcmp(iface->type, "pvrdma");
}

static bool
is_ours(const struct ovsrec_interface *iface)
{
    return is_port(iface) || !strcmp(iface->type, "hca")
           || !strcmp(iface->type, ROCE_TYPE);
}

/* Of 's' only those whom it concerns count. */
static void
audit_rates(struct subject s, const struct ovsrec_port *port,
            const struct ovsrec_interface *iface)
{
    static const char why[] = "that bypasses the datapath; limit it with "
                              "options:max-rate of a pvrdma port";

    s.table = "Port";
    s.record = port->name;
    audit_column(&s, port->qos, "qos", why);
    s.table = "Interface";
    s.record = iface->name;
    audit_column(&s, iface->ingress_policing_rate > 0 && !s.port,
                 "ingress_policing_rate", why);
    audit_column(&s, iface->ingress_policing_kpkts_rate > 0,
                 "ingress_policing_kpkts_rate", why);
}

static void
audit_companion(const struct ovs_name *n)
{
    const struct ovs_name *companion = ovs_names_lookup(n->companion);
    const struct named_rows *r = companion ? &companion->rows : NULL;

    if (r && r->iface && r->bridge == n->rows.bridge) {
        const struct subject s = { .table = "Port", .record = r->port->name,
                                   .bridge = r->bridge->name,
                                   .port = n->name };

        audit_rates(s, r->port, r->iface);
        audit_column(&s, r->port->n_trunks, "trunks", "a pvrdma port is on "
                     "one VLAN; set its tag, or its companion's");
    }
}

static void
audit_interface(const struct ovsrec_bridge *br,
                const struct ovsrec_port *port,
                const struct ovsrec_interface *iface)
{
    struct subject s = {
        .table = "Port", .record = port->name, .foreign = !is_ours(iface),
        .bridge = is_port(iface) ? br->name : NULL,
        .port = is_port(iface) ? iface->name : NULL,
    };

    audit_keys(&s, "other_config", &port->other_config);
    audit_keys(&s, "external_ids", &port->external_ids);
    audit_column(&s, port->n_cvlans, "cvlans", "only a port's tag counts");
    if (!is_port(iface)) {
        static const char by_port[] = "it counts on pvrdma ports only; set "
                                      "it there";

        audit_column(&s, port->n_tag, "tag", by_port);
        audit_column(&s, port->n_trunks, "trunks", "an uplink carries all "
                     "VLANs; remove the setting");
        audit_column(&s, port->protected_, "protected", by_port);
    }

    s.table = is_port(iface) ? "Interface" : "the non-pvrdma Interface";
    s.record = iface->name;
    audit_keys(&s, "other_config", &iface->other_config);
    audit_keys(&s, "external_ids", &iface->external_ids);
    if (s.foreign) {
        audit_keys(&s, "options", &iface->options);
    }
    s.table = "Interface";
    audit_rates(s, port, iface);
    audit_column(&s, iface->n_mtu_request, "mtu_request",
                 "programs choose the path MTU; remove the setting");
    audit_column(&s, iface->mac, "mac", "set options:mac of the pvrdma port");
}

/* Audits the Interface with the name 'n', if there is one, and its Port. */
void
audit_name(const struct ovs_name *n)
{
    complaints_set_cause(NULL, n->name);
    if (n->rows.iface) {
        audit_interface(n->rows.bridge, n->rows.port, n->rows.iface);
    }
    if (n->companion) {
        audit_companion(n);
    }
}

/* Complains if the pvrdma port 'iface' has the iface-id of 'other'. */
static void
audit_iface_id(const struct ovsrec_bridge *br,
               const struct ovsrec_interface *iface,
               const struct ovsrec_interface *other)
{
    if (is_port(iface)) {
        complaints_add(br->name, iface->name, xasprintf(
            "Interface %s has the iface-id of %s, and OVN binds only one of "
            "them, so a VM can lose its Ethernet: remove the copy (ovs-vsctl "
            "remove Interface %s external_ids iface-id); options:companion "
            "ties a port to a tap", iface->name, other->name,
            SHELL_WORD(iface->name)));
    }
}

/* Finds the pvrdma ports of 'br' that share an iface-id. */
static void
audit_iface_ids(const struct ovsrec_bridge *br)
{
    struct shash seen = SHASH_INITIALIZER(&seen);

    for (size_t i = 0; i < br->n_ports; i++) {
        const struct ovsrec_port *port = br->ports[i];

        for (size_t j = 0; j < port->n_interfaces; j++) {
            const struct ovsrec_interface *iface = port->interfaces[j];
            const char *id = smap_get(&iface->external_ids, "iface-id");
            const struct ovsrec_interface *other
                = id ? shash_find_data(&seen, id) : NULL;

            if (other) {
                audit_iface_id(br, iface, other);
                audit_iface_id(br, other, iface);
            } else if (id) {
                shash_add(&seen, id, iface);
            }
        }
    }
    shash_destroy(&seen);
}

/* Is 'br' meant to forward by OpenFlow rules?  OVN's bridge always is. */
bool
audit_has_rules(const struct ovsrec_bridge *br)
{
    return br->n_controller
           || nullable_string_is_equal(br->fail_mode, "secure");
}

static void
audit_bridge(const struct ovsrec_bridge *br)
{
    struct subject s = { .table = "Bridge", .record = br->name,
                         .foreign = true };
    bool has_roce = false;

    for (size_t i = 0; i < br->n_ports; i++) {
        const struct ovsrec_port *port = br->ports[i];

        for (size_t j = 0; j < port->n_interfaces; j++) {
            const struct ovsrec_interface *iface = port->interfaces[j];

            has_roce = has_roce || !strcmp(iface->type, ROCE_TYPE);
            if (is_port(iface)) {
                s.bridge = br->name;
                s.foreign = false;
            }
        }
    }
    complaints_set_cause(br->name, NULL);
    audit_keys(&s, "other_config", &br->other_config);
    audit_keys(&s, "external_ids", &br->external_ids);
    if (has_roce && !s.foreign && audit_has_rules(br)) {
        complaints_add(s.bridge, NULL, xasprintf(
            "Bridge %s has a controller or fail_mode=secure: for path roce "
            "its OpenFlow rules must forward the frames of each VM's tap",
            br->name));
    }
    if (audit_has_rules(br)) {
        audit_iface_ids(br);
    }
}

/* Audits the Open_vSwitch row, and the bridges in 'scope'. */
void
audit_host(const struct ovsdb_idl *ovs_idl, const struct scope *scope)
{
    const struct ovsrec_open_vswitch *ovs = ovsrec_open_vswitch_first(ovs_idl);
    const struct subject s = { .table = "Open_vSwitch", .record = "." };
    const struct ovsrec_bridge *br;

    complaints_set_cause(NULL, NULL);
    if (ovs) {
        audit_keys(&s, "other_config", &ovs->other_config);
        audit_keys(&s, "external_ids", &ovs->external_ids);
    }
    OVSREC_BRIDGE_FOR_EACH (br, ovs_idl) {
        if (scope_has_switch(scope, br->name)) {
            audit_bridge(br);
        }
    }
}

/* These audit a row of the Pvrdma database, if it is an operator's. */

void
audit_switch(const struct pvrec_switch *sw)
{
    const struct subject s = { .table = "Switch", .record = sw->name,
                               .bridge = sw->name, .with_values = true };

    complaints_set_cause(sw->name, NULL);
    if (!sw->created_by[0]) {
        audit_keys(&s, "options", &sw->options);
        audit_keys(&s, "external_ids", &sw->external_ids);
    }
}

void
audit_port(const struct pvrec_port *port)
{
    const struct subject s = { .table = "Pvrdma Port", .record = port->name,
                               .bridge = port->switch_, .port = port->name };

    complaints_set_cause(NULL, port->name);
    if (!port->created_by[0]) {
        audit_keys(&s, "external_ids", &port->external_ids);
    }
}
