/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Every change of state with every attribute: what the kernel's
 * ib_modify_qp_is_ok() lets pass, and nothing else. */

#include <errno.h>
#include <string.h>

#include "conformance/harness/conf.h"

#define N_BITS 26               /* Of enum qp_attr_mask. */

#define INIT (QP_PKEY_INDEX | QP_PORT | QP_ACCESS_FLAGS)
#define RTR_UC (QP_AV | QP_PATH_MTU | QP_DEST_QPN | QP_RQ_PSN)
#define RTR_RC (RTR_UC | QP_MAX_DEST_RD_ATOMIC | QP_MIN_RNR_TIMER)
#define RTS_UC QP_SQ_PSN
#define RTS_RC (QP_TIMEOUT | QP_RETRY_CNT | QP_RNR_RETRY | QP_SQ_PSN \
                | QP_MAX_QP_RD_ATOMIC)
#define MAY_RTR (QP_ACCESS_FLAGS | QP_PKEY_INDEX)
#define MAY_RTS_UC (QP_CUR_STATE | QP_ACCESS_FLAGS | QP_PATH_MIG_STATE)
#define MAY_RTS_RC (MAY_RTS_UC | QP_MIN_RNR_TIMER)
#define MAY_SQD_UC (QP_AV | QP_ACCESS_FLAGS | QP_PKEY_INDEX \
                    | QP_PATH_MIG_STATE)
#define MAY_SQD_RC (MAY_SQD_UC | QP_PORT | QP_TIMEOUT | QP_RETRY_CNT \
                    | QP_RNR_RETRY | QP_MAX_QP_RD_ATOMIC \
                    | QP_MAX_DEST_RD_ATOMIC | QP_MIN_RNR_TIMER)

struct rule {
    bool ok;
    uint32_t must, may;         /* enum qp_attr_mask. */
};

/* The alternate path is missing among what may be: RoCE devices have none. */
static const struct rule rc_rules[7][7] = {
    [QPS_RESET] = { [QPS_RESET] = { true }, [QPS_INIT] = { true, INIT } },
    [QPS_INIT] = { [QPS_RESET] = { true }, [QPS_INIT] = { true, 0, INIT },
                   [QPS_RTR] = { true, RTR_RC, MAY_RTR },
                   [QPS_ERR] = { true } },
    [QPS_RTR] = { [QPS_RESET] = { true },
                  [QPS_RTS] = { true, RTS_RC, MAY_RTS_RC },
                  [QPS_ERR] = { true } },
    [QPS_RTS] = { [QPS_RESET] = { true },
                  [QPS_RTS] = { true, 0, MAY_RTS_RC },
                  [QPS_SQD] = { true, 0, QP_EN_SQD_ASYNC_NOTIFY },
                  [QPS_ERR] = { true } },
    [QPS_SQD] = { [QPS_RESET] = { true },
                  [QPS_RTS] = { true, 0, MAY_RTS_RC },
                  [QPS_SQD] = { true, 0, MAY_SQD_RC },
                  [QPS_ERR] = { true } },
    [QPS_ERR] = { [QPS_RESET] = { true }, [QPS_ERR] = { true } },
};

static const struct rule uc_rules[7][7] = {
    [QPS_RESET] = { [QPS_RESET] = { true }, [QPS_INIT] = { true, INIT } },
    [QPS_INIT] = { [QPS_RESET] = { true }, [QPS_INIT] = { true, 0, INIT },
                   [QPS_RTR] = { true, RTR_UC, MAY_RTR },
                   [QPS_ERR] = { true } },
    [QPS_RTR] = { [QPS_RESET] = { true },
                  [QPS_RTS] = { true, RTS_UC, MAY_RTS_UC },
                  [QPS_ERR] = { true } },
    [QPS_RTS] = { [QPS_RESET] = { true },
                  [QPS_RTS] = { true, 0, MAY_RTS_UC },
                  [QPS_SQD] = { true, 0, QP_EN_SQD_ASYNC_NOTIFY },
                  [QPS_ERR] = { true } },
    [QPS_SQD] = { [QPS_RESET] = { true },
                  [QPS_RTS] = { true, 0, MAY_RTS_UC },
                  [QPS_SQD] = { true, 0, MAY_SQD_UC },
                  [QPS_ERR] = { true } },
    [QPS_SQE] = { [QPS_RESET] = { true },
                  [QPS_RTS] = { true, 0, QP_CUR_STATE | QP_ACCESS_FLAGS },
                  [QPS_ERR] = { true } },
    [QPS_ERR] = { [QPS_RESET] = { true }, [QPS_ERR] = { true } },
};

/* Does a fresh QP in 'from' go to 'to' with 'mask', if and only if 'ok'? */
static bool
goes(struct conf_ep *ep, enum qp_type type, enum qp_state from,
     enum qp_state to, uint32_t mask, bool ok)
{
    struct qp *qp = conf_qp_in(ep, type, from);
    struct qp_attr attr = {
        .state = to, .cur_state = from, .timeout = 14, .retry_cnt = 7,
        .rnr_retry = 7, .min_rnr_timer = 12, .max_rd_atomic = 1,
        .max_dest_rd_atomic = 1, .port = 1, .path_mtu = 5,
        .dest_qpn = 0x123456, .has_grh = true,
    };

    if (!qp) {
        return false;
    }
    fake_agent_gid(0, attr.dgid);
    int error = conf_modify(qp, &attr, mask | QP_STATE);
    bool right = error == (ok ? 0 : EINVAL)
                 && conf_state(qp) == (ok ? to : from);
    conf_qp_destroy(ep, qp);
    return right;
}

static void
try_all(enum qp_type type, const struct rule rules[7][7])
{
    struct conf_ep *ep = conf_ep_open(0, 4096);
    REQUIRE(ep != NULL);
    for (int from = 0; from < 7; from++) {
        for (int to = 0; to < 7; to++) {
            const struct rule *rule = &rules[from][to];
            if (from == QPS_SQE && type == QP_RC) {
                continue;       /* It never comes there. */
            }
            REQUIRE(goes(ep, type, from, to, rule->must, rule->ok));
            for (uint32_t i = 1; i < N_BITS; i++) {
                uint32_t bit = 1u << i;
                if (rule->must & bit) {         /* One is missing. */
                    REQUIRE(goes(ep, type, from, to, rule->must & ~bit,
                                 false));
                } else {                        /* One more. */
                    REQUIRE(goes(ep, type, from, to, rule->must | bit,
                                 rule->ok && rule->may & bit));
                }
            }
            REQUIRE(!rule->ok || goes(ep, type, from, to,
                                      rule->must | rule->may, true));
        }
    }
}

static void
test_transitions_of_rc(void)
{
    try_all(QP_RC, rc_rules);
}

static void
test_transitions_of_uc(void)
{
    try_all(QP_UC, uc_rules);
}

/* The state that the program believes the QP to be in must be the right
 * one. */
static void
test_transitions_check_current_state(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4096);
    REQUIRE(ep != NULL);
    for (int current = 0; current < 8; current++) {
        struct qp_attr attr = { .state = QPS_RTS, .cur_state = current };
        struct qp *qp = conf_qp_in(ep, QP_UC, QPS_SQE);
        REQUIRE(qp != NULL);
        REQUIRE(conf_modify(qp, &attr, QP_STATE | QP_CUR_STATE)
                == (current == QPS_SQE ? 0 : EINVAL));
        conf_qp_destroy(ep, qp);
    }
}

/* Rights may come as late as with RTS. */
static void
test_transitions_give_rights(void)
{
    struct conf_opts opts = conf_default_opts();
    const struct qp_attr rts = {
        .state = QPS_RTS, .access = ACCESS_REMOTE_WRITE, .timeout = 14,
        .retry_cnt = 7, .rnr_retry = 7, .sq_psn = opts.psn,
        .max_rd_atomic = 1,
    };
    struct conf_pair p = { .a = conf_ep_open(0, 4096) };

    p.b = conf_ep_open(1, 4096);
    REQUIRE(p.a && p.b);
    p.qa = conf_qp_create(p.a, &opts);
    p.qb = conf_qp_create(p.b, &opts);
    REQUIRE(p.qa && p.qb && conf_connect(p.qa, 1, p.qb->qpn, &opts));
    opts.access = ACCESS_LOCAL_WRITE;
    REQUIRE(!conf_qp_init(p.qb, &opts)
            && !conf_qp_rtr(p.qb, 0, p.qa->qpn, &opts));
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(!conf_modify(p.qb, &rts, QP_STATE | RTS_RC | QP_ACCESS_FLAGS));
    REQUIRE(!conf_write(p.qa, 3, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
}

const struct conf_case transition_cases[] = {
    CASE(test_transitions_give_rights, ON_ALL),
    CASE(test_transitions_of_rc, ON_MEMCPY),
    CASE_NOT_VM(test_transitions_of_uc, ON_MEMCPY, VM_NO_UC),
    CASE_NOT_VM(test_transitions_check_current_state, ON_MEMCPY, VM_NO_UC),
    { 0 },
};
