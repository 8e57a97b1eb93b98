/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_VM_DRIVER_ABI_H
#define SUPPORT_VM_DRIVER_ABI_H 1

/* The PVRDMA interface as a guest's driver knows it.
 * ==================================================
 *
 * The played guest takes no definition from the device, so that a mistake on
 * one side fails a test; build-aux/check-includes enforces that.
 *
 * Work requests, SGEs, CQEs and doorbells are in the kernel's UAPI header.
 * QP states, attribute masks, access and send flags, MTUs and events have the
 * numbers of libibverbs.  This file has the rest, which Linux does not export.
 * Members that no test uses are "unused".
 *
 * Source: pvrdma_dev_api.h, pvrdma_verbs.h and pvrdma_ring.h in Linux's
 * drivers/infiniband/hw/vmw_pvrdma. */

#include <infiniband/verbs.h>
#include <rdma/vmw_pvrdma-abi.h>
#include <stddef.h>
#include <stdint.h>

#define DRV_VENDOR_ID 0x15ad
#define DRV_DEVICE_ID 0x0820

/* The kernel's header has these doorbell bits as 1 << 31, which overflows. */
#define DRV_UAR_QP_RECV (1U << 31)
#define DRV_UAR_CQ_POLL (1U << 31)

#define DRV_PAGE_SHIFT 12
#define DRV_PAGE_SIZE (1U << DRV_PAGE_SHIFT)
#define DRV_MAX_PAGES (1U << 18)        /* Of a page directory. */
#define DRV_MAX_FAST_PAGES 128          /* Of a fast registration. */

/* Offsets of the pairs of indices in a queue's first page. */
#define DRV_TX_INDICES 0
#define DRV_RX_INDICES 8

enum drv_version { DRV_VERSION_PFN64 = 19, DRV_VERSION_QP_HANDLE = 20 };
enum drv_bar { DRV_BAR_REGS = 1, DRV_BAR_UAR = 2 };
enum drv_ctl { DRV_CTL_ACTIVATE = 0, DRV_CTL_RESET = 2 };
enum drv_gid_type { DRV_GID_ROCE_V1 = 1 << 0, DRV_GID_ROCE_V2 = 1 << 1 };
enum drv_mr_flags { DRV_MR_DMA = 1 << 0, DRV_MR_FAST = 1 << 1 };
enum drv_qp_type { DRV_QP_GSI = 1, DRV_QP_RC = 2, DRV_QP_UD = 4 };

enum drv_vector {
    DRV_VECTOR_RESPONSE = 0,
    DRV_VECTOR_ASYNC = 1,
    DRV_VECTOR_CQ = 2,
    DRV_N_VECTORS = 3,
};

enum drv_reg {
    DRV_REG_VERSION = 0,
    DRV_REG_DSR_LOW = 4,
    DRV_REG_DSR_HIGH = 8,
    DRV_REG_CTL = 12,
    DRV_REG_REQUEST = 16,
    DRV_REG_ERR = 20,
    DRV_REG_ICR = 24,
    DRV_REG_IMR = 28,
};

/* The shared region. */

struct drv_caps {
    uint64_t unused1;
    uint8_t node_guid[8];
    uint64_t unused2;
    uint64_t max_mr_size;
    uint32_t unused3[11];
    uint32_t max_qp, max_qp_wr, device_cap_flags, max_sge, max_sge_rd;
    uint32_t max_cq, max_cqe, max_mr, max_pd, max_qp_rd_atom;
    uint32_t unused4[15];
    uint32_t max_srq, max_srq_wr, max_srq_sge, max_uar, gid_tbl_len;
    uint8_t unused5[7];
    uint8_t gid_types;          /* enum drv_gid_type. */
    uint32_t max_fast_reg_pages;
};

struct drv_shared {
    uint32_t driver_version;
    uint32_t unused[3];
    uint64_t command_slot, response_slot;       /* Bus addresses. */
    struct {
        uint32_t n_pages;       /* The indices' page counts. */
        uint64_t directory;
    } async_ring, cq_ring;
    uint64_t uar_pfn;
    struct drv_caps caps;
};

struct drv_event {
    uint32_t type;              /* enum ibv_event_type. */
    uint32_t info;              /* The object's handle. */
};

/* Commands and responses. */

enum drv_opcode {
    DRV_QUERY_PORT = 0, DRV_QUERY_PKEY = 1,
    DRV_CREATE_PD = 2, DRV_DESTROY_PD = 3,
    DRV_CREATE_MR = 4, DRV_DESTROY_MR = 5,
    DRV_CREATE_CQ = 6, DRV_RESIZE_CQ = 7, DRV_DESTROY_CQ = 8,
    DRV_CREATE_QP = 9, DRV_MODIFY_QP = 10, DRV_QUERY_QP = 11,
    DRV_DESTROY_QP = 12,
    DRV_CREATE_UC = 13, DRV_DESTROY_UC = 14,
    DRV_CREATE_BIND = 15, DRV_DESTROY_BIND = 16,
    DRV_CREATE_SRQ = 17, DRV_MODIFY_SRQ = 18, DRV_QUERY_SRQ = 19,
    DRV_DESTROY_SRQ = 20,
    DRV_N_OPCODES = 21,
};

#define DRV_ACK 0x80000000U     /* A response has this and the opcode. */
#define DRV_AH_GRH 1            /* In an address's 'flags'. */

struct drv_qp_cap {
    uint32_t max_send_wr, max_recv_wr, max_send_sge, max_recv_sge, max_inline;
};

struct drv_qp_attr {
    uint32_t state, cur_state, path_mtu, path_mig_state, qkey, rq_psn, sq_psn;
    uint32_t dest_qpn, access;
    uint16_t pkey_index, unused1;
    uint8_t en_sqd_async_notify, sq_draining, max_rd_atomic;
    uint8_t max_dest_rd_atomic, min_rnr_timer, port, timeout, retry_cnt;
    uint8_t rnr_retry, unused2[7];
    struct drv_qp_cap cap;
    struct {
        _Alignas(8) uint8_t dgid[16];
        uint32_t flow_label;
        uint8_t sgid_index, hop_limit, traffic_class, unused1[5];
        uint8_t sl, unused2[2], flags, port, dmac[6];
    } ah, alt_ah;
};

struct drv_srq_attr {
    uint32_t max_wr, max_sge, limit, unused;
};

struct drv_create_mr {
    uint64_t start, length, directory;
    uint32_t pd, access, flags, n_pages;
};

struct drv_command {
    uint64_t cookie;
    uint32_t opcode, reserved;
    union {
        uint32_t handle;        /* The first argument of most commands. */
        uint64_t uar_pfn;       /* Of DRV_CREATE_UC. */
        struct {
            uint8_t port, index;
        } query;
        struct drv_create_mr create_mr;
        struct {
            uint64_t directory;
            uint32_t context, n_entries, n_pages;
        } create_cq;
        struct {
            uint64_t directory;
            uint32_t pd, n_pages;
            struct drv_srq_attr attr;
            uint8_t type;
        } create_srq;
        struct {
            uint32_t handle, mask;
            struct drv_srq_attr attr;
        } modify_srq;
        struct {
            uint64_t directory;
            uint32_t pd, send_cq, recv_cq, srq;
            struct drv_qp_cap cap;
            uint32_t unused1, access;
            uint16_t n_pages, n_send_pages, unused2;
            uint8_t sig_all, type, has_srq;
        } create_qp;
        struct {
            uint32_t handle, mask;
            struct drv_qp_attr attr;
        } modify_qp;
        struct {
            uint32_t mtu, vlan, index;
            uint8_t gid[16], type;
        } create_bind;
    };
};

struct drv_response {
    uint64_t cookie;
    uint32_t ack;
    uint8_t error;
    union {
        uint32_t handle;        /* Of a new context, PD or SRQ. */
        struct {
            uint32_t handle, lkey, rkey;
        } create_mr;
        struct {
            uint32_t handle, n_entries;
        } create_cq;
        struct {
            uint32_t qpn;
            uint32_t handle;    /* From DRV_VERSION_QP_HANDLE on. */
        } create_qp;
        struct drv_qp_attr qp_attr;
        struct drv_srq_attr srq_attr;
    };
};

_Static_assert(offsetof(struct drv_caps, max_qp) == 76, "Linux");
_Static_assert(offsetof(struct drv_caps, max_srq) == 176, "Linux");
_Static_assert(sizeof(struct drv_shared) == 280, "Linux");
_Static_assert(offsetof(struct drv_qp_attr, ah.dmac) == 113, "Linux");
_Static_assert(sizeof(struct drv_command) == 184, "Linux");
_Static_assert(sizeof(struct drv_response) == 176, "Linux");

/* Returns the least power of two that is neither 0 nor below 'n'. */
static inline uint32_t
drv_pow2(uint32_t n)
{
    uint32_t power = 1;

    while (power < n && power < 1U << 31) {
        power *= 2;
    }
    return power;
}

#endif /* tests/support/vm-driver-abi.h */
