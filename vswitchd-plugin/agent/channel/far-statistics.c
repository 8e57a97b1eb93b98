/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-statistics.h"

#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/peer/ipsec.h"
#include "common/value.h"
#include "util.h"

/* Returns what carries 'lane' of any 'c'; STREAM_NONE if that is no stream to
 * another host. */
enum stream_kind
far_statistics_get_kind(const struct channel *c, unsigned int lane)
{
    return !c->far || c->path != PORT_PATH_TCP ? STREAM_NONE
           : c->far->transport.lanes[lane].use ? STREAM_ADAPTER
           : c->far->streams[lane].machine.socket;
}

/* Reads the figures of 'lane', and adds its retransmissions to its port's. */
void
far_statistics_sample_lane(const struct channel *c, unsigned int lane)
{
    struct far_stream *s = &c->far->streams[lane];

    if (s->fd >= 0) {
        far_own_session(c)->port->n_retransmissions += tcp_stats_update(
            &s->stats, s->machine.socket == STREAM_RELAYED ? -1 : s->fd);
    }
}

void
far_statistics_sample(const struct session *s)
{
    const struct channel_end *end = NULL;

    LIST_FOR_EACH (end, node, &s->ends) {
        for (int i = 0; end->channel->far && i < PORT_CHANNEL_MAX_LANES; i++) {
            far_statistics_sample_lane(end->channel, i);
        }
    }
}

static const char *
judge_ipsec(const struct tcp_stats *s, enum stream_kind kind)
{
    return kind == STREAM_ADAPTER ? "bypassed"
           : !s->cookie ? "unknown"
           : ipsec_encrypts(&s->ips[0], &s->ips[1], s->ports) ? "selected"
           : ipsec_selects(&s->ips[0], &s->ips[1], s->ports) ? "unknown"
           : "bypassed";
}

static struct json *
lane_to_json(const struct channel *c, unsigned int lane)
{
    enum stream_kind kind = far_statistics_get_kind(c, lane);
    const struct far_stream *s = &c->far->streams[lane];
    struct json *json = json_object_create();

    far_put_number(json, "channel", c->id);
    far_put_number(json, "lane", lane);
    json_object_put_string(json, "peer_port", c->far->port);
    json_object_put_string(json, "peer_host", c->far->host);
    json_object_put_string(json, "kind", stream_kind_name(kind));
    json_object_put(json, "being_replaced", json_boolean_create(
        s->machine.state == STREAM_DOWN
        || s->machine.state == STREAM_REPLACING));
    if (relay_cause_of_ipsec(c->far->host) == RELAY_IPSEC) {
        json_object_put_string(json, "ipsec", judge_ipsec(&s->stats, kind));
    }
    if (s->stats.cookie && kind != STREAM_ADAPTER) {
        for (int i = 0; i < 2; i++) {
            char ip[INET6_ADDRSTRLEN];

            value_format_ip(&s->stats.ips[i], ip);
            json_object_put_format(json, i ? "peer_address" : "address",
                                   strchr(ip, ':') ? "[%s]:%u" : "%s:%u", ip,
                                   s->stats.ports[i]);
        }
        far_put_number(json, "rtt_us", s->stats.rtt_us);
        far_put_number(json, "retransmissions", s->stats.n_retransmissions);
    }
    return json;
}

/* Adds the array "streams" to 'json', if 's' has any. */
void
far_statistics_put(struct json *json, const struct session *s)
{
    const struct channel_end *end = NULL;
    struct json *array = NULL;

    far_statistics_sample(s);
    LIST_FOR_EACH (end, node, &s->ends) {
        for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
            if (far_statistics_get_kind(end->channel, i)) {
                array = array ? array : json_array_create_empty();
                json_array_add(array, lane_to_json(end->channel, i));
            }
        }
    }
    if (array) {
        json_object_put(json, "streams", array);
    }
}

/* HELD_STREAM.  The lane may have got a new stream meanwhile. */
void
far_statistics_handle_held(struct session *s, const struct port_msg_hdr *hdr,
                           int fds[])
{
    const struct port_msg_stream *msg = (const void *) hdr;
    const struct channel *c = channel_lookup(msg->channel);

    if (c && channel_has_session(c, s) && msg->lane < PORT_CHANNEL_MAX_LANES
        && far_statistics_get_kind(c, msg->lane)) {
        struct far_stream *stream = &c->far->streams[msg->lane];

        if (stream->fd < 0 && !stream->since
            && tcp_stats_init(&stream->stats, fds[0])) {
            stream->fd = fds[0];
            stream->ipsec_seqno = 0;
            far_timers_wake(c);
            fds[0] = -1;
        }
    }
}
