/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The policy of waiting, on a simulated clock. */

#include <stdlib.h>

#include "progress/waiter.h"
#include "unit/test-core.h"

#define US CLOCK_NS_PER_US
#define MS CLOCK_NS_PER_MS
#define SLICE_NS (3 * MS)
#define FOR_EVER_US 20000

static uint64_t now_ns = CLOCK_NS_PER_S;
static unsigned int n_yields;

/* Finds nothing every 'step_us'.  Returns the microseconds until the sleep, or
 * FOR_EVER_US, and counts 'n_yields'. */
static unsigned int
wait_in_vain(struct waiter *waiter, unsigned int step_us)
{
    n_yields = 0;
    for (unsigned int us = 0; us < FOR_EVER_US; us += step_us) {
        enum waiter_step step = waiter_decide(waiter, now_ns);

        if (step == WAITER_SLEEP) {
            return us;
        }
        n_yields += step == WAITER_YIELD;
        now_ns += step_us * US;
    }
    waiter_stop(waiter);
    return FOR_EVER_US;
}

static void
lose_slices(struct waiter *waiter, int n)
{
    for (int i = 0; i < n; i++) {
        waiter_note_yield(waiter, now_ns, now_ns + SLICE_NS);
        now_ns += SLICE_NS;
    }
}

static void
test_waiter_poller_sleeps_only_while_crowded(void)
{
    struct waiter waiter = { .is_poller = true };

    for (int i = 0; i < 3; i++) {       /* Single losses. */
        lose_slices(&waiter, 1);
        CU_ASSERT(wait_in_vain(&waiter, 1) == FOR_EVER_US && n_yields);
    }
    lose_slices(&waiter, 2);
    CU_ASSERT(wait_in_vain(&waiter, 1) == 50 && !n_yields);

    now_ns += 100 * MS;
    CU_ASSERT(!waiter_is_crowded(&waiter, now_ns));
    lose_slices(&waiter, 1);
    CU_ASSERT(waiter_is_crowded(&waiter, now_ns));

    now_ns += 100 * MS;
    CU_ASSERT(wait_in_vain(&waiter, 1) == FOR_EVER_US && n_yields);
}

static void
test_waiter_lone_poller_yields_rarely(void)
{
    struct waiter waiter = { .is_poller = true };

    waiter_decide(&waiter, now_ns);
    waiter_note_yield(&waiter, now_ns + 2 * US, now_ns + 3 * US);
    CU_ASSERT_EQUAL(waiter_decide(&waiter, now_ns + 22 * US), WAITER_SPIN);
    CU_ASSERT_EQUAL(waiter_decide(&waiter, now_ns + 23 * US), WAITER_YIELD);

    /* Another thread has run. */
    waiter_note_yield(&waiter, now_ns + 23 * US, now_ns + 28 * US);
    CU_ASSERT_EQUAL(waiter_decide(&waiter, now_ns + 28 * US), WAITER_YIELD);
}

/* As between calls of MPI_Test(). */
static void
test_waiter_computing_poller_keeps_its_processor(void)
{
    struct waiter waiter = { .is_poller = true };

    lose_slices(&waiter, 2);
    CU_ASSERT(wait_in_vain(&waiter, 25) == FOR_EVER_US && !n_yields);

    waiter_note_doze(&waiter, true);
    waiter_note_doze(&waiter, true);
    CU_ASSERT_EQUAL(wait_in_vain(&waiter, 1), 200);
    waiter_note_doze(&waiter, false);
    CU_ASSERT_EQUAL(wait_in_vain(&waiter, 1), 100);
}

/* Spinning nearly ends while it finds nothing, and comes back when it pays. */
static void
test_waiter_spins_while_that_pays(void)
{
    struct waiter waiter = { .is_poller = false };
    unsigned int spun_us = 0, n_spins = 0;

    CU_ASSERT_EQUAL(wait_in_vain(&waiter, 1), 50);
    for (int i = 0; i < 1000; i++) {
        spun_us += wait_in_vain(&waiter, 1);
    }
    CU_ASSERT(spun_us < 1000);

    for (int i = 0; i < 1000; i++) {
        n_spins += waiter_decide(&waiter, now_ns) != WAITER_SLEEP;
        waiter_note_work(&waiter);
    }
    CU_ASSERT(n_spins > 700);
}

/* Rare pairs of requests, beside a computing thread: the second request would
 * wait for a time slice after each yield. */
static void
test_waiter_rare_losses_end_the_yielding(void)
{
    struct waiter waiter = { .is_poller = false };
    unsigned int n_losses = 0;

    for (int i = 0; i < 1000; i++, now_ns += CLOCK_NS_PER_S) {
        if (waiter_decide(&waiter, now_ns) != WAITER_SLEEP
            && waiter_decide(&waiter, now_ns += 10 * US) == WAITER_YIELD) {
            lose_slices(&waiter, 1);
            n_losses++;
        }
        waiter_note_work(&waiter);
    }
    CU_ASSERT(n_losses > 0 && n_losses < 20);
}

/* A ping-pong on a busy host: each tenth spin is preempted for a slice. */
static void
test_waiter_preemption_is_not_charged(void)
{
    struct waiter waiter = { .is_poller = false };
    unsigned int n_spins = 0;

    for (int i = 1; i <= 1000; i++) {
        if (waiter_decide(&waiter, now_ns) != WAITER_SLEEP) {
            n_spins++;
            waiter_decide(&waiter, now_ns += i % 10 ? 5 * US : SLICE_NS);
        }
        waiter_note_work(&waiter);
    }
    CU_ASSERT_EQUAL(n_spins, 1000);
}

/* Whatever the gaps are, spinning costs no more than what it finds is worth,
 * and the tries.  It goes on where most gaps are short. */
static void
test_waiter_account_bounds_the_cost(void)
{
    const struct spin_terms terms = { 40 * US, 100 * US };
    const uint64_t n_silences = 100000;
    unsigned int seed = 1;

    for (uint64_t mean_us = 5; mean_us < 2000; mean_us *= 2) {
        struct spin_account account = { 0 };
        uint64_t spun_ns = 0, n_found = 0;

        for (uint64_t i = 0; i < n_silences; i++) {
            uint64_t gap_ns = rand_r(&seed) % (2 * mean_us) * US;
            bool finds = gap_ns <= terms.limit_ns;
            uint64_t ns = finds ? gap_ns : terms.limit_ns;

            if (spin_account_begin(&account, terms)) {
                spin_account_end(&account, terms, ns, finds);
                spun_ns += ns;
                n_found += finds;
            }
        }
        CU_ASSERT(spun_ns <= n_found * terms.worth_ns + terms.limit_ns
                  + n_silences * terms.limit_ns / SPIN_SKIPS_PER_TRY);
        CU_ASSERT(mean_us > 20 || n_found > n_silences * 99 / 100);
    }
}

void
test_add_waiter(void)
{
    CU_pSuite suite = CU_add_suite("waiter", NULL, NULL);

    CU_ADD_TEST(suite, test_waiter_poller_sleeps_only_while_crowded);
    CU_ADD_TEST(suite, test_waiter_lone_poller_yields_rarely);
    CU_ADD_TEST(suite, test_waiter_computing_poller_keeps_its_processor);
    CU_ADD_TEST(suite, test_waiter_spins_while_that_pays);
    CU_ADD_TEST(suite, test_waiter_account_bounds_the_cost);
    CU_ADD_TEST(suite, test_waiter_rare_losses_end_the_yielding);
    CU_ADD_TEST(suite, test_waiter_preemption_is_not_charged);
}
