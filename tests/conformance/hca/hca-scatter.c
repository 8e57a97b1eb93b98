/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A provider that copies small payloads to the address of an SGE, as a pointer
 * and whatever its key, as mlx5 does.  The cases name 'victim', memory of this
 * process that no region has, as that address. */

#include <string.h>

#include "conformance/harness/conf-vm.h"
#include "support/fake-ibverbs/fake.h"
#include "verbs/device-private.h"

#define SIZE 24
#define GUARD 0x5a
#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ \
                | ACCESS_REMOTE_ATOMIC)

static _Alignas(4096) uint8_t victim[4096];

static bool
is_on_hca(const struct conf_pair *p)
{
    return conf_path(p->qa) == PORT_PATH_HCA;
}

/* Opens a pair on such a provider.  With 'srqp', 'b' receives by an SRQ. */
static bool
open_pair(struct conf_pair *p, struct srq **srqp)
{
    struct fake_limits limits = fake_default_limits();
    struct conf_opts opts = conf_default_opts();

    limits.copies_small = true;
    fake_set_limits(&limits);
    memset(victim, GUARD, sizeof victim);
    opts.access = RIGHTS;
    p->a = conf_ep_open(0, 65536);
    p->b = conf_ep_open(1, 65536);
    if (!p->a || !p->b) {
        return false;
    }
    p->qa = conf_qp_create(p->a, &opts);
    opts.srq = srqp ? *srqp = conf_srq(p->b, 16, 2) : NULL;
    p->qb = conf_qp_create(p->b, &opts);
    conf_fill(p->a->buf, SIZE, 1);
    return p->qa && p->qb && conf_connect(p->qa, 1, p->qb->qpn, &opts)
           && conf_connect(p->qb, 0, p->qa->qpn, &opts);
}

static void
close_srq(struct conf_pair *p, struct srq *srq)
{
    if (srq) {
        conf_qp_destroy(p->b, p->qb);
        CU_ASSERT(!conf_srq_destroy(p->b, srq));
    }
}

static int
post_recv(struct conf_pair *p, struct srq *srq, const struct sge *sges,
          uint32_t n)
{
    return srq ? conf_post_srq(p->b, srq, 1, sges, n)
               : conf_post_recv(p->qb, 1, sges, n);
}

/* Registers the first page of the buffer of 'ep' at the address of 'victim'.
 * A guest's program may name any address. */
static uint32_t
register_at_victim(struct conf_ep *ep)
{
    const struct mr_extent extent = { ep->buf, sizeof victim };
    struct mr *mr = NULL;

    if (ep->vm) {
        struct vm_driver *d = ep->vm->driver;
        struct vm_buffer *directory = vm_ram_directory(
            &d->ram, vm_ram_pages(&d->ram, ep->buf, sizeof victim), 1);
        const struct drv_command command = {
            .opcode = DRV_CREATE_MR,
            .create_mr = { .start = (uintptr_t) victim,
                           .length = sizeof victim,
                           .directory = directory->pages[0],
                           .pd = ep->vm->pd.handle, .access = RIGHTS,
                           .n_pages = 1 },
        };
        struct drv_response response;

        return vm_driver_command(d, &command, &response)
               ? 0 : response.create_mr.lkey;
    }
    if (mr_reg(ep->pd, &extent, 1, (uintptr_t) victim, RIGHTS, 0, NULL, &mr)) {
        return 0;
    }
    ep->mrs[ep->n_mrs++] = mr;
    return mr->key;
}

static void
test_scatter_receive_in_region_with_iova(void)
{
    SKIP_ON_REAL_HCA();
    for (int shared = 0; shared < 2; shared++) {
        struct srq *srq = NULL;
        struct conf_pair p;

        REQUIRE(open_pair(&p, shared ? &srq : NULL));
        uint32_t key = register_at_victim(p.b);
        REQUIRE(!post_recv(&p, srq, &(struct sge) { (uintptr_t) victim + 8,
                                                    SIZE, key }, 1));
        REQUIRE(!conf_send(p.qa, 2, p.a->buf, SIZE));
        CU_ASSERT(conf_expect(p.b, 1, WC_SUCCESS));
        CU_ASSERT(conf_expect(p.a, 2, WC_SUCCESS));
        CU_ASSERT(conf_is_filled(p.b->buf + 8, SIZE, 1));

        /* The peer still names the region by its iova. */
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = 3, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
            .sge = { conf_sge(p.a, p.a->buf, SIZE) }, .n_sge = 1,
            .remote_addr = (uintptr_t) victim + 1000, .rkey = key }));
        CU_ASSERT(conf_expect(p.a, 3, WC_SUCCESS));
        CU_ASSERT(conf_is_filled(p.b->buf + 1000, SIZE, 1));
        CU_ASSERT(is_on_hca(&p) && conf_is_byte(victim, sizeof victim, GUARD));
        close_srq(&p, srq);
        conf_cleanup();
    }
}

static void
test_scatter_responses_in_region_with_iova(void)
{
    const uint64_t before = 77;
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_pair(&p, NULL));
    const struct mr *target = conf_mr(p.a, p.a->buf, 4096, RIGHTS);
    uint32_t key = register_at_victim(p.b);
    REQUIRE(target && key);
    memcpy(p.a->buf + 64, &before, sizeof before);
    REQUIRE(!conf_post(p.qb, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
        .sge = { { (uintptr_t) victim, SIZE, key } }, .n_sge = 1,
        .remote_addr = (uintptr_t) p.a->buf, .rkey = target->key }));
    REQUIRE(!conf_post(p.qb, &(struct conf_wr) {
        .wr_id = 2, .opcode = WR_ATOMIC_FETCH_AND_ADD, .flags = WR_SIGNALED,
        .sge = { { (uintptr_t) victim + 64, 8, key } }, .n_sge = 1,
        .remote_addr = (uintptr_t) p.a->buf + 64, .rkey = target->key }));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    CU_ASSERT(conf_is_filled(p.b->buf, SIZE, 1));
    CU_ASSERT(!memcmp(p.b->buf + 64, &before, sizeof before));
    CU_ASSERT(is_on_hca(&p) && conf_is_byte(victim, sizeof victim, GUARD));
}

/* The key is none, or the address is not in its region; the SGE is the first
 * or the second; the queue is the QP's or shared. */
static void
test_scatter_invalid_receive(void)
{
    SKIP_ON_REAL_HCA();
    for (int i = 0; i < 4; i++) {
        struct srq *srq = NULL;
        struct conf_pair p;

        REQUIRE(open_pair(&p, i & 2 ? &srq : NULL));
        const struct sge sges[] = {
            conf_sge(p.b, p.b->buf, 8),
            { (uintptr_t) victim, SIZE, i & 1 ? p.b->mr->key : 0x123400 },
        };
        REQUIRE(!post_recv(&p, srq, &sges[i & 1], 2 - (i & 1)));
        REQUIRE(!conf_send(p.qa, 2, p.a->buf, SIZE));
        CU_ASSERT(conf_expect(p.b, 1, WC_LOC_PROT_ERR));
        CU_ASSERT(conf_state(p.qb) == QPS_ERR);
        CU_ASSERT(conf_is_byte(victim, sizeof victim, GUARD));
        close_srq(&p, srq);
        conf_cleanup();
    }
}

/* A guest's program deregisters the region of a receive that the HCA has. */
static void
test_scatter_after_deregistration(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_pair(&p, NULL) && conf_roundtrip(&p) && is_on_hca(&p));

    uint8_t *page = p.b->buf + 8192;
    struct mr *mr = conf_mr(p.b, page, 4096, ACCESS_LOCAL_WRITE);
    REQUIRE(mr);
    REQUIRE(!post_recv(&p, NULL, &(struct sge) { (uintptr_t) page, SIZE,
                                                 mr->key }, 1));
    for (int i = 0; i < 2000 && !atomic_load(&mr->shadows); i++) {
        conf_quiet(p.b, 5);
    }
    REQUIRE(atomic_load(&mr->shadows) && !conf_mr_dereg(p.b, mr));
    memset(page, GUARD, 4096);
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, SIZE));
    CU_ASSERT(conf_expect(p.b, 1, WC_LOC_PROT_ERR));
    CU_ASSERT(conf_is_byte(page, 4096, GUARD));
}

const struct conf_case hca_scatter_cases[] = {
    CASE(test_scatter_receive_in_region_with_iova, ON_HCA),
    CASE(test_scatter_responses_in_region_with_iova, ON_HCA),
    CASE(test_scatter_invalid_receive, ON_HCA),
    CASE(test_scatter_after_deregistration, ON_VM_HCA),
    { 0 },
};
