/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/ovs-view.h"

#include <stdlib.h>
#include <string.h>

#include "agent/config/audit.h"
#include "agent/config/complaints.h"
#include "agent/config/host-backup.h"
#include "agent/config/last-good.h"
#include "agent/config/ovs-names.h"
#include "agent/uplink/uplinks.h"
#include "base/text.h"
#include "common/definition.h"
#include "common/value.h"
#include "ovsdb-idl.h"
#include "packets.h"
#include "util.h"
#include "vswitch-idl.h"

struct ovs_view {
    struct ovsdb_idl *idl;
    char *remote;
    unsigned int seqno;         /* Last one that was read. */
    bool has_changed;           /* Since ovs_view_run() returned true... */
    struct scope changes;       /* ...and in what. */
    bool was_read;              /* Has ovs_view_run() ever returned true? */
    bool is_partial;            /* Did it last return only some 'changes'? */
};

static void
add_columns(struct ovsdb_idl *idl)
{
    static const struct ovsdb_idl_column *const columns[] = {
        &ovsrec_open_vswitch_col_bridges,
        &ovsrec_open_vswitch_col_external_ids,
        &ovsrec_open_vswitch_col_ssl,
        &ovsrec_ssl_col_private_key,
        &ovsrec_ssl_col_certificate,
        &ovsrec_ssl_col_ca_cert,
        &ovsrec_bridge_col_name,
        &ovsrec_bridge_col_ports,
        &ovsrec_bridge_col_other_config,
        &ovsrec_bridge_col_external_ids,
        &ovsrec_port_col_name,
        &ovsrec_port_col_interfaces,
        &ovsrec_port_col_tag,
        &ovsrec_port_col_trunks,
        &ovsrec_port_col_vlan_mode,
        &ovsrec_port_col_protected_,
        &ovsrec_interface_col_name,
        &ovsrec_interface_col_type,
        &ovsrec_interface_col_options,
        &ovsrec_interface_col_other_config,
        &ovsrec_interface_col_external_ids,
        &ovsrec_interface_col_admin_state,
        &ovsrec_interface_col_mac_in_use,
        &ovsrec_interface_col_ingress_policing_rate,
        &ovsrec_interface_col_ingress_policing_burst,
    };
    static const struct ovsdb_idl_table_class *const tables[] = {
        &ovsrec_table_open_vswitch, &ovsrec_table_bridge,
        &ovsrec_table_port, &ovsrec_table_interface, &ovsrec_table_ssl,
    };

    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        ovsdb_idl_add_table(idl, tables[i]);
    }
    for (size_t i = 0; i < ARRAY_SIZE(columns); i++) {
        ovsdb_idl_track_add_column(idl, columns[i]);
    }
    audit_add_columns(idl);
}

/* Creates a view of the database that listens on 'remote'. */
struct ovs_view *
ovs_view_create(const char *remote)
{
    struct ovs_view *view = xzalloc(sizeof *view);

    view->idl = ovsdb_idl_create(remote, &ovsrec_idl_class, false, true);
    view->remote = xstrdup(remote);
    view->changes = (struct scope) SCOPE_INITIALIZER(&view->changes, true);
    ovsdb_idl_set_leader_only(view->idl, false);
    add_columns(view->idl);
    host_backup_init(view->idl);
    return view;
}

void
ovs_view_destroy(struct ovs_view *view)
{
    if (view) {
        host_backup_destroy();
        last_good_clear();
        ovs_names_clear();
        scope_uninit(&view->changes);
        ovsdb_idl_destroy(view->idl);
        free(view->remote);
        free(view);
    }
}

static const struct smap *
get_options(const struct ovsrec_interface *iface)
{
    const struct last_good *good = last_good_lookup(iface->name);

    return good ? &good->options : &iface->options;
}

static void
note_companion(struct ovs_name *n)
{
    const struct ovsrec_interface *iface = n->rows.iface;
    char *name = value_trim(iface && !strcmp(iface->type, "pvrdma")
                            ? smap_get_def(get_options(iface), "companion", "")
                            : "");

    free(n->companion);
    n->companion = name[0] && strcmp(name, n->name) ? xstrdup(name) : NULL;
    free(name);
}

/* Decides which settings are in force, and complains of the others. */
static void
review(const struct ovs_view *view, const struct scope *scope)
{
    struct host_config hc;
    struct ovs_name *n;

    complaints_begin(COMPLAINTS_LOCAL, scope);
    last_good_update(scope);
    SELECTION_FOR_EACH (n, ovs_names_select(scope)) {
        note_companion(n);
        audit_name(n);
    }
    complaints_set_cause(NULL, NULL);
    ovs_view_get_host(view, &hc);
    complaints_add(NULL, NULL, nullable_xstrdup(hc.problem));
    host_backup_update(hc.has_remote || host_config_has_own_database(), scope);
    host_config_uninit(&hc);
    audit_host(view->idl, scope);
    complaints_end();
}

/* Takes in what the server sent.  Returns true if the view is complete and
 * has changed since the last call that returned true, and then puts the
 * changes into the empty 'scope'.
 *
 * While host_backup_is_repairing(), 'scope' has only names of other ports, and
 * the caller must not widen it.  All changes follow after the repair. */
bool
ovs_view_run(struct ovs_view *view, struct scope *scope)
{
    ovsdb_idl_run(view->idl);
    if (view->seqno != ovsdb_idl_get_seqno(view->idl)) {
        view->seqno = ovsdb_idl_get_seqno(view->idl);
        view->has_changed = true;
        ovs_names_update(view->idl, &view->changes);
    }
    host_backup_run(&view->changes);

    bool is_partial = host_backup_is_repairing();
    if ((!view->has_changed && is_partial == view->is_partial)
        || !ovs_view_is_complete(view)) {
        return false;
    }
    if (!is_partial) {
        scope_move(scope, &view->changes);
    } else if (!host_backup_find_intact(&view->changes, scope)) {
        return false;
    }
    view->has_changed = false;
    view->was_read = true;
    view->is_partial = is_partial;
    review(view, scope);
    return true;
}

void
ovs_view_wait(struct ovs_view *view)
{
    ovsdb_idl_wait(view->idl);
    host_backup_wait();
}

/* Returns the IDL, for agent/cluster/realise.c, which writes through it. */
struct ovsdb_idl *
ovs_view_get_idl(struct ovs_view *view)
{
    return view->idl;
}

/* Has the whole database been seen once, with all that is to be restored? */
bool
ovs_view_is_complete(const struct ovs_view *view)
{
    return ovsdb_idl_has_ever_connected(view->idl) && !host_backup_get_hold()
           && (view->was_read || !host_backup_is_repairing());
}

static void
set_problem(struct port_config *config, char *problem)
{
    if (config->problem) {
        free(problem);          /* The first one is the one to mend. */
    } else {
        config->problem = problem;
    }
}

static struct policing
policing_of(const struct ovsrec_interface *iface)
{
    return (struct policing) {
        .rate_kbps = MIN(iface->ingress_policing_rate, UINT32_MAX),
        .burst_kb = MIN(iface->ingress_policing_burst, UINT32_MAX),
    };
}

static void
follow_companion(const struct ovsrec_bridge *br, const char *name,
                 struct port_config *config)
{
    const struct ovs_name *n = ovs_names_lookup(name);

    if (!n && smap_get(&config->options, "companion-ip")) {
        config->no_tap = xasprintf(
            "its companion %s is not on bridge %s: start the VM, or give that "
            "name to the tap of its NIC", name, br->name);
        return;
    }
    if (!n || !n->rows.iface || n->rows.bridge != br) {
        set_problem(config, xasprintf(
            "its companion %s is not on bridge %s: add it, or remove "
            "options:companion", name, br->name));
        return;
    }

    const struct ovsrec_interface *iface = n->rows.iface;
    const struct ovsrec_port *port = n->rows.port;
    const char *mac = smap_get(&iface->external_ids, "attached-mac");
    mac = mac ? mac : iface->mac_in_use;
    char *must = value_parse_mac(mac ? mac : "", &config->companion_mac);
    config->has_companion_mac = !must;
    free(must);
    config->policy.is_protected |= port->protected_;
    config->awaits_companion_mac = !mac;
    config->companion_policing = policing_of(iface);
    if (port->n_tag) {
        config->vlan = port->tag[0];
    }
    if (iface->admin_state && !strcmp(iface->admin_state, "down")) {
        set_problem(config, xasprintf(
            "its companion %s is administratively down (ovs-ofctl mod-port "
            "%s %s up)", name, SHELL_WORD(br->name), SHELL_WORD(name)));
    }
}

static struct port_config *
port_config_create(const struct ovsrec_open_vswitch *ovs,
                   const struct ovsrec_bridge *br,
                   const struct ovsrec_port *port,
                   const struct ovsrec_interface *iface)
{
    struct port_config *config = xzalloc(sizeof *config);
    const struct last_good *good = last_good_lookup(iface->name);

    config->name = xstrdup(iface->name);
    config->bridge = xstrdup(br->name);
    config->mark = nullable_xstrdup(smap_get(&iface->external_ids,
                                             DEFINITION_MARK));
    config->defined = config->mark;
    config->definition_id = definition_get_id(&iface->external_ids, 0);
    smap_clone(&config->options, get_options(iface));
    config->options_error = good ? nullable_xstrdup(good->error) : NULL;

    char *policy_problem = policy_init(&config->policy, iface->name,
                                       &iface->other_config, br->name,
                                       &br->other_config);
    if (good && good->peers) {
        policy_set_peers(&config->policy, good->peers);
    }

    const char *copy = smap_get(&iface->external_ids, DEFINITION_PEERS);
    if (copy && config->defined && !config->policy.restricted) {
        policy_set_peers(&config->policy, copy);
        config->policy.is_copy = true;
    }
    config->policy.is_protected = port->protected_;
    config->policing = policing_of(iface);

    const char *companion = ovs_names_lookup(iface->name)->companion;
    if (companion) {
        follow_companion(br, companion, config);
    } else if (smap_get(&config->options, "companion-ip")) {
        set_problem(config, xstrdup(
            "it has options:companion-ip, but no companion is in force: give "
            "it options:companion, and for a defined port add \"companion\" "
            "to this host's external_ids:" DEFINITION_ALLOW_KEY));
    }
    config->has_rules = audit_has_rules(br);
    config->has_iface_id = smap_get_def(&iface->external_ids, "iface-id",
                                        "")[0];
    if (config->has_rules) {
        free(value_parse_ip(smap_get_def(&ovs->external_ids, "ovn-encap-ip",
                                         ""), &config->tunnel));
    }
    if (policy_problem) {
        set_problem(config, policy_problem);
    }
    if (port->n_tag) {
        config->vlan = port->tag[0];
    }
    if (port->n_trunks
        || (port->vlan_mode && strcmp(port->vlan_mode, "access"))) {
        set_problem(config, xasprintf(
            "a pvrdma port is on one VLAN: clear trunks and vlan_mode "
            "(ovs-vsctl clear Port %s trunks vlan_mode) and set its tag",
            SHELL_WORD(port->name)));
    }
    if (port->n_interfaces > 1) {
        set_problem(config, xasprintf("a pvrdma port cannot be in a bond: "
                                      "give it a port of its own, not %s",
                                      port->name));
    }
    if (iface->admin_state && !strcmp(iface->admin_state, "down")) {
        config->is_disabled = true;
        set_problem(config, xasprintf("administratively down (ovs-ofctl "
                                      "mod-port %s %s up)",
                                      SHELL_WORD(br->name),
                                      SHELL_WORD(iface->name)));
    }
    return config;
}

/* Fills '*hc', which the caller must host_config_uninit(). */
void
ovs_view_get_host(const struct ovs_view *view, struct host_config *hc)
{
    host_config_init(hc, ovsrec_open_vswitch_first(view->idl), view->remote);
}

/* Returns external_ids:pvrdma-vm-user, valid until ovs_view_run(), or NULL. */
const char *
ovs_view_get_vm_user(const struct ovs_view *view)
{
    const struct ovsrec_open_vswitch *row
        = ovsrec_open_vswitch_first(view->idl);

    return row ? smap_get(&row->external_ids, "pvrdma-vm-user") : NULL;
}

static void *
make_port_config(const struct ovsrec_open_vswitch *ovs,
                 const struct ovsrec_bridge *br,
                 const struct ovsrec_port *port,
                 const struct ovsrec_interface *iface)
{
    return port_config_create(ovs, br, port, iface);
}

static void *
make_uplink_config(const struct ovsrec_open_vswitch *ovs OVS_UNUSED,
                   const struct ovsrec_bridge *br,
                   const struct ovsrec_port *port,
                   const struct ovsrec_interface *iface)
{
    struct uplink_config *config = xzalloc(sizeof *config);
    const struct last_good *good = last_good_lookup(iface->name);

    config->name = xstrdup(iface->name);
    config->bridge = xstrdup(br->name);
    config->options = xmalloc(sizeof *config->options);
    smap_clone(config->options, get_options(iface));
    config->options_error = good ? good->error : NULL;
    if (port->n_interfaces > 1) {
        config->problem = xasprintf("an uplink cannot be in a bond: give it "
                                    "a port of its own, not %s", port->name);
    } else if (iface->admin_state && !strcmp(iface->admin_state, "down")) {
        config->problem = xasprintf("administratively down (ovs-ofctl "
                                    "mod-port %s %s up)", SHELL_WORD(br->name),
                                    SHELL_WORD(iface->name));
    }
    return config;
}

/* Adds what 'make' makes of each Interface of 'type' in 'scope' to 'configs',
 * by name. */
static void
get_configs(const struct ovs_view *view, const struct scope *scope,
            const char *type,
            void *(*make)(const struct ovsrec_open_vswitch *,
                          const struct ovsrec_bridge *,
                          const struct ovsrec_port *,
                          const struct ovsrec_interface *),
            struct shash *configs)
{
    const struct ovsrec_open_vswitch *ovs
        = ovsrec_open_vswitch_first(view->idl);
    const struct ovs_name *n;

    SELECTION_FOR_EACH (n, ovs_names_select(scope)) {
        const struct named_rows *r = &n->rows;

        if (ovs && r->iface && !strcmp(r->iface->type, type)) {
            shash_add(configs, n->name,
                      make(ovs, r->bridge, r->port, r->iface));
        }
    }
}

/* Adds a "struct port_config" for each port of ours in 'scope' to 'configs',
 * by name. */
void
ovs_view_get_ports(const struct ovs_view *view, const struct scope *scope,
                   struct shash *configs)
{
    get_configs(view, scope, "pvrdma", make_port_config, configs);
}

/* Adds a "struct uplink_config" for each uplink of 'type' to 'configs', by
 * name. */
void
ovs_view_get_uplinks(const struct ovs_view *view, const char *type,
                     struct shash *configs)
{
    get_configs(view, &scope_of_all, type, make_uplink_config, configs);
}

/* Frees all of 'configs', but not the shash itself. */
void
port_configs_clear(struct shash *configs)
{
    struct shash_node *node;

    SHASH_FOR_EACH (node, configs) {
        struct port_config *config = node->data;

        free(config->name);
        free(config->bridge);
        free(config->mark);
        free(config->problem);
        free(config->no_tap);
        free(config->options_error);
        smap_destroy(&config->options);
        policy_uninit(&config->policy);
        free(config);
    }
    shash_clear(configs);
}
