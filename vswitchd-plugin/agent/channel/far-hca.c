/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-hca.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/channel/uplink-proof.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/history.h"
#include "base/text.h"
#include "timeval.h"
#include "util.h"

/* Making. */

static uint16_t
qos_of(const struct uplink *u)
{
    return port_hca_qos(u->options.traffic_class, u->options.service_level);
}

static void
set_uplink(struct channel_hca *hca, const struct uplink *u)
{
    ovs_strlcpy(hca->device, u->options.device, sizeof hca->device);
    hca->port = u->options.port;
    hca->gid_index = u->state.gid_index;
    memcpy(hca->gid, u->state.gid, sizeof hca->gid);
    hca->lid = u->state.lid;
    hca->mtu = hca->path_mtu = u->state.mtu;
    hca->qos = qos_of(u);
}

/* Returns the result of a probe that has passed for 'c', or NULL. */
static const struct uplink_proof *
proof_of(const struct channel *c)
{
    const struct uplink_proof *p
        = c->far ? uplink_proof_get(far_own_session(c)->port->bridge,
                                    c->far->host) : NULL;

    return p && p->state == UPLINK_PROOF_PASSED ? p : NULL;
}

/* Makes 'c' one of path hca, by the uplink that is active now.  Returns NULL,
 * or a malloc()ed sentence that says why it cannot be one. */
char *
far_hca_init(struct channel *c)
{
    const char *bridge = far_own_session(c)->port->bridge;
    const struct uplink *u = uplinks_get_active(bridge);

    c->path = PORT_PATH_HCA;
    if (!c->hca) {
        c->hca = xzalloc(sizeof *c->hca);
    }
    if (!u) {
        return xasprintf("this host has no uplink of %s that is up", bridge);
    }
    set_uplink(c->hca, u);

    const struct uplink_proof *p = proof_of(c);
    if (p) {
        c->hca->path_mtu = p->mtu;
    }
    return NULL;
}

/* 'c', of path hca, was made by an earlier agent, by what its ticket calls
 * 'uplink'. */
void
far_hca_resume(struct channel *c, uint64_t uplink)
{
    c->hca = xzalloc(sizeof *c->hca);
    for (size_t i = 0; i < uplinks_count(); i++) {
        const struct uplink *u = uplinks_get(i);

        if (u->configured
            && uplink == host_key_uplink(registry_get_key(),
                                         u->options.device,
                                         u->options.port)) {
            set_uplink(c->hca, u);
            return;
        }
    }
    c->hca->removed = uplink != 0;
}

/* Puts what the other host has to know of our uplink into 'json'. */
void
far_hca_put(const struct channel *c, struct json *json)
{
    json_object_put_string(json, "path", port_path_name(PORT_PATH_HCA));
    far_put_gid(json, "hca_gid", c->hca->gid);
    far_put_number(json, "hca_lid", c->hca->lid);
    far_put_number(json, "hca_mtu", c->hca->path_mtu);
}

bool
far_hca_is_path_mtu(uint32_t mtu)
{
    return mtu >= 256 && mtu <= 4096 && !(mtu & (mtu - 1));
}

/* Takes what the other host says of its uplink in 'json'.  Returns false if
 * that makes no sense. */
bool
far_hca_take(struct channel *c, const struct json *json)
{
    uint32_t lid, mtu;

    if (!far_get_gid(json, "hca_gid", c->hca->peer_gid)
        || !far_get_number(json, "hca_lid", UINT16_MAX, &lid)
        || !far_get_number(json, "hca_mtu", 4096, &mtu)
        || !far_hca_is_path_mtu(mtu)) {
        return false;
    }
    c->hca->peer_lid = lid;
    c->hca->peer_mtu = mtu;
    return true;
}

/* Tells our endpoint of 'c', of which both uplinks are known. */
void
far_hca_hand_over(struct channel *c)
{
    const struct channel_hca *hca = c->hca;
    struct session *s = far_own_session(c);
    int side = far_own_side(c);
    struct port_msg_hca_channel msg = {
        .channel = c->id,
        .side = side,
        .mtu = MIN(hca->path_mtu, hca->peer_mtu),
        .device_port = hca->port,
        .gid_index = hca->gid_index,
        .peer_lid = hca->peer_lid,
        .tell_keys = port_ids_are_translated(&s->port->options),
        .max_pinned = s->port->options.max_pinned,
    };

    port_msg_init(&msg.hdr, PORT_MSG_HCA_CHANNEL, sizeof msg, 0);
    msg.hdr.flags = hca->qos;
    ovs_strlcpy(msg.device, hca->device, sizeof msg.device);
    text_copy(msg.peer_port, far_channel_get_port(c),
              sizeof msg.peer_port);
    memcpy(msg.gid, hca->gid, sizeof msg.gid);
    memcpy(msg.peer_hca_gid, hca->peer_gid, sizeof msg.peer_hca_gid);
    memcpy(msg.peer_gid, c->ends[!side].gid, sizeof msg.peer_gid);
    channel_make_ticket(c, side, &msg.ticket);
    stream_machine_set_socket(&c->far->streams[0].machine, STREAM_ADAPTER,
                              time_msec());
    channel_tell(c, side, &msg.hdr, NULL, 0);
}

/* Returns why 'c', of path hca, cannot go on, or NULL.  That a link is down is
 * no reason: then another path is decided for its QPs, and they go there. */
const char *
far_hca_get_problem(const struct channel *c)
{
    const struct session *s = far_own_session(c);
    const char *device = c->hca->device;

    if (!session_may_use_hca(s)) {
        return "the port may not use an HCA any more";
    } else if (c->hca->closed) {
        return "the other end has left it";
    }
    for (size_t i = 0; device[0] && i < uplinks_count(); i++) {
        const struct uplink *u = uplinks_get(i);

        if (!strcmp(u->options.device, device)
            && u->options.port == c->hca->port
            && !strcmp(u->bridge, s->port->bridge)) {
            return u->state.present ? NULL : "the uplink's device is gone";
        }
    }
    return (device[0] || c->hca->removed ? "the uplink was removed"
            : NULL);
}

/* Returns true if 'u' carries 'c', which may be of any path. */
bool
far_hca_uses_uplink(const struct channel *c, const struct uplink *u)
{
    return c->by_hca
           ? c->far->transport.lanes[0].uplink == uplink_get_digest(u)
           : c->hca && u->configured && c->hca->port == u->options.port
             && !strcmp(c->hca->device, u->options.device);
}

/* Another uplink. */

/* Is an uplink in use now, but not as 'c' has it? */
static bool
is_replaced(const struct channel *c)
{
    const struct channel_hca *hca = c->hca;
    const struct uplink *u
        = uplinks_get_active(far_own_session(c)->port->bridge);
    const struct uplink_proof *p = proof_of(c);

    return (u && hca->device[0]
            && (strcmp(u->options.device, hca->device)
                || u->options.port != hca->port
                || u->state.gid_index != hca->gid_index
                || u->state.mtu != hca->mtu || u->state.lid != hca->lid
                || (p && p->mtu < MIN(hca->path_mtu, hca->peer_mtu))
                || uplink_proof_check_ipsec(u->bridge, c->far->host, true)
                || memcmp(u->state.gid, hca->gid, sizeof hca->gid)));
}

/* Our uplinks may have changed: gives 'c', to another host, up if it is not by
 * the one that is in use.  That host's agent may be the one that moves QPs. */
void
far_hca_follow_uplink(struct channel *c)
{
    if (!c->hca->stale && is_replaced(c)) {
        c->hca->stale = true;
        history_add("channel %"PRIu32" to host %s: %s is not the uplink in "
                    "use any more, or has another GID, LID or MTU", c->id,
                    c->far->host, c->hca->device);
        peers_send(c->far->host, "stale", far_channel_about(c));
    }
}

/* Tells the endpoint of 'c', of path hca, if its uplink has another default
 * traffic class or service level now. */
void
far_hca_follow_qos(struct channel *c)
{
    for (size_t i = 0; i < uplinks_count(); i++) {
        const struct uplink *u = uplinks_get(i);

        if (!u->conflict && !strcmp(u->options.device, c->hca->device)
            && u->options.port == c->hca->port && qos_of(u) != c->hca->qos) {
            c->hca->qos = qos_of(u);
            far_hca_send_again(c);
        }
    }
}

/* Lost messages. */

/* Tells our endpoint that what was said on 'c' may be lost; no-op unless it
 * is a channel of path hca. */
void
far_hca_send_again(const struct channel *c)
{
    struct port_msg_hca_again msg = { .channel = c->id };

    if (c->path != PORT_PATH_HCA || (!c->far && !c->native)) {
        return;
    }
    port_msg_init(&msg.hdr, PORT_MSG_HCA_AGAIN, sizeof msg, 0);
    msg.hdr.flags = c->hca->qos;
    channel_tell(c, far_own_side(c), &msg.hdr, NULL, 0);
}

/* The control connection to 'host' is up again. */
void
far_hca_host_up(const char *host)
{
    const struct channel *c;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        if (c->path == PORT_PATH_HCA && c->far && far_channel_is_open(c)
            && !strcmp(c->far->host, host)) {
            far_hca_send_again(c);
            if (c->hca->stale) {
                peers_send(host, "stale", far_channel_about(c));
            }
        }
    }
}

/* Returns what an HCA for which a QP gave 'error' could not carry. */
const char *
far_hca_describe_error(int error)
{
    switch (error) {
    case EMSGSIZE:
        return "a message is larger than the HCA takes";
    case EOPNOTSUPP:
        return "the HCA has no memory windows, scattered regions or atomic "
               "operations as this QP uses them";
    case ENOMEM:
        return "the HCA has no room: no queue pairs, or no more memory may be "
               "pinned (options:max-pinned, ulimit -l)";
    case EAGAIN:
        return "the kernel gives this program no more queue pairs or regions "
               "of the HCA (rdma.max of its cgroup)";
    case EINVAL:
        return "the HCA has no queue pairs with as many pieces a request, or "
               "as many inline bytes, or refuses the QP's other attributes";
    default:
        return "the HCA could not carry this QP";
    }
}
