/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Which thread serves a lane, under seeded orders of events. */

#include <stdlib.h>

#include "unit/test-core.h"
#include "verbs/server.h"

#define N_SEEDS 200
#define N_STEPS 500
#define N_EVENTS (SERVER_CHECK_EARLY + 1)
#define N_STATES (SERVER_SLEEPER + 1)

/* What the threads do, apart from the state. */
struct threads {
    bool is_watching;           /* A message wakes the progress thread. */
    bool has_timer;             /* The progress thread will check. */
    bool is_woken;              /* It will do so at once. */
    bool is_asleep;             /* A thread of the program is. */
    bool has_handed_over;       /* Since the last check. */
};

static void
run_check(struct threads *t, enum server before, enum server_event event,
          enum server after)
{
    bool stays_away = !t->has_handed_over
                      && (event == SERVER_CHECK_POLLED
                          || (event == SERVER_CHECK_EARLY && !t->is_watching));

    CU_ASSERT_EQUAL(server_is_program(after), stays_away);
    CU_ASSERT(!stays_away || before != SERVER_SLEEPER || after == before);
    t->has_timer = event == SERVER_CHECK_POLLED
                   || (event == SERVER_CHECK_EARLY && t->has_timer);
    t->is_watching = !stays_away;
    t->is_woken = t->has_handed_over = false;
}

static enum server
run_event(struct threads *t, enum server before, enum server_event event)
{
    enum server after = server_next(before, event);

    if (event == SERVER_HAND_OVER) {
        t->has_handed_over = true;
        if (server_is_program(before)) {
            CU_ASSERT(!t->is_woken && !t->is_watching);
            t->is_woken = true;
        }
    } else if (event == SERVER_SLEEP || event == SERVER_WAKE) {
        t->is_asleep = event == SERVER_SLEEP;
        CU_ASSERT(!t->is_asleep || after != SERVER_POLLER);
    } else {
        run_check(t, before, event, after);
    }
    return after;
}

static void
test_server_never_leaves_a_lane_unserved(void)
{
    bool has_run[N_STATES][N_EVENTS] = { { false } };
    int n_run = 0;

    for (unsigned int i = 0; i < N_SEEDS; i++) {
        struct threads t = { .is_watching = true };
        enum server server = SERVER_THREAD;
        unsigned int seed = i;

        for (int step = 0; step < N_STEPS; step++) {
            enum server_event event = rand_r(&seed) % N_EVENTS;

            n_run += !has_run[server][event];
            has_run[server][event] = true;
            server = run_event(&t, server, event);

            CU_ASSERT_EQUAL(server_is_program(server),
                            !t.is_watching && !t.is_woken);
            CU_ASSERT_EQUAL(server_is_recalled(server), t.has_handed_over);
            CU_ASSERT_EQUAL(server_has_visitors(server), t.has_timer);
            CU_ASSERT(t.is_watching || t.has_timer);
            CU_ASSERT(server != SERVER_SLEEPER || t.is_asleep);
        }
    }
    CU_ASSERT_EQUAL(n_run, N_STATES * N_EVENTS);
}

void
test_add_server(void)
{
    CU_pSuite suite = CU_add_suite("server", NULL, NULL);

    CU_ADD_TEST(suite, test_server_never_leaves_a_lane_unserved);
}
