/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/vm/vm-arena.h"

#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BUF_SIZE ((size_t) 1 << 20)

/* Gives 'r->p' a new connection.  The guest's QP is in 'pd', and has 'srq'
 * unless that is NULL. */
bool
arena_reconnect(struct arena *r, struct drv_pd *pd, struct srq *srq)
{
    const struct conf_opts opts = conf_default_opts();
    struct conf_pair *p = &r->p;
    const struct qp_init init = {
        .type = QP_RC, .send_cq = p->a->cq, .recv_cq = p->a->cq, .srq = srq,
        .max_send_wr = opts.max_send_wr, .max_recv_wr = opts.max_recv_wr,
        .max_send_sge = opts.max_sge, .max_recv_sge = opts.max_sge,
    };

    p->qa = conf_vm_create_qp(r->vm, pd, &init);
    p->qb = conf_qp_create(p->b, NULL);
    r->qp = p->qa ? conf_vm_qp(p->qa) : NULL;
    return p->qa && p->qb && conf_connect(p->qa, p->b->port, p->qb->qpn, NULL)
           && conf_connect(p->qb, p->a->port, p->qa->qpn, NULL);
}

bool
arena_open(struct arena *r)
{
    *r = (struct arena) { .p.a = conf_ep_open(0, BUF_SIZE) };
    r->p.b = conf_ep_open(1, BUF_SIZE + PAGE);
    r->witness.a = conf_ep_open(2, 2 * PAGE);
    r->witness.b = r->p.b;
    if (!r->p.a || !r->p.b || !r->witness.a) {
        return false;
    }
    r->vm = r->p.a->vm;
    r->driver = r->vm->driver;
    return arena_reconnect(r, &r->vm->pd, NULL)
           && conf_pair_more(&r->witness, &r->witness, NULL);
}

/* The same with a peer in its guest's kernel, which can invalidate keys. */
bool
arena_open_to_kernel(struct arena *r)
{
    conf_vm_kernel_ports = 1U << 1;
    bool ok = arena_open(r);
    conf_vm_kernel_ports = 0;
    return ok;
}

/* Returns true if the witness can write a page to the peer and read it
 * back. */
bool
arena_witness_works(struct arena *r)
{
    const struct conf_pair *w = &r->witness;
    uint8_t *remote = w->b->buf + BUF_SIZE;
    uint32_t seed = w->a->tail;

    conf_fill(w->a->buf, PAGE, seed);
    return !conf_write(w->qa, 1, w->a->buf, PAGE, w->b, remote)
           && !conf_post(w->qa, &(struct conf_wr) {
                  .wr_id = 2, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
                  .sge = { conf_sge(w->a, w->a->buf + PAGE, PAGE) },
                  .n_sge = 1, .remote_addr = (uintptr_t) remote,
                  .rkey = w->b->mr->key })
           && conf_expect(w->a, 1, WC_SUCCESS)
           && conf_expect(w->a, 2, WC_SUCCESS)
           && conf_is_filled(w->a->buf + PAGE, PAGE, seed);
}

/* Returns true if 'qp' is in the error state within a second. */
bool
arena_qp_fails(struct qp *qp)
{
    CONF_WHILE (conf_ms(1000), conf_state(qp) != QPS_ERR) {
        conf_pump();
    }
    return conf_state(qp) == QPS_ERR;
}

uint32_t
arena_random(uint32_t *seed)
{
    *seed = *seed * 1664525 + 1013904223;
    return *seed >> 4;
}

static void *
scribble(void *scribbler)
{
    struct scribbler *s = scribbler;
    _Atomic uint32_t *words = s->va;

    for (unsigned int i = 1; !atomic_load(&s->stop); i++) {
        _Atomic uint32_t *word = &words[arena_random(&s->seed)
                                        % (s->size / sizeof *words)];
        uint32_t old = atomic_load_explicit(word, memory_order_relaxed);
        uint32_t x = arena_random(&s->seed);
        const uint32_t values[] = { 0, UINT32_MAX, old ^ 1U << x % 32, x };

        atomic_store_explicit(word, values[x >> 20 & 3], memory_order_relaxed);
        if (i % 64 == 0) {
            sched_yield();
        }
    }
    return NULL;
}

void
scribbler_start(struct scribbler *s, void *va, size_t size, uint32_t seed)
{
    *s = (struct scribbler) { .va = va, .size = size, .seed = seed };
    if (pthread_create(&s->thread, NULL, scribble, s)) {
        abort();
    }
}

void
scribbler_stop(struct scribbler *s)
{
    atomic_store(&s->stop, true);
    pthread_join(s->thread, NULL);
}
