/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/journal/describe.h"

#include <string.h>

#include "base/clock.h"
#include "endpoint/cm.h"
#include "frontend/vm/net/cm-proxy-private.h"
#include "verbs/mr-fast.h"
#include "verbs/mr.h"

/* Bytes that a saved device may grow by, for the sake of releases that know no
 * runs.  They stand for 2 GiB of regions, and for about 40 ms of pause. */
#define MAX_EXPANSION (4U << 20)

static struct state_event_ring
describe_event_ring(const struct vm_event_ring *ring)
{
    struct state_event_ring saved = { .n_entries = ring->ring.n_entries };

    memcpy(saved.pages, ring->pages, sizeof saved.pages);
    return saved;
}

void
state_describe_device(const struct vm_device *dev, struct state_device *saved)
{
    *saved = (struct state_device) {
        .caps = dev->caps,
        .shared = dev->shared,
        .async_ring = describe_event_ring(&dev->interrupts.async),
        .cq_ring = describe_event_ring(&dev->interrupts.cq),
        .shared_addr = dev->shared_addr,
        .version = dev->version,
        .common_version = dev->common_version,
        .error = dev->error,
        .interrupt_mask = dev->interrupts.mask,
        .active = dev->active,
        .command_waits = dev->request.object || dev->request.postponed,
    };
    memcpy(saved->pci_config, dev->pci_config, sizeof saved->pci_config);
    memcpy(saved->contexts, dev->contexts, sizeof saved->contexts);
    memcpy(saved->gids, dev->gids, sizeof saved->gids);
}

/* Adds the record of 'kind' with STATE_PORT_KEY. */
void
state_put_port_id(struct record_writer *w, const struct vm_device *dev,
                  enum state_kind kind)
{
    uint64_t *saved = record_add(w, kind, STATE_PORT_KEY, sizeof *saved);

    if (saved) {
        *saved = dev->port_id;
    }
}

/* Returns the id in that record, or 0. */
uint64_t
state_get_port_id(const struct records *records, enum state_kind kind)
{
    const uint64_t *saved = record_payload(
        records_find(records, kind, STATE_PORT_KEY), sizeof *saved);

    return saved ? *saved : 0;
}

const struct vm_table *
state_table_of(const struct vm_device *dev, enum state_kind kind)
{
    return kind == STATE_PD ? &dev->pds
           : kind == STATE_CQ ? &dev->cqs
           : kind == STATE_SRQ ? &dev->srqs
           : kind == STATE_MR ? &dev->mrs : &dev->qps;
}

enum state_kind
state_kind_of(const struct vm_object *object)
{
    enum state_kind kind = STATE_PD;

    while (kind < STATE_QP
           && vm_table_get(state_table_of(object->dev, kind),
                           object->handle) != object) {
        kind++;
    }
    return kind;
}

static void
describe_cq(const struct vm_cq *cq, struct abi_create_cq *create)
{
    create->context = cq->up.context;
    create->n_entries = cq->ring.n_entries;
    create->n_pages = cq->up.n_pages;
}

static void
describe_srq(const struct vm_srq *srq, struct abi_create_srq *create)
{
    create->pd = srq->pd->up.handle;
    create->n_pages = srq->up.n_pages;
    create->attr.max_wr = srq->ring.n_entries;
    create->attr.max_sge = srq->max_sge;
}

static void
describe_mr(const struct vm_mr *mr, struct state_object *saved)
{
    struct abi_create_mr *create = &saved->create.mr;
    const struct mr *core = mr->core;

    saved->id = mr->key;
    saved->is_dma_key = mr->pd->dma_key == mr->key;
    create->start = core->iova;
    create->length = core->size;
    create->pd = mr->pd->up.handle;
    create->access = core->access;
    create->flags = core->fast ? ABI_MR_FAST
                    : core->kind == MR_DMA ? ABI_MR_DMA : 0;
    create->n_pages = core->fast ? core->fast->max_pages : mr->up.n_pages;
}

static void
describe_qp(const struct vm_qp *qp, struct state_object *saved)
{
    struct abi_create_qp *create = &saved->create.qp;

    saved->id = vm_qp_number(qp);
    saved->gsi_state = qp->attr.state;
    create->pd = qp->pd->up.handle;
    create->send_cq = qp->send_cq->up.handle;
    create->recv_cq = qp->recv_cq->up.handle;
    create->srq = qp->srq ? qp->srq->up.handle : 0;
    create->has_srq = qp->srq != NULL;
    create->cap = qp->attr.cap;
    create->n_pages = qp->up.n_pages;
    create->n_send_pages = qp->rq.pages - qp->sq.pages;
    create->sig_all = qp->sig_all;
    create->type = qp->type;
}

/* Returns the bytes that follow the record of 'mr'. */
size_t
state_list_size(const struct vm_mr *mr, bool may_have_runs)
{
    return may_have_runs && mr->core->runs
           ? mr->core->n_runs * sizeof *mr->core->runs
           : mr->up.n_pages * sizeof(uint64_t);
}

static void
put_list(const struct vm_mr *mr, bool may_have_runs,
         struct state_object *saved)
{
    const struct mr *core = mr->core;
    uint64_t *pages = (uint64_t *) (saved + 1);

    saved->has_runs = may_have_runs && core->runs;
    if (saved->has_runs) {
        memcpy(saved + 1, core->runs, state_list_size(mr, true));
        return;
    }
    for (uint64_t i = 0; i < mr->up.n_pages; i++) {
        mr_run_at(core, i * ABI_PAGE_SIZE, 1, &pages[i]);
    }
}

/* Adds the record of 'object', whose creation is complete. */
void
state_put_object(struct record_writer *w, const struct vm_object *object,
                 bool may_have_runs)
{
    const struct vm_mr *mr = (const struct vm_mr *) object;
    enum state_kind kind = state_kind_of(object);
    size_t size = kind == STATE_MR ? state_list_size(mr, may_have_runs)
                                   : object->n_pages * sizeof *object->pages;
    struct state_object *saved = record_add(w, kind, object->handle,
                                            sizeof *saved + size);

    if (!saved) {
        return;
    }
    if (kind == STATE_PD) {
        saved->create.context = object->context;
    } else if (kind == STATE_CQ) {
        describe_cq((const struct vm_cq *) object, &saved->create.cq);
    } else if (kind == STATE_SRQ) {
        describe_srq((const struct vm_srq *) object, &saved->create.srq);
    } else if (kind == STATE_MR) {
        describe_mr(mr, saved);
        put_list(mr, may_have_runs, saved);
    } else {
        describe_qp((const struct vm_qp *) object, saved);
    }
    if (object->pages) {
        memcpy(saved + 1, object->pages, size);
    }
}

/* Adds the records from STATE_DEVICE to STATE_QP. */
void
state_put_objects(struct record_writer *w, const struct vm_device *dev,
                  bool may_have_runs)
{
    struct state_device *saved = record_add(w, STATE_DEVICE, 0, sizeof *saved);

    if (saved) {
        state_describe_device(dev, saved);
    }
    for (enum state_kind kind = STATE_PD; kind <= STATE_QP; kind++) {
        VM_TABLE_FOR_EACH (const struct vm_object, object,
                           state_table_of(dev, kind)) {
            if (object != dev->request.made) {
                state_put_object(w, object, may_have_runs);
            }
        }
    }
}

static void
describe_connection(const struct conn *conn, struct state_connection *saved)
{
    const struct cm_conn *cm = &conn->cm;

    *saved = (struct state_connection) {
        .tid = conn->tid, .number = cm->number, .request_key = cm->request_key,
        .service = cm->service, .peer_number = cm->peer_number,
        .guest_id = conn->guest_id, .guest_qpn = conn->guest_qpn,
        .guest_psn = conn->guest_psn, .n_ticks = cm->n_ticks,
        .n_silent = conn->n_silent, .state = cm->state,
        .n_failed = cm->n_failed, .active = cm->active,
        .datagram = cm->datagram, .sent = cm->sent, .heard = cm->heard,
        .owes_drep = conn->owes_drep, .mad = conn->mad,
    };
    memcpy(saved->own_gid, cm->own_gid, sizeof saved->own_gid);
    memcpy(saved->peer_gid, cm->peer_gid, sizeof saved->peer_gid);
    memcpy(saved->peer, cm->peer, sizeof saved->peer);
    if (conn->is_redirected && cm->state >= CM_DREQ_SENT) {
        saved->fence_ms = cm_fence_save(&conn->fence, clock_now_ms());
    }
}

void
state_put_connection(struct record_writer *w, const struct conn *conn,
                     uint64_t key)
{
    struct state_redirected all;
    size_t size = conn->is_redirected ? sizeof all : sizeof all.up;
    void *saved = record_add(w, STATE_CONNECTION, key, size);

    if (saved) {
        describe_connection(conn, &all.up);
        memcpy(all.target, conn->target, sizeof all.target);
        memcpy(saved, &all, size);
    }
}

/* Adds what a successor needs to end the connection of 'qp' to a gateway, if
 * it has one. */
void
state_put_fence(struct record_writer *w, const struct vm_qp *qp)
{
    const struct vm_device *dev = qp->up.dev;
    const struct conn *conn = qp->core ? cm_fence_find(dev->gsi.proxy,
                                                       qp->core->qpn) : NULL;
    struct state_live_device *saved
        = conn ? record_add(w, STATE_LIVE_DEVICE, 0, sizeof *saved) : NULL;

    if (saved) {
        cm_get_name(dev->core, saved->cm_name);
        state_put_connection(w, conn, qp->up.handle);
    }
}

static bool
is_rounded(uint32_t n_sge)
{
    return !(n_sge & (n_sge - 1));
}

static bool
needs_runs(const struct vm_device *dev)
{
    uint64_t n_saved = 0;

    VM_TABLE_FOR_EACH (const struct vm_mr, mr, &dev->mrs) {
        if (mr->core) {
            n_saved += state_list_size(mr, false) - state_list_size(mr, true);
        }
    }
    return n_saved > MAX_EXPANSION;
}

/* Returns the lowest version of the format that describes 'dev' well. */
enum state_version
state_version_of(const struct vm_device *dev)
{
    bool rounded = true;

    if (needs_runs(dev)) {
        return STATE_VERSION_RUNS;
    }
    CM_TABLE_FOR_EACH (cm, &dev->gsi.proxy->table) {
        if (conn_cast(cm)->is_redirected) {
            return STATE_VERSION_REDIRECTS;
        }
    }
    VM_TABLE_FOR_EACH (const struct vm_srq, srq, &dev->srqs) {
        rounded &= is_rounded(srq->max_sge);
    }
    VM_TABLE_FOR_EACH (const struct vm_qp, qp, &dev->qps) {
        rounded &= is_rounded(qp->attr.cap.max_send_sge)
                   && is_rounded(qp->attr.cap.max_recv_sge);
    }
    return rounded ? STATE_VERSION_FIRST : STATE_VERSION_ANY_SGE;
}
