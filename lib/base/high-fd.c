/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/high-fd.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/wait.h>

#include "base/syscalls.h"
#include "base/thread-sched.h"

/* The highest soft limit above which descriptors are placed.  The kernel's
 * table has 8 bytes for each lower number, and fork() copies it. */
#define MAX_FLOOR 65536

/* Descriptors in the message that brings a channel. */
#define CHANNEL_FDS 2

#define MAX_RESERVE 128
#define HELPER_STACK_SIZE 8192
#define HELPER_FLAGS (CLONE_VM | CLONE_FILES | CLONE_VFORK | CLONE_UNTRACED)

/* ThreadSanitizer orders threads by the descriptors that it saw created, and
 * would report races on any other.  It gets ordinary ones. */
#if defined(__SANITIZE_THREAD__)
#define PLACES_FDS 0
#elif defined(__has_feature)
#define PLACES_FDS (!__has_feature(thread_sanitizer))
#else
#define PLACES_FDS 1
#endif

/* The helper runs on a stack that no sanitizer knows. */
#define IN_HELPER __attribute__((no_sanitize_address))

/* clone() by the C library's other name, which sanitizers leave alone. */
int plain_clone(int (*)(void *), void *stack, int flags, void *, ...)
    __asm__("__clone");

/* Work that allocates descriptors. */
struct job {
    /* Set by job_init(). */
    int floor;                  /* The lowest number wanted; 0: any. */
    uint64_t hard_limit;        /* For the helper; 0: no helper is needed. */

    /* Set by the caller. */
    long int number;            /* System call, or -1 to move args[0]. */
    long int args[3];
    struct msghdr *msg;         /* Receives the descriptors; NULL if the call
                                 * returns one. */

    /* The outcome. */
    bool started;
    long int result;
    int error;                  /* errno, if 'result' is negative. */
};

/* The highest number that was placed. */
static _Atomic int high_water;

/* Placeholders that keep numbers free for channels. */
static pthread_mutex_t reserve_mutex = PTHREAD_MUTEX_INITIALIZER;
static int reserve[MAX_RESERVE];        /* Guarded by 'reserve_mutex'. */
static unsigned int n_reserved;         /* Guarded by 'reserve_mutex'. */

static void
job_init(struct job *job)
{
    struct rlimit limit;

    *job = (struct job) { .number = -1, .result = -1, .error = EINTR };
    if (!PLACES_FDS || getrlimit(RLIMIT_NOFILE, &limit)) {
        return;
    }
    if (limit.rlim_cur < limit.rlim_max && limit.rlim_cur <= MAX_FLOOR) {
        job->floor = (int) limit.rlim_cur;
        job->hard_limit = limit.rlim_max;
    } else if (limit.rlim_cur > FD_SETSIZE) {
        job->floor = FD_SETSIZE;
    }
}

/* Returns 'fd', or a number from 'floor' on that has taken its place. */
static int IN_HELPER
lift(int fd, int floor)
{
    int high = (fd < floor
                ? (int) syscall(SYS_fcntl, fd, F_DUPFD_CLOEXEC, floor) : -1);

    if (high >= 0) {
        syscall(SYS_close, fd);
        fd = high;
    }
    if (fd > atomic_load_explicit(&high_water, memory_order_relaxed)) {
        atomic_store_explicit(&high_water, fd, memory_order_relaxed);
    }
    return fd;
}

static void IN_HELPER
lift_received(struct msghdr *msg, int floor)
{
    for (struct cmsghdr *cmsg = CMSG_FIRSTHDR(msg); cmsg;
         cmsg = CMSG_NXTHDR(msg, cmsg)) {
        if (cmsg->cmsg_level == SOL_SOCKET && cmsg->cmsg_type == SCM_RIGHTS) {
            int *fds = (int *) (void *) CMSG_DATA(cmsg);
            size_t n = (cmsg->cmsg_len - CMSG_LEN(0)) / sizeof *fds;

            for (size_t i = 0; i < n; i++) {
                fds[i] = lift(fds[i], floor);
            }
        }
    }
}

static void IN_HELPER
job_execute(struct job *job)
{
    job->started = true;
    job->result = (job->number < 0 ? job->args[0]
                   : syscall(job->number, job->args[0], job->args[1],
                             job->args[2]));
    job->error = errno;
    if (job->result >= 0 && job->msg) {
        lift_received(job->msg, job->floor);
    } else if (job->result >= 0) {
        job->result = lift((int) job->result, job->floor);
    }
}

/* The helper task.  It uses the thread-local storage of the suspended
 * caller. */
static int IN_HELPER
helper_main(void *job_)
{
    struct job *job = job_;
    const uint64_t limit[2] = { job->hard_limit, job->hard_limit };

    syscall(SYS_prlimit64, 0, RLIMIT_NOFILE, limit, NULL);
    job_execute(job);
    return 0;
}

static int IN_HELPER
probe_main(void *unused)
{
    return 0;
}

/* Runs 'job' in a helper task, if one can be started. */
static void
run_helper(struct job *job)
{
    alignas(16) char stack[HELPER_STACK_SIZE];
    const uint64_t all = UINT64_MAX;
    uint64_t old;

    /* The program's handlers must not run in the helper, which inherits the
     * mask.  The C library's function would leave its own signals open. */
    if (syscall(SYS_rt_sigprocmask, SIG_SETMASK, &all, &old, sizeof all)) {
        return;
    }
    /* The first task of a new PID namespace ends that namespace at its exit.
     * The kernel starts a thread only if children stay in the caller's. */
    void *top = stack + sizeof stack;
    int pid = plain_clone(probe_main, top,
                          HELPER_FLAGS | CLONE_SIGHAND | CLONE_THREAD, NULL);
    if (pid > 0) {
        thread_sched_await_exit(pid);
        pid = plain_clone(helper_main, top, HELPER_FLAGS, job);
    }
    if (pid > 0) {
        syscall(SYS_wait4, pid, NULL, __WCLONE, NULL);
    }
    syscall(SYS_rt_sigprocmask, SIG_SETMASK, &old, NULL, sizeof old);
}

/* Runs 'job'.  Returns its result, or -1 and errno. */
static long int
job_run(struct job *job)
{
    if (job->hard_limit) {
        run_helper(job);
    }
    if (!job->started) {
        job_execute(job);
    }
    errno = job->error;
    return job->result;
}

/* Returns the descriptor that replaces 'fd', which may be 'fd' itself.  A new
 * one is close-on-exec.  Returns a negative 'fd' with errno unchanged. */
int
high_fd_move(int fd)
{
    struct job job;

    if (fd < 0) {
        return fd;
    }
    job_init(&job);
    if (fd >= job.floor) {
        return fd;
    }
    job.args[0] = job.result = fd;
    return (int) job_run(&job);
}

/* Makes system call 'number', which returns a descriptor, with the arguments
 * 'a', 'b' and 'c'.  It succeeds even if the program has used all of its own
 * numbers.  Returns the descriptor, or -1 and errno. */
int
high_fd_create(long int number, long int a, long int b, long int c)
{
    struct job job;

    job_init(&job);
    job.number = number;
    job.args[0] = a;
    job.args[1] = b;
    job.args[2] = c;
    return (int) job_run(&job);
}

/* Closes placeholders until at most 'n' are left.  The mutex is held. */
static void
trim_reserve(unsigned int n)
{
    while (n_reserved > n) {
        sys_close(reserve[--n_reserved]);
    }
}

/* As recvmsg() on the Unix socket 'sock', which no other thread reads, with
 * 'flags' that include MSG_DONTWAIT.  Descriptors arrive even if the program
 * has used all of its own numbers. */
ssize_t
high_fd_recvmsg(int sock, struct msghdr *msg, int flags)
{
    struct msghdr peek = { .msg_iovlen = 0 };
    struct job job;

    /* Without a control buffer the kernel installs no descriptor, and sets
     * MSG_CTRUNC if the packet has any. */
    if (sys_recvmsg(sock, &peek, flags | MSG_PEEK) < 0) {
        return -1;
    } else if (!(peek.msg_flags & MSG_CTRUNC)) {
        return sys_recvmsg(sock, msg, flags);
    }

    pthread_mutex_lock(&reserve_mutex);
    trim_reserve(n_reserved > CHANNEL_FDS ? n_reserved - CHANNEL_FDS : 0);
    pthread_mutex_unlock(&reserve_mutex);

    job_init(&job);
    if (!job.floor && !job.hard_limit) {
        return sys_recvmsg(sock, msg, flags);
    }
    job.number = SYS_recvmsg;
    job.args[0] = sock;
    job.args[1] = (long int) msg;
    job.args[2] = flags;
    job.msg = msg;
    return job_run(&job);
}

/* Is there so much room above the soft limit that nothing need be reserved? */
static bool
has_plenty(void)
{
    int top = atomic_load_explicit(&high_water, memory_order_relaxed);
    struct job job;

    job_init(&job);
    return job.hard_limit > (uint64_t) (top > job.floor ? top : job.floor)
                            + 2 * (uint64_t) MAX_RESERVE;
}

/* Makes sure that the descriptors of 'n_channels' channels, the total of those
 * that are expected now, find room when they arrive.  Returns 0, or EMFILE or
 * another errno value. */
int
high_fd_reserve(unsigned int n_channels)
{
    unsigned int n = (n_channels < MAX_RESERVE / CHANNEL_FDS
                      ? n_channels * CHANNEL_FDS : MAX_RESERVE);
    int error = 0;

    if (has_plenty()) {
        return 0;
    }
    pthread_mutex_lock(&reserve_mutex);

    /* One more channel may be under way for a connection that no longer counts
     * as expected. */
    trim_reserve(n + CHANNEL_FDS);

    unsigned int n_before = n_reserved;
    while (n_reserved < n && !error) {
        int fd = high_fd_create(SYS_eventfd2, 0, EFD_CLOEXEC, 0);

        if (fd >= 0) {
            reserve[n_reserved++] = fd;
        } else {
            error = errno;
            trim_reserve(n_before);
        }
    }
    pthread_mutex_unlock(&reserve_mutex);
    return error;
}

/* A child may close all descriptors and use their numbers again, so it starts
 * without placeholders.  The mutex is a leaf and is not held across fork(),
 * which would order it against the locks of other handlers: a child that finds
 * it taken forgets the placeholders, which are close-on-exec. */
static void
drop_reserve(void)
{
    if (!pthread_mutex_trylock(&reserve_mutex)) {
        trim_reserve(0);
        pthread_mutex_unlock(&reserve_mutex);
    } else {
        n_reserved = 0;
        reserve_mutex = (pthread_mutex_t) PTHREAD_MUTEX_INITIALIZER;
    }
}

__attribute__((constructor))
static void
register_fork_handler(void)
{
    pthread_atfork(NULL, NULL, drop_reserve);
}
