/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Watching a region's memory is invisible to the program and its libraries. */

#include "programs/memory/memory.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <gnu/lib-names.h>
#include <linux/userfaultfd.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* Memory hooks patch the code that they find by these names. */
static void
test_symbols(void)
{
    static const char *const names[] = {
        "brk", "free", "madvise", "malloc_trim", "mmap", "mmap64", "mprotect",
        "mremap", "munmap", "pkey_mprotect", "realloc", "sbrk", "shmat",
        "shmdt",
    };
    void *libc = dlopen(LIBC_SO, RTLD_NOW | RTLD_NOLOAD);

    CHECK(libc != NULL);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        context_note = names[i];
        CHECK(dlsym(RTLD_DEFAULT, names[i]) == dlsym(libc, names[i]));
        CHECK(dlsym(RTLD_NEXT, names[i]) == dlsym(libc, names[i]));
    }
}

/* MADV_FREE leaves pinned pages in place; MADV_DONTNEED does not. */
static void
test_lazy_free(void)
{
    uint8_t *base = map_pages(2 * MIB, OLD);
    struct ibv_mr *mr = must_register(base + PAGE, MIB, ALL_RIGHTS);

    peer_connect(1);
    for (size_t size = PAGE; size <= 2 * MIB; size *= 2) {
        CHECK(!madvise(base, size, MADV_FREE));
        peer_check_write(mr, 0, MIB);
    }
    CHECK(madvise(base + 1, PAGE, MADV_FREE) && errno == EINVAL);
    CHECK(!madvise(base, MIB, MADV_DONTNEED));
    CHECK(!madvise(base, MIB, MADV_FREE));
    CHECK(peer_request(IBV_WR_RDMA_WRITE, mr, 0, PAGE)
          == IBV_WC_REM_ACCESS_ERR);
    CHECK(!ibv_dereg_mr(mr));
}

/* Returns a userfaultfd that has the 'size' bytes at 'base', or -1 if another
 * one has some of them.  With 'is_raw' the library does not see the call. */
static int
claim(void *base, size_t size, bool is_raw)
{
    int fd = (int) syscall(SYS_userfaultfd, O_CLOEXEC | UFFD_USER_MODE_ONLY);
    struct uffdio_api api = { .api = UFFD_API };
    struct uffdio_register request = { .range = { (uintptr_t) base, size },
                                       .mode = UFFDIO_REGISTER_MODE_WP };

    CHECK(fd >= 0 && !ioctl(fd, UFFDIO_API, &api));
    if (is_raw ? syscall(SYS_ioctl, fd, UFFDIO_REGISTER, &request)
               : ioctl(fd, UFFDIO_REGISTER, &request)) {
        CHECK(errno == EBUSY && !close(fd));
        return -1;
    }
    return fd;
}

static bool
is_free(void *base, size_t size)
{
    int fd = claim(base, size, true);

    return fd >= 0 && !close(fd);
}

/* Returns a mapping of 4 MiB that no other adjoins, with 4 MiB of room. */
static uint8_t *
map_alone(const char *note)
{
    uint8_t *base = map_pages(10 * MIB, OLD) + MIB;

    context_note = note;
    CHECK(!mprotect(base - MIB, MIB, PROT_NONE));
    CHECK(!mprotect(base + 4 * MIB, 5 * MIB, PROT_NONE));
    return base;
}

static void
map_over(uint8_t *base, size_t size)
{
    CHECK(mmap(base, size, READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED,
               -1, 0) == base);
}

static void
test_released(void)
{
    uint8_t *base = map_alone("two regions");
    struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);
    struct ibv_mr *other = must_register(base + MIB, MIB, ALL_RIGHTS);
    CHECK(!ibv_dereg_mr(mr) && !is_free(base + MIB, MIB));
    CHECK(!ibv_dereg_mr(other) && is_free(base, 4 * MIB));

    context_note = "registered again";
    mr = must_register(base, MIB, ALL_RIGHTS);
    CHECK(!is_free(base, MIB) && !ibv_dereg_mr(mr) && is_free(base, 4 * MIB));

    mr = must_register(base = map_alone("in pieces"), 2 * MIB, ALL_RIGHTS);
    CHECK(!mprotect(base + MIB, 3 * MIB, PROT_READ));
    other = must_register(base + 3 * MIB, MIB, IBV_ACCESS_REMOTE_READ);
    CHECK(!ibv_dereg_mr(mr) && !is_free(base + 3 * MIB, MIB));
    CHECK(!ibv_dereg_mr(other) && is_free(base, 4 * MIB));

    mr = must_register(base = map_alone("grown"), MIB, ALL_RIGHTS);
    CHECK(!munmap(base + 4 * MIB, 4 * MIB));
    CHECK(mremap(base, 4 * MIB, 8 * MIB, 0) == base);
    CHECK(!ibv_dereg_mr(mr) && is_free(base, 8 * MIB));

    mr = must_register(base = map_alone("moved"), MIB, ALL_RIGHTS);
    base = mremap(base, 4 * MIB, 8 * MIB, MREMAP_MAYMOVE);
    CHECK(base != MAP_FAILED && !ibv_dereg_mr(mr) && is_free(base, 8 * MIB));
}

/* A cache keeps a region whose addresses belong to a new mapping. */
static void
test_replaced(void)
{
    uint8_t *base = map_alone("under a new region");
    struct ibv_mr *stale = must_register(base, MIB, ALL_RIGHTS);
    map_over(base, 4 * MIB);
    struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);
    CHECK(!is_free(base, MIB) && !ibv_dereg_mr(mr) && is_free(base, 4 * MIB));
    mr = must_register(base, MIB, ALL_RIGHTS);
    CHECK(!ibv_dereg_mr(stale) && !is_free(base, MIB));

    context_note = "under the program's userfaultfd";
    map_over(base, 4 * MIB);
    int fd = claim(base, 4 * MIB, true);
    CHECK(fd >= 0 && !ibv_dereg_mr(mr) && !is_free(base, MIB));
    mr = must_register(base, MIB, ALL_RIGHTS);
    peer_connect(1);
    peer_check_write(mr, 0, MIB);
    CHECK(!ibv_dereg_mr(mr) && !is_free(base, MIB) && !close(fd));
}

/* A program gets what has no region, in a mapping that stays subscribed. */
static void
test_yield(void)
{
    uint8_t *base = map_pages(64 * MIB, OLD);
    struct ibv_mr *mr = must_register(base, MIB, ALL_RIGHTS);

    /* A small region does not pay for a walk of the large mapping. */
    CHECK(!ibv_dereg_mr(mr) && !is_free(base, MIB));

    int fd = claim(base, 64 * MIB, false);
    CHECK(fd >= 0 && claim(base, MIB, false) < 0);
    CHECK(!is_free(base, MIB) && !close(fd));

    mr = must_register(base, MIB, ALL_RIGHTS);
    fd = claim(base + MIB, MIB, false);
    CHECK(fd >= 0 && !close(fd) && claim(base, 2 * MIB, false) < 0);

    /* Both the rest and the part that was given away are watched. */
    struct ibv_mr *other = must_register(base + MIB, MIB, ALL_RIGHTS);
    map_over(base, 2 * MIB);
    for (int i = 0; i < 2; i++) {
        peer_connect(1);
        CHECK(peer_request(IBV_WR_RDMA_WRITE, i ? mr : other, 0, PAGE)
              == IBV_WC_REM_ACCESS_ERR);
    }
    CHECK(!ibv_dereg_mr(mr) && !ibv_dereg_mr(other));
}

/* Runs 'function' in a child, which has no thread and no device yet. */
static void
in_child(void (*function)(void))
{
    int status = 0;
    pid_t pid = fork();

    if (!pid) {
        struct rlimit limit;

        /* With room above the soft limit the library uses helper tasks. */
        CHECK(!getrlimit(RLIMIT_NOFILE, &limit));
        limit.rlim_cur = limit.rlim_max > 1024 ? 1024 : limit.rlim_max / 2;
        CHECK(!setrlimit(RLIMIT_NOFILE, &limit));
        function();
        _exit(0);
    }
    CHECK(waitpid(pid, &status, 0) == pid && !status);
}

static void
unshare_pids(void)
{
    struct ibv_device **devices = ibv_get_device_list(NULL);
    struct ibv_context *context = ibv_open_device(devices[0]);
    struct ibv_pd *pd = ibv_alloc_pd(context);
    int status = 0;

    CHECK(!unshare(CLONE_NEWPID));
    CHECK(ibv_reg_mr(pd, map_pages(MIB, OLD), MIB, ALL_RIGHTS) != NULL);
    CHECK(ibv_create_comp_channel(context) != NULL);
    CHECK(ibv_open_device(devices[0]) == NULL);         /* It has a thread. */

    pid_t pid = fork();
    if (!pid) {
        _exit(getpid() != 1);
    }
    CHECK(pid > 0 && waitpid(pid, &status, 0) == pid && !status);
}

/* The program's next child is process 1.  It takes CAP_SYS_ADMIN. */
static void
test_pid_namespace(void)
{
    in_child(unshare_pids);
}

static void
close_and_unshare(void)
{
    struct ibv_device **devices = ibv_get_device_list(NULL);
    uint8_t *base = map_pages(PAGE, OLD);

    for (int i = 0; i < 50; i++) {
        struct ibv_context *context = ibv_open_device(devices[0]);
        struct ibv_pd *pd = ibv_alloc_pd(context);

        CHECK(i % 2 || !ibv_dereg_mr(ibv_reg_mr(pd, base, PAGE, ALL_RIGHTS)));
        CHECK(!ibv_dealloc_pd(pd) && !ibv_close_device(context));

        /* It has the condition of CLONE_NEWUSER, and needs no permission. */
        CHECK(!unshare(CLONE_THREAD));
    }
}

/* No thread of the library outlasts the last device. */
static void
test_threads(void)
{
    in_child(close_and_unshare);
}

const struct memory_case trace_cases[] = {
    { "symbols", test_symbols },
    { "lazy-free", test_lazy_free },
    { "released", test_released },
    { "replaced", test_replaced },
    { "yield", test_yield },
    { "pid-namespace", test_pid_namespace },
    { "threads", test_threads },
    { NULL, NULL },
};
