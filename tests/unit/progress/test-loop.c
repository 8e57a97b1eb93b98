/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* When a lane is due to be listed in a program's event loop. */

#include "base/clock.h"
#include "progress/loop.h"
#include "unit/test-core.h"
#include "verbs/lane.h"

#define SET_FD 7
#define CLOSE_NS (50 * CLOCK_NS_PER_US)
#define PAUSE_NS (3 * CLOCK_NS_PER_MS)
#define MAX_EVENTS 100000
#define NEVER MAX_EVENTS

/* Returns the number of the event at which a lane with 'n_failures' is due, if
 * each run of 'length' events begins with a pause. */
static unsigned int
get_due_event(uint8_t n_failures, unsigned int length)
{
    struct lane lane = { .event_loop.n_failures = n_failures };

    for (unsigned int i = 0; i < MAX_EVENTS; i++) {
        if (loop_note_event(&lane, SET_FD, i % length ? CLOSE_NS : PAUSE_NS)) {
            return i;
        }
    }
    return NEVER;
}

static void
test_loop_failures_delay_a_listing(void)
{
    CU_ASSERT_EQUAL(get_due_event(0, MAX_EVENTS), 1);
    CU_ASSERT_EQUAL(get_due_event(2, MAX_EVENTS), 16);
    CU_ASSERT_EQUAL(get_due_event(6, MAX_EVENTS), 4096);
}

/* Beside computing work a program is preempted after about a dozen events. */
static void
test_loop_runs_add_up(void)
{
    CU_ASSERT_EQUAL(get_due_event(3, 9), 64 + 7);
    CU_ASSERT_EQUAL(get_due_event(6, 9), 4096 + 511);
}

static void
test_loop_rare_events_do_not_count(void)
{
    CU_ASSERT_EQUAL(get_due_event(0, 1), NEVER);
}

void
test_add_loop(void)
{
    CU_pSuite suite = CU_add_suite("loop", NULL, NULL);

    CU_ADD_TEST(suite, test_loop_failures_delay_a_listing);
    CU_ADD_TEST(suite, test_loop_runs_add_up);
    CU_ADD_TEST(suite, test_loop_rare_events_do_not_count);
}
