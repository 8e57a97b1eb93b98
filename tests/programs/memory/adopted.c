/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Memory that is adopted, and direct copies to it.  Both ports are in one
 * direct group. */

#include "programs/memory/memory.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define WRITE IBV_WR_RDMA_WRITE
#define READ_WRITE (PROT_READ | PROT_WRITE)

/* Waits until the peer has mapped 'mr', and can write to its middle without
 * this process. */
static void
await_direct(const struct ibv_mr *mr)
{
    double end = now_s() + 60;
    size_t middle = mr->length / 2;
    uint8_t *byte = (uint8_t *) mr->addr + middle;
    uint8_t before = *byte;

    while (!peer_request_alone(WRITE, mr, middle, 1)) {
        CHECK(now_s() < end);
    }
    CHECK(*byte == PAYLOAD);
    *byte = before;
}

static void
check_whole_write(const struct ibv_mr *mr)
{
    memset(mr->addr, OLD, mr->length);
    CHECK(peer_request(WRITE, mr, 0, mr->length) == IBV_WC_SUCCESS);
    CHECK(is_all(mr->addr, mr->length, PAYLOAD));
}

/* A stopped owner executes no instruction. */
static void
test_alone(void)
{
    uint8_t *base = map_pages(MIB, OLD);
    struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);
    uint64_t *counter = (uint64_t *) (void *) base;

    peer_connect(1);
    await_direct(mr);
    CHECK(peer_request_alone(IBV_WR_RDMA_READ, mr, 3, 5 * PAGE));
    CHECK(peer_has_byte(OLD));
    CHECK(peer_request_alone(WRITE, mr, 9, 5 * PAGE));
    CHECK(base[8] == OLD && is_all(base + 9, 5 * PAGE, PAYLOAD)
          && base[9 + 5 * PAGE] == OLD);
    *counter = 41;
    CHECK(peer_request_alone(IBV_WR_ATOMIC_FETCH_AND_ADD, mr, 0, 8));
    CHECK(*counter == 42);
    CHECK(!ibv_dereg_mr(mr));
    CHECK(!is_adopted(base) && *counter == 42 && !munmap(base, MIB));
}

/* The ports are in different groups, or a program has opted out. */
static void
test_not_alone(void)
{
    struct ibv_mr *mr = must_register(map_pages(MIB, OLD), MIB, ALL_RIGHTS);

    peer_connect(1);
    for (int i = 0; i < 5; i++) {
        CHECK(!peer_request_alone(WRITE, mr, 0, PAGE));
    }
    check_whole_write(mr);
    CHECK(!ibv_dereg_mr(mr));
}

struct hammer {
    pthread_t thread;
    volatile uint64_t *cells;   /* One in each page. */
    uint64_t n_stores;
};

#define HAMMER_PAGES 1024
#define CELLS_PER_PAGE (PAGE / sizeof(uint64_t))

static void *
hammer_main(void *hammer_)
{
    struct hammer *hammer = hammer_;

    for (; !board->stop; hammer->n_stores++) {
        hammer->cells[hammer->n_stores % HAMMER_PAGES * CELLS_PER_PAGE]++;
    }
    return NULL;
}

/* Threads store while the pages move, there and back. */
static void
test_stores(void)
{
    uint64_t *cells = (void *) map_pages(HAMMER_PAGES * PAGE, 0);
    struct hammer hammers[2];

    board->stop = false;
    for (int i = 0; i < 2; i++) {
        hammers[i] = (struct hammer) { .cells = cells + i };
        CHECK(!pthread_create(&hammers[i].thread, NULL, hammer_main,
                              &hammers[i]));
    }
    for (int round = 0; round < 20; round++) {
        struct ibv_mr *mr = must_register(cells, HAMMER_PAGES * PAGE,
                                          ALL_RIGHTS);

        CHECK(is_adopted(cells));
        CHECK(!ibv_dereg_mr(mr) && !is_adopted(cells));
    }
    board->stop = true;
    for (int i = 0; i < 2; i++) {
        uint64_t sum = 0;

        CHECK(!pthread_join(hammers[i].thread, NULL));
        for (size_t page = 0; page < HAMMER_PAGES; page++) {
            sum += cells[page * CELLS_PER_PAGE + i];
        }
        CHECK(sum == hammers[i].n_stores);
    }
}

static void
test_fork(void)
{
    uint8_t *base = map_pages(MIB, OLD);
    struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);
    int status = 0;
    int go[2];
    char byte = 0;

    peer_connect(1);
    await_direct(mr);
    CHECK(!pipe(go));

    pid_t child = fork();
    if (!child) {
        CHECK(receive_all(go[0], &byte, 1));
        CHECK(is_all(base, MIB, OLD) && !is_adopted(base));
        memset(base, OTHER, MIB);
        _exit(0);
    }
    check_whole_write(mr);
    send_all(go[1], &byte, 1);
    CHECK(waitpid(child, &status, 0) == child && !status);
    CHECK(is_all(base, MIB, PAYLOAD));
    await_direct(mr);
    CHECK(!ibv_dereg_mr(mr));
}

/* Blocks in the middle of the allocator's heap, with neighbours in their first
 * and last pages. */
static void
test_heap(void)
{
    enum { N = 7, SIZE = 100000 };
    uint8_t *blocks[N];

    peer_connect(1);
    for (int i = 0; i < N; i++) {
        blocks[i] = memset(malloc(SIZE), OTHER, SIZE);
    }
    for (int i = 1; i < N; i += 2) {
        struct ibv_mr *mr = must_register(blocks[i], SIZE, ALL_RIGHTS);

        await_direct(mr);
        check_whole_write(mr);
        if (i == 3) {
            blocks[i] = realloc(blocks[i], 4 * MIB);
            CHECK(!ibv_dereg_mr(mr));
        } else {
            CHECK(!ibv_dereg_mr(mr));
            blocks[i] = realloc(blocks[i], 4 * MIB);
        }
    }
    for (int i = 0; i < N; i++) {
        CHECK(is_all(blocks[i], SIZE, i % 2 ? PAYLOAD : OTHER));
        free(blocks[i]);
    }
    for (int i = 0; i < N; i++) {
        blocks[i] = calloc(1, SIZE);
        CHECK(is_all(blocks[i], SIZE, 0));
    }
    for (int i = 0; i < N; i++) {
        free(blocks[i]);
    }
}

static void *
use_stack(void *unused)
{
    uint8_t buffer[MIB / 4];
    struct ibv_mr *mr = must_register(buffer, sizeof buffer, ALL_RIGHTS);

    CHECK(!is_adopted(buffer + sizeof buffer / 2));
    check_whole_write(mr);
    CHECK(!ibv_dereg_mr(mr));
    return unused;
}

static void
test_stack(void)
{
    pthread_t thread;

    peer_connect(1);
    use_stack(NULL);
    CHECK(!pthread_create(&thread, NULL, use_stack, NULL));
    CHECK(!pthread_join(thread, NULL));
}

/* Transparent huge pages are adopted; those of a pool, if there is one,
 * not. */
static void
test_huge(void)
{
    uint8_t *base = mmap(NULL, 8 * MIB, READ_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    madvise(base, 8 * MIB, MADV_HUGEPAGE);
    peer_connect(1);

    struct ibv_mr *mr = must_register(base + PAGE, 7 * MIB, ALL_RIGHTS);
    await_direct(mr);
    check_whole_write(mr);
    CHECK(!ibv_dereg_mr(mr) && is_all(base + PAGE, 7 * MIB, PAYLOAD));

    base = mmap(NULL, 2 * MIB, READ_WRITE,
                MAP_PRIVATE | MAP_ANONYMOUS | MAP_HUGETLB, -1, 0);
    if (base != MAP_FAILED) {
        mr = must_register(base, 2 * MIB, ALL_RIGHTS);
        CHECK(!is_adopted(base));
        check_whole_write(mr);
        CHECK(!ibv_dereg_mr(mr));
    }
}

/* Each region over the same pages has its own rights and its own end. */
static void
test_twice(void)
{
    uint8_t *base = map_pages(MIB, OLD);
    struct ibv_mr *both = must_register(base, MIB, ALL_RIGHTS);
    struct ibv_mr *read_only = must_register(base + PAGE, MIB / 2,
                                             IBV_ACCESS_REMOTE_READ);
    const struct ibv_mr stale = *both;

    peer_connect(1);
    await_direct(both);
    CHECK(peer_request(WRITE, read_only, 0, PAGE) == IBV_WC_REM_ACCESS_ERR);
    CHECK(!ibv_dereg_mr(both) && is_adopted(base));
    peer_connect(1);
    CHECK(peer_request_alone(IBV_WR_RDMA_READ, read_only, 0, PAGE));
    CHECK(peer_request(IBV_WR_RDMA_READ, read_only, MIB / 2 - 8, 16)
          == IBV_WC_REM_ACCESS_ERR);
    peer_connect(1);
    CHECK(peer_request(WRITE, &stale, 0, PAGE) == IBV_WC_REM_ACCESS_ERR);
    CHECK(!ibv_dereg_mr(read_only) && !is_adopted(base));
    CHECK(is_all(base, MIB, OLD));
}

/* mremap() works on a mapping that an adoption has split. */
static void
test_mremap(void)
{
    for (int deregister = 0; deregister < 2; deregister++) {
        uint8_t *base = map_pages(MIB, OLD);
        struct ibv_mr *mr = must_register(base + PAGE, MIB / 2, ALL_RIGHTS);

        CHECK(is_adopted(base + PAGE));
        CHECK(!deregister || !ibv_dereg_mr(mr));
        base = mremap(base, MIB, 8 * MIB, MREMAP_MAYMOVE);
        CHECK(base != MAP_FAILED && !is_adopted(base + PAGE));
        CHECK(deregister || !ibv_dereg_mr(mr));
        CHECK(is_all(base, MIB, OLD) && is_all(base + MIB, 7 * MIB, 0));
    }
}

static void
aim_storm(const struct ibv_mr *mr)
{
    board->address = (uintptr_t) mr->addr;
    board->rkey = mr->rkey;
}

/* Sixteen threads copy while the region ends, changes or loses its mapping. */
static void
test_storm(void)
{
    for (int round = 0; round < 9; round++) {
        uint8_t *base = map_pages(MIB, OLD);
        struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);

        /* It keeps the pages shared, so only the protocol protects them. */
        struct ibv_mr *other = must_register(base, MIB, ALL_RIGHTS);

        peer_connect(N_QPS);
        await_direct(mr);
        aim_storm(mr);
        peer_start_storm(N_QPS, MIB);
        if (round % 3 == 0) {
            CHECK(!ibv_dereg_mr(mr));
            mr = NULL;
        } else if (round % 3 == 1) {
            CHECK(!ibv_rereg_mr(mr, IBV_REREG_MR_CHANGE_ACCESS, NULL, NULL, 0,
                                IBV_ACCESS_LOCAL_WRITE));
        } else {
            CHECK(mmap(base, MIB, READ_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0)
                  == base);
        }
        memset(base, OTHER, MIB);
        usleep(5000);           /* Late copies would come now. */
        peer_end_storm();
        CHECK((!mr || !ibv_dereg_mr(mr)) && !ibv_dereg_mr(other));
        CHECK(is_all(base, MIB, OTHER) && !peer_has_byte(OTHER));
        CHECK(!munmap(base, MIB));
    }
}

/* Deregisters while the peer, in the middle of large WRITEs, gets 'signal'.
 * Returns whether the owner had to take the pages away. */
static bool
deregister_under(int signal)
{
    const size_t size = peer_buffer_size();
    uint8_t *base = map_pages(size, OLD);
    struct ibv_mr *mr = must_register(base, size, ALL_RIGHTS);
    struct ibv_mr *other = must_register(base, size, ALL_RIGHTS);

    peer_connect(1);
    await_direct(mr);
    aim_storm(mr);
    peer_start_storm(1, size);
    usleep(1000);               /* Into the next copy. */
    stop_process(board->peer);
    CHECK(signal == SIGSTOP || !kill(board->peer, signal));
    CHECK(!ibv_dereg_mr(mr));

    bool revoked = !is_adopted(base);
    CHECK(is_all(base, size, PAYLOAD));
    memset(base, OTHER, size);
    if (signal == SIGSTOP) {
        CHECK(!kill(board->peer, SIGCONT));
        peer_end_storm();
        CHECK(is_all(base, size, OTHER));
        peer_connect(1);
        CHECK(peer_request(WRITE, other, 0, MIB) == IBV_WC_SUCCESS);
        CHECK(is_all(base, MIB, PAYLOAD));
    }
    CHECK(!ibv_dereg_mr(other) && !munmap(base, size));
    return revoked;
}

static void
test_stopped(void)
{
    for (int tries = 0; !deregister_under(SIGSTOP); tries++) {
        CHECK(tries < 20);
    }
}

/* This case ends the peer. */
static void
test_killed(void)
{
    deregister_under(SIGKILL);
}

/* The peer overwrites all that it can of the protocol's memory. */
static void
test_scribble(void)
{
    uint8_t *base = map_pages(MIB, OLD);
    struct ibv_mr *mr = must_register(base + PAGE, MIB / 2, ALL_RIGHTS);

    peer_connect(1);
    await_direct(mr);
    peer_scribble();
    CHECK(!ibv_dereg_mr(mr) && is_all(base, MIB, OLD));
    mr = must_register(base, MIB, ALL_RIGHTS);
    check_whole_write(mr);
    CHECK(!ibv_dereg_mr(mr));
}

const struct memory_case adopted_cases[] = {
    { "alone", test_alone },
    { "not-alone", test_not_alone },
    { "stores", test_stores },
    { "fork", test_fork },
    { "heap", test_heap },
    { "stack", test_stack },
    { "huge", test_huge },
    { "twice", test_twice },
    { "mremap", test_mremap },
    { "storm", test_storm },
    { "stopped", test_stopped },
    { "killed", test_killed },
    { "scribble", test_scribble },
    { NULL, NULL },
};
