/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_ENGINE_H
#define VERBS_ENGINE_H 1

/* The engine contract.
 * ====================
 *
 * The core keeps what applications see: queues, states, completions and keys.
 * An engine executes work requests: rc/ and ud/ in software, hca/ on an RDMA
 * device.  The core reaches an engine only through the tables below, and no
 * engine calls another.
 *
 * Place: endpoint/ lists the engines in 'device->engines'.  Every engine
 * receives the device and object operations, in the order of that list, and
 * may leave any of them NULL.  endpoint/ hands the agent's messages to the
 * engines' handlers through struct attach_ops. */

#include <stdbool.h>
#include <stdint.h>

struct channel;
struct device;
struct lane;

/* Operations on a device and its lanes. */
struct engine_device_ops {
    /* The device is opened, or freed.  No other thread uses it. */
    int (*init)(struct device *);
    void (*uninit)(struct device *);

    /* With the mutex held. */
    void (*run)(struct device *);       /* Does deferred work. */
    void (*quiesce)(struct device *);   /* Waits for users of regions that
                                         * hold no lane. */
    void (*lane_added)(struct device *, struct lane *, const struct channel *);

    /* With the lane held, or before other threads can find it. */
    void (*lane_init)(struct lane *);
    void (*lane_quiesce)(struct lane *);        /* Drops cached keys. */
    void (*lane_died)(struct lane *);           /* It lost its transport. */
};

struct engine {
    struct engine_device_ops device;
};

/* Calls operation OP, such as device.run, of each engine that has it. */
#define ENGINES_CALL(DEVICE, OP, ...)                                       \
    for (const struct engine *const *e_ = (DEVICE)->engines; *e_; e_++) {   \
        if ((*e_)->OP) {                                                    \
            (*e_)->OP(__VA_ARGS__);                                         \
        }                                                                   \
    }

/* The same for an operation that returns 0 or a positive errno.  Stops when
 * the variable ERROR, which receives the results, is nonzero. */
#define ENGINES_TRY(ERROR, DEVICE, OP, ...)                                 \
    for (const struct engine *const *e_ = (DEVICE)->engines;                \
         *e_ && !(ERROR); e_++) {                                           \
        (ERROR) = (*e_)->OP ? (*e_)->OP(__VA_ARGS__) : 0;                   \
    }

#endif /* lib/verbs/engine.h */
