/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

/* The scenes about registered memory. */

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/growth/growth.h"

#define PAGE ((size_t) 4096)
#define MIB ((size_t) 1 << 20)

static uint8_t *base;           /* What the operations work on. */
static size_t length;
static struct ibv_mr *source, *sink;

static struct ibv_mr *
add_region(const struct end *end, void *address, size_t size)
{
    struct ibv_mr *mr = ibv_reg_mr(end->pd, address, size,
                                   IBV_ACCESS_LOCAL_WRITE | ALL_REMOTE);

    CHECK(mr != NULL);
    return mr;
}

static uint8_t *
map(size_t size, int flags, int fd)
{
    uint8_t *p = mmap(NULL, size, PROT_READ | PROT_WRITE, flags, fd, 0);

    CHECK(p != MAP_FAILED);
    return memset(p, 1, size);
}

static void
register_once(void)
{
    CHECK(!ibv_dereg_mr(add_region(&a, base, length)));
}

static void
fork_once(void)
{
    pid_t pid = fork();

    if (!pid) {
        _exit(EXIT_SUCCESS);
    }
    CHECK(pid > 0 && waitpid(pid, NULL, 0) == pid);
}

static void
discard_page(void)
{
    CHECK(!madvise(base, length, MADV_DONTNEED));
}

void
beside_regions(size_t size)
{
    enum { EACH = 64 };
    uint8_t *all = map(2 * PAGE + size * EACH, MAP_PRIVATE | MAP_ANONYMOUS,
                       -1);

    for (size_t i = 0; i < size; i++) {
        add_region(&a, all + PAGE + i * EACH, EACH);
    }
    base = all;
    length = PAGE;
    measure("register, deregister", register_once, 200, 1);
    measure("discard a page", discard_page, 200, 1);
    measure("fork; 1,000 regions", fork_once, 5, (size + 999) / 1000);
}

/* 'size' is in pages. */
void
in_heap(size_t size)
{
    uint8_t **blocks = (uint8_t **) calloc(size, sizeof *blocks);

    CHECK(blocks != NULL);
    close_end(&b);
    CHECK(!ibv_dereg_mr(a.mr));         /* It would keep the heap watched. */
    for (size_t i = 0; i < size; i++) {
        blocks[i] = malloc(PAGE);
        CHECK(blocks[i] != NULL);
        memset(blocks[i], 1, PAGE);
    }
    base = blocks[size / 2];
    length = PAGE;
    measure("register, deregister a page", register_once, 200, 1);
    free((void *) blocks);
}

/* 'size' is in MiB. */
void
of_region(size_t size)
{
    length = size * MIB;
    base = map(length, MAP_PRIVATE | MAP_ANONYMOUS, -1);
    measure("register, deregister; a MiB", register_once, 2, size);
}

static void
read_once(void)
{
    struct ibv_sge sge = { (uintptr_t) sink->addr, length, sink->lkey };
    struct ibv_send_wr *bad = NULL, wr = {
        .sg_list = &sge, .num_sge = 1, .opcode = IBV_WR_RDMA_READ,
        .send_flags = IBV_SEND_SIGNALED,
        .wr.rdma = { (uintptr_t) source->addr, source->rkey },
    };

    CHECK(!ibv_post_send(a.qp, &wr, &bad));
    complete(1);
}

/* 'size' is in MiB. */
void
of_file(size_t size)
{
    int fd = open("/dev/shm", O_TMPFILE | O_RDWR, 0600);

    CHECK(fd >= 0 && !ftruncate(fd, (off_t) (size * MIB)));
    length = MIB / 8;
    base = map(size * MIB, MAP_SHARED, fd);
    source = add_region(&b, base + length, size * MIB - length);
    sink = add_region(&a, base, length);
    connect_ends(IBV_QPT_RC);
    measure("READ of 128 KiB", read_once, 100, 1);
}
