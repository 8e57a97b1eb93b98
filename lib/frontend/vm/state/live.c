/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The state that comes from traffic.  The device is frozen, so nothing here
 * needs a lock. */

#include <errno.h>
#include <string.h>

#include "endpoint/cm.h"
#include "frontend/vm/net/cm-proxy-private.h"
#include "frontend/vm/state/state.h"
#include "path/export.h"
#include "verbs/cq.h"
#include "verbs/mr-fast.h"
#include "verbs/mr.h"
#include "verbs/qp.h"

/* Saving. */

static void
put_device(struct record_writer *w, struct vm_device *dev)
{
    struct state_live_device *saved = record_add(w, STATE_LIVE_DEVICE, 0,
                                                 sizeof *saved);
    const struct vm_interrupts *irq = &dev->interrupts;

    if (saved) {
        saved->held = irq->held;
        saved->causes = irq->causes;
        saved->async_index = vm_ring_index(&irq->async.ring);
        saved->cq_index = vm_ring_index(&irq->cq.ring);
        saved->cm_last_number = dev->gsi.proxy->table.last_number;
        cm_get_name(dev->core, saved->cm_name);
    }
}

static void
put_cq(struct record_writer *w, const struct vm_cq *cq)
{
    struct state_live_cq *saved = record_add(w, STATE_LIVE_CQ, cq->up.handle,
                                             sizeof *saved);

    if (saved) {
        saved->index = vm_ring_index(&cq->ring);
        saved->n_unsolicited = cq->n_unsolicited;
        saved->n_announced = cq->n_announced;
        saved->armed = atomic_load(&cq->core->armed);
        saved->watch_armed = cq->watch.armed;
        saved->overflowed = atomic_load(&cq->core->overflowed);
        saved->owes_notice = cq->watch.n_pushed != cq->watch.n_notified
                             || interrupt_is_deferred(&cq->up.dev->interrupts,
                                                      cq->up.handle);
    }
}

static void
put_srq(struct record_writer *w, const struct vm_srq *srq)
{
    size_t size = 0;

    srq_export(srq->core, NULL, 0, &size);

    struct state_live_srq *saved = record_add(w, STATE_LIVE_SRQ,
                                              srq->up.handle,
                                              sizeof *saved + size);
    if (saved) {
        saved->index = vm_ring_index(&srq->ring);
        saved->broken = srq->broken;
        w->error = srq_export(srq->core, saved + 1, size, &size);
    }
}

static void
put_mr(struct record_writer *w, const struct vm_mr *mr)
{
    const struct mr_fast *fast = mr->core->fast;

    if (!fast || !fast->binding->key) {
        return;
    }
    const struct mr *binding = fast->binding;
    bool valid = mr_fast_is_bound(fast, binding->key);
    size_t size = valid ? fast->n_pages * sizeof fast->pages[0] : 0;
    struct state_live_mr *saved = record_add(w, STATE_LIVE_MR, mr->up.handle,
                                             sizeof *saved + size);
    if (saved) {
        *saved = (struct state_live_mr) {
            .iova = binding->iova, .size = binding->size, .key = binding->key,
            .access = binding->access, .qpn = fast->qpn, .valid = valid,
        };
        memcpy(saved + 1, fast->pages, size);
    }
}

static void
put_qp(struct record_writer *w, const struct vm_qp *qp)
{
    size_t size = 0;

    if (qp->core) {
        qp_export(qp->core, NULL, 0, &size);
    }
    struct state_live_qp *saved = record_add(w, STATE_LIVE_QP, qp->up.handle,
                                             sizeof *saved + size);
    if (saved) {
        saved->send_index = vm_ring_index(&qp->sq);
        saved->recv_index = vm_ring_index(&qp->rq);
        saved->broken = atomic_load(&qp->broken);
        saved->qkey = qp->attr.qkey;
        saved->ah = qp->attr.ah;
        w->error = qp->core ? qp_export(qp->core, saved + 1, size, &size) : 0;
    }
}

/* Adds the records from STATE_LIVE_DEVICE to STATE_CONNECTION. */
void
state_put_live(struct record_writer *w, struct vm_device *dev)
{
    put_device(w, dev);
    VM_TABLE_FOR_EACH (const struct vm_cq, cq, &dev->cqs) {
        put_cq(w, cq);
    }
    VM_TABLE_FOR_EACH (const struct vm_srq, srq, &dev->srqs) {
        put_srq(w, srq);
    }
    VM_TABLE_FOR_EACH (const struct vm_mr, mr, &dev->mrs) {
        put_mr(w, mr);
    }
    VM_TABLE_FOR_EACH (const struct vm_qp, qp, &dev->qps) {
        put_qp(w, qp);
    }
    state_put_connections(w, dev->gsi.proxy);
}

/* Loading.  Each of these takes the record's object, or NULL. */

static int
load_device(struct vm_device *dev, const struct state_record *record)
{
    const struct state_live_device *saved = record_payload(record,
                                                           sizeof *saved);
    struct vm_interrupts *irq = &dev->interrupts;

    if (!saved || record->key || !state_is_cm_name(saved->cm_name)) {
        return EBADMSG;
    }
    irq->held = saved->held;
    irq->causes = saved->causes;
    vm_ring_set_index(&irq->async.ring, saved->async_index);
    vm_ring_set_index(&irq->cq.ring, saved->cq_index);
    dev->gsi.proxy->table.last_number = saved->cm_last_number;
    cm_set_name(dev->core, saved->cm_name);
    return 0;
}

static int
load_cq(struct vm_cq *cq, const struct state_record *record)
{
    const struct state_live_cq *saved = record_payload(record, sizeof *saved);

    if (!cq || !saved || saved->armed > CQ_ARMED_ALL
        || saved->n_unsolicited > cq->ring.n_entries) {
        return EBADMSG;
    }
    vm_ring_set_index(&cq->ring, saved->index);
    if (saved->armed) {         /* No event, since the bus is off. */
        cq_arm(cq->core, saved->armed == CQ_ARMED_SOLICITED);
    }
    cq->n_unsolicited = saved->n_unsolicited;
    cq->n_announced = saved->n_announced;
    cq->watch.armed = saved->watch_armed != 0;
    atomic_store(&cq->core->overflowed, saved->overflowed != 0);
    if (saved->owes_notice) {   /* Deferred, for the same reason. */
        interrupt_notify_cq(cq->up.dev, cq->up.handle);
    }
    return 0;
}

static int
load_srq(struct vm_srq *srq, const struct state_record *record)
{
    const struct state_live_srq *saved = record_payload(record, sizeof *saved);

    if (!srq || !saved) {
        return EBADMSG;
    }
    vm_ring_set_index(&srq->ring, saved->index);
    srq->broken = saved->broken != 0;

    int error = srq_import(srq->core, saved + 1, record->size - sizeof *saved);
    return error == EINVAL ? EBADMSG : error;
}

static int
load_mr(const struct vm_mr *mr, const struct state_record *record)
{
    const struct state_live_mr *saved = record_payload(record, sizeof *saved);

    if (!mr || !mr->core->fast || !saved) {
        return EBADMSG;
    }
    const struct swqe wqe = {
        .rkey = saved->key,
        .imm = (record->size - sizeof *saved) / sizeof(uint64_t),
        .remote_addr = saved->iova,
        .mw_length = saved->size,
        .reg_access = saved->access,
        .page_shift = ABI_PAGE_SHIFT,
    };
    const uint64_t *pages = (const uint64_t *) (saved + 1);
    return mr_fast_restore(mr->core, saved->qpn, &wqe,
                           saved->valid ? pages : NULL) ? 0 : EBADMSG;
}

static int
load_qp(struct vm_qp *qp, const struct state_record *record)
{
    const struct state_live_qp *saved = record_payload(record, sizeof *saved);

    if (!qp || !saved
        || (qp->core && qp_import(qp->core, saved + 1,
                                  record->size - sizeof *saved))) {
        return EBADMSG;
    }
    qp->attr.qkey = saved->qkey;
    qp->attr.ah = saved->ah;
    atomic_store(&qp->broken, saved->broken != 0);
    vm_qp_set_indices(qp, saved->send_index, saved->recv_index);
    return vm_qp_state(qp) >= QPS_RTR ? poller_add(&qp->up, POLLER_QP) : 0;
}

static int
load_record(struct vm_device *dev, const struct state_record *record)
{
    uint32_t handle = record->key <= UINT32_MAX ? record->key : 0;

    switch (record->kind) {
    case STATE_LIVE_DEVICE:
        return load_device(dev, record);
    case STATE_LIVE_CQ:
        return load_cq(vm_table_get(&dev->cqs, handle), record);
    case STATE_LIVE_SRQ:
        return load_srq(vm_table_get(&dev->srqs, handle), record);
    case STATE_LIVE_MR:
        return load_mr(vm_table_get(&dev->mrs, handle), record);
    case STATE_LIVE_QP:
        return load_qp(vm_table_get(&dev->qps, handle), record);
    case STATE_CONNECTION:
        return state_load_connection(dev->gsi.proxy, record);
    default:
        return record->kind <= STATE_QP ? 0 : EBADMSG;
    }
}

/* Loads the rest of 'records' into 'dev', which has their objects. */
int
state_load_live(struct vm_device *dev, const struct records *records)
{
    uint32_t counts[STATE_N_KINDS] = { 0 };

    for (size_t i = 0; i < records->n; i++) {
        int error = load_record(dev, records->all[i]);

        if (error) {
            return error;
        }
        counts[records->all[i]->kind]++;
    }
    return counts[STATE_LIVE_DEVICE] == counts[STATE_DEVICE]
           && counts[STATE_LIVE_CQ] == counts[STATE_CQ]
           && counts[STATE_LIVE_SRQ] == counts[STATE_SRQ]
           && counts[STATE_LIVE_QP] == counts[STATE_QP] ? 0 : EBADMSG;
}
