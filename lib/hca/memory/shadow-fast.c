/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/memory/shadow-fast.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "hca/ibv/windows.h"
#include "hca/memory/shadow-bus.h"
#include "hca/memory/shadow-memory.h"
#include "hca/state/shadow-state.h"
#include "verbs/mr-private.h"
#include "verbs/qp-private.h"
#include "verbs/refusal.h"
#include "verbs/sq.h"

/* Windows allocated in search of a key that is free in the guest's table. */
#define MAX_KEYS_TRIED 16

enum pages_state {
    PAGES_NONE,
    PAGES_TAKING,               /* The progress thread is taking the hold. */
    PAGES_STALE,                /* The same, for a binding that has ended. */
    PAGES_PINNING,              /* The hold is taken, but not usable yet. */
    PAGES_HELD,
    PAGES_FAILED,               /* That failed, which is reported once. */
};

/* The pages of a fast region's binding on one HCA. */
struct pages {
    struct mr_fast *fast;       /* Its lock guards the other members. */
    enum pages_state state;
    struct shadow_link *link;   /* The HCA of 'hold'. */
    int error;                  /* PAGES_FAILED: why. */
    struct shadow_hold hold;
};

enum window_state {
    WINDOW_FREE,
    WINDOW_BOUND,               /* A bind was posted for the binding. */
    WINDOW_UNBINDING,           /* An invalidation was posted. */
    WINDOW_LOST,                /* It was deallocated. */
};

struct window {
    /* Immutable. */
    struct mr *mr;              /* The fast region. */
    struct shadow_lane *sl;

    /* Changed with the mutex held, and the first with the region's lock. */
    struct list fast_node;      /* In the region's 'windows'. */
    struct list lane_node;      /* In 'sl->windows'. */

    /* Guarded by the region's lock. */
    struct shadow_qp *qp;       /* NULL unless it is bound. */
    enum window_state state;
    struct hca_mw *mw;          /* NULL if lost. */
    struct pages pages;
};

/* What a fast region has on HCAs. */
struct shadow_fast {
    struct list windows;        /* Of struct window. */
    struct pages local;         /* For its use as lkey. */
};

/* Returns 'error', of an HCA or of a hold, as translation reports it. */
static int
unfit(int error)
{
    return error == ENODEV || error == EIO ? error : SHADOW_UNFIT | error;
}

/* Holds the pages of the binding on 'link' if that takes no system call.  The
 * region is valid and locked.  Returns 0, EAGAIN if pages_take() must run, or
 * as unfit(). */
static int
pages_try(struct pages *pages, struct shadow_link *link, enum shadow_use use)
{
    if (pages->state == PAGES_NONE
        && !shadow_bus_try_hold(link, pages->fast->binding, use,
                                &pages->hold)) {
        pages->state = PAGES_HELD;
        pages->link = link;
    }
    if (pages->state == PAGES_HELD) {
        return pages->link == link ? 0 : unfit(EXDEV);
    } else if (pages->state == PAGES_FAILED) {
        pages->state = PAGES_NONE;
        return unfit(pages->error);
    }
    return EAGAIN;
}

/* Releases 'pages', whose region is locked. */
static void
pages_release(struct pages *pages)
{
    if (pages->state == PAGES_HELD || pages->state == PAGES_PINNING) {
        shadow_bus_release(&pages->hold);
    }
    pages->state = pages->state == PAGES_TAKING || pages->state == PAGES_STALE
                   ? PAGES_STALE : PAGES_NONE;
}

/* Holds the pages of the binding on 'link', or records why that fails.  The
 * mutex is held and no lane.  The region is unlocked during system calls, so
 * this works on a copy of the binding.  Returns true if the pages are being
 * pinned, and the call is to be repeated. */
static bool
pages_take(struct pages *pages, struct shadow_link *link, enum shadow_use use)
{
    struct mr_fast *fast = pages->fast;
    struct mr *copy = NULL;

    spin_lock(&fast->lock);
    bool wanted = door_is_open(&fast->door) && fast->binding->size
                  && (pages->state == PAGES_NONE
                      || pages->state == PAGES_PINNING);
    if (wanted) {
        link = pages->state == PAGES_PINNING ? pages->link : link;
        pages->state = PAGES_TAKING;
        copy = mr_fast_copy_binding(fast);
    }
    spin_unlock(&fast->lock);
    if (!wanted) {
        return false;
    }
    int error = copy ? shadow_bus_hold(link, copy, use, &pages->hold) : ENOMEM;
    free(copy);

    spin_lock(&fast->lock);
    bool stale = pages->state == PAGES_STALE;
    if (error == EINPROGRESS) {
        pages->state = pages->hold.view ? PAGES_PINNING : PAGES_NONE;
    } else if (error) {
        shadow_bus_release(&pages->hold);
        pages->state = PAGES_FAILED;
    } else {
        pages->state = PAGES_HELD;
    }
    pages->error = error;
    pages->link = link;
    if (stale) {
        pages_release(pages);
    }
    spin_unlock(&fast->lock);
    if (error == ENODEV || error == EIO) {
        shadow_link_gone(link);
    }
    return error == EINPROGRESS;
}

static void
revoke_local(struct shadow_hold *hold)
{
    struct pages *pages = LIST_ELEMENT(hold, struct pages, hold);

    spin_lock(&pages->fast->lock);
    pages_release(pages);
    spin_unlock(&pages->fast->lock);
}

/* Notes that the HCA has invalidated 'w', whose region is locked. */
static void
window_set_free(struct window *w)
{
    w->state = WINDOW_FREE;
    w->qp = NULL;
    pages_release(&w->pages);
}

/* Deallocates the physical window of 'w', whose region is locked.  This is a
 * system call, but the peer must be shut out before the caller goes on. */
static void
window_lose(struct window *w)
{
    int error = hca_mw_dealloc(w->mw);

    if (error) {
        device_log(w->sl->device, "key %#x: device: cannot deallocate its "
                   "window: %s", (unsigned) w->mr->key, strerror(error));
    }
    window_set_free(w);
    w->state = WINDOW_LOST;
    w->mw = NULL;
}

static void
revoke_window(struct shadow_hold *hold)
{
    struct window *w = LIST_ELEMENT(hold, struct window, pages.hold);

    spin_lock(&w->mr->fast->lock);
    if (w->state == WINDOW_FREE) {
        pages_release(&w->pages);
    } else {
        window_lose(w);
    }
    spin_unlock(&w->mr->fast->lock);
}

/* Returns the window that 's' uses for 'fast', which is locked, or NULL. */
static struct window *
window_find(const struct mr_fast *fast, const struct shadow_qp *s)
{
    if (fast->shadow) {
        LIST_FOR_EACH (struct window, w, fast_node, &fast->shadow->windows) {
            if (w->sl == s->sl) {
                return w;
            }
        }
    }
    return NULL;
}

/* Gives 'fast' its state for HCAs.  The mutex is held.  Returns false without
 * memory. */
static bool
make_shadow(struct mr_fast *fast)
{
    if (fast->shadow) {
        return true;
    }
    struct shadow_fast *shadow = calloc(1, sizeof *shadow);
    if (!shadow) {
        return false;
    }
    list_init(&shadow->windows);
    shadow->local.fast = fast;
    shadow->local.hold.revoke = revoke_local;
    spin_lock(&fast->lock);
    fast->shadow = shadow;
    spin_unlock(&fast->lock);
    return true;
}

/* Creates a window for 'mr' on 'sl'.  The mutex is held and no lane.  Returns
 * 0 or a positive errno. */
static int
window_create(struct mr *mr, struct shadow_lane *sl, struct window **wp)
{
    struct window *w = make_shadow(mr->fast) ? calloc(1, sizeof *w) : NULL;
    struct hca_pd *pd = NULL;

    if (!w) {
        return ENOMEM;
    }
    int error = shadow_pd_get(mr->pd, sl->link, &pd);
    error = error ? error : hca_mw_alloc(pd, &w->mw);
    if (error) {
        free(w);
        return error;
    }
    w->mr = mr;
    w->sl = sl;
    w->pages.fast = mr->fast;
    w->pages.hold.revoke = revoke_window;
    list_push_back(&sl->windows, &w->lane_node);
    spin_lock(&mr->fast->lock);
    list_push_back(&mr->fast->shadow->windows, &w->fast_node);
    spin_unlock(&mr->fast->lock);
    *wp = w;
    return 0;
}

/* Destroys 'w'.  The mutex is held and no lane. */
static void
window_destroy(struct window *w)
{
    spin_lock(&w->mr->fast->lock);
    list_remove(&w->fast_node);
    spin_unlock(&w->mr->fast->lock);
    list_remove(&w->lane_node);
    window_lose(w);             /* No other thread can find it. */
    free(w);
}

/* Tells the operator that registrations on 'sl' get no window, and 'why'.
 * Counts a refusal if one was 'refused'. */
static void
report(const struct shadow_lane *sl, const char *why, bool refused)
{
    char text[256];

    snprintf(text, sizeof text,
             "fast registration fails for native endpoints: %s", why);
    if (refused) {
        refusal_report(sl->device, REFUSAL_PATHS, "%s", text);
    }
    refusal_set_hca_problem(sl->device, text);
}

/* Gives 'mr', a new fast region, a window on the native lane 'sl', and that
 * window's key.  If the HCA offers no windows the region keeps a key of ours,
 * for peers that are ports.  Returns 0 or a positive errno. */
int
shadow_fast_make_native(struct mr *mr, struct shadow_lane *sl)
{
    struct window *tried[MAX_KEYS_TRIED];
    struct device *device = sl->device;
    int error = 0;
    int n = 0;

    while (!mr->key && !error) {
        error = n < MAX_KEYS_TRIED ? window_create(mr, sl, &tried[n])
                                   : ENOMEM;
        if (!error) {
            uint32_t key = hca_mw_rkey(tried[n]->mw);

            spin_lock(&device->keys_lock);
            bool taken = !(key >> 8)
                         || id_table_lookup(&device->keys, key >> 8);
            spin_unlock(&device->keys_lock);
            mr->key = taken ? 0 : key;
            n += taken;
        }
    }
    while (n) {
        window_destroy(tried[--n]);
    }

    const char *why = error ? hca_why_no_windows(sl->link->hca) : NULL;
    if (why) {
        report(sl, why, false);
        return 0;
    }
    return error;
}

/* Takes the hold that a bind of 'key' by 's' lacks.  Returns true if the pages
 * are being pinned. */
static bool
prepare_bind(struct shadow_qp *s, uint32_t key)
{
    struct mr *mr = mr_fast_find(s->qp->pd, key);

    if (!mr) {
        return false;
    }
    spin_lock(&mr->fast->lock);
    struct window *w = window_find(mr->fast, s);
    bool is_free = w && w->state == WINDOW_FREE;
    spin_unlock(&mr->fast->lock);
    return is_free && pages_take(&w->pages, s->sl->link, SHADOW_USE_WINDOW);
}

/* Takes the hold that a request of 's' with the local key 'key' lacks.
 * Returns true if the pages are being pinned. */
static bool
prepare_local(struct shadow_qp *s, uint32_t key)
{
    struct mr *mr = mr_fast_find(s->qp->pd, key);

    return mr && make_shadow(mr->fast)
           && pages_take(&mr->fast->shadow->local, s->sl->link,
                         SHADOW_USE_LOCAL);
}

/* Makes the system calls that the next request of 's' waits for.  Returns true
 * if pages are being pinned for it. */
bool
shadow_fast_prepare(struct shadow_qp *s)
{
    const struct send_queue *sq = &s->qp->sq;
    uint32_t lkeys[WR_MAX_SGE];
    unsigned int n_lkeys = 0;
    uint32_t registered = 0;

    spin_lock(&s->sl->lane->lock);
    if (sq->sent != sq->head) {
        const struct swqe *wqe = sq_entry(s->qp, sq->sent);

        if (wqe->opcode == WR_REG_MR && wqe->flags & WR_DONE) {
            registered = wqe->rkey;
        }
        for (; n_lkeys < wqe->n_sge; n_lkeys++) {
            lkeys[n_lkeys] = wqe->sge[n_lkeys].lkey;
        }
    }
    spin_unlock(&s->sl->lane->lock);

    for (unsigned int i = 0; i < n_lkeys; i++) {
        if (prepare_local(s, lkeys[i])) {
            return true;
        }
    }
    return prepare_bind(s, registered);
}

/* Returns why 's' has no window for a region, as translation reports it. */
static int
why_no_window(struct shadow_qp *s)
{
    const char *why = hca_why_no_windows(s->sl->link->hca);

    if (why) {
        report(s->sl, why, true);
        return unfit(EOPNOTSUPP);
    }
    return unfit(ESTALE);
}

/* Posts the bind of the window of 's' for 'fast', which is valid and locked.
 * Returns 0; EEXIST if it is bound already; EINPROGRESS if another request
 * must complete first; EAGAIN if shadow_fast_prepare() must run; ENOMEM if the
 * queue is full; or as unfit(). */
static int
bind_window(struct shadow_qp *s, struct mr_fast *fast, uint64_t wr_id)
{
    const struct mr *binding = fast->binding;
    struct window *w = window_find(fast, s);

    if (!binding->size) {
        return unfit(EOPNOTSUPP);
    } else if (!w) {
        return why_no_window(s);
    } else if (w->state == WINDOW_LOST || (w->qp && w->qp != s)) {
        return unfit(ESTALE);
    }
    if (w->state != WINDOW_FREE) {
        return w->state == WINDOW_BOUND ? EEXIST : EINPROGRESS;
    } else if (s->qp->sq.sent != s->qp->sq.tail
               && hca_repeats_binds(s->sl->link->hca)) {
        return EINPROGRESS;
    }
    int error = pages_try(&w->pages, s->sl->link, SHADOW_USE_WINDOW);
    if (error) {
        return error;
    }
    const struct hca_bind bind = {
        .mr = w->pages.hold.mr, .addr = w->pages.hold.addr,
        .length = binding->size, .access = binding->access & SHADOW_QP_ACCESS,
        .tag = binding->key & 0xff,
    };
    error = hca_post_bind(s->hca, wr_id, w->mw, &bind);
    if (!error) {
        w->state = WINDOW_BOUND;
        w->qp = s;
        s->fast.used = true;
    }
    return error && error != ENOMEM ? unfit(error) : error;
}

/* The part of shadow_fast_post() for WR_REG_MR. */
static int
post_register(struct shadow_qp *s, struct swqe *wqe)
{
    struct qp *qp = s->qp;
    int error = ENOENT;

    if (!s->sl->native) {
        return unfit(EOPNOTSUPP);
    } else if (wqe->flags & WR_FENCE && qp->sq.sent != qp->sq.tail) {
        return EINPROGRESS;
    } else if (!(wqe->flags & WR_DONE) && mr_fast_register(qp, wqe)) {
        return EKEYREJECTED;
    }
    wqe->flags |= WR_DONE;

    struct mr *mr = mr_fast_find(qp->pd, wqe->rkey);
    if (mr) {
        spin_lock(&mr->fast->lock);
        if (mr_fast_is_bound(mr->fast, wqe->rkey)) {
            error = bind_window(s, mr->fast, s->wr_id | qp->sq.sent);
        }
        spin_unlock(&mr->fast->lock);
    }
    if (error == unfit(ENOMEM) && qp->sq.sent != qp->sq.tail) {
        return EINPROGRESS;     /* Completed requests make room to pin. */
    } else if (error & SHADOW_UNFIT) {
        if (error == unfit(ESTALE)) {
            report(s->sl, "the region has lost its window on the HCA, or is "
                   "older than the uplink; the guest must allocate it again",
                   true);
        }
        mr_fast_invalidate(qp, wqe->rkey, false);
        wqe->flags &= ~WR_DONE;
        return EKEYREJECTED;
    }
    return error == EEXIST ? ENOENT : error;
}

/* The part of shadow_fast_post() for WR_LOCAL_INV.  It waits for earlier
 * requests, which may use the key and may have to be repeated. */
static int
post_invalidate(struct shadow_qp *s, struct swqe *wqe)
{
    struct qp *qp = s->qp;
    struct mr *mr = mr_fast_find(qp->pd, wqe->imm);
    int error = ENOENT;

    if (!mr || wqe->flags & WR_DONE || qp->sq.sent != qp->sq.tail) {
        return ENOENT;
    }
    spin_lock(&mr->fast->lock);
    struct window *w = window_find(mr->fast, s);
    if (w && w->qp == s && w->state == WINDOW_BOUND
        && mr_fast_is_bound(mr->fast, wqe->imm)) {
        error = hca_post_invalidate(s->hca, s->wr_id | qp->sq.sent, w->mw);
        w->state = error ? WINDOW_BOUND : WINDOW_UNBINDING;
    }
    spin_unlock(&mr->fast->lock);
    if (!error) {
        s->fast.unbinding = wqe->imm;
        s->fast.unbinding_index = qp->sq.sent;
        mr_fast_invalidate(qp, wqe->imm, false);
        wqe->flags |= WR_DONE;
    }
    return error;
}

/* Executes 'wqe', the local request at 'sent' of 's', if it concerns a window.
 * Returns 0 if it was posted; ENOENT if it is for sq_local_run(), in its turn;
 * EKEYREJECTED if it fails; or as shadow_translate(). */
int
shadow_fast_post(struct shadow_qp *s, struct swqe *wqe)
{
    return wqe->opcode == WR_REG_MR ? post_register(s, wqe)
           : wqe->opcode == WR_LOCAL_INV ? post_invalidate(s, wqe) : ENOENT;
}

/* Translates 'sge', of a request of 's', whose key is a fast region's.
 * Returns 0; EACCES if the key, the range or 'access' is wrong; or as
 * pages_try(). */
int
shadow_fast_translate_sge(const struct shadow_qp *s, const struct sge *sge,
                          uint32_t access, struct hca_sge *out)
{
    const struct pd *pd = s->qp->pd;
    const struct mr *mr = mr_fast_find(pd, sge->lkey);
    int error = EACCES;

    if (!mr) {
        return EACCES;
    }
    struct mr_fast *fast = mr->fast;
    spin_lock(&fast->lock);
    if (mr_fast_is_bound(fast, sge->lkey)
        && mr_covers(fast->binding, pd, sge->addr, sge->length, access)) {
        struct pages *local = fast->shadow ? &fast->shadow->local : NULL;

        error = local ? pages_try(local, s->sl->link, SHADOW_USE_LOCAL)
                      : EAGAIN;
        if (local && !error) {
            out->addr = local->hold.addr + (sge->addr - fast->binding->iova);
            out->length = sge->length;
            out->lkey = local->hold.lkey;
        }
    }
    spin_unlock(&fast->lock);
    return error;
}

/* Frees the window of 's' for 'key' if it is in 'state'. */
static void
note_invalidation(struct shadow_qp *s, uint32_t key, enum window_state state)
{
    struct mr *mr = mr_fast_find(s->qp->pd, key);

    if (mr) {
        spin_lock(&mr->fast->lock);
        struct window *w = window_find(mr->fast, s);
        if (w && w->qp == s && w->state == state
            && (hca_mw_rkey(w->mw) & 0xff) == (key & 0xff)) {
            window_set_free(w);
        }
        spin_unlock(&mr->fast->lock);
    }
}

/* Takes note of 'wc', a successful send completion of 's'. */
void
shadow_fast_sent(struct shadow_qp *s, const struct hca_wc *wc)
{
    if (s->fast.unbinding && (uint32_t) wc->wr_id == s->fast.unbinding_index) {
        note_invalidation(s, s->fast.unbinding, WINDOW_UNBINDING);
        s->fast.unbinding = 0;
    }
}

/* Invalidates the region with 'key', whose window the peer of 's' has
 * invalidated. */
void
shadow_fast_received(struct shadow_qp *s, uint32_t key)
{
    note_invalidation(s, key, WINDOW_BOUND);
    mr_fast_invalidate(s->qp, key, true);
}

/* As 'mr_invalidated' in engine.h.  A window is still bound only if the
 * invalidation came through another QP or path. */
void
shadow_fast_invalidated(struct mr *mr)
{
    struct shadow_fast *shadow = mr->fast->shadow;

    if (!shadow) {
        return;
    }
    pages_release(&shadow->local);
    LIST_FOR_EACH (struct window, w, fast_node, &shadow->windows) {
        if (w->state == WINDOW_BOUND) {
            window_lose(w);
        } else if (w->state == WINDOW_FREE) {
            pages_release(&w->pages);
        }
    }
}

/* Destroys the windows of 'sl' that belong to 's', or to no QP if it is NULL.
 * The regions stay valid. */
static void
destroy_windows(struct shadow_lane *sl, const struct shadow_qp *s)
{
    for (struct list *node = sl->windows.next, *next; node != &sl->windows;
         node = next) {
        struct window *w = LIST_ELEMENT(node, struct window, lane_node);

        next = node->next;
        spin_lock(&w->mr->fast->lock);
        bool matches = w->qp == s;
        spin_unlock(&w->mr->fast->lock);
        if (matches) {
            window_destroy(w);
        }
    }
}

/* Ends the windows of 's', whose physical QP is about to be destroyed or
 * reset. */
void
shadow_fast_end_qp(struct shadow_qp *s)
{
    destroy_windows(s->sl, s);
    memset(&s->fast, 0, sizeof s->fast);
}

/* Destroys the windows of 'sl', whose QPs are gone. */
void
shadow_fast_end_lane(struct shadow_lane *sl)
{
    destroy_windows(sl, NULL);
}

/* Ends what 'mr', a fast region that no lane can find, has on HCAs. */
void
shadow_fast_forget(struct mr *mr)
{
    struct shadow_fast *shadow = mr->fast->shadow;
    struct device *device = mr->pd->device;

    if (shadow) {
        pthread_mutex_lock(&device->mutex);
        for (struct list *node = shadow->windows.next, *next;
             node != &shadow->windows; node = next) {
            next = node->next;
            window_destroy(LIST_ELEMENT(node, struct window, fast_node));
        }
        pages_release(&shadow->local);
        pthread_mutex_unlock(&device->mutex);
        free(shadow);
    }
}
