/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_HELD_H
#define AGENT_FAR_HELD_H 1

/* Is what another host asks for its to ask?
 *
 * Place: asked by all that handle other hosts' messages (agent/far-*.c).
 *
 * Trust: the database says who holds a port and its GIDs, not the host. */

#include <stdbool.h>
#include <stdint.h>

#include "wire/port-msg.h"

struct port;

struct port *far_held_find_port(const char *bridge, const char *from,
                                const uint8_t gid[16]);
bool far_held_check(const struct port *, enum port_qp_type, const char *host,
                    const char *name, const uint8_t gid[16]);

#endif /* agent/channel/far-held.h */
