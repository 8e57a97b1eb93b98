/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_HELD_H
#define AGENT_FAR_HELD_H 1

/* Endpoints of other hosts: how messages name them, and checks that the
 * sending host owns the port and GID that it names.
 *
 * Place: asked by all that handle other hosts' messages.
 *
 * Trust: the database says who holds a port and its GIDs, not the host. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/peer/far-json.h"
#include "agent/port/session.h"
#include "wire/port-msg.h"

/* An endpoint of another host.  The strings are borrowed, unless it was filled
 * by far_end_clone(). */
struct far_end {
    char *host;                         /* The name of its host. */
    char *port;                         /* The name of its port. */
    uint8_t session[TICKET_ID_SIZE];    /* Its session, as tickets call it. */
    uint8_t gid[16];                    /* The GID by which it is reached. */
};

struct json *far_end_encode(const struct session *, const uint8_t gid[16]);
bool far_end_decode(struct far_end *, const char *host, const struct json *);
struct far_end far_end_clone(const struct far_end *);
void far_end_uninit(struct far_end *);

struct port *far_held_find_port(const char *bridge, const char *from,
                                const uint8_t gid[16]);
bool far_held_check(const struct port *, enum port_qp_type, const char *host,
                    const char *name, const uint8_t gid[16]);

#endif /* agent/channel/far-held.h */
