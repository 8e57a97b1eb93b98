/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_MSIX_H
#define FRONTEND_VM_MIGRATION_MSIX_H 1

/* The MSI-X table, which QEMU emulates and does not save.
 * =======================================================
 *
 * The device reads the table through qtest, and writes it back after a load.
 * QEMU may answer no qtest command between a stop and the save.  So the table
 * is read after each change that the device hears of, as well as at a stop.  A
 * guest masks a vector while it changes the vector's message.
 *
 * Place: pci.c reports changes, and the carrier asks for the table.
 *
 * Thread-safety: the device's thread. */

#include <stdint.h>

#include "frontend/vm/migration/migration.h"
#include "frontend/vm/migration/qtest.h"

struct msix {
    struct qtest qtest;
    bool restoring;             /* 'qtest' is still writing the table back. */
    bool reads_stop;            /* A read was started at the present stop. */
    bool has_recent_pci;        /* The table was read after its last change. */
};

void msix_set_qtest_fd(struct vm_device *, int fd);
void msix_run_qtest(struct vm_device *);
void msix_note_change(struct vm_device *);
void msix_note_stop(struct vm_device *);
enum refusal msix_get(struct vm_device *, struct state_pci *,
                      uint32_t *pendingp);
void msix_update_interrupts(struct vm_device *);

#endif /* lib/frontend/vm/migration/msix.h */
