/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/harness/conf-handover.h"

#include <errno.h>

#include "endpoint/handover.h"
#include "path/export.h"

/* The agent's answer to the one question that is open. */
static _Atomic int answer;

static void
note_answer(void *ep, unsigned int step, int error)
{
    answer = error;
}

/* Opens an endpoint as conf_ep_open() does.  It tells the agent that it is a
 * VM's device, and its region allows atomic operations. */
struct conf_ep *
conf_handover_open(unsigned int port, size_t size)
{
    static const struct device_ops ops = {
        .event = conf_note_event, .tap = &conf_tap_ops, .vm = true,
        .left = note_answer,
    };

    return conf_ep_open_with(port, size, &ops, ACCESS_REMOTE_ATOMIC);
}

/* Returns true once the agent lets 'ep' leave. */
static bool
ask_to_leave(struct conf_ep *ep)
{
    answer = PORT_VM_QP_BUSY;
    CONF_WHILE (conf_ms(1000), answer != PORT_VM_AGREED) {
        if (answer != PORT_VM_ASK_AGAIN) {
            answer = PORT_VM_ASK_AGAIN;
            if (handover_ask(ep->device, PORT_VM_RELOAD, 0)) {
                return false;
            }
        }
        conf_pump();
    }
    return answer == PORT_VM_AGREED;
}

/* Saves the QP of 'ep', and gives 'ep' a new device without a QP. */
bool
conf_handover_save(struct conf_ep *ep, struct conf_saved *saved)
{
    struct qp *qp = ep->qps[0];
    uint32_t key = ep->mr->key;
    size_t needed = 0;

    if (!ask_to_leave(ep)) {
        return false;
    }
    handover_freeze(ep->device);
    while (ep->head - ep->tail < CONF_QUEUE
           && cq_poll(ep->cq, 1, &ep->queue[ep->head % CONF_QUEUE]) == 1) {
        ep->head++;
    }
    saved->init = (struct qp_init) {
        .type = qp->type, .qpn = qp->qpn, .sig_all = qp->sig_all,
        .max_send_wr = qp->sq.wq.max_wr, .max_send_sge = qp->sq.wq.max_sge,
        .max_inline = qp->sq.wq.max_inline,
        .max_recv_wr = qp->rq->wq.max_wr, .max_recv_sge = qp->rq->wq.max_sge,
    };
    if (qp_export(qp, NULL, 0, &needed) != ENOSPC
        || qp_export(qp, saved->bytes, sizeof saved->bytes, &saved->size)
        || saved->size != needed) {
        return false;
    }
    conf_ep_detach(ep);
    return !conf_ep_attach(ep, key);
}

/* Returns a new QP of 'ep' into which 'saved' can be imported, or NULL. */
struct qp *
conf_handover_create_qp(struct conf_ep *ep, struct conf_saved *saved)
{
    struct qp *qp = NULL;

    /* The number is taken until the agent has seen the old QP's end. */
    fake_agent_catch_up(conf_agent);
    saved->init.send_cq = saved->init.recv_cq = ep->cq;
    if (qp_create(ep->pd, &saved->init, &qp)) {
        return NULL;
    }
    ep->qps[ep->n_qps++] = qp;
    return qp;
}

/* Moves 'ep' to a new session.  Returns its QP there, or NULL. */
struct qp *
conf_hand_over(struct conf_ep *ep)
{
    static struct conf_saved saved;
    struct qp *qp = conf_handover_save(ep, &saved)
                    ? conf_handover_create_qp(ep, &saved) : NULL;

    if (!qp) {
        return NULL;
    }
    handover_freeze(ep->device);
    return qp_import(qp, saved.bytes, saved.size) || handover_thaw(ep->device)
           ? NULL : qp;
}
