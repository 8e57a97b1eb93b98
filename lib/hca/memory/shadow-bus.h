/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_SHADOW_BUS_H
#define HCA_SHADOW_BUS_H 1

/* A guest's memory on an HCA.
 * ===========================
 *
 * A guest names memory by bus addresses (verbs/bus.h), and an HCA takes ranges
 * of this process's address space.  A *view* is a mapping of guest pages, side
 * by side, that is registered in one physical protection domain:
 *
 *     the view of           covers                        ends
 *     a block of the bus    128 MiB if max-pinned allows  with the domain, or
 *                           all RAM, else 256 KiB         when it is evicted
 *     a fast registration   its scattered pages           with its hold
 *
 * Every view also ends when the guest unplugs one of its pages.  Other threads
 * register views (shadow-pinner.h).
 *
 * Place: shadow-sge.c translates addresses of the DMA region, and fast
 * registration takes holds.  MR_PAGES regions have shadows (shadow-mr.c).
 *
 * Thread-safety: as each function says.  Functions that make system calls need
 * the device's mutex and no lane.  An internal spin lock, which is taken last,
 * guards the rest.
 *
 * Trust: addresses and page lists are the guest's.  They reach memory only
 * through the bus map. */

#include <stdint.h>

#include "base/list.h"

struct hca_mr;
struct hca_sge;
struct mr;
struct pd;
struct sge;
struct shadow_link;
struct shadow_view;

/* What a hold is for.  Neither kind of region has remote rights.  Both have
 * local write if the pages' 'access' has a right to write. */
enum shadow_use {
    SHADOW_USE_LOCAL,           /* SGEs.  Addresses are our pointers. */
    SHADOW_USE_WINDOW,          /* Binding a window.  Addresses are the
                                 * guest's: 'addr' is the pages' 'iova'. */
};

/* Keeps a physical region that covers a list of pages. */
struct shadow_hold {
    /* Set by the holder before it takes the hold.  Called with the mutex held
     * and no lane when the region must end: the guest unplugs a page, or the
     * domain or the HCA is closed.  It must destroy or invalidate the windows
     * that are bound through this hold, and call shadow_bus_release(). */
    void (*revoke)(struct shadow_hold *);

    struct shadow_view *view;   /* NULL: the hold is not taken. */

    /* Valid while the hold is taken, once its view is pinned. */
    struct hca_mr *mr;          /* The physical region. */
    uint32_t lkey;              /* Its local key. */
    uint64_t addr;              /* The pages' first byte in it. */

    /* Private. */
    struct list node;           /* In the view's 'holds'. */
};

/* 'pages' is a region of kind MR_PAGES, such as the binding of a fast region.
 * These functions read its 'pd', 'bus', 'pages', 'shift', 'skip', 'iova',
 * 'size' (> 0) and 'access', and keep no pointer to it.
 *
 * shadow_bus_try_hold() makes no system call; the caller holds a lane.  It
 * succeeds if the pages are contiguous and a view of their range exists; for a
 * window, 'iova' must also be their bus address.  Otherwise it returns EAGAIN.
 *
 * shadow_bus_hold() registers what is missing; the caller holds the mutex and
 * no lane.  It returns 0; EFAULT if a page is not on the bus, or is read-only;
 * ENOMEM at max-pinned or vm.max_map_count; EOPNOTSUPP if the pages cannot be
 * mapped side by side; the HCA's error; or EINPROGRESS.  After EINPROGRESS the
 * hold may be taken.  The caller then repeats the call with the same
 * arguments, or releases the hold. */
int shadow_bus_try_hold(struct shadow_link *, const struct mr *pages,
                        enum shadow_use, struct shadow_hold *);
int shadow_bus_hold(struct shadow_link *, const struct mr *pages,
                    enum shadow_use, struct shadow_hold *);

/* Ends 'hold', if it is taken.  No window may be bound through it any more.
 * Any lock may be held: the progress thread deregisters. */
void shadow_bus_release(struct shadow_hold *);

/* The DMA region. */
int shadow_bus_translate(struct shadow_link *, const struct mr *dma,
                         const struct sge *, uint32_t access,
                         struct hca_sge *);
int shadow_bus_register(struct shadow_link *, const struct mr *dma,
                        const struct sge *, bool urgent);

/* Ending views. */
bool shadow_bus_evict(struct shadow_link *);
bool shadow_bus_reap(struct shadow_link *);
void shadow_bus_revoke(struct shadow_link *, const struct pd *, uint64_t addr,
                       uint64_t size);
void shadow_bus_close(struct shadow_link *);

#endif /* lib/hca/memory/shadow-bus.h */
