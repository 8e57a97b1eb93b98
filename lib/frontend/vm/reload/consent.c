/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/reload/consent.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "endpoint/handover.h"
#include "frontend/vm/vm-private.h"

/* How long an obstacle to a reload may take to pass.  A package's upgrade
 * restarts the agent just before, and a QP may take 5 s to leave an HCA. */
#define RELOAD_PATIENCE_NS (10 * CLOCK_NS_PER_S)

/* How long the VM stands at most for an answer.  An NVMe target gives a silent
 * host up after 5 s. */
#define AWAIT_PATIENCE_NS (3 * CLOCK_NS_PER_S)

#define ASK_AGAIN_US 1000

void
consent_init(struct consent *c)
{
    sem_init(&c->answered, 0, 0);
}

void
consent_uninit(struct consent *c)
{
    sem_destroy(&c->answered);
}

/* The core's 'left'. */
void
consent_handle_answer(void *dev_, unsigned int step, int answer)
{
    struct vm_device *dev = dev_;
    struct consent *c = &dev->consent;

    if (answer == PORT_VM_ASK_AGAIN) {
        atomic_store(&c->progresses, true);
        return;
    }
    if (!answer && (step == PORT_VM_RELOAD || step == PORT_VM_SAVE)) {
        atomic_store(&c->is_given, true);
        vm_device_wake(dev);
    } else if (step == PORT_VM_RELOAD) {
        atomic_store(&c->refusal, refusal_of_answer(answer));
    }
    if (step != PORT_VM_RELOAD && step == atomic_load(&c->step)) {
        atomic_store(&c->answer, answer);
        sem_post(&c->answered);
    }
}

/* Writes cause and remedy of 'refusal' to 'text'. */
void
consent_explain(struct vm_device *dev, enum refusal refusal,
                char text[CONSENT_TEXT_SIZE])
{
    char detail[PORT_VM_DETAIL_SIZE] = "";

    if (refusal_has_detail(refusal)) {
        handover_get_detail(dev->core, detail, sizeof detail);
    }
    snprintf(text, CONSENT_TEXT_SIZE, detail[0] ? "%s (%s)" : "%s%s",
             refusal_explain(refusal), detail);
}

/* A reload. */

/* The keeper's 'leave_fd' is readable.  Returns 0, or ECANCELED if the keeper
 * is gone. */
int
consent_read_request(struct vm_device *dev)
{
    struct consent *c = &dev->consent;
    uint64_t request = 0;

    if (read(dev->config.keeper->leave_fd, &request, sizeof request) <= 0) {
        return ECANCELED;
    }
    c->deadline_ns = clock_now_ns() + RELOAD_PATIENCE_NS;
    c->ask_ns = 0;
    atomic_store(&c->refusal, REFUSAL_NO_AGENT);
    return 0;
}

static void
give_up(struct vm_device *dev, enum refusal refusal)
{
    const struct vm_keeper *keeper = dev->config.keeper;
    char text[CONSENT_TEXT_SIZE];

    dev->consent.deadline_ns = 0;
    consent_explain(dev, refusal, text);
    keeper->stays(keeper->aux, text);
}

/* Takes in the device's own 'refusal', if any, to ask for a reload. */
void
consent_note_refusal(struct vm_device *dev, enum refusal refusal)
{
    if (refusal == REFUSAL_NATIVE || refusal == REFUSAL_NO_JOURNAL
        || refusal == REFUSAL_MIGRATING) {
        give_up(dev, refusal);
    } else if (refusal) {
        atomic_store(&dev->consent.refusal, refusal);
    }
}

/* Returns true if it is time to ask for a reload.  Tells the keeper when there
 * is no more hope. */
bool
consent_is_to_ask(struct vm_device *dev)
{
    struct consent *c = &dev->consent;

    if (!c->deadline_ns) {
        return false;
    }

    enum refusal refusal = atomic_load(&c->refusal);
    uint64_t now_ns = clock_now_ns();
    if (now_ns < c->ask_ns) {
        return false;
    }
    c->ask_ns = now_ns + CONSENT_ASK_MS * CLOCK_NS_PER_MS;
    if (now_ns >= c->deadline_ns || refusal == REFUSAL_OVER_QUOTA) {
        give_up(dev, refusal);
    }
    return c->deadline_ns != 0;
}

/* The agent's answer comes later. */
enum refusal
consent_ask_to_leave(struct vm_device *dev)
{
    return !dev->journal.keeper ? REFUSAL_NO_JOURNAL
           : consent_is_given(&dev->consent) ? REFUSAL_NONE
           : refusal_of_answer(handover_ask(dev->core, PORT_VM_RELOAD, 0));
}

/* A migration. */

/* Waits until 'end_ns', and beyond that while the agent is ending wishes. */
static bool
await_answer(struct consent *c, uint64_t end_ns)
{
    struct timespec end = { .tv_sec = (time_t) (end_ns / CLOCK_NS_PER_S),
                            .tv_nsec = (long) (end_ns % CLOCK_NS_PER_S) };

    while (TEMP_FAILURE_RETRY(sem_clockwait(&c->answered, CLOCK_MONOTONIC,
                                            &end))) {
        if (!atomic_exchange(&c->progresses, false)) {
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
consent_await(struct vm_device *dev, enum port_vm_step step, uint64_t image)
{
    struct consent *c = &dev->consent;
    uint64_t end_ns = clock_now_ns() + AWAIT_PATIENCE_NS;
    int answer = PORT_VM_NO_AGENT;

    atomic_store(&c->step, step);
    while (!sem_trywait(&c->answered)) {
        continue;
    }
    do {
        int own = handover_ask(dev->core, step, image);

        if (own) {
            return own;
        }
        if (!await_answer(c, end_ns)) {
            break;
        }
        answer = atomic_load(&c->answer);
    } while (may_pass(answer) && clock_now_ns() < end_ns
             && !usleep(ASK_AGAIN_US));
    return answer;
}
