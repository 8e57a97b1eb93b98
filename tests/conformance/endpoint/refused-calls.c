/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The kernel, an adapter or the allocator refuses a call that seldom fails.
 * The endpoint must fail or go on, and never sleep for good. */

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>

#include "conformance/harness/conf-vm.h"
#include "conformance/harness/conf.h"
#include "frontend/vm/poller/poller.h"
#include "support/fake-ibverbs/fake.h"

/* Each counts down, and the call that finds 1 fails. */
static _Atomic int n_watches, n_poller_adds;

static bool
is_refused(_Atomic int *n)
{
    return atomic_load(n) > 0 && atomic_fetch_sub(n, 1) == 1;
}

int __real_epoll_ctl(int epoll_fd, int op, int fd, struct epoll_event *);
int __wrap_epoll_ctl(int epoll_fd, int op, int fd, struct epoll_event *);
int __real_poller_add(struct vm_object *, enum poller_kind);
int __wrap_poller_add(struct vm_object *, enum poller_kind);

int
__wrap_epoll_ctl(int epoll_fd, int op, int fd, struct epoll_event *event)
{
    if (op == EPOLL_CTL_ADD && is_refused(&n_watches)) {
        errno = ENOSPC;
        return -1;
    }
    return __real_epoll_ctl(epoll_fd, op, fd, event);
}

int
__wrap_poller_add(struct vm_object *object, enum poller_kind kind)
{
    return kind == POLLER_QP && is_refused(&n_poller_adds)
           ? ENOMEM : __real_poller_add(object, kind);
}

/* A SEND to 'p->b', whose program only waits for events, must complete or
 * fail.  Its threads have gone to sleep before. */
static bool
wakes(struct conf_pair *p)
{
    uint32_t n_events = atomic_load(&p->b->n_events);
    struct wc wc;

    p->b->deaf = true;
    return !conf_recv(p->qb, 1, p->b->buf, 8)
           && !conf_arm(p->b, p->b->cq, false) && conf_quiet(p->a, 30)
           && !conf_send(p->qa, 2, p->a->buf, 8)
           && conf_wait(p->a, &wc, conf_ms(5000))
           && (wc.status
               || conf_until(&p->b->n_events, n_events + 1, conf_ms(2000)));
}

static void
test_refused_watch(void)
{
    bool has_refused = true;

    for (int n = 1; has_refused; n++) {
        struct conf_pair p = { .a = conf_ep_open(0, 4096) };

        p.b = conf_ep_open(1, 4096);
        REQUIRE(p.a && p.b && n < 32);
        atomic_store(&n_watches, n);

        bool ok = conf_pair_more(&p, &p, NULL) && wakes(&p);
        has_refused = !atomic_exchange(&n_watches, 0);
        REQUIRE(ok && (has_refused || n > 1));
        conf_cleanup();
    }
}

static void
test_refused_arming(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(conf_pair_open(&p, NULL) && conf_roundtrip(&p));
    fake_break(FAKE_BREAK_ARM);

    bool ok = wakes(&p);        /* The CQ may have been armed before. */
    ok = ok && wakes(&p);
    fake_break(FAKE_BREAK_NONE);
    REQUIRE(ok && conf_state(p.qa) == QPS_RTS);
}

static void
test_refused_withdrawal_of_rights(void)
{
    const struct qp_attr none = { .access = 0 };
    struct conf_pair p;
    struct wc wc;

    SKIP_ON_REAL_HCA();
    REQUIRE(conf_pair_open(&p, NULL) && conf_roundtrip(&p));
    memset(p.b->buf, 0, 8);
    memset(p.a->buf, 1, 8);
    fake_break(FAKE_BREAK_ACCESS);
    conf_modify(p.qb, &none, QP_ACCESS_FLAGS);
    fake_break(FAKE_BREAK_NONE);
    REQUIRE(conf_state(p.qb) == QPS_ERR);
    REQUIRE(conf_expect_event(p.b, EVENT_QP_FATAL));
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_wait(p.a, &wc, conf_ms(5000)) && wc.status);
    REQUIRE(conf_is_byte(p.b->buf, 8, 0));
}

/* The guest would wait for ever when it drains a QP that nothing watches.
 * So the new worker ends, and the main process starts another. */
static void
test_refused_poller_after_crash(void)
{
    const struct drv_config config = { .ram_size = 1 << 20 };
    struct vm_host *host = NULL;
    struct vm_driver *d = NULL;
    struct drv_pd pd;
    struct drv_cq cq;
    struct drv_qp qp;
    const struct drv_qp_init init = { DRV_QP_RC, &cq, &cq, NULL, 4, 4 };
    int fd = -1;

    bool is_ready = !vm_host_start(fake_agent_dir(conf_agent, 0),
                                   DOORBELLS_AUTO, &host, &fd)
                    && !vm_driver_open(fd, &config, &d)
                    && !vm_driver_create_pd(&d->kernel, &pd)
                    && !vm_driver_create_cq(&d->kernel, 16, &cq)
                    && !vm_driver_create_qp(&pd, &init, &qp);
    atomic_store(&n_poller_adds, 1);
    CU_ASSERT(is_ready && !vm_host_crash(host));
    CU_ASSERT(is_ready && vm_host_wait_for_end(host, conf_ms(2000)));
    CU_ASSERT(!atomic_exchange(&n_poller_adds, 0));
    vm_driver_close(d);
    vm_host_stop(host);
}

const struct conf_case refused_call_cases[] = {
    CASE_NOT_VM(test_refused_watch, ON_STREAM, VM_CALLS_CORE),
    { "test_refused_watch_of_adapter", test_refused_watch, ON_HCA,
      VM_CALLS_CORE, NULL },
    CASE(test_refused_arming, ON_HCA),
    CASE(test_refused_withdrawal_of_rights, ON_HCA),
    CASE(test_refused_poller_after_crash, ON_VM | NOT_RELOADED),
    { },
};
