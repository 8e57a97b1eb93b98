/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_LISTENER_H
#define AGENT_PEER_LISTENER_H 1

/* The control port, and strangers: who came to it and has not said yet who it
 * is.
 *
 * Place: agent/peer/peers.c, which hears them, and makes peers of them.
 *
 * Life cycle: peer_listener_configure() whenever the address may be another;
 * peer_listener_run() and peer_listener_wait() in each round;
 * peer_listener_close() at the end.
 *
 * Trust: anybody may connect, for PEER_LINK_HELLO_MS, and as many as
 * agent/peer/crowd.h lets. */

#include <stdbool.h>

#include "openvswitch/list.h"

bool peer_listener_is_at(const char *name);
void peer_listener_configure(const char *name);
void peer_listener_run(void);
void peer_listener_wait(void);
void peer_listener_drop_strangers(void);
void peer_listener_close(void);
const char *peer_listener_get_problem(void);

struct ovs_list *peer_listener_get_strangers(void);
#define STRANGER_FOR_EACH_SAFE(LINK)                                    \
    LIST_FOR_EACH_SAFE (LINK, member.node, peer_listener_get_strangers())

#endif /* agent/peer/peer-listener.h */
