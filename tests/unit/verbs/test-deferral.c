/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Whether a lane's work may wait, and how absences are measured. */

#include <sched.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/absence.h"
#include "unit/test-core.h"
#include "verbs/deferral.h"

#define US CLOCK_NS_PER_US
#define MS CLOCK_NS_PER_MS
#define N_ROUNDS 1000

/* Runs a program that makes 'n_quick' prompt calls, and is then away for
 * 'away_ns'.  Returns in how many of its absences output has waited. */
static int
count_stalls(struct deferral *d, int n_quick, uint64_t away_ns)
{
    int n_stalls = 0;

    for (int round = 0; round < N_ROUNDS; round++) {
        for (int i = 0; i <= n_quick; i++) {
            n_stalls += i == n_quick && deferral_pays(d);
            deferral_note_return(d, i == n_quick ? away_ns : 2 * US, 0, 1);
        }
    }
    return n_stalls;
}

static void
test_deferral_stops_for_a_program_that_is_often_away(void)
{
    static const struct {
        int n_quick;
        uint64_t away_ns;
        int n_stalls;
    } rows[] = {
        { 0, 50 * US, N_ROUNDS },       /* That is still prompt. */
        { 0, 1 * MS, 9 },
        { 8, 3 * MS, 3 },               /* A rank that computes. */
        { 100, 30 * MS, 2 },            /* A handler that blocks. */
        { 1000, 30 * MS, 3 },
        { 2000, 30 * MS, N_ROUNDS },    /* The savings outweigh it. */
        { 0, UINT64_C(1) << 50, 2 },
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct deferral d = { 0 };

        CU_ASSERT_EQUAL(count_stalls(&d, rows[i].n_quick, rows[i].away_ns),
                        rows[i].n_stalls);
    }
}

static void
test_deferral_resumes_however_long_the_past(void)
{
    struct deferral d = { 0 };
    int n = 0;

    count_stalls(&d, 0, 1000 * MS);
    for (; !deferral_may_keep_lane(&d) && n < 100000; n++) {
        deferral_note_return(&d, 2 * US, 0, 1);
    }
    CU_ASSERT_EQUAL(n, 1600);
}

/* A round of 50 events, or a program that polls, is no absence. */
static void
test_deferral_allows_time_for_each_call(void)
{
    struct deferral busy = { 0 }, away = { 0 };

    for (int i = 0; i < N_ROUNDS; i++) {
        deferral_note_return(&busy, 2 * MS, 50, 0);
        deferral_note_return(&away, 2 * MS, 1, 1);
    }
    CU_ASSERT(deferral_pays(&busy) && !deferral_may_keep_lane(&away));
}

/* Returns the share of events after which a thread keeps the lane, in percent.
 * They come in bursts of 'n_burst', which are 'gap_ns' apart. */
static int
count_kept(int n_burst, uint64_t gap_ns)
{
    struct deferral d = { 0 };
    uint64_t now_ns = 0;
    int n_kept = 0;

    for (int i = 0; i < N_ROUNDS; i++) {
        now_ns += i % n_burst ? 10 * US : gap_ns;
        deferral_note_event(&d, now_ns);
        n_kept += deferral_may_keep_lane(&d);
        CU_ASSERT(deferral_pays(&d));
    }
    return n_kept * 100 / N_ROUNDS;
}

static void
test_deferral_leaves_a_quiet_lane_alone(void)
{
    CU_ASSERT_EQUAL(count_kept(1, 10 * MS), 0);
    CU_ASSERT_EQUAL(count_kept(1, 2 * MS), 100);
    CU_ASSERT_EQUAL(count_kept(4, 1000 * MS), 100);
}

/* One thread may read the clock before another, and report after it. */
static void
test_deferral_takes_reports_out_of_order(void)
{
    struct deferral d = { 0 };

    for (uint64_t ns = 10 * MS; ns > 9 * MS; ns -= US) {
        deferral_note_event(&d, ns);
    }
    CU_ASSERT(deferral_may_keep_lane(&d));
}

/* Returns the thread's processor time. */
static uint64_t
get_used_ns(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts);
    return ts.tv_sec * CLOCK_NS_PER_S + ts.tv_nsec;
}

/* A child computes on the same processor, and so takes half of the time. */
static void
test_absence_leaves_preemption_out(void)
{
    cpu_set_t all, one;

    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    CU_ASSERT_FATAL(!sched_getaffinity(0, sizeof all, &all)
                    && !sched_setaffinity(0, sizeof one, &one));

    pid_t pid = fork();
    if (!pid) {
        while (get_used_ns() < 10000 * MS) {
            continue;
        }
        _exit(0);
    }

    bool is_left_out = false;
    for (int i = 0; i < 100 && !is_left_out; i++) {
        uint64_t since_ns = absence_begin();
        usleep(1000);
        CU_ASSERT(absence_end(since_ns) >= 1 * MS);

        uint64_t end_ns = get_used_ns() + 20 * MS;
        since_ns = absence_begin();
        while (get_used_ns() < end_ns) {
            continue;
        }

        uint64_t away_ns = absence_end(since_ns);
        CU_ASSERT(away_ns >= 19 * MS);
        is_left_out = away_ns < 21 * MS && clock_now_ns() - since_ns > 30 * MS;
    }
    CU_ASSERT(is_left_out);
    CU_ASSERT(pid > 0 && !kill(pid, SIGKILL) && waitpid(pid, NULL, 0) == pid);
    sched_setaffinity(0, sizeof all, &all);
}

void
test_add_deferral(void)
{
    CU_pSuite suite = CU_add_suite("deferral", NULL, NULL);

    CU_ADD_TEST(suite, test_deferral_stops_for_a_program_that_is_often_away);
    CU_ADD_TEST(suite, test_deferral_resumes_however_long_the_past);
    CU_ADD_TEST(suite, test_deferral_allows_time_for_each_call);
    CU_ADD_TEST(suite, test_deferral_leaves_a_quiet_lane_alone);
    CU_ADD_TEST(suite, test_deferral_takes_reports_out_of_order);
    CU_ADD_TEST(suite, test_absence_leaves_preemption_out);
}
