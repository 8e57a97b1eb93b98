/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_FAKE_AGENT_FAKE_ROUTER_H
#define SUPPORT_FAKE_AGENT_FAKE_ROUTER_H 1

/* A lossy network between the taps of the fake agent's ports.
 * ===========================================================
 *
 * A tap is one end of a socket pair.  A thread routes each IPv6 frame to the
 * taps of the port that has its destination address, and sets its MAC.
 *
 * Thread-safety: any thread may call. */

#include <stdint.h>

/* Of a thousand frames, so many have each fate. */
struct fake_router_faults {
    uint16_t lost;              /* It never arrives. */
    uint16_t doubled;           /* It arrives twice. */
    uint16_t late;              /* It arrives behind the next one. */
};

struct fake_router *fake_router_create(void);
void fake_router_destroy(struct fake_router *);
int fake_router_add_tap(struct fake_router *, unsigned int port);
void fake_router_set_faults(struct fake_router *, struct fake_router_faults);

#endif /* tests/support/fake-agent/fake-router.h */
