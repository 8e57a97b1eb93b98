/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The fake agent's streams of kind FAKE_TRANSPORT: each TCP stream is handed
 * to the adapter as soon as it exists. */

#include <string.h>

#include "support/fake-agent/fake-agent-private.h"

static void
tell(const struct fake_agent *agent, struct fake_channel *c, int side,
     struct port_msg_transport msg)
{
    struct port_msg_hca_channel device = { .gid_index = 1 };

    fake_hca_choose_device(&device);
    port_msg_init(&msg.hdr, PORT_MSG_TRANSPORT, sizeof msg, 0);
    msg.channel = c->id;
    msg.flags = PORT_TRANSPORT_CARRY | (side ? PORT_TRANSPORT_PASSIVE : 0);
    msg.device_port = 1;
    msg.gid_index = device.gid_index;
    msg.qos = agent->qos;
    msg.max_pinned = agent->max_pinned;
    msg.mtu = 1024;
    memcpy(msg.device, device.device, sizeof msg.device);
    memcpy(msg.end.gid, device.gid, sizeof msg.end.gid);
    if (c->ends[side] && !c->ends[side]->dead) {
        fake_session_send(c->ends[side], &msg, sizeof msg, NULL, 0);
    }
}

/* Both ends have been sent a new stream for 'lane' of 'c'. */
void
fake_transport_start(struct fake_agent *agent, struct fake_channel *c,
                     unsigned int lane)
{
    struct fake_stream *stream = &c->streams[lane];

    stream->attempt = stream->n_carrying = 0;
    if (agent->streams == FAKE_TRANSPORT && !agent->cut_after) {
        stream->attempt = agent->n_streams;
        tell(agent, c, 0, (struct port_msg_transport) {
            .op = PORT_TRANSPORT_OPEN, .lane = lane,
            .attempt = stream->attempt,
        });
    }
}

void
fake_transport_handle(struct fake_agent *agent, struct fake_session *s,
                      const struct port_msg_transport *from)
{
    LIST_FOR_EACH (struct fake_channel, c, node, &agent->channels) {
        struct fake_stream *stream = &c->streams[from->lane];
        struct port_msg_transport msg = *from;
        int side = c->ends[1] == s;

        if (c->id != from->channel || stream->attempt != from->attempt) {
            continue;
        }
        if (from->op == PORT_TRANSPORT_MADE) {
            msg.op = side ? PORT_TRANSPORT_CONNECT : PORT_TRANSPORT_OPEN;
            tell(agent, c, !side, msg);
        } else if (from->op == PORT_TRANSPORT_ENDED) {
            stream->attempt = stream->n_carrying = 0;
            msg.op = PORT_TRANSPORT_CLOSE;
            tell(agent, c, !side, msg);
        } else {
            stream->n_carrying++;
        }
    }
}

/* Returns the number of lanes that the adapter carries at both ends, or -1
 * while an attempt is under way. */
int
fake_agent_n_transports(struct fake_agent *agent)
{
    int n = 0;

    pthread_mutex_lock(&agent->mutex);
    LIST_FOR_EACH (struct fake_channel, c, node, &agent->channels) {
        for (int i = 0; i < PORT_CHANNEL_MAX_LANES && n >= 0; i++) {
            if (c->streams[i].attempt) {
                n = c->streams[i].n_carrying == 2 ? n + 1 : -1;
            }
        }
    }
    pthread_mutex_unlock(&agent->mutex);
    return n;
}
