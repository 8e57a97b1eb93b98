/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Registered memory that glibc's allocator returns to the kernel, or keeps. */

#include "programs/memory/memory.h"

#include <errno.h>
#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

/* The offset in a block of the page that the peer asks for. */
#define AT (MIB / 2)

/* A socket to the thread that allocates, or -1.  That thread's arena gets none
 * of the library's own blocks, which would keep it from shrinking. */
static int thread_fd = -1;

static void *
allocate_main(void *fdp)
{
    int fd = *(int *) fdp;
    size_t size = 0;

    while (receive_all(fd, &size, sizeof size)) {
        void *block = malloc(size);

        send_all(fd, &block, sizeof block);
    }
    return NULL;
}

static uint8_t *
get_block(size_t size)
{
    void *block = NULL;

    if (thread_fd < 0) {
        block = malloc(size);
    } else {
        send_all(thread_fd, &size, sizeof size);
        CHECK(receive_all(thread_fd, &block, sizeof block));
    }
    CHECK(block != NULL);
    return block;
}

static void
check_refused(const struct ibv_mr *mr, size_t offset)
{
    for (int i = 0; i < 2; i++) {
        peer_connect(1);
        CHECK(peer_request(i ? IBV_WR_RDMA_WRITE : IBV_WR_RDMA_READ, mr,
                           offset, PAGE) == IBV_WC_REM_ACCESS_ERR);
    }
}

static void
check_reached(const struct ibv_mr *mr, size_t offset)
{
    peer_connect(1);
    peer_check_write(mr, offset, PAGE);
}

/* Blocks that have their own mappings. */
static void
test_blocks(void)
{
    CHECK(mallopt(M_MMAP_THRESHOLD, MIB / 4));

    uint8_t *block = get_block(4 * MIB);
    struct ibv_mr *mr = must_register(block, 4 * MIB, ALL_RIGHTS);

    context_note = "realloc() fails";
    CHECK(!realloc(block, PTRDIFF_MAX / 2) && errno == ENOMEM);
    check_reached(mr, 3 * MIB);

    context_note = "realloc() shrinks";
    CHECK(realloc(mr->addr, MIB) == mr->addr);
    check_reached(mr, MIB - PAGE);
    check_refused(mr, MIB + PAGE);

    context_note = "realloc() moves";
    uint8_t *next = (uint8_t *) mr->addr + 2 * MIB;
    next -= (uintptr_t) next % PAGE;
    CHECK(mmap(next, PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS
               | MAP_FIXED_NOREPLACE, -1, 0) == next || errno == EEXIST);
    block = realloc(mr->addr, 8 * MIB);
    CHECK(block && block != mr->addr);
    check_refused(mr, AT);
    CHECK(!ibv_dereg_mr(mr));

    context_note = "free(), malloc()";
    mr = must_register(block, 8 * MIB, ALL_RIGHTS);
    free(block);
    block = memset(get_block(8 * MIB), OTHER, 8 * MIB);
    check_refused(mr, 0);
    check_refused(mr, 8 * MIB - PAGE);
    CHECK(is_all(block, 8 * MIB, OTHER));
    CHECK(!ibv_dereg_mr(mr));
    free(block);
}

/* Frees a registered block, and then the 'n' blocks of 'size' bytes that keep
 * it from the end of its heap.  'n_before' more such blocks precede it. */
static void
trim(const char *note, size_t n_before, size_t n, size_t size)
{
    uint8_t *volatile room = get_block(8 * MIB);
    uint8_t *guard = get_block(9 * MIB);
    uint8_t *blocks[8];

    context_note = note;
    for (size_t i = 0; i < n_before; i++) {
        blocks[i] = get_block(size);
    }
    uint8_t *block = get_block(10 * MIB);
    for (size_t i = n_before; i < n_before + n; i++) {
        blocks[i] = get_block(size);
    }
    free(room);                 /* For the library's own blocks. */

    struct ibv_mr *guard_mr = must_register(guard, 9 * MIB, ALL_RIGHTS);
    struct ibv_mr *mr = must_register(block, 10 * MIB, ALL_RIGHTS);

    free(block);
    if (n) {
        /* A registration cache sees no change, and uses the region again. */
        block = get_block(10 * MIB);
        CHECK(block == mr->addr);
        check_reached(mr, AT);
        free(block);
    }
    for (size_t i = 0; i < n_before + n; i++) {
        errno = EDOM;
        free(blocks[i]);
        CHECK(errno == EDOM);
    }
    check_refused(mr, AT);

    block = memset(get_block(10 * MIB), OTHER, 10 * MIB);
    check_refused(mr, AT);
    CHECK(is_all(block, 10 * MIB, OTHER));
    check_reached(guard_mr, 9 * MIB - PAGE);
    CHECK(!ibv_dereg_mr(mr) && !ibv_dereg_mr(guard_mr));
    free(block);
    free(guard);
}

static void
test_trim(void)
{
    pthread_t thread;
    int fds[2];

    CHECK(mallopt(M_MMAP_MAX, 0) && mallopt(M_TRIM_THRESHOLD, MIB));
    trim("the main heap", 0, 0, 0);
    trim("the main heap, by a later free()", 0, 1, 10 * MIB);

    CHECK(!socketpair(AF_UNIX, SOCK_SEQPACKET, 0, fds));
    CHECK(!pthread_create(&thread, NULL, allocate_main, &fds[1]));
    thread_fd = fds[0];
    trim("a thread's heap", 0, 0, 0);
    trim("a thread's heap, by a later free()", 0, 1, 10 * MIB);
    trim("a thread's first heap, after two others", 0, 2, 40 * MIB);
    trim("a thread's second heap", 1, 0, 40 * MIB);
    trim("a thread's second heap, by a later free()", 1, 1, 40 * MIB);
    thread_fd = -1;
    CHECK(!close(fds[0]) && !pthread_join(thread, NULL) && !close(fds[1]));
}

/* The program lowers the break itself. */
static void
test_break(void)
{
    CHECK(mallopt(M_MMAP_MAX, 0) && mallopt(M_TRIM_THRESHOLD, 1024 * MIB));

    uint8_t *volatile room = get_block(8 * MIB);
    uint8_t *guard = get_block(9 * MIB);
    uint8_t *block = get_block(10 * MIB);

    context_note = "malloc_trim()";
    free(room);                 /* For the library's own blocks. */
    struct ibv_mr *mr = must_register(block, 10 * MIB, ALL_RIGHTS);
    free(block);
    CHECK(malloc_trim(0));
    check_refused(mr, AT);
    CHECK(!ibv_dereg_mr(mr));

    for (int i = 0; i < 2; i++) {
        context_note = i ? "brk()" : "sbrk()";
        block = sbrk(MIB);
        mr = must_register(block, MIB, ALL_RIGHTS);
        CHECK(i ? !brk(block) : sbrk(-(intptr_t) MIB) == block + MIB);
        CHECK(sbrk(MIB) == block);
        check_refused(mr, AT);
        CHECK(!ibv_dereg_mr(mr));
    }
    free(guard);
}

const struct memory_case allocator_cases[] = {
    { "blocks", test_blocks },
    { "trim", test_trim },
    { "break", test_break },
    { NULL, NULL },
};
