/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/fake-ibverbs/fake.h"

#include <errno.h>
#include <sched.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* How an attempt to execute a request ended; the others are statuses. */
enum { RNR = -1, NOT_READY = -2 };

#define FAKE_RXE 0xffffff       /* The vendor of rdma_rxe. */

#define MS UINT64_C(1000000)

uint64_t
fake_now_ns(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (uint64_t) ts.tv_sec * 1000000000u + ts.tv_nsec;
}

/* Completes something; a full CQ overflows and says so. */
void
fake_push_now(struct fake_cq *cq, const struct ibv_wc *wc, bool solicited)
{
    if (cq->head - cq->tail == cq->size) {
        fake_event(cq->ibv.context, IBV_EVENT_CQ_ERR, NULL);
        return;
    }
    cq->ring[cq->head++ % cq->size] = *wc;
    if (cq->armed && cq->ibv.channel
        && (solicited || wc->status || !cq->solicited_only)) {
        struct ibv_cq *ibv = &cq->ibv;
        cq->armed = false;
        ssize_t n = write(((struct fake_channel *) cq->ibv.channel)->write_fd,
                          &ibv, sizeof ibv);
        (void) n;
    }
}

int
fake_poll_cq(struct ibv_cq *ibv, int n, struct ibv_wc *wc)
{
    struct fake_cq *cq = (struct fake_cq *) ibv;
    int got = 0;

    pthread_mutex_lock(&fake_mutex);
    fake_release(fake_now_ns());
    while (got < n && cq->tail != cq->head) {
        wc[got++] = cq->ring[cq->tail++ % cq->size];
    }
    pthread_mutex_unlock(&fake_mutex);
    return got;
}

int
fake_req_notify_cq(struct ibv_cq *ibv, int solicited_only)
{
    struct fake_cq *cq = (struct fake_cq *) ibv;

    pthread_mutex_lock(&fake_mutex);
    bool is_broken = fake_is_broken(FAKE_BREAK_ARM);
    cq->solicited_only = solicited_only && (!cq->armed || cq->solicited_only);
    cq->armed = !is_broken;
    pthread_mutex_unlock(&fake_mutex);
    return is_broken ? EIO : 0;
}

static enum ibv_wc_opcode
wc_opcode(enum ibv_wr_opcode opcode)
{
    switch (opcode) {
    case IBV_WR_RDMA_WRITE:
    case IBV_WR_RDMA_WRITE_WITH_IMM:
        return IBV_WC_RDMA_WRITE;
    case IBV_WR_RDMA_READ:
        return IBV_WC_RDMA_READ;
    case IBV_WR_ATOMIC_CMP_AND_SWP:
        return IBV_WC_COMP_SWAP;
    case IBV_WR_ATOMIC_FETCH_AND_ADD:
        return IBV_WC_FETCH_ADD;
    case IBV_WR_BIND_MW:
        return IBV_WC_BIND_MW;
    case IBV_WR_LOCAL_INV:
        return IBV_WC_LOCAL_INV;
    default:
        return IBV_WC_SEND;
    }
}

static void
complete_send(struct fake_qp *qp, int status)
{
    struct fake_wr *w = &qp->sq[qp->sq_tail++ % qp->cap.max_send_wr];
    struct ibv_wc wc = {
        .wr_id = w->wr.wr_id, .status = status,
        .opcode = wc_opcode(w->wr.opcode), .byte_len = w->length,
        .qp_num = qp->ibv.qp_num,
    };
    if (status || qp->sig_all || w->wr.send_flags & IBV_SEND_SIGNALED) {
        fake_push((struct fake_cq *) qp->ibv.send_cq, &wc, status);
    }
    if ((int32_t) (qp->sq_next - qp->sq_tail) < 0) {
        qp->sq_next = qp->sq_tail;
    }
    qp->waits_ns = 0;
    qp->n_rnr = 0;
}

static void
flush_recv(struct fake_qp *qp, uint64_t wr_id)
{
    struct ibv_wc wc = {
        .wr_id = wr_id, .status = IBV_WC_WR_FLUSH_ERR, .opcode = IBV_WC_RECV,
        .qp_num = qp->ibv.qp_num,
    };
    fake_push((struct fake_cq *) qp->ibv.recv_cq, &wc, true);
}

/* Takes all that is left out, as flushed. */
void
fake_flush(struct fake_qp *qp)
{
    while (qp->sq_tail != qp->sq_head) {
        complete_send(qp, IBV_WC_WR_FLUSH_ERR);
    }
    if (qp->has_recv) {
        qp->has_recv = false;
        flush_recv(qp, qp->recv.wr_id);
    }
    struct fake_rq *rq = &qp->own_rq;
    while (rq->tail != rq->head) {
        flush_recv(qp, rq->entries[rq->tail++ % rq->size].wr_id);
    }
    if (qp->rq != rq) {
        fake_event(qp->ibv.context, IBV_EVENT_QP_LAST_WQE_REACHED, &qp->ibv);
    }
}

static void
set_error(struct fake_qp *qp, enum ibv_event_type event)
{
    if (qp->ibv.state == IBV_QPS_ERR) {
        return;
    }
    qp->ibv.state = IBV_QPS_ERR;
    fake_flush(qp);
    if (event) {
        fake_event(qp->ibv.context, event, &qp->ibv);
    } else {
        fake_tell_end(qp);
    }
}

/* Returns where the 'length' bytes at 'addr' of region 'key' are, or NULL if
 * a QP of 'pd' has not the right 'access' there. */
static uint8_t *
find(const struct ibv_pd *pd, uint32_t key, uint64_t addr, uint64_t length,
     unsigned int access)
{
    const struct fake_mr *mr = key >> 8 < FAKE_MAX_MRS ? fake_mrs[key >> 8]
                                                       : NULL;
    if (!mr || mr->ibv.lkey != key || mr->ibv.pd != pd
        || (mr->access & access) != access || addr < mr->iova
        || length > mr->ibv.length
        || addr - mr->iova > mr->ibv.length - length) {
        return NULL;
    }
    return (uint8_t *) mr->ibv.addr + (addr - mr->iova);
}

/* The same for a request that 'qp' receives, which may name a window. */
static uint8_t *
find_remote(const struct fake_qp *qp, uint32_t key, uint64_t addr,
            uint64_t length, unsigned int access)
{
    uint8_t *p = find(qp->ibv.pd, key, addr, length, access);

    return p ? p : fake_mw_find(qp, key, addr, length, access);
}

/* Returns where 'sge' is, for a payload of 'length' bytes that is read or,
 * with 'store', written; NULL if it may not be used. */
static uint8_t *
find_sge(const struct ibv_pd *pd, const struct ibv_sge *sge, uint32_t length,
         bool store)
{
    return fake_limits.copies_small && store && length <= 64
           ? (uint8_t *) (uintptr_t) sge->addr
           : find(pd, sge->lkey, sge->addr, sge->length,
                  store ? IBV_ACCESS_LOCAL_WRITE : 0);
}

/* Copies between the pieces 'sge' and 'flat'.  Returns false if they may not
 * be used. */
static bool
scatter(const struct ibv_pd *pd, const struct ibv_sge *sge, int n,
        uint8_t *flat, uint32_t length, bool store)
{
    const uint32_t total = length;

    for (int i = 0; i < n && length; i++) {
        uint32_t here = sge[i].length < length ? sge[i].length : length;
        uint8_t *p = find_sge(pd, &sge[i], total, store);
        if (here && !p) {
            return false;
        }
        if (here && store) {
            memcpy(p, flat, here);
        } else if (here) {
            memcpy(flat, p, here);
        }
        flat += here;
        length -= here;
    }
    return !length;
}

/* Moves 'w''s payload to or from 'remote'.  Returns a status. */
static int
move_payload(struct fake_qp *qp, const struct fake_wr *w, uint8_t *remote,
             bool store)
{
    uint64_t done = 0;

    if (w->wr.send_flags & IBV_SEND_INLINE) {
        memcpy(remote, w->inlined, w->length);
        return 0;
    }
    for (int i = 0; i < w->wr.num_sge; i++) {
        const struct ibv_sge *sge = &w->sge[i];
        uint8_t *p = find_sge(qp->ibv.pd, sge, w->length, store);
        if (sge->length && !p) {
            return IBV_WC_LOC_PROT_ERR;
        }
        if (sge->length && store) {
            memmove(p, remote + done, sge->length);
        } else if (sge->length) {
            memmove(remote + done, p, sge->length);
        }
        done += sge->length;
    }
    return 0;
}

/* Copies 'w''s payload to 'p'.  Returns a status. */
int
fake_gather(struct fake_qp *qp, const struct fake_wr *w, uint8_t *p)
{
    return move_payload(qp, w, p, false);
}

/* Copies 'length' bytes at 'data' to the pieces of 'recv', of 'qp'.  Returns
 * false if they may not be used, or are too short. */
bool
fake_scatter(const struct fake_qp *qp, const struct fake_recv *recv,
             uint8_t *data, uint32_t length)
{
    return scatter(qp->ibv.pd, recv->sge, recv->n_sge, data, length, true);
}

static int
remote_fault(struct fake_qp *peer, int status)
{
    if (peer->ibv.qp_type == IBV_QPT_UC) {
        return 0;
    }
    set_error(peer, status == IBV_WC_REM_ACCESS_ERR ? IBV_EVENT_QP_ACCESS_ERR
                                                    : IBV_EVENT_QP_REQ_ERR);
    return status;
}

/* Has 'qp' a receive for a message that begins, or goes on? */
static bool
take_recv(struct fake_qp *qp)
{
    struct fake_rq *rq = qp->rq;

    if (!qp->has_recv && rq->tail != rq->head) {
        qp->recv = rq->entries[rq->tail++ % rq->size];
        qp->has_recv = true;
    }
    return qp->has_recv;
}

/* Completes the receive that 'peer' has taken. */
static void
complete_recv(struct fake_qp *peer, const struct fake_qp *qp,
              const struct fake_wr *w, int status)
{
    bool imm = w->wr.opcode == IBV_WR_SEND_WITH_IMM
               || w->wr.opcode == IBV_WR_RDMA_WRITE_WITH_IMM;
    bool inv = w->wr.opcode == IBV_WR_SEND_WITH_INV;
    struct ibv_wc wc = {
        .wr_id = peer->recv.wr_id,
        .status = status,
        .opcode = w->wr.opcode == IBV_WR_RDMA_WRITE_WITH_IMM
                  ? IBV_WC_RECV_RDMA_WITH_IMM : IBV_WC_RECV,
        .byte_len = w->length, .qp_num = peer->ibv.qp_num,
        .src_qp = qp->ibv.qp_num,
        .imm_data = w->wr.imm_data,
        .wc_flags = imm ? IBV_WC_WITH_IMM : inv ? IBV_WC_WITH_INV : 0,
    };
    if (inv && fake_limits.vendor_id == FAKE_RXE) {
        wc.wc_flags = 1 << 2;   /* The kernel's own value. */
    }
    peer->has_recv = false;
    fake_push((struct fake_cq *) peer->ibv.recv_cq, &wc,
              w->wr.send_flags & IBV_SEND_SOLICITED);
}

/* Finds the first 'length' bytes of 'sges', for a SEND that reads or 'store's
 * them.  Returns false if they may not be used. */
static bool
find_pieces(const struct ibv_pd *pd, const struct ibv_sge *sges,
            uint32_t length, bool store, struct iovec *pieces)
{
    for (uint32_t left = length; left; sges++) {
        uint32_t size = MIN(sges->length, left);

        if (size) {
            const struct fake_mr *mr = fake_mrs[(sges->lkey >> 8)
                                                % FAKE_MAX_MRS];
            uint8_t *base = find_sge(pd, sges, length, store);

            if (!base) {
                return false;
            }
            if (mr && mr->ibv.length < FAKE_MIN_RAM) {
                fake_counts.n_buffered += size;
            }
            *pieces++ = (struct iovec) { base, size };
            left -= size;
        }
    }
    return true;
}

static struct iovec *
advance(struct iovec *piece, size_t size)
{
    piece->iov_base = (char *) piece->iov_base + size;
    piece->iov_len -= size;
    return piece + !piece->iov_len;
}

static void
move_pieces(struct iovec *to, struct iovec *from, uint32_t length)
{
    while (length) {
        size_t size = MIN(to->iov_len, from->iov_len);

        if (size < 4096 || !fake_costs_nothing) {
            memmove(to->iov_base, from->iov_base, size);
        }
        to = advance(to, size);
        from = advance(from, size);
        length -= size;
    }
}

static int
do_send(struct fake_qp *qp, struct fake_qp *peer, struct fake_wr *w)
{
    if (!take_recv(peer)) {
        return peer->ibv.qp_type == IBV_QPT_UC ? 0 : RNR;
    } else if (fake_wire == FAKE_WIRE_STOPS) {
        return NOT_READY;
    }
    const struct fake_recv *recv = &peer->recv;
    uint64_t room = 0;
    for (int i = 0; i < recv->n_sge; i++) {
        room += recv->sge[i].length;
    }
    if (w->wr.opcode == IBV_WR_SEND_WITH_INV
        && !fake_mw_invalidate(peer, w->wr.invalidate_rkey)) {
        return remote_fault(peer, IBV_WC_REM_ACCESS_ERR);
    }
    struct iovec from[FAKE_MAX_SGE], to[FAKE_MAX_SGE];
    if (w->wr.send_flags & IBV_SEND_INLINE) {
        from[0] = (struct iovec) { w->inlined, w->length };
    } else if (!find_pieces(qp->ibv.pd, w->sge, w->length, false, from)) {
        return IBV_WC_LOC_PROT_ERR;
    }
    if (room < w->length) {
        if (peer->ibv.qp_type == IBV_QPT_UC) {
            return 0;
        }
        complete_recv(peer, qp, w, IBV_WC_LOC_LEN_ERR);
        set_error(peer, 0);
        return IBV_WC_REM_INV_REQ_ERR;
    }
    if (!find_pieces(peer->ibv.pd, recv->sge, w->length, true, to)) {
        complete_recv(peer, qp, w, IBV_WC_LOC_PROT_ERR);
        set_error(peer, 0);
        return peer->ibv.qp_type == IBV_QPT_UC ? 0 : IBV_WC_REM_OP_ERR;
    }
    move_pieces(to, from, w->length);
    complete_recv(peer, qp, w, IBV_WC_SUCCESS);
    return 0;
}

static int
do_rdma(struct fake_qp *qp, struct fake_qp *peer, struct fake_wr *w)
{
    bool read = w->wr.opcode == IBV_WR_RDMA_READ;
    unsigned int access = read ? IBV_ACCESS_REMOTE_READ
                               : IBV_ACCESS_REMOTE_WRITE;
    bool imm = w->wr.opcode == IBV_WR_RDMA_WRITE_WITH_IMM;
    uint8_t *remote = find_remote(peer, w->wr.wr.rdma.rkey,
                                  w->wr.wr.rdma.remote_addr, w->length,
                                  access);

    if (!(peer->attr.qp_access_flags & access) || (w->length && !remote)) {
        return remote_fault(peer, IBV_WC_REM_ACCESS_ERR);
    }
    if (imm && !take_recv(peer)) {
        return peer->ibv.qp_type == IBV_QPT_UC ? 0 : RNR;
    }
    bool lost = read && fake_wire != FAKE_WIRE_UP;
    int status = w->length && !lost ? move_payload(qp, w, remote, read) : 0;
    if (!status && imm) {
        complete_recv(peer, qp, w, IBV_WC_SUCCESS);
    }
    return status;
}

static int
do_atomic(struct fake_qp *qp, struct fake_qp *peer, struct fake_wr *w)
{
    uint64_t addr = w->wr.wr.atomic.remote_addr;
    uint8_t *remote = find_remote(peer, w->wr.wr.atomic.rkey, addr, 8,
                                  IBV_ACCESS_REMOTE_ATOMIC);
    uint64_t old;

    if (addr % 8
        || ((struct fake_context *) peer->ibv.context)->lacks_atomics) {
        return remote_fault(peer, IBV_WC_REM_INV_REQ_ERR);
    } else if (!remote || !(peer->attr.qp_access_flags
                            & IBV_ACCESS_REMOTE_ATOMIC)) {
        return remote_fault(peer, IBV_WC_REM_ACCESS_ERR);
    }
    if (fake_is_broken(FAKE_BREAK_ATOMIC)) {
        return remote_fault(peer, IBV_WC_REM_OP_ERR);
    }
    memcpy(&old, remote, sizeof old);
    uint64_t new = w->wr.opcode == IBV_WR_ATOMIC_FETCH_AND_ADD
                   ? old + w->wr.wr.atomic.compare_add
                   : old == w->wr.wr.atomic.compare_add
                   ? w->wr.wr.atomic.swap : old;
    sched_yield();              /* What the processor does now is lost. */
    atomic_store((_Atomic uint64_t *) (void *) remote, new);
    w->length = sizeof old;
    w->result = old;
    return fake_wire != FAKE_WIRE_UP
           || scatter(qp->ibv.pd, w->sge, w->wr.num_sge, (uint8_t *) &old,
                      sizeof old, true) ? 0 : IBV_WC_LOC_PROT_ERR;
}

/* The wire is up again: says what could not be said of the oldest request of
 * 'qp', which was executed.  Returns its status. */
static int
answer(struct fake_qp *qp)
{
    struct fake_wr *w = &qp->sq[qp->sq_tail % qp->cap.max_send_wr];
    struct fake_qp *peer = fake_qps[qp->attr.dest_qp_num];

    if (w->wr.opcode == IBV_WR_RDMA_READ) {
        return peer ? do_rdma(qp, peer, w) : IBV_WC_RETRY_EXC_ERR;
    } else if (w->wr.opcode == IBV_WR_ATOMIC_CMP_AND_SWP
               || w->wr.opcode == IBV_WR_ATOMIC_FETCH_AND_ADD) {
        return scatter(qp->ibv.pd, w->sge, w->wr.num_sge,
                       (uint8_t *) &w->result, sizeof w->result, true)
               ? 0 : IBV_WC_LOC_PROT_ERR;
    }
    return 0;
}

/* Executes the oldest request of 'qp' that was not.  Returns RNR, NOT_READY,
 * or its status. */
static int
execute(struct fake_qp *qp)
{
    struct fake_wr *w = &qp->sq[qp->sq_next % qp->cap.max_send_wr];
    uint32_t n = qp->attr.dest_qp_num;
    struct fake_qp *peer = n < FAKE_MAX_QPS ? fake_qps[n] : NULL;
    int status;

    if (qp->ibv.qp_type == IBV_QPT_UD) {
        return fake_send_datagram(qp, w);
    }
    if (qp->sq_next != qp->sq_head && w->wr.opcode == IBV_WR_BIND_MW) {
        return fake_mw_bind(qp, w);
    } else if (qp->sq_next != qp->sq_head
               && w->wr.opcode == IBV_WR_LOCAL_INV) {
        return fake_mw_invalidate(qp, w->wr.invalidate_rkey)
               ? 0 : IBV_WC_MW_BIND_ERR;
    }
    if (qp->sq_next != qp->sq_head && w->length > fake_limits.max_msg_size) {
        return IBV_WC_LOC_LEN_ERR;
    }
    if (fake_wire == FAKE_WIRE_CUT || qp->sq_next == qp->sq_head
        || MIN(w->length, 128u << qp->attr.path_mtu) > fake_wire_mtu
        || !peer || peer->attr.dest_qp_num != qp->ibv.qp_num
        || peer->ibv.state < IBV_QPS_RTR || peer->ibv.state == IBV_QPS_ERR) {
        return qp->ibv.qp_type == IBV_QPT_UC ? 0 : NOT_READY;
    }
    switch ((int) w->wr.opcode) {
    case IBV_WR_RDMA_WRITE:
    case IBV_WR_RDMA_WRITE_WITH_IMM:
    case IBV_WR_RDMA_READ:
        status = do_rdma(qp, peer, w);
        break;
    case IBV_WR_ATOMIC_CMP_AND_SWP:
    case IBV_WR_ATOMIC_FETCH_AND_ADD:
        status = do_atomic(qp, peer, w);
        break;
    default:
        status = do_send(qp, peer, w);
        break;
    }
    if (status >= 0 && peer->ibv.state == IBV_QPS_RTR && !peer->established) {
        peer->established = true;
        fake_event(peer->ibv.context, IBV_EVENT_COMM_EST, &peer->ibv);
    }
    if (!status) {
        uint32_t mtu = 128u << qp->attr.path_mtu;
        uint32_t n_psns = w->length ? (w->length + mtu - 1) / mtu : 1;
        qp->sq_psn = (qp->sq_psn + n_psns) & 0xffffff;
        peer->rq_psn = (peer->rq_psn + n_psns) & 0xffffff;
        fake_counts.n_sends++;
        fake_counts.n_bytes += w->length;
    }
    return status;
}

/* The oldest request of 'qp' could not be executed yet.  Returns false if it
 * has been tried long enough, and then failed. */
static bool
wait_more(struct fake_qp *qp, int why, uint64_t now)
{
    uint64_t retry_ns = qp->attr.timeout
                        ? UINT64_C(4096) << qp->attr.timeout : UINT64_MAX / 16;

    if (!qp->waits_ns) {
        qp->waits_ns = now;
    }
    qp->retry_ns = now + MS;
    if (why == RNR && qp->attr.rnr_retry != 7
        && ++qp->n_rnr > qp->attr.rnr_retry) {
        complete_send(qp, IBV_WC_RNR_RETRY_EXC_ERR);
    } else if (why == NOT_READY
               && now - qp->waits_ns > retry_ns * (qp->attr.retry_cnt + 1)) {
        complete_send(qp, IBV_WC_RETRY_EXC_ERR);
    } else {
        return true;
    }
    set_error(qp, 0);
    return false;
}

/* Executes what can be of 'qp'. */
void
fake_run(struct fake_qp *qp)
{
    uint64_t now = fake_now_ns();

    if (qp->running) {
        return;
    }
    qp->running = true;
    while (qp->ibv.state == IBV_QPS_RTS && qp->sq_tail != qp->sq_head) {
        int status = qp->sq_next != qp->sq_tail && fake_wire == FAKE_WIRE_UP
                     ? answer(qp) : execute(qp);
        if (!status && fake_wire == FAKE_WIRE_ONE_WAY
            && qp->ibv.qp_type == IBV_QPT_RC) {
            qp->sq_next++;
        } else if (status < 0) {
            if (wait_more(qp, status, now)) {
                break;
            }
        } else if (qp->sq_tail != qp->sq_head) {
            complete_send(qp, status);
            if (status) {
                set_error(qp, 0);
            }
        }
    }
    qp->running = false;
}

/* On a wire that goes one way, lets the oldest request of each QP that was
 * executed be heard of: a device that is slow. */
void
fake_answer_one(void)
{
    pthread_mutex_lock(&fake_mutex);
    for (size_t i = 0; i < FAKE_MAX_QPS; i++) {
        struct fake_qp *qp = fake_qps[i];
        if (qp && qp->sq_next != qp->sq_tail) {
            complete_send(qp, answer(qp));
        }
    }
    pthread_mutex_unlock(&fake_mutex);
}

/* Tries again what waits. */
void
fake_run_waiting(uint64_t now)
{
    fake_release(now);
    for (size_t i = 0; i < FAKE_MAX_QPS; i++) {
        struct fake_qp *qp = fake_qps[i];
        if (qp && qp->waits_ns && now >= qp->retry_ns) {
            fake_run(qp);
        }
    }
}
