/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-held.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/remote-ports.h"
#include "agent/port/registry.h"

/* Returns an object that names our 's', by its 'gid', to another host. */
struct json *
far_end_encode(const struct session *s, const uint8_t gid[16])
{
    struct json *json = json_object_create();

    json_object_put_string(json, "port", s->port->name);
    far_put_bytes(json, "session", s->ticket_id, TICKET_ID_SIZE);
    far_put_gid(json, "gid", gid);
    return json;
}

/* Reads the endpoint of 'host' that 'json' names.  Returns false if it is
 * malformed. */
bool
far_end_decode(struct far_end *end, const char *host, const struct json *json)
{
    end->host = CONST_CAST(char *, host);
    end->port = CONST_CAST(char *, far_get_name(json, "port"));
    return (end->port && far_get_gid(json, "gid", end->gid)
            && far_get_bytes(json, "session", end->session, TICKET_ID_SIZE));
}

struct far_end
far_end_clone(const struct far_end *end)
{
    struct far_end copy = *end;

    copy.host = xstrdup(end->host);
    copy.port = xstrdup(end->port);
    return copy;
}

void
far_end_uninit(struct far_end *end)
{
    free(end->host);
    free(end->port);
    end->host = end->port = NULL;
}

/* Returns our port on 'bridge' that another host's port 'from' means by 'gid',
 * or NULL.  Several may have it: on other VLANs, or down because of that. */
struct port *
far_held_find_port(const char *bridge, const char *from,
                   const uint8_t gid[16])
{
    const struct remote_port *remote = remote_port_lookup(bridge, from);
    const struct path_port *own = path_view_find_own(
        registry_get_view(), bridge, remote ? remote->path.vlan : -1, gid);

    return own ? registry_lookup(own->name) : NULL;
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
           && path_is_at(d.dst, host, name);
}
