/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "test-frontend-core.h"

#include <stdlib.h>
#include <string.h>

#include "attach/snapshot.h"
#include "progress/await.h"
#include "ud/mcast.h"
#include "ud/ud.h"

#include "base/clock.h"
#include "progress/cq-poll.h"

struct device {
    struct device_base base;    /* First: see device.h. */
    const struct device_ops *ops;
    void *aux;
};

struct fake fake;
static struct device *last_device;
static struct lane the_lane;    /* Of all QPs. */

/* Is it, between qp_lock() and qp_unlock()? */
bool
fake_lane_is_held(void)
{
    return atomic_load(&the_lane.lock.taken);
}

/* Makes 'context', which was opened last, look, or no longer look, inherited
 * by a child process. */
void
fake_set_forked(struct ibv_context *context, bool forked)
{
    static struct ibv_context_ops before;
    struct fe_context *fc = fe_context(context);

    atomic_store(&last_device->base.forked, forked);
    if (forked) {
        before = fc->verbs.context.ops;
        last_device->ops->forked(last_device->aux);
    } else {
        fc->verbs.context.ops = before;
        fc->inherited = fc->async_is_stale = false;
    }
}

int
device_open(const char *dir, const struct device_ops *ops, void *aux,
            struct device **devicep)
{
    if (fake.open_error) {
        return fake.open_error;
    }
    *devicep = calloc(1, sizeof **devicep);
    (*devicep)->ops = ops;
    (*devicep)->aux = aux;
    last_device = *devicep;
    fake.n_open++;
    return 0;
}

void
device_close(struct device *device)
{
    free(device);
    fake.n_open--;
}

void
device_get_attr(struct device *device, struct device_attr *attr)
{
    *attr = (struct device_attr) {
        .port = "p1",
        .guid = { 0x02, 0, 0, 0xff, 0xfe, 0, 0, 1 },
        .up = true,
        .link_layer = IBV_LINK_LAYER_ETHERNET,
        .active_mtu = 4096,
        .max_msg_size = 1u << 30,
        .max_inline = WR_MAX_INLINE,
        .max_sge = WR_MAX_SGE,
        .max_qp_wr = 1024,
        .max_cqe = 4096,
        .max_qp = 100,
        .max_cq = 100,
        .max_mr = 100,
        .n_gids = 2,
        .gids = {
            { { 0xfe, 0x80, [15] = 1 }, 0 },
            { { [10] = 0xff, 0xff, 10, 0, 0, 1 }, 1 },
        },
    };
}

int
pd_alloc(struct device *device, void *aux, struct pd **pdp)
{
    *pdp = calloc(1, sizeof **pdp);
    (*pdp)->device = device;
    (*pdp)->aux = aux;
    fake.n_pds++;
    return 0;
}

int
pd_dealloc(struct pd *pd)
{
    if (pd->n_users) {
        return EBUSY;
    }
    free(pd);
    fake.n_pds--;
    return 0;
}

int
mr_reg(struct pd *pd, const struct mr_extent *extents, size_t n,
       uint64_t iova, uint32_t access, uint32_t key, void *aux,
       struct mr **mrp)
{
    static uint32_t next_key = 0x100;
    struct mr *mr = calloc(1, sizeof *mr + n * sizeof *extents);

    mr->pd = pd;
    mr->iova = iova;
    mr->size = extents[0].size;
    mr->key = next_key++;
    mr->access = access;
    mr->aux = aux;
    mr->n_extents = n;
    memcpy(mr->extents, extents, n * sizeof *extents);
    pd->n_users++;
    fake.n_mrs++;
    *mrp = mr;
    return 0;
}

int
mr_replace(struct mr *old, struct mr_args *args, struct mr **mrp)
{
    int error = mr_reg(args->pd, args->extents, args->n_extents, args->iova,
                       args->access, 0, args->aux, mrp);

    (*mrp)->key = old->key;
    mr_dereg(old);
    return error;
}

int
mr_dereg(struct mr *mr)
{
    mr->pd->n_users--;
    free(mr);
    fake.n_mrs--;
    return 0;
}

int
ah_create(struct pd *pd, const struct ah_attr *attr, void *aux,
          struct ah **ahp)
{
    struct ah *ah = calloc(1, sizeof *ah);

    ah->pd = pd;
    ah->aux = aux;
    memcpy(ah->to.dgid, attr->dgid, sizeof ah->to.dgid);
    ah->to.class_flow = (uint32_t) attr->traffic_class << 20
                        | attr->flow_label;
    ah->to.sgid_index = attr->sgid_index;
    ah->to.hop_limit = attr->hop_limit;
    pd->n_users++;
    fake.n_ahs++;
    *ahp = ah;
    return 0;
}

int
ah_destroy(struct ah *ah)
{
    ah->pd->n_users--;
    free(ah);
    fake.n_ahs--;
    return 0;
}

int
mcast_attach(struct qp *qp, const uint8_t mgid[16])
{
    fake.n_attached++;
    return qp->type == QP_UD ? 0 : EINVAL;
}

int
mcast_detach(struct qp *qp, const uint8_t mgid[16])
{
    if (!fake.n_attached) {
        return EINVAL;
    }
    fake.n_attached--;
    return 0;
}

bool
mcast_has(const struct qp *qp)
{
    return qp->type == QP_UD && fake.n_attached;
}

int
mw_alloc(struct pd *pd, enum mw_type type, void *aux, struct mw **mwp)
{
    struct mw *mw = calloc(1, sizeof *mw);

    mw->pd = pd;
    mw->type = type;
    mw->aux = aux;
    mw->key = 0xabcdff;
    pd->n_users++;
    fake.n_mws++;
    *mwp = mw;
    return 0;
}

int
mw_dealloc(struct mw *mw)
{
    mw->pd->n_users--;
    free(mw);
    fake.n_mws--;
    return 0;
}

uint32_t
mw_key(struct mw *mw)
{
    return mw->key;
}

int
cq_create(struct device *device, uint32_t depth, const struct cq_ops *ops,
          void *aux, struct cq **cqp)
{
    struct cq *cq = calloc(1, sizeof *cq);

    cq->device = device;
    cq->ops = ops;
    cq->aux = aux;
    cq->depth = depth;
    cq->mask = 4095;
    cq->ring = calloc(cq->mask + 1, sizeof *cq->ring);
    fake.n_cqs++;
    *cqp = cq;
    return 0;
}

int
cq_destroy(struct cq *cq)
{
    if (cq->n_users) {
        return EBUSY;
    }
    free(cq->ring);
    free(cq->stamps);
    free(cq);
    fake.n_cqs--;
    return 0;
}

int
cq_resize(struct cq *cq, uint32_t depth)
{
    cq->depth = depth;
    return 0;
}

int
cq_poll_lanes(struct cq *cq, int n, struct wc *wc)
{
    int i;

    for (i = 0; i < n && cq->tail != cq->head; i++) {
        wc[i] = cq->ring[cq->tail++ & cq->mask];
    }
    return i;
}

int
cq_arm(struct cq *cq, bool solicited_only)
{
    cq->armed = solicited_only ? CQ_ARMED_SOLICITED : CQ_ARMED_ALL;
    return 0;
}

/* Another endpoint says 'msg' to 'device'; or, NULL, its agent is new. */
void
fake_cm_say(struct device *device, const struct port_msg_cm *msg)
{
    if (msg) {
        device->ops->cm(device->aux, msg);
    } else {
        device->ops->cm_again(device->aux, true);
    }
}

/* Asks whether something has to be said again.  Returns true if it wants to be
 * asked once more. */
bool
fake_cm_look(void)
{
    return fake_cm.device->ops->cm_again(fake_cm.device->aux, false);
}

void
ud_finish(struct qp *qp)
{
    (void) qp;
}

/* Here nobody can see to his event himself. */
void
await_init(struct await *await, uint64_t away_ns)
{
    await->n = 0;
    await->away_ns = away_ns;
}

bool
await_add(struct await *await, const struct cq *cq)
{
    (void) await;
    (void) cq;
    return false;
}

void
await_serve(struct await *await)
{
    (void) await;
}

void
await_end(struct await *await)
{
    (void) await;
}

bool
await_sleep(struct await *await, int fd, uint64_t max_ns)
{
    (void) await;
    (void) fd;
    (void) max_ns;
    return false;
}

void
await_leave(struct await *await)
{
    (void) await;
}

/* No agent answers. */
int
snapshot_take(const char *port_dir, struct snapshot *snapshot)
{
    (void) port_dir;
    (void) snapshot;
    return ECONNREFUSED;
}

/* 'wc' is completed on 'ibv'. */
void
fake_complete(struct ibv_cq *ibv, const struct wc *wc)
{
    struct cq *cq = fe_cq(ibv)->core;

    if (cq->keeps_times) {
        cq->stamps[cq->head & cq->mask] = clock_now_ns();
    }
    cq->ring[cq->head++ & cq->mask] = *wc;
    if (cq->armed == CQ_ARMED_ALL) {
        cq->armed = CQ_ARMED_NOT;
        cq->ops->event(cq);
    }
}

/* 'event' happens to 'object', of the core. */
void
fake_event(struct ibv_context *context, enum device_event event, void *object)
{
    struct device *device = fe_context(context)->core;
    device->ops->event(device->aux, event, object);
}

static void
init_wq(struct wq *wq, size_t entry_size, uint32_t n, uint32_t max_sge,
        uint32_t max_inline)
{
    size_t room = max_sge * sizeof(struct sge);

    wq->stride = (entry_size + (room > max_inline ? room : max_inline) + 63)
                 & ~63u;
    wq->mask = 1023;
    wq->max_wr = n;
    wq->max_sge = max_sge;
    wq->max_inline = max_inline;
    wq->entries = calloc(wq->mask + 1, wq->stride);
}

int
qp_create(struct pd *pd, const struct qp_init *init, struct qp **qpp)
{
    static uint32_t next_qpn = 0x11;
    struct qp *qp = calloc(1, sizeof *qp);

    the_lane.express.warmth = 1;        /* Unlike any QP's. */
    qp->device = pd->device;
    qp->pd = pd;
    qp->lane = &the_lane;
    qp->send_cq = init->send_cq;
    qp->recv_cq = init->recv_cq;
    qp->type = init->type;
    qp->qpn = next_qpn++;
    qp->sig_all = init->sig_all;
    qp->aux = init->aux;
    qp->spread.td = init->thread_domain != 0;
    qp->rq = &qp->own_rq;
    qp->srq = init->srq;
    if (qp->srq) {
        qp->srq->n_users++;
    }
    init_wq(&qp->sq.wq, sizeof(struct swqe), init->max_send_wr,
            init->max_send_sge, init->max_inline);
    init_wq(&qp->own_rq.wq, sizeof(struct rwqe), init->max_recv_wr,
            init->max_recv_sge, 0);
    pd->n_users++;
    qp->send_cq->n_users++;
    qp->recv_cq->n_users++;
    fake.n_qps++;
    *qpp = qp;
    return 0;
}

int
qp_destroy(struct qp *qp)
{
    qp->pd->n_users--;
    qp->send_cq->n_users--;
    qp->recv_cq->n_users--;
    if (qp->srq) {
        qp->srq->n_users--;
    }
    free(qp->sq.wq.entries);
    free(qp->own_rq.wq.entries);
    free(qp);
    fake.n_qps--;
    return 0;
}

int
srq_create(struct pd *pd, uint32_t max_wr, uint32_t max_sge, void *aux,
           struct srq **srqp)
{
    struct srq *srq = calloc(1, sizeof *srq);

    srq->device = pd->device;
    srq->pd = pd;
    srq->aux = aux;
    init_wq(&srq->rq.wq, sizeof(struct rwqe), max_wr, max_sge, 0);
    pd->n_users++;
    fake.n_srqs++;
    *srqp = srq;
    return 0;
}

int
srq_destroy(struct srq *srq)
{
    if (srq->n_users) {
        return EBUSY;
    }
    srq->pd->n_users--;
    free(srq->rq.wq.entries);
    free(srq);
    fake.n_srqs--;
    return 0;
}

void
device_free_late(struct device *device, void *object, const void *handle)
{
    free(object);
}

void
srq_posted(struct srq *srq)
{
    fake.n_rq_posted++;
}

int
cq_stamp(struct cq *cq)
{
    cq->stamps = calloc(cq->mask + 1, sizeof *cq->stamps);
    cq->keeps_times = true;
    return 0;
}

int
cq_poll_stamped(struct cq *cq, struct wc *wc, uint64_t *ns)
{
    *ns = cq->stamps[cq->tail & cq->mask];
    return cq_poll_lanes(cq, 1, wc);
}

int
cq_poll_sole(struct cq *cq, int n, struct wc *wc, struct lane *lane)
{
    return -1;                  /* No CQ has a lane. */
}

int
express_refused(struct qp *qp)
{
    return EIO;                 /* No QP is warm. */
}

int
srq_resize(struct srq *srq, uint32_t max_wr)
{
    srq->rq.wq.max_wr = max_wr;
    return 0;
}

int
srq_arm_limit(struct srq *srq, uint32_t limit)
{
    srq->limit = limit;
    return 0;
}

uint32_t
srq_limit(struct srq *srq)
{
    return srq->limit;
}

uint32_t
srq_max_wr(struct srq *srq)
{
    return srq->rq.wq.max_wr;
}

int
qp_modify(struct qp *qp, const struct qp_attr *attr, uint32_t mask)
{
    if (attr->state > QPS_ERR) {
        return EINVAL;
    }
    fake.modify_mask = mask;
    qp->attr = *attr;
    if (mask & QP_STATE) {
        qp->state = attr->state;
    }
    return 0;
}

void
qp_query(struct qp *qp, struct qp_attr *attr)
{
    *attr = qp->attr;
    attr->state = qp->state;
}

void
qp_lock_slow(struct qp *qp) PV_NO_ANALYSIS
{
    spin_lock(&the_lane.lock);
}

int
qp_unlock(struct qp *qp) PV_NO_ANALYSIS
{
    fake.n_committed += qp->sq.head - qp->sq.sent;
    qp->sq.sent = qp->sq.head;
    spin_unlock(&the_lane.lock);
    return 0;
}

int
sq_commit(struct qp *qp)
{
    if (!fake_lane_is_held()) {
        return EDEADLK;
    }
    qp->sq.head++;
    return 0;
}

int
sq_check(struct qp *qp, uint32_t n)
{
    for (uint32_t i = 0; i < n && fake.bad_wr_id; i++) {
        if (sq_entry(qp, qp->sq.head + i)->wr_id == fake.bad_wr_id) {
            return EINVAL;
        }
    }
    return 0;
}

void
rq_posted(struct qp *qp)
{
    fake.n_rq_posted++;
}
