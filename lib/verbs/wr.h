/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_WR_H
#define VERBS_WR_H 1

/* Work requests and completions.
 * ==============================
 *
 * The verbs core's own forms of what verbs call ibv_send_wr, ibv_recv_wr and
 * ibv_wc.  The numbers of the enumerations, and the layout of 'struct sge'
 * and 'struct wc', equal those of <infiniband/verbs.h>, so that the libibverbs
 * front end copies without translating (it asserts so at compile time); the
 * core itself includes nothing of libibverbs.
 *
 * Place: filled by front ends, consumed by the requester and the responder;
 * completions the other way.
 *
 * Trust: a front end that takes work requests from memory that its guest can
 * still write must copy before it checks; what is in these structures is
 * private. */

#include <stdbool.h>
#include <stdint.h>

#define WR_MAX_SGE 32           /* Per work request. */
#define WR_MAX_INLINE 512       /* Bytes. */

enum wr_opcode {                /* As enum ibv_wr_opcode. */
    WR_RDMA_WRITE = 0,
    WR_RDMA_WRITE_WITH_IMM = 1,
    WR_SEND = 2,
    WR_SEND_WITH_IMM = 3,
    WR_RDMA_READ = 4,
    WR_ATOMIC_CMP_AND_SWP = 5,
    WR_ATOMIC_FETCH_AND_ADD = 6,
    WR_LOCAL_INV = 7,
    WR_BIND_MW = 8,
    WR_SEND_WITH_INV = 9,

    WR_REG_MR = 12,             /* The core's: see mr-fast.h. */
    WR_WRITTEN = 13,            /* The core's: a WRITE, see rc/bypass.h. */
    WR_WAS_READ = 14,           /* The core's: a READ, likewise. */
    WR_MALFORMED = 15,          /* The core's: see pull.h. */
};

enum wr_flags {                 /* As enum ibv_send_flags. */
    WR_FENCE = 1 << 0,
    WR_SIGNALED = 1 << 1,
    WR_SOLICITED = 1 << 2,
    WR_INLINE = 1 << 3,

    WR_DOOMED = 1 << 5,         /* See sq_doom(). */
    WR_KEPT = 1 << 6,           /* UD's: it has a copy of the payload. */
    WR_DONE = 1 << 7,           /* Requester's: a local one was executed. */
};

struct sge {                    /* As struct ibv_sge. */
    uint64_t addr;              /* In the memory region's iova space. */
    uint32_t length;            /* Bytes. */
    uint32_t lkey;
};

/* Where a datagram goes: an address handle's contents (ah.h), copied so that
 * the handle may be destroyed once the request is posted, and the WR's own. */
struct wr_address {
    uint8_t dgid[16];
    uint32_t class_flow;        /* SL << 28 | class << 20 | flow label. */
    uint8_t sgid_index;
    uint8_t hop_limit;
    uint16_t serial;            /* Of the handle; they may repeat. */
    uint32_t qpn;               /* Destination, 24 bits. */
    uint32_t qkey;              /* Top bit set: the sending QP's own. */
};

/* A send queue's entry.  The front end fills the first group between
 * sq_next() and sq_commit(); the entry stays until the request completed.
 *
 * WR_REG_MR has the key with its new tag in 'rkey', the iova in 'remote_addr',
 * the size in 'mw_length' and the number of pages in 'imm'. */
struct swqe {
    uint64_t wr_id;
    union {
        struct {
            uint8_t opcode;     /* enum wr_opcode. */
            uint8_t flags;      /* enum wr_flags. */
            uint16_t n_sge;     /* Entries of sge[]; 0 with WR_INLINE. */
        };
        uint32_t kind;          /* These as one. */
    };
    uint32_t imm;               /* Network order; or the rkey that a SEND
                                 * with invalidate or a WR_LOCAL_INV names
                                 * (host order). */
    uint32_t length;            /* Payload, bytes: sum of sge[], or inline. */
    uint32_t rkey;              /* RDMA and atomics; WR_BIND_MW: to be. */
    union {
        struct {
            uint64_t remote_addr;       /* RDMA and atomics; WR_BIND_MW: of
                                         * the window, in the region's iova
                                         * space. */
            union {
                uint64_t compare_add;   /* Atomics. */
                uint64_t mw_length;     /* WR_BIND_MW: bytes. */
            };
            union {
                uint64_t swap;          /* Atomics. */
                struct {
                    uint32_t mw_lkey;   /* WR_BIND_MW: the region's... */
                    uint32_t mw_access; /* ...and the window's
                                         * access_flags. */
                };
                uint64_t page_list;     /* WR_REG_MR: for read_pages() of the
                                         * QP's source. */
            };
            uint16_t reg_access;        /* WR_REG_MR: enum access_flags. */
            uint8_t page_shift;         /* WR_REG_MR: log2 of a page's size. */
        };
        struct wr_address to;   /* UD. */
    };

    union {
        struct {                /* Requester's. */
            uint32_t psn_first; /* Of the first and the last message... */
            uint32_t psn_last;  /* ...that carry it; valid once sent. */
        };
        uint8_t dmac[6];        /* UD: the next hop on path roce.  A front end
                                 * with a tap fills it. */
    };

    union {
        struct sge sge[0];      /* n_sge entries. */
        uint8_t data[0];        /* WR_INLINE: 'length' bytes. */
    };
};

/* A receive queue's entry. */
struct rwqe {
    uint64_t wr_id;
    uint32_t n_sge;
    uint32_t length;            /* Sum of sge[], bytes; saturates. */
    struct sge sge[0];
};

enum wc_status {                /* As enum ibv_wc_status. */
    WC_SUCCESS = 0,
    WC_LOC_LEN_ERR = 1,
    WC_LOC_QP_OP_ERR = 2,
    WC_LOC_EEC_OP_ERR = 3,
    WC_LOC_PROT_ERR = 4,
    WC_WR_FLUSH_ERR = 5,
    WC_MW_BIND_ERR = 6,
    WC_BAD_RESP_ERR = 7,
    WC_LOC_ACCESS_ERR = 8,
    WC_REM_INV_REQ_ERR = 9,
    WC_REM_ACCESS_ERR = 10,
    WC_REM_OP_ERR = 11,
    WC_RETRY_EXC_ERR = 12,
    WC_RNR_RETRY_EXC_ERR = 13,
    WC_FATAL_ERR = 19,
    WC_GENERAL_ERR = 21,
};

enum wc_opcode {                /* As enum ibv_wc_opcode. */
    WC_SEND = 0,
    WC_RDMA_WRITE = 1,
    WC_RDMA_READ = 2,
    WC_COMP_SWAP = 3,
    WC_FETCH_ADD = 4,
    WC_BIND_MW = 5,
    WC_LOCAL_INV = 6,
    WC_REG_MR = 16,             /* The core's: libibverbs has none. */
    WC_RECV = 1 << 7,
    WC_RECV_RDMA_WITH_IMM = (1 << 7) + 1,
};

enum wc_flags {                 /* As enum ibv_wc_flags. */
    WC_GRH = 1 << 0,
    WC_WITH_IMM = 1 << 1,
    WC_WITH_INV = 1 << 3,
};

struct wc {                     /* As struct ibv_wc. */
    uint64_t wr_id;
    uint32_t status;            /* enum wc_status. */
    uint32_t opcode;            /* enum wc_opcode. */
    uint32_t vendor_err;        /* 0, or which check failed (errno). */
    uint32_t byte_len;
    uint32_t imm;               /* Network order; or invalidated rkey. */
    uint32_t qp_num;
    uint32_t src_qp;
    uint32_t wc_flags;
    uint16_t pkey_index;
    uint16_t slid;
    uint8_t sl;
    uint8_t dlid_path_bits;
};

enum access_flags {             /* As enum ibv_access_flags. */
    ACCESS_LOCAL_WRITE = 1 << 0,
    ACCESS_REMOTE_WRITE = 1 << 1,
    ACCESS_REMOTE_READ = 1 << 2,
    ACCESS_REMOTE_ATOMIC = 1 << 3,
    ACCESS_MW_BIND = 1 << 4,
    ACCESS_ZERO_BASED = 1 << 5,
};

#endif /* lib/verbs/wr.h */
