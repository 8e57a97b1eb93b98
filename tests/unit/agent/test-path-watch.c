/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* When a path to an array is lost, and when it is not. */

#include "agent/gateway/path-watch.h"
#include "support/cunit-run.h"

#define BOOT_MS 120000

static struct path_watch w;
static struct path_facts facts;
static long long int now;

static void
begin(bool is_declared)
{
    w = (struct path_watch) {};
    facts = (struct path_facts) { .is_declared = is_declared,
                                  .connect_by = BOOT_MS };
    now = 0;
    path_watch_step(&w, &facts, now);
}

/* Steps each 100 ms.  Returns the time until the loss, or -1 after 'ms'. */
static long long int
run(long long int ms)
{
    for (long long int start = now; now <= start + ms; now += 100) {
        path_watch_step(&w, &facts, now);
        if (w.state == PATH_WATCH_LOST) {
            return now - start;
        }
    }
    return -1;
}

static void
make_live(void)
{
    path_watch_request(&w, false, now);
    facts.is_live_here = facts.is_busy = facts.has_admin = true;
    CU_ASSERT_EQUAL(run(1000), -1);
    CU_ASSERT_EQUAL(w.state, PATH_WATCH_LIVE);
}

static void
end(enum path_cause cause)
{
    facts.is_live_here = facts.is_busy = facts.has_admin = false;
    path_watch_end(&w, cause);
}

static void
test_path_watch_boot(void)
{
    begin(false);
    CU_ASSERT_EQUAL(run(2LL * BOOT_MS), -1);

    begin(true);
    CU_ASSERT_EQUAL(run(2LL * BOOT_MS), BOOT_MS);
    CU_ASSERT_EQUAL(w.cause, PATH_CAUSE_NOT_TRIED);
    make_live();
}

static void
test_path_watch_faults(void)
{
    for (enum path_cause cause = 0; cause < PATH_N_CAUSES; cause++) {
        for (int i = 0; i < 4 && path_cause_is_fault(cause); i++) {
            begin(i & 1);
            if (i & 2) {
                make_live();
            } else {
                path_watch_request(&w, false, now);
            }
            end(cause);
            CU_ASSERT_EQUAL(run(BOOT_MS), 0);
            CU_ASSERT_EQUAL(w.cause, cause);
            make_live();
        }
    }
}

static void
test_path_watch_disconnect(void)
{
    begin(false);
    make_live();
    end(PATH_CAUSE_DISCONNECTED);
    CU_ASSERT_EQUAL(run(BOOT_MS), -1);

    begin(true);
    make_live();
    end(PATH_CAUSE_DISCONNECTED);
    CU_ASSERT_EQUAL(run(BOOT_MS), PATH_WATCH_QUIET_MS);
    facts.is_declared = false;
    CU_ASSERT_EQUAL(run(BOOT_MS), -1);
}

/* A slow connect is no loss, but it has its limit. */
static void
test_path_watch_attempts(void)
{
    for (int is_declared = 0; is_declared < 2; is_declared++) {
        begin(is_declared);
        path_watch_request(&w, false, now);
        CU_ASSERT_EQUAL(run(BOOT_MS), PATH_WATCH_QUIET_MS);

        begin(is_declared);
        facts.is_busy = true;
        path_watch_request(&w, false, now);
        CU_ASSERT_EQUAL(run(20000), -1);
        path_watch_request(&w, true, now);
        CU_ASSERT_EQUAL(run(BOOT_MS), PATH_WATCH_ATTEMPT_MS - 20100);
    }
}

static void
discover(void)
{
    path_watch_request(&w, false, now);
    facts.is_busy = facts.has_admin = true;
    path_watch_step(&w, &facts, now);
    end(PATH_CAUSE_NOT_OFFERED);
}

static void
test_path_watch_discovery(void)
{
    begin(false);
    discover();
    CU_ASSERT_EQUAL(run(BOOT_MS), -1);

    begin(true);
    discover();
    CU_ASSERT_EQUAL(run(BOOT_MS), PATH_WATCH_QUIET_MS);
    CU_ASSERT_EQUAL(w.cause, PATH_CAUSE_NOT_OFFERED);

    /* It neither ends the loss of a revoked disk, nor hides its cause. */
    begin(false);
    make_live();
    end(PATH_CAUSE_ENDED);
    CU_ASSERT_EQUAL(run(BOOT_MS), 0);
    end(PATH_CAUSE_DENIED);
    discover();
    CU_ASSERT_EQUAL(run(BOOT_MS), 0);
    CU_ASSERT_EQUAL(w.cause, PATH_CAUSE_DENIED);
}

/* The rows of a dead host still have the path when the guest asks again. */
static void
test_path_watch_elsewhere(void)
{
    begin(true);
    facts.is_live_elsewhere = true;
    CU_ASSERT_EQUAL(run(BOOT_MS), -1);
    discover();
    CU_ASSERT_EQUAL(run(BOOT_MS), -1);
    CU_ASSERT_EQUAL(w.state, PATH_WATCH_LIVE);

    path_watch_request(&w, false, now);
    CU_ASSERT_EQUAL(run(BOOT_MS), PATH_WATCH_QUIET_MS);
    CU_ASSERT_EQUAL(run(BOOT_MS), 0);
}

int
main(void)
{
    CU_initialize_registry();

    CU_pSuite suite = CU_add_suite("path-watch", NULL, NULL);
    CU_ADD_TEST(suite, test_path_watch_boot);
    CU_ADD_TEST(suite, test_path_watch_faults);
    CU_ADD_TEST(suite, test_path_watch_disconnect);
    CU_ADD_TEST(suite, test_path_watch_attempts);
    CU_ADD_TEST(suite, test_path_watch_discovery);
    CU_ADD_TEST(suite, test_path_watch_elsewhere);
    return cunit_run();
}
