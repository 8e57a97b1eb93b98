/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_VM_KERNEL_H
#define SUPPORT_VM_KERNEL_H 1

/* The RDMA core of a guest's kernel, for tests.
 * =============================================
 *
 * Does above vm-driver.h what Linux's ib_core and rdma_cm do: it keeps a PD
 * with the DMA region, takes completions by interrupt, and makes RC
 * connections by MADs on QP 1, with the same commands in the same order.
 *
 *     vm_kernel_start(&kernel, driver, gid);
 *     vm_link_create(&kernel, &kernel.pd, &init, &link);
 *     vm_link_connect(&link, peer_gid, 4420, data, size);
 *     while (link.state == VM_LINK_CONNECTING) {
 *         vm_kernel_run(&kernel, -1, 100);
 *     }
 *     ...
 *     vm_link_destroy(&link);
 *
 * Errors: as in vm-driver.h.
 *
 * Thread-safety: none.  Callbacks run within vm_kernel_run() and
 * vm_link_destroy(), and may call neither. */

#include "support/vm-driver.h"
#include "support/vm-mad.h"

struct vm_kernel;
struct vm_link;

enum vm_link_state {
    VM_LINK_IDLE,
    VM_LINK_CONNECTING,         /* It has sent a REQ or a REP. */
    VM_LINK_ESTABLISHED,
    VM_LINK_REJECTED,           /* By the peer, for 'reason'. */
    VM_LINK_REFUSED,            /* The device refused RTR or RTS. */
    VM_LINK_DISCONNECTED,
};

struct vm_link_init {
    uint32_t max_send_wr, max_recv_wr, max_sge;
    void (*complete)(struct vm_link *, const struct pvrdma_cqe *);
};

/* A connection with its QP and its CQ. */
struct vm_link {
    struct vm_link *next;       /* In the kernel's 'links'. */
    struct vm_kernel *kernel;   /* Owner; NULL if the link does not exist. */
    void (*complete)(struct vm_link *, const struct pvrdma_cqe *);
    struct drv_cq cq;           /* Of both queues. */
    struct drv_qp qp;
    enum vm_link_state state;
    uint32_t reason;            /* Of the REJ. */
    uint32_t id, peer_id;       /* Communication IDs. */
    uint32_t peer_qpn;
    uint8_t peer_gid[16];
    uint8_t peer_data[DRV_MAD_MAX_PRIVATE];      /* Of its REP or REJ. */
    unsigned int n_draining;    /* Markers that are not flushed yet. */
};

struct vm_kernel {
    struct vm_driver *driver;
    uint8_t gid[16];            /* Entry 0 of the GID table. */
    struct drv_pd pd;
    struct drv_mr dma;          /* The DMA region of 'pd'. */
    struct vm_link *links;      /* A list. */
    uint32_t last_id;           /* Of a link. */
    unsigned int n_events;      /* Asynchronous events so far. */

    /* QP 1. */
    struct drv_cq gsi_cq;
    struct drv_qp gsi;
    struct vm_buffer *mads;     /* Receive buffers, then send buffers. */
    unsigned int n_sent;        /* MADs so far. */

    /* The caller may set this to take requests.  It returns true if it has
     * called vm_link_accept(); otherwise the request is rejected. */
    bool (*request)(struct vm_kernel *, const struct drv_mad *,
                    const uint8_t peer_gid[16]);
};

extern uint8_t vm_kernel_path_mtu;      /* Of requests; as enum ibv_mtu. */
extern uint8_t vm_kernel_traffic_class; /* Of requests. */

int vm_kernel_start(struct vm_kernel *, struct vm_driver *,
                    const uint8_t gid[16]);
bool vm_kernel_run(struct vm_kernel *, int fd, int timeout_ms);
int64_t vm_kernel_now_ms(void);

int vm_link_create(struct vm_kernel *, const struct drv_pd *,
                   const struct vm_link_init *, struct vm_link *);
int vm_link_connect(struct vm_link *, const uint8_t gid[16], uint16_t port,
                    const void *data, size_t size);
int vm_link_accept(struct vm_link *, const struct drv_mad *req,
                   const uint8_t gid[16], const void *data, size_t size);
int vm_link_abandon(struct vm_link *);
int vm_link_destroy(struct vm_link *);

#endif /* tests/support/vm-kernel.h */
