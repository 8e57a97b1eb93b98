/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_BASE_VM_LOG_H
#define FRONTEND_VM_BASE_VM_LOG_H 1

/* The device's lines for the operator.
 * ====================================
 *
 * A guest can cause lines at will, so their rate is limited.  The guest's own
 * errors have a limit apart from all other lines: a program that fails in a
 * loop cannot hide why a migration was refused.  The next line that passes
 * says how many were dropped.
 *
 * Place: every part of the device calls this; it calls the 'log' of the
 * device's configuration.
 *
 * Thread-safety: any thread, with any lock held. */

#include <stdatomic.h>
#include <stdint.h>

struct vm_device;

/* All zeros is a limit that has not been used. */
struct vm_log_limit {
    _Atomic uint64_t paid_ns;   /* When the lines so far are paid for. */
    _Atomic uint32_t n_dropped; /* Since the last line that passed. */
};

void vm_device_log(struct vm_device *, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void vm_log_guest_error(struct vm_device *, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif /* lib/frontend/vm/base/vm-log.h */
