/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_GATEWAY_MSG_H
#define WIRE_GATEWAY_MSG_H 1

/* The messages between the agent and an NVMe gateway.
 * ===================================================
 *
 * Each side sends its whole state, as one packet on a Unix socket, after
 * connecting and after each change.  A packet ends with its last element.  A
 * gateway exits when it has neither an agent nor a link.
 *
 * Version 1, of release 0.7.0, differs only in that a link ends before
 * 'is_live'.  The agent speaks the version that it has started the gateway
 * with.  A gateway answers in the version of its last configuration, and in
 * version 1 before the first.
 *
 * Integers are in host order, and addresses are GIDs.
 *
 * Trust: a guest or an array may have taken the gateway over.  The agent shows
 * a status to operators, and charges it to the gateway's own VM. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GATEWAY_MSG_VERSION 2
#define GATEWAY_MSG_OLDEST_VERSION 1

#define GATEWAY_LISTEN_FD 3     /* Inherited: the agent connects to it. */
#define GATEWAY_PORT 4420       /* Of rdma_cm, for redirected requests. */
#define GATEWAY_MAX_ROUTES 2048
#define GATEWAY_MAX_LINKS 1024

/* The VM may reach 'array', from the host's address 'source'. */
struct gateway_route {
    uint8_t array[16];
    uint8_t source[16];
    uint32_t traffic_class;
};

/* From the agent.  A new link takes the first route to its array, and ends
 * when that route is no longer listed. */
struct gateway_config {
    uint32_t version;
    uint32_t n_routes;
    uint64_t max_pinned;        /* Bytes, for all links. */
    uint8_t gid[16];            /* Of the gateway's port. */
    struct gateway_route routes[GATEWAY_MAX_ROUTES];
};

/* One NVMe queue.  A QP number is 0 until the link is connected. */
struct gateway_link {
    struct gateway_route route;
    uint16_t port;              /* The array's. */
    uint16_t queue;             /* NVMe's number; 0 is the admin queue. */
    uint32_t qpn;               /* On the gateway's port. */
    uint32_t hca_qpn;           /* On the adapter. */
    uint32_t array_qpn;
    uint32_t is_live;           /* 1 once the guest has a good response. */
    uint64_t subsystem;         /* A hash of its Connect command's NQNs. */
};

/* From the gateway. */
struct gateway_status {
    uint32_t version;
    uint32_t n_links;
    uint64_t pinned;            /* Bytes. */
    uint32_t n_failures;        /* Links that were refused or have failed. */
    uint32_t listens;           /* 1 once it takes requests. */
    char failure[256];          /* The last one, as a sentence. */
    struct gateway_link links[GATEWAY_MAX_LINKS];
};

_Static_assert(sizeof(struct gateway_route) == 36, "wire format");
_Static_assert(sizeof(struct gateway_link) == 64, "wire format");
_Static_assert(offsetof(struct gateway_link, is_live) == 52, "version 1");
_Static_assert(offsetof(struct gateway_config, routes) == 32, "wire format");
_Static_assert(offsetof(struct gateway_status, links) == 280, "wire format");

static inline bool
gateway_msg_is_known(uint32_t version)
{
    return version >= GATEWAY_MSG_OLDEST_VERSION
           && version <= GATEWAY_MSG_VERSION;
}

static inline size_t
gateway_link_size(uint32_t version)
{
    return version == 1 ? offsetof(struct gateway_link, is_live)
                        : sizeof(struct gateway_link);
}

static inline uint64_t
gateway_config_size(const struct gateway_config *config)
{
    return offsetof(struct gateway_config, routes)
           + (uint64_t) config->n_routes * sizeof *config->routes;
}

static inline uint64_t
gateway_status_size(const struct gateway_status *status)
{
    return offsetof(struct gateway_status, links)
           + (uint64_t) status->n_links * gateway_link_size(status->version);
}

#endif /* lib/wire/gateway-msg.h */
