/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Seeded locking faults, each of which the clang build must refuse.
 *
 * "make check-locks" compiles this file with the library's flags and with
 * clang's -verify, which fails unless the errors are the expected ones. */

#include "verbs/lane.h"
#include "verbs/qp.h"
#include "verbs/srq.h"

void lock_faults_leak(struct lane *);
void lock_faults_unlock_twice(struct lane *);
void lock_faults_ignore_failure(struct lane *);
void lock_faults_post_unlocked(struct rq *);
void lock_faults_hold_another(struct srq *);

void
lock_faults_leak(struct lane *lane)
{
    spin_lock(&lane->lock);
}   /* expected-error {{still held at the end of function}} */

void
lock_faults_unlock_twice(struct lane *lane)
{
    spin_lock(&lane->lock);
    lane_unlock(lane);
    lane_unlock(lane);          /* expected-error {{that was not held}} */
}

void
lock_faults_ignore_failure(struct lane *lane)
{
    if (!spin_trylock(&lane->lock)) {
        lane_unlock(lane);      /* expected-error {{that was not held}} */
        return;
    }
    lane_unlock(lane);
}

void
lock_faults_post_unlocked(struct rq *rq)
{
    rq_commit(rq);              /* expected-error {{requires holding}} */
}

void
lock_faults_hold_another(struct srq *srq)
{
    spin_lock(&srq->rq.lock);
    srq_check_limit(srq);       /* expected-error {{requires holding}} */
    spin_unlock(&srq->rq.lock);
}
