/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/memory/shadow-bus.h"

#include <errno.h>
#include <stdlib.h>

#include "hca/memory/shadow-map.h"
#include "hca/memory/shadow-memory.h"
#include "hca/state/shadow-state.h"
#include "verbs/bus.h"
#include "verbs/mr-private.h"

/* Views of the bus are aligned blocks of 2**shift bytes, cut to their range.
 * A request waits for its whole block, and so does whatever ends a view that
 * is being pinned.  A large block of untouched pages takes 0.25 s. */
#define LARGE_SHIFT 27
#define SMALL_SHIFT 18

#define N_BUCKETS 4096

/* Views that one eviction ends, at most.  It looks at all posted requests. */
#define EVICT_BATCH 32

#define WRITE_ACCESS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE \
                      | ACCESS_REMOTE_ATOMIC)

struct shadow_view {
    /* Immutable. */
    struct shadow_bus *bus;
    const struct pd *pd;
    enum shadow_use use;
    bool writable;              /* The region has local write. */
    uint64_t addr;              /* First bus address, if it is shared. */
    uint64_t size;              /* Bytes. */
    unsigned int shift;         /* Of its blocks, if it is shared. */
    struct shadow_map *map;
    uint64_t iova;              /* Of the first byte in 'mr'. */

    /* Immutable once 'error' is not EINPROGRESS. */
    struct shadow_pin_job job;
    struct hca_mr *mr;
    uint32_t lkey;              /* Of 'mr'. */

    /* Guarded by the bus's lock. */
    int error;                  /* Of 'job'; changed with the mutex held. */
    struct shadow_view **bucket;        /* NULL: it is not shared. */
    struct shadow_view *next;   /* In '*bucket'. */
    struct list node;           /* In the bus's 'views' or 'ended'. */
    struct list holds;          /* Of struct shadow_hold. */
    uint64_t used;              /* The bus's 'clock' at the last use. */
    bool ends_with_pd;          /* No QP is left that could use its key. */
};

/* The views on one link. */
struct shadow_bus {
    struct shadow_link *link;   /* Immutable. */

    struct spinlock lock;       /* Guards what follows. */
    struct list views;          /* Least recently used first. */
    struct list ended;          /* Views that are to be deregistered. */
    uint64_t clock;             /* Counts evictions. */
    struct shadow_view *buckets[N_BUCKETS];     /* Shared views, by block. */
};

/* What a view is needed for. */
struct want {
    const struct pd *pd;
    const struct bus *bus;
    enum shadow_use use;
    bool write;
    uint64_t addr;              /* First bus address. */
    uint64_t size;              /* Bytes, > 0. */
    bool urgent;                /* As in shadow-pinner.h. */
};

/* Finding. */

static struct shadow_view **
get_bucket(struct shadow_bus *bus, uint64_t addr, unsigned int shift)
{
    return &bus->buckets[shadow_key_hash((uint32_t) (addr >> shift) + shift)
                         % N_BUCKETS];
}

static bool
serves(const struct shadow_view *view, const struct want *want)
{
    return view->pd == want->pd && view->use == want->use
           && (view->writable || !want->write) && want->size <= view->size
           && want->addr - view->addr <= view->size - want->size;
}

/* Returns a shared view for 'want', or NULL.  Marks the views that it could
 * have returned as used, since any of them may be in a posted request.  The
 * bus's lock is held. */
static struct shadow_view *
lookup(struct shadow_bus *bus, const struct want *want)
{
    static const unsigned int shifts[] = { LARGE_SHIFT, SMALL_SHIFT };
    struct shadow_view *found = NULL;

    for (size_t i = 0; i < sizeof shifts / sizeof shifts[0]; i++) {
        for (struct shadow_view *view = *get_bucket(bus, want->addr,
                                                    shifts[i]);
             view; view = view->next) {
            if (!view->error && serves(view, want)) {
                view->used = bus->clock;
                list_remove(&view->node);
                list_push_back(&bus->views, &view->node);
                found = view;
            }
        }
    }
    return found;
}

/* Returns the shared view for 'want' with the smallest blocks among those that
 * are being pinned or have failed, or NULL.  The mutex is held. */
static struct shadow_view *
find_unready(struct shadow_bus *bus, const struct want *want)
{
    static const unsigned int shifts[] = { LARGE_SHIFT, SMALL_SHIFT };
    struct shadow_view *found = NULL;

    spin_lock(&bus->lock);
    for (size_t i = 0; i < sizeof shifts / sizeof shifts[0]; i++) {
        for (struct shadow_view *view = *get_bucket(bus, want->addr,
                                                    shifts[i]);
             view; view = view->next) {
            if (view->error && serves(view, want)
                && (!found || view->shift < found->shift)) {
                found = view;
            }
        }
    }
    spin_unlock(&bus->lock);
    return found;
}

/* Returns whether the bytes of 'want' are all on the bus. */
static bool
is_mapped(const struct want *want)
{
    for (uint64_t done = 0; done < want->size;) {
        uint8_t *base;
        size_t n = bus_piece_at(want->bus, want->addr + done,
                                want->size - done, want->write, &base);

        if (!n) {
            return false;
        }
        done += n;
    }
    return true;
}

static struct want
want_sge(const struct mr *dma, const struct sge *sge, uint32_t access)
{
    return (struct want) { dma->pd, dma->bus, SHADOW_USE_LOCAL,
                           (access & WRITE_ACCESS) != 0, sge->addr,
                           sge->length, false };
}

/* Stores the place of 'want' in '*out', if a view has it. */
static bool
find_sge(struct shadow_bus *bus, const struct want *want, struct hca_sge *out)
{
    if (!bus) {
        return false;
    }
    spin_lock(&bus->lock);
    const struct shadow_view *view = lookup(bus, want);
    if (view) {
        out->addr = view->iova + (want->addr - view->addr);
        out->lkey = view->lkey;
    }
    spin_unlock(&bus->lock);
    return view != NULL;
}

/* As shadow_translate_sge(), for 'sge' in 'dma', a DMA region that covers it.
 * Leaves '*out' alone on failure. */
int
shadow_bus_translate(struct shadow_link *link, const struct mr *dma,
                     const struct sge *sge, uint32_t access,
                     struct hca_sge *out)
{
    const struct want want = want_sge(dma, sge, access);

    if (PV_LIKELY(find_sge(atomic_load(&link->bus), &want, out))) {
        return 0;
    } else if (!is_mapped(&want)) {
        return EACCES;
    }

    /* A failure concerns one address, so it is reported once. */
    int why = shadow_mr_why_not(dma);
    if (why != EAGAIN) {
        atomic_store(&((struct mr *) dma)->shadow_error, 0);
    }
    return why;
}

/* Ending. */

/* Takes 'view' out of reach and puts it on 'list'.  The bus's lock is held. */
static void
unlist(struct shadow_view *view, struct list *list)
{
    if (view->bucket) {
        struct shadow_view **vp = view->bucket;

        while (*vp != view) {
            vp = &(*vp)->next;
        }
        *vp = view->next;
        view->bucket = NULL;
    }
    list_remove(&view->node);
    list_push_back(list, &view->node);
}

static void
destroy_view(struct shadow_view *view)
{
    if (view->error == EINPROGRESS) {
        shadow_pinner_cancel(view->bus->link->device, &view->job);
    }
    if (view->ends_with_pd) {
        hca_mr_dereg_later(view->mr);
    } else {
        shadow_deregister(view->bus->link, view->mr);
    }
    shadow_unpin(view->bus->link, view->size);
    shadow_map_destroy(view->map);
    free(view);
}

/* Deregisters the views of 'link' whose last hold was released.  The mutex is
 * held.  Returns whether there were any. */
bool
shadow_bus_reap(struct shadow_link *link)
{
    struct shadow_bus *bus = atomic_load(&link->bus);
    struct list views;

    list_init(&views);
    if (bus) {
        spin_lock(&bus->lock);
        LIST_FOR_EACH_POP (struct shadow_view, view, node, &bus->ended) {
            list_push_back(&views, &view->node);
        }
        spin_unlock(&bus->lock);
    }

    bool any = !list_is_empty(&views);
    LIST_FOR_EACH_POP (struct shadow_view, view, node, &views) {
        destroy_view(view);
    }
    return any;
}

/* Returns a hold on one of 'views', or NULL.  Moves the views before it, which
 * have none, to 'ended'. */
static struct shadow_hold *
next_hold(struct shadow_bus *bus, struct list *views)
{
    struct shadow_hold *hold = NULL;

    spin_lock(&bus->lock);
    while (!hold && !list_is_empty(views)) {
        struct shadow_view *view = LIST_ELEMENT(views->next,
                                                struct shadow_view, node);

        if (list_is_empty(&view->holds)) {
            unlist(view, &bus->ended);
        } else {
            /* NOLINTNEXTLINE(*NullPointerArithm): a list has no NULL. */
            hold = LIST_ELEMENT(view->holds.next, struct shadow_hold, node);
        }
    }
    spin_unlock(&bus->lock);
    return hold;
}

/* Ends the views of 'link' that are in 'pd', or in any domain if it is NULL,
 * and have a page in the 'size' bytes at bus address 'addr'.  The mutex is
 * held, and no lane. */
void
shadow_bus_revoke(struct shadow_link *link, const struct pd *pd, uint64_t addr,
                  uint64_t size)
{
    struct shadow_bus *bus = atomic_load(&link->bus);
    struct list views;

    if (!bus) {
        return;
    }
    list_init(&views);
    spin_lock(&bus->lock);
    for (struct list *node = bus->views.next, *next; node != &bus->views;
         node = next) {
        struct shadow_view *view = LIST_ELEMENT(node, struct shadow_view,
                                                node);

        next = node->next;
        if ((!pd || view->pd == pd)
            && shadow_map_overlaps(view->map, addr, size)) {
            view->ends_with_pd = pd != NULL;
            unlist(view, &views);
        }
    }
    bool any = !list_is_empty(&views);
    spin_unlock(&bus->lock);

    if (any) {
        device_pass_lanes(link->device);
        for (struct shadow_hold *hold; (hold = next_hold(bus, &views));) {
            hold->revoke(hold);
        }
    }
    shadow_bus_reap(link);
}

/* Frees the views' table of 'link', whose domains have ended. */
void
shadow_bus_close(struct shadow_link *link)
{
    free(atomic_exchange(&link->bus, NULL));
}

/* Eviction. */

/* Marks the views that the 'n' SGEs at 'sges' are in as used.  The caller
 * holds the mutex. */
static void
keep_sges(struct shadow_link *link, const struct sge *sges, unsigned int n)
{
    for (unsigned int i = 0; i < n; i++) {
        const struct mr *mr = mr_lookup(link->device, sges[i].lkey);

        if (mr && mr->kind == MR_DMA && sges[i].length) {
            const struct want want = want_sge(mr, &sges[i], 0);
            struct hca_sge unused;

            find_sge(atomic_load(&link->bus), &want, &unused);
        }
    }
}

/* Keeps the memory of the receives that 'ss' has taken from being evicted. */
static void
keep_loans(struct shadow_srq *ss)
{
    spin_lock(&ss->srq->consumer_lock);
    LIST_FOR_EACH (const struct srq_loan, loan, node, &ss->lent) {
        keep_sges(ss->link, loan->wqe.sge, loan->wqe.n_sge);
    }
    if (ss->stuck) {
        keep_sges(ss->link, ss->stuck->wqe.sge, ss->stuck->wqe.n_sge);
    }
    spin_unlock(&ss->srq->consumer_lock);
}

/* The same for the posted requests of 's' and the next of each queue. */
static void
keep_requests(const struct shadow_qp *s)
{
    struct shadow_link *link = s->sl->link;
    const struct qp *qp = s->qp;
    const struct send_queue *sq = &qp->sq;

    for (uint32_t i = sq->tail; i != sq->head && i != sq->sent + 1; i++) {
        const struct swqe *wqe = sq_entry(qp, i);

        keep_sges(link, wqe->sge, wqe->n_sge);
    }
    if (s->srq) {
        keep_loans(s->srq);
        return;
    }
    uint32_t head = atomic_load(&qp->rq->head);
    for (uint32_t i = atomic_load(&qp->rq->tail);
         i != head && i != s->lent + 1; i++) {
        const struct rwqe *rwqe = rq_entry(qp->rq, i);

        keep_sges(link, rwqe->sge, rwqe->n_sge);
    }
}

/* Ends some views of 'link' that no hold and no request needs.  The mutex is
 * held, and no lane.  Returns false if there are none.
 *
 * The data path does not count a view's requests.  A request that was
 * translated before the clock advances is found in its queue, and a later one
 * marks the view itself. */
bool
shadow_bus_evict(struct shadow_link *link)
{
    struct shadow_bus *bus = atomic_load(&link->bus);

    if (!bus) {
        return false;
    } else if (shadow_bus_reap(link)) {
        return true;
    }
    spin_lock(&bus->lock);
    bus->clock++;
    spin_unlock(&bus->lock);

    LIST_FOR_EACH (struct qp, qp, device_node, &link->device->qp_list) {
        qp_lock(qp);
        if (qp->shadow && qp->shadow->sl->link == link) {
            keep_requests(qp->shadow);
        }
        qp_unlock(qp);
    }

    unsigned int n = 0;
    spin_lock(&bus->lock);
    for (struct list *node = bus->views.next, *next;
         node != &bus->views && n < EVICT_BATCH; node = next) {
        struct shadow_view *view = LIST_ELEMENT(node, struct shadow_view,
                                                node);

        next = node->next;
        if (view->used != bus->clock && view->error != EINPROGRESS
            && list_is_empty(&view->holds)) {
            unlist(view, &bus->ended);
            n++;
        }
    }
    spin_unlock(&bus->lock);
    return shadow_bus_reap(link);
}

/* Registering.  The mutex is held, and no lane. */

static struct shadow_bus *
get_bus(struct shadow_link *link)
{
    struct shadow_bus *bus = atomic_load(&link->bus);

    if (!bus && (bus = calloc(1, sizeof *bus))) {
        bus->link = link;
        spin_init(&bus->lock);
        list_init(&bus->views);
        list_init(&bus->ended);
        atomic_store(&link->bus, bus);
    }
    return bus;
}

/* Registers a view.  No lock is held. */
static int
pin_view(struct shadow_pin_job *job)
{
    struct shadow_view *view = LIST_ELEMENT(job, struct shadow_view, job);
    uint32_t access = (view->writable ? ACCESS_LOCAL_WRITE : 0)
                      | (view->use == SHADOW_USE_WINDOW ? ACCESS_MW_BIND : 0)
                      | HCA_ACCESS_RELAXED;     /* Only kernels use views. */

    return hca_mr_reg(view->map->pd->pd, view->map->base, view->size,
                      view->iova, access, &view->mr);
}

/* Ends 'view' and returns true if it is not shared, held or being pinned.  The
 * bus's lock is held. */
static bool
end_if_unused(struct shadow_view *view)
{
    bool unused = !view->bucket && list_is_empty(&view->holds)
                  && view->error != EINPROGRESS;

    if (unused) {
        unlist(view, &view->bus->ended);
    }
    return unused;
}

/* A view that has failed stays until the next attempt has seen the error. */
static void
view_done(struct shadow_pin_job *job, int error)
{
    struct shadow_view *view = LIST_ELEMENT(job, struct shadow_view, job);

    view->lkey = error ? 0 : hca_mr_lkey(view->mr);
    spin_lock(&view->bus->lock);
    view->error = error;
    view->used = view->bus->clock;
    end_if_unused(view);
    spin_unlock(&view->bus->lock);
}

/* Maps the bytes at 'view->addr' of 'mr' for 'view', and starts its job. */
static int
start_view(struct shadow_view *view, struct shadow_pd *pd, const struct mr *mr,
           bool urgent)
{
    bool local = view->use == SHADOW_USE_LOCAL;
    int error = shadow_pin_guest(pd->link, mr->bus, view->size);

    if (error) {
        return error;
    }
    error = shadow_map_create(pd, mr, view->addr, view->size,
                              local && view->writable, &view->map);
    if (!error) {
        view->iova = local ? (uintptr_t) view->map->base : view->addr;
        error = shadow_pinner_start(pd->link->device, &view->job, urgent);
    }
    if (error != EINPROGRESS) {
        shadow_map_destroy(view->map);
        shadow_unpin(pd->link, view->size);
    }
    return error;
}

/* Starts a view of the bytes of 'mr' that 'want' names, and stores it in
 * '*viewp'.  It is in no list yet.  Returns EINPROGRESS, or an error as
 * shadow_bus_hold(). */
static int
create_view(struct shadow_link *link, const struct mr *mr,
            const struct want *want, struct shadow_view **viewp)
{
    struct shadow_bus *bus = get_bus(link);
    struct shadow_view *view = bus ? malloc(sizeof *view) : NULL;
    struct shadow_pd *pd = NULL;

    if (!view) {
        return ENOMEM;
    }
    *view = (struct shadow_view) {
        .bus = bus, .pd = mr->pd, .use = want->use, .writable = want->write,
        .addr = want->addr, .size = want->size, .error = EINPROGRESS,
        .job = { .run = pin_view, .done = view_done },
    };
    list_init(&view->holds);

    int error = shadow_pd_find(mr->pd, link, &pd);
    error = error ? error : start_view(view, pd, mr, want->urgent);
    if (error != EINPROGRESS) {
        free(view);
        return error;
    }
    *viewp = view;
    return EINPROGRESS;
}

/* Starts a shared view of the blocks of 2**'shift' bytes that 'want' touches.
 * The view ends where the range does, unless 'want' goes on in the next. */
static int
share_blocks(struct shadow_link *link, const struct want *want,
             unsigned int shift)
{
    const struct bus_map *map = atomic_load(&want->bus->map);
    const struct bus_range *range = bus_range_at(map, want->addr);
    const struct mr dma = { .pd = (struct pd *) want->pd, .kind = MR_DMA,
                            .bus = want->bus };
    uint64_t mask = (UINT64_C(1) << shift) - 1;
    uint64_t first = want->addr & ~mask;
    uint64_t last = want->addr + want->size - 1;
    struct shadow_view *view = NULL;
    struct want blocks = *want;

    if (!range) {
        return EFAULT;
    }
    uint64_t range_last = range->addr + range->size - 1;
    bool inside = last <= range_last;
    last = !inside ? last | (MR_PAGE_SIZE - 1)
           : (last | mask) < range_last ? last | mask : range_last;
    blocks.addr = first > range->addr ? first : range->addr;
    blocks.size = last - blocks.addr + 1;
    blocks.write = inside ? range->writable : want->write;
    blocks.urgent = want->urgent && shift != LARGE_SHIFT;

    int error = create_view(link, &dma, &blocks, &view);
    if (view) {
        struct shadow_bus *bus = view->bus;

        view->shift = shift;
        spin_lock(&bus->lock);
        view->bucket = get_bucket(bus, view->addr, shift == LARGE_SHIFT
                                                   ? LARGE_SHIFT
                                                   : SMALL_SHIFT);
        view->next = *view->bucket;
        *view->bucket = view;
        list_push_back(&bus->views, &view->node);
        spin_unlock(&bus->lock);
    }
    return error;
}

/* Returns whether a large block may serve 'want'. */
static bool
may_be_large(const struct shadow_link *link, const struct want *want)
{
    const struct bus_map *map = atomic_load(&want->bus->map);
    const struct bus_range *range = bus_range_at(map, want->addr);
    uint64_t last = want->addr + want->size - 1;

    return range && shadow_may_pin_all(link, want->bus)
           && last - range->addr < range->size
           && !((want->addr ^ last) >> LARGE_SHIFT);
}

/* Returns the error of 'view', which find_unready() has found for 'want'.
 * Ends the view if it has failed. */
static int
take_error(struct shadow_view *view, const struct want *want)
{
    struct shadow_bus *bus = view->bus;
    int error = view->error;

    if (error != EINPROGRESS) {
        spin_lock(&bus->lock);
        unlist(view, &bus->ended);
        spin_unlock(&bus->lock);
        shadow_bus_reap(bus->link);
    } else if (want->urgent) {
        shadow_pinner_hurry(bus->link->device, &view->job);
    }
    return error;
}

/* Works towards a shared view for 'want', as large as the limits allow: a
 * large block, a small one, then only its pages.  Returns EINPROGRESS or an
 * error.
 *
 * An urgent request gets a small block at once.  The large one follows for
 * later requests. */
static int
share(struct shadow_link *link, const struct want *want)
{
    struct shadow_bus *bus = get_bus(link);

    if (!bus || !is_mapped(want)) {
        return bus ? EFAULT : ENOMEM;
    }
    struct shadow_view *view = find_unready(bus, want);
    unsigned int shift = view ? view->shift
                         : may_be_large(link, want) ? LARGE_SHIFT
                         : SMALL_SHIFT;
    if (want->urgent && shift == LARGE_SHIFT) {
        if (!view) {
            share_blocks(link, want, LARGE_SHIFT);
        }
        view = NULL;
        shift = SMALL_SHIFT;
    }

    int error = view ? take_error(view, want)
                     : share_blocks(link, want, shift);
    if (error != EINPROGRESS && shift == LARGE_SHIFT) {
        shift = SMALL_SHIFT;
        error = share_blocks(link, want, shift);
    }
    while (error == ENOMEM && shift == SMALL_SHIFT) {
        shift = shadow_bus_evict(link) ? SMALL_SHIFT : MR_PAGE_SHIFT;
        error = share_blocks(link, want, shift);
    }
    return error;
}

/* Starts a view for 'sge' in 'dma', a DMA region, unless there is one or the
 * SGE is invalid.  Returns as shadow_bus_hold(). */
int
shadow_bus_register(struct shadow_link *link, const struct mr *dma,
                    const struct sge *sge, bool urgent)
{
    struct want want = want_sge(dma, sge, ACCESS_LOCAL_WRITE);
    struct hca_sge unused;

    if (!sge->length) {
        return 0;
    }
    want.write = is_mapped(&want);
    want.urgent = urgent;
    return !is_mapped(&want) || find_sge(atomic_load(&link->bus), &want,
                                         &unused) ? 0 : share(link, &want);
}

/* Holds. */

/* Describes 'pages' in '*want'.  Returns whether a shared view can serve. */
static bool
want_pages(const struct mr *pages, enum shadow_use use, struct want *want)
{
    *want = (struct want) { pages->pd, pages->bus, use,
                            (pages->access & WRITE_ACCESS) != 0, 0,
                            pages->size, false };
    return shadow_map_next_run(pages, pages->iova, pages->size, &want->addr)
           == pages->size
           && (use == SHADOW_USE_LOCAL || want->addr == pages->iova);
}

/* The bus's lock is held. */
static void
take_hold(struct shadow_hold *hold, struct shadow_view *view, uint64_t offset)
{
    hold->mr = view->mr;
    hold->lkey = view->lkey;
    hold->addr = view->iova + offset;
    hold->view = view;
    list_push_back(&view->holds, &hold->node);
}

int
shadow_bus_try_hold(struct shadow_link *link, const struct mr *pages,
                    enum shadow_use use, struct shadow_hold *hold)
{
    struct shadow_bus *bus = atomic_load(&link->bus);
    struct want want;

    if (!bus || !want_pages(pages, use, &want)) {
        return EAGAIN;
    }
    spin_lock(&bus->lock);
    struct shadow_view *view = lookup(bus, &want);
    if (view) {
        take_hold(hold, view, want.addr - view->addr);
    }
    spin_unlock(&bus->lock);
    return view ? 0 : EAGAIN;
}

/* Completes 'hold', which is taken on a view of its own, if that has been
 * pinned, and releases it if that has failed.  Returns the view's error. */
static int
finish_hold(struct shadow_hold *hold)
{
    const struct shadow_view *view = hold->view;
    struct shadow_link *link = view->bus->link;
    int error = view->error;

    if (!error) {
        hold->mr = view->mr;
        hold->lkey = view->lkey;
    } else if (error != EINPROGRESS) {
        shadow_bus_release(hold);
        shadow_bus_reap(link);
    }
    return error;
}

/* Takes 'hold' on a view of its own for 'pages'. */
static int
hold_alone(struct shadow_link *link, const struct mr *pages, struct want want,
           struct shadow_hold *hold)
{
    struct shadow_view *view = NULL;

    want.addr = pages->iova;

    int error = hold->view ? finish_hold(hold)
                           : create_view(link, pages, &want, &view);
    while (error == ENOMEM && shadow_bus_evict(link)) {
        error = create_view(link, pages, &want, &view);
    }
    if (view) {
        spin_lock(&view->bus->lock);
        list_push_back(&view->bus->views, &view->node);
        list_push_back(&view->holds, &hold->node);
        hold->addr = view->iova;
        hold->view = view;
        spin_unlock(&view->bus->lock);
    }
    return error;
}

int
shadow_bus_hold(struct shadow_link *link, const struct mr *pages,
                enum shadow_use use, struct shadow_hold *hold)
{
    struct want want;
    int error = 0;

    if (!want_pages(pages, use, &want)) {
        error = hold_alone(link, pages, want, hold);
    } else if (shadow_bus_try_hold(link, pages, use, hold)) {
        error = share(link, &want);
    }
    shadow_report_guest_error(link, error);
    return error;
}

void
shadow_bus_release(struct shadow_hold *hold)
{
    struct shadow_view *view = hold->view;

    if (!view) {
        return;
    }
    struct shadow_bus *bus = view->bus;
    struct device *device = bus->link->device;

    spin_lock(&bus->lock);
    list_remove(&hold->node);
    hold->view = NULL;
    bool ends = end_if_unused(view);
    spin_unlock(&bus->lock);
    if (ends) {
        device_kick(device);
    }
}
