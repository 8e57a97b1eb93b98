/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Regions over a guest's bus, and fast registration.
 *
 * The guest is an endpoint whose send queues are pulled.  Its bus maps the
 * endpoint's buffer as RAM, then ROM, then a hole.  The peer is a process.
 * In mode "hca" a pair leaves the HCA when it meets one of these regions. */

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "conformance/verbs/ud.h"
#include "verbs/bus.h"
#include "verbs/control.h"
#include "verbs/mr-private.h"

#define PAGE ((size_t) MR_PAGE_SIZE)
#define RAM (UINT64_C(1) << 32)
#define RAM_SIZE ((size_t) 7 << 20)
#define ROM (RAM + RAM_SIZE)
#define ROM_SIZE (16 * PAGE)
#define HOLE (ROM + ROM_SIZE)
#define BUF_SIZE ((size_t) 8 << 20)

#define MAX_PAGES 768
#define IOVA UINT64_C(0x7f0000000000)
#define POISON 0xa5
#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ \
                | ACCESS_REMOTE_ATOMIC)

/* The one guest of a case.  It is static because its regions outlive the
 * case's function. */
static struct {
    struct conf_ep *ep, *peer;
    struct qp *qp, *peer_qp;    /* The current connection. */
    struct bus bus;
    uint64_t pages[MAX_PAGES];  /* The page list of the next registration. */

    /* The send ring, of one entry. */
    struct qp *_Atomic ring_qp; /* NULL if the ring is empty. */
    const struct swqe *ring_wqe;
    const struct sge *ring_sge;
} g;

/* Storage for the bus's maps: with RAM and ROM, and with nothing. */
static union {
    struct bus_map map;
    uint8_t room[sizeof(struct bus_map) + 2 * sizeof(struct bus_range)];
} mapped, unmapped;

static uint8_t scratch[MAX_PAGES * PAGE];

static bool
pull_send(struct qp *qp, struct swqe *wqe)
{
    if (g.ring_qp != qp) {
        return false;
    }
    memcpy(wqe, g.ring_wqe, sizeof *wqe);
    for (unsigned int i = 0; i < wqe->n_sge; i++) {
        wqe->sge[i] = g.ring_sge[i];
    }
    g.ring_qp = NULL;
    return true;
}

/* 'page_list' is an index in 'g.pages'. */
static bool
read_pages(struct qp *qp, uint64_t page_list, uint32_t n, uint64_t pages[])
{
    if (page_list + n > MAX_PAGES) {
        return false;
    }
    memcpy(pages, &g.pages[page_list], n * sizeof *pages);
    return true;
}

static const struct qp_source source = { .pull_send = pull_send,
                                         .read_pages = read_pages };

/* Posts 'wqe', signaled, with the SGEs at 'sge', to the guest's 'qp'. */
static void
post(struct qp *qp, struct swqe *wqe, const struct sge *sge)
{
    wqe->flags |= WR_SIGNALED;
    g.ring_wqe = wqe;
    g.ring_sge = sge;
    g.ring_qp = qp;
    qp_doorbell(qp);
    CU_ASSERT(!g.ring_qp);
}

static struct qp *
guest_qp(enum qp_type type, struct cq *cq)
{
    const struct qp_init init = {
        .type = type, .send_cq = cq, .recv_cq = cq, .max_send_wr = 16,
        .max_recv_wr = 16, .max_send_sge = WR_MAX_SGE,
        .max_recv_sge = WR_MAX_SGE, .source = &source,
    };
    struct qp *qp;

    if (qp_create(g.ep->pd, &init, &qp)) {
        return NULL;
    }
    g.ep->qps[g.ep->n_qps++] = qp;
    return qp;
}

/* Connects a new QP of the guest, with 'cq', to a new one of 'peer'. */
static bool
connect_to(struct conf_ep *peer, enum qp_type type, struct cq *cq,
           struct qp **qpp, struct qp **peer_qpp)
{
    struct conf_opts opts = conf_default_opts();

    opts.type = type;
    opts.access = RIGHTS;
    *qpp = guest_qp(type, cq);
    *peer_qpp = conf_qp_create(peer, &opts);
    return *qpp && *peer_qpp
           && conf_connect(*qpp, peer->port, (*peer_qpp)->qpn, &opts)
           && conf_connect(*peer_qpp, g.ep->port, (*qpp)->qpn, &opts);
}

/* Replaces the current connection, which an error has ended. */
static bool
reconnect(void)
{
    return connect_to(g.peer, QP_RC, g.ep->cq, &g.qp, &g.peer_qp);
}

static void
set_map(const struct bus_map *map)
{
    atomic_store(&g.bus.map, map);
    device_quiesce(g.ep->device);
}

/* Opens the guest and its peer.  No two pages in 'g.pages' are adjacent. */
static bool
guest_open(void)
{
    g.peer = conf_ep_open(0, BUF_SIZE);
    g.ep = conf_ep_open(1, BUF_SIZE);
    if (!g.peer || !g.ep) {
        return false;
    }
    mapped.map.n_ranges = 2;
    mapped.map.ranges[0] = (struct bus_range) { RAM, RAM_SIZE, g.ep->buf,
                                                true };
    mapped.map.ranges[1] = (struct bus_range) { ROM, ROM_SIZE,
                                                g.ep->buf + RAM_SIZE, false };
    set_map(&mapped.map);
    for (size_t i = 0; i < MAX_PAGES; i++) {
        g.pages[i] = RAM + 2 * (MAX_PAGES - i) * PAGE;
    }
    return reconnect();
}

static uint8_t *
at(uint64_t bus_addr)
{
    return g.ep->buf + (bus_addr - RAM);
}

/* Returns the contents of 'g.pages' side by side. */
static const uint8_t *
flatten(void)
{
    for (size_t i = 0; i < MAX_PAGES; i++) {
        memcpy(&scratch[i * PAGE], at(g.pages[i]), PAGE);
    }
    return scratch;
}

/* Registers a region on the guest's bus, in the guest's PD unless 'args' has
 * one.  Returns NULL and sets errno on failure. */
static struct mr *
bus_mr(struct mr_args args)
{
    args.pd = args.pd ? args.pd : g.ep->pd;
    args.bus = &g.bus;
    return conf_mr_of(g.ep, &args);
}

static struct mr *
pages_mr(uint64_t iova, uint64_t size, size_t n_pages)
{
    return bus_mr((struct mr_args) { .kind = MR_PAGES, .pages = g.pages,
                                     .n_pages = n_pages, .iova = iova,
                                     .size = size, .access = RIGHTS });
}

static struct mr *
dma_mr(uint32_t access)
{
    return bus_mr((struct mr_args) { .kind = MR_DMA, .access = access });
}

/* Makes a fast region and returns its key with another tag, or 0. */
static uint32_t
fast_key(size_t max_pages)
{
    const struct mr *mr = bus_mr((struct mr_args) { .kind = MR_FAST,
                                                    .n_pages = max_pages });
    return mr ? mr->key ^ 0x55 : 0;
}

static uint32_t
next_tag(uint32_t key)
{
    return (key & ~0xffu) | ((key + 1) & 0xff);
}

/* Returns the status of the next completion of 'ep', which is stored in
 * 'last_wc', or -1 if none comes. */
static struct wc last_wc;
static int
status(struct conf_ep *ep)
{
    return conf_wait(ep, &last_wc, conf_ms(4000)) ? (int) last_wc.status : -1;
}

/* The following functions execute one request and return its status. */

static int
guest_run(struct swqe *wqe, const struct sge *sge)
{
    post(g.qp, wqe, sge);
    return status(g.ep);
}

/* Between 'sge' and the start of the peer's buffer. */
static int
guest_rdma(enum wr_opcode opcode, struct sge sge)
{
    return guest_run(&(struct swqe) { .opcode = opcode, .n_sge = 1,
                                      .remote_addr = (uintptr_t) g.peer->buf,
                                      .rkey = g.peer->mr->key }, &sge);
}

static void
fill_reg(struct swqe *wqe, uint32_t key, uint64_t iova, uint64_t size)
{
    memset(wqe, 0, sizeof *wqe);
    wqe->opcode = WR_REG_MR;
    wqe->rkey = key;
    wqe->remote_addr = iova;
    wqe->mw_length = size;
    wqe->imm = (iova % PAGE + size + PAGE - 1) / PAGE;
    wqe->page_shift = MR_PAGE_SHIFT;
    wqe->reg_access = RIGHTS;
}

static int
reg(uint32_t key, uint64_t iova, uint64_t size)
{
    struct swqe wqe;

    fill_reg(&wqe, key, iova, size);
    return guest_run(&wqe, NULL);
}

static int
local_inv(uint32_t key)
{
    return guest_run(&(struct swqe) { .opcode = WR_LOCAL_INV, .imm = key },
                     NULL);
}

/* Posts a request for the start of the buffer of the endpoint of 'qp'. */
static int
peer_post(struct qp *qp, enum wr_opcode opcode, uint32_t key, uint64_t addr,
          size_t size)
{
    const struct conf_ep *ep = conf_ep_of(qp);

    return conf_post(qp, &(struct conf_wr) {
        .opcode = opcode, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(ep, ep->buf, size) }, .remote_addr = addr,
        .rkey = key, .imm = key, .compare_add = 5 });
}

static int
peer_run(enum wr_opcode opcode, uint32_t key, uint64_t addr, size_t size)
{
    return peer_post(g.peer_qp, opcode, key, addr, size) ? -1 : status(g.peer);
}

/* The following functions check that a request fails, and reconnect. */

static bool
peer_is_refused(enum wr_opcode opcode, uint32_t key, uint64_t addr,
                size_t size)
{
    return peer_run(opcode, key, addr, size) == WC_REM_ACCESS_ERR
           && reconnect();
}

static bool
guest_is_refused(enum wr_opcode opcode, struct sge sge)
{
    return guest_rdma(opcode, sge) == WC_LOC_PROT_ERR && reconnect();
}

static bool
recv_is_refused(struct sge sge)
{
    return !conf_post_recv(g.qp, 0, &sge, 1)
           && peer_run(WR_SEND, 0, 0, sge.length) == WC_REM_OP_ERR
           && status(g.ep) == WC_LOC_PROT_ERR && reconnect();
}

static bool
is_bind_error(int wc_status)
{
    return wc_status == WC_MW_BIND_ERR && reconnect();
}

/* Checks every way of moving data through the 'size' bytes of 'key' that begin
 * 'skip' bytes into 'g.pages', at IOVA + 'skip'. */
static void
check_transfers(uint32_t key, size_t skip, uint32_t size)
{
    const struct sge sge = { IOVA + skip, size, key };
    uint8_t *buf = g.peer->buf;

    memset(at(RAM), POISON, RAM_SIZE);
    conf_fill(buf, size, 1);
    REQUIRE(!peer_run(WR_RDMA_WRITE, key, sge.addr, size));
    REQUIRE(conf_is_filled(flatten() + skip, size, 1));
    memset(buf, 0, size);
    REQUIRE(!guest_rdma(WR_RDMA_WRITE, sge));
    REQUIRE(conf_is_filled(buf, size, 1));

    conf_fill(buf, size, 2);
    REQUIRE(!guest_rdma(WR_RDMA_READ, sge));
    memset(buf, 0, size);
    REQUIRE(!peer_run(WR_RDMA_READ, key, sge.addr, size));
    REQUIRE(conf_is_filled(buf, size, 2));

    conf_fill(buf, size, 3);
    REQUIRE(!conf_post_recv(g.qp, 0, &sge, 1));
    REQUIRE(!peer_run(WR_SEND, 0, 0, size) && !status(g.ep));
    REQUIRE(conf_is_filled(flatten() + skip, size, 3));
    REQUIRE(conf_is_byte(scratch, skip, POISON));
    REQUIRE(conf_is_byte(scratch + skip + size, sizeof scratch - skip - size,
                         POISON));
}

static void
test_bus_scattered_pages(void)
{
    REQUIRE(guest_open());
    const struct mr *mr = pages_mr(IOVA + 100, 300 * PAGE, 301);
    REQUIRE(mr != NULL);
    check_transfers(mr->key, 100, 300 * PAGE);
    check_transfers(mr->key, PAGE - 3, 7);
    check_transfers(mr->key, 200, 8);
}

/* Each SGE begins one byte before a page's end, for the most pieces. */
static void
test_bus_most_pieces(void)
{
    struct sge sge[WR_MAX_SGE];

    REQUIRE(guest_open());
    uint32_t key = fast_key(MAX_PAGES);
    REQUIRE(key && !reg(key, IOVA, MAX_PAGES * PAGE));
    conf_fill(at(RAM), RAM_SIZE, 4);
    for (size_t i = 0; i < WR_MAX_SGE; i++) {
        sge[i] = (struct sge) { IOVA + (i + 1) * 20 * PAGE - 1, 2, key };
    }
    sge[0].length = CHAN_MAX_SEGMENT - 2 * (WR_MAX_SGE - 1);
    REQUIRE(!conf_recv(g.peer_qp, 0, g.peer->buf, CHAN_MAX_SEGMENT));
    REQUIRE(!guest_run(&(struct swqe) { .opcode = WR_SEND,
                                        .n_sge = WR_MAX_SGE }, sge));
    REQUIRE(!status(g.peer));

    const uint8_t *flat = flatten();
    const uint8_t *got = g.peer->buf;
    for (size_t i = 0; i < WR_MAX_SGE; i++) {
        REQUIRE(!memcmp(got, flat + (sge[i].addr - IOVA), sge[i].length));
        got += sge[i].length;
    }
    REQUIRE(!local_inv(key));   /* All holds were released. */
}

static void
test_bus_adjacent_pages_are_one_piece(void)
{
    uint8_t *base;

    REQUIRE(guest_open());
    const uint64_t pages[] = { RAM, RAM + PAGE, RAM + 2 * PAGE, ROM - PAGE,
                               ROM };
    memcpy(g.pages, pages, sizeof pages);
    const struct mr *mr = pages_mr(IOVA + 8, 5 * PAGE - 8, 5);
    REQUIRE(mr != NULL);
    REQUIRE(mr_piece_at(mr, IOVA + 8, mr->size, true, &base) == 3 * PAGE - 8);
    REQUIRE(base == at(RAM + 8));
    REQUIRE(mr_piece_at(mr, IOVA + 8, PAGE, true, &base) == PAGE);
    REQUIRE(mr_piece_at(mr, IOVA + 3 * PAGE, 2 * PAGE, true, &base) == PAGE);
}

static void
test_bus_bad_regions(void)
{
    REQUIRE(guest_open());
    REQUIRE(pages_mr(IOVA + 1, 2 * PAGE - 1, 2) != NULL);
    REQUIRE(!pages_mr(IOVA + 1, 2 * PAGE, 2) && errno == EINVAL);
    REQUIRE(!pages_mr(IOVA, 1, 0) && errno == EINVAL);
    REQUIRE(!pages_mr(UINT64_MAX - 1, 8, 2) && errno == EINVAL);
    g.pages[1] += 8;
    REQUIRE(!pages_mr(IOVA, 2 * PAGE, 2) && errno == EINVAL);
    REQUIRE(!dma_mr(ACCESS_REMOTE_READ) && errno == EINVAL);
    REQUIRE(!dma_mr(ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE)
            && errno == EINVAL);
    REQUIRE(!dma_mr(ACCESS_MW_BIND) && errno == EINVAL);
    REQUIRE(!fast_key(SIZE_MAX) && errno == EINVAL);
}

static void
test_bus_dma_region(void)
{
    REQUIRE(guest_open());
    const struct mr *mr = dma_mr(ACCESS_LOCAL_WRITE);
    const struct mr *read_only = dma_mr(0);
    REQUIRE(mr && read_only);

    const struct sge across = { ROM - 5000, 9000, mr->key };
    conf_fill(at(across.addr), across.length, 5);
    REQUIRE(!guest_rdma(WR_RDMA_WRITE, across));
    REQUIRE(conf_is_filled(g.peer->buf, across.length, 5));
    REQUIRE(!guest_rdma(WR_RDMA_READ, (struct sge) { RAM, 9000, mr->key }));
    REQUIRE(conf_is_filled(at(RAM), 9000, 5));

    memset(g.peer->buf, 0, across.length);
    REQUIRE(guest_is_refused(WR_RDMA_READ, across));
    REQUIRE(recv_is_refused((struct sge) { ROM, 8, mr->key }));
    REQUIRE(!memcmp(at(ROM), at(RAM + 5000), 4000));
    REQUIRE(recv_is_refused((struct sge) { RAM, 8, read_only->key }));
    REQUIRE(recv_is_refused((struct sge) { RAM - 4, 8, mr->key }));
    REQUIRE(guest_is_refused(WR_RDMA_WRITE,
                             (struct sge) { HOLE - 4, 8, mr->key }));
    REQUIRE(guest_is_refused(WR_RDMA_WRITE,
                             (struct sge) { UINT64_MAX - 3, 8, mr->key }));
    REQUIRE(peer_is_refused(WR_RDMA_READ, mr->key, RAM, 8));
    REQUIRE(peer_is_refused(WR_RDMA_WRITE, mr->key, RAM, 8));
}

static void
test_bus_holes_and_rom(void)
{
    REQUIRE(guest_open());
    g.pages[1] = HOLE;
    g.pages[3] = ROM;
    const struct mr *mr = pages_mr(IOVA, 5 * PAGE, 5);
    REQUIRE(mr != NULL);
    const uint64_t hole = IOVA + PAGE;
    const uint64_t rom = IOVA + 3 * PAGE;

    conf_fill(at(ROM), PAGE, 6);
    REQUIRE(!peer_run(WR_RDMA_READ, mr->key, rom, PAGE));
    REQUIRE(conf_is_filled(g.peer->buf, PAGE, 6));
    memset(g.peer->buf, 0, 3 * PAGE);
    REQUIRE(peer_is_refused(WR_RDMA_READ, mr->key, IOVA, 3 * PAGE));
    for (uint64_t bad = hole; bad <= rom; bad += rom - hole) {
        /* As the body of a WRITE, and as its tail. */
        REQUIRE(peer_is_refused(WR_RDMA_WRITE, mr->key, bad - 8, 2 * PAGE));
        REQUIRE(peer_is_refused(WR_RDMA_WRITE, mr->key, bad - 8, 9));
        REQUIRE(peer_is_refused(WR_ATOMIC_FETCH_AND_ADD, mr->key, bad, 8));
        REQUIRE(recv_is_refused((struct sge) { bad - 8, 16, mr->key }));
    }
    REQUIRE(guest_is_refused(WR_RDMA_WRITE,
                             (struct sge) { hole - 8, 16, mr->key }));
    REQUIRE(conf_is_filled(at(ROM), PAGE, 6));
}

static void
test_bus_atomics(void)
{
    uint64_t value = 37;

    REQUIRE(guest_open());
    uint32_t key = fast_key(2);
    REQUIRE(key && !reg(key, IOVA, 2 * PAGE));
    memcpy(at(g.pages[1] + 8), &value, sizeof value);
    REQUIRE(!peer_run(WR_ATOMIC_FETCH_AND_ADD, key, IOVA + PAGE + 8, 8));
    REQUIRE(!memcmp(g.peer->buf, &value, sizeof value));
    memcpy(&value, at(g.pages[1] + 8), sizeof value);
    REQUIRE(value == 42);

    /* The guest's result is split over two pages. */
    const struct mr *mr = conf_mr(g.peer, g.peer->buf, 8, RIGHTS);
    REQUIRE(mr != NULL);
    conf_fill(g.peer->buf, 8, 7);
    REQUIRE(!guest_run(&(struct swqe) { .opcode = WR_ATOMIC_FETCH_AND_ADD,
                                        .n_sge = 1, .rkey = mr->key,
                                        .remote_addr = mr->iova },
                       &(struct sge) { IOVA + PAGE - 3, 8, key }));
    REQUIRE(conf_is_filled(flatten() + PAGE - 3, 8, 7));
    REQUIRE(!local_inv(key));
}

static void
test_bus_datagrams(void)
{
    REQUIRE(guest_open());
    struct qp *qp = guest_qp(QP_UD, g.ep->cq);
    struct qp *peer_qp = ud_qp(g.peer, NULL, UD_QKEY);
    const struct mr *dma = dma_mr(ACCESS_LOCAL_WRITE);
    uint32_t key = fast_key(2);
    REQUIRE(qp && ud_ready(qp, UD_QKEY) && peer_qp && dma && key);
    REQUIRE(!reg(key, IOVA, 2 * PAGE));

    const struct wr_address to_guest = ud_to(g.ep->port, qp->qpn, UD_QKEY);
    const struct sge sge[] = { { RAM, GRH_SIZE, dma->key },
                               { IOVA + PAGE - 100, 256, key } };
    conf_fill(g.peer->buf, 256, 8);
    REQUIRE(!conf_post_recv(qp, 0, sge, 2));
    REQUIRE(!ud_send(peer_qp, 0, g.peer->buf, 256, &to_guest));
    REQUIRE(!status(g.peer) && !status(g.ep));
    REQUIRE(conf_is_filled(flatten() + PAGE - 100, 256, 8));

    struct swqe send = { .opcode = WR_SEND, .n_sge = 1,
                         .to = ud_to(g.peer->port, peer_qp->qpn, UD_QKEY) };
    REQUIRE(!conf_recv(peer_qp, 0, g.peer->buf + PAGE, GRH_SIZE + 256));
    post(qp, &send, &sge[1]);
    REQUIRE(!status(g.ep) && !status(g.peer));
    REQUIRE(conf_is_filled(g.peer->buf + PAGE + GRH_SIZE, 256, 8));
    REQUIRE(!local_inv(key));

    post(qp, &send, &(struct sge) { HOLE - 8, 16, dma->key });
    REQUIRE(status(g.ep) == WC_LOC_PROT_ERR);
    REQUIRE(!conf_post_recv(qp, 0, &(struct sge) { ROM, 512, dma->key }, 1));
    REQUIRE(!ud_send(peer_qp, 0, g.peer->buf, 256, &to_guest));
    REQUIRE(status(g.ep) == WC_LOC_PROT_ERR);
    REQUIRE(conf_is_byte(at(ROM), 512, 0));
}

static void
test_bus_fast_registration(void)
{
    REQUIRE(guest_open());
    uint32_t key = fast_key(128);
    REQUIRE(key && !reg(key, IOVA + 512, 127 * PAGE));
    REQUIRE(last_wc.opcode == WC_REG_MR);
    check_transfers(key, 512, 127 * PAGE);
    REQUIRE(!local_inv(key) && last_wc.opcode == WC_LOCAL_INV);

    key = next_tag(key);
    g.pages[0] += PAGE;
    REQUIRE(!reg(key, IOVA, 2 * PAGE));
    REQUIRE(reconnect());       /* The key is the PD's, not the QP's. */
    check_transfers(key, 0, 2 * PAGE);
    check_transfers(key, 8, 8);
}

static void
test_bus_fast_large_pages(void)
{
    struct swqe wqe;

    REQUIRE(guest_open());
    uint32_t key = fast_key(2);
    g.pages[0] = RAM + 0x30000;
    g.pages[1] = RAM + 0x10000;
    fill_reg(&wqe, key, IOVA + 0x9000, 0x8000);
    wqe.imm = 2;
    wqe.page_shift = 16;
    REQUIRE(key && !guest_run(&wqe, NULL));
    conf_fill(g.peer->buf, 0x8000, 9);
    REQUIRE(!peer_run(WR_RDMA_WRITE, key, IOVA + 0x9000, 0x8000));
    REQUIRE(!memcmp(at(RAM + 0x39000), g.peer->buf, 0x7000));
    REQUIRE(!memcmp(at(RAM + 0x10000), g.peer->buf + 0x7000, 0x1000));
}

/* An RNR NAK makes the requester go back over a registration, which must not
 * be executed again: the region is valid by then. */
static void
test_bus_fast_registered_once(void)
{
    struct swqe wqe;

    REQUIRE(guest_open());
    uint32_t key = fast_key(1);
    conf_fill(at(g.pages[0]), 64, 10);
    post(g.qp, &(struct swqe) { .opcode = WR_SEND }, NULL);
    fill_reg(&wqe, key, IOVA, PAGE);
    post(g.qp, &wqe, NULL);
    post(g.qp, &(struct swqe) { .opcode = WR_SEND, .n_sge = 1 },
         &(struct sge) { IOVA, 64, key });
    REQUIRE(conf_quiet(g.ep, 20));
    REQUIRE(!conf_recv(g.peer_qp, 0, g.peer->buf, 64));
    REQUIRE(!conf_recv(g.peer_qp, 0, g.peer->buf, 64));
    REQUIRE(!status(g.ep) && last_wc.opcode == WC_SEND);
    REQUIRE(!status(g.ep) && last_wc.opcode == WC_REG_MR);
    REQUIRE(!status(g.ep) && !status(g.peer) && !status(g.peer));
    REQUIRE(conf_is_filled(g.peer->buf, 64, 10));
}

static void
test_bus_fast_keys_and_rights(void)
{
    struct swqe wqe;

    REQUIRE(guest_open());
    uint32_t old = fast_key(1);
    uint32_t key = next_tag(old);
    uint32_t as_made = old ^ 0x55;
    REQUIRE(old && peer_is_refused(WR_RDMA_READ, as_made, 0, 8));
    REQUIRE(!local_inv(as_made) && !local_inv(old));    /* It is free. */
    REQUIRE(!reg(old, IOVA, PAGE) && !local_inv(old));
    REQUIRE(peer_is_refused(WR_RDMA_READ, old, IOVA, 8));
    REQUIRE(guest_is_refused(WR_RDMA_WRITE, (struct sge) { IOVA, 8, old }));

    fill_reg(&wqe, key, IOVA + 8, 100);
    wqe.reg_access = ACCESS_REMOTE_READ;
    REQUIRE(!guest_run(&wqe, NULL));
    REQUIRE(peer_is_refused(WR_RDMA_READ, old, IOVA + 8, 8));
    REQUIRE(peer_is_refused(WR_RDMA_READ, as_made, IOVA + 8, 8));
    REQUIRE(peer_is_refused(WR_RDMA_READ, key, IOVA + 7, 8));
    REQUIRE(peer_is_refused(WR_RDMA_READ, key, IOVA + 8, 101));
    REQUIRE(peer_is_refused(WR_RDMA_WRITE, key, IOVA + 8, 8));
    REQUIRE(recv_is_refused((struct sge) { IOVA + 8, 8, key }));
    REQUIRE(is_bind_error(local_inv(old)));
    REQUIRE(is_bind_error(reg(next_tag(key), IOVA, PAGE)));
    REQUIRE(!peer_run(WR_RDMA_READ, key, IOVA + 8, 100));
}

static void
test_bus_fast_bad_registrations(void)
{
    struct swqe wqe;

    REQUIRE(guest_open());
    uint32_t key = fast_key(2);
    REQUIRE(key && is_bind_error(reg(key, IOVA, 3 * PAGE)));
    REQUIRE(is_bind_error(reg(key, UINT64_MAX - 7, 16)));
    REQUIRE(is_bind_error(reg(g.ep->mr->key, IOVA, PAGE)));
    REQUIRE(is_bind_error(local_inv(g.ep->mr->key)));
    for (int fault = 0; fault < 6; fault++) {
        fill_reg(&wqe, key, IOVA, 2 * PAGE);
        wqe.imm -= fault == 0;
        wqe.page_shift = fault == 1 ? 11 : fault == 2 ? 64 : wqe.page_shift;
        wqe.page_list = fault == 3 ? MAX_PAGES : 0;
        wqe.reg_access |= fault == 4 ? ACCESS_ZERO_BASED : 0;
        g.pages[1] += fault == 5;
        REQUIRE(is_bind_error(guest_run(&wqe, NULL)));
        REQUIRE(peer_is_refused(WR_RDMA_READ, key, IOVA, 8));
    }
    for (int shift = 11; shift <= 31; shift += 20) {
        fill_reg(&wqe, key, 0, 1);
        wqe.page_shift = shift;
        g.pages[0] = 0;
        REQUIRE(is_bind_error(guest_run(&wqe, NULL)));
    }
    REQUIRE(!reg(key, IOVA, PAGE) && !local_inv(key));

    /* A QP without a source has no page lists. */
    struct conf_pair p = { .a = g.peer, .b = g.ep };
    REQUIRE(conf_pair_more(&p, &p, NULL));
    qp_lock(p.qb);
    fill_reg(sq_next(p.qb), key, IOVA, PAGE);
    CU_ASSERT(!sq_commit(p.qb));
    qp_unlock(p.qb);
    REQUIRE(status(g.ep) == WC_MW_BIND_ERR);
}

/* Returns the status of the peer's SEND with invalidate for 'key'. */
static int
remote_inv(uint32_t key)
{
    if (conf_recv(g.qp, 0, g.ep->buf, 8)) {
        return -1;
    }
    int sent = peer_run(WR_SEND_WITH_INV, key, 0, 8);
    return !status(g.ep) == !sent ? sent : -1;
}

static void
test_bus_fast_remote_invalidation(void)
{
    REQUIRE(guest_open());
    uint32_t key = fast_key(1);
    REQUIRE(key && !reg(key, IOVA, PAGE));
    REQUIRE(remote_inv(next_tag(key)) == WC_REM_ACCESS_ERR && reconnect());
    REQUIRE(!peer_run(WR_RDMA_WRITE, key, IOVA, 8));
    REQUIRE(!remote_inv(key));
    REQUIRE(last_wc.wc_flags & WC_WITH_INV && last_wc.imm == key);
    REQUIRE(peer_is_refused(WR_RDMA_WRITE, key, IOVA, 8));

    /* The SEND may land in the region that it invalidates. */
    key = next_tag(key);
    REQUIRE(!reg(key, IOVA, PAGE));
    REQUIRE(!conf_post_recv(g.qp, 0, &(struct sge) { IOVA, 8, key }, 1));
    REQUIRE(!peer_run(WR_SEND_WITH_INV, key, 0, 8) && !status(g.ep));
    REQUIRE(!reg(next_tag(key), IOVA, PAGE));
}

/* Checks that the regions of 'other' are out of reach for the guest's PD. */
static void
check_other_pd(struct pd *other)
{
    struct pd *own = g.ep->pd;

    g.ep->pd = other;
    uint32_t valid = fast_key(1);
    uint32_t unbound = fast_key(1);
    const struct mr *dma = dma_mr(0);
    bool ok = valid && unbound && dma && reconnect()
              && !reg(valid, IOVA, PAGE);
    g.ep->pd = own;

    REQUIRE(ok && reconnect());
    REQUIRE(peer_is_refused(WR_RDMA_READ, valid, IOVA, 8));
    REQUIRE(guest_is_refused(WR_RDMA_WRITE, (struct sge) { IOVA, 8, valid }));
    REQUIRE(guest_is_refused(WR_RDMA_WRITE,
                             (struct sge) { RAM, 8, dma->key }));
    REQUIRE(is_bind_error(reg(unbound, IOVA, PAGE)));
    REQUIRE(is_bind_error(local_inv(valid)));
    REQUIRE(remote_inv(valid) == WC_REM_ACCESS_ERR);
}

static void
test_bus_wrong_pd(void)
{
    struct pd *other;

    REQUIRE(guest_open() && !pd_alloc(g.ep->device, NULL, &other));
    check_other_pd(other);
    while (g.ep->n_qps) {
        conf_qp_destroy(g.ep, g.ep->qps[0]);
    }
    while (g.ep->n_mrs) {
        REQUIRE(!conf_mr_dereg(g.ep, g.ep->mrs[0]));
    }
    REQUIRE(!pd_dealloc(other));
}

/* Starts READs and WRITEs of a third endpoint, which has another lane than
 * 'g.qp', and takes the memory away at various points of them: by invalidation
 * if 'fast', otherwise by unmapping.  The memory is then poisoned.  The poison
 * must stay, and must not be read. */
static void
revoke_under_traffic(bool fast)
{
    const size_t size = MAX_PAGES * PAGE;
    unsigned int n_cut = 0;

    REQUIRE(guest_open());
    struct conf_ep *third = conf_ep_open(2, size);
    const struct mr *mr = pages_mr(IOVA, size, MAX_PAGES);
    REQUIRE(third && mr);
    uint32_t key = fast ? fast_key(MAX_PAGES) : mr->key;

    for (int round = 0; round < 16; round++) {
        enum wr_opcode opcode = round % 2 ? WR_RDMA_READ : WR_RDMA_WRITE;
        struct qp *qp, *third_qp;

        set_map(&mapped.map);
        REQUIRE(!fast || !reg(key, IOVA, size));
        REQUIRE(connect_to(third, QP_RC, g.ep->cq, &qp, &third_qp));
        REQUIRE(!peer_post(third_qp, opcode, key, IOVA, 8) && !status(third));
        memset(at(RAM), 1, RAM_SIZE);
        memset(third->buf, 2, size);

        for (int i = 0; i < 4; i++) {
            REQUIRE(!peer_post(third_qp, opcode, key, IOVA, size));
        }
        for (int i = 0; i < round / 2; i++) {
            conf_pump();
        }
        if (fast) {
            REQUIRE(!local_inv(key));
        } else {
            set_map(&unmapped.map);
        }
        memset(at(RAM), POISON, RAM_SIZE);

        for (int i = 0; i < 4; i++) {
            int result = status(third);
            REQUIRE(!result || result == WC_REM_ACCESS_ERR
                    || result == WC_WR_FLUSH_ERR);
            n_cut += result == WC_REM_ACCESS_ERR;
        }
        REQUIRE(conf_is_byte(at(RAM), RAM_SIZE, POISON));
        REQUIRE(!memchr(third->buf, POISON, size));
    }
    REQUIRE(n_cut > 0);
}

static void
test_bus_unmap_under_traffic(void)
{
    revoke_under_traffic(false);
}

static void
test_bus_invalidate_under_traffic(void)
{
    revoke_under_traffic(true);
}

/* A thread that stays inside a fast region, as a copy on another lane does. */
struct lingerer {
    uint32_t key;
    _Atomic uint32_t entered;
    _Atomic bool left;
};

static void *
linger(void *lingerer_)
{
    struct lingerer *l = lingerer_;
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    struct mr_holds holds, probe;

    mr_holds_init(&holds);
    mr_holds_init(&probe);
    bool ok = mr_fast_enter(g.ep->pd, l->key, IOVA, 8, 0, &holds) != NULL;
    atomic_store(&l->entered, ok);

    /* Waits until the invalidation has begun, and gives it time to end. */
    while (clock_now_ns() < deadline
           && mr_fast_enter(g.ep->pd, l->key, IOVA, 8, 0, &probe)) {
        mr_holds_release(&probe);
        usleep(100);
    }
    usleep(20000);
    atomic_store(&l->left, true);
    mr_holds_release(&holds);
    return NULL;
}

static void
test_bus_invalidation_waits_for_access(void)
{
    pthread_t thread;

    REQUIRE(guest_open());
    struct lingerer l = { .key = fast_key(1) };
    REQUIRE(l.key && !reg(l.key, IOVA, PAGE));
    REQUIRE(!pthread_create(&thread, NULL, linger, &l));
    CU_ASSERT(conf_until(&l.entered, 1, conf_ms(2000)));
    CU_ASSERT(!local_inv(l.key));
    CU_ASSERT(atomic_load(&l.left));
    pthread_join(thread, NULL);
}

const struct conf_case bus_cases[] = {
    CASE(test_bus_scattered_pages, ON_ALL),
    CASE(test_bus_most_pieces, ON_ALL),
    CASE(test_bus_adjacent_pages_are_one_piece, ON_MEMCPY),
    CASE(test_bus_bad_regions, ON_MEMCPY),
    CASE(test_bus_dma_region, NOT_LOSSY),
    CASE(test_bus_holes_and_rom, NOT_LOSSY),
    CASE(test_bus_atomics, ON_ALL),
    CASE(test_bus_datagrams, NOT_LOSSY | NOT_HCA),
    CASE(test_bus_fast_registration, ON_ALL),
    CASE(test_bus_fast_large_pages, ON_MEMCPY),
    CASE(test_bus_fast_registered_once, ON_ALL),
    CASE(test_bus_fast_keys_and_rights, NOT_LOSSY),
    CASE(test_bus_fast_bad_registrations, ON_MEMCPY),
    CASE(test_bus_fast_remote_invalidation, NOT_LOSSY),
    CASE(test_bus_wrong_pd, ON_MEMCPY),
    CASE(test_bus_unmap_under_traffic, NOT_LOSSY),
    CASE(test_bus_invalidate_under_traffic, NOT_LOSSY),
    CASE(test_bus_invalidation_waits_for_access, ON_MEMCPY),
    { 0 },
};
