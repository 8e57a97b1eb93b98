/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The fake agent's bindings.  The product's binding_step() decides, and this
 * file executes the actions as agent/connect/wish.c does on one host.  Unlike
 * there, a channel of any path may join two sessions. */

#include "support/fake-agent/fake-agent-private.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/connect/binding-machine.h"

/* A QP that wants another. */
struct request {
    struct list node;           /* In the session's 'requests'. */
    struct fake_session *session;
    struct port_msg_connect msg;        /* The last one. */
    struct binding binding;
    uint8_t path;               /* enum port_path; while it is bound. */
    uint8_t side;               /* Likewise. */
};

#define FOR_EACH_REQUEST(R, AGENT) \
    LIST_FOR_EACH (struct fake_session, session_, node, &(AGENT)->sessions) \
        LIST_FOR_EACH (struct request, R, node, &session_->requests)

static struct request *
find(const struct fake_session *s, uint32_t qpn)
{
    LIST_FOR_EACH (struct request, r, node, &s->requests) {
        if (r->msg.qpn == qpn) {
            return r;
        }
    }
    return NULL;
}

static struct fake_session *
find_target(struct fake_agent *agent, const struct request *r)
{
    return fake_find_owner(agent, r->msg.peer_gid, r->msg.peer_qpn);
}

static bool
names(const struct request *r, const struct request *other)
{
    uint8_t gid[16];

    fake_agent_gid(other->session->port, gid);
    return r->msg.peer_qpn == other->msg.qpn
           && !memcmp(r->msg.peer_gid, gid, sizeof gid);
}

/* Returns the other QP that is bound to 'r' by 'channel', or NULL. */
static struct request *
find_peer(struct fake_agent *agent, const struct request *r, uint32_t channel)
{
    const struct fake_channel *c = fake_channel_lookup(agent, channel);
    const struct fake_session *s = find_target(agent, r);
    struct request *peer = s ? find(s, r->msg.peer_qpn) : NULL;

    return c && !c->tap && peer && peer != r && names(peer, r)
           && peer->binding.state == BINDING_BOUND
           && peer->binding.channel == channel ? peer : NULL;
}

/* Describes the channel 'id' as one between the sessions 'a' and 'b'. */
static struct binding_channel
describe(struct fake_agent *agent, uint32_t id, const struct fake_session *a,
         const struct fake_session *b)
{
    const struct fake_channel *c = fake_channel_lookup(agent, id);

    return (struct binding_channel) {
        .id = id,
        .is_offloaded = c && c->hca,
        .is_usable = c && (c->ends[0] == a || c->ends[1] == a)
                     && (c->ends[0] == b || c->ends[1] == b),
    };
}

/* 'r' may be NULL. */
static struct binding_peer
describe_peer(struct fake_agent *agent, const struct request *r,
              const struct request *peer)
{
    return (struct binding_peer) {
        .role = BINDING_LOCAL,
        .state = peer->binding.state,
        .channel = describe(agent, peer->binding.channel, peer->session,
                            r ? r->session : peer->session),
        .number = peer->binding.number,
        .is_pair = r && names(r, peer) && names(peer, r),
        .is_untouched = peer->binding.past == BINDING_UNTOUCHED,
    };
}

/* Messages to the endpoint. */

static void
answer(const struct request *r, enum port_answer code, uint16_t flags,
       const char *reason)
{
    struct port_msg_answer msg = { .qpn = r->msg.qpn, .answer = code };

    snprintf(msg.reason, sizeof msg.reason, "%s", reason);
    port_msg_init(&msg.hdr, PORT_MSG_ANSWER, sizeof msg, 0);
    msg.hdr.flags = flags;
    fake_session_send(r->session, &msg, sizeof msg, NULL, 0);
}

/* Without a channel, this holds the QP. */
static void
send_bound(const struct request *r)
{
    const struct binding *b = &r->binding;
    struct port_msg_bound msg = {
        .qpn = r->msg.qpn, .peer_qpn = r->msg.peer_qpn,
        .channel = b->channel, .path = r->path, .side = r->side,
        .peer_binding = b->number ? b->peer_number : 0,
    };

    port_msg_init(&msg.hdr, PORT_MSG_BOUND, sizeof msg, 0);
    msg.hdr.flags = (b->from ? PORT_BOUND_MOVE : 0)
                    | b->number << PORT_BOUND_BINDING_SHIFT;
    fake_session_send(r->session, &msg, sizeof msg, NULL, 0);
}

static void
send_revoke(const struct request *r, uint32_t channel)
{
    struct port_msg_revoke msg = { .channel = channel, .qpn = r->msg.qpn,
                                   .reason = "the peer is not bound" };

    port_msg_init(&msg.hdr, PORT_MSG_REVOKE, sizeof msg, 0);
    fake_session_send(r->session, &msg, sizeof msg, NULL, 0);
}

/* Steps. */

/* Gives 'e' to 'r' alone.  'peer' may be NULL if the event needs none. */
static unsigned int
step_alone(struct fake_agent *agent, struct request *r,
           const struct request *peer, const struct binding_event *e)
{
    const struct binding_peer p = peer ? describe_peer(agent, r, peer)
                                       : (struct binding_peer) { 0 };
    uint32_t old = r->binding.channel;
    unsigned int actions = binding_step(&r->binding, &p, e);

    if (actions & BINDING_REVOKE) {
        send_revoke(r, e->kind == BINDING_REQUEST ? e->channel.id : old);
    }
    if (actions & (BINDING_HOLD | BINDING_CONFIRM)) {
        send_bound(r);
    }
    if (actions & BINDING_CALL_BACK) {
        answer(r, PORT_ANSWER_WAITING, PORT_ANSWER_AGAIN,
               "the peer has connected again");
    }
    return actions;
}

/* The same, and the end of a binding reaches the other QP. */
static unsigned int
step(struct fake_agent *agent, struct request *r, const struct request *peer,
     struct binding_event e)
{
    uint32_t old = r->binding.channel;
    unsigned int actions = step_alone(agent, r, peer, &e);
    struct request *other
        = actions & (BINDING_SEND_UNBIND | BINDING_SEND_AWAIT)
          ? find_peer(agent, r, old) : NULL;

    if (other) {
        step_alone(agent, other, NULL, &(struct binding_event) {
            actions & BINDING_SEND_AWAIT ? BINDING_AWAIT : BINDING_UNBIND,
            .channel.id = old });
    }
    return actions;
}

/* 'kind' is BINDING_JOIN or BINDING_SWITCH. */
static void
put_on(struct fake_agent *agent, struct request *r, const struct request *peer,
       enum binding_event_kind kind, const struct fake_channel *c, int side)
{
    r->path = c->tap ? PORT_PATH_ROCE : c->hca ? PORT_PATH_HCA
              : c->stream ? PORT_PATH_TCP : PORT_PATH_MEMCPY;
    r->side = side;
    step(agent, r, peer, (struct binding_event) {
        kind, .channel = { c->id, c->hca, .is_usable = true } });
}

static void
put_both_on(struct fake_agent *agent, struct request *first,
            struct request *second, enum binding_event_kind kind,
            const struct fake_channel *c)
{
    int side = !c->loop && c->ends[0] != first->session;

    put_on(agent, first, second, kind, c, side);
    usleep(agent->bound_gap_ms * 1000);
    if (second != first) {
        put_on(agent, second, first, kind, c, !side);
    }
}

/* Returns the channel for a pair; without 'may_offload' not the adapter's. */
static const struct fake_channel *
get_channel(struct fake_agent *agent, const struct request *first,
            const struct request *second, bool may_offload)
{
    enum fake_streams streams = agent->streams;

    agent->streams = streams == FAKE_HCA && !may_offload ? FAKE_UNIX : streams;

    const struct fake_channel *c = fake_channel_get(agent, first->session,
                                                    second->session);
    agent->streams = streams;
    return c;
}

/* Matching. */

/* Binds 'r' and returns true, if it reaches its peer as a native endpoint. */
static bool
join_native(struct fake_agent *agent, struct request *r,
            struct fake_session *target)
{
    static const uint8_t gid[16] = FAKE_NATIVE_GID;
    const struct fake_channel adapter = { .id = r->session->native,
                                          .hca = true };
    const struct fake_channel *c = fake_channel_lookup(
        agent, r->binding.channel ? r->binding.channel
                                  : fake_tap_to(agent, r->session, target));

    if (!c && adapter.id && !memcmp(r->msg.peer_gid, gid, sizeof gid)) {
        c = &adapter;
    } else if (!c || !c->tap) {
        return false;
    }
    put_on(agent, r, NULL, BINDING_JOIN, c, 0);
    return true;
}

static void
ask_target(struct fake_agent *agent, struct request *r, struct fake_session *s,
           struct request *target)
{
    bool migrates = r->binding.state == BINDING_MIGRATING;
    bool may_come = migrates && !s
                    && (!r->session->is_vm || agent->awaited_ports);
    const struct binding_event e = {
        BINDING_PEER_REQUEST,
        .qp = s && !s->dead && fake_is_alive(s, r->msg.peer_qpn)
              ? BINDING_QP_ALIVE
              : may_come ? BINDING_QP_ABSENT : BINDING_QP_GONE,
    };
    const struct binding_peer asker = describe_peer(agent, NULL, r);
    struct binding none = { BINDING_NONE };
    unsigned int actions = target ? step(agent, target, r, e)
                                  : binding_step(&none, &asker, &e);

    if (target && actions & BINDING_EVALUATE) {
        actions = step(agent, target, r, e);    /* It is held now. */
    }
    if (target && actions & BINDING_OPEN) {
        put_both_on(agent, target, r, BINDING_JOIN,
                    get_channel(agent, target, r, !migrates));
    } else if (actions & BINDING_ANSWER_NO_QP) {
        answer(r, PORT_ANSWER_NO_TARGET, 0, "no such QP");
    } else {
        answer(r, PORT_ANSWER_WAITING, 0, "the peer is not ready yet");
    }
}

/* As connect_evaluate(). */
static void
evaluate(struct fake_agent *agent, struct request *r)
{
    struct fake_session *s = find_target(agent, r);
    struct request *target = s ? find(s, r->msg.peer_qpn) : NULL;
    const struct fake_channel *claimed
        = fake_channel_lookup(agent, r->binding.channel);

    if (join_native(agent, r, s)) {
        return;
    }
    if (claimed && target
        && !step(agent, r, target, (struct binding_event) { BINDING_CHECK })
        && step(agent, r, target, (struct binding_event) { BINDING_MATCH })
           & BINDING_OPEN) {
        put_both_on(agent, r, target, BINDING_JOIN, claimed);
    }
    if (binding_waits(r->binding.state)) {
        ask_target(agent, r, s, target);
    }
}

/* Messages from the endpoint. */

void
fake_handle_connect(struct fake_agent *agent, struct fake_session *s,
                    const struct port_msg_connect *msg)
{
    struct request *r = find(s, msg->qpn);

    if (!r) {
        r = calloc(1, sizeof *r);
        r->session = s;
        list_push_back(&s->requests, &r->node);
    }

    const struct binding_event e = {
        BINDING_REQUEST, describe(agent, msg->channel, s, s),
        .number = agent->no_bindings ? 0 : msg->binding,
        .is_same = r->msg.binding == msg->binding
                   && r->msg.peer_qpn == msg->peer_qpn
                   && !memcmp(r->msg.peer_gid, msg->peer_gid, 16),
        .is_migrating = msg->hdr.flags & PORT_CONNECT_TRAVELS,
        .is_untouched = msg->hdr.flags & PORT_CONNECT_UNTOUCHED,
    };
    r->msg.qpn = msg->qpn;

    unsigned int actions = step(agent, r, NULL, e);
    r->msg = *msg;
    if (actions & BINDING_EVALUATE) {
        evaluate(agent, r);
    }
}

void
fake_handle_disconnect(struct fake_agent *agent, struct fake_session *s,
                       const struct port_msg_disconnect *msg)
{
    struct request *r = find(s, msg->qpn);

    if (r) {
        step(agent, r, NULL, (struct binding_event) {
            msg->hdr.flags & PORT_DISCONNECT_TRAVELS ? BINDING_MIGRATE
                                                     : BINDING_DISCONNECT });
        list_remove(&r->node);
        free(r);
    }
}

void
fake_handle_vm_leave(struct fake_agent *agent, struct fake_session *s,
                     const struct port_msg_vm_leave *msg)
{
    const struct binding_peer local = { .role = BINDING_LOCAL };
    struct port_msg_vm_leave reply = *msg;

    LIST_FOR_EACH (const struct request, r, node, &s->requests) {
        if (!binding_may_migrate(&r->binding, &local)) {
            reply.error = EBUSY;
        }
    }
    s->leaves = !reply.error && msg->step <= PORT_VM_SAVE;
    if (s->leaves) {
        agent->awaited_ports |= 1U << s->port;
        LIST_FOR_EACH (struct request, r, node, &s->requests) {
            if (step(agent, r, NULL,
                     (struct binding_event) { BINDING_MIGRATE })) {
                send_bound(r);
            }
        }
        fake_requests_free(s);
    }
    port_msg_init(&reply.hdr, PORT_MSG_VM_LEAVE, sizeof reply, 0);
    fake_session_send(s, &reply, sizeof reply, NULL, 0);
}

/* Events of the agent. */

void
fake_requests_free(struct fake_session *s)
{
    LIST_FOR_EACH_SAFE (struct request, r, node, &s->requests) {
        free(r);
    }
    list_init(&s->requests);
}

/* The channel 'id' of 's' ends. */
void
fake_requests_lose_channel(struct fake_session *s, uint32_t id)
{
    const struct binding_event e = { BINDING_CHANNEL_GONE, .channel.id = id };

    LIST_FOR_EACH (struct request, r, node, &s->requests) {
        binding_step(&r->binding, &(struct binding_peer) { 0 }, &e);
    }
}

/* Moves all pairs on channels that are leaving to others. */
void
fake_move_pairs(struct fake_agent *agent)
{
    FOR_EACH_REQUEST (r, agent) {
        uint32_t id = r->binding.channel;
        struct request *peer = find_peer(agent, r, id);

        if (peer && r->binding.state == BINDING_BOUND
            && fake_channel_lookup(agent, id)->leaving) {
            put_both_on(agent, r, peer, BINDING_SWITCH,
                        get_channel(agent, r, peer, true));
        }
    }
}

/* Have all that were to move said that they did? */
bool
fake_all_arrived(struct fake_agent *agent)
{
    FOR_EACH_REQUEST (r, agent) {
        if (r->binding.from || r->binding.state == BINDING_RESUMING) {
            return false;
        }
    }
    return true;
}

/* The device cannot carry the QP 'qpn' of 's', and its peer: they get a stream
 * instead; 'live': they move there. */
void
fake_not_by_hca(struct fake_agent *agent, struct fake_session *s,
                uint32_t qpn, bool live)
{
    struct request *r = find(s, qpn);
    struct request *peer = r && r->binding.is_offloaded
                           ? find_peer(agent, r, r->binding.channel) : NULL;

    if (!peer || r->binding.state != BINDING_BOUND) {
        return;
    }

    const struct binding_event e = { live ? BINDING_UNFIT : BINDING_FAILED };
    step_alone(agent, r, NULL, &e);
    step_alone(agent, peer, NULL, &e);

    enum fake_streams streams = agent->streams;
    agent->streams = FAKE_UNIX;
    put_both_on(agent, r, peer, live ? BINDING_SWITCH : BINDING_JOIN,
                get_channel(agent, r, peer, false));
    agent->streams = streams;
}

/* Returns the number of QPs that have made a request, or with 'bound' of those
 * that have a channel. */
size_t
fake_agent_n_requests(struct fake_agent *agent, bool bound)
{
    size_t n = 0;

    pthread_mutex_lock(&agent->mutex);
    FOR_EACH_REQUEST (r, agent) {
        n += !bound || binding_has_channel(r->binding.state);
    }
    pthread_mutex_unlock(&agent->mutex);
    return n;
}

/* Ends all bindings, and tells each QP that a peer names it. */
void
fake_agent_call_all_back(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    FOR_EACH_REQUEST (r, agent) {
        step_alone(agent, r, NULL,
                   &(struct binding_event) { BINDING_ABANDON });
        answer(r, PORT_ANSWER_WAITING, PORT_ANSWER_AGAIN, "");
    }
    pthread_mutex_unlock(&agent->mutex);
}
