/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/testing/late.h"

#include <unistd.h>

#include "base/clock.h"
#include "base/detached.h"
#include "frontend/libibverbs/frontend.h"
#include "verbs/strict.h"

#define DELAY_US 1000
#define IDLE_ROUNDS 100         /* The thread ends after so many idle rounds,
                                 * each of half DELAY_US. */

/* Guards all below.  Taken before a lane. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct list qps = { &qps, &qps };        /* By 'tested.late_node'. */
static uint64_t due_ns;
static bool has_thread;

static void
begin_all(void)
{
    while (!list_is_empty(&qps)) {
        struct fe_qp *qp = LIST_ELEMENT(qps.next, struct fe_qp,
                                        tested.late_node);

        list_remove(&qp->tested.late_node);
        qp_lock(qp->core);
        qp_unlock(qp->core);
    }
}

static void *
run_thread(void *aux)
{
    pthread_mutex_lock(&mutex);
    for (int n_idle = 0; n_idle < IDLE_ROUNDS;) {
        pthread_mutex_unlock(&mutex);
        usleep(DELAY_US / 2);
        pthread_mutex_lock(&mutex);
        n_idle = list_is_empty(&qps) ? n_idle + 1 : 0;
        if (clock_now_ns() >= due_ns) {
            begin_all();
        }
    }
    has_thread = false;
    pthread_mutex_unlock(&mutex);
    return aux;
}

static void
forget_parent(void)
{
    mutex = (pthread_mutex_t) PTHREAD_MUTEX_INITIALIZER;
    list_init(&qps);
    has_thread = false;
}

__attribute__((constructor))
static void
register_fork_handler(void)
{
    pthread_atfork(NULL, NULL, forget_parent);
}

/* 'qp' has posted requests of which its engine was not told. */
void
late_add(struct fe_qp *qp)
{
    pthread_mutex_lock(&mutex);
    has_thread = has_thread || !detached_start(run_thread, NULL);
    if (list_is_empty(&qps)) {
        due_ns = clock_now_ns() + DELAY_US * UINT64_C(1000);
    }
    if (list_is_empty(&qp->tested.late_node)) {
        list_push_back(&qps, &qp->tested.late_node);
    }
    if (!has_thread) {
        begin_all();
    }
    pthread_mutex_unlock(&mutex);
}

void
late_begin_all(void)
{
    if (strict_has(STRICT_BUFFERS)) {
        pthread_mutex_lock(&mutex);
        begin_all();
        pthread_mutex_unlock(&mutex);
    }
}
