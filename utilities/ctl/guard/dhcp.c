/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Ports whose guests get less by DHCP than their definitions say. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "common/port-options.h"
#include "ctl/guard/change.h"
#include "ctl/pvctl.h"
#include "packets.h"
#include "util.h"

static bool
keeps(const struct port_state *old, const struct port_state *new,
      const char *key)
{
    return old && nullable_string_is_equal(smap_get(&old->options, key),
                                           smap_get(&new->options, key));
}

/* Returns true if the transaction gives 'port' DHCP, or other addresses while
 * it has DHCP. */
static bool
check_port(struct change *c, const struct port_state *port)
{
    const struct port_state *old = shash_find_data(&c->old->ports, port->name);
    struct port_options options;

    if (!smap_get(&port->options, "dhcp")
        || (keeps(old, port, "dhcp") && keeps(old, port, "ip"))) {
        return false;
    }

    char *error = port_options_parse(port->name, &port->options, &options);
    bool has_dhcp = !error && options.dhcp;
    if (has_dhcp && options.n_ips > 1) {
        change_warn(c, PORT_STATE_FMT": DHCP gives only "IP_FMT"; set the "
                    "port's other addresses in the guest",
                    PORT_STATE_ARGS(port), IP_ARGS(options.dhcp_address));
    }
    port_options_uninit(&options);
    free(error);
    return has_dhcp;
}

void
dhcp_check(struct change *c)
{
    const struct shash_node *node;
    bool is_new = false;
    const char *name;

    SHASH_FOR_EACH (node, &c->new->ports) {
        is_new = check_port(c, node->data) || is_new;
    }
    SSET_FOR_EACH (name, &c->new->hosts) {
        const struct pvrec_host *host = is_new ? pvctl_host_find(name) : NULL;

        if (host && !smap_get(&host->features, "dhcp")) {
            change_warn(c, "the agent of host %s is too old for dhcp=true, so "
                        "guests get no address there; upgrade it", name);
        }
    }
}
