/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/memory/shadow-pinner.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/tools.h"
#include "hca/memory/shadow-memory.h"
#include "hca/state/shadow-state.h"

/* The longest wait of a register access: half of what QEMU allows. */
#define MAX_WAIT_NS (2500 * CLOCK_NS_PER_MS)

struct worker {
    struct shadow_pinner *pinner;       /* NULL until the thread runs. */
    pthread_t thread;
    pthread_cond_t cond;        /* Signals a job, 'paused' or 'stop'. */
    struct list queue;          /* Of jobs; guarded by the pinner's lock. */
};

struct shadow_pinner {
    struct device *device;      /* Immutable. */
    struct list parked;         /* Of struct shadow_qp; the mutex guards it. */
    struct worker workers[2];   /* By 'urgent'. */

    pthread_mutex_t lock;       /* Guards what follows; is taken last. */
    pthread_cond_t ended;       /* Signals 'n_ended'. */
    struct list results;        /* Jobs whose 'done' is to be called. */
    uint64_t n_ended;           /* Jobs that have run or were cancelled. */
    uint64_t n_seen;            /* 'n_ended' when the waiters were woken. */
    bool paused;                /* No job starts before the next wake-up. */
    bool stop;                  /* The threads are to end. */
};

static thread_local bool never_waits
    __attribute__((tls_model("initial-exec")));

/* The lock is held. */
static void
note_end(struct shadow_pinner *pinner)
{
    pinner->n_ended++;
    pthread_cond_broadcast(&pinner->ended);
    device_kick(pinner->device);
}

static void *
worker_main(void *worker_)
{
    struct worker *worker = worker_;
    struct shadow_pinner *pinner = worker->pinner;

    tools_hide_thread(true);
    pthread_mutex_lock(&pinner->lock);
    while (!pinner->stop) {
        if (pinner->paused || list_is_empty(&worker->queue)) {
            pthread_cond_wait(&worker->cond, &pinner->lock);
            continue;
        }
        struct shadow_pin_job *job = LIST_ELEMENT(worker->queue.next,
                                                  struct shadow_pin_job, node);
        list_remove(&job->node);
        job->started = true;
        pthread_mutex_unlock(&pinner->lock);

        int error = job->run(job);

        pthread_mutex_lock(&pinner->lock);
        job->error = error == EINPROGRESS ? EIO : error;
        list_push_back(&pinner->results, &job->node);
        note_end(pinner);
    }
    pthread_mutex_unlock(&pinner->lock);
    tools_hide_thread(false);
    return NULL;
}

/* Returns the pinner of 'device', or NULL without memory. */
static struct shadow_pinner *
get_pinner(struct device *device)
{
    struct shadow_pinner *pinner = device->hca->pinner;
    pthread_condattr_t attr;

    if (pinner) {
        return pinner;
    }
    pinner = calloc(1, sizeof *pinner);
    if (!pinner) {
        return NULL;
    }
    pinner->device = device;
    list_init(&pinner->parked);
    list_init(&pinner->results);
    pthread_mutex_init(&pinner->lock, NULL);
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&pinner->ended, &attr);
    pthread_condattr_destroy(&attr);
    for (int i = 0; i < 2; i++) {
        pthread_cond_init(&pinner->workers[i].cond, NULL);
        list_init(&pinner->workers[i].queue);
    }
    device->hca->pinner = pinner;
    return pinner;
}

/* Returns the worker for 'urgent' jobs, or NULL if its thread cannot start. */
static struct worker *
get_worker(struct shadow_pinner *pinner, bool urgent)
{
    struct worker *worker = &pinner->workers[urgent];
    sigset_t all;
    sigset_t old;

    if (!worker->pinner) {
        /* A fault that is blocked would kill the process without a word. */
        sigfillset(&all);
        sigdelset(&all, SIGBUS);
        sigdelset(&all, SIGSYS);
        pthread_sigmask(SIG_SETMASK, &all, &old);
        worker->pinner = pinner;
        if (pthread_create(&worker->thread, NULL, worker_main, worker)) {
            worker->pinner = NULL;
        }
        pthread_sigmask(SIG_SETMASK, &old, NULL);
    }
    return worker->pinner ? worker : NULL;
}

/* Moves 'job' to the end of the queue of 'worker', unless it has started. */
static void
enqueue(struct worker *worker, struct shadow_pin_job *job)
{
    pthread_mutex_lock(&worker->pinner->lock);
    if (!job->started) {
        list_remove(&job->node);
        list_push_back(&worker->queue, &job->node);
        pthread_cond_signal(&worker->cond);
    }
    pthread_mutex_unlock(&worker->pinner->lock);
}

/* Starts 'job'.  Returns EINPROGRESS, or ENOMEM if no thread can run it. */
int
shadow_pinner_start(struct device *device, struct shadow_pin_job *job,
                    bool urgent)
{
    struct shadow_pinner *pinner = get_pinner(device);
    struct worker *worker = pinner ? get_worker(pinner, urgent) : NULL;

    if (!worker) {
        return ENOMEM;
    }
    list_init(&job->node);
    job->started = false;
    job->error = EINPROGRESS;
    enqueue(worker, job);
    return EINPROGRESS;
}

/* Makes 'job', which is not done, an urgent one. */
void
shadow_pinner_hurry(struct device *device, struct shadow_pin_job *job)
{
    struct worker *worker = get_worker(device->hca->pinner, true);

    if (worker) {
        enqueue(worker, job);
    }
}

/* Ends 'job', which is not done, without calling its 'done'.  If it is
 * running, waits for it; the owner then has to undo what it did. */
void
shadow_pinner_cancel(struct device *device, struct shadow_pin_job *job)
{
    struct shadow_pinner *pinner = device->hca->pinner;

    pthread_mutex_lock(&pinner->lock);
    /* The caller may cancel more jobs, and must not wait for each in turn. */
    pinner->paused = true;
    while (job->started && job->error == EINPROGRESS) {
        pthread_cond_wait(&pinner->ended, &pinner->lock);
    }
    list_remove(&job->node);
    note_end(pinner);
    pthread_mutex_unlock(&pinner->lock);
}

/* Puts 's', which has just got EINPROGRESS, aside until a job ends. */
void
shadow_pinner_park(struct shadow_qp *s)
{
    list_remove(&s->parked_node);
    list_push_back(&s->sl->device->hca->pinner->parked, &s->parked_node);
}

/* Calls 'done' of the jobs that have run.  Returns whether any job has ended
 * since the last call. */
static bool
collect(struct shadow_pinner *pinner)
{
    pthread_mutex_lock(&pinner->lock);
    LIST_FOR_EACH_POP (struct shadow_pin_job, job, node, &pinner->results) {
        pthread_mutex_unlock(&pinner->lock);
        job->done(job, job->error);
        pthread_mutex_lock(&pinner->lock);
    }
    bool any = pinner->n_seen != pinner->n_ended;
    pinner->n_seen = pinner->n_ended;
    if (pinner->paused) {
        pinner->paused = false;
        pthread_cond_signal(&pinner->workers[0].cond);
        pthread_cond_signal(&pinner->workers[1].cond);
    }
    pthread_mutex_unlock(&pinner->lock);
    return any;
}

/* Finishes the jobs that have run, and resumes the QPs and the peers'
 * questions that waited. */
void
shadow_pinner_run(struct device *device)
{
    struct shadow_pinner *pinner = device->hca->pinner;

    if (!pinner || !collect(pinner)) {
        return;
    }
    LIST_FOR_EACH_POP (struct shadow_qp, s, parked_node, &pinner->parked) {
        spin_lock(&s->sl->lane->lock);
        shadow_block(s);
        spin_unlock(&s->sl->lane->lock);
    }
    shadow_key_answer_waiting(device);
}

/* Waits, after EINPROGRESS, until a job has ended, and finishes it.  Releases
 * the mutex meanwhile, so that links and shadows may be gone afterward.
 * Returns false if 'deadline_ns' has passed. */
bool
shadow_pinner_wait(struct device *device, uint64_t deadline_ns)
{
    const uint64_t second = 1000 * CLOCK_NS_PER_MS;
    const struct timespec end = { (time_t) (deadline_ns / second),
                                  (long) (deadline_ns % second) };
    struct shadow_pinner *pinner = device->hca->pinner;
    int error = 0;

    if (clock_now_ns() >= deadline_ns) {
        return false;
    }
    pthread_mutex_lock(&pinner->lock);
    uint64_t n_seen = pinner->n_seen;
    pthread_mutex_unlock(&device->mutex);
    while (pinner->n_ended == n_seen && !error) {
        error = deadline_ns == SHADOW_PINNER_NO_DEADLINE
                ? pthread_cond_wait(&pinner->ended, &pinner->lock)
                : pthread_cond_timedwait(&pinner->ended, &pinner->lock, &end);
    }
    pthread_mutex_unlock(&pinner->lock);
    pthread_mutex_lock(&device->mutex);
    shadow_pinner_run(device);
    return !error;
}

/* Returns the time until which a register access that this thread handles now
 * may wait. */
uint64_t
shadow_pinner_deadline(void)
{
    return never_waits ? 0 : clock_now_ns() + MAX_WAIT_NS;
}

/* Declares that this thread finds receives by polling.  Their post has
 * returned already, so that waiting would only delay other requests. */
void
shadow_pinner_never_wait(void)
{
    never_waits = true;
}

/* Ends the threads of 'device', which has no job left. */
void
shadow_pinner_destroy(struct device *device)
{
    struct shadow_pinner *pinner = device->hca->pinner;

    if (!pinner) {
        return;
    }
    for (int i = 0; i < 2; i++) {
        struct worker *worker = &pinner->workers[i];

        pthread_mutex_lock(&pinner->lock);
        pinner->stop = true;
        pthread_cond_signal(&worker->cond);
        pthread_mutex_unlock(&pinner->lock);
        if (worker->pinner) {
            pthread_join(worker->thread, NULL);
        }
        pthread_cond_destroy(&worker->cond);
    }
    pthread_cond_destroy(&pinner->ended);
    pthread_mutex_destroy(&pinner->lock);
    free(pinner);
    device->hca->pinner = NULL;
}
