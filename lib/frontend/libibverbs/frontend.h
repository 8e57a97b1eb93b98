/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_FRONTEND_H
#define FRONTEND_LIBIBVERBS_FRONTEND_H 1

/* The libibverbs front end.
 * =========================
 *
 * A shared object put in front of libibverbs with LD_PRELOAD.  It defines
 * every public libibverbs function that is given a device, or anything that
 * came out of one, and decides by the device: ours are served by the verbs
 * core, all others go on to the real library (real.h).  So a program sees
 * the ports named in the environment variable PVRDMA_PORTS (absolute port
 * directories, separated by colons) as devices pvrdma0, pvrdma1, ... next to
 * whatever RDMA hardware it had before.
 *
 * Each object that a program holds is one of the structures below.  It
 * begins with the public libibverbs structure and points at its counterpart
 * in the core, whose 'aux' points back.
 *
 *     ibv_device   struct fe_device     a port, for the process's life
 *     ibv_context  struct fe_context    struct device: one session
 *     ibv_pd       struct fe_pd         struct pd
 *     ibv_ah       struct fe_ah         struct ah
 *     ibv_mr       struct fe_mr         struct mr
 *     ibv_mw       struct fe_mw         struct mw
 *     ibv_cq(_ex)  struct fe_cq         struct cq
 *     ibv_qp(_ex)  struct fe_qp         struct qp
 *     ibv_srq      struct fe_srq        struct srq
 *     ibv_comp_channel  struct fe_channel  none
 *
 * Polling, arming and posting are reached through the context's operations,
 * as in any provider: they need no decision and cost one indirect call.
 *
 * Place: called by programs and by libraries that sit on libibverbs (UCX,
 * librdmacm, the real libibverbs itself, which calls its own exports through
 * its PLT); calls the verbs core and the real library.  Only
 * <infiniband/verbs.h> is used of libibverbs, never its provider interface:
 * 'struct verbs_context' has no private part here, so that any function of
 * the real library that is given an object of ours would crash.  Therefore
 * all of them are interposed, whether we offer what they do or not.
 *
 * Errors: as in libibverbs, functions that return a pointer return NULL and
 * set errno; others return a positive errno value (and set errno too, since
 * programs print it), but where a comment says "-1 and errno".  A call
 * that succeeds leaves errno alone: see fe-errno.h.
 *
 * Thread-safety: as in libibverbs: everything, but nothing may be done with
 * an object once its destruction began.
 *
 * Fork: a child can make new objects with its parent's contexts and PDs
 * (fe-fork.c).  A call on any other object of the parent returns EIO before it
 * takes a lock, except that destroying the object succeeds and does nothing.
 *
 * Trust: the program is the guest; what it passes can hurt only itself.
 * Sizes are checked all the same, for errno's sake. */

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <infiniband/verbs.h>

#include "base/hazard.h"
#include "base/list.h"
#include "base/spinlock.h"
#include "evqueue.h"
#include "fe-tested.h"
#include "frontend/libibverbs/fe-errno.h"
#include "frontend/libibverbs/wall-stamp.h"
#include "verbs/ah.h"
#include "verbs/cq.h"
#include "verbs/device.h"
#include "verbs/mr.h"
#include "verbs/mw.h"
#include "verbs/qp.h"
#include "verbs/srq.h"
#include "verbs/wr.h"

/* Inline wrappers of these names stand before the functions that we define. */
#undef ibv_get_device_list
#undef ibv_query_port
#undef ibv_reg_mr
#undef ibv_reg_mr_iova

#define FE_EXPORT __attribute__((visibility("default")))
#define FE_CONTAINER(POINTER, TYPE, MEMBER) \
    ((TYPE *) (void *) ((char *) (POINTER) - offsetof(TYPE, MEMBER)))

#define FE_PORT_NUM 1           /* The only port of each device. */
#define FE_PKEY 0xffff          /* Its only partition key. */

struct fe_device {
    struct ibv_device ibv;

    /* The real 'struct verbs_device' has a private end, and libmlx5 and
     * libefa look there before they know whose device it is. */
    char zeros[4096];

    const char *dir;            /* Port directory. */
    struct fe_session *session; /* The shared one, or NULL: fe-session.c. */
    _Atomic uint64_t guid;      /* That the program was told, in network order;
                                 * 0: none yet. */
};

/* As many types of events as one source can have. */
#define FE_MAX_PENDING 16

/* The asynchronous events of one object, or of the port.  Guarded by the
 * context's 'async' queue. */
struct fe_source {
    struct list node;           /* In the queue while there are any. */
    uint8_t pending[FE_MAX_PENDING];    /* enum ibv_event_type; oldest first,
                                         * each once. */
    uint32_t n_pending;
    uint32_t n_reported;        /* Given to the program. */
    struct ibv_cq *cq;          /* One of these, or none. */
    struct ibv_qp *qp;
    struct ibv_srq *srq;
};

/* In the order in which closing a context gets rid of them. */
enum fe_kind { FE_QP, FE_SRQ, FE_MW, FE_MR, FE_CQ, FE_AH, FE_PD, FE_N_KINDS };

struct fe_context {
    struct device *core;        /* See fe_context_adopt(). */
    struct device_attr limits;  /* As they were at opening. */
    struct evqueue async;       /* Of struct fe_source. */
    struct fe_source port;      /* Events of the port and the device. */

    pthread_mutex_t objects_lock;
    struct list objects[FE_N_KINDS];    /* Guarded by 'objects_lock'. */
    uint32_t n_objects[FE_N_KINDS];     /* Likewise. */

    /* In a child of fork().  Changed with 'adopt_lock' held. */
    pthread_mutex_t adopt_lock;
    _Atomic bool inherited;     /* 'core' and 'objects' are the parent's. */
    bool async_is_stale;        /* 'async' and 'port' are the parent's. */

    struct verbs_context verbs;
};

/* A protection domain, or a parent domain: another name for one, that says
 * which thread domain what is made with it belongs to. */
struct fe_pd {
    struct ibv_pd ibv;
    struct pd *_Atomic core;    /* A parent domain has that of its 'parent'.
                                 * See fe_pd_adopt(). */
    struct fe_pd *parent;       /* Of a parent domain; else NULL. */
    struct fe_td *td;           /* Of a parent domain; or NULL. */
    _Atomic uint32_t n_users;   /* Objects made with it, parent domains. */
    struct list context_node;   /* Not of parent domains. */
};

struct fe_td {
    struct ibv_td ibv;
    uint32_t id;                /* As the core knows it, not 0. */
    _Atomic uint32_t n_users;   /* Parent domains. */
};

struct fe_mr {
    struct ibv_mr ibv;
    struct mr *core;
    uint64_t iova;
    uint32_t access;            /* enum ibv_access_flags. */
    struct list context_node;
};

struct fe_ah {
    struct ibv_ah ibv;
    struct ah *core;
    struct list context_node;
};

struct fe_mw {
    struct ibv_mw ibv;
    struct mw *core;
    uint32_t key_index;         /* The upper 24 bits of all its keys. */
    struct list context_node;
};

struct fe_channel {
    struct ibv_comp_channel ibv;
    const struct device *device;        /* The session that it was made in. */
    struct evqueue queue;       /* Of struct fe_cq, by 'event_node'. */
    struct list cqs;            /* All; guarded by 'queue'. */
    _Atomic uint64_t event_ns;  /* When the program had an event last; 0:
                                 * never. */
    struct {                    /* All zeros, unless fe-served.c has it. */
        struct device_handler up;
        void (*call)(void *cq_context);
    } served;
};

struct fe_cq {
    union {
        struct ibv_cq ibv;
        struct ibv_cq_ex ex;
    };
    struct cq *core;
    struct list context_node;
    struct fe_source async;

    /* Completion events; guarded by the channel's queue. */
    struct list channel_node;
    struct list event_node;
    uint32_t n_pending;         /* Not yet given to the program. */
    uint32_t n_reported;        /* Given to it. */

    /* Extended polling: what start_poll or next_poll found. */
    struct spinlock poll_lock;
    struct ibv_wc current;
    uint64_t current_ns;        /* Its time, if the core keeps times. */
    struct wall_stamp wall;     /* Converts 'current_ns' on request. */

    struct fe_pd *domain;       /* Parent domain that it was made with; or
                                 * NULL. */
};

struct fe_qp {
    union {
        struct ibv_qp ibv;
        struct ibv_qp_ex ex;
    };

    /* Immutable; what posting needs. */
    struct qp *core;
    const struct device *device;
    uint32_t opcodes;           /* 1 << enum ibv_wr_opcode, allowed. */
    uint32_t max_msg_size;      /* Bytes. */
    bool has_builder;           /* Made for the ibv_wr_*() calls. */

    /* What ibv_wr_*() build, between wr_start and wr_complete or wr_abort.
     * 'build_lock' is also taken by ibv_post_send() on such a QP. */
    struct spinlock build_lock;
    uint32_t build_base;        /* Send queue's head at wr_start. */
    uint32_t build_room;        /* Entries free then. */
    uint32_t n_built;
    int build_error;            /* First one, or 0. */
    struct swqe *build_wqe;     /* The last one begun. */

    struct list context_node;
    struct fe_source async;

    pthread_mutex_t attr_lock;
    struct ibv_qp_attr attr;    /* What the program set last. */
    struct ibv_qp_init_attr init;

    struct tested_qp tested;
};

struct fe_srq {
    struct ibv_srq ibv;
    struct srq *core;
    const struct device *device;        /* That of 'core', and outlives it. */
    struct list context_node;
    struct fe_source async;
};

/* A QP's or SRQ's address is its handle in base/hazard.h, as either type. */
_Static_assert(!offsetof(struct fe_qp, ibv) && !offsetof(struct fe_srq, ibv),
               "one handle");

static inline struct fe_context *
fe_context(const struct ibv_context *context)
{
    return FE_CONTAINER(context, struct fe_context, verbs.context);
}

static inline struct fe_pd *
fe_pd(const struct ibv_pd *pd)
{
    return FE_CONTAINER(pd, struct fe_pd, ibv);
}

static inline struct fe_mr *
fe_mr(const struct ibv_mr *mr)
{
    return FE_CONTAINER(mr, struct fe_mr, ibv);
}

static inline struct fe_ah *
fe_ah(const struct ibv_ah *ah)
{
    return FE_CONTAINER(ah, struct fe_ah, ibv);
}

static inline struct fe_mw *
fe_mw(const struct ibv_mw *mw)
{
    return FE_CONTAINER(mw, struct fe_mw, ibv);
}

static inline struct fe_channel *
fe_channel(const struct ibv_comp_channel *channel)
{
    return FE_CONTAINER(channel, struct fe_channel, ibv);
}

static inline struct fe_cq *
fe_cq(const struct ibv_cq *cq)
{
    return FE_CONTAINER(cq, struct fe_cq, ibv);
}

static inline struct fe_qp *
fe_qp(const struct ibv_qp *qp)
{
    return FE_CONTAINER(qp, struct fe_qp, ibv);
}

static inline struct fe_srq *
fe_srq(const struct ibv_srq *srq)
{
    return FE_CONTAINER(srq, struct fe_srq, ibv);
}

/* As pthread_cond_wait(), but nobody is cancelled, who would leave with the
 * mutex. */
static inline void
fe_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex)
{
    int old;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &old);
    pthread_cond_wait(cond, mutex);
    pthread_setcancelstate(old, NULL);
}

/* fe-device.c */
bool fe_device_is_ours(const struct ibv_device *);
uint64_t fe_device_tell_guid(struct fe_device *, const struct device_attr *);
struct fe_device *fe_device_get(size_t i);
bool fe_device_get_attr(struct fe_device *, struct device_attr *);

static inline bool
fe_is_ours(const struct ibv_context *context)
{
    return fe_device_is_ours(context->device);
}

/* fe-context.c */
const struct ibv_context_ops *fe_get_queue_ops(void);
void fe_context_add(struct ibv_context *, enum fe_kind, struct list *node);
void fe_context_remove(struct ibv_context *, enum fe_kind, struct list *node);
int fe_context_check_room(struct ibv_context *, enum fe_kind);
uint32_t fe_context_new_handle(void);

/* fe-fork.c */
void fe_context_forked(void *);
int fe_context_adopt(struct ibv_context *);
int fe_pd_adopt(struct ibv_pd *);
void fe_context_disown(struct fe_context *);
int fe_refuse_inherited(const struct ibv_context *, const char *what);

static inline bool
fe_context_is_inherited(const struct fe_context *fc)
{
    /* Acquire: pairs with the release in adopt_context(). */
    return atomic_load_explicit(&fc->inherited, memory_order_acquire);
}

static inline bool
fe_pd_is_inherited(const struct fe_pd *pd)
{
    const struct pd *core = pd->core;

    return !device_usable(core->device);
}

static inline bool
fe_cq_is_inherited(const struct ibv_cq *cq)
{
    return !device_usable(fe_cq(cq)->core->device);
}

/* fe-session.c */
int fe_session_open(struct fe_device *, struct fe_context *);
void fe_session_close(struct fe_device *, struct fe_context *);
int fe_session_open_cm(struct fe_device *, const struct device_ops *,
                       void *aux, struct device **);
bool fe_session_get_attr(struct fe_device *, struct device_attr *);

/* fe-domain.c */
struct ibv_td *fe_td_alloc(struct ibv_context *, struct ibv_td_init_attr *);
int fe_td_dealloc(struct ibv_td *);
struct ibv_pd *fe_parent_domain_alloc(struct ibv_context *,
                                      struct ibv_parent_domain_init_attr *);

/* Something is made with 'pd'; takes NULL. */
static inline void
fe_pd_ref(struct fe_pd *pd)
{
    if (pd) {
        atomic_fetch_add_explicit(&pd->n_users, 1, memory_order_relaxed);
    }
}

static inline void
fe_pd_unref(struct fe_pd *pd)
{
    if (pd) {
        atomic_fetch_sub_explicit(&pd->n_users, 1, memory_order_relaxed);
    }
}

/* fe-query.c: operations. */
int fe_query_rt_values(struct ibv_context *, struct ibv_values_ex *);
int fe_query_device(struct ibv_context *,
                    const struct ibv_query_device_ex_input *,
                    struct ibv_device_attr_ex *, size_t size);
int fe_query_port(struct ibv_context *, uint8_t port_num,
                  struct ibv_port_attr *, size_t size);

/* fe-async.c */
void fe_async_source_init(struct fe_source *, struct ibv_cq *,
                          struct ibv_qp *);
void fe_async_source_done(struct ibv_context *, struct fe_source *,
                          pthread_mutex_t *, pthread_cond_t *,
                          const uint32_t *n_completed);
extern const struct device_ops fe_async_ops;

/* fe-channel.c */
extern const struct cq_ops fe_channel_cq_ops;
int fe_channel_ref(struct ibv_comp_channel *, struct ibv_context *);
void fe_channel_unref(struct ibv_comp_channel *);
void fe_channel_add(struct fe_cq *);
void fe_channel_remove(struct fe_cq *);
void fe_channel_forget(struct fe_cq *);

/* fe-wait.c */
struct fe_signals;
int fe_wait(struct fe_channel *, struct list **nodep, struct fe_signals *);

/* fe-explain.c */
int fe_explain(const struct ibv_context *, int error, const char *format, ...)
    __attribute__((cold, format(printf, 3, 4)));
int fe_explain_lack(const struct ibv_context *, const char *what)
    __attribute__((cold));
void fe_explain_post_send(const struct fe_qp *, const struct ibv_send_wr *,
                          int error) __attribute__((cold));
const char *fe_explain_wqe(const struct qp *, const struct swqe *)
    __attribute__((cold));
void fe_explain_post_recv(const struct qp *, const struct ibv_recv_wr *,
                          int error) __attribute__((cold));
void fe_explain_post_srq_recv(const struct srq *, const struct ibv_recv_wr *,
                              int error) __attribute__((cold));

/* fe-query.c */
uint32_t fe_max_objects(const struct device_attr *, enum fe_kind);
uint32_t fe_resolve_gid(struct ibv_context *, uint32_t index,
                        struct device_attr *);

/* fe-cq.c; fe-cq-ex.c */
int fe_cq_create(struct ibv_context *, uint32_t cqe, void *cq_context,
                 struct ibv_comp_channel *, uint32_t comp_vector,
                 struct fe_cq **);
int fe_cq_poll(struct ibv_cq *, int n, struct ibv_wc *);
int fe_cq_arm(struct ibv_cq *, int solicited_only);
int fe_cq_modify(struct ibv_cq *, struct ibv_modify_cq_attr *);
struct ibv_cq_ex *fe_cq_ex_create(struct ibv_context *,
                                  struct ibv_cq_init_attr_ex *);

/* fe-qp.c; fe-qp-ex.c */
#define FE_QP_OPCODES_RC ((1u << IBV_WR_RDMA_WRITE) \
                          | (1u << IBV_WR_RDMA_WRITE_WITH_IMM) \
                          | (1u << IBV_WR_SEND) \
                          | (1u << IBV_WR_SEND_WITH_IMM) \
                          | (1u << IBV_WR_SEND_WITH_INV) \
                          | (1u << IBV_WR_RDMA_READ) \
                          | (1u << IBV_WR_ATOMIC_CMP_AND_SWP) \
                          | (1u << IBV_WR_ATOMIC_FETCH_AND_ADD) \
                          | (1u << IBV_WR_LOCAL_INV) \
                          | (1u << IBV_WR_BIND_MW))
#define FE_QP_OPCODES_UC ((1u << IBV_WR_RDMA_WRITE) \
                          | (1u << IBV_WR_RDMA_WRITE_WITH_IMM) \
                          | (1u << IBV_WR_SEND) \
                          | (1u << IBV_WR_SEND_WITH_IMM) \
                          | (1u << IBV_WR_SEND_WITH_INV) \
                          | (1u << IBV_WR_LOCAL_INV) \
                          | (1u << IBV_WR_BIND_MW))
/* All but the SENDs complete with an error. */
#define FE_QP_OPCODES_UD ((2u << IBV_WR_ATOMIC_FETCH_AND_ADD) - 1)
#define FE_QP_SEND_OPS_UD (IBV_QP_EX_WITH_SEND | IBV_QP_EX_WITH_SEND_WITH_IMM)
#define FE_QP_SEND_OPS_UC (IBV_QP_EX_WITH_SEND \
                           | IBV_QP_EX_WITH_SEND_WITH_IMM \
                           | IBV_QP_EX_WITH_RDMA_WRITE \
                           | IBV_QP_EX_WITH_RDMA_WRITE_WITH_IMM \
                           | IBV_QP_EX_WITH_SEND_WITH_INV \
                           | IBV_QP_EX_WITH_LOCAL_INV \
                           | IBV_QP_EX_WITH_BIND_MW)
#define FE_QP_SEND_OPS (IBV_QP_EX_WITH_SEND \
                        | IBV_QP_EX_WITH_SEND_WITH_IMM \
                        | IBV_QP_EX_WITH_RDMA_WRITE \
                        | IBV_QP_EX_WITH_RDMA_WRITE_WITH_IMM \
                        | IBV_QP_EX_WITH_SEND_WITH_INV \
                        | IBV_QP_EX_WITH_RDMA_READ \
                        | IBV_QP_EX_WITH_ATOMIC_CMP_AND_SWP \
                        | IBV_QP_EX_WITH_ATOMIC_FETCH_AND_ADD \
                        | IBV_QP_EX_WITH_LOCAL_INV \
                        | IBV_QP_EX_WITH_BIND_MW)
struct ibv_qp *fe_qp_ex_create(struct ibv_context *,
                               struct ibv_qp_init_attr_ex *);
void fe_qp_ex_init(struct fe_qp *);

/* A QP for the ibv_wr_*() calls is posted to by one thread at a time. */
static inline void
fe_qp_build_lock(struct fe_qp *qp) PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(qp->has_builder)) {
        spin_lock(&qp->build_lock);
    }
}

static inline void
fe_qp_build_unlock(struct fe_qp *qp) PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(qp->has_builder)) {
        spin_unlock(&qp->build_lock);
    }
}

/* fe-mw.c */
struct ibv_mw *fe_mw_alloc(struct ibv_pd *, enum ibv_mw_type);
int fe_mw_dealloc(struct ibv_mw *);
int fe_mw_bind(struct ibv_qp *, struct ibv_mw *, struct ibv_mw_bind *);
int fe_mw_fill_bind(const struct fe_qp *, struct swqe *,
                    const struct ibv_mw *, enum ibv_mw_type, uint32_t rkey,
                    const struct ibv_mw_bind_info *);

/* fe-srq.c */
struct ibv_srq *fe_srq_ex_create(struct ibv_context *,
                                 struct ibv_srq_init_attr_ex *);
/* fe-ah.c */
int fe_ah_fill(const struct fe_qp *, const struct ibv_ah *, uint32_t qpn,
               uint32_t qkey, struct wr_address *);

/* fe-post.c */
int fe_post_one(const struct fe_qp *, const struct ibv_send_wr *);
int fe_post_send(struct ibv_qp *, struct ibv_send_wr *,
                 struct ibv_send_wr **);
int fe_post_recv(struct ibv_qp *, struct ibv_recv_wr *,
                 struct ibv_recv_wr **);
int fe_post_srq_recv(struct ibv_srq *, struct ibv_recv_wr *,
                     struct ibv_recv_wr **);

/* Not in <infiniband/verbs.h>, but ibv_devinfo and pyverbs import it. */
int ibv_query_gid_type(struct ibv_context *, uint8_t port_num,
                       unsigned int index, int *type);

#endif /* lib/frontend/libibverbs/frontend.h */
