/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_VM_ARRAY_H
#define CONFORMANCE_VM_ARRAY_H 1

/* A guest's kernel in native mode, and a storage array.
 * =====================================================
 *
 * The array is a plain RC QP of the fake provider.  Like an NFS server it does
 * not retry after an RNR NAK. */

#include "support/fake-ibverbs/fake.h"  /* Before <infiniband/verbs.h>. */

#include "conformance/vm/vm-arena.h"
#include "support/vm-host.h"

#define ARRAY_DEPTH 64          /* Requests in each queue. */

/* Less than the guest's RAM, which is then pinned in small blocks. */
#define ARRAY_SOME_PINNED ((uint64_t) 32 << 20)

struct array {
    /* Set by the case, or zero. */
    uint32_t max_send_wr;       /* Of the guest's QP; 0: ARRAY_DEPTH. */

    /* The guest. */
    struct vm_host *host;
    struct vm_driver *driver;
    struct drv_pd pd;
    struct drv_mr dma;
    struct drv_cq cq;
    struct drv_qp qp;           /* Has WR_MAX_SGE SGEs. */

    /* The array. */
    struct ibv_mr *mr;          /* Of 'buf'. */
    struct ibv_cq *array_cq;
    struct ibv_qp *array_qp;
    uint8_t *buf;               /* WR_MAX_SGE pages. */
};

/* A page of the guest's RAM that nothing else has. */
struct array_page {
    uint8_t *va;
    struct pvrdma_sge sge;             /* In the DMA region. */
};

void array_run(struct array, void (*test)(struct array *));
bool array_connect(struct array *);
struct array_page array_page(const struct array *, unsigned int block);
bool array_has_problem(const struct array *, const char *text);

int array_guest_post(struct array *, enum wr_opcode, const struct pvrdma_sge *,
                     uint32_t n_sge);
int array_guest_status(struct array *);
int array_execute(struct array *, enum ibv_wr_opcode, uint32_t size,
                  uint64_t addr, uint32_t rkey);

#endif /* tests/conformance/vm/vm-array.h */
