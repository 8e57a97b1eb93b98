/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_KEPT_PEERS_H
#define AGENT_REPORT_KEPT_PEERS_H 1

/* Runs the reprieves of this host's ports.
 * ========================================
 *
 * It steps each agent/port/reprieve.h, and at the end of a survey gives the
 * port the peers of its connections.
 *
 * Place: the main loop.
 *
 * Thread-safety: one thread. */

void kept_peers_run(void);
void kept_peers_wait(void);

#endif /* agent/report/kept-peers.h */
