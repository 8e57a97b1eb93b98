/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_MIGRATION_H
#define FRONTEND_VM_MIGRATION_MIGRATION_H 1

/* The device's part in saving, restoring and moving a VM.
 * =======================================================
 *
 *     source                          destination
 *     migration_set_logging(true)
 *     migration_pause()
 *     migration_save() ---- image --> migration_load()
 *                                     migration_resume()
 *
 * A frozen device does not thaw, and a new one does not turn into another.  So
 * a load, and a resume after a save, pass the client to a successor
 * (succession.h), and all that this module must remember is in the journal.
 *
 * Place: carrier.c calls this, which knows nothing of it.
 *
 * Errors: functions that can refuse log cause and remedy, and return false.
 *
 * Thread-safety: the device's thread.
 *
 * Trust: an image is as untrusted as the guest. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "frontend/vm/abi.h"

struct record_writer;
struct vm_device;

/* What QEMU holds of the PCI function, and does not save.  A part of the
 * format (format.h). */
struct state_pci {
    uint32_t config_address;    /* I/O port 0xcf8. */
    uint32_t reserved;
    uint8_t msix_table[ABI_N_VECTORS][16];
};

enum migration_phase {
    MIGRATION_RUNNING,
    MIGRATION_PAUSED,           /* The VM stands, and the device runs. */
    MIGRATION_SAVED,            /* Frozen. */
    MIGRATION_LOADING,          /* The successor is to load the image. */
    MIGRATION_REFUSED,          /* That has failed, or crashed it. */
    MIGRATION_LOADED,           /* Frozen. */
};

/* In the journal's head.  The bytes are truth values. */
struct migration {
    uint64_t image;             /* Its number, while the device is frozen. */
    uint32_t phase;             /* enum migration_phase. */
    uint8_t logging;            /* The hypervisor is copying RAM. */
    uint8_t has_run;            /* A guest has used this client. */
    uint8_t stale;              /* The VM has run since it was saved. */
};

bool migration_set_logging(struct vm_device *, bool on);
void migration_pause(struct vm_device *);
int migration_resume(struct vm_device *);
bool migration_save(struct vm_device *, const struct state_pci *,
                    struct record_writer *);
bool migration_load(struct vm_device *, const void *bytes, size_t size,
                    struct state_pci *);

bool migration_refuse(struct vm_device *, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void migration_note_running(struct vm_device *);
void migration_fail_stale(struct vm_device *);

static inline bool
migration_is_frozen(const struct migration *m)
{
    return m->phase == MIGRATION_SAVED || m->phase == MIGRATION_LOADED;
}

#endif /* lib/frontend/vm/migration/migration.h */
