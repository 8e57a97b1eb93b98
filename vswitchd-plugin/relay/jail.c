/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "relay/jail.h"

#include <cap-ng.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <seccomp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define N_ELEMENTS(ARRAY) (sizeof (ARRAY) / sizeof (ARRAY)[0])

/* The user and group "nobody", on a host whose user database has none. */
#define OVERFLOW_ID 65534

/* The calls that may have any arguments.  An architecture has only some of
 * the variants; libseccomp leaves the others out. */
static const char *const plain_calls[] = {
    /* The agent's connection, the streams and their pipes. */
    "accept4", "close", "getsockopt", "pipe2", "recvmsg", "setsockopt",
    "shutdown", "splice", "write",

    /* Waiting, time and the stall guard. */
    "clock_gettime", "clock_gettime64", "epoll_ctl", "epoll_pwait",
    "epoll_wait", "restart_syscall", "rt_sigreturn", "sigreturn",
    "timer_settime", "timer_settime64",

    /* The C library's allocator, or a sanitizer's. */
    "brk", "futex", "getrandom", "madvise", "munmap", "rt_sigprocmask",
    "sigaltstack",

    "exit", "exit_group",
};

/* The calls that are allowed if (argument & mask) == value. */
static const struct {
    const char *name;
    unsigned int argument;
    uint32_t mask;
    uint32_t value;
} masked_calls[] = {
    { "connect", 2, UINT32_MAX, sizeof(sa_family_t) },  /* tcp_abort(). */
    { "fcntl", 1, UINT32_MAX, F_SETFL },
    { "fcntl", 1, UINT32_MAX, F_SETPIPE_SZ },
    { "fcntl64", 1, UINT32_MAX, F_SETFL },
    { "fcntl64", 1, UINT32_MAX, F_SETPIPE_SZ },
    { "mmap", 2, PROT_EXEC, 0 },
    { "mmap2", 2, PROT_EXEC, 0 },
    { "mprotect", 2, PROT_EXEC, 0 },
};

/* Makes a directory beside 'socket_path' the root, after deleting it: nothing
 * can be created in it then.  It does without where CAP_SYS_CHROOT is
 * withheld, as by the systemd unit: the filter refuses every path anyway. */
static bool
leave_file_system(const char *socket_path)
{
    char dir[PATH_MAX];

    snprintf(dir, sizeof dir, "%s.XXXXXX", socket_path);
    if (!mkdtemp(dir)) {
        return false;
    }
    bool entered = !chdir(dir);
    return !rmdir(dir) && entered && (!chroot(".") || errno == EPERM);
}

/* A user namespace that does not map the IDs (EINVAL) leaves no choice, and
 * its root is usually an ordinary user of the host. */
static bool
become_user(uid_t uid, gid_t gid)
{
    if (setresgid(gid, gid, gid)) {
        return errno == EINVAL;
    }
    bool ok = !setgroups(0, NULL);
    return (!setresuid(uid, uid, uid) || errno == EINVAL) && ok;
}

static bool
leave_root(const char *socket_path)
{
    const struct passwd *pw = getpwnam(JAIL_USER);

    pw = pw ? pw : getpwnam("nobody");
    uid_t uid = pw && pw->pw_uid ? pw->pw_uid : OVERFLOW_ID;
    gid_t gid = pw && pw->pw_gid ? pw->pw_gid : OVERFLOW_ID;

    /* libcap-ng reads /proc, so this precedes the change of root. */
    bool ok = !capng_get_caps_process();
    capng_clear(CAPNG_SELECT_BOUNDS);
    ok = !capng_apply(CAPNG_SELECT_BOUNDS) && ok;
    ok = leave_file_system(socket_path) && ok;
    return become_user(uid, gid) && ok;
}

/* Other calls fail with EPERM.  They do not kill the process, so that a C
 * library that tries a new call does not break every stream of the host. */
static bool
filter_calls(void)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(EPERM));
    int error = filter ? 0 : -ENOMEM;

    for (size_t i = 0; !error && i < N_ELEMENTS(plain_calls); i++) {
        error = seccomp_rule_add(filter, SCMP_ACT_ALLOW,
                                 seccomp_syscall_resolve_name(plain_calls[i]),
                                 0);
    }
    for (size_t i = 0; !error && i < N_ELEMENTS(masked_calls); i++) {
        const struct scmp_arg_cmp test = {
            masked_calls[i].argument, SCMP_CMP_MASKED_EQ,
            masked_calls[i].mask, masked_calls[i].value,
        };

        error = seccomp_rule_add_array(
            filter, SCMP_ACT_ALLOW,
            seccomp_syscall_resolve_name(masked_calls[i].name), 1, &test);
    }
    error = error ? error : seccomp_load(filter);
    seccomp_release(filter);
    return !error;
}

/* Confines the process for good.  'socket_path' is the relay's socket, in a
 * directory that the process may write to.  Takes every step that the system
 * allows, and returns false if it refused one. */
bool
jail_enter(const char *socket_path)
{
    bool ok = geteuid() || leave_root(socket_path);

    capng_clear(CAPNG_SELECT_CAPS);
    ok = !capng_apply(CAPNG_SELECT_CAPS) && ok;
    ok = !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) && ok;
    return filter_calls() && ok;
}
