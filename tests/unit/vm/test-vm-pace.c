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

/* A poller, which does what its pace says. */
struct played {
    struct pace pace;
    uint64_t now_ns;
    uint64_t spun_ns;
    unsigned int n_pauses, n_sleeps;
};

static struct played
start(bool is_polled)
{
    struct played p = { .now_ns = 1000 * MS };

    pace_init(&p.pace, is_polled);
    return p;
}

/* Waits for what 'look' tells of, which happens after 'ns'. */
static void
await(struct played *p, uint64_t ns, struct pace_look look)
{
    const uint64_t due_ns = p->now_ns + ns;

    while (p->now_ns < due_ns) {
        uint64_t pause_ns = pace_pause(&p->pace, MAX_PAUSE);

        if (pace_should_sleep(&p->pace, MAX_PAUSE)) {
            pace_note_sleep(&p->pace, p->now_ns, due_ns);
            p->now_ns = due_ns;
            p->n_sleeps++;
        } else {
            p->now_ns += pause_ns ? pause_ns : US;
            p->spun_ns += pause_ns ? 0 : US;
            p->n_pauses += pause_ns != 0;
        }
        if (p->now_ns < due_ns) {
            pace_note_look(&p->pace,
                           &(struct pace_look) { .now_ns = p->now_ns });
        }
    }
    look.now_ns = p->now_ns;
    pace_note_look(&p->pace, &look);
}

/* Counts anew, for 1,000 rounds of 'depth' I/Os, after as many to settle. */
static void
do_io(struct played *p, uint64_t think_us, uint64_t disk_us, uint32_t depth)
{
    for (int i = 0; i < 2000; i++) {
        if (i == 1000) {
            p->spun_ns = p->n_pauses = p->n_sleeps = 0;
        }
        await(p, think_us * US, (struct pace_look) { .has_sent = true });
        await(p, disk_us * US, (struct pace_look) { .n_answers = depth });
    }
}

static void
test_pace_pauses_grow_with_silence(void)
{
    struct played p = start(false);
    const uint64_t start_ns = p.now_ns;

    await(&p, 0, (struct pace_look) { .is_woken = true });
    CU_ASSERT_EQUAL(pace_pause(&p.pace, MAX_PAUSE), 50 * US);
    pace_note_look(&p.pace, &(struct pace_look) { start_ns + 8 * MS });
    CU_ASSERT_EQUAL(pace_pause(&p.pace, MAX_PAUSE), 1 * MS);
    pace_note_look(&p.pace, &(struct pace_look) { start_ns + 900 * MS });
    CU_ASSERT_EQUAL(pace_pause(&p.pace, MAX_PAUSE), 2 * MS);
}

/* One poller goes through all loads, so it also has to follow each change. */
static void
test_pace_cost_follows_the_load(void)
{
    struct played p = start(false);

    do_io(&p, 10, 20, 1);
    CU_ASSERT(!p.n_pauses && !p.n_sleeps);
    do_io(&p, 400, 130, 1);
    CU_ASSERT(p.spun_ns < 5 * MS && p.n_pauses <= 4000 && !p.n_sleeps);
    do_io(&p, 100, 100, 16);
    CU_ASSERT(!p.n_pauses && !p.n_sleeps);
    do_io(&p, 5000, 130, 1);
    CU_ASSERT(p.spun_ns < 5 * MS && p.n_pauses <= 1000 && p.n_sleeps == 1000);

    /* With a slow disk, it spins only for the next send. */
    do_io(&p, 10, 500, 1);
    CU_ASSERT(p.spun_ns >= 10 * MS && p.spun_ns < 13 * MS);

    p = start(true);
    do_io(&p, 300, 300, 1);
    CU_ASSERT(!p.n_pauses && !p.n_sleeps);
}

/* Moving data is no spinning in vain. */
static void
test_pace_spins_during_a_transfer(void)
{
    struct played p = start(false);

    await(&p, US, (struct pace_look) { .has_sent = true });
    for (int i = 0; i < 100; i++) {
        pace_note_look(&p.pace, &(struct pace_look) { p.now_ns += 100 * US,
                                                      .has_traffic = true });
    }
    CU_ASSERT(p.pace.is_spinning);
}

static void
test_pace_yields_a_crowded_host(void)
{
    const struct pace_look stalled = { .has_sent = true, .lost_ns = 3 * MS };
    struct played p = start(true);
    int n_losses = 0;

    do_io(&p, 10, 20, 1);
    await(&p, US, (struct pace_look) { .has_sent = true });
    p.now_ns += 300 * MS;
    await(&p, 0, (struct pace_look) { .has_sent = true, .lost_ns = 300 * MS });
    CU_ASSERT(p.pace.is_spinning);

    /* The guest sends only when it has got the poller's processor. */
    for (int i = 0; i < 10000; i++) {
        n_losses += p.pace.is_spinning;
        p.now_ns += stalled.lost_ns;
        await(&p, 0, stalled);
    }
    CU_ASSERT(n_losses < 10000 / 256);
}

/* The kernel's dense I/O pays for a whole processor, also on a busy host. */
static void
test_pace_does_not_charge_preemption(void)
{
    struct played p = start(false);

    do_io(&p, 100, 100, 16);
    for (int i = 0; i < 100; i++) {
        p.now_ns += 30 * MS;
        await(&p, 0, (struct pace_look) { .n_answers = 1,
                                          .lost_ns = 30 * MS });
    }
    CU_ASSERT(spin_account_pays(&p.pace.throughout));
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
    struct played p = start(false);
    struct pace *pace = &p.pace;
    int n_sleeps = 0;

    do_io(&p, 400, 130, 1);
    pace_note_look(pace, &(struct pace_look) { p.now_ns + 3 * MS });
    CU_ASSERT(!pace_should_sleep(pace, MAX_PAUSE));
    pace_note_look(pace, &(struct pace_look) { p.now_ns += 4 * MS });
    CU_ASSERT(pace_should_sleep(pace, MAX_PAUSE));
    CU_ASSERT(!pace_should_sleep(pace, MS / 10));

    /* A program polls an empty CQ for ten seconds. */
    do_io(&p, 5000, 130, 1);
    for (int i = 0; i < 10000; i++) {
        pace_note_look(pace, &(struct pace_look) { p.now_ns += MS });
        if (pace_should_sleep(pace, MAX_PAUSE)) {
            pace_note_sleep(pace, p.now_ns, p.now_ns);
            n_sleeps++;
        }
    }
    CU_ASSERT(n_sleeps >= 10 && n_sleeps <= 20);
    pace_note_sleep(pace, p.now_ns, p.now_ns + 100 * MS);
    pace_note_look(pace, &(struct pace_look) { p.now_ns + 104 * MS });
    CU_ASSERT(pace_should_sleep(pace, MAX_PAUSE));
}

int
main(void)
{
    if (CU_initialize_registry()) {
        return EXIT_FAILURE;
    }

    CU_pSuite suite = CU_add_suite("pace", NULL, NULL);
    CU_ADD_TEST(suite, test_pace_pauses_grow_with_silence);
    CU_ADD_TEST(suite, test_pace_cost_follows_the_load);
    CU_ADD_TEST(suite, test_pace_spins_during_a_transfer);
    CU_ADD_TEST(suite, test_pace_yields_a_crowded_host);
    CU_ADD_TEST(suite, test_pace_does_not_charge_preemption);
    CU_ADD_TEST(suite, test_pace_sleeps_unless_woken_in_vain);
    CU_ADD_TEST(suite, test_pace_batches_follow_the_depth);
    CU_ADD_TEST(suite, test_pace_settings);
    return cunit_run();
}
