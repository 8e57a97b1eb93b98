/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/uplink/hca-watch.h"
#include "support/skip.h"
#include "test-agent.h"

#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define FORBIDDEN 77

/* In a network of its own, where nothing happens but what we do.  Returns 0 if
 * there is a hint when something has happened, and none before. */
static int
watch_loopback(void)
{
    struct ifreq lo = { .ifr_name = "lo", .ifr_flags = IFF_UP };

    if (unshare(CLONE_NEWNET) && unshare(CLONE_NEWUSER | CLONE_NEWNET)) {
        return FORBIDDEN;
    }
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    hca_watch_init();
    hca_watch_run();
    bool before = hca_watch_run();
    int error = ioctl(fd, SIOCSIFFLAGS, &lo);
    bool told = hca_watch_run();
    hca_watch_destroy();
    return error || before || !told;
}

/* A link that comes up, with its addresses, is a reason to look. */
static void
test_hca_watch_link(void)
{
    int status = -1;
    pid_t pid = fork();

    if (!pid) {
        _exit(watch_loopback());
    }
    CU_ASSERT_FATAL(pid > 0 && waitpid(pid, &status, 0) == pid);
    SKIP_IF(WIFEXITED(status) && WEXITSTATUS(status) == FORBIDDEN,
            "no network namespaces");
    CU_ASSERT_EQUAL(status, 0);
}

CU_TestInfo hca_watch_tests[] = {
    { "a link comes up", test_hca_watch_link },
    CU_TEST_INFO_NULL,
};
