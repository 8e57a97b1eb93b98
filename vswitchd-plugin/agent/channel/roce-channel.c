/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/roce-channel.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel-private.h"
#include "agent/cluster/cluster.h"
#include "agent/path/roce-peers.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/vm-session.h"
#include "agent/uplink/roce-uplinks.h"
#include "agent/uplink/taps.h"
#include "agent/util/history.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"
#include "uuid.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_roce);

/* How long a tap waits for the next device of its port. */
#define KEEP_MS 10000

/* The least time between two channels of one session. */
#define REOFFER_MS 1000

static long long int next_round = LLONG_MAX;
static bool paths_changed;      /* Wishes are to be decided anew. */

/* Returns the channel of path roce that 's' has, or NULL. */
struct channel *
roce_channel_find(const struct session *s)
{
    const struct channel_end *end;

    LIST_FOR_EACH (end, node, &s->ends) {
        if (end->channel->path == PORT_PATH_ROCE) {
            return end->channel;
        }
    }
    return NULL;
}

/* Has the next roce_channel_run() look at all ports. */
void
roce_channel_recheck(void)
{
    next_round = 0;
}

/* Returns true before 'when', for which it schedules a round. */
static bool
is_before(long long int when)
{
    if (time_msec() >= when) {
        return false;
    }
    next_round = MIN(next_round, when);
    return true;
}

/* Admission. */

static void
send_link(struct session *s)
{
    struct port_msg_roce_link msg = s->roce->link;

    port_msg_init(&msg.hdr, PORT_MSG_ROCE_LINK, sizeof msg, 0);
    do {
        size_t n = MIN(msg.n_ranges - msg.offset, PORT_ROCE_RANGES);

        nullable_memcpy(msg.ranges, n ? &s->roce->ranges[msg.offset] : NULL,
                        n * sizeof *msg.ranges);
        session_send(s, &msg, sizeof msg, NULL, 0);
        msg.offset += n;
    } while (msg.offset < msg.n_ranges);
}

/* Sends ROCE_LINK to 's' if it has changed.  Without 'options' it admits
 * nobody.  'tap' is the port's, or NULL. */
static void
update_link(struct session *s, const struct roce_options *options,
            const struct tap *tap)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(1, 1);
    struct port_msg_roce_link link = { .n_ranges = 0 };
    struct roce_session *roce = s->roce;
    struct port_gid_range *ranges = NULL;
    size_t n = 0;

    /* A new agent may not have heard yet who is admitted. */
    if (options && roce->brought_tap && !roce->told
        && (cluster_is_awaited() || s->port->path.hold)) {
        return;
    }
    if (options) {
        ranges = roce_peers_list(registry_get_view(), &s->port->path, &n);
        link.mtu = options->mtu;
        link.traffic_class = options->traffic_class;
        link.ack_timeout = options->ack_timeout;
        link.queue_length = tap ? MIN(tap->queue_length, UINT16_MAX) : 0;
        link.service_level = options->service_level;
        link.flags = (s->port->vlan ? PORT_ROCE_VLAN : 0)
                     | (options->ecn ? 0 : PORT_ROCE_NO_ECN)
                     | (options->offload && tap && tap->in_kernel
                        ? PORT_ROCE_BATCH : 0);
    }
    if (n > PORT_ROCE_MAX_RANGES) {
        VLOG_WARN_RL(&rl, "%s: only the first %d ranges of native endpoints "
                     "are admitted; narrow its allowed peers", s->port->name,
                     PORT_ROCE_MAX_RANGES);
        n = PORT_ROCE_MAX_RANGES;
    }
    link.n_ranges = n;

    bool same = (roce->told || !s->resumes)
                && !memcmp(&link, &roce->link, sizeof link)
                && (!n || !memcmp(ranges, roce->ranges, n * sizeof *ranges));
    if (same || session_is_behind(s)) {
        free(ranges);
        return;
    }
    free(roce->ranges);
    roce->ranges = ranges;
    roce->link = link;
    roce->told = true;
    send_link(s);
}

/* Handles ROCE_DENIED from 's'. */
void
roce_channel_handle_denied(struct session *s, const struct port_msg_hdr *hdr,
                           int fds[] OVS_UNUSED)
{
    const struct port_msg_roce_denied *msg
        = (const struct port_msg_roce_denied *) hdr;

    if (!s->roce) {
        session_violation(s, "roce-denied, though its hello named no roce");
    } else if (s->port->path.up) {
        memcpy(s->port->roce.refused_gid, msg->gid, sizeof msg->gid);
        s->port->roce.refused_at = time_msec();
        denials_explain(&(struct denial) { .port = s->port, .kind = "frames",
                                           .peer_gid = msg->gid,
                                           .from_native = true,
                                           .attempt = s->id },
                        PORT_QP_RC, NULL);
    }
}

/* Channels. */

/* Returns a number for what a device cannot change while it has a tap. */
static uint64_t
identify_link(const struct port *port, const struct tap *tap)
{
    return (uint64_t) tap->ifindex << 32
           | hash_bytes(&port->id.mac, sizeof port->id.mac,
                        tap->config.mtu | tap->has_vnet_hdr << 16);
}

/* The channel is not refused at max-channels: a port has only one. */
static void
hand_over(struct session *s, const struct tap *tap)
{
    struct port_msg_channel msg = { .path = PORT_PATH_ROCE,
                                    .size = tap->config.mtu,
                                    .vnet_hdr = tap->has_vnet_hdr,
                                    .peer_port = "native endpoints" };
    struct uuid uuid;

    uuid_generate(&uuid);

    struct channel *c = channel_alloc((const uint8_t *) &uuid, 0);
    c->path = PORT_PATH_ROCE;
    c->native = true;
    c->roce_link = identify_link(s->port, tap);
    channel_set_end(c, 0, s);
    channel_account(c, 0, true);

    port_msg_init(&msg.hdr, PORT_MSG_CHANNEL, sizeof msg, 0);
    msg.channel = c->id;
    channel_make_ticket(c, 0, &msg.ticket);
    session_send(s, &msg, sizeof msg, &tap->fd, 1);
    history_add("%s: channel %"PRIu32" to native endpoints, by tap %s",
                s->port->name, c->id, tap->name);
    s->roce->next_offer = time_msec() + REOFFER_MS;
    paths_changed = true;
}

/* Returns the tap for 'holder', which is NULL between two devices.  Returns
 * NULL while a tap without the virtio-net header is being closed: the kernel
 * cannot add that. */
static const struct tap *
want_tap(const struct port *port, const struct roce_options *options,
         const struct session *holder)
{
    const struct tap *old = taps_lookup(port->ticket_id);
    struct tap_config config = {
        .device.queue_length = options->queue_length,
        .device.vnet_hdr = options->offload && holder,
        .port = port->name,
        .bridge = port->bridge,
        .vlan = port->vlan,
        .mtu = options->mtu,
        .is_protected = port->path.is_protected,
    };

    if (holder && old && old->fd >= 0 && !old->has_vnet_hdr
        && config.device.vnet_hdr) {
        if (old->wanted) {
            roce_channel_recheck();
        }
        return NULL;
    }
    memcpy(config.device.id, port->ticket_id, TAP_ID_SIZE);
    return taps_want(&config);
}

/* Returns the session that has the tap of 'port' or is to get it, or NULL.  A
 * session that has not asked for its attributes may yet bring a tap. */
static struct session *
find_holder(const struct port *port)
{
    struct session *s, *holder = NULL;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (roce_port_trusts(s) && s->roce->ready
            && (!holder || roce_channel_find(s))) {
            holder = s;
        }
    }
    return holder;
}

/* 'tap' is the one that 's' is to have, or NULL. */
static void
update_channel(struct session *s, const struct tap *tap)
{
    struct channel *c = roce_channel_find(s);

    if (c && (!tap || c->roce_link != identify_link(s->port, tap))) {
        const char *reason = tap || (roce_port_may_have_tap(s->port)
                                     && roce_port_trusts(s))
                             ? "the port's MAC, MTU or tap has changed"
                             : "the port has lost path roce";

        channel_revoke(c, reason, reason, false);
        s->port->roce.keep_until = 0;
        roce_channel_recheck();
        c = NULL;
    }

    /* A ticket of ours would void those of an earlier agent. */
    if (!c && tap && tap->attached && !s->roce->will_resume
        && (!s->resumes || s->granted) && !is_before(s->roce->next_offer)) {
        hand_over(s, tap);
    }
}

static void
update_port(struct port *port)
{
    const struct roce_options *options
        = roce_port_may_have_tap(port)
          ? &roce_uplinks_find(port->bridge)->options : NULL;
    const struct session *holder = options ? find_holder(port) : NULL;
    const struct tap *tap
        = options && (holder || is_before(port->roce.keep_until))
          ? want_tap(port, options, holder) : NULL;
    struct session *s;

    if (roce_port_describe(port)) {
        vm_session_check_port(port);
        paths_changed = true;
    }
    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->roce && s->roce->ready && !s->dead) {
            update_link(s, roce_port_trusts(s) ? options : NULL, tap);
            update_channel(s, s == holder ? tap : NULL);
        }
    }
}

/* Gives 's', which has been sent its attributes, what it is to have. */
void
roce_channel_offer(struct session *s)
{
    if (s->roce) {
        s->roce->ready = true;
    }
    if (s->vm && !roce_channel_find(s)) {
        update_port(s->port);
    }
}

/* Handles ROCE_TAP from 's'. */
void
roce_channel_handle_tap(struct session *s,
                        const struct port_msg_hdr *hdr OVS_UNUSED, int fds[])
{
    if (!s->roce || s->roce->ready) {
        session_violation(s, "roce-tap out of turn");
        return;
    }
    s->roce->brought_tap = s->roce->will_resume = true;
    if (roce_port_trusts(s) && taps_adopt(s->port->ticket_id, fds[0])) {
        fds[0] = -1;
        s->port->roce.keep_until = time_msec() + KEEP_MS;
        roce_channel_recheck();
    }
}

/* The session of 'c' has presented its ticket, which has 'link'. */
void
roce_channel_resumed(struct channel *c, uint64_t link)
{
    c->native = true;
    c->roce_link = link;
    c->ends[0].session->roce->will_resume = false;
    roce_channel_recheck();
}

/* A ticket of 's' was refused.  If it was the tap's, the device closes that
 * and needs another channel. */
void
roce_channel_ticket_refused(struct session *s)
{
    if (s->roce && s->roce->will_resume) {
        s->roce->will_resume = false;
        s->roce->next_offer = time_msec() + REOFFER_MS;
        roce_channel_recheck();
    }
}

void
roce_channel_session_gone(struct session *s)
{
    if (s->roce) {
        if (roce_channel_find(s)) {
            s->port->roce.keep_until = time_msec() + KEEP_MS;
        }
        roce_port_session_gone(s);
    }
    if (s->vm) {
        roce_channel_recheck();
    }
}

void
roce_channel_run(void)
{
    if (time_msec() >= next_round) {
        struct port *port;

        next_round = LLONG_MAX;
        taps_begin();
        REGISTRY_FOR_EACH_PORT (port) {
            update_port(port);
        }
    }
    if (taps_run()) {
        roce_channel_recheck();
    }
    if (paths_changed) {
        paths_changed = false;
        cluster_ports_changed(&scope_of_all);
        port_observer->switch_changed();
    }
}

void
roce_channel_wait(void)
{
    taps_wait();
    if (next_round != LLONG_MAX) {
        poll_timer_wait_until(next_round);
    }
}
