/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_DENIALS_H
#define AGENT_PORT_DENIALS_H 1

/* Connections that the switch refused.
 * ====================================
 *
 * A refused program only sees a timeout, and its QPs vanish with it.  Each
 * refusal therefore leaves a line in the history and the log, and a count in
 * its port.  Endpoints and hosts retry, so the caller names the attempt by a
 * hash, and the last DENIALS_REMEMBERED attempts are not recorded again.
 *
 * Place: wherever a connection, a datagram's destination, a group's member or
 * an rdma_cm request gets no path.  port/refusals.h counts limits. */

#include <stdint.h>

#include "wire/port-msg.h"

struct port;

#define DENIALS_REMEMBERED 16384

struct denial {
    const struct port *port;    /* Of this host. */
    const char *kind;           /* "RC", "UD", "multicast", "rdma_cm"... */
    const uint8_t *peer_gid;    /* 16 bytes. */
    const char *from_host;      /* The host that asked; NULL: 'port' did. */
    bool from_native;           /* A native endpoint asked instead. */
    uint32_t attempt;           /* The same for each retry. */
};

void denials_add(const struct denial *, const char *reason);
void denials_explain(const struct denial *, enum port_qp_type,
                     const char *fallback);

#endif /* agent/port/denials.h */
