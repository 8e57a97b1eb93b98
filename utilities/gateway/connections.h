/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_CONNECTIONS_H
#define GATEWAY_CONNECTIONS_H 1

/* The gateway's rdma_cm.
 * ======================
 *
 * For each request of the guest the gateway connects to the array, and gives
 * the guest the array's answer.  The end of either connection ends the other,
 * and the array's is always the first to go.
 *
 * Place: the main loop calls connections_run() when one of the descriptors of
 * connections_init() is readable, and after the time that it has returned.
 *
 * Trust: a request names its array, which counts only if the agent has given
 * a route to it. */

#include "wire/gateway-msg.h"

#define CONNECTIONS_N_FDS 2

void connections_init(int fds[CONNECTIONS_N_FDS]);
void connections_configure(const struct gateway_config *);
int connections_run(void);
bool connections_are_timed(void);
bool connections_time_commands(void);
const struct gateway_status *connections_get_status(void);

#endif /* gateway/connections.h */
