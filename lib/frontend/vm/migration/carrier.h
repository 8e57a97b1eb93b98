/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_CARRIER_H
#define FRONTEND_VM_MIGRATION_CARRIER_H 1

/* Migration under a QEMU whose vfio-user client knows none.
 * =========================================================
 *
 * The VM has an idle vhost-user-fs device, the carrier, and this is its back
 * end.  Once the guest's virtiofs driver has bound it, QEMU gives it a dirty
 * log, tells it when the VM stops and starts, and carries its state.
 *
 *     SET_FEATURES, LOG_ALL   migration_set_logging()
 *     GET_VRING_BASE          migration_pause(), qtest_read_pci()
 *     SET_DEVICE_STATE_FD     migration_save() or migration_load()
 *     CHECK_DEVICE_STATE      their result; qtest_restore_pci() after a load
 *     SET_VRING_ENABLE        migration_resume()
 *     RESET_DEVICE            the same: the stop was the driver's
 *
 * Place: vm-loop.c calls this.
 *
 * Thread-safety: the device's thread.
 *
 * Trust: QEMU may send anything, in any order. */

#include <stdint.h>

#include "frontend/vm/migration/dirty.h"
#include "frontend/vm/migration/migration.h"
#include "frontend/vm/migration/qtest.h"

/* No message tells the device its PCI slot, so the carrier's number of request
 * queues does: one for this slot, two for the next, and so on around the
 * bus. */
#define CARRIER_FIRST_SLOT 0x10
#define CARRIER_N_SLOTS 32

enum carrier_transfer {
    CARRIER_FAILED,
    CARRIER_SAVED,
    CARRIER_LOADING,
};

/* In the journal's head. */
struct carrier_status {
    struct state_pci pci;
    uint8_t has_pci;            /* 'pci' is that of the present stop. */
    uint8_t started;            /* The VM runs, and drives the carrier. */
    uint8_t last_queue;         /* Its highest index. */
    uint8_t transfer;           /* The last one: enum carrier_transfer. */
};

struct carrier {
    int fd;                     /* The vhost-user connection, or -1. */
    struct qtest qtest;
    bool restoring;             /* 'qtest' has yet to finish that. */
    struct dirty_log log;       /* While QEMU reads it. */
    uint64_t flush_ns;          /* When 'log' is due. */
};

void carrier_uninit(struct carrier *);
void carrier_set_fd(struct vm_device *, int fd);
void carrier_set_qtest_fd(struct vm_device *, int fd);

int carrier_run(struct vm_device *, int stop_fd);
void carrier_run_qtest(struct vm_device *);

/* To be called at least this often while there is a log. */
#define CARRIER_FLUSH_MS 20
void carrier_run_log(struct vm_device *);

#endif /* lib/frontend/vm/migration/carrier.h */
