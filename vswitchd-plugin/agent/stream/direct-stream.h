/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_STREAM_DIRECT_STREAM_H
#define AGENT_STREAM_DIRECT_STREAM_H 1

/* Direct streams: between hosts, on sockets that the endpoints have made.
 * =======================================================================
 *
 *     listen.c                                      dial.c
 *        LISTEN to its endpoint
 *        offer ---------(control connection)------> CONNECT to its endpoint
 *        ACCEPT to its endpoint
 *        check  <------------- ticket ------------
 *               -------------- proof ------------>  check
 *               ----------- full probe ---------->
 *               <---------- full probe -----------
 *        done   ---------- empty probe ---------->  done
 *
 * A probe is a big-endian 16-bit size and so many bytes.  A full one fills a
 * TCP segment, which a network with too small an MTU drops.
 *
 * The ticket is good once, and only at that endpoint's listener.  The proof is
 * needed since an address may name another machine in the dialer's network.  A
 * listener exists only while its endpoint expects a stream.
 *
 * Place: agent/channel/far-stream.c, which falls back on the tunnel.
 *
 * Life cycle: the callbacks come from the poll loop, never from the call that
 * asks for them.  They also come for a session that has ended.
 *
 * Trust: any process that reaches a listener may connect to it. */

#include "agent/peer/tunnel.h"
#include "agent/stream/guest-socket.h"
#include "agent/stream/relay-cause.h"

/* The longest wait for an endpoint, which may be stopped. */
#define DIRECT_STREAM_ENDPOINT_MS 3000

struct direct_offer {
    struct in6_addr ip;         /* Of the listener. */
    uint16_t port;
    uint8_t ticket[GUEST_SOCKET_SECRET_SIZE];
    uint8_t proof[GUEST_SOCKET_SECRET_SIZE];
    struct in6_addr from;       /* The dialer's own; may be unspecified. */
};

/* These get either a cause, or an offer or a socket.  The socket becomes the
 * callee's. */
typedef void direct_offer_func(const struct tunnel_purpose *, enum relay_cause,
                               const struct direct_offer *);
typedef void direct_done_func(const struct tunnel_purpose *, enum relay_cause,
                              int fd);

void direct_listen_configure(const struct host_config *);
void direct_listen(struct session *, const struct tunnel_purpose *,
                   direct_offer_func *, direct_done_func *);
void direct_listen_run(void);
void direct_listen_wait(void);

void direct_dial(struct session *, const struct tunnel_purpose *,
                 const struct direct_offer *, direct_done_func *);
void direct_dial_run(void);
void direct_dial_wait(void);

#endif /* agent/stream/direct-stream.h */
