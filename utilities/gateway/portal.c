/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/portal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/clock.h"

struct segment {
    struct pool_segment up;
    struct ibv_mr *mrs[PORTAL_N_SIDES];
};

static struct list portals = { &portals, &portals };
static size_t n_portals;        /* That are in use. */
static size_t n_segments;       /* Of all portals. */
static uint64_t aged_ms;        /* When the pools were last aged. */

/* Segments. */

static struct segment *
segment_cast(const struct pool_segment *up)
{
    return LIST_ELEMENT(up, struct segment, up);
}

/* Returns the local key of 'segment' on the device of 'side'. */
uint32_t
portal_get_key(const struct pool_segment *segment, enum portal_side side)
{
    return segment_cast(segment)->mrs[side]->lkey;
}

static void
segment_destroy(struct segment *s)
{
    for (size_t i = 0; i < PORTAL_N_SIDES; i++) {
        if (s->mrs[i]) {
            ibv_dereg_mr(s->mrs[i]);
        }
    }
    if (s->up.data != MAP_FAILED) {
        munmap(s->up.data, POOL_SEGMENT_SIZE);
    }
    free(s);
}

/* Returns 0 or a positive errno. */
static int
grow(struct portal *p)
{
    struct segment *s = calloc(1, sizeof *s);

    if (!s) {
        return ENOMEM;
    }
    s->up.data = mmap(NULL, POOL_SEGMENT_SIZE, PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (s->up.data == MAP_FAILED
        || !(s->mrs[PORTAL_GUEST] = ibv_reg_mr(
                 p->pds[PORTAL_GUEST], s->up.data, POOL_SEGMENT_SIZE,
                 IBV_ACCESS_LOCAL_WRITE))
        || !(s->mrs[PORTAL_ARRAY] = ibv_reg_mr(
                 p->pds[PORTAL_ARRAY], s->up.data, POOL_SEGMENT_SIZE,
                 IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_READ
                 | IBV_ACCESS_REMOTE_WRITE))) {
        int error = errno ? errno : EIO;

        segment_destroy(s);
        return error;
    }
    s->up.key = s->mrs[PORTAL_ARRAY]->rkey;
    p->n_segments++;
    n_segments++;
    pool_add(&p->pool, &s->up);
    return 0;
}

static void
shrink(struct portal *p, bool only_idle)
{
    for (struct pool_segment *s; (s = pool_remove(&p->pool, only_idle));) {
        segment_destroy(segment_cast(s));
        p->n_segments--;
        n_segments--;
    }
}

/* Life cycle. */

/* Returns the portal that 'request' would share on 'adapter', or NULL. */
struct portal *
portal_find(const struct nvme_request *request,
            const struct ibv_context *adapter)
{
    LIST_FOR_EACH (struct portal, p, node, &portals) {
        if (p->n_links && p->port == request->port
            && !memcmp(p->address, request->array, sizeof p->address)
            && p->pds[PORTAL_ARRAY]->context == adapter) {
            return p;
        }
    }
    return NULL;
}

static struct portal *
find_unused(void)
{
    LIST_FOR_EACH (struct portal, p, node, &portals) {
        if (!p->n_links) {
            return p;
        }
    }

    struct portal *p = calloc(1, sizeof *p);
    if (p) {
        pool_init(&p->pool);
        list_push_back(&portals, &p->node);
    }
    return p;
}

/* Returns the portal for 'request', or NULL with errno set. */
struct portal *
portal_ref(const struct nvme_request *request,
           struct ibv_context *const devices[PORTAL_N_SIDES])
{
    struct portal *p = portal_find(request, devices[PORTAL_ARRAY]);
    int error = 0;

    if (p) {
        p->n_links++;
        return p;
    }
    p = find_unused();
    if (!p) {
        return NULL;
    }
    memcpy(p->address, request->array, sizeof p->address);
    p->port = request->port;
    p->n_links = 1;
    p->is_stunted = false;
    n_portals++;
    for (size_t i = 0; i < PORTAL_N_SIDES && !error; i++) {
        p->pds[i] = ibv_alloc_pd(devices[i]);
        error = p->pds[i] ? 0 : errno ? errno : EIO;
    }
    error = error ? error : grow(p);
    if (error) {
        portal_unref(p);
        errno = error;
        return NULL;
    }
    return p;
}

/* The link's queue must be gone. */
void
portal_unref(struct portal *p)
{
    if (--p->n_links) {
        pool_wake(&p->pool);
        return;
    }
    shrink(p, false);
    for (size_t i = 0; i < PORTAL_N_SIDES; i++) {
        if (p->pds[i]) {
            ibv_dealloc_pd(p->pds[i]);
        }
        p->pds[i] = NULL;
    }
    n_portals--;
}

/* Following the load. */

uint64_t
portals_count_bytes(void)
{
    return n_segments * POOL_SEGMENT_SIZE;
}

/* Gives 'p' one more segment if it needs one.  Returns as grow(). */
static int
follow_load(struct portal *p, uint64_t max_bytes, int *timeout_msp)
{
    /* An equal share, so that a stalled array takes no other array's. */
    size_t limit = max_bytes / n_portals / POOL_SEGMENT_SIZE;
    int error = 0;

    pool_set_limit(&p->pool, p->is_stunted ? p->n_segments : limit);
    if (pool_needs_segment(&p->pool)) {
        /* Other pools may still be above a share that has just fallen. */
        bool fits = portals_count_bytes() + POOL_SEGMENT_SIZE <= max_bytes;

        error = fits ? grow(p) : 0;
        p->is_stunted = error || !fits;
        *timeout_msp = 0;
    }
    pool_wake(&p->pool);
    return error;
}

/* Fits the pools to their load, within 'max_bytes' for all.  Stores the time
 * until the next call in '*timeout_msp', or -1.  Returns 0, or the errno that
 * has kept a pool from growing. */
int
portals_run(uint64_t max_bytes, int *timeout_msp)
{
    uint64_t now_ms = clock_now_ns() / CLOCK_NS_PER_MS;
    bool is_due = now_ms - aged_ms >= PORTAL_AGE_MS;
    int error = 0;

    aged_ms = is_due ? now_ms : aged_ms;
    *timeout_msp = -1;
    LIST_FOR_EACH (struct portal, p, node, &portals) {
        if (!p->n_links) {
            continue;
        }
        if (is_due) {
            shrink(p, true);
            pool_age(&p->pool);
            p->is_stunted = false;
        }

        int its_error = follow_load(p, max_bytes, timeout_msp);
        error = error ? error : its_error;
        if (*timeout_msp && (p->n_segments > 1 || p->is_stunted)) {
            *timeout_msp = (int) (aged_ms + PORTAL_AGE_MS - now_ms);
        }
    }
    return error;
}
