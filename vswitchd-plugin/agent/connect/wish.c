/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/wish.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-hca.h"
#include "agent/connect/far-wish.h"
#include "agent/port/counters-page.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/util/history.h"
#include "base/text.h"
#include "hash.h"
#include "timeval.h"
#include "util.h"

static size_t n_no_room;        /* Wishes with 'no_room'. */

/* Makes the wish of QP 'qpn' of 's', which has none, an orphan as yet. */
struct wish *
wish_create(struct session *s, uint32_t qpn)
{
    struct wish *w = xzalloc(sizeof *w);

    w->session = s;
    w->qpn = qpn;
    w->state = WISH_ORPHAN;
    w->since = time_msec();
    hmap_insert(&s->wishes, &w->node, hash_int(qpn, 0));
    return w;
}

/* Notes that the peer of 'w' is on 'port' of 'host'; NULLs: on this host. */
void
wish_set_far(struct wish *w, const char *host, const char *port)
{
    if (!nullable_string_is_equal(w->far_host, host)
        || !nullable_string_is_equal(w->far_port, port)) {
        far_wish_gone(w);
        free(w->far_host);
        free(w->far_port);
        w->far_host = nullable_xstrdup(host);
        w->far_port = nullable_xstrdup(port);
    }
}

/* Returns the channel that 'w' is bound to, or claims to be, or NULL. */
struct channel *
wish_get_channel(const struct wish *w)
{
    return w->claimed ? channel_lookup(w->claimed)
           : w->state == WISH_BOUND ? w->channel : NULL;
}

/* Returns the name of the port at the other end of 'w', which is bound. */
const char *
wish_peer_port(const struct wish *w)
{
    return (w->peer ? w->peer->session->port->name
            : w->far_port ? w->far_port
            : w->channel && w->channel->native ? "native endpoint" : "?");
}

/* Returns why an HCA cannot carry 'w', a constant, or NULL if it can. */
const char *
wish_why_no_hca(const struct wish *w)
{
    return (w->no_hca ? far_hca_describe_error(w->hca_error)
            : w->lost_hca ? "this QP lost the HCA a short while ago"
            : w->travels ? "an HCA would execute twice what this QP repeats"
            : session_why_no_hca(w->session));
}

/* Moves 'w' to 'state', for the operator because of the rest. */
void
wish_set_state(struct wish *w, enum wish_state state, const char *format, ...)
{
    char reason[sizeof w->reason];      /* The old one may be part of it. */
    va_list args;

    if (w->state != state) {
        w->since = time_msec();
    }
    w->state = state;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    text_copy(w->reason, reason, sizeof w->reason);
}

/* Records that the switch refuses 'w' for 'reason', once for each wish. */
void
wish_note_denial(const struct wish *w, const char *reason)
{
    denials_add(&(struct denial) {
        .port = w->session->port,
        .kind = w->qp_type == PORT_QP_UC ? "UC" : "RC",
        .peer_gid = w->peer_gid,
        .attempt = hash_uint64(w->order),
    }, reason);
}

/* Messages to the endpoint. */

static void
tell(const struct wish *w, const struct port_msg_hdr *msg)
{
    struct backlog_cause cause = backlog_cause_of(w->peer_gid);

    cause.qpn = w->qpn;
    session_send_for(w->session, cause, msg, msg->size, NULL, 0);
}

static void
answer(struct wish *w, enum port_answer code, uint16_t flags, bool asked,
       const char *guest_reason, const char *reason)
{
    struct port_msg_answer msg = { .qpn = w->qpn };

    if (w->travels && code != PORT_ANSWER_REFUSED) {
        code = time_msec() < w->since + WISH_TRAVEL_MS
               ? PORT_ANSWER_WAITING : PORT_ANSWER_NO_TARGET;
    }
    if (code == PORT_ANSWER_REFUSED) {
        wish_note_denial(w, reason);
    }
    msg.answer = code;
    msg.error = code == PORT_ANSWER_REFUSED ? w->error : 0;
    if (w->travels && code == PORT_ANSWER_WAITING && !asked) {
        w->answer = code;       /* The QP waits anyway. */
        wish_set_state(w, WISH_PENDING, "%s", reason);
        return;
    }
    if (w->answer != code) {
        w->since = w->travels ? w->since : time_msec();
    } else if (!asked && !strcmp(w->reason, reason)) {
        return;
    }
    w->answer = code;
    wish_set_state(w, WISH_PENDING, "%s", reason);
    port_msg_init(&msg.hdr, PORT_MSG_ANSWER, sizeof msg, 0);
    if (code != PORT_ANSWER_WAITING || flags) {
        wish_rest_end(w);
    }
    w->rest.is_told = w->rest.since && w->can_rest;
    msg.hdr.flags = flags | (w->rest.is_told ? PORT_ANSWER_REST : 0);
    text_copy(msg.reason, guest_reason, sizeof msg.reason);
    tell(w, &msg.hdr);
}

/* Tells the endpoint of 'w' whether the wish rests, unless it knows. */
void
wish_tell_rest(struct wish *w)
{
    struct port_msg_answer msg = { .qpn = w->qpn,
                                   .answer = PORT_ANSWER_WAITING };

    if (w->rest.is_told != (w->rest.since && w->can_rest)) {
        w->rest.is_told = !w->rest.is_told;
        port_msg_init(&msg.hdr, PORT_MSG_ANSWER, sizeof msg, 0);
        msg.hdr.flags = w->rest.is_told ? PORT_ANSWER_REST : 0;
        tell(w, &msg.hdr);
    }
}

/* Answers 'w', which is not bound, unless it was told so already and nobody
 * 'asked' now. */
void
wish_answer(struct wish *w, enum port_answer code, bool asked,
            const char *guest_reason, const char *reason)
{
    answer(w, code, 0, asked, guest_reason, reason);
}

/* The same, if the peer's QP exists and does not name 'w'.  With 'is_patient'
 * that may pass: see wish_target_is_awaited(). */
void
wish_answer_unready(struct wish *w, bool is_patient, bool asked)
{
    answer(w, PORT_ANSWER_WAITING,
           is_patient || w->travels ? 0 : PORT_ANSWER_UNREADY, asked,
           WISH_UNREADY_FOR_GUEST, WISH_UNREADY);
}

/* Returns true if a QP of 'port', whose wish is 'target' or NULL, may be
 * unready only because of a move or a restart, or because its CONNECT waits in
 * the socket of 's', which may be NULL. */
bool
wish_target_is_awaited(const struct port *port, const struct session *s,
                       const struct wish *target)
{
    return (target && (target->claimed
                       || (target->travels
                           && time_msec() < target->since + WISH_TRAVEL_MS)))
           || vm_session_is_awaited(port) || registry_is_resuming()
           || (s && session_has_unread(s));
}

/* The port of the peer of 'w' is up, awaits no VM, and lacks the peer.  If one
 * end is a VM's, the peer was destroyed while that travelled, and is not
 * waited for.  A process's peer may be between two processes. */
void
wish_note_peer_gone(struct wish *w, bool peer_is_vm)
{
    if (w->travels && (w->session->vm || peer_is_vm)) {
        w->since = MIN(w->since, time_msec() - WISH_TRAVEL_MS);
    }
}

/* Tells the endpoint of 'w', an orphan that another QP names, to connect again
 * if its QP can begin with that.  Once is enough: if it cannot now it never
 * will, and who names it may do so very often. */
void
wish_call_back(struct wish *w)
{
    struct port_msg_answer msg = { .qpn = w->qpn,
                                   .answer = PORT_ANSWER_WAITING };

    if (w->answer) {
        return;
    }
    w->answer = msg.answer;
    port_msg_init(&msg.hdr, PORT_MSG_ANSWER, sizeof msg, 0);
    msg.hdr.flags = PORT_ANSWER_AGAIN;
    text_copy(msg.reason, "the peer has connected again", sizeof msg.reason);
    tell(w, &msg.hdr);
}

/* Tells the endpoint of 'w', which is bound, so. */
void
wish_send_bound(const struct wish *w)
{
    struct port_msg_bound msg = {
        .qpn = w->qpn,
        .peer_qpn = w->peer_qpn,
        .channel = w->channel->id,
        .path = w->channel->path,
        .side = w->side,
        .gid_index = w->hca_gid_index,
        .peer_binding = w->binding ? w->peer_binding : 0,
    };

    port_msg_init(&msg.hdr, PORT_MSG_BOUND, sizeof msg, 0);
    msg.hdr.flags = (w->from ? PORT_BOUND_MOVE : 0)
                    | w->binding << PORT_BOUND_BINDING_SHIFT;
    tell(w, &msg.hdr);
}

static void
send_revoke(const struct wish *w, uint32_t channel, const char *reason)
{
    struct port_msg_revoke msg = { .channel = channel, .qpn = w->qpn };

    port_msg_init(&msg.hdr, PORT_MSG_REVOKE, sizeof msg, 0);
    text_copy(msg.reason, reason, sizeof msg.reason);
    tell(w, &msg.hdr);
}

/* Tells the endpoint of 'w' that its QP's binding to 'channel' is over. */
void
wish_send_revoke(const struct wish *w, uint32_t channel, const char *reason)
{
    send_revoke(w, channel, reason);
    if (w->from) {
        send_revoke(w, w->from, reason);        /* It may still be there. */
    }
}

/* Binding. */

/* Notes whether 'w' waits for room for a channel. */
void
wish_set_no_room(struct wish *w, bool no_room)
{
    n_no_room += no_room - w->no_room;
    w->no_room = no_room;
}

size_t
wish_count_no_room(void)
{
    return n_no_room;
}

/* The QP of 'w' is not on the channel any more that it was to leave. */
static void
stop_leaving(struct wish *w)
{
    struct channel *c = w->from ? channel_lookup(w->from) : NULL;

    w->from = 0;
    if (c) {
        c->n_leaving--;
    }
}

/* The QP of 'w' is to leave 'channel', an id. */
void
wish_set_from(struct wish *w, uint32_t channel)
{
    struct channel *c = channel_lookup(channel);

    stop_leaving(w);
    if (c) {
        w->from = channel;
        c->n_leaving++;
    }
}

static void
leave_channel(struct wish *w)
{
    stop_leaving(w);
    if (w->channel) {
        ovs_list_remove(&w->channel_node);
        w->channel = NULL;
    }
    w->peer = NULL;
    w->hca_qpn = w->peer_hca_qpn = 0;
    w->peer_on_hca = false;
    w->answer = 0;
}

/* The other end of 'w', which is bound, is so no more: makes an orphan of
 * 'w'. */
void
wish_lose_peer(struct wish *w, const char *reason)
{
    if (w->peer != w) {
        history_add("%s qp 0x%x - %s qp 0x%x unbound: %s",
                    w->session->port->name, w->qpn, wish_peer_port(w),
                    w->peer_qpn, reason);
    }
    leave_channel(w);
    wish_set_state(w, WISH_ORPHAN, "%s", reason);
}

/* Takes the binding of 'w' away and makes an orphan of the other end. */
void
wish_unbind(struct wish *w, const char *reason)
{
    struct wish *peer = w->peer;

    if (w->state != WISH_BOUND) {
        return;
    }
    if (!peer) {
        far_wish_unbound(w, reason, false);
    } else if (peer != w) {
        leave_channel(peer);
        wish_set_state(peer, WISH_ORPHAN, "%s", reason);
    }
    wish_lose_peer(w, reason);
}

/* Tells the endpoint of 'w' to take its QP off the channel, and to wait. */
void
wish_send_hold(const struct wish *w)
{
    struct port_msg_bound msg = { .qpn = w->qpn, .peer_qpn = w->peer_qpn };

    port_msg_init(&msg.hdr, PORT_MSG_BOUND, sizeof msg, 0);
    msg.hdr.flags = w->binding << PORT_BOUND_BINDING_SHIFT;
    tell(w, &msg.hdr);
}

/* The peer of 'w', which is bound or claimed, goes on in another session: 'w'
 * waits for it, off the channel. */
void
wish_await_peer(struct wish *w)
{
    history_add("%s qp 0x%x - %s qp 0x%x: the peer goes on elsewhere",
                w->session->port->name, w->qpn, wish_peer_port(w),
                w->peer_qpn);
    leave_channel(w);
    w->claimed = 0;
    w->travels = true;
    w->is_untouched = false;
    w->no_hca = false;          /* The path is decided anew. */
    w->hca_error = 0;
    w->has_left_hca = w->lost_hca = false;
    w->since = time_msec();
    wish_set_state(w, WISH_PENDING, "the peer goes on elsewhere");
    wish_send_hold(w);
}

/* The QP of 'w' goes on in another session: its peer is to wait. */
void
wish_let_travel(struct wish *w)
{
    struct wish *peer = w->peer;

    if (w->state != WISH_BOUND || peer == w) {
        return;
    } else if (!peer) {
        far_wish_unbound(w, "it goes on elsewhere", true);
    } else {
        wish_await_peer(peer);
    }
    leave_channel(w);
    wish_set_state(w, WISH_ORPHAN, "it goes on elsewhere");
}

/* Forgets 'w', because of 'reason'. */
void
wish_destroy(struct wish *w, const char *reason)
{
    wish_unbind(w, reason);
    wish_rest_end(w);
    wish_set_no_room(w, false);
    far_wish_gone(w);
    hmap_remove(&w->session->wishes, &w->node);
    free(w->far_host);
    free(w->far_port);
    free(w);
}

/* Binds 'w' to 'side' of 'c', with 'peer' (NULL: one of another host) at the
 * other end, as 'rule' decided.  Tells nobody. */
void
wish_join(struct wish *w, struct wish *peer, struct channel *c,
             uint8_t side, const char *rule)
{
    w->peer = peer;
    w->peer_binding = peer ? peer->binding : 0;
    w->channel = c;
    w->side = side;
    w->rule = rule;
    w->claimed = 0;
    w->answer = 0;
    w->travels = false;
    wish_rest_end(w);
    wish_set_no_room(w, false);
    counters_page_set_channel(w->session, w->qpn, c);
    ovs_list_push_back(&c->wishes, &w->channel_node);
    c->awaits_wish = false;
    wish_set_state(w, WISH_BOUND, "%s", rule);
}

/* Binds 'w', which is bound, to 'side' of 'c' instead, as 'rule' decided: its
 * QP is to move there.  Tells nobody. */
void
wish_move(struct wish *w, struct channel *c, uint8_t side, const char *rule)
{
    ovs_list_remove(&w->channel_node);
    if (!w->from || w->from == c->id) {
        /* If it is back before it left, it may have left all the same. */
        wish_set_from(w, w->channel->id);
    }
    w->channel = c;
    w->side = side;
    w->rule = rule;
    w->since = time_msec();
    ovs_list_push_back(&c->wishes, &w->channel_node);
    c->awaits_wish = false;
    wish_set_state(w, WISH_BOUND, "%s", rule);
}

/* The QP of 'w' says that it is on its channel.  Returns true if it was not
 * before. */
bool
wish_has_moved(struct wish *w)
{
    bool moved = w->from != 0;

    if (moved) {
        w->since = time_msec();
        stop_leaving(w);
        counters_page_set_channel(w->session, w->qpn, w->channel);
    }
    return moved;
}
