/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_JOURNAL_DESCRIBE_H
#define FRONTEND_VM_JOURNAL_DESCRIBE_H 1

/* Records of what the guest's register writes and commands have made.
 * ===================================================================
 *
 * Place: journal.c notes each change, and state/state.c saves all of them.
 * state/objects.c loads the records.
 *
 * Thread-safety: the device's thread. */

#include "frontend/vm/journal/records.h"

struct conn;

void state_describe_device(const struct vm_device *, struct state_device *);
const struct vm_table *state_table_of(const struct vm_device *,
                                      enum state_kind);
enum state_kind state_kind_of(const struct vm_object *);
size_t state_list_size(const struct vm_mr *, bool may_have_runs);
void state_put_object(struct record_writer *, const struct vm_object *,
                      bool may_have_runs);
void state_put_objects(struct record_writer *, const struct vm_device *,
                       bool may_have_runs);
void state_put_connection(struct record_writer *, const struct conn *,
                          uint64_t key);
void state_put_port_id(struct record_writer *, const struct vm_device *,
                       enum state_kind);
uint64_t state_get_port_id(const struct records *, enum state_kind);
void state_put_fence(struct record_writer *, const struct vm_qp *);
enum state_version state_version_of(const struct vm_device *);

#endif /* lib/frontend/vm/journal/describe.h */
