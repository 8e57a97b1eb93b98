/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/wish-answer.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/connect/wish.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "base/text.h"
#include "hash.h"
#include "timeval.h"
#include "util.h"

/* Sets what the operator reads about 'w'. */
void
wish_set_reason(struct wish *w, const char *format, ...)
{
    char reason[sizeof w->reason];      /* The old one may be part of it. */
    va_list args;

    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    text_copy(w->reason, reason, sizeof w->reason);
    w->shows_delay = false;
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
    bool migrates = wish_is(w, BINDING_MIGRATING);

    if (migrates && code != PORT_ANSWER_REFUSED) {
        code = time_msec() < w->since + WISH_TRAVEL_MS
               ? PORT_ANSWER_WAITING : PORT_ANSWER_NO_TARGET;
    }
    if (code == PORT_ANSWER_REFUSED) {
        wish_note_denial(w, reason);
    }
    msg.answer = code;
    msg.error = code == PORT_ANSWER_REFUSED ? w->error : 0;
    if (migrates && code == PORT_ANSWER_WAITING && !asked) {
        w->answer = code;       /* The QP waits anyway. */
        wish_set_reason(w, "%s", reason);
        return;
    }
    if (w->answer != code) {
        w->since = migrates ? w->since : time_msec();
    } else if (!asked && !strcmp(w->reason, reason)) {
        return;
    }
    w->answer = code;
    wish_set_reason(w, "%s", reason);
    port_msg_init(&msg.hdr, PORT_MSG_ANSWER, sizeof msg, 0);
    if (code != PORT_ANSWER_WAITING || flags) {
        wish_rest_end(w);
    }
    w->rest.is_told = w->rest.since != 0;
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

    if (w->rest.is_told != (w->rest.since != 0)) {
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
    is_patient |= wish_is(w, BINDING_MIGRATING);
    answer(w, PORT_ANSWER_WAITING, is_patient ? 0 : PORT_ANSWER_UNREADY, asked,
           WISH_UNREADY_FOR_GUEST, WISH_UNREADY);
}

/* Returns true if a QP of 'port', whose wish is 'target' or NULL, may be
 * unready only because of a move or a restart, or because its CONNECT waits in
 * the socket of 's', which may be NULL. */
bool
wish_target_is_awaited(const struct port *port, const struct session *s,
                       const struct wish *target)
{
    return (target && (wish_is(target, BINDING_RESUMING)
                       || (wish_is(target, BINDING_MIGRATING)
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
    if (wish_is(w, BINDING_MIGRATING) && (w->session->vm || peer_is_vm)) {
        w->since = MIN(w->since, time_msec() - WISH_TRAVEL_MS);
    }
}

/* Tells the endpoint of 'w' to connect again, if its QP can begin anew. */
void
wish_send_again(const struct wish *w)
{
    struct port_msg_answer msg = { .qpn = w->qpn,
                                   .answer = PORT_ANSWER_WAITING };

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
        .peer_binding = w->binding.number ? w->binding.peer_number : 0,
    };

    port_msg_init(&msg.hdr, PORT_MSG_BOUND, sizeof msg, 0);
    msg.hdr.flags = (w->binding.from ? PORT_BOUND_MOVE : 0)
                    | w->binding.number << PORT_BOUND_BINDING_SHIFT;
    tell(w, &msg.hdr);
}

/* Tells the endpoint of 'w' to take its QP off the channel, and to wait. */
void
wish_send_hold(const struct wish *w)
{
    struct port_msg_bound msg = { .qpn = w->qpn, .peer_qpn = w->peer_qpn };

    port_msg_init(&msg.hdr, PORT_MSG_BOUND, sizeof msg, 0);
    msg.hdr.flags = w->binding.number << PORT_BOUND_BINDING_SHIFT;
    tell(w, &msg.hdr);
}

/* Tells the endpoint of 'w' that its QP's binding to 'channel' is over. */
void
wish_send_revoke(const struct wish *w, uint32_t channel, const char *reason)
{
    struct port_msg_revoke msg = { .channel = channel, .qpn = w->qpn };

    port_msg_init(&msg.hdr, PORT_MSG_REVOKE, sizeof msg, 0);
    text_copy(msg.reason, reason, sizeof msg.reason);
    tell(w, &msg.hdr);
}
