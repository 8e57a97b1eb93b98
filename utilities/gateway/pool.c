/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/pool.h"

#include <string.h>
#include <sys/param.h>

enum part { COMMON, RESERVE };
enum kind { LARGE, SMALL };

static const uint32_t part_starts[] = { 0, POOL_COMMON_PAGES,
                                        POOL_SEGMENT_PAGES };

static enum kind
kind_of(const struct pool_request *r)
{
    return r->n_pages <= POOL_SMALL_PAGES ? SMALL : LARGE;
}

/* Gives 'r' the first run of free pages in a 'part' of 's', if there is one.
 */
static bool
take_from(struct pool_segment *s, enum part part, struct pool_request *r)
{
    bool *at = &s->taken[part_starts[part]];
    const bool *end = &s->taken[part_starts[part + 1]];

    if (s->n_taken[part] + r->n_pages > (size_t) (end - at)) {
        return false;
    }
    while ((at = memchr(at, false, end - at)) && r->n_pages <= end - at) {
        bool *obstacle = memchr(at, true, r->n_pages);

        if (!obstacle) {
            memset(at, true, r->n_pages);
            s->n_taken[part] += r->n_pages;
            s->was_used = true;
            r->segment = s;
            r->page = at - s->taken;
            return true;
        }
        at = obstacle;
    }
    return false;
}

static bool
place(struct pool *pool, struct pool_request *r)
{
    bool is_small = kind_of(r) == SMALL;
    bool may_take_common = !is_small || list_is_empty(&pool->waiting[LARGE]);

    for (size_t i = 0; i < MIN(pool->n_segments, pool->limit); i++) {
        if ((is_small && take_from(pool->segments[i], RESERVE, r))
            || (may_take_common && take_from(pool->segments[i], COMMON, r))) {
            return true;
        }
    }
    return false;
}

static bool
has_waiting(const struct pool *pool)
{
    return !list_is_empty(&pool->waiting[LARGE])
           || !list_is_empty(&pool->waiting[SMALL]);
}

static void
add_woken(struct pool *pool, struct pool_user *user)
{
    if (list_is_empty(&user->node)) {
        list_push_back(&pool->woken, &user->node);
    }
}

static void
recall(struct pool *pool)
{
    LIST_FOR_EACH_POP (struct pool_user, user, parked_node, &pool->parked) {
        user->is_recalled = true;
        add_woken(pool, user);
    }
}

static void
grant(struct pool *pool)
{
    for (enum kind kind = LARGE; kind <= SMALL; kind++) {
        LIST_FOR_EACH_SAFE (struct pool_request, r, node,
                            &pool->waiting[kind]) {
            if (!place(pool, r)) {
                break;
            }
            list_remove(&r->node);
            list_push_back(&r->user->granted, &r->node);
            add_woken(pool, r->user);
        }
    }
}

static void
free_pages(struct pool_segment *s, uint32_t page, uint32_t n_pages)
{
    memset(&s->taken[page], false, n_pages);
    s->n_taken[page < POOL_COMMON_PAGES ? COMMON : RESERVE] -= n_pages;
}

void
pool_init(struct pool *pool)
{
    *pool = (struct pool) { .limit = 1 };
    pthread_mutex_init(&pool->mutex, NULL);
    list_init(&pool->waiting[LARGE]);
    list_init(&pool->waiting[SMALL]);
    list_init(&pool->woken);
    list_init(&pool->parked);
}

/* Segments. */

/* The first segment is always in use. */
void
pool_set_limit(struct pool *pool, size_t n_segments)
{
    pthread_mutex_lock(&pool->mutex);
    pool->limit = MAX(MIN(n_segments, POOL_MAX_SEGMENTS), 1);
    grant(pool);
    pthread_mutex_unlock(&pool->mutex);
}

/* Returns true if a request waits, and the limit allows a further segment. */
bool
pool_needs_segment(struct pool *pool)
{
    pthread_mutex_lock(&pool->mutex);
    bool needs = pool->n_segments < pool->limit && has_waiting(pool);
    pthread_mutex_unlock(&pool->mutex);
    return needs;
}

/* The pool must have fewer segments than its limit. */
void
pool_add(struct pool *pool, struct pool_segment *segment)
{
    pthread_mutex_lock(&pool->mutex);
    pool->segments[pool->n_segments++] = segment;
    grant(pool);
    pthread_mutex_unlock(&pool->mutex);
}

/* Takes the top segment out of 'pool' and returns it, unless a page of it is
 * taken.  With 'only_idle' the first segment stays, and so does one that was
 * used since pool_age(). */
struct pool_segment *
pool_remove(struct pool *pool, bool only_idle)
{
    pthread_mutex_lock(&pool->mutex);
    struct pool_segment *s = pool->n_segments > only_idle
                             ? pool->segments[pool->n_segments - 1] : NULL;
    if (s && (s->n_taken[COMMON] || s->n_taken[RESERVE]
              || (only_idle && s->was_used))) {
        s = NULL;
    }
    pool->n_segments -= s != NULL;
    pthread_mutex_unlock(&pool->mutex);
    return s;
}

void
pool_age(struct pool *pool)
{
    pthread_mutex_lock(&pool->mutex);
    for (size_t i = 0; i < pool->n_segments; i++) {
        pool->segments[i]->was_used = false;
    }
    if (pool->n_segments > 1) {
        recall(pool);
    }
    pthread_mutex_unlock(&pool->mutex);
}

/* Users. */

/* 'wake' may still be called with 'aux' just after pool_leave(). */
void
pool_join(struct pool_user *user, void (*wake)(void *aux), void *aux)
{
    user->wake = wake;
    user->aux = aux;
    list_init(&user->node);
    list_init(&user->granted);
    list_init(&user->parked_node);
    user->is_recalled = false;
}

/* Withdraws the requests of 'user' that wait, and those that it has not had
 * from pool_next_granted(). */
void
pool_leave(struct pool *pool, struct pool_user *user)
{
    pthread_mutex_lock(&pool->mutex);
    for (enum kind kind = LARGE; kind <= SMALL; kind++) {
        LIST_FOR_EACH_SAFE (struct pool_request, r, node,
                            &pool->waiting[kind]) {
            if (r->user == user) {
                list_remove(&r->node);
            }
        }
    }
    LIST_FOR_EACH_POP (struct pool_request, r, node, &user->granted) {
        free_pages(r->segment, r->page, r->n_pages);
    }
    list_remove(&user->node);
    list_remove(&user->parked_node);
    grant(pool);
    pthread_mutex_unlock(&pool->mutex);
}

/* Returns true if 'r' has its pages.  Otherwise 'r' waits, and
 * pool_next_granted() returns it later. */
bool
pool_take(struct pool *pool, struct pool_request *r)
{
    struct list *waiting = &pool->waiting[kind_of(r)];

    pthread_mutex_lock(&pool->mutex);
    bool has_pages = list_is_empty(waiting) && place(pool, r);
    if (!has_pages) {
        list_push_back(waiting, &r->node);
        recall(pool);
    }
    pthread_mutex_unlock(&pool->mutex);
    return has_pages;
}

/* Returns a request of 'user' that has waited and has its pages, or NULL. */
struct pool_request *
pool_next_granted(struct pool *pool, struct pool_user *user)
{
    pthread_mutex_lock(&pool->mutex);
    struct pool_request *r = list_pop(&user->granted,
                                      offsetof(struct pool_request, node));
    if (list_is_empty(&user->granted)) {
        list_remove(&user->node);
    }
    pthread_mutex_unlock(&pool->mutex);
    return r;
}

/* The pages are those of a request, or some of them. */
void
pool_release(struct pool *pool, struct pool_segment *segment, uint32_t page,
             uint32_t n_pages)
{
    pthread_mutex_lock(&pool->mutex);
    free_pages(segment, page, n_pages);
    grant(pool);
    pthread_mutex_unlock(&pool->mutex);
}

/* Returns true if 'user' may park pages now. */
bool
pool_park(struct pool *pool, struct pool_user *user)
{
    pthread_mutex_lock(&pool->mutex);
    bool may_park = !has_waiting(pool);
    if (may_park && list_is_empty(&user->parked_node)) {
        list_push_back(&pool->parked, &user->parked_node);
    }
    pthread_mutex_unlock(&pool->mutex);
    return may_park;
}

/* Returns true, once, if 'user' is to release what it has parked.  A call must
 * follow pool_next_granted(), which can take the user's wake-up away. */
bool
pool_take_recall(struct pool_user *user)
{
    return user->is_recalled && atomic_exchange(&user->is_recalled, false);
}

/* Calls each user whose requests were granted, or whose pages are recalled. */
void
pool_wake(struct pool *pool)
{
    for (;;) {
        pthread_mutex_lock(&pool->mutex);
        const struct pool_user *user = list_pop(
            &pool->woken, offsetof(struct pool_user, node));
        void (*wake)(void *aux) = user ? user->wake : NULL;
        void *aux = user ? user->aux : NULL;
        pthread_mutex_unlock(&pool->mutex);

        if (!wake) {
            return;
        }
        wake(aux);
    }
}
