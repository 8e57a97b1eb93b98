/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_PROBE_H
#define GATEWAY_PROBE_H 1

/* An attempt to reach an array without the guest.
 * ===============================================
 *
 * It connects an admin queue as a guest's request would, and disconnects.  It
 * sends no command, so the array learns no NQN, and makes no controller.
 *
 * Place: connections.c, whose channel it shares.  One thread. */

#include <rdma/rdma_cma.h>

#include "wire/gateway-msg.h"

void probe_start(struct rdma_event_channel *, const struct gateway_probe *,
                 const struct gateway_route *, struct gateway_progress *);
bool probe_owns(const struct rdma_cm_id *);
void probe_handle_event(const struct rdma_cm_event *,
                        struct gateway_progress *);

#endif /* gateway/probe.h */
