/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/native.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel-private.h"
#include "agent/channel/far-hca.h"
#include "agent/connect/wish.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/ud/resolve.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/history.h"
#include "openvswitch/vlog.h"
#include "util.h"
#include "uuid.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_native);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* What guests are told. */
static const char guest_reason[] = "this port cannot reach native endpoints";

/* Channels. */

/* Returns the channel of 's' to native endpoints, or NULL. */
static struct channel *
find(const struct session *s)
{
    const struct channel_end *end;

    LIST_FOR_EACH (end, node, &s->ends) {
        if (end->channel->native) {
            return end->channel;
        }
    }
    return NULL;
}

static bool
is_native(const struct port *port)
{
    return port->options.ids == PORT_IDS_NATIVE && port->options.hca_trusted;
}

/* Returns what 'port' shows as its MTU, 'mtu' but for the device: what
 * programs agree on with native endpoints has to fit on its wire. */
uint16_t
native_limit_mtu(const struct port *port, uint16_t mtu)
{
    const struct uplink *uplink = (is_native(port)
                                   ? uplinks_get_active(port->bridge) : NULL);

    return uplink ? MIN(mtu, uplink->state.mtu) : mtu;
}

static void
hand_over(struct channel *c)
{
    const struct channel_hca *hca = c->hca;
    struct session *s = c->ends[0].session;
    struct port_msg_hca_channel msg = {
        .channel = c->id,
        .native = 1,
        .mtu = hca->mtu,
        .device_port = hca->port,
        .gid_index = hca->gid_index,
        .max_pinned = s->port->options.max_pinned,
    };

    port_msg_init(&msg.hdr, PORT_MSG_HCA_CHANNEL, sizeof msg, 0);
    ovs_strlcpy(msg.device, hca->device, sizeof msg.device);
    memcpy(msg.gid, hca->gid, sizeof msg.gid);
    channel_make_ticket(c, 0, registry_get_key(), registry_get_generation(),
                        &msg.ticket);
    session_send(s, &msg, sizeof msg, NULL, 0);
}

/* Gives 's' its channel, if it is to have one and has none. */
void
native_offer(struct session *s)
{
    struct uuid uuid;

    if (!s->greeted || !s->hca || s->dead || !is_native(s->port)
        || (s->resumes && !s->granted) || find(s)
        || !uplinks_get_active(s->port->bridge)) {
        return;
    }
    char *problem = channel_check_limits(s->port, 0);
    if (problem) {
        VLOG_INFO_RL(&rl, "%s: not in native mode: %s", s->port->name,
                     problem);
        free(problem);
        return;
    }
    uuid_generate(&uuid);
    struct channel *c = channel_alloc((const uint8_t *) &uuid, 0);
    c->native = true;
    channel_set_end(c, 0, s);
    channel_account(c, 0, true);
    free(far_hca_init(c));      /* There is an uplink. */
    hand_over(c);
    history_add("%s: channel %"PRIu32" to native endpoints, by %s",
                s->port->name, c->id, c->hca->device);
}

/* 'c' was presented by its session: takes the place of one that was offered
 * meanwhile, which the endpoint passed over. */
void
native_resumed(struct channel *c)
{
    const struct session *s = c->ends[0].session;
    const struct channel_end *end;

    c->native = true;
    LIST_FOR_EACH_SAFE (end, node, &s->ends) {
        if (end->channel->native && end->channel != c) {
            channel_revoke(end->channel, "it was there before",
                           "it was there before", true);
        }
    }
}

/* Ports or uplinks changed. */
void
native_recheck(void)
{
    const struct port *port;

    REGISTRY_FOR_EACH_PORT (port) {
        struct session *s;

        LIST_FOR_EACH (s, node, &port->sessions) {
            struct channel *c = find(s);

            if (c && !is_native(port)) {
                channel_revoke(c, "the port is not in native mode any more",
                               "the port is not in native mode any more",
                               false);
            }
            native_offer(s);
        }
    }
}

/* Wishes. */

/* Refuses 'w', for 'error' unless that is 0; the log has it once. */
static void
refuse(struct wish *w, int error, bool asked, const char *told,
       const char *reason)
{
    if (w->answer != PORT_ANSWER_REFUSED || strcmp(w->reason, reason)) {
        char gid[INET6_ADDRSTRLEN];

        inet_ntop(AF_INET6, w->peer_gid, gid, sizeof gid);
        VLOG_INFO_RL(&rl, "%s qp 0x%x: no path to native endpoint %s: %s (%s)",
                     w->session->port->name, w->qpn, gid, reason,
                     error ? ovs_strerror(error) : "policy");
    }
    w->error = error;
    wish_answer(w, PORT_ANSWER_REFUSED, asked, told, reason);
}

/* Returns 'gid' of 'port' on the uplink that 'c' is by, or NULL. */
static const struct hca_gid *
find_gid(const struct port *port, const uint8_t gid[16],
         const struct channel *c)
{
    size_t n;
    const struct path_uplink *uplinks = uplinks_get_paths(&n);

    for (size_t i = 0; i < n; i++) {
        if (!strcmp(uplinks[i].bridge, port->bridge)
            && (!c->hca->device[0]
                || !strcmp(uplinks[i].device, c->hca->device))) {
            const struct hca_gid *found = path_uplink_find_gid(
                &uplinks[i], &port->path, gid);
            if (found) {
                return found;
            }
        }
    }
    return NULL;
}

static void
bind_wish(struct wish *w, struct channel *c, uint8_t gid_index,
          const char *rule)
{
    bool claimed = w->claimed != 0;

    wish_join(w, NULL, c, 0, rule);
    w->hca_gid_index = gid_index;
    w->hca_qpn = w->qpn;
    w->peer_hca_qpn = w->peer_qpn;
    history_add("%s qp 0x%x - native endpoint qp 0x%x: hca, channel %"PRIu32
                " (%s)", w->session->port->name, w->qpn, w->peer_qpn, c->id,
                rule);
    if (!claimed) {
        wish_send_bound(w);
    }
}

/* Can a QP of 'port' that uses 'gid' reach native endpoints by 'c', which may
 * be NULL?  Returns 0 and the device's GID in '*indexp', or an errno and why
 * not in '*reasonp'. */
static int
find_way(const struct port *port, const uint8_t gid[16],
         const struct channel *c, uint8_t *indexp, const char **reasonp)
{
    if (!c || !c->native) {
        *reasonp = ("the guest's program opened the port when it had no "
                    "uplink that was up: start it again");
        return ENXIO;
    }
    const struct hca_gid *found = find_gid(port, gid, c);
    if (!found) {
        *reasonp = ("the GID that the guest's QP uses is not on the uplink's "
                    "device, others of the port are: let it use one of those");
        return EADDRNOTAVAIL;
    }
    *indexp = found->index;
    return 0;
}

/* 'd' has the path hca on this host for 'w', which is not bound, or none to a
 * native endpoint. */
void
native_evaluate(struct wish *w, const struct path_decision *d, bool asked)
{
    if (d->path == PORT_PATH_NONE) {
        refuse(w, w->error, asked, d->guest_reason, d->reason);
        return;
    }
    struct channel *c = w->claimed ? channel_lookup(w->claimed)
                        : find(w->session);

    if (!d->native) {
        wish_answer(w, PORT_ANSWER_REFUSED, asked,
                    "this version does not offer the path that policy demands",
                    "this version offers the path hca between ports of "
                    "different hosts alone");
        return;
    }
    const char *reason;
    uint8_t index;
    int error = find_way(w->session->port, w->gid, c, &index, &reason);

    if (error) {
        refuse(w, error, asked, guest_reason, reason);
    } else {
        bind_wish(w, c, index, d->rule);
    }
}

/* May 'w', which is bound to a native endpoint, stay so where 'd' was
 * decided? */
bool
native_may_stay(const struct wish *w, const struct path_decision *d)
{
    return (d->native && d->path == PORT_PATH_HCA
            && find_gid(w->session->port, w->gid, w->channel));
}

/* Datagrams. */

/* 'r' is for a native endpoint, as 'd' was decided, and from a GID that the
 * port has: says how it is reached. */
void
native_resolve(struct resolve *r, const struct path_decision *d)
{
    struct session *s = r->session;
    struct channel *c = find(s);
    const char *reason = d->reason;

    r->error = (d->path == PORT_PATH_HCA
                ? find_way(s->port, s->port->id.gids[r->gid_index], c,
                           &r->device_gid_index, &reason)
                : d->error);
    if (d->path != PORT_PATH_HCA || r->error) {
        VLOG_INFO_RL(&rl, "%s qp 0x%x (UD): no path to a native endpoint: %s",
                     s->port->name, r->qpn, reason);
        resolve_note_denial(r, reason);
        resolve_answer(s, r, NULL, r->error ? guest_reason : d->guest_reason);
        return;
    }
    history_add("%s qp 0x%x - native endpoint qp 0x%x: hca, channel %"PRIu32
                " (UD)", s->port->name, r->qpn, r->peer_qpn, c->id);
    resolve_answer(s, r, c, "");
}

/* Is 'r', which leads to a native endpoint by 'c', still true, where 'd' was
 * decided? */
bool
native_is_true(const struct resolve *r, const struct channel *c,
               const struct path_decision *d)
{
    const struct port *port = r->session->port;

    return (d->native && d->path == PORT_PATH_HCA
            && r->gid_index < port->id.n_gids
            && find_gid(port, port->id.gids[r->gid_index], c));
}

/* The endpoint of 'w', which is bound to a native endpoint, says how its QP
 * stands: the device may not take it. */
void
native_handle_qp(struct wish *w, const struct port_msg_hca_qp *msg)
{
    if (msg->state == PORT_HCA_QP_FAILED) {
        char *reason = (msg->error == ENXIO
                        ? xasprintf("the guest's QP was made before the port "
                                    "had the uplink")
                        : xasprintf("the device says: %s",
                                    ovs_strerror(msg->error)));
        wish_unbind(w, reason);
        w->no_hca = true;
        w->hca_error = msg->error;
        refuse(w, msg->error, true, guest_reason, reason);
        free(reason);
    }
}
