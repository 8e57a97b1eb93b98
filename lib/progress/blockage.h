/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRESS_BLOCKAGE_H
#define PROGRESS_BLOCKAGE_H 1

/* Reports of blocked lanes.
 * =========================
 *
 * A request that waits for its QP stops all QPs of its lane, while the stream
 * stays healthy.  The session's counters page names the lane that has waited
 * longest, so that pvrdma/show and the doctor can.
 *
 * Place: lane-unknown.c notes each wait; the progress thread reports. */

#include <stdint.h>

struct device;
struct lane;

void blockage_note(struct lane *, uint32_t qpn);
int blockage_run(struct device *, uint64_t now_ns);

#endif /* lib/progress/blockage.h */
