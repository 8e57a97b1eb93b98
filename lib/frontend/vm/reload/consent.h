/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_RELOAD_CONSENT_H
#define FRONTEND_VM_RELOAD_CONSENT_H 1

/* The device's questions to the agent about leaving (VM_LEAVE).
 * =============================================================
 *
 * For a reload the device serves on while it asks, again and again.  For a
 * migration QEMU waits for the device, so the device waits for the agent.
 *
 * Place: vm-life.c and migration/migration.c call this; it calls
 * endpoint/handover.h.
 *
 * Thread-safety: the device's thread, but for consent_handle_answer(). */

#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "frontend/vm/refusal.h"
#include "wire/port-msg-vm.h"

struct vm_device;

/* Between two questions for a reload. */
#define CONSENT_ASK_MS 5

struct consent {
    _Atomic bool is_given;      /* The peers wait for another session. */

    /* For a reload. */
    uint64_t deadline_ns;       /* 0: the keeper has not asked. */
    uint64_t ask_ns;            /* When to ask again. */
    _Atomic int refusal;        /* The last one: enum refusal. */

    /* For consent_await(). */
    _Atomic uint32_t step;      /* That was asked for last. */
    _Atomic int answer;         /* The last one to 'step'. */
    _Atomic bool progresses;    /* PORT_VM_ASK_AGAIN has come lately. */
    sem_t answered;
};

void consent_init(struct consent *);
void consent_uninit(struct consent *);
void consent_handle_answer(void *dev, unsigned int step, int answer);

int consent_read_request(struct vm_device *);
bool consent_is_to_ask(struct vm_device *);
enum refusal consent_ask_to_leave(struct vm_device *);
void consent_note_refusal(struct vm_device *, enum refusal);

int consent_await(struct vm_device *, enum port_vm_step, uint64_t image);

#define CONSENT_TEXT_SIZE 512
void consent_explain(struct vm_device *, enum refusal,
                     char text[CONSENT_TEXT_SIZE]);

static inline bool
consent_is_given(const struct consent *c)
{
    return atomic_load(&c->is_given);
}

/* Does the keeper wait for the device to leave? */
static inline bool
consent_is_wanted(const struct consent *c)
{
    return c->deadline_ns != 0;
}

#endif /* lib/frontend/vm/reload/consent.h */
