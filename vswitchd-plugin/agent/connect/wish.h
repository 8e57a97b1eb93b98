/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_WISH_H
#define AGENT_WISH_H 1

/* One QP's wish for a peer, and what it got.
 * ==========================================
 *
 * A wish is the request of binding-machine.h with all that the agent keeps for
 * it: whom it names, where that QP is, and the last answer.
 * wish-answer.h tells the endpoint.
 *
 * A bound wish's other end is a wish of this host ('peer'), a native endpoint,
 * or a QP of another host: then the channel says which host's.
 *
 * Place: connect.c for ports of one host, agent/connect/far-wish.c for others.
 *
 * Life cycle: wish_create() when a QP first connects, wish_destroy() when it
 * disconnects or its session ends. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "agent/connect/binding-machine.h"
#include "agent/connect/wish-rest.h"
#include "openvswitch/compiler.h"
#include "openvswitch/hmap.h"
#include "openvswitch/list.h"
#include "wire/port-msg.h"

struct channel;
struct port;
struct session;

/* How long a QP is waited for that goes on in another session. */
#define WISH_TRAVEL_MS 60000

struct wish {
    struct hmap_node node;      /* In session's 'wishes', by 'qpn'. */
    struct session *session;    /* Immutable. */
    uint32_t qpn;               /* Immutable. */

    /* What it asks for. */
    uint32_t peer_qpn;
    uint8_t peer_gid[16];
    uint32_t gid_index;
    uint8_t gid[16];            /* The session's, by 'gid_index'. */
    uint8_t qp_type;            /* enum port_qp_type. */
    bool is_kernels;            /* PORT_CONNECT_KERNEL. */
    uint64_t order;             /* Grows with each new wish. */
    long long int made_at;      /* time_msec() at which 'order' was set. */

    /* Where that is, if on another host. */
    char *far_host;             /* NULL: it is not, or not known yet. */
    char *far_port;
    struct wish_rest rest;
    bool is_quiet;              /* That host was asked for no "unready". */
    bool offers_hca;            /* As that host was told last. */

    /* What it got. */
    struct binding binding;
    long long int since;        /* time_msec() of this state or answer. */
    struct channel *channel;    /* BINDING_BOUND only... */
    struct ovs_list channel_node;       /* In channel's 'wishes'. */
    struct wish *peer;          /* May be the wish itself; NULL: far. */
    uint8_t side;               /* Of the channel. */
    enum port_answer answer;    /* Last sent, 0 for none. */
    bool no_room;               /* Refused for want of room for a channel. */
    int error;                  /* With 'answer' REFUSED: errno, or 0. */
    int hca_error;              /* With BINDING_ADAPTER_UNFIT: errno, or 0. */
    uint8_t hca_gid_index;      /* The device's, with a native peer. */
    uint32_t hca_qpn;           /* On the HCA that carries it, or 0... */
    uint32_t peer_hca_qpn;      /* ...and its peer's. */
    const char *rule;           /* That decided, a constant; may be NULL. */
    char reason[256];           /* For the operator. */
    bool shows_delay;           /* 'reason' says that hca has to wait. */
};

struct wish *wish_create(struct session *, uint32_t qpn);
void wish_destroy(struct wish *, const char *reason);
void wish_set_far(struct wish *, const char *host, const char *port);

struct channel *wish_get_channel(const struct wish *);
void wish_set_no_room(struct wish *, bool no_room);
size_t wish_count_no_room(void);
const char *wish_peer_port(const struct wish *);
const char *wish_why_no_hca(const struct wish *);

/* Gives events to the binding of a wish, and executes the actions.
 *
 * Each function returns the enum binding_action bits of the step.  Those from
 * BINDING_RESTART on are left to the caller.  A 'reason' is for the operator,
 * if the step ends a binding or a claim.
 *
 * Before BINDING_JOIN the caller sets the wish's 'rule', and its 'peer' if
 * that is on this host. */
#define WISH_MIGRATES "it goes on elsewhere"
#define WISH_PEER_UNBOUND "the peer's QP is not bound any more"

struct binding_channel wish_describe_channel(const struct channel *,
                                             bool is_usable);
unsigned int wish_step(struct wish *, const struct binding_peer *,
                       const struct binding_event *, const char *reason);
unsigned int wish_meet(struct wish *, const struct binding_peer *,
                       enum binding_event_kind);
unsigned int wish_apply(struct wish *, enum binding_event_kind,
                        const struct channel *, const char *reason);
void wish_forbid(struct wish *, const char *guest_reason, const char *reason);

/* Does 'w' name the QP 'qpn' at 'gid', which is of 'type'? */
static inline bool
wish_names(const struct wish *w, uint32_t qpn, const uint8_t gid[16],
           uint32_t type)
{
    return (w->peer_qpn == qpn && w->qp_type == type
            && !memcmp(w->peer_gid, gid, 16));
}

static inline bool
wish_is(const struct wish *w, enum binding_state state)
{
    return w->binding.state == state;
}

#endif /* agent/connect/wish.h */
