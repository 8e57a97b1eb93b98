/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The map of a lane's QPs, against a model that is an array; what the peer is
 * told of those that left; and the end of transports, which comes with the
 * lane held. */

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/syscalls.h"
#include "progress/progress.h"
#include "rc/rc.h"
#include "unit/test-core.h"
#include "verbs/lane.h"
#include "verbs/qp.h"
#include "verbs/turn.h"
#include "wire/chan-shm.h"

#define N 600

static struct qp *qps[N];
static bool is_in[N];
static struct lane *lane;

/* Makes a QP that is in no list: whichever of its words is a list's pointer
 * leads to a list of one. */
static struct qp *
make_qp(void)
{
    static struct list nowhere = { &nowhere, &nowhere };
    struct list *to = &nowhere;
    struct rc_qp *rc = calloc(1, sizeof *rc);
    struct qp *qp = &rc->qp;

    for (size_t i = 0; i + sizeof to <= sizeof *rc; i += sizeof to) {
        memcpy((char *) qp + i, &to, sizeof to);
    }
    qp->engine = rc_engine.qp;
    qp->sq.wait = REQUESTER_GO;
    return qp;
}

static int
set_up(void)
{
    lane = aligned_alloc(64, (sizeof *lane + 63) / 64 * 64);
    if (!lane || lane_init(lane, NULL)) {
        return -1;
    }
    for (uint32_t i = 0; i < N; i++) {
        qps[i] = make_qp();
        /* Some close together, some far, all different. */
        qps[i]->qpn = i % 3 ? i : (i * 40503u << 4 & 0xfff000) + 0x1000 + i;
    }
    return 0;
}

static int
tear_down(void)
{
    for (uint32_t i = 0; i < N; i++) {
        free(qps[i]);
    }
    lane_uninit(lane);
    free(lane);
    return 0;
}

static void
check_all(void)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < N; i++) {
        CU_ASSERT_PTR_EQUAL(lane_lookup_qp(lane, qps[i]->qpn),
                            is_in[i] ? qps[i] : NULL);
        n += is_in[i];
    }
    CU_ASSERT_EQUAL(lane->map.n, n);
}

static void
test_lane_map_random_model(void)
{
    for (uint32_t i = 0; i < 40000; i++) {
        /* Mostly growing, then mostly shrinking, again and again. */
        uint32_t limit = i / 5000 % 2 ? N : N / 8;
        uint32_t j = test_random() % limit;
        if (is_in[j]) {
            lane_remove_qp(lane, qps[j]);
        } else {
            CU_ASSERT_EQUAL(lane_add_qp(lane, qps[j]), 0);
        }
        is_in[j] = !is_in[j];
        CU_ASSERT_PTR_EQUAL(lane_lookup_qp(lane, qps[j]->qpn),
                            is_in[j] ? qps[j] : NULL);
        if (i % 100 == 0) {
            check_all();
        }
    }
    for (uint32_t i = 0; i < N; i++) {
        if (is_in[i]) {
            lane_remove_qp(lane, qps[i]);
            is_in[i] = false;
            check_all();
        }
        lane_remove_qp(lane, qps[i]);   /* It is not there: nothing. */
    }
    check_all();
}

/* A transport with room for 'n_room' messages, and the QPNs of those sent. */
static uint32_t n_room, n_sent, sent[N];

static int
send_if_room(struct transport_lane *t, struct chan_hdr hdr, const void *ext,
             uint32_t ext_size, const struct transport_iov *iov, size_t n_iov,
             uint32_t length)
{
    (void) t, (void) ext, (void) ext_size, (void) iov, (void) n_iov;
    if (n_sent == n_room || chan_op(hdr.w0) != CHAN_OP_NO_QP || length) {
        return EAGAIN;
    }
    sent[n_sent++] = chan_qpn(hdr.w0);
    return 0;
}

static int
peek_nothing(struct transport_lane *t, struct transport_rx *rx)
{
    (void) t, (void) rx;
    return EAGAIN;
}

static void
do_nothing(struct transport_lane *t)
{
    (void) t;
}

static const struct transport_ops narrow_ops = {
    .send = send_if_room, .peek = peek_nothing, .flush = do_nothing,
};

static bool
was_sent(uint32_t qpn)
{
    uint32_t i = 0;

    while (i < n_sent && sent[i] != qpn) {
        i++;
    }
    return i < n_sent;
}

/* However many QPs leave while there is no room, the peer hears of each, and
 * before others get the room. */
static void
test_lane_tells_of_all_that_left(void)
{
    struct transport_lane narrow = { .ops = &narrow_ops };
    struct qp *last = qps[N - 1];

    n_room = n_sent = 0;
    lane_set_transport(lane, &narrow);
    for (uint32_t i = 0; i < N; i++) {
        CU_ASSERT_EQUAL(lane_add_qp(lane, qps[i]), 0);
    }
    for (uint32_t i = 0; i < N - 1; i++) {
        CU_ASSERT(lane_owe_no_qp(lane, qps[i]->qpn, 0));
        lane_remove_qp(lane, qps[i]);
    }

    /* One that failed has something to say, too. */
    atomic_store(&last->lane, lane);
    atomic_store(&last->state, QPS_ERR);
    last->resp.n_replies = 1;
    last->engine->create(last);
    turn_wait(lane, &qp_rc(last)->replies.turn);
    n_room = N - 1;
    lane_progress(lane, NULL);
    for (uint32_t i = 0; i < N - 1; i++) {
        CU_ASSERT(was_sent(qps[i]->qpn));
    }
    n_room = N;
    lane_progress(lane, NULL);
    CU_ASSERT(was_sent(last->qpn));
    lane_remove_qp(lane, last);
    lane_set_transport(lane, NULL);
}

static void *
close_cancelled(void *t_)
{
    struct transport_lane *t = t_;

    pthread_cancel(pthread_self());
    t->ops->close(t);
    return t;
}

static void
test_lane_close_is_not_cancelled(void)
{
    struct transport_lane *ts[2];
    int fds[2];

    CU_ASSERT_EQUAL_FATAL(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    CU_ASSERT_EQUAL_FATAL(tcp_lane_open(fds[0], &ts[0]), 0);
    CU_ASSERT_EQUAL_FATAL(
        memcpy_lane_open(-1, CHAN_SHM_SIZE, 0, MEMCPY_LOCAL | MEMCPY_SELF,
                         eventfd(0, EFD_CLOEXEC), lane->va, &ts[1]), 0);
    for (int i = 0; i < 2; i++) {
        pthread_t thread;
        void *result;
        CU_ASSERT_EQUAL_FATAL(pthread_create(&thread, NULL, close_cancelled,
                                             ts[i]), 0);
        pthread_join(thread, &result);
        CU_ASSERT_PTR_EQUAL(result, ts[i]);
    }
    close(fds[1]);
}

void
test_add_lane(void)
{
    CU_pSuite suite = CU_add_suite("lane", set_up, tear_down);
    CU_ADD_TEST(suite, test_lane_map_random_model);
    CU_ADD_TEST(suite, test_lane_tells_of_all_that_left);
    if (!SYS_SANITIZED) {
        CU_ADD_TEST(suite, test_lane_close_is_not_cancelled);
    }
}
