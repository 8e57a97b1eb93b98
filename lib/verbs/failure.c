/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/failure.h"

#include <string.h>

#include "verbs/device-private.h"
#include "verbs/qp.h"

static_assert(WC_GENERAL_ERR == FAILURES_N_STATUSES - 1, "the last status");

/* 'qp' is about to enter an error state that its program has not asked for. */
void
failure_record(const struct qp *qp, unsigned int status,
               enum failure_cause cause)
{
    struct device *device = qp->device;
    struct failure_entry entry = {
        .qpn = qp->qpn,
        .status = status < FAILURES_N_STATUSES ? status : WC_GENERAL_ERR,
        .cause = cause,
    };

    if (atomic_load_explicit(&qp->state, memory_order_relaxed) == QPS_ERR) {
        return;
    }
    if (qp->type != QP_UD) {
        entry.peer_qpn = qp->attr.dest_qpn;
        memcpy(entry.peer_gid, qp->attr.dgid, sizeof entry.peer_gid);
    }

    spin_lock(&device->refusals_lock);
    struct failures *f = device->failures;
    if (f) {
        uint32_t n = atomic_load_explicit(&f->n_written, memory_order_relaxed);

        f->entries[n % FAILURES_N_ENTRIES] = entry;
        atomic_fetch_add_explicit(&f->counts[entry.status], 1,
                                  memory_order_relaxed);
        /* Release: pairs with the acquire in qp_failures_collect(). */
        atomic_store_explicit(&f->n_written, n + 1, memory_order_release);
    }
    spin_unlock(&device->refusals_lock);
    atomic_store(&device->failure_due, true);
    device_kick(device);
}

/* Records in a new agent's 'page', which also gets what the last agent has not
 * read.  The previous page may then be unmapped. */
void
failure_change_page(struct device *device, struct counters_head *page)
{
    struct failures *f = failures_of_page(page);

    spin_lock(&device->refusals_lock);
    if (device->failures) {
        memcpy(f, device->failures, sizeof *f);
    }
    device->failures = f;
    if (atomic_load(&f->n_written) != atomic_load(&f->n_read)) {
        atomic_store(&device->failure_due, true);
    }
    spin_unlock(&device->refusals_lock);
}

/* Sends FAILED if that is due.  At most one waits in the queue, however many
 * failures a guest causes. */
void
failure_tell_agent(struct device *device)
{
    struct attach *attach = &device->attach;
    struct port_msg_hdr msg;

    if (atomic_load_explicit(&device->failure_due, memory_order_relaxed)
        && attach->state == ATTACH_UP && !attach_wants_write(attach)) {
        atomic_store(&device->failure_due, false);
        attach_notify(attach, &msg, PORT_MSG_FAILED, sizeof msg);
    }
}
