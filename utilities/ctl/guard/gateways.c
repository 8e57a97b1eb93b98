/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Changes of uplinks and arrays that concern NVMe gateways.  traffic.c finds
 * those that end a queue. */

#include <config.h>

#include <string.h>

#include "common/gateway-keys.h"
#include "ctl/db/pvctl.h"
#include "ctl/guard/change.h"
#include "util.h"

static bool
differs(const struct smap *old, const struct smap *new, const char *key)
{
    return !nullable_string_is_equal(old ? smap_get(old, key) : NULL,
                                     smap_get(new, key));
}

/* Is 'name', a key of a switch's 'uplinks', one that 'gateway' may use? */
static bool
is_uplink_of(const char *name, const struct port_state *gateway)
{
    size_t n = strlen(gateway->holder);

    return !strncmp(name, gateway->holder, n) && name[n] == '/'
           && (!gateway->gateway_uplink
               || !strcmp(&name[n + 1], gateway->gateway_uplink));
}

static bool
is_used(const struct change *c, const char *uplink)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *port = node->data;

        if (port->gateway_for && port->in_use && is_uplink_of(uplink, port)) {
            return true;
        }
    }
    return false;
}

/* Warns of the settings of an uplink that gateways do not follow. */
static void
check_uplink(struct change *c, const char *name, const struct smap *new)
{
    const struct smap *old = shash_find_data(&c->old->uplinks, name);
    const char *slash = strrchr(name, '/');
    int n = (int) (slash - name);

    if (c->new->has_arrays
        && smap_get_int(new, "service-level", 0)
        && (differs(old, new, "service-level")
            || !c->old->has_arrays)) {
        change_warn(c, "service-level of uplink %s on host %.*s does not hold "
                    "for NVMe gateways, whose priority the kernel derives "
                    "from the traffic class; set traffic-class", slash + 1, n,
                    name);
    }
    if (differs(old, new, "traffic-class") && is_used(c, name)) {
        change_warn(c, "NVMe queues that use uplink %s on host %.*s keep "
                    "their traffic class; \"ovs-appctl -t ovs-pvrdmad "
                    "pvrdma/replace-gateways\" there renews them", slash + 1,
                    n, name);
    }
    if (differs(old, new, "priority") && is_used(c, name)) {
        change_warn(c, "priority of uplink %s on host %.*s does not steer "
                    "NVMe gateways, which follow the host's routes; change "
                    "those (ip route)", slash + 1, n, name);
    }
}

static void
check_wire_vlans(struct change *c)
{
    const struct pvrec_native_endpoint *row = NULL;

    PVREC_NATIVE_ENDPOINT_FOR_EACH (row, c->ctx->idl) {
        const char *text = smap_get(&row->external_ids, GATEWAY_WIRE_VLAN);
        unsigned int vlan = 0;

        if (!text || strcmp(row->switch_, c->new->name) != 0
            || !pvctl_row_is_written(&row->header_)) {
            continue;
        }
        if (!str_to_uint(text, 10, &vlan) || vlan > 4095) {
            change_refuse(c, &row->header_.uuid, GATEWAY_WIRE_VLAN "=%s: a "
                          "VLAN is a number from 0, untagged, to 4095", text);
        } else if (!row->protocol) {
            change_refuse(c, &row->header_.uuid, GATEWAY_WIRE_VLAN " is a "
                          "setting of the NVMe gateway; add protocol=nvme, or "
                          "leave it out (" GATEWAY_WIRE_VLAN "=auto)");
        }
    }
}

void
gateways_check(struct change *c)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *old = node->data;
        const struct port_state *new = shash_find_data(&c->new->ports,
                                                       old->name);

        if (old->gateway_for && new && new->is_operators
            && !old->is_operators) {
            change_refuse(c, &new->uuid, "port %s is an NVMe gateway, which "
                          "takes its settings from port %s; set them there",
                          old->name, old->gateway_for);
        }
    }
    SHASH_FOR_EACH (node, &c->new->uplinks) {
        check_uplink(c, node->name, node->data);
    }
    check_wire_vlans(c);
}
