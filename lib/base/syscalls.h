/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_SYSCALLS_H
#define BASE_SYSCALLS_H 1

/* System calls that are no cancellation points.
 * =============================================
 *
 * Those of the C library are, and who is cancelled in one would leave with the
 * locks that he has.  Sanitizers have to see them, though.
 *
 * As the C library's, with errno. */

#include <errno.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
#define SYS_SANITIZED 1
#elif defined(__has_feature)
#define SYS_SANITIZED (__has_feature(thread_sanitizer) \
                       || __has_feature(address_sanitizer))
#else
#define SYS_SANITIZED 0
#endif

static inline int
sys_close(int fd)
{
    return SYS_SANITIZED ? close(fd) : (int) syscall(SYS_close, fd);
}

static inline ssize_t
sys_read(int fd, void *p, size_t size)
{
    return SYS_SANITIZED ? read(fd, p, size) : syscall(SYS_read, fd, p, size);
}

static inline ssize_t
sys_write(int fd, const void *p, size_t size)
{
    return SYS_SANITIZED ? write(fd, p, size)
                         : syscall(SYS_write, fd, p, size);
}

static inline int
sys_epoll_wait(int fd, struct epoll_event *events, int n, int timeout_ms)
{
    return SYS_SANITIZED ? epoll_wait(fd, events, n, timeout_ms)
           : (int) syscall(SYS_epoll_pwait, fd, events, n, timeout_ms, NULL,
                           0L);
}

/* Always raw: the library's own poll() would serve the caller's lanes. */
static inline int
sys_poll(struct pollfd *fds, nfds_t n, long timeout_ms)
{
    struct timespec timeout = { timeout_ms / 1000,
                                timeout_ms % 1000 * 1000000 };

    return (int) syscall(SYS_ppoll, fds, n, &timeout, NULL, 0L);
}

/* recvfrom() or sendto(), as 'number' says, without an address.  Where the
 * kernel guards against speculation the processor mispredicts each return from
 * a function that was called before: here there is one less. */
static inline ssize_t
sys_transfer(long number, int fd, const void *p, size_t size, int flags)
{
#if defined(__x86_64__) && defined(__LP64__)
    register long r10 __asm__("r10") = flags;
    register long r8 __asm__("r8") = 0;
    register long r9 __asm__("r9") = 0;
    long n;

    __asm__ volatile("syscall"
                     : "=a"(n)
                     : "0"(number), "D"((long) fd), "S"(p), "d"(size),
                       "r"(r10), "r"(r8), "r"(r9)
                     : "rcx", "r11", "memory");
    if (n < 0) {
        errno = -n;
        return -1;
    }
    return n;
#else
    return syscall(number, fd, p, size, flags, NULL, NULL);
#endif
}

static inline ssize_t
sys_recv(int fd, void *p, size_t size, int flags)
{
    return SYS_SANITIZED ? recv(fd, p, size, flags)
           : sys_transfer(SYS_recvfrom, fd, p, size, flags);
}

static inline ssize_t
sys_recvmsg(int fd, struct msghdr *msg, int flags)
{
    return SYS_SANITIZED ? recvmsg(fd, msg, flags)
                         : syscall(SYS_recvmsg, fd, msg, flags);
}

static inline ssize_t
sys_send(int fd, const void *p, size_t size, int flags)
{
    return SYS_SANITIZED ? send(fd, p, size, flags)
           : sys_transfer(SYS_sendto, fd, p, size, flags);
}

static inline ssize_t
sys_sendmsg(int fd, const struct msghdr *msg, int flags)
{
    return SYS_SANITIZED ? sendmsg(fd, msg, flags)
                         : syscall(SYS_sendmsg, fd, msg, flags);
}

/* These two transfer one message.  The kernel stores its size in 'msg_len'. */
static inline int
sys_recvmmsg(int fd, struct mmsghdr *msg, int flags)
{
    return SYS_SANITIZED ? recvmmsg(fd, msg, 1, flags, NULL)
           : (int) sys_transfer(SYS_recvmmsg, fd, msg, 1, flags);
}

static inline int
sys_sendmmsg(int fd, struct mmsghdr *msg, int flags)
{
    return SYS_SANITIZED ? sendmmsg(fd, msg, 1, flags)
           : (int) sys_transfer(SYS_sendmmsg, fd, msg, 1, flags);
}

#endif /* lib/base/syscalls.h */
