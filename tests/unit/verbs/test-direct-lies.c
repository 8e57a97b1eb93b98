/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A direct copy with a valid entry of its peer's table, and with one wrong
 * member. */

#include <fcntl.h>

#include "direct/direct.h"
#include "path/channel.h"
#include "support/cunit-run.h"
#include "support/direct-link.h"
#include "support/poke.h"

#define IOVA 0x10000
#define SIZE 8
#define LISTED ((uint64_t) DIRECT_MAX_PAGES * DIRECT_PAGE_SIZE)
#define OPEN (direct_gate_name(PEER_SERIAL, PEER_QPN, 0) | DIRECT_GATE_RIGHTS)

struct claim {
    uint32_t key, revoked;
    uint64_t address, gate, page;
    struct direct_region entry;
};
#define SET(MEMBER, VALUE) POKE(claim, MEMBER, VALUE)
#define PAGED SET(entry.has_pages, 1)

static void
publish(const struct poke pokes[N_POKES])
{
    struct direct_users *users
        = (void *) the_link.views[DIRECT_SLOT_USERS].base;
    uint8_t *base = the_link.views[DIRECT_SLOT_TABLE].base;
    struct direct_table *table = (void *) base;
    struct claim claim = {
        .key = 1, .address = IOVA, .gate = OPEN,
        .entry = { .key = 1, .access = UINT32_MAX, .iova = IOVA, .size = SIZE,
                   .slot = DIRECT_FIRST_FILE,
                   .serial = DIRECT_FIRST_FILE + 1 },
    };

    poke_all(&claim, pokes);
    users->revoked = claim.revoked;
    table->gates[PEER_QPN].word = claim.gate;
    table->regions[claim.key >> 8] = claim.entry;
    memcpy(base + direct_pages_at(0), &claim.page, sizeof claim.page);
    wqe->rkey = claim.key;
    wqe->remote_addr = claim.address;
    wqe->length = SIZE;
    wqe->n_sge = 1;
    wqe->sge[0] = (struct sge) { 0, SIZE, LOCAL_KEY };
}

static bool
executes(uint8_t opcode)
{
    qp.sq = (struct send_queue) { .bypassed = 0 };
    wqe->opcode = opcode;
    return copy_execute(bypass, &qp, wqe, true) == BYPASS_DONE;
}

static bool
fetches(void)
{
    const struct chan_reth reference = { wqe->remote_addr, wqe->rkey, SIZE };
    struct mr_holds holds;
    struct cursor cursor;

    mr_holds_init(&holds);
    cursor_init(&cursor, &pd, wqe->sge, 1, 0, ACCESS_LOCAL_WRITE, &holds);
    return !copy_fetch(bypass, &qp, &reference, &cursor);
}

static void
test_direct_checks_each_member(void)
{
    enum { WRITE = 1, READ = 2, ATOMIC = 4, SEND = 8, ALL = 15 };
    const struct {
        int possible;
        struct poke pokes[N_POKES];
    } rows[] = {
        { ALL },
        { 0, { SET(revoked, 1) } },
        { 0, { SET(gate, OPEN + (1 << 4)) } },
        { 0, { SET(gate, OPEN + (1 << 12)) } },
        { 0, { SET(gate, OPEN + (UINT64_C(1) << 36)) } },
        { ALL - READ, { SET(gate, OPEN - ACCESS_REMOTE_READ) } },
        { SEND + WRITE, { SET(entry.access, ACCESS_REMOTE_WRITE) } },
        { 0, { SET(key, 2) } },
        { 0, { SET(key, 0), SET(entry.key, 0) } },
        { 0, { SET(entry.domain, 1) } },
        { 0, { SET(entry.size, SIZE - 1) } },
        { 0, { SET(address, IOVA + 2 * SIZE) } },
        { 0, { SET(address, IOVA - SIZE), SET(entry.offset, SIZE) } },
        { 0, { SET(entry.serial, 9) } },
        { 0, { SET(entry.slot, 9), SET(entry.serial, 0) } },
        { 0, { SET(entry.slot, DIRECT_SLOT_TABLE), SET(entry.serial, 1) } },
        { ALL, { SET(entry.offset, FILE_SIZE - SIZE) } },
        { 0, { SET(entry.offset, FILE_SIZE - SIZE + 1) } },
        { 0, { SET(entry.offset, FILE_SIZE + SIZE) } },
        { ALL - ATOMIC, { SET(entry.offset, 4) } },
        { ALL - ATOMIC, { SET(address, 4), SET(entry.iova, 4) } },
        { ALL, { PAGED, SET(page, FILE_SIZE - SIZE) } },
        { 0, { PAGED, SET(page, FILE_SIZE) } },
        { 0, { PAGED, SET(page, FILE_SIZE + SIZE) } },
        { ALL, { PAGED, SET(entry.offset, LISTED - SIZE) } },
        { 0, { PAGED, SET(entry.offset, LISTED) } },
        { ALL, { SET(key, 0x101), SET(entry.key, 0x101) } },
        { 0, { PAGED, SET(key, 0x101), SET(entry.key, 0x101) } },
    };

    open_link();
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        publish(rows[i].pokes);
        CHECK_ROW(i, WRITE * executes(WR_RDMA_WRITE)
                     + READ * executes(WR_RDMA_READ)
                     + ATOMIC * executes(WR_ATOMIC_FETCH_AND_ADD)
                     + SEND * fetches(), rows[i].possible);
    }
}

static int PV_NO_ANALYSIS
use_ring(struct qp *unused, uint32_t n_under_way)
{
    spin_unlock(&lane.lock);
    return EAGAIN;
}

/* Does the request go to the region that the lane remembers? */
static bool PV_NO_ANALYSIS
repeats(uint8_t opcode)
{
    qp.sq = (struct send_queue) { .wq.entries = (void *) wqe, .head = 1 };
    wqe->opcode = opcode;
    spin_lock(&lane.lock);
    return !copy_post(&qp, 0, bypass, use_ring);
}

#define REQUEST(MEMBER, VALUE) POKE(swqe, MEMBER, VALUE)

/* A VM's guest writes the requests. */
static void
test_direct_checks_requests(void)
{
    static const struct poke none[N_POKES], rows[][N_POKES] = {
        { REQUEST(rkey, 1) }, { REQUEST(rkey, 2) },
        { REQUEST(remote_addr, IOVA + 1) }, { REQUEST(remote_addr, IOVA - 1) },
        { REQUEST(sge[0].lkey, LOCAL_KEY + 1) },
        { REQUEST(sge[0].addr, LOCAL_SIZE - SIZE + 1) },
    };
    static struct counters_row row;

    qp.row = &row;
    qp.bound = QP_BOUND;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        publish(none);
        CU_ASSERT(executes(WR_RDMA_WRITE));
        poke_all(wqe, rows[i]);
        CHECK_ROW(i, repeats(WR_RDMA_WRITE), !i);
        CHECK_ROW(i, repeats(WR_RDMA_READ), !i);
        CHECK_ROW(i, repeats(WR_SEND), false);
        CHECK_ROW(i, executes(WR_RDMA_WRITE), !i);
        CHECK_ROW(i, executes(WR_ATOMIC_CMP_AND_SWP), !i);
    }

    publish(none);
    the_link.lanes[0].target.users->epoch++;
    CU_ASSERT(!repeats(WR_RDMA_WRITE) && executes(WR_RDMA_WRITE));
    the_link.lanes[0].target.qp = NULL;
    CU_ASSERT(!repeats(WR_RDMA_WRITE));
    wqe->n_sge = 0;
    CU_ASSERT(!executes(WR_ATOMIC_CMP_AND_SWP));

    publish((struct poke[N_POKES]) { SET(entry.access, ACCESS_REMOTE_READ) });
    CU_ASSERT(executes(WR_RDMA_READ) && !repeats(WR_RDMA_WRITE));

    /* A list of SGEs, and a region whose memory has changed. */
    publish(none);
    CU_ASSERT(executes(WR_RDMA_WRITE));
    wqe->n_sge = 2;
    CU_ASSERT(!repeats(WR_RDMA_WRITE));
    wqe->n_sge = 1;
    atomic_store(&map_events_busy, UINT32_MAX);
    CU_ASSERT(!repeats(WR_RDMA_WRITE));
    atomic_store(&map_events_busy, 0);

    wqe->length = 0;
    CU_ASSERT(!repeats(WR_RDMA_WRITE));

    /* Nothing is written before all SGEs are checked, and inline data is
     * never taken for SGEs. */
    uint8_t *far = the_link.views[DIRECT_FIRST_FILE].base;
    for (int i = 2; i >= 0; i--) {
        publish(none);
        wqe->n_sge = 2;
        wqe->sge[0] = (struct sge) { 64, SIZE / 2, LOCAL_KEY };
        wqe->sge[1] = (struct sge) { 64, SIZE / 2, LOCAL_KEY + (i == 2) };
        wqe->flags = i == 1 ? WR_INLINE : 0;
        *far = 1;
        CHECK_ROW(i, executes(WR_RDMA_WRITE), !i);
        CHECK_ROW(i, *far, i > 0);
    }

    /* The peer has shared nothing yet. */
    publish((struct poke[N_POKES]) {
        SET(gate, direct_gate_name(0, PEER_QPN, 0) | DIRECT_GATE_RIGHTS) });
    the_link.peer_serial = 0;
    CU_ASSERT(!executes(WR_RDMA_WRITE));
    the_link.peer_serial = PEER_SERIAL;

    /* The gate changes during a copy: here by that copy. */
    struct mr *mr = (struct mr *) mr_lookup(&device, LOCAL_KEY);
    struct direct_table *table
        = (void *) the_link.views[DIRECT_SLOT_TABLE].base;
    publish(none);
    mr->extents[0].base = (void *) &table->gates[PEER_QPN].word;
    CU_ASSERT(!fetches());

    /* The peer has withdrawn the file. */
    publish((struct poke[N_POKES]) { SET(entry.serial, 0) });
    the_link.views[DIRECT_FIRST_FILE].serial = 0;
    CU_ASSERT(!executes(WR_RDMA_WRITE));
}

/* The peer would fetch a SEND from the region that the request names. */
static void
test_direct_checks_references(void)
{
    static const struct chan_reth rows[] = {
        { IOVA, 1, SIZE }, { IOVA, 2, SIZE }, { IOVA + 1, 1, SIZE },
        { IOVA - 1, 1, 1 },
    };
    static struct direct_owner owner;
    static struct direct_users users;
    static struct direct_device direct = { .owner = &owner };

    publish((struct poke[N_POKES]) { SET(entry.serial, 0) });
    owner.table = (void *) the_link.views[DIRECT_SLOT_TABLE].base;
    owner.keepers[0].qp = &qp;
    the_link.users = &users;
    device.direct = &direct;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        CHECK_ROW(i, copy_can_refer(bypass, &qp, &rows[i]), !i);
    }
    owner.keepers[0].qp = NULL;
    CU_ASSERT(!copy_can_refer(bypass, &qp, rows));
    owner.keepers[0].qp = &qp;

    /* A fast region may be invalidated before the peer fetches. */
    struct mr *mr = (struct mr *) mr_lookup(&device, LOCAL_KEY);
    const struct chan_reth local = { IOVA, LOCAL_KEY, SIZE };
    publish((struct poke[N_POKES]) { SET(entry.serial, 0), SET(key, LOCAL_KEY),
                                     SET(entry.key, LOCAL_KEY) });
    CU_ASSERT(copy_can_refer(bypass, &qp, &local));
    mr->fast = (void *) mr;
    CU_ASSERT(!copy_can_refer(bypass, &qp, &local));

    users.mapped[DIRECT_FIRST_FILE]++;
    CU_ASSERT(!copy_can_refer(bypass, &qp, rows));
}

/* An access beyond the end of a file would raise SIGBUS. */
static void
test_direct_checks_files(void)
{
    enum { SEAL = F_SEAL_SHRINK, SLOT = DIRECT_FIRST_FILE + 1 };
    static const struct {
        uint32_t channel, slot, serial;
        int seals;
        off_t size;
    } rows[] = {
        { 1, SLOT, 20, SEAL, 1 },
        { 1, SLOT, 20, SEAL, 1 },
        { 1, SLOT, 0, SEAL, 1 },
        { 1, SLOT, 21, 0, 1 },
        { 2, SLOT, 22, SEAL, 1 },
        { 1, DIRECT_N_SLOTS, 23, SEAL, 1 },
        { 1, DIRECT_SLOT_USERS, 24, SEAL, sizeof(struct direct_users) - 1 },
        { 1, DIRECT_SLOT_TABLE, 25, SEAL, sizeof(struct direct_table) - 1 },
    };
    static struct channel channel;
    static struct direct_device direct;

    device.direct = &direct;
    the_link.channel = &channel;
    list_init(&direct.links);
    list_push_back(&direct.links, &the_link.node);
    list_init(&device.channels);
    channel_add(&device, &channel, 1);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        int fd = memfd_create("peer", MFD_ALLOW_SEALING);

        CU_ASSERT(!ftruncate(fd, rows[i].size)
                  && !fcntl(fd, F_ADD_SEALS, rows[i].seals));
        direct_handle(&device, &(struct port_msg_direct) {
            .channel = rows[i].channel, .slot = rows[i].slot,
            .serial = rows[i].serial }, dup(fd));

        /* A mapping forbids this seal. */
        CHECK_ROW(i, !fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE), i > 0);
        close(fd);
    }

    /* An ordinary file has no seals at all. */
    char name[] = "direct-lies.XXXXXX";
    int plain = mkstemp(name);
    CU_ASSERT(!unlink(name) && !ftruncate(plain, 1));
    direct_handle(&device, &(struct port_msg_direct) {
        .channel = 1, .slot = SLOT, .serial = 29 }, plain);
    CU_ASSERT(!the_link.views[SLOT].serial);

    /* A file that cannot be written, and users without a table. */
    for (int is_sealed = 1; is_sealed >= 0; is_sealed--) {
        int fd = memfd_create("peer", MFD_ALLOW_SEALING);

        CU_ASSERT(!ftruncate(fd, sizeof(struct direct_users))
                  && !fcntl(fd, F_ADD_SEALS, SEAL | is_sealed * F_SEAL_WRITE));
        direct_handle(&device, &(struct port_msg_direct) {
            .channel = 1, .slot = DIRECT_SLOT_USERS, .serial = 30 }, fd);
        CU_ASSERT(the_link.views[DIRECT_SLOT_USERS].serial == 30U * !is_sealed
                  && !the_link.peer_serial);
    }
}

int
main(void)
{
    CU_initialize_registry();

    CU_pSuite suite = CU_add_suite("direct-lies", NULL, NULL);
    CU_ADD_TEST(suite, test_direct_checks_each_member);
    CU_ADD_TEST(suite, test_direct_checks_requests);
    CU_ADD_TEST(suite, test_direct_checks_references);
    CU_ADD_TEST(suite, test_direct_checks_files);
    return cunit_run();
}
