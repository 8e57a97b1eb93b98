/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_QUIESCE_H
#define FRONTEND_VM_MIGRATION_QUIESCE_H 1

/* Quiesce requests: the device asks the agent to pause its peers (VM_LEAVE).
 * ==========================================================================
 *
 * The main loop serves on while a request is open.  For a reload the device
 * repeats the request until the agent grants it.  For a migration QEMU waits,
 * and the carrier handles QEMU's message again when the answer has come:
 *
 *     quiesce_ask()    QUIESCE_PENDING; the message stays unanswered
 *     quiesce_run()    in each round of the main loop
 *     quiesce_ask()    the answer
 *     quiesce_end()
 *
 * Place: life/vm-life.c and migration.c call this; it calls
 * endpoint/handover.h.
 *
 * Thread-safety: the device's thread, but for quiesce_handle_answer(). */

#include <stdatomic.h>
#include <stdint.h>

#include "frontend/vm/migration/refusal.h"
#include "wire/port-msg-vm.h"

struct vm_device;

/* Between two requests for a reload. */
#define QUIESCE_ASK_MS 5

/* The phases of a request for a migration. */
enum quiesce_phase {
    QUIESCE_IDLE,
    QUIESCE_SENT,
    QUIESCE_BACKOFF,            /* It was refused, and will be sent again. */
    QUIESCE_ANSWERED,           /* It was answered, or has timed out. */
};

/* All zeros is ready for use. */
struct quiesce {
    _Atomic bool is_granted;      /* The peers wait for another session. */

    /* For a reload. */
    uint64_t deadline_ns;       /* 0: the keeper has not asked. */
    uint64_t ask_ns;            /* When to ask again. */
    _Atomic int refusal;        /* The last one: enum refusal. */

    /* For a migration. */
    enum quiesce_phase phase;
    uint64_t image;             /* The number of the image in question. */
    uint64_t end_ns;            /* No request is repeated after this. */
    uint64_t due_ns;            /* The end of 'phase', without an answer. */
    int result;                 /* The last answer that was taken. */
    _Atomic uint32_t step;      /* The step of the latest request. */
    _Atomic int answer;         /* The agent's latest answer to 'step'. */
    _Atomic bool answered;      /* 'answer' has yet to be taken. */
    _Atomic bool progresses;    /* PORT_VM_ASK_AGAIN has come lately. */
};

void quiesce_handle_answer(void *dev, unsigned int step, int answer);

int quiesce_read_request(struct vm_device *);
bool quiesce_is_to_ask(struct vm_device *);
enum refusal quiesce_ask_to_leave(struct vm_device *);
void quiesce_note_refusal(struct vm_device *, enum refusal);

#define QUIESCE_PENDING (-1)
int quiesce_ask(struct vm_device *, enum port_vm_step, uint64_t image);
void quiesce_run(struct vm_device *);
int quiesce_limit_timeout(const struct quiesce *, int timeout_ms);

/* Is a message of QEMU waiting for the agent's answer? */
static inline bool
quiesce_is_pending(const struct quiesce *q)
{
    return q->phase == QUIESCE_SENT || q->phase == QUIESCE_BACKOFF;
}

/* Has that answer come, so that the message is to be handled again? */
static inline bool
quiesce_is_answered(const struct quiesce *q)
{
    return q->phase == QUIESCE_ANSWERED;
}

static inline void
quiesce_end(struct quiesce *q)
{
    q->phase = QUIESCE_IDLE;
}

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
