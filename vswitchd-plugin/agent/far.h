/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_H
#define AGENT_FAR_H 1

/* All that has to do with other hosts, for the main loop.
 *
 * Ties peers.h (control connections), agent/peer/tunnel.h (streams),
 * agent/connect/far-wish.h and agent/channel/far-channel.h together. */

struct host_config;

void far_init(void);
void far_configure(const struct host_config *);
void far_run(void);
void far_wait(void);
void far_let_go(void);
void far_destroy(void);

#endif /* agent/far.h */
