/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A guest's memory on an HCA: the DMA region, max-pinned, unplugging, and the
 * keys of other guests. */

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conformance/vm/vm-arena.h"
#include "hca/memory/shadow-memory.h"
#include "support/fake-ibverbs/fake.h"

#define MIB ((size_t) 1 << 20)

/* The guest's kernel, with a connection in 'r.p'. */
struct kernel {
    struct arena r;
    struct drv_pd pd;
    struct drv_mr dma;
};

static bool
is_on_hca(const struct qp *qp)
{
    return conf_path(qp) == PORT_PATH_HCA;
}

/* Returns the bytes that 'ep' has registered with the HCA, and stores those
 * that count for max-pinned in '*pinnedp', unless that is NULL. */
static uint64_t
registered_by(const struct conf_ep *ep, uint64_t *pinnedp)
{
    uint64_t registered = 0;

    pthread_mutex_lock(&ep->device->mutex);
    LIST_FOR_EACH (struct shadow_link, link, node, &ep->device->hca->links) {
        registered += link->registered;
        if (pinnedp) {
            *pinnedp = link->pinned;
        }
    }
    pthread_mutex_unlock(&ep->device->mutex);
    return registered;
}

static bool
open_kernel(struct kernel *k)
{
    struct arena *r = &k->r;

    return arena_open(r) && !vm_driver_create_pd(&r->driver->kernel, &k->pd)
           && !vm_driver_create_dma_mr(&k->pd, &k->dma)
           && arena_reconnect(r, &k->pd, NULL);
}

/* A page of the guest's RAM that nothing else has. */
struct page {
    uint8_t *va;
    struct sge sge;             /* In the DMA region. */
};

/* Returns a free page of 'bank' in its 'block'th 512 KiB. */
static struct page
page_in(struct kernel *k, unsigned int bank, unsigned int block)
{
    struct vm_ram *ram = &k->r.driver->ram;

    for (uint32_t i = 0; i < ram->n_free; i++) {
        uint32_t per_bank = ram->bank_size / PAGE;
        uint32_t number = ram->free_pages[i];
        uint64_t offset = (uint64_t) (number % per_bank) * PAGE;

        if (number / per_bank == bank && offset / (MIB / 2) == block) {
            return (struct page) {
                ram->file + vm_ram_bank_offset(ram, bank) + offset,
                { vm_ram_bank_addr(bank) + offset, PAGE, k->dma.lkey },
            };
        }
    }
    abort();
}

static int
post(struct kernel *k, enum wr_opcode opcode, const struct page *page)
{
    const struct conf_pair *p = &k->r.p;

    return conf_post(p->qa, &(struct conf_wr) {
        .wr_id = 1, .opcode = opcode, .flags = WR_SIGNALED,
        .sge = { page->sge }, .n_sge = 1,
        .remote_addr = (uintptr_t) p->b->buf, .rkey = p->b->mr->key });
}

/* Returns whether 'page' can be written to the peer and read back. */
static bool
page_works(struct kernel *k, const struct page *page, uint32_t seed)
{
    const struct conf_pair *p = &k->r.p;

    conf_fill(page->va, PAGE, seed);
    if (post(k, WR_RDMA_WRITE, page) || !conf_expect(p->a, 1, WC_SUCCESS)
        || !conf_is_filled(p->b->buf, PAGE, seed)) {
        return false;
    }
    memset(page->va, 0, PAGE);
    return !post(k, WR_RDMA_READ, page) && conf_expect(p->a, 1, WC_SUCCESS)
           && conf_is_filled(page->va, PAGE, seed);
}

/* Returns whether a SEND of the peer arrives in 'page', which is posted. */
static bool
page_receives(struct kernel *k, const struct page *page, uint32_t seed)
{
    const struct conf_pair *p = &k->r.p;

    conf_fill(p->b->buf, PAGE, seed);
    return !conf_send(p->qb, 2, p->b->buf, PAGE)
           && conf_expect(p->b, 2, WC_SUCCESS)
           && conf_expect(p->a, 3, WC_SUCCESS)
           && conf_is_filled(page->va, PAGE, seed);
}

/* Where all RAM may be pinned, each bank is registered once. */
static void
test_dma_region_over_all_ram(void)
{
    struct kernel k;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_kernel(&k));
    for (unsigned int bank = 0; bank < VM_RAM_N_BANKS; bank++) {
        const struct page page = page_in(&k, bank, 0);

        REQUIRE(page_works(&k, &page, bank));
    }

    unsigned int n_mrs = fake_count().n_mrs;
    for (unsigned int i = 1; i < 8; i++) {
        const struct page page = page_in(&k, i % 2, 10 * i);

        REQUIRE(page_works(&k, &page, i));
        REQUIRE(!conf_post_recv(k.r.p.qa, 3, &page.sge, 1));
        REQUIRE(page_receives(&k, &page, i + 50));
    }
    CU_ASSERT(is_on_hca(k.r.p.qa) && fake_count().n_mrs == n_mrs);
    CU_ASSERT_EQUAL(registered_by(k.r.p.a, NULL),
                    VM_RAM_N_BANKS * k.r.driver->ram.bank_size);

    /* No region of the kernel's domain has remote rights. */
    const struct ibv_pd *pd = NULL;
    pthread_mutex_lock(&fake_mutex);
    for (size_t i = 0; i < FAKE_MAX_MRS; i++) {
        const struct fake_mr *mr = fake_mrs[i];

        if (mr && mr->ibv.length == k.r.driver->ram.bank_size) {
            pd = mr->ibv.pd;
            CU_ASSERT_EQUAL(mr->access, IBV_ACCESS_LOCAL_WRITE
                                        | IBV_ACCESS_RELAXED_ORDERING);
        }
    }
    pthread_mutex_unlock(&fake_mutex);
    CU_ASSERT(pd != NULL);
}

/* A limit of the size of the RAM is enough for any number of domains and
 * regions, since they pin the same pages. */
static void
test_all_ram_counts_once(void)
{
    uint64_t pinned = 0;
    struct kernel k;

    REQUIRE(open_kernel(&k));
    uint64_t ram_size = VM_RAM_N_BANKS * k.r.driver->ram.bank_size;
    conf_cleanup();
    fake_agent_set_max_pinned(conf_agent, ram_size);
    REQUIRE(open_kernel(&k));
    for (int i = 0; i < 2; i++) {
        for (unsigned int bank = 0; bank < VM_RAM_N_BANKS; bank++) {
            const struct page page = page_in(&k, bank, 0);

            REQUIRE(page_works(&k, &page, bank) && is_on_hca(k.r.p.qa));
        }
        REQUIRE(!vm_driver_create_pd(&k.r.driver->kernel, &k.pd)
                && !vm_driver_create_dma_mr(&k.pd, &k.dma)
                && arena_reconnect(&k.r, i ? &k.r.vm->pd : &k.pd, NULL));
    }
    REQUIRE(conf_roundtrip(&k.r.p) && is_on_hca(k.r.p.qa));
    CU_ASSERT(registered_by(k.r.p.a, &pinned) > 2 * ram_size);
    CU_ASSERT_EQUAL(pinned, ram_size);
}

/* With less, blocks come and go, but not that of a posted receive. */
static void
test_dma_region_within_max_pinned(void)
{
    const uint64_t limit = 2 * MIB;
    struct kernel k;

    fake_agent_set_max_pinned(conf_agent, limit);
    REQUIRE(open_kernel(&k));

    const struct page first = page_in(&k, 0, 0);
    REQUIRE(!conf_post_recv(k.r.p.qa, 3, &first.sge, 1));
    for (unsigned int i = 1; i < 24; i++) {
        const struct page page = page_in(&k, i % 2, i);

        REQUIRE(page_works(&k, &page, i));
        REQUIRE(registered_by(k.r.p.a, NULL) <= limit);
    }
    CU_ASSERT(page_receives(&k, &first, 99) && is_on_hca(k.r.p.qa));

    /* A program's region displaces them. */
    REQUIRE(arena_reconnect(&k.r, &k.r.vm->pd, NULL));
    CU_ASSERT(conf_roundtrip(&k.r.p) && is_on_hca(k.r.p.qa));
    CU_ASSERT(registered_by(k.r.p.a, NULL) <= limit);
}

/* Posted receives need more blocks than the limit has room for. */
static void
test_receives_beyond_max_pinned(void)
{
    struct page pages[12];
    struct kernel k;

    fake_agent_set_max_pinned(conf_agent, 2 * MIB);
    REQUIRE(open_kernel(&k));
    for (unsigned int i = 0; i < N_OF(pages); i++) {
        pages[i] = page_in(&k, 0, i);
        REQUIRE(!conf_post_recv(k.r.p.qa, 3, &pages[i].sge, 1));
    }
    for (unsigned int i = 0; i < N_OF(pages); i++) {
        REQUIRE(page_receives(&k, &pages[i], i));
        REQUIRE(registered_by(k.r.p.a, NULL) <= 2 * MIB);
    }
}

static void
test_dma_region_has_holes(void)
{
    struct kernel k;

    REQUIRE(open_kernel(&k));
    struct page page = page_in(&k, 0, 0);
    REQUIRE(page_works(&k, &page, 1));

    /* The guard after the bank is in the file, but not on the bus. */
    page.sge.addr = vm_ram_bank_addr(0) + k.r.driver->ram.bank_size - 8;
    REQUIRE(!post(&k, WR_RDMA_READ, &page));
    CU_ASSERT(conf_expect(k.r.p.a, 1, WC_LOC_PROT_ERR));
}

/* A DIMM: a range of its own, in the RAM's file. */
#define DIMM_ADDR (UINT64_C(64) << 30)

static bool
plug(struct kernel *k, struct page *page)
{
    struct vm_ram *ram = &k->r.driver->ram;

    *page = page_in(k, 1, 0);
    page->sge.addr = DIMM_ADDR;
    return !vm_client_dma_map(&k->r.driver->client, ram->fd,
                              (uint64_t) (page->va - ram->file), DIMM_ADDR,
                              PAGE, VFC_DMA_READ | VFC_DMA_WRITE);
}

/* The HCA has a receive in a DIMM when that is unplugged. */
static void
test_unplug_unpins_before_the_reply(void)
{
    struct page dimm;
    struct kernel k;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_kernel(&k));
    const struct page page = page_in(&k, 0, 0);
    REQUIRE(page_works(&k, &page, 1));

    uint64_t before = fake_count().pinned;
    for (int i = 0; i < 2; i++) {
        REQUIRE(plug(&k, &dimm) && page_works(&k, &dimm, 2 + i));
        REQUIRE(fake_count().pinned == before + PAGE);
        REQUIRE(!i || !conf_post_recv(k.r.p.qa, 3, &dimm.sge, 1));
        REQUIRE(page_works(&k, &page, 4));
        REQUIRE(!vm_client_dma_unmap(&k.r.driver->client, DIMM_ADDR, PAGE));
        REQUIRE(fake_count().pinned == before);
        REQUIRE(page_works(&k, &page, 5) && is_on_hca(k.r.p.qa));
    }
    REQUIRE(!conf_send(k.r.p.qb, 2, k.r.p.b->buf, PAGE));
    CU_ASSERT(conf_expect(k.r.p.a, 3, WC_LOC_PROT_ERR));
    CU_ASSERT(conf_is_filled(dimm.va, PAGE, 3));
}

static bool
peer_writes(const struct conf_pair *p, uint64_t addr, uint32_t rkey,
            enum wc_status status)
{
    return !conf_post(p->qb, &(struct conf_wr) {
               .wr_id = 2, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
               .sge = { conf_sge(p->b, p->b->buf, PAGE) }, .n_sge = 1,
               .remote_addr = addr, .rkey = rkey })
           && conf_expect(p->b, 2, status);
}

/* A region loses one of two pages.  Its peer still reaches the other. */
static void
test_unplug_part_of_a_region(void)
{
    const unsigned int n_dropped = fake_agent_n_keys(conf_agent,
                                                     PORT_HCA_KEY_INVALIDATED);
    struct drv_response response;
    struct page dimm;
    struct kernel k;

    REQUIRE(open_kernel(&k) && plug(&k, &dimm));
    const struct conf_pair *p = &k.r.p;
    const struct page page = page_in(&k, 0, 0);
    const struct vm_buffer *directory = vm_ram_directory(
        &k.r.driver->ram, (uint64_t[]) { page.sge.addr, DIMM_ADDR }, 2);
    REQUIRE(!vm_driver_command(k.r.driver, &(struct drv_command) {
        .opcode = DRV_CREATE_MR,
        .create_mr = { .length = 2 * PAGE, .directory = directory->pages[0],
                       .pd = k.pd.handle, .n_pages = 2,
                       .access = ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE },
    }, &response));
    uint32_t rkey = response.create_mr.rkey;

    conf_fill(p->b->buf, PAGE, 1);
    REQUIRE(peer_writes(p, PAGE, rkey, WC_SUCCESS) && is_on_hca(p->qb));
    REQUIRE(!vm_client_dma_unmap(&k.r.driver->client, DIMM_ADDR, PAGE));
    REQUIRE(!registered_by(p->a, NULL));
    for (int i = 0; fake_agent_n_keys(conf_agent, PORT_HCA_KEY_INVALIDATED)
                    == n_dropped; i++) {
        REQUIRE(i < 2000 && conf_quiet(p->b, 5));
    }

    conf_fill(p->b->buf, PAGE, 2);
    REQUIRE(peer_writes(p, 0, rkey, WC_SUCCESS) && !is_on_hca(p->qb));
    REQUIRE(peer_writes(p, PAGE, rkey, WC_REM_ACCESS_ERR));
    CU_ASSERT(conf_is_filled(page.va, PAGE, 2));
    CU_ASSERT(conf_is_filled(dimm.va, PAGE, 1));
}

/* The fake HCA, like some providers, stores through the device's pointers. */
static void
test_file_shrinks_under_the_hca(void)
{
    struct arena r;

    SKIP_ON_REAL_HCA();
    REQUIRE(arena_open(&r));
    const struct conf_pair *p = &r.p;
    REQUIRE(!conf_write(p->qb, 1, p->b->buf, 8, p->a, p->a->buf));
    REQUIRE(conf_expect(p->b, 1, WC_SUCCESS));
    conf_vm_stop_interrupts(r.vm);
    p->a->deaf = true;
    REQUIRE(!ftruncate(r.driver->ram.fd, 0));
    CU_ASSERT(!conf_write(p->qb, 1, p->b->buf, 8, p->a, p->a->buf));

    bool ended = vm_host_wait_for_end(r.vm->host, (int) conf_ms(2000));
    vm_driver_close(r.driver);
    r.vm->driver = NULL;
    CU_ASSERT(ended && vm_host_has_logged(r.vm->host, "has shrunk"));
    CU_ASSERT(arena_witness_works(&r));
}

enum end { UNPLUG, RESET, KILL, N_ENDS };

/* The guest has regions of both kinds on the HCA, and requests in flight. */
static void
test_nothing_stays_pinned(void)
{
    SKIP_ON_REAL_HCA();
    for (enum end end = 0; end < N_ENDS; end++) {
        struct kernel k;

        REQUIRE(open_kernel(&k));
        struct vm_driver *d = k.r.driver;
        const struct page page = page_in(&k, 0, 0);
        REQUIRE(page_works(&k, &page, 1));
        uint64_t peers = fake_count().pinned - registered_by(k.r.p.a, NULL);
        REQUIRE(!post(&k, WR_SEND, &page));     /* The peer has no receive. */
        REQUIRE(arena_reconnect(&k.r, &k.r.vm->pd, NULL));
        REQUIRE(conf_roundtrip(&k.r.p) && is_on_hca(k.r.p.qa));
        REQUIRE(!conf_send(k.r.p.qa, 1, k.r.p.a->buf, MIB));
        conf_vm_stop_interrupts(k.r.vm);
        k.r.p.a->deaf = true;

        for (unsigned int i = 0; end == UNPLUG && i < VM_RAM_N_BANKS; i++) {
            REQUIRE(!vm_client_dma_unmap(&d->client, vm_ram_bank_addr(i),
                                         d->ram.bank_size));
        }
        REQUIRE(end != RESET || !vm_client_reset(&d->client));
        REQUIRE(end != KILL
                || (!shutdown(d->client.fd, SHUT_RDWR)
                    && vm_host_wait_for_end(k.r.vm->host,
                                            (int) conf_ms(2000))));
        CONF_WHILE (conf_ms(4000), fake_count().pinned > peers) {
            usleep(100);
        }
        CU_ASSERT(fake_count().pinned <= peers);
        conf_cleanup();
    }
}

/* Returns the physical key of 'mr', which is on the HCA. */
static uint32_t
physical_key(const struct mr *mr, bool remote)
{
    const struct shadow_mr *s = atomic_load(&mr->shadows);

    return remote ? s->rkey : s->lkey;
}

/* The guest names the witness's memory by the keys that this has on the HCA,
 * locally and at their common peer. */
static void
test_keys_of_another_guest(void)
{
    struct arena r;

    REQUIRE(arena_open(&r) && arena_witness_works(&r));
    const struct conf_ep *other = r.witness.a;
    memset(other->buf, 7, PAGE);
    for (int remote = 0; remote < 2; remote++) {
        uint32_t key = physical_key(other->mr, remote);
        const struct sge theirs = { (uintptr_t) other->buf, PAGE, key };

        REQUIRE(arena_reconnect(&r, &r.vm->pd, NULL));
        REQUIRE(!conf_post(r.p.qa, &(struct conf_wr) {
            .wr_id = 1, .opcode = remote ? WR_RDMA_WRITE : WR_RDMA_READ,
            .flags = WR_SIGNALED, .n_sge = 1,
            .sge = { remote ? conf_sge(r.p.a, r.p.a->buf, PAGE) : theirs },
            .remote_addr = remote ? theirs.addr : (uintptr_t) r.p.b->buf,
            .rkey = remote ? key : r.p.b->mr->key }));
        CU_ASSERT(conf_expect(r.p.a, 1, remote ? WC_REM_ACCESS_ERR
                                               : WC_LOC_PROT_ERR));
    }
    CU_ASSERT(conf_is_byte(other->buf, PAGE, 7) && arena_witness_works(&r));
}

/* A peer cannot use the DMA region's key. */
static void
test_dma_key_is_local(void)
{
    struct kernel k;

    REQUIRE(open_kernel(&k));
    const struct conf_pair *p = &k.r.p;
    const struct page page = page_in(&k, 0, 0);
    REQUIRE(page_works(&k, &page, 1));
    memset(p->b->buf, 0, PAGE);
    CU_ASSERT(peer_writes(p, page.sge.addr, k.dma.rkey, WC_REM_ACCESS_ERR));
    CU_ASSERT(conf_is_filled(page.va, PAGE, 1));
}

/* The kernel's QP leaves the HCA and returns with receives posted. */
static void
test_dma_region_changes_paths(void)
{
    struct page pages[3];
    struct kernel k;

    fake_agent_set_max_pinned(conf_agent, 4 * MIB);
    REQUIRE(open_kernel(&k));
    for (unsigned int i = 0; i < N_OF(pages); i++) {
        pages[i] = page_in(&k, i % 2, i);
        REQUIRE(!conf_post_recv(k.r.p.qa, 3, &pages[i].sge, 1));
    }
    for (unsigned int i = 0; i < N_OF(pages); i++) {
        if (i) {
            fake_agent_change_path(conf_agent, i == 1 ? FAKE_UNIX : FAKE_HCA);
            REQUIRE(conf_arrive());
        }
        REQUIRE(page_receives(&k, &pages[i], i));
        REQUIRE(page_works(&k, &pages[i], i + 10));
        REQUIRE(is_on_hca(k.r.p.qa) == (i != 1));
    }
}

/* In native mode a program's key is the HCA's, and the DMA region works. */
static void
test_native_keys(void)
{
    struct kernel k;

    fake_agent_set_native(conf_agent, true);
    REQUIRE(open_kernel(&k));
    const struct mr *mr = k.r.p.a->mr;
    REQUIRE(atomic_load(&mr->shadows));
    CU_ASSERT_EQUAL(conf_vm_mr(k.r.vm, mr)->rkey, physical_key(mr, true));

    const struct page page = page_in(&k, 0, 0);
    CU_ASSERT(page_works(&k, &page, 1) && is_on_hca(k.r.p.qa));
}

/* A program with polled doorbells posts without a trap, and is woken. */
static void
test_polled_doorbells(void)
{
    const struct conf_mode *usual = conf_mode;
    struct conf_mode polled = *usual;
    struct conf_pair p;

    polled.doorbells = DOORBELLS_POLLED;
    conf_mode = &polled;
    bool opened = conf_pair_open(&p, NULL);
    conf_mode = usual;
    REQUIRE(opened && conf_roundtrip(&p) && is_on_hca(p.qa));

    for (uint32_t i = 0; i < 8; i++) {
        uint32_t n_events = atomic_load(&p.b->n_events);

        conf_fill(p.a->buf, 3 * PAGE, i);
        REQUIRE(!conf_arm(p.b, p.b->cq, false));
        REQUIRE(i % 2 || !conf_recv(p.qb, 1, p.b->buf, 3 * PAGE));
        REQUIRE(!conf_send(p.qa, 2, p.a->buf, 3 * PAGE));
        REQUIRE(!(i % 2) || !conf_recv(p.qb, 1, p.b->buf, 3 * PAGE));
        p.b->deaf = true;
        REQUIRE(conf_until(&p.b->n_events, n_events + 1, conf_ms(2000)));
        p.b->deaf = false;
        REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
        REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf, 3 * PAGE, i));
    }
    CU_ASSERT(!p.a->vm->driver->n_traps && !p.b->vm->driver->n_traps);
}

const struct conf_case vm_hca_cases[] = {
    CASE(test_dma_region_over_all_ram, ON_VM_HCA),
    CASE(test_all_ram_counts_once, ON_VM_HCA),
    CASE(test_dma_region_within_max_pinned, ON_VM_HCA),
    CASE(test_receives_beyond_max_pinned, ON_VM_HCA),
    CASE(test_dma_region_has_holes, ON_VM_HCA),
    CASE(test_unplug_unpins_before_the_reply, ON_VM_HCA),
    CASE(test_unplug_part_of_a_region, ON_VM_HCA),
    CASE(test_file_shrinks_under_the_hca, ON_VM_HCA),
    CASE(test_nothing_stays_pinned, ON_VM_HCA),
    CASE(test_keys_of_another_guest, ON_VM_HCA),
    CASE(test_dma_key_is_local, ON_VM_HCA),
    CASE(test_dma_region_changes_paths, ON_VM_HCA),
    CASE(test_native_keys, ON_VM_HCA),
    CASE(test_polled_doorbells, ON_VM_HCA),
    { 0 },
};
