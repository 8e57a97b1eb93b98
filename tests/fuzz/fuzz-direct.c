/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* An initiator of direct copies, with an owner that writes any entry and page
 * list of its table: nothing may be accessed outside the files. */

#include "fuzz/fuzz.h"

#include "support/direct-link.h"

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    open_link();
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
