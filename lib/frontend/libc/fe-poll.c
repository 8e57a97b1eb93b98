/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The C library's calls that wait for descriptors, for loop.h.  The call
 * of a thread without lanes, or one with bad arguments, is passed on.
 *
 * That must be a tail call.  ThreadSanitizer ignores calls from this library
 * (sanitizers.c), and would miss the order that a wait gives the program. */

#if defined(__GNUC__) && !defined(__clang__)
#pragma GCC optimize("O2")
#endif

#include <sys/epoll.h>

#include "base/clock.h"
#include "frontend/libibverbs/frontend.h"
#include "frontend/libibverbs/loop.h"
#include "frontend/libibverbs/next.h"

#define MAX_SECONDS INT32_MAX

/* Declares fe_NAME() as the symbol NAME, which headers may define inline. */
#define INTERPOSE(NAME, ...) \
    FE_EXPORT int fe_##NAME(__VA_ARGS__) __asm__(#NAME)
#define CALL_NEXT(NAME, ...) ((typeof(&fe_##NAME)) NEXT(NAME))(__VA_ARGS__)

INTERPOSE(epoll_wait, int, struct epoll_event *, int, int);
INTERPOSE(epoll_pwait, int, struct epoll_event *, int, int, const sigset_t *);
INTERPOSE(epoll_pwait2, int, struct epoll_event *, int,
          const struct timespec *, const sigset_t *);
INTERPOSE(poll, struct pollfd *, nfds_t, int);
INTERPOSE(ppoll, struct pollfd *, nfds_t, const struct timespec *,
          const sigset_t *);
INTERPOSE(__poll_chk, struct pollfd *, nfds_t, int, size_t);
INTERPOSE(__ppoll_chk, struct pollfd *, nfds_t, const struct timespec *,
          const sigset_t *, size_t);

/* --- Time-outs --- */

static uint64_t
ns_from_ms(int ms)
{
    return ms < 0 ? LOOP_FOR_EVER : ms * CLOCK_NS_PER_MS;
}

static int
ms_from_ns(uint64_t ns)
{
    return ns == LOOP_FOR_EVER
           ? -1 : (int) ((ns + CLOCK_NS_PER_MS - 1) / CLOCK_NS_PER_MS);
}

static bool
is_valid(const struct timespec *ts)
{
    return !ts || ((uint64_t) ts->tv_sec <= MAX_SECONDS
                   && (uint64_t) ts->tv_nsec < CLOCK_NS_PER_S);
}

static uint64_t
ns_from_timespec(const struct timespec *ts)
{
    return ts ? ts->tv_sec * CLOCK_NS_PER_S + ts->tv_nsec : LOOP_FOR_EVER;
}

/* Returns 'room', or NULL for no limit. */
static const struct timespec *
timespec_from_ns(uint64_t ns, struct timespec *room)
{
    room->tv_sec = (time_t) (ns / CLOCK_NS_PER_S);
    room->tv_nsec = (long) (ns % CLOCK_NS_PER_S);
    return ns == LOOP_FOR_EVER ? NULL : room;
}

/* --- epoll --- */

struct epoll_call {
    struct loop_call call;
    struct epoll_event *events;
    int max;
    bool is_exact;              /* It is epoll_pwait2(). */
};

static int
run_epoll(const struct loop_call *call, uint64_t ns, const sigset_t *mask)
{
    const struct epoll_call *c = (const struct epoll_call *) call;
    struct timespec room;

    return c->is_exact
           ? CALL_NEXT(epoll_pwait2, call->fds->fd, c->events, c->max,
                       timespec_from_ns(ns, &room), mask)
           : CALL_NEXT(epoll_pwait, call->fds->fd, c->events, c->max,
                       ms_from_ns(ns), mask);
}

static PV_NOINLINE int
serve_epoll(int fd, struct epoll_event *events, int max, uint64_t ns,
            const sigset_t *mask, bool is_exact)
{
    struct pollfd set = { .fd = fd, .events = POLLIN };
    struct epoll_call c = { { run_epoll, &set, 1, ns, mask },
                            events, max, is_exact };

    return loop_wait(&c.call);
}

int
fe_epoll_wait(int fd, struct epoll_event *events, int max, int ms)
{
    return loop_has_lanes()
           ? serve_epoll(fd, events, max, ns_from_ms(ms), NULL, false)
           : CALL_NEXT(epoll_wait, fd, events, max, ms);
}

int
fe_epoll_pwait(int fd, struct epoll_event *events, int max, int ms,
               const sigset_t *mask)
{
    return loop_has_lanes()
           ? serve_epoll(fd, events, max, ns_from_ms(ms), mask, false)
           : CALL_NEXT(epoll_pwait, fd, events, max, ms, mask);
}

int
fe_epoll_pwait2(int fd, struct epoll_event *events, int max,
                const struct timespec *ts, const sigset_t *mask)
{
    if (!NEXT(epoll_pwait2)) {  /* Before glibc 2.35, by a weak reference. */
        errno = ENOSYS;
        return -1;
    }
    return loop_has_lanes() && is_valid(ts)
           ? serve_epoll(fd, events, max, ns_from_timespec(ts), mask, true)
           : CALL_NEXT(epoll_pwait2, fd, events, max, ts, mask);
}

/* --- poll --- */

static int
run_poll(const struct loop_call *call, uint64_t ns, const sigset_t *mask)
{
    struct timespec room;

    return CALL_NEXT(ppoll, call->fds, call->n_fds,
                     timespec_from_ns(ns, &room), mask);
}

static PV_NOINLINE int
serve_poll(struct pollfd *fds, nfds_t n, uint64_t ns, const sigset_t *mask)
{
    return loop_wait(&(struct loop_call) { run_poll, fds, n, ns, mask });
}

static bool
is_served_array(const struct pollfd *fds, nfds_t n)
{
    return loop_has_lanes() && n <= LOOP_MAX_FDS && (fds || !n);
}

int
fe_poll(struct pollfd *fds, nfds_t n, int ms)
{
    return is_served_array(fds, n) ? serve_poll(fds, n, ns_from_ms(ms), NULL)
                                   : CALL_NEXT(poll, fds, n, ms);
}

int
fe_ppoll(struct pollfd *fds, nfds_t n, const struct timespec *ts,
         const sigset_t *mask)
{
    return is_served_array(fds, n) && is_valid(ts)
           ? serve_poll(fds, n, ns_from_timespec(ts), mask)
           : CALL_NEXT(ppoll, fds, n, ts, mask);
}

/* What _FORTIFY_SOURCE calls, with the 'size' of the array. */

int
fe___poll_chk(struct pollfd *fds, nfds_t n, int ms, size_t size)
{
    return n <= size / sizeof *fds && is_served_array(fds, n)
           ? serve_poll(fds, n, ns_from_ms(ms), NULL)
           : CALL_NEXT(__poll_chk, fds, n, ms, size);
}

int
fe___ppoll_chk(struct pollfd *fds, nfds_t n, const struct timespec *ts,
               const sigset_t *mask, size_t size)
{
    return n <= size / sizeof *fds && is_served_array(fds, n) && is_valid(ts)
           ? serve_poll(fds, n, ns_from_timespec(ts), mask)
           : CALL_NEXT(__ppoll_chk, fds, n, ts, mask, size);
}
