/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the fake agent does for UD.  See vswitchd-plugin/agent/ud/resolve.c for
 * the real thing. */

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/fake-agent/fake-agent-private.h"

/* Tells both ends of 'c', as far as they are there, who is at the other. */
void
fake_send_peer_gids(struct fake_channel *c)
{
    for (int side = 0; side < (c->loop ? 1 : 2); side++) {
        struct port_msg_peer_gids msg = { .channel = c->id, .n_gids = 1 };

        if (c->ends[0] && c->ends[1]) {
            fake_agent_gid(c->ends[!side]->port, msg.gids[0]);
            port_msg_init(&msg.hdr, PORT_MSG_PEER_GIDS, sizeof msg, 0);
            fake_session_send(c->ends[side], &msg, sizeof msg, NULL, 0);
        }
    }
}

/* Where tests/support/fake-ibverbs has the GID of port 0. */
#define PORT_0_ON_DEVICE 2

static void
send_resolved(struct fake_session *s, const struct port_msg_resolve *request,
              uint32_t channel, int error)
{
    struct port_msg_resolved msg = {
        .qpn = request->qpn, .peer_qpn = request->peer_qpn,
        .gid_index = request->gid_index, .channel = channel,
        .device_gid_index = PORT_0_ON_DEVICE, .error = error,
    };

    memcpy(msg.peer_gid, request->peer_gid, sizeof msg.peer_gid);
    snprintf(msg.reason, sizeof msg.reason, "%s",
             channel ? "" : "no such QP");
    port_msg_init(&msg.hdr, PORT_MSG_RESOLVED, sizeof msg, 0);
    fake_session_send(s, &msg, sizeof msg, NULL, 0);
}

static struct fake_group *
find_group(const struct fake_session *s, const uint8_t mgid[16])
{
    for (struct list *node = s->groups.next; node != &s->groups;
         node = node->next) {
        struct fake_group *g = LIST_ELEMENT(node, struct fake_group, node);
        if (!memcmp(g->mgid, mgid, sizeof g->mgid)) {
            return g;
        }
    }
    return NULL;
}

static struct fake_group *
get_group(struct fake_session *s, const uint8_t mgid[16])
{
    struct fake_group *g = find_group(s, mgid);

    if (!g) {
        g = calloc(1, sizeof *g);
        memcpy(g->mgid, mgid, sizeof g->mgid);
        list_push_back(&s->groups, &g->node);
    }
    return g;
}

/* Tells 's' where the members of 'mgid' are. */
static void
send_members(struct fake_agent *agent, struct fake_session *s,
             const uint8_t mgid[16])
{
    struct port_msg_members msg = { .n_channels = 0 };

    memcpy(msg.mgid, mgid, sizeof msg.mgid);
    for (struct list *node = agent->sessions.next; node != &agent->sessions;
         node = node->next) {
        struct fake_session *t = LIST_ELEMENT(node, struct fake_session,
                                              node);
        const struct fake_group *g = find_group(t, mgid);
        if (g && g->n_attached && !t->dead) {
            msg.channels[msg.n_channels++] = fake_channel_get(agent, s, t)->id;
        }
    }
    port_msg_init(&msg.hdr, PORT_MSG_MEMBERS, sizeof msg, 0);
    fake_session_send(s, &msg, sizeof msg, NULL, 0);
}

/* The members of 'mgid' changed: tells all who send to it. */
static void
tell_senders(struct fake_agent *agent, const uint8_t mgid[16])
{
    for (struct list *node = agent->sessions.next; node != &agent->sessions;
         node = node->next) {
        struct fake_session *s = LIST_ELEMENT(node, struct fake_session,
                                              node);
        const struct fake_group *g = find_group(s, mgid);
        if (g && g->sends && !s->dead) {
            send_members(agent, s, mgid);
        }
    }
}

/* ATTACH and DETACH. */
void
fake_handle_attach(struct fake_agent *agent, struct fake_session *s,
                   const struct port_msg_attach *msg)
{
    struct fake_group *g = get_group(s, msg->mgid);
    struct port_msg_hdr reply;

    g->n_attached += msg->hdr.type == PORT_MSG_ATTACH ? 1 : -1;
    tell_senders(agent, msg->mgid);
    port_msg_init(&reply, msg->hdr.type, sizeof reply, msg->hdr.xid);
    fake_session_send(s, &reply, sizeof reply, NULL, 0);
}

/* 's' ended, and is in no list any more. */
void
fake_groups_gone(struct fake_agent *agent, struct fake_session *s)
{
    for (struct list *node = s->groups.next; node != &s->groups;
         node = node->next) {
        tell_senders(agent, LIST_ELEMENT(node, struct fake_group,
                                         node)->mgid);
    }
}

void
fake_handle_resolve(struct fake_agent *agent, struct fake_session *s,
                    const struct port_msg_resolve *msg)
{
    static const uint8_t native[16] = FAKE_NATIVE_GID;
    struct fake_session *target = fake_find_owner(agent, msg->peer_gid,
                                                  msg->peer_qpn);

    agent->n_resolves++;
    if (msg->peer_gid[0] == 0xff) {
        get_group(s, msg->peer_gid)->sends = true;
        send_members(agent, s, msg->peer_gid);
        return;
    }
    if (msg->channel) {
        return;                 /* A claim; taken on trust. */
    } else if (!memcmp(msg->peer_gid, native, sizeof native)) {
        send_resolved(s, msg, s->native, s->native ? 0 : EOPNOTSUPP);
        return;
    }
    uint32_t tap = fake_tap_to(agent, s, target);
    if (tap) {
        send_resolved(s, msg, tap, 0);
    } else if (!target || target->dead
               || !fake_is_alive(target, msg->peer_qpn)) {
        send_resolved(s, msg, 0, 0);
    } else {
        send_resolved(s, msg, fake_channel_get(agent, s, target)->id, 0);
    }
}
