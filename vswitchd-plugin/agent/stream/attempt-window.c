/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/stream/attempt-window.h"

#include <stdlib.h>

#include "openvswitch/shash.h"
#include "util.h"

/* One host's.  It exists while it has a queue. */
struct window {
    struct shash_node *node;    /* In 'windows'. */
    struct shash queues;        /* By port. */
    struct ovs_list turns;      /* The same; the next one to start first. */
    struct ovs_list open_node;  /* In 'open_windows', or empty. */
    unsigned int n_running;
};

/* One port's.  It exists while it has an attempt. */
struct attempt_queue {
    struct window *window;
    struct shash_node *node;    /* In the window's 'queues'. */
    struct ovs_list turn_node;  /* In the window's 'turns'. */
    struct ovs_list urgent;     /* Attempts that go before... */
    struct ovs_list others;     /* ...these, each with the oldest first. */
    unsigned int n_running;
    bool has_failed;            /* The attempt that ran last. */
};

static struct shash windows = SHASH_INITIALIZER(&windows);

/* Windows in which an attempt has ended, so that another may start. */
static struct ovs_list open_windows = OVS_LIST_INITIALIZER(&open_windows);

static struct attempt_queue *
get_queue(const char *host, const char *port)
{
    struct window *w = shash_find_data(&windows, host);

    if (!w) {
        w = xzalloc(sizeof *w);
        w->node = shash_add(&windows, host, w);
        shash_init(&w->queues);
        ovs_list_init(&w->turns);
        ovs_list_init(&w->open_node);
    }

    struct attempt_queue *q = shash_find_data(&w->queues, port);
    if (!q) {
        q = xzalloc(sizeof *q);
        q->window = w;
        q->node = shash_add(&w->queues, port, q);
        ovs_list_push_back(&w->turns, &q->turn_node);
        ovs_list_init(&q->urgent);
        ovs_list_init(&q->others);
    }
    return q;
}

static void
destroy_queue(struct attempt_queue *q)
{
    struct window *w = q->window;

    ovs_list_remove(&q->turn_node);
    shash_delete(&w->queues, q->node);
    free(q);
    if (shash_is_empty(&w->queues)) {
        ovs_list_remove(&w->open_node);
        shash_destroy(&w->queues);
        shash_delete(&windows, w->node);
        free(w);
    }
}

static bool
is_empty(const struct attempt_queue *q)
{
    return ovs_list_is_empty(&q->urgent) && ovs_list_is_empty(&q->others);
}

static bool
has_room(const struct attempt_queue *q)
{
    return q->window->n_running < ATTEMPT_WINDOW * (q->n_running ? 1U : 2U);
}

static void
start(struct attempt *a)
{
    struct attempt_queue *q = a->queue;

    a->is_queued = false;
    q->n_running++;
    q->window->n_running++;
    ovs_list_remove(&q->turn_node);
    ovs_list_push_back(&q->window->turns, &q->turn_node);
}

/* Returns true if 'a' may run, or runs already.  Otherwise
 * attempt_window_next() will return it. */
bool
attempt_begin(struct attempt *a, const char *host, const char *port,
              bool is_urgent)
{
    if (a->is_queued) {
        ovs_list_remove(&a->node);
    } else if (a->queue) {
        return true;
    } else {
        a->queue = get_queue(host, port);
    }

    struct attempt_queue *q = a->queue;
    if (is_empty(q) && has_room(q)
        && ovs_list_is_empty(&q->window->open_node)) {
        start(a);
        return true;
    }
    a->is_queued = true;
    ovs_list_push_back(is_urgent ? &q->urgent : &q->others, &a->node);
    return false;
}

/* Takes 'a' out of its window or queue, if it is in one. */
void
attempt_end(struct attempt *a, bool has_failed)
{
    struct attempt_queue *q = a->queue;

    if (!q) {
        return;
    }
    if (a->is_queued) {
        ovs_list_remove(&a->node);
    } else {
        q->has_failed = has_failed;
        q->n_running--;
        q->window->n_running--;
        ovs_list_remove(&q->window->open_node);
        ovs_list_push_back(&open_windows, &q->window->open_node);
    }
    *a = (struct attempt) { .queue = NULL };
    if (!q->n_running && is_empty(q)) {
        destroy_queue(q);
    }
}

/* Does 'a' wait behind attempts of which the last has failed? */
bool
attempt_follows_failure(const struct attempt *a)
{
    return a->is_queued && a->queue->has_failed;
}

/* Returns false if attempt_window_next() would return NULL. */
bool
attempt_window_has_next(void)
{
    return !ovs_list_is_empty(&open_windows);
}

/* Returns a queued attempt that runs from now on, or NULL. */
struct attempt *
attempt_window_next(void)
{
    struct attempt_queue *q = NULL;
    struct window *w = NULL;

    LIST_FOR_EACH_SAFE (w, open_node, &open_windows) {
        LIST_FOR_EACH (q, turn_node, &w->turns) {
            if (!is_empty(q) && has_room(q)) {
                struct ovs_list *list = ovs_list_is_empty(&q->urgent)
                                        ? &q->others : &q->urgent;
                struct attempt *a = CONTAINER_OF(ovs_list_pop_front(list),
                                                 struct attempt, node);
                start(a);
                return a;
            }
        }
        ovs_list_remove(&w->open_node);
        ovs_list_init(&w->open_node);
    }
    return NULL;
}
