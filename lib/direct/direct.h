/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef DIRECT_DIRECT_H
#define DIRECT_DIRECT_H 1

/* Direct copies: one-sided operations that the initiator executes.
 * ================================================================
 *
 * Between ports of one direct group, a WRITE, READ or atomic operation on path
 * memcpy accesses the target's memory itself: one copy, no system call, and no
 * instruction of the target.  Whatever cannot go so takes the ring, which also
 * reports all errors.
 *
 *     direct.c      links: the state of a channel; the agent's messages
 *     offer.c       the owner: its table of regions and files
 *     offer-fast.c  the owner: fast regions
 *     gate.c        the owner: gates of QPs, and waiting for initiators
 *     copy.c        the initiator
 *
 * wire/direct.h has the protocol.
 *
 * Place: an engine without QPs.  The requester reaches it through
 * 'lane->bypass' (verbs/engine.h).
 *
 * Thread-safety: the functions below need the device's mutex. */

#include "wire/direct.h"

struct channel;
struct device;

extern const struct engine direct_engine;

void direct_handle(void *device, const struct port_msg_direct *msg, int fd);
void direct_update_gates(struct device *device);
void direct_channel_closed(struct device *device,
                           const struct channel *channel);

#endif /* lib/direct/direct.h */
