/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/watch.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/environment.h"
#include "base/high-fd.h"
#include "base/spinlock.h"
#include "memory/backing.h"
#include "memory/mappings.h"
#include "memory/populate.h"

#define N_AREAS 64
#define WORD_BITS 64

/* The stack that a replacement may use, in bytes. */
#define STACK_MARGIN 16384

/* A mapping that is subscribed to events.  Whole mappings are subscribed,
 * since each part would become a mapping of its own. */
struct area {
    uintptr_t start;            /* First byte. */
    uintptr_t end;              /* One past the last byte; 0: unused. */
    enum backing backing;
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
static uintptr_t replaced_start;        /* The range that is being replaced */
static uintptr_t replaced_end;          /* by watch_replace_pages(). */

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
        && (watch->is_shared || atomic_load(&watch->flags) & WATCH_ADOPTED)) {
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
    if (change.kind == UNMAPPED && start == replaced_start
        && end == replaced_end) {
        replaced_end = 0;
    } else {
        range_tree_visit(&watches, start, end, apply_change, &change);
    }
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

/* Runs of pages. */

/* Marks the whole pages at 'base' as lost, in 'watch' alone. */
void
watch_forget_pages(struct watch *watch, const void *base, size_t size)
{
    struct change change = { UNMAPPED, (uintptr_t) base,
                             (uintptr_t) base + size };

    lock_watches();
    apply_change(&watch->node, &change);
    unlock_watches();
}

static bool
find_kept(const struct watch *watch, uintptr_t *startp, uintptr_t end,
          uintptr_t *run_endp)
{
    const size_t page_size = getpagesize();
    uintptr_t at = *startp > watch->node.start ? *startp : watch->node.start;

    end = end < watch->node.end ? end : watch->node.end;
    while (at < end && has_lost(watch, at, at + 1)) {
        at += page_size;
    }
    *startp = at;
    while (at < end && !has_lost(watch, at, at + 1)) {
        at += page_size;
    }
    *run_endp = at;
    return at > *startp;
}

/* Finds the first run of pages that 'watch' has not lost, from the page at
 * '*startp' up to 'end', and stores its bounds in '*startp' and '*run_endp'.
 * Returns false if there is none. */
bool
watch_find_kept(const struct watch *watch, uintptr_t *startp, uintptr_t end,
                uintptr_t *run_endp)
{
    map_events_wait();
    return find_kept(watch, startp, end, run_endp);
}

struct run_search {
    uintptr_t start;            /* The range to search... */
    uintptr_t end;              /* ...and its end. */
    uintptr_t run_start;        /* The lowest run so far; 'end': none. */
    uintptr_t run_end;          /* Its end. */
};

/* A range_visitor for the struct run_search 'aux'. */
static void
search_adopted(struct range_node *node, void *aux)
{
    const struct watch *watch = watch_of(node);
    struct run_search *search = aux;
    uintptr_t start = search->start;
    uintptr_t run_end = 0;

    if (atomic_load(&watch->flags) & WATCH_ADOPTED
        && find_kept(watch, &start, search->end, &run_end)
        && start < search->run_start) {
        search->run_start = start;
        search->run_end = run_end;
    }
}

/* As watch_find_kept(), in all watches with WATCH_ADOPTED. */
bool
watch_find_adopted(uintptr_t *startp, uintptr_t end, uintptr_t *run_endp)
{
    struct run_search search = { *startp, end, end, end };

    if (is_locking || page_floor(*startp) != *startp || end <= *startp) {
        return false;
    }
    map_events_wait();
    lock_watches();
    range_tree_visit(&watches, *startp, end, search_adopted, &search);
    unlock_watches();
    *startp = search.run_start;
    *run_endp = search.run_end;
    return search.run_start < end;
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
note_backing(struct survey *survey, enum backing backing, uintptr_t end)
{
    struct watch *watch = survey->watch;

    watch->is_shared &= backing_is_shared(backing);
    watch->is_movable &= backing == BACKING_ANONYMOUS;
    if (backing_can_shrink(backing)) {
        atomic_fetch_or(&watch->flags, WATCH_ASK);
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
        survey->watch->is_movable = false;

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

    watch->is_shared = true;
    watch->is_movable = !events_error;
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
        watch->is_shared = watch->is_movable = false;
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

/* Replacing pages. */

static void
expect_replacement(uintptr_t start, uintptr_t end)
{
    map_events_wait();
    lock_watches();
    replaced_start = start;
    replaced_end = end;
    unlock_watches();
}

static bool
overlaps(const struct search *search, const volatile void *p, size_t size)
{
    return (uintptr_t) p < search->end && (uintptr_t) p + size > search->start;
}

/* A range_visitor that finds a watch whose own memory is in the range of the
 * struct search 'aux'. */
static void
search_own_memory(struct range_node *node, void *aux)
{
    const struct watch *watch = watch_of(node);
    struct search *search = aux;

    search->found |= overlaps(search, watch, sizeof *watch)
                     || overlaps(search, watch->lost,
                                 page_index(watch, node->end) / CHAR_BIT + 1);
}

/* Returns whether a replacement would wait for a store that it holds itself.
 * A region can cover the heap, or memory that was freed and allocated anew. */
static bool
would_wait_for_itself(uintptr_t start, uintptr_t end)
{
    struct search search = { start, end, 0, false };
    struct search stack = { start, end + STACK_MARGIN, 0, false };

    lock_watches();
    range_tree_visit(&watches, 0, UINTPTR_MAX, search_own_memory, &search);
    unlock_watches();
    return search.found || overlaps(&search, &errno, sizeof errno)
           || overlaps(&search, &is_locking, sizeof is_locking)
           || overlaps(&search, &lock, sizeof lock)
           || overlaps(&stack, __builtin_frame_address(0), STACK_MARGIN);
}

/* The part of watch_replace_pages() in which stores are held. */
static int
replace_held(const struct watch *watch, void *base, size_t size,
             watch_replacer *replacer, void *aux)
{
    uintptr_t start = (uintptr_t) base;
    void *new = replacer(base, size, aux);

    if (!new) {
        return errno;
    }
    /* The copy took long, and the address may be another mapping's by now. */
    int error = map_events_drain();
    if (!error && has_lost(watch, start, start + size)) {
        error = EFAULT;
    }
    if (!error) {
        expect_replacement(start, start + size);
        error = syscall(SYS_mremap, new, size, size,
                        MREMAP_MAYMOVE | MREMAP_FIXED, base) == -1 ? errno : 0;
        map_events_subscribe(start, start + size);
        expect_replacement(0, 0);
    }
    if (error) {
        syscall(SYS_munmap, new, size);
    }
    return error;
}

/* Puts the mapping that 'replacer' makes in the place of the whole pages at
 * 'base', which are in 'watch'.  Threads that store to them wait meanwhile, so
 * the replacer can copy them, and must not allocate.  No watch takes this for
 * a loss.  Returns 0; EFAULT if some pages are lost; or another errno. */
int
watch_replace_pages(const struct watch *watch, void *base, size_t size,
                    watch_replacer *replacer, void *aux)
{
    uintptr_t start = (uintptr_t) base;
    sigset_t all;
    sigset_t old;

    /* A signal handler that stored there would wait for itself. */
    sigfillset(&all);
    sigdelset(&all, SIGSYS);
    pthread_mutex_lock(&setup);
    pthread_sigmask(SIG_BLOCK, &all, &old);

    int error = !is_set_up || events_error ? EOPNOTSUPP : map_events_drain();
    if (!error && has_lost(watch, start, start + size)) {
        error = EFAULT;
    } else if (!error && would_wait_for_itself(start, start + size)) {
        error = EDEADLK;
    }
    if (!error) {
        error = map_events_hold_stores(start, start + size);
        error = error ? error : replace_held(watch, base, size, replacer, aux);
        map_events_release_stores(start, start + size);
    }
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    pthread_mutex_unlock(&setup);
    return error;
}
