/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_CHANNEL_PRIVATE_H
#define AGENT_FAR_CHANNEL_PRIVATE_H 1

/* The inside of channels to other hosts, for agent/channel/ and
 * agent/connect/. */

#include "agent/channel/channel-private.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/far-stream.h"
#include "agent/channel/far-timers.h"
#include "agent/channel/far-transport.h"
#include "heap.h"

struct channel_far {
    struct heap_node timer;     /* Of far-timers.c. */
    char *host;
    char *port;                 /* "" after a resumption, until the
                                 * database says it. */
    uint8_t session[TICKET_ID_SIZE];
    bool driver;                /* Do we open its streams? */
    struct far_stream streams[PORT_CHANNEL_MAX_LANES];  /* By lane. */
    struct far_transport transport;
    long long int since;        /* time_msec() when it was asked for, plus
                                 * its time in the agents' queues. */
    long long int gone_at;      /* When its port's absence will count; 0: it
                                 * is there. */
    uint32_t patience_ms;       /* Of the last HOST_LOST. */
    bool peer_travels;          /* The far session goes on elsewhere. */
    bool awaits_claims;         /* It was resumed, and the endpoint may not
                                 * have named all QPs on it yet. */

    /* By what the far end may send, as our endpoint was told last. */
    uint8_t gids[PORT_MSG_MAX_GIDS][16];
    size_t n_gids;
};

int far_own_side(const struct channel *);
struct session *far_own_session(const struct channel *);
struct json *far_channel_about(const struct channel *);
void far_channel_put(const struct channel *, struct json *);
void far_channel_opened(struct channel *);

#endif /* agent/channel/far-channel-private.h */
