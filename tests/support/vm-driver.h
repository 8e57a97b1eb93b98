/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_VM_DRIVER_H
#define SUPPORT_VM_DRIVER_H 1

/* A PVRDMA driver for tests.
 * ==========================
 *
 * Does to a device what QEMU, Linux's vmw_pvrdma and rdma-core's provider do
 * together, without a virtual machine.  The other end of its socket may be a
 * pvrdma-vm process or a thread in vm_device_serve().
 *
 * Life cycle: the caller provides the structures of objects.  Closing the
 * driver frees the memory of all objects, without commands, as when QEMU is
 * killed.
 *
 *     vm_client_connect(path, &fd);
 *     vm_driver_open(fd, &(struct drv_config) { .ram_size = 64 << 20 }, &d);
 *     vm_driver_bind(d, 0, gid);
 *     vm_driver_create_context(d, &context);
 *     vm_driver_create_pd(&context, &pd);
 *     vm_driver_create_cq(&context, 256, &cq);
 *     buffer = vm_ram_alloc(&d->ram, size);
 *     vm_driver_create_mr(&pd, buffer->va, size, IBV_ACCESS_LOCAL_WRITE, &mr);
 *     vm_driver_create_qp(&pd, &init, &qp);
 *     vm_driver_connect(&qp, peer_gid, peer_qpn);
 *     vm_driver_post_send(&qp, &send, &sge);
 *     vm_driver_poll(&cq, 1, &cqe);
 *     vm_driver_close(d);
 *
 * Errors: as in vm-client.h; EREMOTEIO if the device refuses a command.
 *
 * Thread-safety: commands and allocations from one thread at a time; each ring
 * from one thread at a time; doorbells from any. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "support/vm-client.h"
#include "support/vm-driver-abi.h"
#include "support/vm-ram.h"

/* The driver's end of a ring. */
struct drv_ring {
    _Atomic uint32_t *tail;     /* The producer's index. */
    _Atomic uint32_t *head;     /* The consumer's index. */
    uint8_t *entries;
    uint32_t n_entries;         /* Indices count modulo twice this. */
    uint32_t stride;            /* Bytes. */
    uint64_t indices;           /* Bus address of 'tail'. */
    uint32_t max_sge;           /* Of an entry, if those are requests. */
};

/* The memory of a queue. */
struct drv_pages {
    struct vm_buffer *buffer;   /* The indices, then the entries. */
    struct vm_buffer *directory;
};

/* A program's user context, or the kernel. */
struct drv_context {
    struct vm_driver *driver;
    uint32_t handle;            /* 0 for the kernel. */
    uint32_t uar_page;          /* Index in the BAR. */
    bool rounds_sges;           /* Set this to play an early provider. */
};

struct drv_pd {
    struct drv_context *context;
    uint32_t handle;
};

struct drv_mr {
    struct vm_driver *driver;
    uint32_t handle, lkey, rkey;
    struct vm_buffer *directory;        /* NULL for a DMA region. */
};

struct drv_cq {
    struct drv_context *context;
    uint32_t handle;
    struct drv_pages pages;
    struct drv_ring ring;
};

struct drv_srq {
    struct drv_context *context;
    uint32_t handle;
    struct drv_pages pages;
    struct drv_ring ring;
};

struct drv_qp_init {
    enum drv_qp_type type;
    struct drv_cq *send_cq, *recv_cq;
    struct drv_srq *srq;        /* Or NULL. */
    uint32_t max_send_wr, max_recv_wr;  /* Are rounded up. */
    uint32_t max_send_sge;      /* As a caller of verbs asks: 0 gives 1. */
    bool sig_all;
    uint32_t max_recv_sge;      /* Like 'max_send_sge'. */
};

struct drv_qp {
    struct drv_context *context;
    uint32_t handle, qpn;
    struct drv_pages pages;
    struct drv_ring send, recv; /* With an SRQ, 'recv' has no entries. */

    /* The caller may set these for vm_driver_connect(). */
    uint8_t peer_mac[6];
    uint8_t ack_timeout;        /* 0 gives 14. */
    uint8_t path_mtu;           /* enum ibv_mtu; 0 gives 4096 bytes. */
};

struct drv_config {
    size_t ram_size;            /* Bytes. */
    bool contiguous;            /* Do not scatter the pages of buffers. */
    bool offers_signals;        /* As does PVRDMA_TEST_SIGNALS=yes. */
};

struct vm_driver {
    /* QEMU's part. */
    struct vm_client client;
    struct vm_ram ram;
    struct vm_region uar;       /* The BAR of the doorbells. */
    int irq_fds[DRV_N_VECTORS]; /* Eventfds. */
    bool offers_signals;

    /* Set by vm_driver_probe(). */
    uint32_t version;           /* enum drv_version. */
    struct vm_buffer *slots;    /* A page for each of the next three. */
    struct drv_shared *shared;
    struct drv_command *command;
    struct drv_response *response;
    struct drv_pages async_pages, notice_pages;
    struct drv_ring async_ring; /* Of struct drv_event. */
    struct drv_ring notice_ring;        /* Of handles of CQs. */
    struct drv_context kernel;
    uint32_t last_uar_page;     /* Given to a context. */
    uint64_t last_cookie;       /* Of a command. */

    /* The caller may set these, to play a FUSE file under the doorbells. */
    int alarm_fd;               /* Not 0: signalled at each page fault. */
    bool loses_doorbells;       /* Each comes just before its page's drop. */

    /* Statistics. */
    _Atomic uint64_t n_faults;  /* Doorbells that found their page dropped. */
    _Atomic uint64_t n_traps;   /* Doorbells that went by the socket. */
    _Atomic uint64_t n_interrupts[DRV_N_VECTORS];       /* Taken so far. */
};

/* The machine. */
int vm_driver_attach(int fd, const struct drv_config *, struct vm_driver **);
int vm_driver_map_bank(struct vm_driver *, unsigned int bank);
int vm_driver_set_master(struct vm_driver *, bool);
int vm_driver_set_msix(struct vm_driver *, bool);
int vm_driver_probe(struct vm_driver *);
int vm_driver_open(int fd, const struct drv_config *, struct vm_driver **);
void vm_driver_close(struct vm_driver *);
int vm_driver_control(struct vm_driver *, enum drv_ctl);
uint64_t vm_driver_wait_irq(struct vm_driver *, enum drv_vector,
                            int timeout_ms);

/* Commands. */
int vm_driver_command(struct vm_driver *, const struct drv_command *,
                      struct drv_response *);
int vm_driver_destroy(struct vm_driver *, enum drv_opcode, uint32_t handle);
int vm_driver_bind(struct vm_driver *, uint32_t index, const uint8_t gid[16]);
int vm_driver_create_context(struct vm_driver *, struct drv_context *);
int vm_driver_create_pd(struct drv_context *, struct drv_pd *);
int vm_driver_create_mr(const struct drv_pd *, const void *, size_t,
                        uint32_t access, struct drv_mr *);
int vm_driver_create_dma_mr(const struct drv_pd *, struct drv_mr *);
int vm_driver_create_fast_mr(const struct drv_pd *, uint32_t max_pages,
                             struct drv_mr *);
int vm_driver_destroy_mr(struct drv_mr *);
int vm_driver_create_cq(struct drv_context *, uint32_t depth, struct drv_cq *);
int vm_driver_destroy_cq(struct drv_cq *);
int vm_driver_create_srq(const struct drv_pd *, uint32_t max_wr,
                         uint32_t max_sge, struct drv_srq *);
int vm_driver_arm_srq(struct drv_srq *, uint32_t limit);
int vm_driver_destroy_srq(struct drv_srq *);
int vm_driver_create_qp(const struct drv_pd *, const struct drv_qp_init *,
                        struct drv_qp *);
int vm_driver_modify_qp(struct drv_qp *, const struct drv_qp_attr *,
                        uint32_t mask);
int vm_driver_query_qp(struct drv_qp *, struct drv_qp_attr *);
int vm_driver_connect(struct drv_qp *, const uint8_t gid[16], uint32_t qpn);
int vm_driver_destroy_qp(struct drv_qp *);

/* Rings and doorbells. */
void *vm_driver_next_free(const struct drv_ring *);
void vm_driver_produce(struct drv_ring *);
bool vm_driver_consume(struct drv_ring *, void *entry);
int vm_driver_doorbell(struct drv_context *, uint32_t offset, uint32_t value);
int vm_driver_queue_send(struct drv_qp *, const struct pvrdma_sq_wqe_hdr *,
                         const struct pvrdma_sge *);
int vm_driver_ring_send(struct drv_qp *);
int vm_driver_post_send(struct drv_qp *, const struct pvrdma_sq_wqe_hdr *,
                        const struct pvrdma_sge *);
int vm_driver_post_recv(struct drv_qp *, uint64_t wr_id,
                        const struct pvrdma_sge *, uint32_t n_sge);
int vm_driver_post_srq(struct drv_srq *, uint64_t wr_id,
                       const struct pvrdma_sge *, uint32_t n_sge);
struct pvrdma_sq_wqe_hdr vm_driver_reg_mr(struct drv_mr *, const void *,
                                          size_t, uint32_t access,
                                          uint8_t tag);
struct pvrdma_sq_wqe_hdr vm_driver_reg_buffer(struct drv_mr *,
                                              const struct vm_buffer *,
                                              uint32_t access, uint8_t tag);
int vm_driver_poll(struct drv_cq *, int n, struct pvrdma_cqe *);
int vm_driver_arm(struct drv_cq *, bool solicited_only);

#endif /* tests/support/vm-driver.h */
