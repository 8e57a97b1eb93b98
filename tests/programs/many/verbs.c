/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* many.h by libibverbs. */

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "programs/many/many.h"

static struct ibv_comp_channel *channel;
static struct ibv_pd *pd;
static struct ibv_cq *cq;
static struct ibv_srq *srq;
static int gid_index = -1;

static struct {
    struct ibv_qp *qp;
    struct ibv_ah *ah;          /* Of a UD QP's peer. */
    uint32_t peer_qpn;
} qps[MAX_QPS];

static void *
made(void *object, const char *what)
{
    if (!object) {
        must(errno, what);
        abort();
    }
    return object;
}

int
nic_open(const union ibv_gid *own, const char *socket_name)
{
    struct ibv_device **list = made(ibv_get_device_list(NULL), "list");
    struct ibv_context *context = made(ibv_open_device(list[0]), "open");
    struct ibv_srq_init_attr init = { .attr = { N_SHARED, 1, 0 } };
    union ibv_gid gid;

    do {
        must(ibv_query_gid(context, 1, ++gid_index, &gid), "GID");
    } while (memcmp(gid.raw, own->raw, sizeof gid.raw) != 0);
    pd = made(ibv_alloc_pd(context), "PD");
    channel = made(ibv_create_comp_channel(context), "channel");
    cq = made(ibv_create_cq(context, CQ_DEPTH, NULL, channel, 0), "CQ");
    srq = made(ibv_create_srq(pd, &init), "SRQ");
    fcntl(channel->fd, F_SETFL, O_NONBLOCK);
    return channel->fd;
}

struct region
nic_register(size_t size)
{
    void *bytes = made(malloc(size), "memory");
    const struct ibv_mr *mr = made(ibv_reg_mr(pd, bytes, size, RIGHTS), "MR");

    return (struct region) { bytes, mr->lkey, mr->rkey };
}

uint32_t
nic_create_qp(int i, enum qp_kind kind)
{
    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .srq = kind == KIND_SRQ ? srq : NULL,
        .qp_type = kind == KIND_UD ? IBV_QPT_UD : IBV_QPT_RC,
        .cap = { DEPTH, DEPTH, 1, 1, 0 },
    };

    qps[i].qp = ibv_create_qp(pd, &init);
    qps[i].ah = NULL;
    return qps[i].qp ? qps[i].qp->qp_num : 0;
}

void
nic_connect(int i, const union ibv_gid *gid, uint32_t qpn)
{
    bool is_ud = qps[i].qp->qp_type == IBV_QPT_UD;
    const int masks[] = {
        IBV_QP_PKEY_INDEX | IBV_QP_PORT
        | (is_ud ? IBV_QP_QKEY : IBV_QP_ACCESS_FLAGS),
        is_ud ? 0 : IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN
        | IBV_QP_RQ_PSN | IBV_QP_MAX_DEST_RD_ATOMIC | IBV_QP_MIN_RNR_TIMER,
        IBV_QP_SQ_PSN | (is_ud ? 0 : IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT
                         | IBV_QP_RNR_RETRY | IBV_QP_MAX_QP_RD_ATOMIC),
    };
    struct ibv_qp_attr attr = {
        .port_num = 1, .qkey = QKEY, .qp_access_flags = RIGHTS,
        .path_mtu = IBV_MTU_4096, .dest_qp_num = qpn, .min_rnr_timer = 12,
        .max_rd_atomic = MIX_RD_ATOMIC, .max_dest_rd_atomic = MIX_RD_ATOMIC,
        .timeout = 14, .retry_cnt = 7, .rnr_retry = 7,
        .ah_attr = { .is_global = 1, .port_num = 1, .grh.dgid = *gid,
                     .grh.sgid_index = gid_index, .grh.hop_limit = 64 },
    };

    for (int step = 0; step < 3; step++) {
        attr.qp_state = IBV_QPS_INIT + step;
        must(ibv_modify_qp(qps[i].qp, &attr, IBV_QP_STATE | masks[step]),
             "connect");
    }
    qps[i].ah = is_ud ? made(ibv_create_ah(pd, &attr.ah_attr), "AH") : NULL;
    qps[i].peer_qpn = qpn;
}

void
nic_fail_qp(int i)
{
    struct ibv_qp_attr attr = { .qp_state = IBV_QPS_ERR };

    must(ibv_modify_qp(qps[i].qp, &attr, IBV_QP_STATE), "fail");
}

void
nic_destroy_qp(int i)
{
    must(ibv_destroy_qp(qps[i].qp), "destroy");
    must(qps[i].ah ? ibv_destroy_ah(qps[i].ah) : 0, "destroy the AH");
}

void
nic_post_send(int i, struct ibv_send_wr *wr)
{
    if (qps[i].ah) {
        wr->wr.ud.ah = qps[i].ah;
        wr->wr.ud.remote_qpn = qps[i].peer_qpn;
        wr->wr.ud.remote_qkey = QKEY;
    }
    must(ibv_post_send(qps[i].qp, wr, &wr), "send");
}

void
nic_post_recv(int i, uint64_t id, struct ibv_sge sge)
{
    struct ibv_recv_wr wr = { id, NULL, &sge, 1 };
    struct ibv_recv_wr *bad = NULL;

    must(i < 0 ? ibv_post_srq_recv(srq, &wr, &bad)
               : ibv_post_recv(qps[i].qp, &wr, &bad), "receive");
}

void
nic_arm(void)
{
    void *context = NULL;
    struct ibv_cq *its_cq = NULL;

    if (!ibv_get_cq_event(channel, &its_cq, &context)) {
        ibv_ack_cq_events(its_cq, 1);
    }
    must(ibv_req_notify_cq(cq, 0), "arm");
}

bool
nic_poll(struct ibv_wc *wc)
{
    return ibv_poll_cq(cq, 1, wc) == 1;
}

bool
nic_execute(char *line)
{
    return false;
}
