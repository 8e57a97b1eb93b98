/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/migration.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/random.h>

#include "endpoint/handover.h"
#include "frontend/vm/migration/dirty.h"
#include "frontend/vm/migration/image.h"
#include "frontend/vm/migration/stale-guest.h"
#include "verbs/qp.h"

#define LONG_LISTS_SIZE (UINT64_C(16) << 20)

static struct migration *
migration_of(const struct vm_device *dev)
{
    return &dev->journal.head->migration;
}

/* Tracking. */

/* Makes the threads of 'dev' the only writers of the guest's memory, and has
 * them mark it.  With 'ask', also finds out whether the agent would let the VM
 * go. */
static enum refusal
begin_tracking(struct vm_device *dev, bool ask)
{
    int answer = handover_claim_writes(dev->core, true);

    if (answer == PORT_VM_QP_BUSY
        || (!answer && (ask || quiesce_is_answered(&dev->quiesce)))) {
        answer = quiesce_ask(dev, PORT_VM_PREPARE, 0);
    }
    if (answer == QUIESCE_PENDING) {
        return REFUSAL_PENDING;
    }
    if (answer) {
        handover_claim_writes(dev->core, false);
    } else {
        guest_memory_track(&dev->memory, dev->core, true);
    }
    dev->life.untracked = refusal_of_answer(answer);
    return dev->life.untracked;
}

/* QEMU's message has been handled with the agent's answer.  If the state has
 * changed meanwhile, that has not ended begin_tracking(). */
void
migration_end_request(struct vm_device *dev)
{
    quiesce_end(&dev->quiesce);
    if (atomic_load(&dev->quiesce.step) == PORT_VM_PREPARE
        && !dev->memory.tracked) {
        handover_claim_writes(dev->core, false);
    }
}

/* The regions' page lists travel while the VM stands. */
static void
warn_of_pause(struct vm_device *dev)
{
    uint64_t size = 0;

    VM_TABLE_FOR_EACH (const struct vm_mr, mr, &dev->mrs) {
        size += mr->core ? state_list_size(mr, true) : 0;
    }
    if (size >= LONG_LISTS_SIZE) {
        vm_device_log(dev, "the guest has registered scattered pages, whose "
                      "%"PRIu64" MiB of addresses lengthen the VM's pause by "
                      "about a second for each 100 MiB; have its programs "
                      "use huge pages", size >> 20);
    }
}

/* Once the agent has been asked, its answer has to be heard. */
static bool
would_be_taken(struct vm_device *dev)
{
    return quiesce_is_answered(&dev->quiesce) || dev->has_left_port
           || state_check_own_image(dev);
}

/* The hypervisor begins to copy the RAM of the running VM.  Gives now each
 * refusal that can be known. */
enum refusal
migration_prepare(struct vm_device *dev)
{
    enum refusal refusal = dev->msix.qtest.fd < 0 ? REFUSAL_NO_QTEST
                           : !dirty_can_log(&dev->memory) ? REFUSAL_IOMMU
                           : !dev->journal.keeper ? REFUSAL_NO_JOURNAL
                           : !would_be_taken(dev) ? REFUSAL_IMAGE
                           : begin_tracking(dev, true);

    if (!refusal) {
        vm_device_log(dev, "a migration begins");
        warn_of_pause(dev);
    }
    return refusal;
}

/* The VM has stopped, perhaps to be saved.  Refuses only with
 * REFUSAL_PENDING. */
enum refusal
migration_track(struct vm_device *dev)
{
    return begin_tracking(dev, false) == REFUSAL_PENDING ? REFUSAL_PENDING
                                                         : REFUSAL_NONE;
}

/* The same for a VM that runs while its RAM is being copied.  If the device
 * has written there unseen, as during a reboot, the hypervisor has to copy all
 * of it again. */
enum refusal
migration_catch_up(struct vm_device *dev)
{
    if (dev->memory.tracked) {
        return REFUSAL_NONE;
    }

    enum refusal refusal = migration_track(dev);
    if (dev->memory.tracked && dev->life.has_written
        && !dirty_mark_all(dev, &dev->carrier.log)) {
        migration_untrack(dev);
        dev->life.untracked = REFUSAL_NO_LOG;
    }
    return refusal;
}

/* The hypervisor has copied the RAM once more, in 'ns'.  The device has
 * written 'n_pages' meanwhile. */
void
migration_end_pass(struct vm_device *dev, uint64_t n_pages, uint64_t ns)
{
    if (!throttle_end_pass(&dev->throttle, n_pages * BUS_PAGE_SIZE, ns)) {
        return;
    }
    if (dev->throttle.rate) {
        vm_device_log(dev, "peers write faster than the migration copies; "
                      "slowing them to %" PRIu64 " MiB/s until it ends",
                      dev->throttle.rate >> 20);
    } else {
        vm_device_log(dev, "slower peers have not sped up the migration, so "
                      "they have their full rate again; give it more "
                      "bandwidth, or auto-converge");
    }
    device_limit_intake(dev->core, dev->throttle.rate);
}

static void
release_throttle(struct vm_device *dev)
{
    dev->throttle = (struct throttle) { .rate = 0 };
    device_limit_intake(dev->core, 0);
}

void
migration_untrack(struct vm_device *dev)
{
    if (dev->memory.tracked) {
        release_throttle(dev);
        guest_memory_track(&dev->memory, dev->core, false);
        handover_claim_writes(dev->core, false);
    }
}

/* Saving. */

enum refusal
migration_check_writes(const struct vm_device *dev)
{
    return dev->life.untracked ? dev->life.untracked
           : !dirty_can_log(&dev->memory) ? REFUSAL_IOMMU : REFUSAL_NONE;
}

/* Gives the next image its number, and has the peers of 'dev' wait. */
enum refusal
migration_ask_to_save(struct vm_device *dev)
{
    struct migration *m = migration_of(dev);

    if (!dev->journal.keeper) {
        return REFUSAL_NO_JOURNAL;
    }
    if (!would_be_taken(dev)) {
        return REFUSAL_IMAGE;
    }
    if (!quiesce_is_answered(&dev->quiesce)) {
        if (getrandom(&m->image, sizeof m->image, 0) < 0) {
            return REFUSAL_NO_MEMORY;
        }
        m->image = (m->image & INT64_MAX) | 1;
        release_throttle(dev);  /* The lanes have to drain. */
    }

    int answer = quiesce_ask(dev, PORT_VM_SAVE, m->image);
    return answer == QUIESCE_PENDING ? REFUSAL_PENDING
                                     : refusal_of_answer(answer);
}

static enum refusal
refusal_of_writing(int error)
{
    return !error ? REFUSAL_NONE
           : error == EFBIG ? REFUSAL_TOO_LARGE : REFUSAL_NO_MEMORY;
}

/* Writes the image of 'dev', which is frozen, and of 'pci' to 'w', which is
 * empty.  'pending' has a bit for each vector that waits behind its mask. */
enum refusal
migration_put_image(struct vm_device *dev, const struct state_pci *pci,
                    uint32_t pending, struct record_writer *w)
{
    state_put_image(w, dev, pci, pending);
    if (!w->error) {
        vm_device_log(dev, "saved the device, with %u QPs in %zu bytes; if "
                      "the VM does not arrive and stays paused here, give "
                      "QEMU's command \"cont\"", dev->qps.n_used, w->size);
    }
    return refusal_of_writing(w->error);
}

/* Loading. */

static enum refusal
take_records(struct vm_device *dev, const struct records *records,
             struct state_pci *pci)
{
    const struct state_image *image = state_check_image(dev, records);
    bool was_stale = records_find(records, STATE_IMAGE, STATE_STALE_KEY);
    struct migration *m = migration_of(dev);

    if (!image) {
        return REFUSAL_IMAGE;
    }
    if (!dev->journal.keeper || !vfu_is_between_messages(&dev->server)) {
        return REFUSAL_OCCUPIED;
    }
    int answer = quiesce_ask(dev, PORT_VM_ARRIVE, image->number);
    if (answer == QUIESCE_PENDING) {
        return REFUSAL_PENDING;
    }
    if (answer && answer != PORT_VM_STALE && answer != PORT_VM_HAS_RUN) {
        return refusal_of_answer(answer);
    }
    if (was_stale && !handover_get_port(dev->core).knows_stale) {
        return REFUSAL_OLD_AGENT;
    }
    vm_device_reset(dev);
    if (!dirty_load_pages(&dev->memory, records)) {
        return REFUSAL_LACKS_RAM;
    }
    *pci = image->pci;
    m->image = image->number;
    m->has_run = false;
    m->stale = answer != PORT_VM_AGREED;
    stale_guest_set(dev, was_stale || answer == PORT_VM_HAS_RUN);
    dev->journal.head->frozen_ns = state_image_frozen_ns(image);
    return refusal_of_writing(
        journal_end_with(dev, records_find(records, STATE_SAVED, 0)));
}

/* Leaves the image in the 'size' bytes at 'bytes' to a successor, and stores
 * its part for QEMU in '*pci'.  After success 'dev' can only be closed. */
enum refusal
migration_take_image(struct vm_device *dev, const void *bytes, size_t size,
                     struct state_pci *pci)
{
    struct records records;
    enum refusal refusal = REFUSAL_IMAGE;
    int error = records_index_saved(&records, bytes, size);

    if (error) {
        state_refuse_image(dev, error);
    } else {
        refusal = take_records(dev, &records, pci);
    }
    free(records.all);
    return refusal;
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
    vm_qp_fail_connected(dev);
}
