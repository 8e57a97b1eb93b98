/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_MIGRATION_H
#define FRONTEND_VM_MIGRATION_MIGRATION_H 1

/* The device's part in saving, restoring and moving a VM.
 * =======================================================
 *
 * Writes to the guest's RAM are tracked from the moment at which the
 * hypervisor may begin to copy it.  After an untracked write the VM cannot be
 * saved.
 *
 * An action that returns REFUSAL_PENDING has changed nothing, and is to be
 * taken again when the agent has answered.
 *
 * Place: these are actions of life/vm-life.c.  The carrier asks for the image.
 *
 * Thread-safety: the device's thread.
 *
 * Trust: an image is as untrusted as the guest. */

#include <stddef.h>
#include <stdint.h>

#include "frontend/vm/abi.h"
#include "frontend/vm/migration/refusal.h"

struct record_writer;
struct vm_device;

/* What QEMU holds of the PCI function, and does not save.  A part of the
 * format (format.h). */
struct state_pci {
    uint32_t config_address;    /* I/O port 0xcf8. */
    uint32_t reserved;
    uint8_t msix_table[ABI_N_VECTORS][16];
};

/* In the journal's head.  The bytes are truth values. */
struct migration {
    uint64_t image;             /* Its number, while the device is frozen. */
    uint32_t phase;             /* These two are of a struct life_record. */
    uint8_t logging;
    uint8_t has_run;            /* A guest has used this client. */
    uint8_t stale;              /* The image's connections are out of date. */
    uint8_t guest_is_stale;     /* See stale-guest.h. */
};

enum refusal migration_prepare(struct vm_device *);
enum refusal migration_track(struct vm_device *);
enum refusal migration_catch_up(struct vm_device *);
void migration_end_pass(struct vm_device *, uint64_t n_pages, uint64_t ns);
void migration_untrack(struct vm_device *);

enum refusal migration_check_writes(const struct vm_device *);
enum refusal migration_ask_to_save(struct vm_device *);
enum refusal migration_put_image(struct vm_device *, const struct state_pci *,
                                 uint32_t pending, struct record_writer *);
enum refusal migration_take_image(struct vm_device *, const void *bytes,
                                  size_t size, struct state_pci *);
void migration_end_request(struct vm_device *);
void migration_fail_stale(struct vm_device *);

#endif /* lib/frontend/vm/migration/migration.h */
