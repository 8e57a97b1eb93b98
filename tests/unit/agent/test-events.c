/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/events.h"
#include "test-agent.h"

#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* Two sources whose memory is somebody else's as soon as one is called. */
static struct event_group memory[2];
static struct event_group others;       /* What that somebody has there. */
static int n_calls;

static void
free_both(struct event_source *source, uint32_t events)
{
    n_calls++;
    CU_ASSERT_EQUAL(events, EPOLLIN);
    CU_ASSERT_TRUE(source == &memory[0].source
                   || source == &memory[1].source);
    for (int i = 0; i < 2; i++) {
        events_remove(&memory[i].source);
        memcpy(&memory[i], &others, sizeof others);
    }
}

static void
test_events_freed_in_a_callback(void)
{
    int fds[2];

    CU_ASSERT_EQUAL(events_init(), 0);
    memset(&others, 0x5a, sizeof others);
    others.source.is_group = true;
    for (int i = 0; i < 2; i++) {
        fds[i] = eventfd(1, EFD_CLOEXEC);
        CU_ASSERT_EQUAL(events_add(&memory[i].source, fds[i], EPOLLIN,
                                   free_both), 0);
    }
    events_run();
    CU_ASSERT_EQUAL(n_calls, 1);
    for (int i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL(memcmp(&memory[i], &others, sizeof others), 0);
        close(fds[i]);
    }
}

CU_TestInfo events_tests[] = {
    { "freed in a callback", test_events_freed_in_a_callback },
    CU_TEST_INFO_NULL,
};
