/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/life/vm-life.h"

#include <errno.h>

#include "frontend/vm/state/state.h"

/* What LIFE_LOAD comes with. */
struct load {
    const void *image;
    size_t size;
    struct state_pci *pci;
};

/* Makes 'state' that of 'dev', and of any successor. */
static void
enter(struct vm_device *dev, enum life_state state)
{
    const struct life_record record = life_cycle_record(state);
    struct journal_head *head = dev->journal.head;

    dev->life.state = state;
    head->migration.phase = record.phase;
    head->migration.logging = record.logging;
    head->carrier.started = record.started;
}

/* Takes the state from the journal of a predecessor, whose marks of written
 * pages are lost.  Returns false if the journal has none. */
bool
vm_life_recall(struct vm_device *dev)
{
    const struct journal_head *head = dev->journal.head;
    const struct life_record record = { head->migration.phase,
                                        head->migration.logging != 0,
                                        head->carrier.started != 0 };

    dev->life.untracked = REFUSAL_REPLACED;
    return life_cycle_recall(&record, &dev->life.state);
}

static enum refusal
try_actions(struct vm_device *dev, unsigned int actions,
            const struct load *load)
{
    enum refusal refusal = REFUSAL_NONE;

    if (actions & LIFE_PREPARE) {
        refusal = migration_prepare(dev);
    }
    if (!refusal && actions & LIFE_CHECK_WRITES) {
        refusal = migration_check_writes(dev);
    }
    if (!refusal && actions & LIFE_ASK_TO_SAVE) {
        refusal = migration_ask_to_save(dev);
    }
    if (!refusal && actions & LIFE_ASK_TO_LEAVE) {
        refusal = quiesce_ask_to_leave(dev);
    }
    if (!refusal && actions & LIFE_TAKE_IMAGE && load) {
        refusal = migration_take_image(dev, load->image, load->size,
                                       load->pci);
    }
    if (!refusal && actions & LIFE_TRACK) {
        refusal = migration_track(dev);
    }
    if (!refusal && actions & LIFE_CATCH_UP) {
        refusal = migration_catch_up(dev);
    }
    return refusal;
}

/* 'old' is the state before the step. */
static void
take_actions(struct vm_device *dev, unsigned int actions, enum life_state old)
{
    if (actions & LIFE_UNTRACK) {
        migration_untrack(dev);
    }
    if (actions & LIFE_SAY_STAYS) {
        vm_device_log(dev, "the migration was cancelled or has failed, and "
                      "the VM stays; QEMU and the destination log the cause");
    }
    if (actions & LIFE_SAY_RUNS) {
        vm_device_log(dev, old == LIFE_SAVED ? "the VM goes on here"
                                             : "the VM has arrived");
        dev->journal.head->migration.has_run = true;
    }
    if (actions & LIFE_CLAIM_PORT) {
        vm_port_claim(dev);
    }
    if (actions & LIFE_FREEZE) {
        state_freeze(dev);
    }
    if (actions & LIFE_THAW) {
        dev->life.error = succession_go_on(dev);
    }
    if (actions & LIFE_LEAVE || dev->life.error) {
        dev->life.state = dev->life.error ? LIFE_FAILED : LIFE_LEAVING;
    }
}

/* The journal gets the next state first.  An image must not be there without
 * LIFE_LOADING, and a request that a crash interrupts comes again. */
static enum refusal
step(struct vm_device *dev, enum life_event event, const struct load *load)
{
    const enum life_state old = dev->life.state;
    const struct life_step s = life_cycle_step(old, event);

    if (s.refusal || (s.next == old && !s.actions)) {
        return s.refusal;
    }
    enter(dev, s.next);

    enum refusal refusal = try_actions(dev, s.actions, load);
    if (refusal) {
        enter(dev, old);
    } else {
        take_actions(dev, s.actions, old);
    }
    msix_update_interrupts(dev);
    return refusal;
}

/* Handles any 'event' but LIFE_LOAD.  The caller reports a refusal. */
enum refusal
vm_life_handle(struct vm_device *dev, enum life_event event)
{
    return step(dev, event, NULL);
}

/* Returns the refusal of 'event' that needs no question to the agent. */
enum refusal
vm_life_foresee(const struct vm_device *dev, enum life_event event)
{
    const struct life_step s = life_cycle_step(dev->life.state, event);

    return s.actions & LIFE_CHECK_WRITES ? migration_check_writes(dev)
                                         : s.refusal;
}

/* Handles LIFE_LOAD of the 'size' bytes at 'image', and stores their part for
 * QEMU in '*pci'.  The successor's state tells whether it could make the
 * objects. */
enum refusal
vm_life_load(struct vm_device *dev, const void *image, size_t size,
             struct state_pci *pci)
{
    return step(dev, LIFE_LOAD, &(struct load) { image, size, pci });
}

/* Makes the events of a reload, and ends a device whose time has come.
 * Returns 0, ESHUTDOWN if the client is a successor's now, or another positive
 * errno if the device cannot go on. */
int
vm_life_run(struct vm_device *dev)
{
    bool may_leave = vfu_is_between_messages(&dev->server);

    if (quiesce_is_pending(&dev->quiesce)) {
        return 0;               /* QEMU's message comes first. */
    }
    if (quiesce_is_granted(&dev->quiesce) && may_leave) {
        vm_life_handle(dev, LIFE_AGENT_LETS_GO);
    }
    switch (dev->life.state) {
    case LIFE_LEAVING:
        if (may_leave) {
            struct record_writer saved = { .bytes = NULL };

            state_save(&saved, dev);
            journal_end(dev, &saved);
        }
        return may_leave ? ESHUTDOWN : 0;
    case LIFE_LOADING:
        return ESHUTDOWN;
    case LIFE_FAILED:
        return dev->life.error;
    default:
        break;
    }
    if (quiesce_is_to_ask(dev)) {
        quiesce_note_refusal(dev, vm_life_handle(dev, LIFE_RELOAD));
    }
    return 0;
}
