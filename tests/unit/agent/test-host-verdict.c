/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Whether a host is dead: one row for each situation that an observer meets,
 * and the rules that hold for any evidence. */

#include <CUnit/Basic.h>
#include <stdio.h>

#include "common/host-verdict.h"
#include "support/cunit-run.h"

#define S INT64_C(1000)
#define MISSED .contact = HOST_UNREACHABLE
#define RIVAL .is_contested = true
#define REPORTED .report = HOST_REPORTED_DEAD
#define LATE .report = HOST_REPORTED_LATE

/* The times are those of the releases, and so are not the product's macros. */
static const struct row {
    const char *situation;
    enum host_verdict verdict;
    struct host_evidence evidence;
} rows[] = {
    { "nothing is known", HOST_ALIVE, { .unchanged_ms = 0 } },

    /* A witness. */
    { "a slow heartbeat", HOST_ALIVE, { .unchanged_ms = 150 * S - 1 } },
    { "a stopped heartbeat", HOST_SUSPECT, { .unchanged_ms = 150 * S } },
    { "the witness has no database", HOST_ALIVE,
      { .unchanged_ms = 900 * S, .is_cut_off = true } },

    /* A rival for a port. */
    { "a firewall", HOST_ALIVE,
      { RIVAL, MISSED, .unchanged_ms = 30 * S - 1 } },
    { "a crash", HOST_DEAD, { RIVAL, MISSED, .unchanged_ms = 30 * S } },
    { "no dial yet", HOST_SUSPECT, { RIVAL, .unchanged_ms = 30 * S } },
    { "the host has no database", HOST_ALIVE,
      { RIVAL, .contact = HOST_ANSWERS, .unchanged_ms = 900 * S } },
    { "the rival has no database", HOST_ALIVE,
      { RIVAL, MISSED, .unchanged_ms = 900 * S, .is_cut_off = true } },
    { "no port is contested", HOST_ALIVE, { MISSED, .unchanged_ms = 30 * S } },

    /* An agent that reads a report. */
    { "a report alone", HOST_SUSPECT, { REPORTED } },
    { "a report and a dial", HOST_DEAD, { REPORTED, MISSED } },
    { "a false report", HOST_ALIVE, { REPORTED, .contact = HOST_ANSWERS } },
    { "an agent restarts without a database", HOST_SUSPECT,
      { REPORTED, MISSED, .answered_lately = true } },
    { "the reader has no database", HOST_ALIVE,
      { REPORTED, MISSED, .is_cut_off = true } },
    { "the reader loses the database later", HOST_DEAD,
      { REPORTED, .is_cut_off = true, .was_dead = true } },
    { "the dead host returns", HOST_ALIVE,
      { REPORTED, .contact = HOST_ANSWERS, .was_dead = true } },

    /* pvrdma-ctl. */
    { "a recent heartbeat", HOST_ALIVE,
      { MISSED, .apparent_age_ms = 150 * S - 1 } },
    { "a clock that is behind", HOST_SUSPECT, { .apparent_age_ms = 150 * S } },
    { "a clock that is ahead", HOST_SUSPECT, { .apparent_age_ms = -150 * S } },
    { "a wrong clock and an answer", HOST_ALIVE,
      { .contact = HOST_ANSWERS, .apparent_age_ms = 900 * S } },
    { "no answer", HOST_DEAD, { MISSED, .apparent_age_ms = 150 * S } },
    { "no answer from the future", HOST_DEAD,
      { MISSED, .apparent_age_ms = -150 * S } },
    { "a restart with a wrong clock", HOST_ALIVE,
      { MISSED, LATE, .apparent_age_ms = 900 * S } },
    { "an earlier question", HOST_DEAD, { .has_open_question = true } },
    { "an earlier question and a restart", HOST_ALIVE,
      { LATE, .has_open_question = true } },
    { "clock and witness agree", HOST_DEAD,
      { REPORTED, .apparent_age_ms = 150 * S } },
    { "clock and witness disagree", HOST_SUSPECT,
      { REPORTED, .apparent_age_ms = -150 * S } },
};

static void
test_verdict_table(void)
{
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        enum host_verdict verdict = host_verdict(&rows[i].evidence,
                                                 HOST_SILENCE_MS);

        if (verdict != rows[i].verdict) {
            printf("%s: verdict %d, not %d\n", rows[i].situation, verdict,
                   rows[i].verdict);
            CU_FAIL("a row of the table");
        }
    }
}

/* Returns evidence number 'i' of N_COMBINATIONS. */
#define N_COMBINATIONS (32 * 3 * 3 * 3 * 3)
static struct host_evidence
combine(unsigned int i)
{
    static const int64_t times[] = { 0, 30 * S, 150 * S };
    static const int64_t ages[] = { -150 * S, 0, 150 * S };

    return (struct host_evidence) {
        .is_contested = i & 1, .answered_lately = i & 2,
        .has_open_question = i & 4, .is_cut_off = i & 8, .was_dead = i & 16,
        .contact = i / 32 % 3, .report = i / 96 % 3,
        .unchanged_ms = times[i / 288 % 3], .apparent_age_ms = ages[i / 864],
    };
}

static void
test_verdict_never_takes_a_working_host(void)
{
    for (unsigned int i = 0; i < N_COMBINATIONS; i++) {
        const struct host_evidence e = combine(i);

        if (host_verdict(&e, HOST_SILENCE_MS) == HOST_DEAD) {
            CU_ASSERT(e.contact != HOST_ANSWERS);
            CU_ASSERT(e.was_dead || (!e.is_cut_off && !e.answered_lately));

            /* Neither a host's report nor one clock is enough. */
            CU_ASSERT(e.was_dead || e.contact == HOST_UNREACHABLE
                      || e.has_open_question
                      || (e.report == HOST_REPORTED_DEAD
                          && e.apparent_age_ms > 0));
        }
    }
}

static void
test_verdict_scales_all_times(void)
{
    struct host_evidence e = { MISSED, .unchanged_ms = 499 };

    CU_ASSERT_EQUAL(host_verdict(&e, 100), HOST_ALIVE);
    e.unchanged_ms++;
    CU_ASSERT_EQUAL(host_verdict(&e, 100), HOST_DEAD);
}

int
main(void)
{
    if (CU_initialize_registry()) {
        return EXIT_FAILURE;
    }

    CU_pSuite suite = CU_add_suite("host-verdict", NULL, NULL);
    CU_ADD_TEST(suite, test_verdict_table);
    CU_ADD_TEST(suite, test_verdict_never_takes_a_working_host);
    CU_ADD_TEST(suite, test_verdict_scales_all_times);
    return cunit_run();
}
