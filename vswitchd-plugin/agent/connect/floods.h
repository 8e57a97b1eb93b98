/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FLOODS_H
#define AGENT_FLOODS_H 1

/* The end of a peer's flood.
 * ==========================
 *
 * Ends the channel or the wish for which a peer has queued more packets than
 * agent/port/backlog.h allows.  The session and its other peers go on.
 *
 * Place: the main loop, because the sender of a packet still uses the channel
 * or the wish.
 *
 * Thread-safety: none. */

void floods_run(void);

#endif /* agent/connect/floods.h */
