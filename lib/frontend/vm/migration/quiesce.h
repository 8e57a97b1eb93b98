/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_QUIESCE_H
#define FRONTEND_VM_MIGRATION_QUIESCE_H 1

/* The device's questions to the agent about leaving (VM_LEAVE).
 * =============================================================
 *
 * For a reload the device serves on while it asks, again and again.  For a
 * migration QEMU waits for the device, so the device waits for the agent.
 *
 * Place: vm-life.c and migration/migration.c call this; it calls
 * endpoint/handover.h.
 *
 * Thread-safety: the device's thread, but for quiesce_handle_answer(). */

#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "frontend/vm/migration/refusal.h"
#include "wire/port-msg-vm.h"

struct vm_device;

/* Between two questions for a reload. */
#define QUIESCE_ASK_MS 5

struct quiesce {
    _Atomic bool is_granted;      /* The peers wait for another session. */

    /* For a reload. */
    uint64_t deadline_ns;       /* 0: the keeper has not asked. */
    uint64_t ask_ns;            /* When to ask again. */
    _Atomic int refusal;        /* The last one: enum refusal. */

    /* For quiesce_await(). */
    _Atomic uint32_t step;      /* That was asked for last. */
    _Atomic int answer;         /* The last one to 'step'. */
    _Atomic bool progresses;    /* PORT_VM_ASK_AGAIN has come lately. */
    sem_t answered;
};

void quiesce_init(struct quiesce *);
void quiesce_uninit(struct quiesce *);
void quiesce_handle_answer(void *dev, unsigned int step, int answer);

int quiesce_read_request(struct vm_device *);
bool quiesce_is_to_ask(struct vm_device *);
enum refusal quiesce_ask_to_leave(struct vm_device *);
void quiesce_note_refusal(struct vm_device *, enum refusal);

int quiesce_await(struct vm_device *, enum port_vm_step, uint64_t image);

static inline bool
quiesce_is_granted(const struct quiesce *q)
{
    return atomic_load(&q->is_granted);
}

/* Does the keeper wait for the device to leave? */
static inline bool
quiesce_is_wanted(const struct quiesce *q)
{
    return q->deadline_ns != 0;
}

#endif /* lib/frontend/vm/migration/quiesce.h */
