/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/wish.h"

#include <stdlib.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-hca.h"
#include "agent/connect/connect-private.h"
#include "agent/connect/far-binding.h"
#include "agent/connect/far-move.h"
#include "agent/connect/far-wish.h"
#include "agent/connect/wish-answer.h"
#include "agent/port/counters-page.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/util/history.h"
#include "hash.h"
#include "timeval.h"
#include "util.h"

static size_t n_no_room;        /* Wishes with 'no_room'. */

/* Makes the wish of QP 'qpn' of 's', which has none. */
struct wish *
wish_create(struct session *s, uint32_t qpn)
{
    struct wish *w = xzalloc(sizeof *w);

    w->session = s;
    w->qpn = qpn;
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
    return wish_is(w, BINDING_RESUMING) ? channel_lookup(w->binding.channel)
                                        : w->channel;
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
    return w->binding.adapter == BINDING_ADAPTER_UNFIT
           ? far_hca_describe_error(w->hca_error)
           : binding_has_lost_adapter(&w->binding)
           ? "this QP lost the HCA a short while ago"
           : wish_is(w, BINDING_MIGRATING)
           ? "an HCA would execute twice what this QP repeats"
           : session_why_no_hca(w->session);
}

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

/* Forgets 'w', because of 'reason'. */
void
wish_destroy(struct wish *w, const char *reason)
{
    wish_apply(w, BINDING_DISCONNECT, NULL, reason);
    wish_rest_end(w);
    wish_set_no_room(w, false);
    far_wish_gone(w);
    hmap_remove(&w->session->wishes, &w->node);
    free(w->far_host);
    free(w->far_port);
    free(w);
}

/* One event, and what came of it. */
struct step {
    const struct binding_peer *peer;
    const struct binding_event *event;
    const char *guest_reason;
    const char *reason;
    struct binding old;
    unsigned int actions;
};

/* 'c' may be NULL. */
struct binding_channel
wish_describe_channel(const struct channel *c, bool is_usable)
{
    return (struct binding_channel) {
        .id = c ? c->id : 0,
        .is_offloaded = c && c->path == PORT_PATH_HCA,
        .is_usable = c && is_usable,
    };
}

/* The agent's records follow the binding. */

static void
count_at_channels(const struct binding *b, int n)
{
    struct channel *from = b->from ? channel_lookup(b->from) : NULL;
    struct channel *claimed = b->state == BINDING_RESUMING
                              ? channel_lookup(b->channel) : NULL;

    if (from) {
        from->n_leaving += n;
    }
    if (claimed) {
        claimed->n_claims += n;
    }
}

static void
enter_channel(struct wish *w, struct channel *c)
{
    /* Both ends of a loop are one session's, and the first to come has 0. */
    w->side = c->loop ? w->peer->channel == c : channel_side(c, w->session);
    w->channel = c;
    w->since = time_msec();
    ovs_list_push_back(&c->wishes, &w->channel_node);
    c->awaits_wish = false;
    wish_set_reason(w, "%s", w->rule ? w->rule : "resumed");
}

static void
record_join(struct wish *w, struct channel *c)
{
    bool is_second = w->peer && w->peer->channel;

    enter_channel(w, c);
    w->answer = 0;
    wish_rest_end(w);
    wish_set_no_room(w, false);
    counters_page_set_channel(w->session, w->qpn, c);
    if (!is_second) {
        history_add("%s qp 0x%x - %s qp 0x%x%s%s: %s, channel %"PRIu32" (%s)",
                    w->session->port->name, w->qpn, wish_peer_port(w),
                    w->peer_qpn, c->far ? " of host " : "",
                    c->far ? w->far_host : "", port_path_name(c->path), c->id,
                    w->reason);
    }
    if (binding_has_lost_adapter(&w->binding)) {
        registry_recheck_soon();    /* That begins the delay. */
    }
}

static void
record_move(struct wish *w, struct channel *c, const struct step *s)
{
    const char *failure = s->event->kind == BINDING_FAILED ? s->reason : NULL;

    if (c->far) {
        far_move_record(w, c, failure);
    }
    ovs_list_remove(&w->channel_node);
    enter_channel(w, c);
    if (failure) {
        wish_set_reason(w, "%s", failure);
    }
}

static void
log_end(const struct wish *w, const struct step *s)
{
    enum binding_event_kind kind = s->event->kind;
    const char *port = w->session->port->name;

    if (s->actions & BINDING_HOLD) {
        history_add("%s qp 0x%x - %s qp 0x%x: the peer goes on elsewhere",
                    port, w->qpn, wish_peer_port(w), w->peer_qpn);
    } else if (s->old.state != BINDING_BOUND) {
        if (wish_is(w, BINDING_UNBOUND) || wish_is(w, BINDING_CLOSED)) {
            history_add("%s qp 0x%x: resumed binding dropped: %s", port,
                        w->qpn, s->reason);
        }
    } else if (kind != BINDING_MIGRATE
               && (!w->peer || (w->peer != w && kind != BINDING_UNBIND))) {
        history_add("%s qp 0x%x - %s qp 0x%x unbound: %s", port, w->qpn,
                    wish_peer_port(w), w->peer_qpn, s->reason);
    }
}

static void
record_end(struct wish *w, const struct step *s)
{
    log_end(w, s);
    if (w->channel) {
        ovs_list_remove(&w->channel_node);
        w->channel = NULL;
    }
    w->peer = NULL;
    w->hca_qpn = w->peer_hca_qpn = 0;
    w->answer = 0;
    wish_set_reason(w, "%s", s->actions & BINDING_HOLD
                             ? "the peer goes on elsewhere" : s->reason);
}

static void
record(struct wish *w, const struct step *s)
{
    const struct binding *b = &w->binding;

    count_at_channels(&s->old, -1);
    count_at_channels(b, 1);
    if (b->state != s->old.state) {
        w->since = time_msec();
    }
    if (b->state != BINDING_BOUND) {
        if (w->channel || s->actions & BINDING_REVOKE
            || (s->old.channel && !b->channel)) {
            record_end(w, s);
        }
    } else if (!w->channel) {
        record_join(w, channel_lookup(b->channel));
    } else if (b->channel != s->old.channel) {
        record_move(w, channel_lookup(b->channel), s);
    } else if (s->old.from && !b->from) {
        w->since = time_msec();
        counters_page_set_channel(w->session, w->qpn, w->channel);
    }
}

/* Actions. */

static void
revoke_at_endpoint(const struct wish *w, const struct binding *b,
                   const char *reason)
{
    wish_send_revoke(w, b->channel, reason);
    if (b->from) {
        wish_send_revoke(w, b->from, reason);   /* It may still be there. */
    }
}

/* 'w' still has the 'channel' and 'peer' of the binding that has ended. */
static void
tell_of_end(const struct wish *w, const struct step *s)
{
    bool migrates = s->actions & BINDING_SEND_AWAIT;

    if (s->actions & BINDING_REVOKE && s->event->kind == BINDING_REQUEST) {
        wish_send_revoke(w, s->event->channel.id, s->guest_reason);
    } else if (s->actions & BINDING_REVOKE) {
        revoke_at_endpoint(w, &s->old, s->guest_reason);
        if (w->peer && w->peer != w) {
            revoke_at_endpoint(w->peer, &w->peer->binding,
                               "the path to the peer is gone");
        }
    }
    if (!migrates && !(s->actions & BINDING_SEND_UNBIND)) {
        return;
    }
    if (w->peer && w->peer != w) {
        wish_apply(w->peer, migrates ? BINDING_AWAIT : BINDING_UNBIND,
                   w->channel, s->reason);
    } else if (w->channel->far) {
        far_binding_send(w, migrates ? "await" : "unbind", w->channel,
                         s->reason);
    }
}

static void
tell_endpoint(const struct wish *w, unsigned int actions)
{
    if (actions & BINDING_HOLD) {
        wish_send_hold(w);
    }
    if (actions & BINDING_CONFIRM) {
        wish_send_bound(w);
    }
    if (actions & BINDING_CALL_BACK) {
        wish_send_again(w);
    }
}

static void
tell_host(struct wish *w, const struct step *s)
{
    if (s->actions & BINDING_FOLLOW) {
        far_move_follow(w, channel_lookup(s->peer->channel.id));
    }
    if (s->actions & BINDING_SEND_REQUEST) {
        far_wish_send(w);
    }
    if (s->actions & BINDING_SEND_RESUMED) {
        far_wish_send_resumed(w);
    }
    if (s->actions & BINDING_ACCEPT && s->event->kind == BINDING_MOVE) {
        far_binding_send(w, "moved", w->channel, "");
    } else if (s->actions & BINDING_ACCEPT) {
        far_binding_send_for(w, "bound", w->channel, w->binding.peer_number);
    }
    if (s->actions & BINDING_DECLINE) {
        far_binding_send(w, "unbind", channel_lookup(s->event->channel.id),
                         "the peer does not want it any more");
    }
    if (s->actions & BINDING_SEND_MOVE) {
        far_binding_send(w, "move", channel_lookup(s->event->channel.id), "");
    }
    if (s->actions & BINDING_SEND_BIND) {
        far_binding_send_for(w, "bind", channel_lookup(s->peer->channel.id),
                             s->peer->number);
    }
    if (s->actions & BINDING_SEND_SETTLED) {
        far_wish_send(w);
    }
}

static unsigned int
run(struct wish *w, struct step s)
{
    static const struct binding_peer no_peer = { .state = BINDING_NONE };

    s.peer = s.peer ? s.peer : &no_peer;
    s.old = w->binding;
    s.actions = binding_step(&w->binding, s.peer, s.event);
    tell_of_end(w, &s);
    record(w, &s);
    tell_endpoint(w, s.actions);
    tell_host(w, &s);
    if (s.actions & BINDING_REPEAT) {
        far_move_repeat(w);
    }
    if (s.actions & BINDING_DECIDE) {
        far_move_again(w);
    }
    if (s.actions & BINDING_LEFT) {
        connect_note_left();
    }
    return s.actions;
}

/* Gives 'e' to 'w'.  'peer' may be NULL if the event needs none, and 'w' if
 * the QP that a peer names has no wish. */
unsigned int
wish_step(struct wish *w, const struct binding_peer *peer,
          const struct binding_event *e, const char *reason)
{
    if (!w) {
        return binding_step(&(struct binding) { .state = BINDING_NONE }, peer,
                            e);
    }
    return run(w, (struct step) { .peer = peer, .event = e,
                                  .guest_reason = reason, .reason = reason });
}

/* For an event that is about 'peer' alone. */
unsigned int
wish_meet(struct wish *w, const struct binding_peer *peer,
          enum binding_event_kind kind)
{
    return wish_step(w, peer, &(struct binding_event) { .kind = kind },
                     WISH_PEER_UNBOUND);
}

/* For an event that needs no peer.  'c' is usable, or NULL. */
unsigned int
wish_apply(struct wish *w, enum binding_event_kind kind,
           const struct channel *c, const char *reason)
{
    const struct binding_event e = {
        .kind = kind, .channel = wish_describe_channel(c, true),
    };

    return wish_step(w, NULL, &e, reason);
}

/* Ends the binding or the claim of 'w', and fails its QP. */
void
wish_forbid(struct wish *w, const char *guest_reason, const char *reason)
{
    const struct binding_event e = { .kind = BINDING_FORBID };

    run(w, (struct step) { .event = &e, .guest_reason = guest_reason,
                           .reason = reason });
}
