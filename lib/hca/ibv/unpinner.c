/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Deregistration in the background.
 *
 * Unpinning a large VM's RAM takes seconds.  The thread that does it belongs
 * to the process, so not even the closing of a device waits for it. */

#include <pthread.h>

#include "base/detached.h"
#include "hca/ibv/real.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct hca_mr *waiting;  /* A stack; guarded by 'mutex'. */
static bool is_running;         /* Guarded by 'mutex'. */

static struct hca_mr *
pop(void)
{
    pthread_mutex_lock(&mutex);
    struct hca_mr *mr = waiting;
    waiting = mr ? mr->next : NULL;
    is_running = mr != NULL;
    pthread_mutex_unlock(&mutex);
    return mr;
}

static void *
unpin_all(void *aux)
{
    for (struct hca_mr *mr; (mr = pop());) {
        struct hca_pd *pd = mr->pd;

        hca_mr_dereg(mr);
        hca_pd_unref(pd);
    }
    return aux;
}

/* Deregisters 'mr' soon; takes NULL.  'mr' has no remote rights, and no
 * request or window names it.  The caller may at once unmap its memory, and
 * end its domain and device. */
void
hca_mr_dereg_later(struct hca_mr *mr)
{
    if (!mr) {
        return;
    }
    hca_pd_ref(mr->pd);
    pthread_mutex_lock(&mutex);
    bool was_running = is_running;
    mr->next = waiting;
    waiting = mr;
    is_running = true;
    pthread_mutex_unlock(&mutex);
    if (!was_running && detached_start(unpin_all, NULL)) {
        unpin_all(NULL);
    }
}
