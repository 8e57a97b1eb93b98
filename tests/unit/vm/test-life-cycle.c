/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The life cycle of a VM's device, and the throttle of a migration. */

#include <CUnit/Basic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "frontend/vm/life/life-cycle.h"
#include "frontend/vm/migration/throttle.h"
#include "support/cunit-run.h"

#define MIB (UINT64_C(1) << 20)
#define SECOND_NS UINT64_C(1000000000)

/* The states in their order: alone, joining, running, copying, paused,
 * switching, saved, loading, trying, loaded, leaving, failed. */
static const char letters[] = "ajrcpwSITLVF";

/* The next state for each event.  "." is the same state, "!" a refusal, and
 * ">" comes before the state in which a successor goes on. */
static const char *const expected[N_LIFE_STATES] = {
    /* start stop gone copy end  save new  load write ask  go   try  has  on */
    "  r     .    .    j    .    !    S    I    .     .    >.   .    .    . ",
    "  c     .    a    .    a    !    S    I    .     !    >.   .    .    . ",
    "  .     p    a    c    .    !    !    !    .     .    >.   .    .    . ",
    "  .     w    a    .    r    !    !    !    .     !    >.   .    .    . ",
    "  r     .    a    w    .    S    S    I    a     .    >.   .    .    . ",
    "  c     .    a    .    p    S    S    I    a     !    >.   .    .    . ",
    "  >r    .    >a   >j   .    .    .    !    >a    !    .    .    .    . ",
    "  .     .    .    .    .    !    !    !    .     !    .    T    .    . ",
    "  .     .    .    .    .    !    !    !    .     !    .    .    L    a ",
    "  r     .    a    j    .    .    .    !    a     !    .    .    .    . ",
    "  .     .    .    .    .    !    !    !    .     !    .    .    .    . ",
    "  .     .    .    .    .    !    !    !    .     !    .    .    .    . ",
};

#define FOR_EACH_PAIR(STATE, EVENT)                                     \
    for (enum life_state STATE = 0; (STATE) < N_LIFE_STATES; (STATE)++) \
        for (enum life_event EVENT = 0; (EVENT) < N_LIFE_EVENTS; (EVENT)++)

static void
test_each_pair_has_its_next_state(void)
{
    const char *row = NULL;

    FOR_EACH_PAIR (state, event) {
        const struct life_step step = life_cycle_step(state, event);
        char word[8] = "";

        row = event ? row : expected[state];
        row += strspn(row, " ");
        snprintf(word, sizeof word, "%s%c",
                 step.actions & LIFE_LEAVE ? ">" : "",
                 step.refusal ? '!' : step.next == state ? '.'
                                                         : letters[step.next]);

        size_t n = strcspn(row, " ");
        if (n != strlen(word) || strncmp(row, word, n) != 0) {
            printf("state %c, event %d: %s\n", letters[state], event, word);
            CU_FAIL("another step");
        }
        row += n;
        CU_ASSERT(!step.refusal || (!step.actions && step.next == state));
    }
}

static void
test_frozen_states_follow_their_actions(void)
{
    FOR_EACH_PAIR (state, event) {
        const struct life_step s = life_cycle_step(state, event);
        bool was = life_cycle_is_frozen(state);
        bool is = life_cycle_is_frozen(s.next) || s.actions & LIFE_LEAVE;

        CU_ASSERT_EQUAL(!was && is,
                        !!(s.actions & (LIFE_FREEZE | LIFE_TAKE_IMAGE)));
        CU_ASSERT_EQUAL((was && !is) || (!was && event == LIFE_TAKES_OVER),
                        !!(s.actions & LIFE_THAW));

        /* Peers must wait before a device stops. */
        CU_ASSERT(!(s.actions & LIFE_FREEZE) || s.actions & LIFE_ASK_TO_SAVE
                  || event == LIFE_AGENT_LETS_GO);
    }
}

static bool
is_tracked(enum life_state state)
{
    return state == LIFE_COPYING || state == LIFE_PAUSED
           || state == LIFE_SWITCHING;
}

static void
test_no_write_escapes_a_save(void)
{
    FOR_EACH_PAIR (state, event) {
        const struct life_step s = life_cycle_step(state, event);
        bool runs_on = !life_cycle_is_frozen(s.next);

        CU_ASSERT(event != LIFE_SAVE || s.refusal
                  || s.actions & LIFE_CHECK_WRITES);
        CU_ASSERT(is_tracked(state) || !is_tracked(s.next)
                  || s.actions & (LIFE_PREPARE | LIFE_TRACK | LIFE_CATCH_UP));
        CU_ASSERT_EQUAL(is_tracked(state) && !is_tracked(s.next) && runs_on,
                        !!(s.actions & LIFE_UNTRACK));

        /* A copy that began unseen has missed writes. */
        CU_ASSERT(s.next != LIFE_COPYING || state == LIFE_COPYING
                  || state == LIFE_RUNNING || s.actions & LIFE_CATCH_UP);
    }
}

static void
test_a_successor_finds_the_state(void)
{
    enum life_state found = LIFE_FAILED;

    for (enum life_state state = 0; state < LIFE_LEAVING; state++) {
        const struct life_record record = life_cycle_record(state);

        CU_ASSERT(life_cycle_recall(&record, &found));
        CU_ASSERT_EQUAL(found, state == LIFE_SAVED ? LIFE_LOADED : state);
    }
    CU_ASSERT(!life_cycle_recall(&(struct life_record) { .phase = 6 },
                                 &found));
}

static void
test_each_refusal_has_words(void)
{
    for (enum refusal refusal = 0; refusal < N_VM_REFUSALS; refusal++) {
        CU_ASSERT_PTR_NOT_NULL(refusal_explain(refusal));
    }
}

/* A migration of 64 GiB, at 256 MiB a second.  Peers write that fast too, into
 * a 'buffer' of bytes that they use again and again.  The vCPUs write a share
 * of what the link carries, which auto-converge may lower. */
struct course {
    uint64_t buffer;
    double vcpu_share, auto_converge;

    /* Results. */
    int n_passes;               /* MAX_PASSES: it does not converge. */
    int n_slowed;               /* Passes with a limit. */
};

enum { MAX_PASSES = 200 };

static struct course
migrate(struct course c)
{
    const double link = 256 * MIB, downtime_s = 0.3;
    struct throttle t = { .rate = 0 };

    for (double s = 256; s > downtime_s && c.n_passes < MAX_PASSES;
         c.n_passes++) {
        double rate = t.rate ? MIN((double) t.rate, link) : link;
        double size = MIN(rate * s, (double) c.buffer);

        c.n_slowed += t.rate != 0;
        throttle_end_pass(&t, (uint64_t) size, (uint64_t) (s * SECOND_NS));
        s = MIN(size / link + c.vcpu_share * s, 256);
        c.vcpu_share = MAX(c.vcpu_share - c.auto_converge, 0);
    }
    return c;
}

static void
test_throttle_spares_what_converges(void)
{
    for (uint64_t buffer = MIB / 2; buffer <= 16 * MIB; buffer *= 2) {
        struct course c = migrate((struct course) { buffer, 0.5, 0, 0, 0 });

        CU_ASSERT(c.n_passes < 15 && !c.n_slowed);
    }
}

static void
test_throttle_helps_where_it_can(void)
{
    for (uint64_t buffer = 256 * MIB; buffer <= 16384 * MIB; buffer *= 4) {
        CU_ASSERT(migrate((struct course) { buffer, 0, 0, 0, 0 }).n_passes
                  < 20);
        CU_ASSERT(migrate((struct course) { buffer, 0.6, 0, 0, 0 }).n_passes
                  < 40);

        /* At first the vCPUs alone keep it from converging. */
        CU_ASSERT(migrate((struct course) { buffer, 2, 0.05, 0, 0 }).n_passes
                  < 100);
    }
}

static void
test_throttle_ends_where_it_cannot(void)
{
    struct course large = migrate((struct course) { 4096 * MIB, 1, 0, 0, 0 });
    struct course small = migrate((struct course) { 64 * MIB, 1, 0, 0, 0 });

    CU_ASSERT(large.n_passes == MAX_PASSES && large.n_slowed
              && large.n_slowed <= MAX_PASSES / 10);
    CU_ASSERT(small.n_passes == MAX_PASSES && !small.n_slowed);
}

int
main(void)
{
    if (CU_initialize_registry() != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }

    CU_pSuite suite = CU_add_suite("life cycle", NULL, NULL);
    CU_ADD_TEST(suite, test_each_pair_has_its_next_state);
    CU_ADD_TEST(suite, test_frozen_states_follow_their_actions);
    CU_ADD_TEST(suite, test_no_write_escapes_a_save);
    CU_ADD_TEST(suite, test_a_successor_finds_the_state);
    CU_ADD_TEST(suite, test_each_refusal_has_words);
    CU_ADD_TEST(suite, test_throttle_spares_what_converges);
    CU_ADD_TEST(suite, test_throttle_helps_where_it_can);
    CU_ADD_TEST(suite, test_throttle_ends_where_it_cannot);
    return cunit_run();
}
