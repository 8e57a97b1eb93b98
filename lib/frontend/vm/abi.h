/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_ABI_H
#define FRONTEND_VM_ABI_H 1

/* What a PVRDMA driver and the device exchange.
 * =============================================
 *
 * The layouts that Linux's vmw_pvrdma and rdma-core's provider use, device
 * versions 17 to 20.  Integers are little-endian, as the host's are.  States,
 * attribute masks, access flags, completion statuses and events have the
 * numbers of verbs, and so those of verbs/qp.h and verbs/wr.h.
 *
 * A list of pages is a directory: one page with the addresses of up to 512
 * tables, each with the addresses of 512 pages.  The first page of a queue
 * holds its indices, the entries follow:
 *
 *     QP    | tx, rx indices | send entries ... | receive entries ... |
 *     CQ, SRQ, event rings
 *           | --, rx indices | entries ... |
 *
 * An index counts modulo twice the number of entries.
 *
 * Trust: the guest can write every structure here at any time. */

#include <stddef.h>
#include <stdint.h>

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "as the ABI is");

#define ABI_VENDOR_ID 0x15ad
#define ABI_DEVICE_ID 0x0820

#define ABI_PAGE_SHIFT 12
#define ABI_PAGE_SIZE 4096U
#define ABI_TABLE_PAGES 512U    /* Addresses in a directory or a table. */
#define ABI_MAX_PAGES (ABI_TABLE_PAGES * ABI_TABLE_PAGES)
#define ABI_MAX_FAST_PAGES 128

enum abi_version {
    ABI_VERSION_ROCE_V1 = 17,   /* RoCE v1 only. */
    ABI_VERSION_ROCE_V2 = 18,   /* Either version of RoCE. */
    ABI_VERSION_PFN64 = 19,     /* 64-bit page frames. */
    ABI_VERSION_QP_HANDLE = 20, /* A QP's handle differs from its number. */
};

enum abi_bar { ABI_BAR_MSIX, ABI_BAR_REGS, ABI_BAR_UAR };

enum abi_vector {
    ABI_VECTOR_RESPONSE,
    ABI_VECTOR_ASYNC,
    ABI_VECTOR_CQ,
    ABI_N_VECTORS
};

/* Offsets of the 32-bit registers. */
enum abi_reg {
    ABI_REG_VERSION = 0x00,
    ABI_REG_DSR_LOW = 0x04,     /* Address of struct abi_shared. */
    ABI_REG_DSR_HIGH = 0x08,    /* A write makes the device fill 'caps'. */
    ABI_REG_CTL = 0x0c,         /* enum abi_ctl. */
    ABI_REG_REQUEST = 0x10,     /* A write executes the command slot. */
    ABI_REG_ERR = 0x14,         /* Result of the last CTL or REQUEST. */
    ABI_REG_ICR = 0x18,         /* Interrupt causes; a read clears them. */
    ABI_REG_IMR = 0x1c,         /* Masked vectors, a bit each. */
    ABI_REG_MAC_LOW = 0x20,
    ABI_REG_MAC_HIGH = 0x24,
};

enum abi_ctl { ABI_CTL_ACTIVATE, ABI_CTL_UNQUIESCE, ABI_CTL_RESET };

/* Doorbells: offsets in a UAR page, and the bits above the handle. */
#define ABI_UAR_HANDLE_MASK 0xffffffU
#define ABI_UAR_QP 0
#define ABI_UAR_QP_SEND (1U << 30)
#define ABI_UAR_QP_RECV (1U << 31)
#define ABI_UAR_CQ 4
#define ABI_UAR_CQ_ARM_SOLICITED (1U << 29)
#define ABI_UAR_CQ_ARM (1U << 30)
#define ABI_UAR_CQ_POLL (1U << 31)
#define ABI_UAR_SRQ 8
#define ABI_UAR_SRQ_RECV (1U << 30)

/* The shared region. */

#define ABI_GID_ROCE_V1 1
#define ABI_GID_ROCE_V2 2
#define ABI_ATOMICS_BOTH 3      /* Compare and swap, fetch and add. */
#define ABI_BMME_ALL 7          /* Both invalidations, fast registration. */

struct abi_caps {
    uint64_t fw_ver;
    uint8_t node_guid[8], sys_image_guid[8];
    uint64_t max_mr_size, page_size_cap;
    uint8_t extended_atomics[24];
    uint32_t vendor_id, vendor_part_id, hw_ver;
    uint32_t max_qp, max_qp_wr, device_cap_flags, max_sge, max_sge_rd;
    uint32_t max_cq, max_cqe, max_mr, max_pd;
    uint32_t max_qp_rd_atom, max_ee_rd_atom, max_res_rd_atom;
    uint32_t max_qp_init_rd_atom;
    uint32_t not_offered[9];    /* RD, windows, raw QPs, multicast. */
    uint32_t max_ah;
    uint32_t no_fmr[2];
    uint32_t max_srq, max_srq_wr, max_srq_sge;
    uint32_t max_uar, gid_tbl_len;
    uint16_t max_pkeys;
    uint8_t local_ca_ack_delay, phys_port_cnt;
    uint8_t mode;               /* 0: RoCE. */
    uint8_t atomic_ops, bmme_flags, gid_types;
    uint32_t max_fast_reg_pages;
};

struct abi_ring_pages {
    uint32_t n_pages;           /* With the page of the indices. */
    uint32_t reserved;
    uint64_t directory;
};

struct abi_shared {
    uint32_t driver_version;
    uint32_t guest_os[3];
    uint64_t command_slot;      /* Address of a struct abi_command. */
    uint64_t response_slot;     /* Address of a struct abi_response. */
    struct abi_ring_pages async_ring;   /* Of struct abi_event. */
    struct abi_ring_pages cq_ring;      /* Of 32-bit CQ handles. */
    uint64_t uar_pfn;           /* Of the kernel's UAR page. */
    struct abi_caps caps;
};

struct abi_event {
    uint32_t type;              /* enum device_event. */
    uint32_t info;              /* A handle, or the port's number. */
};

/* Commands. */

enum abi_opcode {
    ABI_QUERY_PORT, ABI_QUERY_PKEY,
    ABI_CREATE_PD, ABI_DESTROY_PD,
    ABI_CREATE_MR, ABI_DESTROY_MR,
    ABI_CREATE_CQ, ABI_RESIZE_CQ, ABI_DESTROY_CQ,
    ABI_CREATE_QP, ABI_MODIFY_QP, ABI_QUERY_QP, ABI_DESTROY_QP,
    ABI_CREATE_UC, ABI_DESTROY_UC,
    ABI_CREATE_BIND, ABI_DESTROY_BIND,
    ABI_CREATE_SRQ, ABI_MODIFY_SRQ, ABI_QUERY_SRQ, ABI_DESTROY_SRQ,
    ABI_N_OPCODES
};
#define ABI_ACK (1U << 31)      /* With the opcode: the command succeeded. */

enum abi_qp_type { ABI_QP_GSI = 1, ABI_QP_RC = 2, ABI_QP_UD = 4 };

#define ABI_MR_DMA 1
#define ABI_MR_FAST 2
#define ABI_SRQ_LIMIT 2         /* In MODIFY_SRQ's mask. */
#define ABI_AH_GRH 1

struct abi_ah_attr {
    uint8_t dgid[16];
    uint32_t flow_label;
    uint8_t sgid_index, hop_limit, traffic_class, reserved;
    uint16_t dlid, vlan_id;
    uint8_t sl, src_path_bits, static_rate, flags, port;
    uint8_t dmac[6];
    uint8_t reserved2;
};

struct abi_qp_cap {
    uint32_t max_send_wr, max_recv_wr, max_send_sge, max_recv_sge;
    uint32_t max_inline;
};

struct abi_qp_attr {
    uint32_t state, cur_state, path_mtu, path_mig_state;
    uint32_t qkey, rq_psn, sq_psn, dest_qpn, access;
    uint16_t pkey_index, alt_pkey_index;
    uint8_t en_sqd_async_notify, sq_draining;
    uint8_t max_rd_atomic, max_dest_rd_atomic, min_rnr_timer, port;
    uint8_t timeout, retry_cnt, rnr_retry, alt_port, alt_timeout;
    uint8_t reserved[5];
    struct abi_qp_cap cap;
    uint32_t reserved2;
    struct abi_ah_attr ah, alt_ah;
};

struct abi_srq_attr {
    uint32_t max_wr, max_sge, limit, reserved;
};

struct abi_port_attr {
    uint32_t state;             /* 1: down, 4: active. */
    uint32_t max_mtu, active_mtu;       /* As enum ibv_mtu. */
    uint32_t gid_tbl_len, cap_flags, max_msg_size;
    uint32_t bad_pkey_count, qkey_violations;
    uint16_t pkey_tbl_len, lid, sm_lid;
    uint8_t lmc, max_vl_num, sm_sl, subnet_timeout, init_type_reply;
    uint8_t active_width, active_speed, phys_state;
    uint8_t reserved[2];
};

struct abi_create_mr {
    uint64_t start, length, directory;
    uint32_t pd, access;
    uint32_t flags;             /* ABI_MR_*. */
    uint32_t n_pages;           /* ABI_MR_FAST: the most it will have. */
};

struct abi_create_cq {
    uint64_t directory;
    uint32_t context;           /* 0: the kernel's. */
    uint32_t n_entries, n_pages;
};

struct abi_create_srq {
    uint64_t directory;
    uint32_t pd, n_pages;
    struct abi_srq_attr attr;
    uint8_t type;               /* 0: basic. */
};

struct abi_create_qp {
    uint64_t directory;
    uint32_t pd, send_cq, recv_cq, srq;
    struct abi_qp_cap cap;
    uint32_t lkey, access;
    uint16_t n_pages;           /* All of them. */
    uint16_t n_send_pages;      /* Without the page of the indices. */
    uint16_t max_atomic_arg;
    uint8_t sig_all;
    uint8_t type;               /* enum abi_qp_type. */
    uint8_t has_srq;
};

struct abi_create_bind {
    uint32_t mtu, vlan, index;
    uint8_t gid[16];
    uint8_t type;               /* ABI_GID_*. */
};

struct abi_command {
    uint64_t cookie;            /* Comes back in the response. */
    uint32_t opcode;            /* enum abi_opcode. */
    uint32_t reserved;
    union {
        /* DESTROY_*, QUERY_QP, QUERY_SRQ: the object's.  CREATE_PD: the user
         * context's, 0 for the kernel.  DESTROY_BIND: the GID's index. */
        uint32_t handle;
        struct {
            uint8_t port, index;
        } query;                /* QUERY_PORT, QUERY_PKEY. */
        uint64_t uar_pfn;       /* CREATE_UC. */
        struct abi_create_mr create_mr;
        struct abi_create_cq create_cq;
        struct abi_create_srq create_srq;
        struct abi_create_qp create_qp;
        struct abi_create_bind create_bind;
        struct {
            uint32_t handle, mask;
            struct abi_qp_attr attr;
        } modify_qp;
        struct {
            uint32_t handle, mask;
            struct abi_srq_attr attr;
        } modify_srq;
    };
};

struct abi_response {
    uint64_t cookie;
    uint32_t ack;               /* ABI_ACK | opcode; else a failure. */
    uint8_t error;              /* Linux reads it after MODIFY_QP only. */
    uint8_t reserved[3];
    union {
        uint32_t handle;        /* CREATE_UC, CREATE_PD, CREATE_SRQ. */
        uint16_t pkey;
        struct abi_port_attr port;
        struct abi_qp_attr qp_attr;
        struct abi_srq_attr srq_attr;
        struct {
            uint32_t handle, lkey, rkey;
        } create_mr;
        struct {
            uint32_t handle, n_entries;
        } create_cq;
        struct {
            uint32_t qpn, handle;
            struct abi_qp_cap cap;
        } create_qp;
        struct {
            uint32_t qpn;       /* Also the handle. */
            struct abi_qp_cap cap;
        } create_qp_v1;         /* Before ABI_VERSION_QP_HANDLE. */
    };
};

/* Queues. */

struct abi_indices {
    uint32_t tail;              /* The producer's. */
    uint32_t head;              /* The consumer's. */
};
#define ABI_TX_INDICES 0        /* Offsets in a queue's first page. */
#define ABI_RX_INDICES 8

enum abi_wr_opcode {            /* 0 to 6: as enum wr_opcode. */
    /* The kernel translates its opcodes to these. */
    ABI_WR_SEND_WITH_INV = 8,
    ABI_WR_LOCAL_INV = 10,
    ABI_WR_REG_MR = 11,

    /* The provider writes a program's enum ibv_wr_opcode as it is, and none of
     * the operands of these. */
    ABI_PROGRAM_WR_LOCAL_INV = 7,
    ABI_PROGRAM_WR_BIND_MW = 8,
    ABI_PROGRAM_WR_SEND_WITH_INV = 9,
};

enum abi_wc_opcode {            /* Others: as enum wc_opcode. */
    ABI_WC_LOCAL_INV = 7,
    ABI_WC_REG_MR = 8,
};

enum abi_wc_flags {
    ABI_WC_GRH = 1 << 0,
    ABI_WC_WITH_IMM = 1 << 1,
    ABI_WC_WITH_INV = 1 << 2,
    ABI_WC_WITH_NETWORK = 1 << 6,       /* 'network' is valid. */
};

enum abi_network { ABI_NETWORK_ROCE_V1, ABI_NETWORK_IPV4, ABI_NETWORK_IPV6 };

struct abi_av {
    uint32_t port_pd;
    uint32_t sl_class_flow;     /* SL << 28 | class << 20 | flow label. */
    uint8_t dgid[16];
    uint8_t src_path_bits, sgid_index, static_rate, hop_limit;
    uint8_t dmac[6];
    uint8_t reserved[6];
};

/* A send entry; 'n_sge' of struct sge follow. */
struct abi_send {
    uint64_t wr_id;
    uint32_t n_sge, reserved;
    uint32_t opcode;            /* enum abi_wr_opcode. */
    uint32_t flags;             /* As enum wr_flags. */
    uint32_t imm;               /* Or the key to invalidate. */
    uint32_t reserved2;
    union {
        struct {
            uint64_t addr;
            uint32_t rkey;
        } rdma;
        struct {
            uint64_t addr, compare_add, swap;
            uint32_t rkey;
        } atomic;
        struct {
            uint64_t iova, directory;
            uint32_t page_shift, n_pages, length, access, key;
        } reg;
        struct {
            uint32_t qpn, qkey;
            struct abi_av av;
        } ud;
    };
};

/* A receive entry; 'n_sge' of struct sge follow. */
struct abi_recv {
    uint64_t wr_id;
    uint32_t n_sge, reserved;
};

struct abi_cqe {
    uint64_t wr_id;
    uint64_t qp;                /* Handle. */
    uint32_t opcode;            /* enum abi_wc_opcode. */
    uint32_t status, byte_len;
    uint32_t imm;               /* Or the key that was invalidated. */
    uint32_t src_qpn;
    uint32_t flags;             /* enum abi_wc_flags. */
    uint32_t vendor_err;
    uint16_t pkey_index, slid;
    uint8_t sl, dlid_path_bits, port;
    uint8_t smac[6];
    uint8_t network;            /* enum abi_network. */
    uint8_t reserved[6];
};

/* Returns the least power of two that is at least 'n' <= 2^31. */
static inline uint32_t
abi_pow2(uint32_t n)
{
    return n <= 1 ? 1 : 1U << (32 - __builtin_clz(n - 1));
}

/* Returns the SGEs that an entry has room for if a command says 'max_sge'.
 * The writer of a ring sends the count that it has laid the ring out by: Linux
 * and early providers round it up to a power of two, later providers do
 * not. */
static inline uint32_t
abi_max_sge(uint32_t max_sge)
{
    return max_sge ? max_sge : 1;
}

/* Returns the distance between entries of 'header' bytes and 'max_sge'
 * SGEs. */
static inline uint32_t
abi_stride(uint32_t header, uint32_t max_sge)
{
    return abi_pow2(header + 16 * abi_max_sge(max_sge));
}

static_assert(sizeof(struct abi_caps) == 208, "ABI");
static_assert(offsetof(struct abi_caps, max_ah) == 164, "ABI");
static_assert(offsetof(struct abi_shared, caps) == 72, "ABI");
static_assert(sizeof(struct abi_qp_attr) == 160, "ABI");
static_assert(offsetof(struct abi_qp_attr, ah) == 80, "ABI");
static_assert(offsetof(struct abi_create_qp, type) == 59, "ABI");
static_assert(sizeof(struct abi_command) == 184, "ABI");
static_assert(sizeof(struct abi_response) == 176, "ABI");
static_assert(sizeof(struct abi_send) == 80, "ABI");
static_assert(sizeof(struct abi_cqe) == 64, "ABI");

#endif /* lib/frontend/vm/abi.h */
