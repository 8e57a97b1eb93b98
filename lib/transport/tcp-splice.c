/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "transport/tcp-splice.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

#include "base/copy.h"
#include "base/high-fd.h"
#include "base/syscalls.h"

/* Bytes that are copied in one go, at most: the peer waits for the first. */
#define CHUNK_SIZE (512u << 10)

/* All pipes of an ordinary user share 64 MiB (fs.pipe-user-pages-soft). */
#define PIPE_SIZE (256 << 10)

/* Pages that Linux's splice_to_socket() hands to a socket at a time. */
#define BATCH_PAGES 16

#define HUGE_PAGE_SIZE (2u << 20)
#define MAP_SIZE (TCP_SPLICE_RING_SIZE + HUGE_PAGE_SIZE)

struct tcp_splice {
    int fd;                     /* The stream; not ours. */
    uint32_t packet;            /* Bytes that it sends as one, at most. */
    uint32_t page_size;
    int pipe[2];
    void *map;                  /* MAP_SIZE bytes, or MAP_FAILED... */
    uint8_t *ring;              /* ...and in them, aligned for huge pages. */
    uint32_t copied;            /* Bytes in the ring that are not sent... */
    uint32_t piped;             /* ...and the first of them, in the pipe. */
};

/* How many there are.  It orders nothing. */
static atomic_uint n_splices;

/* These are no cancellation points: see base/syscalls.h. */
static ssize_t
to_pipe(const struct tcp_splice *s, void *p, size_t size)
{
    struct iovec iov = { p, size };

    return syscall(SYS_vmsplice, s->pipe[1], &iov, 1, SPLICE_F_NONBLOCK);
}

static ssize_t
to_stream(const struct tcp_splice *s, size_t size, bool more)
{
    return syscall(SYS_splice, s->pipe[0], NULL, s->fd, NULL, size,
                   SPLICE_F_NONBLOCK | (more ? SPLICE_F_MORE : 0));
}

/* Does this kernel let us splice, and pass pages on rather than copy them? */
static bool
passes_pages(const struct tcp_splice *s)
{
    uint8_t byte = 0;

    s->ring[0] = 1;
    if (to_pipe(s, s->ring, 1) != 1) {
        return false;
    }
    s->ring[0] = 2;
    return sys_read(s->pipe[0], &byte, 1) == 1 && byte == 2
           && !to_stream(s, 0, false);
}

/* Gives 's' its ring and its pipe.  Returns false if they cannot be had. */
static bool
equip(struct tcp_splice *s)
{
    int flags = fcntl(s->fd, F_GETFL);

    /* splice() has no MSG_DONTWAIT. */
    if (flags < 0 || fcntl(s->fd, F_SETFL, flags | O_NONBLOCK)
        || pipe2(s->pipe, O_CLOEXEC | O_NONBLOCK)
        || fcntl(s->pipe[1], F_SETPIPE_SZ, PIPE_SIZE) < 0) {
        return false;
    }
    s->pipe[0] = high_fd_move(s->pipe[0]);
    s->pipe[1] = high_fd_move(s->pipe[1]);

    /* Not malloc(), which would give the pages to others after us. */
    s->map = mmap(NULL, MAP_SIZE, PROT_READ | PROT_WRITE,
                  MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (s->map == MAP_FAILED) {
        return false;
    }
    s->ring = (uint8_t *) s->map + -(uintptr_t) s->map % HUGE_PAGE_SIZE;
    madvise(s->ring, TCP_SPLICE_RING_SIZE, MADV_HUGEPAGE);
    return passes_pages(s);
}

/* Returns a new one for the stream 'fd', which stays the caller's and blocks
 * no more; a full 'packet' of it has so many bytes.  NULL: the process has
 * enough of them, lacks memory or descriptors, or may not splice. */
struct tcp_splice *
tcp_splice_create(int fd, uint32_t packet)
{
    struct tcp_splice *s = NULL;

    if (atomic_fetch_add_explicit(&n_splices, 1, memory_order_relaxed)
        < TCP_SPLICE_MAX) {
        s = malloc(sizeof *s);
    }
    if (!s) {
        atomic_fetch_sub_explicit(&n_splices, 1, memory_order_relaxed);
        return NULL;
    }
    *s = (struct tcp_splice) {
        .fd = fd, .packet = packet, .page_size = sysconf(_SC_PAGESIZE),
        .pipe = { -1, -1 }, .map = MAP_FAILED,
    };
    if (!equip(s)) {
        tcp_splice_destroy(s);
        return NULL;
    }
    return s;
}

/* Frees 's'; no-op for NULL.  What its stream has taken still arrives. */
void
tcp_splice_destroy(struct tcp_splice *s)
{
    if (!s) {
        return;
    }
    if (s->pipe[0] >= 0) {
        sys_close(s->pipe[0]);
        sys_close(s->pipe[1]);
    }
    if (s->map != MAP_FAILED) {
        munmap(s->map, MAP_SIZE);
    }
    free(s);
    atomic_fetch_sub_explicit(&n_splices, 1, memory_order_relaxed);
}

static inline uint32_t
smaller(uint64_t a, uint32_t b)
{
    return a < b ? a : b;
}

/* Returns how many bytes 's' has begun to send.  They must go by it, or 's' be
 * destroyed, before any others do. */
uint32_t
tcp_splice_begun(const struct tcp_splice *s)
{
    return s->copied;
}

/* Returns how many of the next 'size' bytes of a stream can be spliced in one
 * go; 0 if there is no room.  It has taken 'sent' bytes, and the peer has
 * given a receipt for 'read' of them. */
uint32_t
tcp_splice_room(uint64_t sent, uint64_t read, uint32_t size)
{
    size = smaller(TCP_SPLICE_RING_SIZE - sent % TCP_SPLICE_RING_SIZE,
                   smaller(size, CHUNK_SIZE));
    return sent + size - read <= TCP_SPLICE_RING_SIZE ? size : 0;
}

/* Copies the first 'size' bytes of the pieces at 'iov' to 'dst'. */
static void
gather(uint8_t *dst, const struct iovec *iov, uint32_t size)
{
    for (; size; iov++) {
        uint32_t n = smaller(iov->iov_len, size);

        copy_past_caches(dst, iov->iov_base, n);
        dst += n;
        size -= n;
    }
}

/* Returns how many bytes at 'p' are best spliced in one call: those of one
 * packet.  The kernel sends what it has after each BATCH_PAGES, which are a
 * little more than a packet: every other time a small one would follow. */
static uint32_t
next_packet(const struct tcp_splice *s, const uint8_t *p)
{
    return smaller(BATCH_PAGES * s->page_size - (uintptr_t) p % s->page_size,
                   s->packet);
}

/* Gives the stream up to 'size' of the bytes that were copied to 'p'.  Returns
 * how many it took; errno says why if these are fewer. */
static uint32_t
pass_on(struct tcp_splice *s, uint8_t *p, uint32_t size, bool more)
{
    uint32_t done = 0;

    while (done < size) {
        uint32_t part = smaller(size - done, next_packet(s, p + done));

        if (s->piped < part) {
            ssize_t n = to_pipe(s, p + done + s->piped, s->copied - s->piped);
            if (n <= 0 && !s->piped) {
                break;
            }
            s->piped += n > 0 ? n : 0;
            part = smaller(part, s->piped);
        }
        ssize_t n = to_stream(s, part, more || done + part < size);
        if (n <= 0) {
            break;
        }
        done += n;
        s->piped -= n;
        s->copied -= n;
    }
    return done;
}

/* Sends the first 'size' > 0 bytes of the pieces at 'iov': no more than have
 * begun, or if none have, than there is room for.  The stream has taken 'sent'
 * bytes before, and is offered 'more' at once.  Returns as sendmsg() with
 * MSG_DONTWAIT and MSG_NOSIGNAL does. */
ssize_t
tcp_splice_send(struct tcp_splice *s, uint64_t sent, const struct iovec *iov,
                uint32_t size, bool more)
{
    uint8_t *p = s->ring + sent % TCP_SPLICE_RING_SIZE;
    sigset_t sigpipe, blocked, pending;

    if (!s->copied) {
        gather(p, iov, size);
        s->copied = size;
    }

    /* splice() has no MSG_NOSIGNAL.  We take back the signal that it raises,
     * unless one of the program's was pending: the two are one then. */
    sigemptyset(&sigpipe);
    sigaddset(&sigpipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &sigpipe, &blocked);
    bool was_blocked = sigismember(&blocked, SIGPIPE);
    bool was_pending = was_blocked && !sigpending(&pending)
                       && sigismember(&pending, SIGPIPE);

    uint32_t done = pass_on(s, p, size, more);
    int error = done < size ? errno : 0;

    if (error && error != EAGAIN && !was_pending) {
        syscall(SYS_rt_sigtimedwait, &sigpipe, NULL,
                &(struct timespec) { 0 }, _NSIG / 8);
    }
    if (!was_blocked) {
        pthread_sigmask(SIG_UNBLOCK, &sigpipe, NULL);
    }
    errno = error;
    return done ? (ssize_t) done : -1;
}
