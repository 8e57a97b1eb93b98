/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UTIL_PARKING_H
#define AGENT_UTIL_PARKING_H 1

/* Idle connections of Open vSwitch outside the poll loop.
 * =======================================================
 *
 * A session of Open vSwitch is to be run, and waited for, in each round.  It
 * does not show its descriptor or its timers.  So the agent is linked with
 * wrappers around the functions by which a session waits.  They record what it
 * waits for, and the session then costs nothing until that happens:
 *
 *     parking_begin();
 *     jsonrpc_session_wait(session);
 *     jsonrpc_session_recv_wait(session);
 *     if (parking_enter(&owner->parking, LLONG_MAX, wake)) {
 *         ...leave the session alone until wake() or parking_leave()...
 *     }
 *
 * Place: agent/peer/peers.c.  A program without the wrappers parks nothing.
 *
 * Life cycle: all zeros is not parked.  Call parking_leave() before any use of
 * the session, which may close its descriptor. */

#include "agent/util/events.h"
#include "heap.h"

struct parking {
    void (*wake)(struct parking *);     /* NULL unless parked. */
    struct event_source source;         /* The session's descriptor. */
    struct heap_node timer;             /* Its next deadline. */
};

void parking_begin(void);
bool parking_enter(struct parking *, long long int until,
                   void (*wake)(struct parking *));
void parking_leave(struct parking *);
void parking_run(void);
void parking_wait(void);

#endif /* agent/util/parking.h */
