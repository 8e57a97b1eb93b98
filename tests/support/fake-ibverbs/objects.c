/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/fake-ibverbs/fake.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

pthread_mutex_t fake_mutex = PTHREAD_MUTEX_INITIALIZER;
struct fake_qp *fake_qps[FAKE_MAX_QPS];
struct fake_mr *fake_mrs[FAKE_MAX_MRS];
struct fake_counts fake_counts;

const uint8_t fake_gids[FAKE_N_GIDS][16] = {
    { 0xfe, 0x80, [8] = 2, [15] = 1 },
    { [10] = 0xff, 0xff, 192, 0, 2, 1 },
    { 0xfe, 0x80, [15] = 1 },   /* That of the fake agent's first port. */
};

static struct ibv_device device = { .name = FAKE_DEVICE_NAME };
static struct fake_context *contexts[64];
static uint32_t next_qp = FAKE_FIRST_QP, next_mr = 3;

/* Returns our function in place of libibverbs' function 'name', or NULL. */
void *
fake_lookup(const char *name)
{
    static const struct {
        const char *name;
        void *function;
    } functions[] = {
#define QUOTE(NAME) #NAME
#define FAKE(NAME) { QUOTE(NAME), (void *) NAME },
        FAKE_FUNCTIONS
#undef FAKE
    };
    for (size_t i = 0; i < sizeof functions / sizeof functions[0]; i++) {
        if (!strcmp(functions[i].name + strlen("fake_"), name)) {
            return functions[i].function;
        }
    }
    return NULL;
}

struct fake_counts
fake_count(void)
{
    pthread_mutex_lock(&fake_mutex);
    struct fake_counts counts = fake_counts;
    pthread_mutex_unlock(&fake_mutex);
    return counts;
}

/* Reports an event of the device or its port in all contexts. */
void
fake_raise(enum ibv_event_type type)
{
    pthread_mutex_lock(&fake_mutex);
    for (size_t i = 0; i < sizeof contexts / sizeof contexts[0]; i++) {
        if (contexts[i]) {
            fake_event(&contexts[i]->ibv, type, NULL);
        }
    }
    pthread_mutex_unlock(&fake_mutex);
}

/* Devices. */

struct ibv_device **
ibv_get_device_list(int *n)
{
    struct ibv_device **list = calloc(2, sizeof *list);
    list[0] = &device;
    if (n) {
        *n = 1;
    }
    return list;
}

void
ibv_free_device_list(struct ibv_device **list)
{
    free(list);
}

const char *
ibv_get_device_name(struct ibv_device *dev)
{
    return dev->name;
}

static void *
ticker(void *aux)
{
    (void) aux;
    for (;;) {
        nanosleep(&(struct timespec) { .tv_nsec = 500000 }, NULL);
        pthread_mutex_lock(&fake_mutex);
        fake_run_waiting(fake_now_ns());
        pthread_mutex_unlock(&fake_mutex);
    }
    return NULL;
}

static void
start_ticker(void)
{
    pthread_t thread;
    pthread_create(&thread, NULL, ticker, NULL);
    pthread_detach(thread);
}

/* A child has a device of its own, with a ticker, that nobody holds. */
static void
before_fork(void)
{
    pthread_mutex_lock(&fake_mutex);
}

static void
after_fork(void)
{
    pthread_mutex_unlock(&fake_mutex);
}

static void
after_fork_in_child(void)
{
    pthread_mutex_unlock(&fake_mutex);
    start_ticker();
}

static void
start(void)
{
    pthread_atfork(before_fork, after_fork, after_fork_in_child);
    start_ticker();
}

struct ibv_context *
ibv_open_device(struct ibv_device *dev)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct fake_context *context = calloc(1, sizeof *context);
    int fds[2];

    pthread_once(&once, start);
    if (!context || pipe2(fds, O_CLOEXEC)) {
        free(context);
        return NULL;
    }
    context->ibv.device = dev;
    context->ibv.async_fd = fds[0];
    context->ibv.num_comp_vectors = FAKE_N_VECTORS;
    context->ibv.ops.poll_cq = fake_poll_cq;
    context->ibv.ops.req_notify_cq = fake_req_notify_cq;
    context->ibv.ops.post_send = fake_post_send;
    context->ibv.ops.post_recv = fake_post_recv;
    context->ibv.ops.post_srq_recv = fake_post_srq_recv;
    context->ibv.ops.alloc_mw = fake_alloc_mw;
    context->ibv.ops.dealloc_mw = fake_dealloc_mw;
    context->async_write = fds[1];
    pthread_mutex_lock(&fake_mutex);
    fake_counts.n_contexts++;
    if (fake_limits.n_without_atomics) {
        fake_limits.n_without_atomics--;
        context->lacks_atomics = true;
    }
    for (size_t i = 0; i < sizeof contexts / sizeof contexts[0]; i++) {
        if (!contexts[i]) {
            contexts[i] = context;
            break;
        }
    }
    pthread_mutex_unlock(&fake_mutex);
    return &context->ibv;
}

int
ibv_close_device(struct ibv_context *ibv)
{
    struct fake_context *context = (struct fake_context *) ibv;

    pthread_mutex_lock(&fake_mutex);
    fake_counts.n_contexts--;
    for (size_t i = 0; i < sizeof contexts / sizeof contexts[0]; i++) {
        if (contexts[i] == context) {
            contexts[i] = NULL;
        }
    }
    pthread_mutex_unlock(&fake_mutex);
    close(ibv->async_fd);
    close(context->async_write);
    free(context);
    return 0;
}

int
ibv_query_device(struct ibv_context *context, struct ibv_device_attr *attr)
{
    bool has_atomics = fake_limits.has_atomics
                       && !((struct fake_context *) context)->lacks_atomics;

    *attr = (struct ibv_device_attr) {
        .max_qp_wr = fake_limits.max_qp_wr, .max_srq_wr = 16384,
        .max_cqe = 32767, .max_sge = fake_limits.max_sge,
        .max_sge_rd = fake_limits.max_sge_rd ? fake_limits.max_sge_rd
                                             : fake_limits.max_sge,
        .max_qp = FAKE_MAX_QPS, .max_mr = FAKE_MAX_MRS,
        .max_qp_rd_atom = 16, .max_qp_init_rd_atom = 16,
        .atomic_cap = has_atomics ? IBV_ATOMIC_HCA : IBV_ATOMIC_NONE,
        .device_cap_flags = fake_limits.no_windows
                            ? 0 : IBV_DEVICE_MEM_WINDOW_TYPE_2B,
        .phys_port_cnt = 1, .vendor_id = fake_limits.vendor_id,
    };
    return 0;
}

int
ibv_query_port(struct ibv_context *context, uint8_t port,
               struct _compat_ibv_port_attr *attr_)
{
    struct ibv_port_attr *attr = (void *) attr_;
    static bool was_down;

    (void) context;
    if (port != 1) {
        return EINVAL;
    }
    pthread_mutex_lock(&fake_mutex);
    attr->state = was_down ? IBV_PORT_DOWN : IBV_PORT_ACTIVE;
    was_down = fake_is_broken(FAKE_BREAK_PORT); /* Late, as on rdma_rxe. */
    pthread_mutex_unlock(&fake_mutex);
    attr->max_mtu = attr->active_mtu = IBV_MTU_1024;
    attr->gid_tbl_len = FAKE_N_GIDS;
    attr->max_msg_sz = fake_limits.max_msg_size;
    attr->link_layer = IBV_LINK_LAYER_ETHERNET;
    return 0;
}

int
ibv_query_gid(struct ibv_context *context, uint8_t port, int index,
              union ibv_gid *gid)
{
    (void) context;
    if (port != 1 || index < 0 || index >= FAKE_N_GIDS) {
        return EINVAL;
    }
    pthread_mutex_lock(&fake_mutex);
    bool lost = fake_is_broken(FAKE_BREAK_GID);
    pthread_mutex_unlock(&fake_mutex);
    if (lost) {
        memset(gid->raw, 0, sizeof gid->raw);
    } else {
        memcpy(gid->raw, fake_gids[index], sizeof gid->raw);
    }
    return 0;
}

/* Memory. */

struct ibv_pd *
ibv_alloc_pd(struct ibv_context *context)
{
    struct ibv_pd *pd = calloc(1, sizeof *pd);
    pd->context = context;
    pthread_mutex_lock(&fake_mutex);
    fake_counts.n_pds++;
    pthread_mutex_unlock(&fake_mutex);
    return pd;
}

int
ibv_dealloc_pd(struct ibv_pd *pd)
{
    pthread_mutex_lock(&fake_mutex);
    bool busy = fake_mw_uses(pd);
    for (size_t i = 0; i < FAKE_MAX_MRS; i++) {
        busy = busy || (fake_mrs[i] && fake_mrs[i]->ibv.pd == pd);
    }
    for (size_t i = 0; i < FAKE_MAX_QPS; i++) {
        busy = busy || (fake_qps[i] && fake_qps[i]->ibv.pd == pd);
    }
    fake_counts.n_pds -= !busy;
    pthread_mutex_unlock(&fake_mutex);
    if (busy) {
        return EBUSY;
    }
    free(pd);
    return fake_end_error();
}

struct ibv_mr *
ibv_reg_mr_iova(struct ibv_pd *pd, void *addr, size_t size, uint64_t iova,
                int access)
{
    struct fake_mr *mr = calloc(1, sizeof *mr);

    fake_register_slowly();
    if (size >= FAKE_MIN_RAM) {
        fake_wait_for_ram();
    }
    pthread_mutex_lock(&fake_mutex);
    for (int i = 0; i < FAKE_MAX_MRS && fake_mrs[next_mr]; i++) {
        next_mr = (next_mr + 1) % FAKE_MAX_MRS;
    }
    bool is_relaxed = access & IBV_ACCESS_RELAXED_ORDERING;
    bool is_invalid = is_relaxed && fake_limits.no_relaxed;
    if (!mr || fake_is_broken(FAKE_BREAK_REG_MR) || fake_mrs[next_mr]
        || !fake_may_pin(size) || is_invalid) {
        pthread_mutex_unlock(&fake_mutex);
        free(mr);
        errno = is_invalid ? EINVAL : ENOMEM;
        return NULL;
    }
    fake_counts.n_relaxed += is_relaxed;
    static uint8_t tag;
    uint32_t key = next_mr << 8 | ++tag;
    mr->ibv = (struct ibv_mr) {
        .context = pd->context, .pd = pd, .addr = addr, .length = size,
        .lkey = key, .rkey = key,
    };
    mr->iova = iova;
    mr->access = access;
    fake_mrs[next_mr] = mr;
    next_mr = (next_mr + 1) % FAKE_MAX_MRS;
    fake_counts.n_mrs++;
    fake_counts.n_mrs_made++;
    fake_counts.pinned += size;
    pthread_mutex_unlock(&fake_mutex);
    return &mr->ibv;
}

int
ibv_dereg_mr(struct ibv_mr *ibv)
{
    struct fake_mr *mr = (struct fake_mr *) ibv;

    if (ibv->length >= FAKE_MIN_RAM) {
        fake_wait_for_ram();
    }
    pthread_mutex_lock(&fake_mutex);
    if (fake_mw_uses(mr)) {
        pthread_mutex_unlock(&fake_mutex);
        return EBUSY;
    }
    fake_mrs[ibv->lkey >> 8] = NULL;
    fake_counts.n_mrs--;
    fake_counts.pinned -= ibv->length;
    pthread_mutex_unlock(&fake_mutex);
    free(mr);
    return 0;
}

/* Completion. */

struct ibv_comp_channel *
ibv_create_comp_channel(struct ibv_context *context)
{
    struct fake_channel *channel = calloc(1, sizeof *channel);
    int fds[2];

    if (!channel || pipe2(fds, O_CLOEXEC | O_NONBLOCK)) {
        free(channel);
        return NULL;
    }
    channel->ibv.context = context;
    channel->ibv.fd = fds[0];
    channel->write_fd = fds[1];
    return &channel->ibv;
}

int
ibv_destroy_comp_channel(struct ibv_comp_channel *ibv)
{
    close(ibv->fd);
    close(((struct fake_channel *) ibv)->write_fd);
    free(ibv);
    return 0;
}

struct ibv_cq *
ibv_create_cq(struct ibv_context *context, int cqe, void *cq_context,
              struct ibv_comp_channel *channel, int vector)
{
    struct fake_cq *cq = calloc(1, sizeof *cq);

    if (!cq) {
        return NULL;
    }
    cq->ibv.context = context;
    cq->ibv.channel = channel;
    cq->ibv.cq_context = cq_context;
    cq->ibv.cqe = cqe;
    cq->size = cqe;
    cq->ring = calloc(cqe, sizeof *cq->ring);
    pthread_mutex_lock(&fake_mutex);
    fake_counts.n_cqs++;
    fake_counts.n_cqs_on[vector]++;
    pthread_mutex_unlock(&fake_mutex);
    return &cq->ibv;
}

int
ibv_destroy_cq(struct ibv_cq *ibv)
{
    struct fake_cq *cq = (struct fake_cq *) ibv;
    bool busy = false;

    pthread_mutex_lock(&fake_mutex);
    for (size_t i = 0; i < FAKE_MAX_QPS; i++) {
        busy = busy || (fake_qps[i] && fake_qps[i]->ibv.send_cq == ibv);
    }
    fake_counts.n_cqs -= !busy;
    pthread_mutex_unlock(&fake_mutex);
    if (busy) {
        return EBUSY;
    }
    free(cq->ring);
    free(cq);
    return 0;
}

int
ibv_get_cq_event(struct ibv_comp_channel *channel, struct ibv_cq **cqp,
                 void **contextp)
{
    struct ibv_cq *cq;

    if (read(channel->fd, &cq, sizeof cq) != sizeof cq) {
        return -1;
    }
    *cqp = cq;
    *contextp = cq->cq_context;
    return 0;
}

void
ibv_ack_cq_events(struct ibv_cq *cq, unsigned int n)
{
    (void) cq;
    (void) n;
}

/* Queue pairs. */

static void
init_rq(struct fake_rq *rq, uint32_t size, uint32_t max_sge)
{
    rq->entries = calloc(size + 1, sizeof *rq->entries);
    rq->size = size;
    rq->max_sge = max_sge;
}

struct ibv_srq *
ibv_create_srq(struct ibv_pd *pd, struct ibv_srq_init_attr *init)
{
    struct fake_srq *srq = calloc(1, sizeof *srq);

    srq->ibv.context = pd->context;
    srq->ibv.pd = pd;
    init_rq(&srq->rq, init->attr.max_wr, init->attr.max_sge);
    pthread_mutex_lock(&fake_mutex);
    fake_counts.n_srqs++;
    pthread_mutex_unlock(&fake_mutex);
    return &srq->ibv;
}

int
ibv_destroy_srq(struct ibv_srq *ibv)
{
    bool busy = false;

    pthread_mutex_lock(&fake_mutex);
    for (size_t i = 0; i < FAKE_MAX_QPS; i++) {
        busy = busy || (fake_qps[i] && fake_qps[i]->ibv.srq == ibv);
    }
    fake_counts.n_srqs -= !busy;
    pthread_mutex_unlock(&fake_mutex);
    if (busy) {
        return EBUSY;
    }
    free(((struct fake_srq *) ibv)->rq.entries);
    free(ibv);
    return 0;
}

/* Returns the blocks that the send queue of an RC QP takes on mlx5.  Each
 * entry has room for a window's bind, 192 bytes, and for its SGEs. */
static uint64_t
n_sq_blocks(const struct ibv_qp_cap *cap)
{
    uint64_t entry = (192 + 16 * (uint64_t) cap->max_send_sge + 63) / 64;
    uint64_t n = 1;

    while (n < entry * cap->max_send_wr) {
        n *= 2;
    }
    return n;
}

static bool
can_have(const struct ibv_qp_cap *cap)
{
    return (!fake_limits.max_sq_blocks
            || n_sq_blocks(cap) <= fake_limits.max_sq_blocks)
           && cap->max_send_sge <= fake_limits.max_sge
           && cap->max_recv_sge <= fake_limits.max_sge
           && cap->max_send_wr <= fake_limits.max_qp_wr
           && cap->max_recv_wr <= fake_limits.max_qp_wr
           && cap->max_inline_data <= fake_limits.max_inline;
}

struct ibv_qp *
ibv_create_qp(struct ibv_pd *pd, struct ibv_qp_init_attr *init)
{
    struct fake_qp *qp = calloc(1, sizeof *qp);

    pthread_mutex_lock(&fake_mutex);
    for (int i = 0; i < FAKE_MAX_QPS
                    && (next_qp < FAKE_FIRST_QP || fake_qps[next_qp]); i++) {
        next_qp = (next_qp + 1) % FAKE_MAX_QPS;
    }
    bool none_left = fake_is_broken(FAKE_BREAK_CREATE_QP);
    if (!qp || none_left || fake_qps[next_qp] || !can_have(&init->cap)) {
        pthread_mutex_unlock(&fake_mutex);
        free(qp);
        errno = none_left ? ENOMEM : EINVAL;
        return NULL;
    }
    qp->ibv = (struct ibv_qp) {
        .context = pd->context, .pd = pd, .send_cq = init->send_cq,
        .recv_cq = init->recv_cq, .srq = init->srq, .qp_num = next_qp,
        .qp_type = init->qp_type,
    };
    qp->cap = init->cap;
    qp->sig_all = init->sq_sig_all;
    qp->sq = calloc(init->cap.max_send_wr + 1, sizeof *qp->sq);
    if (init->srq) {
        qp->rq = &((struct fake_srq *) init->srq)->rq;
    } else {
        qp->rq = &qp->own_rq;
        init_rq(qp->rq, init->cap.max_recv_wr, init->cap.max_recv_sge);
    }
    for (uint32_t i = 0; i < init->cap.max_send_wr; i++) {
        qp->sq[i].inlined = malloc(init->cap.max_inline_data + 1);
    }
    fake_qps[next_qp] = qp;
    next_qp = (next_qp + 1) % FAKE_MAX_QPS;
    fake_counts.n_qps++;
    pthread_mutex_unlock(&fake_mutex);
    return &qp->ibv;
}

int
ibv_modify_qp(struct ibv_qp *ibv, struct ibv_qp_attr *attr, int mask)
{
    struct fake_qp *qp = (struct fake_qp *) ibv;

    pthread_mutex_lock(&fake_mutex);
    int error = fake_modify_error(qp, attr, mask);
    if (error) {
        pthread_mutex_unlock(&fake_mutex);
        return error;
    }
#define COPY(BIT, MEMBER)               \
    if (mask & (BIT)) {                 \
        qp->attr.MEMBER = attr->MEMBER; \
    }
    COPY(IBV_QP_ACCESS_FLAGS, qp_access_flags)
    COPY(IBV_QP_AV, ah_attr)
    COPY(IBV_QP_PATH_MTU, path_mtu)
    COPY(IBV_QP_DEST_QPN, dest_qp_num)
    COPY(IBV_QP_TIMEOUT, timeout)
    COPY(IBV_QP_RETRY_CNT, retry_cnt)
    COPY(IBV_QP_RNR_RETRY, rnr_retry)
    COPY(IBV_QP_MIN_RNR_TIMER, min_rnr_timer)
    COPY(IBV_QP_QKEY, qkey)
    COPY(IBV_QP_RQ_PSN, rq_psn)
#undef COPY
    if (mask & IBV_QP_RQ_PSN) {
        qp->rq_psn = attr->rq_psn;
    }
    if (mask & IBV_QP_SQ_PSN) {
        qp->sq_psn = attr->sq_psn;
    }
    if (mask & IBV_QP_STATE) {
        ibv->state = attr->qp_state;
        fake_release(UINT64_MAX);
        if (ibv->state == IBV_QPS_ERR) {
            fake_flush(qp);
            fake_tell_end(qp);
        } else if (ibv->state == IBV_QPS_RESET) {
            qp->sq_tail = qp->sq_next = qp->sq_head;
            qp->own_rq.tail = qp->own_rq.head;
            qp->has_recv = false;
        }
        fake_run_waiting(fake_now_ns());
    }
    pthread_mutex_unlock(&fake_mutex);
    return 0;
}

int
ibv_query_qp(struct ibv_qp *ibv, struct ibv_qp_attr *attr, int mask,
             struct ibv_qp_init_attr *init)
{
    struct fake_qp *qp = (struct fake_qp *) ibv;

    (void) mask;
    memset(init, 0, sizeof *init);
    pthread_mutex_lock(&fake_mutex);
    *attr = qp->attr;
    attr->qp_state = ibv->state;
    if (fake_limits.vendor_id != FAKE_INTEL) {
        attr->rq_psn = qp->rq_psn;
    }
    attr->sq_psn = qp->sq_psn;
    int error = fake_is_forgetful() ? EIO : 0;
    pthread_mutex_unlock(&fake_mutex);
    return error;
}

int
ibv_destroy_qp(struct ibv_qp *ibv)
{
    struct fake_qp *qp = (struct fake_qp *) ibv;

    pthread_mutex_lock(&fake_mutex);
    if (fake_mw_uses(qp)) {
        pthread_mutex_unlock(&fake_mutex);
        return EBUSY;
    }
    fake_forget_events(qp);
    fake_release(UINT64_MAX);
    fake_qps[ibv->qp_num] = NULL;
    fake_counts.n_qps--;
    pthread_mutex_unlock(&fake_mutex);
    for (uint32_t i = 0; i < qp->cap.max_send_wr; i++) {
        free(qp->sq[i].inlined);
    }
    free(qp->sq);
    free(qp->own_rq.entries);
    free(qp);
    return 0;
}
