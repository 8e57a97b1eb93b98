/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/testing/inject.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/complain.h"
#include "frontend/testing/board.h"
#include "verbs/device-private.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"

/* Counts one occasion for the rules about 'what' or 'kind'.  Returns the first
 * rule that fires, or NULL. */
static const struct board_rule *
count(const char *what, const char *kind)
{
    static _Atomic uint64_t counts[BOARD_MAX_RULES];
    const struct board_rule *fired = NULL;
    const struct board_rule *rule = NULL;

    for (unsigned int i = 0; (rule = board_get_rule(i)); i++) {
        if ((!strcmp(rule->what, what) || !strcmp(rule->what, kind))
            && atomic_fetch_add(&counts[i], 1) + 1 == rule->n && !fired) {
            fired = rule;
            atomic_fetch_or(&board_get()->fired_rules, 1U << i);
            complain(program_invocation_short_name,
                     "--fail %s:%"PRIu32":%s fires%s%s", rule->what, rule->n,
                     rule->result_name, what == kind ? "" : " in ",
                     what == kind ? "" : what);
        }
    }
    return fired;
}

/* Returns the errno with which this call of 'verb' is to fail, or 0. */
int
inject_call(const char *verb)
{
    const struct board_rule *rule = count(verb, "call");

    return rule ? (int) rule->result : 0;
}

/* The same for a verb that a rule for any "call" leaves out: the number of its
 * calls depends on timing, or its failure has no remedy. */
int
inject_named_call(const char *verb)
{
    const struct board_rule *rule = count(verb, verb);

    return rule ? (int) rule->result : 0;
}

/* Counts 'wqe', which is posted and has not begun.  Its lane is held. */
void
inject_request(struct swqe *wqe)
{
    unsigned int status = inject_named_call("request");

    if (status && status <= WC_GENERAL_ERR) {
        sq_doom(wqe, status);
    }
}

/* Moves 'only' to the error state, or with NULL each QP of 'device'. */
static void
fail_qps(struct device *device, const struct qp *only)
{
    pthread_mutex_lock(&device->mutex);
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if ((!only || qp == only) && atomic_load(&qp->state) != QPS_RESET) {
            ENGINES_CALL(device, objects.qp_stopping, qp);
            qp_lock(qp);
            qp_set_error(qp, NULL);
            qp_unlock(qp);
        }
    }
    pthread_mutex_unlock(&device->mutex);
}

/* Counts a call that is about to post to 'qp'.  No lane is held. */
void
inject_event(struct qp *qp)
{
    const char *what = "event";
    const struct board_rule *rule = count(what, what);

    if (!rule) {
        return;
    }
    if (rule->result == EVENT_DEVICE_FATAL) {
        device_event(qp->device, EVENT_DEVICE_FATAL, NULL);
        fail_qps(qp->device, NULL);
    } else if (rule->result == EVENT_CQ_ERR) {
        cq_fail(qp->send_cq);
        fail_qps(qp->device, qp);
    } else if (rule->result <= EVENT_QP_ACCESS_ERR) {
        device_event(qp->device, rule->result, qp);
        fail_qps(qp->device, qp);
    }
}
