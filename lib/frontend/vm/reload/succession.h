/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_RELOAD_SUCCESSION_H
#define FRONTEND_VM_RELOAD_SUCCESSION_H 1

/* One process's device hands its client to another's.
 * ===================================================
 *
 * The device serves on while it asks the agent whether it may leave.  It then
 * saves itself to the journal, between two messages of the client, and is
 * closed.  The successor loads the journal.  Until it is started the journal
 * stays as it is, so another successor can try if it fails.
 *
 * Place: vm-device.c, vm-loop.c and migration.c call this.
 *
 * Thread-safety: the device's thread, but for succession_handle_left(). */

#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "frontend/vm/vm-device.h"
#include "wire/port-msg-vm.h"

enum succession_origin {
    ORIGIN_NEW,                 /* There is no predecessor. */
    ORIGIN_SAVED,
    ORIGIN_CRASHED,
    ORIGIN_LOST,                /* Only the client was taken over. */
};

struct succession {
    enum succession_origin origin;
    size_t n_bytes;             /* Of the state that was loaded. */
    int client_fd, nic_fd;      /* From loading to starting; else -1. */

    uint64_t deadline_ns;       /* For the agent's consent; 0: not asked. */
    uint64_t ask_ns;            /* When to ask again. */
    _Atomic int refusal;        /* The last one. */
    _Atomic bool has_left;      /* The agent has consented. */

    /* For succession_ask(). */
    _Atomic uint32_t step;      /* That was asked for last. */
    _Atomic int answer;         /* The last one to 'step'. */
    _Atomic bool progresses;    /* EINPROGRESS has come lately. */
    sem_t answered;
};

int succession_request(struct vm_device *);
void succession_handle_left(void *dev, unsigned int step, int error);
int succession_ask(struct vm_device *, enum port_vm_step, uint64_t image,
                   unsigned int patience_ms);
const char *succession_explain(int error);
int succession_run(struct vm_device *);

/* Is succession_run() to be called, every SUCCESSION_ASK_MS at least? */
#define SUCCESSION_ASK_MS 5
static inline bool
succession_is_due(const struct succession *s)
{
    return s->deadline_ns || atomic_load(&s->has_left);
}

int succession_load(struct vm_device *, const int fds[VM_N_SLOTS],
                    bool with_objects);
int succession_start(struct vm_device *);
int succession_go_on(struct vm_device *);

#endif /* lib/frontend/vm/reload/succession.h */
