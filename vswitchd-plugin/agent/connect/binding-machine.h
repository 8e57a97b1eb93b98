/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONNECT_BINDING_MACHINE_H
#define AGENT_CONNECT_BINDING_MACHINE_H 1

/* The binding of one connected QP to a channel.
 * =============================================
 *
 * A QP that goes to RTR requests a connection to its peer.  When two requests
 * name each other and policy has a path, both QPs are bound to one channel.
 * Each QP has a machine at its own agent:
 *
 *         request                 request, with the
 *            |                    channel of an earlier agent
 *            v                             |
 *        PENDING <--------+                v
 *            |            | request    RESUMING ------------+
 *            | bind       |                |    |           |
 *            v            |     both claim |    | peer      | peer is not
 *   +---> BOUND <---------|----------------+    | migrates  | bound, or
 *   |      | | |          |                     v           | forbidden
 *   +------+ | +----------|-------------> MIGRATING         |
 *     move   |  peer      |                 |   ^           |
 *            |  migrates  |            bind v   request, of |
 *            |            |             BOUND   a migrated  |
 *            | unbind,    |                     QP          |
 *            v forbidden  |                                 |
 *         UNBOUND --------+ <-------------------------------+
 *            |            |
 *            v call back  |
 *         CLOSED ---------+
 *
 * UNBOUND matches nothing, since the QP may hold state of the old connection.
 * Only its endpoint knows, and one that waits to receive has no reason to ask.
 * So the endpoint is called back, once, when a peer names the QP.  RESUMING
 * gets no answers, because that QP works without the agent.
 *
 * Between hosts each agent sends its requests to the other ("wish"), also on
 * each new control connection, and the driver (far-channel.h) binds:
 *
 *     driver                              follower
 *        bind {channel, number} ------------>  binds its QP
 *        <-----------------------------------  bound {number}, or unbind
 *        binds its QP
 *
 * "move" and "moved" do the same for a change of path.  "unbind" ends a
 * binding, and "await" says that the QP migrates.  Any of these can be lost.
 * The repeated requests then differ, and each machine corrects its own end.
 * On one host the agent gives the same events to both machines directly.
 *
 * Place: wish.c applies events and executes the actions.  Only this
 * module changes a struct binding.  It has no I/O and no clock, and
 * tests/unit/agent/binding-model.c runs it in every order. */

#include <stdint.h>

enum binding_state {
    BINDING_NONE,               /* The QP has made no request. */
    BINDING_PENDING,
    BINDING_MIGRATING,          /* Pending; it or its peer was bound before. */
    BINDING_RESUMING,           /* It claims a channel of an earlier agent. */
    BINDING_BOUND,
    BINDING_UNBOUND,
    BINDING_CLOSED,
};

/* Whether an adapter may carry the QP. */
enum binding_adapter {
    BINDING_ADAPTER_READY,
    BINDING_ADAPTER_LOST,       /* Not now: the QP has left it by itself. */
    BINDING_ADAPTER_DELAYED,    /* Not now: the uplinks' delay is running. */
    BINDING_ADAPTER_LEFT,       /* Yes; the transport serves until then. */
    BINDING_ADAPTER_UNFIT,      /* Not for this connection. */
};

/* Could a migrating QP begin with another peer? */
enum binding_past {
    BINDING_TOUCHED,
    BINDING_UNTOUCHED,          /* Yes: nothing has reached it. */
    BINDING_UNASKED,            /* It is held, and has not said. */
};

/* All zeros is a new QP's.  Channels are named by their ids; 0 is none. */
struct binding {
    enum binding_state state;
    enum binding_adapter adapter;
    enum binding_past past;
    uint32_t channel;           /* In BOUND and RESUMING. */
    uint32_t from;              /* The channel that the QP has yet to leave. */
    uint8_t number;             /* Of the request (lib/verbs/binding.h). */
    uint8_t peer_number;        /* Of the peer's request, in BOUND. */
    bool is_offloaded;          /* 'channel' is an adapter's. */
    bool peer_is_offloaded;     /* The peer is, or may still be, on one. */
};

struct binding_channel {
    uint32_t id;
    bool is_offloaded;
    bool is_usable;             /* It is open, leads to the peer's session, and
                                 * its path may carry this QP. */
};

enum binding_role { BINDING_LOCAL, BINDING_DRIVER, BINDING_FOLLOWER };

/* The last request of the QP that this one names. */
struct binding_peer {
    enum binding_role role;     /* This agent's. */
    enum binding_state state;   /* NONE: no request is known. */
    struct binding_channel channel;     /* That it is on, if known here. */
    uint8_t number;
    bool is_pair;               /* Both name each other. */
    bool is_elsewhere;          /* Its session is not on this QP's channel. */
    bool is_untouched;
    bool is_offloaded;
    bool wants_adapter;         /* An adapter may carry it in some way. */
    bool has_resumed;           /* Its agent has just bound it again. */
};

enum binding_event_kind {
    /* From the endpoint. */
    BINDING_REQUEST,            /* CONNECT.  'channel': the QP is on that. */
    BINDING_DISCONNECT,
    BINDING_MIGRATE,            /* The QP goes on in another session. */
    BINDING_FAILED,             /* Its adapter refuses it.  'channel': the one
                                 * that it has not left yet. */
    BINDING_UNFIT,              /* No adapter can carry it. */
    BINDING_LOST,               /* It leaves its adapter for now. */

    /* From the peer's agent.  All but the first have a 'channel'. */
    BINDING_PEER_REQUEST,
    BINDING_BIND,
    BINDING_BIND_REPLY,
    BINDING_UNBIND,
    BINDING_AWAIT,
    BINDING_MOVE,

    /* From this agent. */
    BINDING_CHECK,              /* Has the peer migrated unnoticed? */
    BINDING_MATCH,              /* Policy has a path to the peer. */
    BINDING_JOIN,               /* Bind to 'channel'; nobody need agree. */
    BINDING_SWITCH,             /* Move to 'channel'; nobody need agree. */
    BINDING_PROPOSE,            /* The driver wants the pair on 'channel'. */
    BINDING_FOLLOW_PEER,        /* As MOVE, but the peer wants no reply. */
    BINDING_FORBID,             /* Policy has no path. */
    BINDING_CHANNEL_GONE,       /* The endpoint is told otherwise. */
    BINDING_ABANDON,            /* The peer floods the endpoint. */
    BINDING_HOST_UP,            /* A new control connection. */
    BINDING_DELAY_BEGUN,        /* Before a return to an adapter. */
    BINDING_DELAY_OVER,
};

/* What the agent knows of a QP apart from its request. */
enum binding_qp {
    BINDING_QP_GONE,            /* There is none, or it is in RESET or ERR. */
    BINDING_QP_ABSENT,          /* The same, but its endpoint is expected. */
    BINDING_QP_ALIVE,
};

struct binding_event {
    enum binding_event_kind kind;
    struct binding_channel channel;
    uint8_t number;             /* REQUEST, BIND, BIND_REPLY: the request's. */

    /* REQUEST. */
    bool is_same;               /* It has the last one's peer and number. */
    bool is_migrating;
    bool is_untouched;

    /* PEER_REQUEST. */
    enum binding_qp qp;
    bool has_departed;          /* The QP's VM has left this session. */
    bool is_forbidden;
};

/* To be executed in this order. */
enum binding_action {
    /* Ends, of the channel that the QP had before the step. */
    BINDING_REVOKE = 1 << 0,            /* To the endpoint. */
    BINDING_SEND_UNBIND = 1 << 1,
    BINDING_SEND_AWAIT = 1 << 2,

    /* To the endpoint. */
    BINDING_HOLD = 1 << 3,              /* Leave the channel, and wait. */
    BINDING_CONFIRM = 1 << 4,           /* BOUND. */
    BINDING_CALL_BACK = 1 << 5,

    /* To the peer's agent. */
    BINDING_FOLLOW = 1 << 6,            /* FOLLOW_PEER, to its channel. */
    BINDING_SEND_REQUEST = 1 << 7,
    BINDING_SEND_RESUMED = 1 << 8,      /* The request, with 'has_resumed'. */
    BINDING_ACCEPT = 1 << 9,            /* "bound", or "moved". */
    BINDING_DECLINE = 1 << 10,          /* "unbind", of the event's channel. */
    BINDING_SEND_MOVE = 1 << 11,        /* To the event's channel. */
    BINDING_SEND_BIND = 1 << 12,        /* For the peer's channel. */
    BINDING_SEND_SETTLED = 1 << 13,     /* The request, after a migration. */

    /* The agent's own work. */
    BINDING_REPEAT = 1 << 14,           /* What endpoints said of adapters. */
    BINDING_DECIDE = 1 << 15,           /* The path of a bound QP. */
    BINDING_LEFT = 1 << 16,             /* A channel may be unused now. */

    /* For the sender of the event. */
    BINDING_RESTART = 1 << 17,          /* The request is a new one. */
    BINDING_EVALUATE = 1 << 18,         /* Decide the path, and MATCH. */
    BINDING_OPEN = 1 << 19,             /* Get a channel, and bind both. */
    BINDING_ANSWER_FORBIDDEN = 1 << 20,
    BINDING_ANSWER_NO_QP = 1 << 21,
    BINDING_ANSWER_UNREADY = 1 << 22,
    BINDING_ANSWER_UNBIND = 1 << 23,    /* Of the peer's channel. */
    BINDING_ANSWER_AWAIT = 1 << 24,     /* Of the peer's channel. */
};

unsigned int binding_step(struct binding *, const struct binding_peer *,
                          const struct binding_event *);
bool binding_matches(const struct binding *, const struct binding_peer *);
bool binding_may_migrate(const struct binding *, const struct binding_peer *);

static inline bool
binding_waits(enum binding_state state)
{
    return state == BINDING_PENDING || state == BINDING_MIGRATING;
}

static inline bool
binding_has_channel(enum binding_state state)
{
    return state == BINDING_RESUMING || state == BINDING_BOUND;
}

/* Returns true if no adapter may carry the QP for a while. */
static inline bool
binding_has_lost_adapter(const struct binding *b)
{
    return b->adapter == BINDING_ADAPTER_LOST
           || b->adapter == BINDING_ADAPTER_DELAYED;
}

/* Returns true if the QP has a request that a peer can match. */
static inline bool
binding_is_live(enum binding_state state)
{
    return binding_waits(state) || binding_has_channel(state);
}

#endif /* agent/connect/binding-machine.h */
