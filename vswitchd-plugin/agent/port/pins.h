/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PINS_H
#define AGENT_PINS_H 1

/* The agent's side of what a port has pinned (lib/wire/pins.h).
 * =============================================================
 *
 * Gives each session of a port a slot, and takes it back.
 *
 * Place: a part of struct port; agent/handlers.c joins sessions at HELLO,
 * agent/port/session.c lets them go.
 *
 * Life cycle: the memfd is made for the port's first session, and goes with
 * the last.
 *
 * Trust: guests write any word at any time.  What is read here is for
 * operators alone, and no more than the port may pin. */

#include <stdint.h>

struct pins;
struct session;

struct port_pins {
    struct pins *map;           /* NULL: no session. */
    int fd;                     /* Of 'map'. */
    unsigned long *used;        /* Bitmap of slots... */
    uint32_t n_used;            /* ...as many... */
    uint32_t n_slots;           /* ...and none from here on ever was. */
    uint64_t lent;              /* Bytes that the port's gateway has. */
};

void pins_set_limit(struct port_pins *, uint64_t max_bytes);
int pins_join(struct session *);
void pins_leave(struct session *);
uint64_t pins_get_bytes(const struct session *);

#endif /* agent/port/pins.h */
