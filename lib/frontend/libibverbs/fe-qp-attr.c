/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Queue pairs: modification and queries.
 *
 * The core checks transitions and masks, and holds what it acts upon.  What
 * else a program set (hop limit, alternate path, ...) is kept here and given
 * back. */

#include "frontend.h"

#include <string.h>

#include "frontend/testing/checks.h"
#include "frontend/testing/inject.h"
#include "frontend/testing/late.h"
#include "real.h"

_Static_assert((int) QP_STATE == IBV_QP_STATE
               && (int) QP_CUR_STATE == IBV_QP_CUR_STATE
               && (int) QP_EN_SQD_ASYNC_NOTIFY == IBV_QP_EN_SQD_ASYNC_NOTIFY
               && (int) QP_ACCESS_FLAGS == IBV_QP_ACCESS_FLAGS
               && (int) QP_PKEY_INDEX == IBV_QP_PKEY_INDEX
               && (int) QP_PORT == IBV_QP_PORT
               && (int) QP_QKEY == IBV_QP_QKEY
               && (int) QP_AV == IBV_QP_AV
               && (int) QP_PATH_MTU == IBV_QP_PATH_MTU
               && (int) QP_TIMEOUT == IBV_QP_TIMEOUT
               && (int) QP_RETRY_CNT == IBV_QP_RETRY_CNT
               && (int) QP_RNR_RETRY == IBV_QP_RNR_RETRY
               && (int) QP_RQ_PSN == IBV_QP_RQ_PSN
               && (int) QP_MAX_QP_RD_ATOMIC == IBV_QP_MAX_QP_RD_ATOMIC
               && (int) QP_ALT_PATH == IBV_QP_ALT_PATH
               && (int) QP_MIN_RNR_TIMER == IBV_QP_MIN_RNR_TIMER
               && (int) QP_SQ_PSN == IBV_QP_SQ_PSN
               && (int) QP_MAX_DEST_RD_ATOMIC == IBV_QP_MAX_DEST_RD_ATOMIC
               && (int) QP_PATH_MIG_STATE == IBV_QP_PATH_MIG_STATE
               && (int) QP_CAP == IBV_QP_CAP
               && (int) QP_DEST_QPN == IBV_QP_DEST_QPN
               && (int) QP_RATE_LIMIT == IBV_QP_RATE_LIMIT,
               "masks are passed on untranslated");
_Static_assert((int) QPS_RESET == IBV_QPS_RESET
               && (int) QPS_INIT == IBV_QPS_INIT
               && (int) QPS_RTR == IBV_QPS_RTR
               && (int) QPS_RTS == IBV_QPS_RTS
               && (int) QPS_SQD == IBV_QPS_SQD
               && (int) QPS_SQE == IBV_QPS_SQE
               && (int) QPS_ERR == IBV_QPS_ERR, "states are the same");

/* Stores in '*core' what the core wants to know of 'ibv'. */
static void
attr_to_core(const struct ibv_qp_attr *ibv, struct qp_attr *core)
{
    *core = (struct qp_attr) {
        .state = ibv->qp_state,
        .cur_state = ibv->cur_qp_state,
        .timeout = ibv->timeout,
        .retry_cnt = ibv->retry_cnt,
        .rnr_retry = ibv->rnr_retry,
        .min_rnr_timer = ibv->min_rnr_timer,
        .max_rd_atomic = ibv->max_rd_atomic,
        .max_dest_rd_atomic = ibv->max_dest_rd_atomic,
        .port = ibv->port_num,
        .path_mtu = ibv->path_mtu,
        .pkey_index = ibv->pkey_index,
        .access = ibv->qp_access_flags,
        .qkey = ibv->qkey,
        .rq_psn = ibv->rq_psn & 0xffffff,
        .sq_psn = ibv->sq_psn & 0xffffff,
        .dest_qpn = ibv->dest_qp_num & 0xffffff,
        .sgid_index = ibv->ah_attr.grh.sgid_index,
        .has_grh = ibv->ah_attr.is_global != 0,
        .sl = ibv->ah_attr.sl,
        .traffic_class = ibv->ah_attr.grh.traffic_class,
        .flow_label = ibv->ah_attr.grh.flow_label,
        .path_mig_state = ibv->path_mig_state,
        .en_sqd_async_notify = ibv->en_sqd_async_notify != 0,
    };
    memcpy(core->dgid, ibv->ah_attr.grh.dgid.raw, sizeof core->dgid);
}

/* The reverse.  'ibv' has the rest already. */
static void
attr_from_core(const struct qp_attr *core, struct ibv_qp_attr *ibv)
{
    ibv->qp_state = core->state;
    ibv->cur_qp_state = core->state;
    ibv->timeout = core->timeout;
    ibv->retry_cnt = core->retry_cnt;
    ibv->rnr_retry = core->rnr_retry;
    ibv->min_rnr_timer = core->min_rnr_timer;
    ibv->max_rd_atomic = core->max_rd_atomic;
    ibv->max_dest_rd_atomic = core->max_dest_rd_atomic;
    ibv->port_num = core->port;
    ibv->path_mtu = core->path_mtu;
    ibv->pkey_index = core->pkey_index;
    ibv->qp_access_flags = core->access;
    ibv->qkey = core->qkey;
    ibv->rq_psn = core->rq_psn;
    ibv->sq_psn = core->sq_psn;
    ibv->dest_qp_num = core->dest_qpn;
    ibv->en_sqd_async_notify = core->en_sqd_async_notify;
    ibv->sq_draining = core->sq_draining;
    ibv->path_mig_state = IBV_MIG_MIGRATED;
}

/* Keeps of 'attr' what the core does not, and 'mask' says is there. */
static void
keep_attr(struct fe_qp *qp, const struct ibv_qp_attr *attr, int mask)
{
    struct ibv_qp_attr *kept = &qp->attr;

    if (mask & IBV_QP_STATE && attr->qp_state == IBV_QPS_RESET) {
        memset(kept, 0, sizeof *kept);
        return;
    }
    if (mask & IBV_QP_AV) {
        kept->ah_attr = attr->ah_attr;
    }
}

/* What the kernel's first version of the command takes: IBV_QP_RATE_LIMIT is
 * not in it. */
#define KNOWN_MASK ((IBV_QP_DEST_QPN << 1) - 1)

/* Returns NULL if 'attr' is one that the core's attributes have room for, and
 * what only we know is valid, else the fault. */
static const char *
find_fault(const struct ibv_qp_attr *attr, int mask)
{
    if ((mask & IBV_QP_STATE && (unsigned int) attr->qp_state > IBV_QPS_ERR)
        || (mask & IBV_QP_CUR_STATE
            && (unsigned int) attr->cur_qp_state > IBV_QPS_ERR)
        || (mask & IBV_QP_PATH_MTU
            && (unsigned int) attr->path_mtu > IBV_MTU_4096)
        || (mask & IBV_QP_PATH_MIG_STATE
            && (unsigned int) attr->path_mig_state > IBV_MIG_ARMED)) {
        return "a state or path_mtu is no value of its enum";
    }
    if (mask & IBV_QP_AV && attr->ah_attr.port_num != FE_PORT_NUM) {
        return "ah_attr.port_num is not 1";
    }
    return mask & IBV_QP_AV && attr->ah_attr.is_global
           && attr->ah_attr.grh.sgid_index >= DEVICE_MAX_GIDS
           ? "sgid_index names no GID of the port" : NULL;
}

/* Returns 'error'. */
static int
explain_modify(const struct ibv_qp *ibv, int mask, int error,
               const char *fault)
{
    return fe_explain(ibv->context, error, "QP %#x: ibv_modify_qp with mask "
                      "%#x: %s", ibv->qp_num, mask,
                      fault ? fault : strerror(error));
}

FE_EXPORT int
ibv_modify_qp(struct ibv_qp *ibv, struct ibv_qp_attr *attr, int mask)
{
    FE_VERB;
    struct qp_attr core_attr;
    struct fe_qp *qp;
    int error;

    hazard_announce(ibv);
    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_modify_qp, ENOSYS, ibv, attr, mask);
    }
    qp = fe_qp(ibv);
    if (!device_usable(qp->device)) {
        return fe_error(EIO);
    }
    if (mask & ~KNOWN_MASK) {
        return fe_error(explain_modify(ibv, mask, EOPNOTSUPP, "the device has "
                                       "no attribute beyond dest_qp_num"));
    }
    const char *fault = find_fault(attr, mask);
    if (fault) {
        return fe_error(explain_modify(ibv, mask, EINVAL, fault));
    }

    attr_to_core(attr, &core_attr);
    error = inject_call("ibv_modify_qp");
    if (!error && mask & IBV_QP_AV && core_attr.has_grh) {
        struct device_attr port;

        core_attr.sgid_index = fe_resolve_gid(ibv->context,
                                              core_attr.sgid_index, &port);
        error = checks_gids(qp->device, &port, core_attr.sgid_index,
                            core_attr.dgid);
        error = error ? error : checks_peer(qp->core->device, core_attr.dgid);
    }
    if (error) {
        return fe_error(error);
    }
    late_begin_all();
    pthread_mutex_lock(&qp->attr_lock);
    error = qp_modify(qp->core, &core_attr, mask);
    if (error) {
        explain_modify(ibv, mask, error,
                       qp_modify_fault(qp->core, &core_attr, mask));
    } else {
        keep_attr(qp, attr, mask);
        tested_note_modified(qp);
        if (mask & IBV_QP_STATE) {
            ibv->state = attr->qp_state;
        }
    }
    pthread_mutex_unlock(&qp->attr_lock);
    return fe_error(error);
}

/* 'mask' may be passed over: everything is stored. */
FE_EXPORT int
ibv_query_qp(struct ibv_qp *ibv, struct ibv_qp_attr *attr, int mask,
             struct ibv_qp_init_attr *init)
{
    FE_VERB;
    struct qp_attr core_attr;
    struct fe_qp *qp;

    hazard_announce(ibv);
    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_query_qp, ENOSYS, ibv, attr, mask, init);
    }
    qp = fe_qp(ibv);
    if (!device_usable(qp->device)) {
        return fe_error(EIO);
    }
    pthread_mutex_lock(&qp->attr_lock);
    qp_query(qp->core, &core_attr);
    *attr = qp->attr;
    attr_from_core(&core_attr, attr);
    attr->cap = qp->init.cap;
    *init = qp->init;
    if (mask & IBV_QP_STATE) {
        ibv->state = attr->qp_state;
    }
    pthread_mutex_unlock(&qp->attr_lock);
    return 0;
}
