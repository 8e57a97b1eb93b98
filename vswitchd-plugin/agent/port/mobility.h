/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_MOBILITY_H
#define AGENT_PORT_MOBILITY_H 1

/* A port whose VM is saved, or moves between hosts.
 * =================================================
 *
 * Keeps this host's turn (agent/cluster/ownership.h) in step with the port's
 * sessions.  The host lets the port go when its VM is saved, or when nothing
 * uses the port and another host's VM wants it.
 *
 * Each port also remembers the number of its VM's last saved state, until that
 * VM runs again.  An older state must not go on with its connections: its
 * peers would take its new requests for duplicates, and acknowledge them.
 *
 * Place: registry.c keeps it up to date; connect/vm-leave.c brings the
 * device's questions. */

#include <stdint.h>

#include "agent/cluster/ownership.h"
#include "wire/port-msg-vm.h"

struct ds;
struct port;

/* How long the QPs of a VM wait for its port. */
#define MOBILITY_ARRIVAL_MS 60000

struct mobility {
    struct turn turn;
    char *reason;               /* Why the turn keeps it down, or NULL. */
    char *holder;               /* The host that had it last, or NULL. */
    bool has_gone_on;           /* Its VM has run since the agent's start. */

    /* In time_msec(). */
    long long int moved_at;     /* Its holder last changed; 0: never. */
    long long int used_until;   /* It counts as in use. */
    long long int wanted_since; /* When 'turn.wanted' became true. */

    /* The claim of start-claim.h. */
    long long int claimed_until;        /* 0: none; LLONG_MAX: by a QEMU. */
    int64_t holder_alive_at;            /* As first read for it; 0: not yet. */
};

void mobility_uninit(struct mobility *);
void mobility_update(struct port *, const char *own_name);
void mobility_follow_sessions(struct port *);
void mobility_run(void);
void mobility_wait(const struct port *);

enum port_vm_answer mobility_prepare_save(struct port *, uint64_t image,
                                          struct ds *detail);
void mobility_note_saved(struct port *);
enum port_vm_answer mobility_check_arrival(const struct port *, uint64_t image,
                                           struct ds *detail);
void mobility_note_running(struct port *);

#endif /* agent/port/mobility.h */
