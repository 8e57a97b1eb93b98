/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/hca/fast-bed.h"

#include <string.h>
#include <sys/mman.h>

#include "verbs/control.h"

struct fast_bed g;

static union {
    struct bus_map map;
    uint8_t room[sizeof(struct bus_map) + sizeof(struct bus_range)];
} plugged, unplugged, tracked;

static _Atomic uint64_t dirty[RAM_SIZE / PAGE / 64];

static uint8_t plain_buf[N_PAGES * PAGE];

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

void
post(struct swqe *wqe)
{
    wqe->flags |= WR_SIGNALED;
    g.ring_wqe = wqe;
    g.ring_qp = g.link.qp;
    qp_doorbell(g.link.qp);
    CU_ASSERT(!g.ring_qp);
}

/* Returns the status of the guest's next completion, or -1. */
int
status(void)
{
    return conf_wait(g.ep, &g.wc, conf_ms(4000)) ? (int) g.wc.status : -1;
}

/* Returns the key of a new fast region, or 0. */
uint32_t
fast_key(void)
{
    const struct mr_args args = { .pd = g.ep->pd, .kind = MR_FAST,
                                  .bus = &g.bus, .n_pages = N_PAGES };
    const struct mr *mr = conf_mr_of(g.ep, &args);

    return mr ? mr->key : 0;
}

/* Advances the tag of '*keyp' and posts its registration, for pages that
 * depend on the tag. */
void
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

int
reg(uint32_t *keyp, enum layout layout)
{
    post_reg(keyp, layout, RIGHTS);
    return status();
}

void
post_inv(uint32_t key)
{
    post(&(struct swqe) { .opcode = WR_LOCAL_INV, .imm = key });
}

int
local_inv(uint32_t key)
{
    post_inv(key);
    return status();
}

/* Posts a transfer between the last registration and the target's memory. */
void
post_rdma(enum wr_opcode opcode, uint32_t lkey)
{
    g.ring_sge = (struct sge) { g.iova, SIZE, lkey };
    post(&(struct swqe) { .opcode = opcode, .n_sge = 1, .rkey = g.buf_key,
                          .remote_addr = (uintptr_t) g.buf });
}

/* Returns whether the last registration holds the pattern 'seed'. */
bool
pages_hold(uint32_t seed)
{
    static uint8_t flat[N_PAGES * PAGE];

    for (size_t i = 0; i < N_PAGES; i++) {
        memcpy(&flat[i * PAGE], g.file.base + (g.pages[i] - RAM), PAGE);
    }
    return conf_is_filled(flat + SKIP, SIZE, seed);
}

void
unplug_ram(void)
{
    unplugged.map = (struct bus_map) { .serial = 2, .gone_addr = RAM,
                                       .gone_size = RAM_SIZE };
    atomic_store(&g.bus.map, &unplugged.map);
    device_quiesce(g.ep->device);
}

/* Starts to log written pages, as for a migration. */
void
track_ram(void)
{
    g.file.dirty = memset(dirty, 0, sizeof dirty);
    tracked = plugged;
    tracked.map.serial++;
    tracked.map.tracked = true;
    atomic_store(&g.bus.map, &tracked.map);
    device_quiesce(g.ep->device);
}

/* Returns whether the last registration is in the log, and clears it there. */
bool
pages_are_dirty(void)
{
    bool all = true;

    for (size_t i = 0; i < N_PAGES; i++) {
        uint64_t page = (g.pages[i] - RAM) / PAGE;
        uint64_t bit = UINT64_C(1) << page % 64;

        all = atomic_fetch_and(&dirty[page / 64], ~bit) & bit && all;
    }
    return all;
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

int
port_status(void)
{
    struct wc wc;

    return conf_wait(g.port, &wc, conf_ms(4000)) ? (int) wc.status : -1;
}

/* Executes a request of the target, and returns its status. */
int
target_run(enum wr_opcode opcode, uint32_t key, uint64_t addr, uint32_t size)
{
    if (g.target != NATIVE) {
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
bool
target_fills(uint32_t key, uint32_t seed)
{
    conf_fill(g.buf, SIZE, seed);
    return !target_run(WR_RDMA_WRITE, key, g.iova, SIZE) && pages_hold(seed);
}

bool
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
bool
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
bool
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

bool
target_is_refused(enum wr_opcode opcode, uint32_t key, uint64_t addr,
                  uint32_t size)
{
    return target_run(opcode, key, addr, size) == WC_REM_ACCESS_ERR
           && reconnect();
}

static bool
open_target(void)
{
    if (g.target != NATIVE) {
        g.port = conf_ep_open(1, 2 * N_PAGES * PAGE);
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
void
run(void (*test)(void), enum target target)
{
    SKIP_ON_REAL_HCA();
    SKIP_IF((size_t) getpagesize() != PAGE, "pages are larger than 4 KiB");

    const struct fake_counts before = fake_count();
    memset(&g, 0, sizeof g);
    g.target = target;
    fake_agent_set_streams(conf_agent,
                           target == PORT ? FAKE_TRANSPORT : FAKE_HCA);
    fake_agent_set_native(conf_agent, target == NATIVE);
    bool ok = open_target() && open_guest() && reconnect()
              && conf_await_transports() == (target == PORT);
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

    EVENTUALLY(fake_count().n_contexts <= before.n_contexts);

    const struct fake_counts after = fake_count();
    CU_ASSERT_EQUAL(after.n_mws, before.n_mws);
    CU_ASSERT_EQUAL(after.n_qps, before.n_qps);
    CU_ASSERT_EQUAL(after.n_mrs, before.n_mrs);
    CU_ASSERT_EQUAL(after.n_pds, before.n_pds);
    CU_ASSERT_EQUAL(after.pinned, before.pinned);
}

/* Performs a storage read, which the target invalidates, and a storage write,
 * which the guest invalidates. */
bool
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

/* Returns whether the adapter has placed the data of a storage read.  The
 * target is a process, which sends from buffers. */
bool
read_is_placed(uint32_t *keyp)
{
    uint64_t before = fake_count().n_buffered;

    CU_ASSERT(!reg(keyp, SCATTERED) && target_fills(*keyp, *keyp)
              && target_invalidates(*keyp));
    return fake_count().n_buffered - before < SIZE * 3 / 2;
}

/* Returns the key of a free region, once the RAM is registered. */
uint32_t
warm_up(void)
{
    uint32_t key = fast_key();

    CONF_WHILE (conf_ms(4000), !read_is_placed(&key)) {
    }
    CU_ASSERT(read_is_placed(&key));
    return key;
}

void
fill_ram(void)
{
    qp_lock(g.link.qp);
    memset(g.file.base, UNTOUCHED, RAM_SIZE);
    qp_unlock(g.link.qp);
}
