/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_STREAM_GUEST_SOCKET_H
#define AGENT_STREAM_GUEST_SOCKET_H 1

/* A TCP socket that an endpoint makes at the agent's request.
 * ===========================================================
 *
 * The agent's part in wire/port-msg-socket.h.  The agent never binds, connects
 * or accepts for an endpoint, since those calls would use the agent's rights.
 *
 * Place: dial.c and listen.c, which also set the time limits.
 *
 * Life cycle: guest_socket_ask(); at most one call of 'made'; calls of 'ready'
 * after guest_socket_watch(); guest_socket_uninit() at any time.
 *
 * Trust: the endpoint may keep a copy, and do anything with it.  So no call on
 * the socket depends on O_NONBLOCK. */

#include "agent/port/session.h"
#include "agent/util/events.h"
#include "openvswitch/hmap.h"
#include "wire/port-msg-socket.h"

#define GUEST_SOCKET_SECRET_SIZE 32

struct guest_socket;

/* 'error' is 0 or a positive errno. */
typedef void guest_socket_func(struct guest_socket *, int error);

struct guest_socket {
    struct hmap_node node;      /* Hashed by its serial number, if 'made'. */
    uint32_t session;           /* The id of the session that was asked. */
    guest_socket_func *made;    /* NULL after the answer. */
    guest_socket_func *ready;   /* Of guest_socket_watch(). */
    struct event_source source; /* Watches 'fd', or has the descriptor -1. */
    int fd;                     /* Owned; -1 until the answer. */

    uint8_t secret[GUEST_SOCKET_SECRET_SIZE];   /* From the other end. */
    ovs_be16 probe_size;        /* From the other end: the bytes to discard. */
    size_t n_received;          /* Of the secret or probe that is arriving. */
};

void guest_socket_ask(struct guest_socket *, struct session *,
                      const struct port_msg_socket *, int listener,
                      guest_socket_func *made);
session_handler guest_socket_handle;
int guest_socket_watch(struct guest_socket *, uint32_t events,
                       guest_socket_func *ready);
void guest_socket_unwatch(struct guest_socket *);
void guest_socket_adopt(struct guest_socket *, int fd);
int guest_socket_steal(struct guest_socket *);
void guest_socket_uninit(struct guest_socket *);

int guest_socket_get_error(const struct guest_socket *);
int guest_socket_get_address(const struct guest_socket *, bool of_peer,
                             struct in6_addr *ip, uint16_t *portp);
int guest_socket_send_secret(const struct guest_socket *, const uint8_t *);
int guest_socket_receive_secret(struct guest_socket *);
bool guest_socket_has_secret(const struct guest_socket *, const uint8_t *);
int guest_socket_send_probe(const struct guest_socket *, bool is_full);
int guest_socket_receive_probe(struct guest_socket *);

#endif /* agent/stream/guest-socket.h */
