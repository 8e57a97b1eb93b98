/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* When a stopped QP's messages count as withdrawn from a stream. */

#include "base/clock.h"
#include "base/tcp-abort.h"
#include "unit/test-core.h"
#include "verbs/withdrawal.h"

#define PATIENCE_NS (WITHDRAWAL_PATIENCE_MS * CLOCK_NS_PER_MS)
#define RELEASE_NS (TCP_ABORT_RELEASE_MS * CLOCK_NS_PER_MS)

static const struct withdrawal_facts working = { .holds = true,
                                                 .has_heard = true };
static const struct withdrawal_facts unheard = { .holds = true };
static const struct withdrawal_facts stuck = { .holds = true,
                                               .is_stuck = true };
static const struct withdrawal_facts empty = { .is_stuck = true };

/* Begins one that sends a probe, and returns its ticket. */
static uint32_t
begin_probed(struct withdrawal *w, uint64_t now_ns)
{
    uint32_t ticket = withdrawal_begin(w, now_ns);

    CU_ASSERT_EQUAL(withdrawal_step(w, working, now_ns), WITHDRAWAL_PROBE);
    withdrawal_probed(w);
    return ticket;
}

static void
test_withdrawal_echo_covers_earlier_stops_only(void)
{
    struct withdrawal w = { .n_begun = UINT32_MAX, .n_done = UINT32_MAX };
    uint32_t first = begin_probed(&w, 0);
    uint32_t second = withdrawal_begin(&w, 1);

    CU_ASSERT_EQUAL(withdrawal_step(&w, working, 1), WITHDRAWAL_WAIT);
    withdrawal_echoed(&w, w.probe + 1, 2);
    CU_ASSERT(!withdrawal_is_done(&w, first));
    withdrawal_echoed(&w, w.probe, PATIENCE_NS - 1);
    CU_ASSERT(withdrawal_is_done(&w, first));
    CU_ASSERT(!withdrawal_is_done(&w, second));
    CU_ASSERT_EQUAL(withdrawal_step(&w, working, PATIENCE_NS),
                    WITHDRAWAL_PROBE);
}

static void
test_withdrawal_late_echo_covers_no_later_stop(void)
{
    struct withdrawal w = { };

    begin_probed(&w, 0);
    CU_ASSERT_EQUAL(withdrawal_step(&w, empty, 1), WITHDRAWAL_WAIT);
    CU_ASSERT(!withdrawal_is_open(&w));

    uint32_t ticket = withdrawal_begin(&w, 2);
    withdrawal_echoed(&w, w.probe, 3);
    CU_ASSERT(!withdrawal_is_done(&w, ticket));

    /* Nor does the echo of another stream's probe. */
    withdrawal_probed(&w);
    uint8_t old_probe = w.probe;
    withdrawal_end_stream(&w);
    ticket = begin_probed(&w, 4);
    withdrawal_echoed(&w, old_probe, 5);
    CU_ASSERT(!withdrawal_is_done(&w, ticket));
}

static void
test_withdrawal_waits_for_the_host_once(void)
{
    struct withdrawal w = { };
    uint32_t ticket = withdrawal_begin(&w, 0);

    CU_ASSERT_EQUAL(withdrawal_step(&w, stuck, 0), WITHDRAWAL_CUT);
    CU_ASSERT_EQUAL(withdrawal_step(&w, stuck, RELEASE_NS - 1),
                    WITHDRAWAL_WAIT);
    CU_ASSERT(!withdrawal_is_done(&w, ticket));
    CU_ASSERT_EQUAL(withdrawal_step(&w, stuck, RELEASE_NS),
                    WITHDRAWAL_GAVE_UP);
    ticket = withdrawal_begin(&w, RELEASE_NS);
    CU_ASSERT_EQUAL(withdrawal_step(&w, stuck, RELEASE_NS),
                    WITHDRAWAL_GAVE_UP);
    CU_ASSERT(withdrawal_is_done(&w, ticket));
}

static void
test_withdrawal_waits_for_the_peer_once(void)
{
    struct withdrawal w = { };

    begin_probed(&w, 0);
    CU_ASSERT_EQUAL(withdrawal_step(&w, unheard, PATIENCE_NS - 1),
                    WITHDRAWAL_WAIT);
    CU_ASSERT_EQUAL(withdrawal_step(&w, unheard, PATIENCE_NS), WITHDRAWAL_CUT);
    withdrawal_end_stream(&w);
    CU_ASSERT(!withdrawal_is_open(&w));

    withdrawal_begin(&w, PATIENCE_NS);
    CU_ASSERT_EQUAL(withdrawal_step(&w, working, PATIENCE_NS),
                    WITHDRAWAL_PROBE);
    CU_ASSERT_EQUAL(withdrawal_step(&w, unheard, PATIENCE_NS), WITHDRAWAL_CUT);
}

void
test_add_withdrawal(void)
{
    CU_pSuite suite = CU_add_suite("withdrawal", NULL, NULL);

    CU_ADD_TEST(suite, test_withdrawal_echo_covers_earlier_stops_only);
    CU_ADD_TEST(suite, test_withdrawal_late_echo_covers_no_later_stop);
    CU_ADD_TEST(suite, test_withdrawal_waits_for_the_host_once);
    CU_ADD_TEST(suite, test_withdrawal_waits_for_the_peer_once);
}
