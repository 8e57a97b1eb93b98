/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The guest's stops of QPs wait for their NVMe gateways: see net/cm-fence.h.
 *
 * MODIFY_QP has a response, which the device withholds while the guest runs
 * on.  DESTROY_QP and a reset have none.  For those the device withholds its
 * answer to QEMU, and the VM stands meanwhile.  Linux's NVMe host stops each
 * QP by MODIFY_QP first. */

#include <poll.h>
#include <sys/eventfd.h>

#include "base/clock.h"
#include "frontend/vm/net/cm-fence.h"
#include "frontend/vm/vm-private.h"

/* The QP 'qpn', or CM_FENCE_ALL, executes nothing any more.  Returns 0 if its
 * stop is complete.  Otherwise returns the milliseconds after which to call
 * again, unless gsi_run() has had a message before. */
int
vm_stop_run(struct vm_device *dev, uint32_t qpn)
{
    int64_t now_ms = clock_now_ms();
    bool gave_up = false;

    cm_fence_stop(dev->gsi.proxy, qpn, now_ms);

    int wait_ms = cm_fence_run(dev->gsi.proxy, qpn, now_ms, &gave_up);
    if (gave_up) {
        vm_device_log(dev, "an NVMe gateway has not confirmed the end of a "
                      "queue within %d s; see \"pvrdma-ctl doctor\"",
                      CM_FENCE_MS / 1000);
    }
    return wait_ms;
}

static void
await_stop(struct vm_device *dev, uint32_t qpn)
{
    struct pollfd wake = { .fd = dev->wake_fd, .events = POLLIN };
    eventfd_t unused = 0;

    for (int wait_ms; (wait_ms = vm_stop_run(dev, qpn));) {
        poll(&wake, 1, wait_ms);
        eventfd_read(wake.fd, &unused);
        gsi_run(dev);
    }
    vm_device_wake(dev);        /* For the main loop's other work. */
}

/* The guest is destroying 'qp'.  Returns when that may complete.  The error
 * state keeps the QP's PSN for the fence. */
void
vm_stop_before_destroy(struct vm_qp *qp)
{
    struct vm_device *dev = qp->up.dev;

    if (dev->active && qp->core
        && cm_fence_find(dev->gsi.proxy, qp->core->qpn)) {
        qp_stop(qp->core, QPS_ERR);
        await_stop(dev, qp->core->qpn);
    }
}

/* The same for all QPs, whose CQs may be a new kernel's memory by now.  All
 * stop before any is awaited, so that the waits for gateways and for streams
 * run together.  The connections of a frozen device may go on elsewhere. */
void
vm_stop_before_reset(struct vm_device *dev)
{
    if (vm_device_is_frozen(dev)) {
        return;
    }
    VM_TABLE_FOR_EACH (const struct vm_qp, qp, &dev->qps) {
        if (qp->core && qp->type != ABI_QP_UD) {
            qp_stop(qp->core, QPS_RESET);
        }
    }
    if (cm_fence_find(dev->gsi.proxy, CM_FENCE_ALL)) {
        await_stop(dev, CM_FENCE_ALL);
    }
}

/* The guest is taking 'qp' to RESET, in which it has no PSN.  If an earlier
 * stop has noted one, the QP stops in the error state first, so that the time
 * since then counts.  The driver removes a QP's completions at a reset. */
void
vm_stop_before_qp_reset(struct vm_qp *qp)
{
    struct cm_proxy *proxy = qp->up.dev->gsi.proxy;

    if (cm_fence_needs_psn(proxy, qp->core->qpn)) {
        qp_stop(qp->core, QPS_ERR);
        cm_fence_stop(proxy, qp->core->qpn, clock_now_ms());
    }
}
