/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/connect-private.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "agent/channel/channel.h"
#include "agent/connect/wish-answer.h"
#include "agent/connect/wish.h"
#include "agent/port/lease.h"
#include "agent/port/port.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "common/stall-guard.h"
#include "timeval.h"
#include "util.h"
#include "wire/chan-msg.h"

/* Messages: more than a socket holds. */
#define MAX_LAST_WORDS 4096

/* Of the stall guard, while they are heard: 50 ms. */
#define MAX_RINGS 10

static uint64_t last_order;

/* Messages from the endpoint. */

static bool
same_wish(const struct wish *w, const struct port_msg_connect *msg)
{
    return (w->peer_qpn == msg->peer_qpn
            && !memcmp(w->peer_gid, msg->peer_gid, 16)
            && w->gid_index == msg->gid_index
            && w->binding.number == msg->binding
            && w->qp_type == msg->qp_type);
}

static bool
check_connect(struct session *s, const struct port_msg_connect *msg)
{
    const struct lease *lease = lease_lookup(&s->port->qps, msg->qpn);

    if (!lease || lease->owner != s) {
        session_violation(s, "connect of QP 0x%x, which it does not have",
                          msg->qpn);
        return false;
    }
    if (msg->peer_qpn > 0xffffff || msg->gid_index > 0xffff
        || msg->binding > CHAN_MAX_BINDING
        || (msg->qp_type != PORT_QP_RC && msg->qp_type != PORT_QP_UC)) {
        session_violation(s, "connect with impossible values");
        return false;
    }
    return true;
}

/* May the QP of 'w', which is bound, be on 'c' on its way to its channel? */
static bool
may_come_from(const struct wish *w, const struct channel *c)
{
    return w->peer && w->peer != w && connect_can_move(c, w->channel->path)
           && channel_has_session(c, w->peer->session);
}

static struct binding_event
describe_request(const struct wish *w, const struct port_msg_connect *msg)
{
    const struct channel *c = channel_lookup(msg->channel);
    bool is_same = same_wish(w, msg);
    struct binding_event e = {
        .kind = BINDING_REQUEST,
        .channel = wish_describe_channel(
            c, c && channel_has_session(c, w->session)
               && (!is_same || !w->channel || may_come_from(w, c))),
        .number = msg->binding,
        .is_same = is_same,
        .is_migrating = msg->hdr.flags & PORT_CONNECT_TRAVELS,
        .is_untouched = msg->hdr.flags & PORT_CONNECT_UNTOUCHED,
    };

    e.channel.id = msg->channel;
    return e;
}

/* A QP of 's' wishes for a peer. */
void
connect_handle_connect(struct session *s, const struct port_msg_hdr *hdr,
                       int fds[] OVS_UNUSED)
{
    const struct port_msg_connect *msg = (const void *) hdr;
    if (!check_connect(s, msg) || vm_session_leaves(s)) {
        return;
    }

    struct wish *w = connect_lookup(s, msg->qpn);
    w = w ? w : wish_create(s, msg->qpn);

    const struct binding_event e = describe_request(w, msg);
    unsigned int actions = wish_step(w, NULL, &e,
                                     e.channel.id && !e.channel.is_usable
                                     ? "no such channel"
                                     : "the peer connects anew");
    if (actions & BINDING_RESTART) {
        wish_rest_end(w);
        w->rest.n_rests = 0;
        w->order = ++last_order;
        w->made_at = w->since = time_msec();
        w->answer = 0;
    }
    w->rest.is_told = false;
    w->peer_qpn = msg->peer_qpn;
    memcpy(w->peer_gid, msg->peer_gid, 16);
    w->gid_index = msg->gid_index;
    w->qp_type = msg->qp_type;
    w->is_kernels = msg->hdr.flags & PORT_CONNECT_KERNEL;
    if (wish_is(w, BINDING_RESUMING)) {
        wish_set_reason(w, "%s", "");
    }
    if (actions & BINDING_EVALUATE) {
        connect_evaluate(w, true);
    }
}

/* A QP of 's' wishes for nothing any more. */
void
connect_handle_disconnect(struct session *s,
                          const struct port_msg_disconnect *msg)
{
    struct wish *w = connect_lookup(s, msg->qpn);

    if (w && msg->hdr.flags & PORT_DISCONNECT_TRAVELS) {
        wish_apply(w, BINDING_MIGRATE, NULL, WISH_MIGRATES);
    }
    if (w) {
        wish_destroy(w, "the peer disconnected");
    } else {
        const struct lease *lease = lease_lookup(&s->port->qps, msg->qpn);

        if (!lease || lease->owner != s) {
            session_violation(s, "disconnect of QP 0x%x, which it does not "
                              "have", msg->qpn);
        }
    }
}

/* What is gone. */

/* 's' is about to be destroyed. */
void
connect_session_gone(struct session *s)
{
    struct wish *w;

    channel_revoke_all(s, "the peer's session ended", true);
    HMAP_FOR_EACH_SAFE (w, node, &s->wishes) {
        wish_destroy(w, "the peer's session ended");
    }
}

/* 's' gives 'lease' back: its QPs are gone. */
void
connect_lease_gone(struct session *s, const struct lease *lease)
{
    for (uint32_t i = 0; i < lease->count; i++) {
        struct wish *w = connect_lookup(s, lease->first + i);

        if (w) {
            wish_destroy(w, "the peer's QP was destroyed");
        }
    }
}

/* The guest of 's', or its port, is gone.  What it said before, and we have
 * not read yet, is of no use any more, but for two things: that a QP goes on
 * elsewhere, and connection messages, since a program may reject a request and
 * exit at once.  Nor is it heard to the end if it takes us long: it may have
 * left descriptors that do. */
void
connect_hear_last_words(struct session *s)
{
    union {
        struct port_msg_hdr hdr;
        struct port_msg_disconnect disconnect;
        uint64_t align;
        char bytes[PORT_MSG_MAX_SIZE];
    } packet;

    for (int i = 0, n_rings = 0;
         i < MAX_LAST_WORDS && s->greeted && n_rings < MAX_RINGS; i++) {
        n_rings += stall_guard_rang();
        /* Without room for descriptors: the kernel closes what comes. */
        ssize_t size = recv(s->socket.fd, &packet, sizeof packet,
                            MSG_DONTWAIT);
        if (size < 0 && (errno == ECONNRESET || errno == EINTR)) {
            continue;           /* It had not read all of ours. */
        } else if (size <= 0) {
            break;
        } else if (port_msg_validate(&packet, size, 0,
                                     PORT_MSG_FROM_ENDPOINT)) {
            continue;
        } else if (packet.hdr.type == PORT_MSG_CM) {
            port_observer->message(s, &packet.hdr,
                                   (int[PORT_MSG_MAX_FDS]) { -1, -1, -1, -1 });
        } else if (packet.hdr.type == PORT_MSG_DISCONNECT
                   && packet.hdr.flags & PORT_DISCONNECT_TRAVELS
                   && connect_lookup(s, packet.disconnect.qpn)) {
            connect_handle_disconnect(s, &packet.disconnect);
        }
    }
}
