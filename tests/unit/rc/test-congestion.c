/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Senders of responses behind a simulated switch.  A step is 5 us, in which a
 * sender can make one packet. */

#include <stdio.h>
#include <stdlib.h>

#include <CUnit/Basic.h>

#include "rc/congestion.h"
#include "support/cunit-run.h"

enum { TICK = 400, CNP_PAUSE = 10, N_STEPS = 2000 * TICK, WARM = 50 * TICK };
enum { MAX_SENDERS = 8, THRESHOLD = 100, CAPACITY = 1000 };

struct sender {
    struct congestion congestion;
    int n_delivered;
    int notified_at;
};

struct network {
    int n_senders;
    int steps_per_packet;       /* Of the switch's link. */
    int mark_one_in;            /* Besides those above THRESHOLD; 0: none. */
    unsigned int seed;
    struct sender senders[MAX_SENDERS];
    struct { struct sender *from; bool is_marked; } queue[CAPACITY];
    int head, tail;
    int n_dropped;              /* After WARM. */
};

static void
enqueue(struct network *n, struct sender *from, int step)
{
    if (n->tail - n->head == CAPACITY) {
        n->n_dropped += step > WARM;
        return;
    }
    n->queue[n->tail % CAPACITY].from = from;
    n->queue[n->tail % CAPACITY].is_marked
        = n->tail - n->head > THRESHOLD
          || (n->mark_one_in && !(rand_r(&n->seed) % n->mark_one_in));
    n->tail++;
}

static void
deliver(struct network *n, int step)
{
    struct sender *from = n->queue[n->head % CAPACITY].from;

    from->n_delivered++;
    if (n->queue[n->head++ % CAPACITY].is_marked
        && step >= from->notified_at + CNP_PAUSE) {
        from->notified_at = step;
        from->congestion.n_cnps++;
    }
}

/* Returns the use of the link in percent. */
static int
run(struct network *n)
{
    for (int step = 0; step < N_STEPS; step++) {
        for (int i = 0; i < n->n_senders; i++) {
            if (step % (TICK + i) == 0) {
                congestion_tick(&n->senders[i].congestion);
            }
            if (congestion_take(&n->senders[i].congestion)) {
                enqueue(n, &n->senders[i], step);
            }
        }
        if (step % n->steps_per_packet == 0 && n->head != n->tail) {
            deliver(n, step);
        }
    }

    int use = 100 * n->head * n->steps_per_packet / N_STEPS;
    printf("%d%%, %d dropped; ", use, n->n_dropped);
    return use;
}

static int
run_with_marks(int one_in)
{
    return run(&(struct network) { .n_senders = 1, .steps_per_packet = 1,
                                   .mark_one_in = one_in });
}

static void
test_congestion_follows_share_of_marks(void)
{
    CU_ASSERT(run_with_marks(1000) >= 95);
    CU_ASSERT(run_with_marks(100) >= 50);
    CU_ASSERT(run_with_marks(1) <= 3);
}

static void
test_congestion_fills_link_without_loss(void)
{
    for (int n_senders = 1; n_senders <= MAX_SENDERS; n_senders *= 2) {
        struct network n = { .n_senders = n_senders, .steps_per_packet = 2 };

        CU_ASSERT(run(&n) >= 70 && !n.n_dropped);
        for (int i = 0; i < n_senders; i++) {
            CU_ASSERT(n.senders[i].n_delivered * n_senders > n.head * 3 / 4);
        }
    }
}

int
main(void)
{
    CU_TestInfo tests[] = {
        { "random marks", test_congestion_follows_share_of_marks },
        { "a queue that fills", test_congestion_fills_link_without_loss },
        CU_TEST_INFO_NULL,
    };
    CU_SuiteInfo suites[] = {
        { "congestion", NULL, NULL, NULL, NULL, tests },
        CU_SUITE_INFO_NULL,
    };

    if (CU_initialize_registry() || CU_register_suites(suites)) {
        return 99;
    }
    return cunit_run();
}
