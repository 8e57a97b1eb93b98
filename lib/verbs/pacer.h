/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_PACER_H
#define VERBS_PACER_H 1

/* Keeps the payload that a device sends within its port's rate.
 * =============================================================
 *
 * On a limited port the pacer stands in for each transport's send().  A
 * message with payload that comes too early gets EAGAIN, as if the lane had no
 * room, and its sender waits in line (turn.h).  Messages without payload, such
 * as acknowledgements, pass at once.  A port without a limit has no pacer in
 * its way, and pays nothing.
 *
 * Place: the session passes RATE (wire/rate.h) to pacer_handle_rate().
 *
 * Thread-safety: a 'pacer_limit' of a device is guarded by its mutex, and a
 * 'pacer' by its lane. */

#include <stdint.h>

#include "transport/transport-provider.h"
#include "wire/rate.h"

struct device;
struct lane;

struct pacer_limit {
    uint64_t rate;              /* Bits a second; 0: no limit. */
    uint64_t burst_ns;
    uint64_t offset_ns;         /* This process's clock less the host's. */
    struct rate_bucket *bucket;
};

struct pacer {
    struct transport_ops ops;   /* The transport's, but for send(). */
    const struct transport_ops *inner;  /* NULL: the lane is not paced. */
    struct pacer_limit limit;

    uint32_t credit;            /* Bytes that may be sent now. */
    uint32_t reserved;          /* Bytes that may be sent from 'due_ns' on. */
    uint32_t quantum;           /* Bytes to reserve next, at least. */
    uint64_t due_ns;
    uint64_t asked_ns;          /* When 'reserved' was asked for. */
};

void pacer_handle_rate(void *device, const struct port_msg_rate *, int fd);
void pacer_lift(struct device *);
void pacer_attach(struct lane *);
void pacer_detach(struct lane *);

#endif /* lib/verbs/pacer.h */
