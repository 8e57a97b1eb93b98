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
 * A gateway speaks the version of its own release, and outlives an upgrade of
 * the agent.
 *
 * Integers are in host order, and addresses are GIDs.
 *
 * Trust: a guest or an array may have taken the gateway over.  The agent shows
 * a status to operators, and charges it to the gateway's own VM. */

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "wire/path-cause.h"

#define GATEWAY_MSG_VERSION 3

#define GATEWAY_LISTEN_FD 3     /* Inherited: the agent connects to it. */
#define GATEWAY_PORT 4420       /* Of rdma_cm, for redirected requests. */
#define GATEWAY_MAX_ROUTES 2048
#define GATEWAY_MAX_LINKS 1024
#define GATEWAY_MAX_ACCOUNTS 32
#define GATEWAY_MAX_ENDS 64
#define GATEWAY_NQN_SIZE 256    /* With nulls up to the end, at least one. */

/* What the links to one address and port share at least. */
#define GATEWAY_POOL_BYTES (1280 << 10)

/* Which namespaces a path reaches by Asymmetric Namespace Access.  Any higher
 * value stands for one set of groups that are not accessible. */
enum gateway_ana {
    GATEWAY_ANA_UNTOLD,
    GATEWAY_ANA_ALL,
    GATEWAY_ANA_NONE,
    GATEWAY_ANA_SOME,           /* Not all, and nothing more is known. */
};

/* The VM may reach 'array', from the host's address 'source'. */
struct gateway_route {
    uint8_t array[16];
    uint8_t source[16];
    uint16_t traffic_class;
    uint16_t is_ending;         /* 1: a handover ends its links. */
};

/* The gateway is to connect an admin queue, and to end it without a command.
 * Another 'serial' ends that attempt. */
struct gateway_probe {
    uint32_t serial;            /* 0: no attempt. */
    uint32_t port;
    uint8_t array[16];
};

/* From the agent.  A new link takes the first route to its array.  It ends at
 * once when that route is no longer listed.  While the route 'is_ending', the
 * links to that array pass no new command, and end when no write is open.
 *
 * A link that does not fit into 'max_pinned' waits, and is listed meanwhile.
 * It is refused if gateway_status_need() exceeds 'room'.
 *
 * A Connect command waits until 'nqn' is its host NQN.  Its link ends if there
 * is a 'refusal' then.
 *
 * Release 0.9.0 takes the two members after 'nqn' for its end.  An NQN has at
 * most 223 bytes, so its agent sends zeros there, and its gateway ignores the
 * values. */
struct gateway_config {
    uint32_t version;
    uint32_t n_routes;
    uint64_t max_pinned;        /* Bytes, for all links and pools. */
    uint8_t gid[16];            /* Of the gateway's port. */
    uint64_t room;              /* What the VM's other gateways leave. */
    char refusal[200];          /* Why the VM may not use 'nqn', or empty. */
    char nqn[GATEWAY_NQN_SIZE - 16];    /* Of a status. */
    uint64_t takes_ends;        /* 1: gateway_ends may follow a status. */
    uint64_t max_rate;          /* The VM's, in bits a second; 0: no limit. */
    struct gateway_probe probe;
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
    uint32_t n_bytes;           /* What it pins, or will, beside its pool. */

    /* enum gateway_ana.  Of an admin queue: by the guest's last ANA log.  Of
     * an I/O queue: GATEWAY_ANA_SOME if ANA has refused its last command. */
    uint32_t ana;

    /* CLOCK_MONOTONIC at the last change of 'is_live' or 'ana'.  For an admin
     * queue also at the end of one of its I/O queues. */
    int64_t changed_ms;

    /* Of an I/O queue: the whole seconds for which the array has had the
     * oldest command that it has not answered. */
    uint32_t oldest_s;
    uint32_t reserved;
};

enum gateway_step {
    GATEWAY_STEP_ADDRESS,
    GATEWAY_STEP_ROUTE,
    GATEWAY_STEP_CONNECT,
    GATEWAY_N_STEPS
};

/* How far the probe with 'serial' has come. */
struct gateway_progress {
    uint32_t serial;
    uint32_t n_done;            /* Steps that have succeeded... */
    uint32_t step_us[GATEWAY_N_STEPS];  /* ...and their times. */
    char failure[172];          /* Of the next step, or empty. */
};

enum gateway_op { GATEWAY_READ, GATEWAY_WRITE, GATEWAY_OTHER, GATEWAY_N_OPS };

/* Sums over the commands of I/O queues that are done. */
struct gateway_work {
    uint64_t n_commands[GATEWAY_N_OPS];
    uint64_t n_bytes[GATEWAY_N_OPS];
    uint64_t array_ns;          /* From passing a command to its reply. */
    uint64_t gateway_ns;        /* The rest, until the guest has the reply. */
};

/* The work for one array.  It keeps its place in the status. */
struct gateway_account {
    uint8_t array[16];
    struct gateway_work total;  /* Of this process. */
    struct gateway_work recent; /* In the status's 'recent_ms'. */
};

/* From the gateway. */
struct gateway_status {
    uint32_t version;
    uint32_t n_links;
    uint64_t pinned;            /* Bytes. */
    uint32_t n_failures;        /* Links that were refused or have failed. */
    uint32_t listens;           /* 1 once it takes requests. */
    char failure[256];          /* The last one, as a sentence. */
    char nqn[GATEWAY_NQN_SIZE]; /* The last that a Connect has waited for. */
    struct gateway_progress progress;
    int64_t counted_ms;         /* CLOCK_MONOTONIC, about once a second... */
    uint32_t recent_ms;         /* ...and the time since the last such. */
    uint32_t n_accounts;        /* Further arrays are not counted. */
    struct gateway_account accounts[GATEWAY_MAX_ACCOUNTS];
    struct gateway_link links[GATEWAY_MAX_LINKS];
};

/* How the last link to each address has ended.  An address keeps its place,
 * and further ones are left out.  In a packet it follows the status's last
 * link. */
struct gateway_ends {
    struct gateway_end {
        uint8_t array[16];
        uint32_t serial;        /* Changes with each end; 0: unused. */
        uint32_t cause;         /* enum path_cause. */
    } all[GATEWAY_MAX_ENDS];
};

static_assert(sizeof(struct gateway_ends) == 1536, "wire format");
static_assert(sizeof(struct gateway_route) == 36, "wire format");
static_assert(sizeof(struct gateway_link) == 88, "wire format");
static_assert(offsetof(struct gateway_config, probe) == 496, "wire format");
static_assert(offsetof(struct gateway_config, routes) == 520, "wire format");
static_assert(offsetof(struct gateway_status, links) == 5352, "wire format");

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
           + (uint64_t) status->n_links * sizeof *status->links;
}

/* Adds to '*sum' what 'now' has more than 'before'. */
static inline void
gateway_work_add(struct gateway_work *sum, const struct gateway_work *now,
                 const struct gateway_work *before)
{
    for (size_t i = 0; i < GATEWAY_N_OPS; i++) {
        sum->n_commands[i] += now->n_commands[i] - before->n_commands[i];
        sum->n_bytes[i] += now->n_bytes[i] - before->n_bytes[i];
    }
    sum->array_ns += now->array_ns - before->array_ns;
    sum->gateway_ns += now->gateway_ns - before->gateway_ns;
}

/* Do 'a' and 'b' share a pool? */
static inline bool
gateway_link_is_beside(const struct gateway_link *a,
                       const struct gateway_link *b)
{
    return a->port == b->port
           && !memcmp(a->route.array, b->route.array, sizeof a->route.array);
}

/* Returns the bytes that the links of 'status' need with minimal pools. */
static inline uint64_t
gateway_status_need(const struct gateway_status *status)
{
    uint64_t need = 0;

    for (uint32_t i = 0; i < status->n_links; i++) {
        const struct gateway_link *link = &status->links[i];
        uint32_t j = i;

        while (j && !gateway_link_is_beside(link, &status->links[j - 1])) {
            j--;
        }
        need += link->n_bytes + (uint64_t) (j ? 0 : GATEWAY_POOL_BYTES);
    }
    return need;
}

#endif /* lib/wire/gateway-msg.h */
