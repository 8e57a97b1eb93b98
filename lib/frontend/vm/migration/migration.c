/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/migration.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include "endpoint/handover.h"
#include "frontend/vm/migration/dirty.h"
#include "frontend/vm/state/state.h"
#include "verbs/qp.h"

/* How long the VM stands at most for an answer of the agent.  An NVMe target
 * gives a silent host up after 5 s. */
#define PATIENCE_MS 3000

#define IOMMU_PROBLEM \
    "it has a virtual IOMMU, or no shared RAM; boot the guest with iommu=pt " \
    "or without the IOMMU"

static struct migration *
migration_of(const struct vm_device *dev)
{
    return &dev->journal.head->migration;
}

/* Logs why the VM cannot be saved or loaded.  Returns false. */
bool
migration_refuse(struct vm_device *dev, const char *format, ...)
{
    char cause[256];
    va_list args;

    va_start(args, format);
    vsnprintf(cause, sizeof cause, format, args);
    va_end(args);
    vm_device_log(dev, "cannot migrate the VM: %s", cause);
    return false;
}

static bool
check_answer(struct vm_device *dev, int error)
{
    return !error || migration_refuse(dev, "%s", succession_explain(error));
}

/* Tells the agent that the guest runs here, which brings the port. */
void
migration_note_running(struct vm_device *dev)
{
    migration_of(dev)->has_run = true;
    handover_set_presence(dev->core, PORT_VM_RUNS);
    vm_port_report(dev);
}

/* Tracking.  Writes are tracked from the moment at which the hypervisor may
 * begin to copy RAM, or the VM cannot be saved. */

static bool
may_be_copied(const struct migration *m)
{
    return m->logging || m->phase != MIGRATION_RUNNING;
}

/* Makes the threads of 'dev' the only writers of the guest's memory, and has
 * them mark it.  With 'ask', also finds out whether the agent would let the VM
 * go.  Returns 0, or an error for succession_explain(). */
static int
begin_tracking(struct vm_device *dev, bool ask)
{
    int error = handover_claim_writes(dev->core, true);

    if (error == EBUSY || (ask && !error)) {
        error = succession_ask(dev, PORT_VM_PREPARE, 0, PATIENCE_MS);
    }
    if (error) {
        handover_claim_writes(dev->core, false);
    } else {
        guest_memory_track(&dev->memory, dev->core, true);
    }
    dev->tracking_error = error;
    return error;
}

static void
end_tracking(struct vm_device *dev)
{
    if (dev->memory.tracked && !may_be_copied(migration_of(dev))) {
        guest_memory_track(&dev->memory, dev->core, false);
        handover_claim_writes(dev->core, false);
    }
}

/* The hypervisor begins or ends to copy the RAM of the running VM. */
bool
migration_set_logging(struct vm_device *dev, bool on)
{
    struct migration *m = migration_of(dev);

    if (on && !may_be_copied(m)) {
        if (!dirty_can_log(&dev->memory)) {
            return migration_refuse(dev, IOMMU_PROBLEM);
        }
        if (!check_answer(dev, begin_tracking(dev, true))) {
            return false;
        }
        vm_device_log(dev, "a migration begins");
    } else if (!on && m->logging) {
        vm_device_log(dev, "the migration was cancelled or has failed, and "
                      "the VM stays; QEMU and the destination log the cause");
    }
    m->logging = on;
    end_tracking(dev);
    return true;
}

/* The VM has stopped, perhaps to be saved. */
void
migration_pause(struct vm_device *dev)
{
    struct migration *m = migration_of(dev);

    if (!may_be_copied(m)) {
        begin_tracking(dev, false);
    }
    if (m->phase == MIGRATION_RUNNING) {
        m->phase = MIGRATION_PAUSED;
    }
}

/* The VM runs, or was reset.  Returns 0, or a positive errno if the device
 * cannot go on. */
int
migration_resume(struct vm_device *dev)
{
    struct migration *m = migration_of(dev);
    bool was_frozen = migration_is_frozen(m);

    if (was_frozen) {
        vm_device_log(dev, m->phase == MIGRATION_SAVED
                      ? "the VM goes on here" : "the VM has arrived");
    }
    m->phase = MIGRATION_RUNNING;
    m->has_run = true;
    if (atomic_load(&dev->succession.has_left)) {
        return 0;               /* succession_run() follows. */
    }
    if (was_frozen) {
        return succession_go_on(dev);
    }
    end_tracking(dev);
    migration_note_running(dev);
    return 0;
}

/* Saving and loading. */

/* Has the peers of 'dev' wait, and freezes it. */
static bool
leave(struct vm_device *dev)
{
    struct migration *m = migration_of(dev);

    if (!dirty_can_log(&dev->memory)) {
        return migration_refuse(dev, IOMMU_PROBLEM);
    }
    if (!dev->journal.keeper) {
        return check_answer(dev, ENODATA);
    }
    if (getrandom(&m->image, sizeof m->image, 0) < 0) {
        return check_answer(dev, errno);
    }
    m->image = (m->image & INT64_MAX) | 1;
    if (!check_answer(dev, succession_ask(dev, PORT_VM_SAVE, m->image,
                                          PATIENCE_MS))) {
        return false;
    }
    m->phase = MIGRATION_SAVED;
    state_freeze(dev);
    return true;
}

/* Writes the image of 'dev' and 'pci' to 'w', which is empty.  The VM is
 * paused.  The device may be frozen also after a refusal. */
bool
migration_save(struct vm_device *dev, const struct state_pci *pci,
               struct record_writer *w)
{
    const struct migration *m = migration_of(dev);
    bool is_as_loaded = m->phase == MIGRATION_LOADED
                        && dev->succession.origin == ORIGIN_SAVED;

    if (!dev->memory.tracked && !is_as_loaded) {
        return dev->tracking_error
               ? check_answer(dev, dev->tracking_error)
               : migration_refuse(dev, "its device was replaced meanwhile; "
                                  "let the VM run, and try again");
    }
    if (!migration_is_frozen(m) && !leave(dev)) {
        return false;
    }
    state_put_image(w, dev, pci);
    if (!w->error) {
        vm_device_log(dev, "saved the device, with %u QPs in %zu bytes",
                      dev->qps.n_used, w->size);
    }
    return check_answer(dev, w->error);
}

static bool
load_image(struct vm_device *dev, const struct records *records,
           struct state_pci *pci)
{
    const struct state_image *image = state_check_image(dev, records);
    struct migration *m = migration_of(dev);

    if (!image) {
        return false;
    }
    if (migration_is_frozen(m) || !dev->journal.keeper
        || !vfu_is_between_messages(&dev->server)) {
        return migration_refuse(dev, "this QEMU's device cannot take a state "
                                "now; load the VM into a new QEMU");
    }
    int error = succession_ask(dev, PORT_VM_ARRIVE, image->number,
                               PATIENCE_MS);
    if (error != ESTALE && !check_answer(dev, error)) {
        return false;
    }
    vm_device_reset(dev);
    if (!dirty_load_pages(&dev->memory, records)) {
        return migration_refuse(dev, "it lacks shared RAM that it had; give "
                                "QEMU the same memory, with share=on");
    }
    *pci = image->pci;
    *m = (struct migration) { .image = image->number, .stale = error != 0,
                              .phase = MIGRATION_LOADING };
    dev->journal.head->frozen_ns = state_image_frozen_ns(image);
    error = journal_end_with(dev, records_find(records, STATE_SAVED, 0));
    if (error) {
        m->phase = MIGRATION_RUNNING;
    }
    return check_answer(dev, error);
}

/* Leaves the image in the 'size' bytes at 'bytes' to a successor, and stores
 * its part for QEMU in '*pci'.  After success 'dev' can only be closed.  The
 * successor's phase tells whether it could make the objects. */
bool
migration_load(struct vm_device *dev, const void *bytes, size_t size,
               struct state_pci *pci)
{
    struct records records;
    int error = records_index_saved(&records, bytes, size);
    bool ok = error ? state_refuse_image(dev, error)
                    : load_image(dev, &records, pci);

    free(records.all);
    return ok;
}

/* Fails the connections of 'dev' if they have gone on since it was saved.  It
 * is frozen, and has its bus. */
void
migration_fail_stale(struct vm_device *dev)
{
    if (!migration_of(dev)->stale) {
        return;
    }
    migration_of(dev)->stale = false;
    vm_device_log(dev, "the switch does not await this state of the VM; its "
                  "connected QPs fail");
    VM_TABLE_FOR_EACH (const struct vm_qp, qp, &dev->qps) {
        if (qp->type != ABI_QP_RC) {
            continue;
        }
        qp->core->travels = false;
        if (vm_qp_state(qp) >= QPS_RTR && vm_qp_state(qp) != QPS_ERR) {
            interrupt_event(dev, EVENT_QP_FATAL, qp->up.handle);
            qp_modify(qp->core, &(struct qp_attr) { .state = QPS_ERR },
                      QP_STATE);
        }
    }
}
