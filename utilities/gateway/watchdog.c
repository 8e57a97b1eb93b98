/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/watchdog.h"

#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>

#include "gateway/link.h"
#include "wire/gateway-msg.h"

/* Times are rounded up to this, so that busy links share a wake-up. */
#define GRAIN_MS 50

static struct link *links[GATEWAY_MAX_LINKS];
static _Atomic size_t n_links;  /* Its store publishes the new element. */
static int watch_fd;

static void *
run(void *unused)
{
    for (;;) {
        uint64_t due_ns = UINT64_MAX;
        eventfd_t n_wakes = 0;

        eventfd_read(watch_fd, &n_wakes);
        for (size_t i = 0; i < n_links; i++) {
            uint64_t its_ns = link_watch(links[i]);

            due_ns = its_ns ? MIN(due_ns, its_ns) : due_ns;
        }

        int64_t left_ms = (int64_t) (due_ns / CLOCK_NS_PER_MS)
                          - clock_now_ms();
        poll(&(struct pollfd) { .fd = watch_fd, .events = POLLIN }, 1,
             due_ns == UINT64_MAX ? -1
                                  : (int) roundup(MAX(left_ms, 0) + 1,
                                                  GRAIN_MS));
    }
    return unused;
}

/* Returns the 'watch_fd' for links, or -1 with errno set. */
int
watchdog_start(void)
{
    pthread_t thread;

    watch_fd = eventfd(0, EFD_NONBLOCK);
    if (watch_fd < 0) {
        return -1;
    }
    errno = pthread_create(&thread, NULL, run, NULL);
    return errno ? -1 : watch_fd;
}

/* 'link' has had link_init(). */
void
watchdog_add(struct link *link)
{
    links[n_links] = link;
    n_links++;
}
