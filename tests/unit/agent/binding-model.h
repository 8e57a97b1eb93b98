/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UNIT_AGENT_BINDING_MODEL_H
#define UNIT_AGENT_BINDING_MODEL_H 1

/* Two QPs that name each other, with their endpoints and agents.
 *
 * The bindings are the product's machines.  The rest is played: endpoints,
 * channels, and what agents remember for a lost control connection.  Messages
 * wait in queues, so that each delivery is a move of its own.  Timers are
 * slow: they expire only when no message is under way.
 *
 * A QP migrates to a new session of its own host.  Side 0 drives. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/connect/binding-machine.h"

#define MODEL_MAX_CHANNELS 8    /* Ids, from 1; a set is a mask of them. */
#define MODEL_MAX_QUEUED 20

struct model_message {
    uint8_t kind;
    uint8_t channel;
    uint8_t number;
    uint8_t other;              /* A session, or the peer's number. */
    uint8_t flags;
    uint8_t more;               /* A state, or a set of channels. */
};

struct model_queue {
    uint8_t n;
    struct model_message messages[MODEL_MAX_QUEUED];
};

/* What an adapter does to a QP. */
enum model_trouble {
    MODEL_FITS,
    MODEL_REFUSED,              /* The QP is never put on it. */
    MODEL_UNFIT,                /* The QP must leave it for good. */
    MODEL_EVICTED,              /* The QP must leave it for now. */
};

/* The channels between two sessions. */
enum model_path { MODEL_SOFTWARE, MODEL_ADAPTER, MODEL_OTHER };

struct model_qp {
    uint8_t session;
    uint8_t number, peer_number;
    uint8_t channel;            /* That it is on, or 0. */
    uint8_t goal;               /* That it is told to move to, or 0. */
    uint8_t channels;           /* That its endpoint has. */
    uint8_t trouble;            /* enum model_trouble. */
    bool travels, is_touched, has_failed;
    bool is_leaving;            /* Its VM may leave the session. */
    bool is_refused;            /* Its last request got a final answer. */
};

struct model_agent {
    struct binding binding;
    struct model_message peer;  /* The other host's last request. */
    uint8_t session;            /* 0: the endpoint is not attached. */
    uint8_t opening, open;      /* Channels. */
    uint8_t closed, departed;   /* Channels whose end it repeats. */
    bool is_resuming, has_departed;
    bool refuses_tickets;
    bool knows_revocation, knows_lost_uplink;
    bool is_due;                /* It is about to look at everything again. */
};

struct model_side {
    struct model_agent agent;
    struct model_qp qp;
    struct model_queue to_agent, to_qp, to_peer;
};

/* Compared and hashed as bytes. */
struct model {
    /* The case. */
    bool is_local, has_adapters;
    uint8_t sender;             /* The other QP only waits to receive. */
    uint8_t n_faults;           /* That may still happen. */

    bool is_cut;                /* The control connection is down. */
    bool is_revoked, has_lost_uplink;
    bool keeps_channels;        /* Only this pair has lost its path. */
    uint8_t local_path;         /* enum model_path, by policy on one host. */
    bool has_left_unbound;      /* A QP has migrated while it waited. */
    bool has_refused;           /* An adapter has refused a QP. */
    bool has_flooded;           /* An agent has abandoned a request. */
    bool may_fail;              /* A QP was reset or abandoned, or a restart
                                 * has lost its ticket, or the only record of
                                 * that migration or refusal. */
    uint8_t n_repeats;          /* Of the sender's request. */
    uint8_t n_channels;
    struct {
        uint8_t sessions[2];
        uint8_t path;           /* enum model_path. */
    } channels[MODEL_MAX_CHANNELS];
    struct model_side sides[2];
};

extern const unsigned int model_n_moves;

void model_init(struct model *, bool is_local, bool has_adapters, int sender,
                int n_faults);
bool model_move(struct model *, unsigned int move);
bool model_is_fault(unsigned int move);
bool model_expire_timer(struct model *);
const char *model_judge(const struct model *);
void model_print_move(const struct model *, unsigned int move);
void model_print(const struct model *);

#endif /* tests/unit/agent/binding-model.h */
