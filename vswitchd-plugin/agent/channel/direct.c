/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/direct.h"

#include <fcntl.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/port/port.h"
#include "wire/direct.h"

/* While this many packets of a channel wait, it passes no more files.  Those
 * regions take the ring. */
#define MAX_QUEUED (SESSION_MAX_BEHIND * 4)

bool
direct_ports_match(const struct port *a, const struct port *b)
{
    return a->options.direct_group && b->options.direct_group
           && !strcmp(a->options.direct_group, b->options.direct_group);
}

/* Returns one of 'a' and 'b' that has a rate limit, or NULL.  A direct READ of
 * its memory would not count against that limit. */
const struct port *
direct_find_limited(const struct port *a, const struct port *b)
{
    return a->limit.rate ? a : b->limit.rate ? b : NULL;
}

/* Returns whether the ends of 'c' may map each other's memory. */
bool
direct_is_allowed(const struct channel *c)
{
    const struct session *a = c->ends[0].session;
    const struct session *b = c->ends[1].session;

    return c->path == PORT_PATH_MEMCPY && a && b && a->direct && b->direct
           && direct_ports_match(a->port, b->port)
           && !direct_find_limited(a->port, b->port);
}

static struct port_msg_direct
make_group(uint32_t channel, bool allowed)
{
    struct port_msg_direct msg = { .channel = channel, .serial = allowed };

    port_msg_init(&msg.hdr, PORT_MSG_DIRECT_GROUP, sizeof msg, 0);
    return msg;
}

/* Tells 's' whether its port is in a group. */
void
direct_tell_session(struct session *s)
{
    if (s->direct) {
        struct port_msg_direct msg
            = make_group(0, s->port->options.direct_group != NULL);

        session_send(s, &msg, sizeof msg, NULL, 0);
    }
}

/* Tells both ends of 'c', which are there, whether it allows direct copies. */
void
direct_tell_channel(const struct channel *c)
{
    struct port_msg_direct msg = make_group(c->id, direct_is_allowed(c));

    for (int side = 0; side < (c->loop ? 1 : 2); side++) {
        struct session *s = c->ends[side].session;

        /* An endpoint may have a link of an earlier group or agent. */
        if (s->direct && c->path == PORT_PATH_MEMCPY) {
            channel_tell(c, side, &msg.hdr, NULL, 0);
        }
    }
}

/* Handles DIRECT_SHARE and DIRECT_UNSHARE from 's'. */
void
direct_handle(struct session *s, const struct port_msg_hdr *hdr, int fds[])
{
    struct port_msg_direct msg = *(const struct port_msg_direct *) hdr;
    bool shares = hdr->type == PORT_MSG_DIRECT_SHARE;
    int seals = shares ? fcntl(fds[0], F_GET_SEALS) : F_SEAL_SHRINK;
    const struct channel *c = channel_lookup(msg.channel);

    if (!s->direct || seals < 0 || !(seals & F_SEAL_SHRINK)
        || msg.slot >= DIRECT_N_SLOTS) {
        session_violation(s, "%s of slot %"PRIu32": it takes a hello for "
                          "direct copies, a slot below %d and a sealed memfd",
                          port_msg_type_name(hdr->type), msg.slot,
                          DIRECT_N_SLOTS);
        return;
    }
    /* The channel or the group may have ended just now. */
    if (c && channel_has_session(c, s) && direct_is_allowed(c)) {
        int to = !channel_side(c, s);

        if (session_takes(c->ends[to].session, channel_get_cause(c, to),
                          MAX_QUEUED)) {
            port_msg_init(&msg.hdr, hdr->type, sizeof msg, 0);
            channel_tell(c, to, &msg.hdr, fds, shares);
        }
    }
}
