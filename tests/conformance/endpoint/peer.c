/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Peers that are other processes, and die. */

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conformance/harness/conf.h"

#define N_QPS 4
#define N_MARKS 65536

/* What the two processes know of each other. */
struct shared {
    _Atomic uint32_t peer_ready;        /* Peer's QPs have numbers. */
    _Atomic uint32_t ours_ready;
    _Atomic uint32_t connected;
    _Atomic uint32_t executed;          /* Receives that completed. */
    uint32_t peer_qpn[N_QPS], our_qpn[N_QPS];
    uint32_t rkey;
    uint64_t marks[N_MARKS];    /* The peer's region. */
    bool quiet;                 /* The peer posts no receives... */
    bool stop_polling;          /* ...or does not poll after some. */
    bool fork_child;            /* It has a child... */
    _Atomic uint32_t child;     /* ...with this pid. */
};

/* The peer: port 1, N_QPS QPs, receives until it is killed. */
static int
peer_main(void *shared_)
{
    struct shared *s = shared_;
    struct conf_ep *ep = conf_ep_open(1, 4 << 20);
    struct qp *qps[N_QPS];

    for (int i = 0; ep && i < N_QPS; i++) {
        qps[i] = conf_qp_create(ep, NULL);
        if (!qps[i]) {
            return 1;
        }
        s->peer_qpn[i] = qps[i]->qpn;
    }
    if (!ep) {
        return 1;
    }
    struct mr *mr = conf_mr(ep, s->marks, sizeof s->marks,
                            ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE);
    if (!mr) {
        return 1;
    }
    s->rkey = mr->key;
    atomic_store(&s->peer_ready, 1);
    if (!conf_until(&s->ours_ready, 1, conf_ms(2000))) {
        return 2;
    }
    for (int i = 0; i < N_QPS; i++) {
        if (!conf_connect(qps[i], 0, s->our_qpn[i], NULL)) {
            return 3;
        }
        for (uint32_t j = 0; !s->quiet && j < 512; j++) {
            conf_recv(qps[i], j, ep->buf, 4096);
        }
    }
    if (s->fork_child) {
        pid_t pid = fork();
        if (!pid) {
            sleep(60);
            _exit(0);
        }
        atomic_store(&s->child, pid);
    }
    atomic_store(&s->connected, 1);
    for (;;) {
        struct wc wc;
        /* Its clock runs on while it is stopped, for up to 30 s. */
        if (s->stop_polling || !conf_wait(ep, &wc, 120000)) {
            sleep(30);
            return 4;
        }
        atomic_fetch_add(&s->executed, wc.status == WC_SUCCESS);
        for (int i = 0; i < N_QPS; i++) {
            if (wc.qp_num == qps[i]->qpn) {
                conf_recv(qps[i], 0, ep->buf, 4096);
            }
        }
    }
}

/* Our side: port 0, and the peer in a process of its own. */
struct peer {
    struct shared *s;
    pid_t pid;
    struct conf_ep *ep;
    struct qp *qps[N_QPS];
};

/* Connects to a peer whose ways are noted in 'p->s'. */
static bool
peer_connect(struct peer *p)
{
    p->pid = conf_fork(peer_main, p->s);
    p->ep = conf_ep_open(0, 4 << 20);
    if (!p->ep || !conf_until(&p->s->peer_ready, 1, conf_ms(2000))) {
        conf_kill(p->pid);
        return false;
    }
    for (int i = 0; i < N_QPS; i++) {
        p->qps[i] = conf_qp_create(p->ep, NULL);
        p->s->our_qpn[i] = p->qps[i]->qpn;
        if (!conf_connect(p->qps[i], 1, p->s->peer_qpn[i], NULL)) {
            conf_kill(p->pid);
            return false;
        }
    }
    atomic_store(&p->s->ours_ready, 1);
    if (!conf_until(&p->s->connected, 1, conf_ms(2000))) {
        conf_kill(p->pid);
        return false;
    }
    return true;
}

static bool
peer_open(struct peer *p, bool quiet, bool stop_polling)
{
    p->s = conf_shared(sizeof *p->s);
    p->s->quiet = quiet;
    p->s->stop_polling = stop_polling;
    return peer_connect(p);
}

/* Stops the peer, and waits until it is. */
static bool
peer_stop(const struct peer *p)
{
    int status;

    return !kill(p->pid, SIGSTOP)
           && waitpid(p->pid, &status, WUNTRACED) == p->pid
           && WIFSTOPPED(status);
}

static void
test_traffic_between_processes(void)
{
    struct peer p;
    uint32_t done = 0;
    bool ok = true;
    REQUIRE(peer_open(&p, false, false));
    for (uint32_t i = 0; ok && done < 2000; i++) {
        ok = i >= 2000 || !conf_send(p.qps[0], i, p.ep->buf, i % 4096);
        while (ok && done < 2000 && done + (i < 2000 ? 64 : 0) <= i) {
            ok = conf_expect(p.ep, done++, WC_SUCCESS);
        }
    }
    ok = ok && conf_until(&p.s->executed, 2000, conf_ms(1000));
    conf_kill(p.pid);
    REQUIRE(ok);
}

/* The promise: within a second. */
static void
test_killed_peer_fails_outstanding(void)
{
    struct peer p;
    struct wc wc;
    REQUIRE(peer_open(&p, true, false));
    /* QP 0 and 1 have something outstanding, 2 and 3 are idle. */
    for (uint32_t i = 0; i < 10; i++) {
        CU_ASSERT(!conf_send(p.qps[0], i, p.ep->buf, 8));
        CU_ASSERT(!conf_send(p.qps[1], i, p.ep->buf, 100000));
    }
    CU_ASSERT(!conf_recv(p.qps[2], 55, p.ep->buf, 8));
    CU_ASSERT(conf_quiet(p.ep, 20));
    conf_kill(p.pid);
    uint64_t start = clock_now_ns();
    uint32_t n[N_QPS] = { 0 };
    for (int i = 0; i < 20; i++) {
        REQUIRE(conf_wait(p.ep, &wc, conf_ms(1000)));
        int q = wc.qp_num == p.qps[0]->qpn ? 0 : 1;
        REQUIRE(wc.wr_id == n[q]);
        REQUIRE(wc.status == (n[q] ? WC_WR_FLUSH_ERR : WC_RETRY_EXC_ERR));
        n[q]++;
    }
    REQUIRE(clock_now_ns() - start < conf_ms(1000) * CLOCK_NS_PER_MS);
    REQUIRE(conf_quiet(p.ep, 50));
    REQUIRE(conf_state(p.qps[2]) == QPS_RTS);
    REQUIRE(conf_state(p.qps[3]) == QPS_RTS);
    /* Later requests fail as well. */
    REQUIRE(!conf_send(p.qps[2], 1, p.ep->buf, 8));
    REQUIRE(conf_expect(p.ep, 1, WC_RETRY_EXC_ERR));
    REQUIRE(conf_expect(p.ep, 55, WC_WR_FLUSH_ERR));
    REQUIRE(conf_state(p.qps[3]) == QPS_RTS);
}

/* The next run works at once, on the same ports. */
static void
test_killed_peer_is_replaced(void)
{
    struct peer p, q;
    REQUIRE(peer_open(&p, true, false));
    conf_kill(p.pid);
    conf_cleanup();
    REQUIRE(peer_open(&q, false, false));
    CU_ASSERT(!conf_send(q.qps[0], 1, q.ep->buf, 8));
    CU_ASSERT(conf_expect(q.ep, 1, WC_SUCCESS));
    conf_kill(q.pid);
}

/* No SUCCESS for what was not executed: each WRITE leaves its mark in memory
 * that outlives the peer. */
static void
test_killed_peer_no_false_success(void)
{
    for (int round = 0; round < 5; round++) {
        struct peer p;
        struct wc wc;
        uint32_t posted = 0, done = 0;
        bool failed = false;
        REQUIRE(peer_open(&p, true, false));
        uint64_t *marks = (uint64_t *) (void *) p.ep->buf;
        uint64_t kill_at = clock_now_ns() + (1 + round) * CLOCK_NS_PER_MS;
        while (clock_now_ns() < kill_at && posted < N_MARKS - 256) {
            for (int i = 0; i < 200 && posted - done < 250; i++) {
                marks[posted] = posted + 1;
                CU_ASSERT(!conf_post(p.qps[0], &(struct conf_wr) {
                    .wr_id = posted, .opcode = WR_RDMA_WRITE,
                    .flags = WR_SIGNALED, .rkey = p.s->rkey,
                    .sge = { conf_sge(p.ep, &marks[posted], 8) },
                    .n_sge = 1,
                    .remote_addr = (uintptr_t) &p.s->marks[posted] }));
                posted++;
            }
            if (posted - done > 200 && conf_wait(p.ep, &wc, conf_ms(1000))) {
                CU_ASSERT(!wc.status && wc.wr_id == done);
                done++;
            }
        }
        conf_kill(p.pid);
        while (done < posted && conf_wait(p.ep, &wc, conf_ms(1000))) {
            REQUIRE(wc.wr_id == done);
            REQUIRE(!failed || wc.status);
            failed = failed || wc.status;
            if (!wc.status) {
                REQUIRE(p.s->marks[done] == done + 1);
            }
            done++;
        }
        REQUIRE(done == posted);
        conf_cleanup();
    }
}

/* A peer that is stopped executes nothing, however long its ring. */
static void
test_stopped_peer_no_success(void)
{
    struct peer p;
    struct wc wc;
    uint32_t posted = 0;
    REQUIRE(peer_open(&p, true, true));
    while (posted < 10000
           && !conf_send(p.qps[0], posted, p.ep->buf, 40)) {
        posted++;
    }
    CU_ASSERT(posted > 0);
    CU_ASSERT(conf_quiet(p.ep, 100));
    conf_kill(p.pid);
    for (uint32_t i = 0; i < posted; i++) {
        REQUIRE(conf_wait(p.ep, &wc, conf_ms(1000)));
        REQUIRE(wc.status == (i ? WC_WR_FLUSH_ERR : WC_RETRY_EXC_ERR));
    }
}

/* Its ring is full of WRITEs when it is stopped, and so it is killed: none of
 * them was executed, and none may succeed. */
static void
test_full_ring_of_stopped_peer(void)
{
    enum { SIZE = 48, PER_QP = 256 };   /* Two slots of 1024 each. */
    struct peer p;
    struct wc wc;
    uint32_t n_errors[N_QPS] = { 0 };
    REQUIRE(peer_open(&p, true, false));
    bool ok = peer_stop(&p);
    memset(p.ep->buf, 1, SIZE);
    for (int i = 0; ok && i < PER_QP * N_QPS; i++) {
        ok = !conf_post(p.qps[i % N_QPS], &(struct conf_wr) {
            .wr_id = i / N_QPS, .opcode = WR_RDMA_WRITE,
            .flags = WR_SIGNALED, .rkey = p.s->rkey, .n_sge = 1,
            .sge = { conf_sge(p.ep, p.ep->buf, SIZE) },
            .remote_addr = (uintptr_t) p.s->marks + (uint64_t) i * SIZE });
    }
    ok = ok && conf_quiet(p.ep, 200);
    conf_kill(p.pid);
    REQUIRE(ok);
    for (int i = 0; i < PER_QP * N_QPS; i++) {
        int q = 0;
        REQUIRE(conf_wait(p.ep, &wc, conf_ms(1000)));
        while (q < N_QPS - 1 && wc.qp_num != p.qps[q]->qpn) {
            q++;
        }
        REQUIRE(wc.wr_id == n_errors[q]);
        REQUIRE(wc.status == (n_errors[q] ? WC_WR_FLUSH_ERR
                                          : WC_RETRY_EXC_ERR));
        n_errors[q]++;
    }
    REQUIRE(conf_is_byte((uint8_t *) p.s->marks, PER_QP * N_QPS * SIZE, 0));
}

/* A peer that is stopped is slow, not dead: whatever the requests' time-outs
 * and retries, all of them succeed when it goes on, each once. */
static void
test_stopped_peer_goes_on(void)
{
    const uint64_t stop_ms = conf_is_long() ? 30000 : 2000;
    const uint32_t n = 3000;
    uint32_t posted = 0, done = 0;
    struct peer p;
    struct wc wc;
    REQUIRE(peer_open(&p, false, false));
    uint64_t go_on_ns = 0;
    bool ok = true;
    while (ok && done < n) {
        while (posted < n && posted - done < 250
               && !conf_send(p.qps[0], posted, p.ep->buf, posted % 4096)) {
            posted++;
        }
        if (!go_on_ns && done > n / 3) {
            ok = peer_stop(&p);
            go_on_ns = clock_now_ns() + stop_ms * CLOCK_NS_PER_MS;
        } else if (go_on_ns && go_on_ns <= clock_now_ns()) {
            ok = !kill(p.pid, SIGCONT);
            go_on_ns = UINT64_MAX;
        }
        uint64_t wait_ms = go_on_ns && go_on_ns < UINT64_MAX
                           ? 10 : conf_ms(2000);
        if (conf_wait(p.ep, &wc, wait_ms)) {
            ok = ok && !wc.status && wc.wr_id == done++;
        } else {
            ok = ok && wait_ms == 10;
        }
    }
    ok = ok && go_on_ns == UINT64_MAX
         && conf_until(&p.s->executed, n, conf_ms(1000))
         && conf_quiet(p.ep, 20) && atomic_load(&p.s->executed) == n;
    kill(p.pid, SIGCONT);
    conf_kill(p.pid);
    REQUIRE(ok);
}

/* Nobody is there to tell that the peer died. */
static void
test_killed_peer_without_agent(void)
{
    struct peer p;
    REQUIRE(peer_open(&p, true, false));
    CU_ASSERT(!conf_send(p.qps[0], 1, p.ep->buf, 64));
    CU_ASSERT(conf_quiet(p.ep, 20));
    fake_agent_stop(conf_agent);
    conf_kill(p.pid);
    uint64_t start = clock_now_ns();
    bool ok = conf_expect(p.ep, 1, WC_RETRY_EXC_ERR)
              && clock_now_ns() - start < conf_ms(1000) * CLOCK_NS_PER_MS;
    fake_agent_start(conf_agent);
    REQUIRE(ok);
}

/* The peer has a child that it forked, with copies of all its descriptors,
 * which lives on. */
static void
test_killed_parent_while_child_lives(void)
{
    struct peer p = { .s = conf_shared(sizeof *p.s) };
    p.s->quiet = p.s->fork_child = true;
    REQUIRE(peer_connect(&p));
    CU_ASSERT(!conf_send(p.qps[0], 1, p.ep->buf, 64));
    CU_ASSERT(conf_quiet(p.ep, 20));
    conf_kill(p.pid);
    uint64_t start = clock_now_ns();
    bool ok = conf_expect(p.ep, 1, WC_RETRY_EXC_ERR)
              && clock_now_ns() - start < conf_ms(1000) * CLOCK_NS_PER_MS;
    kill((pid_t) atomic_load(&p.s->child), SIGKILL);
    REQUIRE(ok);
}

/* system(3) and the like, which make a child without fork(), beside
 * traffic. */
static void
test_system_beside_traffic(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (int round = 0; round < 5; round++) {
        for (uint32_t i = 0; i < 100; i++) {
            REQUIRE(!conf_write(p.qa, i, p.a->buf, 3000, p.b, p.b->buf));
        }
        int status = system("exit 7");
        REQUIRE(WIFEXITED(status) && WEXITSTATUS(status) == 7);
        for (uint32_t i = 0; i < 100; i++) {
            REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        }
    }
    REQUIRE(fake_agent_n_sessions(conf_agent) == 2);
}

/* A child that did not exec has no devices; ours goes on. */
static int
forked_main(void *pair_)
{
    struct conf_pair *p = pair_;
    struct qp_attr attr = { .state = QPS_ERR };
    struct device_attr device_attr;
    struct mr_extent extent = { p->a->buf, 64 };
    struct mr *mr;
    struct cq *cq;
    struct pd *pd;

    device_get_attr(p->a->device, &device_attr);
    return device_usable(p->a->device)
           || qp_modify(p->qa, &attr, QP_STATE) != EIO
           || qp_destroy(p->qa) != EIO || pd_dealloc(p->a->pd) != EIO
           || mr_reg(p->a->pd, &extent, 1, 0, 0, 0, NULL, &mr) != EIO
           || mr_dereg(p->a->mr) != EIO || cq_destroy(p->a->cq) != EIO
           || cq_create(p->a->device, 1, NULL, NULL, &cq) != EIO
           || cq_resize(p->a->cq, 100) != EIO
           || pd_alloc(p->a->device, NULL, &pd) != EIO;
}

static void
test_fork_without_exec(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t round = 0; round < 5; round++) {
        for (uint32_t i = 0; i < 100; i++) {
            REQUIRE(!conf_write(p.qa, i, p.a->buf, 3000, p.b, p.b->buf));
        }
        pid_t pid = conf_fork(forked_main, &p);
        REQUIRE(conf_exited(pid, conf_ms(2000)));
        for (uint32_t i = 0; i < 100; i++) {
            REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        }
    }
    REQUIRE(fake_agent_n_sessions(conf_agent) == 2);
}

/* Does this process do next to nothing while nothing happens? */
static bool
is_idle(void)
{
    struct timespec from, to;

    usleep(20000);
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &from);
    usleep(100000);
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &to);
    return (to.tv_sec - from.tv_sec) * 1000000000
           + (to.tv_nsec - from.tv_nsec) < 50000000;
}

static int
sleeping_main(void *unused)
{
    (void) unused;
    usleep(2000000);
    return 0;
}

/* The child's copies of descriptors keep nothing alive. */
static void
test_killed_peer_while_child_lives(void)
{
    struct peer p;
    REQUIRE(peer_open(&p, false, false));
    pid_t child = conf_fork(sleeping_main, NULL);
    conf_kill(p.pid);
    bool ok = !conf_send(p.qps[0], 1, p.ep->buf, 64)
              && conf_expect(p.ep, 1, WC_RETRY_EXC_ERR) && is_idle();
    conf_kill(child);
    CU_ASSERT(ok);
}

/* It lives, but closed its device, and nobody is there to tell us. */
static void
test_peer_hangs_up_without_agent(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    p.b->deaf = true;
    fake_agent_stop(conf_agent);
    conf_ep_close(p.b);
    bool ok = !conf_send(p.qa, 1, p.a->buf, 64)
              && conf_expect(p.a, 1, WC_RETRY_EXC_ERR);
    usleep(300000);             /* What is tried again and again slows down. */
    ok = ok && is_idle();
    fake_agent_start(conf_agent);
    CU_ASSERT(ok);
}

const struct conf_case peer_cases[] = {
    CASE(test_traffic_between_processes, IN_PROCESSES),
    CASE(test_killed_peer_fails_outstanding, IN_PROCESSES),
    CASE(test_killed_peer_is_replaced, IN_PROCESSES),
    CASE(test_killed_peer_no_false_success, IN_PROCESSES),
    CASE(test_stopped_peer_no_success, IN_PROCESSES),
    CASE(test_full_ring_of_stopped_peer, IN_PROCESSES_ONCE | NOT_RELOADED),
    CASE(test_stopped_peer_goes_on, IN_PROCESSES_ONCE),
    CASE(test_killed_peer_without_agent, IN_PROCESSES_ONCE | NOT_RELOADED),
    CASE_NOT_VM(test_killed_parent_while_child_lives, IN_PROCESSES_ONCE,
                "it is about a program that forks"),
    CASE_NOT_VM(test_system_beside_traffic, IN_PROCESSES_ONCE,
                "it is about a program that forks"),
    CASE_NOT_VM(test_fork_without_exec, IN_PROCESSES,
                "it is about a program that forks"),
    CASE(test_killed_peer_while_child_lives, IN_PROCESSES),
    CASE(test_peer_hangs_up_without_agent, NOT_HCA | NOT_LOSSY | NOT_RELOADED),
    { 0 },
};
