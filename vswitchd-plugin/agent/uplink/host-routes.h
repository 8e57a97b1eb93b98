/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_HOST_ROUTES_H
#define AGENT_HOST_ROUTES_H 1

/* The host's routes from its uplinks' addresses to arrays.
 * ========================================================
 *
 * The kernel answers each question once, as it would for rdma_cm with that
 * source.  After a change of its routes or rules all questions are asked
 * again.  A host without arrays asks none, and hears of no change.
 *
 * Place: registry.c gives host_routes_find() to the path decision, and the
 * main loop has the paths decided anew when host_routes_run() says so.
 *
 * Thread-safety: one thread. */

#include <stdint.h>

struct hca_gid;
struct path_route;

void host_routes_find(const struct hca_gid *from, const uint8_t to[16],
                      struct path_route *);
bool host_routes_run(void);
void host_routes_wait(void);
void host_routes_destroy(void);

#endif /* agent/uplink/host-routes.h */
