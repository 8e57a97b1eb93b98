/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Posting, waiting, filling and checking. */

#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "conformance/harness/conf-vm.h"
#include "support/calm-fork.h"
#include "verbs/device-private.h"
#include "verbs/srq.h"

struct sge
conf_sge(const struct conf_ep *ep, const void *p, size_t size)
{
    return (struct sge) { (uintptr_t) p, size, ep->mr->key };
}

static int
fill_wqe(const struct qp *qp, struct swqe *wqe, const struct conf_wr *wr)
{
    wqe->wr_id = wr->wr_id;
    wqe->opcode = wr->opcode;
    wqe->flags = wr->flags;
    wqe->imm = wr->imm;
    wqe->remote_addr = wr->remote_addr;
    wqe->rkey = wr->rkey;
    wqe->compare_add = wr->compare_add;
    wqe->swap = wr->swap;
    if (wr->opcode == WR_BIND_MW) {
        wqe->mw_length = wr->mw_length;
        wqe->mw_lkey = wr->mw_lkey;
        wqe->mw_access = wr->mw_access;
    }
    if (qp->type == QP_UD) {
        wqe->to = wr->to;
        memset(wqe->dmac, 0, sizeof wqe->dmac);
    }
    wqe->length = 0;
    for (uint32_t i = 0; i < wr->n_sge; i++) {
        if (wr->flags & WR_INLINE) {
            if (wqe->length + wr->sge[i].length > WR_MAX_INLINE) {
                return EINVAL;
            }
            memcpy(wqe->data + wqe->length,
                   (const void *) (uintptr_t) wr->sge[i].addr,
                   wr->sge[i].length);
        } else {
            wqe->sge[i] = wr->sge[i];
        }
        wqe->length += wr->sge[i].length;
    }
    wqe->n_sge = wr->flags & WR_INLINE ? 0 : wr->n_sge;
    return 0;
}

/* Posts '*wr'.  Returns 0, ENOMEM if the queue is full, or EINVAL. */
int
conf_post(struct qp *qp, const struct conf_wr *wr)
{
    struct conf_ep *ep = conf_ep_of(qp);

    if (ep && ep->vm) {
        return conf_vm_post(ep->vm, qp, wr);
    }
    qp_lock(qp);
    struct swqe *wqe = sq_next(qp);
    int error = wqe ? fill_wqe(qp, wqe, wr) : ENOMEM;
    if (!error) {
        error = sq_commit(qp);
    }
    qp_unlock(qp);
    return error;
}

/* Posts a receive to 'rq'.  Returns 0 or ENOMEM. */
static int
post_to(struct rq *rq, uint64_t wr_id, const struct sge *sge, uint32_t n_sge)
{
    spin_lock(&rq->lock);
    struct rwqe *wqe = rq_next_to_post(rq);
    if (wqe) {
        wqe->wr_id = wr_id;
        wqe->n_sge = n_sge;
        wqe->length = 0;
        for (uint32_t i = 0; i < n_sge; i++) {
            wqe->sge[i] = sge[i];
            wqe->length += sge[i].length;
        }
        rq_commit(rq);
    }
    spin_unlock(&rq->lock);
    return wqe ? 0 : ENOMEM;
}

int
conf_post_recv(struct qp *qp, uint64_t wr_id, const struct sge *sge,
               uint32_t n_sge)
{
    if (atomic_load(&qp->state) == QPS_RESET) {
        return EINVAL;          /* As the front end has it. */
    }
    struct conf_ep *ep = conf_ep_of(qp);
    if (ep && ep->vm) {
        return conf_vm_post_recv(ep->vm, qp, wr_id, sge, n_sge);
    }
    int error = post_to(qp->rq, wr_id, sge, n_sge);
    if (!error) {
        rq_posted(qp);
    }
    return error;
}

/* Shared receive queues, which whoever makes them destroys. */

struct srq *
conf_srq(struct conf_ep *ep, uint32_t max_wr, uint32_t max_sge)
{
    struct srq *srq = NULL;

    if (ep->vm) {
        return conf_vm_create_srq(ep->vm, max_wr, max_sge);
    }
    srq_create(ep->pd, max_wr, max_sge, ep, &srq);
    return srq;
}

int
conf_srq_arm(struct conf_ep *ep, struct srq *srq, uint32_t limit)
{
    return ep->vm ? conf_vm_arm_srq(ep->vm, srq, limit)
                  : srq_arm_limit(srq, limit);
}

int
conf_srq_destroy(struct conf_ep *ep, struct srq *srq)
{
    return ep->vm ? conf_vm_destroy(ep->vm, srq) : srq_destroy(srq);
}

int
conf_post_srq(struct conf_ep *ep, struct srq *srq, uint64_t wr_id,
              const struct sge *sge, uint32_t n_sge)
{
    return ep->vm ? conf_vm_post_recv(ep->vm, srq, wr_id, sge, n_sge)
                  : post_to(&srq->rq, wr_id, sge, n_sge);
}

/* Posts a signaled SEND of memory of the endpoint's region. */
int
conf_send(struct qp *qp, uint64_t wr_id, const void *p, size_t size)
{
    return conf_post(qp, &(struct conf_wr) {
        .wr_id = wr_id, .opcode = WR_SEND, .flags = WR_SIGNALED,
        .sge = { conf_sge(conf_ep_of(qp), p, size) }, .n_sge = size != 0 });
}

/* The same, of a WRITE to 'at' in the region of 'to'. */
int
conf_write(struct qp *qp, uint64_t wr_id, const void *p, size_t size,
           const struct conf_ep *to, const void *at)
{
    return conf_post(qp, &(struct conf_wr) {
        .wr_id = wr_id, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
        .sge = { conf_sge(conf_ep_of(qp), p, size) }, .n_sge = size != 0,
        .remote_addr = (uintptr_t) at, .rkey = to->mr->key });
}

int
conf_recv(struct qp *qp, uint64_t wr_id, void *p, size_t size)
{
    struct sge sge = conf_sge(conf_ep_of(qp), p, size);
    return conf_post_recv(qp, wr_id, &sge, size != 0);
}

int
conf_poll(struct conf_ep *ep, struct cq *cq, int n, struct wc *wc)
{
    return ep->vm ? conf_vm_poll(ep->vm, cq, n, wc) : cq_poll(cq, n, wc);
}

int
conf_arm(struct conf_ep *ep, struct cq *cq, bool solicited_only)
{
    return ep->vm ? conf_vm_arm(ep->vm, cq, solicited_only)
                  : cq_arm(cq, solicited_only);
}

/* Polls all endpoints once. */
void
conf_pump(void)
{
    for (size_t i = 0; i < CONF_MAX_EPS; i++) {
        struct conf_ep *ep = conf_eps[i];
        if (!ep) {
            continue;
        }
        struct wc wc[16];
        uint32_t room = CONF_QUEUE - (ep->head - ep->tail);
        int n = ep->deaf || !room
                ? 0 : conf_poll(ep, ep->cq, room < 16 ? room : 16, wc);
        for (int j = 0; j < n; j++) {
            ep->queue[ep->head++ % CONF_QUEUE] = wc[j];
        }
    }
}

/* Both ends were told to go elsewhere.  Returns whether they do. */
bool
conf_arrive(void)
{
    uint64_t end = clock_now_ns() + conf_ms(5000) * CLOCK_NS_PER_MS;

    while (!fake_agent_end_old_paths(conf_agent)) {
        if (clock_now_ns() > end) {
            return false;
        }
        conf_pump();
    }
    return true;
}

/* Waits for the next completion of 'ep'. */
bool
conf_wait(struct conf_ep *ep, struct wc *wc, uint64_t timeout_ms)
{
    uint64_t deadline = clock_now_ns() + timeout_ms * CLOCK_NS_PER_MS;

    for (unsigned int i = 1; ep->head == ep->tail; i++) {
        conf_pump();
        if (i % 64 == 0) {
            sched_yield();
            if (ep->head == ep->tail && clock_now_ns() > deadline) {
                return false;
            }
        }
    }
    *wc = ep->queue[ep->tail++ % CONF_QUEUE];
    return true;
}

/* Is the next completion of 'ep' this one? */
bool
conf_expect(struct conf_ep *ep, uint64_t wr_id, enum wc_status status)
{
    struct wc wc;

    if (!conf_wait(ep, &wc, conf_ms(2000))) {
        fprintf(stderr, "  expected wr_id %llu status %d, got nothing\n",
                (unsigned long long) wr_id, status);
        return false;
    }
    if (wc.wr_id != wr_id || wc.status != status) {
        fprintf(stderr, "  expected wr_id %llu status %d, got %llu %d\n",
                (unsigned long long) wr_id, status,
                (unsigned long long) wc.wr_id, (int) wc.status);
    }
    return wc.wr_id == wr_id && wc.status == status;
}

/* Was 'event' (enum device_event) the last asynchronous one at 'ep', or is it
 * soon? */
bool
conf_expect_event(struct conf_ep *ep, uint32_t event)
{
    CONF_WHILE (conf_ms(1000), atomic_load(&ep->last_async) != event) {
        conf_pump();
        usleep(50);
    }
    return atomic_load(&ep->last_async) == event;
}

/* Sends messages from 'qp', of UC, to 'peer' until one has come: before both
 * ends know of their path there is nobody to receive it.  Nothing is under way
 * afterwards. */
bool
conf_uc_reach(struct qp *qp, struct qp *peer)
{
    struct conf_ep *to = conf_ep_of(peer);
    uint32_t n = 0;
    struct wc wc;

    do {
        if (conf_recv(peer, 0, NULL, 0)) {
            return false;
        }
        do {
            if (++n > 200
                || conf_post(qp, &(struct conf_wr) {
                    .opcode = WR_SEND_WITH_IMM, .imm = n,
                    .flags = WR_SIGNALED })
                || !conf_expect(conf_ep_of(qp), 0, WC_SUCCESS)) {
                return false;
            }
        } while (conf_quiet(to, 20));
        if (!conf_wait(to, &wc, 1) || wc.status) {
            return false;
        }
    } while (wc.imm != n);      /* One that was late. */
    return true;
}

static uint8_t
pattern(size_t i, uint32_t seed)
{
    uint32_t x = (uint32_t) i * 2654435761u + seed * 40503u;
    return (x >> 24 ^ x >> 8) | 1;      /* Never a guard byte, nor 0. */
}

void
conf_fill(uint8_t *p, size_t size, uint32_t seed)
{
    for (size_t i = 0; i < size; i++) {
        p[i] = pattern(i, seed);
    }
}

bool
conf_is_filled(const uint8_t *p, size_t size, uint32_t seed)
{
    for (size_t i = 0; i < size; i++) {
        if (p[i] != pattern(i, seed)) {
            fprintf(stderr, "  byte %zu of %zu is %#x, not %#x\n", i, size,
                    p[i], pattern(i, seed));
            return false;
        }
    }
    return true;
}

bool
conf_is_byte(const uint8_t *p, size_t size, uint8_t byte)
{
    for (size_t i = 0; i < size; i++) {
        if (p[i] != byte) {
            fprintf(stderr, "  byte %zu of %zu is %#x, not %#x\n", i, size,
                    p[i], byte);
            return false;
        }
    }
    return true;
}

/* Memory, all zeros, that processes forked from now on share with us. */
void *
conf_shared(size_t size)
{
    void *p = mmap(NULL, size, PROT_READ | PROT_WRITE,
                   MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    return p == MAP_FAILED ? NULL : p;
}

/* Runs 'run' in a process of its own, which exits with what it returns.  Its
 * endpoints are never VMs, so that VMs meet process ports. */
pid_t
conf_fork(int (*run)(void *), void *aux)
{
    fflush(NULL);
    pid_t pid = calm_fork();
    if (!pid) {
        struct conf_mode mode = *conf_mode;

        mode.vm = false;
        mode.doorbells = DOORBELLS_UNSET;
        conf_mode = &mode;
        memset(conf_eps, 0, sizeof conf_eps);   /* Not the child's. */
        _exit(run(aux));
    }
    return pid;
}

/* Does 'pid' exit with status 0 in time?  It is gone afterwards. */
bool
conf_exited(pid_t pid, uint64_t timeout_ms)
{
    uint64_t deadline = clock_now_ns() + timeout_ms * CLOCK_NS_PER_MS;
    int status;

    while (waitpid(pid, &status, WNOHANG) != pid) {
        if (clock_now_ns() > deadline) {
            conf_kill(pid);
            return false;
        }
        conf_pump();
        usleep(100);
    }
    return WIFEXITED(status) && !WEXITSTATUS(status);
}

void
conf_kill(pid_t pid)
{
    if (pid > 0) {              /* Not everybody, where fork() failed. */
        kill(pid, SIGKILL);
        waitpid(pid, NULL, 0);
    }
}

/* Does '*value' reach 'at_least' in time? */
bool
conf_until(const _Atomic uint32_t *value, uint32_t at_least,
           uint64_t timeout_ms)
{
    uint64_t deadline = clock_now_ns() + timeout_ms * CLOCK_NS_PER_MS;

    while (atomic_load(value) < at_least) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        conf_pump();
        usleep(50);
    }
    return true;
}

/* Does a SEND of 64 bytes from 'qa' to 'qb' come to a good end? */
bool
conf_roundtrip(struct conf_pair *p)
{
    return !conf_recv(p->qb, 1, p->b->buf, 64)
           && !conf_send(p->qa, 2, p->a->buf, 64)
           && conf_expect(p->a, 2, WC_SUCCESS)
           && conf_expect(p->b, 1, WC_SUCCESS);
}

/* Returns how many direct copies 'ep' has made. */
uint64_t
conf_count_direct(const struct conf_ep *ep)
{
    struct counters_memory *memory = counters_memory(ep->device->counters);
    uint64_t n = 0;

    for (int i = 0; i < COUNTERS_N_DIRECT; i++) {
        n += memory->direct[i].n_copies;
    }
    return n;
}
