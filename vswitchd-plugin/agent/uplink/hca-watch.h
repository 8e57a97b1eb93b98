/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_HCA_WATCH_H
#define AGENT_HCA_WATCH_H 1

/* The kernel's word that an RDMA device came, changed or went.
 * ============================================================
 *
 * From netlink: what udev hears of devices, and what happens to network links
 * and their addresses.  A hint to look, no more, and at times a little early:
 * GIDs follow addresses.  Where a socket cannot be had, those who poll do
 * without.  (Why no device is opened to hear its events:
 * Documentation/topics/hca.rst, "Monitoring uplinks".)
 *
 * Trust: whatever arrives, from whomever, only makes the agent look. */

#include <stdbool.h>

void hca_watch_init(void);
void hca_watch_destroy(void);
bool hca_watch_run(void);
void hca_watch_wait(void);

#endif /* agent/uplink/hca-watch.h */
