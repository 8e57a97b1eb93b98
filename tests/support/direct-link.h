/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_DIRECT_LINK_H
#define SUPPORT_DIRECT_LINK_H 1

/* An initiator of direct copies, for a test that plays the memory's owner.
 * Inaccessible pages surround each file. */

#include <stdlib.h>
#include <sys/mman.h>

#include "direct/direct-private.h"
#include "verbs/cursor.h"

#define GUARD_SIZE ((size_t) 1 << 20)
#define FILE_SIZE ((size_t) 1 << 18)
#define LOCAL_SIZE ((size_t) 1 << 17)
#define LOCAL_KEY 0x100
#define PEER_SERIAL 2
#define PEER_QPN 5

static struct device device;
static struct pd pd = { .device = &device };
static struct lane lane = { .device = &device };
static struct qp qp = { .device = &device, .pd = &pd, .lane = &lane,
                        .peer_qpn = PEER_QPN };
static struct direct_link the_link = { .peer_serial = PEER_SERIAL,
                                       .lanes[0].link = &the_link };
static struct bypass *const bypass = &the_link.lanes[0].bypass;
static struct swqe *wqe;

static void
must_hold(bool condition)
{
    if (!condition) {
        abort();
    }
}

static uint8_t *
map_guarded(size_t size)
{
    uint8_t *base = mmap(NULL, size + 2 * GUARD_SIZE, PROT_NONE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    must_hold(base != MAP_FAILED
              && !mprotect(base + GUARD_SIZE, size, PROT_READ | PROT_WRITE));
    return base + GUARD_SIZE;
}

static void
make_view(uint32_t slot, size_t size)
{
    the_link.views[slot] = (struct direct_view) { slot + 1, map_guarded(size),
                                                  size };
}

static void
open_link(void)
{
    struct mr *mr = calloc(1, sizeof *mr + sizeof *mr->extents);

    wqe = calloc(1, sizeof *wqe + 2 * sizeof *wqe->sge);
    device.counters = (void *) map_guarded(counters_size(0));
    must_hold(mr && wqe);
    *mr = (struct mr) { .pd = &pd, .size = LOCAL_SIZE, .key = LOCAL_KEY,
                        .access = ACCESS_LOCAL_WRITE, .n_extents = 1 };
    mr->extents[0] = (struct mr_extent) { map_guarded(LOCAL_SIZE),
                                          LOCAL_SIZE };
    mr->watch.flags = WATCH_PLAIN;
    id_table_init(&device.keys);
    must_hold(!id_table_add_key(&device.keys, LOCAL_KEY, mr));
    lane_forget_mrs(&lane);

    /* Only the first entry has a page list. */
    make_view(DIRECT_SLOT_TABLE, direct_pages_at(1));
    make_view(DIRECT_SLOT_USERS, DIRECT_PAGE_SIZE);
    make_view(DIRECT_FIRST_FILE, FILE_SIZE);
}

#endif /* tests/support/direct-link.h */
