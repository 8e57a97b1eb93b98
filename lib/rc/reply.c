/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/reply.h"

#include <errno.h>
#include <string.h>

#include "rc/execute.h"
#include "rc/rc.h"
#include "rc/responder.h"
#include "transport/transport-provider.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/explain.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/wr.h"

static struct reply *
first_reply(struct qp *qp)
{
    return &qp_rc(qp)->replies.ring[qp_rc(qp)->replies.first];
}

/* Adds a reply, for which the caller knows that there is room. */
static struct reply *
add_reply(struct qp *qp)
{
    struct reply_queue *q = &qp_rc(qp)->replies;
    return &q->ring[(q->first + qp->resp.n_replies++) % REPLY_MAX];
}

/* Returns the MSN of a new reply. */
static uint32_t
take_msn(struct qp *qp, bool repeated)
{
    qp_rc(qp)->flow.msn += !repeated;
    return qp_rc(qp)->flow.msn;
}

static void
add_read(struct qp *qp, const struct chan_reth *reth, struct chan_hdr hdr,
         bool repeated)
{
    uint32_t psn = chan_psn(hdr.w1);

    *add_reply(qp) = (struct reply) {
        .va = reth->va, .rkey = reth->rkey, .left = reth->length,
        .psn = psn, .psn_first = psn, .op = CHAN_OP_READ_RESP,
        .flags = CHAN_FIRST, .repeated = repeated,
        .may_be_long = chan_flags(hdr.w0) & CHAN_LONG_RESP,
        .msn = take_msn(qp, repeated),
    };
}

static void
add_result(struct qp *qp, uint64_t result, uint32_t psn, bool repeated)
{
    *add_reply(qp) = (struct reply) {
        .result = result, .psn = psn, .psn_first = psn,
        .op = CHAN_OP_ATOMIC_RESP, .flags = CHAN_FIRST,
        .repeated = repeated, .msn = take_msn(qp, repeated),
    };
}

/* Sends the only response, 'op' with 'ext' and 'length' bytes at 'base', to
 * the request 'psn' at once, unless it would overtake others or finds no room.
 * Returns whether it did. */
static PV_INLINE bool
answer_at_once(struct qp *qp, enum chan_op op, uint32_t psn,
               const uint64_t *ext, uint8_t *base, uint32_t length)
{
    struct lane *lane = qp_lane(qp);
    struct chan_hdr hdr = {
        .w0 = chan_w0(op, length, CHAN_FIRST | CHAN_LAST, qp->peer_qpn),
        .w1 = chan_w1(psn, qp->binding.peer, (psn - 1) & CHAN_PSN_MASK),
    };

    if (qp->resp.n_replies || !list_is_empty(&lane->turns)
        || qp_has_packets(qp)
        || lane_send(lane, NULL, hdr, ext, ext ? sizeof *ext : 0, base,
                     length)) {
        return false;
    }
    lane->sent_last = true;
    qp->resp.has_replied = true;
    qp->resp.acked = psn;
    return true;
}

static PV_INLINE enum chan_syndrome
accept_read(struct qp *qp, const struct transport_rx *rx, uint32_t *n_psnsp)
{
    struct chan_reth peer_reth;
    uint8_t *base = NULL;

    memcpy(&peer_reth, rx->ext, sizeof peer_reth);
    const struct sge range = { peer_reth.va, peer_reth.length,
                               peer_reth.rkey };
    if (range.length - 1 < TRANSPORT_WHOLE
        && qp->attr.access & ACCESS_REMOTE_READ
        && mr_span(qp_lane(qp), qp->pd, &range, range.length,
                   ACCESS_REMOTE_READ, &base)
        && answer_at_once(qp, CHAN_OP_READ_RESP, chan_psn(rx->hdr.w1), NULL,
                          base, range.length)) {
        qp_count(&qp->row->tx_bytes, range.length);
        return CHAN_ACK;
    } else if (peer_reth.length > qp->device->attr.max_msg_size) {
        explain_refusal(qp, "its READ exceeds max_msg_sz");
        return CHAN_NAK_INV_REQ;
    }
    if (!responder_may_access(qp, &peer_reth, ACCESS_REMOTE_READ)) {
        explain_access(qp, &range, ACCESS_REMOTE_READ);
        return CHAN_NAK_ACCESS;
    }
    add_read(qp, &peer_reth, rx->hdr, false);
    qp_count(&qp->row->tx_bytes, peer_reth.length);
    *n_psnsp = qp_n_psns(qp, peer_reth.length);
    return CHAN_ACK;
}

/* Executes an atomic operation on 'target', which is at 'addr' of 'mr', and
 * returns the value before in '*resultp'.  Returns 0, or what a device says
 * that all atomic operations of the region are to be executed by. */
static int
execute_atomic(unsigned int op, const struct mr *mr, uint64_t addr,
               uint64_t *target, const struct chan_atomic_eth *eth,
               uint64_t *resultp)
{
    bool add = op == CHAN_OP_FETCH_ADD;
    int error = 0;

    if (PV_UNLIKELY(atomic_load(&mr->executor) != NULL)) {
        ENGINES_TRY(error, mr->pd->device, objects.mr_atomic, mr,
                    add ? WR_ATOMIC_FETCH_AND_ADD : WR_ATOMIC_CMP_AND_SWP,
                    addr, add ? eth->swap_add : eth->compare, eth->swap_add,
                    resultp);
        return error;
    } else if (add) {
        *resultp = __atomic_fetch_add(target, eth->swap_add,
                                      __ATOMIC_SEQ_CST);
        return 0;
    }
    *resultp = eth->compare;
    __atomic_compare_exchange_n(target, resultp, eth->swap_add, false,
                                __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
    return 0;
}

/* Executes the atomic operation 'op' that '*eth' describes.  Returns CHAN_ACK
 * and the value before in '*resultp', or what is wrong with the memory. */
static unsigned int
atomic_on_memory(struct qp *qp, unsigned int op,
                 const struct chan_atomic_eth *eth, uint64_t *resultp)
{
    unsigned int syndrome = CHAN_ACK;
    uint64_t addr = eth->va;
    struct mr_holds holds;
    uint8_t *target;
    const struct mr *mr = responder_find(qp, eth->rkey, &addr, sizeof addr,
                                         ACCESS_REMOTE_ATOMIC, &holds);
    size_t n = mr ? mr_piece_at(mr, addr, sizeof(uint64_t), true, &target) : 0;

    if (!n) {
        syndrome = CHAN_NAK_ACCESS;
    } else if (n < sizeof(uint64_t) || (uintptr_t) target % sizeof(uint64_t)) {
        syndrome = CHAN_NAK_OPERATIONAL;        /* Its iova is aligned, not
                                                 * it. */
    } else {
        int error = execute_atomic(op, mr, addr, (uint64_t *) (void *) target,
                                   eth, resultp);
        syndrome = !error ? CHAN_ACK
                   : error == EAGAIN
                   ? CHAN_RNR_NAK | (qp->attr.min_rnr_timer & 31)
                   : CHAN_NAK_OPERATIONAL;
    }
    mr_holds_release(&holds);
    return syndrome;
}

/* IBTA 9.4.5: the address must be aligned; how many requests are outstanding
 * at most is agreed on (9.7.4.1.5). */
static unsigned int
accept_atomic(struct qp *qp, const struct transport_rx *rx)
{
    struct reply_queue *q = &qp_rc(qp)->replies;
    struct chan_atomic_eth peer_eth;
    uint64_t result = 0;

    memcpy(&peer_eth, rx->ext, sizeof peer_eth);
    if (peer_eth.va % sizeof(uint64_t)) {
        explain_refusal(qp, "the address of an atomic operation must be a "
                        "multiple of 8");
        return CHAN_NAK_INV_REQ;
    }
    unsigned int syndrome
        = atomic_on_memory(qp, chan_op(rx->hdr.w0), &peer_eth, &result);
    if (syndrome == CHAN_NAK_ACCESS) {
        explain_access(qp, &(struct sge) { peer_eth.va, sizeof result,
                                           peer_eth.rkey },
                       ACCESS_REMOTE_ATOMIC);
    } else if (syndrome == CHAN_NAK_OPERATIONAL) {
        explain_refusal(qp, "the memory behind an atomic operation's address "
                        "is not aligned to 8 bytes, or the HCA has failed");
    }
    if (syndrome) {
        return syndrome;
    }

    uint32_t psn = chan_psn(rx->hdr.w1);
    q->records[q->next_record] = (struct reply_record) { result, psn, true };
    q->next_record = (q->next_record + 1) % REPLY_MAX;
    if (!answer_at_once(qp, CHAN_OP_ATOMIC_RESP, psn, &result, NULL, 0)) {
        add_result(qp, result, psn, false);
    }
    return CHAN_ACK;
}

/* Returns how many replies wait that were asked for once. */
static unsigned int
n_not_repeated(const struct qp *qp)
{
    const struct reply_queue *q = &qp_rc(qp)->replies;
    unsigned int n = 0;

    for (unsigned int i = 0; i < qp->resp.n_replies; i++) {
        n += !q->ring[(q->first + i) % REPLY_MAX].repeated;
    }
    return n;
}

/* Accepts the READ or atomic request 'rx', which is the expected one.
 * Returns CHAN_ACK and the number of PSNs it takes in '*n_psnsp', or the
 * syndrome that it is to be refused with. */
unsigned int
reply_accept(struct qp *qp, const struct transport_rx *rx, uint32_t *n_psnsp)
{
    *n_psnsp = 1;
    if (n_not_repeated(qp) >= qp->attr.max_dest_rd_atomic) {
        explain_refusal(qp, "its READs and atomic operations exceed this QP's "
                        "max_dest_rd_atomic");
        return CHAN_NAK_INV_REQ;
    } else if (qp->resp.n_replies >= REPLY_MAX) {
        return CHAN_NAK_SEQUENCE;       /* Repeats are in the way. */
    }
    return chan_op(rx->hdr.w0) == CHAN_OP_READ_REQ
           ? accept_read(qp, rx, n_psnsp) : accept_atomic(qp, rx);
}

/* Returns the reply that has 'i' others before it. */
static struct reply *
reply_at(const struct qp *qp, unsigned int i)
{
    struct reply_queue *q = &qp_rc(qp)->replies;

    return &q->ring[(q->first + i) % REPLY_MAX];
}

static void
remove_first_reply(struct qp *qp)
{
    qp_rc(qp)->replies.first = (qp_rc(qp)->replies.first + 1) % REPLY_MAX;
    qp->resp.n_replies--;
}

/* Returns the PSN behind the last response of 'reply'. */
static uint32_t
end_of(const struct qp *qp, const struct reply *reply)
{
    uint32_t n_left = reply->op == CHAN_OP_READ_RESP
                      ? qp_n_psns(qp, reply->left) : 1;

    return (reply->psn + n_left) & CHAN_PSN_MASK;
}

/* Returns the queued reply that 'psn' belongs to, or NULL. */
static struct reply *
find_queued(const struct qp *qp, uint32_t psn)
{
    for (unsigned int i = 0; i < qp->resp.n_replies; i++) {
        struct reply *reply = reply_at(qp, i);

        if (chan_psn_diff(psn, reply->psn_first) >= 0
            && chan_psn_diff(psn, end_of(qp, reply)) < 0) {
            return reply;
        }
    }
    return NULL;
}

/* Makes 'reply' continue with its packet 'psn'. */
static void
restart(const struct qp *qp, struct reply *reply, uint32_t psn)
{
    int64_t size = chan_psn_diff(reply->psn, psn)
                   * (INT64_C(1) << qp->sq.psn_shift);

    reply->va -= size;
    reply->left += size;
    reply->psn = psn;
    reply->flags = CHAN_FIRST;
}

/* Drops the replies to the requests behind 'psn', and notes those that were
 * never completed. */
static void
drop_behind(struct qp *qp, uint32_t psn)
{
    struct reply_queue *q = &qp_rc(qp)->replies;

    for (; qp->resp.n_replies; qp->resp.n_replies--) {
        const struct reply *last = reply_at(qp, qp->resp.n_replies - 1);

        if (!chan_psn_is_before(psn, last->psn_first)) {
            break;
        }
        if (!last->repeated) {
            bool is_only = q->owed_psn == q->owed_end;

            if (is_only || chan_psn_is_before(last->psn_first, q->owed_psn)) {
                q->owed_psn = last->psn_first;
            }
            if (is_only || chan_psn_is_before(q->owed_end, end_of(qp, last))) {
                q->owed_end = end_of(qp, last);
            }
        }
    }
}

/* Has the request with 'psn' lost its reply in drop_behind()? */
static bool
is_owed(const struct qp *qp, uint32_t psn)
{
    const struct reply_queue *q = &qp_rc(qp)->replies;

    return ((psn - q->owed_psn) & CHAN_PSN_MASK)
           < ((q->owed_end - q->owed_psn) & CHAN_PSN_MASK);
}

/* If the newest reply is owed, its requester still waits for it.  It then
 * counts as the first reply, which fails the QP if its key goes. */
static void
restore_owed(struct qp *qp)
{
    struct reply_queue *q = &qp_rc(qp)->replies;
    struct reply *reply = reply_at(qp, qp->resp.n_replies - 1);
    uint32_t end = end_of(qp, reply);

    if (is_owed(qp, reply->psn)) {
        reply->repeated = false;
        q->owed_psn = is_owed(qp, end) ? end : q->owed_end;
    }
}

/* Returns true if there is room for a repeated reply with 'psn'.  On a packet
 * transport it replaces the later ones: the requester has gone back, discards
 * their responses and asks for them again. */
static bool
make_room(struct qp *qp, uint32_t psn)
{
    if (qp_has_packets(qp)) {
        drop_behind(qp, psn);
    }
    return qp->resp.n_replies < REPLY_MAX;
}

static void
repeat_read(struct qp *qp, const struct transport_rx *rx)
{
    uint32_t psn = chan_psn(rx->hdr.w1);
    uint32_t n_known = chan_psn_diff(qp->resp.psn, psn);
    struct chan_reth peer_reth;

    memcpy(&peer_reth, rx->ext, sizeof peer_reth);
    if (qp_n_psns(qp, peer_reth.length) <= n_known
        && (!qp_has_packets(qp) || is_owed(qp, psn)
            || responder_may_access(qp, &peer_reth, ACCESS_REMOTE_READ))
        && make_room(qp, psn)) {
        add_read(qp, &peer_reth, rx->hdr, true);
        restore_owed(qp);
    }
}

static void
repeat_atomic(struct qp *qp, uint32_t psn)
{
    const struct reply_queue *q = &qp_rc(qp)->replies;

    /* The last first: PSNs come again. */
    for (unsigned int i = 1; i <= REPLY_MAX; i++) {
        const struct reply_record *record
            = &q->records[(q->next_record + REPLY_MAX - i) % REPLY_MAX];
        if (record->valid && record->psn == psn && make_room(qp, psn)) {
            add_result(qp, record->result, psn, true);
            restore_owed(qp);
            break;
        }
    }
}

/* Answers 'rx', a READ or atomic request that was executed before, again.
 * What cannot be a repetition of what was executed is passed over. */
void
reply_repeat(struct qp *qp, const struct transport_rx *rx,
             struct cq_poller *poller)
{
    uint32_t psn = chan_psn(rx->hdr.w1);
    struct reply *queued = find_queued(qp, psn);
    unsigned int n_before = qp->resp.n_replies;

    if (!qp_has_packets(qp) && queued) {
        return;                 /* It is answered anyway. */
    }
    if (queued) {
        drop_behind(qp, psn);
        restart(qp, queued, psn);
    } else if (chan_op(rx->hdr.w0) == CHAN_OP_READ_REQ) {
        repeat_read(qp, rx);
    } else {
        repeat_atomic(qp, psn);
    }
    if (!qp_has_packets(qp)) {
        if (qp->resp.n_replies == n_before) {
            responder_owe(qp);  /* The requester's PSNs may be wrong. */
        }
        reply_run(qp, poller);
    } else if (qp->resp.n_replies) {
        /* The turn comes after the batch, which may have newer duplicates. */
        turn_wait(qp_lane(qp), &qp_rc(qp)->replies.turn);
    }
}

/* A new READ or atomic request has come.  Drops the repeated replies that its
 * requester must have completed before it could send that request. */
void
reply_drop_completed(struct qp *qp)
{
    while (qp->resp.n_replies && first_reply(qp)->repeated
           && qp->resp.n_replies >= qp->attr.max_dest_rd_atomic) {
        remove_first_reply(qp);
    }
}

/* Returns the payload of the reply behind the oldest; 0: there is none. */
static uint32_t
next_length(const struct qp *qp)
{
    const struct reply_queue *q = &qp_rc(qp)->replies;

    return qp->resp.n_replies > 1 ? q->ring[(q->first + 1) % REPLY_MAX].left
                                  : 0;
}

/* A READ that is repeated by packets may have completed at the requester, so
 * the application may be writing the memory again.  The requester discards
 * such a response.  ThreadSanitizer is told to ignore its transmission. */
#ifdef __SANITIZE_THREAD__
void AnnotateIgnoreReadsBegin(const char *file, int line);
void AnnotateIgnoreReadsEnd(const char *file, int line);
#define IGNORE_IF_DUPLICATE(QP, REPLY, EDGE)                            \
    (qp_has_packets(QP) && (REPLY)->repeated                            \
     ? AnnotateIgnoreReads##EDGE(__FILE__, __LINE__) : (void) 0)
#else
#define IGNORE_IF_DUPLICATE(QP, REPLY, EDGE) ((void) 0)
#endif

/* Sends a response with 'hdr' and the 'size' > 0 bytes that 'reply', a READ's,
 * is to send next.  Returns 0, EAGAIN, or EACCES if the peer may not read
 * them any more. */
static int
send_memory(const struct qp *qp, struct transport_lane *t,
            const struct reply *reply, struct chan_hdr hdr, uint32_t size)
{
    struct transport_iov iov[CURSOR_MAX_IOV];
    uint64_t addr = reply->va;
    struct mr_holds holds;
    struct cursor cursor;
    size_t n;
    const struct mr *mr = responder_find(qp, reply->rkey, &addr, size,
                                         ACCESS_REMOTE_READ, &holds);

    if (!mr) {
        return EACCES;
    }
    cursor_init_range(&cursor, mr, addr, size, 0);
    int error = cursor_gather(&cursor, size, iov, &n);
    if (!error) {
        if (size >= CHAN_MAX_SEGMENT) {
            t->rest = reply->left - size + next_length(qp);
        }
        t->may_borrow = !holds.n;
        IGNORE_IF_DUPLICATE(qp, reply, Begin);
        error = t->ops->send(t, hdr, NULL, 0, iov, n, size);
        IGNORE_IF_DUPLICATE(qp, reply, End);
    }
    cursor_release_sent(&holds, t);
    return error;
}

/* Drops the oldest reply, a repeated READ whose key is gone.  The QP does not
 * fail: the requester may have had the first response and reported that, so
 * that the key was rightly given up.
 *
 * Without packets the requester has no timer, so it gets a NAK, which it
 * ignores unless it waits for that PSN.  If it waits for a later one, the ACK
 * that follows makes it ask again.  Returns 0, or EAGAIN if there is no
 * room. */
static int
decline_repeat(struct qp *qp, struct lane *lane)
{
    if (!qp_has_packets(qp)) {
        const struct chan_hdr hdr = {
            .w0 = chan_w0(CHAN_OP_ACK, 0, CHAN_FIRST | CHAN_LAST,
                          qp->peer_qpn),
            .w1 = chan_w1(qp->binding.peer, CHAN_NAK_ACCESS,
                          responder_ack_psn(qp)),
        };
        int error = lane_send(lane, NULL, hdr, NULL, 0, NULL, 0);

        if (error) {
            return error;
        }
        qp->resp.again = true;
    }
    remove_first_reply(qp);
    return 0;
}

/* Sends the next response of the oldest reply, or finds that it has to be
 * shorter.  Returns 0, EAGAIN if there is no room, or EACCES. */
static int
send_response(struct qp *qp, struct lane *lane)
{
    struct reply *reply = first_reply(qp);
    struct transport_lane *t = lane->transport;
    bool read = reply->op == CHAN_OP_READ_RESP;
    uint32_t left = read ? reply->left : 0;
    uint32_t size = qp_has_packets(qp) ? qp_packet_size(qp, left)
                    : turn_segment_size(lane, &qp_rc(qp)->replies.turn, left,
                                        reply->may_be_long ? UINT32_MAX : 1);
    unsigned int flags = reply->flags | (size == left ? CHAN_LAST : 0);

    struct chan_hdr hdr = {
        .w0 = chan_w0(reply->op, size, flags, qp->peer_qpn),
        .w1 = chan_w1(reply->psn, qp->binding.peer,
                      (reply->psn - 1) & CHAN_PSN_MASK),
    };
    uint64_t ext = reply->result;
    bool is_duplicate = qp_has_packets(qp) && reply->repeated;

    qp->resp.has_replied = true;
    qp_flow(qp)->msn = reply->msn;
    t->flow = qp_flow(qp);
    int error = size ? send_memory(qp, t, reply, hdr, size)
                : t->ops->send(t, hdr, &ext, read ? 0 : sizeof ext, NULL, 0,
                               0);
    if (PV_UNLIKELY(error == EACCES) && size > CHAN_MAX_SEGMENT) {
        reply->may_be_long = false;     /* It has many pieces, perhaps. */
        return 0;
    } else if (error == EACCES && reply->repeated) {
        return decline_repeat(qp, lane);
    } else if (error) {
        return error;
    }
    turn_charge(&qp_rc(qp)->replies.turn, size);
    lane->sent_last = true;
    uint32_t last = (reply->psn + chan_n_segments(size) - 1) & CHAN_PSN_MASK;
    if (!is_duplicate) {
        qp->resp.acked = last;
    }
    if (flags & CHAN_LAST) {
        remove_first_reply(qp);
    } else {
        reply->flags = 0;
        reply->psn = (last + 1) & CHAN_PSN_MASK;
        reply->va += size;
        reply->left -= size;
    }
    return 0;
}

/* 'qp' is leaving its lane, or RTS, for good: drops its replies and tells
 * the peer. */
void
reply_abandon(struct qp *qp)
{
    struct lane *lane = qp_lane(qp);

    if (qp->resp.n_replies && lane->transport) {
        lane_owe_no_qp(lane, qp->qpn, qp_told_binding(qp));
    }
    reply_reset(qp);
}

/* Sends replies of 'qp', as far as there is room and it is its turn; the rest
 * waits for the next. */
void
reply_run(struct qp *qp, struct cq_poller *poller)
{
    struct lane *lane = qp_lane(qp);
    struct turn *turn = &qp_rc(qp)->replies.turn;
    int error = 0;

    if (!qp->resp.n_replies || !lane->transport) {
        turn_leave(turn);
        return;
    } else if (!turn_begin(lane, turn)) {
        return;
    }
    if (PV_UNLIKELY(atomic_load_explicit(&qp->state, memory_order_relaxed)
                    == QPS_ERR)) {
        if (lane_send_no_qp(lane, qp->qpn, qp_told_binding(qp))) {
            reply_reset(qp);
        } else {
            turn_blocked(lane, turn);
        }
        return;
    }
    while (qp->resp.n_replies && !turn_is_over(turn) && !error) {
        if (PV_UNLIKELY(lane_packets(lane)) && !flow_take_response(qp)) {
            turn_leave(turn);
            return;
        }
        error = send_response(qp, lane);
    }
    if (error == EAGAIN) {
        turn_blocked(lane, turn);
    } else if (error) {
        uint32_t psn = first_reply(qp)->psn;
        qp->resp.n_replies = 0;
        responder_replies_failed(qp, psn, poller);
    } else if (qp->resp.n_replies) {
        turn_wait(lane, turn);
    } else {
        responder_replies_done(qp, poller);
    }
}

/* What 'qp' answered last may be lost, and will be asked for again: drops the
 * replies that wait, but not the records. */
void
reply_forget(struct qp *qp, struct cq_poller *poller)
{
    turn_leave(&qp_rc(qp)->replies.turn);
    qp->resp.n_replies = 0;
    responder_replies_done(qp, poller);
}

/* Forgets all replies and records of 'qp'. */
void
reply_reset(struct qp *qp)
{
    struct reply_queue *q = &qp_rc(qp)->replies;

    turn_leave(&q->turn);
    q->first = q->next_record = 0;
    q->owed_psn = q->owed_end = 0;
    qp->resp.n_replies = 0;
    for (unsigned int i = 0; i < REPLY_MAX; i++) {
        q->records[i].valid = false;
    }
}
