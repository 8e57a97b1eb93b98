/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Whose a lane is, pollers' or the background thread's, and that nothing stays
 * undone when it changes hands. */

#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "progress/progress.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"

static bool
is_left(struct lane *lane)
{
    return lane_is_polled(lane);
}

/* Polls everything until the background thread, which is woken now and then as
 * by traffic, leaves 'lane' alone. */
static bool
poll_until_left(struct lane *lane)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;

    for (unsigned int i = 1; !is_left(lane); i++) {
        conf_pump();
        if (i % 1024 == 0) {
            device_kick(lane->device);
            sched_yield();
            if (clock_now_ns() > deadline) {
                return false;
            }
        }
    }
    return true;
}

/* Wakes the background thread of 'lane', which nobody visits meanwhile, for
 * something else that is to be done there now and then.  It has sent nothing
 * for long, so a stream is not watched either. */
static bool
wake_for_check(struct lane *lane)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;

    if (lane->stream.fd < 0) {
        device_kick(lane->device);
        usleep(100);
        return true;
    }
    spin_lock(&lane->lock);
    lane->stream.busy_ns = 1;
    lane->transport->quiet = false;     /* Or the thread passes it over. */
    atomic_store(&lane->stream.check_ns, 0);
    spin_unlock(&lane->lock);
    device_kick(lane->device);
    while (!atomic_load(&lane->stream.check_ns)) {
        if (clock_now_ns() > deadline) {
            return false;
        }
    }
    return true;
}

/* The last poll of a program finds a message, whose sender hears of it,
 * although the thread had left the lane to pollers and was woken since. */
static void
test_sleep_last_poll_is_acknowledged(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t i = 0; i < 20; i++) {
        struct lane *lane;
        REQUIRE(conf_roundtrip(&p));
        lane = atomic_load(&p.qb->lane);
        REQUIRE(poll_until_left(lane));
        REQUIRE(wake_for_check(lane));

        REQUIRE(!conf_recv(p.qb, i, p.b->buf, 64));
        REQUIRE(!conf_send(p.qa, i, p.a->buf, 64));
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
        p.b->deaf = true;
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        p.b->deaf = false;
    }
}

/* Who arms a CQ sleeps from then on: its lanes are the thread's at once, not a
 * tick later, however busily it polled before. */
static void
test_sleep_armed_lane_is_served(void)
{
    uint64_t best_ns = UINT64_MAX;
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    struct lane *lane = atomic_load(&p.qb->lane);
    for (int i = 0; i < 50 && best_ns > CLOCK_NS_PER_MS / 2; i++) {
        REQUIRE(poll_until_left(lane));
        conf_pump();
        uint64_t start_ns = clock_now_ns();
        REQUIRE(!cq_arm(p.b->cq, false));
        while (is_left(lane)) {
            REQUIRE(clock_now_ns() - start_ns
                    < conf_ms(2000) * CLOCK_NS_PER_MS);
        }
        uint64_t took_ns = clock_now_ns() - start_ns;
        best_ns = took_ns < best_ns ? took_ns : best_ns;
    }
    REQUIRE(best_ns <= CLOCK_NS_PER_MS / 2);
}

/* Looks at 'lane', which is held, twice in 60 us from 'now' on.  Returns
 * after how many microseconds its peer would be rung then. */
static unsigned int
look_whether_stuck(struct lane *lane, uint64_t now)
{
    lane_check_stuck(lane, now);
    lane_check_stuck(lane, now + 60 * CLOCK_NS_PER_US);
    return lane->ring_after_ns / CLOCK_NS_PER_US;
}

/* A peer that leaves something unread is rung after 50 us; then, if that does
 * not help, after twice as long; but if it did, after 50 us the next time.
 * One that polls its memory for our WRITEs needs it time and again. */
static void
test_sleep_rings_as_soon_again(void)
{
    uint64_t now = clock_now_ns();
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    struct lane *a = atomic_load(&p.qa->lane), *b = atomic_load(&p.qb->lane);
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 8));
    spin_lock(&b->lock);                /* It reads nothing... */
    b->transport->ops->set_asleep(b->transport, false); /* ...nor asks. */
    int error = conf_send(p.qa, 2, p.a->buf, 8);
    spin_lock(&a->lock);
    a->stuck_ns = 0;
    unsigned int first = look_whether_stuck(a, now);
    unsigned int second = look_whether_stuck(a, now + 200 * CLOCK_NS_PER_US);
    a->stuck_ns = 0;                    /* As lane_took(): it answers. */
    unsigned int third = look_whether_stuck(a, now + CLOCK_NS_PER_MS);
    spin_unlock(&a->lock);
    spin_unlock(&b->lock);
    REQUIRE(!error && first == 100 && second == 200 && third == 100);
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
}

#define LARGE (256u << 10)

/* 'p->a' writes something large, and 'p->b', which has been waiting for it,
 * answers with the like.  Returns whether that is all there when 'p->a' has
 * its completion. */
static bool
write_in_turn(struct conf_pair *p, uint8_t seed)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    const _Atomic uint64_t *end_a = (void *) (p->a->buf + 2 * LARGE - 8);
    const _Atomic uint64_t *end_b = (void *) (p->b->buf + 2 * LARGE - 8);
    const uint64_t end = seed * UINT64_C(0x0101010101010101);
    struct wc wc;

    memset(p->a->buf, seed, LARGE);
    memset(p->b->buf, seed, LARGE);
    if (!poll_until_left(atomic_load(&p->qa->lane))
        || !poll_until_left(atomic_load(&p->qb->lane))
        || conf_write(p->qa, 1, p->a->buf, LARGE, p->b,
                      p->b->buf + LARGE)) {
        return false;
    }
    while (atomic_load(end_b) != end && clock_now_ns() < deadline) {
        cq_poll(p->b->cq, 1, &wc);
    }
    if (conf_write(p->qb, 2, p->b->buf, LARGE, p->a, p->a->buf + LARGE)) {
        return false;
    }
    while (!cq_poll(p->a->cq, 1, &wc) && clock_now_ns() < deadline) {
        continue;
    }
    return atomic_load(end_a) == end;
}

/* Who waits for what the peer writes polls for his last completion, and then
 * looks at his memory only.  So it is not to be in the middle of a message:
 * the thread would be late to take the rest.  That may always interfere, but
 * not each time. */
static void
test_sleep_last_completion_comes_after_writes(void)
{
    unsigned int n_whole = 0;
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    for (uint8_t i = 1; i <= 20; i++) {
        n_whole += write_in_turn(&p, i);
        REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    }
    REQUIRE(n_whole > 0);
}

/* A poller's sleep ends by itself on a silent device, and does not last while
 * a message waits, on the lane or in the CQ. */
static void
test_sleep_doze_ends_for_a_message(void)
{
    enum doze_result result = DOZE_WOKEN;
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 8));
    CONF_WHILE (conf_ms(2000), result == DOZE_WOKEN) {
        result = doze(p.b->cq);
    }
    REQUIRE(result == DOZE_TIMED_OUT);

    /* The progress thread's wake-up counts even before the sleep. */
    atomic_fetch_add(&p.b->device->streams.n_sleepers, 1);
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, 8));
    p.b->deaf = true;
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(stream_set_wait(&p.b->device->streams, (int) conf_ms(2000)));
    REQUIRE(doze(p.b->cq) == DOZE_WOKEN);
}

/* No completion waits for the ACK of an unsignaled request, but it comes,
 * whether the target polls or not. */
static void
test_sleep_unsignaled_is_acknowledged(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;

    opts.sig_all = false;
    REQUIRE(conf_pair_open(&p, &opts));
    for (int i = 0; i < 2; i++) {
        bool is_done = false;

        REQUIRE(conf_roundtrip(&p));
        REQUIRE(poll_until_left(atomic_load(&p.qb->lane)));
        p.b->deaf = i;
        REQUIRE(!conf_post(p.qa,
                           &(struct conf_wr) { .opcode = WR_RDMA_WRITE }));
        CONF_WHILE (conf_ms(2000), !is_done) {
            conf_pump();
            qp_lock(p.qa);
            is_done = p.qa->sq.tail == p.qa->sq.head;
            qp_unlock_idle(p.qa);
        }
        REQUIRE(is_done);
    }
}

const struct conf_case sleep_cases[] = {
    CASE(test_sleep_last_poll_is_acknowledged, ON_ALL),
    CASE(test_sleep_armed_lane_is_served, ON_ALL),
    CASE(test_sleep_rings_as_soon_again, ON_MEMCPY),
    CASE(test_sleep_last_completion_comes_after_writes,
         ON_MEMCPY | NOT_DIRECT),
    CASE(test_sleep_doze_ends_for_a_message, ON_MEMCPY | NOT_DIRECT),
    CASE(test_sleep_doze_ends_for_a_message, ON_TCP),
    CASE(test_sleep_unsignaled_is_acknowledged, ON_SOCKETS),
    { 0 },
};
