/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* An initiator of direct copies, with an owner that writes any entry and page
 * list of its table: nothing may be accessed outside the files. */

#include "fuzz/fuzz.h"

#include <sys/mman.h>

#include "direct/direct-private.h"
#include "verbs/cursor.h"

#define GUARD_SIZE ((size_t) 1 << 20)
#define FILE_SIZE ((size_t) 1 << 18)
#define LOCAL_SIZE ((size_t) 1 << 17)
#define LOCAL_KEY 0x100
#define PEER_SERIAL 2
#define PEER_QPN 5

static struct device device;
static struct pd pd = { .device = &device };
static struct lane lane = { .device = &device };
static struct qp qp = { .device = &device, .pd = &pd, .lane = &lane,
                        .peer_qpn = PEER_QPN };
static struct direct_link the_link = { .peer_serial = PEER_SERIAL,
                                       .lanes[0].link = &the_link };
static struct bypass *const bypass = &the_link.lanes[0].bypass;
static struct swqe *wqe;

static uint8_t *
map_guarded(size_t size)
{
    uint8_t *base = mmap(NULL, size + 2 * GUARD_SIZE, PROT_NONE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    FUZZ_CHECK(base != MAP_FAILED
               && !mprotect(base + GUARD_SIZE, size, PROT_READ | PROT_WRITE));
    return base + GUARD_SIZE;
}

static void
make_view(uint32_t slot, size_t size)
{
    the_link.views[slot] = (struct direct_view) { slot + 1, map_guarded(size),
                                                  size };
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    struct mr *mr = calloc(1, sizeof *mr + sizeof *mr->extents);

    wqe = calloc(1, sizeof *wqe + sizeof *wqe->sge);
    device.counters = (void *) map_guarded(counters_size(0));
    FUZZ_CHECK(mr && wqe);
    *mr = (struct mr) { .pd = &pd, .size = LOCAL_SIZE, .key = LOCAL_KEY,
                        .access = ACCESS_LOCAL_WRITE, .n_extents = 1 };
    mr->extents[0] = (struct mr_extent) { map_guarded(LOCAL_SIZE),
                                          LOCAL_SIZE };
    mr->watch.flags = WATCH_PLAIN;
    id_table_init(&device.keys);
    FUZZ_CHECK(!id_table_add_key(&device.keys, LOCAL_KEY, mr));
    lane_forget_mrs(&lane);

    /* Only the first entry has a page list. */
    make_view(DIRECT_SLOT_TABLE, direct_pages_at(1));
    make_view(DIRECT_SLOT_USERS, DIRECT_PAGE_SIZE);
    make_view(DIRECT_FIRST_FILE, FILE_SIZE);
    return 0;
}

/* Returns a number that is often small, near a limit, or near a wrap. */
static uint64_t
take_number(struct fuzz_input *in)
{
    static const uint64_t limits[] = {
        0, FILE_SIZE, (uint64_t) DIRECT_MAX_PAGES * DIRECT_PAGE_SIZE,
    };
    uint8_t how = fuzz_u8(in);

    return how & 128 ? fuzz_u64(in)
           : limits[how % 3] + (how & 4 ? fuzz_u32(in) % FILE_SIZE
                                        : -(uint64_t) fuzz_u8(in));
}

static void
write_table(struct fuzz_input *in, uint32_t key)
{
    uint8_t *base = the_link.views[DIRECT_SLOT_TABLE].base;
    struct direct_table *table = (void *) base;
    struct direct_region *entry = &table->regions[key >> 8];
    uint64_t *pages = (void *) (base + direct_pages_at(0));

    table->gates[PEER_QPN].word = direct_gate_name(PEER_SERIAL, PEER_QPN, 0)
                                  | DIRECT_GATE_RIGHTS;
    entry->key = key;
    entry->access = UINT32_MAX;
    entry->slot = (fuzz_u8(in) + DIRECT_FIRST_FILE) % 4;
    entry->serial = entry->slot + 1;
    entry->has_pages = fuzz_u8(in) & 1;
    entry->iova = take_number(in);
    entry->size = take_number(in);
    entry->offset = take_number(in);
    for (int i = 0; i < 4; i++) {
        pages[i] = pages[DIRECT_MAX_PAGES - 1 - i] = take_number(in);
    }
}

/* Later copies trust the region that the lane remembers. */
static void
check_target(const struct direct_target *target)
{
    const struct direct_view *view = the_link.views + DIRECT_SLOT_USERS;
    bool is_within = false;

    for (; view->serial; view++) {
        uintptr_t offset = (uintptr_t) target->base - (uintptr_t) view->base;

        is_within |= offset <= view->size
                     && target->writable <= view->size - offset;
    }
    FUZZ_CHECK(!target->qp || is_within);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t opcodes[] = { WR_RDMA_WRITE, WR_RDMA_READ,
                                       WR_ATOMIC_CMP_AND_SWP,
                                       WR_ATOMIC_FETCH_AND_ADD };
    struct fuzz_input in = { data, size };
    uint8_t how = fuzz_u8(&in);

    wqe->opcode = opcodes[how % 4];
    wqe->rkey = how & 4 ? 0x101 : 1;
    wqe->length = wqe->opcode > WR_RDMA_READ ? sizeof(uint64_t)
                                             : 1 + fuzz_u32(&in) % LOCAL_SIZE;
    wqe->remote_addr = take_number(&in);
    wqe->n_sge = 1;
    wqe->sge[0] = (struct sge) { 0, wqe->length, LOCAL_KEY };
    write_table(&in, wqe->rkey);
    memset(the_link.views[DIRECT_SLOT_USERS].base, 0, DIRECT_PAGE_SIZE);
    qp.sq = (struct send_queue) { .bypassed = 0 };

    if (how & 8) {
        const struct chan_reth reference = { wqe->remote_addr, wqe->rkey,
                                             wqe->length };
        struct mr_holds holds;
        struct cursor cursor;

        mr_holds_init(&holds);
        cursor_init(&cursor, &pd, wqe->sge, 1, 0, ACCESS_LOCAL_WRITE, &holds);
        FUZZ_CHECK(copy_fetch(bypass, &qp, &reference, &cursor)
                   != EACCES);
    } else {
        FUZZ_CHECK(copy_execute(bypass, &qp, wqe, true)
                   != BYPASS_LATER);
        check_target(&the_link.lanes[0].target);
    }
    return 0;
}
