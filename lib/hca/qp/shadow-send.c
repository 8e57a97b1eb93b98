/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Sends on a device: translated and posted, a few at a time.
 *
 * The virtual queue's 'sent' is how far it was posted, 'tail' how far it
 * completed.  A request whose region is not registered there, or whose rkey
 * the peer has not told, waits, and so do those behind it: order is kept. */

#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"

#include <errno.h>

#include "hca/memory/shadow-fast.h"
#include "hca/memory/shadow-sge.h"
#include "verbs/cq.h"
#include "verbs/mr-private.h"
#include "verbs/pull.h"
#include "verbs/qp-private.h"
#include "verbs/refusal.h"
#include "verbs/sq.h"
#include "wire/counters.h"

/* Requests and pieces posted in one call. */
#define BATCH_WRS 8
#define BATCH_SGES 32
_Static_assert(BATCH_SGES >= WR_MAX_SGE, "each request must fit");

struct batch {
    struct hca_send_wr wrs[BATCH_WRS];
    struct hca_sge sges[BATCH_SGES];
    unsigned int n_wrs, n_sges;
};

/* Finds what the pieces of 'wqe' are on the device.  Returns 0; EACCES if a
 * key, a range or a right is wrong; EAGAIN if a region has to be registered
 * there first; with SHADOW_UNFIT why it cannot be. */
static inline int
translate_sges(const struct qp *qp, const struct shadow_qp *s,
               const struct swqe *wqe, struct hca_sge *out)
{
    uint32_t access = PV_UNLIKELY(wqe_is_rd(wqe)) ? ACCESS_LOCAL_WRITE : 0;

    for (unsigned int i = 0; i < wqe->n_sge; i++) {
        int error = shadow_translate_sge(qp->pd, s->sl->link, &wqe->sge[i],
                                         access, &out[i]);
        if (PV_UNLIKELY(error) && mr_fast_is_key(qp->device,
                                                 wqe->sge[i].lkey)) {
            error = shadow_fast_translate_sge(s, &wqe->sge[i], access,
                                              &out[i]);
        }
        if (PV_UNLIKELY(error)) {
            /* A guest's completed requests make room under max-pinned. */
            return error == (SHADOW_UNFIT | ENOMEM) && qp->source
                   && qp->sq.sent != qp->sq.tail ? ENOMEM : error;
        }
    }
    return 0;
}

/* Finds what the key that 'wqe' names at the peer is there.  Returns 0; EAGAIN
 * if the peer has to be asked, EALREADY if it was; with SHADOW_UNFIT why it is
 * nothing there. */
static inline int
translate_rkey(struct shadow_qp *s, uint32_t key, uint32_t *rkeyp)
{
    struct shadow_lane *sl = s->sl;

    if (PV_UNLIKELY(!key)) {
        *rkeyp = SHADOW_BAD_KEY;
        return 0;
    }
    struct shadow_key *e = shadow_key_find(&sl->keys, key);
    if (PV_LIKELY(e && e->state == SHADOW_KEY_KNOWN)) {
        *rkeyp = e->rkey;
        return 0;
    } else if (sl->native) {
        *rkeyp = key;           /* It is the device's. */
        return 0;
    } else if (e && e->state == SHADOW_KEY_REFUSED) {
        *rkeyp = SHADOW_BAD_KEY;
        e->state = SHADOW_KEY_UNKNOWN;  /* It may be one by then. */
        return 0;
    } else if (e && e->state == SHADOW_KEY_UNFIT) {
        e->state = SHADOW_KEY_UNKNOWN;
        return SHADOW_UNFIT | e->rkey;
    }
    return e && e->state == SHADOW_KEY_ASKED ? EALREADY : EAGAIN;
}

/* The same for READs, atomic operations and what else is rare. */
static int
translate_rare(struct qp *qp, const struct swqe *wqe, struct hca_send_wr *wr)
{
    if (wqe_is_rd(wqe) && !qp->attr.max_rd_atomic) {
        return EINVAL;
    } else if (wqe->opcode == WR_ATOMIC_CMP_AND_SWP
               || wqe->opcode == WR_ATOMIC_FETCH_AND_ADD) {
        uint32_t rkey = SHADOW_BAD_KEY;
        if (!wqe->n_sge || wqe->sge[0].length < sizeof(uint64_t)) {
            /* mlx5 would store all 8 bytes there: see shadow-sge.h. */
            return SHADOW_UNFIT | EMSGSIZE;
        } else if (!shadow_has_atomics(shadow_of(qp)->sl)) {
            return SHADOW_UNFIT | EOPNOTSUPP;
        }
        int error = translate_rkey(shadow_of(qp), wqe->rkey, &rkey);
        wr->compare_add = wqe->compare_add;
        wr->swap = wqe->swap;
        wr->atomic_rkey = rkey;
        return error;
    } else if (wqe->opcode == WR_RDMA_READ) {
        return wqe->length ? translate_rkey(shadow_of(qp), wqe->rkey,
                                            &wr->rkey) : 0;
    } else if (wqe->opcode == WR_SEND_WITH_INV) {
        /* Only a native peer's key is one that a device can invalidate. */
        return shadow_of(qp)->sl->native ? 0 : SHADOW_UNFIT | EOPNOTSUPP;
    }
    return EINVAL;
}

/* Returns how many SGEs the device takes in a request like 'wqe'. */
static inline uint32_t
max_sge_of(const struct shadow_qp *s, const struct swqe *wqe)
{
    return wqe->opcode == WR_RDMA_READ ? s->max_read_sge : s->max_sge;
}

/* Makes 'wr' of 'wqe', the one at 'sent'.  Returns 0; EMSGSIZE if all is well,
 * but it has too many bytes or SGEs for the device; or as the above. */
static inline int
translate(struct qp *qp, struct shadow_qp *s, const struct swqe *wqe,
          struct hca_send_wr *wr, struct hca_sge *sges)
{
    uint32_t opcode = wqe->opcode;
    int error = 0;

    wr->wr_id = s->wr_id | qp->sq.sent;
    wr->next = NULL;
    wr->sg_list = sges;
    wr->num_sge = wqe->n_sge;
    wr->opcode = opcode;
    wr->send_flags = wqe->flags | WR_SIGNALED;
    wr->imm = wqe->imm;
    wr->remote_addr = wqe->remote_addr;
    if (PV_LIKELY(opcode <= WR_RDMA_WRITE_WITH_IMM)) {
        wr->rkey = SHADOW_BAD_KEY;
        if (PV_LIKELY(wqe->length)) {
            error = translate_rkey(s, wqe->rkey, &wr->rkey);
        }
    } else if (PV_UNLIKELY(opcode > WR_SEND_WITH_IMM)) {
        error = translate_rare(qp, wqe, wr);
    }
    if (PV_UNLIKELY(error)) {
        return error;
    }
    if (wqe->flags & WR_INLINE) {
        sges->addr = (uintptr_t) wqe->data;
        sges->length = wqe->length;
        wr->num_sge = 1;
        return PV_LIKELY(wqe->length <= s->max_inline)
               ? 0 : SHADOW_UNFIT | EMSGSIZE;
    }
    error = translate_sges(qp, s, wqe, sges);
    return (PV_UNLIKELY(wqe->length > s->max_msg)
            || (PV_UNLIKELY(wqe->n_sge > s->max_read_sge)
                && wqe->n_sge > max_sge_of(s, wqe)))
           && !error ? EMSGSIZE : error;
}

int
shadow_translate(struct qp *qp, const struct swqe *wqe,
                 struct hca_send_wr *wr, struct hca_sge *sges)
{
    return translate(qp, shadow_of(qp), wqe, wr, sges);
}

/* The device has not taken the last 'n' of what was sent. */
static void
take_back(struct qp *qp, unsigned int n)
{
    struct send_queue *r = &qp->sq;

    while (n--) {
        const struct swqe *wqe = sq_entry(qp, --r->sent);
        qp_express(qp)->next_psn = wqe->psn_first;
        qp_count(&qp->row->tx_messages, -1);
        qp_count(&qp->row->tx_bytes, -(uint64_t) wqe->length);
    }
}

/* Posts what is in 'batch'.  What the device does not take stays to be
 * sent. */
static int
post(struct qp *qp, struct shadow_qp *s, struct batch *batch)
{
    struct hca_send_wr *bad = NULL;
    int error = hca_post_send(s->hca, batch->wrs, &bad);

    if (PV_UNLIKELY(error == EINVAL) && bad
        && bad->opcode == WR_SEND_WITH_INV) {
        refusal_report(qp->device, REFUSAL_PATHS, "the HCA's provider refuses "
                       "SEND with invalidate, as Broadcom's does; reach this "
                       "native endpoint by an uplink of type=roce");
    }
    if (PV_UNLIKELY(error)) {
        for (unsigned int i = 0; i < batch->n_wrs; i++) {
            if (&batch->wrs[i] == bad) {
                take_back(qp, batch->n_wrs - i);
                break;
            }
        }
    }
    batch->n_wrs = batch->n_sges = 0;
    return error;
}

/* The WQE at 'sent' fails with 'status', when those before completed. */
static void
refuse(struct qp *qp, enum wc_status status, int error)
{
    struct send_queue *r = &qp->sq;

    r->fail_status = status;
    shadow_of(qp)->fail_vendor = error;
    if (r->sent == r->tail) {
        shadow_refuse(shadow_of(qp));
    }
}

/* The WQE at 'sent' cannot be posted for 'error'. */
static void
cannot(struct qp *qp, int error)
{
    struct send_queue *r = &qp->sq;

    if (error == EINPROGRESS || (error == ENOMEM && r->sent != r->tail)) {
        return;                 /* Who ends what it waits for comes here. */
    } else if (error == EALREADY) {
        shadow_key_await(shadow_of(qp));
        return;
    } else if (error == EAGAIN || error == ENOMEM) {
        shadow_block(shadow_of(qp));
        return;
    } else if (error & SHADOW_UNFIT && !shadow_of(qp)->sl->native) {
        shadow_unfit(shadow_of(qp), error);
        return;
    }
    error &= ~SHADOW_UNFIT;
    if ((error == EIO || error == ENODEV)
               && !shadow_of(qp)->sl->native) {
        shadow_lose(shadow_of(qp));
        return;
    }
    refuse(qp, error == EINVAL || error == EOPNOTSUPP || error == EMSGSIZE
               ? WC_LOC_QP_OP_ERR : WC_LOC_PROT_ERR, error);
}

/* Executes 'wqe', the local request at 'sent'.  Returns false if the send
 * queue has to stop there. */
static bool
run_local(struct qp *qp, struct swqe *wqe, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    int error = shadow_fast_post(shadow_of(qp), wqe);

    if (!error) {
        wqe->psn_first = qp_express(qp)->next_psn;
        wqe->psn_last = qp_express(qp)->next_psn - 1;
        r->sent++;
    } else if (error == ENOENT) {
        /* Executed by us, in its turn: what is before it comes first. */
        error = r->sent == r->tail ? sq_local_run(qp, wqe, poller)
                                   : EINPROGRESS;
    }
    if (error == EKEYREJECTED) {
        refuse(qp, WC_MW_BIND_ERR, error);
    } else if (error) {
        cannot(qp, error);
    }
    return !error;
}

/* Counts what is about to be posted, and gives it its numbers: the device
 * counts packets of the path MTU. */
static inline void
count(struct qp *qp, struct shadow_qp *s, struct swqe *wqe)
{
    struct express *x = qp_express(qp);
    uint32_t shift = s->sl->mtu + 7;
    uint32_t mask = (1u << shift) - 1;

    wqe->psn_first = x->next_psn;
    x->next_psn += wqe->length > mask ? (wqe->length + mask) >> shift : 1;
    wqe->psn_last = x->next_psn - 1;
    qp_count(&qp->row->tx_messages, 1);
    qp_count(&qp->row->tx_bytes, wqe->length);
}

/* Is 'qp' to send now? */
static inline bool
may_send(const struct qp *qp, struct shadow_qp *s)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    return (PV_LIKELY(state == QPS_RTS) || state == QPS_SQD)
           && PV_LIKELY(s->rts || shadow_begin(s)) && !qp->sq.fail_status
           && PV_LIKELY(!s->piece_left && !s->unfit);
}

static void run_all(struct qp *, struct shadow_qp *, struct cq_poller *);
static int begin_pieces(struct shadow_qp *, struct swqe *,
                        const struct hca_send_wr *);

/* Sends what 'qp' has to send, as far as the device has room. */
void
shadow_run(struct qp *qp, struct cq_poller *poller)
{
    struct shadow_qp *s = shadow_of(qp);

    express_chill(qp_express(qp));
    if (PV_UNLIKELY(s->piece_left)) {
        shadow_piece_run(s);
    }
    if (PV_LIKELY(may_send(qp, s))) {
        run_all(qp, s, poller);
    }
    express_expect(qp);
}

/* The same of one that may send. */
static void
run_all(struct qp *qp, struct shadow_qp *s, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    struct batch batch;
    int error = 0;

    batch.n_wrs = batch.n_sges = 0;
    uint32_t end = sq_end(r);
    while (r->sent != end && r->sent - r->tail < s->max_send && !error) {
        struct swqe *wqe = sq_entry(qp, r->sent);
        if (PV_UNLIKELY(wqe_is_local(wqe))) {
            error = batch.n_wrs ? post(qp, s, &batch) : 0;
            if (!error && !run_local(qp, wqe, poller)) {
                return;
            }
            continue;
        }
        uint32_t n_sge = wqe->n_sge ? wqe->n_sge : 1;
        if (batch.n_wrs == BATCH_WRS || batch.n_sges + n_sge > BATCH_SGES) {
            error = post(qp, s, &batch);
            continue;
        }
        struct hca_send_wr *wr = &batch.wrs[batch.n_wrs];
        int why = translate(qp, s, wqe, wr, &batch.sges[batch.n_sges]);
        if (PV_UNLIKELY(why)) {
            error = batch.n_wrs ? post(qp, s, &batch) : 0;
            if (!error && why == EMSGSIZE) {
                why = begin_pieces(s, wqe, wr);
            }
            if (error || why) {
                cannot(qp, error ? error : why);
                return;
            } else if (s->piece_left) {
                return;
            }
            continue;
        }
        if (batch.n_wrs++) {
            wr[-1].next = wr;
        }
        batch.n_sges += n_sge;
        count(qp, s, wqe);
        r->sent++;
    }
    if (PV_LIKELY(batch.n_wrs)) {
        error = post(qp, s, &batch);
    }
    if (PV_LIKELY(!error)) {
        express_warm(qp);
    } else {
        cannot(qp, error);
    }
}

/* WRITEs and READs with more bytes or SGEs than a device takes.
 *
 * They are posted in pieces, 'n_pieces' at a time, of which only the last is
 * signaled.  That is enough for all SGEs of a request, which is then like any
 * other.  If it needs more, these follow when the earlier ones have completed,
 * and until then its QP posts nothing else.
 *
 *     tail       sent - 1      sent             head
 *     ---+----------+------------+----------------+---> send queue
 *        | posted   | in pieces  | waits          |
 *
 * With a SEND, or an immediate value, the peer would notice: it takes tcp. */

/* Makes '*piece' of what the device takes of 'whole', which stands for 'wqe',
 * from byte 'from' on.  Its SGEs go to 'sges'.  Returns its size in bytes. */
static uint32_t
cut(const struct shadow_qp *s, const struct swqe *wqe,
    const struct hca_send_wr *whole, uint32_t from, struct hca_send_wr *piece,
    struct hca_sge *sges)
{
    uint32_t max_sge = max_sge_of(s, wqe);
    uint32_t size = 0;
    uint32_t n = 0;

    *piece = *whole;
    piece->remote_addr += from;
    for (int i = 0; i < whole->num_sge && n < max_sge && size < s->max_piece;
         i++) {
        struct hca_sge sge = whole->sg_list[i];

        if (from >= sge.length) {
            from -= sge.length;
            continue;
        }
        sge.addr += from;
        sge.length -= from;
        from = 0;
        if (sge.length > s->max_piece - size) {
            sge.length = s->max_piece - size;
        }
        size += sge.length;
        sges[n++] = sge;
    }
    piece->sg_list = sges;
    piece->num_sge = (int) n;
    return size;
}

/* Posts the next pieces of 'whole', which stands for 'wqe' and of which 'left'
 * bytes are still to be posted.  Returns 0 or the device's error. */
static int
post_pieces(struct shadow_qp *s, const struct swqe *wqe,
            const struct hca_send_wr *whole, uint32_t left)
{
    struct hca_send_wr pieces[WR_MAX_SGE];
    struct hca_sge sges[2 * WR_MAX_SGE];        /* Each piece may split one. */
    struct hca_sge *next = sges;
    struct hca_send_wr *bad;

    for (uint32_t i = 0;; i++) {
        left -= cut(s, wqe, whole, wqe->length - left, &pieces[i], next);
        if (!left || i + 1 == s->n_pieces) {
            break;
        }
        next += pieces[i].num_sge;
        pieces[i].send_flags &= ~WR_SIGNALED;
        pieces[i].next = &pieces[i + 1];
    }

    int error = hca_post_send(s->hca, pieces, &bad);
    if (!error) {
        s->piece_left = left;
        s->piece_out = left != 0;
    }
    return error;
}

/* Returns the number of packets in all pieces of 'whole', which stands for
 * 'wqe'.  A piece that ends with an SGE may end with a short packet. */
static uint32_t
count_packets(const struct shadow_qp *s, const struct swqe *wqe,
              const struct hca_send_wr *whole)
{
    uint32_t mtu = 128u << s->sl->mtu;
    struct hca_sge sges[WR_MAX_SGE];
    struct hca_send_wr piece;
    uint32_t n = 0;

    for (uint32_t from = 0; from < wqe->length;) {
        uint32_t size = cut(s, wqe, whole, from, &piece, sges);

        n += (size - 1) / mtu + 1;
        from += size;
    }
    return n ? n : 1;
}

/* Begins 'wqe', the request at 'sent' of 's', whose translation 'whole' is too
 * large for the device.  Returns 0; SHADOW_UNFIT and EMSGSIZE if it cannot be
 * cut; or the device's error. */
static int
begin_pieces(struct shadow_qp *s, struct swqe *wqe,
             const struct hca_send_wr *whole)
{
    struct qp *qp = s->qp;

    if (wqe->opcode != WR_RDMA_WRITE && wqe->opcode != WR_RDMA_READ) {
        return SHADOW_UNFIT | EMSGSIZE;
    }
    int error = post_pieces(s, wqe, whole, wqe->length);
    if (!error) {
        count(qp, s, wqe);
        qp_express(qp)->next_psn
            = wqe->psn_first + count_packets(s, wqe, whole);
        wqe->psn_last = qp_express(qp)->next_psn - 1;
        qp->sq.sent++;
    }
    return error;
}

/* Posts the next pieces of the request of 's' with 'index'.  Returns 0 or as
 * shadow_translate(). */
static int
post_next(struct shadow_qp *s, uint32_t index)
{
    const struct swqe *wqe = sq_entry(s->qp, index);
    struct hca_sge sges[WR_MAX_SGE];
    struct hca_send_wr whole;

    int error = shadow_translate(s->qp, wqe, &whole, sges);
    if (error != EMSGSIZE) {
        return error ? error : EINVAL;
    }
    whole.wr_id = s->wr_id | index;
    return post_pieces(s, wqe, &whole, s->piece_left);
}

/* Posts the next piece of 's', which has some left, if it is time. */
void
shadow_piece_run(struct shadow_qp *s)
{
    uint32_t index = s->qp->sq.sent - 1;

    if (s->piece_out || s->sealed) {
        return;
    }
    int error = post_next(s, index);
    if (error == ENOMEM) {
        shadow_block(s);        /* The device is busy. */
    } else if ((error == EIO || error == ENODEV) && !s->sl->native) {
        shadow_lose(s);
    } else if (error) {
        /* The memory is registered no more: here, or there. */
        shadow_fail_request(s, index, error == EAGAIN || error == EALREADY
                                      ? WC_REM_ACCESS_ERR : WC_LOC_PROT_ERR);
    }
}

/* A piece of 's' was executed, and it is not the last. */
void
shadow_piece_done(struct shadow_qp *s)
{
    s->piece_out = false;
    if (s->sealed) {            /* There are no others to come. */
        s->over_set = true;
        s->over = s->qp->sq.sent;
    }
}
