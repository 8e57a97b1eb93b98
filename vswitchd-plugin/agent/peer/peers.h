/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEERS_H
#define AGENT_PEERS_H 1

/* Control connections to other hosts' agents.
 * ===========================================
 *
 * One for each host that there is business with: JSON-RPC notifications over
 * TLS with the keys of the Open_vSwitch table or of the agent's options, or,
 * where there are none, in clear, which pvrdma/show calls "unauthenticated".
 * Either side may dial; where both did, the connection stays that the host
 * whose name sorts first dialed.  Both begin with "hello".
 *
 * A connection that is idle is probed, so that a host's death is known within
 * some seconds; it is closed when nobody has wanted it for a while, and there
 * is no business with the host.
 *
 * Place: far-wish.c and agent/channel/far-channel.c send and are called back;
 * remote-ports.c knows the addresses; agent/cluster/dead-hosts.c asks who is
 * silent.
 *
 * Life cycle: peers_init(); peers_configure() whenever the host's
 * configuration changed; peers_run() and peers_wait() in each round.  All
 * callbacks come from peers_run().
 *
 * Trust: a connection speaks for the host whose name is in its certificate
 * (CN), and for no other.  What it says of its ports is held against the
 * database by whoever acts on it. */

#include <stdbool.h>

#include "agent/peer/peer-load.h"
#include "openvswitch/json.h"

struct host_config;
struct sset;

struct peers_ops {
    /* The connections to 'hosts' are up: all at once that came up in a round,
     * since the first costs the callee as much as all.  None of them has said
     * anything yet. */
    void (*up)(const struct sset *hosts);

    /* That to 'host' is no more: peers_run() will return true, unless another
     * one is up by then. */
    void (*down)(const char *host);

    /* The database has a new address for 'host'. */
    void (*moved)(const char *host);

    /* 'host' says 'method'; 'params' is an object, and stays the caller's. */
    void (*message)(const char *host, const char *method,
                    const struct json *params);

    /* Is the connection to 'host' still of use, though nobody has asked for it
     * lately? */
    bool (*has_business)(const char *host);
};

void peers_init(const struct peers_ops *);
void peers_configure(const struct host_config *);
bool peers_run(void);
void peers_wait(void);
void peers_disconnect(void);
void peers_destroy(void);

void peers_want(const char *host);
bool peers_send(const char *host, const char *method, struct json *params);
bool peers_is_up(const char *host);
bool peers_is_lost(const char *host);
bool peers_came_up(const char *host, long long int ms);
bool peers_probe(const char *host, bool dial, bool *silentp);
void peers_refresh_reachability(void);
const char *peers_get_problem(void);
void peers_report(struct json *array);

/* See peer-load.h. */
void peers_note_backlog(const char *host);
void peers_note_stream(const char *host);
bool peers_is_behind(const char *host);
bool peers_is_connecting(const char *host);
bool peers_makes_streams(const char *host);

#endif /* agent/peer/peers.h */
