/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "unit/agent/binding-model.h"

#include <stdio.h>
#include <string.h>

#include "util.h"

#define DEAD MODEL_MAX_CHANNELS /* A QP's channel, after that has ended. */
#define MAX_REPEATS 2

#define KINDS(KIND) \
    /* To an agent, from its endpoint. */ \
    KIND(CONNECT) KIND(DISCONNECT) \
    /* To an endpoint. */ \
    KIND(CHANNEL) KIND(BOUND) KIND(AGAIN) KIND(REVOKE_QP) KIND(REVOKE) \
    KIND(AGREED) KIND(AGENT_GONE) KIND(SAY_AGAIN) \
    /* To an agent, and on to the other one: an enum model_trouble. */ \
    KIND(TROUBLE) \
    /* Between agents. */ \
    KIND(WISH) KIND(UNWISH) KIND(BIND) KIND(BIND_REPLY) KIND(UNBIND) \
    KIND(AWAIT) KIND(MOVE) KIND(OPEN) KIND(OPENED) KIND(CLOSE)
#define AS_CONSTANT(NAME) NAME,
#define AS_NAME(NAME) #NAME,

enum kind { NOTHING, KINDS(AS_CONSTANT) };

enum flag {
    TRAVELS = 1 << 0, UNTOUCHED = 1 << 1, HELLO = 1 << 2, MOVES = 1 << 3,
    PEER_GONE = 1 << 4, OFFLOADED = 1 << 5, RESUMED = 1 << 6,
    SHUNS_ADAPTER = 1 << 7,
};

#define MESSAGE(...) ((struct model_message) { __VA_ARGS__ })
#define FOR_EACH_CHANNEL(ID, SET) \
    for (uint8_t ID = 1; (ID) < MODEL_MAX_CHANNELS; (ID)++) \
        if ((SET) >> (ID) & 1)

static void
push(struct model_queue *queue, struct model_message message)
{
    ovs_assert(queue->n < MODEL_MAX_QUEUED);
    queue->messages[queue->n++] = message;
}

static struct model_message
pop(struct model_queue *queue)
{
    struct model_message message = queue->messages[0];

    memmove(queue->messages, queue->messages + 1, --queue->n * sizeof message);
    queue->messages[queue->n] = MESSAGE(NOTHING);
    return message;
}

static bool
has(uint8_t set, uint8_t id)
{
    return id && id != DEAD && set >> id & 1;
}

static bool
is_adapter(const struct model *m, uint8_t id)
{
    return id != DEAD && m->channels[id].path == MODEL_ADAPTER;
}

/* --- Endpoints, as lib/path/channel.c --- */

static void
request(struct model_side *side, uint8_t channel, uint8_t flags)
{
    const struct model_qp *qp = &side->qp;

    flags |= qp->travels ? TRAVELS | (qp->is_touched ? 0 : UNTOUCHED) : 0;
    push(&side->to_agent, MESSAGE(
        CONNECT, channel == DEAD ? 0 : channel, qp->number,
        flags & HELLO ? qp->session : 0, flags,
        flags & HELLO ? qp->channels : 0));
}

static void
request_anew(struct model_side *side, uint8_t flags)
{
    side->qp.number++;
    side->qp.channel = side->qp.goal = 0;
    request(side, 0, flags);
}

static void
tell_trouble(struct model_side *side, uint8_t channel)
{
    push(&side->to_agent, MESSAGE(TROUBLE, channel, .more = side->qp.trouble));
}

static void
handle_bound(struct model_side *side, const struct model_message *m)
{
    struct model_qp *qp = &side->qp;

    if (!m->channel && qp->channel) {
        qp->travels = true;
        qp->channel = qp->goal = 0;
    } else if (m->flags & OFFLOADED && qp->trouble == MODEL_REFUSED) {
        qp->channel = m->flags & MOVES ? qp->channel : 0;
        tell_trouble(side, m->channel);
    } else if (has(qp->channels, m->channel)) {
        qp->peer_number = m->other;
        if (m->flags & MOVES && has(qp->channels, qp->channel)) {
            qp->goal = m->channel == qp->channel ? 0 : m->channel;
            if (!qp->goal) {
                request(side, qp->channel, 0);
            }
        } else if (qp->channel != m->channel) {
            if (!qp->channel && qp->trouble && m->flags & OFFLOADED) {
                tell_trouble(side, m->channel);
            }
            qp->channel = m->channel;
            qp->goal = 0;
            qp->travels = false;
            if (m->flags & MOVES) {
                request(side, qp->channel, 0);
            }
        }
    }
}

static void
run_endpoint(const struct model *model, struct model_side *side)
{
    const struct model_message m = pop(&side->to_qp);
    struct model_qp *qp = &side->qp;

    if (m.kind == CHANNEL) {
        qp->channels |= 1 << m.channel;
    } else if (m.kind == BOUND && m.number == qp->number) {
        handle_bound(side, &m);
    } else if (m.kind == AGAIN && !qp->is_touched && !qp->has_failed) {
        request_anew(side, 0);
    } else if (m.kind == REVOKE_QP) {
        qp->has_failed |= qp->channel == m.channel;
    } else if (m.kind == REVOKE) {
        qp->channels &= ~(1 << m.channel);
        qp->goal = qp->goal == m.channel ? 0 : qp->goal;
        if (qp->channel == m.channel) {
            qp->has_failed |= !(m.flags & PEER_GONE);
            qp->channel = DEAD;
        }
    } else if (m.kind == TROUBLE) {     /* The peer's adapter refuses it. */
        qp->channel = qp->channel == m.channel ? 0 : qp->channel;
        qp->goal = qp->goal == m.channel ? 0 : qp->goal;
    } else if (m.kind == SAY_AGAIN) {
        if (qp->trouble && is_adapter(model, qp->channel)) {
            tell_trouble(side, qp->channel);
        }
    } else if (m.kind == AGREED) {
        qp->is_leaving = true;
    } else if (m.kind == AGENT_GONE) {
        side->to_agent = (struct model_queue) { 0 };
        if (!qp->is_leaving) {
            request(side, qp->channel, HELLO);
        }
    }
}

/* --- Agents, as vswitchd-plugin/agent/connect/ --- */

static void evaluate(struct model *, int s, bool is_asked);
static unsigned int step(struct model *, int s, struct binding_event);

static void
tell(struct model *m, int s, struct model_message message)
{
    if (m->sides[s].agent.session == m->sides[s].qp.session) {
        push(&m->sides[s].to_qp, message);
    }
}

static void
send_to_peer(struct model *m, int s, struct model_message message)
{
    if (!m->is_cut && !m->is_local) {
        push(&m->sides[s].to_peer, message);
    }
}

/* Returns the session that the peer of side 's' is thought to have. */
static uint8_t
get_peer_session(const struct model *m, int s)
{
    const struct model_agent *a = &m->sides[s].agent;

    return a->binding.channel ? m->channels[a->binding.channel].sessions[!s]
           : m->is_local ? m->sides[!s].agent.session : a->peer.other;
}

/* As wish_why_no_hca(). */
static bool
shuns_adapter(const struct binding *b)
{
    return b->adapter == BINDING_ADAPTER_UNFIT || binding_has_lost_adapter(b)
           || b->state == BINDING_MIGRATING;
}

/* Describes the channel as leading to the peer. */
static struct binding_channel
describe(const struct model *m, int s, uint8_t id)
{
    const struct model_agent *a = &m->sides[s].agent;
    bool is_offloaded = is_adapter(m, id);

    if (!has(a->open | a->opening, id)) {
        return (struct binding_channel) { 0 };
    }
    return (struct binding_channel) {
        id, is_offloaded,
        has(a->open, id) && m->channels[id].sessions[!s]
                            == get_peer_session(m, s) };
}

static struct binding_peer
get_peer(const struct model *m, int s)
{
    const struct binding *own = &m->sides[s].agent.binding;
    const struct binding *other = &m->sides[!s].agent.binding;
    const struct model_message *wish = &m->sides[s].agent.peer;

    if (m->is_local) {
        return (struct binding_peer) {
            .role = BINDING_LOCAL, .state = other->state,
            .channel = describe(m, s, other->channel),
            .number = other->number, .is_pair = other->state != BINDING_NONE,
            .is_untouched = other->past == BINDING_UNTOUCHED,
        };
    }
    return (struct binding_peer) {
        .role = s ? BINDING_FOLLOWER : BINDING_DRIVER, .state = wish->more,
        .channel = describe(m, s, wish->channel),
        .number = wish->number,
        .is_pair = wish->kind && !(m->keeps_channels
                                   && m->sides[s].agent.knows_revocation),
        .is_elsewhere = own->channel && get_peer_session(m, s) != wish->other,
        .is_untouched = wish->flags & UNTOUCHED,
        .is_offloaded = wish->flags & OFFLOADED,
        .wants_adapter = m->has_adapters,
        .has_resumed = wish->flags & RESUMED,
    };
}

static void
send_wish(struct model *m, int s, uint8_t flags)
{
    const struct model_agent *a = &m->sides[s].agent;
    const struct binding *b = &a->binding;

    if (b->state == BINDING_MIGRATING && b->past == BINDING_UNTOUCHED) {
        flags |= UNTOUCHED;
    }
    if (b->adapter == BINDING_ADAPTER_UNFIT || b->state == BINDING_MIGRATING) {
        flags |= SHUNS_ADAPTER;
    }
    send_to_peer(m, s, MESSAGE(
        WISH, b->channel, b->number, a->session,
        flags | (b->is_offloaded || b->from ? OFFLOADED : 0),
        binding_is_live(b->state) ? b->state : BINDING_PENDING));
}

static void
give_channel(struct model *m, int s, uint8_t id)
{
    m->sides[s].agent.opening &= ~(1 << id);
    m->sides[s].agent.open |= 1 << id;
    tell(m, s, MESSAGE(CHANNEL, id));
}

/* Returns the open channel of that kind to the peer of side 's'; or 0, and it
 * is being opened. */
static uint8_t
get_channel(struct model *m, int s, enum model_path path)
{
    struct model_agent *a = &m->sides[s].agent;
    uint8_t far = get_peer_session(m, s);

    FOR_EACH_CHANNEL (id, a->open | a->opening) {
        if (m->channels[id].sessions[!s] == far
            && m->channels[id].path == path
            && (!m->is_local || has(m->sides[!s].agent.open, id))) {
            return has(a->open, id) ? id : 0;
        }
    }

    uint8_t id = ++m->n_channels;
    ovs_assert(id < MODEL_MAX_CHANNELS);
    m->channels[id].sessions[s] = a->session;
    m->channels[id].sessions[!s] = far;
    m->channels[id].path = path;
    if (m->is_local) {
        give_channel(m, 0, id);
        give_channel(m, 1, id);
        return id;
    }
    a->opening |= 1 << id;
    send_to_peer(m, s, MESSAGE(OPEN, id));
    return 0;
}

static unsigned int
step_on(struct model *m, int s, enum binding_event_kind kind, uint8_t id)
{
    return step(m, s, (struct binding_event) { kind, describe(m, s, id) });
}

/* Returns the path for the pair, as far as side 's' knows. */
static enum model_path
choose_path(const struct model *m, int s)
{
    const struct model_agent *a = &m->sides[s].agent;
    bool peer_may = a->binding.is_offloaded
                    || (a->peer.kind && !(a->peer.flags & SHUNS_ADAPTER));

    return m->is_local ? m->local_path
           : m->has_adapters && !a->knows_lost_uplink && peer_may
             && !shuns_adapter(&a->binding) ? MODEL_ADAPTER : MODEL_SOFTWARE;
}

/* As move_pair() and far_move_pair(). */
static void
decide(struct model *m, int s)
{
    const struct binding *b = &m->sides[s].agent.binding;

    if (b->state != BINDING_BOUND) {
        return;
    }
    if (b->adapter == BINDING_ADAPTER_LOST) {
        step_on(m, s, BINDING_DELAY_BEGUN, 0);
    }

    enum model_path path = choose_path(m, s);
    if (path == m->channels[b->channel].path
        || (!m->is_local && (s || (path == MODEL_ADAPTER && b->from)))) {
        return;
    }

    uint8_t id = get_channel(m, s, path);
    if (m->is_local) {
        step_on(m, s, BINDING_SWITCH, id);
        step_on(m, !s, BINDING_SWITCH, id);
    } else if (id) {
        step_on(m, s, BINDING_PROPOSE, id);
    }
}

static void
open_and_bind(struct model *m, int s)
{
    const struct model_agent *a = &m->sides[s].agent;
    uint8_t id = a->binding.channel;

    id = id ? id : get_channel(m, s, choose_path(m, s));
    if (m->is_local) {
        step_on(m, s, BINDING_JOIN, id);
        step_on(m, !s, BINDING_JOIN, id);
        decide(m, s);
    } else if (id) {
        send_to_peer(m, s, MESSAGE(BIND, id, a->peer.number));
    }
}

static void
end_binding(struct model *m, int s, const struct binding *old,
            unsigned int actions)
{
    bool awaits = actions & BINDING_SEND_AWAIT;

    if (!awaits && !(actions & BINDING_SEND_UNBIND)) {
        return;
    }
    if (m->is_local) {
        step_on(m, !s, awaits ? BINDING_AWAIT : BINDING_UNBIND, old->channel);
    } else if (has(m->sides[s].agent.open, old->channel)) {
        send_to_peer(m, s, MESSAGE(awaits ? AWAIT : UNBIND, old->channel));
    }
}

static void
tell_host(struct model *m, int s, const struct binding_peer *peer,
          const struct binding_event *e, unsigned int actions)
{
    if (actions & BINDING_FOLLOW) {
        step_on(m, s, BINDING_FOLLOW_PEER, peer->channel.id);
    }
    if (actions & (BINDING_SEND_REQUEST | BINDING_SEND_RESUMED)) {
        send_wish(m, s, actions & BINDING_SEND_RESUMED ? RESUMED : 0);
    }
    if (actions & BINDING_SEND_MOVE
        || (actions & BINDING_ACCEPT && e->kind == BINDING_MOVE)) {
        send_to_peer(m, s, MESSAGE(MOVE, e->channel.id));
    } else if (actions & BINDING_ACCEPT) {
        send_to_peer(m, s, MESSAGE(BIND_REPLY, e->channel.id,
                                   m->sides[s].agent.binding.peer_number));
    }
    if (actions & BINDING_DECLINE) {
        send_to_peer(m, s, MESSAGE(UNBIND, e->channel.id));
    }
    if (actions & BINDING_SEND_BIND) {
        send_to_peer(m, s, MESSAGE(BIND, peer->channel.id, peer->number));
    }
    if (actions & BINDING_SEND_SETTLED) {
        send_wish(m, s, 0);
    }
}

static void
tell_bound(struct model *m, int s)
{
    const struct binding *b = &m->sides[s].agent.binding;

    tell(m, s, MESSAGE(BOUND, b->channel, b->number, b->peer_number,
                       (b->from ? MOVES : 0)
                       | (b->is_offloaded ? OFFLOADED : 0)));
}

/* As wish.c. */
static unsigned int
step(struct model *m, int s, struct binding_event e)
{
    struct binding *b = &m->sides[s].agent.binding;
    const struct binding_peer peer = get_peer(m, s);
    const struct binding old = *b;
    unsigned int actions = binding_step(b, &peer, &e);

    if (actions & BINDING_REVOKE) {
        bool is_claim = e.kind == BINDING_REQUEST;

        tell(m, s, MESSAGE(REVOKE_QP, is_claim ? e.channel.id : old.channel));
        if (old.from) {
            tell(m, s, MESSAGE(REVOKE_QP, old.from));
        }
        if (m->is_local && old.state == BINDING_BOUND && !is_claim) {
            tell(m, !s, MESSAGE(REVOKE_QP, old.channel));
        }
    }
    end_binding(m, s, &old, actions);
    if (actions & (BINDING_HOLD | BINDING_CONFIRM)) {
        tell_bound(m, s);
    }
    if (actions & BINDING_CALL_BACK) {
        tell(m, s, MESSAGE(AGAIN));
    }
    tell_host(m, s, &peer, &e, actions);
    if (actions & BINDING_REPEAT && m->sides[s].qp.trouble) {
        tell(m, s, MESSAGE(SAY_AGAIN));
    }
    if (actions & BINDING_DECIDE) {
        decide(m, s);
    }
    if (actions & BINDING_OPEN) {
        open_and_bind(m, s);
    }
    return actions;
}

/* Side 's' gets the request of its peer. */
static void
take_peer_request(struct model *m, int s)
{
    const struct model_agent *a = &m->sides[s].agent;
    const struct model_qp *qp = &m->sides[s].qp;
    bool is_awaited = a->is_resuming || a->has_departed;
    const struct binding_event e = {
        BINDING_PEER_REQUEST,
        .qp = a->session && !a->has_departed && !qp->has_failed
              ? BINDING_QP_ALIVE
              : is_awaited ? BINDING_QP_ABSENT : BINDING_QP_GONE,
        .has_departed = a->has_departed, .is_forbidden = a->knows_revocation,
    };
    unsigned int actions = step(m, s, e);

    if (actions & BINDING_EVALUATE && m->is_local) {
        actions = step(m, s, e);
    } else if (actions & BINDING_EVALUATE) {
        evaluate(m, s, false);
    }
    if (actions & BINDING_ANSWER_AWAIT) {
        send_to_peer(m, s, MESSAGE(AWAIT, a->peer.channel));
    }
    if (actions & BINDING_ANSWER_UNBIND && !a->is_resuming
        && has(a->open, a->peer.channel)) {
        send_to_peer(m, s, MESSAGE(UNBIND, a->peer.channel));
    }

    /* An answer changes no binding, so only that of a repetition counts. */
    if (m->n_repeats && s != m->sender
        && actions & (BINDING_ANSWER_FORBIDDEN | BINDING_ANSWER_NO_QP
                      | BINDING_ANSWER_UNREADY)) {
        m->sides[!s].qp.is_refused = a->binding.state != BINDING_RESUMING;
    }
}

/* As connect_evaluate(). */
static void
evaluate(struct model *m, int s, bool is_asked)
{
    const struct model_agent *a = &m->sides[s].agent;

    step_on(m, s, BINDING_CHECK, 0);
    if (a->knows_revocation) {
        step_on(m, s, BINDING_FORBID, 0);
        m->sides[s].qp.is_refused = m->n_repeats;
    } else if (!m->is_local) {
        if (is_asked) {
            send_wish(m, s, 0);
        }
        step_on(m, s, BINDING_MATCH, 0);
    } else if (a->binding.state == BINDING_RESUMING) {
        step_on(m, s, BINDING_MATCH, 0);
    } else {
        take_peer_request(m, !s);
    }
}

/* Ends the channel 'id' at side 's', whose peer is told otherwise. */
static void
drop_channel(struct model *m, int s, uint8_t id, uint8_t flags)
{
    struct model_agent *a = &m->sides[s].agent;
    const struct binding_channel channel = describe(m, s, id);

    if (has(a->open, id)) {
        tell(m, s, MESSAGE(REVOKE, id, .flags = flags));
    }
    a->open &= ~(1 << id);
    a->opening &= ~(1 << id);
    step(m, s, (struct binding_event) { BINDING_CHANNEL_GONE, channel });
}

static void
close_channel(struct model *m, int s, uint8_t id, uint8_t flags)
{
    struct model_agent *a = &m->sides[s].agent;

    if (m->is_local) {
        drop_channel(m, !s, id, flags);
    } else if (a->has_departed && !is_adapter(m, id)) {
        a->departed |= 1 << id;
        send_to_peer(m, s, MESSAGE(CLOSE, id, .flags = PEER_GONE | TRAVELS));
    } else {
        a->closed |= 1 << id;
        send_to_peer(m, s, MESSAGE(CLOSE, id, .flags = flags));
    }
    drop_channel(m, s, id, flags);
}

static void
handle_close(struct model *m, int s, uint8_t id, uint8_t flags)
{
    if (flags & TRAVELS && step_on(m, s, BINDING_AWAIT, id)) {
        m->sides[s].agent.is_due = true;
    }
    drop_channel(m, s, id, flags & PEER_GONE);
}

static void
look_again(struct model *m, int s)
{
    struct model_agent *a = &m->sides[s].agent;

    a->is_due = false;
    FOR_EACH_CHANNEL (id, a->knows_revocation && !m->keeps_channels
                          ? a->open | a->opening : 0) {
        close_channel(m, s, id, 0);
    }
    if (a->binding.state == BINDING_BOUND) {
        step_on(m, s, a->knows_revocation ? BINDING_FORBID : BINDING_CHECK, 0);
        decide(m, s);
    }
    if (binding_is_live(a->binding.state)
        && a->binding.state != BINDING_BOUND) {
        evaluate(m, s, false);
    }
}

static void
attach(struct model *m, int s, const struct model_message *hello)
{
    struct model_agent *a = &m->sides[s].agent;

    FOR_EACH_CHANNEL (id, a->open | a->opening) {
        close_channel(m, s, id, PEER_GONE);
    }
    a->session = hello->other;
    a->open = a->refuses_tickets ? 0 : hello->more;
    a->has_departed = false;
    a->is_due |= a->knows_revocation;
}

static void
forget_request(struct model *m, int s, enum binding_event_kind kind)
{
    if (m->sides[s].agent.binding.state != BINDING_NONE) {
        step_on(m, s, kind, 0);
        m->sides[s].agent.binding = (struct binding) { BINDING_NONE };
        send_to_peer(m, s, MESSAGE(UNWISH));
    }
}

/* As hca-relay.c.  'msg' is of the QP of side 's', or else of its peer. */
static void
handle_trouble(struct model *m, int s, const struct model_message *msg,
               bool is_own)
{
    const struct binding *b = &m->sides[s].agent.binding;

    if (b->state != BINDING_BOUND
        || (b->channel != msg->channel && b->from != msg->channel
            && msg->more == MODEL_REFUSED)) {
        return;
    }
    if (is_own) {
        send_to_peer(m, s, *msg);
    } else if (msg->more == MODEL_REFUSED) {
        tell(m, s, *msg);
    }
    if (b->channel != msg->channel) {
        if (!is_own && msg->more == MODEL_REFUSED) {
            tell_bound(m, s);
        }
        return;
    }
    if (msg->more != MODEL_REFUSED) {
        step_on(m, s, msg->more == MODEL_UNFIT ? BINDING_UNFIT : BINDING_LOST,
                0);
        decide(m, s);
    } else if (step_on(m, s, BINDING_FAILED, b->from) & BINDING_EVALUATE) {
        step_on(m, s, BINDING_UNFIT, 0);
        evaluate(m, s, true);
    }
}

static void
run_agent(struct model *m, int s)
{
    const struct model_message msg = pop(&m->sides[s].to_agent);
    struct model_agent *a = &m->sides[s].agent;

    if (msg.flags & HELLO) {
        attach(m, s, &msg);
    }
    if (!a->session || a->has_departed) {
        return;
    }
    if (msg.kind == DISCONNECT) {
        forget_request(m, s, BINDING_DISCONNECT);
        return;
    }
    if (msg.kind == TROUBLE) {
        handle_trouble(m, s, &msg, true);
        return;
    }

    bool is_same = msg.number == a->binding.number;
    bool is_report = is_same && a->binding.state == BINDING_BOUND;
    const struct binding_event e = {
        BINDING_REQUEST,
        { msg.channel, is_adapter(m, msg.channel),
          has(a->open, msg.channel) && (!is_report || m->is_local) },
        msg.number, is_same, msg.flags & TRAVELS, msg.flags & UNTOUCHED,
    };
    if (step(m, s, e) & BINDING_EVALUATE) {
        evaluate(m, s, true);
    }
}

static void
handle_open(struct model *m, int s, uint8_t id)
{
    const struct model_agent *a = &m->sides[s].agent;

    if (has(a->departed, id)) {
        send_to_peer(m, s, MESSAGE(CLOSE, id, .flags = PEER_GONE | TRAVELS));
    } else if (m->channels[id].sessions[s] != a->session || a->knows_revocation
               || (is_adapter(m, id) && a->knows_lost_uplink)) {
        send_to_peer(m, s, MESSAGE(CLOSE, id));
    } else {
        if (!has(a->open, id)) {
            give_channel(m, s, id);
        }
        send_to_peer(m, s, MESSAGE(OPENED, id));
    }
}

static void
run_peer(struct model *m, int s)
{
    static const enum binding_event_kind events[] = {
        [BIND] = BINDING_BIND, [BIND_REPLY] = BINDING_BIND_REPLY,
        [UNBIND] = BINDING_UNBIND, [AWAIT] = BINDING_AWAIT,
        [MOVE] = BINDING_MOVE,
    };
    const struct model_message msg = pop(&m->sides[!s].to_peer);
    struct model_agent *a = &m->sides[s].agent;

    if (msg.kind == WISH && has(a->departed, msg.channel)) {
        send_to_peer(m, s, MESSAGE(AWAIT, msg.channel));
    } else if (msg.kind == WISH) {
        a->peer = msg;
        take_peer_request(m, s);
    } else if (msg.kind == UNWISH) {
        a->peer = MESSAGE(NOTHING);
    } else if (msg.kind == TROUBLE) {
        handle_trouble(m, s, &msg, false);
    } else if (msg.kind == OPEN) {
        handle_open(m, s, msg.channel);
    } else if (msg.kind == OPENED && has(a->opening, msg.channel)) {
        give_channel(m, s, msg.channel);
        if (binding_waits(a->binding.state)) {
            step_on(m, s, BINDING_MATCH, 0);
        }
        decide(m, s);
    } else if (msg.kind == CLOSE) {
        handle_close(m, s, msg.channel, msg.flags);
    } else if (msg.kind != OPENED && has(a->open, msg.channel)
               && a->binding.state != BINDING_NONE) {
        struct binding_event e = { events[msg.kind],
                                   describe(m, s, msg.channel), msg.number };

        /* As far_move_suits(). */
        e.channel.is_usable &= !(e.channel.is_offloaded
                                 && shuns_adapter(&a->binding))
                               || (msg.kind == BIND
                                   && msg.channel == a->binding.channel);

        unsigned int actions = step(m, s, e);

        a->is_due |= actions & BINDING_HOLD && a->is_resuming;
    }
}

static void
greet_peer(struct model *m, int s)
{
    const struct model_agent *a = &m->sides[s].agent;

    look_again(m, s);
    FOR_EACH_CHANNEL (id, a->closed | a->departed) {
        send_to_peer(m, s, MESSAGE(
            CLOSE, id, .flags = has(a->departed, id) ? PEER_GONE | TRAVELS
                                : a->knows_revocation ? 0 : PEER_GONE));
    }
    step_on(m, s, BINDING_HOST_UP, 0);
    if (m->sides[s].qp.trouble) {
        tell(m, s, MESSAGE(SAY_AGAIN));
    }
    FOR_EACH_CHANNEL (id, a->opening) {
        send_to_peer(m, s, MESSAGE(OPEN, id));
    }
}

/* --- Moves.  Each returns false if it is not possible now. --- */

static bool
deliver_to_qp(struct model *m, int s)
{
    return m->sides[s].to_qp.n && (run_endpoint(m, &m->sides[s]), true);
}

static bool
deliver_to_agent(struct model *m, int s)
{
    return m->sides[s].to_agent.n && (run_agent(m, s), true);
}

static bool
deliver_from_peer(struct model *m, int s)
{
    return m->sides[!s].to_peer.n && (run_peer(m, s), true);
}

static bool
reconnect(struct model *m, int s)
{
    if (s || !m->is_cut) {
        return false;
    }
    m->is_cut = false;
    greet_peer(m, 0);
    greet_peer(m, 1);
    return true;
}

/* The agent hears from the database, or had asked to look again. */
static bool
refresh(struct model *m, int s)
{
    struct model_agent *a = &m->sides[s].agent;

    if (!a->is_due && a->knows_revocation == m->is_revoked
        && a->knows_lost_uplink == m->has_lost_uplink) {
        return false;
    }
    for (int i = 0; i < 2; i++) {
        if (i == s || m->is_local) {
            m->sides[i].agent.knows_revocation = m->is_revoked;
            m->sides[i].agent.knows_lost_uplink = m->has_lost_uplink;
        }
    }
    look_again(m, s);
    if (m->is_local) {
        look_again(m, !s);
    }
    return true;
}

/* Does the QP of side 's' take what its peer sends? */
static bool
receives(const struct model *m, int s)
{
    const struct model_qp *qp = &m->sides[s].qp, *peer = &m->sides[!s].qp;

    return has(qp->channels, qp->channel) && qp->channel == peer->channel
           && qp->number == peer->peer_number
           && !qp->has_failed && !peer->has_failed
           && !(is_adapter(m, qp->channel)
                && (m->has_lost_uplink || qp->trouble || peer->trouble));
}

static bool
send_data(struct model *m, int s)
{
    struct model_qp *qp = &m->sides[s].qp, *peer = &m->sides[!s].qp;
    bool is_acked = receives(m, s);

    if (s != m->sender || !receives(m, !s)
        || (peer->is_touched && (qp->is_touched || !is_acked))) {
        return false;
    }
    peer->is_touched = true;
    qp->is_touched |= is_acked;
    return true;
}

/* QPs leave an adapter together, and tell each other by their agents.  For any
 * other move each must have been told. */
static bool
arrive(struct model *m, int s)
{
    struct model_qp *qp = &m->sides[s].qp, *peer = &m->sides[!s].qp;
    bool leaves_adapter = is_adapter(m, qp->channel);
    uint8_t peers_goal = peer->goal ? peer->goal : peer->channel;
    uint8_t goal = qp->goal || !leaves_adapter ? qp->goal : peers_goal;

    if (goal == qp->channel || !has(qp->channels, goal)
        || !has(qp->channels, qp->channel)
        || qp->peer_number != peer->number || qp->number != peer->peer_number
        || (leaves_adapter ? is_adapter(m, goal) : goal != peers_goal)
        || (!m->is_local
            && (m->is_cut || m->sides[0].agent.binding.state != BINDING_BOUND
                || m->sides[1].agent.binding.state != BINDING_BOUND))) {
        return false;
    }
    qp->channel = goal;
    qp->goal = 0;
    qp->trouble = qp->trouble == MODEL_EVICTED ? MODEL_FITS : qp->trouble;
    request(&m->sides[s], goal, 0);
    if (qp->trouble && is_adapter(m, goal)) {
        tell_trouble(&m->sides[s], goal);
    }
    return true;
}

/* A VM waits until a peer on its host has read that it leaves. */
static bool
start_next_session(struct model *m, int s)
{
    struct model_side *side = &m->sides[s];

    if (!side->qp.is_leaving || (m->is_local && m->sides[!s].to_qp.n)) {
        return false;
    }
    side->qp.is_leaving = false;
    side->qp.session++;
    side->qp.channels = 0;
    side->to_qp = side->to_agent = (struct model_queue) { 0 };
    request_anew(side, HELLO);
    return true;
}

static bool
cut(struct model *m, int s)
{
    if (s || m->is_cut || m->is_local) {
        return false;
    }
    for (int i = 0; i < 2; i++) {
        m->sides[i].to_peer = (struct model_queue) { 0 };
        m->sides[i].agent.peer = MESSAGE(NOTHING);
    }
    m->is_cut = true;
    m->may_fail |= m->has_refused;
    return true;
}

static bool
restart(struct model *m, int s)
{
    if (s && m->is_local) {
        return false;
    }
    cut(m, 0);
    m->may_fail |= m->has_left_unbound;
    for (int i = 0; i < 2; i++) {
        struct model_side *side = &m->sides[i];

        if (i == s || m->is_local) {
            memset(&side->agent, 0, sizeof side->agent);
            side->agent.is_resuming = true;
            side->agent.knows_revocation = m->is_revoked;
            side->agent.knows_lost_uplink = m->has_lost_uplink;
            side->to_agent = (struct model_queue) { 0 };

            struct model_queue *q = &side->to_qp;
            if (!q->n || q->messages[q->n - 1].kind != AGENT_GONE) {
                push(q, MESSAGE(AGENT_GONE));
            }
        }
    }
    return true;
}

/* The run directory is new, and with it the key of the tickets. */
static bool
restart_without_key(struct model *m, int s)
{
    if (!restart(m, s)) {
        return false;
    }
    m->may_fail = true;
    m->sides[s].agent.refuses_tickets = true;
    m->sides[!s].agent.refuses_tickets |= m->is_local;
    return true;
}

static bool
reset(struct model *m, int s)
{
    struct model_side *side = &m->sides[s];

    if (side->qp.is_leaving) {
        return false;
    }
    m->may_fail = true;
    side->qp.travels = side->qp.is_touched = side->qp.has_failed = false;
    side->qp.peer_number = 0;
    push(&side->to_agent, MESSAGE(DISCONNECT));
    request_anew(side, 0);
    return true;
}

/* As vm-leave.c.  The question follows all that the endpoint has sent. */
static bool
migrate(struct model *m, int s)
{
    struct model_side *side = &m->sides[s];
    struct model_agent *a = &side->agent;
    const struct binding_peer peer = get_peer(m, s);
    bool is_bound = a->binding.state == BINDING_BOUND;

    if (side->to_agent.n || a->session != side->qp.session || a->has_departed
        || side->qp.is_leaving || !binding_may_migrate(&a->binding, &peer)
        || (is_bound && (m->is_cut || a->knows_revocation || !peer.is_pair
                         || a->binding.peer_is_offloaded))
        || (m->is_local && a->is_resuming && a->open
            && a->binding.state == BINDING_MIGRATING)) {
        return false;
    }
    if (is_bound) {
        tell(m, s, MESSAGE(BOUND, 0, a->binding.number));
    }
    m->has_left_unbound |= !is_bound;
    a->has_departed = true;
    forget_request(m, s, BINDING_MIGRATE);
    tell(m, s, MESSAGE(AGREED));
    return true;
}

static bool
lose_uplink(struct model *m, int s)
{
    return !s && m->has_adapters && !m->has_lost_uplink
           && (m->has_lost_uplink = true);
}

/* The adapter refuses the QP just as that is to be put on it. */
static bool
refuse_qp(struct model *m, int s)
{
    struct model_side *side = &m->sides[s];
    const struct model_message *next = side->to_qp.messages;

    if (next->kind != BOUND || !(next->flags & OFFLOADED) || side->qp.trouble
        || is_adapter(m, side->qp.channel)) {
        return false;
    }

    /* An agent that misses the news cannot tell that from a peer's reset. */
    m->may_fail |= m->is_cut || m->sides[0].agent.is_resuming
                   || m->sides[1].agent.is_resuming;
    m->has_refused = true;
    side->qp.trouble = MODEL_REFUSED;
    run_endpoint(m, side);
    return true;
}

static bool
make_trouble(struct model *m, int s, enum model_trouble trouble)
{
    struct model_side *side = &m->sides[s];

    if (side->qp.trouble || !is_adapter(m, side->qp.channel)) {
        return false;
    }
    side->qp.trouble = trouble;
    tell_trouble(side, side->qp.channel);
    return true;
}

static bool
become_unfit(struct model *m, int s)
{
    return make_trouble(m, s, MODEL_UNFIT);
}

static bool
evict(struct model *m, int s)
{
    return make_trouble(m, s, MODEL_EVICTED);
}

static bool
change_path(struct model *m, int s)
{
    if (s || !m->is_local) {
        return false;
    }
    m->local_path ^= MODEL_OTHER;
    look_again(m, s);
    return true;
}

/* As floods.c. */
static bool
flood(struct model *m, int s)
{
    if (!binding_waits(m->sides[s].agent.binding.state)) {
        return false;
    }
    m->may_fail = m->has_flooded = true;
    send_to_peer(m, s, MESSAGE(UNWISH));
    step_on(m, s, BINDING_ABANDON, 0);
    return true;
}

/* The ports' other addresses keep their channels. */
static bool
lose_address(struct model *m, int s)
{
    return !s && !m->is_revoked && (m->is_revoked = m->keeps_channels = true);
}

static bool
revoke_permission(struct model *m, int s)
{
    return !s && !m->is_revoked && (m->is_revoked = true);
}

static const struct {
    bool (*run)(struct model *, int side);
    const char *text;
    int cost;                   /* In faults.  A rare one counts as two. */
} moves[] = {
    { deliver_to_qp, "the endpoint reads", 0 },
    { deliver_to_agent, "the agent reads its endpoint's", 0 },
    { deliver_from_peer, "the agent reads its peer's", 0 },
    { reconnect, "the agents connect again", 0 },
    { refresh, "the agent looks again", 0 },
    { send_data, "the QP sends data", 0 },
    { arrive, "the QP arrives on another channel", 0 },
    { start_next_session, "the VM starts its next session", 0 },
    { cut, "FAULT: the control connection is lost", 1 },
    { restart, "FAULT: the agent restarts", 1 },
    { reset, "FAULT: the QP is reset and connects again", 1 },
    { migrate, "FAULT: the VM migrates", 1 },
    { lose_uplink, "FAULT: an uplink is lost", 1 },
    { revoke_permission, "FAULT: the permission is revoked", 1 },
    { restart_without_key, "FAULT: the agent restarts without its key", 2 },
    { refuse_qp, "FAULT: the adapter refuses the QP", 2 },
    { become_unfit, "FAULT: the adapter cannot carry a request", 2 },
    { evict, "FAULT: the QP must leave its adapter for now", 2 },
    { change_path, "FAULT: policy chooses another path", 2 },
    { flood, "FAULT: the peer floods the endpoint", 2 },
    { lose_address, "FAULT: the port loses the QP's address", 2 },
};

const unsigned int model_n_moves = 2 * ARRAY_SIZE(moves);

void
model_init(struct model *m, bool is_local, bool has_adapters, int sender,
           int n_faults)
{
    memset(m, 0, sizeof *m);
    m->is_local = is_local;
    m->has_adapters = has_adapters;
    m->sender = sender;
    m->n_faults = n_faults;
    for (int s = 0; s < 2; s++) {
        m->sides[s].qp.session = m->sides[s].agent.session = 1;
        request_anew(&m->sides[s], 0);
    }
}

bool
model_is_fault(unsigned int move)
{
    return moves[move / 2].cost > 0;
}

/* Makes 'move' and returns true, or changes nothing.  No fault happens once
 * the sender has begun to repeat its request. */
bool
model_move(struct model *m, unsigned int move)
{
    int cost = moves[move / 2].cost;

    if (cost && (cost > m->n_faults || m->n_repeats)) {
        return false;
    }
    if (!moves[move / 2].run(m, (int) (move % 2))) {
        return false;
    }
    m->n_faults -= cost;
    return true;
}

/* --- At rest --- */

static bool
is_connected(const struct model *m)
{
    return receives(m, 0) && receives(m, 1);
}

/* Returns true if the peer's endpoint answers the sender's data with NO_QP.
 * Data for a QP that awaits its BOUND gets that answer at last, too. */
static bool
meets_no_qp(const struct model *m)
{
    const struct model_qp *qp = &m->sides[m->sender].qp;
    const struct model_qp *peer = &m->sides[!m->sender].qp;

    return has(qp->channels, qp->channel) && has(peer->channels, qp->channel)
           && (qp->peer_number != peer->number || peer->has_failed
               || peer->channel != qp->channel);
}

/* Returns false if no timer is left. */
bool
model_expire_timer(struct model *m)
{
    for (int s = 0; s < 2; s++) {
        struct model_agent *a = &m->sides[s].agent;

        if (a->is_resuming) {
            a->is_resuming = false;
            a->is_due = true;
            m->sides[!s].agent.is_resuming &= !m->is_local;
            return true;
        }
    }

    for (int s = 0; s < 2; s++) {
        struct model_agent *a = &m->sides[s].agent;

        if (a->binding.adapter == BINDING_ADAPTER_DELAYED
            && a->binding.state == BINDING_BOUND && !a->binding.is_offloaded) {
            step_on(m, s, BINDING_DELAY_OVER, 0);
            a->is_due = true;
            return true;
        }
    }

    /* An endpoint reports the end of a stream or a doorbell. */
    for (int s = 0; s < 2; s++) {
        const struct model_agent *peer = &m->sides[!s].agent;

        FOR_EACH_CHANNEL (id, m->sides[s].agent.open & ~peer->open) {
            handle_close(m, s, id, has(peer->departed, id)
                                   ? PEER_GONE | TRAVELS : PEER_GONE);
            return true;
        }
    }

    struct model_side *sender = &m->sides[m->sender];
    if (m->n_repeats == MAX_REPEATS || sender->qp.has_failed
        || (sender->qp.channel && !meets_no_qp(m))) {
        return false;
    }
    m->n_repeats++;
    sender->qp.is_refused = false;
    request(sender, 0, 0);
    return true;
}

/* A QP without data to send needs no answer until it has some. */
static bool
sender_fails(const struct model *m)
{
    const struct model_side *side = &m->sides[m->sender];
    const struct model_qp *qp = &side->qp;

    if (qp->has_failed || qp->channel == DEAD || meets_no_qp(m)) {
        return true;
    }
    if (qp->channel) {
        return is_adapter(m, qp->channel);   /* It times out. */
    }
    return qp->is_refused || side->agent.binding.state == BINDING_MIGRATING;
}

/* Returns what is wrong with 'm', in which nothing can happen; or NULL. */
const char *
model_judge(const struct model *m)
{
    const struct binding *a = &m->sides[0].agent.binding;
    const struct binding *b = &m->sides[1].agent.binding;

    if (m->is_revoked && (receives(m, 0) || receives(m, 1)
                          || a->channel || b->channel)) {
        return "a QP is bound against the policy";
    }
    for (int s = 0; s < 2; s++) {
        const struct model_side *side = &m->sides[s];

        if (has(side->qp.channels, side->qp.channel) && !side->qp.has_failed
            && !has(side->agent.open, side->qp.channel)) {
            return "a QP uses a channel that its agent cannot revoke";
        }
    }
    if (!is_connected(m) && !m->is_revoked && !m->may_fail) {
        return "the connection is lost, although both QPs are well";
    }
    if (!is_connected(m) && !sender_fails(m)) {
        return "the sender waits for ever";
    }
    if (a->state == BINDING_RESUMING || b->state == BINDING_RESUMING) {
        return "a claim is left over";
    }

    /* A driver that gives up may leave its follower bound, as one whose QP is
     * destroyed does.  That QP fails when it sends, which ends the binding. */
    if (a->channel != b->channel
        && !(m->has_flooded && a->state == BINDING_CLOSED)) {
        return "one end of a binding is left over";
    }
    if (is_connected(m) && (a->channel != m->sides[0].qp.channel
                            || a->from || b->from)) {
        return "the agents do not know where the QPs are";
    }
    if (is_connected(m) && m->is_local
        && m->channels[a->channel].path != m->local_path) {
        return "the pair stays on a path that policy has left";
    }
    return NULL;
}

/* --- Printing --- */

/* Prints the 'move' that is about to be made. */
void
model_print_move(const struct model *m, unsigned int move)
{
    static const char *const names[] = { "", KINDS(AS_NAME) };
    const struct model_queue *queues[] = {
        &m->sides[move % 2].to_qp, &m->sides[move % 2].to_agent,
        &m->sides[!(move % 2)].to_peer,
    };

    printf("%u: %s", move % 2, moves[move / 2].text);
    if (move / 2 < ARRAY_SIZE(queues)) {
        const struct model_message *msg = queues[move / 2]->messages;

        printf(" %s, channel %d, number %d", names[msg->kind], msg->channel,
               msg->number);
    }
}

void
model_print(const struct model *m)
{
    static const char *const states[] = {
        "none", "pending", "migrating", "resuming", "bound", "unbound",
        "closed",
    };

    for (int s = 0; s < 2; s++) {
        const struct binding *b = &m->sides[s].agent.binding;
        const struct model_qp *qp = &m->sides[s].qp;

        printf("  [%s %u, QP %d on %d%s]", states[b->state], b->channel,
               qp->number, qp->channel, qp->has_failed ? " failed" : "");
    }
    putchar('\n');
}
