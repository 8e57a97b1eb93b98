/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-held.h"

#include <string.h>

#include "agent/cluster/remote-ports.h"
#include "agent/port/port.h"
#include "agent/port/registry.h"

/* Returns our port on 'bridge' that another host's port 'from' means by 'gid',
 * or NULL.  Several may have it: on other VLANs, or down because of that. */
struct port *
far_held_find_port(const char *bridge, const char *from,
                   const uint8_t gid[16])
{
    const struct remote_port *remote = remote_port_lookup(bridge, from);
    struct port *port, *best = NULL;
    int best_score = -1;

    REGISTRY_FOR_EACH_PORT (port) {
        int score = (2 * (remote && port->vlan == remote->path.vlan)
                     + port->path.up);

        for (size_t i = 0; i < port->id.n_gids; i++) {
            if (score > best_score && !strcmp(port->bridge, bridge)
                && !memcmp(port->id.gids[i], gid, 16)) {
                best_score = score;
                best = port;
            }
        }
    }
    return best;
}

/* Is there a path for QPs of 'type' from our 'port' to what 'host' says that
 * its port 'name' has, 'gid'? */
bool
far_held_check(const struct port *port, enum port_qp_type type,
               const char *host, const char *name, const uint8_t gid[16])
{
    struct path_decision d;

    path_decide(registry_get_view(), &port->path, gid, type, &d);
    return (d.path == PORT_PATH_TCP || d.path == PORT_PATH_HCA)
           && d.dst && d.dst->host && !d.dst->host->local
           && !strcmp(d.dst->host->name, host) && !strcmp(d.dst->name, name);
}
