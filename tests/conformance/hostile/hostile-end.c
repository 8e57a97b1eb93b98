/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/hostile/hostile.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/pages.h"
#include "conformance/verbs/ud.h"
#include "ud/mcast.h"
#include "verbs/device-private.h"

#define PAGE ((size_t) getpagesize())
#define GUARD 0xa6
#define GUARD_SIZE (2 * PAGE)
#define EDGE 64u                /* Of a page, that a guard has of it. */
#define RECV_SIZE 8192u
#define N_AREAS 4
#define UD (HOSTILE_QPS - 1)

#define REMOTE_ALL (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE \
                    | ACCESS_REMOTE_READ | ACCESS_REMOTE_ATOMIC)

static const uint8_t mgid[16] = { 0xff, 0x0e, [15] = 7 };

/* Where the area with number 'i' lies. */
static uint8_t *
area_at(const struct hostile_end *end, unsigned int i)
{
    return end->map + PAGE + GUARD_SIZE + i * (HOSTILE_AREA + GUARD_SIZE)
           + EDGE;
}

static bool
map_areas(struct hostile_end *end)
{
    size_t used = pages_round_up(N_AREAS * (HOSTILE_AREA + GUARD_SIZE)
                                 + GUARD_SIZE);

    end->map_size = used + 2 * PAGE;
    end->map = mmap(NULL, end->map_size, PROT_NONE,
                    MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (end->map == MAP_FAILED
        || mprotect(end->map + PAGE, used, PROT_READ | PROT_WRITE)) {
        return false;
    }
    memset(end->map + PAGE, GUARD, used);
    end->granted = area_at(end, 0);
    end->readable = area_at(end, 1);
    end->source = area_at(end, 2);
    end->sink = area_at(end, 3);
    conf_fill(end->readable, HOSTILE_AREA, 1);
    conf_fill(end->source, HOSTILE_AREA, 2);
    end->pristine = malloc(end->map_size);
    if (end->pristine) {
        memcpy(end->pristine + PAGE, end->map + PAGE, used);
    }
    return end->pristine;
}

/* The endpoint's own buffer is a guard here: nobody may write there. */
static bool
close_buffer(struct conf_ep *ep)
{
    struct mr_extent extent = { ep->buf, ep->size };

    memset(ep->buf, GUARD, ep->size);
    mr_dereg(ep->mr);
    ep->mr = NULL;
    return !mr_reg(ep->pd, &extent, 1, (uintptr_t) ep->buf,
                   ACCESS_LOCAL_WRITE, 0, NULL, &ep->mr);
}

static struct conf_opts
qp_opts(const struct hostile_end *end, unsigned int i)
{
    struct conf_opts opts = conf_default_opts();

    opts.type = i == UD ? QP_UD : i == 2 ? QP_UC : QP_RC;
    opts.srq = i == 1 ? end->srq : NULL;
    opts.access = REMOTE_ALL;
    opts.max_send_wr = opts.max_recv_wr = 64;
    opts.max_sge = 2;
    opts.rd_atomic = opts.dest_rd_atomic = 4;
    return opts;
}

/* Opens an endpoint of 'port' for '*end', with QPs that are not connected. */
bool
hostile_end_open(struct hostile_end *end, unsigned int port)
{
    *end = (struct hostile_end) { .ep = conf_ep_open(port, PAGE) };
    if (!end->ep || !close_buffer(end->ep) || !map_areas(end)
        || srq_create(end->ep->pd, 64, 2, NULL, &end->srq)) {
        return false;
    }
    end->granted_mr = conf_mr(end->ep, end->granted, HOSTILE_AREA,
                              REMOTE_ALL);
    end->readable_mr = conf_mr(end->ep, end->readable, HOSTILE_AREA,
                               ACCESS_REMOTE_READ);
    end->local_mr[0] = conf_mr(end->ep, end->source, HOSTILE_AREA, 0);
    end->local_mr[1] = conf_mr(end->ep, end->sink, HOSTILE_AREA,
                               ACCESS_LOCAL_WRITE);
    bool ok = end->granted_mr && end->readable_mr && end->local_mr[0]
              && end->local_mr[1];
    for (unsigned int i = 0; i < HOSTILE_QPS; i++) {
        struct conf_opts opts = qp_opts(end, i);
        end->qps[i] = conf_qp_create(end->ep, &opts);
        ok = ok && end->qps[i];
    }
    return ok && !mcast_attach(end->qps[UD], mgid);
}

/* Closes all of 'end'. */
void
hostile_end_close(struct hostile_end *end)
{
    for (unsigned int i = 0; i < HOSTILE_QPS; i++) {
        conf_qp_destroy(end->ep, end->qps[i]);
    }
    srq_destroy(end->srq);
    conf_ep_close(end->ep);
    munmap(end->map, end->map_size);
    free(end->pristine);
}

static bool
connect_qp(struct hostile_end *end, const struct hostile_end *other,
           unsigned int i)
{
    struct conf_opts opts = qp_opts(end, i);

    return i == UD ? ud_ready(end->qps[i], UD_QKEY)
           : conf_connect(end->qps[i], other->ep->port, other->qps[i]->qpn,
                          &opts);
}

/* Connects the QPs of both ends, whatever state they are in.  All are reset
 * first: one that has met its peer's former self is not bound again. */
bool
hostile_ends_connect(struct hostile_end ends[2])
{
    for (unsigned int i = 0; i < 2 * HOSTILE_QPS; i++) {
        struct qp_attr reset = { .state = QPS_RESET };

        if (qp_modify(ends[i % 2].qps[i / 2], &reset, QP_STATE)) {
            return false;
        }
    }
    for (unsigned int i = 0; i < 2 * HOSTILE_QPS; i++) {
        struct hostile_end *end = &ends[i % 2];

        if (!connect_qp(end, &ends[!(i % 2)], i / 2)
            && conf_state(end->qps[i / 2]) != QPS_ERR) {
            return false;       /* What lay in the ring may fail it. */
        }
    }
    return true;
}

/* Returns the lane on which messages for 'qp' of 'end' come: those for a UD QP
 * come on any. */
struct lane *
hostile_end_lane(const struct hostile_end *end, const struct qp *qp)
{
    return atomic_load(&(qp->ud ? end->qps[0] : qp)->lane);
}

/* Stores what a datagram for the UD QP of 'end', or for its 'group', says of
 * itself, all of it right. */
void
hostile_end_deth(const struct hostile_end *end, bool group,
                 struct chan_deth *deth)
{
    *deth = (struct chan_deth) { .qkey = UD_QKEY, .hop_limit = 1 };
    if (group) {
        memcpy(deth->dgid, mgid, sizeof mgid);
    } else {
        fake_agent_gid(end->ep->port, deth->dgid);
    }
}

/* Have all QPs of 'end' their path? */
bool
hostile_end_is_bound(const struct hostile_end *end)
{
    const struct lane *limbo = device_limbo(end->ep->device);

    for (unsigned int i = 0; i < HOSTILE_QPS; i++) {
        if (hostile_end_lane(end, end->qps[i]) == limbo) {
            return false;
        }
    }
    return true;
}

/* Is one of its QPs in the error state? */
bool
hostile_end_failed(const struct hostile_end *end)
{
    for (unsigned int i = 0; i < HOSTILE_QPS; i++) {
        if (conf_state(end->qps[i]) == QPS_ERR) {
            return true;
        }
    }
    return false;
}

/* Posts a receive, to the SRQ for QP 1. */
static void
post_receive(struct hostile_end *end, unsigned int i, uint64_t random)
{
    struct sge sge = {
        (uintptr_t) end->sink + random / 8 % (HOSTILE_AREA - RECV_SIZE),
        random % 5 ? RECV_SIZE : random / 64 % 300, end->local_mr[1]->key,
    };

    if (i != 1) {
        conf_post_recv(end->qps[i], 1, &sge, 1);
        return;
    }
    spin_lock(&end->srq->rq.lock);
    struct rwqe *wqe = rq_next(&end->srq->rq);
    if (wqe) {
        wqe->wr_id = 1;
        wqe->n_sge = 1;
        wqe->sge[0] = sge;
        wqe->length = sge.length;
        rq_commit(&end->srq->rq);
    }
    spin_unlock(&end->srq->rq.lock);
}

/* A request of any kind, with any length up to that of an area. */
static struct conf_wr
some_request(const struct hostile_end *end, const struct hostile_end *other,
             uint64_t random)
{
    static const enum wr_opcode opcodes[] = {
        WR_SEND, WR_SEND_WITH_IMM, WR_SEND_WITH_INV, WR_RDMA_WRITE,
        WR_RDMA_WRITE, WR_RDMA_WRITE_WITH_IMM, WR_RDMA_READ,
        WR_ATOMIC_CMP_AND_SWP, WR_ATOMIC_FETCH_AND_ADD,
    };
    struct conf_wr wr = { .wr_id = 2, .flags = WR_SIGNALED,
                          .imm = 0x1234, .n_sge = 1 };
    uint32_t size = random % 4 ? random / 4 % 300
                    : random % 32 ? random / 4 % 9000
                    : random / 4 % (HOSTILE_AREA / 2);
    uint32_t ofs = random / 65536 % (HOSTILE_AREA / 2) & ~7u;
    bool get;

    wr.opcode = opcodes[random / 1024 % (sizeof opcodes
                                         / sizeof opcodes[0])];
    get = wr.opcode >= WR_RDMA_READ && wr.opcode <= WR_ATOMIC_FETCH_AND_ADD;
    wr.flags |= random / 4096 % 8 ? 0 : WR_FENCE;
    wr.flags |= random / 8192 % 8 ? 0 : WR_SOLICITED;
    if (wr.opcode == WR_ATOMIC_CMP_AND_SWP
        || wr.opcode == WR_ATOMIC_FETCH_AND_ADD) {
        size = 8;
        wr.compare_add = random;
    } else if (!get && size <= WR_MAX_INLINE && random / 16384 % 2) {
        wr.flags |= WR_INLINE;
    }
    wr.sge[0] = (struct sge) { (uintptr_t) (get ? end->sink : end->source)
                               + ofs, size, end->local_mr[get]->key };
    wr.remote_addr = (uintptr_t) other->granted + ofs;
    wr.rkey = other->granted_mr->key;
    if (wr.opcode == WR_RDMA_READ && random / 32768 % 2) {
        wr.remote_addr = (uintptr_t) other->readable + ofs;
        wr.rkey = other->readable_mr->key;
    }
    return wr;
}

/* A datagram of any length. */
static struct conf_wr
some_datagram(const struct hostile_end *end, const struct hostile_end *other,
              uint64_t random)
{
    uint32_t size = random / 8 % (random % 4 ? 300 : CHAN_MAX_DATAGRAM + 1);

    return (struct conf_wr) {
        .wr_id = 2, .opcode = random / 4 % 2 ? WR_SEND : WR_SEND_WITH_IMM,
        .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { { (uintptr_t) end->source, size, end->local_mr[0]->key } },
        .to = ud_to(other->ep->port, other->qps[UD]->qpn, UD_QKEY),
    };
}

/* What a program does that is none the wiser: posts what it has a mind to, and
 * polls.  Any status may come. */
void
hostile_end_work(struct hostile_end *end, const struct hostile_end *other,
                 uint64_t random)
{
    unsigned int i = random % HOSTILE_QPS;
    struct wc wc[16];

    random /= HOSTILE_QPS;
    if (random % 2) {
        post_receive(end, i, random / 2);
    } else {
        struct conf_wr wr = (i == UD ? some_datagram : some_request)(
            end, other, random / 2);
        conf_post(end->qps[i], &wr);
    }
    int n = cq_poll(end->ep->cq, 16, wc);
    for (int j = 0; j < n; j++) {
        end->n_done[wc[j].status != WC_SUCCESS]++;
    }
}

/* Is the stretch from 'from' to 'to' of 'end' as it was at first? */
static bool
is_pristine(const struct hostile_end *end, const uint8_t *from,
            const uint8_t *to)
{
    const uint8_t *before = end->pristine + (from - end->map);

    if (!memcmp(from, before, to - from)) {
        return true;
    }
    while (*from == *before) {
        from++, before++;
    }
    fprintf(stderr, "  byte %td is %#x, not %#x\n", from - end->map, *from,
            *before);
    return false;
}

/* Is everything as it was that nobody may write to? */
bool
hostile_end_is_intact(const struct hostile_end *end)
{
    return is_pristine(end, end->map + PAGE, end->granted)
           && is_pristine(end, end->granted + HOSTILE_AREA, end->sink)
           && is_pristine(end, end->sink + HOSTILE_AREA,
                          end->map + end->map_size - PAGE)
           && conf_is_byte(end->ep->buf, end->ep->size, GUARD);
}

_Atomic(struct chan_shm *) hostile_shm;

void
hostile_keep_shm(int shm_fd)
{
    struct chan_shm *old = NULL;
    struct chan_shm *p = mmap(NULL, sizeof *p, PROT_READ | PROT_WRITE,
                              MAP_SHARED, shm_fd, 0);

    CU_ASSERT(p != MAP_FAILED);
    if (p != MAP_FAILED
        && !atomic_compare_exchange_strong(&hostile_shm, &old, p)) {
        munmap(p, sizeof *p);   /* The other end's. */
    }
}

void
hostile_drop_shm(void)
{
    struct chan_shm *old = atomic_exchange(&hostile_shm, NULL);
    if (old) {
        munmap(old, sizeof *old);
    }
}

bool
hostile_end_is_dead(const struct hostile_end *end)
{
    struct lane *lane = atomic_load(&end->qps[0]->lane);

    spin_lock(&lane->lock);
    bool dead = lane->dead;
    spin_unlock(&lane->lock);
    return dead;
}

/* Where 'victim' of 'end' looks for its next message, in our view, and the
 * phase bit that it waits for; NULL if its lane is dead. */
_Atomic uint64_t *
hostile_end_next(const struct hostile_end *end, const struct qp *victim,
                 uint64_t *phasep)
{
    struct lane *lane = hostile_end_lane(end, victim);
    uintptr_t next = atomic_load(&lane->next);
    uintptr_t ofs = (next & ~(uintptr_t) 1) - (uintptr_t) lane->va;

    *phasep = (uint64_t) (next & 1) << 63;
    return next && ofs < sizeof(struct chan_shm)
           ? (void *) ((uint8_t *) atomic_load(&hostile_shm) + ofs) : NULL;
}
