/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_SHADOW_PINNER_H
#define HCA_SHADOW_PINNER_H 1

/* Threads that pin a guest's memory.
 * ==================================
 *
 * Registering an untouched GiB takes seconds.  A guest's register accesses
 * need the device's mutex, and QEMU gives up on a reply after 5 s, so two
 * threads that hold no lock make the registrations.  One takes the *urgent*
 * jobs, for which a register access may be waiting, and one the rest.
 *
 * A function that needs a registration starts a job and returns EINPROGRESS.
 * Its caller calls it again when any job has ended: after
 * shadow_pinner_wait(), or as a QP that shadow_pinner_park() has put aside.
 *
 * Place: shadow-bus.c and shadow-mr.c start jobs.  hca/transport/ does too,
 * for connecting its QPs.
 *
 * Life cycle: a thread starts with its first job and ends with the device.
 *
 * Thread-safety: the caller holds the device's mutex and no lane. */

#include <stdint.h>

#include "base/list.h"

struct device;
struct shadow_qp;

#define SHADOW_PINNER_NO_DEADLINE UINT64_MAX

struct shadow_pin_job {
    /* Set by the owner.  'run' is called with no lock held, and returns 0 or a
     * positive errno.  'done' gets that result, with the mutex held. */
    int (*run)(struct shadow_pin_job *);
    void (*done)(struct shadow_pin_job *, int error);

    /* Private. */
    struct list node;           /* In a queue, or in the list of results. */
    bool started;               /* A thread has taken it from its queue. */
    int error;                  /* What 'run' returned, or EINPROGRESS. */
};

int shadow_pinner_start(struct device *, struct shadow_pin_job *, bool urgent);
void shadow_pinner_hurry(struct device *, struct shadow_pin_job *);
void shadow_pinner_cancel(struct device *, struct shadow_pin_job *);

void shadow_pinner_park(struct shadow_qp *);
void shadow_pinner_run(struct device *);
bool shadow_pinner_wait(struct device *, uint64_t deadline_ns);

/* These need no lock. */
uint64_t shadow_pinner_deadline(void);
void shadow_pinner_never_wait(void);
void shadow_pinner_destroy(struct device *);

#endif /* lib/hca/memory/shadow-pinner.h */
