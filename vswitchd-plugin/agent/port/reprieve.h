/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_REPRIEVE_H
#define AGENT_PORT_REPRIEVE_H 1

/* The peers that a port keeps from an agent of release 0.9.0.
 * ===========================================================
 *
 * That release left ports open that separation.h closes.  A running disk must
 * survive the upgrade, including its later reconnections, so such a port keeps
 * the peers that it was using, and gets no others.
 *
 * A new agent learns the connections only as the endpoints come back, and so
 * does the host to which a VM moves.  The port is therefore as open as before
 * for REPRIEVE_MS, and the peers that it has then are kept.  They are dropped
 * once nothing has used the port for as long, which outlasts the restart of a
 * device.  Neither time runs while the port's VM is elsewhere.
 *
 * Place: separation.c begins a reprieve, and agent/report/kept-peers.c steps
 * it.  The path rules read the peers.
 *
 * Thread-safety: pure functions. */

#include "sset.h"

#define REPRIEVE_MS 10000

struct reprieve {
    bool is_surveying;          /* The peers are yet to be found. */
    struct sset peers;          /* As in common/peer-list.h. */
    long long int due;          /* Of the next step; LLONG_MAX: none. */
};

enum reprieve_step {
    REPRIEVE_WAITS,
    REPRIEVE_SURVEYED,          /* The caller adds the peers now. */
    REPRIEVE_ENDED,
};

void reprieve_init(struct reprieve *);
void reprieve_uninit(struct reprieve *);

bool reprieve_is_active(const struct reprieve *);
bool reprieve_set(struct reprieve *, bool is_surveying,
                  const struct sset *peers);
enum reprieve_step reprieve_step(struct reprieve *, bool is_here, bool is_used,
                                 long long int now);

#endif /* agent/port/reprieve.h */
