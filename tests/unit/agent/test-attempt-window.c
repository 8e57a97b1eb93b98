/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/stream/attempt-window.h"

#include "test-agent.h"
#include "util.h"

enum { N_EACH = 4 * ATTEMPT_WINDOW };

static struct attempt first[N_EACH], second[N_EACH];

/* Returns how many of 'attempts' run at once. */
static int
begin_all(struct attempt attempts[N_EACH], const char *host, const char *port)
{
    int n = 0;

    for (int i = 0; i < N_EACH; i++) {
        n += attempt_begin(&attempts[i], host, port, false);
    }
    return n;
}

static void
end_all(void)
{
    for (int i = 0; i < N_EACH; i++) {
        attempt_end(&first[i], false);
        attempt_end(&second[i], false);
    }
    CU_ASSERT_FALSE(attempt_window_has_next());
}

static void
test_attempt_window_of_each_host(void)
{
    CU_ASSERT_EQUAL(begin_all(first, "h2", "p1"), ATTEMPT_WINDOW);
    CU_ASSERT_EQUAL(begin_all(second, "h3", "p1"), ATTEMPT_WINDOW);
    CU_ASSERT_TRUE(attempt_begin(&first[0], "h2", "p1", false));
    for (int i = ATTEMPT_WINDOW; i < N_EACH; i++) {
        CU_ASSERT_PTR_NULL(attempt_window_next());
        attempt_end(&first[i - ATTEMPT_WINDOW], i % 2);
        CU_ASSERT_EQUAL(attempt_follows_failure(&first[i]), i % 2);
        CU_ASSERT_PTR_EQUAL(attempt_window_next(), &first[i]);
    }
    end_all();
}

static void
test_attempt_window_ports_take_turns(void)
{
    begin_all(first, "h2", "p1");
    CU_ASSERT_EQUAL(begin_all(second, "h2", "p2"), 1);

    /* p2 goes on while no attempt of p1 ends. */
    attempt_end(&second[0], false);
    CU_ASSERT_PTR_EQUAL(attempt_window_next(), &second[1]);

    for (int i = 0; i < 11; i++) {
        attempt_end(&first[i], false);
    }
    for (int i = 0; i < 5; i++) {
        CU_ASSERT_PTR_EQUAL(attempt_window_next(), &first[ATTEMPT_WINDOW + i]);
        CU_ASSERT_PTR_EQUAL(attempt_window_next(), &second[2 + i]);
    }
    CU_ASSERT_PTR_NULL(attempt_window_next());
    end_all();
}

static void
test_attempt_window_many_ports(void)
{
    int n = 0;

    for (int i = 0; i < N_EACH; i++) {
        char *port = xasprintf("p%d", i);

        n += attempt_begin(&first[i], "h2", port, false);
        free(port);
    }
    CU_ASSERT_EQUAL(n, 2 * ATTEMPT_WINDOW);
    end_all();
}

static void
test_attempt_window_urgent(void)
{
    begin_all(first, "h2", "p1");
    CU_ASSERT_FALSE(attempt_begin(&first[N_EACH - 1], "h2", "p1", true));
    attempt_end(&first[0], false);
    CU_ASSERT_PTR_EQUAL(attempt_window_next(), &first[N_EACH - 1]);
    end_all();
}

CU_TestInfo attempt_window_tests[] = {
    { "of each host", test_attempt_window_of_each_host },
    { "ports take turns", test_attempt_window_ports_take_turns },
    { "many ports", test_attempt_window_many_ports },
    { "urgent", test_attempt_window_urgent },
    CU_TEST_INFO_NULL,
};
