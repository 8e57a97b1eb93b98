/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/quiesce.h"

#include <errno.h>
#include <unistd.h>

#include "base/clock.h"
#include "endpoint/handover.h"
#include "frontend/vm/migration/report.h"
#include "frontend/vm/vm-private.h"

/* How long an obstacle to a reload may take to pass.  A package's upgrade
 * restarts the agent just before, and a QP may take 5 s to leave an HCA. */
#define RELOAD_PATIENCE_NS (10 * CLOCK_NS_PER_S)

/* How long the VM stands at most for an answer.  An NVMe target gives a silent
 * host up after 5 s. */
#define AWAIT_PATIENCE_NS (3 * CLOCK_NS_PER_S)

#define ASK_AGAIN_US 1000

void
quiesce_init(struct quiesce *q)
{
    sem_init(&q->answered, 0, 0);
}

void
quiesce_uninit(struct quiesce *q)
{
    sem_destroy(&q->answered);
}

/* The core's 'left'. */
void
quiesce_handle_answer(void *dev_, unsigned int step, int answer)
{
    struct vm_device *dev = dev_;
    struct quiesce *q = &dev->quiesce;

    if (answer == PORT_VM_ASK_AGAIN) {
        atomic_store(&q->progresses, true);
        return;
    }
    if (!answer && (step == PORT_VM_RELOAD || step == PORT_VM_SAVE)) {
        atomic_store(&q->is_granted, true);
        vm_device_wake(dev);
    } else if (step == PORT_VM_RELOAD) {
        atomic_store(&q->refusal, refusal_of_answer(answer));
    }
    if (step != PORT_VM_RELOAD && step == atomic_load(&q->step)) {
        atomic_store(&q->answer, answer);
        sem_post(&q->answered);
    }
}

/* A reload. */

/* The keeper's 'leave_fd' is readable.  Returns 0, or ECANCELED if the keeper
 * is gone. */
int
quiesce_read_request(struct vm_device *dev)
{
    struct quiesce *q = &dev->quiesce;
    uint64_t request = 0;

    if (read(dev->config.keeper->leave_fd, &request, sizeof request) <= 0) {
        return ECANCELED;
    }
    q->deadline_ns = clock_now_ns() + RELOAD_PATIENCE_NS;
    q->ask_ns = 0;
    atomic_store(&q->refusal, REFUSAL_NO_AGENT);
    return 0;
}

static void
give_up(struct vm_device *dev, enum refusal refusal)
{
    const struct vm_keeper *keeper = dev->config.keeper;
    char text[MIGRATION_TEXT_SIZE];

    dev->quiesce.deadline_ns = 0;
    migration_explain(dev, refusal, text);
    keeper->stays(keeper->aux, text);
}

/* Takes in the device's own 'refusal', if any, to ask for a reload. */
void
quiesce_note_refusal(struct vm_device *dev, enum refusal refusal)
{
    if (refusal == REFUSAL_NATIVE || refusal == REFUSAL_NO_JOURNAL
        || refusal == REFUSAL_MIGRATING) {
        give_up(dev, refusal);
    } else if (refusal) {
        atomic_store(&dev->quiesce.refusal, refusal);
    }
}

/* Returns true if it is time to ask for a reload.  Tells the keeper when there
 * is no more hope. */
bool
quiesce_is_to_ask(struct vm_device *dev)
{
    struct quiesce *q = &dev->quiesce;

    if (!q->deadline_ns) {
        return false;
    }

    enum refusal refusal = atomic_load(&q->refusal);
    uint64_t now_ns = clock_now_ns();
    if (now_ns < q->ask_ns) {
        return false;
    }
    q->ask_ns = now_ns + QUIESCE_ASK_MS * CLOCK_NS_PER_MS;
    if (now_ns >= q->deadline_ns || refusal == REFUSAL_OVER_QUOTA) {
        give_up(dev, refusal);
    }
    return q->deadline_ns != 0;
}

/* The agent's answer comes later. */
enum refusal
quiesce_ask_to_leave(struct vm_device *dev)
{
    return !dev->journal.keeper ? REFUSAL_NO_JOURNAL
           : quiesce_is_granted(&dev->quiesce) ? REFUSAL_NONE
           : refusal_of_answer(handover_ask(dev->core, PORT_VM_RELOAD, 0));
}

/* A migration. */

/* Waits until 'end_ns', and beyond that while the agent is ending wishes. */
static bool
await_answer(struct quiesce *q, uint64_t end_ns)
{
    struct timespec end = { .tv_sec = (time_t) (end_ns / CLOCK_NS_PER_S),
                            .tv_nsec = (long) (end_ns % CLOCK_NS_PER_S) };

    while (TEMP_FAILURE_RETRY(sem_clockwait(&q->answered, CLOCK_MONOTONIC,
                                            &end))) {
        if (!atomic_exchange(&q->progresses, false)) {
            return false;
        }
        end.tv_sec++;
    }
    return true;
}

static bool
may_pass(int answer)
{
    return answer == PORT_VM_QP_BUSY || answer == PORT_VM_STORING
           || answer == PORT_VM_PORT_IN_USE || answer == PORT_VM_PEER_AWAY;
}

/* Asks the agent for 'step', and waits a while for obstacles that pass.
 * Returns an enum port_vm_answer.  A consent that comes later leads to a
 * reload. */
int
quiesce_await(struct vm_device *dev, enum port_vm_step step, uint64_t image)
{
    struct quiesce *q = &dev->quiesce;
    uint64_t end_ns = clock_now_ns() + AWAIT_PATIENCE_NS;
    int answer = PORT_VM_NO_AGENT;

    atomic_store(&q->step, step);
    while (!sem_trywait(&q->answered)) {
        continue;
    }
    do {
        int own = handover_ask(dev->core, step, image);

        if (own) {
            return own;
        }
        if (!await_answer(q, end_ns)) {
            break;
        }
        answer = atomic_load(&q->answer);
    } while (may_pass(answer) && clock_now_ns() < end_ns
             && !usleep(ASK_AGAIN_US));
    return answer;
}
