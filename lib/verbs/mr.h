/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_MR_H
#define VERBS_MR_H 1

/* Protection domains and memory regions.
 * ======================================
 *
 * A region is a list of extents of this process's memory that appears to its
 * users as one range [iova, iova + size).  A process's ordinary region has
 * one extent; others have many, mostly pages of one size:
 *
 *     iova                                    iova + size
 *      |-- first --|--- page ---|--- page ---|- last -|
 *      ^- skip ->                   '-- extents[2], anywhere
 *
 * Where all have one size, but the first and the last, which may be shorter,
 * the extent that an address lies in is found by a shift; in other lists by
 * bisection.
 *
 * A region of one extent has a watch (watch.h), so that accesses fail where
 * the program has freed or protected its memory.
 *
 * A guest's regions have no extents.  They store addresses on its bus (bus.h)
 * and translate them at each access, which fails where nothing is mapped, so
 * unmapping revokes nothing.  Pages that are adjacent on the bus and in this
 * process are accessed as one piece.  A region with few such runs stores those
 * instead of its pages.  Path hca: hca/memory/shadow-bus.h.
 *
 * Keys are the endpoint's own (its port's namespace): index << 8 | tag, where
 * the tag changes each time an index is used again, so that a stale key
 * misses.  lkey and rkey are one number.
 *
 * Life cycle: mr_reg() .. mr_dereg().  mr_dereg() returns when no thread is
 * copying from or to the region any more: lookups happen only under a lane's
 * lock, and mr_dereg() passes through every lane's lock once after it has
 * taken the key out of the table (device_quiesce()), if any lane ever found
 * it there.
 *
 * mr_replace() makes a region anew without a moment in which its key is none.
 *
 * Thread-safety: everything here may be called at any time from any thread;
 * mr_lookup() only with some lane of the device held, and what it returns is
 * valid until that lane is released.
 *
 * Trust: keys, addresses and lengths in requests come from a peer;
 * mr-private.h has the only code that turns them into pointers. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "memory/watch.h"

struct bus;
struct control_op;
struct device;
struct direct_mr;
struct mr_fast;
struct shadow_ghost;
struct shadow_mr;
struct shadow_pd;
struct shadow_told;

struct pd {
    struct device *device;      /* Immutable. */
    uint64_t serial;            /* Immutable; unique on the device. */
    _Atomic uint32_t n_users;   /* QPs, MRs, MWs, AHs, SRQs in it. */
    void *aux;                  /* The front end's. */
    _Atomic bool is_kernels;    /* It has had a DMA or a fast region, which
                                 * only a guest's kernel makes. */
    struct shadow_pd *shadows;  /* On devices; the device's mutex's. */
};

enum mr_kind {
    MR_EXTENTS,                 /* Extents of this process's memory. */
    MR_PAGES,                   /* A list of pages on a bus. */
    MR_DMA,                     /* A whole bus, with local rights only. */
    MR_FAST,                    /* Bound to pages by WR_REG_MR: mr-fast.h. */
};

/* The pages of MR_PAGES, and the smallest ones of MR_FAST. */
#define MR_PAGE_SHIFT 12
#define MR_PAGE_SIZE (1u << MR_PAGE_SHIFT)

struct mr_extent {
    uint8_t *base;
    size_t size;                /* Bytes, > 0. */
};

/* Pages that are adjacent on a bus.  A run begins where the last one ends. */
struct mr_run {
    uint64_t addr;              /* Of its first page. */
    uint64_t end;               /* Bytes in this run and all earlier ones. */
};

struct mr {
    /* Immutable after creation. */
    struct pd *pd;
    uint64_t iova;              /* First address as users name it. */
    uint64_t size;              /* Bytes. */
    uint32_t key;               /* lkey and rkey. */
    uint32_t access;            /* enum access_flags. */
    void *aux;                  /* The front end's. */
    bool is_window;             /* No region: a window's entry, see mw.h. */
    struct mr *replaces;        /* Whose key it gets; NULL as soon as it has
                                 * it. */

    uint32_t n_windows;         /* Bound to it; keys' lock's... */
    struct shadow_ghost *ghost; /* Keeps the key of an unlisted region. */
    struct shadow_told *told;   /* ...and peers that know what it is on a
                                 * device. */
    struct shadow_mr *_Atomic shadows;  /* On devices; changes with the
                                         * device's mutex held. */
    struct shadow_mr *_Atomic executor; /* The one of them whose device
                                         * executes atomic operations; NULL:
                                         * the processor.  As 'shadows'. */
    _Atomic uint64_t shadow_error;      /* Why it cannot be on one: errno, and
                                         * device's 'shadow_epoch' << 16. */

    struct watch watch;         /* For a region of one extent. */
    struct direct_mr *direct;   /* The direct engine's, or NULL. */

    /* Immutable after creation. */
    enum mr_kind kind;
    const struct bus *bus;      /* NULL for MR_EXTENTS. */
    const uint64_t *pages;      /* MR_PAGES: bus addresses, or NULL... */
    const struct mr_run *runs;  /* ...if it has these. */
    size_t n_runs;
    struct mr_fast *fast;       /* MR_FAST: its state; otherwise NULL. */
    uint8_t shift;              /* Log2 of the size of the extents or pages;
                                 * 0: various. */
    uint64_t skip;              /* With 'shift': what the first is short of
                                 * that. */
    const uint64_t *ends;       /* Without, of several: offsets where they
                                 * end. */
    size_t n_extents;           /* 0 on a bus. */
    struct mr_extent extents[];
};

/* What a region is made of. */
struct mr_args {
    struct pd *pd;
    const struct mr_extent *extents;
    size_t n_extents;
    uint64_t iova;
    uint32_t access;            /* enum access_flags. */
    uint32_t key;               /* Wanted; 0: any. */
    struct mr *replaces;        /* Or that of this region: see
                                 * mr_replace(). */
    void *aux;                  /* The front end's. */

    /* Kinds other than MR_EXTENTS ignore 'extents'.  MR_DMA and MR_FAST also
     * ignore 'iova', and MR_FAST ignores 'access'. */
    enum mr_kind kind;
    const struct bus *bus;      /* Must outlive the region. */
    const uint64_t *pages;      /* MR_PAGES: bus addresses, copied.  The region
                                 * starts iova % MR_PAGE_SIZE bytes into the
                                 * first page. */
    size_t n_pages;             /* MR_PAGES: entries of 'pages'.  MR_FAST: the
                                 * most that it can be bound to. */
    const struct mr_run *runs;  /* MR_PAGES: instead of 'pages'; copied. */
    size_t n_runs;
    uint64_t size;              /* MR_PAGES: bytes. */
};

extern const struct mr mr_none;         /* Covers nothing. */

bool mr_pages_are_aligned(const uint64_t *pages, size_t n_pages,
                          unsigned int shift);
size_t mr_find_runs(const uint64_t *pages, size_t n_pages, struct mr_run *);
uint64_t mr_run_at(const struct mr *, uint64_t at, uint64_t length,
                   uint64_t *addrp);

int pd_alloc(struct device *, void *aux, struct pd **);
int pd_dealloc(struct pd *);

int mr_reg(struct pd *, const struct mr_extent *, size_t n_extents,
           uint64_t iova, uint32_t access, uint32_t key, void *aux,
           struct mr **);
int mr_replace(struct mr *, struct mr_args *, struct mr **);
void mr_reg_async(const struct mr_args *, struct control_op *);
int mr_dereg(struct mr *);

#endif /* lib/verbs/mr.h */
