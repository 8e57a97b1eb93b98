/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Who destroys a QP or an SRQ waits for other threads' calls on it. */

#include <errno.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>

#include "base/hazard.h"
#include "conformance/harness/hca-ends.h"
#include "support/cunit-run.h"

#undef ibv_create_qp
#undef ibv_create_srq
#undef ibv_destroy_qp
#undef ibv_destroy_srq
struct ibv_qp *ibv_create_qp(struct ibv_pd *, struct ibv_qp_init_attr *);
struct ibv_srq *ibv_create_srq(struct ibv_pd *, struct ibv_srq_init_attr *);
int ibv_destroy_qp(struct ibv_qp *);
int ibv_destroy_srq(struct ibv_srq *);

#define N_ROUNDS 30
#define N_OTHERS 300            /* Objects destroyed during a stall. */
#define DEPTH 16384             /* What takes some time to post. */

static struct hca_end ends[2];
static struct ibv_recv_wr receives[DEPTH];
static struct ibv_send_wr sends[DEPTH];

/* A thread that posts, once. */
struct poster {
    pthread_t thread;
    struct ibv_qp *qp;
    struct ibv_srq *srq;        /* Instead; or NULL. */
    bool sends;
    _Atomic bool begun;
    int error;
};

static void *
post(void *poster_)
{
    struct poster *p = poster_;
    struct ibv_recv_wr *bad_recv;
    struct ibv_send_wr *bad_send;

    atomic_store(&p->begun, true);
    p->error = p->srq ? ibv_post_srq_recv(p->srq, receives, &bad_recv)
               : p->sends ? ibv_post_send(p->qp, sends, &bad_send)
                          : ibv_post_recv(p->qp, receives, &bad_recv);
    return NULL;
}

/* Starts 'p' and returns when its call has just begun, or 'round' later. */
static void
start(struct poster *p, int round)
{
    atomic_store(&p->begun, false);
    CU_ASSERT_EQUAL_FATAL(pthread_create(&p->thread, NULL, post, p), 0);
    while (!atomic_load(&p->begun)) {
        continue;
    }
    for (volatile int i = 0; i < round * 1000; i++) {
        continue;
    }
}

/* Either all was posted, or the object had gone before. */
static void
end(const struct poster *p)
{
    CU_ASSERT_EQUAL(pthread_join(p->thread, NULL), 0);
    CU_ASSERT(!p->error || p->error == EINVAL || p->error == ENOMEM);
}

static struct ibv_qp *
make_qp(struct hca_end *e)
{
    struct ibv_qp_init_attr init = {
        .send_cq = e->cq, .recv_cq = e->cq, .qp_type = IBV_QPT_RC,
        .cap = { .max_send_wr = DEPTH, .max_recv_wr = DEPTH,
                 .max_send_sge = 1, .max_recv_sge = 1 },
    };
    struct ibv_qp *qp = ibv_create_qp(e->pd, &init);
    CU_ASSERT_PTR_NOT_NULL_FATAL(qp);
    return qp;
}

static void
destroy_beside(bool use_sends)
{
    for (int round = 0; round < N_ROUNDS; round++) {
        struct ibv_qp *peer = make_qp(&ends[1]);
        struct poster p = { .qp = make_qp(&ends[0]), .sends = use_sends };
        hca_ends_connect(p.qp, peer);
        start(&p, round);
        CU_ASSERT_EQUAL(ibv_destroy_qp(p.qp), 0);
        end(&p);
        CU_ASSERT_EQUAL(ibv_destroy_qp(peer), 0);
    }
}

static void
test_destroy_waits_for_receives(void)
{
    destroy_beside(false);
}

static void
test_destroy_waits_for_sends(void)
{
    destroy_beside(true);
}

static void
test_destroy_srq_waits_for_receives(void)
{
    for (int round = 0; round < N_ROUNDS; round++) {
        struct ibv_srq_init_attr init = {
            .attr = { .max_wr = DEPTH, .max_sge = 1 } };
        struct poster p = { .srq = ibv_create_srq(ends[0].pd, &init) };
        CU_ASSERT_PTR_NOT_NULL_FATAL(p.srq);
        start(&p, round);
        CU_ASSERT_EQUAL(ibv_destroy_srq(p.srq), 0);
        end(&p);
    }
}

/* A thread that stops between two calls, as if in the middle of one. */
struct sleeper {
    struct ibv_qp *qp;
    pthread_barrier_t barrier;
    int error;                  /* Of the second call. */
};

static void *
post_twice(void *sleeper_)
{
    struct sleeper *sleeper = sleeper_;
    struct ibv_send_wr *bad;

    ibv_post_send(sleeper->qp, &sends[DEPTH - 1], &bad);
    pthread_barrier_wait(&sleeper->barrier);
    pthread_barrier_wait(&sleeper->barrier);
    sleeper->error = ibv_post_send(sleeper->qp, &sends[DEPTH - 1], &bad);
    return NULL;
}

static void
test_destroy_keeps_qp_of_stalled_thread(void)
{
    struct sleeper sleeper = { .qp = make_qp(&ends[0]) };
    pthread_t thread;

    pthread_barrier_init(&sleeper.barrier, NULL, 2);
    CU_ASSERT_FATAL(!pthread_create(&thread, NULL, post_twice, &sleeper));
    pthread_barrier_wait(&sleeper.barrier);
    CU_ASSERT_EQUAL(ibv_destroy_qp(sleeper.qp), 0);
    for (int i = 0; i < N_OTHERS; i++) {
        struct ibv_qp *other = make_qp(&ends[0]);

        CU_ASSERT_PTR_NOT_EQUAL(other, sleeper.qp);
        CU_ASSERT_EQUAL(ibv_destroy_qp(other), 0);
    }
    pthread_barrier_wait(&sleeper.barrier);
    CU_ASSERT_EQUAL(pthread_join(thread, NULL), 0);
    CU_ASSERT_EQUAL(sleeper.error, EINVAL);
    pthread_barrier_destroy(&sleeper.barrier);
}

static void *
announce(void *handle)
{
    hazard_announce(handle);
    return NULL;
}

/* Retires N_OTHERS objects, and returns true if 'oldest' is still first. */
static bool
survives_others(struct hazard_list *list, const struct list *oldest)
{
    bool survives = true;

    for (int i = 0; i < N_OTHERS; i++) {
        hazard_retire(list, malloc(1), NULL);
        survives = survives && list->retired.next == oldest;
    }
    return survives;
}

static void
test_destroy_frees_what_no_thread_announces(void)
{
    static char handle;
    struct hazard_list list;
    pthread_t thread;

    hazard_list_init(&list);
    hazard_announce(&handle);
    hazard_retire(&list, malloc(1), &handle);
    const struct list *oldest = list.retired.next;
    CU_ASSERT(survives_others(&list, oldest));

    /* The end of a thread withdraws its announcement. */
    CU_ASSERT_FATAL(!pthread_create(&thread, NULL, announce, &handle));
    CU_ASSERT_EQUAL(pthread_join(thread, NULL), 0);
    hazard_announce(NULL);
    CU_ASSERT(!survives_others(&list, oldest));
    hazard_list_uninit(&list);
}

int
main(void)
{
    CU_TestInfo tests[] = {
        { "test_destroy_waits_for_receives", test_destroy_waits_for_receives },
        { "test_destroy_waits_for_sends", test_destroy_waits_for_sends },
        { "test_destroy_srq_waits_for_receives",
          test_destroy_srq_waits_for_receives },
        { "test_destroy_keeps_qp_of_stalled_thread",
          test_destroy_keeps_qp_of_stalled_thread },
        { "test_destroy_frees_what_no_thread_announces",
          test_destroy_frees_what_no_thread_announces },
        CU_TEST_INFO_NULL,
    };

    /* So that queues are unmapped when they are freed. */
    mallopt(M_MMAP_THRESHOLD, 64 * 1024);
    for (int i = 0; i + 1 < DEPTH; i++) {
        receives[i].next = &receives[i + 1];
        sends[i].next = &sends[i + 1];
    }
    for (int i = 0; i < DEPTH; i++) {
        sends[i].opcode = IBV_WR_SEND;
    }
    shm_ends_open(ends);
    return cunit_run_and_exit("destroy", tests);
}
