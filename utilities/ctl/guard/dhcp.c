/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Ports whose guests get less by DHCP than their definitions say. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "common/port-options.h"
#include "ctl/guard/change.h"
#include "packets.h"
#include "util.h"

static bool
keeps(const struct port_state *old, const struct port_state *new,
      const char *key)
{
    return old && nullable_string_is_equal(smap_get(&old->options, key),
                                           smap_get(&new->options, key));
}

static void
check_port(struct change *c, const struct port_state *port)
{
    const struct port_state *old = shash_find_data(&c->old->ports, port->name);
    struct port_options options;

    if (!smap_get(&port->options, "dhcp")
        || (keeps(old, port, "dhcp") && keeps(old, port, "ip"))) {
        return;
    }

    char *error = port_options_parse(port->name, &port->options, &options);
    if (!error && options.dhcp && options.n_ips > 1) {
        change_warn(c, PORT_STATE_FMT": DHCP gives only "IP_FMT"; set the "
                    "port's other addresses in the guest",
                    PORT_STATE_ARGS(port), IP_ARGS(options.dhcp_address));
    }
    port_options_uninit(&options);
    free(error);
}

void
dhcp_check(struct change *c)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &c->new->ports) {
        check_port(c, node->data);
    }
}
