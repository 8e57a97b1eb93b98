/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_HCA_H
#define TRANSPORT_HCA_H 1

/* A real RDMA device, through the real libibverbs.
 * ================================================
 *
 * What the verbs core needs of an HCA, in words of its own, so that nobody
 * but lib/hca/ibv/ includes <infiniband/verbs.h>.  Work requests and
 * completions have the layout of libibverbs' (checked at compile time), so
 * they are handed on and not translated.  libibverbs is loaded when the
 * first device is opened; its public interface alone is used.
 *
 *     hca_open() -> hca_pd_alloc(), hca_cq_create() -> hca_qp_create()
 *         -> hca_qp_to_rtr(), hca_qp_to_rts() -> hca_post_send(), hca_poll()
 *
 * Place: lib/verbs/hca-*.c calls it, and translates keys and numbers.
 *
 * Life cycle: everything opened of a device is closed before it.  A process
 * that holds any of this open has memory pinned, and holds the device.
 *
 * Thread-safety: as libibverbs: any function from any thread, but an object
 * is destroyed last.  Posting and polling neither block nor allocate here;
 * what creates, changes or destroys makes system calls.
 *
 * Trust: the device is the host's.  What comes from it is nevertheless
 * checked where it leads to memory: see hca_wc's 'wr_id'. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct hca;
struct hca_ah;
struct hca_cq;
struct hca_mr;
struct hca_pd;
struct hca_qp;
struct hca_srq;

/* Immutable after hca_open(). */
struct hca_attr {
    char device[64];
    uint8_t port;
    uint8_t gid_index;
    uint8_t gid[16];
    uint8_t mtu;                /* Active, as enum ibv_mtu. */
    uint8_t link_layer;         /* As enum ibv_port_attr has it. */
    uint16_t lid;
    uint32_t max_qp_wr, max_srq_wr, max_sge, max_cqe;
    uint32_t max_read_sge;      /* SGEs of a READ, at most 'max_sge'. */
    uint32_t max_msg_size;      /* Bytes. */
    uint8_t max_rd_atomic;      /* As requester... */
    uint8_t max_dest_rd_atomic; /* ...and as responder. */
    bool has_atomics;
    bool atomics_are_global;    /* Also with the processor's. */
    bool hides_psn;             /* It does not say which request a QP
                                 * expects. */
};

/* What an end of a connection tells the other. */
struct hca_address {
    uint32_t qpn;
    uint32_t psn;               /* Of its first request, 24 bits. */
    uint8_t gid[16];
    uint16_t lid;
    uint8_t mtu;                /* As enum ibv_mtu. */
    uint8_t gid_index;          /* Of the GID by which it knows us. */
};

struct hca_qp_init {
    uint8_t type;               /* As enum ibv_qp_type: RC, UC or UD. */
    uint32_t max_send_wr, max_recv_wr;
    uint32_t max_send_sge, max_recv_sge;
    uint32_t max_inline;        /* Bytes. */
    uint32_t access;            /* As enum ibv_access_flags. */
    struct hca_srq *srq;        /* NULL: receives of its own. */
};

struct hca_qp_attr {
    uint32_t access;            /* As enum ibv_access_flags. */
    uint8_t path_mtu;           /* As enum ibv_mtu. */
    uint8_t max_rd_atomic, max_dest_rd_atomic;
    uint8_t min_rnr_timer, timeout, retry_cnt, rnr_retry;
    uint8_t sl, traffic_class;
    uint32_t flow_label;        /* 20 bits. */
};

/* Where datagrams go. */
struct hca_ah_attr {
    uint8_t gid[16];
    uint8_t gid_index;          /* Ours. */
    uint8_t sl, traffic_class;
    uint8_t hop_limit;
    uint32_t flow_label;        /* 20 bits. */
};

/* As struct ibv_sge. */
struct hca_sge {
    uint64_t addr;
    uint32_t length;
    uint32_t lkey;
};

/* The library registers memory at its own addresses: see shadow-sge.h. */
static inline uint8_t *
hca_sge_base(const struct hca_sge *sge)
{
    return (uint8_t *) (uintptr_t) sge->addr;
}

/* IBV_ACCESS_RELAXED_ORDERING, for memory whose reader waits for a completion.
 * It is dropped where the provider refuses it. */
#define HCA_ACCESS_RELAXED (1U << 20)

/* A SEND of a QP of type UD. */
struct hca_datagram {
    uint64_t wr_id;
    struct hca_sge sge;
    const struct hca_ah *ah;
    uint32_t qpn, qkey;         /* The receiver's. */
    uint32_t imm;               /* Network order; with... */
    bool has_imm;               /* ...this. */
    bool solicited;
};

/* As struct ibv_send_wr. */
struct hca_send_wr {
    uint64_t wr_id;
    struct hca_send_wr *next;
    struct hca_sge *sg_list;
    int num_sge;
    unsigned int opcode;
    unsigned int send_flags;
    uint32_t imm;               /* Network order, or an rkey. */
    uint64_t remote_addr;
    union {
        uint32_t rkey;          /* RDMA. */
        struct {
            uint64_t compare_add;
            uint64_t swap;
            uint32_t atomic_rkey;
        };
    };
    uint32_t reserved[2];       /* XRC. */
    uint64_t reserved2[6];      /* Windows, offloads. */
};

/* As struct ibv_recv_wr. */
struct hca_recv_wr {
    uint64_t wr_id;
    struct hca_recv_wr *next;
    struct hca_sge *sg_list;
    int num_sge;
};

/* As struct ibv_wc. */
struct hca_wc {
    uint64_t wr_id;
    uint32_t status;
    uint32_t opcode;
    uint32_t vendor_err;
    uint32_t byte_len;
    uint32_t imm;
    uint32_t qp_num;
    uint32_t src_qp;
    uint32_t wc_flags;
    uint16_t pkey_index;
    uint16_t slid;
    uint8_t sl;
    uint8_t dlid_path_bits;
};

/* What posting and polling come down to, for who calls it without the way
 * there: the provider's own functions. */
struct ibv_cq;
struct ibv_qp;
struct ibv_send_wr;
struct ibv_wc;

struct hca_direct_qp {
    struct ibv_qp *qp;
    int (*post)(struct ibv_qp *, struct ibv_send_wr *, struct ibv_send_wr **);
};

struct hca_direct_cq {
    struct ibv_cq *cq;
    int (*poll)(struct ibv_cq *, int n, struct ibv_wc *);
};

enum hca_event {
    HCA_EVENT_OTHER,            /* Of no consequence. */
    HCA_EVENT_PORT_UP,
    HCA_EVENT_PORT_DOWN,
    HCA_EVENT_DEVICE_GONE,
    HCA_EVENT_CQ_ERROR,         /* Of 'qpn': 0: a CQ overflowed. */
    HCA_EVENT_QP_FATAL,         /* Of QP 'qpn', as what follows. */
    HCA_EVENT_QP_REQ_ERR,
    HCA_EVENT_QP_ACCESS_ERR,
    HCA_EVENT_COMM_EST,
    HCA_EVENT_SQ_DRAINED,
    HCA_EVENT_LAST_WQE,         /* In ERR, it completed what it had taken from
                                 * an SRQ (IBTA 11.6.3.3). */
};

/* real.c */
void hca_set_lookup(void *(*lookup)(const char *name));
bool hca_is_possible(void);

/* device.c */
[[nodiscard]] int hca_open(const char *device, unsigned int port,
                           int gid_index, struct hca **);
void hca_close(struct hca *);
const struct hca_attr *hca_get_attr(const struct hca *);
int hca_query_gid(const struct hca *, uint8_t gid[16]);
bool hca_port_is_down(const struct hca *);
int hca_async_fd(const struct hca *);
bool hca_next_event(struct hca *, enum hca_event *, uint32_t *qpn);

[[nodiscard]] int hca_pd_alloc(struct hca *, struct hca_pd **);
void hca_pd_ref(struct hca_pd *);
void hca_pd_unref(struct hca_pd *);
int hca_pd_dealloc(struct hca_pd *);
[[nodiscard]] int hca_mr_reg(struct hca_pd *, void *base, size_t size,
                             uint64_t iova, uint32_t access, struct hca_mr **);
int hca_mr_dereg(struct hca_mr *);
void hca_mr_dereg_later(struct hca_mr *);
uint32_t hca_mr_lkey(const struct hca_mr *);
uint32_t hca_mr_rkey(const struct hca_mr *);

/* queues.c */
struct hca_channel;
[[nodiscard]] int hca_channel_create(struct hca *, struct hca_channel **);
void hca_channel_destroy(struct hca_channel *);
int hca_channel_fd(const struct hca_channel *);
void hca_channel_drain(struct hca_channel *);
[[nodiscard]] int hca_channel_take(struct hca_channel *);
[[nodiscard]] int hca_cq_create(struct hca *, uint32_t depth,
                                struct hca_channel *, struct hca_cq **);
int hca_cq_destroy(struct hca_cq *);
[[nodiscard]] int hca_cq_arm(struct hca_cq *, bool solicited_only);
[[nodiscard]] int hca_poll(struct hca_cq *, int n, struct hca_wc *);
struct hca_direct_cq hca_cq_direct(const struct hca_cq *);

[[nodiscard]] int hca_srq_create(struct hca_pd *, uint32_t max_wr,
                                 uint32_t max_sge, struct hca_srq **);
int hca_srq_destroy(struct hca_srq *);
[[nodiscard]] int hca_post_srq_recv(struct hca_srq *, struct hca_recv_wr *,
                                    struct hca_recv_wr **badp);
[[nodiscard]] int hca_qp_create(struct hca_pd *, struct hca_cq *,
                                const struct hca_qp_init *, struct hca_qp **);
int hca_qp_destroy(struct hca_qp *);
uint32_t hca_qp_number(const struct hca_qp *);
uint8_t hca_mtu_from_bytes(uint32_t);
[[nodiscard]] int hca_qp_to_rtr(struct hca_qp *,
                                const struct hca_address *peer,
                                const struct hca_qp_attr *);
[[nodiscard]] int hca_qp_to_rts(struct hca_qp *, uint32_t psn,
                                const struct hca_qp_attr *);
int hca_qp_to_err(struct hca_qp *);
[[nodiscard]] int hca_qp_to_init(struct hca_qp *, uint32_t access);
[[nodiscard]] int hca_qp_set_access(struct hca_qp *, uint32_t access);
int hca_qp_rq_psn(struct hca_qp *, uint32_t *psn);
[[nodiscard]] int hca_post_send(struct hca_qp *, struct hca_send_wr *,
                                struct hca_send_wr **badp);
struct hca_direct_qp hca_qp_direct(const struct hca_qp *);
[[nodiscard]] int hca_post_recv(struct hca_qp *, struct hca_recv_wr *,
                                struct hca_recv_wr **badp);

/* datagrams.c */
[[nodiscard]] int hca_ah_create(struct hca_pd *, const struct hca_ah_attr *,
                                struct hca_ah **);
int hca_ah_destroy(struct hca_ah *);
[[nodiscard]] int hca_ud_reset(struct hca_qp *);
[[nodiscard]] int hca_ud_init(struct hca_qp *, uint32_t qkey);
[[nodiscard]] int hca_ud_start(struct hca_qp *);
[[nodiscard]] int hca_ud_set_qkey(struct hca_qp *, uint32_t qkey);
[[nodiscard]] int hca_post_datagram(struct hca_qp *,
                                    const struct hca_datagram *);

#endif /* lib/hca/ibv/hca.h */
