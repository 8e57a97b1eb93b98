/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Completion queues.  The core writes each completion straight into the
 * guest's ring.  One that finds the ring full or broken is a CQ error: the
 * guest gets the event, and the QPs that use the CQ go to the error state. */

#include <errno.h>
#include <inttypes.h>

#include "frontend/vm/vm-private.h"
#include "progress/cq-poll.h"
#include "verbs/cq.h"
#include "verbs/explain.h"
#include "verbs/qp.h"

static uint32_t
encode_opcode(uint32_t opcode)
{
    return opcode == WC_LOCAL_INV ? ABI_WC_LOCAL_INV
           : opcode == WC_REG_MR ? ABI_WC_REG_MR : opcode;
}

/* Writes 'wc' to 'cqe' in the guest's ring, and reads nothing there. */
static inline void
encode(const struct vm_device *dev, const struct vm_qp *qp,
       const struct wc *restrict wc, struct abi_cqe *restrict cqe)
{
    uint32_t flags = (wc->wc_flags & (WC_GRH | WC_WITH_IMM))
                     | (wc->wc_flags & WC_WITH_INV ? ABI_WC_WITH_INV : 0);

    *cqe = (struct abi_cqe) {
        .wr_id = wc->wr_id,
        .qp = qp ? qp->up.handle : 0,
        .opcode = encode_opcode(wc->opcode),
        .status = wc->status,
        .byte_len = wc->byte_len,
        .imm = wc->imm,
        .src_qpn = wc->src_qp,
        .flags = flags,
        .vendor_err = wc->vendor_err,
        .sl = wc->sl,
        .port = 1,
    };
    if (PV_UNLIKELY(wc->qp_num == VM_GSI && flags & WC_GRH)) {
        cqe->flags = flags | ABI_WC_WITH_NETWORK;
        cqe->network = dev->gsi.network;
        cqe->sl = 0;            /* The kernel would take it for a priority. */
    }
}

/* Moves a mark of 'qp' past the request of 'wc'. */
static inline void
mark(const struct vm_qp *qp, const struct wc *wc)
{
    if (wc->opcode & WC_RECV) {
        qp->marks->recv++;
    } else if (PV_LIKELY(qp->core)) {
        qp->marks->send = qp->first_index + qp->core->sq.tail;
    }
}

static PV_FLATTEN bool
push(struct cq *core, const struct wc *wc, bool solicited)
{
    struct vm_cq *cq = core->aux;
    struct abi_indices *indices = vm_ring_indices(&cq->ring);
    struct abi_cqe *cqe = vm_ring_free_entry(&cq->ring, indices);

    cq->n_announced = cq_is_armed_for(core, solicited)
                      ? vm_ring_count_at(&cq->ring, indices, false) + 1 : 0;
    if (!cqe) {
        return false;
    }
    const struct vm_qp *qp = id_table_lookup(&cq->up.dev->qps_by_qpn,
                                             wc->qp_num);
    encode(cq->up.dev, qp, wc, cqe);
    if (PV_LIKELY(qp)) {
        mark(qp, wc);
        if (PV_UNLIKELY(wc->status) && !qp->core) {
            explain_completion(cq->up.dev->core, VM_GSI, wc->wr_id,
                               wc->status);
        }
    }
    vm_ring_advance(&cq->ring, indices, false);
    if (solicited) {
        cq->n_unsolicited = 0;
    } else if (cq->n_unsolicited < cq->ring.n_entries) {
        cq->n_unsolicited++;
    }
    if (poller_has(&cq->up)) {
        poller_note_push(cq, wc);
    }
    return true;
}

/* The rule of event_is_due(), verbs/cq.c, for the guest's ring: one that is
 * unchanged since the last event gives no other. */
static bool
pending(struct cq *core, bool solicited_only)
{
    struct vm_cq *cq = core->aux;
    int n = vm_ring_count(&cq->ring, false);
    bool due = n > (solicited_only ? (int) cq->n_unsolicited : 0)
               && n != cq->n_announced;

    if (due) {
        cq->n_announced = n;
    }
    return due;
}

static void
notify(struct cq *core)
{
    const struct vm_cq *cq = core->aux;

    interrupt_notify_cq(cq->up.dev, cq->up.handle);
}

static const struct cq_ops cq_ops = {
    .event = notify,
    .push = push,
    .pending = pending,
};

int
vm_cq_create(struct vm_device *dev)
{
    const struct abi_create_cq *create = &dev->request.command.create_cq;
    uint32_t n = create->n_entries;
    uint64_t n_pages = 1 + vm_ring_n_pages(n, sizeof(struct abi_cqe));

    if (command_check_limit(dev, "cqe", n, dev->caps.max_cqe)
        || command_check_pages(dev, create->n_pages, n_pages)
        || command_check_context(dev, create->context)) {
        return EINVAL;
    }
    if (n != abi_pow2(n)) {
        return command_refuse(dev, EINVAL, "cqe is %"PRIu32", which is no "
                              "power of two", n);
    }
    struct vm_cq *cq = vm_object_create(dev, &dev->cqs, sizeof *cq, 0);
    if (!cq) {
        return ENOMEM;
    }
    int error = vm_object_read_pages(&cq->up, create->directory, n_pages);
    if (error) {
        return vm_cq_finish(&cq->up, NULL, error);
    }
    cq->up.context = create->context;
    cq->n_unsolicited = n;
    vm_ring_init(&cq->ring, &dev->memory.bus, cq->up.pages[0] + ABI_RX_INDICES,
                 cq->up.pages + 1, n, sizeof(struct abi_cqe));

    /* The core's own ring stays empty. */
    cq_create_async(dev->core, 1, &cq_ops, cq, command_defer(&cq->up));
    return EINPROGRESS;
}

int
vm_cq_finish(struct vm_object *object, void *core, int error)
{
    struct vm_device *dev = object->dev;
    struct vm_cq *cq = (struct vm_cq *) object;

    if (error) {
        vm_object_destroy(object, &dev->cqs);
        return error;
    }
    cq->core = core;
    if (poller_add(object, POLLER_CQ)) {
        vm_cq_destroy(object);
        return ENOMEM;
    }
    dev->request.response.create_cq.handle = object->handle;
    dev->request.response.create_cq.n_entries = cq->ring.n_entries;
    return 0;
}

int
vm_cq_destroy(struct vm_object *object)
{
    struct cq *core = ((struct vm_cq *) object)->core;

    if (cq_is_used(core)) {
        vm_qp_reclaim(object);
    }
    if (!cq_is_used(core)) {
        poller_remove(object);
    }
    int error = cq_destroy(core);
    if (!error) {
        vm_object_destroy(object, &object->dev->cqs);
    }
    return error;
}

/* The guest rang the doorbell of 'cq' with the ABI_UAR_CQ_* 'bits'. */
void
vm_cq_doorbell(struct vm_cq *cq, uint32_t bits)
{
    bool arm = bits & (ABI_UAR_CQ_ARM | ABI_UAR_CQ_ARM_SOLICITED);

    if (!cq->core) {
        return;                 /* Its creation waits for the agent. */
    }
    if (poller_has(&cq->up)) {
        if (arm) {
            poller_note_arm(cq);
        }
    } else if (arm) {
        cq_arm(cq->core, !(bits & ABI_UAR_CQ_ARM));
    } else if (bits & ABI_UAR_CQ_POLL && cq->up.context) {
        /* A program that spins lends its time to the transport.  The kernel
         * rings when it has drained a CQ and is about to arm it. */
        struct wc unused;

        cq_poll(cq->core, 1, &unused);
    }
}
