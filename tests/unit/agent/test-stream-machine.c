/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The machines of a driver and a follower, joined by a model of their messages
 * and of the network.  Seeded events break streams, lose messages and change
 * settings.  Afterwards both ends must agree on the best kind, and keep it. */

#include <config.h>

#include "agent/stream/stream-machine.h"

#include <stdio.h>
#include <stdlib.h>

#include "test-agent.h"

#define N_SEEDS 300
#define N_EVENTS 400
#define MAX_MESSAGES 4096
#define TICK_MS 250

struct message {
    enum stream_event event;
    unsigned int generation;
    bool is_direct;
};

struct end {
    struct stream_machine machine;
    struct stream_facts facts;
    unsigned int generation;    /* Of its stream. */
    unsigned int wanted;        /* The generation of the last attempt. */
    bool is_dead;               /* Its stream carries nothing. */
    struct message inbox[MAX_MESSAGES];
    unsigned int head, tail;
};

static struct end ends[2];
static struct end *const driver = &ends[0];
static struct end *const follower = &ends[1];
static bool passes[STREAM_ADAPTER + 1]; /* What the network does, by kind. */
static bool was_seen[2][N_STREAM_STATES];
static long long int now;
static unsigned int n_faults;

static void
post(struct end *to, enum stream_event event, unsigned int generation,
     bool is_direct)
{
    to->inbox[to->tail++ % MAX_MESSAGES]
        = (struct message) { event, generation, is_direct };
    n_faults += to->tail - to->head > MAX_MESSAGES;
}

static void
ask(bool has_failed)
{
    struct stream_facts facts = driver->facts;
    bool is_upgrade = driver->machine.state == STREAM_UPGRADING;

    facts.direct_may_work = !has_failed;

    enum stream_kind kind = stream_choose(&driver->machine, &facts, now);
    n_faults += kind == STREAM_DIRECT ? !facts.may_be_direct
                : is_upgrade || kind == STREAM_ADAPTER
                  || (kind == STREAM_TUNNEL) != facts.may_hold_tunnel;
    post(follower, is_upgrade ? STREAM_ASKED_UPGRADE : STREAM_ASKED,
         ++driver->wanted, kind == STREAM_DIRECT);
}

static void
step(struct end *e, enum stream_event event)
{
    switch (stream_machine_step(&e->machine, event, now)) {
    case STREAM_ASK:
        ask(event == STREAM_DIAL_FAILED);
        break;
    case STREAM_CANCEL:
        post(follower, STREAM_FAILED, e->wanted, false);
        break;
    case STREAM_REPORT:
        post(driver, STREAM_BROKEN, e->generation, false);
        break;
    case STREAM_REPORT_CURRENT:
        post(driver, STREAM_BROKEN, UINT_MAX, false);
        break;
    case STREAM_START_PROBE:
        post(follower, STREAM_WANTS_ADAPTER, 0, false);
        break;
    case STREAM_END_PROBE:
        stream_backoff_fail(&e->machine.adapter, now);
        break;
    case STREAM_NO_ACTION:
        break;
    }
    was_seen[e->machine.drives][e->machine.state] = true;
}

/* An endpoint reports the end of each stream once. */
static void
kill_stream(struct end *e)
{
    if (e->machine.socket && !e->is_dead) {
        e->is_dead = true;
        step(e, STREAM_BROKEN);
    }
}

static void
take(struct end *e, const struct message *m)
{
    stream_machine_set_socket(&e->machine, m->is_direct ? STREAM_DIRECT
                              : e->facts.may_hold_tunnel ? STREAM_TUNNEL
                              : STREAM_RELAYED, now);
    e->generation = m->generation;
    e->is_dead = false;
    e->facts.adapter = STREAM_ADAPTER_UNUSED;
}

static void
answer(struct message *m)
{
    follower->wanted = m->generation;
    step(follower, m->event);
    m->is_direct = m->is_direct && follower->facts.may_be_direct;
    if (m->is_direct && !passes[STREAM_DIRECT]) {
        post(driver, STREAM_DIAL_FAILED, m->generation, false);
    } else if (!m->is_direct
               && (!passes[STREAM_TUNNEL]
                   || follower->machine.state == STREAM_UPGRADING)) {
        step(follower, STREAM_FAILED);
        post(driver, STREAM_FAILED, m->generation, false);
    } else {
        take(follower, m);
        post(driver, STREAM_MADE, m->generation, m->is_direct);
    }
}

static void
end_probe(void)
{
    if (passes[STREAM_ADAPTER] && driver->facts.adapter_at != STREAM_NEVER
        && driver->machine.state == STREAM_PROBING
        && follower->machine.state == STREAM_PROBING) {
        driver->facts.adapter = STREAM_ADAPTER_CARRIES;
        follower->facts.adapter = STREAM_ADAPTER_CARRIES;
    } else {
        stream_backoff_fail(&driver->machine.adapter, now);
    }
    step(driver, STREAM_PROBED);
    step(follower, STREAM_PROBED);
}

/* Returns false if 'e' has no message. */
static bool
receive(struct end *e)
{
    if (e->head == e->tail) {
        return false;
    }

    struct message m = e->inbox[e->head++ % MAX_MESSAGES];
    if (m.event == STREAM_ASKED || m.event == STREAM_ASKED_UPGRADE) {
        answer(&m);
    } else if (m.event == STREAM_WANTS_ADAPTER) {
        step(e, m.event);
        post(driver, STREAM_PROBED, 0, false);
    } else if (m.event == STREAM_PROBED) {
        end_probe();
    } else if (m.event == STREAM_BROKEN ? m.generation < e->generation
                                        : m.generation != e->wanted) {
        return true;
    } else if (m.event != STREAM_MADE) {
        step(e, m.event);
    } else if (stream_machine_accepts(&e->machine, STREAM_MADE)) {
        take(e, &m);
    }
    return true;
}

/* The agent's loop must not spin, nor rest with an outdated stream. */
static void
run(struct end *e)
{
    for (int i = 0; i < 2; i++) {
        step(e, stream_machine_poll(&e->machine, &e->facts, now));
    }
    n_faults += stream_machine_next_poll(&e->machine, &e->facts) <= now;
    n_faults += stream_is_outdated(&e->machine, &e->facts)
                && e->machine.state != STREAM_DOWN
                && e->machine.state != STREAM_REPLACING;
}

static void
disturb(unsigned int *seed)
{
    struct end *e = &ends[rand_r(seed) % 2];
    int n = rand_r(seed);

    switch (rand_r(seed) % 24) {
    case 0:
        kill_stream(e);
        break;
    case 1:
        driver->head = driver->tail;
        follower->head = follower->tail;
        step(driver, STREAM_HOST_UP);
        step(follower, STREAM_HOST_UP);
        break;
    case 2:
        e->facts.may_be_direct = n % 6 > 1;
        e->facts.may_hold_tunnel = n % 6 == 1;
        break;
    case 3:
        passes[n % (STREAM_ADAPTER + 1)] = rand_r(seed) % 3;
        driver->facts.tunnel_fails = !passes[STREAM_TUNNEL];
        break;
    case 4:
        driver->facts.adapter_at = n % 2 ? 0 : STREAM_NEVER;
        if (driver->facts.adapter && driver->facts.adapter_at) {
            driver->facts.adapter = STREAM_ADAPTER_OUTDATED;
        }
        break;
    case 5:
        now += n % (2 * STREAM_ATTEMPT_MS);
        break;
    default:
        now += n % TICK_MS;
        receive(e);
    }
    run(e);
}

/* Lets the longest back-off pass twice without a new fault. */
static void
rest(void)
{
    for (int i = 0; i < 2 * STREAM_MAX_BACKOFF_MS / TICK_MS; i++) {
        now += TICK_MS;
        run(driver);
        run(follower);
        for (int j = 0; receive(driver) || receive(follower); j++) {
            CU_ASSERT_FATAL(j < 2 * MAX_MESSAGES);
        }
        if (driver->generation != follower->generation) {
            kill_stream(follower);
        }
    }
}

static bool
has_best_kind(const struct end *e)
{
    if (e->machine.state != STREAM_UP || e->is_dead) {
        return false;
    }
    if (!driver->facts.adapter_at) {
        return e->facts.adapter == STREAM_ADAPTER_CARRIES;
    }
    return !e->facts.adapter && e->machine.socket == (
        driver->facts.may_be_direct && follower->facts.may_be_direct
        ? STREAM_DIRECT
        : e->facts.may_hold_tunnel ? STREAM_TUNNEL : STREAM_RELAYED);
}

static bool
try_seed(unsigned int seed)
{
    for (int i = 0; i < 2; i++) {
        ends[i] = (struct end) {
            .machine.drives = !i,
            .facts = { .may_be_direct = true, .direct_may_work = !i,
                       .adapter_at = STREAM_NEVER },
        };
    }
    for (int i = 0; i <= STREAM_ADAPTER; i++) {
        passes[i] = rand_r(&seed) % 2;
    }
    now = n_faults = 0;
    run(driver);
    step(driver, STREAM_WANTS_LANE);
    for (int i = 0; i < N_EVENTS; i++) {
        disturb(&seed);
    }

    /* Retries that fail leave the tunnel's stream alone. */
    passes[STREAM_TUNNEL] = true;
    passes[STREAM_DIRECT] = passes[STREAM_ADAPTER] = false;
    driver->facts.tunnel_fails = false;
    rest();
    unsigned int generation = driver->generation;
    rest();
    n_faults += !generation || driver->generation != generation;

    passes[STREAM_DIRECT] = passes[STREAM_ADAPTER] = true;
    rest();
    return !n_faults && has_best_kind(driver) && has_best_kind(follower)
           && driver->generation == follower->generation;
}

static void
test_stream_machine_random_events(void)
{
    for (unsigned int seed = 1; seed <= N_SEEDS; seed++) {
        if (!try_seed(seed)) {
            printf("seed %u: %u faults, states %d and %d\n", seed, n_faults,
                   driver->machine.state, follower->machine.state);
            CU_FAIL_FATAL("the ends do not reach the best kind");
        }
    }
    for (int state = 0; state < N_STREAM_STATES; state++) {
        CU_ASSERT(was_seen[true][state]);
        CU_ASSERT(was_seen[false][state] == (state != STREAM_WANTED));
    }
}

/* The tunnel replaces a broken stream, unless the tunnel is known to fail. */
static void
test_stream_machine_replacement(void)
{
    struct stream_machine m = { .drives = true };
    struct stream_facts f = { .may_be_direct = true, .direct_may_work = true,
                              .adapter_at = STREAM_NEVER };

    CU_ASSERT_EQUAL(stream_choose(&m, &f, 0), STREAM_DIRECT);
    stream_machine_set_socket(&m, STREAM_DIRECT, 0);
    CU_ASSERT_EQUAL(stream_machine_step(&m, STREAM_BROKEN, 0), STREAM_ASK);
    CU_ASSERT_EQUAL(stream_choose(&m, &f, 0), STREAM_RELAYED);
    f.tunnel_fails = true;
    CU_ASSERT_EQUAL(stream_choose(&m, &f, 0), STREAM_DIRECT);
}

/* Direct streams that end at once are tried ever more rarely. */
static void
test_stream_machine_flapping(void)
{
    const struct stream_facts f = {
        .may_be_direct = true, .direct_may_work = true,
        .adapter_at = STREAM_NEVER,
    };
    struct stream_machine m = { .drives = true };
    int n = 0;

    for (now = 0; now < 600000 && n < 1000; n++) {
        stream_machine_set_socket(&m, STREAM_DIRECT, now);
        stream_machine_step(&m, STREAM_BROKEN, now);
        stream_machine_set_socket(&m, STREAM_RELAYED, now);
        now = stream_machine_next_poll(&m, &f);
        stream_machine_step(&m, stream_machine_poll(&m, &f, now), now);
    }
    CU_ASSERT_EQUAL(n, 25);
}

CU_TestInfo stream_machine_tests[] = {
    { "random events", test_stream_machine_random_events },
    { "replacement", test_stream_machine_replacement },
    { "flapping", test_stream_machine_flapping },
    CU_TEST_INFO_NULL,
};
