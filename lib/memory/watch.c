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

/* A mapping that is subscribed to events.  Whole mappings are subscribed,
 * since each part would become a mapping of its own. */
struct area {
    uintptr_t start;            /* First byte. */
    uintptr_t end;              /* One past the last byte; 0: unused. */
    unsigned int backing;       /* enum backing_flags. */
};

/* Serializes registrations and the calls to map-events.h. */
static pthread_mutex_t setup = PTHREAD_MUTEX_INITIALIZER;
static bool is_set_up;          /* set_up() has run. */
static int events_error;        /* Why there are no events, or 0. */
static int maps_fd = -1;        /* For mappings_query(). */

/* Guards what follows.  The event thread takes it, so a holder must not
 * allocate or change mappings. */
static struct spinlock lock;
static struct range_tree watches;
static struct area areas[N_AREAS];      /* A cache. */
static unsigned int next_area;          /* The one to overwrite next. */

static _Atomic size_t n_watches;        /* Changes under the lock. */
static _Atomic uint64_t n_changes;      /* Changes under the lock. */

/* This thread has the lock, or waits for it. */
static _Thread_local volatile bool is_locking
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
static void
apply_change(struct range_node *node, void *aux)
{
    const struct change *change = aux;
    struct watch *watch = watch_of(node);

    if (change->kind == DISCARDED
        && (watch->backing & ~BACKING_CAN_SHRINK) == BACKING_SHARED) {
        return;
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
}

/* A map_event_handler. */
static void
handle_event(enum map_event event, uintptr_t start, uintptr_t end)
{
    struct change change = {
        event == MAP_EVENT_UNMAPPED ? UNMAPPED : DISCARDED, start, end,
    };

    lock_watches();
    for (int i = 0; i < N_AREAS && change.kind == UNMAPPED; i++) {
        if (areas[i].start < end && areas[i].end > start) {
            areas[i].end = 0;
        }
    }
    range_tree_visit(&watches, start, end, apply_change, &change);
    unlock_watches();
}

static void
report(enum change_kind kind, const void *base, size_t size)
{
    struct change change = { kind, (uintptr_t) base,
                             page_ceiling((uintptr_t) base + size) };

    /* The kernel refuses an unaligned address.  A signal handler that has
     * interrupted the lock's holder goes unnoticed. */
    if (watch_is_in_use() && !is_locking && change.end > change.start
        && page_floor(change.start) == change.start) {
        lock_watches();
        range_tree_visit(&watches, change.start, change.end, apply_change,
                         &change);
        unlock_watches();
    }
}

/* The program is about to unmap the 'size' bytes at 'base'. */
void
watch_unmapping(const void *base, size_t size)
{
    report(UNMAPPED, base, size);
}

/* The program is about to take a permission from these bytes. */
void
watch_protecting(const void *base, size_t size)
{
    report(PROTECTED, base, size);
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

static bool
has_lost(const struct watch *watch, uintptr_t start, uintptr_t end)
{
    if (atomic_load(&watch->flags) & WATCH_LOST) {
        size_t last = page_index(watch, page_ceiling(end));

        for (size_t i = page_index(watch, start); i < last; i++) {
            if (atomic_load_explicit(&watch->lost[i / WORD_BITS],
                                     memory_order_relaxed)
                >> i % WORD_BITS & 1) {
                return true;
            }
        }
    }
    return false;
}

struct search {
    uintptr_t start;            /* First byte. */
    uintptr_t end;              /* One past the last byte. */
    uint64_t since;             /* Earlier changes do not count. */
    bool found;                 /* The result. */
};

/* A range_visitor for the struct search 'aux'. */
static void
search_change(struct range_node *node, void *aux)
{
    const struct watch *watch = watch_of(node);
    struct search *search = aux;

    search->found |= watch->changed_at > search->since
                     && has_lost(watch, search->start, search->end);
}

/* For a module that keeps pointers into regions: returns whether some of the
 * 'size' bytes at 'base' may have been lost, or made unreadable, after
 * watch_n_changes() returned 'since'. */
bool
watch_has_changed(const void *base, size_t size, uint64_t since)
{
    struct search search = { (uintptr_t) base, (uintptr_t) base + size, since,
                             false };

    lock_watches();
    range_tree_visit(&watches, search.start, search.end, search_change,
                     &search);
    unlock_watches();
    return search.found || !populate_can_access(base, size, false);
}

/* Accesses. */

/* Returns whether the 'size' > 0 bytes at 'base', which are in 'watch', may be
 * read, or with 'write' written. */
bool
watch_allows(const struct watch *watch, const void *base, size_t size,
             bool write)
{
    map_events_wait();
    return !has_lost(watch, (uintptr_t) base, (uintptr_t) base + size)
           && (!(atomic_load(&watch->flags) & WATCH_ASK)
               || populate_can_access(base, size, write));
}

/* Returns whether 'watch' has lost no page. */
bool
watch_is_intact(const struct watch *watch)
{
    map_events_wait();
    return !(atomic_load(&watch->flags) & WATCH_LOST);
}

/* Starting and stopping.  'setup' is held. */

/* The child has neither the event thread nor the subscriptions, and may not
 * use its parent's regions. */
static void
reset_in_child(void)
{
    pthread_mutex_init(&setup, NULL);
    spin_init(&lock);
    map_events_forget();
    mappings_close(maps_fd);
    maps_fd = -1;
    is_set_up = false;
    watches.root = NULL;
    atomic_store(&n_watches, 0);
    memset(areas, 0, sizeof areas);
}

/* The earliest handler is the first to run in the child. */
__attribute__((constructor))
static void
register_fork_handler(void)
{
    pthread_atfork(NULL, NULL, reset_in_child);
}

static void
set_up(void)
{
    is_set_up = true;
    maps_fd = high_fd_move(mappings_open());
    events_error = environment_flag("PVRDMA_USERFAULTFD", true)
                   ? map_events_start(handle_event) : ECANCELED;
}

/* The state of one watch_start(). */
struct survey {
    struct watch *watch;
    uintptr_t next;             /* The first byte not yet seen. */
    int error;                  /* Why some events are not reported, or 0. */
};

static void
note_backing(struct survey *survey, unsigned int backing, uintptr_t end)
{
    survey->watch->backing |= backing;
    if (backing & BACKING_CAN_SHRINK) {
        atomic_fetch_or(&survey->watch->flags, WATCH_ASK);
    }
    survey->next = end;
}

/* Notes the cached area that has 'survey->next'.  Returns false if there is
 * none. */
static bool
survey_area(struct survey *survey)
{
    bool found = false;

    lock_watches();
    for (int i = 0; i < N_AREAS && !found; i++) {
        found = areas[i].start <= survey->next && survey->next < areas[i].end;
        if (found) {
            note_backing(survey, areas[i].backing, areas[i].end);
        }
    }
    unlock_watches();
    return found;
}

/* A mapping_visitor for the struct survey 'aux'. */
static int
survey_mapping(const struct mapping *mapping, void *aux)
{
    const struct area area = { mapping->whole_start, mapping->whole_end,
                               backing_of(mapping) };
    struct survey *survey = aux;
    unsigned int index = next_area++ % N_AREAS;

    note_backing(survey, area.backing, mapping->end);
    if (events_error) {
        return 0;
    }
    /* First, so that the earliest event finds the entry. */
    lock_watches();
    areas[index] = area;
    unlock_watches();

    int error = map_events_subscribe(area.start, area.end);
    if (error) {
        lock_watches();
        areas[index].end = 0;
        unlock_watches();

        /* Files are unmapped by calls that the front end interposes. */
        survey->error = mapping->has_file ? survey->error : error;
    }
    return 0;
}

/* Finds what is behind 'watch', and subscribes to its events.  Returns 0, or
 * why some are not reported. */
static int
survey_pages(struct watch *watch)
{
    struct survey survey = { watch, watch->node.start, events_error };
    uintptr_t end = watch->node.end;
    int error = 0;

    while (survey.next < end && survey_area(&survey)) {
    }
    if (survey.next < end) {
        /* Without events nothing is cached, and the text would be read for
         * each region. */
        error = maps_fd >= 0
                ? mappings_query(maps_fd, survey.next, end, survey_mapping,
                                 &survey)
                : events_error ? events_error
                : mappings_visit(survey.next, end, MAPPINGS_MAPS,
                                 survey_mapping, &survey);
    }
    if (error) {
        watch->backing = 0;
    }
    return survey.error ? survey.error : error;
}

/* Starts 'watch', which is zeroed but for WATCH_PLAIN, on the 'size' > 0 bytes
 * at 'base'.  Stores 0 in '*whyp', or the reason why only the interposed calls
 * are noticed: ECANCELED if the user asked for that, or an errno.  Returns 0
 * or ENOMEM. */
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

    int cancel_state;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    pthread_mutex_lock(&setup);
    if (!is_set_up) {
        set_up();
    }
    /* A watch that an earlier mapping's event could hit stays out of the tree:
     * it would fail accesses to good memory. */
    *whyp = events_error ? 0 : map_events_drain();
    if (*whyp) {
        watch->node.end = 0;
    } else {
        *whyp = survey_pages(watch);
        lock_watches();
        range_tree_insert(&watches, &watch->node);
        atomic_fetch_add(&n_watches, 1);
        unlock_watches();
    }
    pthread_mutex_unlock(&setup);
    pthread_setcancelstate(cancel_state, NULL);
    return 0;
}

/* Stops 'watch', if it was started. */
void
watch_stop(struct watch *watch)
{
    if (watch->lost && watch->node.end) {
        lock_watches();
        range_tree_remove(&watches, &watch->node);
        atomic_fetch_sub(&n_watches, 1);
        unlock_watches();
    }
    if (watch->lost != &watch->few_lost) {
        free((void *) watch->lost);
    }
    watch->lost = NULL;
}

/* Ends the thread and closes the descriptors, unless a watch is left. */
void
watch_shut_down(void)
{
    int cancel_state;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    pthread_mutex_lock(&setup);
    if (is_set_up && !watch_is_in_use()) {
        map_events_stop();
        mappings_close(maps_fd);
        maps_fd = -1;
        is_set_up = false;
        memset(areas, 0, sizeof areas);
    }
    pthread_mutex_unlock(&setup);
    pthread_setcancelstate(cancel_state, NULL);
}
