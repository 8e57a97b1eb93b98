/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/pins.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/port/session.h"
#include "agent/util/memfd.h"
#include "bitmap.h"
#include "wire/pins.h"

static int
init(struct port_pins *p)
{
    int error = memfd_create_sealed("pvrdma-pins", sizeof *p->map, &p->fd);

    if (error) {
        return error;
    }
    void *map = mmap(NULL, sizeof *p->map, PROT_READ | PROT_WRITE, MAP_SHARED,
                     p->fd, 0);
    if (map == MAP_FAILED) {
        error = errno;
        close(p->fd);
        return error;
    }
    p->map = map;
    p->used = bitmap_allocate(PINS_MAX_SLOTS);
    p->n_used = p->n_slots = 0;
    return 0;
}

/* The port of 'p' may have 'max_bytes' pinned from now on. */
void
pins_set_limit(struct port_pins *p, uint64_t max_bytes)
{
    if (p->map) {
        atomic_store(&p->map->limit, max_bytes - MIN(max_bytes, p->lent) + 1);
    }
}

static void
uninit(struct port_pins *p)
{
    munmap(p->map, sizeof *p->map);
    close(p->fd);
    free(p->used);
    p->map = NULL;
}

/* Gives 's' a slot, 's->pins_slot', of its port's.  Returns 0 or a positive
 * errno. */
int
pins_join(struct session *s)
{
    struct port_pins *p = &s->port->pins;
    int error = p->map ? 0 : init(p);

    if (error) {
        return error;
    }
    pins_set_limit(p, s->port->options.max_pinned);
    size_t slot = bitmap_scan(p->used, false, 0, PINS_MAX_SLOTS);
    if (slot == PINS_MAX_SLOTS) {
        return EUSERS;
    }
    bitmap_set1(p->used, slot);
    p->n_used++;
    s->pins_slot = slot;
    atomic_store(&p->map->slots[slot].bytes, 0);
    atomic_store(&p->map->slots[slot].session, s->id);

    /* Before 's' hears of it: who does not count it yet has shown its own
     * bytes, which 's' is going to see. */
    if (slot >= p->n_slots) {
        p->n_slots = slot + 1;
        atomic_store(&p->map->n_slots, p->n_slots);
    }
    return 0;
}

/* Takes it back, if 's' has one: its endpoint has nothing pinned any more, or
 * will show that in another session. */
void
pins_leave(struct session *s)
{
    struct port_pins *p = &s->port->pins;

    if (s->pins_slot >= 0) {
        atomic_store(&p->map->slots[s->pins_slot].session, 0);
        bitmap_set0(p->used, s->pins_slot);
        s->pins_slot = -1;
        if (!--p->n_used) {
            uninit(p);
        }
    }
}

/* Returns how many bytes 's' says that it has pinned on an uplink's device. */
uint64_t
pins_get_bytes(const struct session *s)
{
    const struct port *port = s->port;

    return (s->pins_slot < 0 ? 0
            : MIN(atomic_load(&port->pins.map->slots[s->pins_slot].bytes),
                  port->options.max_pinned));
}
