/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PATH_BULK_H
#define PATH_BULK_H 1

/* Separate streams for QPs with bulk data.
 * ========================================
 *
 * A small message waits behind all that its stream's socket holds.  One stream
 * also has one window, one member of a bond and one receive queue.  So a QP
 * whose messages are large leaves lane 0 of a tcp channel, unless it is alone
 * there, for the other lane with the fewest QPs.  It returns when its messages
 * are small again.
 *
 * The decision reads the QP's counters, and so adds nothing to the data path.
 * It leaves a channel alone whose lanes spread.h has given to threads.
 *
 * Place: spread_run() calls it in each period; qp-move.h moves the QPs.
 *
 * Thread-safety: the caller holds the device's mutex and no lane. */

#include <stdint.h>

struct lane;

void bulk_run(struct lane *, uint64_t now_ns);

#endif /* lib/path/bulk.h */
