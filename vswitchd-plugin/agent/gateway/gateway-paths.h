/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_GATEWAY_PATHS_H
#define AGENT_GATEWAY_GATEWAY_PATHS_H 1

/* The NVMe paths that a gateway carries.
 * ======================================
 *
 * A path is all links of a gateway to one subsystem at one address.  Hosts
 * tell each other of paths by rows (gateway-rows.h).  A gateway's binding, and
 * the file of a handover, have a word for each, with fewer facts:
 *
 *     192.0.2.50/89abcdef01234567/live
 *
 * Place: gateways.c and handover.c.  No I/O and no clock.
 *
 * Trust: a status is a gateway's, and a text another host's. */

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>

struct ds;
struct gateway_status;

enum gateway_path_state {
    GATEWAY_PATH_ADMIN,         /* No I/O queue, as for discovery. */
    GATEWAY_PATH_PARTIAL,       /* It may carry I/O, but is not complete. */
    GATEWAY_PATH_SETTLING,      /* It has an admin queue, and the guest has the
                                 * array's acceptance of each I/O queue. */
    GATEWAY_PATH_LIVE,          /* Nothing has changed for long since then. */
    GATEWAY_PATH_UNKNOWN,       /* It may be in any of those states. */
};

struct gateway_path {
    struct in6_addr array;
    uint64_t subsystem;         /* As in struct gateway_link. */
    enum gateway_path_state state;

    /* All are 0 in a word. */
    uint32_t ana;               /* enum gateway_ana. */
    uint32_t n_queues;
    uint64_t n_bytes;           /* That its links pin, beside their pool. */
};

size_t gateway_paths_find(const struct gateway_status *, int64_t settled_ms,
                          struct gateway_path **);
size_t gateway_paths_parse(const char *, struct gateway_path **);
bool gateway_path_equals(const struct gateway_path *,
                         const struct gateway_path *);
void gateway_path_format(const struct gateway_path *, struct ds *);

const char *gateway_path_state_name(enum gateway_path_state);
enum gateway_path_state gateway_path_state_from_string(const char *);

#endif /* agent/gateway/gateway-paths.h */
