/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_LINK_H
#define AGENT_PEER_LINK_H 1

/* One control connection, whoever is at its other end.
 *
 * A JSON-RPC session whose messages are notifications with one object, the
 * first of them a hello.  The session does not reconnect.
 *
 * Place: agent/peer/peers.c, which knows whose it is. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/peer/crowd.h"
#include "openvswitch/json.h"

#define PEERS_LEVEL 1           /* Release 0.9.0 requires it in a hello. */
#define PEERS_VERSION 2

/* How long a link may take to say who it is. */
#define PEER_LINK_HELLO_MS 5000

struct jsonrpc;
struct jsonrpc_msg;
struct jsonrpc_session;
struct stream;

struct peer_link {
    struct crowd_member member; /* Of those that have not said who. */
    struct jsonrpc_session *session;
    struct jsonrpc *rpc;        /* The session's, while that is connected. */
    bool dialed;                /* By us. */
    bool greeted;               /* Their hello has come. */
    long long int deadline;     /* For their hello; 0 until it is first run. */

    /* When the last message, or the connection, came: */
    unsigned int n_bytes;       /* So much had been received. */
    long long int heard_at;

    /* Batches: arrays of methods and their objects in turn, or NULL. */
    struct json *outbox;        /* Not written yet. */
    struct json *inbox;         /* Received, and not yet all taken. */
    size_t n_taken;             /* Elements of 'inbox'. */
};

char *peer_link_format_target(const char *scheme, const char *ip,
                              uint16_t port);
struct peer_link *peer_link_create(struct stream *, bool dialed);
void peer_link_destroy(struct peer_link *);
void peer_link_send(struct peer_link *, const char *method, struct json *);
void peer_link_flush(struct peer_link *);
void peer_link_greet(struct peer_link *, const char *own_name);
struct jsonrpc_msg *peer_link_receive(struct peer_link *);
bool peer_link_exceeds(const struct peer_link *, unsigned int max_bytes);
const char *peer_link_parse_hello(const struct json *params);
const struct json *peer_link_params(const struct jsonrpc_msg *);

#endif /* agent/peer/peer-link.h */
