/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_CM_FENCE_H
#define FRONTEND_VM_NET_CM_FENCE_H 1

/* When the guest's stop of a QP to an NVMe gateway is complete.
 * =============================================================
 *
 * A guest that has stopped a QP repeats its open writes on another path, and
 * later writes newer data there.  The gateway has copies of the old writes.
 * So the stop completes only when the array cannot get those any more:
 *
 *   - The gateway says that it has left the array (CM_MSG_FENCES), or the
 *     agent says that the gateway's process has ended.
 *
 *   - Or the QP has executed no request of the gateway for CM_FENCE_MS.  A
 *     gateway that runs has then left the array if a write was open, and one
 *     that stood still passes no further command.
 *
 * The second time counts from the QP's last request, and not from its stop.  A
 * silent gateway is thus awaited once for all of its QPs.
 *
 * A gateway that runs but gets no word goes on probing each other QP with an
 * open write, and the guest stops those only one by one.  So a stop that waits
 * also stops the I/O queues of its controller that are *stalled*: the guest
 * posts nothing there, but the gateway's requests go on.  NVMe allows that,
 * since the loss of one queue's connection ends the controller.
 *
 * Place: cm-proxy.c opens a connection's fence at the gateway's reply, and
 * closes it at the gateway's word.  objects/vm-stop.c asks.  This module has
 * no I/O and no clock.
 *
 * Thread-safety: none. */

#include <stdint.h>

#include "base/list.h"
#include "wire/cm-msg.h"

/* The guest's driver waits 10 s for a command, and a crash of the device
 * starts this time again. */
#define CM_FENCE_MS (CM_LOST_MS + 1000)

/* In place of a QP's number. */
#define CM_FENCE_ALL UINT32_MAX

struct cm_proxy;
struct conn;

/* Of one connection. */
struct cm_fence {
    struct list node;           /* In the proxy's 'fences' while it is open. */

    /* Of its request.  Zeros if it was loaded after its DREQ. */
    uint32_t service;           /* At the array. */
    bool is_io_queue;
    uint16_t controller_id;     /* If so.  Older guests send 0. */

    bool is_stopped;            /* The QP executes nothing any more. */
    bool has_psn;               /* Until the stop: 'psn' is valid. */
    uint32_t psn;               /* The QP's, at 'quiet_ms'. */
    int64_t quiet_ms;           /* The QP's last request was no later. */

    /* Until the stop, from the waits of other QPs. */
    int64_t looked_ms;          /* The last look at this QP. */
    uint32_t sq_index;          /* Of its send queue, at 'posted_ms'. */
    int64_t posted_ms;          /* The guest's last post was no later. */
};

void cm_fence_open(struct cm_proxy *, struct conn *);
const struct conn *cm_fence_find(const struct cm_proxy *, uint32_t qpn);
bool cm_fence_needs_psn(const struct cm_proxy *, uint32_t qpn);
void cm_fence_stop(struct cm_proxy *, uint32_t qpn, int64_t now_ms);
int cm_fence_run(struct cm_proxy *, uint32_t qpn, int64_t now_ms,
                 bool *gave_upp);

uint32_t cm_fence_save(const struct cm_fence *, int64_t now_ms);
void cm_fence_load(struct cm_proxy *, struct cm_fence *, uint32_t left_ms,
                   int64_t now_ms);

static inline bool
cm_fence_is_open(const struct cm_fence *fence)
{
    return !list_is_empty(&fence->node);
}

#endif /* lib/frontend/vm/net/cm-fence.h */
