/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_LIFE_VM_LIFE_H
#define FRONTEND_VM_LIFE_VM_LIFE_H 1

/* Takes the steps of the life cycle (life-cycle.h).
 * =================================================
 *
 * Place: the carrier, the registers, the main loop and a successor's start
 * make events.  The actions are in takeover.c and in the folders below, which
 * make none.
 *
 * Thread-safety: the device's thread. */

#include <stddef.h>

#include "frontend/vm/life/life-cycle.h"

struct state_pci;
struct vm_device;

struct vm_life {
    enum life_state state;
    enum refusal untracked;     /* Why some writes were not tracked. */
    bool has_written;           /* To RAM, perhaps, since the VM's reset. */
    int error;                  /* In LIFE_FAILED, a positive errno. */
};

enum refusal vm_life_handle(struct vm_device *, enum life_event);
enum refusal vm_life_foresee(const struct vm_device *, enum life_event);
enum refusal vm_life_load(struct vm_device *, const void *image, size_t size,
                          struct state_pci *);

bool vm_life_recall(struct vm_device *);
int vm_life_run(struct vm_device *);

#endif /* lib/frontend/vm/life/vm-life.h */
