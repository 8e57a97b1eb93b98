/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Address handles, and what UD QPs send. */

#include "support/fake-ibverbs/fake.h"

#include <stdlib.h>
#include <string.h>

#include "wire/grh.h"

#define MTU 1024                /* The port's. */

struct ibv_ah *
ibv_create_ah(struct ibv_pd *pd, struct ibv_ah_attr *attr)
{
    struct fake_ah *ah = calloc(1, sizeof *ah);

    ah->ibv = (struct ibv_ah) { .context = pd->context, .pd = pd };
    ah->attr = *attr;
    pthread_mutex_lock(&fake_mutex);
    fake_counts.n_ahs++;
    fake_counts.n_ahs_made++;
    pthread_mutex_unlock(&fake_mutex);
    return &ah->ibv;
}

int
ibv_destroy_ah(struct ibv_ah *ibv)
{
    pthread_mutex_lock(&fake_mutex);
    fake_counts.n_ahs--;
    pthread_mutex_unlock(&fake_mutex);
    free(ibv);
    return 0;
}

/* Writes what stands in front of 'w'. */
static void
put_grh(uint8_t *p, const struct fake_wr *w)
{
    const struct ibv_ah_attr *attr
        = &((const struct fake_ah *) w->wr.wr.ud.ah)->attr;
    struct grh grh = {
        .v2 = true, .hop_limit = attr->grh.hop_limit,
        .class_flow = (uint32_t) attr->grh.traffic_class << 20
                      | attr->grh.flow_label,
    };

    memcpy(grh.sgid, fake_gids[attr->grh.sgid_index], sizeof grh.sgid);
    memcpy(grh.dgid, attr->grh.dgid.raw, sizeof grh.dgid);
    grh_encode(p, &grh, w->length, w->wr.opcode == IBV_WR_SEND_WITH_IMM);
}

/* Sends 'w' of 'qp': what nobody takes is lost.  Returns its status. */
int
fake_send_datagram(struct fake_qp *qp, struct fake_wr *w)
{
    static uint8_t data[GRH_SIZE + MTU];
    uint32_t n = w->wr.wr.ud.remote_qpn;
    struct fake_qp *peer = n < FAKE_MAX_QPS ? fake_qps[n] : NULL;

    if (w->length > MTU) {
        return 0;               /* IBTA C10-93.1.1. */
    }
    put_grh(data, w);
    fake_counts.n_datagrams++;
    fake_counts.last_ah = ((const struct fake_ah *) w->wr.wr.ud.ah)->attr;
    int status = fake_gather(qp, w, data + GRH_SIZE);
    if (status || fake_wire == FAKE_WIRE_CUT || !peer
        || peer->ibv.qp_type != IBV_QPT_UD || peer->ibv.state < IBV_QPS_RTR
        || peer->ibv.state == IBV_QPS_ERR
        || peer->attr.qkey != w->wr.wr.ud.remote_qkey
        || peer->rq->tail == peer->rq->head) {
        return status;
    }
    const struct fake_recv *recv = &peer->rq->entries[peer->rq->tail
                                                      % peer->rq->size];
    if (!fake_scatter(peer, recv, data, GRH_SIZE + w->length)) {
        return 0;
    }
    struct ibv_wc wc = {
        .wr_id = recv->wr_id, .opcode = IBV_WC_RECV,
        .byte_len = GRH_SIZE + w->length, .qp_num = n,
        .src_qp = qp->ibv.qp_num, .imm_data = w->wr.imm_data,
        .wc_flags = IBV_WC_GRH | (w->wr.opcode == IBV_WR_SEND_WITH_IMM
                                  ? IBV_WC_WITH_IMM : 0),
    };
    peer->rq->tail++;
    fake_push((struct fake_cq *) peer->ibv.recv_cq, &wc, true);
    fake_counts.n_sends++;
    fake_counts.n_bytes += w->length;
    return 0;
}
