/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_GUARD_FORECAST_H
#define CTL_GUARD_FORECAST_H 1

/* What the agents will decide for a connection, once they have a change.
 * ======================================================================
 *
 * A forecast builds the state that agent/path/ decides on, from the
 * definitions and the hosts' reports, and asks the agents' own rules.
 *
 * An agent takes a change in two steps.  It obeys the cluster's rows at once:
 * VLANs, lists, groups, native endpoints and the switch's path.  Options, a
 * port's path, uplinks and the copy of a list follow through the host's own
 * database, and other hosts hear of those still later.  A connection lasts
 * only if it has a path in each of these states.  Datagrams need only the
 * last.
 *
 * Place: connections.c.
 *
 * Life cycle: a forecast borrows the snapshots of its change.
 *
 * Thread-safety: one thread.
 *
 * Trust: hosts write the reports. */

#include <netinet/in.h>
#include <stdint.h>

struct change;
struct port_state;

enum connection_kind {
    CONNECTION_QP,
    CONNECTION_DATAGRAMS,
    CONNECTION_NVME,            /* From a gateway to an array. */
};

/* As a row of Live_Connection.  The ports are bound before the change. */
struct connection {
    enum connection_kind kind;
    const struct port_state *port;
    const struct port_state *peer;      /* NULL: a native endpoint. */
    const char *host;           /* The port's, or its gateway's. */
    struct in6_addr gid;        /* Zeros: any that the port has. */
    struct in6_addr peer_gid;   /* Zeros: 'peer', whatever its addresses. */
    const char *uplink;         /* That leads to a native endpoint, or NULL. */
    uint16_t wire_vlan;         /* Of a gateway's 'gid'. */
    bool lacks_adapter;         /* No adapter is known to carry it. */
};

struct outlook {
    enum {
        OUTLOOK_LASTS,
        OUTLOOK_ENDS,
        OUTLOOK_UNSURE,         /* Only a host can tell, afterwards. */
        OUTLOOK_IMPOSSIBLE,     /* It has no path before the change either. */
    } verdict;
    const char *cause;          /* A constant; NULL if it lasts. */
};

struct forecast *forecast_create(const struct change *);
void forecast_destroy(struct forecast *);

struct outlook forecast_judge(const struct forecast *,
                              const struct connection *);

#endif /* ctl/guard/forecast.h */
