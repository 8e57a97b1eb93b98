/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cm/cm-json.h"

#include <string.h>

#include "agent/peer/far-json.h"
#include "agent/port/port.h"
#include "openvswitch/json.h"
#include "wire/port-msg-cm.h"

/* Returns 'msg', of a session of 'port', for another host. */
struct json *
cm_msg_to_json(const struct port_msg_cm *msg, const struct port *port)
{
    struct json *json = json_object_create();

    json_object_put_string(json, "switch", port->bridge);
    json_object_put_string(json, "port", port->name);
    far_put_gid(json, "gid", msg->own_gid);
    far_put_bytes(json, "endpoint", msg->own, sizeof msg->own);
    far_put_gid(json, "peer_gid", msg->peer_gid);
    far_put_bytes(json, "peer", msg->peer, sizeof msg->peer);
    far_put_number(json, "service", msg->service);
    far_put_number(json, "tries", msg->tries);
    far_put_number(json, "size", msg->size);
    far_put_bytes(json, "data", msg->data, msg->size);
    json_object_put(json, "gone",
                    json_boolean_create(msg->hdr.flags & PORT_CM_GONE));
    return json;
}

/* Reads 'json' into '*msg'.  Returns false if it is none. */
bool
cm_msg_from_json(const struct json *json, struct port_msg_cm *msg)
{
    memset(msg, 0, sizeof *msg);
    msg->hdr.flags = far_get_bool(json, "gone") ? PORT_CM_GONE : 0;
    return far_get_gid(json, "gid", msg->own_gid)
           && far_get_bytes(json, "endpoint", msg->own, sizeof msg->own)
           && far_get_gid(json, "peer_gid", msg->peer_gid)
           && far_get_bytes(json, "peer", msg->peer, sizeof msg->peer)
           && far_get_number(json, "service", UINT32_MAX, &msg->service)
           && far_get_number(json, "tries", CM_MAX_TRIES, &msg->tries)
           && far_get_number(json, "size", sizeof msg->data, &msg->size)
           && far_get_bytes(json, "data", msg->data, msg->size);
}
