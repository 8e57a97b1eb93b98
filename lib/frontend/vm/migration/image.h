/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_IMAGE_H
#define FRONTEND_VM_MIGRATION_IMAGE_H 1

/* An image: a saved device, with what it expects of its next host.
 * ================================================================
 *
 * Place: migration.c writes and checks images.
 *
 * Thread-safety: the device's thread.
 *
 * Trust: an image is as untrusted as the guest. */

#include "frontend/vm/state/state.h"

void state_put_image(struct record_writer *, struct vm_device *,
                     const struct state_pci *, uint32_t pending);
const struct state_image *state_check_image(struct vm_device *,
                                            const struct records *);
bool state_check_own_image(struct vm_device *);
bool state_refuse_image(struct vm_device *, int error);
uint64_t state_image_frozen_ns(const struct state_image *);

#endif /* lib/frontend/vm/migration/image.h */
