/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/watch.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/environment.h"
#include "base/high-fd.h"
#include "base/spinlock.h"
#include "memory/mappings.h"
#include "memory/populate.h"

#define N_AREAS 64
#define WORD_BITS 64

/* The largest mapping whose subscription ends with a last region of SIZE
 * bytes.  The kernel walks all of it, which must not dwarf a registration. */
#define MAX_RELEASE(SIZE) (((size_t) 64 << 10) + 8 * (SIZE))

/* A mapping that is subscribed to events.  Whole mappings are subscribed,
 * since each part would become a mapping of its own. */
struct area {
    uintptr_t start;            /* First byte. */
    uintptr_t end;              /* One past the last byte; 0: unused. */
    unsigned int backing;       /* enum backing_flags. */
};

/* Serializes registrations and the calls to map-events.h. */
static pthread_mutex_t setup = PTHREAD_MUTEX_INITIALIZER;
static bool is_set_up;          /* The next two are set. */
static bool has_events;         /* map-events.h is started. */
static int maps_fd = -1;        /* For mappings_query(). */

/* Guards what follows.  The event thread takes it, so a holder must not
 * allocate or change mappings. */
static struct spinlock lock;
static struct range_tree watches;
static struct range_tree lazy_calls;    /* MADV_FREE in progress. */
static struct area areas[N_AREAS];      /* A cache. */
static unsigned int next_area;          /* The one to overwrite next. */

static _Atomic size_t n_watches;        /* Changes under the lock. */
static _Atomic uint64_t n_changes;      /* Changes under the lock. */
static _Atomic uint64_t n_started;      /* Changes under the lock. */

atomic_bool watch_has_no_events;        /* Changes under 'setup'. */

/* This thread has the lock, or waits for it. */
static thread_local volatile bool is_locking
    __attribute__((tls_model("initial-exec")));

static void
lock_watches(void) PV_ACQUIRES(&lock)
{
    is_locking = true;
    spin_lock(&lock);
}

static void
unlock_watches(void) PV_RELEASES(&lock)
{
    spin_unlock(&lock);
    is_locking = false;
}

static uintptr_t
page_floor(uintptr_t address)
{
    return address & ~((uintptr_t) getpagesize() - 1);
}

static uintptr_t
page_ceiling(uintptr_t address)
{
    return page_floor(address + getpagesize() - 1);
}

/* Changes. */

enum change_kind { UNMAPPED, DISCARDED, PROTECTED };

struct change {
    enum change_kind kind;
    uintptr_t start;            /* First byte. */
    uintptr_t end;              /* One past the last byte. */
    uint64_t serial;            /* Watches from this one on are later. */
};

static struct watch *
watch_of(struct range_node *node)
{
    return (struct watch *) (void *) ((char *) node
                                      - offsetof(struct watch, node));
}

/* Returns the index of the page of 'watch' nearest to 'address'.  The end
 * counts as a page. */
static size_t
page_index(const struct watch *watch, uintptr_t address)
{
    address = address < watch->node.start ? watch->node.start
              : address > watch->node.end ? watch->node.end : address;
    return (address - watch->node.start) / getpagesize();
}

/* A range_visitor that applies the struct change 'aux'. */
static bool
apply_change(struct range_node *node, void *aux)
{
    const struct change *change = aux;
    struct watch *watch = watch_of(node);

    if (watch->serial >= change->serial
        || (change->kind == DISCARDED
            && (watch->backing & (BACKING_SHARED | BACKING_PRIVATE))
               == BACKING_SHARED)) {
        return false;
    }
    if (change->kind != PROTECTED) {
        size_t end = page_index(watch, change->end);

        for (size_t i = page_index(watch, change->start); i < end; i++) {
            atomic_fetch_or_explicit(&watch->lost[i / WORD_BITS],
                                     UINT64_C(1) << i % WORD_BITS,
                                     memory_order_relaxed);
        }
    }
    atomic_fetch_or(&watch->flags,
                    change->kind == PROTECTED ? WATCH_ASK : WATCH_LOST);
    watch->changed_at = atomic_fetch_add(&n_changes, 1) + 1;
    return false;
}

/* Drops the cached areas that overlap the range from 'start' to 'end'. */
static void
forget_areas(uintptr_t start, uintptr_t end)
{
    lock_watches();
    for (int i = 0; i < N_AREAS; i++) {
        if (areas[i].start < end && areas[i].end > start) {
            areas[i].end = 0;
        }
    }
    unlock_watches();
}

/* A map_event_handler. */
static void
handle_event(bool is_unmapped, uintptr_t start, uintptr_t end)
{
    struct change change = { is_unmapped ? UNMAPPED : DISCARDED, start, end,
                             UINT64_MAX };

    if (is_unmapped) {
        forget_areas(start, end);
    }
    lock_watches();
    if (is_unmapped
        || !range_tree_visit(&lazy_calls, start, end, NULL, NULL)) {
        range_tree_visit(&watches, start, end, apply_change, &change);
    }
    unlock_watches();
}

/* Applies a change that the front end reports.  A signal handler that has
 * interrupted the lock's holder goes unnoticed. */
static void
report(struct change change)
{
    change.end = page_ceiling(change.end);

    /* Without events, reports also keep 'areas' true between regions.  The
     * kernel refuses an unaligned address. */
    if ((watch_is_in_use() || watch_needs_reports()) && !is_locking
        && change.end > change.start
        && page_floor(change.start) == change.start) {
        if (change.kind == UNMAPPED) {
            forget_areas(change.start, change.end);
        }
        lock_watches();
        range_tree_visit(&watches, change.start, change.end, apply_change,
                         &change);
        unlock_watches();
    }
}

static void
report_bytes(enum change_kind kind, const void *base, size_t size)
{
    report((struct change) { kind, (uintptr_t) base, (uintptr_t) base + size,
                             UINT64_MAX });
}

/* The program is about to unmap the 'size' bytes at 'base', or has just mapped
 * other memory there.  No other thread can have those addresses. */
void
watch_unmapping(const void *base, size_t size)
{
    report_bytes(UNMAPPED, base, size);
}

/* Returns a number that separates the present watches from later ones. */
uint64_t
watch_serial(void)
{
    return atomic_load(&n_started);
}

/* The program has unmapped the pages that begin from 'start' up to 'end'.
 * Another thread may have mapped and registered them again, so only watches
 * from before watch_serial() returned 'serial' lose them. */
void
watch_unmapped(uintptr_t start, uintptr_t end, uint64_t serial)
{
    report((struct change) { UNMAPPED, page_ceiling(start), end, serial });
}

/* The program has discarded the contents of these bytes. */
void
watch_discarded(const void *base, size_t size)
{
    report_bytes(DISCARDED, base, size);
}

/* The program is about to take a permission from these bytes. */
void
watch_protecting(const void *base, size_t size)
{
    report_bytes(PROTECTED, base, size);
}

/* The program is about to advise MADV_FREE for these bytes.  Pinned pages stay
 * in place then, but the kernel reports it as it does MADV_DONTNEED.  If this
 * returns true, watch_end_lazy() must follow the system call. */
bool
watch_begin_lazy(struct range_node *call, const void *base, size_t size)
{
    if (!watch_is_in_use() || is_locking) {
        return false;
    }
    call->start = (uintptr_t) base;
    call->end = call->start + size;
    map_events_wait();          /* For an earlier MADV_DONTNEED. */
    lock_watches();
    range_tree_insert(&lazy_calls, call);
    unlock_watches();
    return true;
}

void
watch_end_lazy(struct range_node *call)
{
    int saved_errno = errno;

    map_events_wait();
    lock_watches();
    range_tree_remove(&lazy_calls, call);
    unlock_watches();
    errno = saved_errno;
}

/* Returns whether the process has a watch. */
bool
watch_is_in_use(void)
{
    return atomic_load(&n_watches) != 0;
}

/* Returns a number that grows with each change to watched memory. */
uint64_t
watch_n_changes(void)
{
    if (PV_UNLIKELY(atomic_load(&map_events_busy))) {
        map_events_wait();
    }
    return atomic_load(&n_changes);
}

/* Returns whether a page of 'watch' from 'start' to 'end' is lost, or without
 * 'lost' whether one is not. */
static bool
has_page(const struct watch *watch, uintptr_t start, uintptr_t end, bool lost)
{
    if (!(atomic_load(&watch->flags) & WATCH_LOST)) {
        return !lost;
    }
    size_t last = page_index(watch, page_ceiling(end));

    for (size_t i = page_index(watch, start); i < last; i++) {
        if ((atomic_load_explicit(&watch->lost[i / WORD_BITS],
                                  memory_order_relaxed)
             >> i % WORD_BITS & 1) == lost) {
            return true;
        }
    }
    return false;
}

struct search {
    uintptr_t start;            /* First byte. */
    uintptr_t end;              /* One past the last byte. */
    bool lost;                  /* A lost page is wanted, or a kept one. */
    uint64_t since;             /* Earlier losses do not count. */
};

/* A range_visitor for the struct search 'aux'. */
static bool
matches(struct range_node *node, void *aux)
{
    const struct watch *watch = watch_of(node);
    const struct search *search = aux;

    return (!search->lost || watch->changed_at > search->since)
           && has_page(watch, search->start, search->end, search->lost);
}

/* Returns whether some watch has a page as 'search' describes it. */
static bool
find_page(struct search search)
{
    lock_watches();
    bool found = range_tree_visit(&watches, search.start, search.end, matches,
                                  &search);
    unlock_watches();
    return found;
}

/* Returns whether a watch may have some of the 'size' bytes at 'base'. */
bool
watch_overlaps(const void *base, size_t size)
{
    uintptr_t start = (uintptr_t) base;

    if (is_locking) {
        return true;
    }
    lock_watches();
    bool found = range_tree_visit(&watches, start, start + size, NULL, NULL);
    unlock_watches();
    return found;
}

/* For a module that keeps pointers into regions: returns whether some of the
 * 'size' bytes at 'base' may have been lost, or made unreadable, after
 * watch_n_changes() returned 'since'. */
bool
watch_has_changed(const void *base, size_t size, uint64_t since)
{
    uintptr_t start = (uintptr_t) base;

    return find_page((struct search) { start, start + size, true, since })
           || !populate_can_access(base, size, false);
}

/* Accesses. */

/* Returns whether the 'size' > 0 bytes at 'base', which are in 'watch', may be
 * read, or with 'write' written. */
bool
watch_allows(const struct watch *watch, const void *base, size_t size,
             bool write)
{
    map_events_wait();
    if (has_page(watch, (uintptr_t) base, (uintptr_t) base + size, true)) {
        return false;
    }
    uint32_t flags = atomic_load(&watch->flags);

    return !(flags & (WATCH_ASK | WATCH_ASK_ABSENT))
           || (!(flags & WATCH_ASK) && populate_is_resident(base, size))
           || populate_can_access(base, size, write);
}

/* Returns whether 'watch' has lost no page. */
bool
watch_is_intact(const struct watch *watch)
{
    map_events_wait();
    return !(atomic_load(&watch->flags) & WATCH_LOST);
}

/* Subscriptions.  'setup' is held. */

/* Returns the cached area that has all of 'watch', or one without an end. */
static struct area
find_area(const struct watch *watch)
{
    struct area area = { 0 };

    lock_watches();
    for (int i = 0; i < N_AREAS && !area.end; i++) {
        if (areas[i].start <= watch->node.start
            && areas[i].end >= watch->node.end) {
            area = areas[i];
        }
    }
    unlock_watches();
    return area;
}

/* What subscribe() finds out. */
struct survey {
    unsigned int backing;       /* enum backing_flags. */
    bool lacks_events;          /* Some changes are not reported. */
    unsigned int n_mappings;    /* 0 for a cached one. */
};

/* A mapping_visitor for the struct survey 'aux'. */
static int
subscribe_mapping(const struct mapping *mapping, void *aux)
{
    const struct area area = { mapping->whole_start, mapping->whole_end,
                               backing_of(mapping) };
    struct survey *survey = aux;

    survey->backing |= area.backing;
    survey->n_mappings++;

    /* First, so that the earliest event finds the entry. */
    lock_watches();
    areas[next_area++ % N_AREAS] = area;
    unlock_watches();

    if (has_events && map_events_subscribe(area.start, area.end)) {
        forget_areas(area.start, area.end);

        /* Files are unmapped by calls that the front end interposes. */
        survey->lacks_events |= !mapping->has_file;
    }
    return 0;
}

/* Finds what is behind 'watch', and subscribes to its events. */
static void
subscribe(struct watch *watch)
{
    struct survey survey = { find_area(watch).backing, !has_events, 0 };
    int error = survey.backing
                ? 0 : mappings_query(maps_fd, watch->node.start,
                                     watch->node.end, subscribe_mapping,
                                     &survey);

    watch->backing = error ? 0 : survey.backing;
    if (survey.backing & BACKING_CAN_SHRINK) {
        atomic_fetch_or(&watch->flags,
                        survey.backing & BACKING_CAN_FAULT
                        || survey.n_mappings > 1 ? WATCH_ASK
                                                 : WATCH_ASK_ABSENT);
    }
    if (survey.lacks_events || error) {
        atomic_store(&watch_has_no_events, true);
    }
}

/* Returns whether the range from 'start' to 'end' has at most 'max_size'
 * bytes, and no region needs its events. */
static bool
can_release(uintptr_t start, uintptr_t end, size_t max_size)
{
    map_events_wait();
    return end - start <= max_size
           && !find_page((struct search) { start, end, false, 0 });
}

/* Ends the subscription of a range if can_release() agrees, and returns
 * whether it did. */
static bool
release(uintptr_t start, uintptr_t end, size_t max_size)
{
    if (!can_release(start, end, max_size)) {
        return false;
    }
    forget_areas(start, end);
    return !map_events_unsubscribe(start, end);
}

/* A mapping_visitor whose 'aux' points to the size for release(). */
static int
release_mapping(const struct mapping *mapping, void *aux)
{
    release(mapping->whole_start, mapping->whole_end, *(size_t *) aux);
    return 0;
}

/* Releases the mappings of 'watch', which has left the tree.  They are looked
 * up because they may have grown, and releasing a part would split them. */
static void
unsubscribe(const struct watch *watch)
{
    size_t max_size = MAX_RELEASE(watch->node.end - watch->node.start);
    struct area area = find_area(watch);

    if (has_events && can_release(area.start, area.end, max_size)) {
        mappings_query(maps_fd, area.end ? area.start : watch->node.start,
                       area.end ? area.end : watch->node.end, release_mapping,
                       &max_size);
    }
}

/* Starting and stopping. */

/* Takes 'setup'.  Returns the argument for unlock_setup(). */
static int
lock_setup(void)
{
    int cancel_state;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    pthread_mutex_lock(&setup);
    return cancel_state;
}

static void
unlock_setup(int cancel_state)
{
    pthread_mutex_unlock(&setup);
    pthread_setcancelstate(cancel_state, NULL);
}

static void
forget_setup(void)
{
    mappings_close(maps_fd);
    maps_fd = -1;
    is_set_up = false;
    atomic_store(&watch_has_no_events, false);
    memset(areas, 0, sizeof areas);
}

/* The child has neither the event thread nor the subscriptions, and may not
 * use its parent's regions. */
static void
reset_in_child(void)
{
    pthread_mutex_init(&setup, NULL);
    spin_init(&lock);
    map_events_forget();
    forget_setup();
    watches.root = lazy_calls.root = NULL;
    atomic_store(&n_watches, 0);
}

/* The earliest handler is the first to run in the child. */
__attribute__((constructor))
static void
register_fork_handler(void)
{
    pthread_atfork(NULL, NULL, reset_in_child);
}

/* Starts 'watch', which is zeroed but for WATCH_PLAIN, on the 'size' > 0 bytes
 * at 'base'.  Stores 0 in '*whyp', or EAGAIN if no change will be noticed
 * because other threads never paused unmapping.  Returns 0 or ENOMEM. */
int
watch_start(struct watch *watch, void *base, size_t size, int *whyp)
{
    watch->node.start = page_floor((uintptr_t) base);
    watch->node.end = page_ceiling((uintptr_t) base + size);

    size_t n_pages = page_index(watch, watch->node.end);
    watch->lost = n_pages <= WORD_BITS
                  ? &watch->few_lost
                  : calloc(n_pages / WORD_BITS + 1, sizeof *watch->lost);
    if (!watch->lost) {
        return ENOMEM;
    }

    int cancel_state = lock_setup();
    if (!is_set_up) {
        is_set_up = true;
        maps_fd = high_fd_move(mappings_open());
        has_events = environment_flag("PVRDMA_USERFAULTFD", true)
                     && !map_events_start(handle_event);
    }
    /* A watch that an earlier mapping's event could hit stays out of the tree:
     * it would fail accesses to good memory. */
    *whyp = has_events ? map_events_drain() : 0;
    if (*whyp) {
        watch->node.end = 0;
    } else {
        subscribe(watch);
        lock_watches();
        watch->serial = atomic_fetch_add(&n_started, 1);
        range_tree_insert(&watches, &watch->node);
        atomic_fetch_add(&n_watches, 1);
        unlock_watches();
    }
    unlock_setup(cancel_state);
    return 0;
}

/* Stops 'watch', if it was started. */
void
watch_stop(struct watch *watch)
{
    if (watch->lost && watch->node.end) {
        int cancel_state = lock_setup();

        lock_watches();
        range_tree_remove(&watches, &watch->node);
        atomic_fetch_sub(&n_watches, 1);
        unlock_watches();
        unsubscribe(watch);
        unlock_setup(cancel_state);
    }
    if (watch->lost != &watch->few_lost) {
        free((void *) watch->lost);
    }
    watch->lost = NULL;
}

/* The program wants the pages from 'start' to 'end' for a userfaultfd of its
 * own.  Frees them unless a region has some, and returns whether it did. */
bool
watch_yield(uintptr_t start, uintptr_t end)
{
    int cancel_state = lock_setup();
    bool is_free = release(start, end, SIZE_MAX);

    unlock_setup(cancel_state);
    return is_free;
}

/* Ends the thread and closes the descriptors, unless a watch is left. */
void
watch_shut_down(void)
{
    int cancel_state = lock_setup();

    if (is_set_up && !watch_is_in_use()) {
        map_events_stop();
        forget_setup();
    }
    unlock_setup(cancel_state);
}
