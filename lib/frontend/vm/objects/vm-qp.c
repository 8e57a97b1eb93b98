/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Queue pairs.  The core pulls work requests from the guest's rings.  A ring
 * with an impossible index or without memory is a fatal error of its QP. */

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "frontend/vm/net/cm-fence.h"
#include "frontend/vm/net/cm-proxy.h"
#include "frontend/vm/vm-private.h"
#include "ud/ud.h"
#include "verbs/cq.h"
#include "verbs/mr.h"
#include "verbs/qp.h"
#include "verbs/srq.h"

/* Before version 20 the handle is the QP's number, which a process on the same
 * port may have.  The device then tries this many others, each in the next
 * block that the agent leases. */
#define MAX_TRIES 16
#define QPN_BLOCK 256

/* Rings. */

static void
set_broken(struct vm_qp *qp)
{
    if (!atomic_exchange(&qp->broken, true)) {
        atomic_store(&qp->up.dev->rings_broken, true);
        vm_device_wake(qp->up.dev);
    }
}

/* Interprets 'n', the result of a pull from a ring of 'qp'.  The core also
 * pulls without a doorbell, so an absent ring counts as empty. */
static inline bool
pulled(struct vm_qp *qp, int n)
{
    if (n == RING_BROKEN) {
        set_broken(qp);
    } else if (n == RING_ABSENT) {
        atomic_store(&qp->up.dev->rings_absent, true);
    }
    return n > 0;
}

static bool
pull_send(struct qp *core, struct swqe *wqe)
{
    struct vm_qp *qp = core->aux;

    return pulled(qp, vm_wqe_pull_send(qp, wqe));
}

static bool
pull_recv(struct qp *core, struct rwqe *wqe)
{
    struct vm_qp *qp = core->aux;
    uint32_t max_sge = qp->attr.cap.max_recv_sge;

    if (!qp->rq.n_entries
        || !pulled(qp, vm_wqe_pull_recv(&qp->rq, max_sge, wqe))) {
        return false;
    }
    if (PV_UNLIKELY(wqe->n_sge > max_sge)) {
        vm_explain_malformed(qp, "it has %"PRIu32" SGEs, and the QP's "
                             "max_recv_sge is %"PRIu32, wqe->n_sge, max_sge);
    }
    return true;
}

static void
refuse_send(struct qp *core, const struct swqe *wqe)
{
    if (wqe->opcode != WR_MALFORMED) {
        vm_explain_refused_send(core->aux, wqe);
    }
}

static bool
read_pages(struct qp *core, uint64_t directory, uint32_t n_pages,
           uint64_t pages[])
{
    const struct vm_qp *qp = core->aux;

    return guest_memory_read_pages(qp->sq.bus, directory, n_pages, pages);
}

static const struct qp_source source = {
    .pull_send = pull_send,
    .pull_recv = pull_recv,
    .read_pages = read_pages,
    .refuse_send = refuse_send,
};

/* Sets where 'qp' goes on pulling from its rings.  It is frozen or in RESET,
 * and the core's queues hold the requests just before those indices. */
void
vm_qp_set_indices(struct vm_qp *qp, uint32_t send, uint32_t recv)
{
    const struct qp *core = qp->core;

    vm_ring_set_index(&qp->sq, send);
    vm_ring_set_index(&qp->rq, recv);
    if (core) {
        qp->first_index = send - core->sq.head;
        qp->marks->send = qp->first_index + core->sq.tail;
        qp->marks->recv = recv - (atomic_load(&core->rq->head)
                                  - atomic_load(&core->rq->tail));
    }
}

/* The guest rang the doorbell of 'qp' with the ABI_UAR_QP_* 'bits'. */
void
vm_qp_doorbell(struct vm_qp *qp, uint32_t bits)
{
    if (qp->type == ABI_QP_GSI) {
        gsi_doorbell(qp);
    } else if (qp->core) {
        if (bits & ABI_UAR_QP_SEND) {
            qp_doorbell(qp->core);
        }
        if (bits & ABI_UAR_QP_RECV) {
            rq_posted(qp->core);
        }
        if (PV_UNLIKELY(atomic_load(&qp->up.dev->rings_absent))
            && !vm_ring_indices(bits & ABI_UAR_QP_SEND ? &qp->sq : &qp->rq)) {
            set_broken(qp);
        }
    }
}

/* The bus has gained memory.  Lets the core pull again if it has missed a
 * ring, since the guest rings no doorbell twice. */
void
vm_qp_resume_absent(struct vm_device *dev)
{
    if (vm_device_is_frozen(dev)
        || !atomic_exchange(&dev->rings_absent, false)) {
        return;
    }
    for (uint32_t handle = 0; handle < dev->qps.size; handle++) {
        const struct vm_qp *qp = vm_table_get(&dev->qps, handle);

        if (qp && !qp->core) {
            gsi_ring(dev);
        }
        if (qp && qp->core && atomic_load(&qp->core->state) >= QPS_RTS) {
            qp_doorbell(qp->core);
        }
        if (qp && qp->core && rq_is_awaited(qp->core)) {
            rq_posted(qp->core);
        }
    }
    for (uint32_t handle = 0; handle < dev->srqs.size; handle++) {
        const struct vm_srq *srq = vm_table_get(&dev->srqs, handle);

        if (srq) {
            srq_posted(srq->core);
        }
    }
}

/* Fails each QP that has a peer, and tells the guest. */
void
vm_qp_fail_connected(struct vm_device *dev)
{
    VM_TABLE_FOR_EACH (const struct vm_qp, qp, &dev->qps) {
        if (qp->type != ABI_QP_RC || !qp->core) {
            continue;
        }
        qp->core->travels = false;
        if (vm_qp_state(qp) >= QPS_RTR && vm_qp_state(qp) != QPS_ERR) {
            interrupt_event(dev, EVENT_QP_FATAL, qp->up.handle);
            qp_stop(qp->core, QPS_ERR);
        }
    }
}

/* Moves the QPs whose rings have failed to the error state. */
void
vm_qp_fail_broken(struct vm_device *dev)
{
    for (uint32_t handle = 0; handle < dev->qps.size; handle++) {
        struct vm_qp *qp = vm_table_get(&dev->qps, handle);

        if (qp && qp->core && atomic_load(&qp->broken)
            && atomic_load(&qp->core->state) != QPS_ERR
            && !qp_stop(qp->core, QPS_ERR)) {
            vm_device_log(dev, "QP %#x: its ring has an impossible index or "
                          "no memory; it is in the error state",
                          qp->core->qpn);
            interrupt_event(dev, EVENT_QP_FATAL, handle);
        }
    }
}

/* Creation. */

static int
check_cap(struct vm_device *dev, const struct abi_create_qp *create)
{
    const struct abi_qp_cap *asked = &create->cap;
    uint32_t max_wr = dev->caps.max_qp_wr;
    uint32_t max_sge = dev->caps.max_sge;

    return command_check_limit(dev, "max_send_wr", asked->max_send_wr, max_wr)
           || command_check_limit(dev, "max_send_sge", asked->max_send_sge,
                                  max_sge)
           || (!create->has_srq
               && (command_check_limit(dev, "max_recv_wr", asked->max_recv_wr,
                                       max_wr)
                   || command_check_limit(dev, "max_recv_sge",
                                          asked->max_recv_sge, max_sge)))
           ? EINVAL : 0;
}

/* Sizes the queues of 'qp' as the driver has, and finds its rings.  Returns 0
 * or a positive errno. */
static int
init_rings(struct vm_qp *qp, const struct abi_create_qp *create)
{
    struct vm_device *dev = qp->up.dev;
    const struct bus *bus = &dev->memory.bus;
    const struct abi_qp_cap *asked = &create->cap;
    struct abi_qp_cap *cap = &qp->attr.cap;

    if (check_cap(dev, create)) {
        return EINVAL;
    }
    cap->max_send_wr = abi_pow2(asked->max_send_wr);
    cap->max_send_sge = abi_max_sge(asked->max_send_sge);
    cap->max_recv_wr = create->has_srq ? 0 : abi_pow2(asked->max_recv_wr);
    cap->max_recv_sge = create->has_srq ? 0 : abi_max_sge(asked->max_recv_sge);

    uint32_t send_stride = abi_stride(sizeof(struct abi_send),
                                      cap->max_send_sge);
    uint32_t recv_stride = abi_stride(sizeof(struct abi_recv),
                                      cap->max_recv_sge);
    uint32_t recv_page = 1U + create->n_send_pages;
    uint64_t n_pages = recv_page
                       + vm_ring_n_pages(cap->max_recv_wr, recv_stride);
    if (command_check_pages(dev, create->n_send_pages,
                            vm_ring_n_pages(cap->max_send_wr, send_stride))
        || command_check_pages(dev, create->n_pages, n_pages)) {
        return EINVAL;
    }
    int error = vm_object_read_pages(&qp->up, create->directory, n_pages);
    if (error) {
        return error;
    }
    const uint64_t *pages = qp->up.pages;
    vm_ring_init(&qp->sq, bus, pages[0] + ABI_TX_INDICES, pages + 1,
                 cap->max_send_wr, send_stride);
    vm_ring_init(&qp->rq, bus, pages[0] + ABI_RX_INDICES, pages + recv_page,
                 cap->max_recv_wr, recv_stride);

    /* The core has queues of about this size, and may keep a copy of each
     * datagram until it knows where that goes. */
    uint64_t kept = qp->type == ABI_QP_UD ? ABI_PAGE_SIZE : 0;
    return vm_object_charge(&qp->up,
                            cap->max_send_wr * (send_stride + kept)
                            + (uint64_t) cap->max_recv_wr * recv_stride);
}

/* Asks the core for its part of 'qp'.  Returns EINPROGRESS. */
static int
create_core(struct vm_qp *qp)
{
    struct vm_device *dev = qp->up.dev;
    const struct qp_init init = {
        .type = qp->type == ABI_QP_RC ? QP_RC : QP_UD,
        .send_cq = qp->send_cq->core,
        .recv_cq = qp->recv_cq->core,
        .max_send_wr = qp->attr.cap.max_send_wr,
        .max_recv_wr = qp->attr.cap.max_recv_wr,
        .max_send_sge = qp->attr.cap.max_send_sge,
        .max_recv_sge = qp->attr.cap.max_recv_sge,
        .sig_all = qp->sig_all,
        .qpn = dev->common_version < ABI_VERSION_QP_HANDLE
               ? qp->up.handle : dev->request.original.id,
        .n_qpns = dev->request.original.n_qpns,
        .source = &source,
        .srq = qp->srq ? qp->srq->core : NULL,
        .aux = qp,
    };

    qp_create_async(qp->pd->core, &init, command_defer(&qp->up));
    return EINPROGRESS;
}

/* QP 1 has no part in the core, so the device marks its PD and CQs as used. */
static void
use_parts(const struct vm_qp *qp, int n)
{
    atomic_fetch_add(&qp->pd->core->n_users, n);
    atomic_fetch_add(&qp->send_cq->core->n_users, n);
    atomic_fetch_add(&qp->recv_cq->core->n_users, n);
}

int
vm_qp_create(struct vm_device *dev)
{
    const struct abi_create_qp *create = &dev->request.command.create_qp;
    bool gsi = create->type == ABI_QP_GSI;

    if (!gsi && create->type != ABI_QP_RC && create->type != ABI_QP_UD) {
        return command_refuse(dev, EOPNOTSUPP, "its type is %u, and the "
                              "device has only RC and UD", create->type);
    }
    struct vm_pd *pd = command_find(dev, &dev->pds, "PD", create->pd);
    struct vm_cq *send_cq = command_find(dev, &dev->cqs, "CQ",
                                         create->send_cq);
    struct vm_cq *recv_cq = command_find(dev, &dev->cqs, "CQ",
                                         create->recv_cq);
    struct vm_srq *srq = create->has_srq
                         ? command_find(dev, &dev->srqs, "SRQ", create->srq)
                         : NULL;
    if (!pd || !send_cq || !recv_cq || (create->has_srq && !srq)) {
        return EINVAL;
    }
    if (gsi && (pd->up.context || srq || vm_table_get(&dev->qps, VM_GSI))) {
        return command_refuse(dev, EINVAL, "there is one QP 1, of the kernel "
                              "and without an SRQ");
    }
    struct vm_qp *qp = vm_object_create(dev, &dev->qps, sizeof *qp,
                                        gsi ? VM_GSI : 0);
    if (!qp) {
        return ENOMEM;
    }
    qp->up.context = pd->up.context;
    qp->pd = pd;
    qp->send_cq = send_cq;
    qp->recv_cq = recv_cq;
    qp->srq = srq;
    qp->type = create->type;
    qp->sig_all = create->sig_all;

    int error = init_rings(qp, create);
    return error || gsi ? vm_qp_finish(&qp->up, NULL, error) : create_core(qp);
}

/* Gives 'qp' another handle.  Returns false if there is none. */
static bool
change_handle(struct vm_qp *qp)
{
    struct vm_table *table = &qp->up.dev->qps;

    table->next = qp->up.handle + QPN_BLOCK;
    uint32_t handle = vm_table_find_free(table);
    if (handle) {
        vm_table_set(table, qp->up.handle, NULL);
        vm_table_set(table, handle, qp);
        qp->up.handle = handle;
    }
    return handle != 0;
}

int
vm_qp_finish(struct vm_object *object, void *core, int error)
{
    struct vm_device *dev = object->dev;
    struct abi_response *response = &dev->request.response;
    struct vm_qp *qp = (struct vm_qp *) object;

    if (error == EEXIST && !dev->request.original.handle
        && ++dev->request.n_tries < MAX_TRIES && change_handle(qp)) {
        return create_core(qp);
    }
    qp->core = core;
    qp->marks = &dev->journal.head->marks[object->handle];
    if (!dev->request.original.handle) {
        vm_qp_set_indices(qp, 0, 0);
    }
    uint32_t qpn = vm_qp_number(qp);
    if (!error) {
        error = id_table_add_at(&dev->qps_by_qpn, qpn, qp);
    }
    if (error) {
        qp_destroy(qp->core);
        vm_object_destroy(object, &dev->qps);
        return error;
    }
    if (!qp->core) {
        use_parts(qp, 1);
    }
    if (dev->common_version >= ABI_VERSION_QP_HANDLE) {
        response->create_qp.qpn = qpn;
        response->create_qp.handle = object->handle;
        response->create_qp.cap = qp->attr.cap;
    } else {
        response->create_qp_v1.qpn = qpn;
        response->create_qp_v1.cap = qp->attr.cap;
    }
    return 0;
}

int
vm_qp_destroy(struct vm_object *object)
{
    struct vm_device *dev = object->dev;
    struct vm_qp *qp = (struct vm_qp *) object;
    uint32_t qpn = vm_qp_number(qp);

    vm_stop_before_destroy(qp);
    poller_remove(object);
    if (!qp->core) {
        gsi_destroy(qp);
        use_parts(qp, -1);
    } else if (qp->type == ABI_QP_UD && dev->active) {
        ud_finish(qp->core);
    }
    qp_destroy(qp->core);
    id_table_remove_at(&dev->qps_by_qpn, qpn);
    vm_object_destroy(object, &dev->qps);
    return 0;
}

/* Destroys the QPs that use 'gone', a PD, CQ or SRQ that the guest is
 * destroying.  Its kernel does that only when it knows of none, so these are
 * from commands that the driver gave up. */
void
vm_qp_reclaim(const struct vm_object *gone)
{
    const void *p = gone;

    VM_TABLE_FOR_EACH (struct vm_qp, qp, &gone->dev->qps) {
        if (qp->pd == p || qp->send_cq == p || qp->recv_cq == p
            || qp->srq == p) {
            vm_qp_destroy(&qp->up);
        }
    }
}

/* Attributes. */

/* Returns 'guest_value', or a value that no attribute of one byte has. */
static uint8_t
narrow(uint32_t guest_value)
{
    return guest_value < UINT8_MAX ? guest_value : UINT8_MAX;
}

static struct qp_attr
decode_attr(struct vm_qp *qp, const struct abi_qp_attr *guest, uint32_t mask)
{
    struct qp_attr attr = {
        .state = narrow(guest->state),
        .cur_state = narrow(guest->cur_state),
        .timeout = guest->timeout,
        .retry_cnt = guest->retry_cnt,
        .rnr_retry = guest->rnr_retry,
        .min_rnr_timer = guest->min_rnr_timer,
        .max_rd_atomic = guest->max_rd_atomic,
        .max_dest_rd_atomic = guest->max_dest_rd_atomic,
        .port = guest->port,
        .path_mtu = narrow(guest->path_mtu),
        .pkey_index = guest->pkey_index,
        .access = guest->access,
        .qkey = guest->qkey,
        .rq_psn = guest->rq_psn,
        .sq_psn = guest->sq_psn,
        .dest_qpn = guest->dest_qpn,
        .sgid_index = vm_port_gid(qp->up.dev, guest->ah.sgid_index),
        .has_grh = guest->ah.flags & ABI_AH_GRH,
        .sl = guest->ah.sl,
        .traffic_class = vm_roce_traffic_class(&qp->up.dev->roce,
                                               guest->ah.dgid,
                                               guest->ah.traffic_class),
        .hop_limit = guest->ah.hop_limit,
        .flow_label = guest->ah.flow_label,
        .path_mig_state = narrow(guest->path_mig_state),
        .en_sqd_async_notify = guest->en_sqd_async_notify,
    };

    memcpy(attr.dgid, guest->ah.dgid, sizeof attr.dgid);
    memcpy(attr.dmac, guest->ah.dmac, sizeof attr.dmac);
    if (mask & QP_RQ_PSN) {
        struct cm_proxy_rtr rtr = { attr.rq_psn, attr.path_mtu, NULL };

        cm_proxy_correct_rtr(qp->up.dev->gsi.proxy, qp->core->qpn, attr.dgid,
                             attr.dest_qpn, &rtr);
        attr.rq_psn = rtr.rq_psn;
        attr.path_mtu = rtr.path_mtu;
        if (rtr.gateway) {
            memcpy(attr.dgid, rtr.gateway, sizeof attr.dgid);
        }
    }
    return attr;
}

/* Starts the change in the core.  Returns EINPROGRESS. */
static int
modify_core(struct vm_qp *qp, const struct abi_qp_attr *guest, uint32_t mask)
{
    const struct qp_attr attr = decode_attr(qp, guest, mask);

    if (mask == QP_STATE && attr.state == QPS_RESET) {
        vm_stop_before_qp_reset(qp);
    }
    qp_modify_async(qp->core, &attr, mask, command_defer(&qp->up));
    return EINPROGRESS;
}

/* Notes why the core has refused that change with 'error'. */
static void
explain_refusal(struct vm_qp *qp, const struct abi_qp_attr *guest,
                uint32_t mask, int error)
{
    const struct qp_attr attr = decode_attr(qp, guest, mask);
    const char *fault = qp_modify_fault(qp->core, &attr, mask);

    if (fault) {
        command_refuse(qp->up.dev, error, "%s (the QP is in state %"PRIu32", "
                       "and attr_mask is %#"PRIx32")", fault, vm_qp_state(qp),
                       mask);
    } else {
        command_refuse(qp->up.dev, error, "it gets no path to its peer: %s; "
                       "\"ovs-appctl -t ovs-pvrdmad pvrdma/trace\" gives the "
                       "reason", strerror(error));
    }
}

int
vm_qp_modify(struct vm_object *object)
{
    const struct abi_command *command = &object->dev->request.command;
    const struct abi_qp_attr *guest = &command->modify_qp.attr;
    uint32_t mask = command->modify_qp.mask;
    struct vm_qp *qp = (struct vm_qp *) object;

    /* A QP needs no doorbell before RTR, and is watched from then on.  The
     * command must not overtake one that the poller has yet to see. */
    if (poller_has(object)) {
        poller_look(object);
    } else if (mask & QP_STATE && guest->state >= QPS_RTR
               && poller_add(object, POLLER_QP)) {
        return ENOMEM;
    }
    return qp->core
           ? modify_core(qp, guest, mask)
           : vm_qp_finish_modify(object, NULL, gsi_modify(qp, guest, mask));
}

/* The core has made the change.  Returns as vm_stop_run(). */
int
vm_qp_hold_modify(struct vm_object *object)
{
    const struct vm_qp *qp = (struct vm_qp *) object;
    uint32_t state = vm_qp_state(qp);

    if (state != QPS_ERR && state != QPS_RESET) {
        return 0;
    }

    int fence_ms = vm_stop_run(object->dev, qp->core->qpn);
    int stream_ms = stop_run(qp->core);
    return stream_ms ? stream_ms : fence_ms;
}

/* A refusal goes into the response, so that the guest's verb says EINVAL. */
int
vm_qp_finish_modify(struct vm_object *object, void *core, int error)
{
    struct vm_request *request = &object->dev->request;
    const struct abi_qp_attr *guest = &request->command.modify_qp.attr;
    uint32_t mask = request->command.modify_qp.mask;
    struct vm_qp *qp = (struct vm_qp *) object;

    (void) core;
    request->response.error = error;
    if (error && qp->core) {
        explain_refusal(qp, guest, mask, error);
    }
    if (!error && mask & QP_AV) {
        qp->attr.ah = guest->ah;
    }
    if (!error && mask & QP_STATE && guest->state == QPS_RESET) {
        /* Nothing pulls in this state.  The driver zeroes the indices. */
        poller_remove(object);
        vm_qp_set_indices(qp, 0, 0);
        atomic_store(&qp->broken, false);
    }
    if (!qp->core || cm_fence_find(object->dev->gsi.proxy, qp->core->qpn)) {
        journal_note_object(object, true);
    }
    return 0;
}

int
vm_qp_query(struct vm_object *object)
{
    struct abi_qp_attr *guest = &object->dev->request.response.qp_attr;
    const struct vm_qp *qp = (struct vm_qp *) object;
    struct qp_attr attr;

    *guest = qp->attr;
    if (qp->core) {
        qp_query(qp->core, &attr);
        guest->state = attr.state;
        guest->path_mtu = attr.path_mtu;
        guest->qkey = attr.qkey;
        guest->rq_psn = attr.rq_psn;
        guest->sq_psn = attr.sq_psn;
        guest->dest_qpn = attr.dest_qpn;
        guest->access = attr.access;
        guest->en_sqd_async_notify = attr.en_sqd_async_notify;
        guest->sq_draining = attr.sq_draining;
        guest->max_rd_atomic = attr.max_rd_atomic;
        guest->max_dest_rd_atomic = attr.max_dest_rd_atomic;
        guest->min_rnr_timer = attr.min_rnr_timer;
        guest->port = attr.port;
        guest->timeout = attr.timeout;
        guest->retry_cnt = attr.retry_cnt;
        guest->rnr_retry = attr.rnr_retry;
    }
    guest->cur_state = guest->state;
    return 0;
}
