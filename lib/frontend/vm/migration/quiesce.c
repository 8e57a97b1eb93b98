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

/* How long QEMU waits at most for an answer, perhaps with its VM paused.  An
 * NVMe target gives a silent host up after 5 s. */
#define MIGRATION_PATIENCE_NS (3 * CLOCK_NS_PER_S)

/* Between two requests for a migration, while an obstacle passes. */
#define ASK_AGAIN_NS CLOCK_NS_PER_MS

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
        atomic_store(&q->answered, true);
        vm_device_wake(dev);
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

/* Notes why the device itself cannot ask for a reload now, if it cannot. */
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

/* Returns true if it is time to ask for a reload.  Tells the keeper when the
 * device gives the reload up. */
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

static void
send_request(struct vm_device *dev)
{
    struct quiesce *q = &dev->quiesce;
    int error = handover_ask(dev->core, atomic_load(&q->step), q->image);

    q->phase = error ? QUIESCE_ANSWERED : QUIESCE_SENT;
    q->result = error ? error : q->result;
    q->due_ns = q->end_ns;
}

/* Returns the agent's answer to 'step' for 'image', an enum port_vm_answer, or
 * QUIESCE_PENDING.  The first call sends the request, and the others only
 * look for its result, until quiesce_end(). */
int
quiesce_ask(struct vm_device *dev, enum port_vm_step step, uint64_t image)
{
    struct quiesce *q = &dev->quiesce;

    if (q->phase == QUIESCE_IDLE) {
        atomic_store(&q->step, step);
        atomic_store(&q->answered, false);
        q->image = image;
        q->result = PORT_VM_NO_AGENT;
        q->end_ns = clock_now_ns() + MIGRATION_PATIENCE_NS;
        send_request(dev);
    }
    return quiesce_is_pending(q) ? QUIESCE_PENDING : q->result;
}

static bool
may_pass(int answer)
{
    return answer == PORT_VM_QP_BUSY || answer == PORT_VM_STORING
           || answer == PORT_VM_PORT_IN_USE || answer == PORT_VM_PEER_AWAY;
}

/* Takes the agent's answer, and repeats the request while an obstacle may
 * pass.  A request that is granted after its deadline leads to a reload. */
void
quiesce_run(struct vm_device *dev)
{
    struct quiesce *q = &dev->quiesce;

    if (!quiesce_is_pending(q)) {
        return;
    }

    uint64_t now_ns = clock_now_ns();
    if (q->phase == QUIESCE_SENT && atomic_exchange(&q->answered, false)) {
        q->result = atomic_load(&q->answer);
        q->phase = may_pass(q->result) && now_ns < q->end_ns
                   ? QUIESCE_BACKOFF : QUIESCE_ANSWERED;
        q->due_ns = now_ns + ASK_AGAIN_NS;
    } else if (now_ns >= q->due_ns) {
        if (q->phase == QUIESCE_BACKOFF) {
            send_request(dev);
        } else if (atomic_exchange(&q->progresses, false)) {
            q->due_ns += CLOCK_NS_PER_S;        /* The agent is at work. */
        } else {
            q->phase = QUIESCE_ANSWERED;
        }
    }
}

/* Returns 'timeout_ms' of poll(), or less if quiesce_run() is due sooner. */
int
quiesce_limit_timeout(const struct quiesce *q, int timeout_ms)
{
    if (!quiesce_is_pending(q)) {
        return timeout_ms;
    }

    uint64_t now_ns = clock_now_ns();
    int ms = q->due_ns <= now_ns ? 0
             : (int) ((q->due_ns - now_ns - 1) / CLOCK_NS_PER_MS) + 1;
    return timeout_ms >= 0 && timeout_ms < ms ? timeout_ms : ms;
}
