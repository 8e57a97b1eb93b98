/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_DUMMY_H
#define TRANSPORT_DUMMY_H 1

/* A transport with faults on request.
 * ===================================
 *
 * Wraps another transport's lane and, as its controls say, drops messages,
 * delays them, lets their payload trickle in or cuts the lane.  It never
 * completes, acknowledges or invents anything: what arrives is what the peer
 * sent, in the order sent.  So a core that loses, doubles or reorders
 * something over it is to blame itself.
 *
 *     core -> dummy send -> [dropped?] -> inner send ... inner peek
 *                                                -> [held back?] -> core
 *
 * Place: tests/conformance/ puts it between the core and memcpy by linking
 * with --wrap=memcpy_lane_open; it is in no product.
 *
 * Thread-safety: the lane's, as for every transport.  Controls are atomics
 * and may be changed by any thread at any time. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct transport_lane;

/* Faults, for all lanes that were given these controls. */
struct dummy_control {
    _Atomic uint32_t drop_every;        /* Drop every Nth message; 0: none. */
    _Atomic uint32_t drop_per_mille;    /* Drop so many of 1000, at random. */
    _Atomic uint32_t seed;              /* Of lanes opened from now on. */
    _Atomic uint32_t delay_polls;       /* Each message is seen by the Nth
                                         * look at it; 0: at once. */
    _Atomic uint32_t trickle;   /* Most bytes of a payload that come between
                                 * two looks, as on a stream; 0: all. */
    _Atomic uint32_t stall_at;  /* With 'trickle': bytes of a payload after
                                 * which no more comes; 0: all comes. */
    _Atomic bool cut;           /* Nothing passes, either way; what is sent
                                 * is lost, and always something pending. */

    /* What happened so far. */
    _Atomic uint32_t taken;     /* Bytes copied of the last payload in pieces.
                                 * Release: whoever reads it sees them. */
    _Atomic uint64_t n_sent;            /* Given to us, with those dropped. */
    _Atomic uint64_t n_dropped;
    _Atomic uint64_t n_delayed;         /* Looks that did not see. */
    _Atomic uint64_t n_partial;         /* Copies that took less. */
    _Atomic uint64_t n_misread;         /* Copies that did not go on where
                                         * the one before stopped. */
};

int dummy_lane_wrap(struct transport_lane *inner, struct dummy_control *,
                    struct transport_lane **);

#endif /* tests/support/dummy.h */
