/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_BINDING_H
#define VERBS_BINDING_H 1

/* Binding numbers of a connected QP.
 * ==================================
 *
 * A QP takes a new number each time it asks the agent for a peer.  CONNECT
 * carries the number to the agent, BOUND hands it to the peer, and the peer
 * puts it into each message and execution mark (wire/chan-msg.h).  A message
 * with the QP's present number therefore proves that the agent has bound the
 * present request, and one with another number is of a past connection.
 *
 * A peer or an agent that does not know binding numbers leaves 'peer' at 0,
 * and such a peer's messages have number 0, which matches every binding.
 *
 * Place: path/channel.c sets the numbers, the RC engine sends 'peer', and the
 * lane checks 'own'.
 *
 * Thread-safety: see the members. */

#include <stdatomic.h>
#include <stdint.h>

struct binding {
    /* Written under the device's mutex, read under any lane's lock. */
    _Atomic uint8_t own;        /* 0 while the QP asks for no peer. */
    _Atomic bool awaited;       /* The BOUND for 'own' has not arrived. */

    /* Guarded by the lock of the QP's lane. */
    uint8_t peer;               /* The peer's 'own', or 0 if unknown. */
};

static inline uint8_t
binding_own(const struct binding *binding)
{
    return atomic_load_explicit(&binding->own, memory_order_relaxed);
}

/* Returns true if a message or mark with 'peer_number' may be taken. */
static inline bool
binding_accepts(const struct binding *binding, unsigned int peer_number)
{
    if (__builtin_expect(peer_number == binding_own(binding), 1)) {
        return true;
    }
    return !peer_number;
}

#endif /* lib/verbs/binding.h */
