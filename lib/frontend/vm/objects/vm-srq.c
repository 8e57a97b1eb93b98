/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Shared receive queues.  Receives stay in the guest's ring until a message
 * needs one. */

#include <errno.h>
#include <inttypes.h>

#include "frontend/vm/vm-private.h"
#include "verbs/srq.h"

/* A ring that has failed is reported once.  From then on it yields receives
 * that no byte fits into, so that a sender gets an error instead of endless
 * RNR NAKs. */
static bool
pull(struct srq *core, struct rwqe *wqe)
{
    struct vm_srq *srq = core->aux;
    int n = srq->broken ? RING_BROKEN
                        : vm_wqe_pull_recv(&srq->ring, srq->max_sge, wqe);

    if (n == RING_BROKEN) {
        if (!srq->broken) {
            srq->broken = true;
            srq_failed(core);
        }
        *wqe = (struct rwqe) { .n_sge = UINT32_MAX };
    } else if (n == RING_ABSENT) {
        atomic_store(&srq->up.dev->rings_absent, true);
        return false;
    } else if (n && wqe->n_sge > srq->max_sge) {
        vm_log_guest_error(srq->up.dev, "SRQ %"PRIu32": refusing a work "
                           "request: it has %"PRIu32" SGEs, and the SRQ's "
                           "max_sge is %"PRIu32, srq->up.handle, wqe->n_sge,
                           srq->max_sge);
    }
    return n != 0;
}

static uint32_t
count(struct srq *core)
{
    const struct vm_srq *srq = core->aux;
    int n = vm_ring_count(&srq->ring, true);

    return n > 0 ? n : 0;
}

static const struct srq_source source = { .pull = pull, .count = count };

int
vm_srq_create(struct vm_device *dev)
{
    const struct abi_create_srq *create = &dev->request.command.create_srq;
    const struct abi_srq_attr *attr = &create->attr;
    struct vm_pd *pd = command_find(dev, &dev->pds, "PD", create->pd);

    if (!pd || command_check_limit(dev, "srq_type", create->type, 0)
        || command_check_limit(dev, "max_wr", attr->max_wr,
                               dev->caps.max_srq_wr)
        || command_check_limit(dev, "max_sge", attr->max_sge,
                               dev->caps.max_srq_sge)) {
        return EINVAL;
    }
    uint32_t n = abi_pow2(attr->max_wr);
    uint32_t stride = abi_stride(sizeof(struct abi_recv), attr->max_sge);
    uint64_t n_pages = 1 + vm_ring_n_pages(n, stride);
    if (command_check_pages(dev, create->n_pages, n_pages)) {
        return EINVAL;
    }
    struct vm_srq *srq = vm_object_create(dev, &dev->srqs, sizeof *srq, 0);
    if (!srq) {
        return ENOMEM;
    }
    srq->up.context = pd->up.context;
    srq->pd = pd;
    srq->max_sge = abi_max_sge(attr->max_sge);

    int error = vm_object_read_pages(&srq->up, create->directory, n_pages);
    if (!error) {
        error = vm_object_charge(&srq->up, (uint64_t) n * stride);
    }
    if (!error) {
        error = srq_create(pd->core, n, srq->max_sge, srq, &srq->core);
    }
    if (error) {
        vm_object_destroy(&srq->up, &dev->srqs);
        return error;
    }
    vm_ring_init(&srq->ring, &dev->memory.bus,
                 srq->up.pages[0] + ABI_RX_INDICES, srq->up.pages + 1, n,
                 stride);
    srq_set_source(srq->core, &source);
    if (poller_add(&srq->up, POLLER_SRQ)) {
        vm_srq_destroy(&srq->up);
        return ENOMEM;
    }
    dev->request.response.handle = srq->up.handle;
    return 0;
}

int
vm_srq_modify(struct vm_object *object)
{
    struct vm_device *dev = object->dev;
    const struct vm_srq *srq = (struct vm_srq *) object;
    uint32_t limit = dev->request.command.modify_srq.attr.limit;

    if (dev->request.command.modify_srq.mask != ABI_SRQ_LIMIT) {
        return command_refuse(dev, EINVAL, "only srq_limit can be changed");
    }
    return command_check_limit(dev, "srq_limit", limit, srq->ring.n_entries)
           ? EINVAL : srq_arm_limit(srq->core, limit);
}

int
vm_srq_query(struct vm_object *object)
{
    const struct vm_srq *srq = (struct vm_srq *) object;

    object->dev->request.response.srq_attr = (struct abi_srq_attr) {
        .max_wr = srq->ring.n_entries,
        .max_sge = srq->max_sge,
        .limit = srq_limit(srq->core),
    };
    return 0;
}

int
vm_srq_destroy(struct vm_object *object)
{
    struct srq *core = ((struct vm_srq *) object)->core;

    if (atomic_load(&core->n_users)) {
        vm_qp_reclaim(object);
    }
    if (!atomic_load(&core->n_users)) {
        poller_remove(object);
    }
    int error = srq_destroy(core);
    if (!error) {
        vm_object_destroy(object, &object->dev->srqs);
    }
    return error;
}
