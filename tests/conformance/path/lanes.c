/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Further lanes of a channel. */

#include <pthread.h>
#include <sched.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "path/channel.h"
#include "verbs/device-private.h"

/* Both ends get what one asks for, up to four; nobody asks in vain for ever
 * where the agent gives none. */
static void
test_lanes_open_at_both_ends(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(conf_count_lanes(p.qa) == 1 && conf_count_lanes(p.qb) == 1);
    fake_agent_set_max_lanes(conf_agent, 2);
    REQUIRE(conf_lanes_become(&p, 2, true));
    pthread_mutex_lock(&p.a->device->mutex);
    struct channel *channel = atomic_load(&p.qa->lane)->owner;
    for (int i = 0; i < 10; i++) {
        channel_lanes_want(p.a->device, channel, clock_now_ns());
    }
    uint64_t every_ns = channel->want_every_ns;
    pthread_mutex_unlock(&p.a->device->mutex);
    REQUIRE(every_ns <= 100 * CLOCK_NS_PER_MS);
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(conf_count_lanes(p.qa) == 2 && conf_count_lanes(p.qb) == 2);
    fake_agent_set_max_lanes(conf_agent, PORT_CHANNEL_MAX_LANES);
    REQUIRE(conf_lanes_become(&p, PORT_CHANNEL_MAX_LANES, true));
    REQUIRE(conf_roundtrip(&p));
}

static size_t
count_allocated(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    size_t n = device->n_lanes + device->n_spare_lanes;
    pthread_mutex_unlock(&device->mutex);
    return n;
}

/* They end with their channel, and can be had anew. */
static void
test_lanes_end_with_their_channel(void)
{
    struct conf_pair p;
    struct qp_attr reset = { .state = QPS_RESET };
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    for (int round = 0; round < 3; round++) {
        REQUIRE(conf_lanes_become(&p, 3, true));
        size_t n_lanes = count_allocated(p.a->device);
        fake_agent_revoke_all(conf_agent);
        uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
        while (conf_state(p.qa) != QPS_ERR
               || conf_state(p.qb) != QPS_ERR) {
            REQUIRE(clock_now_ns() < deadline);
            usleep(1000);
        }
        REQUIRE(!qp_modify(p.qa, &reset, QP_STATE));
        REQUIRE(!qp_modify(p.qb, &reset, QP_STATE));
        REQUIRE(conf_connect(p.qa, 1, p.qb->qpn, NULL));
        REQUIRE(conf_connect(p.qb, 0, p.qa->qpn, NULL));
        REQUIRE(conf_roundtrip(&p));
        REQUIRE(conf_count_lanes(p.qa) == 1);
        REQUIRE(count_allocated(p.a->device) == n_lanes);   /* Used again. */
    }
}

/* A thread that sends on a QP of its own, polls a CQ of its own, and checks
 * what a spinner at the other end would see: WRITEs in order. */
#define MAX_USERS 6

struct user {
    pthread_t thread;
    struct conf_ep *ep, *peer;
    struct cq *cq;
    struct qp *qp;
    struct qp *peer_qp;
    uint64_t *counter;          /* In the peer's buffer. */
    uint64_t *source;
    _Atomic bool stop;
    _Atomic uint64_t n_done;
    _Atomic uint32_t n_bad;
};

static void *
user_main(void *user_)
{
    struct user *u = user_;
    uint64_t posted = 0, done = 0;

    while (!atomic_load(&u->stop) || done < posted) {
        struct wc wc[8];
        while (posted - done < 32 && !atomic_load(&u->stop)) {
            u->source[posted % 32] = posted;
            if (conf_write(u->qp, posted, &u->source[posted % 32], 8,
                           u->peer, u->counter)) {
                break;
            }
            posted++;
        }
        int n = cq_poll(u->cq, 8, wc);
        for (int i = 0; i < n; i++) {
            if (wc[i].status || wc[i].wr_id != done++) {
                atomic_fetch_add(&u->n_bad, 1);
                return NULL;
            }
        }
        atomic_store(&u->n_done, done);
    }
    return NULL;
}

/* Makes 'n' users of one channel between 'a' and 'b', the even ones of which
 * are at 'a', or all if 'one_end'. */
static bool
open_users(struct user *users, unsigned int n, struct conf_ep *a,
           struct conf_ep *b, bool one_end, const uint32_t *tds)
{
    for (unsigned int i = 0; i < n; i++) {
        struct user *u = &users[i];
        memset(u, 0, sizeof *u);
        u->ep = one_end || i % 2 == 0 ? a : b;
        u->peer = u->ep == a ? b : a;
        u->cq = conf_cq(u->ep, 256);
        struct conf_opts opts = conf_default_opts();
        opts.thread_domain = tds ? tds[i] : 0;
        opts.send_cq = opts.recv_cq = u->cq;
        u->qp = u->cq ? conf_qp_create(u->ep, &opts) : NULL;
        opts = conf_default_opts();
        u->peer_qp = conf_qp_create(u->peer, &opts);
        u->source = (uint64_t *) (void *) (u->ep->buf + 4096 * (i + 1));
        u->counter = (uint64_t *) (void *) (u->peer->buf + 65536 + 4096 * i);
        if (!u->qp || !u->peer_qp
            || !conf_connect(u->qp, u->peer->port, u->peer_qp->qpn, NULL)
            || !conf_connect(u->peer_qp, u->ep->port, u->qp->qpn, NULL)) {
            return false;
        }
    }
    return true;
}

/* Binds 'thread' to the 'nth' of the processors that we may use, round and
 * round. */
static void
pin_thread(pthread_t thread, unsigned int nth)
{
    cpu_set_t all, one;

    sched_getaffinity(0, sizeof all, &all);
    nth %= CPU_COUNT(&all);
    CPU_ZERO(&one);
    for (int cpu = 0; !CPU_COUNT(&one); cpu++) {
        if (CPU_ISSET(cpu, &all) && !nth--) {
            CPU_SET(cpu, &one);
        }
    }
    pthread_setaffinity_np(thread, sizeof one, &one);
}

/* The users of an end get different processors.  Those that take turns on one
 * never meet at a lock, and rightly stay on one lane. */
static void
start_users(struct user *users, unsigned int n)
{
    unsigned int n_started[2] = { 0, 0 };

    for (unsigned int i = 0; i < n; i++) {
        pthread_create(&users[i].thread, NULL, user_main, &users[i]);
        pin_thread(users[i].thread, n_started[users[i].ep == users[0].ep]++);
    }
}

static bool
stop_users(struct user *users, unsigned int n)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    bool ok = true;

    for (unsigned int i = 0; i < n; i++) {
        while (!atomic_load(&users[i].n_done) && clock_now_ns() < deadline) {
            usleep(1000);       /* Its turn will come. */
        }
    }
    for (unsigned int i = 0; i < n; i++) {
        atomic_store(&users[i].stop, true);
    }
    for (unsigned int i = 0; i < n; i++) {
        pthread_join(users[i].thread, NULL);
        ok = ok && !atomic_load(&users[i].n_bad)
             && atomic_load(&users[i].n_done)
             && *users[i].counter == atomic_load(&users[i].n_done) - 1;
    }
    return ok;
}

/* Has each user a lane of its own, at both ends the same, and does its CQ
 * poll no other? */
static bool
is_spread(struct user *users, unsigned int n)
{
    unsigned int seen = 0;

    for (unsigned int i = 0; i < n; i++) {
        unsigned int number = conf_lane(users[i].qp);
        const struct cq_lanes *lanes = atomic_load(&users[i].cq->lanes);
        if (number != conf_lane(users[i].peer_qp) || seen & 1u << number
            || conf_is_moving(users[i].qp)
            || atomic_load(&lanes->n) != 1) {
            return false;
        }
        seen |= 1u << number;
    }
    return true;
}

static bool
users_spread(struct user *users, unsigned int n)
{
    uint64_t deadline = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;

    while (!is_spread(users, n)) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        usleep(1000);
    }
    return true;
}

static uint64_t
processor_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (uint64_t) t.tv_sec * 1000000000 + t.tv_nsec;
}

/* Has the process had less than most of two processors since 'begin_ns', when
 * processor_ns() was 'had_ns'?  Its threads then hardly ever meet at a lock,
 * and need not be apart. */
static bool
was_starved(uint64_t begin_ns, uint64_t had_ns)
{
    return processor_ns() - had_ns < (clock_now_ns() - begin_ns) / 4 * 7;
}

static void
spreading(unsigned int n, bool one_end)
{
    static struct user users[MAX_USERS];
    struct conf_ep *a = conf_ep_open(0, 1 << 20);
    struct conf_ep *b = conf_ep_open(1, 1 << 20);
    REQUIRE(a && b && open_users(users, n, a, b, one_end, NULL));
    start_users(users, n);
    uint64_t begin_ns = clock_now_ns(), had_ns = processor_ns();
    bool ok = users_spread(users, n);
    bool starved = was_starved(begin_ns, had_ns);
    REQUIRE(stop_users(users, n));
    SKIP_IF(!ok && starved, "no two free processors");
    REQUIRE(ok);
}

/* Two threads with a QP and a CQ each end up without a common lock. */
static void
test_lanes_two_threads_settle(void)
{
    spreading(2, true);
}

static void
test_lanes_four_threads_settle(void)
{
    spreading(4, true);
}

/* The same where each end has one of them: the other ends' QPs are served by
 * whoever is there. */
static void
test_lanes_threads_at_both_ends(void)
{
    static struct user users[4];
    struct conf_ep *a = conf_ep_open(0, 1 << 20);
    struct conf_ep *b = conf_ep_open(1, 1 << 20);
    REQUIRE(a && b && open_users(users, 4, a, b, false, NULL));
    start_users(users, 4);
    uint64_t begin_ns = clock_now_ns(), had_ns = processor_ns();
    bool ok = false;
    CONF_WHILE (conf_ms(4000), !ok) {
        ok = conf_lane(users[0].qp) != conf_lane(users[2].qp)
             && conf_lane(users[1].qp) != conf_lane(users[3].qp);
        usleep(1000);
    }
    bool starved = was_starved(begin_ns, had_ns);
    REQUIRE(stop_users(users, 4));
    SKIP_IF(!ok && starved, "no two free processors");
    REQUIRE(ok);
}

/* More threads than lanes: nothing is lost, and there are no more lanes. */
static void
test_lanes_more_threads_than_lanes(void)
{
    static struct user users[MAX_USERS];
    struct conf_ep *a = conf_ep_open(0, 1 << 20);
    struct conf_ep *b = conf_ep_open(1, 1 << 20);
    REQUIRE(a && b && open_users(users, MAX_USERS, a, b, true, NULL));
    start_users(users, MAX_USERS);
    usleep(300000);
    REQUIRE(stop_users(users, MAX_USERS));
    REQUIRE(conf_count_lanes(users[0].qp) <= PORT_CHANNEL_MAX_LANES);
}

/* QPs of different thread domains go to different lanes when they connect,
 * without anyone waiting for anyone; those of one domain to the same. */
static void
test_lanes_thread_domains(void)
{
    static const uint32_t tds[] = { 1, 2, 7 };
    static struct user users[3], more[3];
    struct conf_ep *a = conf_ep_open(0, 1 << 20);
    struct conf_ep *b = conf_ep_open(1, 1 << 20);
    REQUIRE(a && b && open_users(users, 3, a, b, true, tds));
    REQUIRE(users_spread(users, 3));
    REQUIRE(open_users(more, 3, a, b, true, tds));
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    for (int i = 0; i < 3; i++) {
        while (conf_lane(more[i].qp) != conf_lane(users[i].qp)) {
            REQUIRE(clock_now_ns() < deadline);
            usleep(1000);
        }
    }
    start_users(users, 3);
    usleep(20000);
    REQUIRE(stop_users(users, 3));
    REQUIRE(is_spread(users, 3));
}

/* One thread alone opens no lane. */
static void
test_lanes_one_thread_needs_one(void)
{
    static struct user users[1];
    struct conf_ep *a = conf_ep_open(0, 1 << 20);
    struct conf_ep *b = conf_ep_open(1, 1 << 20);
    REQUIRE(a && b && open_users(users, 1, a, b, true, NULL));
    start_users(users, 1);
    usleep(200000);
    REQUIRE(stop_users(users, 1));
    REQUIRE(conf_count_lanes(users[0].qp) == 1);
}

const struct conf_case lane_cases[] = {
    CASE(test_lanes_open_at_both_ends, ON_MEMCPY),
    CASE(test_lanes_end_with_their_channel, ON_MEMCPY),
    CASE(test_lanes_two_threads_settle, NOT_LOSSY),
    CASE(test_lanes_four_threads_settle, ON_MEMCPY),
    CASE(test_lanes_threads_at_both_ends, ON_MEMCPY),
    CASE(test_lanes_more_threads_than_lanes, NOT_LOSSY),
    CASE(test_lanes_thread_domains, ON_ALL),
    CASE(test_lanes_one_thread_needs_one, ON_MEMCPY),
    { 0 },
};
