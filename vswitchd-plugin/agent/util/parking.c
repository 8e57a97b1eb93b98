/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/parking.h"

#include <poll.h>
#include <sys/epoll.h>

#include "agent/util/deadlines.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

/* Weak, for the tests that are linked without the wrappers. */
void real_fd_wait(int fd, short int events, const char *where)
    __asm__("__real_poll_fd_wait_at") __attribute__((weak));
void real_timer_wait(long long int ms, const char *where)
    __asm__("__real_poll_timer_wait_at") __attribute__((weak));
void real_immediate_wake(const char *where)
    __asm__("__real_poll_immediate_wake_at") __attribute__((weak));

void parking_fd_wait(int fd, short int events, const char *where)
    __asm__("__wrap_poll_fd_wait_at");
void parking_timer_wait(long long int ms, const char *where)
    __asm__("__wrap_poll_timer_wait_at");
void parking_immediate_wake(const char *where)
    __asm__("__wrap_poll_immediate_wake_at");

/* What this thread has waited for since parking_begin(). */
static thread_local struct {
    int fd;                     /* -1: none. */
    long long int pause_ms;     /* 0 also for anything but input on 'fd'. */
} waits;

static struct heap timers;

void
parking_fd_wait(int fd, short int events, const char *where)
{
    if (events != POLLIN || (waits.fd >= 0 && waits.fd != fd)) {
        waits.pause_ms = 0;
    }
    waits.fd = fd;
    real_fd_wait(fd, events, where);
}

void
parking_timer_wait(long long int ms, const char *where)
{
    waits.pause_ms = MIN(waits.pause_ms, ms);
    real_timer_wait(ms, where);
}

void
parking_immediate_wake(const char *where)
{
    waits.pause_ms = 0;
    real_immediate_wake(where);
}

void
parking_begin(void)
{
    waits.fd = -1;
    waits.pause_ms = INT_MAX;
}

static void
handle_input(struct event_source *source, uint32_t events OVS_UNUSED)
{
    parking_leave(CONTAINER_OF(source, struct parking, source));
}

/* Parks, at most up to the time 'until', if the session waits only for input
 * and for a time.  Returns true if so. */
bool
parking_enter(struct parking *p, long long int until,
              void (*wake)(struct parking *))
{
    if (waits.fd < 0 || waits.pause_ms <= 0
        || events_add(&p->source, waits.fd, EPOLLIN, handle_input)) {
        return false;
    }
    p->wake = wake;
    deadlines_add(&timers, &p->timer,
                  MIN(until, time_msec() + waits.pause_ms));
    return true;
}

/* Calls the 'wake' of 'p' if it is parked. */
void
parking_leave(struct parking *p)
{
    void (*wake)(struct parking *) = p->wake;

    if (wake) {
        p->wake = NULL;
        events_remove(&p->source);
        heap_remove(&timers, &p->timer);
        wake(p);
    }
}

void
parking_run(void)
{
    while (deadlines_get_first(&timers) <= time_msec()) {
        parking_leave(CONTAINER_OF(heap_max(&timers), struct parking, timer));
    }
}

void
parking_wait(void)
{
    poll_timer_wait_until(deadlines_get_first(&timers));
}
