/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* epoll_wait(), poll() and their variants behave alike whether or not they
 * serve lanes.  Each case runs with each call: over shared memory, over TCP,
 * and with PVRDMA_SERVE_LOOPS=no, which gives the C library's plain calls. */

#include <fcntl.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/wait.h>

#include "base/syscalls.h"
#include "conformance/harness/hca-ends.h"
#include "frontend/libibverbs/frontend.h"
#include "frontend/libibverbs/loop.h"
#include "support/cunit-run.h"
#include "support/fake-agent/fake-agent.h"
#include "support/skip.h"
#include "verbs/device-private.h"

#define N_PAIRS 4
#define N_TRIES 1000
#define OTHER (1 << N_PAIRS)    /* In the result of wait_for(). */
#define LONG_MS 60000
#define BOTH_PHASES_MS 8

static enum call {
    CALL_EPOLL_WAIT, CALL_POLL, CALL_NESTED,
    CALL_EPOLL_PWAIT, CALL_EPOLL_PWAIT2, CALL_PPOLL, N_CALLS
} call;
#define FOR_EACH_CALL for (call = 0; call < N_CALLS; call++)
#define FOR_EACH_MASKED for (call = CALL_EPOLL_PWAIT; call < N_CALLS; call++)

/* End 0 polls, and end 1 has the loop. */
static struct hca_end ends[2];
static struct pair {
    struct ibv_qp *qp[2];
    struct ibv_cq *cq;
} pairs[N_PAIRS];
static int fds[N_PAIRS + 1];    /* The channels, and an eventfd. */
static int set, outer_set;
static bool is_served;
static volatile sig_atomic_t n_signals;

/* --- The loop --- */

static void
change_member(int op, int i, uint32_t flags)
{
    struct epoll_event event = { EPOLLIN | flags, { .u64 = i } };

    hca_check(!epoll_ctl(set, op, fds[i], &event), "epoll_ctl");
}

static int
wait_by_poll(int ms, const struct timespec *ts, const sigset_t *mask)
{
    struct pollfd array[N_PAIRS + 1];
    int ready = 0;

    for (int i = 0; i <= N_PAIRS; i++) {
        array[i] = (struct pollfd) { fds[i], POLLIN, POLLIN };
    }

    int n = call == CALL_POLL ? poll(array, N_PAIRS + 1, ms)
                              : ppoll(array, N_PAIRS + 1, ts, mask);
    for (int i = 0; i <= N_PAIRS; i++) {
        ready |= (array[i].revents == POLLIN) << i;
    }
    hca_check(n < 0 || n == __builtin_popcount(ready), "counting");
    return n < 0 ? n : ready;
}

static int
wait_once(int ms, const sigset_t *mask)
{
    const struct timespec ts = { ms / 1000, ms % 1000 * 1000000L };
    struct epoll_event events[N_PAIRS + 1];
    int n = 0, ready = 0;

    if (call == CALL_POLL || call == CALL_PPOLL) {
        return wait_by_poll(ms, &ts, mask);
    }
    if (call == CALL_NESTED) {
        n = epoll_wait(outer_set, events, 1, ms);
        n = n > 0 ? epoll_wait(set, events, N_PAIRS + 1, 0) : n;
    } else if (call == CALL_EPOLL_PWAIT) {
        n = epoll_pwait(set, events, N_PAIRS + 1, ms, mask);
    } else if (call == CALL_EPOLL_PWAIT2) {
        n = epoll_pwait2(set, events, N_PAIRS + 1, &ts, mask);
    } else {
        n = epoll_wait(set, events, N_PAIRS + 1, ms);
    }
    for (int i = 0; i < n; i++) {
        ready |= 1 << events[i].data.u64;
    }
    return n < 0 ? n : ready;
}

/* Returns a bit for each of 'fds' that is ready, or -1.  A stall of the thread
 * ends epoll_wait() without a signal. */
static int
wait_for(int ms, const sigset_t *mask)
{
    int error = errno, n_before = n_signals;
    int ready = wait_once(ms, mask);

    for (int i = 0; i < N_TRIES && ready < 0 && errno == EINTR
                    && n_signals == n_before; i++) {
        errno = error;
        ready = wait_once(ms, mask);
    }
    return ready;
}

static void
send_to(int end, int i)
{
    struct ibv_send_wr *bad_send = NULL, send = { .opcode = IBV_WR_SEND };
    struct ibv_recv_wr *bad_receive = NULL, receive = { .num_sge = 0 };
    int error = ibv_post_recv(pairs[i].qp[end], &receive, &bad_receive);

    /* A full send queue empties when the acknowledgements come. */
    for (int ms = 0; ms < LONG_MS && (!ms || error == ENOMEM); ms++) {
        error = ibv_post_send(pairs[i].qp[!end], &send, &bad_send);
        if (error) {
            ibv_poll_cq(ends[1].cq, 1, &(struct ibv_wc) { 0 });
            usleep(1000);
        }
    }
    hca_check(!error, "posting");
}

static void
poll_for_one(struct ibv_cq *cq)
{
    uint64_t end_ns = clock_now_ns() + LONG_MS * CLOCK_NS_PER_MS;
    struct ibv_wc wc;

    while (!ibv_poll_cq(cq, 1, &wc)) {
        hca_check(clock_now_ns() < end_ns, "polling");
    }
    hca_check(!wc.status, "receiving");
}

static bool
take_event(int i)
{
    struct ibv_cq *cq = NULL;
    void *aux = NULL;

    if (ibv_get_cq_event(pairs[i].cq->channel, &cq, &aux)) {
        return false;
    }
    ibv_ack_cq_events(cq, 1);
    return !ibv_req_notify_cq(cq, 0);
}

/* Handles the event of a channel that is ready. */
static void
handle(int i)
{
    hca_check(take_event(i), "taking the event of a readable channel");
    poll_for_one(pairs[i].cq);
}

static struct lane *
get_lane(void)
{
    return qp_lane(fe_qp(pairs[0].qp[1])->core);
}

/* Gives the caller its lane, without help from the progress thread.  The
 * pauses of earlier cases are forgotten. */
static void
warm_up(void)
{
    for (int i = 0; i < 2 || loop_has_lanes() != is_served; i++) {
        hca_check(i < 100 * N_TRIES, "getting a lane");
        send_to(1, 0);
        poll_for_one(pairs[0].cq);
        deferral_reset(&get_lane()->deferral);
        hca_check(wait_for(LONG_MS, NULL) == 1 && take_event(0), "an event");
    }
}

/* --- Results --- */

static void
test_loop_needs_no_progress_thread(void)
{
    struct device *device = fe_context(ends[1].context)->core;

    warm_up();
    pthread_mutex_lock(&device->mutex);     /* That thread soon stops here. */
    FOR_EACH_CALL {
        int n_as_expected = 0;

        for (int i = 0; i < N_TRIES && n_as_expected < 3; i++) {
            warm_up();
            send_to(1, 1);
            n_as_expected += (wait_for(BOTH_PHASES_MS, NULL) == 2)
                             == is_served;
            poll_for_one(pairs[1].cq);
            CU_ASSERT(wait_for(LONG_MS, NULL) == 2 && take_event(1));
        }
        CU_ASSERT_EQUAL(n_as_expected, 3);
    }
    pthread_mutex_unlock(&device->mutex);
}

static void
test_loop_times_out_on_time(void)
{
    FOR_EACH_CALL {
        for (int ms = 0; ms <= BOTH_PHASES_MS; ms += BOTH_PHASES_MS / 2) {
            uint64_t late_ns = UINT64_MAX;

            for (int i = 0; i < N_TRIES && late_ns > CLOCK_NS_PER_MS; i++) {
                warm_up();

                uint64_t due_ns = clock_now_ns() + ms * CLOCK_NS_PER_MS;
                errno = EDOM;
                CU_ASSERT(!wait_for(ms, NULL) && errno == EDOM);
                late_ns = clock_now_ns() - due_ns;
                CU_ASSERT((int64_t) late_ns >= 0);
            }
            CU_ASSERT(late_ns <= CLOCK_NS_PER_MS);
        }
    }
}

static void *
write_soon(void *written_ns)
{
    usleep(500);
    *(uint64_t *) written_ns = clock_now_ns();
    eventfd_write(fds[N_PAIRS], 1);
    return NULL;
}

static void
test_loop_sees_other_descriptors(void)
{
    FOR_EACH_CALL {
        uint64_t late_ns = UINT64_MAX, written_ns = 0;
        pthread_t thread = 0;

        for (int i = 0; i < N_TRIES && late_ns > CLOCK_NS_PER_MS; i++) {
            warm_up();
            pthread_create(&thread, NULL, write_soon, &written_ns);
            CU_ASSERT_EQUAL(wait_for(LONG_MS, NULL), OTHER);
            pthread_join(thread, NULL);
            late_ns = clock_now_ns() - written_ns;
            eventfd_read(fds[N_PAIRS], &written_ns);
        }
        CU_ASSERT(late_ns <= CLOCK_NS_PER_MS);
    }
}

static void
test_loop_refuses_bad_arguments(void)
{
    const struct timespec bad = { .tv_nsec = -1 };
    struct pollfd two[] = { { fds[0], POLLIN, 0 }, { INT16_MAX, POLLIN, 0 } };
    struct epoll_event event;
    volatile int none = 0;

    warm_up();
    CU_ASSERT(epoll_wait(set, &event, none, LONG_MS) < 0 && errno == EINVAL);
    CU_ASSERT(epoll_wait(fds[0], &event, 1, LONG_MS) < 0 && errno == EINVAL);
    CU_ASSERT(epoll_pwait2(set, &event, 1, &bad, NULL) < 0 && errno == EINVAL);
    CU_ASSERT(ppoll(two, 1, &bad, NULL) < 0 && errno == EINVAL);
    CU_ASSERT(poll(two, 2, LONG_MS) == 1 && two[1].revents == POLLNVAL);
}

static void
test_loop_reports_edges_and_shots_once(void)
{
    static const uint32_t flags[] = { EPOLLET, EPOLLONESHOT };

    call = CALL_EPOLL_WAIT;
    for (int i = 0; i < 20; i++) {
        change_member(EPOLL_CTL_MOD, 1, flags[i % 2]);
        warm_up();
        send_to(1, 1);
        CU_ASSERT_EQUAL(wait_for(LONG_MS, NULL), 2);
        CU_ASSERT_EQUAL(wait_for(1, NULL), 0);
        handle(1);
    }
    change_member(EPOLL_CTL_MOD, 1, 0);
}

/* tokio adds its channels through a copy of the set's descriptor, and a set
 * may get them after it has joined another.  The thread serves in any case. */
static void
test_loop_serves_in_a_wait_for_anything(void)
{
    struct device *device = fe_context(ends[1].context)->core;
    struct pollfd other = { fds[N_PAIRS], POLLIN, 0 };
    struct epoll_event event;
    int empty_set = epoll_create1(0);

    warm_up();
    pthread_mutex_lock(&device->mutex);     /* That thread soon stops here. */
    for (int kind = 0; kind < 3; kind++) {
        int n_as_expected = 0;

        for (int i = 0; i < N_TRIES && n_as_expected < 3; i++) {
            warm_up();
            send_to(1, 1);
            CU_ASSERT(!TEMP_FAILURE_RETRY(
                kind ? poll(kind == 1 ? &other : NULL, kind == 1, 2)
                     : epoll_wait(empty_set, &event, 1, 2)));
            n_as_expected += cq_is_empty(fe_cq(pairs[1].cq)->core)
                             != is_served;
            poll_for_one(pairs[1].cq);
            CU_ASSERT(wait_for(LONG_MS, NULL) == 2 && take_event(1));
        }
        CU_ASSERT_EQUAL(n_as_expected, 3);
    }
    pthread_mutex_unlock(&device->mutex);
    CU_ASSERT(!wait_for(BOTH_PHASES_MS, NULL) && !loop_has_lanes());
    close(empty_set);
}

/* The first handler of a round lasts until the peer has its reply. */
static void
test_loop_reply_does_not_wait_for_a_handler(void)
{
    for (int round = 0; round < 20; round++) {
        for (int i = 0; i < 50; i++) {
            warm_up();
        }
        for (int i = 0; i < N_PAIRS; i++) {
            send_to(1, i);
        }
        for (int left = OTHER - 1; left; left &= left - 1) {
            int i = __builtin_ctz(left);

            CU_ASSERT_FATAL(wait_for(LONG_MS, NULL) & 1 << i);
            handle(i);
            send_to(0, i);
            poll_for_one(ends[0].cq);
        }
    }
}

static uint32_t
count_segments(void)
{
    struct tcp_info info = { .tcpi_data_segs_out = 0 };

    getsockopt(get_lane()->stream.fd, IPPROTO_TCP, TCP_INFO, &info,
               &(socklen_t) { sizeof info });
    return info.tcpi_data_segs_out;
}

/* Only the first reply comes before the round's last event, and so must stay
 * in the stream's buffer.  A stalled thread spoils a try. */
static void
test_loop_gathers_replies(void)
{
    int n_gathered = 0;

    call = CALL_EPOLL_WAIT;
    for (int i = 0; i < N_TRIES && n_gathered < 3; i++) {
        warm_up();
        send_to(1, 0);
        send_to(1, 1);
        ibv_poll_cq(ends[0].cq, 1, &(struct ibv_wc) { 0 });
        CU_ASSERT_FATAL(wait_for(LONG_MS, NULL) & 1);
        handle(0);

        uint32_t before = count_segments();
        send_to(0, 0);
        n_gathered += before && count_segments() == before;
        CU_ASSERT_FATAL(wait_for(LONG_MS, NULL) == 2);
        handle(1);
        poll_for_one(ends[0].cq);
    }
    CU_ASSERT_EQUAL(n_gathered, 3);
}

/* Prompt calls must give the loop its lane again.  Returns false on a
 * processor that is too slow to make them, as an emulated one is.
 *
 * The sender takes its own ACKs.  If its progress thread is late with that,
 * the send queue fills, and send_to() makes the loop absent each time. */
static bool
win_lane_back(void)
{
    uint64_t left_ns = clock_now_ns();
    int n_late = 0;

    for (int i = 0; !lane_is_of_loop(get_lane())
                    && n_late < N_TRIES + i / 10; i++) {
        CU_ASSERT_FATAL(i < 1000 * N_TRIES);
        ibv_poll_cq(ends[0].cq, 1, &(struct ibv_wc) { 0 });
        send_to(1, 0);
        n_late += clock_now_ns() - left_ns > DEFERRAL_PROMPT_NS;
        CU_ASSERT_FATAL(wait_for(LONG_MS, NULL) == 1);
        left_ns = clock_now_ns();
        handle(0);
    }
    return lane_is_of_loop(get_lane());
}

/* Each round has a few messages, and then a handler of 2 ms. */
static void
test_loop_that_is_often_away_keeps_no_lane(void)
{
    call = CALL_EPOLL_WAIT;
    warm_up();
    for (int i = 0; i < 100; i++) {
        send_to(1, 0);
        CU_ASSERT_FATAL(wait_for(LONG_MS, NULL) == 1);
        handle(0);
        if (i % 5 == 4) {
            CU_ASSERT(i < 50 || (!lane_is_polled(get_lane())
                                 && !lane_is_of_loop(get_lane())));
            usleep(2000);
        }
    }

    /* Over TCP this thread would pause for the ACKs of its sends. */
    SKIP_IF(get_lane()->ring && !win_lane_back(), "a processor that is slow");
}

/* End 1 polls, and is away after each message.  A try is spoilt if the
 * progress thread takes the message. */
static void
test_loop_that_is_often_away_acknowledges_at_once(void)
{
    struct ibv_recv_wr *bad_receive = NULL, receive = { .num_sge = 0 };
    struct ibv_send_wr *bad_send = NULL, send = {
        .opcode = IBV_WR_SEND, .send_flags = IBV_SEND_SIGNALED,
    };
    struct device *device = fe_context(ends[1].context)->core;
    int n_prompt = 0;

    warm_up();
    pthread_mutex_lock(&device->mutex);     /* That thread soon stops here. */
    for (int i = 0; i < N_TRIES && n_prompt < 20; i++) {
        CU_ASSERT(!ibv_post_recv(pairs[0].qp[1], &receive, &bad_receive)
                  && !ibv_post_send(pairs[0].qp[0], &send, &bad_send));
        poll_for_one(pairs[0].cq);
        usleep(3000);
        if (ibv_poll_cq(ends[0].cq, 1, &(struct ibv_wc) { 0 })) {
            n_prompt++;
        } else {
            n_prompt = 0;
            CU_ASSERT(!ibv_poll_cq(pairs[0].cq, 1, &(struct ibv_wc) { 0 }));
            wait_for(1, NULL);
            poll_for_one(ends[0].cq);
        }
        take_event(0);
    }
    pthread_mutex_unlock(&device->mutex);
    CU_ASSERT_EQUAL(n_prompt, 20);
}

/* --- Signals --- */

static volatile sig_atomic_t must_jump;
static sigjmp_buf jump;
static timer_t timer;

static void
count_signal(int number)
{
    n_signals += number == SIGUSR1;
    if (must_jump) {
        siglongjmp(jump, 1);
    }
}

static void
signal_after(long us, bool repeats)
{
    const struct itimerspec when = { { 0, repeats * us * 1000 },
                                     { 0, us * 1000 } };

    timer_settime(timer, 0, &when, NULL);
}

/* Returns true if the signal was blocked before. */
static bool
block_signal(int how)
{
    sigset_t one, old;

    sigemptyset(&one);
    sigaddset(&one, SIGUSR1);
    pthread_sigmask(how, &one, &old);
    CU_ASSERT(!sigismember(&old, SIGUSR2));
    return sigismember(&old, SIGUSR1);
}

static void
test_loop_is_interrupted_despite_restart(void)
{
    FOR_EACH_CALL {
        for (long us = 1000; us <= BOTH_PHASES_MS * 1000L; us *= 8) {
            warm_up();
            signal_after(us, true);
            CU_ASSERT(wait_for(LONG_MS, NULL) < 0 && errno == EINTR);
            signal_after(0, false);
            CU_ASSERT(!block_signal(SIG_UNBLOCK));
        }
    }
}

/* One signal comes before the call, in its spin, or in one of its sleeps. */
static void
test_loop_loses_no_signal_of_its_mask(void)
{
    sigset_t none;

    sigemptyset(&none);
    block_signal(SIG_BLOCK);
    FOR_EACH_MASKED {
        for (long us = 1; us <= BOTH_PHASES_MS * 2000L; us *= 2) {
            warm_up();
            n_signals = 0;
            signal_after(us, false);
            CU_ASSERT(wait_for(LONG_MS, &none) < 0 && errno == EINTR);
            CU_ASSERT_EQUAL(n_signals, 1);
        }
    }
    CU_ASSERT(block_signal(SIG_UNBLOCK));
}

static void
test_loop_keeps_masked_signals_out(void)
{
    sigset_t all;

    sigfillset(&all);
    FOR_EACH_MASKED {
        warm_up();
        n_signals = 0;
        signal_after(1000, false);
        CU_ASSERT_EQUAL(wait_for(BOTH_PHASES_MS, &all), 0);
        CU_ASSERT_EQUAL(n_signals, 1);
    }
}

/* The last case would hang if a jump left the thread on its lanes. */
static void
test_loop_lets_a_handler_jump_out(void)
{
    FOR_EACH_MASKED {
        sigset_t none;

        sigemptyset(&none);
        block_signal(SIG_BLOCK);
        warm_up();
        if (!sigsetjmp(jump, true)) {
            must_jump = true;
            signal_after(1000, false);
            wait_for(LONG_MS, &none);
            CU_FAIL("no jump");
        }
        must_jump = false;
        block_signal(SIG_UNBLOCK);
        send_to(1, 1);
        CU_ASSERT_EQUAL(wait_for(LONG_MS, NULL), 2);
        handle(1);
    }
}

static void
poll_in_handler(int number)
{
    n_signals += number == SIGUSR2
                 && poll(&(struct pollfd) { fds[0], POLLIN, 0 }, 1, 1) >= 0;
}

/* Waits until end 0 can post a request without a further acknowledgement. */
static void
await_room(void)
{
    struct qp *qp = fe_qp(pairs[0].qp[0])->core;

    for (int ms = 0; ms < LONG_MS; ms++) {
        qp_lock(qp);
        bool is_full = qp->sq.head - qp->sq.tail >= qp->sq.wq.max_wr;
        qp_unlock_idle(qp);
        if (!is_full) {
            return;
        }
        usleep(1000);
    }
    CU_FAIL_FATAL("no acknowledgement");
}

/* The signal comes within a verb, after each event and before the loop's next
 * wait.  Serving there would wait for the locks that the verb holds. */
static void
test_loop_in_a_repeating_handler_takes_no_lock(void)
{
    struct cq *cq = fe_cq(pairs[0].cq)->core;

    call = CALL_POLL;
    n_signals = 0;
    signal(SIGUSR2, poll_in_handler);
    warm_up();
    for (int i = 0; i < 20; i++) {
        struct spinlock *lock = i < 10 ? &get_lane()->lock : &cq->lock;

        await_room();           /* No ACK leaves while 'lock' is held. */
        deferral_reset(&get_lane()->deferral);
        spin_lock(lock);
        send_to(1, 0);
        raise(SIGUSR2);
        spin_unlock(lock);
        poll_for_one(pairs[0].cq);
        for (int j = 0; !take_event(0); j++) {
            CU_ASSERT_FATAL(j < LONG_MS);
            usleep(1000);
        }
    }
    CU_ASSERT_EQUAL(n_signals, 20);
}

/* --- Threads and processes --- */

static _Atomic int n_taken;

/* Takes events until the eventfd is written. */
static void *
run_loop(void *unused)
{
    for (int ready = 0; !(ready & OTHER); ready = wait_for(LONG_MS, NULL)) {
        if (ready && take_event(0)) {
            poll_for_one(pairs[0].cq);
            n_taken++;
        }
    }
    return unused;
}

static void
feed_loops(int n_messages)
{
    uint64_t end_ns = clock_now_ns() + LONG_MS * CLOCK_NS_PER_MS;

    n_taken = 0;
    for (int i = 0; i < n_messages; i++) {
        send_to(1, 0);
        while (n_taken == i) {
            hca_check(clock_now_ns() < end_ns, "waking a loop");
            usleep(1);
        }
    }
    CU_ASSERT_EQUAL(n_taken, n_messages);
}

static void
end_loops(const pthread_t threads[], int n)
{
    eventfd_t count = 0;

    eventfd_write(fds[N_PAIRS], 1);
    for (int i = 0; i < n; i++) {
        CU_ASSERT(!pthread_join(threads[i], NULL));
    }
    eventfd_read(fds[N_PAIRS], &count);
}

static void
test_loop_shares_a_set_between_threads(void)
{
    FOR_EACH_CALL {
        pthread_t threads[3];

        for (int i = 0; i < 3; i++) {
            pthread_create(&threads[i], NULL, run_loop, NULL);
        }
        feed_loops(200);
        end_loops(threads, 3);
    }
}

static void
test_loop_can_be_cancelled(void)
{
    FOR_EACH_CALL {
        pthread_t thread = 0;
        void *result = NULL;

        pthread_create(&thread, NULL, run_loop, NULL);
        feed_loops(50);
        CU_ASSERT(!pthread_cancel(thread) && !pthread_join(thread, &result));
        CU_ASSERT_PTR_EQUAL(result, PTHREAD_CANCELED);
    }
}

/* The child sees the parent's event, and does not take its message. */
static void
test_loop_of_a_child_leaves_the_lanes_alone(void)
{
    FOR_EACH_CALL {
        int status = 0;

        warm_up();

        pid_t pid = call % 2 || SYS_SANITIZED ? fork() : _Fork();
        if (!pid) {
            _exit(wait_for(LONG_MS, NULL) != 2 || loop_has_lanes());
        }
        send_to(1, 1);
        CU_ASSERT(waitpid(pid, &status, 0) == pid && !status);
        handle(1);
    }
}

static void
test_loop_outlives_its_device(void)
{
    pthread_t thread = 0;

    call = CALL_EPOLL_WAIT;
    warm_up();
    pthread_create(&thread, NULL, run_loop, NULL);
    feed_loops(50);
    CU_ASSERT(!ibv_close_device(ends[1].context));
    CU_ASSERT_EQUAL(wait_for(BOTH_PHASES_MS, NULL), 0);
    end_loops(&thread, 1);
}

/* --- Main --- */

static void
open_pairs(void)
{
    set = epoll_create1(0);
    for (int i = 0; i < N_PAIRS; i++) {
        struct ibv_context *context = ends[1].context;
        struct ibv_comp_channel *channel = ibv_create_comp_channel(context);
        struct pair *pair = &pairs[i];

        pair->cq = ibv_create_cq(context, HCA_ENDS_DEPTH, NULL, channel, 0);
        pair->qp[0] = hca_end_add_qp(&ends[0], ends[0].cq, 0);
        pair->qp[1] = hca_end_add_qp(&ends[1], pair->cq, 0);
        hca_ends_connect(pair->qp[0], pair->qp[1]);
        ibv_req_notify_cq(pair->cq, 0);
        fds[i] = channel->fd;
        fcntl(fds[i], F_SETFL, O_NONBLOCK);
        change_member(EPOLL_CTL_ADD, i, 0);
        send_to(1, i);
        hca_check(wait_for(LONG_MS, NULL) == 1 << i, "connecting");
        handle(i);
    }
    fds[N_PAIRS] = eventfd(0, 0);
    change_member(EPOLL_CTL_ADD, N_PAIRS, 0);
    outer_set = epoll_create1(0);
    epoll_ctl(outer_set, EPOLL_CTL_ADD, set,
              &(struct epoll_event) { .events = EPOLLIN });
}

static void
open_timer(void)
{
    const struct sigaction action = { .sa_handler = count_signal,
                                      .sa_flags = SA_RESTART };
    struct sigevent event = { .sigev_notify = SIGEV_THREAD_ID,
                              .sigev_signo = SIGUSR1,
                              ._sigev_un._tid = gettid() };

    hca_check(!sigaction(SIGUSR1, &action, NULL)
              && !timer_create(CLOCK_MONOTONIC, &event, &timer), "a timer");
}

static int
run_suite(const char *name, bool is_tcp)
{
    CU_initialize_registry();

    CU_pSuite suite = CU_add_suite(name, NULL, NULL);
    CU_ADD_TEST(suite, test_loop_needs_no_progress_thread);
    CU_ADD_TEST(suite, test_loop_times_out_on_time);
    CU_ADD_TEST(suite, test_loop_sees_other_descriptors);
    CU_ADD_TEST(suite, test_loop_refuses_bad_arguments);
    CU_ADD_TEST(suite, test_loop_reports_edges_and_shots_once);
    CU_ADD_TEST(suite, test_loop_serves_in_a_wait_for_anything);
    CU_ADD_TEST(suite, test_loop_reply_does_not_wait_for_a_handler);
    CU_ADD_TEST(suite, test_loop_of_a_child_leaves_the_lanes_alone);
    if (is_served) {
        CU_ADD_TEST(suite, test_loop_that_is_often_away_keeps_no_lane);
    }
    if (is_served && is_tcp) {
        CU_ADD_TEST(suite, test_loop_that_is_often_away_acknowledges_at_once);
        CU_ADD_TEST(suite, test_loop_gathers_replies);
    }

    /* Sanitizers run handlers late, and take cancellation for a fault. */
    if (!SYS_SANITIZED) {
        CU_ADD_TEST(suite, test_loop_is_interrupted_despite_restart);
        CU_ADD_TEST(suite, test_loop_loses_no_signal_of_its_mask);
        CU_ADD_TEST(suite, test_loop_keeps_masked_signals_out);
        CU_ADD_TEST(suite, test_loop_lets_a_handler_jump_out);
        CU_ADD_TEST(suite, test_loop_in_a_repeating_handler_takes_no_lock);
        CU_ADD_TEST(suite, test_loop_can_be_cancelled);
    }
    CU_ADD_TEST(suite, test_loop_shares_a_set_between_threads);
    CU_ADD_TEST(suite, test_loop_outlives_its_device);
    return cunit_run();
}

static bool
run_in_child(const char *name, void (*open_ends)(struct hca_end[2]),
             bool serves)
{
    pid_t pid = fork();
    int status = 0;

    if (!pid) {
        is_served = serves;
        setenv("PVRDMA_SERVE_LOOPS", serves ? "" : "no", true);
        open_ends(ends);
        fake_agent_set_max_lanes(hca_ends_get_agent(), 1);
        open_pairs();
        open_timer();
        status = run_suite(name, open_ends == tcp_ends_open);
        fflush(stdout);
        _exit(status);
    }
    return waitpid(pid, &status, 0) == pid && !status;
}

int
main(void)
{
    return !(run_in_child("event-loop-plain", tcp_ends_open, false)
             && run_in_child("event-loop-tcp", tcp_ends_open, true)
             && run_in_child("event-loop", shm_ends_open, true));
}
