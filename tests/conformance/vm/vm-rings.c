/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A VM's rings: malformed entries, impossible indices, and the keys that only
 * the guest's kernel may use. */

#include <string.h>

#include "conformance/vm/vm-arena.h"

#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ)

/* Stores 'sge' as the 'i'th of the SGEs at 'sges' in a ring. */
static void
put_sge(void *sges, uint32_t i, struct sge sge)
{
    ((struct pvrdma_sge *) sges)[i] = (struct pvrdma_sge) {
        .addr = sge.addr, .length = sge.length, .lkey = sge.lkey,
    };
}

/* Posts '*send' unchecked, each SGE a copy of 'sge', between two good
 * requests.  Returns true if it fails with 'status' in its turn, and gives 'r'
 * a new connection. */
static bool
send_fails(struct arena *r, const struct pvrdma_sq_wqe_hdr *send,
           struct sge sge, enum wc_status status)
{
    struct conf_pair *p = &r->p;

    if (conf_write(p->qa, 1, p->a->buf, 8, p->b, p->b->buf)) {
        return false;
    }

    struct pvrdma_sq_wqe_hdr *entry = vm_driver_next_free(&r->qp->send);
    *entry = *send;
    entry->wr_id = 2;
    for (uint32_t i = 0; i < r->qp->send.max_sge; i++) {
        put_sge(entry + 1, i, sge);
    }
    vm_driver_produce(&r->qp->send);
    return !conf_write(p->qa, 3, p->a->buf, 8, p->b, p->b->buf)
           && conf_expect(p->a, 1, WC_SUCCESS) && conf_expect(p->a, 2, status)
           && conf_expect(p->a, 3, WC_WR_FLUSH_ERR) && arena_qp_fails(p->qa)
           && arena_reconnect(r, &r->vm->pd, NULL);
}

static void
test_guest_malformed_sends(void)
{
    static const struct pvrdma_sq_wqe_hdr bad[] = {
        { .opcode = IBV_WR_LOCAL_INV }, { .opcode = IBV_WR_BIND_MW },
        { .opcode = IBV_WR_TSO }, { .opcode = WR_REG_MR },
        { .opcode = WR_WRITTEN }, { .opcode = WR_WAS_READ },
        { .opcode = WR_MALFORMED }, { .opcode = 0x100 | PVRDMA_WR_SEND },
        { .opcode = UINT32_MAX },
        { .opcode = PVRDMA_WR_SEND, .num_sge = WR_MAX_SGE + 1 },
        { .opcode = PVRDMA_WR_SEND, .num_sge = 0x10001 },
        { .opcode = PVRDMA_WR_RDMA_WRITE, .num_sge = UINT32_MAX },
        { .opcode = PVRDMA_WR_ATOMIC_FETCH_AND_ADD },
        { .opcode = PVRDMA_WR_ATOMIC_CMP_AND_SWP },
    };
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t i = 0; i < N_OF(bad); i++) {
        REQUIRE(send_fails(&r, &bad[i], conf_sge(r.p.a, r.p.a->buf, 8),
                           WC_LOC_QP_OP_ERR));
    }
    REQUIRE(arena_witness_works(&r));
}

/* Lengths whose sum is too large, also for 32 bits. */
static void
test_guest_absurd_lengths(void)
{
    static const struct { uint32_t n, length; } absurd[] = {
        { 1, (1U << 30) + 1 }, { 1, UINT32_MAX }, { 2, 1U << 31 },
        { 16, UINT32_MAX }, { 16, 1U << 28 }, { 15, 0x11111112 },
    };
    struct pvrdma_sq_wqe_hdr send = { .opcode = PVRDMA_WR_SEND };
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t i = 0; i < N_OF(absurd); i++) {
        send.num_sge = absurd[i].n;
        REQUIRE(send_fails(&r, &send,
                           conf_sge(r.p.a, r.p.a->buf, absurd[i].length),
                           WC_LOC_QP_OP_ERR));
    }
    send.num_sge = 1;
    REQUIRE(send_fails(&r, &send,
                       (struct sge) { UINT64_MAX - 3, 8, r.p.a->mr->key },
                       WC_LOC_PROT_ERR));
    REQUIRE(arena_witness_works(&r));
}

static void
test_guest_malformed_receives(void)
{
    static const struct { uint32_t n, length; } bad[] = {
        { WR_MAX_SGE + 1, 8 }, { 0x10001, 8 }, { UINT32_MAX, 8 },
        { 16, UINT32_MAX }, { 1, UINT32_MAX },
    };
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t i = 0; i < N_OF(bad); i++) {
        struct pvrdma_rq_wqe_hdr *entry = vm_driver_next_free(&r.qp->recv);

        *entry = (struct pvrdma_rq_wqe_hdr) {
            .wr_id = 1, .num_sge = bad[i].n,
        };
        for (uint32_t j = 0; j < r.qp->recv.max_sge; j++) {
            put_sge(entry + 1, j, conf_sge(r.p.a, r.p.a->buf, bad[i].length));
        }
        vm_driver_produce(&r.qp->recv);
        REQUIRE(!conf_recv(r.p.qa, 2, r.p.a->buf, 64));
        REQUIRE(!conf_send(r.p.qb, 3, r.p.b->buf, 64));
        REQUIRE(conf_expect(r.p.b, 3, WC_REM_OP_ERR));
        REQUIRE(conf_expect(r.p.a, 1, WC_LOC_PROT_ERR));
        REQUIRE(conf_expect(r.p.a, 2, WC_WR_FLUSH_ERR));
        REQUIRE(arena_reconnect(&r, &r.vm->pd, NULL));
    }
    REQUIRE(arena_witness_works(&r));
}

/* Returns the 'i'-th index that an empty 'ring' at index 0 cannot have. */
#define N_JUMPS 4
static uint32_t
impossible_index(const struct drv_ring *ring, size_t i)
{
    const uint32_t indices[N_JUMPS] = {
        ring->n_entries + 1, 2 * ring->n_entries, 1U << 31, UINT32_MAX,
    };

    return indices[i];
}

/* Returns true if the guest gets its 'n'-th 'event', and that is about
 * 'object'. */
static bool
is_told(struct arena *r, enum device_event event, size_t n, void *object)
{
    return conf_until(&r->p.a->async[event], n, conf_ms(1000))
           && atomic_load(&r->p.a->async[event]) == n
           && (!object || atomic_load(&r->p.a->async_object) == object);
}

static void
test_guest_send_index_jumps(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t i = 0; i < N_JUMPS; i++) {
        atomic_store(r.qp->send.tail, impossible_index(&r.qp->send, i));
        REQUIRE(!vm_driver_ring_send(r.qp));
        REQUIRE(is_told(&r, EVENT_QP_FATAL, i + 1, r.p.qa));
        REQUIRE(conf_state(r.p.qa) == QPS_ERR);
        REQUIRE(!vm_driver_ring_send(r.qp));
        REQUIRE(conf_quiet(r.p.a, 2));
        REQUIRE(arena_reconnect(&r, &r.vm->pd, NULL));
    }
    REQUIRE(vm_host_has_logged(r.vm->host, "impossible index"));
    REQUIRE(arena_witness_works(&r));
}

/* Returns true if a SEND to the guest fails. */
static bool
peer_fails(struct arena *r)
{
    struct wc wc;

    return !conf_send(r->p.qb, 3, r->p.b->buf, 64)
           && conf_wait(r->p.b, &wc, conf_ms(1000)) && wc.status;
}

static void
test_guest_recv_index_jumps(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t i = 0; i < N_JUMPS; i++) {
        atomic_store(r.qp->recv.tail, impossible_index(&r.qp->recv, i));
        REQUIRE(peer_fails(&r));
        REQUIRE(is_told(&r, EVENT_QP_FATAL, i + 1, r.p.qa));
        REQUIRE(arena_reconnect(&r, &r.vm->pd, NULL));
    }
    REQUIRE(arena_witness_works(&r));
}

static void
test_guest_srq_index_jumps(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t i = 0; i < N_JUMPS; i++) {
        struct srq *srq = conf_srq(r.p.a, 8, 1);

        REQUIRE(srq && arena_reconnect(&r, &r.vm->pd, srq));
        struct drv_ring *ring = &conf_vm_srq(r.vm, srq)->ring;
        atomic_store(ring->tail, impossible_index(ring, i));
        REQUIRE(peer_fails(&r));
        REQUIRE(is_told(&r, EVENT_SRQ_ERR, i + 1, NULL));
        REQUIRE(arena_qp_fails(r.p.qa));

        /* A possible index does not mend the SRQ. */
        atomic_store(ring->tail, 0);
        REQUIRE(arena_reconnect(&r, &r.vm->pd, srq) && peer_fails(&r));
    }
    REQUIRE(arena_witness_works(&r));
}

/* A CQ whose guest claims to have taken what was never there has no room. */
static void
test_guest_cq_index_jumps(void)
{
    for (size_t i = 0; i < N_JUMPS; i++) {
        struct arena r;

        REQUIRE(arena_open(&r));
        r.p.a->deaf = true;
        struct drv_ring *ring = &conf_vm_cq(r.vm, r.p.a->cq)->ring;
        atomic_store(ring->head, i ? impossible_index(ring, i) : 1);
        REQUIRE(!conf_write(r.p.qa, 1, r.p.a->buf, 8, r.p.b, r.p.b->buf));
        REQUIRE(is_told(&r, EVENT_CQ_ERR, 1, NULL));
        REQUIRE(arena_qp_fails(r.p.qa));
        REQUIRE(arena_witness_works(&r));
        conf_cleanup();
    }
}

/* Indices, opcodes, keys and lengths change under traffic. */
static void
test_guest_scribbles(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    struct conf_pair *p = &r.p;
    p->a->deaf = true;
    for (uint32_t round = 0; round < 8; round++) {
        const struct drv_ring *ring = round == 7
                                      ? &conf_vm_cq(r.vm, p->a->cq)->ring
                                      : round % 2 ? &r.qp->recv : &r.qp->send;
        uint64_t end = clock_now_ns() + 40 * CLOCK_NS_PER_MS;
        struct scribbler s;

        if (round < 5) {
            scribbler_start(&s, ring->entries,
                            (size_t) ring->n_entries * ring->stride, round);
        } else {
            scribbler_start(&s, (void *) ring->tail, 8, round);
        }
        for (int i = 0; i < 200 && clock_now_ns() < end; i++) {
            conf_write(p->qa, 1, p->a->buf, 100, p->b, p->b->buf);
            conf_recv(p->qa, 2, p->a->buf, 100);
            conf_send(p->qb, 3, p->b->buf, 100);
            conf_recv(p->qb, 4, p->b->buf, 100);
            conf_arm(p->a, p->a->cq, false);
            conf_pump();
        }
        scribbler_stop(&s);
        REQUIRE(!conf_vm_destroy(r.vm, p->qa));
        conf_qp_destroy(p->b, p->qb);
        REQUIRE(arena_witness_works(&r));
        REQUIRE(round == 7 || arena_reconnect(&r, &r.vm->pd, NULL));
    }
}

/* What a kernel user, such as NVMe, has. */
struct kernel_user {
    struct drv_pd pd;
    struct drv_mr dma, fast;
};

static bool
kernel_user_open(struct arena *r, struct kernel_user *k)
{
    return !vm_driver_create_pd(&r->driver->kernel, &k->pd)
           && !vm_driver_create_dma_mr(&k->pd, &k->dma)
           && !vm_driver_create_fast_mr(&k->pd, 8, &k->fast);
}

/* Returns the status of the peer's WRITE of 'size' bytes to 'addr', or -1. */
static int
peer_writes(struct arena *r, uint64_t addr, uint32_t rkey, size_t size)
{
    struct wc wc;

    return !conf_post(r->p.qb, &(struct conf_wr) {
               .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
               .sge = { conf_sge(r->p.b, r->p.b->buf, size) },
               .remote_addr = addr, .rkey = rkey })
           && conf_wait(r->p.b, &wc, conf_ms(2000)) ? (int) wc.status : -1;
}

/* The sequence of an NVMe read, several times over with one region. */
static void
test_guest_kernel_registers(void)
{
    const size_t size = 5 * PAGE;
    struct kernel_user k;
    struct arena r;
    struct wc wc;

    REQUIRE(arena_open_to_kernel(&r) && kernel_user_open(&r, &k));
    REQUIRE(arena_reconnect(&r, &k.pd, NULL));
    const struct sge sge = { vm_ram_bus_addr(&r.driver->ram, r.p.a->buf), 64,
                             k.dma.lkey };
    uint8_t *data = r.p.a->buf + 100;
    for (uint8_t tag = 1; tag < 5; tag++) {
        data += 8 * PAGE;
        struct pvrdma_sq_wqe_hdr reg = vm_driver_reg_mr(&k.fast, data, size,
                                                        RIGHTS, tag);
        REQUIRE(!vm_driver_post_send(r.qp, &reg, NULL));
        REQUIRE(conf_wait(r.p.a, &wc, conf_ms(2000)));
        REQUIRE(!wc.status && wc.opcode == WC_REG_MR);

        conf_fill(r.p.b->buf, size, tag);
        REQUIRE(!peer_writes(&r, (uintptr_t) data, k.fast.rkey, size));
        REQUIRE(conf_is_filled(data, size, tag) && !data[-1] && !data[size]);

        REQUIRE(!conf_post_recv(r.p.qa, 1, &sge, 1));
        REQUIRE(!conf_post(r.p.qb, &(struct conf_wr) {
            .opcode = WR_SEND_WITH_INV, .imm = k.fast.rkey, .n_sge = 1,
            .sge = { conf_sge(r.p.b, r.p.b->buf, 64) } }));
        REQUIRE(conf_wait(r.p.a, &wc, conf_ms(2000)));
        REQUIRE(!wc.status && wc.wc_flags == WC_WITH_INV);
        REQUIRE(wc.imm == k.fast.rkey && conf_is_filled(r.p.a->buf, 64, tag));
    }
    REQUIRE(peer_writes(&r, (uintptr_t) data, k.fast.rkey, 8)
            == WC_REM_ACCESS_ERR);

    /* The DMA region gives peers nothing. */
    REQUIRE(arena_reconnect(&r, &k.pd, NULL));
    REQUIRE(peer_writes(&r, sge.addr, k.dma.rkey, 8) == WC_REM_ACCESS_ERR);
}

/* A program that learns the kernel's keys can do nothing with them. */
static void
test_guest_program_uses_kernel_keys(void)
{
    struct kernel_user k;
    struct arena r;

    REQUIRE(arena_open(&r) && kernel_user_open(&r, &k));
    const struct sge dma = { vm_ram_bus_addr(&r.driver->ram, r.p.a->buf), 64,
                             k.dma.lkey };
    struct pvrdma_sq_wqe_hdr send = vm_driver_reg_mr(&k.fast, r.p.a->buf, PAGE,
                                                     RIGHTS, 1);
    REQUIRE(send_fails(&r, &send, dma, WC_LOC_QP_OP_ERR));
    send = (struct pvrdma_sq_wqe_hdr) {
        .opcode = PVRDMA_WR_SEND, .num_sge = 1,
    };
    REQUIRE(send_fails(&r, &send, dma, WC_LOC_PROT_ERR));

    conf_fill(r.p.b->buf, 64, 1);
    REQUIRE(!conf_post_recv(r.p.qa, 1, &dma, 1));
    REQUIRE(!conf_send(r.p.qb, 2, r.p.b->buf, 64));
    REQUIRE(conf_expect(r.p.a, 1, WC_LOC_PROT_ERR));
    REQUIRE(conf_is_byte(r.p.a->buf, 64, 0));
    REQUIRE(arena_witness_works(&r));
}

/* A program's doorbell does not reach a QP of the kernel. */
static void
test_guest_program_rings_for_kernel(void)
{
    const struct pvrdma_sq_wqe_hdr send = {
        .wr_id = 1, .opcode = PVRDMA_WR_RDMA_WRITE,
        .send_flags = IBV_SEND_SIGNALED,
    };
    struct kernel_user k;
    struct arena r;

    REQUIRE(arena_open(&r) && kernel_user_open(&r, &k));
    REQUIRE(arena_reconnect(&r, &k.pd, NULL));
    REQUIRE(!vm_driver_post_send(r.qp, &send, NULL));
    REQUIRE(conf_expect(r.p.a, 1, WC_SUCCESS));

    REQUIRE(!vm_driver_queue_send(r.qp, &send, NULL));
    REQUIRE(!vm_driver_doorbell(&r.vm->context, PVRDMA_UAR_QP_OFFSET,
                                PVRDMA_UAR_QP_SEND | r.qp->handle));
    REQUIRE(conf_quiet(r.p.a, 20));
    REQUIRE(!vm_driver_ring_send(r.qp));
    REQUIRE(conf_expect(r.p.a, 1, WC_SUCCESS));
}

/* The kernel's REG_MR with each member wrong. */
static void
test_guest_malformed_registrations(void)
{
    struct kernel_user k;
    struct arena r;

    REQUIRE(arena_open(&r) && kernel_user_open(&r, &k));
    const struct pvrdma_sq_wqe_hdr good =
        vm_driver_reg_mr(&k.fast, r.p.a->buf, 2 * PAGE, RIGHTS, 1);
    struct pvrdma_sq_wqe_hdr bad[] = {
        good, good, good, good, good, good, good, good,
    };
    bad[0].wr.fast_reg.page_list_len = 9;
    bad[1].wr.fast_reg.page_list_len = UINT32_MAX;
    bad[2].wr.fast_reg.length = 2 * PAGE + 1;
    bad[3].wr.fast_reg.page_shift = 64;
    bad[4].wr.fast_reg.pl_pdir_dma = ARENA_HOLE;
    bad[5].wr.fast_reg.rkey = k.dma.lkey;
    bad[6].wr.fast_reg.rkey = r.p.a->mr->key;
    bad[7].wr.fast_reg.iova_start = UINT64_MAX - PAGE + 1;
    for (size_t i = 0; i <= N_OF(bad); i++) {
        bool is_bad = i < N_OF(bad);
        struct wc wc;

        REQUIRE(arena_reconnect(&r, &k.pd, NULL));
        REQUIRE(!vm_driver_post_send(r.qp, is_bad ? &bad[i] : &good, NULL));
        REQUIRE(conf_wait(r.p.a, &wc, conf_ms(2000)));
        REQUIRE((wc.status != WC_SUCCESS) == is_bad);
    }
    REQUIRE(arena_witness_works(&r));
}

const struct conf_case vm_ring_cases[] = {
    CASE(test_guest_malformed_sends, ON_VM),
    CASE(test_guest_absurd_lengths, ON_VM),
    CASE(test_guest_malformed_receives, ON_ANY_VM),
    CASE(test_guest_send_index_jumps, ON_VM),
    CASE(test_guest_recv_index_jumps, ON_VM),
    CASE(test_guest_srq_index_jumps, ON_VM),
    CASE(test_guest_cq_index_jumps, ON_VM),
    CASE(test_guest_scribbles, RACING(ON_ANY_VM)),
    CASE(test_guest_kernel_registers, ON_ANY_VM),
    CASE(test_guest_program_uses_kernel_keys, ON_VM),
    CASE(test_guest_program_rings_for_kernel, ON_VM | NOT_MAPPED),
    CASE(test_guest_malformed_registrations, ON_VM),
    { 0 },
};
