/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The fake agent's taps.  A tap is a channel with one session at both ends. */

#include <stdlib.h>
#include <unistd.h>

#include "support/fake-agent/fake-agent-private.h"
#include "wire/port-msg-roce.h"

#define ROUTER_MTU 9000

static struct fake_router *
get_router(struct fake_agent *agent)
{
    if (!agent->router) {
        agent->router = fake_router_create();
    }
    return agent->router;
}

/* Sets the faults of the network that FAKE_ROCE uses. */
void
fake_agent_set_faults(struct fake_agent *agent,
                      struct fake_router_faults faults)
{
    pthread_mutex_lock(&agent->mutex);
    fake_router_set_faults(get_router(agent), faults);
    pthread_mutex_unlock(&agent->mutex);
}

/* Gives the next session 'fd', which becomes the agent's, as a tap with 'mtu'.
 * It leads to all QPs that no session has. */
void
fake_agent_give_tap(struct fake_agent *agent, int fd, uint32_t mtu)
{
    pthread_mutex_lock(&agent->mutex);
    agent->tap_fd = fd;
    agent->tap_mtu = mtu;
    pthread_mutex_unlock(&agent->mutex);
}

/* Admits the addresses of all ports. */
static void
send_link(struct fake_session *s, uint32_t mtu)
{
    struct port_msg_roce_link msg = { .n_ranges = 1, .mtu = mtu };

    fake_agent_gid(0, msg.ranges[0].first);
    fake_agent_gid(FAKE_AGENT_PORTS - 1, msg.ranges[0].last);
    port_msg_init(&msg.hdr, PORT_MSG_ROCE_LINK, sizeof msg, 0);
    fake_session_send(s, &msg, sizeof msg, NULL, 0);
}

static void
send_tap(struct fake_agent *agent, struct fake_session *s, int fd,
         uint32_t mtu)
{
    struct fake_channel *c = calloc(1, sizeof *c);

    c->id = ++agent->next_channel;
    c->uuid = ++agent->next_uuid;
    c->ends[0] = c->ends[1] = s;
    c->loop = c->tap = true;
    fake_streams_init(c);
    list_push_back(&agent->channels, &c->node);
    if (s->takes_link) {
        send_link(s, mtu);
    }

    struct port_msg_channel msg = { .channel = c->id, .path = PORT_PATH_ROCE,
                                    .size = mtu };
    fake_make_ticket(&msg.ticket, &(struct fake_ticket) {
        .magic = FAKE_TICKET_MAGIC, .uuid = c->uuid, .loop = 1, .tap = 1 });
    port_msg_init(&msg.hdr, PORT_MSG_CHANNEL, sizeof msg, 0);
    fake_session_send(s, &msg, sizeof msg, &fd, 1);
    close(fd);
}

/* Returns the channel of the tap of 's', or 0.  Sends it one that is due. */
uint32_t
fake_tap_get(struct fake_agent *agent, struct fake_session *s)
{
    LIST_FOR_EACH (const struct fake_channel, c, node, &agent->channels) {
        if (c->tap && c->ends[0] == s) {
            return c->id;
        }
    }
    if (agent->tap_mtu) {
        send_tap(agent, s, agent->tap_fd, agent->tap_mtu);
        agent->tap_mtu = 0;
    } else if (agent->streams == FAKE_ROCE) {
        send_tap(agent, s, fake_router_add_tap(get_router(agent), s->port),
                 ROUTER_MTU);
    } else {
        return 0;
    }
    return agent->next_channel;
}

/* Returns the tap by which 's' reaches a QP of 'target' (NULL: of no session),
 * or 0. */
uint32_t
fake_tap_to(struct fake_agent *agent, struct fake_session *s,
            struct fake_session *target)
{
    if (target && agent->streams == FAKE_ROCE) {
        fake_tap_get(agent, target);    /* Its last one may be revoked. */
    }
    return !target || agent->streams == FAKE_ROCE ? fake_tap_get(agent, s) : 0;
}
