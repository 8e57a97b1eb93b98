/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The fake agent's direct group. */

#include "support/fake-agent/fake-agent-private.h"

#include "wire/direct.h"

static bool
is_member(const struct fake_agent *agent, const struct fake_session *s)
{
    return s && agent->direct_ports >> s->port & 1;
}

static void
send_group(struct fake_session *s, uint32_t channel, bool allowed)
{
    struct port_msg_direct msg = { .channel = channel, .serial = allowed };

    port_msg_init(&msg.hdr, PORT_MSG_DIRECT_GROUP, sizeof msg, 0);
    fake_session_send(s, &msg, sizeof msg, NULL, 0);
}

void
fake_direct_tell_session(struct fake_agent *agent, struct fake_session *s)
{
    if (is_member(agent, s)) {
        send_group(s, 0, !(agent->ring_owners >> s->port & 1));
    }
}

void
fake_direct_tell_channel(struct fake_agent *agent, struct fake_channel *c)
{
    if (is_member(agent, c->ends[0]) && is_member(agent, c->ends[1])
        && !c->stream && !c->hca) {
        for (int side = 0; side < (c->loop ? 1 : 2); side++) {
            send_group(c->ends[side], c->id, true);
        }
    }
}

/* Passes 'hdr' on if it is SHARE or UNSHARE. */
void
fake_direct_pass(struct fake_agent *agent, struct fake_session *s,
                 const struct port_msg_hdr *hdr, const int *fds,
                 unsigned int n_fds)
{
    const struct port_msg_direct *msg = (const void *) hdr;

    if (hdr->type != PORT_MSG_DIRECT_SHARE
        && hdr->type != PORT_MSG_DIRECT_UNSHARE) {
        return;
    }
    LIST_FOR_EACH (struct fake_channel, c, node, &agent->channels) {
        struct fake_session *to = c->ends[c->ends[0] == s];

        if (c->id == msg->channel && to) {
            fake_session_send(to, msg, sizeof *msg, fds, n_fds);
        }
    }
}

/* Puts 'ports', a bit each, into the direct group, for sessions and channels
 * to come.  The processes of 'ring_owners' make direct copies, but offer no
 * memory. */
void
fake_agent_set_direct(struct fake_agent *agent, unsigned int ports,
                      unsigned int ring_owners)
{
    pthread_mutex_lock(&agent->mutex);
    agent->direct_ports = ports;
    agent->ring_owners = ring_owners;
    pthread_mutex_unlock(&agent->mutex);
}
