/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the drivers of some devices do, and those of others do not. */

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conformance/harness/conf-mw.h"
#include "conformance/verbs/ud.h"
#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"
#include "support/fake-ibverbs/fake.h"

#define SIZE 5000

/* Opens a pair on a device that raises an event for each QP that ends. */
static bool
open_talkative(struct conf_pair *p, const struct conf_opts *opts)
{
    fake_tell_ends(true);
    return conf_pair_open(p, opts) && conf_roundtrip(p)
           && conf_path(p->qa) == PORT_PATH_HCA;
}

/* Both ends are told to leave the device.  Returns whether they do. */
static bool
leave(void)
{
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    return conf_arrive();
}

/* Do the ends of 'p' still talk, and have their programs heard of nothing? */
static bool
is_unharmed(struct conf_pair *p)
{
    return conf_roundtrip(p) && !atomic_load(&p->a->n_async)
           && !atomic_load(&p->b->n_async);
}

/* A QP that leaves is put into the error state there. */
static void
test_driver_tells_who_leaves(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_talkative(&p, NULL));
    REQUIRE(leave() && is_unharmed(&p));
}

/* Retries ran out: the QP goes on elsewhere, whether the completion is seen
 * first or the event. */
static void
test_driver_tells_who_is_lost(void)
{
    SKIP_ON_REAL_HCA();
    for (int deaf = 0; deaf < 2; deaf++) {
        struct conf_opts opts = conf_default_opts();
        struct conf_pair p;

        opts.timeout = 10;
        opts.retry_cnt = 1;
        fake_set_wire(FAKE_WIRE_UP);
        fake_agent_set_streams(conf_agent, FAKE_HCA);
        REQUIRE(open_talkative(&p, &opts));
        fake_set_wire(FAKE_WIRE_CUT);
        conf_fill(p.a->buf, SIZE, deaf);
        REQUIRE(!conf_recv(p.qb, 3, p.b->buf, SIZE));
        REQUIRE(!conf_send(p.qa, 4, p.a->buf, SIZE));
        p.a->deaf = deaf;
        REQUIRE(conf_quiet(p.b, 200));
        p.a->deaf = false;
        REQUIRE(leave());
        REQUIRE(conf_expect(p.a, 4, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf, SIZE, deaf));
        REQUIRE(is_unharmed(&p));
        conf_cleanup();
    }
}

/* A request that fails completes with its status, whatever comes first. */
static void
test_driver_tells_beside_status(void)
{
    SKIP_ON_REAL_HCA();
    for (int i = 0; i < 8; i++) {
        struct conf_pair p;

        REQUIRE(open_talkative(&p, NULL));
        struct mr *mr = conf_mr(p.b, p.b->buf, 64, ACCESS_LOCAL_WRITE);
        REQUIRE(mr != NULL);
        p.a->deaf = i % 2;
        REQUIRE(!conf_post_rdma(p.a, p.qa, WR_RDMA_WRITE, 8,
                                (uintptr_t) p.b->buf, mr->key, 3));
        REQUIRE(!conf_write(p.qa, 4, p.a->buf, 8, p.b, p.b->buf));
        REQUIRE(conf_quiet(p.b, 20));
        p.a->deaf = false;
        REQUIRE(conf_expect(p.a, 3, WC_REM_ACCESS_ERR));
        REQUIRE(conf_expect(p.a, 4, WC_WR_FLUSH_ERR));
        REQUIRE(conf_expect_event(p.b, EVENT_QP_ACCESS_ERR));
        REQUIRE(!atomic_load(&p.a->n_async));
        conf_cleanup();
    }
}

/* Has the device connected 'qp'?  Waits for it. */
static bool
is_connected(struct qp *qp)
{
    bool ok = false;

    CONF_WHILE (conf_ms(2000), !ok) {
        conf_pump();
        pthread_mutex_lock(&qp->device->mutex);
        ok = qp->shadow && qp->shadow->rtr;
        pthread_mutex_unlock(&qp->device->mutex);
    }
    return ok;
}

/* A QP that is connected to one which is gone cannot be connected anew: it
 * goes on by another path. */
static void
test_driver_cannot_reuse(void)
{
    uint64_t end = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(conf_pair_open(&p, NULL) && is_connected(p.qb));
    fake_break(FAKE_BREAK_REUSE);
    pthread_mutex_lock(&p.b->device->mutex);
    const struct shadow_qp *s = p.qb->shadow;
    const struct port_msg_hca_qp msg = {
        .channel = s->sl->channel->id, .qpn = p.qb->qpn,
        .peer_qpn = p.qa->qpn, .state = PORT_HCA_QP_MADE,
        .hca_qpn = s->peer_hca_qpn + 1, .psn = 1,
    };
    shadow_handle_qp(p.b->device, &msg);
    pthread_mutex_unlock(&p.b->device->mutex);
    while (conf_path(p.qa) != PORT_PATH_TCP
           || conf_path(p.qb) != PORT_PATH_TCP) {
        REQUIRE(clock_now_ns() < end);
        conf_pump();
    }
    REQUIRE(conf_roundtrip(&p));
}

/* A new QP need not be reset. */
static void
test_driver_takes_new_ones(void)
{
    const struct hca_qp_init init = {
        .type = QP_RC, .max_send_wr = 1, .max_recv_wr = 1, .max_send_sge = 1,
        .max_recv_sge = 1,
    };
    struct hca *hca;
    struct hca_pd *pd;
    struct hca_cq *cq;
    struct hca_qp *qp;

    SKIP_ON_REAL_HCA();
    fake_break(FAKE_BREAK_REUSE);
    REQUIRE(!hca_open(FAKE_DEVICE_NAME, 1, 1, &hca));
    REQUIRE(!hca_pd_alloc(hca, &pd) && !hca_cq_create(hca, 2, NULL, &cq));
    REQUIRE(!hca_qp_create(pd, cq, &init, &qp));
    CU_ASSERT(!hca_qp_to_init(qp, 0));
    CU_ASSERT(!hca_qp_to_init(qp, ACCESS_REMOTE_WRITE));
    CU_ASSERT(!hca_qp_to_err(qp));
    CU_ASSERT(hca_qp_to_init(qp, 0) == EINVAL);
    CU_ASSERT(!hca_qp_destroy(qp) && !hca_cq_destroy(cq)
              && !hca_pd_dealloc(pd));
    hca_close(hca);
}

/* Sends a message each way at once, and compares both. */
static bool
cross(struct conf_pair *p)
{
    struct conf_ep *eps[] = { p->a, p->b };
    struct qp *qps[] = { p->qa, p->qb };
    bool ok = true;

    for (int i = 0; i < 2; i++) {
        conf_fill(eps[i]->buf, SIZE, 7 + i);
        conf_fill(eps[i]->buf + SIZE, SIZE, 0);
        ok = ok && !conf_recv(qps[i], 1, eps[i]->buf + SIZE, SIZE)
             && !conf_send(qps[i], 1, eps[i]->buf, SIZE);
    }
    for (int i = 0; i < 2; i++) {
        ok = ok && conf_expect(eps[i], 1, WC_SUCCESS)
             && conf_expect(eps[i], 1, WC_SUCCESS)
             && conf_is_filled(eps[i]->buf + SIZE, SIZE, 8 - i);
    }
    return ok;
}

/* An iWARP device takes a QP to RTR and refuses RTS.  The pair goes on by tcp,
 * whether one end is refused or both, at its start or when it joins. */
static void
test_driver_refuses_rts(void)
{
    SKIP_ON_REAL_HCA();
    for (unsigned int i = 0; i < 4; i++) {
        uint64_t end = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;
        struct fake_limits limits = fake_default_limits();
        bool joins = i / 2, refused = false;
        struct conf_pair p;

        limits.n_refused_rts = 1 + i % 2;
        fake_set_limits(&limits);
        fake_agent_set_streams(conf_agent, joins ? FAKE_UNIX : FAKE_HCA);
        REQUIRE(conf_pair_open(&p, NULL) && cross(&p));
        if (joins) {
            fake_agent_change_path(conf_agent, FAKE_HCA);
        }
        while (!refused || conf_path(p.qa) != PORT_PATH_TCP
               || conf_path(p.qb) != PORT_PATH_TCP) {
            REQUIRE(cross(&p) && clock_now_ns() < end);
            pthread_mutex_lock(&fake_mutex);
            refused = fake_limits.n_refused_rts < limits.n_refused_rts;
            pthread_mutex_unlock(&fake_mutex);
        }
        REQUIRE(is_unharmed(&p));
        conf_cleanup();
    }
}

/* Opens a pair that may use atomic operations, on the device. */
static bool
open_atomic(struct conf_pair *p)
{
    struct conf_opts opts = conf_default_opts();

    opts.rd_atomic = opts.dest_rd_atomic = 4;
    opts.access |= ACCESS_REMOTE_ATOMIC;
    return conf_pair_open(p, &opts) && conf_roundtrip(p)
           && conf_path(p->qa) == PORT_PATH_HCA;
}

/* The first end adds to a counter of the second.  Returns true if the counter
 * and the value fetched are right. */
static bool
add(struct conf_pair *p)
{
    uint64_t *counter = (uint64_t *) (void *) p->b->buf;
    uint64_t *fetched = (uint64_t *) (void *) p->a->buf;
    struct mr *mr = conf_mr(p->b, counter, 8, ACCESS_LOCAL_WRITE
                                              | ACCESS_REMOTE_ATOMIC);
    struct conf_wr wr = {
        .wr_id = 1, .opcode = WR_ATOMIC_FETCH_AND_ADD, .flags = WR_SIGNALED,
        .n_sge = 1, .sge = { conf_sge(p->a, fetched, 8) }, .compare_add = 2,
        .remote_addr = (uintptr_t) counter, .rkey = mr ? mr->key : 0,
    };

    *counter = 40;
    return !conf_post(p->qa, &wr) && conf_expect(p->a, 1, WC_SUCCESS)
           && *counter == 42 && *fetched == 40;
}

/* The requester's device has atomic operations, and the responder's, like an
 * E810, has none.  The pair stays on the devices until it uses one. */
static void
test_driver_peer_lacks_atomics(void)
{
    struct fake_limits limits = fake_default_limits();
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    limits.n_without_atomics = 1;
    fake_set_limits(&limits);
    REQUIRE(open_atomic(&p));
    if (!hca_get_attr(p.qa->shadow->sl->link->hca)->has_atomics) {
        p = (struct conf_pair) { p.b, p.a, p.qb, p.qa };
    }
    REQUIRE(hca_get_attr(p.qa->shadow->sl->link->hca)->has_atomics);
    REQUIRE(add(&p));
    REQUIRE(conf_path(p.qa) == PORT_PATH_TCP && is_unharmed(&p));
}

/* Stores in 'mrs' the regions on the device other than the buffers of 'a' and
 * 'b', at most 'max'.  Returns their number. */
static size_t
find_own_regions(const struct conf_ep *a, const struct conf_ep *b,
                 struct ibv_mr *mrs, size_t max)
{
    size_t n = 0;

    pthread_mutex_lock(&fake_mutex);
    for (size_t i = 0; i < FAKE_MAX_MRS && n < max; i++) {
        const struct fake_mr *mr = fake_mrs[i];

        if (mr && mr->ibv.addr != a->buf && mr->ibv.addr != b->buf) {
            mrs[n++] = mr->ibv;
        }
    }
    pthread_mutex_unlock(&fake_mutex);
    return n;
}

/* ThreadSanitizer cannot follow a fork. */
#ifdef __SANITIZE_THREAD__
#define FORKS_ON_HCA NOWHERE
#else
#define FORKS_ON_HCA ON_HCA
#endif

/* After ibv_fork_init(), a child lacks every page that a region touches.  It
 * must still have the heap. */
static void
test_driver_fork_keeps_heap(void)
{
    const uintptr_t page_size = getpagesize();
    struct conf_pair p;
    struct ibv_mr mr;
    int status;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_atomic(&p) && add(&p));
    REQUIRE(find_own_regions(p.a, p.b, &mr, 1) == 1);
    const volatile uint32_t *on_heap = &p.b->pd->shadows->atomic->psn;
    uint8_t *start = (uint8_t *) mr.addr - (uintptr_t) mr.addr % page_size;
    size_t size = (uint8_t *) mr.addr + mr.length - start;

    REQUIRE(!madvise(start, size, MADV_DONTFORK));
    pid_t pid = fork();
    if (!pid) {
        _exit(*on_heap == UINT32_MAX);
    }
    REQUIRE(!madvise(start, size, MADV_DOFORK));
    REQUIRE(pid > 0 && waitpid(pid, &status, 0) == pid && !status);
}

/* The program is linked with --wrap=sysconf. */
long __real_sysconf(int name);
long __wrap_sysconf(int name);

static _Atomic long claimed_page_size;

long
__wrap_sysconf(int name)
{
    long page_size = atomic_load(&claimed_page_size);

    return name == _SC_PAGESIZE && page_size ? page_size
                                             : __real_sysconf(name);
}

/* A host with pages of 64 KiB pins, and withholds from a child, that much at a
 * time.  The buffers of datagrams fill whole pages there too. */
static void
test_driver_large_pages(void)
{
    struct ibv_mr mr;
    struct ud_pair p;

    SKIP_ON_REAL_HCA();
    fake_agent_set_native(conf_agent, true);
    atomic_store(&claimed_page_size, 65536);
    bool opened = ud_open(&p);
    atomic_store(&claimed_page_size, 0);
    REQUIRE(opened && find_own_regions(p.a, p.b, &mr, 1) == 1);
    REQUIRE(mr.length % 65536 == 0);
}

/* Does the physical QP of 'qp' have this traffic class and service level? */
static bool
has_qos(const struct qp *qp, uint8_t traffic_class, uint8_t sl)
{
    pthread_mutex_lock(&fake_mutex);
    struct ibv_ah_attr ah = fake_qps[qp->shadow->hca_qpn]->attr.ah_attr;
    pthread_mutex_unlock(&fake_mutex);
    return ah.grh.traffic_class == traffic_class && ah.sl == sl;
}

/* Tells the endpoint of 'qp' what an agent does in HCA_AGAIN. */
static void
change_qos(const struct qp *qp, uint16_t flags)
{
    pthread_mutex_lock(&qp->device->mutex);
    const struct port_msg_hca_again msg = {
        .hdr.flags = flags, .channel = qp->shadow->sl->channel->id,
    };
    shadow_handle_again(qp->device, &msg);
    pthread_mutex_unlock(&qp->device->mutex);
}

/* RC and UC QPs get the uplink's values, and keep theirs where it has 0. */
static void
test_driver_default_qos(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p, uc, own, later;

    SKIP_ON_REAL_HCA();
    fake_agent_set_qos(conf_agent, port_hca_qos(106, 3));
    REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
    REQUIRE(has_qos(p.qa, 106, 3) && has_qos(p.qb, 106, 3));

    opts.traffic_class = 32;
    REQUIRE(conf_pair_more(&p, &own, &opts) && conf_roundtrip(&own));
    REQUIRE(has_qos(own.qa, 106, 3));

    opts = conf_default_opts();
    opts.type = QP_UC;
    opts.sl = 5;
    REQUIRE(conf_pair_more(&p, &uc, &opts) && is_connected(uc.qa));
    REQUIRE(has_qos(uc.qa, 106, 3));

    change_qos(p.qa, port_hca_qos(0, 4));
    change_qos(p.qb, 0);        /* As a released agent says it. */
    opts = conf_default_opts();
    opts.traffic_class = 32;
    REQUIRE(conf_pair_more(&p, &later, &opts) && conf_roundtrip(&later));
    REQUIRE(has_qos(later.qa, 32, 4) && has_qos(later.qb, 106, 3));
    REQUIRE(is_unharmed(&p));
}

const struct conf_case hca_driver_cases[] = {
    CASE(test_driver_tells_who_leaves, ON_HCA),
    CASE(test_driver_tells_who_is_lost, ON_HCA),
    CASE(test_driver_tells_beside_status, ON_HCA),
    CASE(test_driver_cannot_reuse, ON_HCA),
    CASE(test_driver_takes_new_ones, ON_HCA),
    CASE(test_driver_refuses_rts, ON_HCA),
    CASE(test_driver_peer_lacks_atomics, ON_HCA),
    CASE(test_driver_fork_keeps_heap, FORKS_ON_HCA),
    CASE_NOT_VM(test_driver_large_pages, ON_MEMCPY, VM_CALLS_CORE),
    CASE(test_driver_default_qos, ON_HCA),
    { 0 },
};
