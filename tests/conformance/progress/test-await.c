/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Who sleeps in ibv_get_cq_event() serves his lanes himself
 * (progress/await.h), and may be woken, interrupted, cancelled or joined by
 * others as if he only read the channel's descriptor.
 *
 * Through the front end, over shared memory and over TCP with small
 * buffers. */

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/syscall.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "conformance/harness/hca-ends.h"
#include "support/cunit-run.h"
#include "support/fake-agent/fake-agent.h"
#include "support/fake-ibverbs/fake.h"

#undef ibv_ack_cq_events
#undef ibv_create_comp_channel
#undef ibv_create_cq
#undef ibv_destroy_comp_channel
#undef ibv_destroy_cq
#undef ibv_destroy_qp
#undef ibv_get_cq_event
#undef ibv_modify_qp
void ibv_ack_cq_events(struct ibv_cq *, unsigned int);
struct ibv_comp_channel *ibv_create_comp_channel(struct ibv_context *);
struct ibv_cq *ibv_create_cq(struct ibv_context *, int, void *,
                             struct ibv_comp_channel *, int);
int ibv_destroy_comp_channel(struct ibv_comp_channel *);
int ibv_destroy_cq(struct ibv_cq *);
int ibv_destroy_qp(struct ibv_qp *);
int ibv_get_cq_event(struct ibv_comp_channel *, struct ibv_cq **, void **);
int ibv_modify_qp(struct ibv_qp *, struct ibv_qp_attr *, int);

#define N_ROUNDS 2000
#define N_LARGE 200
#define N_BEFORE 100
#define SIZE 8192               /* Half of an end's buffer. */
#define A_WHILE_US 20000        /* In which a thread has fallen asleep. */

static struct hca_end ends[2];
static pthread_barrier_t left;

/* Both ends of a QP pair, each with a channel. */
struct sleepers {
    struct ibv_comp_channel *channel[2];
    struct ibv_cq *cq[2];
    struct ibv_qp *qp[2];
};

static void
open_sleepers(struct sleepers *s)
{
    for (int i = 0; i < 2; i++) {
        s->channel[i] = ibv_create_comp_channel(ends[i].context);
        CU_ASSERT_PTR_NOT_NULL_FATAL(s->channel[i]);
        s->cq[i] = ibv_create_cq(ends[i].context, 64, NULL, s->channel[i], 0);
        CU_ASSERT_PTR_NOT_NULL_FATAL(s->cq[i]);
        s->qp[i] = hca_end_add_qp(&ends[i], s->cq[i], 0);
    }
    hca_ends_connect(s->qp[0], s->qp[1]);
}

static void
close_sleepers(struct sleepers *s)
{
    for (int i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL(ibv_destroy_qp(s->qp[i]), 0);
        CU_ASSERT_EQUAL(ibv_destroy_cq(s->cq[i]), 0);
        CU_ASSERT_EQUAL(ibv_destroy_comp_channel(s->channel[i]), 0);
    }
}

/* Posts a receive for 'size' bytes to the second half of end 'i''s buffer. */
static int
post_recv(struct sleepers *s, int i, uint32_t size)
{
    struct ibv_sge sge = { (uintptr_t) (ends[i].buf + SIZE), size,
                           ends[i].mr->lkey };
    struct ibv_recv_wr *bad, wr = { .sg_list = &sge, .num_sge = 1 };
    return ibv_post_recv(s->qp[i], &wr, &bad);
}

/* Sends the first 'size' bytes of end 'i''s buffer. */
static int
post_send(struct sleepers *s, int i, uint32_t size, unsigned int flags)
{
    struct ibv_sge sge = { (uintptr_t) ends[i].buf, size, ends[i].mr->lkey };
    struct ibv_send_wr *bad, wr = { .opcode = IBV_WR_SEND,
                                    .send_flags = flags, .sg_list = &sge,
                                    .num_sge = 1 };
    return ibv_post_send(s->qp[i], &wr, &bad);
}

/* Takes a completion of end 'i', asleep until there is one.  Returns its
 * status, or -1 if the event did not come. */
static int
sleep_for_one(struct sleepers *s, int i)
{
    struct ibv_wc wc;

    while (!ibv_poll_cq(s->cq[i], 1, &wc)) {
        struct ibv_cq *fired;
        void *aux;
        if (ibv_req_notify_cq(s->cq[i], 0)) {
            return -1;
        }
        if (ibv_poll_cq(s->cq[i], 1, &wc)) {
            break;              /* The event is for later. */
        }
        if (ibv_get_cq_event(s->channel[i], &fired, &aux)
            || fired != s->cq[i]) {
            return -1;
        }
        ibv_ack_cq_events(fired, 1);
    }
    return wc.status;
}

/* The sizes of messages in turn: what is whole at once, and what is not. */
static uint32_t
size_of(int round)
{
    static const uint32_t sizes[] = { 8, 272, 4096, SIZE };
    return sizes[round % 4];
}

/* Answers each message with what was in it. */
static void *
echo_main(void *s_)
{
    struct sleepers *s = s_;
    intptr_t n_failed = 0;

    for (int i = 0; i < N_ROUNDS; i++) {
        n_failed += sleep_for_one(s, 1) != IBV_WC_SUCCESS;
        memcpy(ends[1].buf, ends[1].buf + SIZE, SIZE);
        n_failed += post_recv(s, 1, SIZE) != 0;
        n_failed += post_send(s, 1, size_of(i), 0) != 0;
    }
    return (void *) n_failed;
}

/* Two threads that sleep for each other. */
static void
test_await_echo(void)
{
    struct sleepers s;
    pthread_t thread;
    void *n_failed;

    open_sleepers(&s);
    CU_ASSERT_EQUAL(post_recv(&s, 1, SIZE), 0);
    CU_ASSERT_EQUAL_FATAL(pthread_create(&thread, NULL, echo_main, &s), 0);
    for (int i = 0; i < N_ROUNDS; i++) {
        uint32_t size = size_of(i);
        memset(ends[0].buf, i, size);
        CU_ASSERT_EQUAL(post_recv(&s, 0, SIZE), 0);
        CU_ASSERT_EQUAL(post_send(&s, 0, size, 0), 0);
        CU_ASSERT_EQUAL_FATAL(sleep_for_one(&s, 0), IBV_WC_SUCCESS);
        CU_ASSERT_EQUAL(memcmp(ends[0].buf + SIZE, ends[0].buf, size), 0);
        if (i % 500 == 0) {
            usleep(A_WHILE_US);         /* The background thread takes over. */
        }
    }
    pthread_join(thread, &n_failed);
    CU_ASSERT_PTR_NULL(n_failed);
    close_sleepers(&s);
}

/* Takes what comes for end 1. */
static void *
take_main(void *s_)
{
    struct sleepers *s = s_;
    intptr_t n_failed = 0;

    for (int i = 0; i < N_ROUNDS; i++) {
        n_failed += sleep_for_one(s, 1) != IBV_WC_SUCCESS;
        n_failed += post_recv(s, 1, SIZE) != 0;
    }
    return (void *) n_failed;
}

/* Two threads that sleep over one lane, each for a CQ and channel of its
 * own. */
static void
test_await_two_threads(void)
{
    struct sleepers s[2];
    pthread_t threads[2];

    for (int i = 0; i < 2; i++) {
        open_sleepers(&s[i]);
        for (int j = 0; j < HCA_ENDS_DEPTH; j++) {
            CU_ASSERT_EQUAL(post_recv(&s[i], 1, SIZE), 0);
        }
        CU_ASSERT_EQUAL_FATAL(pthread_create(&threads[i], NULL, take_main,
                                             &s[i]), 0);
    }
    for (int n = 0; n < N_ROUNDS; n++) {
        for (int i = 0; i < 2; i++) {
            CU_ASSERT_EQUAL(post_send(&s[i], 0, 8, IBV_SEND_SIGNALED), 0);
        }
        for (int i = 0; i < 2; i++) {
            CU_ASSERT_EQUAL_FATAL(sleep_for_one(&s[i], 0), IBV_WC_SUCCESS);
        }
    }
    for (int i = 0; i < 2; i++) {
        void *n_failed;
        pthread_join(threads[i], &n_failed);
        CU_ASSERT_PTR_NULL(n_failed);
        close_sleepers(&s[i]);
    }
}

/* Who went on sleeping, event after event, and then does something else, still
 * answers peers that read his memory. */
static void *
leave_main(void *s_)
{
    struct sleepers *s = s_;
    intptr_t n_failed = 0;

    for (int i = 0; i < N_BEFORE; i++) {
        n_failed += sleep_for_one(s, 1) != IBV_WC_SUCCESS;
        n_failed += ibv_req_notify_cq(s->cq[1], 0) != 0;
        n_failed += post_recv(s, 1, SIZE) != 0;
        n_failed += post_send(s, 1, 8, 0) != 0;
    }
    pthread_barrier_wait(&left);
    pthread_barrier_wait(&left);        /* Elsewhere. */
    return (void *) n_failed;
}

static void
test_await_absent(void)
{
    struct ibv_sge sge = { (uintptr_t) ends[0].buf, 8, ends[0].mr->lkey };
    struct ibv_send_wr *bad, wr = {
        .opcode = IBV_WR_RDMA_READ, .send_flags = IBV_SEND_SIGNALED,
        .sg_list = &sge, .num_sge = 1,
        .wr.rdma = { (uintptr_t) ends[1].buf, ends[1].mr->rkey } };
    struct sleepers s;
    pthread_t thread;
    void *n_failed;

    open_sleepers(&s);
    pthread_barrier_init(&left, NULL, 2);
    CU_ASSERT_EQUAL(post_recv(&s, 1, SIZE), 0);
    CU_ASSERT_EQUAL_FATAL(pthread_create(&thread, NULL, leave_main, &s), 0);
    for (int i = 0; i < N_BEFORE; i++) {
        CU_ASSERT_EQUAL(post_recv(&s, 0, SIZE), 0);
        CU_ASSERT_EQUAL(post_send(&s, 0, 8, 0), 0);
        CU_ASSERT_EQUAL_FATAL(sleep_for_one(&s, 0), IBV_WC_SUCCESS);
    }
    pthread_barrier_wait(&left);
    for (int i = 0; i < 10; i++) {
        memset(ends[1].buf, i, 8);
        CU_ASSERT_EQUAL(ibv_post_send(s.qp[0], &wr, &bad), 0);
        CU_ASSERT_EQUAL_FATAL(sleep_for_one(&s, 0), IBV_WC_SUCCESS);
        CU_ASSERT_EQUAL(ends[0].buf[7], i);
        usleep(i * 200);
    }
    pthread_barrier_wait(&left);
    pthread_join(thread, &n_failed);
    CU_ASSERT_PTR_NULL(n_failed);
    pthread_barrier_destroy(&left);
    close_sleepers(&s);
}

/* A thread that waits for an event of end 1. */
struct waiter {
    struct sleepers *s;
    pthread_t thread;
    _Atomic int error;          /* -1: it waits. */
    _Atomic pid_t tid;          /* Set just before it waits. */
};

static void *
wait_main(void *w_)
{
    struct waiter *w = w_;
    struct ibv_cq *fired;
    void *aux;

    atomic_store(&w->tid, gettid());
    int error = ibv_get_cq_event(w->s->channel[1], &fired, &aux) ? errno : 0;
    if (!error) {
        ibv_ack_cq_events(fired, 1);
    }
    atomic_store(&w->error, error);
    return NULL;
}

/* Waits until 'w' has returned or sleeps in read(), or, if 'early' is true, in
 * ppoll(). */
static void
wait_until_asleep(struct waiter *w, bool early)
{
    for (int i = 0; atomic_load(&w->error) == -1; i++) {
        char path[64], line[32] = "";

        CU_ASSERT_FATAL(i < 1000000);
        snprintf(path, sizeof path, "/proc/self/task/%d/syscall",
                 atomic_load(&w->tid));
        FILE *file = fopen(path, "re");
        if (file) {
            bool asleep = fgets(line, sizeof line, file) && line[0] != 'r';
            long int call = strtol(line, NULL, 10);

            fclose(file);
            if (asleep && (call == SYS_read || (early && call == SYS_ppoll))) {
                return;
            }
        }
        usleep(50);
    }
}

/* Starts a thread that falls asleep over the CQ, which is armed. */
static void
start_waiter(struct waiter *w, struct sleepers *s)
{
    w->s = s;
    atomic_store(&w->error, -1);
    atomic_store(&w->tid, 0);
    CU_ASSERT_EQUAL(ibv_req_notify_cq(s->cq[1], 0), 0);
    CU_ASSERT_EQUAL_FATAL(pthread_create(&w->thread, NULL, wait_main, w), 0);
    wait_until_asleep(w, false);
    CU_ASSERT_EQUAL(atomic_load(&w->error), -1);
}

/* Is an event there to be read? */
static int
is_readable(struct ibv_comp_channel *channel, int timeout_ms)
{
    struct pollfd fd = { .fd = channel->fd, .events = POLLIN };
    return poll(&fd, 1, timeout_ms);
}

/* What comes from another side than the wire wakes him, too. */
static void
test_await_other_events(void)
{
    struct ibv_qp_attr attr = { .qp_state = IBV_QPS_ERR };
    struct sleepers s;
    struct waiter w;
    struct ibv_wc wc;

    open_sleepers(&s);
    CU_ASSERT_EQUAL(post_recv(&s, 1, SIZE), 0);
    start_waiter(&w, &s);
    CU_ASSERT_EQUAL(ibv_modify_qp(s.qp[1], &attr, IBV_QP_STATE), 0);
    pthread_join(w.thread, NULL);
    CU_ASSERT_EQUAL(atomic_load(&w.error), 0);
    CU_ASSERT_EQUAL(ibv_poll_cq(s.cq[1], 1, &wc), 1);
    CU_ASSERT_EQUAL(wc.status, IBV_WC_WR_FLUSH_ERR);
    CU_ASSERT_EQUAL(is_readable(s.channel[1], 0), 0);
    close_sleepers(&s);
}

static void
handle_signal(int number)
{
    (void) number;
}

/* A signal interrupts him, or not, as its handler's flags say. */
static void
test_await_signals(void)
{
    struct sleepers s;
    struct waiter w;

    open_sleepers(&s);
    for (int i = 0; i < 2; i++) {
        struct sigaction old, action = { .sa_handler = handle_signal,
                                         .sa_flags = i ? 0 : SA_RESTART };
        CU_ASSERT_EQUAL(sigaction(SIGUSR1, &action, &old), 0);
        start_waiter(&w, &s);
        pthread_kill(w.thread, SIGUSR1);
        if (!i) {
            usleep(A_WHILE_US);
            CU_ASSERT_EQUAL(atomic_load(&w.error), -1);
            CU_ASSERT_EQUAL(post_recv(&s, 1, SIZE), 0);
            CU_ASSERT_EQUAL(post_send(&s, 0, 8, 0), 0);
        }
        pthread_join(w.thread, NULL);
        CU_ASSERT_EQUAL(atomic_load(&w.error), i ? EINTR : 0);
        CU_ASSERT_EQUAL(sigaction(SIGUSR1, &old, NULL), 0);
    }
    close_sleepers(&s);
}

static _Atomic int n_handled;

static void
count_signal(int number)
{
    (void) number;
    atomic_fetch_add(&n_handled, 1);
}

static void
set_handler(int number, int flags)
{
    struct sigaction action = { .sa_handler = count_signal,
                                .sa_flags = flags };

    CU_ASSERT_EQUAL(sigaction(number, &action, NULL), 0);
}

/* The handler that ran decides, early and late in a wait: not the other
 * handlers, not its earlier flags, and not its absence afterwards. */
static void
test_await_handler_decides(void)
{
    static const int flags[] = { SA_RESTART, 0, SA_RESTART | SA_RESETHAND,
                                 SA_RESETHAND };
    struct sleepers s;
    struct ibv_wc wc;

    open_sleepers(&s);
    for (int i = 0; i < 8; i++) {
        struct waiter w = { .s = &s, .error = -1 };
        int other = ~flags[i / 2] & SA_RESTART;

        set_handler(SIGUSR1, other);
        set_handler(SIGUSR2, other);
        atomic_store(&n_handled, 0);
        CU_ASSERT_EQUAL(ibv_req_notify_cq(s.cq[1], 0), 0);
        CU_ASSERT_FATAL(!pthread_create(&w.thread, NULL, wait_main, &w));
        wait_until_asleep(&w, i % 2);
        set_handler(SIGUSR1, flags[i / 2]);
        pthread_kill(w.thread, SIGUSR1);
        for (int j = 0; !atomic_load(&n_handled); j++) {
            CU_ASSERT_FATAL(j < 1000000);
            usleep(50);
        }
        wait_until_asleep(&w, false);
        if (atomic_load(&w.error) == -1) {
            CU_ASSERT_EQUAL(post_recv(&s, 1, SIZE), 0);
            CU_ASSERT_EQUAL(post_send(&s, 0, 8, 0), 0);
        }
        pthread_join(w.thread, NULL);
        CU_ASSERT_EQUAL(atomic_load(&w.error), other ? EINTR : 0);
        CU_ASSERT_EQUAL(ibv_poll_cq(s.cq[1], 1, &wc), !other);
    }
    signal(SIGUSR1, SIG_DFL);
    signal(SIGUSR2, SIG_DFL);
    close_sleepers(&s);
}

/* One is heard, too, by a thread that is kept busy by its peer. */
static void
test_await_busy_signal(void)
{
    const struct sigaction action = { .sa_handler = handle_signal };
    struct ibv_sge sge = { (uintptr_t) ends[0].buf, SIZE, ends[0].mr->lkey };
    struct ibv_send_wr *bad, wr = {
        .opcode = IBV_WR_RDMA_WRITE, .send_flags = IBV_SEND_SIGNALED,
        .sg_list = &sge, .num_sge = 1,
        .wr.rdma = { (uintptr_t) ends[1].buf, ends[1].mr->rkey } };
    struct sigaction old;
    struct sleepers s;
    struct waiter w;

    open_sleepers(&s);
    CU_ASSERT_EQUAL(sigaction(SIGUSR1, &action, &old), 0);
    start_waiter(&w, &s);
    for (int i = 0; i < N_ROUNDS || atomic_load(&w.error) == -1; i++) {
        if (i == N_ROUNDS / 2) {
            pthread_kill(w.thread, SIGUSR1);
        }
        CU_ASSERT_FATAL(i < 100 * N_ROUNDS);
        CU_ASSERT_EQUAL(ibv_post_send(s.qp[0], &wr, &bad), 0);
        CU_ASSERT_EQUAL_FATAL(sleep_for_one(&s, 0), IBV_WC_SUCCESS);
    }
    pthread_join(w.thread, NULL);
    CU_ASSERT_EQUAL(atomic_load(&w.error), EINTR);
    CU_ASSERT_EQUAL(sigaction(SIGUSR1, &old, NULL), 0);
    close_sleepers(&s);
}

#ifndef __SANITIZE_ADDRESS__
/* He may be cancelled; others are woken as before.  A descriptor that does not
 * block says so. */
static void
test_await_cancelled(void)
{
    struct sleepers s;
    struct waiter w;
    struct ibv_cq *fired;
    void *aux;

    open_sleepers(&s);
    start_waiter(&w, &s);
    CU_ASSERT_EQUAL(pthread_cancel(w.thread), 0);
    CU_ASSERT_EQUAL(pthread_join(w.thread, NULL), 0);
    int flags = fcntl(s.channel[1]->fd, F_GETFL);
    CU_ASSERT_EQUAL(fcntl(s.channel[1]->fd, F_SETFL, flags | O_NONBLOCK), 0);
    CU_ASSERT_EQUAL(ibv_get_cq_event(s.channel[1], &fired, &aux), -1);
    CU_ASSERT_EQUAL(errno, EAGAIN);

    CU_ASSERT_EQUAL(post_recv(&s, 1, SIZE), 0);
    CU_ASSERT_EQUAL(post_send(&s, 0, 8, 0), 0);
    CU_ASSERT_EQUAL(is_readable(s.channel[1], 10000), 1);
    CU_ASSERT_EQUAL(ibv_get_cq_event(s.channel[1], &fired, &aux), 0);
    ibv_ack_cq_events(fired, 1);
    CU_ASSERT_EQUAL(is_readable(s.channel[1], 0), 0);
    close_sleepers(&s);
}

#endif

/* What others post on his lane goes out while he sleeps, also where there was
 * no room for it at first. */
static void
test_await_others_post(void)
{
    struct ibv_cq *sent = ibv_create_cq(ends[1].context, 64, NULL, NULL, 0);
    struct sleepers s;
    struct waiter w;
    struct ibv_wc wc;

    open_sleepers(&s);
    CU_ASSERT_EQUAL(ibv_destroy_qp(s.qp[1]), 0);
    s.qp[1] = hca_end_add_qp_cqs(&ends[1], sent, s.cq[1], 0);
    CU_ASSERT_EQUAL(ibv_destroy_qp(s.qp[0]), 0);
    s.qp[0] = hca_end_add_qp(&ends[0], s.cq[0], 0);
    hca_ends_connect(s.qp[0], s.qp[1]);
    start_waiter(&w, &s);
    for (int i = 0; i < N_LARGE; i++) {
        memset(ends[1].buf, i, SIZE);
        for (int j = 0; j < HCA_ENDS_DEPTH; j++) {
            bool last = j == HCA_ENDS_DEPTH - 1;
            CU_ASSERT_EQUAL(post_recv(&s, 0, SIZE), 0);
            CU_ASSERT_EQUAL(post_send(&s, 1, SIZE,
                                      last ? IBV_SEND_SIGNALED : 0), 0);
        }
        for (int j = 0; j < HCA_ENDS_DEPTH; j++) {
            CU_ASSERT_EQUAL_FATAL(sleep_for_one(&s, 0), IBV_WC_SUCCESS);
        }
        CU_ASSERT_EQUAL(ends[0].buf[2 * SIZE - 1], i % 256);
        while (!ibv_poll_cq(sent, 1, &wc)) {
            hca_wait();
        }
        CU_ASSERT_EQUAL(wc.status, IBV_WC_SUCCESS);
    }
    CU_ASSERT_EQUAL(atomic_load(&w.error), -1);
    CU_ASSERT_EQUAL(post_recv(&s, 1, SIZE), 0);
    CU_ASSERT_EQUAL(post_send(&s, 0, 8, 0), 0);
    pthread_join(w.thread, NULL);
    CU_ASSERT_EQUAL(atomic_load(&w.error), 0);
    close_sleepers(&s);
    CU_ASSERT_EQUAL(ibv_destroy_cq(sent), 0);
}

/* --- Event loops --- */

/* One turn of the loop of end 'i'.  Returns its completions, or -1 if the
 * descriptor is not ready within 'ms'. */
static int
turn_loop(struct sleepers *s, int i, int ms)
{
    struct pollfd fd = { .fd = s->channel[i]->fd, .events = POLLIN };
    struct ibv_cq *cq = NULL;
    void *aux = NULL;
    struct ibv_wc wc;
    int n = 0;

    if (poll(&fd, 1, ms) != 1) {
        return -1;
    }
    CU_ASSERT_FATAL(!ibv_get_cq_event(s->channel[i], &cq, &aux));
    ibv_ack_cq_events(cq, 1);
    CU_ASSERT(!ibv_req_notify_cq(cq, 0));
    for (; ibv_poll_cq(cq, 1, &wc); n++) {
        CU_ASSERT(!wc.status);
    }
    return n;
}

static void
loop_for_one(struct sleepers *s, int i)
{
    int n = 0;

    for (int n_empty = 0; !n && n_empty < 100; n_empty++) {
        n = turn_loop(s, i, 60000);
    }
    CU_ASSERT_EQUAL_FATAL(n, 1);
}

static void
pass_message(struct sleepers *s, int from, unsigned int flags)
{
    ends[from].buf[0]++;
    CU_ASSERT_EQUAL_FATAL(post_recv(s, !from, SIZE), 0);
    CU_ASSERT_EQUAL_FATAL(post_send(s, from, 8, flags), 0);
    loop_for_one(s, !from);
    CU_ASSERT_EQUAL(ends[!from].buf[SIZE], ends[from].buf[0]);
}

/* Opens two event loops, which exchange messages for a while. */
static void
open_loops(struct sleepers *s)
{
    open_sleepers(s);
    for (int i = 0; i < 2; i++) {
        CU_ASSERT(!fcntl(s->channel[i]->fd, F_SETFL, O_NONBLOCK)
                  && !ibv_req_notify_cq(s->cq[i], 0));
    }
    for (int i = 0; i < N_BEFORE; i++) {
        pass_message(s, 0, 0);
        pass_message(s, 1, 0);
    }
}

/* A reply could carry the ACK, but the program has none and stays away. */
static void
test_await_loop_does_not_reply(void)
{
    struct sleepers s;

    open_loops(&s);
    for (int i = 0; i < 2; i++) {
        pass_message(&s, 0, IBV_SEND_SIGNALED);
        loop_for_one(&s, 0);
    }
    close_sleepers(&s);
}

/* WRITEs complete nothing at their target, and so never wake it. */
static void
test_await_loop_without_completions(void)
{
    struct ibv_send_wr *bad, wr = { .opcode = IBV_WR_RDMA_WRITE,
                                    .send_flags = IBV_SEND_SIGNALED };
    struct sleepers s;

    open_loops(&s);
    for (int i = 0; i < 100; i++) {
        CU_ASSERT(!ibv_post_send(s.qp[0], &wr, &bad));
        CU_ASSERT_EQUAL(turn_loop(&s, 1, 0), -1);
        loop_for_one(&s, 0);
    }
    close_sleepers(&s);
}

/* A program that leaves the arming to a worker thread waits on the descriptor
 * while the CQ is not armed.  Messages do not make it readable then. */
static void
test_await_loop_is_not_armed(void)
{
    struct ibv_cq *cq = NULL;
    void *aux = NULL;
    struct sleepers s;

    open_loops(&s);
    struct pollfd fd = { .fd = s.channel[1]->fd, .events = POLLIN };
    CU_ASSERT(!post_recv(&s, 1, SIZE) && !post_send(&s, 0, 8, 0));
    CU_ASSERT_EQUAL(poll(&fd, 1, 60000), 1);
    CU_ASSERT_FATAL(!ibv_get_cq_event(s.channel[1], &cq, &aux));
    ibv_ack_cq_events(cq, 1);

    CU_ASSERT(!post_recv(&s, 1, SIZE) && !post_send(&s, 0, 8, 0));
    CU_ASSERT_EQUAL(poll(&fd, 1, A_WHILE_US / 1000), 0);
    CU_ASSERT(ibv_get_cq_event(s.channel[1], &cq, &aux) && errno == EAGAIN);
    close_sleepers(&s);
}

/* The cases share a channel, and threads that meet there ask for a second
 * lane, which would change all later cases. */
static int
run_on_one_lane(const char *suite, CU_TestInfo *tests)
{
    fake_agent_set_max_lanes(hca_ends_get_agent(), 1);
    return cunit_run_and_exit(suite, tests);
}

int
main(void)
{
    CU_TestInfo tests[] = {
        { "test_await_echo", test_await_echo },
        { "test_await_two_threads", test_await_two_threads },
        { "test_await_absent", test_await_absent },
        { "test_await_other_events", test_await_other_events },
        { "test_await_signals", test_await_signals },
        { "test_await_handler_decides", test_await_handler_decides },
        { "test_await_busy_signal", test_await_busy_signal },
#ifndef __SANITIZE_ADDRESS__    /* Which takes a thread's end for a fault. */
        { "test_await_cancelled", test_await_cancelled },
#endif
        { "test_await_others_post", test_await_others_post },
        { "test_await_loop_does_not_reply", test_await_loop_does_not_reply },
        { "test_await_loop_without_completions",
          test_await_loop_without_completions },
        { "test_await_loop_is_not_armed", test_await_loop_is_not_armed },
        CU_TEST_INFO_NULL,
    };
    int status;

    fflush(stdout);
    pid_t pid = fork();
    if (!pid) {
        tcp_ends_open(ends);
        return run_on_one_lane("await-tcp", tests);
    }
    hca_check(pid > 0 && waitpid(pid, &status, 0) == pid && !status,
              "over TCP: a case");
    shm_ends_open(ends);
    return run_on_one_lane("await", tests);
}
