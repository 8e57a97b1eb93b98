/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A registration leaves the program's memory what it is, in a direct group
 * too. */

#include "programs/memory/memory.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define LINE_SIZE 512

/* Stores in 'line' the line of /proc/self/maps for 'address'. */
static void
read_mapping(const void *address, char line[LINE_SIZE])
{
    FILE *maps = fopen("/proc/self/maps", "r");
    bool found = false;

    while (maps && !found && fgets(line, LINE_SIZE, maps)) {
        char *rest = NULL;

        found = strtoul(line, &rest, 16) <= (uintptr_t) address
                && (uintptr_t) address < strtoul(rest + 1, NULL, 16);
    }
    CHECK(found && !fclose(maps));
}

/* Checks that the mapping of the 'size' bytes at 'base' is the same before,
 * during and after their registration.  Its bounds count if 'has_guards':
 * otherwise the kernel may merge it with a neighbour. */
static void
check_mapping(const char *note, uint8_t *base, size_t size, bool has_guards)
{
    char lines[3][LINE_SIZE];

    context_note = note;
    read_mapping(base + size / 2, lines[0]);

    struct ibv_mr *mr = must_register(base, size, ALL_RIGHTS);
    peer_check_write(mr, 0, size);
    read_mapping(base + size / 2, lines[1]);
    CHECK(!ibv_dereg_mr(mr) && is_all(base, size, PAYLOAD));
    read_mapping(base + size / 2, lines[2]);

    size_t skip = has_guards ? 0 : strcspn(lines[0], " ");
    CHECK(!strcmp(lines[0] + skip, lines[1] + skip));
    CHECK(!strcmp(lines[0] + skip, lines[2] + skip));
}

static void *
check_stack(void *unused)
{
    uint8_t buffer[MIB / 4];

    check_mapping("stack", memset(buffer, OLD, sizeof buffer), sizeof buffer,
                  false);
    return unused;
}

static void
test_maps(void)
{
    static uint8_t data[MIB];
    uint8_t *base = map_pages(8 * MIB, OLD);
    pthread_t thread;

    peer_connect(1);
    CHECK(!mprotect(base, PAGE, PROT_NONE));
    CHECK(!mprotect(base + 8 * MIB - PAGE, PAGE, PROT_NONE));
    check_mapping("part of a mapping", base + MIB, MIB, true);
    madvise(base, 8 * MIB, MADV_HUGEPAGE);
    check_mapping("transparent huge pages", base + PAGE, 7 * MIB, true);
    check_mapping("memfd", map_sealed(2 * MIB, OLD) + PAGE, MIB, true);
    check_mapping("data", data, sizeof data, false);
    for (size_t size = 100000; size < 32 * MIB; size *= 16) {
        base = malloc(size);
        check_mapping("malloc()", base, size, false);
        free(base);
    }
    check_stack(NULL);
    CHECK(!pthread_create(&thread, NULL, check_stack, NULL));
    CHECK(!pthread_join(thread, NULL));
}

/* I/O in flight, as with O_DIRECT or io_uring, holds pages and not addresses.
 * A pipe stands for it, since it keeps a page for as long as the case says. */
static void
test_in_flight(void)
{
    uint8_t *base = map_pages(MIB, OLD);
    const struct iovec page = { base + MIB / 2, PAGE };
    uint8_t copy[PAGE];
    int fds[2];

    peer_connect(1);
    CHECK(!pipe(fds) && vmsplice(fds[1], &page, 1, 0) == PAGE);

    struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);
    peer_check_write(mr, 0, MIB);
    CHECK(receive_all(fds[0], copy, PAGE) && is_all(copy, PAGE, PAYLOAD));

    CHECK(vmsplice(fds[1], &page, 1, 0) == PAGE && !ibv_dereg_mr(mr));
    memset(base, OTHER, MIB);
    CHECK(receive_all(fds[0], copy, PAGE) && is_all(copy, PAGE, OTHER));
}

/* _Fork() runs no handlers, like a raw system call. */
static void
test_fork(void)
{
    pid_t (*const ways[])(void) = { fork, _Fork };

    peer_connect(1);
    for (size_t i = 0; i < 2; i++) {
        uint8_t *base = map_pages(MIB, OLD);
        struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);
        int status = 0;
        char byte = 0;
        int go[2];

        CHECK(!pipe(go));

        pid_t child = ways[i]();
        if (!child) {
            CHECK(receive_all(go[0], &byte, 1) && is_all(base, MIB, OLD));
            memset(base, OTHER, MIB);
            _exit(0);
        }
        peer_check_write(mr, 0, MIB);
        send_all(go[1], &byte, 1);
        CHECK(waitpid(child, &status, 0) == child && !status);
        CHECK(is_all(base, MIB, PAYLOAD) && !ibv_dereg_mr(mr));
    }
}

/* Blocks of the allocator are enlarged, freed and allocated again while a
 * cache keeps their regions. */
static void
test_heap(void)
{
    enum { N = 6 };

    peer_connect(1);
    for (size_t size = 100000; size < 4 * MIB; size *= 20) {
        struct ibv_mr *mrs[N];
        uint8_t *blocks[N];

        for (int i = 0; i < N; i++) {
            blocks[i] = malloc(size);
            mrs[i] = must_register(blocks[i], size, ALL_RIGHTS);
            peer_check_write(mrs[i], 0, size);
        }
        for (int i = 0; i < N; i++) {
            blocks[i] = i % 2 ? realloc(blocks[i], 4 * size) : blocks[i];
            CHECK(is_all(blocks[i], size, PAYLOAD));
            free(blocks[i]);
        }
        for (int i = 0; i < N; i++) {
            blocks[i] = calloc(1, size);
            CHECK(!ibv_dereg_mr(mrs[i]) && is_all(blocks[i], size, 0));
        }
        for (int i = 0; i < N; i++) {
            free(blocks[i]);
        }
    }
}

/* A region outlasts an mremap() that leaves its pages in place. */
static void
test_mremap(void)
{
    uint8_t *base = map_pages(4 * MIB, OLD);

    peer_connect(1);
    CHECK(!mprotect(base + MIB, 3 * MIB, PROT_NONE));

    struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);
    CHECK(mremap(base, MIB, 2 * MIB, 0) == MAP_FAILED);
    peer_check_write(mr, 0, MIB);
    CHECK(!munmap(base + MIB, MIB) && mremap(base, MIB, 2 * MIB, 0) == base);
    peer_check_write(mr, 0, MIB);

    /* It fails unless the range is still one mapping. */
    CHECK(!ibv_dereg_mr(mr));
    base = mremap(base, 2 * MIB, 8 * MIB, MREMAP_MAYMOVE);
    CHECK(base != MAP_FAILED && is_all(base, MIB, PAYLOAD));
}

const struct memory_case private_cases[] = {
    { "maps", test_maps },
    { "in-flight", test_in_flight },
    { "fork", test_fork },
    { "heap", test_heap },
    { "mremap", test_mremap },
    { NULL, NULL },
};
