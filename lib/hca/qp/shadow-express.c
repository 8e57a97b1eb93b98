/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/express.h"


#include "hca/express-post.h"
#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"
#include "verbs/cq.h"
#include "verbs/mr-private.h"
#include "verbs/qp-private.h"

/* Completions looked at in one go. */
#define BATCH 16

/* 'qp' has got a shadow, and nothing is known yet. */
void
express_begin(struct qp *qp)
{
    const struct shadow_qp *s = shadow_of(qp);
    struct express *x = qp_express(qp);

    *x = (struct express) {
        .wr_id = s->wr_id, .next_psn = s->psn, .max_send = s->max_send,
        .wr = { .sg_list = &x->sge, .num_sge = 1 },
        .direct = hca_qp_direct(s->hca),
    };
    express_chill(x);
}

/* Finds what the keys of 'wqe' are, if all that it takes is known. */
static bool
find(const struct qp *qp, const struct swqe *wqe,
     const struct mr **mrp, const struct shadow_mr **mp, uint32_t *rkeyp)
{
    const struct shadow_lane *sl = shadow_of(qp)->sl;
    const struct mr *mr = mr_lookup(qp->device, wqe->sge[0].lkey);

    if (!mr || mr->pd != qp->pd) {
        return false;
    }
    *rkeyp = 0;
    if (wqe->opcode <= WR_RDMA_WRITE_WITH_IMM) {
        const struct shadow_key *key
            = wqe->rkey ? shadow_key_find(&sl->keys, wqe->rkey) : NULL;
        if (key && key->state == SHADOW_KEY_KNOWN) {
            *rkeyp = key->rkey;
        } else if (!key && wqe->rkey && sl->native) {
            *rkeyp = wqe->rkey;
        } else {
            return false;
        }
    }
    *mrp = mr;
    *mp = shadow_mr_find(mr, sl->link);
    return *mp && !(*mp)->to_pointer;
}

/* May requests of 'qp', all of which were just sent, go express? */
static bool
may_go(const struct qp *qp)
{
    const struct send_queue *r = &qp->sq;

    return atomic_load_explicit(&qp->state, memory_order_relaxed) == QPS_RTS
           && shadow_of(qp)->rts && !shadow_of(qp)->sealed
           && !qp->source && !qp->no_express && !r->fail_status && !r->held
           && r->sent == r->head && r->sent != r->tail;
}

/* 'qp' has sent something: if it is something common, keeps what it took. */
void
express_warm(struct qp *qp)
{
    const struct swqe *wqe = sq_entry(qp, qp->sq.sent - 1);
    const uint32_t mtu = 128u << shadow_of(qp)->sl->mtu;
    struct express *x = qp_express(qp);
    const struct shadow_mr *m;
    const struct mr *mr;
    uint32_t rkey;

    if (!may_go(qp) || wqe->n_sge != 1 || wqe->opcode > WR_SEND_WITH_IMM
        || wqe->flags & WR_INLINE || !find(qp, wqe, &mr, &m, &rkey)) {
        return;
    }
    x->lkey = mr->key;
    x->rkey = wqe->rkey;
    x->no_rkey = wqe->opcode > WR_RDMA_WRITE_WITH_IMM;
    x->iova = mr->iova;
    x->size = mr->size;
    x->max_length = mr->size < mtu ? mr->size : mtu;
    x->sge.lkey = m->lkey;
    x->wr.opcode = wqe->opcode;
    x->wr.rkey = rkey;
    x->kind = (struct swqe) { .opcode = wqe->opcode, .n_sge = 1 }.kind;
    atomic_store_explicit(&x->warmth,
                          lane_express(shadow_of(qp)->sl->lane)->warmth,
                          memory_order_relaxed);
}

/* Finds out whether the completion at the tail of 'qp''s send queue needs
 * nothing else to be done. */
void
express_expect(struct qp *qp)
{
    const struct send_queue *r = &qp->sq;
    const struct shadow_qp *s = shadow_of(qp);
    bool plain = !r->fail_status && !r->draining && !r->source_left
                 && !r->n_rd && r->sent == r->head && s && !s->sealed
                 && !s->leave && !s->piece_left && !s->fast.used;

    qp_express(qp)->expected = plain ? qp_express(qp)->wr_id | r->tail
                                     : EXPRESS_NONE;
}

/* The device has not taken the last request of 'qp', whose lane is held: it
 * waits as others do.  The lane is released.  Returns 0: it is posted. */
int
express_refused(struct qp *qp)
{
    struct express *x = qp_express(qp);
    struct send_queue *r = &qp->sq;

    express_chill(x);
    r->sent--;
    x->next_psn--;
    qp_count(&qp->row->tx_messages, -1);
    qp_count(&qp->row->tx_bytes, -(uint64_t) sq_entry(qp, r->sent)->length);
    qp_unlock(qp);
    return 0;
}

/* Nothing came from the device for a poller.  Releases 'lane' and returns
 * 0. */
int __attribute__((noinline))
express_poll_none(struct lane *lane) PV_NO_ANALYSIS
{
    struct shadow_lane *sl = lane->shadow;

    if (PV_UNLIKELY(!sl)) {
        spin_unlock(&lane->lock);
        return 0;
    }
    count_loosely(&lane->polls);
    if (PV_UNLIKELY(!list_is_empty(&sl->failing))) {
        shadow_fail_all(sl, NULL);      /* Found at the next poll. */
    }
    shadow_look_around(sl);
    spin_unlock(&lane->lock);
    return 0;
}

/* Completes what the device says in 'done' ... 'n' - 1 of 'wc', an array of a
 * poller of 'cq'; those before are complete.  The lane is released. */
int
express_poll_rest(struct cq *cq, struct wc *wc, struct lane *lane, int done,
                  int n) PV_NO_ANALYSIS
{
    struct shadow_lane *sl = lane->shadow;
    struct cq_poller poller = { .cq = cq, .wc = wc, .direct = cq };
    struct hca_wc wcs[BATCH];

    while (done < n && express_complete(cq, lane, &wc[done])) {
        done++;
    }
    poller.got = done;
    while (done < n) {
        int now = n - done < BATCH ? n - done : BATCH;
        memcpy(wcs, &wc[done], now * sizeof wcs[0]);
        done += now;
        poller.n = done;        /* What follows is still to be looked at. */
        for (int i = 0; i < now; i++) {
            shadow_dispatch(sl, &wcs[i], &poller);
        }
        poller.direct = cq_direct(cq);
    }
    if (PV_UNLIKELY(!list_is_empty(&sl->failing))) {
        shadow_fail_all(sl, &poller);
    }
    count_loosely(&lane->polls);
    spin_unlock(&lane->lock);
    return poller.got;
}
