/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/keeper-link.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#define PATIENCE_MS 1000        /* The longest wait for room in the socket. */

static int link_fd;
static int kept[VM_N_SLOTS];
static bool unsent[VM_N_SLOTS]; /* The keeper has an older descriptor. */
static bool is_behind;          /* The keeper has stopped reading. */

void
keeper_link_init(int sock)
{
    link_fd = sock;
    memset(kept, -1, sizeof kept);
}

static void
set_slot(unsigned int slot, int fd)
{
    keeper_close_slots(&kept[slot], 1);
    kept[slot] = fd < 0 ? -1 : dup(fd);
}

/* Notes that the keeper holds 'slots'. */
void
keeper_link_adopt(const int slots[])
{
    for (unsigned int i = 0; i < VM_N_SLOTS; i++) {
        set_slot(i, slots[i]);
    }
}

/* Moves the link's descriptors to 'slots', which has none. */
void
keeper_link_release(int slots[])
{
    memcpy(slots, kept, sizeof kept);
    memset(kept, -1, sizeof kept);
}

/* Sends the unsent slots, as far as room comes within 'timeout_ms'. */
static void
flush(int timeout_ms)
{
    struct pollfd room = { link_fd, POLLOUT };

    for (unsigned int i = 0; i < VM_N_SLOTS; i++) {
        if (unsent[i]) {
            is_behind = !poll(&room, 1, timeout_ms);
            if (is_behind) {
                return;
            }
            keeper_msg_send(link_fd, KEEPER_SLOT, i, kept[i]);
            unsent[i] = false;
        }
    }
}

/* Has the keeper hold a duplicate of 'fd' in 'slot', or nothing for -1. */
void
keeper_link_keep(unsigned int slot, int fd)
{
    set_slot(slot, fd);
    if (fd >= 0 && kept[slot] < 0) {    /* The process has no descriptor. */
        keeper_msg_send(link_fd, KEEPER_SLOT, slot, fd);
        unsent[slot] = false;
    } else {
        unsent[slot] = true;
        flush(is_behind ? 0 : PATIENCE_MS);
    }
}

/* Sends 'type' behind all slots, however long that takes.  Returns false if
 * the keeper is dead. */
bool
keeper_link_tell(enum keeper_msg_type type)
{
    flush(-1);
    return keeper_msg_send(link_fd, type, 0, -1);
}
