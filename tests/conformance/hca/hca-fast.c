/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Fast regions as windows of an HCA.
 *
 * The guest is an endpoint whose send queues are pulled and whose RAM is a
 * file.  It uses keys as a storage initiator does.  The target is a port or,
 * in native mode, a plain QP of the fake provider. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "support/fake-ibverbs/fake.h"
#include "verbs/bus.h"
#include "verbs/control.h"
#include "verbs/device-private.h"
#include "wire/counters.h"
#include "wire/port-msg-hca.h"

#define PAGE ((size_t) MR_PAGE_SIZE)
#define RAM (UINT64_C(1) << 32)
#define RAM_SIZE ((size_t) 4 << 20)
#define N_PAGES 8
#define SKIP 512                /* Bytes before an I/O in its first page. */
#define SIZE (N_PAGES * PAGE - 2 * SKIP)
#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ)
#define RXE_VENDOR_ID 0xffffff

enum target { PORT, NATIVE };
enum layout { CONTIGUOUS, SCATTERED };

/* A QP of the guest and the target's QP that it is connected to. */
struct link {
    struct qp *qp;
    struct qp *port_qp;
    struct ibv_qp *plain_qp;
};

/* The one guest and target of a case. */
static struct {
    struct conf_ep *ep;
    struct bus bus;
    struct bus_file file;       /* RAM. */
    uint64_t pages[N_PAGES];    /* The page list of the next registration. */
    uint64_t iova;              /* Its first address. */
    struct link link;           /* The current connection. */
    struct wc wc;               /* The guest's last completion. */

    /* The send ring, of one entry. */
    struct qp *_Atomic ring_qp; /* NULL if the ring is empty. */
    const struct swqe *ring_wqe;
    struct sge ring_sge;

    enum target target;
    uint8_t *buf;               /* The target's memory. */
    uint32_t buf_key;
    struct conf_ep *port;
    struct ibv_pd *plain_pd;
    struct ibv_mr *plain_mr;
    struct ibv_cq *plain_send_cq, *plain_recv_cq;
    struct ibv_qp *plain_qps[16];
    size_t n_plain_qps;
} g;

static union {
    struct bus_map map;
    uint8_t room[sizeof(struct bus_map) + sizeof(struct bus_range)];
} plugged, unplugged;

static uint8_t plain_buf[N_PAGES * PAGE];

/* Returns the number of messages about keys that the agent has passed on. */
static unsigned int
n_key_messages(void)
{
    unsigned int n = 0;

    for (int op = PORT_HCA_KEY_ASK; op <= PORT_HCA_KEY_WINDOW; op++) {
        n += fake_agent_n_keys(conf_agent, op);
    }
    return n;
}

/* Evaluates CONDITION until it holds, for a limited time. */
#define EVENTUALLY(CONDITION)                                               \
    do {                                                                    \
        uint64_t end_ = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;   \
        while (!(CONDITION) && clock_now_ns() < end_) {                     \
            conf_pump();                                                    \
            usleep(100);                                                    \
        }                                                                   \
        REQUIRE(CONDITION);                                                 \
    } while (0)

/* The guest. */

static bool
pull_send(struct qp *qp, struct swqe *wqe)
{
    if (g.ring_qp != qp) {
        return false;
    }
    memcpy(wqe, g.ring_wqe, sizeof *wqe);
    if (wqe->n_sge) {
        wqe->sge[0] = g.ring_sge;
    }
    g.ring_qp = NULL;
    return true;
}

static bool
read_pages(struct qp *qp, uint64_t page_list, uint32_t n, uint64_t pages[])
{
    memcpy(pages, g.pages, n * sizeof *pages);
    return true;
}

static const struct qp_source source = { .pull_send = pull_send,
                                         .read_pages = read_pages };

static void
post(struct swqe *wqe)
{
    wqe->flags |= WR_SIGNALED;
    g.ring_wqe = wqe;
    g.ring_qp = g.link.qp;
    qp_doorbell(g.link.qp);
    CU_ASSERT(!g.ring_qp);
}

/* Returns the status of the guest's next completion, or -1. */
static int
status(void)
{
    return conf_wait(g.ep, &g.wc, conf_ms(4000)) ? (int) g.wc.status : -1;
}

/* Returns the key of a new fast region, or 0. */
static uint32_t
fast_key(void)
{
    const struct mr_args args = { .pd = g.ep->pd, .kind = MR_FAST,
                                  .bus = &g.bus, .n_pages = N_PAGES };
    const struct mr *mr = conf_mr_of(g.ep, &args);

    return mr ? mr->key : 0;
}

/* Advances the tag of '*keyp' and posts its registration, for pages that
 * depend on the tag. */
static void
post_reg(uint32_t *keyp, enum layout layout, uint16_t access)
{
    *keyp = (*keyp & ~0xffu) | ((*keyp + 1) & 0xff);
    for (size_t i = 0; i < N_PAGES; i++) {
        size_t page = layout == CONTIGUOUS ? i : 3 * (N_PAGES - i);

        g.pages[i] = RAM + ((*keyp & 0xff) * 3 + page) * PAGE;
    }
    g.iova = g.pages[0] + SKIP;
    post(&(struct swqe) { .opcode = WR_REG_MR, .rkey = *keyp, .imm = N_PAGES,
                          .remote_addr = g.iova, .mw_length = SIZE,
                          .page_shift = MR_PAGE_SHIFT, .reg_access = access });
}

static int
reg(uint32_t *keyp, enum layout layout)
{
    post_reg(keyp, layout, RIGHTS);
    return status();
}

static void
post_inv(uint32_t key)
{
    post(&(struct swqe) { .opcode = WR_LOCAL_INV, .imm = key });
}

static int
local_inv(uint32_t key)
{
    post_inv(key);
    return status();
}

/* Posts a transfer between the last registration and the target's memory. */
static void
post_rdma(enum wr_opcode opcode, uint32_t lkey)
{
    g.ring_sge = (struct sge) { g.iova, SIZE, lkey };
    post(&(struct swqe) { .opcode = opcode, .n_sge = 1, .rkey = g.buf_key,
                          .remote_addr = (uintptr_t) g.buf });
}

/* Returns whether the last registration holds the pattern 'seed'. */
static bool
pages_hold(uint32_t seed)
{
    static uint8_t flat[N_PAGES * PAGE];

    for (size_t i = 0; i < N_PAGES; i++) {
        memcpy(&flat[i * PAGE], g.file.base + (g.pages[i] - RAM), PAGE);
    }
    return conf_is_filled(flat + SKIP, SIZE, seed);
}

static uint8_t
path(void)
{
    return conf_path(g.link.qp);
}

static uint64_t
n_refusals(enum counters_refusal kind)
{
    return atomic_load(&g.ep->device->refusals_page->n_refusals[kind]);
}

/* The target. */

static int
plain_status(struct ibv_cq *cq)
{
    uint64_t end = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;
    struct ibv_wc wc;

    while (fake_poll_cq(cq, 1, &wc) != 1) {
        if (clock_now_ns() > end) {
            return -1;
        }
        conf_pump();
    }
    return (int) wc.status;
}

static int
port_status(void)
{
    struct wc wc;

    return conf_wait(g.port, &wc, conf_ms(4000)) ? (int) wc.status : -1;
}

/* Executes a request of the target, and returns its status. */
static int
target_run(enum wr_opcode opcode, uint32_t key, uint64_t addr, uint32_t size)
{
    if (g.target == PORT) {
        return conf_post(g.link.port_qp, &(struct conf_wr) {
            .opcode = opcode, .flags = WR_SIGNALED, .n_sge = 1,
            .sge = { { (uintptr_t) g.buf, size, g.buf_key } },
            .remote_addr = addr, .rkey = key, .imm = key })
            ? -1 : port_status();
    }
    struct ibv_sge sge = { (uintptr_t) g.buf, size, g.buf_key };
    struct ibv_send_wr wr = {
        .sg_list = &sge, .num_sge = 1, .opcode = (enum ibv_wr_opcode) opcode,
        .send_flags = IBV_SEND_SIGNALED, .invalidate_rkey = key,
        .wr.rdma = { addr, key },
    };
    struct ibv_send_wr *bad;
    return fake_post_send(g.link.plain_qp, &wr, &bad)
           ? -1 : plain_status(g.plain_send_cq);
}

/* Has the target write the pattern 'seed' to the last registration. */
static bool
target_fills(uint32_t key, uint32_t seed)
{
    conf_fill(g.buf, SIZE, seed);
    return !target_run(WR_RDMA_WRITE, key, g.iova, SIZE) && pages_hold(seed);
}

static bool
target_invalidates(uint32_t key)
{
    return !conf_recv(g.link.qp, 0, g.ep->buf, 16)
           && !target_run(WR_SEND_WITH_INV, key, 0, 16) && !status()
           && g.wc.wc_flags == WC_WITH_INV && g.wc.imm == key;
}

static bool
connect_plain(const struct conf_opts *opts)
{
    struct ibv_qp_init_attr init = {
        .send_cq = g.plain_send_cq, .recv_cq = g.plain_recv_cq,
        .qp_type = IBV_QPT_RC, .cap = { 4, 4, 1, 1 },
    };
    struct ibv_qp *qp = ibv_create_qp(g.plain_pd, &init);
    struct ibv_qp_attr plain = {
        .qp_state = IBV_QPS_RTS, .dest_qp_num = g.link.qp->qpn,
        .path_mtu = IBV_MTU_1024, .qp_access_flags = RIGHTS, .rnr_retry = 7,
    };
    struct qp_attr attr = {
        .state = QPS_RTR, .path_mtu = IBV_MTU_1024, .dest_qpn = qp->qp_num,
        .max_dest_rd_atomic = 1, .has_grh = true, .dgid = FAKE_NATIVE_GID,
    };

    g.link.plain_qp = g.plain_qps[g.n_plain_qps++] = qp;
    return !ibv_modify_qp(qp, &plain, IBV_QP_STATE | IBV_QP_DEST_QPN
                          | IBV_QP_PATH_MTU | IBV_QP_ACCESS_FLAGS
                          | IBV_QP_RNR_RETRY)
           && !conf_qp_init(g.link.qp, opts)
           && !conf_modify(g.link.qp, &attr, QP_STATE | QP_AV | QP_PATH_MTU
                           | QP_DEST_QPN | QP_RQ_PSN | QP_MAX_DEST_RD_ATOMIC
                           | QP_MIN_RNR_TIMER)
           && !conf_qp_rts(g.link.qp, opts);
}

/* Connects the guest's QP to a new one of the target.  When this returns the
 * pair has a path. */
static bool
connect_qp(void)
{
    struct conf_opts opts = conf_default_opts();

    opts.timeout = 0;
    if (g.target == NATIVE) {
        return connect_plain(&opts);
    }
    g.link.port_qp = conf_qp_create(g.port, &opts);
    if (!g.link.port_qp
        || !conf_connect(g.link.qp, g.port->port, g.link.port_qp->qpn, &opts)
        || !conf_connect(g.link.port_qp, g.ep->port, g.link.qp->qpn, &opts)) {
        return false;
    }
    post(&(struct swqe) { .opcode = WR_RDMA_WRITE });
    return !status();
}

/* Makes a new connection the current one. */
static bool
reconnect(void)
{
    const struct qp_init init = {
        .type = QP_RC, .send_cq = g.ep->cq, .recv_cq = g.ep->cq,
        .max_send_wr = 16, .max_recv_wr = 16, .max_send_sge = 1,
        .max_recv_sge = 1, .source = &source,
    };

    if (qp_create(g.ep->pd, &init, &g.link.qp)) {
        return false;
    }
    g.ep->qps[g.ep->n_qps++] = g.link.qp;
    return connect_qp();
}

static bool
target_is_refused(enum wr_opcode opcode, uint32_t key, uint64_t addr,
                  uint32_t size)
{
    return target_run(opcode, key, addr, size) == WC_REM_ACCESS_ERR
           && reconnect();
}

static bool
open_target(void)
{
    if (g.target == PORT) {
        g.port = conf_ep_open(1, N_PAGES * PAGE);
        g.buf = g.port ? g.port->buf : NULL;
        g.buf_key = g.port ? g.port->mr->key : 0;
        return g.port != NULL;
    }
    struct ibv_device **list = ibv_get_device_list(NULL);
    struct ibv_context *context = ibv_open_device(list[0]);

    ibv_free_device_list(list);
    g.buf = plain_buf;
    g.plain_pd = ibv_alloc_pd(context);
    g.plain_mr = ibv_reg_mr_iova(g.plain_pd, g.buf, sizeof plain_buf,
                                 (uintptr_t) g.buf, RIGHTS);
    g.buf_key = g.plain_mr->rkey;
    g.plain_send_cq = ibv_create_cq(context, 64, NULL, NULL, 0);
    g.plain_recv_cq = ibv_create_cq(context, 64, NULL, NULL, 0);
    return true;
}

static void
close_plain(void)
{
    struct ibv_context *context = g.plain_pd->context;

    while (g.n_plain_qps) {
        ibv_destroy_qp(g.plain_qps[--g.n_plain_qps]);
    }
    ibv_destroy_cq(g.plain_send_cq);
    ibv_destroy_cq(g.plain_recv_cq);
    ibv_dereg_mr(g.plain_mr);
    ibv_dealloc_pd(g.plain_pd);
    ibv_close_device(context);
}

static bool
open_guest(void)
{
    g.file.fd = memfd_create("ram", MFD_CLOEXEC);
    if (g.file.fd < 0 || ftruncate(g.file.fd, RAM_SIZE)) {
        return false;
    }
    g.file.page_size = PAGE;
    g.file.base = mmap(NULL, RAM_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED,
                       g.file.fd, 0);
    plugged.map = (struct bus_map) { .serial = 1, .size = RAM_SIZE,
                                     .n_ranges = 1 };
    plugged.map.ranges[0] = (struct bus_range) { RAM, RAM_SIZE, g.file.base,
                                                 true, &g.file };
    atomic_store(&g.bus.map, &plugged.map);
    g.ep = conf_ep_open(0, PAGE);
    return g.file.base != MAP_FAILED && g.ep;
}

/* Runs 'test' with a connection to 'target'.  Then checks that nothing stays
 * on the HCA. */
static void
run(void (*test)(void), enum target target)
{
    SKIP_ON_REAL_HCA();
    SKIP_IF((size_t) getpagesize() != PAGE, "pages are larger than 4 KiB");

    const struct fake_counts before = fake_count();
    memset(&g, 0, sizeof g);
    g.target = target;
    fake_agent_set_streams(conf_agent, FAKE_HCA);
    fake_agent_set_native(conf_agent, target == NATIVE);
    bool ok = open_target() && open_guest() && reconnect();
    CU_ASSERT(ok);
    if (ok) {
        test();
    }
    conf_cleanup();
    if (target == NATIVE) {
        close_plain();
    }
    munmap(g.file.base, RAM_SIZE);
    close(g.file.fd);

    const struct fake_counts after = fake_count();
    CU_ASSERT_EQUAL(after.n_mws, before.n_mws);
    CU_ASSERT_EQUAL(after.n_qps, before.n_qps);
    CU_ASSERT_EQUAL(after.n_mrs, before.n_mrs);
    CU_ASSERT_EQUAL(after.n_pds, before.n_pds);
    CU_ASSERT_EQUAL(after.pinned, before.pinned);
}

static void
run_both(void (*test)(void))
{
    run(test, PORT);
    run(test, NATIVE);
}

/* The cases. */

/* Performs a storage read, which the target invalidates, and a storage write,
 * which the guest invalidates. */
static bool
read_and_write(uint32_t *keyp, enum layout layout)
{
    uint32_t seed = *keyp;

    if (reg(keyp, layout) || g.wc.opcode != WC_REG_MR
        || !target_fills(*keyp, seed) || !target_invalidates(*keyp)
        || reg(keyp, layout)) {
        return false;
    }
    conf_fill(g.file.base + (g.iova - RAM), PAGE - SKIP, ~seed);
    return !target_run(WR_RDMA_READ, *keyp, g.iova, SIZE)
           && conf_is_filled(g.buf, PAGE - SKIP, ~seed)
           && !local_inv(*keyp) && g.wc.opcode == WC_LOCAL_INV;
}

/* After a region's first use, I/O needs no agent and no registration, under
 * any tag. */
static void
contiguous(void)
{
    uint32_t keys[2] = { fast_key(), fast_key() };

    REQUIRE(read_and_write(&keys[0], CONTIGUOUS));
    REQUIRE(read_and_write(&keys[1], CONTIGUOUS));
    const struct fake_counts before = fake_count();
    unsigned int n_messages = n_key_messages();
    for (int i = 0; i < 260; i++) {
        REQUIRE(read_and_write(&keys[i % 2], CONTIGUOUS));
    }
    REQUIRE(path() == PORT_PATH_HCA);
    CU_ASSERT_EQUAL(n_key_messages(), n_messages);
    CU_ASSERT_EQUAL(fake_count().n_mrs_made, before.n_mrs_made);
    CU_ASSERT_EQUAL(fake_count().n_binds, before.n_binds + 520);
    CU_ASSERT_EQUAL(fake_count().n_mws, before.n_mws);
    CU_ASSERT_EQUAL(fake_count().n_free_invs, before.n_free_invs);
}

static void
test_fast_contiguous(void)
{
    run_both(contiguous);
}

/* Scattered pages are registered for one I/O, and the HCA moves the data. */
static void
scattered(void)
{
    uint32_t key = fast_key();

    REQUIRE(read_and_write(&key, CONTIGUOUS));
    const struct fake_counts before = fake_count();
    unsigned int n_messages = n_key_messages();
    for (int i = 0; i < 4; i++) {
        REQUIRE(read_and_write(&key, SCATTERED));
    }
    CU_ASSERT_EQUAL(n_key_messages(), n_messages);
    CU_ASSERT_EQUAL(fake_count().n_mrs_made, before.n_mrs_made + 8);
    CU_ASSERT_EQUAL(fake_count().n_bytes, before.n_bytes + 8 * SIZE + 4 * 16);
    EVENTUALLY(fake_count().pinned == before.pinned);
}

static void
test_fast_scattered(void)
{
    run_both(scattered);
}

/* The guest chains invalidation, registration and use, as Linux does. */
static void
local_key(void)
{
    uint32_t key = fast_key();

    for (uint32_t i = 0; i < 6; i++) {
        conf_fill(g.buf, SIZE, i);
        post_inv(key);
        post_reg(&key, i % 3 ? SCATTERED : CONTIGUOUS, ACCESS_LOCAL_WRITE);
        post_rdma(WR_RDMA_READ, key);
        REQUIRE(!status() && !status() && !status() && pages_hold(i));
        memset(g.buf, 0, SIZE);
        post_rdma(WR_RDMA_WRITE, key);
        REQUIRE(!status() && conf_is_filled(g.buf, SIZE, i));
    }
    REQUIRE(path() == PORT_PATH_HCA);
    post_inv(key);
    post_rdma(WR_RDMA_WRITE, key);
    REQUIRE(!status() && status() == WC_LOC_PROT_ERR);
}

static void
test_fast_local_key(void)
{
    run_both(local_key);
}

/* Returns a key whose window the target has used, registered again. */
static uint32_t
known_key(uint16_t access)
{
    uint32_t key = fast_key();

    CU_ASSERT(read_and_write(&key, CONTIGUOUS));
    post_reg(&key, CONTIGUOUS, access);
    CU_ASSERT(!status());
    return key;
}

static void
refusals(void)
{
    uint32_t key = known_key(RIGHTS);
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key ^ 1, g.iova, 8));
    key = known_key(RIGHTS);
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova - 1, 8));
    key = known_key(RIGHTS);
    REQUIRE(target_is_refused(WR_RDMA_READ, key, g.iova + 1, SIZE));
    key = known_key(ACCESS_REMOTE_READ);
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));
    key = known_key(RIGHTS);
    REQUIRE(!local_inv(key));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));

    key = known_key(RIGHTS);
    REQUIRE(target_invalidates(key) && target_invalidates(key));
    REQUIRE(read_and_write(&key, CONTIGUOUS) && !reg(&key, SCATTERED));
    REQUIRE(target_invalidates(key));

    /* The HCA never hears of a local invalidation of a free region. */
    uint64_t n_free_invs = fake_count().n_free_invs;
    REQUIRE(!local_inv(key) && fake_count().n_free_invs == n_free_invs);
    REQUIRE(target_is_refused(WR_RDMA_READ, key, g.iova, 8));
}

static void
test_fast_refusals(void)
{
    run_both(refusals);
}

/* The target's first use of a key is to invalidate it. */
static void
invalidated_unused(void)
{
    uint32_t key = fast_key();

    REQUIRE(!reg(&key, CONTIGUOUS) && target_invalidates(key));
    REQUIRE(read_and_write(&key, CONTIGUOUS) && path() == PORT_PATH_HCA);
}

static void
test_fast_invalidated_unused(void)
{
    run_both(invalidated_unused);
}

/* The guest names a window of another user of the HCA. */
static void
foreign_key(void)
{
    struct ibv_mw *mw = fake_alloc_mw(g.plain_pd, IBV_MW_TYPE_2);
    const struct fake_counts before = fake_count();
    uint32_t key = mw->rkey;

    CU_ASSERT(local_inv(key) == WC_MW_BIND_ERR && reconnect());
    CU_ASSERT(reg(&key, CONTIGUOUS) == WC_MW_BIND_ERR);
    CU_ASSERT_EQUAL(fake_count().n_binds, before.n_binds);
    CU_ASSERT_EQUAL(fake_count().n_free_invs, before.n_free_invs);
    fake_dealloc_mw(mw);
}

static void
test_fast_foreign_key(void)
{
    run(foreign_key, NATIVE);
}

/* A region that QPs register in turn stays on the HCA. */
static void
shared_in_turn(void)
{
    struct link links[2] = { g.link };
    uint32_t key = fast_key();

    REQUIRE(reconnect());
    links[1] = g.link;
    for (int i = 0; i < 4; i++) {
        g.link = links[i % 2];
        REQUIRE(read_and_write(&key, CONTIGUOUS) && path() == PORT_PATH_HCA);
    }
}

static void
test_fast_shared_in_turn(void)
{
    run_both(shared_in_turn);
}

/* One QP registers, and the target uses the key through another. */
static void
used_on_other_qp(void)
{
    uint32_t key = fast_key();

    REQUIRE(!reg(&key, CONTIGUOUS) && reconnect());
    REQUIRE(target_fills(key, 1) && path() == PORT_PATH_TCP);
}

/* One QP registers and another invalidates. */
static void
invalidated_on_other_qp(void)
{
    uint32_t key = known_key(RIGHTS);
    const struct link first = g.link;

    REQUIRE(reconnect() && !local_inv(key));
    g.link = first;
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));
    if (g.target == PORT) {
        REQUIRE(read_and_write(&key, CONTIGUOUS));
    } else {
        REQUIRE(reg(&key, CONTIGUOUS) == WC_MW_BIND_ERR);
        REQUIRE(n_refusals(REFUSAL_PATHS) == 1);
    }
}

static void
test_fast_other_qp(void)
{
    run(used_on_other_qp, PORT);
    run_both(invalidated_on_other_qp);
}

/* Returns whether the HCA has all requests of the guest's QP. */
static bool
all_are_posted(void)
{
    qp_lock(g.link.qp);
    bool all = g.link.qp->sq.sent == g.link.qp->sq.head;
    qp_unlock(g.link.qp);
    return all;
}

/* The QP is reset with one region bound and another's bind not executed. */
static void
reset_in_flight(void)
{
    uint32_t keys[2] = { fast_key(), fast_key() };

    REQUIRE(!reg(&keys[0], CONTIGUOUS) && target_fills(keys[0], 1));
    uint64_t iova = g.iova;
    unsigned int n_mrs = fake_count().n_mrs;
    fake_set_wire(FAKE_WIRE_CUT);
    post(&(struct swqe) { .opcode = WR_RDMA_WRITE });
    post_reg(&keys[1], SCATTERED, RIGHTS);
    EVENTUALLY(all_are_posted() && fake_count().n_mrs == n_mrs + 1);
    REQUIRE(!conf_modify(g.link.qp, &(struct qp_attr) { .state = QPS_RESET },
                         QP_STATE));
    fake_set_wire(FAKE_WIRE_UP);
    REQUIRE(connect_qp());
    EVENTUALLY(fake_count().n_mrs == n_mrs);
    REQUIRE(!local_inv(keys[0]) && !local_inv(keys[1]));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, keys[0], iova, 8));
    keys[0] = fast_key();
    REQUIRE(read_and_write(&keys[0], SCATTERED));
}

static void
test_fast_reset_in_flight(void)
{
    run_both(reset_in_flight);
}

static void
deregistered(void)
{
    unsigned int n_dropped = fake_agent_n_keys(conf_agent,
                                               PORT_HCA_KEY_INVALIDATED);
    unsigned int n_asked = fake_agent_n_keys(conf_agent, PORT_HCA_KEY_ASK);
    unsigned int n_mws = fake_count().n_mws;
    uint32_t key = known_key(RIGHTS);

    REQUIRE(!conf_mr_dereg(g.ep, g.ep->mrs[0]) && fake_count().n_mws == n_mws);
    if (g.target == PORT) {
        EVENTUALLY(fake_agent_n_keys(conf_agent, PORT_HCA_KEY_INVALIDATED)
                   == n_dropped + 1);
    }
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));
    REQUIRE(fake_agent_n_keys(conf_agent, PORT_HCA_KEY_ASK)
            == n_asked + (g.target == PORT ? 2 : 0));
}

static void
test_fast_deregistered(void)
{
    run_both(deregistered);
}

static void
unplug(void)
{
    uint32_t keys[2] = { fast_key(), fast_key() };
    uint64_t pinned = fake_count().pinned;

    REQUIRE(!reg(&keys[0], CONTIGUOUS) && !reg(&keys[1], SCATTERED));
    post_rdma(WR_RDMA_WRITE, keys[1]);
    REQUIRE(!status() && target_fills(keys[1], 1));
    REQUIRE(fake_count().pinned > pinned + RAM_SIZE);

    unplugged.map = (struct bus_map) { .serial = 2, .gone_addr = RAM,
                                       .gone_size = RAM_SIZE };
    atomic_store(&g.bus.map, &unplugged.map);
    device_quiesce(g.ep->device);
    REQUIRE(fake_count().pinned <= pinned + N_PAGES * PAGE); /* Target's. */
    REQUIRE(!local_inv(keys[0]));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, keys[1], g.iova, 8));
    REQUIRE(pages_hold(1));
}

static void
test_fast_unplug(void)
{
    run_both(unplug);
}

static bool
go(enum fake_streams kind, uint8_t to)
{
    fake_agent_change_path(conf_agent, kind);
    return conf_arrive() && path() == to;
}

/* Valid regions stay valid across changes of path, and free ones free. */
static void
change_paths(void)
{
    uint32_t idle = fast_key();
    uint32_t key = fast_key();

    for (enum layout layout = CONTIGUOUS; layout <= SCATTERED; layout++) {
        REQUIRE(read_and_write(&idle, layout));
        REQUIRE(!reg(&key, layout) && target_fills(key, 1));
        REQUIRE(go(FAKE_UNIX, PORT_PATH_TCP));
        REQUIRE(target_fills(key, 2) && target_invalidates(key));
        REQUIRE(!reg(&key, layout) && go(FAKE_HCA, PORT_PATH_HCA));
        REQUIRE(target_fills(key, 3));
        REQUIRE(layout == SCATTERED ? target_invalidates(key)
                                    : !local_inv(key));
        REQUIRE(path() == PORT_PATH_HCA);
    }
    REQUIRE(go(FAKE_UNIX, PORT_PATH_TCP));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));
}

/* The pair leaves with binds before and between SENDs, which the HCA has
 * executed or not. */
static void
leave_in_flight(void)
{
    for (int wire = FAKE_WIRE_CUT; wire <= FAKE_WIRE_ONE_WAY; wire++) {
        uint32_t keys[2] = { fast_key(), fast_key() };

        REQUIRE(read_and_write(&keys[0], CONTIGUOUS));
        REQUIRE(read_and_write(&keys[1], CONTIGUOUS));
        for (int i = 0; i < 3; i++) {
            REQUIRE(!conf_recv(g.link.port_qp, 0, g.buf, 8));
        }
        fake_set_wire(wire);
        for (int i = 0; i < 2; i++) {
            post_reg(&keys[i], CONTIGUOUS, RIGHTS);
            post(&(struct swqe) { .opcode = WR_SEND });
        }
        REQUIRE(go(FAKE_UNIX, PORT_PATH_TCP));
        for (int i = 0; i < 2; i++) {
            REQUIRE(!status() && g.wc.opcode == WC_REG_MR);
            REQUIRE(!status() && g.wc.opcode == WC_SEND && !port_status());
        }
        REQUIRE(conf_quiet(g.port, 20));
        REQUIRE(target_fills(keys[1], 4) && !local_inv(keys[0]));
        fake_set_wire(FAKE_WIRE_UP);
        REQUIRE(go(FAKE_HCA, PORT_PATH_HCA));
    }
}

static void
test_fast_change_paths(void)
{
    run(change_paths, PORT);
    run(leave_in_flight, PORT);
}

/* The agents lose the answer. */
static void
asked_again(void)
{
    unsigned int n = fake_agent_n_keys(conf_agent, PORT_HCA_KEY_WINDOW);
    uint32_t key = fast_key();

    REQUIRE(!reg(&key, CONTIGUOUS));
    fake_agent_lose_keys(conf_agent, 1u << PORT_HCA_KEY_WINDOW);
    REQUIRE(!conf_post(g.link.port_qp, &(struct conf_wr) {
        .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(g.port, g.buf, 8) }, .remote_addr = g.iova,
        .rkey = key }));
    EVENTUALLY(fake_agent_n_keys(conf_agent, PORT_HCA_KEY_WINDOW) > n);
    fake_agent_lose_keys(conf_agent, 0);
    fake_agent_say_again(conf_agent);
    REQUIRE(!port_status() && path() == PORT_PATH_HCA);
}

static void
test_fast_asked_again(void)
{
    run(asked_again, PORT);
}

/* Between ports the QP takes tcp.  For a native target the registration fails,
 * and leaves the region free. */
static void
falls_back(enum counters_refusal kind)
{
    uint32_t key = fast_key();

    REQUIRE(key != 0);
    if (g.target == PORT) {
        REQUIRE(read_and_write(&key, SCATTERED) && path() == PORT_PATH_TCP);
    } else {
        REQUIRE(reg(&key, SCATTERED) == WC_MW_BIND_ERR && reconnect());
        post_rdma(WR_RDMA_WRITE, key);
        REQUIRE(status() == WC_LOC_PROT_ERR);
    }
    REQUIRE(n_refusals(kind) > 0);
}

static void
over_limit(void)
{
    falls_back(REFUSAL_PINNED);
}

static void
test_fast_max_pinned(void)
{
    fake_agent_set_max_pinned(conf_agent, (N_PAGES - 1) * PAGE);
    run_both(over_limit);
}

static void
no_windows(void)
{
    uint64_t n_binds = fake_count().n_binds;

    falls_back(REFUSAL_PATHS);
    CU_ASSERT(fake_count().n_binds == n_binds && !fake_count().n_mws);
}

static void
test_fast_no_windows(void)
{
    struct fake_limits limits = fake_default_limits();

    limits.no_windows = true;
    fake_set_limits(&limits);
    run_both(no_windows);
}

/* The device advertises windows, and its provider cannot allocate one. */
static void
test_fast_windows_only_advertised(void)
{
    static const int errors[] = { EOPNOTSUPP, ENOSYS };
    struct fake_limits limits = fake_default_limits();

    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        limits.alloc_mw_error = errors[i];
        fake_set_limits(&limits);
        run_both(no_windows);
    }
}

/* No bind is posted behind a request that may be retransmitted. */
static void
bind_waits(void)
{
    uint32_t key = fast_key();

    REQUIRE(read_and_write(&key, CONTIGUOUS));
    uint64_t n_binds = fake_count().n_binds;
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    post(&(struct swqe) { .opcode = WR_RDMA_WRITE });
    post_reg(&key, CONTIGUOUS, RIGHTS);
    CU_ASSERT_EQUAL(fake_count().n_binds, n_binds);
    fake_set_wire(FAKE_WIRE_UP);
    REQUIRE(!status() && !status() && target_fills(key, 1));
}

/* rdma_rxe gets windows only if the operator asks for them. */
static void
test_fast_rxe(void)
{
    struct fake_limits limits = fake_default_limits();

    limits.vendor_id = RXE_VENDOR_ID;
    fake_set_limits(&limits);
    unsetenv("PVRDMA_RXE_WINDOWS");
    run_both(no_windows);
    setenv("PVRDMA_RXE_WINDOWS", "perhaps", 1);
    run(no_windows, NATIVE);
    setenv("PVRDMA_RXE_WINDOWS", "Yes", 1);
    run_both(invalidated_unused);
    run(bind_waits, NATIVE);
    unsetenv("PVRDMA_RXE_WINDOWS");
}

/* An older agent would end the session for an unknown question. */
static void
older_agent(void)
{
    unsigned int n = fake_agent_n_keys(conf_agent, PORT_HCA_KEY_ASK_WINDOW);
    uint32_t key = fast_key();

    REQUIRE(read_and_write(&key, CONTIGUOUS) && path() == PORT_PATH_TCP);
    REQUIRE(reconnect() && !reg(&key, CONTIGUOUS) && target_invalidates(key));
    REQUIRE(fake_agent_n_keys(conf_agent, PORT_HCA_KEY_ASK_WINDOW) == n);
}

static void
test_fast_older_agent(void)
{
    fake_agent_hide_windows(conf_agent, true);
    run(older_agent, PORT);
    fake_agent_hide_windows(conf_agent, false);
}

const struct conf_case hca_fast_cases[] = {
    CASE(test_fast_contiguous, ON_HCA),
    CASE(test_fast_scattered, ON_HCA),
    CASE(test_fast_local_key, ON_HCA),
    CASE(test_fast_refusals, ON_HCA),
    CASE(test_fast_invalidated_unused, ON_HCA),
    CASE(test_fast_foreign_key, ON_HCA),
    CASE(test_fast_shared_in_turn, ON_HCA),
    CASE(test_fast_other_qp, ON_HCA),
    CASE(test_fast_reset_in_flight, ON_HCA),
    CASE(test_fast_deregistered, ON_HCA),
    CASE(test_fast_unplug, ON_HCA),
    CASE(test_fast_change_paths, ON_HCA),
    CASE(test_fast_asked_again, ON_HCA),
    CASE(test_fast_max_pinned, ON_HCA),
    CASE(test_fast_no_windows, ON_HCA),
    CASE(test_fast_windows_only_advertised, ON_HCA),
    CASE(test_fast_rxe, ON_HCA),
    CASE(test_fast_older_agent, ON_HCA),
    { 0 },
};
