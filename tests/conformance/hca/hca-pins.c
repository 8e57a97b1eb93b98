/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A port may pin so much memory, all its processes together: see
 * lib/wire/pins.h. */

#include "conformance/harness/conf.h"
#include "conformance/verbs/ud.h"

#include <stdlib.h>
#include <unistd.h>

#include "support/fake-ibverbs/fake.h"
#include "verbs/device-private.h"

/* Room for the region of one endpoint, which has 4 MiB, not for two. */
#define LIMIT (6 << 20)

/* Does a new pair of the endpoints of 'p', in '*q', work by 'path'? */
static bool
join_by(const struct conf_pair *p, struct conf_pair *q, enum port_path path)
{
    struct conf_opts opts = conf_default_opts();

    opts.timeout = 0;           /* It may take a while to get to tcp. */
    return conf_pair_more(p, q, &opts) && conf_roundtrip(q)
           && conf_path(q->qa) == path;
}

static bool
more_by(const struct conf_pair *p, enum port_path path)
{
    struct conf_pair q;

    return join_by(p, &q, path);
}

/* The same with endpoints of both ports, which are opened. */
static bool
open_by(struct conf_pair *p, enum port_path path)
{
    *p = (struct conf_pair) { .a = conf_ep_open(0, 4 << 20) };
    p->b = conf_ep_open(1, 4 << 20);
    return p->a && p->b && join_by(p, p, path);
}

/* Does 'count', of the agent, become 'n' in time? */
static bool
comes_to(unsigned int (*count)(struct fake_agent *), unsigned int n)
{
    CONF_WHILE (conf_ms(2000), count(conf_agent) != n) {
        conf_pump();
        usleep(100);
    }
    return count(conf_agent) == n;
}

#if !defined(ONE_MAPPING) && !defined(__SANITIZE_THREAD__)
/* Has memory pinned until it is killed. */
static int
pin_for_ever(void *ready)
{
    struct conf_pair p;

    if (!open_by(&p, PORT_PATH_HCA)) {
        return 1;
    }
    atomic_store((_Atomic uint32_t *) ready, 1);
    for (;;) {
        pause();
    }
}

/* What a process has pinned others cannot, until it is killed. */
static void
test_pins_of_a_process_that_is_killed(void)
{
    _Atomic uint32_t *ready = conf_shared(sizeof *ready);
    struct conf_pair p;

    REQUIRE(ready);
    fake_agent_set_max_pinned(conf_agent, LIMIT);
    pid_t pid = conf_fork(pin_for_ever, ready);
    bool refused = conf_until(ready, 1, conf_ms(2000))
                   && open_by(&p, PORT_PATH_TCP) && more_by(&p, PORT_PATH_TCP);
    conf_kill(pid);
    REQUIRE(refused);
    REQUIRE(comes_to(fake_agent_n_sessions, 2));
    REQUIRE(more_by(&p, PORT_PATH_HCA));
}
#endif

/* The same of endpoints that are closed.  What took tcp stays there. */
static void
test_pins_are_given_back(void)
{
    struct conf_pair p, q;

    fake_agent_set_max_pinned(conf_agent, LIMIT);
    REQUIRE(open_by(&p, PORT_PATH_HCA));
    REQUIRE(open_by(&q, PORT_PATH_TCP));
    REQUIRE(more_by(&p, PORT_PATH_HCA));        /* Nothing new is pinned. */
    conf_ep_close(p.a);
    conf_ep_close(p.b);
    REQUIRE(more_by(&q, PORT_PATH_HCA));
    REQUIRE(conf_path(q.qa) == PORT_PATH_TCP && conf_roundtrip(&q));
}

/* Who runs hears that the port may have more, or less. */
static void
test_pins_of_another_limit(void)
{
    struct conf_pair p, q;

    fake_agent_set_max_pinned(conf_agent, LIMIT);
    REQUIRE(open_by(&p, PORT_PATH_HCA));
    REQUIRE(open_by(&q, PORT_PATH_TCP));
    fake_agent_set_max_pinned(conf_agent, 2 * LIMIT);
    REQUIRE(more_by(&q, PORT_PATH_HCA));
    fake_agent_set_max_pinned(conf_agent, LIMIT);
    REQUIRE(more_by(&q, PORT_PATH_HCA));        /* Nothing new is pinned. */
    REQUIRE(open_by(&q, PORT_PATH_TCP));
}

/* What the device refuses counts for nobody. */
static void
test_pins_of_what_the_device_refuses(void)
{
    struct conf_pair p, q;

    SKIP_ON_REAL_HCA();
    fake_agent_set_max_pinned(conf_agent, LIMIT);
    fake_break(FAKE_BREAK_REG_MR);
    REQUIRE(open_by(&p, PORT_PATH_TCP));
    fake_break(FAKE_BREAK_NONE);
    REQUIRE(open_by(&q, PORT_PATH_HCA));
}

/* An agent's successor lets nobody have what others had before. */
static void
test_pins_after_an_agents_restart(void)
{
    struct conf_pair p, q;

    fake_agent_set_max_pinned(conf_agent, LIMIT);
    REQUIRE(open_by(&p, PORT_PATH_HCA));
    unsigned int before = fake_agent_n_resumed(conf_agent);
    fake_agent_stop(conf_agent);
    fake_agent_start(conf_agent);
    /* QP, CQ, MR, a channel. */
    REQUIRE(comes_to(fake_agent_n_resumed, before + 2 * 4));
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(open_by(&q, PORT_PATH_TCP));
    conf_ep_close(p.a);
    conf_ep_close(p.b);
    REQUIRE(more_by(&q, PORT_PATH_HCA));
}

/* In native mode UD QPs have buffers on the device: they count, too. */
static void
test_pins_of_datagrams(void)
{
    struct fake_counts before, after;

    SKIP_ON_REAL_HCA();
    fake_agent_set_native(conf_agent, true);
    before = fake_count();
    struct conf_ep *a = conf_ep_open(0, 4096);
    REQUIRE(a && ud_qp(a, NULL, 1));
    after = fake_count();
    conf_ep_close(a);

    /* Room for one such endpoint, and for half of another. */
    uint64_t size = after.pinned - before.pinned;
    fake_agent_set_max_pinned(conf_agent, size + size / 2);
    a = conf_ep_open(0, 4096);
    struct conf_ep *b = conf_ep_open(0, 4096);
    REQUIRE(a && b && ud_qp(a, NULL, 1));
    REQUIRE(!ud_qp(b, NULL, 1));
    conf_ep_close(a);
    REQUIRE(ud_qp(b, NULL, 1));
}

/* When a process's post of a list of receives returns, the device has them
 * all, though each is in a region that is new to it. */
static void
test_pins_of_a_list_of_receives(void)
{
    const size_t size = 4096;
    struct mr *mrs[6];
    const size_t n = sizeof mrs / sizeof mrs[0];
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    opts.rnr_retry = 0;
    REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
    conf_fill(p.a->buf, n * size, 9);

    for (size_t i = 0; i < n; i++) {
        mrs[i] = conf_mr(p.b, p.b->buf + i * size, size, ACCESS_LOCAL_WRITE);
        REQUIRE(mrs[i]);
    }
    fake_set_delay(5);
    spin_lock(&p.qb->rq->lock);
    for (size_t i = 0; i < n; i++) {
        struct rwqe *wqe = rq_next_to_post(p.qb->rq);

        *wqe = (struct rwqe) { .wr_id = i, .n_sge = 1, .length = size };
        wqe->sge[0] = (struct sge) { mrs[i]->iova, size, mrs[i]->key };
        rq_commit(p.qb->rq);
    }
    spin_unlock(&p.qb->rq->lock);
    rq_posted(p.qb);
    for (size_t i = 0; i < n; i++) {
        CU_ASSERT(!conf_send(p.qa, i, p.a->buf + i * size, size));
    }
    fake_set_delay(0);
    for (size_t i = 0; i < n; i++) {
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS)
                && conf_expect(p.b, i, WC_SUCCESS));
    }
    CU_ASSERT(conf_is_filled(p.b->buf, n * size, 9));
}

const struct conf_case hca_pin_cases[] = {
#if !defined(ONE_MAPPING) && !defined(__SANITIZE_THREAD__)
    CASE(test_pins_of_a_process_that_is_killed, ON_HCA),
#endif
    CASE(test_pins_are_given_back, ON_HCA),
    CASE(test_pins_of_another_limit, ON_HCA),
    CASE(test_pins_of_what_the_device_refuses, ON_HCA),
    CASE(test_pins_after_an_agents_restart, ON_HCA),
    CASE(test_pins_of_datagrams, ON_HCA),
    CASE(test_pins_of_a_list_of_receives, ON_HCA),
    { 0 },
};
