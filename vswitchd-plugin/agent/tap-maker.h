/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_TAP_MAKER_H
#define AGENT_TAP_MAKER_H 1

/* The process that makes taps.
 * ============================
 *
 * Making a tap takes CAP_NET_ADMIN, which would also let the agent change the
 * host's routes and filters.  So a child keeps that one capability, under a
 * seccomp filter that leaves it three ioctls.  It answers the requests of
 * agent/uplink/tap-device.h, and ends with the agent.
 *
 * Place: main() starts it before privileges_drop().
 *
 * Thread-safety: no other thread may exist yet.
 *
 * Trust: the child does not trust the agent.  It touches only devices that it
 * has just made, and their names begin with TAP_PREFIX. */

int tap_maker_start(void);

#endif /* agent/tap-maker.h */
