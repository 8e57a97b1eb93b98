/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TESTS_FUZZ_VM_GUEST_H
#define TESTS_FUZZ_VM_GUEST_H 1

/* A guest that does what a fuzzer's input says.
 * =============================================
 *
 * It has objects of every kind.  Its RC QPs are connected to those of a peer,
 * which may be the guest itself.  Each input gets new devices, so that one
 * input shows what it has found. */

#include "fuzz/fuzz.h"
#include "support/fake-agent/fake-agent.h"
#include "support/vm-driver.h"
#include "support/vm-host.h"

enum { KERNEL, PROGRAM, N_OWNERS };
enum { KERNEL_RC, PROGRAM_RC, SHARED_RC, DATAGRAM, GSI, N_QPS };
enum { KERNEL_MR, PROGRAM_MR, DMA_MR, FAST_MR, N_MRS };

struct guest {
    struct vm_host *host;
    struct vm_driver *d;
    uint8_t gid[16];
    struct vm_buffer *buf;      /* Payloads. */
    struct vm_buffer *directory;        /* Of 'buf'. */
    struct drv_context program;
    struct drv_pd pds[N_OWNERS];
    struct drv_cq cqs[N_OWNERS];
    struct drv_mr mrs[N_MRS];
    struct drv_srq srq;
    struct drv_qp qps[N_QPS];
    const struct guest *peer;

    /* The commands that have made and connected the objects. */
    struct drv_command valid[48];
    size_t n_valid;
};

extern struct fake_agent *guest_agent;

void guest_boot(struct guest *, unsigned int port, uint8_t device);
void guest_connect(struct guest *, const struct guest *peer);
void guest_open(struct guest *, struct fuzz_input *);
void guest_operate(struct guest *, struct fuzz_input *, int n);
void guest_make_mad(const struct guest *, struct fuzz_input *, uint8_t *raw);
void guest_close(struct guest *);

#endif /* tests/fuzz/vm-guest.h */
