/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_LIFE_LIFE_CYCLE_H
#define FRONTEND_VM_LIFE_LIFE_CYCLE_H 1

/* The life cycle of a device.
 * ===========================
 *
 * A table of states and events says what the device does when its VM stops,
 * migrates or resumes, and when it is to be reloaded.
 * Documentation/topics/vm-state.rst draws it.
 *
 * A frozen device does not thaw, and a new one does not turn into another.  So
 * a load, and a start after a save, pass the client to a successor.  That
 * finds the state in the journal.
 *
 * Place: vm-life.c takes the steps.  This module does no I/O, and knows
 * nothing of how a hypervisor tells its events.
 *
 * Thread-safety: no state. */

#include <stdint.h>

#include "frontend/vm/migration/refusal.h"

enum life_state {
    /* The device runs. */
    LIFE_NO_DRIVER,             /* The carrier has none, so no stop or copy
                                 * would be reported. */
    LIFE_JOINING,               /* Reports are about to begin, amid a copy. */
    LIFE_RUNNING,
    LIFE_COPYING,               /* The hypervisor copies RAM. */
    LIFE_PAUSED,                /* The VM seems to be paused. */
    LIFE_SWITCHING,             /* The same, amid a copy. */

    /* The device is frozen. */
    LIFE_SAVED,                 /* The VM may go on elsewhere. */
    LIFE_LOADING,               /* A successor is to load an image. */
    LIFE_TRYING,                /* It does; or that has failed. */
    LIFE_LOADED,                /* The VM has yet to run. */
    LIFE_LEAVING,               /* A successor is to go on. */
    LIFE_FAILED,                /* The device cannot go on. */

    N_LIFE_STATES
};

enum life_event {
    /* From the hypervisor. */
    LIFE_VM_STARTS,             /* Its later stops will be reported. */
    LIFE_VM_STOPS,              /* Or the reports end, which looks alike. */
    LIFE_REPORTS_END,
    LIFE_COPY_BEGINS,
    LIFE_COPY_ENDS,
    LIFE_SAVE,
    LIFE_SAVE_UNUSED,           /* The device has written no RAM. */
    LIFE_LOAD,

    LIFE_GUEST_WRITES,          /* To a register, so the VM runs. */
    LIFE_RELOAD,                /* The keeper asks for it. */
    LIFE_AGENT_LETS_GO,

    /* Of a successor. */
    LIFE_TRIES_IMAGE,
    LIFE_HAS_IMAGE,
    LIFE_TAKES_OVER,

    N_LIFE_EVENTS
};

/* A step's actions are taken in this order.  Those up to LIFE_CATCH_UP can be
 * refused or have to wait for the agent, and the state then stays. */
enum life_action {
    LIFE_PREPARE = 1 << 0,      /* Checks for a migration; tracks writes. */
    LIFE_CHECK_WRITES = 1 << 1, /* Have all been tracked? */
    LIFE_ASK_TO_SAVE = 1 << 2,  /* Has the agent make the peers wait. */
    LIFE_ASK_TO_LEAVE = 1 << 3, /* The same, without waiting for its answer. */
    LIFE_TAKE_IMAGE = 1 << 4,   /* Checks it, and puts it into the journal. */
    LIFE_TRACK = 1 << 5,        /* Tracks writes, if that can be done. */
    LIFE_CATCH_UP = 1 << 6,     /* The same, with all RAM as written so far. */

    LIFE_UNTRACK = 1 << 7,
    LIFE_SAY_STAYS = 1 << 8,    /* Logs that the VM stays... */
    LIFE_SAY_RUNS = 1 << 9,     /* ...or that it runs here. */
    LIFE_CLAIM_PORT = 1 << 10,  /* Tells the agent that the guest is here. */
    LIFE_FREEZE = 1 << 11,
    LIFE_THAW = 1 << 12,
    LIFE_LEAVE = 1 << 13,       /* 'next' is the successor's state. */
};

struct life_step {
    enum life_state next;
    unsigned int actions;       /* Of enum life_action. */
    enum refusal refusal;       /* If there is one, nothing else happens. */
};

struct life_step life_cycle_step(enum life_state, enum life_event);

static inline bool
life_cycle_is_frozen(enum life_state state)
{
    return state >= LIFE_SAVED;
}

/* A state as the journal has it.  The values are released. */
enum life_phase {
    LIFE_PHASE_RUNNING,
    LIFE_PHASE_PAUSED,
    LIFE_PHASE_SAVED,
    LIFE_PHASE_LOADING,
    LIFE_PHASE_REFUSED,
    LIFE_PHASE_LOADED,
};

struct life_record {
    uint32_t phase;             /* enum life_phase. */
    bool logging;               /* The hypervisor copies RAM. */
    bool started;               /* It has reported that the VM runs. */
};

struct life_record life_cycle_record(enum life_state);
bool life_cycle_recall(const struct life_record *, enum life_state *);

#endif /* lib/frontend/vm/life/life-cycle.h */
