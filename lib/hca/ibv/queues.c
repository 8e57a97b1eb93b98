/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Completion queues and queue pairs of a real device. */

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/syscalls.h"
#include "hca/ibv/real.h"

#define SAME(OURS, MEMBER, THEIRS, THEIR_MEMBER) \
    _Static_assert(offsetof(OURS, MEMBER) == offsetof(THEIRS, THEIR_MEMBER), \
                   "layout is libibverbs'")
_Static_assert(sizeof(struct hca_sge) == sizeof(struct ibv_sge), "");
SAME(struct hca_sge, length, struct ibv_sge, length);
SAME(struct hca_sge, lkey, struct ibv_sge, lkey);
_Static_assert(sizeof(struct hca_send_wr) >= sizeof(struct ibv_send_wr), "");
SAME(struct hca_send_wr, next, struct ibv_send_wr, next);
SAME(struct hca_send_wr, sg_list, struct ibv_send_wr, sg_list);
SAME(struct hca_send_wr, num_sge, struct ibv_send_wr, num_sge);
SAME(struct hca_send_wr, opcode, struct ibv_send_wr, opcode);
SAME(struct hca_send_wr, send_flags, struct ibv_send_wr, send_flags);
SAME(struct hca_send_wr, imm, struct ibv_send_wr, imm_data);
SAME(struct hca_send_wr, remote_addr, struct ibv_send_wr,
     wr.rdma.remote_addr);
SAME(struct hca_send_wr, rkey, struct ibv_send_wr, wr.rdma.rkey);
SAME(struct hca_send_wr, remote_addr, struct ibv_send_wr,
     wr.atomic.remote_addr);
SAME(struct hca_send_wr, compare_add, struct ibv_send_wr,
     wr.atomic.compare_add);
SAME(struct hca_send_wr, swap, struct ibv_send_wr, wr.atomic.swap);
SAME(struct hca_send_wr, atomic_rkey, struct ibv_send_wr, wr.atomic.rkey);
_Static_assert(sizeof(struct hca_recv_wr) == sizeof(struct ibv_recv_wr), "");
SAME(struct hca_recv_wr, sg_list, struct ibv_recv_wr, sg_list);
SAME(struct hca_recv_wr, num_sge, struct ibv_recv_wr, num_sge);
_Static_assert(sizeof(struct hca_wc) == sizeof(struct ibv_wc), "");
SAME(struct hca_wc, status, struct ibv_wc, status);
SAME(struct hca_wc, opcode, struct ibv_wc, opcode);
SAME(struct hca_wc, byte_len, struct ibv_wc, byte_len);
SAME(struct hca_wc, imm, struct ibv_wc, imm_data);
SAME(struct hca_wc, qp_num, struct ibv_wc, qp_num);
SAME(struct hca_wc, wc_flags, struct ibv_wc, wc_flags);

/* Makes what tells of completions.  Returns 0 or a positive errno. */
int
hca_channel_create(struct hca *hca, struct hca_channel **channelp)
{
    struct hca_channel *channel = calloc(1, sizeof *channel);

    *channelp = NULL;
    if (!channel) {
        return ENOMEM;
    }
    channel->hca = hca;
    errno = 0;
    channel->ibv = hca->real->ibv_create_comp_channel(hca->context);
    int error = channel->ibv ? 0 : hca_errno();
    if (!error && fcntl(channel->ibv->fd, F_SETFL, O_NONBLOCK)) {
        error = errno;
        hca->real->ibv_destroy_comp_channel(channel->ibv);
    }
    if (error) {
        free(channel);
        return error;
    }
    *channelp = channel;
    return 0;
}

/* Takes NULL.  Its CQs must be gone. */
void
hca_channel_destroy(struct hca_channel *channel)
{
    if (channel) {
        channel->hca->real->ibv_destroy_comp_channel(channel->ibv);
        free(channel);
    }
}

/* Returns what becomes readable when one of the channel's CQs that is armed
 * has a completion. */
int
hca_channel_fd(const struct hca_channel *channel)
{
    return channel->ibv->fd;
}

/* Takes the notifications there are: CQs have to be armed anew. */
void
hca_channel_drain(struct hca_channel *channel)
{
    struct pollfd pfd = { .fd = channel->ibv->fd, .events = POLLIN };
    struct ibv_cq *ibv;
    void *cq;

    while (sys_poll(&pfd, 1, 0) > 0
           && !channel->hca->real->ibv_get_cq_event(channel->ibv, &ibv,
                                                    &cq)) {
        ((struct hca_cq *) cq)->n_events++;
    }
}

/* Takes one notification, if there is one.  Returns 0, or ENODEV if the device
 * is gone. */
int
hca_channel_take(struct hca_channel *channel)
{
    struct ibv_cq *ibv = NULL;
    void *cq = NULL;

    if (channel->hca->real->ibv_get_cq_event(channel->ibv, &ibv, &cq)) {
        return errno == EAGAIN || errno == EINTR ? 0 : ENODEV;
    }
    ((struct hca_cq *) cq)->n_events++;
    return 0;
}

/* Spreads the CQs of all processes over the device's interrupt vectors. */
static int
next_vector(const struct hca *hca)
{
    static _Atomic unsigned int n_made;
    int n = hca->context->num_comp_vectors;

    return n > 1 ? (getpid() + n_made++) % n : 0;
}

/* Makes a CQ for at least 'depth' completions; 'channel', unless that is NULL,
 * tells of them once it is armed.  Returns 0 or a positive errno. */
int
hca_cq_create(struct hca *hca, uint32_t depth, struct hca_channel *channel,
              struct hca_cq **cqp)
{
    struct hca_cq *cq = calloc(1, sizeof *cq);

    *cqp = NULL;
    if (!cq) {
        return ENOMEM;
    }
    cq->hca = hca;
    errno = 0;
    cq->ibv = hca->real->ibv_create_cq(hca->context, depth, cq,
                                       channel ? channel->ibv : NULL,
                                       next_vector(hca));
    if (!cq->ibv) {
        int error = hca_errno();
        free(cq);
        return error;
    }
    *cqp = cq;
    return 0;
}

/* Takes NULL.  Its channel's notifications must have been drained by nobody
 * else meanwhile.  Returns 0, or why it is still there. */
int
hca_cq_destroy(struct hca_cq *cq)
{
    if (!cq) {
        return 0;
    }
    /* Destroying waits until all that were got are acknowledged. */
    if (cq->n_events) {
        cq->hca->real->ibv_ack_cq_events(cq->ibv, cq->n_events);
        cq->n_events = 0;
    }
    return hca_ended(cq, cq->hca->real->ibv_destroy_cq(cq->ibv));
}

/* Asks for one notification of the next completion. */
int
hca_cq_arm(struct hca_cq *cq, bool solicited_only)
{
    return cq->ibv->context->ops.req_notify_cq(cq->ibv, solicited_only);
}

/* Takes up to 'n' completions.  Returns how many, or a negative value if the
 * CQ is no more of use. */
int
hca_poll(struct hca_cq *cq, int n, struct hca_wc *wc)
{
    return cq->ibv->context->ops.poll_cq(cq->ibv, n, (struct ibv_wc *) wc);
}

/* Returns what hca_poll() calls. */
struct hca_direct_cq
hca_cq_direct(const struct hca_cq *cq)
{
    return (struct hca_direct_cq) { cq->ibv, cq->ibv->context->ops.poll_cq };
}

/* Makes a shared receive queue.  Returns 0 or a positive errno. */
int
hca_srq_create(struct hca_pd *pd, uint32_t max_wr, uint32_t max_sge,
               struct hca_srq **srqp)
{
    struct hca_srq *srq = calloc(1, sizeof *srq);
    struct ibv_srq_init_attr init = {
        .attr = { .max_wr = max_wr, .max_sge = max_sge },
    };

    *srqp = NULL;
    if (!srq) {
        return ENOMEM;
    }
    srq->hca = pd->hca;
    errno = 0;
    srq->ibv = pd->hca->real->ibv_create_srq(pd->ibv, &init);
    if (!srq->ibv) {
        int error = hca_errno();
        free(srq);
        return error;
    }
    *srqp = srq;
    return 0;
}

/* Takes NULL.  Returns 0, or why it is still there. */
int
hca_srq_destroy(struct hca_srq *srq)
{
    return srq ? hca_ended(srq, srq->hca->real->ibv_destroy_srq(srq->ibv)) : 0;
}

/* As hca_post_recv(). */
int
hca_post_srq_recv(struct hca_srq *srq, struct hca_recv_wr *wr,
                  struct hca_recv_wr **badp)
{
    struct ibv_srq *ibv = srq->ibv;
    return ibv->context->ops.post_srq_recv(ibv, (struct ibv_recv_wr *) wr,
                                           (struct ibv_recv_wr **) badp);
}

static int
to_init(struct hca_qp *qp, uint32_t access)
{
    struct ibv_qp_attr attr = {
        .qp_state = IBV_QPS_INIT, .port_num = qp->hca->attr.port,
        .qp_access_flags = access,
    };
    return qp->hca->real->ibv_modify_qp(qp->ibv, &attr,
                                        IBV_QP_STATE | IBV_QP_PKEY_INDEX
                                        | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS);
}

/* Makes a QP in INIT, or, of type UD, in RESET.  Returns 0, EINVAL if the
 * device cannot have one like this, or another errno. */
int
hca_qp_create(struct hca_pd *pd, struct hca_cq *cq,
              const struct hca_qp_init *init, struct hca_qp **qpp)
{
    const struct hca_real *real = pd->hca->real;
    struct hca_qp *qp = calloc(1, sizeof *qp);
    struct ibv_qp_init_attr ibv_init = {
        .send_cq = cq->ibv, .recv_cq = cq->ibv,
        .srq = init->srq ? init->srq->ibv : NULL,
        .cap = {
            .max_send_wr = init->max_send_wr,
            .max_recv_wr = init->max_recv_wr,
            .max_send_sge = init->max_send_sge,
            .max_recv_sge = init->max_recv_sge,
            .max_inline_data = init->max_inline,
        },
        .qp_type = (enum ibv_qp_type) init->type,
    };

    *qpp = NULL;
    if (!qp) {
        return ENOMEM;
    }
    qp->hca = pd->hca;
    qp->fresh = true;
    errno = 0;
    qp->ibv = real->ibv_create_qp(pd->ibv, &ibv_init);
    if (!qp->ibv) {
        int error = hca_errno();
        free(qp);
        return error;
    }
    int error = ibv_init.qp_type == IBV_QPT_UD ? 0
                                               : to_init(qp, init->access);
    if (error) {
        hca_qp_destroy(qp);
        return error > 0 ? error : EIO;
    }
    *qpp = qp;
    return 0;
}

/* Takes NULL.  Its completions may still come. */
int
hca_qp_destroy(struct hca_qp *qp)
{
    return qp ? hca_ended(qp, qp->hca->real->ibv_destroy_qp(qp->ibv)) : 0;
}

uint32_t
hca_qp_number(const struct hca_qp *qp)
{
    return qp->ibv->qp_num;
}

/* Returns the largest enum ibv_mtu that has at most 'bytes', or 256 bytes. */
uint8_t
hca_mtu_from_bytes(uint32_t bytes)
{
    uint8_t mtu = IBV_MTU_256;

    while (mtu < IBV_MTU_4096 && 128u << (mtu + 1) <= bytes) {
        mtu++;
    }
    return mtu;
}

/* Lets 'qp' take requests of 'peer'. */
int
hca_qp_to_rtr(struct hca_qp *qp, const struct hca_address *peer,
              const struct hca_qp_attr *attr)
{
    const struct hca_attr *hca = &qp->hca->attr;
    struct ibv_qp_attr ibv = {
        .qp_state = IBV_QPS_RTR,
        .path_mtu = (enum ibv_mtu) attr->path_mtu,
        .dest_qp_num = peer->qpn,
        .rq_psn = peer->psn,
        .max_dest_rd_atomic = attr->max_dest_rd_atomic,
        .min_rnr_timer = attr->min_rnr_timer,
        .qp_access_flags = attr->access,
        .ah_attr = {
            .is_global = 1, .port_num = hca->port, .dlid = peer->lid,
            .sl = attr->sl,
            /* A program's hop limit is for its own network, not for this. */
            .grh = { .sgid_index = peer->gid_index, .hop_limit = 64,
                     .traffic_class = attr->traffic_class,
                     .flow_label = attr->flow_label },
        },
    };
    int mask = IBV_QP_STATE | IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN
               | IBV_QP_RQ_PSN | IBV_QP_ACCESS_FLAGS;

    memcpy(ibv.ah_attr.grh.dgid.raw, peer->gid, sizeof peer->gid);
    if (qp->ibv->qp_type == IBV_QPT_RC) {
        mask |= IBV_QP_MAX_DEST_RD_ATOMIC | IBV_QP_MIN_RNR_TIMER;
    }
    qp->fresh = false;
    return qp->hca->real->ibv_modify_qp(qp->ibv, &ibv, mask);
}

/* Lets 'qp' send, beginning with 'psn'. */
int
hca_qp_to_rts(struct hca_qp *qp, uint32_t psn, const struct hca_qp_attr *attr)
{
    struct ibv_qp_attr ibv = {
        .qp_state = IBV_QPS_RTS, .sq_psn = psn, .timeout = attr->timeout,
        .retry_cnt = attr->retry_cnt, .rnr_retry = attr->rnr_retry,
        .max_rd_atomic = attr->max_rd_atomic,
        .qp_access_flags = attr->access,
    };
    int mask = IBV_QP_STATE | IBV_QP_SQ_PSN | IBV_QP_ACCESS_FLAGS;

    if (ibv.retry_cnt == 7 && qp->hca->is_rxe) {
        ibv.retry_cnt = 6;      /* To it, and only to it, 7 is for ever. */
    }
    if (qp->ibv->qp_type == IBV_QPT_RC) {
        mask |= IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT | IBV_QP_RNR_RETRY
                | IBV_QP_MAX_QP_RD_ATOMIC;
    }
    return qp->hca->real->ibv_modify_qp(qp->ibv, &ibv, mask);
}

/* Ends all that is under way on 'qp': it completes as flushed. */
int
hca_qp_to_err(struct hca_qp *qp)
{
    struct ibv_qp_attr ibv = { .qp_state = IBV_QPS_ERR };

    qp->fresh = false;
    return qp->hca->real->ibv_modify_qp(qp->ibv, &ibv, IBV_QP_STATE);
}

/* Takes 'qp' back to INIT, from whichever state: it begins anew.  To irdma
 * RESET is ERR, and the end, so one that is fresh does without.  Returns 0 or
 * a positive errno: it is of no use any more. */
int
hca_qp_to_init(struct hca_qp *qp, uint32_t access)
{
    struct ibv_qp_attr ibv = { .qp_state = IBV_QPS_RESET };
    int error = qp->fresh ? 0 : qp->hca->real->ibv_modify_qp(qp->ibv, &ibv,
                                                             IBV_QP_STATE);
    return error ? error : to_init(qp, access);
}

/* Changes what the peer may do, of a QP in RTS. */
int
hca_qp_set_access(struct hca_qp *qp, uint32_t access)
{
    struct ibv_qp_attr ibv = { .qp_access_flags = access };
    return qp->hca->real->ibv_modify_qp(qp->ibv, &ibv, IBV_QP_ACCESS_FLAGS);
}

/* Asks which request of the peer 'qp' expects next.  Returns 0; EOPNOTSUPP if
 * the device never says; or another errno. */
int
hca_qp_rq_psn(struct hca_qp *qp, uint32_t *psn)
{
    struct ibv_qp_init_attr init;
    struct ibv_qp_attr attr;
    int error = qp->hca->attr.hides_psn
                ? EOPNOTSUPP
                : qp->hca->real->ibv_query_qp(qp->ibv, &attr, IBV_QP_RQ_PSN,
                                              &init);
    *psn = error ? 0 : attr.rq_psn;
    return error;
}

/* Posts the list 'wr'.  Returns 0, or a positive errno and in '*badp' the
 * first one that was not posted. */
int
hca_post_send(struct hca_qp *qp, struct hca_send_wr *wr,
              struct hca_send_wr **badp)
{
    struct ibv_qp *ibv = qp->ibv;
    return ibv->context->ops.post_send(ibv, (struct ibv_send_wr *) wr,
                                       (struct ibv_send_wr **) badp);
}

/* Returns what hca_post_send() calls. */
struct hca_direct_qp
hca_qp_direct(const struct hca_qp *qp)
{
    return (struct hca_direct_qp) { qp->ibv, qp->ibv->context->ops.post_send };
}

/* hca_post_send() of receives. */
int
hca_post_recv(struct hca_qp *qp, struct hca_recv_wr *wr,
              struct hca_recv_wr **badp)
{
    struct ibv_qp *ibv = qp->ibv;
    return ibv->context->ops.post_recv(ibv, (struct ibv_recv_wr *) wr,
                                       (struct ibv_recv_wr **) badp);
}
