/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Memory that is taken away while it is registered. */

#include "programs/memory/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/shm.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SIZE MIB
#define LENGTH (64 * PAGE)

static int file_fd = -1;        /* Of the last mapped file. */

/* Ways to get memory. */

static uint8_t *
get_pages(void)
{
    return map_pages(SIZE, OLD);
}

static uint8_t *
get_block(void)
{
    mallopt(M_MMAP_THRESHOLD, SIZE / 2);
    return memset(malloc(SIZE), OLD, SIZE);
}

static uint8_t *
get_file(int fd, int flags)
{
    if (file_fd >= 0) {
        close(file_fd);
    }
    file_fd = fd;
    CHECK(fd >= 0 && !ftruncate(fd, SIZE));

    void *base = mmap(NULL, SIZE, READ_WRITE, flags, fd, 0);
    CHECK(base != MAP_FAILED);
    return memset(base, OLD, SIZE);
}

static uint8_t *
get_memfd(void)
{
    return get_file(memfd_create("buffer", 0), MAP_SHARED);
}

static uint8_t *
get_sealed(void)
{
    return map_sealed(SIZE, OLD);
}

static uint8_t *
get_private_file(void)
{
    return get_file(memfd_create("buffer", 0), MAP_PRIVATE);
}

static uint8_t *
get_disk_file(void)
{
    int fd = open("buffer.tmp", O_RDWR | O_CREAT | O_TRUNC, 0600);

    unlink("buffer.tmp");
    return get_file(fd, MAP_SHARED);
}

static uint8_t *
get_segment(void)
{
    int id = shmget(IPC_PRIVATE, SIZE, 0600);
    void *base = shmat(id, NULL, 0);

    CHECK(!shmctl(id, IPC_RMID, NULL) && (intptr_t) base != -1);
    return memset(base, OLD, SIZE);
}

/* Ways to lose it.  Each returns whether the pages from the second on are
 * other memory now, filled with OTHER. */

static bool
map_other(uint8_t *base, int flags)
{
    uint8_t *page = base + PAGE - (uintptr_t) base % PAGE;

    /* An allocator may keep the addresses. */
    if (mmap(page, SIZE - PAGE, READ_WRITE,
             MAP_PRIVATE | MAP_ANONYMOUS | flags, -1, 0) != page) {
        return false;
    }
    memset(page, OTHER, SIZE - PAGE);
    return true;
}

static bool
lose_by_munmap(uint8_t *base)
{
    CHECK(!munmap(base, SIZE));
    return false;
}

static bool
lose_by_reuse(uint8_t *base)
{
    CHECK(!munmap(base, SIZE));
    return map_other(base, MAP_FIXED_NOREPLACE);
}

static bool
lose_by_syscall(uint8_t *base)
{
    CHECK(!syscall(SYS_munmap, base, SIZE));
    return map_other(base, MAP_FIXED_NOREPLACE);
}

static bool
lose_by_mmap(uint8_t *base)
{
    return map_other(base, MAP_FIXED);
}

static bool
lose_by_free(uint8_t *base)
{
    uint8_t *volatile address = base;

    free(base);
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): only the address is used. */
    return map_other(address, MAP_FIXED_NOREPLACE);
}

static bool
lose_by_mremap(uint8_t *base)
{
    uint8_t *target = map_pages(2 * SIZE, 0);

    CHECK(mremap(base, SIZE, 2 * SIZE, MREMAP_MAYMOVE | MREMAP_FIXED, target)
          == target);
    CHECK(is_all(target, SIZE, OLD) && is_all(target + SIZE, SIZE, 0));
    CHECK(!munmap(target, 2 * SIZE));
    return map_other(base, MAP_FIXED_NOREPLACE);
}

static bool
lose_by_shrinking(uint8_t *base)
{
    CHECK(mremap(base, SIZE, PAGE, 0) == base);
    return false;
}

static bool
lose_by_moving_pages(uint8_t *base)
{
    uint8_t *target = mremap(base, SIZE, SIZE,
                             MREMAP_MAYMOVE | MREMAP_DONTUNMAP, NULL);

    CHECK(target != MAP_FAILED && !munmap(target, SIZE));
    memset(base, OTHER, SIZE);
    return true;
}

static bool
lose_by_madvise(uint8_t *base)
{
    CHECK(!madvise(base, SIZE, MADV_DONTNEED) && is_all(base, SIZE, 0));
    memset(base, OTHER, SIZE);
    return true;
}

static bool
lose_by_mprotect(uint8_t *base)
{
    CHECK(!mprotect(base, SIZE, PROT_NONE));
    return false;
}

static bool
lose_by_pkey_mprotect(uint8_t *base)
{
    CHECK(!pkey_mprotect(base, SIZE, PROT_NONE, -1));
    return false;
}

static bool
lose_by_truncation(uint8_t *base)
{
    CHECK(!ftruncate(file_fd, 0));
    return false;
}

/* An atomic has no last page but its first. */
static enum ibv_wr_opcode next_opcode;

static bool
lose_last_page(uint8_t *base)
{
    CHECK(!ftruncate(file_fd, next_opcode == IBV_WR_ATOMIC_FETCH_AND_ADD
                              ? PAGE : LENGTH));
    return false;
}

static bool
lose_by_shmdt(uint8_t *base)
{
    CHECK(!shmdt(base));
    return map_other(base, MAP_FIXED_NOREPLACE);
}

static const struct loss {
    const char *name;
    uint8_t *(*get)(void);
    bool (*lose)(uint8_t *);
} losses[] = {
    { "munmap", get_pages, lose_by_munmap },
    { "munmap, mmap", get_pages, lose_by_reuse },
    { "SYS_munmap, mmap", get_pages, lose_by_syscall },
    { "MAP_FIXED", get_pages, lose_by_mmap },
    { "free", get_block, lose_by_free },
    { "mremap", get_pages, lose_by_mremap },
    { "mremap to less", get_pages, lose_by_shrinking },
    { "MREMAP_DONTUNMAP", get_pages, lose_by_moving_pages },
    { "MADV_DONTNEED", get_pages, lose_by_madvise },
    { "map over a file", get_disk_file, lose_by_mmap },
    { "unmap a file", get_disk_file, lose_by_reuse },
    { "mprotect", get_pages, lose_by_mprotect },
    { "pkey_mprotect", get_pages, lose_by_pkey_mprotect },
    { "unmap a sealed memfd", get_sealed, lose_by_reuse },
    { "truncate a memfd", get_memfd, lose_by_truncation },
    { "truncate a request's last page", get_memfd, lose_last_page },
    { "truncate a private file", get_private_file, lose_by_truncation },
    { "truncate a file", get_disk_file, lose_by_truncation },
    { "shmdt", get_segment, lose_by_shmdt },
};

static void
post_receive(const struct ibv_mr *mr, size_t offset)
{
    struct ibv_sge sge = { (uintptr_t) mr->addr + offset, LENGTH, mr->lkey };
    struct ibv_recv_wr wr = { .sg_list = &sge, .num_sge = 1 };
    struct ibv_recv_wr *bad = NULL;

    CHECK(!ibv_post_recv(side.qps[0], &wr, &bad));
}

static void
try_loss(const struct loss *loss, enum ibv_wr_opcode opcode)
{
    uint8_t *base = loss->get();
    struct ibv_mr *mr = must_register(base, SIZE, ALL_RIGHTS);

    context_note = loss->name;
    next_opcode = opcode;
    peer_connect(1);
    CHECK(peer_request(IBV_WR_RDMA_READ, mr, PAGE, LENGTH) == IBV_WC_SUCCESS);
    post_receive(mr, PAGE);

    /* A direct copy reaches the old pages, as on a kernel's device. */
    bool keeps_pages = loss->get == get_sealed;
    bool is_other = loss->lose(base);
    enum ibv_wc_status status = peer_request(opcode, mr, PAGE, LENGTH);

    /* Another allocator's free() may unmap nothing. */
    CHECK(status == (opcode == IBV_WR_SEND ? IBV_WC_REM_OP_ERR
                                           : IBV_WC_REM_ACCESS_ERR)
          || (status == IBV_WC_SUCCESS
              && (keeps_pages || (loss->lose == lose_by_free && !is_other))));
    CHECK(!peer_has_byte(OTHER));
    CHECK(!ibv_dereg_mr(mr));
    CHECK(!is_other || is_all(base + PAGE, SIZE - 2 * PAGE, OTHER));
}

static void
test_lost(void)
{
    static const enum ibv_wr_opcode opcodes[] = {
        IBV_WR_RDMA_WRITE, IBV_WR_RDMA_READ, IBV_WR_SEND,
        IBV_WR_ATOMIC_FETCH_AND_ADD,
    };

    for (size_t i = 0; i < sizeof losses / sizeof *losses; i++) {
#ifdef __SANITIZE_ADDRESS__
        if (losses[i].lose == lose_by_free) {
            continue;           /* It keeps the block, and reports its use. */
        }
#endif
        for (size_t j = 0; j < sizeof opcodes / sizeof *opcodes; j++) {
            try_loss(&losses[i], opcodes[j]);
        }
    }
}

/* What a kernel's device survives. */
static void
test_kept(void)
{
    uint8_t *base = get_pages();
    struct ibv_mr *mr = must_register(base, SIZE, ALL_RIGHTS);

    peer_connect(1);
    CHECK(!munmap(base + PAGE, PAGE));
    CHECK(!madvise(base + 200 * PAGE, PAGE, MADV_DONTNEED));
    peer_check_write(mr, 0, PAGE);
    peer_check_write(mr, 2 * PAGE, 198 * PAGE);
    peer_check_write(mr, 201 * PAGE, PAGE);

    CHECK(!mprotect(base, PAGE, PROT_READ));
    CHECK(peer_request(IBV_WR_RDMA_READ, mr, 0, PAGE) == IBV_WC_SUCCESS);
    CHECK(!mprotect(base, PAGE, READ_WRITE));
    peer_check_write(mr, 0, PAGE);
    CHECK(!ibv_dereg_mr(mr));

    mr = must_register(get_memfd(), SIZE, ALL_RIGHTS);
    CHECK(!madvise(mr->addr, SIZE, MADV_DONTNEED));
    peer_check_write(mr, 0, SIZE);
    CHECK(!ibv_dereg_mr(mr));

    /* A region does not split its mapping. */
    base = get_pages();
    mr = must_register(base + PAGE, PAGE, ALL_RIGHTS);
    CHECK(mremap(base, SIZE, 2 * SIZE, MREMAP_MAYMOVE) != MAP_FAILED);
    CHECK(!ibv_dereg_mr(mr));
}

/* The payload of a request that waits for room is freed. */
static void
test_unsent(void)
{
    const size_t size = 32 * MIB;
    struct request write = peer_connect(1);
    uint8_t *base = map_pages(size, OLD);
    struct ibv_mr *mr = must_register(base, size, IBV_ACCESS_LOCAL_WRITE);
    enum ibv_wc_status status = IBV_WC_SUCCESS;

    stop_process(board->peer);
    write.length = size;
    side_post(0, &write, mr);
    CHECK(!side_poll(0, 300, &status));
    CHECK(mmap(base, size, READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED,
               -1, 0) == base);
    memset(base, OTHER, size);
    CHECK(!kill(board->peer, SIGCONT));
    CHECK(side_wait(0) == IBV_WC_LOC_PROT_ERR);
    CHECK(!peer_has_byte(OTHER));
    CHECK(!ibv_dereg_mr(mr) && !munmap(base, size));
}

static void *
churn_main(void *unused)
{
    while (!board->stop) {
        uint8_t *base = map_pages(4 * PAGE, OLD);

        CHECK(!ibv_dereg_mr(must_register(base, 4 * PAGE, ALL_RIGHTS)));
        CHECK(!syscall(SYS_munmap, base, 4 * PAGE));
    }
    return unused;
}

/* A late report of another thread's munmap() does not hit a new region at the
 * same address. */
static void
test_churn(void)
{
    pthread_t threads[2];

    peer_connect(1);
    board->stop = false;
    for (int i = 0; i < 2; i++) {
        CHECK(!pthread_create(&threads[i], NULL, churn_main, NULL));
    }
    for (int i = 0; i < 300; i++) {
        uint8_t *base = map_pages(4 * PAGE, OLD);
        struct ibv_mr *mr = must_register(base, 4 * PAGE, ALL_RIGHTS);

        peer_check_write(mr, 0, 4 * PAGE);
        CHECK(!ibv_dereg_mr(mr) && !syscall(SYS_munmap, base, 4 * PAGE));
    }
    board->stop = true;
    for (int i = 0; i < 2; i++) {
        CHECK(!pthread_join(threads[i], NULL));
    }
}

/* Small regions cost neither mappings nor descriptors. */
static void
test_many(void)
{
    enum { N = 100000 };
    static struct ibv_mr *mrs[N];
    uint8_t *base = mmap(NULL, 2 * PAGE * N, READ_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    peer_connect(1);

    size_t n_mappings = count_mappings();
    size_t n_descriptors = count_descriptors();
    for (size_t i = 0; i < N; i++) {
        mrs[i] = must_register(base + 2 * PAGE * i, 64,
                               i % 1000 ? IBV_ACCESS_REMOTE_READ : ALL_RIGHTS);
    }
    CHECK(count_mappings() < n_mappings + 200);
    CHECK(count_descriptors() <= n_descriptors + 4);
    CHECK(!munmap(mrs[1000]->addr, PAGE));
    peer_check_write(mrs[2000], 0, 64);
    CHECK(peer_request(IBV_WR_RDMA_WRITE, mrs[1000], 0, 64)
          == IBV_WC_REM_ACCESS_ERR);
    for (size_t i = 0; i < N; i++) {
        CHECK(!ibv_dereg_mr(mrs[i]));
    }
}

/* Marks 100 registrations, each in a new mapping, for strace. */
static void
test_calls(void)
{
    for (int i = 0; i < 100; i++) {
        uint8_t *base = map_pages(4 * PAGE, OLD);

        getppid();
        CHECK(!ibv_dereg_mr(must_register(base, 4 * PAGE, ALL_RIGHTS)));
        getpgrp();
        CHECK(!munmap(base, 4 * PAGE));
    }
}

/* Refuses userfaultfd as a container's seccomp profile does. */
static void
forbid(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_userfaultfd, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog program = { sizeof code / sizeof *code, code };

    CHECK(!prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
    CHECK(!prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program));
}

/* Runs the command in MEMORY_CASES_SHOW while regions of three kinds exist. */
static void
show(void)
{
    struct ibv_mr *mrs[] = {
        must_register(get_pages(), SIZE, ALL_RIGHTS),
        must_register(get_memfd(), SIZE, ALL_RIGHTS),
        must_register(get_sealed(), SIZE, ALL_RIGHTS),
    };

    /* NOLINTNEXTLINE(bugprone-command-processor): it is the test's. */
    CHECK(!system("eval \"$MEMORY_CASES_SHOW\""));
    for (size_t i = 0; i < 3; i++) {
        CHECK(!ibv_dereg_mr(mrs[i]));
    }
}

const struct memory_case freed_cases[] = {
    { "lost", test_lost },
    { "kept", test_kept },
    { "unsent", test_unsent },
    { "churn", test_churn },
    { "many", test_many },
    { "calls", test_calls },
    { "forbid", forbid },
    { "show", show },
    { NULL, NULL },
};
