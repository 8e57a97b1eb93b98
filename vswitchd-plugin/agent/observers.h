/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_OBSERVERS_H
#define AGENT_OBSERVERS_H 1

/* The calls that go up the agent's layers.  The port, channel and cluster
 * layers each announce their events through one table, and observers.c lists
 * who hears of each event, in order. */

void observers_init(void);

#endif /* agent/observers.h */
