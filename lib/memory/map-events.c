/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/map-events.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/high-fd.h"
#include "base/spinlock.h"
#include "base/thread-sched.h"
#include "base/tools.h"

/* Without UFFD_FEATURE_EVENT_REMAP a mapping that moves is reported as
 * unmapped, and leaves its subscription behind. */
#define EVENTS (UFFD_FEATURE_EVENT_UNMAP | UFFD_FEATURE_EVENT_REMOVE)

/* Tries while other threads keep changing mappings: about a second. */
#define MAX_TRIES 10000

_Atomic uint32_t map_events_busy;

static int fault_fd = -1;       /* The userfaultfd; -1: not started. */
static int stop_fd = -1;        /* An eventfd that ends the thread. */
static pthread_t thread;
static pid_t thread_id;         /* Set by 'thread'. */
static map_event_handler *event_handler;

/* Returns 0 or a positive errno.  Interposers and sanitizers are bypassed here
 * and in the thread, since they may allocate. */
static int
control(unsigned long request, void *argument)
{
    return syscall(SYS_ioctl, fault_fd, request, argument) ? errno : 0;
}

static void
read_event(void)
{
    struct uffd_msg msg = { 0 };

    atomic_store(&map_events_busy, MAP_EVENTS_BUSY);
    if (syscall(SYS_read, fault_fd, &msg, sizeof msg) == sizeof msg) {
        event_handler(msg.event == UFFD_EVENT_UNMAP, msg.arg.remove.start,
                      msg.arg.remove.end);
    }
    /* Pairs with the load in map_events_wait(). */
    atomic_store(&map_events_busy, 0);
}

static void *
thread_main(void *unused)
{
    struct pollfd fds[2] = { { fault_fd, POLLIN, 0 }, { stop_fd, POLLIN, 0 } };

    tools_hide_thread(true);
    thread_id = gettid();
    thread_sched_reset_nice();
    while (!fds[1].revents && !(fds[0].revents & ~POLLIN)) {
        if (syscall(SYS_ppoll, fds, 2, NULL, NULL, 0) > 0
            && fds[0].revents == POLLIN) {
            read_event();
        }
    }
    /* Before the thread's stack is discarded, which may be an event.  Closing
     * ends all subscriptions, and resumes the threads that wait. */
    if (!(fds[0].revents & POLLNVAL)) {
        syscall(SYS_close, fds[0].fd);
    }
    tools_hide_thread(false);
    return unused;
}

/* Opens 'fault_fd'.  Returns 0 or a positive errno. */
static int
open_fault_fd(void)
{
    const int flags = O_CLOEXEC | O_NONBLOCK;
    struct uffdio_api api = { .api = UFFD_API, .features = EVENTS };

    if (tools_in_valgrind()) {
        return ENOSYS;
    }

    /* The flag makes a privilege unnecessary, but needs Linux 5.11. */
    int fd = (int) syscall(SYS_userfaultfd, flags | UFFD_USER_MODE_ONLY);
    if (fd < 0 && errno == EINVAL) {
        fd = (int) syscall(SYS_userfaultfd, flags);
    }
    if (fd < 0) {
        return errno;
    }
    fault_fd = high_fd_move(fd);

    int error = control(UFFDIO_API, &api);
    return error || api.features & UFFD_FEATURE_PAGEFAULT_FLAG_WP
           ? error : EOPNOTSUPP;
}

static int
start_thread(void)
{
    sigset_t all;
    sigset_t old;

    sigfillset(&all);
    sigdelset(&all, SIGSYS);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int error = pthread_create(&thread, NULL, thread_main, NULL);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    if (!error) {
        thread_sched_detach(thread);
    }
    return error ? EAGAIN : 0;
}

/* Starts to report events to 'handler', unless it does already.  Returns 0 or
 * a positive errno. */
int
map_events_start(map_event_handler *handler)
{
    if (fault_fd >= 0) {
        return 0;
    }
    event_handler = handler;

    int error = open_fault_fd();
    if (!error) {
        int fd = eventfd(0, EFD_CLOEXEC);

        error = fd < 0 ? errno : 0;
        stop_fd = fd < 0 ? -1 : high_fd_move(fd);
    }
    error = error ? error : start_thread();
    if (error) {
        map_events_forget();
    }
    return error;
}

/* Ends the thread and all subscriptions. */
void
map_events_stop(void)
{
    const uint64_t one = 1;

    if (fault_fd >= 0
        && syscall(SYS_write, stop_fd, &one, sizeof one) == sizeof one) {
        pthread_join(thread, NULL);
        thread_sched_await_exit(thread_id);
        fault_fd = -1;
        map_events_forget();
    }
}

/* Closes the descriptors where there is no thread, as in a child of fork(). */
void
map_events_forget(void)
{
    if (fault_fd >= 0) {
        syscall(SYS_close, fault_fd);
    }
    if (stop_fd >= 0) {
        syscall(SYS_close, stop_fd);
    }
    fault_fd = stop_fd = -1;
    atomic_store(&map_events_busy, 0);
}

/* Subscribes to the mappings from 'start' to 'end'.  A mapping that reaches
 * further is split.  Returns 0; EBUSY if the program has a userfaultfd of its
 * own there; or another errno, such as EINVAL for a file on a disk. */
int
map_events_subscribe(uintptr_t start, uintptr_t end)
{
    struct uffdio_register request = { .range = { start, end - start },
                                       .mode = UFFDIO_REGISTER_MODE_WP };

    return control(UFFDIO_REGISTER, &request);
}

/* Ends the subscription from 'start' to 'end', for which the kernel walks the
 * page tables.  Returns as map_events_subscribe(). */
int
map_events_unsubscribe(uintptr_t start, uintptr_t end)
{
    struct uffdio_range range = { start, end - start };

    /* Older kernels would end the subscription of the program's too. */
    int error = map_events_subscribe(start, end);
    return error ? error : control(UFFDIO_UNREGISTER, &range);
}

/* Waits until the handler has seen the changes of all calls that have
 * returned. */
void
map_events_wait(void)
{
    for (unsigned int round = 1; atomic_load(&map_events_busy); round++) {
        spin_back_off(round);
    }
}

/* As map_events_wait(), but also for calls that have not returned yet.  Their
 * addresses may have been mapped anew already, and a late event would seem to
 * concern the new mapping.  Returns 0, or EAGAIN if changes never pause. */
int
map_events_drain(void)
{
    /* The kernel refuses this empty request with EAGAIN, before it looks at
     * the arguments, while a change waits to be reported. */
    struct uffdio_writeprotect nothing = { .mode = 0 };
    int error = control(UFFDIO_WRITEPROTECT, &nothing);

    for (int i = 0; error == EAGAIN && i < MAX_TRIES; i++) {
        spin_nap();
        error = control(UFFDIO_WRITEPROTECT, &nothing);
    }
    map_events_wait();
    return error == EAGAIN ? EAGAIN : 0;
}
