/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_TUNNEL_H
#define AGENT_TUNNEL_H 1

/* Data streams between hosts: made here, used by endpoints.
 * =========================================================
 *
 * One side expects a stream (tunnel_expect() makes the ticket), the other
 * dials (tunnel_dial()); both get a connected socket in a callback, and are
 * done with it: what goes over it is the endpoints' business.
 *
 *     expecting agent                       dialing agent
 *        tunnel_expect() -> ticket --(control connection)--> tunnel_dial()
 *        accept, check  <------------- hello -------------
 *        callback(fd)   -------------- answer ----------->  callback(fd)
 *
 * Place: agent/channel/far-channel.c.
 *
 * Life cycle: tunnel_configure() whenever the host's address changes;
 * tunnel_run() and tunnel_wait() in each round; callbacks come from
 * tunnel_run() and the poll loop's events, never from within the calls that
 * ask for them.
 *
 * Trust: strangers may connect, for TUNNEL_HELLO_MS each, and as many as
 * agent/peer/crowd.h lets.  See wire/tunnel-hello.h. */

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "wire/tunnel-hello.h"

#define TUNNEL_HELLO_MS 2000
#define TUNNEL_TICKET_MS 5000
#define TUNNEL_DIAL_MS 5000

struct host_config;
struct sockaddr_storage;

/* What a stream is for. */
struct tunnel_purpose {
    uint8_t channel[TUNNEL_CHANNEL_SIZE];       /* Its uuid. */
    uint32_t channel_id;        /* Ours: the other host may reuse a uuid. */
    uint32_t lane;
    uint32_t generation;
    char peer_ip[INET6_ADDRSTRLEN];     /* The other host's encap-ip. */
    bool is_narrow;             /* To be dialed with small segments. */

    /* Has the attempt waited for the agents (peer-load.h)?  A deadline that
     * has passed then starts again. */
    bool (*is_delayed)(const struct tunnel_purpose *);
};

/* The stream is there, 'fd', which is the callee's, or, -1, it came to
 * nothing because of the positive errno 'error'. */
typedef void tunnel_func(const struct tunnel_purpose *, int fd, int error);

void tunnel_configure(const struct host_config *);
void tunnel_run(void);
void tunnel_wait(void);
void tunnel_destroy(void);

void tunnel_expect(const struct tunnel_purpose *, tunnel_func *,
                   uint8_t ticket[TUNNEL_TICKET_SIZE]);
void tunnel_dial(const char *ip, uint16_t port,
                 const uint8_t ticket[TUNNEL_TICKET_SIZE],
                 const struct tunnel_purpose *, tunnel_func *);

const char *tunnel_get_problem(void);
const char *tunnel_get_refusal(void);

#endif /* agent/peer/tunnel.h */
