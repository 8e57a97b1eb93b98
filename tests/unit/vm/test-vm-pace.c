/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The poller's pace, with a clock of the test's own, and its settings. */

#include <CUnit/Basic.h>

#include "frontend/vm/poller/batch.h"
#include "frontend/vm/poller/pace.h"
#include "support/cunit-run.h"
#include "wire/doorbells.h"

#define US CLOCK_NS_PER_US
#define MS CLOCK_NS_PER_MS
#define MAX_PAUSE (2 * MS)
#define START (1000 * MS)

/* Gives 'pace' work 'n' times, 'gap_ns' apart.  Returns the last time. */
static uint64_t
work(struct pace *pace, uint64_t now_ns, int n, uint64_t gap_ns)
{
    for (int i = 0; i < n; i++) {
        now_ns += gap_ns;
        pace_note_work(pace, now_ns);
    }
    return now_ns;
}

static void
test_pace_pauses_grow_with_silence(void)
{
    struct pace pace = { .heard_ns = 0 };
    uint64_t now_ns = work(&pace, START, 1, 0);

    CU_ASSERT_EQUAL(pace_pause(&pace, now_ns, MAX_PAUSE), 50 * US);
    CU_ASSERT_EQUAL(pace_pause(&pace, now_ns + 8 * MS, MAX_PAUSE), 1 * MS);
    CU_ASSERT_EQUAL(pace_pause(&pace, now_ns + 900 * MS, MAX_PAUSE), 2 * MS);
}

static void
test_pace_spins_while_it_pays(void)
{
    struct pace pace = { .heard_ns = 0 };
    uint64_t now_ns = work(&pace, START, 3, 100 * US);

    CU_ASSERT_EQUAL(pace_pause(&pace, now_ns + 100 * US, MAX_PAUSE), 0);
    CU_ASSERT(pace_pause(&pace, now_ns + PACE_MAX_SPIN_NS, MAX_PAUSE) > 0);

    now_ns = work(&pace, now_ns, 20, 5 * MS);
    CU_ASSERT(pace_pause(&pace, now_ns + 1 * US, MAX_PAUSE) > 0);
}

static void
test_pace_yields_a_crowded_host(void)
{
    struct pace pace = { .heard_ns = 0 };
    uint64_t now_ns = work(&pace, START, 3, 100 * US);

    pace_note_loss(&pace, now_ns, 20 * US);
    CU_ASSERT_EQUAL(pace_pause(&pace, now_ns, MAX_PAUSE), 0);

    /* A tenth of the time, and once a long stop. */
    for (int i = 0; i < 100; i++) {
        uint64_t lost_ns = i == 50 ? 300 * MS : 2 * MS;

        pace_note_loss(&pace, now_ns += lost_ns, lost_ns);
        now_ns = work(&pace, now_ns, 180, 100 * US);
        CU_ASSERT_EQUAL(pace_pause(&pace, now_ns, MAX_PAUSE), 0);
    }

    /* Half of the time. */
    for (int i = 0; i < 12; i++) {
        now_ns = work(&pace, now_ns, 20, 100 * US);
        pace_note_loss(&pace, now_ns += 2 * MS, 2 * MS);
    }
    now_ns = work(&pace, now_ns, 1000, 100 * US);
    CU_ASSERT_EQUAL(pace_pause(&pace, now_ns, MAX_PAUSE), 50 * US);
    now_ns = work(&pace, now_ns, 2000, 100 * US);
    CU_ASSERT_EQUAL(pace_pause(&pace, now_ns, MAX_PAUSE), 0);
}

/* Plays a guest that keeps 'depth' requests under way, for 'n' rounds.
 * Returns its interrupts, and stores how many were late in '*n_latep'. */
static int
play(struct batch *batch, int depth, int n, int *n_latep)
{
    int n_interrupts = 0;

    for (*n_latep = 0; n > 0; n--) {
        for (int i = 0; i < 2 * depth; i++) {
            if (batch_add(batch, i >= depth)) {
                batch_end(batch, false);
                n_interrupts++;
            }
        }
        if (batch->n_held >= depth) {
            batch_end(batch, true);
            n_interrupts++;
            ++*n_latep;
        }
    }
    return n_interrupts;
}

static void
test_pace_batches_follow_the_depth(void)
{
    struct batch batch = { .n_extra = 0 };
    int n_late = 0;

    CU_ASSERT(play(&batch, 1, 10000, &n_late) == 10000 && !n_late);
    CU_ASSERT(play(&batch, 32, 1000, &n_late) < 32000 / 6 && !n_late);
    play(&batch, 1, 100, &n_late);
    CU_ASSERT(n_late > 0 && n_late <= 2 * BATCH_MAX && !batch.n_extra);
    play(&batch, 2, 10000, &n_late);
    CU_ASSERT(n_late < 10000 / 25);
}

static void
test_pace_settings(void)
{
    static const struct {
        const char *text;
        uint32_t us;            /* 0: it is refused. */
    } pauses[] = {
        { "2ms", 2000 }, { " 2 MS\n", 2000 }, { "0.5ms", 500 },
        { ".1s", 100000 }, { "50us", 50 }, { "200 \xc2\xb5s", 200 },
        { "2", 0 }, { "", 0 }, { "ms", 0 }, { "49us", 0 }, { "101ms", 0 },
        { "-2ms", 0 }, { "2m", 0 }, { "2ms 3", 0 }, { "50.5us", 0 },
        { "1.2.3ms", 0 }, { "18446744073709553616us", 0 },
    };
    enum doorbells mode = DOORBELLS_UNSET;

    for (size_t i = 0; i < sizeof pauses / sizeof pauses[0]; i++) {
        uint32_t us = 0;
        const char *must = doorbells_parse_pause(pauses[i].text, &us);

        CU_ASSERT(us == pauses[i].us && !must == (us != 0));
    }
    CU_ASSERT(doorbells_parse_mode("poll", &mode) && !mode);
    CU_ASSERT(doorbells_parse_mode("auto polled", &mode) && !mode);
    CU_ASSERT(!doorbells_parse_mode(" Polled ", &mode)
              && mode == DOORBELLS_POLLED);
}

static void
test_pace_sleeps_unless_woken_in_vain(void)
{
    const uint64_t ms = CLOCK_NS_PER_MS;
    struct pace pace = { .heard_ns = 0 };
    uint64_t now = 1000 * ms;
    int n_sleeps = 0;

    pace_note_work(&pace, now);
    CU_ASSERT(!pace_should_sleep(&pace, now + 3 * ms, 2 * ms));
    CU_ASSERT(pace_should_sleep(&pace, now + 4 * ms, 2 * ms));
    CU_ASSERT(!pace_should_sleep(&pace, now + 1000 * ms, ms / 10));

    /* A program polls an empty CQ for ten seconds. */
    for (; now < 11000 * ms; now += ms) {
        if (pace_should_sleep(&pace, now, 2 * ms)) {
            pace_note_sleep(&pace, now, now);
            n_sleeps++;
        }
    }
    CU_ASSERT(n_sleeps >= 10 && n_sleeps <= 20);
    pace_note_sleep(&pace, now, now + 100 * ms);
    CU_ASSERT(pace_should_sleep(&pace, now + 104 * ms, 2 * ms));
}

int
main(void)
{
    if (CU_initialize_registry()) {
        return EXIT_FAILURE;
    }

    CU_pSuite suite = CU_add_suite("pace", NULL, NULL);
    CU_ADD_TEST(suite, test_pace_pauses_grow_with_silence);
    CU_ADD_TEST(suite, test_pace_spins_while_it_pays);
    CU_ADD_TEST(suite, test_pace_yields_a_crowded_host);
    CU_ADD_TEST(suite, test_pace_sleeps_unless_woken_in_vain);
    CU_ADD_TEST(suite, test_pace_batches_follow_the_depth);
    CU_ADD_TEST(suite, test_pace_settings);
    return cunit_run();
}
