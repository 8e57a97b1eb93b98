/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_TICKET_H
#define AGENT_TICKET_H 1

/* Tickets, and the host's key.
 * ============================
 *
 * Each lease and each channel carries a ticket: a body that says what was
 * granted and a MAC over it with a key that only this host's agents know.  An
 * agent that was restarted knows nothing; endpoints present their tickets and
 * get listed again.  Nobody can claim what it did not hold.
 *
 * The key is 32 random bytes in '<rundir>/pvrdma/host.key', mode 0600, made
 * by the first agent and kept as long as the run directory.  Namespace ids
 * and ports' identities in tickets come from it too, so they are the same
 * after a restart and mean nothing on another host.
 *
 * Place: agent/handlers.c and agent/channel/channel.c.  Pure but for
 * host_key_load().
 *
 * Trust: a ticket comes from a guest.  ticket_open() first checks the MAC, in
 * constant time, over the copy that the caller took. */

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "wire/port-msg.h"

#define TICKET_VERSION 1
#define TICKET_ID_SIZE 16
#define TICKET_HOST_SIZE 65

struct host_key {
    uint8_t bytes[32];
};

enum ticket_kind {
    TICKET_LEASE = 1,
    TICKET_CHANNEL = 2,
};

/* Body of a ticket.  Only the agent that made it, and its successors on the
 * host, look inside. */
struct ticket_body {
    uint8_t version;            /* TICKET_VERSION. */
    uint8_t kind;               /* enum ticket_kind. */
    uint8_t lease_kind;         /* enum port_lease_kind; leases only. */
    uint8_t side;               /* Channels only... */
    uint8_t path;
    uint8_t loop;
    uint16_t vlan;              /* Of the port when granted. */
    uint32_t first;             /* Leases only... */
    uint32_t count;
    uint64_t generation;        /* Of the agent that granted. */
    uint64_t namespace_id;      /* Of the port. */
    uint8_t port[TICKET_ID_SIZE];       /* See host_key_port_id(). */
    uint8_t session[TICKET_ID_SIZE];    /* Random. */
    uint8_t peer_port[TICKET_ID_SIZE];  /* Channels only... */
    uint8_t peer_session[TICKET_ID_SIZE];
    uint8_t channel[TICKET_ID_SIZE];    /* Random; the same at both ends. */
    uint64_t shm_size;
    uint8_t peer_gid[16];       /* The first GID that led to it. */
    uint64_t serial;            /* Leases only: no other has it. */
    uint8_t n_lanes;            /* That the channel has; 0: 1. */
    char peer_host[TICKET_HOST_SIZE];   /* Null-terminated; empty: this. */
    uint8_t reserved[6];
    uint64_t uplink;            /* Path hca: host_key_uplink() of this host's;
                                 * 0: older versions did not say.  Path roce:
                                 * the channel's 'roce_link'. */
};

_Static_assert(sizeof(struct ticket_body) == PORT_TICKET_BODY_SIZE, "body");

[[nodiscard]] int host_key_load(const char *path, uid_t trusted,
                                struct host_key *, bool *createdp);
uint64_t host_key_namespace(const struct host_key *, const char *bridge,
                            const char *port);
uint64_t host_key_uplink(const struct host_key *, const char *device,
                         uint8_t port);
void host_key_port_id(const struct host_key *, const char *bridge,
                      const char *port, uint8_t id[TICKET_ID_SIZE]);

void ticket_make(const struct host_key *, const struct ticket_body *,
                 struct port_ticket *);
[[nodiscard]] int ticket_open(const struct host_key *,
                              const struct port_ticket *,
                              struct ticket_body *);

#endif /* agent/util/ticket.h */
