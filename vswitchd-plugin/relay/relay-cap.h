/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RELAY_RELAY_CAP_H
#define RELAY_RELAY_CAP_H 1

/* Caps the bytes that the guests of a port send through the relay.
 * ================================================================
 *
 * An endpoint that cooperates paces its payload itself, and stays below the
 * cap.  The relay cannot tell payload from headers and acknowledgements, so
 * the cap is above the port's limit, and a guest earns a little for what it
 * receives.  Streams that reach the cap are read in turn.
 *
 * Place: relay-pair.c asks before it reads from a guest, and the main loop
 * serves the streams that may go on.
 *
 * Thread-safety: none needed, one thread. */

#include <stddef.h>
#include <stdint.h>

#include "base/list.h"
#include "relay/relay-msg.h"

/* A stream's part in the cap of its port. */
struct relay_share {
    struct relay_cap *cap;
    struct list node;           /* In the cap's line, while it waits. */
    size_t earned;              /* Bytes for answers. */
};

void relay_cap_set_limits(const struct relay_limit limits[], size_t n);
struct relay_share *relay_cap_next_ready(void);
int relay_cap_timeout_ms(int timeout_ms);

int relay_share_init(struct relay_share *, uint64_t port);
void relay_share_leave_line(struct relay_share *);
void relay_share_uninit(struct relay_share *);
size_t relay_share_allow(struct relay_share *);
void relay_share_sent(struct relay_share *, size_t n);
void relay_share_received(struct relay_share *, size_t n);

/* Is the guest's stream not to be read until relay_cap_next_ready() names
 * 'share'? */
static inline bool
relay_share_waits(const struct relay_share *share)
{
    return !list_is_empty(&share->node) && !share->earned;
}

#endif /* relay/relay-cap.h */
