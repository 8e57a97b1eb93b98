/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/confine.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/landlock.h>
#include <linux/netlink.h>
#include <linux/sockios.h>
#include <rdma/rdma_user_ioctl_cmds.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/syscalls.h"
#include "tool/tool.h"

#define N_ELEMENTS(ARRAY) (sizeof (ARRAY) / sizeof (ARRAY)[0])

/* The calls that may have any arguments.  An architecture has only some of
 * the variants; libseccomp leaves the others out. */
static const char *const plain_calls[] = {
    /* Descriptors. */
    "close", "dup", "eventfd2", "fstat", "fstat64", "fstatat64", "fstatfs",
    "fstatfs64", "lseek", "_llseek", "lstat", "lstat64", "newfstatat",
    "pread64", "pwrite64", "read", "readv", "statx", "write", "writev",

    /* Sockets: QEMU's, the agent's and the streams that the agent passes. */
    "accept", "accept4", "connect", "getsockopt", "recv", "recvfrom",
    "recvmmsg", "recvmsg", "setsockopt", "shutdown",

    /* Waiting and time. */
    "clock_gettime", "clock_gettime64", "clock_nanosleep",
    "clock_nanosleep_time64", "epoll_create1", "epoll_ctl", "epoll_pwait",
    "epoll_wait", "futex", "futex_time64", "gettimeofday", "nanosleep", "poll",
    "ppoll", "ppoll_time64", "restart_syscall", "sched_yield", "time",

    /* Memory.  The UAR pages that QEMU maps are a memfd. */
    "brk", "ftruncate", "ftruncate64", "madvise", "membarrier", "memfd_create",
    "mremap", "munmap",

    /* Threads and signals. */
    "exit", "exit_group", "getpid", "gettid", "rseq", "rt_sigaction",
    "rt_sigprocmask", "rt_sigreturn", "rt_sigtimedwait",
    "rt_sigtimedwait_time64", "sched_getaffinity", "set_robust_list",
    "sigaltstack", "sigreturn",

    /* The progress thread's scheduling; see confine_calls() for changes. */
    "getpriority", "sched_getparam", "sched_getscheduler",

    /* Initial keys and sequence numbers; qsort() asks for the size of RAM. */
    "getrandom", "sysinfo",
};

/* What libibverbs and its providers need beyond those. */
static const char *const hca_calls[] = {
    "access", "bind", "faccessat", "faccessat2", "getdents", "getdents64",
    "geteuid", "geteuid32", "getsockname", "getuid", "getuid32", "readlink",
    "readlinkat", "stat", "stat64", "uname",
};

/* What they try, and do without. */
static const char *const hca_optional_calls[] = {
    "inotify_init1", "shmget",
};

/* All that the inspector calls, but for opening and mapping. */
static const char *const inspector_calls[] = {
    "brk", "close", "exit_group", "fstat", "fstat64", "fstatat64", "getpid",
    "getrandom", "getsockopt", "gettid", "munmap", "newfstatat", "read",
    "recvmsg", "restart_syscall", "statx", "write",
};

/* What a sanitizer's runtime needs to set up threads, to symbolize a report
 * and to stop the threads for its leak check. */
static const char *const sanitizer_calls[] = {
    "clone", "fcntl", "getcwd", "getdents", "getdents64", "getppid",
    "getrlimit", "getrusage", "ioctl", "mmap", "mprotect", "open", "openat",
    "prctl", "prlimit64", "ptrace", "readlink", "readlinkat", "stat", "wait4",
};

/* A call that is allowed if (argument & mask) == value. */
struct rule {
    const char *call;
    unsigned int argument;      /* Index, from 0. */
    uint32_t mask;
    uint32_t value;
};

#ifdef __s390__
#define CLONE_FLAGS_ARGUMENT 1
#else
#define CLONE_FLAGS_ARGUMENT 0
#endif

static const struct rule rules[] = {
    { "clone", CLONE_FLAGS_ARGUMENT, CLONE_THREAD, CLONE_THREAD },
    { "mmap", 2, PROT_EXEC, 0 },
    { "mmap2", 2, PROT_EXEC, 0 },
    { "mprotect", 2, PROT_EXEC, 0 },
    { "ioctl", 1, UINT32_MAX, FIONREAD },
    { "ioctl", 1, UINT32_MAX, SIOCOUTQ },
    { "prctl", 0, UINT32_MAX, PR_GET_NAME },
    { "prctl", 0, UINT32_MAX, PR_SET_TIMERSLACK },

    /* This flag connects a TCP socket, and Landlock does not see that. */
    { "send", 3, MSG_FASTOPEN, 0 },
    { "sendmmsg", 3, MSG_FASTOPEN, 0 },
    { "sendmsg", 2, MSG_FASTOPEN, 0 },
    { "sendto", 3, MSG_FASTOPEN, 0 },
};

/* Not F_SETOWN, which would direct signals at other processes. */
static const int fcntl_commands[] = {
    F_ADD_SEALS, F_DUPFD_CLOEXEC, F_GETFD, F_GETFL, F_GET_SEALS, F_SETFD,
    F_SETFL, F_SETPIPE_SZ,
};

static void
check(int result, const char *what)
{
    if (result < 0) {
        fatal(tool_failure, "seccomp filter: %s: %s", what, strerror(-result));
    }
}

static bool
is_sanitizer_call(const char *call)
{
    for (size_t i = 0; i < N_ELEMENTS(sanitizer_calls); i++) {
        if (!strcmp(call, sanitizer_calls[i])) {
            return true;
        }
    }
    return false;
}

/* Gives 'call' the 'action' if its arguments pass the 'n' 'tests'. */
static void
add(scmp_filter_ctx filter, uint32_t action, const char *call, unsigned int n,
    const struct scmp_arg_cmp *tests)
{
    if (SYS_SANITIZED && is_sanitizer_call(call)) {
        action = SCMP_ACT_ALLOW;
        n = 0;
    }
    check(seccomp_rule_add_array(filter, action,
                                 seccomp_syscall_resolve_name(call), n, tests),
          call);
}

static void
add_rule(scmp_filter_ctx filter, struct rule rule)
{
    add(filter, SCMP_ACT_ALLOW, rule.call, 1,
        &SCMP_CMP(rule.argument, SCMP_CMP_MASKED_EQ, rule.mask, rule.value));
}

/* Allows 'call' unless its argument 'flags' would create or truncate a file,
 * or pass Landlock unchecked. */
static void
allow_open(scmp_filter_ctx filter, const char *call, unsigned int flags)
{
    static const uint32_t refused[] = { O_CREAT, O_TRUNC, O_PATH };
    uint32_t all = 0;

    for (size_t i = 0; i < N_ELEMENTS(refused); i++) {
        add(filter, SCMP_ACT_ERRNO(EACCES), call, 1,
            &SCMP_CMP(flags, SCMP_CMP_MASKED_EQ, refused[i], refused[i]));
        all |= refused[i];
    }
    add_rule(filter, (struct rule) { call, flags, all, 0 });
}

static void
allow_hca_calls(scmp_filter_ctx filter)
{
    for (size_t i = 0; i < N_ELEMENTS(hca_calls); i++) {
        add(filter, SCMP_ACT_ALLOW, hca_calls[i], 0, NULL);
    }
    for (size_t i = 0; i < N_ELEMENTS(hca_optional_calls); i++) {
        add(filter, SCMP_ACT_ERRNO(ENOSYS), hca_optional_calls[i], 0, NULL);
    }
    allow_open(filter, "open", 1);
    allow_open(filter, "openat", 2);
    add_rule(filter, (struct rule) { "ioctl", 1, UINT32_MAX,
                                     RDMA_VERBS_IOCTL });

    /* libibverbs finds a device's provider by the RDMA family of netlink. */
    struct scmp_arg_cmp netlink[] = {
        SCMP_A0(SCMP_CMP_EQ, AF_NETLINK), SCMP_A2(SCMP_CMP_EQ, NETLINK_RDMA),
    };
    add(filter, SCMP_ACT_ALLOW, "socket", 2, netlink);
    netlink[1].datum_a = NETLINK_ROUTE;
    add(filter, SCMP_ACT_ERRNO(EACCES), "socket", 2, netlink);

    /* It warns if it cannot read its own RLIMIT_MEMLOCK. */
    const struct scmp_arg_cmp memlock[] = {
        SCMP_A0(SCMP_CMP_EQ, 0), SCMP_A1(SCMP_CMP_EQ, RLIMIT_MEMLOCK),
    };
    add(filter, SCMP_ACT_ALLOW, "prlimit64", 2, memlock);
}

/* Returns a filter that allows the 'n' 'calls', and gives others 'action'. */
static scmp_filter_ctx
create_filter(uint32_t action, const char *const calls[], size_t n)
{
    scmp_filter_ctx filter = seccomp_init(action);

    if (!filter) {
        fatal(tool_failure, "seccomp filter: the kernel does not support it; "
              "use one with CONFIG_SECCOMP_FILTER");
    }
    for (size_t i = 0; i < n; i++) {
        add(filter, SCMP_ACT_ALLOW, calls[i], 0, NULL);
    }
    for (size_t i = 0; SYS_SANITIZED && i < N_ELEMENTS(sanitizer_calls); i++) {
        add(filter, SCMP_ACT_ALLOW, sanitizer_calls[i], 0, NULL);
    }
    return filter;
}

/* Adds the rules of a device to 'filter', loads it and frees it. */
static void
confine_calls(scmp_filter_ctx filter, bool hca)
{
    const uint32_t pid = getpid();

    for (size_t i = 0; i < N_ELEMENTS(rules); i++) {
        add_rule(filter, rules[i]);
    }
    for (size_t i = 0; i < N_ELEMENTS(fcntl_commands); i++) {
        uint32_t command = fcntl_commands[i];

        add_rule(filter, (struct rule) { "fcntl", 1, UINT32_MAX, command });
        add_rule(filter, (struct rule) { "fcntl64", 1, UINT32_MAX, command });
    }
    add_rule(filter, (struct rule) { "pidfd_open", 0, UINT32_MAX, pid });
    add_rule(filter, (struct rule) { "tgkill", 0, UINT32_MAX, pid });

    /* Only the type of a port's socket, which keeps the stream sockets of the
     * database, the switch and other VMs out of reach. */
    const struct scmp_arg_cmp port_socket[] = {
        SCMP_A0(SCMP_CMP_EQ, AF_UNIX),
        SCMP_A1(SCMP_CMP_MASKED_EQ, ~(uint32_t) (SOCK_CLOEXEC | SOCK_NONBLOCK),
                SOCK_SEQPACKET),
    };
    add(filter, SCMP_ACT_ALLOW, "socket", 2, port_socket);

    /* The C library tries these and has a fallback: malloc() reads files in
     * /proc and /sys, and a filter cannot see the flags of clone3(). */
    add(filter, SCMP_ACT_ERRNO(ENOSYS), "clone3", 0, NULL);
    if (hca) {
        allow_hca_calls(filter);
    } else {
        add(filter, SCMP_ACT_ERRNO(EACCES), "open", 0, NULL);
        add(filter, SCMP_ACT_ERRNO(EACCES), "openat", 0, NULL);
    }

    /* These could name another process.  The threads of this one keep what
     * they inherit from the operator, and so need not read it. */
    add(filter, SCMP_ACT_ERRNO(EPERM), "sched_getattr", 0, NULL);
    add(filter, SCMP_ACT_ERRNO(EPERM), "sched_setaffinity", 0, NULL);
    add(filter, SCMP_ACT_ERRNO(EPERM), "sched_setscheduler", 0, NULL);
    add(filter, SCMP_ACT_ERRNO(EPERM), "setpriority", 0, NULL);

    /* The endpoint library then leaves its descriptors where they are, and
     * starts no task to move them; see base/high-fd.h. */
    add(filter, SCMP_ACT_ERRNO(EPERM), "prlimit64", 1,
        &SCMP_A1(SCMP_CMP_NE, RLIMIT_MEMLOCK));

    /* A search tree, since the data path makes system calls. */
    check(seccomp_attr_set(filter, SCMP_FLTATR_CTL_OPTIMIZE, 2), "optimize");

    /* Also for a thread that a library, such as a name service, started. */
    check(seccomp_attr_set(filter, SCMP_FLTATR_CTL_TSYNC, 1), "all threads");
    check(seccomp_load(filter), "load");
    seccomp_release(filter);
}

static long int
get_landlock_version(void)
{
    return syscall(SYS_landlock_create_ruleset, NULL, 0,
                   LANDLOCK_CREATE_RULESET_VERSION);
}

/* Returns whether Landlock has rules for TCP. */
bool
confine_can_hold_streams(void)
{
    return get_landlock_version() >= 4;
}

/* Returns whether the kernel has Landlock, without which a process that may
 * open an HCA could open any file of its user. */
bool
confine_can_allow_hca(void)
{
    return get_landlock_version() > 0;
}

/* Keeps /dev/infiniband in existence, if the process is privileged.  A rule of
 * Landlock holds an inode, and devtmpfs removes a directory with its last
 * entry, so an HCA that goes and returns would be out of reach. */
void
confine_keep_hca_directory(void)
{
    mkdir("/dev/infiniband/.keep", 0755);
}

/* Allows 'access' below 'path'.  A path that this user cannot reach needs no
 * exception. */
static void
allow_path(int ruleset, const char *path, uint64_t access)
{
    const struct landlock_path_beneath_attr beneath = {
        .allowed_access = access,
        /* Not open(), which a gateway's preloaded library redirects. */
        .parent_fd = (int) syscall(SYS_openat, AT_FDCWD, path,
                                   O_PATH | O_CLOEXEC),
    };

    if (beneath.parent_fd >= 0) {
        syscall(SYS_landlock_add_rule, ruleset, LANDLOCK_RULE_PATH_BENEATH,
                &beneath, 0);
        close(beneath.parent_fd);
    }
}

/* With 'hca', limits the opening of files to what libibverbs needs.  A seccomp
 * filter cannot see a path. */
static void
confine_files(bool hca)
{
    const uint64_t reading = LANDLOCK_ACCESS_FS_READ_FILE
                             | LANDLOCK_ACCESS_FS_READ_DIR;
    const uint64_t opening = reading | LANDLOCK_ACCESS_FS_WRITE_FILE;
    const bool limit_opening = hca && !SYS_SANITIZED;
    const struct landlock_ruleset_attr attr = {
        .handled_access_fs = LANDLOCK_ACCESS_FS_REMOVE_FILE
                             | LANDLOCK_ACCESS_FS_REMOVE_DIR
                             | LANDLOCK_ACCESS_FS_MAKE_SOCK
                             | (limit_opening ? opening : 0),
    };
    int ruleset = (int) syscall(SYS_landlock_create_ruleset, &attr,
                                sizeof attr, 0);

    if (ruleset < 0 && hca) {
        fatal(tool_failure, "cannot apply Landlock: %s", strerror(errno));
    } else if (ruleset < 0) {
        return;
    }

    if (limit_opening) {
        allow_path(ruleset, "/dev/infiniband", opening);
        allow_path(ruleset, "/sys", reading);
        allow_path(ruleset, "/etc/libibverbs.d", reading);
        allow_path(ruleset, "/proc/sys/vm", reading);
    }
    if (syscall(SYS_landlock_restrict_self, ruleset, 0)) {
        fatal(tool_failure, "cannot apply Landlock: %s", strerror(errno));
    }
    close(ruleset);
}

/* Keeps the TCP sockets that the agent passes from being bound or connected
 * anew.  A filter cannot tell them from the port's socket.  Linux before 6.7
 * has no such rule, and its headers lack the member. */
static void
confine_streams(void)
{
    enum { BIND_TCP = 1, CONNECT_TCP = 2 };
    const struct {
        uint64_t handled_access_fs, handled_access_net;
    } attr = { 0, BIND_TCP | CONNECT_TCP };

    if (confine_can_hold_streams()) {
        int ruleset = (int) syscall(SYS_landlock_create_ruleset, &attr,
                                    sizeof attr, 0);

        if (ruleset < 0 || syscall(SYS_landlock_restrict_self, ruleset, 0)) {
            fatal(tool_failure, "cannot apply Landlock: %s", strerror(errno));
        }
        close(ruleset);
    }
}

/* Reports the call that the filter refused, and ends the process. */
static void
handle_sigsys(int signal_number, siginfo_t *info, void *context)
{
    char line[] = "pvrdma-vm: the seccomp filter refused system call ####; "
                  "report this as a bug\n";
    unsigned int number = info->si_syscall;

    for (char *digit = strrchr(line, '#'); *digit == '#'; digit--) {
        *digit = (char) ('0' + number % 10);
        number /= 10;
    }
    if (info->si_code > 0) {    /* From the kernel, not from kill(). */
        ssize_t n = write(STDERR_FILENO, line, sizeof line - 1);
        (void) n;
    }
    raise(signal_number);
}

/* Confines the process for good, or exits.  With 'hca', which requires
 * confine_can_allow_hca(), it can still open HCAs. */
void
confine_process(bool hca)
{
    const struct sigaction action = { .sa_sigaction = handle_sigsys,
                                      .sa_flags = SA_SIGINFO | SA_RESETHAND };

    sigaction(SIGSYS, &action, NULL);
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) {
        fatal(tool_failure, "cannot set no_new_privs: %s", strerror(errno));
    }
    confine_files(hca);
    confine_streams();
    confine_calls(create_filter(SCMP_ACT_TRAP, plain_calls,
                                N_ELEMENTS(plain_calls)), hca);
}

/* Gives an NVMe gateway the limits of a device with an HCA, or exits.  Other
 * calls only fail, since the preloaded library tries some and does without. */
void
confine_gateway(void)
{
    scmp_filter_ctx filter = create_filter(SCMP_ACT_ERRNO(EOPNOTSUPP),
                                           plain_calls,
                                           N_ELEMENTS(plain_calls));
    const struct scmp_arg_cmp event_channel[] = {
        SCMP_A0(SCMP_CMP_EQ, AF_UNIX),
        SCMP_A1(SCMP_CMP_EQ, SOCK_DGRAM | SOCK_CLOEXEC),
    };

    add(filter, SCMP_ACT_ALLOW, "socket", 2, event_channel);
    add(filter, SCMP_ACT_ALLOW, "msync", 0, NULL);
    add(filter, SCMP_ACT_ALLOW, "preadv2", 0, NULL);
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) {
        fatal(tool_failure, "cannot set no_new_privs: %s", strerror(errno));
    }
    confine_files(true);
    confine_streams();
    confine_calls(filter, true);
}

/* Lets 'filter' allow the allocation of memory, loads it and frees it. */
static void
load_with_mmap(scmp_filter_ctx filter)
{
    add_rule(filter, (struct rule) { "mmap", 2, PROT_EXEC, 0 });
    add_rule(filter, (struct rule) { "mmap2", 2, PROT_EXEC, 0 });
    check(seccomp_load(filter), "load");        /* Sets no_new_privs. */
    seccomp_release(filter);
}

/* Confines the process of inspector.h for good, or exits.  It can open files
 * only for reading.  Landlock would hide QEMU's mappings. */
void
confine_inspector(void)
{
    /* A sanitizer's allocator makes any of the device's calls. */
    scmp_filter_ctx filter
        = SYS_SANITIZED
          ? create_filter(SCMP_ACT_TRAP, plain_calls, N_ELEMENTS(plain_calls))
          : create_filter(SCMP_ACT_TRAP, inspector_calls,
                          N_ELEMENTS(inspector_calls));
    const uint32_t changing = O_ACCMODE | O_CREAT | O_TRUNC;

    add_rule(filter, (struct rule) { "openat", 2, changing, O_RDONLY });
    load_with_mmap(filter);
}

/* Confines the process of doorbell-server.h for good, or exits.  Other calls
 * fail without a signal, since the server's death would be the VM's. */
void
confine_doorbell_server(void)
{
    static const char *const calls[] = {
        "brk", "exit_group", "futex", "madvise", "munmap", "poll", "ppoll",
        "read", "restart_syscall", "write", "writev",
    };
    scmp_filter_ctx filter = create_filter(SCMP_ACT_ERRNO(EPERM), calls,
                                           N_ELEMENTS(calls));

    load_with_mmap(filter);
}
