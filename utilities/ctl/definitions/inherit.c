/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/definitions/inherit.h"

#include <stdlib.h>
#include <string.h>

#include "common/definition.h"
#include "common/roce-options.h"
#include "ctl/base/origin.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/dhcp-setting.h"
#include "ctl/definitions/outcome.h"
#include "ctl/definitions/port-hosts.h"
#include "smap.h"
#include "util.h"

static bool enabled;            /* Was inherit_pre() called? */

/* Asks for the tables that inherit_run() reads. */
void
inherit_pre(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_switch, &pvrec_table_port,
              &pvrec_table_port_group, &pvrec_table_uplink_definition);
    if (pvctl_options.wait_hosts) {
        outcome_pre(ctx);
    }
    enabled = true;
}

/* Gives 'port' what it does not override of 'group', or with NULL takes away
 * what it had from one. */
static void
copy_group(const struct pvrec_port *port, const struct pvrec_port_group *group)
{
    struct smap inherited = SMAP_INITIALIZER(&inherited);
    bool owns_peers = inherit_owns_peers(port);

    pvrec_port_verify_vlan(port);
    pvrec_port_verify_allowed_peers(port);
    pvrec_port_verify_port_group(port);
    pvrec_port_verify_inherited(port);
    if (!inherit_owns_vlan(port)) {
        pvrec_port_set_vlan(port, group ? &group->vlan : NULL, group != NULL);
        if (group) {
            smap_add_format(&inherited, "vlan", "%"PRId64, group->vlan);
        }
    }
    if (!owns_peers && group && group->n_allowed_peers) {
        char *peers = inherit_join(group->allowed_peers,
                                   group->n_allowed_peers);

        pvrec_port_set_allowed_peers(port,
                                     (const char **) group->allowed_peers,
                                     group->n_allowed_peers);
        smap_add(&inherited, "peers", peers);
        free(peers);
    } else if (!owns_peers) {
        pvrec_port_set_allowed_peers(port, NULL, 0);
    }
    pvrec_port_set_inherited(port, &inherited);
    smap_destroy(&inherited);
}

/* Sets ctx->error if 'own' over 'group', which may be NULL, is not valid.
 * 'port' is NULL for a group, whose DHCP needs the address of a port. */
static void
check_options(struct ctl_context *ctx, const char *name,
              const struct pvrec_port *port, const struct smap *group,
              const struct smap *own)
{
    struct smap options;
    const char *path = definition_merge(group, own, &options);

    if (port) {
        dhcp_setting_inherit(&port->header_, &options);
    }
    ctx->error = definition_check(name, &options, path);
    smap_destroy(&options);
}

/* Makes the transaction conflict with each other one that involves 'group'. */
static void
lock_group(const struct pvrec_port_group *group)
{
    pvrec_port_group_verify_generation(group);
    pvrec_port_group_set_generation(group,
                                    (group->generation + 1) & INT32_MAX);
}

static void
run_port(struct ctl_context *ctx, const struct pvrec_port *port)
{
    const struct pvrec_port_group *group
        = (port->port_group
           ? pvctl_group_find(port->switch_, port->port_group) : NULL);
    bool changed = pvctl_row_is_written(&port->header_);

    if (port->port_group && !group) {
        if (changed) {
            ctl_error(ctx, "switch %s has no port group %s for port %s; "
                      "\"portgroup-list\" shows those that it has",
                      port->switch_, port->port_group, port->name);
        }
    } else if (changed || (group && pvctl_row_is_written(&group->header_))) {
        check_options(ctx, port->name, port, group ? &group->options : NULL,
                      &port->options);
        if (group || !smap_is_empty(&port->inherited)) {
            copy_group(port, group);
        }
        if (port->requested_host) {
            outcome_expect(port->switch_, "port", port_hosts_get_place(port),
                           port->name);
        }
    }
}

static void
check_definitions(struct ctl_context *ctx)
{
    const struct pvrec_uplink_definition *uplink;
    const struct pvrec_port_group *group;

    PVREC_PORT_GROUP_FOR_EACH (group, ctx->idl) {
        if (!ctx->error && pvctl_row_is_written(&group->header_)) {
            check_options(ctx, group->name, NULL, NULL, &group->options);
            origin_blame(ctx, &group->header_.uuid);
        }
        if (!ctx->error && pvctl_row_is_changed(&group->header_)) {
            lock_group(group);
        }
    }
    PVREC_UPLINK_DEFINITION_FOR_EACH (uplink, ctx->idl) {
        if (!ctx->error && pvctl_row_is_written(&uplink->header_)) {
            ctx->error = roce_options_check_definition(uplink->name,
                                                       &uplink->options);
            origin_blame(ctx, &uplink->header_.uuid);
            outcome_expect(uplink->switch_, "uplink", uplink->host,
                           uplink->name);
        }
    }
}

/* Checks the definitions that the transaction writes, and updates the ports
 * that they affect.  Sets ctx->error on a mistake. */
void
inherit_run(struct ctl_context *ctx)
{
    const struct pvrec_port *port;

    if (!enabled) {
        return;
    }
    check_definitions(ctx);
    PVREC_PORT_FOR_EACH (port, ctx->idl) {
        if (!ctx->error && !port->created_by[0]) {
            run_port(ctx, port);
            origin_blame(ctx, &port->header_.uuid);
        }
    }
    PVREC_PORT_FOR_EACH (port, ctx->idl) {
        const struct pvrec_port_group *group
            = (port->port_group && pvctl_row_is_changed(&port->header_)
               ? pvctl_group_find(port->switch_, port->port_group)
               : NULL);

        if (group && !pvctl_row_is_changed(&group->header_)) {
            lock_group(group);
        }
    }
}
