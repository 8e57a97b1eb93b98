/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A device that is saved and loaded, or made again after a crash.  The other
 * suites meet reloads at random in the same modes. */

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "conformance/harness/traffic.h"
#include "conformance/vm/vm-arena.h"
#include "frontend/vm/journal/records.h"

#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ)

static bool
reload(struct conf_vm *vm)
{
    int error = vm_host_reload(vm->host, NULL, NULL);

    conf_vm_follow(vm);
    return !error;
}

static bool
crash(struct conf_vm *vm)
{
    int error = vm_host_crash(vm->host);

    conf_vm_follow(vm);
    return !error;
}

static bool
exchange(const struct conf_pair *p, uint32_t seed)
{
    conf_fill(p->a->buf, 100, seed);
    return !conf_recv(p->qb, 1, p->b->buf, 100)
           && !conf_send(p->qa, 2, p->a->buf, 100)
           && conf_expect(p->b, 1, WC_SUCCESS)
           && conf_expect(p->a, 2, WC_SUCCESS)
           && conf_is_filled(p->b->buf, 100, seed);
}

static void *
reload_often(void *vm_)
{
    struct conf_vm *vm = vm_;

    for (int i = 0; i < 25; i++) {
        usleep(3000);
        pthread_mutex_lock(&vm->mutex);
        bool ok = reload(vm);
        pthread_mutex_unlock(&vm->mutex);
        if (!ok) {
            abort();
        }
    }
    return NULL;
}

struct reloaders {
    pthread_t threads[2];
    int n_running;
};

static bool
have_ended(void *reloaders)
{
    struct reloaders *r = reloaders;

    while (r->n_running
           && !pthread_tryjoin_np(r->threads[r->n_running - 1], NULL)) {
        r->n_running--;
    }
    return !r->n_running;
}

static void
test_both_ends_reload_under_traffic(void)
{
    struct reloaders r = { .n_running = 2 };
    struct traffic ts[TRAFFIC_QPS];
    struct conf_pair on = { .a = conf_ep_open(0, 8 << 20) };

    on.b = conf_ep_open(1, 8 << 20);
    REQUIRE(on.a && on.b);
    on.a->vm->stays = on.b->vm->stays = true;
    for (int i = 0; i < TRAFFIC_QPS; i++) {
        REQUIRE(traffic_open(&ts[i], i, &on));
    }
    REQUIRE(!pthread_create(&r.threads[0], NULL, reload_often, on.a->vm)
            && !pthread_create(&r.threads[1], NULL, reload_often, on.b->vm));

    bool ok = traffic_run(ts, have_ended, &r);
    while (r.n_running) {
        pthread_join(r.threads[--r.n_running], NULL);
    }
    REQUIRE(ok && traffic_is_exact(ts));
}

/* Before version 20, each of these QPs waits for the agent to lease its
 * number.  The successor has to answer such a command. */
static void
test_commands_outlive_reloads(void)
{
    enum { N_LATER_QPS = 200 }; /* Their leases reuse one session's rows. */
    struct reloaders r = { .n_running = 1 };
    int error = 0;

    fake_agent_set_hw_version(conf_agent, 15);

    struct conf_ep *ep = conf_ep_open(0, PAGE);
    REQUIRE(ep);
    struct drv_cq *cq = conf_vm_cq(ep->vm, ep->cq);
    const struct drv_qp_init init = { DRV_QP_RC, cq, cq, NULL, 1, 1, 1, true };
    REQUIRE(!pthread_create(&r.threads[0], NULL, reload_often, ep->vm));
    for (int i = 0; i < N_LATER_QPS; i += have_ended(&r)) {
        struct drv_qp qp;

        error = error ? error : vm_driver_create_qp(&ep->vm->pd, &init, &qp);
        error = error ? error : vm_driver_destroy_qp(&qp);
    }
    REQUIRE(!error);
    REQUIRE(!vm_host_device(ep->vm->host)->qps.n_used);
}

/* Returns whether the peer's WRITE of two pages by 'mr' ends with 'status'. */
static bool
peer_writes(const struct conf_pair *p, const struct drv_mr *mr, uint8_t *to,
            enum wc_status status)
{
    conf_fill(p->b->buf, 2 * PAGE, mr->rkey);
    return !conf_post(p->qb, &(struct conf_wr) {
               .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
               .sge = { conf_sge(p->b, p->b->buf, 2 * PAGE) },
               .remote_addr = (uintptr_t) to, .rkey = mr->rkey })
           && conf_expect(p->b, 0, status)
           && (status ? !*to : conf_is_filled(to, 2 * PAGE, mr->rkey));
}

/* A SEND without a receive holds the queue.  The first REG_MR behind it is
 * executed and not complete.  A fence keeps the rest from being executed. */
static void
test_fast_regions_with_requests_queued(void)
{
    struct drv_mr fast[3];
    struct drv_pd pd;
    struct arena r;

    REQUIRE(arena_open(&r) && !vm_driver_create_pd(&r.driver->kernel, &pd)
            && arena_reconnect(&r, &pd, NULL));
    r.vm->stays = r.p.b->vm->stays = true;

    uint8_t *buf = r.p.a->buf + 100;
    struct pvrdma_sq_wqe_hdr regs[3];
    for (size_t i = 0; i < 3; i++) {
        REQUIRE(!vm_driver_create_fast_mr(&pd, 4, &fast[i]));
        regs[i] = vm_driver_reg_mr(&fast[i], buf + i * 4 * PAGE, 2 * PAGE,
                                   RIGHTS, 7 + i);
    }
    regs[2].send_flags |= IBV_SEND_FENCE;
    const struct pvrdma_sq_wqe_hdr sends[] = {
        regs[0],
        { .opcode = PVRDMA_WR_SEND, .send_flags = IBV_SEND_SIGNALED },
        regs[1],
        { .opcode = PVRDMA_WR_RDMA_READ, .send_flags = IBV_SEND_SIGNALED },
        regs[2],
        { .opcode = PVRDMA_WR_LOCAL_INV, .send_flags = IBV_SEND_SIGNALED,
          .ex.invalidate_rkey = fast[0].rkey },
    };
    for (size_t i = 0; i < N_OF(sends); i++) {
        REQUIRE(!vm_driver_queue_send(r.qp, &sends[i], NULL));
    }
    REQUIRE(!vm_driver_ring_send(r.qp) && conf_expect(r.p.a, 0, WC_SUCCESS));
    REQUIRE(reload(r.vm) && peer_writes(&r.p, &fast[0], buf, WC_SUCCESS));
    REQUIRE(reload(r.vm) && !conf_recv(r.p.qb, 1, NULL, 0)
            && conf_expect(r.p.b, 1, WC_SUCCESS));
    for (size_t i = 1; i < N_OF(sends); i++) {
        REQUIRE(conf_expect(r.p.a, 0, WC_SUCCESS));
    }
    memset(buf, 0, 2 * PAGE);
    REQUIRE(reload(r.vm)
            && peer_writes(&r.p, &fast[1], buf + 4 * PAGE, WC_SUCCESS)
            && peer_writes(&r.p, &fast[2], buf + 8 * PAGE, WC_SUCCESS)
            && peer_writes(&r.p, &fast[0], buf, WC_REM_ACCESS_ERR));
}

/* The rings have wrapped, and a reload has shifted the core's indices. */
static void
test_crash_flushes_each_request_once(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;

    opts.max_send_wr = opts.max_recv_wr = 8;
    REQUIRE(conf_pair_open(&p, &opts));

    const struct conf_pair back = { .a = p.b, .b = p.a, .qa = p.qb,
                                    .qb = p.qa };
    for (uint32_t i = 0; i < 21; i++) {
        REQUIRE(exchange(&p, i) && exchange(&back, i));
        REQUIRE(i != 4 || reload(p.a->vm));
    }
    for (uint64_t i = 0; i < 8; i++) {
        REQUIRE(!conf_send(p.qa, 100 + i, p.a->buf, 8)
                && !conf_recv(p.qa, 108 + i, p.a->buf, 8));
    }
    REQUIRE(conf_quiet(p.a, 10) && crash(p.a->vm) && crash(p.a->vm));
    for (uint64_t i = 0; i < 16; i++) {
        REQUIRE(conf_expect(p.a, 100 + i, WC_WR_FLUSH_ERR));
    }
    REQUIRE(conf_quiet(p.a, 10) && conf_expect_event(p.a, EVENT_QP_FATAL));

    /* As ib_drain_qp() and a reconnection do. */
    REQUIRE(!conf_send(p.qa, 1, NULL, 0)
            && conf_expect(p.a, 1, WC_WR_FLUSH_ERR));
    conf_qp_destroy(p.a, p.qa);
    REQUIRE(conf_pair_more(&p, &p, NULL) && exchange(&p, 1));
}

static void
test_journal_does_not_grow(void)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL));
    p.a->vm->stays = true;
    for (int i = 0; i < 300; i++) {     /* 8 KiB of addresses each. */
        struct mr *mr = conf_mr(p.a, p.a->buf, p.a->size, RIGHTS);

        REQUIRE(mr && !conf_mr_dereg(p.a, mr));
    }
    struct vm_host_log log = vm_host_read_log(p.a->vm->host);
    free(log.bytes);
    REQUIRE(log.size < 400 << 10 && crash(p.a->vm));
    REQUIRE(vm_host_device(p.a->vm->host)->mrs.n_used == 1);
    REQUIRE(conf_pair_more(&p, &p, NULL) && exchange(&p, 1));
}

enum damage { FLIPPED, CUT, FOREIGN, LACKS_QP, NEWER, N_DAMAGES };

static void
damage(void *kind_, struct vm_host_log *log)
{
    enum damage kind = *(enum damage *) kind_;
    struct records records;

    records_index(&records, log->bytes, log->size);
    struct state_record *saved = (void *) records_find(&records, STATE_SAVED,
                                                       0);
    struct state_header *header = (void *) (saved + 1);
    free(records.all);

    if (kind == FLIPPED) {
        log->bytes[log->size - 100] ^= 1;
    } else if (kind == CUT) {
        saved->size -= 64;
        log->size -= 64;
    } else if (kind == FOREIGN) {
        header->magic = __builtin_bswap32(header->magic);
    } else if (kind == LACKS_QP) {
        records_index(&records, header + 1, header->size);
        ((struct state_record *) records.all[records.n - 1])->key++;
        free(records.all);
        header->checksum = records_checksum(header + 1, header->size);
    } else {
        header->version = STATE_VERSION_LAST + 1;
    }
}

/* The next successor finds all as it was, also a request in flight. */
static void
test_bad_state_is_refused(void)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL) && !conf_send(p.qa, 5, p.a->buf, 8));
    for (enum damage kind = 0; kind < N_DAMAGES; kind++) {
        int error = vm_host_reload(p.a->vm->host, damage, &kind);

        conf_vm_follow(p.a->vm);
        REQUIRE(error == (kind == NEWER ? EPROTONOSUPPORT : EBADMSG));
    }
    REQUIRE(!conf_recv(p.qb, 6, p.b->buf, 8) && conf_expect(p.b, 6, WC_SUCCESS)
            && conf_expect(p.a, 5, WC_SUCCESS) && exchange(&p, 1));
}

static void
read_version(void *versionp, struct vm_host_log *log)
{
    struct records records;

    records_index(&records, log->bytes, log->size);
    const struct state_header *header
        = (const void *) (records_find(&records, STATE_SAVED, 0) + 1);
    *(uint32_t *) versionp = header->version;
    free(records.all);
}

static uint32_t
saved_version(struct conf_vm *vm)
{
    uint32_t version = 0;
    int error = vm_host_reload(vm->host, read_version, &version);

    conf_vm_follow(vm);
    return error ? 0 : version;
}

/* Release 0.3.0 loads version 1, and would round other SGE counts up. */
static void
test_state_has_the_lowest_version(void)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL) && saved_version(p.a->vm) == 1);
    REQUIRE(conf_srq(p.a, 4, 3) && saved_version(p.a->vm) == 2);

    struct conf_opts opts = conf_default_opts();
    opts.max_sge = 5;
    struct qp *qp = conf_qp_create(p.b, &opts);
    REQUIRE(qp && saved_version(p.b->vm) == 2);
    conf_qp_destroy(p.b, qp);
    REQUIRE(saved_version(p.b->vm) == 1 && exchange(&p, 1));
}

/* An HCA has borrowed receives, which have left the guest's ring. */
static void
test_srq_keeps_its_receives_and_its_limit(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    r.vm->stays = r.p.b->vm->stays = true;

    const struct sge sge = conf_sge(r.p.a, r.p.a->buf, 64);
    struct srq *srq = conf_srq(r.p.a, 16, 1);
    REQUIRE(srq && arena_reconnect(&r, &r.vm->pd, srq));
    for (uint64_t i = 0; i < 16; i++) {
        REQUIRE(!conf_post_srq(r.p.a, srq, i, &sge, 1));
    }
    REQUIRE(!conf_srq_arm(r.p.a, srq, 4));
    for (uint64_t i = 0; i < 16; i++) {
        REQUIRE(!conf_send(r.p.qb, i, r.p.b->buf, 64)
                && conf_expect(r.p.b, i, WC_SUCCESS)
                && conf_expect(r.p.a, i, WC_SUCCESS) && reload(r.vm));
        REQUIRE(i > 11 || !r.p.a->async[EVENT_SRQ_LIMIT_REACHED]);
    }
    REQUIRE(conf_expect_event(r.p.a, EVENT_SRQ_LIMIT_REACHED));
}

static void
test_direct_copies_resume(void)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL));
    p.a->vm->stays = p.b->vm->stays = true;

    /* The case keeps only what outlives a reload in every mode. */
    const struct conf_wr write = {
        .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(p.a, p.a->buf, PAGE) },
        .remote_addr = (uintptr_t) p.b->buf, .rkey = p.b->mr->key,
    };
    REQUIRE(exchange(&p, 1) && reload(p.b->vm));

    uint64_t before = conf_count_direct(p.a);
    conf_fill(p.a->buf, PAGE, 2);
    CONF_WHILE (conf_ms(1000), conf_count_direct(p.a) == before) {
        memset(p.b->buf, 0, PAGE);
        REQUIRE(!conf_post(p.qa, &write) && conf_expect(p.a, 0, WC_SUCCESS));
    }
    REQUIRE(conf_count_direct(p.a) > before
            && conf_is_filled(p.b->buf, PAGE, 2));
}

static void
test_native_mode_stays(void)
{
    fake_agent_set_native(conf_agent, true);

    struct conf_ep *ep = conf_ep_open(0, PAGE);
    REQUIRE(ep && vm_host_reload(ep->vm->host, NULL, NULL) == EBUSY);
    REQUIRE(vm_host_has_logged(ep->vm->host, "in native mode"));
    REQUIRE(conf_qp_create(ep, NULL));
}

const struct conf_case vm_state_cases[] = {
    CASE(test_both_ends_reload_under_traffic, ON_RELOADED_VM),
    CASE(test_commands_outlive_reloads, ON_RELOADED_VM),
    CASE(test_fast_regions_with_requests_queued, ON_RELOADED_VM),
    CASE(test_crash_flushes_each_request_once, ON_RELOADED_VM),
    CASE(test_journal_does_not_grow, ON_RELOADED_VM),
    CASE(test_bad_state_is_refused, ON_RELOADED_VM),
    CASE(test_state_has_the_lowest_version, ON_RELOADED_VM),
    CASE(test_srq_keeps_its_receives_and_its_limit, ON_RELOADED_VM),
    CASE(test_direct_copies_resume, ON_VM_DIRECT),
    CASE(test_native_mode_stays, ON_VM_HCA),
    { NULL },
};
