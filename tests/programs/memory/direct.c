/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Direct copies to a program's memfds.  Both ports are in one direct group. */

#include "programs/memory/memory.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define WRITE IBV_WR_RDMA_WRITE

/* The most that a stopped peer writes when it resumes. */
#define STEP_SIZE (64 * PAGE)

/* A stopped owner executes no instruction. */
static void
test_alone(void)
{
    uint8_t *base = map_sealed(MIB, OLD);
    struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);
    uint64_t *counter = (uint64_t *) (void *) base;

    peer_connect(1);
    peer_await_direct(mr);
    CHECK(peer_request_alone(IBV_WR_RDMA_READ, mr, 3, 5 * PAGE));
    CHECK(peer_has_byte(OLD));
    CHECK(peer_request_alone(WRITE, mr, 9, 5 * PAGE));
    CHECK(base[8] == OLD && is_all(base + 9, 5 * PAGE, PAYLOAD)
          && base[9 + 5 * PAGE] == OLD);
    *counter = 41;
    CHECK(peer_request_alone(IBV_WR_ATOMIC_FETCH_AND_ADD, mr, 0, 8));
    CHECK(*counter == 42);
    CHECK(!ibv_dereg_mr(mr));
    CHECK(*counter == 42 && !munmap(base, MIB));
}

/* The ports are in different groups, or a program has opted out. */
static void
test_not_alone(void)
{
    struct ibv_mr *mr = must_register(map_sealed(MIB, OLD), MIB, ALL_RIGHTS);

    peer_connect(1);
    for (int i = 0; i < 5; i++) {
        CHECK(!peer_request_alone(WRITE, mr, 0, PAGE));
    }
    peer_check_write(mr, 0, MIB);
    CHECK(!ibv_dereg_mr(mr));
}

/* Returns a new memfd of 'size' bytes with 'seals'. */
static int
make_memfd(unsigned int flags, size_t size, int seals)
{
    int fd = memfd_create("buffer", MFD_ALLOW_SEALING | flags);

    CHECK(fd >= 0 && !ftruncate(fd, (off_t) size));
    CHECK(!fcntl(fd, F_ADD_SEALS, seals));
    return fd;
}

/* Maps 'size' bytes from 'offset' of 'fd', at 'base' unless that is NULL. */
static uint8_t *
map_file(void *base, size_t size, int flags, int fd, size_t offset)
{
    base = mmap(base, size, READ_WRITE, flags | (base ? MAP_FIXED : 0), fd,
                (off_t) offset);
    CHECK(base != MAP_FAILED);
    return base;
}

/* Checks that a region of the 'size' bytes at 'base' takes direct copies up to
 * its edges, and no further. */
static void
check_direct(const char *note, uint8_t *base, size_t size)
{
    struct ibv_mr *mr = must_register(base + 1, size - 2, ALL_RIGHTS);

    context_note = note;
    memset(base, OLD, size);
    peer_await_direct(mr);
    for (double end = now_s() + 60; !peer_request_alone(WRITE, mr, 0,
                                                        size - 2);) {
        CHECK(now_s() < end);
    }
    CHECK(is_all(base + 1, size - 2, PAYLOAD));
    CHECK(base[0] == OLD && base[size - 1] == OLD && !ibv_dereg_mr(mr));
}

/* Checks that a region of a MiB at 'base' works, but through the ring. */
static void
check_ring(const char *note, uint8_t *base)
{
    struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);

    /* The peer maps files in the order of their regions. */
    check_direct(note, map_sealed(PAGE, OLD), PAGE);
    CHECK(!peer_request_alone(WRITE, mr, 0, PAGE));
    peer_check_write(mr, 0, MIB);
    CHECK(!ibv_dereg_mr(mr));
}

static void
test_offered(void)
{
    int fd = make_memfd(0, 4 * MIB, F_SEAL_SHRINK);
    uint8_t *whole = map_file(NULL, 4 * MIB, MAP_SHARED, fd, 0);
    uint8_t *base = map_file(NULL, 2 * MIB, MAP_SHARED, fd, MIB);

    peer_connect(1);
    check_direct("a few bytes", base + 100, 10);
    check_direct("at an offset", base + 3 * PAGE + 5, MIB);
    CHECK(whole[MIB + 3 * PAGE + 6] == PAYLOAD && is_all(whole, MIB, 0));
    CHECK(!madvise(base + MIB, MIB, MADV_DONTDUMP));
    check_direct("in two mappings", base, 2 * MIB);

    struct ibv_mr *mr = must_register(whole, MIB, ALL_RIGHTS);
    peer_await_direct(mr);
    CHECK(!ftruncate(fd, 5 * MIB));
    check_direct("grown", map_file(NULL, MIB, MAP_SHARED, fd, 4 * MIB), MIB);
    CHECK(fcntl(fd, F_GET_SEALS) == F_SEAL_SHRINK);

    CHECK(!close(fd));
    check_direct("closed, but known", base, MIB);
    CHECK(!ibv_dereg_mr(mr));
}

static void
test_not_offered(void)
{
    int fd = make_memfd(0, MIB, 0);
    uint8_t *base = map_file(NULL, MIB, MAP_SHARED, fd, 0);

    peer_connect(1);
    check_ring("anonymous", map_pages(MIB, OLD));
    check_ring("shared", map_file(NULL, MIB, MAP_SHARED | MAP_ANONYMOUS, -1,
                                  0));
    check_ring("not sealed", base);
    CHECK(!fcntl(fd, F_GET_SEALS) && !fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK));
    check_ring("private", map_file(NULL, MIB, MAP_PRIVATE, fd, 0));

    map_file(base, MIB / 2, MAP_SHARED, fd, MIB / 2);
    map_file(base + MIB / 2, MIB / 2, MAP_SHARED, fd, 0);
    check_ring("halves swapped", base);
    map_file(base, MIB, MAP_SHARED, make_memfd(0, MIB, F_SEAL_SHRINK), 0);
    map_file(base, MIB / 2, MAP_SHARED, fd, 0);
    check_ring("two files", base);

    map_file(base, MIB, MAP_SHARED, fd, 0);
    CHECK(!fcntl(fd, F_ADD_SEALS, F_SEAL_FUTURE_WRITE));
    check_ring("sealed against new writers", base);
}

/* It takes two pages of the pool. */
static void
test_hugetlb(void)
{
    int fd = make_memfd(MFD_HUGETLB, 4 * MIB, F_SEAL_SHRINK);
    uint8_t *base = map_file(NULL, 4 * MIB, MAP_SHARED, fd, 0);

    peer_connect(1);
    check_direct("huge pages", base + MIB, 2 * MIB);
    CHECK(!munmap(base, 4 * MIB) && !close(fd));
}

/* The library holds one descriptor for a file, until its last region ends. */
static void
test_descriptors(void)
{
    enum { N = 300, MAX_FILES = 254 };
    struct ibv_mr *mrs[2 * N];

    peer_connect(1);
    check_direct("descriptors", map_sealed(PAGE, OLD), PAGE);

    size_t n_before = count_descriptors();
    for (size_t i = 0; i < N; i++) {
        uint8_t *base = map_sealed(2 * PAGE, OLD);

        mrs[i] = must_register(base, PAGE, ALL_RIGHTS);
        mrs[N + i] = must_register(base + PAGE, PAGE, ALL_RIGHTS);
        peer_check_write(mrs[i], 0, PAGE);
    }
    peer_await_direct(mrs[N + MAX_FILES - 1]);
    CHECK(count_descriptors() == n_before + MAX_FILES);
    for (size_t i = 0; i < 2 * (size_t) N; i++) {
        CHECK(!ibv_dereg_mr(mrs[i]));
    }
    CHECK(count_descriptors() == n_before);
}

/* Each region over the same pages has its own rights and its own end. */
static void
test_twice(void)
{
    uint8_t *base = map_sealed(MIB, OLD);
    struct ibv_mr *both = must_register(base, MIB, ALL_RIGHTS);
    struct ibv_mr *read_only = must_register(base + PAGE, MIB / 2,
                                             IBV_ACCESS_REMOTE_READ);
    const struct ibv_mr stale = *both;

    peer_connect(1);
    peer_await_direct(both);
    CHECK(peer_request(WRITE, read_only, 0, PAGE) == IBV_WC_REM_ACCESS_ERR);
    CHECK(!ibv_dereg_mr(both));
    peer_connect(1);
    CHECK(peer_request_alone(IBV_WR_RDMA_READ, read_only, 0, PAGE));
    CHECK(peer_request(IBV_WR_RDMA_READ, read_only, MIB / 2 - 8, 16)
          == IBV_WC_REM_ACCESS_ERR);
    peer_connect(1);
    CHECK(peer_request(WRITE, &stale, 0, PAGE) == IBV_WC_REM_ACCESS_ERR);
    CHECK(!ibv_dereg_mr(read_only));
    CHECK(is_all(base, MIB, OLD));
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
        uint8_t *base = map_sealed(MIB, OLD);
        struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);

        /* It keeps the file in the peer, so only the protocol protects it. */
        struct ibv_mr *other = must_register(base, MIB, ALL_RIGHTS);

        peer_connect(N_QPS);
        peer_await_direct(mr);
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
 * Returns whether the owner had to stop waiting for a copy. */
static bool
deregister_under(int signal)
{
    const size_t size = peer_buffer_size();
    uint8_t *base = map_sealed(size, OLD);
    struct ibv_mr *mr = must_register(base, size, ALL_RIGHTS);
    struct ibv_mr *other = must_register(base, size, ALL_RIGHTS);
    size_t n_late = 0;

    peer_connect(1);
    peer_await_direct(mr);
    aim_storm(mr);
    peer_start_storm(1, size);
    usleep(1000);               /* Into the next copy. */
    stop_process(board->peer);
    CHECK(signal == SIGSTOP || !kill(board->peer, signal));
    CHECK(!ibv_dereg_mr(mr) && is_all(base, size, PAYLOAD));
    memset(base, OTHER, size);
    if (signal == SIGSTOP) {
        CHECK(!kill(board->peer, SIGCONT));
        peer_end_storm();
    }
    for (size_t i = 0; i < size; i += PAGE) {
        n_late += is_all(base + i, PAGE, OTHER) ? 0 : PAGE;
    }

    bool is_revoked = board->status == IBV_WC_REM_OP_ERR;
    CHECK(n_late <= (is_revoked ? STEP_SIZE : 0));
    if (signal == SIGSTOP) {
        peer_connect(1);
        peer_check_write(other, 0, MIB);
    }
    CHECK(!ibv_dereg_mr(other) && !munmap(base, size));
    return is_revoked;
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
    uint8_t *base = map_sealed(MIB, OLD);
    struct ibv_mr *mr = must_register(base + PAGE, MIB / 2, ALL_RIGHTS);

    peer_connect(1);
    peer_await_direct(mr);
    peer_scribble();
    CHECK(!ibv_dereg_mr(mr) && is_all(base, MIB, OLD));
    mr = must_register(base, MIB, ALL_RIGHTS);
    peer_check_write(mr, 0, MIB);
    CHECK(!ibv_dereg_mr(mr));
}

const struct memory_case direct_cases[] = {
    { "alone", test_alone },
    { "not-alone", test_not_alone },
    { "offered", test_offered },
    { "not-offered", test_not_offered },
    { "hugetlb", test_hugetlb },
    { "descriptors", test_descriptors },
    { "twice", test_twice },
    { "storm", test_storm },
    { "stopped", test_stopped },
    { "killed", test_killed },
    { "scribble", test_scribble },
    { NULL, NULL },
};
