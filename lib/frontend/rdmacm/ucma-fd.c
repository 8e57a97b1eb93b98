/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Descriptors that a program takes for /dev/infiniband/rdma_cm.
 *
 * A channel costs one descriptor, as the kernel's does: a datagram socket that
 * is connected to itself, so that a byte sent on it makes it readable.  Unlike
 * an eventfd it has an inode of its own, by which we know that it is still
 * what it was: programs also close descriptors where we do not see it, and use
 * their numbers again. */

#undef _FORTIFY_SOURCE
#undef _FILE_OFFSET_BITS        /* It would rename fstat(). */

#include "ucma.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/complain.h"
#include "frontend/libibverbs/frontend.h"
#include "frontend/libibverbs/next.h"
#include "ucma-open.h"

/* By descriptor.  No lock is taken for others: write() is called in signal
 * handlers, too. */
#define MAX_FD (1 << 20)        /* The default of fs.nr_open. */
static struct ucma_channel *_Atomic channels[MAX_FD];

/* These have to do without dlsym() even before we are ready. */
static ssize_t (*next_write)(int, const void *, size_t);
static int (*next_close)(int);

/* Whose memory this is: between vfork() and exec() a child has its parent's,
 * and may close what it likes there. */
static pid_t owner;

static void
note_owner(void)
{
    owner = getpid();
}

__attribute__((constructor))
static void
find_next(void)
{
    next_write = NEXT(write);
    next_close = NEXT(close);
    note_owner();
    pthread_atfork(NULL, NULL, note_owner);
}

static int
real_close(int fd)
{
    return next_close ? next_close(fd) : (int) syscall(SYS_close, fd);
}

/* Returns the channel that 'fd' was when we saw it last, or NULL. */
static struct ucma_channel *
look_up(int fd)
{
    return fd >= 0 && fd < MAX_FD
           ? atomic_load_explicit(&channels[fd], memory_order_acquire) : NULL;
}

/* Is the descriptor of 'channel' still its socket? */
bool
ucma_channel_has_fd(const struct ucma_channel *channel)
{
    FE_KEEP_ERRNO;
    struct stat st;

    return !syscall(SYS_fstat, channel->fd, &st)
           && st.st_ino == channel->inode;
}

/* Channels to be used again.  Guarded by the lock. */
static struct ucma_channel *unused;

/* Makes an end of 'channel' if it is closed and nobody waits.  The lock is
 * held. */
void
ucma_channel_put(struct ucma_channel *channel)
{
    if (channel->closed && !channel->n_waiting) {
        channel->next = unused;
        unused = channel;
    }
}

/* Ends 'channel', but for the program's descriptor 'fd'. */
static void
destroy(struct ucma_channel *channel, int fd)
{
    FE_KEEP_ERRNO;
    struct ucma_channel *expected = channel;

    if (atomic_compare_exchange_strong(&channels[fd], &expected, NULL)) {
        int cancel_state;

        pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
        ucma_lock();
        ucma_close(channel);
        channel->closed = true;
        ucma_channel_put(channel);
        ucma_unlock();
        pthread_setcancelstate(cancel_state, NULL);
    }
}

/* Connects the datagram socket 'fd' to itself, by an abstract name that the
 * kernel chooses.  No other socket can send to it afterwards.  Returns 0, or
 * -1 and errno. */
static int
connect_to_self(int fd)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    socklen_t size = sizeof un;
    char byte;

    if (bind(fd, (struct sockaddr *) &un, sizeof un.sun_family)
        || getsockname(fd, (struct sockaddr *) &un, &size)
        || connect(fd, (struct sockaddr *) &un, size)) {
        return -1;
    }
    while (recv(fd, &byte, 1, MSG_DONTWAIT) >= 0) {
        continue;               /* Sent by another socket before that. */
    }
    return 0;
}

/* Returns a channel for the new socket 'fd', or NULL and errno. */
static struct ucma_channel *
create(int fd)
{
    struct stat st;

    if (fd >= MAX_FD) {
        errno = EMFILE;
        return NULL;
    } else if (connect_to_self(fd) || syscall(SYS_fstat, fd, &st)) {
        return NULL;
    }
    ucma_lock();
    struct ucma_channel *channel = unused;
    if (channel) {
        unused = channel->next;
    }
    ucma_unlock();
    if (!channel) {
        channel = malloc(sizeof *channel);
    }
    if (!channel) {
        return NULL;
    }
    *channel = (struct ucma_channel) {
        .fd = fd, .inode = st.st_ino, .pid = owner,
    };
    list_init(&channel->events);
    list_init(&channel->ids);
    return channel;
}

/* Returns the channel that 'fd' is, or NULL.  What our parent opened is none,
 * but still known as long as the descriptor is that. */
struct ucma_channel *
ucma_find_channel(int fd)
{
    struct ucma_channel *channel = look_up(fd);

    if (PV_LIKELY(!channel) || getpid() != owner) {
        return NULL;
    }
    bool ours = channel->pid == owner;
    if (ucma_channel_has_fd(channel)) {
        return ours ? channel : NULL;
    } else if (ours) {
        destroy(channel, fd);
    } else {
        atomic_store(&channels[fd], NULL);
    }
    return NULL;
}

/* Is 'path' the file that librdmacm opens, and ours to be? */
bool
ucma_is_path(const char *path)
{
    return path && !strcmp(path, UCMA_CDEV_PATH) && fe_device_get(0);
}

/* Returns a new channel's descriptor, or -1 and errno. */
int
ucma_open(int flags)
{
    FE_VERB;
    int fd = socket(AF_UNIX, SOCK_DGRAM
                             | (flags & O_CLOEXEC ? SOCK_CLOEXEC : 0)
                             | (flags & O_NONBLOCK ? SOCK_NONBLOCK : 0), 0);
    struct ucma_channel *channel = fd >= 0 ? create(fd) : NULL;

    if (!channel) {
        int error = errno;

        ucma_explain_resource("create an event channel", error);
        if (fd >= 0) {
            real_close(fd);
        }
        return fe_minus_one(error);
    }
    ucma_find_channel(fd);      /* Ends one that was closed unseen. */
    atomic_store(&channels[fd], channel);
    return fd;
}

FE_EXPORT ssize_t
write(int fd, const void *data, size_t size)
{
    if (PV_UNLIKELY(look_up(fd) != NULL)) {
        struct ucma_channel *channel = ucma_find_channel(fd);

        if (channel) {
            return ucma_write(channel, data, size);
        } else if (look_up(fd)) {       /* Of our parent. */
            complain("rdma_cm", "the event channel and its ids were created "
                     "before fork() and belong to the parent process; create "
                     "new ones in the child");
            errno = EACCES;
            return -1;
        }
    }
    return next_write ? next_write(fd, data, size)
                      : syscall(SYS_write, fd, data, size);
}

FE_EXPORT int
close(int fd)
{
    struct ucma_channel *channel = ucma_find_channel(fd);

    if (PV_UNLIKELY(channel != NULL)) {
        destroy(channel, fd);
    } else if (PV_UNLIKELY(look_up(fd) != NULL) && getpid() == owner) {
        atomic_store(&channels[fd], NULL);      /* Of our parent. */
    }
    return real_close(fd);
}

/* Returns the number of the kernel's device, which librdmacm asks the kernel
 * for, too, and compares; 0: there is none.  Containers have it in sysfs
 * alone. */
static dev_t
get_rdev(void)
{
    FE_KEEP_ERRNO;
    unsigned int numbers[2];
    struct stat real;

    if (!syscall(SYS_newfstatat, AT_FDCWD, UCMA_CDEV_PATH, &real, 0)) {
        return real.st_rdev;
    }
    FILE *file = fopen("/sys/class/misc/rdma_cm/dev", "re");
    if (!file) {
        return 0;
    }
    int n = fscanf(file, "%u:%u", &numbers[0], &numbers[1]);
    fclose(file);
    return n == 2 ? makedev(numbers[0], numbers[1]) : 0;
}

/* Makes '*st', of 'fd', that of the device if it is one of ours. */
static void
disguise(int fd, mode_t *mode, dev_t *rdev)
{
    if (ucma_find_channel(fd)) {
        *mode = S_IFCHR | 0666;
        *rdev = get_rdev();
    }
}

FE_EXPORT int
fstat(int fd, struct stat *st)
{
    int (*next)(int, struct stat *) = NEXT(fstat);
    int error = next(fd, st);

    if (!error) {
        disguise(fd, &st->st_mode, &st->st_rdev);
    }
    return error;
}

FE_EXPORT int
fstat64(int fd, struct stat64 *st)
{
    int (*next)(int, struct stat64 *) = NEXT(fstat64);
    int error = next(fd, st);

    if (!error) {
        disguise(fd, &st->st_mode, &st->st_rdev);
    }
    return error;
}

/* What programs call that were built for a glibc before 2.33: see
 * fe-sysfs.c. */
int __fxstat(int version, int fd, struct stat *st);
int __fxstat64(int version, int fd, struct stat64 *st);

FE_EXPORT int
__fxstat(int version, int fd, struct stat *st)
{
    int (*next)(int, int, struct stat *) = NEXT(__fxstat);
    int error = next(version, fd, st);

    if (!error) {
        disguise(fd, &st->st_mode, &st->st_rdev);
    }
    return error;
}

FE_EXPORT int
__fxstat64(int version, int fd, struct stat64 *st)
{
    int (*next)(int, int, struct stat64 *) = NEXT(__fxstat64);
    int error = next(version, fd, st);

    if (!error) {
        disguise(fd, &st->st_mode, &st->st_rdev);
    }
    return error;
}
