/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/native-channel.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel-private.h"
#include "agent/channel/far-hca.h"
#include "agent/port/active-ports.h"
#include "agent/port/session.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/history.h"
#include "openvswitch/vlog.h"
#include "util.h"
#include "uuid.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_native_channel);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Returns the channel of 's' to native endpoints, or NULL. */
struct channel *
native_find(const struct session *s)
{
    const struct channel_end *end;

    LIST_FOR_EACH (end, node, &s->ends) {
        if (end->channel->native && end->channel->hca) {
            return end->channel;
        }
    }
    return NULL;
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
    msg.hdr.flags = hca->qos;
    ovs_strlcpy(msg.device, hca->device, sizeof msg.device);
    memcpy(msg.gid, hca->gid, sizeof msg.gid);
    channel_make_ticket(c, 0, &msg.ticket);
    session_send(s, &msg, sizeof msg, NULL, 0);
}

/* Gives 's' its channel, if it is to have one and has none. */
void
native_offer(struct session *s)
{
    struct uuid uuid;

    if (!s->greeted || !s->hca || s->dead || !port_is_native(s->port)
        || !session_may_use_hca(s)
        || (s->resumes && !s->granted) || native_find(s)
        || !uplinks_get_active(s->port->bridge)) {
        return;
    }
    char *problem = channel_check_limits(s->port, 0, NULL);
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
        if (end->channel->native && end->channel->hca && end->channel != c) {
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

    ACTIVE_PORT_FOR_EACH (port) {
        struct session *s;

        LIST_FOR_EACH (s, node, &port->sessions) {
            struct channel *c = native_find(s);

            if (c && (!port_is_native(port) || !session_may_use_hca(s))) {
                channel_revoke(c, "the port is not in native mode any more",
                               "the port is not in native mode any more",
                               false);
            }
            native_offer(s);
        }
    }
}

/* Returns 'gid' of 'port' on the uplink that 'c' is by, or NULL. */
const struct hca_gid *
native_find_gid(const struct port *port, const uint8_t gid[16],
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

/* Can a QP of 'port' that uses 'gid' reach native endpoints by 'c', which may
 * be NULL?  Returns 0 and the device's GID in '*indexp', or an errno and why
 * not in '*reasonp'. */
int
native_find_way(const struct port *port, const uint8_t gid[16],
                const struct channel *c, uint8_t *indexp,
                const char **reasonp)
{
    if (!c || !c->native || !c->hca) {
        *reasonp = ("the guest's program opened the port when it had no "
                    "uplink that was up: start it again");
        return ENXIO;
    }
    const struct hca_gid *found = native_find_gid(port, gid, c);
    if (!found) {
        *reasonp = ("the GID that the guest's QP uses is not on the uplink's "
                    "device, others of the port are: let it use one of those");
        return EADDRNOTAVAIL;
    }
    *indexp = found->index;
    return 0;
}
