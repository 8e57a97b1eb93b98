/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/life/life-cycle.h"

struct cell {
    bool changes;               /* If not, the state stays. */
    struct life_step step;
};

#define GO(NEXT, ACTIONS) { true, { NEXT, ACTIONS, REFUSAL_NONE } }
#define DO(ACTIONS) { .step.actions = (ACTIONS) }
#define REFUSE(REFUSAL) { .step.refusal = (REFUSAL) }

#define SAVE (LIFE_ASK_TO_SAVE | LIFE_FREEZE)

/* What holds in each state in which the device runs... */
#define WHILE_IT_RUNS                                           \
    [LIFE_AGENT_LETS_GO] = DO(LIFE_FREEZE | LIFE_LEAVE),        \
    [LIFE_TAKES_OVER] = DO(LIFE_THAW)

/* ...in those in which it has seen no start or stop... */
#define WHILE_NOT_TOLD                                          \
    [LIFE_SAVE] = REFUSE(REFUSAL_NO_DRIVER),                    \
    [LIFE_SAVE_UNUSED] = GO(LIFE_SAVED, SAVE),                  \
    [LIFE_LOAD] = GO(LIFE_LOADING, LIFE_TAKE_IMAGE)

/* ...in which the VM is known to run... */
#define WHILE_VM_RUNS                                           \
    [LIFE_SAVE] = REFUSE(REFUSAL_NOT_STOPPED),                  \
    [LIFE_SAVE_UNUSED] = REFUSE(REFUSAL_NOT_STOPPED),           \
    [LIFE_LOAD] = REFUSE(REFUSAL_NOT_STOPPED)

/* ...in which it seems to stand... */
#define WHILE_VM_STANDS                                         \
    [LIFE_REPORTS_END] = GO(LIFE_NO_DRIVER, LIFE_UNTRACK),      \
    [LIFE_GUEST_WRITES] = GO(LIFE_NO_DRIVER, LIFE_UNTRACK),     \
    [LIFE_SAVE] = GO(LIFE_SAVED, LIFE_CHECK_WRITES | SAVE),     \
    [LIFE_SAVE_UNUSED] = GO(LIFE_SAVED, SAVE),                  \
    [LIFE_LOAD] = GO(LIFE_LOADING, LIFE_TAKE_IMAGE)

/* ...and in which the device waits for the VM, and does ACTIONS then. */
#define WHILE_IT_WAITS(ACTIONS)                                             \
    [LIFE_VM_STARTS] = GO(LIFE_RUNNING, LIFE_SAY_RUNS | (ACTIONS)),         \
    [LIFE_COPY_BEGINS] = GO(LIFE_JOINING, LIFE_SAY_RUNS | (ACTIONS)),       \
    [LIFE_REPORTS_END] = GO(LIFE_NO_DRIVER, LIFE_SAY_RUNS | (ACTIONS)),     \
    [LIFE_GUEST_WRITES] = GO(LIFE_NO_DRIVER, LIFE_SAY_RUNS | (ACTIONS)),    \
    [LIFE_SAVE] = DO(LIFE_CHECK_WRITES),                                    \
    [LIFE_LOAD] = REFUSE(REFUSAL_OCCUPIED),                                 \
    [LIFE_RELOAD] = REFUSE(REFUSAL_MIGRATING)

#define REFUSE_ALL                                              \
    [LIFE_SAVE] = REFUSE(REFUSAL_REPLACED),                     \
    [LIFE_SAVE_UNUSED] = REFUSE(REFUSAL_REPLACED),              \
    [LIFE_LOAD] = REFUSE(REFUSAL_OCCUPIED),                     \
    [LIFE_RELOAD] = REFUSE(REFUSAL_MIGRATING)

/* An event without a cell changes nothing. */
static const struct cell table[N_LIFE_STATES][N_LIFE_EVENTS] = {
    [LIFE_NO_DRIVER] = {
        WHILE_IT_RUNS, WHILE_NOT_TOLD,
        [LIFE_VM_STARTS] = GO(LIFE_RUNNING, LIFE_CLAIM_PORT),
        [LIFE_COPY_BEGINS] = GO(LIFE_JOINING, 0),
        [LIFE_RELOAD] = DO(LIFE_ASK_TO_LEAVE),
    },
    [LIFE_JOINING] = {
        WHILE_IT_RUNS, WHILE_NOT_TOLD,
        [LIFE_VM_STARTS] = GO(LIFE_COPYING, LIFE_CATCH_UP | LIFE_CLAIM_PORT),
        [LIFE_REPORTS_END] = GO(LIFE_NO_DRIVER, 0),
        [LIFE_COPY_ENDS] = GO(LIFE_NO_DRIVER, 0),
        [LIFE_RELOAD] = REFUSE(REFUSAL_MIGRATING),
    },
    [LIFE_RUNNING] = {
        WHILE_IT_RUNS, WHILE_VM_RUNS,
        [LIFE_VM_STOPS] = GO(LIFE_PAUSED, LIFE_TRACK),
        [LIFE_REPORTS_END] = GO(LIFE_NO_DRIVER, 0),
        [LIFE_COPY_BEGINS] = GO(LIFE_COPYING, LIFE_PREPARE),
        [LIFE_RELOAD] = DO(LIFE_ASK_TO_LEAVE),
    },
    [LIFE_COPYING] = {
        WHILE_IT_RUNS, WHILE_VM_RUNS,
        [LIFE_VM_STOPS] = GO(LIFE_SWITCHING, 0),
        [LIFE_REPORTS_END] = GO(LIFE_NO_DRIVER, LIFE_UNTRACK),
        [LIFE_COPY_ENDS] = GO(LIFE_RUNNING, LIFE_UNTRACK | LIFE_SAY_STAYS),
        [LIFE_RELOAD] = REFUSE(REFUSAL_MIGRATING),
    },
    [LIFE_PAUSED] = {
        WHILE_IT_RUNS, WHILE_VM_STANDS,
        [LIFE_VM_STARTS] = GO(LIFE_RUNNING, LIFE_UNTRACK | LIFE_CLAIM_PORT),
        [LIFE_COPY_BEGINS] = GO(LIFE_SWITCHING, 0),
        [LIFE_RELOAD] = DO(LIFE_ASK_TO_LEAVE),
    },
    [LIFE_SWITCHING] = {
        WHILE_IT_RUNS, WHILE_VM_STANDS,
        [LIFE_VM_STARTS] = GO(LIFE_COPYING, LIFE_CATCH_UP | LIFE_CLAIM_PORT),
        [LIFE_COPY_ENDS] = GO(LIFE_PAUSED, LIFE_SAY_STAYS),
        [LIFE_RELOAD] = REFUSE(REFUSAL_MIGRATING),
    },
    [LIFE_SAVED] = { WHILE_IT_WAITS(LIFE_LEAVE) },
    [LIFE_LOADING] = {
        REFUSE_ALL,
        [LIFE_TRIES_IMAGE] = GO(LIFE_TRYING, 0),
    },
    [LIFE_TRYING] = {
        REFUSE_ALL,
        [LIFE_HAS_IMAGE] = GO(LIFE_LOADED, 0),
        [LIFE_TAKES_OVER] = GO(LIFE_NO_DRIVER, LIFE_THAW),
    },
    [LIFE_LOADED] = { WHILE_IT_WAITS(LIFE_THAW) },
    [LIFE_LEAVING] = { REFUSE_ALL },
    [LIFE_FAILED] = { REFUSE_ALL },
};

struct life_step
life_cycle_step(enum life_state state, enum life_event event)
{
    const struct cell *cell = &table[state][event];
    struct life_step step = cell->step;

    step.next = cell->changes ? step.next : state;
    return step;
}

/* The journal. */

/* LIFE_LEAVING and LIFE_FAILED are never recorded. */
static const struct life_record records[N_LIFE_STATES] = {
    [LIFE_NO_DRIVER] = { LIFE_PHASE_RUNNING, false, false },
    [LIFE_JOINING] = { LIFE_PHASE_RUNNING, true, false },
    [LIFE_RUNNING] = { LIFE_PHASE_RUNNING, false, true },
    [LIFE_COPYING] = { LIFE_PHASE_RUNNING, true, true },
    [LIFE_PAUSED] = { LIFE_PHASE_PAUSED, false, false },
    [LIFE_SWITCHING] = { LIFE_PHASE_PAUSED, true, false },
    [LIFE_SAVED] = { LIFE_PHASE_SAVED, false, false },
    [LIFE_LOADING] = { LIFE_PHASE_LOADING, false, false },
    [LIFE_TRYING] = { LIFE_PHASE_REFUSED, false, false },
    [LIFE_LOADED] = { LIFE_PHASE_LOADED, false, false },
};

struct life_record
life_cycle_record(enum life_state state)
{
    return records[state];
}

/* Stores the state of a successor that finds 'record'.  Returns false if no
 * device writes such a record. */
bool
life_cycle_recall(const struct life_record *record, enum life_state *statep)
{
    switch (record->phase) {
    case LIFE_PHASE_RUNNING:
        *statep = record->started
                  ? (record->logging ? LIFE_COPYING : LIFE_RUNNING)
                  : (record->logging ? LIFE_JOINING : LIFE_NO_DRIVER);
        return true;
    case LIFE_PHASE_PAUSED:
        *statep = record->logging ? LIFE_SWITCHING : LIFE_PAUSED;
        return true;
    case LIFE_PHASE_SAVED:      /* A successor can thaw. */
    case LIFE_PHASE_LOADED:
        *statep = LIFE_LOADED;
        return true;
    case LIFE_PHASE_LOADING:
        *statep = LIFE_LOADING;
        return true;
    case LIFE_PHASE_REFUSED:
        *statep = LIFE_TRYING;
        return true;
    default:
        return false;
    }
}
