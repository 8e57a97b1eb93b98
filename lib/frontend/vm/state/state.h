/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_STATE_STATE_H
#define FRONTEND_VM_STATE_STATE_H 1

/* Saving and loading a device.
 * ============================
 *
 *     format.h        what is stored
 *     records.c       its framing
 *     objects.c       the registers and what commands have made
 *     live.c          what traffic has made of that
 *     connections.c   the same for rdma_cm
 *     state.c         freezing, saving, loading and thawing
 *
 * These know nothing of how a state travels.  Between two processes behind one
 * QEMU it does so by reload/, where recover.c stands in for live.c after a
 * crash.  Between two QEMUs it does so in an image, by migration/.
 *
 * Thread-safety: the device's thread calls everything.
 *
 * Trust: a state is as untrusted as the guest.  Objects are made again by the
 * guest's own commands, with their checks. */

#include "frontend/vm/state/records.h"

/* Functions that load return 0, EBADMSG for a state that cannot be, or another
 * positive errno.  After an error the device can only be closed. */

/* state.c */
void state_freeze(struct vm_device *);
void state_put_saved(struct record_writer *, struct vm_device *);
int state_load(struct vm_device *, const void *bytes, size_t size);
int state_thaw(struct vm_device *);

/* objects.c */
void state_describe_device(const struct vm_device *, struct state_device *);
enum state_kind state_kind_of(const struct vm_object *);
void state_put_object(struct record_writer *, const struct vm_object *);
enum state_version state_version_of(const struct vm_device *);
void state_put_objects(struct record_writer *, const struct vm_device *);
int state_load_device(struct vm_device *, const struct records *);
int state_load_objects(struct vm_device *, const struct records *);

/* live.c */
void state_put_live(struct record_writer *, struct vm_device *);
int state_load_live(struct vm_device *, const struct records *);

/* connections.c */
void state_put_connections(struct record_writer *, const struct cm_proxy *);
int state_load_connection(struct cm_proxy *, const struct state_record *);

/* migration/image.c */
void state_put_image(struct record_writer *, struct vm_device *,
                     const struct state_pci *, uint32_t pending);
const struct state_image *state_check_image(struct vm_device *,
                                            const struct records *);
bool state_refuse_image(struct vm_device *, int error);
uint64_t state_image_frozen_ns(const struct state_image *);

/* reload/recover.c */
void state_recover(struct vm_device *);

#endif /* lib/frontend/vm/state/state.h */
