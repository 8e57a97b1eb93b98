/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/marks.h"

#include <arpa/inet.h>
#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/connect/far-binding.h"
#include "agent/connect/wish.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/counters-page.h"
#include "agent/port/session.h"
#include "util.h"
#include "wire/counters.h"
#include "wire/marks.h"

/* While this many packets of a channel wait, it passes no more marks.  The
 * marks of a whole session take half as many. */
#define MAX_QUEUED (COUNTERS_VM_ROWS / PORT_MSG_MAX_MARKS)

/* Converts the marks in 'msg' between host and network order. */
static void
swap_marks(struct port_msg_marks *msg)
{
    for (uint32_t i = 0; i < msg->n_marks; i++) {
        struct port_mark *mark = &msg->marks[i];

        mark->requester_qpn = htonl(mark->requester_qpn);
        mark->responder_qpn = htonl(mark->responder_qpn);
        mark->psn = htonl(mark->psn);
    }
}

/* Sends 'msg' to the end 'side' of 'c', if an endpoint is there. */
static void
deliver(const struct channel *c, int side, struct port_msg_marks *msg)
{
    const struct session *to = c->ends[side].session;

    if (to && session_takes(to, channel_get_cause(c, side), MAX_QUEUED)) {
        port_msg_init(&msg->hdr, PORT_MSG_MARKS, sizeof *msg, 0);
        msg->channel = c->id;
        channel_tell(c, side, &msg->hdr, NULL, 0);
    }
}

/* Passes the marks of 'from' in 'msg' to the other end of 'c'.  If 'from' has
 * ended, they are repeated should the other host's connection break. */
static void
forward(const struct channel *c, const struct session *from,
        struct port_msg_marks *msg)
{
    if (!c->far) {
        deliver(c, !channel_side(c, from), msg);
        return;
    }

    struct json *json = far_channel_about(c);
    swap_marks(msg);
    far_put_number(json, "count", msg->n_marks);
    far_put_bytes(json, "marks", (const uint8_t *) msg->marks,
                  msg->n_marks * sizeof *msg->marks);
    if (from->dead) {
        far_binding_send_end(far_channel_get_host(c), "marks", c, json);
    } else {
        peers_send(far_channel_get_host(c), "marks", json);
    }
}

/* Returns the tcp channel of 's' that has 'id', or NULL. */
static const struct channel *
find_channel(const struct session *s, uint32_t id)
{
    const struct channel *c = channel_lookup(id);

    return c && c->path == PORT_PATH_TCP && channel_has_session(c, s) ? c
                                                                      : NULL;
}

/* Handles MARKS from 's'. */
void
marks_handle(struct session *s, const struct port_msg_hdr *hdr,
             int fds[] OVS_UNUSED)
{
    const struct port_msg_marks *guest = (const struct port_msg_marks *) hdr;

    if (!guest->n_marks || guest->n_marks > PORT_MSG_MAX_MARKS) {
        session_violation(s, "%"PRIu32" marks in one message", guest->n_marks);
        return;
    }

    const struct channel *c = find_channel(s, guest->channel);
    if (c) {                    /* It may have been revoked just now. */
        struct port_msg_marks msg = { .n_marks = guest->n_marks };

        memcpy(msg.marks, guest->marks, msg.n_marks * sizeof *msg.marks);
        forward(c, s, &msg);
    }
}

/* Handles "marks" from the other host of 'c'. */
void
marks_handle_far(struct channel *c, const struct json *params)
{
    struct port_msg_marks msg = { .n_marks = far_number(params, "count") };

    if (c->path == PORT_PATH_TCP
        && far_get_bytes(params, "marks", (uint8_t *) msg.marks,
                         msg.n_marks * sizeof *msg.marks)) {
        swap_marks(&msg);
        deliver(c, far_own_side(c), &msg);
    }
}

/* Marks of one session that are collected for one channel. */
struct batch {
    const struct session *session;
    const struct channel *channel;      /* Of the marks in 'msg'. */
    struct port_msg_marks msg;
};

static void
batch_flush(struct batch *batch)
{
    if (batch->msg.n_marks) {
        forward(batch->channel, batch->session, &batch->msg);
        memset(&batch->msg, 0, sizeof batch->msg);
    }
}

/* Adds the mark of the QP of 'w', if it has one, for the channel with 'id'. */
static void
batch_add(struct batch *batch, const struct wish *w, uint32_t id)
{
    const struct channel *c = find_channel(batch->session, id);
    uint64_t mark = c ? counters_page_get_mark(batch->session, w->qpn) : 0;

    if (!mark || mark_qpn(mark) != w->qpn) {
        return;
    }
    if (c != batch->channel || batch->msg.n_marks == PORT_MSG_MAX_MARKS) {
        batch_flush(batch);
        batch->channel = c;
    }
    batch->msg.marks[batch->msg.n_marks++] = (struct port_mark) {
        .requester_qpn = w->peer_qpn,
        .responder_qpn = w->qpn,
        .psn = mark_position(mark),
    };
}

/* Sends the marks that 's', which has ended, left in its counters page. */
void
marks_session_gone(struct session *s)
{
    struct batch batch = { .session = s };
    const struct channel_end *end;
    const struct wish *w;

    LIST_FOR_EACH (end, node, &s->ends) {
        LIST_FOR_EACH (w, channel_node, &end->channel->wishes) {
            if (w->session == s) {
                batch_add(&batch, w, end->channel->id);
            }
        }
    }
    /* A QP may be on a channel that it is leaving, or on one that it had
     * before the agent restarted. */
    HMAP_FOR_EACH (w, node, &s->wishes) {
        batch_add(&batch, w, w->channel ? w->binding.from
                                        : w->binding.channel);
    }
    batch_flush(&batch);
}
