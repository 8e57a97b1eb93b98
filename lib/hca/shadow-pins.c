/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* How much memory may be pinned: see wire/pins.h.  The device's mutex is
 * held. */

#include "hca/shadow-private.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "wire/pins.h"

/* Returns our slot, or NULL if there is none, or none any more: an agent that
 * has ended our session may have given it to another one. */
static struct pins_slot *
own_slot(const struct device *device)
{
    const struct shadow_device *hca = device->hca;
    struct pins_slot *slot = hca->pins ? &hca->pins->slots[hca->pins_slot]
                                       : NULL;

    return slot && atomic_load(&slot->session) == device->session ? slot
                                                                  : NULL;
}

/* Shows what we have pinned, on the device where that is most.  Returns it. */
static uint64_t
show(const struct device *device)
{
    struct pins_slot *slot = own_slot(device);
    uint64_t most = 0;

    LIST_FOR_EACH (const struct shadow_link, link, node, &device->hca->links) {
        most = link->pinned > most ? link->pinned : most;
    }
    if (slot) {
        atomic_store(&slot->bytes, most);
    }
    return most;
}

/* Have the port's other sessions pinned no more than 'room' bytes? */
static bool
others_fit(const struct device *device, uint64_t room)
{
    struct pins *pins = device->hca->pins;
    const struct pins_slot *own = own_slot(device);
    uint32_t n = pins ? atomic_load(&pins->n_slots) : 0;

    for (uint32_t i = 0; i < n && i < PINS_MAX_SLOTS; i++) {
        struct pins_slot *slot = &pins->slots[i];
        uint64_t bytes = slot != own && atomic_load(&slot->session)
                         ? atomic_load(&slot->bytes) : 0;
        if (bytes > room) {
            return false;
        }
        room -= bytes;
    }
    return true;
}

/* Returns how many bytes the port may have pinned on 'link'. */
static uint64_t
get_limit(const struct shadow_link *link)
{
    struct pins *pins = link->device->hca->pins;
    uint64_t limit = pins ? atomic_load(&pins->limit) : 0;

    return limit ? limit - 1 : link->max_pinned;
}

/* 'size' bytes are about to be registered on 'link'.  Returns 0, or ENOMEM if
 * the port may not have so much pinned. */
int
shadow_pin(struct shadow_link *link, uint64_t size)
{
    uint64_t limit = get_limit(link);

    if (size > limit || link->pinned > limit - size) {
        return ENOMEM;
    }
    link->pinned += size;
    uint64_t ours = show(link->device);
    if (ours > limit || !others_fit(link->device, limit - ours)) {
        shadow_unpin(link, size);
        return ENOMEM;
    }
    return 0;
}

/* They are not registered any more, or were not after all. */
void
shadow_unpin(struct shadow_link *link, uint64_t size)
{
    link->pinned -= size;
    show(link->device);
}

/* An agent has given us 'slot' of what 'fd', which is ours, is. */
void
shadow_pins_open(struct device *device, int fd, uint32_t slot)
{
    void *p = mmap(NULL, sizeof *device->hca->pins, PROT_READ | PROT_WRITE,
                   MAP_SHARED, fd, 0);

    close(fd);
    shadow_pins_close(device);
    if (p == MAP_FAILED || slot >= PINS_MAX_SLOTS) {
        device_log(device, "max-pinned holds for this process alone: %s",
                   p == MAP_FAILED ? strerror(errno) : "no slot");
        if (p != MAP_FAILED) {
            munmap(p, sizeof *device->hca->pins);
        }
        return;
    }
    device->hca->pins = p;
    device->hca->pins_slot = slot;
    show(device);
}

void
shadow_pins_close(struct device *device)
{
    if (device->hca->pins) {
        munmap(device->hca->pins, sizeof *device->hca->pins);
        device->hca->pins = NULL;
    }
}
