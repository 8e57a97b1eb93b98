/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Fast regions in the owner's table.
 *
 * A guest's kernel binds such a region for each I/O, under a lane, where the
 * device's mutex cannot be taken.  The region therefore keeps its entry for
 * life, and all RAM is shared in advance (offer.c).  Binding fills and opens
 * the entry.  Invalidation closes it, and waits for the copies in progress. */

#include "direct/direct-private.h"

#include "verbs/bus.h"
#include "verbs/mr-fast.h"

/* Gives 'region' its 'entry' in the table, or with NULL takes it away.  The
 * mutex is held. */
void
offer_fast_set_entry(struct direct_mr *region, struct direct_region *entry)
{
    struct mr_fast *fast = region->mr->fast;

    spin_lock(&fast->lock);
    offer_fast_close(region->mr);
    region->entry = entry;
    spin_unlock(&fast->lock);
}

/* Closes the entry of 'region' if 'map' has lost any of its pages.  The mutex
 * is held. */
void
offer_fast_follow_bus(struct direct_mr *region, const struct bus_map *map)
{
    struct mr_fast *fast = region->mr->fast;

    spin_lock(&fast->lock);
    if (offer_has_lost_page(fast->binding, map)) {
        offer_fast_close(region->mr);
    }
    spin_unlock(&fast->lock);
}

/* Returns the slot under which 'owner' shares 'ram', or 0. */
static uint32_t
slot_of(const struct direct_owner *owner, const struct bus_file *ram)
{
    for (uint32_t slot = DIRECT_FIRST_FILE; ram && slot < DIRECT_N_SLOTS;
         slot++) {
        if (atomic_load(&owner->files[slot].ram) == ram) {
            return slot;
        }
    }
    return 0;
}

/* As 'mr_bound' in engine.h.  Atomic operations take the ring, because an HCA
 * may execute others on the same pages. */
void
offer_fast_open(struct mr *mr)
{
    struct direct_region *entry = mr->direct ? mr->direct->entry : NULL;
    const struct mr *binding = mr->fast->binding;
    uint32_t access = binding->access
                      & (ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ);

    if (!entry || !access) {
        return;
    }
    struct device *device = mr->pd->device;
    const struct direct_owner *owner = device->direct->owner;
    uint32_t slot = slot_of(owner, offer_list_pages(owner, binding, entry));
    if (!slot) {
        device_note_not_direct(device, NOT_DIRECT_FILE);
        return;
    }
    entry->slot = slot;
    entry->is_fast = true;
    offer_publish(owner, binding, access, entry);
}

/* As 'mr_invalidated' in engine.h. */
void
offer_fast_close(struct mr *mr)
{
    struct direct_region *entry = mr->direct ? mr->direct->entry : NULL;

    if (entry && atomic_exchange(&entry->key, 0)) {
        offer_await_copies(mr->pd->device);
    }
}
