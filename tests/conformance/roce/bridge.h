/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_ROCE_BRIDGE_H
#define CONFORMANCE_ROCE_BRIDGE_H 1

/* Two real taps on a Linux bridge, in a network namespace of their own. */

#include "conformance/harness/conf.h"

bool bridge_open_taps(int queue_length, int fds[2]);
bool bridge_open_offload_taps(int queue_length, int fds[2]);
unsigned int bridge_count_writes(void);
void bridge_configure(const struct conf_ep *, struct packet_settings);
bool bridge_open_pair(const int fds[2], struct conf_pair *);

#endif /* tests/conformance/roce/bridge.h */
