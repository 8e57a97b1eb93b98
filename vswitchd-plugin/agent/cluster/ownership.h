/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_OWNERSHIP_H
#define AGENT_CLUSTER_OWNERSHIP_H 1

/* Which host has a port that follows its VM.
 * ==========================================
 *
 * Each host of the port's list binds it and keeps a number, its turn, which
 * only grows.  The port is down on a host whose turn is odd.
 *
 *     h1  2 --- saves the VM --> 3
 *     h2  1 ---------------------+--- runs the VM --> 4
 *
 * A host makes its turn odd by itself, at once.  It makes it even only by a
 * transaction that verifies all bindings, and believes that only when the
 * database shows it.  If it takes the port from a dead host, the transaction
 * also verifies that host's heartbeat.  So the port is never up on two live
 * hosts; tests/unit/agent/test-ownership.c checks that on a model.
 *
 * Place: remote-ports.c has the bindings read, cluster-rows.c has this host's
 * written, and agent/port/mobility.c acts on the result.
 *
 * Life cycle: pointers are good until the next remote_ports_update().
 *
 * Trust: only hosts that an operator has listed count. */

#include <stddef.h>
#include <stdint.h>

#include "sset.h"

struct claim;
struct ovsdb_idl;
struct pvrec_port_binding;
struct scope;
struct smap;

/* What this host says of the port.  All zeros for other ports, but 'image'. */
struct turn {
    uint64_t number;
    uint64_t image;             /* Of the saved VM that is awaited, or 0. */
    bool in_use;                /* By a VM or a program. */
    bool wanted;                /* A VM runs here, and 'number' is odd. */
    bool is_early;              /* 'wanted' for a VM that has yet to boot.
                                 * The database does not have this. */
    bool moving;                /* Peers are to wait for the VM. */
};

/* What the database says. */
struct ownership {
    char *holder;               /* The host with the highest turn, or NULL. */
    bool holder_is_own;
    bool holder_is_dead;
    bool holder_has_saved;      /* It has a saved VM, perhaps without knowing
                                 * the 'image'. */
    struct turn latest;         /* The holder's. */
    struct turn own;            /* This host's. */
    bool own_counts;            /* This host has a binding that could hold. */
    bool wanted_elsewhere;      /* By a host that is alive. */
    bool has_standby;           /* In use here, and bound elsewhere too. */

    /* What the VM would lose on a move (common/port-terms.h), or NULL. */
    char *loss_elsewhere;       /* From this host to some other. */
    char *loss_here;            /* From the holder to this host. */

    /* If this host is the holder: the others that could take its VM. */
    struct sset destinations;
    bool is_faulty_elsewhere;   /* Some other could not, for that reason. */
};

static inline bool
turn_is_over(const struct turn *turn)
{
    return turn->number & 1;
}

/* Has the holder let the port go for a saved VM? */
static inline bool
ownership_awaits_image(const struct ownership *o)
{
    return turn_is_over(&o->latest)
           && (o->latest.image || o->holder_has_saved);
}

void ownership_forget(const struct scope *);
const struct claim *ownership_read(const struct pvrec_port_binding *const[],
                                   struct claim *, size_t n,
                                   const char *requested_host,
                                   const char *own_name);
const struct ownership *ownership_lookup(const char *bridge, const char *port);
bool ownership_has_standbys(void);
void ownership_write(const struct ovsdb_idl *,
                     const struct pvrec_port_binding *, struct turn *,
                     struct smap *options);

#endif /* agent/cluster/ownership.h */
