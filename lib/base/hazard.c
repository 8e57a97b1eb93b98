/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/hazard.h"

#include <errno.h>
#include <linux/membarrier.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Retirements between two scans.  A scan spares those since the last one. */
#define BATCH 64

#define CACHE_LINE_SIZE 64

/* A thread's announcement.  Slots are reused and never freed. */
struct slot {
    alignas(CACHE_LINE_SIZE) const void *_Atomic handle;
    _Atomic bool taken;         /* A thread owns it. */
    struct slot *next;          /* Immutable once it is in 'slots'. */
};

struct retired {
    struct list node;           /* In a hazard_list's 'retired'. */
    void *memory;               /* From malloc(). */
    const void *handle;         /* What calls that use 'memory' announce. */
};

static struct slot *_Atomic slots;

static pthread_once_t key_once = PTHREAD_ONCE_INIT;
static pthread_key_t key;       /* Its destructor releases a thread's slot. */
static bool has_key;

static thread_local struct slot *own_slot
    __attribute__((tls_model("initial-exec")));
thread_local struct hazard_thread hazard_thread
    __attribute__((tls_model("initial-exec")));

static void
release_slot(void *slot_)
{
    struct slot *slot = slot_;

    own_slot = NULL;
    hazard_thread = (struct hazard_thread) { NULL, NULL };
    atomic_store(&slot->handle, NULL);
    atomic_store(&slot->taken, false);
}

static void
create_key(void)
{
    has_key = !pthread_key_create(&key, release_slot);
}

/* Returns a slot that is now taken, or NULL if there is no memory. */
static struct slot *
take_slot(void)
{
    struct slot *slot;

    for (slot = atomic_load(&slots); slot; slot = slot->next) {
        if (!atomic_load(&slot->taken)
            && !atomic_exchange(&slot->taken, true)) {
            return slot;
        }
    }
    slot = aligned_alloc(CACHE_LINE_SIZE, sizeof *slot);
    if (slot) {
        *slot = (struct slot) { .taken = true, .next = atomic_load(&slots) };
        while (!atomic_compare_exchange_weak(&slots, &slot->next, slot)) {
            continue;
        }
    }
    return slot;
}

/* Gives the calling thread a slot, unless there is no memory. */
static void __attribute__((noinline))
register_thread(void)
{
    pthread_once(&key_once, create_key);
    own_slot = take_slot();
    hazard_thread.slot = own_slot ? &own_slot->handle : NULL;
    if (own_slot && has_key) {
        pthread_setspecific(key, own_slot);
    }
}

/* Keeps the memory that is retired under 'handle' from being freed, until the
 * calling thread announces another handle or ends.  A thread whose first call
 * finds no memory for a slot stays unprotected. */
void
hazard_announce(const void *handle)
{
    if (!own_slot) {
        hazard_thread.announced = NULL;
        register_thread();
    }
    if (!hazard_try_announce(handle)) {
        hazard_thread.announced = handle;
    }
}

/* Makes the announcements of all other threads visible.  Without membarrier(2)
 * the scan relies on the BATCH retirements that lie between an announcement in
 * time and the scan. */
static void
fence_threads(void)
{
    const struct slot *first = atomic_load(&slots);
    int saved_errno = errno;

    if (first && (first->next || first != own_slot)
        && !syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED,
                    0, 0)) {
        syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0);
    }
    errno = saved_errno;
}

static bool
is_announced(const void *handle)
{
    for (const struct slot *slot = atomic_load(&slots); slot && handle;
         slot = slot->next) {
        if (atomic_load(&slot->handle) == handle) {
            return true;
        }
    }
    return false;
}

/* Frees the entries of 'list' but for the newest 'n_spared' and, unless 'all',
 * those that are announced. */
static void
free_retired(struct hazard_list *list, size_t n_spared, bool all)
{
    const struct list *end = &list->retired;

    for (size_t i = 0; i < n_spared; i++) {
        end = end->prev;
    }
    for (struct list *node = list->retired.next, *next; node != end;
         node = next) {
        struct retired *retired = LIST_ELEMENT(node, struct retired, node);

        next = node->next;
        if (all || !is_announced(retired->handle)) {
            list_remove(node);
            free(retired->memory);
            free(retired);
        }
    }
}

void
hazard_list_init(struct hazard_list *list)
{
    pthread_mutex_init(&list->mutex, NULL);
    list_init(&list->retired);
    list->n_new = 0;
}

/* Frees all memory in 'list'.  No call may be in progress on any of it. */
void
hazard_list_uninit(struct hazard_list *list)
{
    free_retired(list, 0, true);
    pthread_mutex_destroy(&list->mutex);
}

/* Takes 'memory', from malloc(), and frees it once no thread announces
 * 'handle' (NULL: no call does).  If there is no memory to note that in,
 * 'memory' is never freed. */
void
hazard_retire(struct hazard_list *list, void *memory, const void *handle)
{
    struct retired *retired = malloc(sizeof *retired);

    if (!retired) {
        return;
    }
    *retired = (struct retired) { .memory = memory, .handle = handle };
    pthread_mutex_lock(&list->mutex);
    list_push_back(&list->retired, &retired->node);
    if (++list->n_new == BATCH) {
        list->n_new = 0;
        fence_threads();
        free_retired(list, BATCH, false);
    }
    pthread_mutex_unlock(&list->mutex);
}
