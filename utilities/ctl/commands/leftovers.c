/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/commands/leftovers.h"

#include <string.h>

#include "ctl/db/pvctl.h"

static bool
is_left_over(const char *created_by)
{
    return created_by[0] && !pvctl_host_find(created_by);
}

static void
collect_port(const struct pvrec_port *port)
{
    struct pvrec_port_binding *target
        = pvctl_bindings_of(port->switch_, port->name);
    const struct pvrec_port_binding *binding
        = pvrec_port_binding_index_find(pvctl_indexes.binding, target);

    pvrec_port_binding_index_destroy_row(target);
    if (!binding) {
        pvrec_port_verify_created_by(port);
        pvrec_port_delete(port);
    }
}

static bool
switch_is_used(struct ctl_context *ctx, const char *name)
{
    const struct pvrec_native_endpoint *native;
    const struct pvrec_uplink *uplink;
    const struct pvrec_port *port;
    bool used = false;

    PVREC_PORT_FOR_EACH (port, ctx->idl) {
        used = used || !strcmp(port->switch_, name);
    }
    PVREC_UPLINK_FOR_EACH (uplink, ctx->idl) {
        used = used || !strcmp(uplink->switch_, name);
    }
    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, ctx->idl) {
        used = used || !strcmp(native->switch_, name);
    }
    return used;
}

/* Deletes the unused rows that were created by hosts without a Host row. */
void
leftovers_collect(struct ctl_context *ctx)
{
    const struct pvrec_switch *sw;
    const struct pvrec_port *port;

    PVREC_PORT_FOR_EACH_SAFE (port, ctx->idl) {
        if (is_left_over(port->created_by)) {
            collect_port(port);
        }
    }
    PVREC_SWITCH_FOR_EACH_SAFE (sw, ctx->idl) {
        if (is_left_over(sw->created_by) && !switch_is_used(ctx, sw->name)) {
            pvrec_switch_verify_created_by(sw);
            pvrec_switch_delete(sw);
        }
    }
}
