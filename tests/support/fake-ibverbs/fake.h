/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FAKE_IBVERBS_FAKE_H
#define FAKE_IBVERBS_FAKE_H 1

/* A small libibverbs without a device.
 * ====================================
 *
 * QPs of one process, executed when they are posted, under one lock:
 * a request is done before ibv_post_send() returns, unless its receiver has no
 * buffer or is not ready; then a thread tries again, as a device's timers
 * would.  Keys, ranges, rights and PDs are checked as a device checks them,
 * PSNs count packets of the path MTU, and FAKE_BREAK_* make calls fail.
 *
 * It has the public functions that lib/hca/ibv/ calls, which finds them
 * by fake_lookup(); they are not called as libibverbs' are, which may be in
 * the same process.
 *
 *     objects.c    what is made and destroyed, and asked
 *     faults.c     what a test makes the device be
 *     events.c     asynchronous events
 *     post.c       what is posted...
 *     execute.c    ...is executed
 *     late.c       completions come late, and out of order between QPs
 *     datagrams.c  the same of UD QPs
 *     windows.c    memory windows of type 2B */

#define FAKE_FUNCTIONS \
    FAKE(ibv_get_device_list) \
    FAKE(ibv_free_device_list) \
    FAKE(ibv_get_device_name) \
    FAKE(ibv_open_device) \
    FAKE(ibv_close_device) \
    FAKE(ibv_query_device) \
    FAKE(ibv_query_port) \
    FAKE(ibv_query_gid) \
    FAKE(ibv_get_async_event) \
    FAKE(ibv_ack_async_event) \
    FAKE(ibv_alloc_pd) \
    FAKE(ibv_dealloc_pd) \
    FAKE(ibv_reg_mr_iova) \
    FAKE(ibv_dereg_mr) \
    FAKE(ibv_create_comp_channel) \
    FAKE(ibv_destroy_comp_channel) \
    FAKE(ibv_create_cq) \
    FAKE(ibv_destroy_cq) \
    FAKE(ibv_get_cq_event) \
    FAKE(ibv_ack_cq_events) \
    FAKE(ibv_create_qp) \
    FAKE(ibv_modify_qp) \
    FAKE(ibv_query_qp) \
    FAKE(ibv_destroy_qp) \
    FAKE(ibv_create_srq) \
    FAKE(ibv_destroy_srq) \
    FAKE(ibv_create_ah) \
    FAKE(ibv_destroy_ah)

#define ibv_get_device_list fake_ibv_get_device_list
#define ibv_free_device_list fake_ibv_free_device_list
#define ibv_get_device_name fake_ibv_get_device_name
#define ibv_open_device fake_ibv_open_device
#define ibv_close_device fake_ibv_close_device
#define ibv_query_device fake_ibv_query_device
#define ibv_query_gid fake_ibv_query_gid
#define ibv_get_async_event fake_ibv_get_async_event
#define ibv_ack_async_event fake_ibv_ack_async_event
#define ibv_alloc_pd fake_ibv_alloc_pd
#define ibv_dealloc_pd fake_ibv_dealloc_pd
#define ibv_dereg_mr fake_ibv_dereg_mr
#define ibv_create_comp_channel fake_ibv_create_comp_channel
#define ibv_destroy_comp_channel fake_ibv_destroy_comp_channel
#define ibv_create_cq fake_ibv_create_cq
#define ibv_destroy_cq fake_ibv_destroy_cq
#define ibv_get_cq_event fake_ibv_get_cq_event
#define ibv_ack_cq_events fake_ibv_ack_cq_events
#define ibv_create_qp fake_ibv_create_qp
#define ibv_modify_qp fake_ibv_modify_qp
#define ibv_query_qp fake_ibv_query_qp
#define ibv_destroy_qp fake_ibv_destroy_qp
#define ibv_create_srq fake_ibv_create_srq
#define ibv_destroy_srq fake_ibv_destroy_srq
#define ibv_create_ah fake_ibv_create_ah
#define ibv_destroy_ah fake_ibv_destroy_ah
#include <infiniband/verbs.h>
#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#undef ibv_reg_mr
#undef ibv_reg_mr_iova
#undef ibv_query_port
#define ibv_query_port fake_ibv_query_port
#define ibv_reg_mr_iova fake_ibv_reg_mr_iova
int fake_ibv_query_port(struct ibv_context *, uint8_t,
                        struct _compat_ibv_port_attr *);
struct ibv_mr *fake_ibv_reg_mr_iova(struct ibv_pd *, void *, size_t, uint64_t,
                                    int);

#define FAKE_DEVICE_NAME "fake0"
#define FAKE_FIRST_QP 17        /* Numbers 0 and 1 are special. */
#define FAKE_MAX_QPS 4096
#define FAKE_MAX_MRS 16384
#define FAKE_MAX_SGE 32
#define FAKE_MAX_MSG_SIZE (4 << 20)

/* What fake_break() makes fail. */
enum fake_break {
    FAKE_BREAK_NONE,
    FAKE_BREAK_REG_MR,
    FAKE_BREAK_CREATE_QP,
    FAKE_BREAK_POST_SEND,       /* As if a send queue were full. */
    FAKE_BREAK_GID,             /* The port has none any more. */
    FAKE_BREAK_PORT,            /* It is down, and has flushed all QPs. */
    FAKE_BREAK_ATOMIC,          /* The responder cannot execute them. */
    FAKE_BREAK_MODIFY_QP,       /* As if it were unplugged. */
    FAKE_BREAK_RTS,             /* As if that happened just before. */
    FAKE_BREAK_REUSE,           /* What was reset, or in error, stays so. */
    FAKE_BREAK_ACCESS,          /* The rights of a QP in RTS cannot change. */
    FAKE_BREAK_ARM,             /* No CQ can be armed. */
};

/* What the device can do. */
struct fake_limits {
    uint32_t max_msg_size;      /* Bytes. */
    uint32_t max_sge, max_inline, max_qp_wr;
    uint32_t max_sge_rd;        /* SGEs of a READ; 0: as 'max_sge'. */
    uint32_t max_sq_blocks;     /* Blocks of 64 bytes in a send queue, laid out
                                 * as mlx5 does; 0: any number. */
    bool has_atomics;
    uint64_t max_pinned;        /* Bytes, as RLIMIT_MEMLOCK has it. */
    uint32_t vendor_id;
    unsigned int n_without_atomics;     /* The next contexts to be opened are
                                         * of a device that has none. */
    _Atomic unsigned int n_refused_rts; /* The next transitions to RTS fail
                                         * with EINVAL, as all do on iWARP. */
    bool copies_small;          /* Stores up to 64 bytes at an SGE's address,
                                 * whatever its key, as mlx5 does. */
    bool no_windows;            /* It has no type 2 windows. */
    int alloc_mw_error;         /* It advertises them, but allocating one
                                 * fails with this, as on bnxt_re; or 0. */
    bool no_send_inv;           /* Posting a SEND with invalidate fails. */
    bool no_relaxed;            /* Relaxed ordering is an unknown right. */
};

enum fake_vendor { FAKE_MLX5, FAKE_IRDMA, FAKE_BNXT_RE, FAKE_N_VENDORS };

#define FAKE_N_VECTORS 8

/* A smaller region is a buffer, and not a block of a guest's RAM. */
#define FAKE_MIN_RAM (8 << 20)

#define FAKE_INTEL 0x8086       /* Its QPs say the PSN that they were told. */

/* What the wire does with messages. */
enum fake_wire {
    FAKE_WIRE_UP,
    FAKE_WIRE_CUT,              /* None arrives. */
    FAKE_WIRE_ONE_WAY,          /* Requests do, and are executed; what is said
                                 * to them does not. */
    FAKE_WIRE_STOPS,            /* SENDs stop in the middle: they have taken a
                                 * receive. */
};

struct fake_counts {
    unsigned int n_contexts, n_pds, n_mrs, n_cqs, n_qps, n_srqs,
                 n_ahs;
    uint64_t n_ahs_made;        /* So far. */
    uint64_t n_datagrams;       /* Put on the wire, so far. */
    struct ibv_ah_attr last_ah; /* Of the last datagram sent. */
    uint64_t pinned;            /* Bytes. */
    uint64_t n_mrs_made;        /* So far. */
    unsigned int n_stalled;     /* Registrations in fake_stall(). */
    unsigned int n_mws;         /* Windows that exist. */
    uint64_t n_binds;           /* Of windows, so far. */
    uint64_t n_free_invs;       /* Invalidations of free windows, so far. */
    uint64_t n_sends, n_bytes;  /* Requests executed, and their payload. */
    uint64_t n_buffered;        /* Bytes of SENDs from buffers, plus those to
                                 * buffers. */
    uint64_t n_relaxed;         /* Regions with relaxed ordering, so far. */
    uint64_t n_cqs_on[FAKE_N_VECTORS];  /* So far. */
};

void *fake_lookup(const char *name);
void fake_break(enum fake_break);
bool fake_is_broken(enum fake_break);
int fake_end_error(void);
struct fake_counts fake_count(void);
void fake_raise(enum ibv_event_type);
void fake_set_delay(unsigned int ms);
void fake_set_slow(bool);
void fake_stall(void);
void fake_resume(void);
void fake_register_slowly(void);
void fake_hold_ram(bool);
void fake_wait_for_ram(void);
void fake_be_prompt(void);
void fake_lose_ack(unsigned int ms);
bool fake_may_pin(uint64_t size);
void fake_set_wire(enum fake_wire);
void fake_set_wire_mtu(uint32_t);
void fake_answer_one(void);
void fake_forget_progress(bool);
bool fake_is_forgetful(void);
void fake_tell_ends(bool);
struct fake_limits fake_default_limits(void);
struct fake_limits fake_vendor_limits(enum fake_vendor);
void fake_set_limits(const struct fake_limits *);

struct fake_context {
    struct ibv_context ibv;
    bool lacks_atomics;         /* See 'n_without_atomics'. */
    int async_write;            /* Its other end is 'ibv.async_fd': a byte for
                                 * each of... */
    struct ibv_async_event events[256]; /* ...these, a ring. */
    uint32_t head, tail;        /* Free-running. */
};

struct fake_mr {
    struct ibv_mr ibv;
    uint64_t iova;
    unsigned int access;
};

struct fake_ah {
    struct ibv_ah ibv;
    struct ibv_ah_attr attr;
};

struct fake_cq {
    struct ibv_cq ibv;
    struct ibv_wc *ring;
    uint32_t size, head, tail;
    bool armed;
    bool solicited_only;        /* With 'armed'. */
    int channel_write;
};

struct fake_wr {
    struct ibv_send_wr wr;
    struct ibv_sge sge[FAKE_MAX_SGE];
    uint8_t *inlined;
    uint32_t length;
    uint64_t result;            /* Of an atomic operation. */
    uint32_t mw_key, mr_key;    /* Of a bind, as they were at posting. */
};

struct fake_recv {
    uint64_t wr_id;
    struct ibv_sge sge[FAKE_MAX_SGE];
    int n_sge;
};

/* Of a QP of its own, or shared. */
struct fake_rq {
    struct fake_recv *entries;
    uint32_t size, head, tail;  /* Free-running. */
    uint32_t max_sge;
};

struct fake_srq {
    struct ibv_srq ibv;
    struct fake_rq rq;
};

struct fake_qp {
    struct ibv_qp ibv;
    struct ibv_qp_attr attr;
    struct ibv_qp_cap cap;
    bool sig_all;
    struct fake_wr *sq;
    struct fake_rq *rq, own_rq;
    bool has_recv;              /* A message has begun, for... */
    struct fake_recv recv;      /* ...this. */
    uint32_t sq_head, sq_tail;  /* Free-running. */
    uint32_t sq_next;           /* To be executed; those between 'sq_tail' and
                                 * it were, and nobody heard. */
    uint32_t sq_psn, rq_psn;
    uint64_t waits_ns;          /* Since when its oldest request waits. */
    uint64_t retry_ns;          /* When it is tried again. */
    uint64_t due_ns;            /* Of its last completion. */
    unsigned int n_rnr;         /* RNR NAKs that it drew. */
    bool running;
    unsigned int n_unacked;     /* Events that were fetched. */
    bool established;           /* Its event was raised. */
    bool ended;                 /* It was in ERR, or reset. */
};

struct fake_channel {
    struct ibv_comp_channel ibv;
    int write_fd;
};

#define FAKE_N_GIDS 3

extern pthread_mutex_t fake_mutex;
extern const uint8_t fake_gids[FAKE_N_GIDS][16];
extern struct fake_qp *fake_qps[FAKE_MAX_QPS];
extern struct fake_mr *fake_mrs[FAKE_MAX_MRS];
extern struct fake_counts fake_counts;
extern enum fake_wire fake_wire;
extern uint32_t fake_wire_mtu;
extern struct fake_limits fake_limits;
extern _Atomic bool fake_costs_nothing; /* SENDs do not move whole pages. */

void fake_event(struct ibv_context *, enum ibv_event_type, struct ibv_qp *);
void fake_forget_events(struct fake_qp *);
void fake_tell_end(struct fake_qp *);
int fake_modify_error(struct fake_qp *, const struct ibv_qp_attr *, int mask);
void fake_push(struct fake_cq *, const struct ibv_wc *, bool solicited);
void fake_push_now(struct fake_cq *, const struct ibv_wc *, bool solicited);
void fake_release(uint64_t now_ns);
void fake_flush(struct fake_qp *);
bool fake_scatter(const struct fake_qp *, const struct fake_recv *,
                  uint8_t *data, uint32_t length);
int fake_gather(struct fake_qp *, const struct fake_wr *, uint8_t *);
int fake_send_datagram(struct fake_qp *, struct fake_wr *);
void fake_run(struct fake_qp *);
void fake_run_waiting(uint64_t now_ns);
uint64_t fake_now_ns(void);
int fake_post_send(struct ibv_qp *, struct ibv_send_wr *,
                   struct ibv_send_wr **);
int fake_post_recv(struct ibv_qp *, struct ibv_recv_wr *,
                   struct ibv_recv_wr **);
int fake_post_srq_recv(struct ibv_srq *, struct ibv_recv_wr *,
                       struct ibv_recv_wr **);
struct ibv_mw *fake_alloc_mw(struct ibv_pd *, enum ibv_mw_type);
int fake_dealloc_mw(struct ibv_mw *);
bool fake_mw_uses(const void *object);     /* A PD, a region or a QP. */
int fake_mw_bind(struct fake_qp *, const struct fake_wr *);
bool fake_mw_invalidate(const struct fake_qp *, uint32_t key);
uint8_t *fake_mw_find(const struct fake_qp *, uint32_t key, uint64_t addr,
                      uint64_t length, unsigned int access);
int fake_poll_cq(struct ibv_cq *, int, struct ibv_wc *);
int fake_req_notify_cq(struct ibv_cq *, int);

#endif /* tests/support/fake-ibverbs/fake.h */
