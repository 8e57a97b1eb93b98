/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "path/export.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "rc/requester.h"
#include "ud/ud.h"
#include "verbs/device-private.h"
#include "verbs/pull.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/srq.h"

/* What is exported, in the byte order of the host: a structure, then so many
 * entries behind it. */

#define EXPORT_VERSION 3
#define QP_MAGIC 0x50515650u    /* "PVQP" */

struct export_hdr {
    uint32_t magic;
    uint32_t version;
    uint64_t size;              /* Of everything. */
};

struct export_record {
    uint64_t result;
    uint32_t psn;
    uint32_t valid;
};

struct export_qp {
    struct export_hdr hdr;
    uint32_t qpn, peer_qpn;
    uint32_t max_send_wr, max_recv_wr, max_send_sge, max_recv_sge;
    uint32_t max_inline;
    uint8_t type, state, sig_all, has_srq;

    /* Attributes. */
    uint8_t timeout, retry_cnt, rnr_retry, min_rnr_timer;
    uint8_t max_rd_atomic, max_dest_rd_atomic, port, path_mtu;
    uint32_t access, qkey, rq_psn, sq_psn, dest_qpn;
    uint16_t pkey_index;
    uint8_t sgid_index, has_grh;
    uint8_t dgid[16];

    /* Requester. */
    uint32_t n_sends;           /* The first is the next to be sent... */
    uint32_t sent_ofs;          /* ...from this byte on, with... */
    uint32_t psn;               /* ...this; and it began with... */
    uint32_t psn_first;         /* ...this. */
    uint32_t psn_high;
    uint8_t held, draining;
    uint8_t retry_left, rnr_left;
    uint32_t n_before_held;

    /* Responder. */
    uint32_t resp_psn;
    uint32_t offset, length, rkey;
    uint64_t va;
    uint8_t op, has_rwqe, established, next_record;
    uint32_t n_recvs;           /* Of an SRQ the one in use. */
    uint16_t travels;           /* Its peer waits for it. */
    uint8_t sqd_notify, refusal;
    uint32_t class_flow;        /* Service level << 28 | traffic class << 20 |
                                 * flow label. */
    struct export_record records[REPLY_MAX];

    /* Path roce. */
    uint8_t dmac[6];
    uint8_t hop_limit;
    uint8_t has_packets;        /* A PSN stands for the path MTU. */
    uint32_t msn;
    uint32_t reserved;
};

/* n_sends of these, each followed by its pieces, or its data to a multiple of
 * 8 bytes. */
struct export_send {
    uint64_t wr_id;
    uint8_t opcode, flags;
    uint16_t n_sge;
    uint32_t imm;
    uint32_t length;
    uint32_t rkey;
    union {
        struct {
            uint64_t remote_addr, compare_add, swap;
            uint32_t reg_access, page_shift;    /* WR_REG_MR. */
        };
        struct wr_address to;   /* UD. */
    };
    uint8_t dmac[6];            /* UD. */
    uint16_t reserved;
};

/* n_recvs of these, each followed by its pieces. */
struct export_recv {
    uint64_t wr_id;
    uint32_t n_sge;
    uint32_t reserved;
};

_Static_assert(sizeof(struct export_hdr) == 16, "no holes");
_Static_assert(sizeof(struct export_qp) == 440, "a saved VM has it");
_Static_assert(sizeof(struct export_send) == 64, "no holes");
_Static_assert(sizeof(struct export_recv) == 16, "no holes");

/* Output that may be too small, and counts on all the same; and input. */
struct buffer {
    uint8_t *p;
    const uint8_t *in;
    size_t size, used;
};

static void
put(struct buffer *b, const void *src, size_t size)
{
    if (size && size <= b->size && b->used <= b->size - size) {
        memcpy(b->p + b->used, src, size);
    }
    b->used += size;
}

static bool
get(struct buffer *b, void *dst, size_t size)
{
    if (size > b->size - b->used) {
        return false;
    }
    if (size) {
        memcpy(dst, b->in + b->used, size);
    }
    b->used += size;
    return true;
}

/* Lets 'qp', which was imported, look for its peer and go on.
 * Returns 0 or EIO. */
int
qp_thaw(struct qp *qp)
{
    struct device *device = qp->device;

    if (!device_usable(device)) {
        return EIO;
    }
    pthread_mutex_lock(&device->mutex);
    uint8_t state = atomic_load(&qp->state);
    if (qp->type != QP_UD && state >= QPS_RTR && !qp->wished
        && (state != QPS_ERR || qp->travels)) {
        channel_wish(device, qp);
    }
    pthread_mutex_unlock(&device->mutex);
    return 0;
}

static void
put_attrs(struct export_qp *x, const struct qp_attr *a)
{
    x->timeout = a->timeout;
    x->retry_cnt = a->retry_cnt;
    x->rnr_retry = a->rnr_retry;
    x->min_rnr_timer = a->min_rnr_timer;
    x->max_rd_atomic = a->max_rd_atomic;
    x->max_dest_rd_atomic = a->max_dest_rd_atomic;
    x->port = a->port;
    x->path_mtu = a->path_mtu;
    x->access = a->access;
    x->qkey = a->qkey;
    x->rq_psn = a->rq_psn;
    x->sq_psn = a->sq_psn;
    x->dest_qpn = a->dest_qpn;
    x->pkey_index = a->pkey_index;
    x->sgid_index = a->sgid_index;
    x->has_grh = a->has_grh;
    x->class_flow = (uint32_t) a->sl << 28 | (uint32_t) a->traffic_class << 20
                    | a->flow_label;
    memcpy(x->dgid, a->dgid, sizeof x->dgid);
    memcpy(x->dmac, a->dmac, sizeof x->dmac);
    x->hop_limit = a->hop_limit;
}

/* Stores what 'qp', which is owned, is like, but for its queues. */
static void
put_qp(struct export_qp *x, const struct qp *qp)
{
    const struct send_queue *r = &qp->sq;
    const struct responder *resp = &qp->resp;

    *x = (struct export_qp) {
        .hdr = { QP_MAGIC, EXPORT_VERSION, 0 },
        .qpn = qp->qpn, .peer_qpn = qp->peer_qpn, .type = qp->type,
        .state = atomic_load(&qp->state), .sig_all = qp->sig_all,
        .has_srq = qp->srq != NULL,
        .max_send_wr = r->wq.max_wr, .max_send_sge = r->wq.max_sge,
        .max_inline = r->wq.max_inline,
        .max_recv_wr = qp->own_rq.wq.max_wr,
        .max_recv_sge = qp->own_rq.wq.max_sge,
        .n_sends = r->head - r->tail, .sent_ofs = r->sent_ofs,
        .psn = r->psn, .psn_high = r->psn_high,
        .psn_first = r->sent_ofs ? sq_entry(qp, r->tail)->psn_first : r->psn,
        .held = r->held, .draining = r->draining,
        .n_before_held = r->held ? r->held_from - r->tail : 0,
        .resp_psn = resp->psn, .op = resp->op, .offset = resp->offset,
        .length = resp->length, .rkey = resp->rkey, .va = resp->va,
        .has_rwqe = resp->has_rwqe, .established = resp->established,
    };
    put_attrs(x, &qp->attr);
    x->travels = qp->travels;
    x->refusal = resp->refusal;
    x->sqd_notify = qp->attr.en_sqd_async_notify;
    x->n_recvs = qp->srq ? resp->has_rwqe
                 : atomic_load(&qp->rq->head) - atomic_load(&qp->rq->tail);
    if (qp->type == QP_UD) {
        return;
    }
    x->has_packets = qp_has_packets(qp) && qp->attr.path_mtu;
    x->msn = qp_rc(qp)->flow.msn;
    x->retry_left = qp_rc(qp)->retry_left;
    x->rnr_left = qp_rc(qp)->rnr_left;
    x->next_record = qp_rc(qp)->replies.next_record;
    for (unsigned int i = 0; i < REPLY_MAX; i++) {
        const struct reply_record *record = &qp_rc(qp)->replies.records[i];
        x->records[i] = (struct export_record) { record->result, record->psn,
                                                 record->valid };
    }
}

static void
put_send(struct buffer *b, const struct qp *qp, const struct swqe *wqe)
{
    static const uint8_t zeros[8];
    struct export_send x = {
        .wr_id = wqe->wr_id, .opcode = wqe->opcode,
        .flags = wqe->flags & ~WR_KEPT,
        .n_sge = wqe->n_sge, .imm = wqe->imm, .length = wqe->length,
        .rkey = wqe->rkey, .remote_addr = wqe->remote_addr,
        .compare_add = wqe->compare_add, .swap = wqe->swap,
    };

    if (qp->type == QP_UD) {
        x.to = wqe->to;
        memcpy(x.dmac, wqe->dmac, sizeof x.dmac);
    } else if (wqe->opcode == WR_REG_MR) {
        x.reg_access = wqe->reg_access;
        x.page_shift = wqe->page_shift;
    }
    put(b, &x, sizeof x);
    if (wqe->flags & WR_INLINE) {
        put(b, wqe->data, wqe->length);
        put(b, zeros, -wqe->length & 7);
    } else {
        put(b, wqe->sge, wqe->n_sge * sizeof wqe->sge[0]);
    }
}

static void
put_recv(struct buffer *b, const struct rwqe *wqe)
{
    struct export_recv x = { .wr_id = wqe->wr_id, .n_sge = wqe->n_sge };

    put(b, &x, sizeof x);
    put(b, wqe->sge, wqe->n_sge * sizeof wqe->sge[0]);
}

/* Writes all of 'qp', which is frozen, to the 'size' bytes at 'bytes', and how
 * many it took to '*usedp'.  Returns 0; ENOSPC if that is more than there
 * is room for; EBUSY if it is not frozen. */
int
qp_export(struct qp *qp, void *bytes, size_t size, size_t *usedp)
{
    struct buffer b = { .p = bytes, .size = size };
    struct send_queue *r = &qp->sq;
    struct export_qp x;

    qp_lock(qp);
    if (qp->bound || qp->wished || r->sent != r->tail) {
        qp_unlock_idle(qp);
        return EBUSY;
    }
    put_qp(&x, qp);
    put(&b, &x, sizeof x);
    for (uint32_t i = 0; i < x.n_sends; i++) {
        put_send(&b, qp, sq_entry(qp, r->tail + i));
    }
    uint32_t tail = atomic_load(&qp->rq->tail);
    for (uint32_t i = 0; i < x.n_recvs; i++) {
        put_recv(&b, qp->srq ? qp->srq_wqe : rq_entry(qp->rq, tail + i));
    }
    qp_unlock_idle(qp);
    *usedp = b.used;
    if (b.used > size) {
        return ENOSPC;
    }
    x.hdr.size = b.used;
    memcpy(bytes, &x.hdr, sizeof x.hdr);
    return 0;
}

/* Reads the structure that 'b' begins with. */
static int
get_first(struct buffer *b, struct export_qp *x)
{
    if (!get(b, x, sizeof *x)) {
        return EINVAL;
    }
    return x->hdr.magic != QP_MAGIC || x->hdr.size != b->size ? EINVAL
           : x->hdr.version != EXPORT_VERSION ? EPROTONOSUPPORT : 0;
}

static int
get_attrs(struct qp *qp, const struct export_qp *x)
{
    uint32_t mask = QP_RETRY_CNT | QP_RNR_RETRY | QP_MIN_RNR_TIMER
                    | QP_TIMEOUT | QP_MAX_QP_RD_ATOMIC
                    | QP_MAX_DEST_RD_ATOMIC | QP_PKEY_INDEX;

    qp->attr = (struct qp_attr) {
        .timeout = x->timeout, .retry_cnt = x->retry_cnt,
        .rnr_retry = x->rnr_retry, .min_rnr_timer = x->min_rnr_timer,
        .max_rd_atomic = x->max_rd_atomic,
        .max_dest_rd_atomic = x->max_dest_rd_atomic, .port = x->port,
        .path_mtu = x->path_mtu, .access = x->access, .qkey = x->qkey,
        .rq_psn = x->rq_psn & CHAN_PSN_MASK,
        .sq_psn = x->sq_psn & CHAN_PSN_MASK,
        .dest_qpn = x->dest_qpn & CHAN_QPN_MASK,
        .pkey_index = x->pkey_index, .sgid_index = x->sgid_index,
        .has_grh = x->has_grh != 0, .sl = x->class_flow >> 28,
        .traffic_class = x->class_flow >> 20,
        .flow_label = x->class_flow & 0xfffff,
        .en_sqd_async_notify = x->sqd_notify != 0, .hop_limit = x->hop_limit,
    };
    memcpy(qp->attr.dgid, x->dgid, sizeof qp->attr.dgid);
    memcpy(qp->attr.dmac, x->dmac, sizeof qp->attr.dmac);
    mask |= x->state >= QPS_INIT ? QP_PORT : 0;
    if (x->path_mtu || x->has_packets
        || (x->state >= QPS_RTR && x->state != QPS_ERR && qp->type != QP_UD)) {
        mask |= QP_PATH_MTU;
    }

    /* The port may have lost the GID since, which is the agent's to refuse. */
    if (x->sgid_index >= DEVICE_MAX_GIDS
        || qp_values_fault(&qp->device->attr, &qp->attr, mask)) {
        return EINVAL;
    }
    if (qp->ud) {
        atomic_store(&qp->ud->qkey, x->qkey);
    } else if (x->has_packets) {
        qp->sq.psn_shift = x->path_mtu + FLOW_MTU_SHIFT;
    }
    return 0;
}

/* As pull_check_send(), for what the core may have made of a request too. */
static bool
check_send(const struct qp *qp, struct swqe *wqe)
{
    if (wqe->opcode == WR_MALFORMED) {
        return wqe->flags == WR_SIGNALED && !wqe->n_sge && !wqe->length;
    }
    if (qp->type == QP_UD) {
        return wqe->to.sgid_index < DEVICE_MAX_GIDS
               && pull_check_send(qp, wqe);
    }
    return wqe->opcode != WR_BIND_MW
           && (wqe->flags & WR_DONE ? wqe_is_local(wqe)
                                    : pull_check_send(qp, wqe));
}

/* Reads the send queue.  It begins with what is to be sent next. */
static int
get_sends(struct qp *qp, struct buffer *b, const struct export_qp *x)
{
    struct send_queue *r = &qp->sq;

    if (x->n_sends > r->wq.max_wr) {
        return EINVAL;
    }
    for (uint32_t i = 0; i < x->n_sends; i++) {
        struct swqe *wqe = sq_entry(qp, i);
        struct export_send s;
        uint8_t pad[8];

        if (!get(b, &s, sizeof s) || s.n_sge > r->wq.max_sge
            || (s.flags & WR_INLINE && s.length > r->wq.max_inline)) {
            return EINVAL;
        }
        *wqe = (struct swqe) {
            .wr_id = s.wr_id, .opcode = s.opcode, .flags = s.flags,
            .n_sge = s.n_sge, .imm = s.imm, .length = s.length,
            .rkey = s.rkey, .remote_addr = s.remote_addr,
            .compare_add = s.compare_add, .swap = s.swap,
            .reg_access = s.reg_access, .page_shift = s.page_shift,
        };
        if (qp->type == QP_UD) {
            wqe->to = s.to;
            memcpy(wqe->dmac, s.dmac, sizeof wqe->dmac);
        }
        bool ok = s.flags & WR_INLINE
                  ? get(b, wqe->data, s.length) && get(b, pad, -s.length & 7)
                  : get(b, wqe->sge, s.n_sge * sizeof wqe->sge[0]);
        if (!ok || !check_send(qp, wqe)) {
            return EINVAL;
        }
    }
    return 0;
}

/* Sets the requester's place in its queue, which was read. */
static int
get_requester(struct qp *qp, const struct export_qp *x)
{
    struct send_queue *r = &qp->sq;
    uint32_t psn = x->psn & CHAN_PSN_MASK;
    uint32_t first = x->psn_first & CHAN_PSN_MASK;
    /* Without requests there is nothing that was sent and is not known. */
    uint32_t high = (x->n_sends ? x->psn_high : x->psn) & CHAN_PSN_MASK;
    uint32_t n_ahead = (psn - first) & CHAN_PSN_MASK;
    uint32_t n_sent = (high - first) & CHAN_PSN_MASK;
    uint64_t n_queued = 0;

    for (uint32_t i = 0; i < x->n_sends; i++) {
        const struct swqe *wqe = sq_entry(qp, i);
        r->n_rd += wqe_is_rd(wqe) && n_queued < n_sent;
        n_queued += qp_wqe_psns(qp, wqe);
    }
    if (chan_psn_diff(high, psn) < 0 || n_queued < n_sent
        || x->sent_ofs != (uint64_t) n_ahead << r->psn_shift
        || (x->sent_ofs && x->sent_ofs >= sq_entry(qp, 0)->length)
        || (x->held && x->n_before_held > x->n_sends)) {
        return EINVAL;
    }
    r->tail = r->sent = 0;
    r->head = x->n_sends;
    r->psn = psn;
    r->psn_high = high;
    r->acked = (psn - 1) & CHAN_PSN_MASK;
    r->sent_ofs = x->sent_ofs;
    if (qp->type != QP_UD) {
        sq_entry(qp, 0)->psn_first = first;
    }
    r->held = x->held != 0;
    r->draining = x->held && x->draining;
    r->held_from = x->n_before_held;
    return 0;
}

static bool
get_recv(struct buffer *b, uint32_t max_sge, struct rwqe *wqe)
{
    struct export_recv recv;

    /* An entry has room for the piece that pull_check_recv() may give it. */
    if (!get(b, &recv, sizeof recv) || recv.n_sge > (max_sge ? max_sge : 1)
        || !get(b, wqe->sge, recv.n_sge * sizeof wqe->sge[0])) {
        return false;
    }
    wqe->wr_id = recv.wr_id;
    wqe->n_sge = recv.n_sge;
    pull_check_recv(max_sge, wqe);
    return true;
}

static int
get_recvs(struct qp *qp, struct buffer *b, const struct export_qp *x)
{
    uint32_t max_sge = qp->srq ? qp->srq->rq.wq.max_sge : qp->rq->wq.max_sge;

    if (x->n_recvs > (qp->srq ? 1 : qp->rq->wq.max_wr)
        || (x->has_rwqe && !x->n_recvs)) {
        return EINVAL;
    }
    for (uint32_t i = 0; i < x->n_recvs; i++) {
        struct rwqe *wqe = qp->srq ? qp->srq_wqe : rq_entry(qp->rq, i);

        if (!get_recv(b, max_sge, wqe)) {
            return EINVAL;
        }
    }
    return 0;
}

static int
get_responder(struct qp *qp, const struct export_qp *x)
{
    struct responder *resp = &qp->resp;

    if ((x->op && (x->op > CHAN_OP_WRITE_IMM && x->op != CHAN_OP_SEND_INV))
        || x->length > qp->device->attr.max_msg_size
        || x->offset > (x->op == CHAN_OP_WRITE || x->op == CHAN_OP_WRITE_IMM
                        ? x->length : qp->device->attr.max_msg_size)
        || x->next_record >= REPLY_MAX) {
        return EINVAL;
    }
    resp->psn = x->resp_psn & CHAN_PSN_MASK;
    resp->acked = (resp->psn - 1) & CHAN_PSN_MASK;
    resp->op = x->op;
    resp->refusal = x->refusal & 0x7f;
    resp->offset = x->offset;
    resp->length = x->length;
    resp->va = x->va;
    resp->rkey = x->rkey;
    resp->has_rwqe = x->has_rwqe != 0;
    resp->established = x->established != 0;
    if (qp->type == QP_UD) {
        return 0;
    }
    qp_rc(qp)->flow.msn = x->msn;
    qp_rc(qp)->retry_left = x->retry_left & 7;
    qp_rc(qp)->rnr_left = x->rnr_left & 7;
    qp_rc(qp)->replies.next_record = x->next_record;
    for (unsigned int i = 0; i < REPLY_MAX; i++) {
        qp_rc(qp)->replies.records[i] = (struct reply_record) {
            .result = x->records[i].result,
            .psn = x->records[i].psn & CHAN_PSN_MASK,
            .valid = x->records[i].valid != 0,
        };
    }
    return 0;
}

/* Makes 'qp', which is new and has the same number, type and limits, the one
 * that was exported to the 'size' bytes at 'bytes'; frozen.  Returns 0; EINVAL
 * for bytes that cannot be, or that are of another QP; or EPROTONOSUPPORT.
 * After an error 'qp' is good for nothing but qp_destroy(). */
int
qp_import(struct qp *qp, const void *bytes, size_t size)
{
    struct buffer b = { .in = bytes, .size = size };
    struct export_qp x;
    int error = get_first(&b, &x);

    if (error) {
        return error;
    }
    qp_lock(qp);
    if (atomic_load(&qp->state) != QPS_RESET || x.qpn != qp->qpn
        || x.type != qp->type || x.state > QPS_ERR
        || !x.has_srq != !qp->srq
        || (x.n_sends && (x.state < QPS_RTS || x.state >= QPS_SQE))) {
        error = EINVAL;
    }
    error = error ? error : get_attrs(qp, &x);
    error = error ? error : get_sends(qp, &b, &x);
    error = error ? error : get_requester(qp, &x);
    error = error ? error : get_recvs(qp, &b, &x);
    error = error ? error : get_responder(qp, &x);
    if (!error && b.used == size) {
        qp->peer_qpn = x.peer_qpn & CHAN_QPN_MASK;
        qp->travels = x.travels;
        atomic_store(&qp->rq->tail, 0);
        atomic_store(&qp->rq->head, qp->srq ? 0 : x.n_recvs);
        qp_set_state(qp, x.state);
    } else {
        error = error ? error : EINVAL;
        sq_reset(qp);
        qp->resp.has_rwqe = false;
    }
    qp_unlock_idle(qp);
    return error;
}

/* Writes the receives that the core has of 'srq', whose QPs are frozen, as
 * qp_export(). */
int
srq_export(struct srq *srq, void *bytes, size_t size, size_t *usedp)
{
    struct buffer b = { .p = bytes, .size = size };
    const struct rq *rq = &srq->rq;

    spin_lock(&srq->consumer_lock);
    put(&b, &srq->limit, sizeof srq->limit);
    LIST_FOR_EACH (const struct srq_loan, loan, node, &srq->returned) {
        put_recv(&b, &loan->wqe);
    }
    for (uint32_t i = atomic_load(&rq->tail); i != atomic_load(&rq->head);
         i++) {
        put_recv(&b, rq_entry(rq, i));
    }
    spin_unlock(&srq->consumer_lock);
    *usedp = b.used;
    return b.used > size ? ENOSPC : 0;
}

/* Gives 'srq', which is new, the limit and the receives that were exported to
 * the 'size' bytes at 'bytes'.  Returns 0, EINVAL or ENOMEM. */
int
srq_import(struct srq *srq, const void *bytes, size_t size)
{
    struct buffer b = { .in = bytes, .size = size };
    uint32_t limit = 0;
    int error = get(&b, &limit, sizeof limit) && limit <= srq->rq.wq.max_wr
                ? 0 : EINVAL;

    spin_lock(&srq->consumer_lock);
    srq->limit = error ? 0 : limit;
    while (!error && b.used < size) {
        struct srq_loan *loan = srq_loan_alloc(srq);

        if (loan && get_recv(&b, srq->rq.wq.max_sge, &loan->wqe)
            && atomic_load(&srq->rq.n_lent) < 2 * srq->rq.wq.max_wr) {
            list_push_back(&srq->returned, &loan->node);
            atomic_fetch_add(&srq->rq.n_lent, 1);
        } else {
            error = loan ? EINVAL : ENOMEM;
            free(loan);
        }
    }
    spin_unlock(&srq->consumer_lock);
    return error;
}
