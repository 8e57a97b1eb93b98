/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_VM_ARENA_H
#define CONFORMANCE_VM_ARENA_H 1

/* What the cases with a misbehaving VM share.
 * ===========================================
 *
 * The guest that misbehaves is 'p.a'.  Its peer 'p.b' has a second connection,
 * to a witness, which must work whatever the guest does. */

#include "conformance/harness/conf-vm.h"

#define N_OF(ARRAY) (sizeof (ARRAY) / sizeof (ARRAY)[0])
#define PAGE ((size_t) DRV_PAGE_SIZE)

/* A page-aligned bus address between the banks of the RAM. */
#define ARENA_HOLE (UINT64_C(3) << 30)

struct arena {
    struct conf_pair p;
    struct conf_pair witness;   /* Its 'b' is 'p.b'. */
    struct conf_vm *vm;         /* Of 'p.a'. */
    struct vm_driver *driver;   /* Of 'p.a'. */
    struct drv_qp *qp;          /* The driver's side of 'p.qa'. */
};

bool arena_open(struct arena *);
bool arena_open_to_kernel(struct arena *);
bool arena_reconnect(struct arena *, struct drv_pd *, struct srq *);
bool arena_witness_works(struct arena *);
bool arena_qp_fails(struct qp *);
uint32_t arena_random(uint32_t *seed);

/* Where a case that races by intent runs. */
#ifdef __SANITIZE_THREAD__
#define RACING(WHERE) NOWHERE
#else
#define RACING(WHERE) (WHERE)
#endif

/* A thread that writes plausible and absurd words into the guest's memory. */
struct scribbler {
    void *va;
    size_t size;                /* Bytes. */
    uint32_t seed;
    _Atomic bool stop;
    pthread_t thread;
};

void scribbler_start(struct scribbler *, void *va, size_t, uint32_t seed);
void scribbler_stop(struct scribbler *);

#endif /* tests/conformance/vm/vm-arena.h */
