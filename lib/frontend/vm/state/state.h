/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_STATE_STATE_H
#define FRONTEND_VM_STATE_STATE_H 1

/* Saving and loading a device.
 * ============================
 *
 *     state.c         freezing, saving, loading and thawing
 *     objects.c       the registers and what commands have made
 *     live.c          what traffic has made of that
 *     connections.c   the same for rdma_cm
 *     recover.c       stands in for live.c after a crash
 *
 * journal/format.h says what is stored.  These files know nothing of how a
 * state travels: between two processes behind one QEMU in the journal, and
 * between two QEMUs in an image (migration/).
 *
 * Thread-safety: the device's thread calls everything.
 *
 * Trust: a state is as untrusted as the guest.  Objects are made again by the
 * guest's own commands, with their checks. */

#include "frontend/vm/journal/describe.h"

/* Functions that load return 0, EBADMSG for a state that cannot be, or another
 * positive errno.  After an error the device can only be closed. */

/* state.c */
void state_freeze(struct vm_device *);
void state_save(struct record_writer *, struct vm_device *);
int state_load(struct vm_device *, const void *bytes, size_t size);
int state_thaw(struct vm_device *);
const char *state_explain(int load_error);

/* objects.c */
int state_load_device(struct vm_device *, const struct records *);
int state_load_objects(struct vm_device *, const struct records *);

/* live.c */
void state_put_live(struct record_writer *, struct vm_device *);
int state_load_live(struct vm_device *, const struct records *);

/* connections.c */
void state_put_connections(struct record_writer *, const struct cm_proxy *);
bool state_is_cm_name(const uint8_t name[PORT_CM_ID_SIZE]);
int state_load_connection(struct cm_proxy *, const struct state_record *);
void state_load_fences(struct vm_device *, const struct records *);

/* recover.c */
[[nodiscard]] int state_recover(struct vm_device *);

#endif /* lib/frontend/vm/state/state.h */
