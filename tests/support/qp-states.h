/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_QP_STATES_H
#define SUPPORT_QP_STATES_H 1

/* The way of a libibverbs QP from RESET to RTS, for test programs. */

#include <infiniband/verbs.h>

/* Returns the attributes that a QP of 'type' needs to reach 'state' from the
 * one before (IBTA 11.2.5.2). */
static inline int
qp_state_mask(enum ibv_qp_type type, enum ibv_qp_state state)
{
    int connected = type != IBV_QPT_UD ? ~0 : 0;
    int reliable = type == IBV_QPT_RC ? ~0 : 0;

    switch ((int) state) {
    case IBV_QPS_INIT:
        return IBV_QP_STATE | IBV_QP_PKEY_INDEX | IBV_QP_PORT
               | (connected ? IBV_QP_ACCESS_FLAGS : IBV_QP_QKEY);
    case IBV_QPS_RTR:
        return IBV_QP_STATE
               | (connected & (IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN
                               | IBV_QP_RQ_PSN))
               | (reliable & (IBV_QP_MAX_DEST_RD_ATOMIC
                              | IBV_QP_MIN_RNR_TIMER));
    case IBV_QPS_RTS:
        return IBV_QP_STATE | IBV_QP_SQ_PSN
               | (reliable & (IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT
                              | IBV_QP_RNR_RETRY | IBV_QP_MAX_QP_RD_ATOMIC));
    default:
        return IBV_QP_STATE;
    }
}

/* Returns usual attributes for a connection to 'qpn' at 'gid'. */
static inline struct ibv_qp_attr
qp_usual_attr(union ibv_gid gid, uint32_t qpn)
{
    return (struct ibv_qp_attr) {
        .port_num = 1, .path_mtu = IBV_MTU_1024, .dest_qp_num = qpn,
        .max_rd_atomic = 1, .max_dest_rd_atomic = 1, .min_rnr_timer = 12,
        .timeout = 14, .retry_cnt = 7, .rnr_retry = 7,
        .ah_attr = { .is_global = 1, .port_num = 1,
                     .grh = { .dgid = gid, .hop_limit = 1 } },
    };
}

/* Takes 'qp' through the states from 'first' to 'last' with 'attr'.  Returns 0
 * or a positive errno. */
static inline int
qp_raise(struct ibv_qp *qp, struct ibv_qp_attr attr, enum ibv_qp_state first,
         enum ibv_qp_state last)
{
    int error = 0;

    for (attr.qp_state = first; attr.qp_state <= last && !error;
         attr.qp_state++) {
        error = ibv_modify_qp(qp, &attr,
                              qp_state_mask(qp->qp_type, attr.qp_state));
    }
    return error;
}

#endif /* tests/support/qp-states.h */
