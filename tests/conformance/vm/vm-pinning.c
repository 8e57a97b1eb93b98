/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What waits while a guest's memory is pinned, and what must not.  The fake
 * HCA stalls a registration for as long as a case needs. */

#include <string.h>
#include <unistd.h>

#include "conformance/vm/vm-array.h"
#include "frontend/vm/vm-private.h"
#include "verbs/device-private.h"
#include "wire/port-msg-hca.h"

#define QEMU_TIMEOUT_NS (5000 * CLOCK_NS_PER_MS)
#define N_RECEIVES 20           /* More than an SRQ lends at first. */

/* A registration takes long enough for a message to overtake it. */
#define DELAY_MS 5

/* Waits until a registration is stalled. */
static bool
stalls(void)
{
    for (uint64_t i = 0; !fake_count().n_stalled && i < conf_ms(2000); i++) {
        usleep(1000);
    }
    return fake_count().n_stalled == 1;
}

/* Returns whether the mutex of 'device' can be had while a registration is
 * stalled. */
static bool
mutex_is_free(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    pthread_mutex_unlock(&device->mutex);
    return fake_count().n_stalled == 1;
}

static struct device *
core_of(const struct array *a)
{
    return vm_device_core(vm_host_device(a->host));
}

/* Returns whether a SEND of the array arrives in 'va', which is posted. */
static bool
receives(struct array *a, const uint8_t *va, uint32_t seed)
{
    conf_fill(a->buf, PAGE, seed);
    return !array_execute(a, IBV_WR_SEND, PAGE, 0, 0) && !array_guest_status(a)
           && conf_is_filled(va, PAGE, seed);
}

/* Posts a WRITE of a page in each of the first WR_MAX_SGE small blocks. */
static bool
post_wide_write(struct array *a)
{
    struct pvrdma_sge sges[WR_MAX_SGE];

    for (unsigned int i = 0; i < WR_MAX_SGE; i++) {
        const struct array_page page = array_page(a, i);

        conf_fill(page.va, PAGE, i);
        sges[i] = page.sge;
    }
    return !array_guest_post(a, WR_RDMA_WRITE, sges, WR_MAX_SGE);
}

static bool
wide_write_arrives(struct array *a)
{
    bool ok = !array_guest_status(a);

    for (unsigned int i = 0; ok && i < WR_MAX_SGE; i++) {
        ok = conf_is_filled(a->buf + i * PAGE, PAGE, i);
    }
    return ok;
}

/* Doorbells, commands and completions go on while a WRITE's memory is
 * pinned. */
static void
send_holds_nothing(struct array *a)
{
    struct drv_pd pd;
    struct drv_mr mr;

    REQUIRE(array_connect(a));
    fake_stall();
    REQUIRE(post_wide_write(a) && stalls() && mutex_is_free(core_of(a)));
    REQUIRE(post_wide_write(a));
    REQUIRE(!vm_driver_create_pd(&a->driver->kernel, &pd)
            && !vm_driver_create_dma_mr(&pd, &mr)
            && !vm_driver_destroy_mr(&mr)
            && !vm_driver_destroy(a->driver, DRV_DESTROY_PD, pd.handle));

    const struct array_page page = array_page(a, 40);
    REQUIRE(!vm_driver_post_recv(&a->qp, 1, &page.sge, 1));
    REQUIRE(receives(a, page.va, 77) && fake_count().n_stalled == 1);
    fake_resume();
    CU_ASSERT(wide_write_arrives(a) && wide_write_arrives(a));
}

static void
test_send_holds_nothing(void)
{
    array_run((struct array) { 0 }, send_holds_nothing);
    fake_agent_set_max_pinned(conf_agent, ARRAY_SOME_PINNED);
    array_run((struct array) { 0 }, send_holds_nothing);
}

/* The same for the scattered pages of a fast registration. */
static void
registration_holds_nothing(struct array *a)
{
    const struct vm_buffer *buffer = vm_ram_alloc(&a->driver->ram, 8 * PAGE);
    struct drv_mr mr;

    REQUIRE(array_connect(a) && !vm_driver_create_fast_mr(&a->pd, 8, &mr));

    const struct pvrdma_sq_wqe_hdr reg = vm_driver_reg_mr(
        &mr, buffer->va, 8 * PAGE, ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE,
        1);
    fake_stall();
    REQUIRE(!vm_driver_post_send(&a->qp, &reg, NULL) && stalls());
    REQUIRE(mutex_is_free(core_of(a)));
    fake_resume();
    conf_fill(a->buf, 8 * PAGE, 3);
    REQUIRE(!array_guest_status(a));
    REQUIRE(!array_execute(a, IBV_WR_RDMA_WRITE, 8 * PAGE,
                           reg.wr.fast_reg.iova_start, mr.rkey));
    CU_ASSERT(conf_is_filled(buffer->va, 8 * PAGE, 3));
}

static void
test_registration_holds_nothing(void)
{
    array_run((struct array) { 0 }, registration_holds_nothing);
}

/* The same for two regions whose keys a port asks for. */
static void
test_question_holds_nothing(void)
{
    struct conf_pair q;
    struct arena r;
    struct wc wc;

    SKIP_ON_REAL_HCA();
    REQUIRE(arena_open(&r) && arena_witness_works(&r));
    const struct conf_pair *p = &r.p;
    uint8_t *second = p->a->buf + PAGE;
    const struct mr *mr = conf_mr(p->a, second, PAGE,
                                  ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE);
    REQUIRE(mr && conf_pair_more(p, &q, NULL));
    conf_fill(p->b->buf, PAGE, 4);
    fake_stall();
    CU_ASSERT(!conf_write(p->qb, 1, p->b->buf, PAGE, p->a, p->a->buf));
    CU_ASSERT(stalls() && mutex_is_free(p->a->device));
    CU_ASSERT(!conf_post(q.qb, &(struct conf_wr) {
        .wr_id = 2, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
        .sge = { conf_sge(p->b, p->b->buf, PAGE) }, .n_sge = 1,
        .remote_addr = (uintptr_t) second, .rkey = mr->key }));
    CU_ASSERT(conf_quiet(p->b, 50));
    fake_resume();
    for (int i = 0; i < 2; i++) {
        CU_ASSERT(conf_wait(p->b, &wc, conf_ms(2000)) && !wc.status);
    }
    CU_ASSERT(conf_is_filled(p->a->buf, PAGE, 4));
    CU_ASSERT(conf_is_filled(second, PAGE, 4));
}

/* Checks the mutex of 'device_' during a stall, and then ends the stall. */
static void *
resume_later(void *device_)
{
    bool ok = stalls() && (!device_ || mutex_is_free(device_));

    usleep(20000);
    fake_resume();
    return ok ? device_ : NULL;
}

/* A region needs its key at once in native mode, but not the mutex. */
static void
command_leaves_mutex(struct array *a)
{
    const struct vm_buffer *buffer = vm_ram_alloc(&a->driver->ram, PAGE);
    void *result = NULL;
    pthread_t thread;
    struct drv_mr mr;

    REQUIRE(array_connect(a));
    fake_stall();
    REQUIRE(!pthread_create(&thread, NULL, resume_later, core_of(a)));
    int error = vm_driver_create_mr(&a->pd, buffer->va, PAGE,
                                    ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE,
                                    &mr);
    pthread_join(thread, &result);
    REQUIRE(!error && result);
    conf_fill(a->buf, PAGE, 5);
    REQUIRE(!array_execute(a, IBV_WR_RDMA_WRITE, PAGE, (uintptr_t) buffer->va,
                           mr.rkey));
    CU_ASSERT(conf_is_filled(buffer->va, PAGE, 5));
}

static void
test_command_leaves_mutex(void)
{
    array_run((struct array) { 0 }, command_leaves_mutex);
}

/* The same for a region that peers are told of when it is made. */
static void
test_announcement_leaves_mutex(void)
{
    void *result = NULL;
    struct conf_pair p;
    pthread_t thread;

    SKIP_ON_REAL_HCA();
    fake_agent_set_translated(conf_agent, true);
    REQUIRE(conf_pair_open(&p, NULL) && conf_roundtrip(&p));

    unsigned int n_told = fake_agent_n_keys(conf_agent, PORT_HCA_KEY_TOLD);
    fake_stall();
    REQUIRE(!pthread_create(&thread, NULL, resume_later, p.b->device));
    CU_ASSERT(conf_mr(p.b, p.b->buf, PAGE,
                      ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE) != NULL);
    pthread_join(thread, &result);
    REQUIRE(result);
    for (int i = 0; fake_agent_n_keys(conf_agent, PORT_HCA_KEY_TOLD) == n_told;
         i++) {
        REQUIRE(i < 2000 && conf_quiet(p.a, 5));
    }
}

/* Receives. */

/* Puts N_RECEIVES receives, each in a block of its own, into 'ring'. */
static void
queue_receives(struct array *a, struct drv_ring *ring, uint8_t *vas[])
{
    for (unsigned int i = 0; i < N_RECEIVES; i++) {
        const struct array_page page = array_page(a, i);
        struct pvrdma_rq_wqe_hdr *recv = vm_driver_next_free(ring);

        *recv = (struct pvrdma_rq_wqe_hdr) { .wr_id = i, .num_sge = 1 };
        memcpy(recv + 1, &page.sge, sizeof page.sge);
        vm_driver_produce(ring);
        vas[i] = page.va;
    }
}

/* Returns whether the HCA has all those receives now, and they work. */
static bool
all_receive(struct array *a, uint8_t *vas[])
{
    pthread_mutex_lock(&fake_mutex);
    const struct fake_rq *rq = fake_qps[a->qp.qpn]->rq;
    bool ok = rq->head - rq->tail == N_RECEIVES;
    pthread_mutex_unlock(&fake_mutex);

    for (unsigned int i = 0; ok && i < N_RECEIVES; i++) {
        ok = receives(a, vas[i], i);
    }
    return ok;
}

static void
list_after_connecting(struct array *a)
{
    uint8_t *vas[N_RECEIVES];

    REQUIRE(array_connect(a));
    queue_receives(a, &a->qp.recv, vas);
    REQUIRE(!vm_driver_doorbell(a->qp.context, PVRDMA_UAR_QP_OFFSET,
                                DRV_UAR_QP_RECV | a->qp.handle));
    CU_ASSERT(all_receive(a, vas));
}

static void
list_before_connecting(struct array *a)
{
    uint8_t *vas[N_RECEIVES];

    queue_receives(a, &a->qp.recv, vas);
    REQUIRE(array_connect(a));
    CU_ASSERT(all_receive(a, vas));
}

/* An SRQ keeps an eighth of its receives from the HCA. */
static void
list_in_srq(struct array *a)
{
    uint8_t *vas[N_RECEIVES];
    struct drv_srq srq;
    const struct drv_qp_init init = { .type = DRV_QP_RC, .send_cq = &a->cq,
                                      .recv_cq = &a->cq, .srq = &srq,
                                      .max_send_wr = 1 };

    REQUIRE(!vm_driver_create_srq(&a->pd, ARRAY_DEPTH, 1, &srq));
    REQUIRE(!vm_driver_create_qp(&a->pd, &init, &a->qp) && array_connect(a));
    queue_receives(a, &srq.ring, vas);
    REQUIRE(!vm_driver_doorbell(srq.context, PVRDMA_UAR_SRQ_OFFSET,
                                PVRDMA_UAR_SRQ_RECV | srq.handle));

    pthread_mutex_lock(&fake_mutex);
    const struct fake_rq *rq = fake_qps[a->qp.qpn]->rq;
    uint32_t n = rq->head - rq->tail;
    pthread_mutex_unlock(&fake_mutex);
    REQUIRE(n == N_RECEIVES - (N_RECEIVES + 6) / 8);
    for (unsigned int i = 0; i < n; i++) {
        REQUIRE(receives(a, vas[i], i));
    }
}

static void
test_receive_lists(void)
{
    fake_set_delay(DELAY_MS);
    array_run((struct array) { 0 }, list_after_connecting);
    fake_agent_set_max_pinned(conf_agent, ARRAY_SOME_PINNED);
    array_run((struct array) { 0 }, list_after_connecting);
    array_run((struct array) { 0 }, list_before_connecting);
    array_run((struct array) { 0 }, list_in_srq);
    fake_set_delay(0);
}

/* A port's peer is told to send only when the receives are on the HCA. */
static void
test_receives_before_ready(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    opts.rnr_retry = 0;
    REQUIRE(conf_pair_open(&p, &opts));

    /* This pins the source alone. */
    REQUIRE(!conf_recv(p.qa, 1, p.a->buf, PAGE));
    REQUIRE(!conf_send(p.qb, 1, p.b->buf, 0));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));

    p.qa = conf_qp_create(p.a, &opts);
    p.qb = conf_qp_create(p.b, &opts);
    REQUIRE(p.qa && p.qb && !conf_qp_init(p.qb, &opts));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, PAGE));

    conf_fill(p.a->buf, PAGE, 6);
    fake_stall();
    CU_ASSERT(!conf_qp_rtr(p.qb, p.a->port, p.qa->qpn, &opts)
              && conf_connect(p.qa, p.b->port, p.qb->qpn, &opts)
              && !conf_send(p.qa, 4, p.a->buf, PAGE) && stalls()
              && conf_quiet(p.a, 50) && mutex_is_free(p.b->device));
    fake_resume();
    CU_ASSERT(conf_expect(p.a, 4, WC_SUCCESS)
              && conf_expect(p.b, 2, WC_SUCCESS)
              && conf_is_filled(p.b->buf, PAGE, 6));
}

/* A doorbell returns in time whatever the pinning takes.  Later sends then
 * wait, because the array would answer them. */
static void
doorbell_gives_up(struct array *a)
{
    const struct array_page source = array_page(a, 0);
    const struct array_page page = array_page(a, 1);

    REQUIRE(array_connect(a));
    REQUIRE(!array_guest_post(a, WR_RDMA_WRITE, &source.sge, 1));
    REQUIRE(!array_guest_status(a));

    uint64_t n_sends = fake_count().n_sends;
    uint64_t start_ns = clock_now_ns();
    fake_stall();
    REQUIRE(!vm_driver_post_recv(&a->qp, 1, &page.sge, 1));
    CU_ASSERT(clock_now_ns() - start_ns < QEMU_TIMEOUT_NS);
    REQUIRE(!array_guest_post(a, WR_RDMA_WRITE, &source.sge, 1));
    REQUIRE(stalls() && fake_count().n_sends == n_sends);
    fake_resume();
    CU_ASSERT(!array_guest_status(a) && receives(a, page.va, 7));
}

static void
test_doorbell_gives_up(void)
{
    fake_agent_set_max_pinned(conf_agent, ARRAY_SOME_PINNED);
    array_run((struct array) { 0 }, doorbell_gives_up);
}

/* The poller holds the lock that trapped accesses need, and must not wait. */
static void
test_poller_does_not_wait(void)
{
    const struct conf_mode *usual = conf_mode;
    struct conf_mode polled = *usual;
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    polled.doorbells = DOORBELLS_POLLED;
    conf_mode = &polled;
    bool opened = conf_pair_open(&p, NULL);
    conf_mode = usual;
    REQUIRE(opened && !conf_write(p.qa, 1, p.a->buf, 0, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS) && conf_quiet(p.b, 50));

    uint32_t value;
    uint64_t start_ns = clock_now_ns();
    fake_stall();
    CU_ASSERT(!conf_recv(p.qb, 2, p.b->buf, PAGE) && stalls());
    CU_ASSERT(!vm_client_read32(&p.b->vm->driver->client, DRV_BAR_REGS,
                                DRV_REG_ERR, &value));
    CU_ASSERT(clock_now_ns() - start_ns < QEMU_TIMEOUT_NS / 2);
    fake_resume();
    conf_fill(p.a->buf, PAGE, 8);
    REQUIRE(!conf_send(p.qa, 3, p.a->buf, PAGE));
    CU_ASSERT(conf_expect(p.b, 2, WC_SUCCESS)
              && conf_is_filled(p.b->buf, PAGE, 8));
}

/* Ends and failures. */

static bool
unplug(struct array *a)
{
    return !vm_client_dma_unmap(&a->driver->client, vm_ram_bank_addr(0),
                                a->driver->ram.bank_size);
}

static bool
reset(struct array *a)
{
    return !vm_client_reset(&a->driver->client);
}

/* 'end' waits for the registration that it meets, which is then undone. */
static void
end_while_pinning(struct array *a, bool (*end)(struct array *))
{
    const struct fake_counts before = fake_count();
    pthread_t thread;

    REQUIRE(array_connect(a));
    fake_stall();
    REQUIRE(post_wide_write(a) && stalls());
    REQUIRE(!pthread_create(&thread, NULL, resume_later, NULL));
    CU_ASSERT(end(a) && !fake_count().n_stalled);
    CONF_WHILE (conf_ms(4000), fake_count().pinned > before.pinned) {
        usleep(100);
    }
    CU_ASSERT(fake_count().pinned == before.pinned);
    CU_ASSERT(fake_count().n_mrs_made > before.n_mrs_made);
    pthread_join(thread, NULL);
}

static void
unplug_while_pinning(struct array *a)
{
    end_while_pinning(a, unplug);
}

static void
reset_while_pinning(struct array *a)
{
    end_while_pinning(a, reset);
}

static void
test_end_while_pinning(void)
{
    array_run((struct array) { 0 }, unplug_while_pinning);
    array_run((struct array) { 0 }, reset_while_pinning);
}

/* A region ends while it is pinned for a peer, who is told so. */
static void
test_deregister_while_pinning(void)
{
    struct conf_pair p;
    pthread_t thread;

    SKIP_ON_REAL_HCA();
    REQUIRE(conf_pair_open(&p, NULL) && conf_roundtrip(&p));
    struct mr *mr = conf_mr(p.b, p.b->buf, PAGE,
                            ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE);
    REQUIRE(mr);

    uint64_t pinned = fake_count().pinned;
    fake_stall();
    CU_ASSERT(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
        .sge = { conf_sge(p.a, p.a->buf, 8) }, .n_sge = 1,
        .remote_addr = (uintptr_t) p.b->buf, .rkey = mr->key }) && stalls());
    REQUIRE(!pthread_create(&thread, NULL, resume_later, NULL));
    CU_ASSERT(!conf_mr_dereg(p.b, mr) && fake_count().pinned == pinned);
    pthread_join(thread, NULL);
    CU_ASSERT(conf_expect(p.a, 1, WC_REM_ACCESS_ERR));
}

/* Leaves 'room' bytes of RLIMIT_MEMLOCK. */
static void
limit_memlock(uint64_t room)
{
    struct fake_limits limits = fake_default_limits();

    limits.max_pinned = fake_count().pinned + room;
    fake_set_limits(&limits);
}

/* The HCA's refusal leads to smaller views, then to eviction, and only then to
 * an error. */
static void
memlock_is_short(struct array *a)
{
    REQUIRE(array_connect(a));
    limit_memlock(PAGE);
    for (unsigned int i = 0; i < 4; i++) {
        const struct array_page page = array_page(a, i);

        conf_fill(page.va, PAGE, i);
        REQUIRE(!array_guest_post(a, WR_RDMA_WRITE, &page.sge, 1));
        REQUIRE(!array_guest_status(a) && conf_is_filled(a->buf, PAGE, i));
    }
    REQUIRE(post_wide_write(a));
    CU_ASSERT(array_guest_status(a) == WC_LOC_PROT_ERR);
    CU_ASSERT(array_has_problem(a, "RLIMIT_MEMLOCK"));
}

/* Several SGEs of one receive fail. */
static void
receive_is_refused(struct array *a)
{
    const struct pvrdma_sge sges[] = {
        array_page(a, 0).sge, array_page(a, 1).sge,
    };

    REQUIRE(array_connect(a));
    limit_memlock(0);
    REQUIRE(!vm_driver_post_recv(&a->qp, 1, sges, N_OF(sges)));
    CU_ASSERT(array_execute(a, IBV_WR_SEND, PAGE, 0, 0) == IBV_WC_REM_OP_ERR);
    CU_ASSERT(array_guest_status(a) == WC_LOC_PROT_ERR);
}

static void
test_memlock_is_short(void)
{
    const struct fake_limits limits = fake_default_limits();

    array_run((struct array) { 0 }, memlock_is_short);
    fake_set_limits(&limits);
    array_run((struct array) { 0 }, receive_is_refused);
}

const struct conf_case vm_pinning_cases[] = {
    CASE(test_send_holds_nothing, ON_VM_HCA | NOT_MAPPED),
    CASE(test_registration_holds_nothing, ON_VM_HCA | NOT_MAPPED),
    CASE(test_question_holds_nothing, ON_VM_HCA | NOT_MAPPED),
    CASE(test_command_leaves_mutex, ON_VM_HCA | NOT_MAPPED),
    CASE(test_announcement_leaves_mutex, ON_VM_HCA | NOT_MAPPED),
    CASE(test_receive_lists, ON_VM_HCA | NOT_MAPPED),
    CASE(test_receives_before_ready, ON_VM_HCA | NOT_MAPPED),
    CASE(test_doorbell_gives_up, ON_VM_HCA | NOT_MAPPED),
    CASE(test_poller_does_not_wait, ON_VM_HCA | NOT_MAPPED),
    CASE(test_end_while_pinning, ON_VM_HCA | NOT_MAPPED),
    CASE(test_deregister_while_pinning, ON_VM_HCA | NOT_MAPPED),
    CASE(test_memlock_is_short, ON_VM_HCA | NOT_MAPPED),
    { 0 },
};
