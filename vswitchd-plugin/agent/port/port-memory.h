/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_MEMORY_H
#define AGENT_PORT_MEMORY_H 1

/* What the next agent is to know of a port.
 * =========================================
 *
 * Programs outlive an agent, and come back to a port with the addresses that
 * it had.  Most of that follows from the database.  What does not is in
 * '<rundir>/pvrdma/.<port>.json', beside the port's directory, where no guest
 * can write:
 *
 *     {"version": 2, "companion": "tap1", "companion_mac": "02:...",
 *      "refused": true, "vm": true, "turn": 3, "image": 4711, "id": 17,
 *      "former_id": 5, "surveying": true, "kept_peers": "vm2,::ffff:10.0.0.9",
 *      "qemu": "blocked",
 *      "host_nqns": "nqn.2027-01.example:a,nqn.2027-01.example:b"}
 *
 * Each member is optional.  Releases up to 0.9.0 wrote no "version", which
 * counts as 1, and they ignore that member.  A later version is not read.
 *
 * An agent also leaves the file of the name ".agent", which no port can have.
 * Release 0.9.0 removes that at its start, like those of all unknown ports.
 *
 * Place: agent/port/port.c.  A file that is no such thing counts as none. */

#include <stdbool.h>

#include "common/qemu-verdict.h"
#include "packets.h"

struct sset;

#define PORT_MEMORY_VERSION 2

struct port_memory {
    bool refused;               /* Another port was left one of its GIDs. */
    bool for_vm;                /* It has, or last had, a trusted VM. */
    enum vm_qemu qemu;          /* Of that VM. */
    uint64_t turn, image;       /* As in agent/cluster/ownership.h. */
    uint64_t id, former_id;     /* The last two that a VM was told. */
    char *host_nqns;            /* Owned; as in struct port. */
    bool is_surveying;          /* As in struct reprieve. */
    char *kept_peers;           /* Owned; its peers with commas, or NULL. */
    char *companion;            /* Owned; NULL: it had no MAC from one. */
    struct eth_addr companion_mac;
};

void port_memory_init(const char *dir);
void port_memory_load(const char *port, struct port_memory *);
int port_memory_save(const char *port, const struct port_memory *);
bool port_memory_is_marked(void);
void port_memory_mark(void);
void port_memory_reconcile(const struct sset *ports);

#endif /* agent/port/port-memory.h */
