/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "endpoint/handover.h"

#include <errno.h>

#include "endpoint/endpoint.h"
#include "hca/shadow.h"
#include "path/export.h"
#include "progress/progress.h"
#include "verbs/qp-private.h"
#include "verbs/qp.h"

static void
send_question(struct device *device)
{
    struct port_msg_vm_leave msg = { .error = 0 };

    attach_notify(&device->attach, &msg.hdr, PORT_MSG_VM_LEAVE, sizeof msg);
    session_sent(device);
}

/* Sends the QPs of 'device' from their HCAs to software paths.  One whose
 * connection is over cannot move, and gives its binding up.  Returns true if
 * none has to be waited for. */
static bool
vacate_hcas(struct device *device)
{
    bool done = true;

    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        bool offloaded = qp->bound == QP_OFFLOADED;

        if (offloaded && shadow_evict(qp)) {
            done = false;
        } else if (offloaded || (qp->goal && qp->goal->is_hca
                                 && atomic_load(&qp->state) == QPS_ERR)) {
            channel_unwish(device, qp);
        }
    }
    return done;
}

/* Asks the agent to let the peers of 'device' wait for its successor.  Does
 * not block, and may be repeated.
 *
 * Returns 0 if the answer goes to the device's 'left', unless the agent ends
 * first.  Otherwise EOPNOTSUPP in native mode, ENOTCONN without an agent,
 * EPROTONOSUPPORT for an older agent, or EBUSY while QPs leave an HCA. */
int
handover_ask(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    int error = shadow_is_native(device) ? EOPNOTSUPP
                : device->attach.state != ATTACH_UP || device->down ? ENOTCONN
                : !device->attach.leave_agreed ? EPROTONOSUPPORT
                : !vacate_hcas(device) ? EBUSY : 0;
    if (!error) {
        send_question(device);
    }
    pthread_mutex_unlock(&device->mutex);
    return error;
}

/* Handles VM_LEAVE from the agent.  The mutex is held. */
void
handover_handle_answer(void *device_, const struct port_msg_vm_leave *msg)
{
    struct device *device = device_;

    if (msg->error == EINPROGRESS) {
        send_question(device);
    } else if (device->ops->left) {
        device->ops->left(device->aux, (int) msg->error);
    }
}

/* Freezes 'device', which is new or has left.  QPs that are still on a lane
 * have no peer that waits. */
void
handover_freeze(struct device *device)
{
    endpoint_send_last_words(device);
    background_stop(device);
    pthread_mutex_lock(&device->mutex);
    for (size_t i = 1; i < device->n_lanes; i++) {
        lane_drain(device->lanes[i]);   /* Datagrams are not repeated. */
    }
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (qp->bound == QP_OFFLOADED) {
            qp_lock(qp);
            qp->engine->peer_died(qp, NULL);
            qp_unlock_idle(qp);
        }
        if (qp->bound) {
            qp_detach(qp);
        }
        qp->wished = false;
    }
    shadow_reap(device);
    pthread_mutex_unlock(&device->mutex);
}

/* Lets 'device', which is new, and its QPs go on.  Returns 0, or a positive
 * errno if there is no thread for it. */
int
handover_thaw(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    atomic_store(&device->stop, false);
    int error = background_start(device);
    pthread_mutex_unlock(&device->mutex);

    /* Only this thread makes or destroys QPs now. */
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        qp_thaw(qp);
    }
    return error;
}
