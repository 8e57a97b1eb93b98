/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/binding-machine.h"

/* Changes of state. */

static void
leave(struct binding *b, enum binding_state state)
{
    b->state = state;
    b->channel = b->from = 0;
    b->peer_number = 0;
    b->is_offloaded = b->peer_is_offloaded = false;
}

static void
put_on(struct binding *b, const struct binding_channel *channel)
{
    b->channel = channel->id;
    b->is_offloaded = channel->is_offloaded;
}

/* Ends a binding or a claim, and goes to 'state'. */
static unsigned int
unbind(struct binding *b, enum binding_state state)
{
    bool was_bound = b->state == BINDING_BOUND;

    leave(b, state);
    return was_bound ? BINDING_SEND_UNBIND : 0;
}

static unsigned int
await_peer(struct binding *b)
{
    leave(b, BINDING_MIGRATING);
    b->past = BINDING_UNASKED;
    b->adapter = BINDING_ADAPTER_READY;         /* The path is decided anew. */
    return BINDING_HOLD | BINDING_SEND_REQUEST;
}

static unsigned int
call_back(struct binding *b)
{
    leave(b, BINDING_CLOSED);
    return BINDING_CALL_BACK;
}

/* A pair that migrates is bound by software, which can repeat requests.  The
 * request that follows lets it move on to an adapter, and replaces one that
 * would match no new QP. */
static unsigned int
join(struct binding *b, const struct binding_peer *p,
     const struct binding_channel *channel)
{
    enum binding_state was = b->state;

    b->state = BINDING_BOUND;
    b->peer_number = p->number;
    put_on(b, channel);
    return was == BINDING_RESUMING ? 0
           : was == BINDING_MIGRATING ? BINDING_CONFIRM | BINDING_SEND_SETTLED
           : BINDING_CONFIRM;
}

/* Between hosts. */
static void
note_move(struct binding *b, bool leaves_adapter)
{
    if (binding_has_lost_adapter(b)) {
        b->adapter = leaves_adapter ? BINDING_ADAPTER_DELAYED
                                    : BINDING_ADAPTER_LOST;
    } else if (b->adapter != BINDING_ADAPTER_UNFIT) {
        b->adapter = leaves_adapter ? BINDING_ADAPTER_LEFT
                                    : BINDING_ADAPTER_READY;
    }
}

static void
switch_channel(struct binding *b, const struct binding_channel *channel)
{
    /* A QP that is sent back before it has left may have left all the same. */
    if (!b->from || b->from == channel->id) {
        b->from = b->channel;
    }
    put_on(b, channel);
}

/* The peer's request. */

/* Returns true if the requests of 'b' and 'p' may be bound to each other.  A
 * QP with a past must not meet a new one that has its peer's number. */
bool
binding_matches(const struct binding *b, const struct binding_peer *p)
{
    bool migrates = b->state == BINDING_MIGRATING;

    if (!p->is_pair || (migrates && binding_has_channel(p->state))) {
        return false;
    }
    return b->state == BINDING_BOUND
           || migrates == (p->state == BINDING_MIGRATING)
           || (migrates ? b->past == BINDING_UNTOUCHED : p->is_untouched);
}

/* Returns true if the peer has left the channel to migrate.  For a bound QP, a
 * request of the same session may be older than the binding. */
static bool
peer_has_left(const struct binding *b, const struct binding_peer *p)
{
    return p->is_pair && p->state == BINDING_MIGRATING
           && binding_has_channel(b->state) && !b->is_offloaded
           && (b->state == BINDING_RESUMING || p->is_elsewhere);
}

static unsigned int
match_waiting(const struct binding_peer *p)
{
    if (binding_waits(p->state)) {
        return p->role == BINDING_FOLLOWER ? 0 : BINDING_OPEN;
    }

    /* The follower is bound, so its reply was lost. */
    return p->role == BINDING_DRIVER && p->channel.is_usable
           ? BINDING_SEND_BIND : 0;
}

/* Both ends claim a channel.  If those differ, the last agent ended while the
 * pair changed its path. */
static unsigned int
resume(struct binding *b, const struct binding_peer *p)
{
    bool is_same = p->channel.id == b->channel;
    unsigned int actions = BINDING_SEND_RESUMED | BINDING_REPEAT
                           | BINDING_DECIDE;

    if (p->role == BINDING_LOCAL) {
        if (is_same || p->channel.is_usable) {
            /* Of two channels, one QP will say that it has arrived. */
            return is_same && p->channel.is_usable ? BINDING_OPEN : 0;
        }
        leave(b, BINDING_UNBOUND);
        return BINDING_REVOKE;
    }
    if (!p->channel.id) {
        return 0;
    }
    b->state = BINDING_BOUND;
    b->peer_number = p->number;
    b->peer_is_offloaded = p->is_offloaded;

    /* The last agent may have missed the driver's latest number. */
    if (p->role == BINDING_FOLLOWER && is_same && p->number) {
        actions |= BINDING_CONFIRM;
    }

    /* A bound peer's channel counts, and of two claims that of software. */
    return !is_same && (b->is_offloaded || p->state == BINDING_BOUND)
           ? actions | BINDING_FOLLOW : actions;
}

static unsigned int
match_resuming(struct binding *b, const struct binding_peer *p)
{
    if (binding_has_channel(p->state)) {
        return resume(b, p);
    }
    if (p->role == BINDING_FOLLOWER) {
        return call_back(b);    /* The last agent's reply may be lost. */
    }
    leave(b, BINDING_UNBOUND);
    return BINDING_REVOKE;
}

/* The peer may have reconnected while its last request was being bound. */
static unsigned int
take_peer_number(struct binding *b, const struct binding_peer *p)
{
    bool is_new = b->peer_number != p->number;

    b->peer_number = p->number;
    return is_new ? BINDING_CONFIRM : 0;
}

static unsigned int
match_bound(struct binding *b, const struct binding_peer *p)
{
    if (!binding_has_channel(p->state)) {
        /* That brings "await" if the peer is no longer bound. */
        return p->state == BINDING_MIGRATING ? BINDING_SEND_REQUEST : 0;
    }

    bool has_left = b->peer_is_offloaded && !p->is_offloaded;
    bool may_move = p->channel.id == b->channel
                    ? p->wants_adapter
                    : p->has_resumed || p->state == BINDING_RESUMING;

    b->peer_is_offloaded = p->is_offloaded;
    return (p->channel.id ? take_peer_number(b, p) : 0)
           | (has_left ? BINDING_LEFT : 0) | (may_move ? BINDING_DECIDE : 0)
           | (p->has_resumed ? BINDING_REPEAT : 0);
}

static unsigned int
match(struct binding *b, const struct binding_peer *p)
{
    return !binding_is_live(b->state) || !binding_matches(b, p) ? 0
           : b->state == BINDING_BOUND ? match_bound(b, p)
           : b->state == BINDING_RESUMING ? match_resuming(b, p)
           : match_waiting(p);
}

/* 'p' waits, and does not match.  Only the endpoint knows whether its QP can
 * begin anew.  Once is enough: if it cannot now it never will. */
static unsigned int
ask_endpoint(struct binding *b, const struct binding_peer *p)
{
    if (b->state == BINDING_UNBOUND && binding_matches(b, p)) {
        return call_back(b);
    }

    /* The peer may have migrated before it heard that it was bound. */
    if (b->state == BINDING_MIGRATING && b->past == BINDING_UNASKED
        && p->is_pair && p->state == BINDING_PENDING) {
        b->past = BINDING_TOUCHED;
        return BINDING_CALL_BACK;
    }
    return 0;
}

/* The peer is bound to a QP that has no live request for it. */
static unsigned int
answer_claim(const struct binding *b, const struct binding_peer *p,
             const struct binding_event *e)
{
    bool is_over = b->state == BINDING_NONE ? e->qp != BINDING_QP_ALIVE
                                            : !binding_matches(b, p);

    return is_over ? BINDING_ANSWER_UNBIND : 0;
}

static unsigned int
handle_peer_request(struct binding *b, const struct binding_peer *p,
                    const struct binding_event *e)
{
    bool claims = binding_has_channel(p->state);
    bool is_local = p->role == BINDING_LOCAL;

    if (claims && !p->is_offloaded
        && (b->state == BINDING_NONE ? e->has_departed
            : b->state == BINDING_MIGRATING && p->is_pair)) {
        return BINDING_ANSWER_AWAIT;
    }
    if (e->is_forbidden) {
        return BINDING_ANSWER_FORBIDDEN;
    }
    if (peer_has_left(b, p)) {
        return await_peer(b) | BINDING_EVALUATE;
    }

    /* The follower was bound first, so its "unbind" was lost. */
    if (p->role == BINDING_DRIVER && b->state == BINDING_BOUND
        && p->state == BINDING_PENDING && p->is_pair) {
        leave(b, BINDING_UNBOUND);
    }

    /* On one host the asker hears at once of a target that has failed. */
    bool is_gone = e->qp == BINDING_QP_GONE;
    if (binding_is_live(b->state) && binding_matches(b, p)
        && !(is_local && (b->state == BINDING_BOUND
                          || (is_gone && b->state == BINDING_PENDING)))) {
        unsigned int actions = match(b, p);

        return is_local && !(actions & BINDING_OPEN)
               ? actions | BINDING_ANSWER_UNREADY : actions;
    }
    if (claims) {
        return answer_claim(b, p, e);
    }
    if (is_gone && !(is_local && b->state == BINDING_MIGRATING)) {
        return BINDING_ANSWER_NO_QP;
    }
    return ask_endpoint(b, p) | BINDING_ANSWER_UNREADY;
}

/* Binding and moving between hosts. */

/* Returns true if 'b' is now bound to the channel of 'e', and adds to
 * '*actionsp'. */
static bool
accept(struct binding *b, const struct binding_peer *p,
       const struct binding_event *e, unsigned int *actionsp)
{
    if (!binding_matches(b, p) || !e->channel.is_usable) {
        return false;
    }
    if (binding_waits(b->state)) {
        *actionsp |= join(b, p, &e->channel);
        return true;
    }
    if (b->state != BINDING_BOUND || b->channel != e->channel.id) {
        return false;
    }
    *actionsp |= take_peer_number(b, p);
    return true;
}

static unsigned int
handle_bind(struct binding *b, const struct binding_peer *p,
            const struct binding_event *e)
{
    /* A driver that asks a second time has dropped what it heard of the
     * adapter in between. */
    unsigned int actions = b->is_offloaded ? BINDING_REPEAT : 0;

    if (e->number != b->number) {
        return 0;               /* The driver asks again for this request. */
    }
    if (accept(b, p, e, &actions)) {
        return actions | BINDING_ACCEPT;
    }

    /* The driver has missed that this QP is bound to another channel. */
    return b->state == BINDING_BOUND && e->channel.is_usable
           ? BINDING_DECLINE | BINDING_SEND_REQUEST : BINDING_DECLINE;
}

static unsigned int
handle_bind_reply(struct binding *b, const struct binding_peer *p,
                  const struct binding_event *e)
{
    unsigned int actions = 0;

    if (e->number != b->number) {
        return 0;               /* The QP has been reset since. */
    }

    /* The follower has missed that the adapter refused this QP. */
    if (binding_waits(b->state) && b->adapter == BINDING_ADAPTER_UNFIT
        && e->channel.is_offloaded) {
        return BINDING_DECLINE;
    }

    /* A probe of the uplinks may have passed meanwhile. */
    bool may_move = accept(b, p, e, &actions) && p->wants_adapter;
    return actions | (may_move ? BINDING_DECIDE : 0);
}

/* Moves to the peer's 'channel' if that is possible, and then adds 'reply'. */
static unsigned int
follow(struct binding *b, const struct binding_channel *channel,
       unsigned int reply)
{
    if (b->state != BINDING_BOUND || !channel->is_usable) {
        return 0;
    }
    if (b->channel == channel->id) {
        return reply;
    }
    if (channel->is_offloaded && b->from) {
        return 0;
    }
    note_move(b, b->is_offloaded);
    switch_channel(b, channel);

    /* The request tells when this end has left, and another adapter may be
     * there already. */
    return BINDING_CONFIRM | reply
           | (b->is_offloaded ? 0 : BINDING_SEND_REQUEST | BINDING_DECIDE);
}

/* The endpoint. */

/* A bound QP says on which channel it is. */
static unsigned int
handle_report(struct binding *b, const struct binding_channel *channel)
{
    if (channel->id != b->channel) {
        b->from = channel->is_usable ? channel->id : b->from;
        return BINDING_CONFIRM;
    }
    if (!b->from) {
        return 0;
    }
    b->from = 0;
    return BINDING_SEND_REQUEST | BINDING_LEFT;
}

static unsigned int
handle_request(struct binding *b, const struct binding_event *e)
{
    if (b->state == BINDING_BOUND && e->is_same) {
        return handle_report(b, &e->channel);
    }
    b->past = e->is_untouched ? BINDING_UNTOUCHED : BINDING_TOUCHED;
    if (b->state == BINDING_MIGRATING && e->is_same && b->number) {
        return BINDING_EVALUATE;        /* It may have crossed the hold. */
    }

    bool is_new = !binding_waits(b->state) || !e->is_same;
    unsigned int actions = unbind(b, e->is_migrating ? BINDING_MIGRATING
                                                     : BINDING_PENDING);
    if (is_new) {
        b->adapter = BINDING_ADAPTER_READY;
        actions |= BINDING_RESTART;
    }
    b->number = e->number;
    if (e->channel.id && !e->channel.is_usable) {
        b->state = BINDING_UNBOUND;
        return actions | BINDING_REVOKE;
    }
    if (e->channel.id) {
        b->state = BINDING_RESUMING;
        put_on(b, &e->channel);
    }
    return actions | BINDING_EVALUATE;
}

/* An adapter refuses a QP that is bound to it.  The peer's agent hears the
 * same, and does the same. */
static unsigned int
handle_failure(struct binding *b, const struct binding_channel *from)
{
    if (b->state != BINDING_BOUND) {
        return 0;
    }
    if (!from->is_usable) {
        return unbind(b, BINDING_PENDING) | BINDING_EVALUATE;
    }
    note_move(b, true);
    switch_channel(b, from);
    return BINDING_CONFIRM | BINDING_DECIDE;
}

/* Returns true if the QP would lose nothing by migrating now. */
bool
binding_may_migrate(const struct binding *b, const struct binding_peer *p)
{
    if (b->state == BINDING_BOUND) {
        return !b->is_offloaded && !b->from;    /* Only an adapter knows what
                                                 * it has executed. */
    }

    /* The follower may have bound its QP already. */
    return b->state != BINDING_RESUMING
           && !(binding_waits(b->state) && p->role == BINDING_DRIVER
                && binding_waits(p->state) && binding_matches(b, p));
}

static void
change_adapter(struct binding *b, enum binding_event_kind kind)
{
    enum binding_adapter was = b->adapter;

    if (kind == BINDING_UNFIT) {
        b->adapter = BINDING_ADAPTER_UNFIT;
    } else if (kind == BINDING_LOST && was == BINDING_ADAPTER_READY) {
        b->adapter = BINDING_ADAPTER_LOST;
    } else if (kind == BINDING_LOST ? was == BINDING_ADAPTER_LEFT
               : kind == BINDING_DELAY_BEGUN && was == BINDING_ADAPTER_LOST) {
        b->adapter = BINDING_ADAPTER_DELAYED;
    } else if (kind == BINDING_DELAY_OVER && was == BINDING_ADAPTER_DELAYED) {
        b->adapter = BINDING_ADAPTER_LEFT;
    }
}

/* Applies 'e' to 'b', whose peer is 'p'.  Returns enum binding_action bits. */
unsigned int
binding_step(struct binding *b, const struct binding_peer *p,
             const struct binding_event *e)
{
    bool is_on_channel = binding_has_channel(b->state)
                         && b->channel == e->channel.id;

    switch (e->kind) {
    case BINDING_REQUEST:
        return handle_request(b, e);
    case BINDING_DISCONNECT:
        return unbind(b, BINDING_NONE);
    case BINDING_MIGRATE:
        return unbind(b, BINDING_NONE) ? BINDING_SEND_AWAIT : 0;
    case BINDING_FAILED:
        return handle_failure(b, &e->channel);
    case BINDING_UNFIT:
    case BINDING_LOST:
    case BINDING_DELAY_BEGUN:
    case BINDING_DELAY_OVER:
        change_adapter(b, e->kind);
        return 0;

    case BINDING_PEER_REQUEST:
        return handle_peer_request(b, p, e);
    case BINDING_BIND:
        return handle_bind(b, p, e);
    case BINDING_BIND_REPLY:
        return handle_bind_reply(b, p, e);
    case BINDING_UNBIND:
        /* Nothing is said in return: it could meet the next binding. */
        if (is_on_channel) {
            leave(b, BINDING_UNBOUND);
        }
        return 0;
    case BINDING_AWAIT:
        return is_on_channel ? await_peer(b) : 0;
    case BINDING_MOVE:
        return follow(b, &e->channel,
                      p->role == BINDING_FOLLOWER ? BINDING_ACCEPT : 0);

    case BINDING_CHECK:
        return peer_has_left(b, p) ? await_peer(b) : 0;
    case BINDING_MATCH:
        return match(b, p);
    case BINDING_JOIN:
        return join(b, p, &e->channel);
    case BINDING_SWITCH:
        switch_channel(b, &e->channel);
        return BINDING_CONFIRM;
    case BINDING_PROPOSE:
        /* The follower must not migrate before this QP has left too. */
        return BINDING_SEND_MOVE
               | (b->is_offloaded ? BINDING_SEND_REQUEST : 0);
    case BINDING_FOLLOW_PEER:
        return follow(b, &e->channel, 0);
    case BINDING_FORBID:
        return binding_has_channel(b->state)
               ? unbind(b, BINDING_UNBOUND) | BINDING_REVOKE : 0;
    case BINDING_CHANNEL_GONE:
        return is_on_channel ? unbind(b, BINDING_UNBOUND) : 0;
    case BINDING_ABANDON:
        return unbind(b, BINDING_CLOSED);
    case BINDING_HOST_UP:
        return binding_is_live(b->state) ? BINDING_SEND_REQUEST : 0;
    }
    return 0;
}
