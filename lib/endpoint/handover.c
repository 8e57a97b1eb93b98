/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "endpoint/handover.h"

#include "base/text.h"
#include "direct/direct.h"
#include "endpoint/endpoint.h"
#include "hca/shadow.h"
#include "path/export.h"
#include "progress/progress.h"
#include "verbs/qp-private.h"
#include "verbs/qp.h"

static void
send_question(struct device *device, uint32_t step, uint64_t image)
{
    struct port_msg_vm_leave msg = { .step = step, .image = image };

    attach_notify(&device->attach, &msg.hdr, PORT_MSG_VM_LEAVE, sizeof msg);
    session_sent(device);
}

/* Sends the QPs of 'device' from their HCAs to software paths.  One whose
 * connection is over cannot move, and gives its binding up. */
static void
vacate_hcas(struct device *device)
{
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (qp->bound == QP_OFFLOADED ? !shadow_evict(qp)
            : qp->goal && qp->goal->is_hca
              && atomic_load(&qp->state) == QPS_ERR) {
            channel_unwish(device, qp);
        }
    }
}

/* With 'on', keeps direct peers from writing to the memory of 'device', and
 * its QPs from going to an HCA.  Returns 0; PORT_VM_QP_BUSY if some are on
 * one, which handover_ask() ends; or PORT_VM_NATIVE, and nothing changes. */
int
handover_claim_writes(struct device *device, bool on)
{
    pthread_mutex_lock(&device->mutex);
    int error = on && shadow_is_native(device) ? PORT_VM_NATIVE : 0;
    if (!error) {
        atomic_store(&device->sole_writer, on);
        direct_update_gates(device);
        LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
            if (qp->bound == QP_OFFLOADED || (qp->goal && qp->goal->is_hca)) {
                error = PORT_VM_QP_BUSY;
            }
        }
    }
    pthread_mutex_unlock(&device->mutex);
    return error;
}

struct handover_port
handover_get_port(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    const struct handover_port port = {
        .id = device->attach.port_id,
        .has_left = device->attach.has_left,
        .is_stale = device->attach.is_stale,
        .knows_stale = device->attach.stale_agreed,
    };
    pthread_mutex_unlock(&device->mutex);
    return port;
}

/* As device_get_attr() of a device that would be opened now. */
void
handover_get_offer(struct device *device, struct device_attr *attr)
{
    pthread_mutex_lock(&device->mutex);
    *attr = device->attr;
    attr->max_qp = device->attach.max_qp;
    attr->max_cq = device->attach.max_cq;
    attr->max_mr = device->attach.max_mr;
    pthread_mutex_unlock(&device->mutex);
}

/* Gives the port up.  The device goes on as one whose port was removed. */
void
handover_leave_port(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    attach_leave(&device->attach);
    pthread_mutex_unlock(&device->mutex);
    device_kick(device);
}

/* Sets what the next device_report_vm() says of the guest. */
void
handover_set_presence(struct device *device, enum port_vm_presence presence)
{
    pthread_mutex_lock(&device->mutex);
    device->attach.vm_state.presence = presence;
    pthread_mutex_unlock(&device->mutex);
}

/* Tells the agent, and each later one, whether the guest is stale. */
void
handover_set_stale(struct device *device, bool is_stale)
{
    pthread_mutex_lock(&device->mutex);
    if (device->attach.is_stale != is_stale) {
        device->attach.is_stale = is_stale;
        attach_report_stale(&device->attach);
        session_sent(device);
    }
    pthread_mutex_unlock(&device->mutex);
}

/* Asks the agent for 'step'.  Does not block, and may be repeated.  QPs leave
 * their HCAs if that is all that the agent waits for.
 *
 * Returns 0 if the answer goes to the device's 'left', unless the agent ends
 * first.  Otherwise PORT_VM_NATIVE, PORT_VM_NO_AGENT or PORT_VM_OLD_AGENT. */
int
handover_ask(struct device *device, enum port_vm_step step, uint64_t image)
{
    pthread_mutex_lock(&device->mutex);
    bool has_agent = device->attach.state == ATTACH_UP && !device->down;
    int error = shadow_is_native(device) ? PORT_VM_NATIVE
                : !has_agent ? PORT_VM_NO_AGENT : 0;
    if (error) {
        device->attach.vm_detail[0] = '\0';
    } else {
        send_question(device, step, image);
    }
    pthread_mutex_unlock(&device->mutex);
    return error;
}

/* Stores in the 'size' > 0 bytes at 'text' which QP, peer or host the agent
 * named as the cause of its last answer, as one line without control
 * characters.  PORT_VM_DETAIL_SIZE bytes suffice.  The text is empty if that
 * was no refusal, if the agent named nothing, or if handover_ask() has failed
 * since.  Takes the mutex, so 'left' must not call this. */
void
handover_get_detail(struct device *device, char *text, size_t size)
{
    pthread_mutex_lock(&device->mutex);
    text_escape(text, size, device->attach.vm_detail, TEXT_LINE);
    pthread_mutex_unlock(&device->mutex);
}

/* Handles VM_LEAVE from the agent.  The mutex is held. */
void
handover_handle_answer(void *device_, const struct port_msg_vm_leave *msg)
{
    struct device *device = device_;

    if (msg->error == PORT_VM_QP_BUSY) {
        vacate_hcas(device);
    }
    if (msg->error == PORT_VM_ASK_AGAIN) {
        send_question(device, msg->step, msg->image);
    }
    if (device->ops->left) {
        device->ops->left(device->aux, msg->step, (int) msg->error);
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
