/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Datagrams: address handles, and queue pairs of type UD. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "hca/ibv/real.h"

/* Makes an address handle for 'to'.  Returns 0 or, where the kernel does not
 * find out who has the address, what it says; it may ask the network for a
 * second. */
int
hca_ah_create(struct hca_pd *pd, const struct hca_ah_attr *to,
              struct hca_ah **ahp)
{
    struct hca_ah *ah = calloc(1, sizeof *ah);
    struct ibv_ah_attr attr = {
        .is_global = 1, .port_num = pd->hca->attr.port, .sl = to->sl,
        .grh = {
            .sgid_index = to->gid_index, .hop_limit = to->hop_limit,
            .traffic_class = to->traffic_class, .flow_label = to->flow_label,
        },
    };

    *ahp = NULL;
    if (!ah) {
        return ENOMEM;
    }
    memcpy(attr.grh.dgid.raw, to->gid, sizeof to->gid);
    ah->hca = pd->hca;
    errno = 0;
    ah->ibv = pd->hca->real->ibv_create_ah(pd->ibv, &attr);
    if (!ah->ibv) {
        int error = hca_errno();
        free(ah);
        return error;
    }
    *ahp = ah;
    return 0;
}

/* Takes NULL.  No request that it was posted with may be under way.  Returns
 * 0, or why it is still there. */
int
hca_ah_destroy(struct hca_ah *ah)
{
    return ah ? hca_ended(ah, ah->hca->real->ibv_destroy_ah(ah->ibv)) : 0;
}

/* Takes 'qp', of type UD, to RESET, from whichever state: what it had to do is
 * forgotten.  See also hca_qp_to_init(). */
int
hca_ud_reset(struct hca_qp *qp)
{
    struct ibv_qp_attr attr = { .qp_state = IBV_QPS_RESET };
    return qp->fresh ? 0 : qp->hca->real->ibv_modify_qp(qp->ibv, &attr,
                                                        IBV_QP_STATE);
}

/* Takes 'qp', in RESET, to INIT: it takes receives. */
int
hca_ud_init(struct hca_qp *qp, uint32_t qkey)
{
    struct ibv_qp_attr attr = {
        .qp_state = IBV_QPS_INIT, .port_num = qp->hca->attr.port,
        .qkey = qkey,
    };

    qp->fresh = false;
    return qp->hca->real->ibv_modify_qp(qp->ibv, &attr,
                                        IBV_QP_STATE | IBV_QP_PKEY_INDEX
                                        | IBV_QP_PORT | IBV_QP_QKEY);
}

/* Lets 'qp', in INIT, receive and send. */
int
hca_ud_start(struct hca_qp *qp)
{
    struct ibv_qp_attr attr = { .qp_state = IBV_QPS_RTR };
    int error = qp->hca->real->ibv_modify_qp(qp->ibv, &attr, IBV_QP_STATE);

    attr.qp_state = IBV_QPS_RTS;
    return error ? error
                 : qp->hca->real->ibv_modify_qp(qp->ibv, &attr,
                                                IBV_QP_STATE | IBV_QP_SQ_PSN);
}

/* Changes the Q_Key that 'qp', which receives, asks of datagrams. */
int
hca_ud_set_qkey(struct hca_qp *qp, uint32_t qkey)
{
    struct ibv_qp_attr attr = { .qkey = qkey };
    return qp->hca->real->ibv_modify_qp(qp->ibv, &attr, IBV_QP_QKEY);
}

/* Posts one SEND.  Returns 0 or a positive errno. */
int
hca_post_datagram(struct hca_qp *qp, const struct hca_datagram *d)
{
    struct ibv_sge sge = { d->sge.addr, d->sge.length, d->sge.lkey };
    struct ibv_send_wr *bad, wr = {
        .wr_id = d->wr_id, .sg_list = &sge, .num_sge = 1,
        .opcode = d->has_imm ? IBV_WR_SEND_WITH_IMM : IBV_WR_SEND,
        .send_flags = IBV_SEND_SIGNALED
                      | (d->solicited ? IBV_SEND_SOLICITED : 0),
        .imm_data = d->imm,
        .wr.ud = { .ah = d->ah->ibv, .remote_qpn = d->qpn,
                   .remote_qkey = d->qkey },
    };
    return qp->ibv->context->ops.post_send(qp->ibv, &wr, &bad);
}
