/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/ud/neighbour.h"

#include <string.h>

#include "agent/cluster/remote-ports.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "util.h"
#include "wire/port-msg-vm.h"

static void
make_up_mac(const uint8_t gid[16], uint8_t mac[6])
{
    mac[0] = 0x02;              /* Locally administered. */
    mac[1] = 0;
    memcpy(&mac[2], &gid[12], 4);
}

/* Is the destination of 'd' a port other than 'port' that is up, on the same
 * switch and VLAN, and an allowed peer?  That does not depend on whether a
 * path leads there at the moment. */
static bool
is_peer(const struct port *port, const struct path_decision *d)
{
    return d->dst && d->dst->up && d->dst != &port->path
           && (!d->held_path || d->verdict == PATH_VERDICT_ASKING);
}

/* Could neighbour_lookup() find 'gid'?  This starts no trace, which most
 * questions on a companion do not need: the bridge answers them. */
bool
neighbour_may_exist(const struct port *port, const uint8_t gid[16])
{
    struct path_decision d;

    path_decide_unjudged(registry_get_view(), &port->path, gid, &d);
    return d.by_gateway || is_peer(port, &d);
}

/* Is a first verdict of the network's rules on 'gid' due in a moment? */
bool
neighbour_is_asked_for(const struct port *port, const uint8_t gid[16])
{
    struct path_decision d;

    path_decide(registry_get_view(), &port->path, gid, PORT_QP_RC, &d);
    return d.verdict == PATH_VERDICT_ASKING;
}

/* Returns true, and stores the MAC, if 'gid' belongs to a peer of 'port', or
 * to an array behind its gateway. */
bool
neighbour_lookup(const struct port *port, const uint8_t gid[16],
                 uint8_t mac[6])
{
    struct path_decision d;

    path_decide(registry_get_view(), &port->path, gid, PORT_QP_RC, &d);
    if (d.by_gateway) {
        make_up_mac(gid, mac);
        return true;
    }
    if (!is_peer(port, &d)) {
        return false;
    }
    if (d.dst->host->local) {
        memcpy(mac, &CONTAINER_OF(d.dst, struct port, path)->id.mac, 6);
        return true;
    }

    const struct remote_port *remote = remote_port_from_path(d.dst);
    memcpy(mac, &remote->mac, 6);
    return remote->has_mac;
}

/* Returns true, and stores a MAC, if 'gid' is a native endpoint that the port
 * of 's' is allowed to reach.  What else the port lacks is logged when the
 * guest connects.
 *
 * The MAC is made up: the host's kernel finds the real one, and the guest's
 * vmxnet3 leads nowhere.  A companion does, so it gets no such answers. */
static bool
lookup_native(const struct session *s, const uint8_t gid[16], uint8_t mac[6])
{
    const struct port *port = s->port;
    struct path_decision d;

    path_decide(registry_get_view(), &port->path, gid, PORT_QP_RC, &d);
    if (d.path == PORT_PATH_ROCE) {
        return false;           /* The device asks the wire. */
    }
    if (d.native && (d.path != PORT_PATH_NONE
                     || (d.error && !port->path.roce_uplink))) {
        make_up_mac(gid, mac);
        return true;
    }
    if (!d.dst && (port->path.native_ids || port->path.roce_uplink
                   || path_admits_natives(registry_get_view(), &port->path))) {
        denials_add(&(struct denial) { .port = port, .kind = "ARP",
                                       .peer_gid = gid, .attempt = s->id },
                    d.reason);
    }
    return false;
}

/* Handles NEIGHBOUR from 's'. */
void
neighbour_handle(struct session *s, const struct port_msg_hdr *hdr,
                 int fds[] OVS_UNUSED)
{
    const struct port_msg_neighbour *msg
        = (const struct port_msg_neighbour *) hdr;
    struct port_msg_neighbour answer = { .reserved = { 0 } };

    if (!s->vm) {
        session_violation(s, "neighbour, though its hello named no VM");
    } else if (neighbour_lookup(s->port, msg->gid, answer.mac)
               || lookup_native(s, msg->gid, answer.mac)) {
        port_msg_init(&answer.hdr, PORT_MSG_NEIGHBOUR, sizeof answer, 0);
        memcpy(answer.gid, msg->gid, sizeof answer.gid);
        session_send(s, &answer, sizeof answer, NULL, 0);
    }
}
