/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What was sent happened before what is received.
 *
 * ThreadSanitizer does not know which sockets are joined.  Linked with --wrap
 * of the calls below, this tells it that whoever receives has seen what
 * senders, all of them, did before they sent.
 *
 * It also notes that send() and sendmsg() read memory only when they have
 * returned, and the receiver may have answered by then, and the memory be used
 * again: so it is not to. */

#include <errno.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/socket.h>

const char *__tsan_default_options(void);

const char *
__tsan_default_options(void)
{
    return "intercept_send=0";
}

static atomic_uint order;

static void
before_send(void)
{
    atomic_fetch_add_explicit(&order, 1, memory_order_release);
}

static void
after_receive(void)
{
    (void) atomic_load_explicit(&order, memory_order_acquire);
}

ssize_t __real_send(int, const void *, size_t, int);
ssize_t __wrap_send(int, const void *, size_t, int);
ssize_t __real_sendmsg(int, const struct msghdr *, int);
ssize_t __wrap_sendmsg(int, const struct msghdr *, int);
int __real_sendmmsg(int, struct mmsghdr *, unsigned, int);
int __wrap_sendmmsg(int, struct mmsghdr *, unsigned, int);
ssize_t __real_recv(int, void *, size_t, int);
ssize_t __wrap_recv(int, void *, size_t, int);
ssize_t __real_recvmsg(int, struct msghdr *, int);
ssize_t __wrap_recvmsg(int, struct msghdr *, int);
int __real_recvmmsg(int, struct mmsghdr *, unsigned, int, struct timespec *);
int __wrap_recvmmsg(int, struct mmsghdr *, unsigned, int, struct timespec *);
ssize_t __real_write(int, const void *, size_t);
ssize_t __wrap_write(int, const void *, size_t);
ssize_t __real_read(int, void *, size_t);
ssize_t __wrap_read(int, void *, size_t);

ssize_t
__wrap_send(int fd, const void *p, size_t size, int flags)
{
    before_send();
    return __real_send(fd, p, size, flags);
}

ssize_t
__wrap_sendmsg(int fd, const struct msghdr *msg, int flags)
{
    before_send();
    return __real_sendmsg(fd, msg, flags);
}

int
__wrap_sendmmsg(int fd, struct mmsghdr *msgs, unsigned int n_msgs, int flags)
{
    before_send();
    return __real_sendmmsg(fd, msgs, n_msgs, flags);
}

ssize_t
__wrap_recv(int fd, void *p, size_t size, int flags)
{
    ssize_t n = __real_recv(fd, p, size, flags);
    after_receive();
    return n;
}

ssize_t
__wrap_recvmsg(int fd, struct msghdr *msg, int flags)
{
    ssize_t n = __real_recvmsg(fd, msg, flags);
    after_receive();
    return n;
}

int
__wrap_recvmmsg(int fd, struct mmsghdr *msgs, unsigned int n_msgs, int flags,
                struct timespec *timeout)
{
    int n = __real_recvmmsg(fd, msgs, n_msgs, flags, timeout);
    after_receive();
    return n;
}

/* The sockets that stand for taps are written and read. */
static bool
is_socket(int fd)
{
    int saved_errno = errno;
    int type = 0;
    socklen_t size = sizeof type;
    bool is = !getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size);

    errno = saved_errno;
    return is;
}

ssize_t
__wrap_write(int fd, const void *p, size_t size)
{
    if (is_socket(fd)) {
        before_send();
    }
    return __real_write(fd, p, size);
}

ssize_t
__wrap_read(int fd, void *p, size_t size)
{
    ssize_t n = __real_read(fd, p, size);

    if (n > 0 && is_socket(fd)) {
        after_receive();
    }
    return n;
}
