/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRESS_CQ_POLL_H
#define PROGRESS_CQ_POLL_H 1

#include "verbs/cork.h"
#include "verbs/cq.h"

/* A pass over CQs that put their completions elsewhere, as a VM's do. */
struct cq_pass {
    struct lane_set visited;
    bool busy;                  /* There was work, so no visit yields. */
    bool has_asked;             /* See lane_needs_visit(). */
};

void cq_serve(struct cq *, struct cq_pass *);
int cq_pop(struct cq *, int n, struct wc *);
int cq_poll_lanes(struct cq *, int n, struct wc *);
int cq_poll_sole(struct cq *, int n, struct wc *, struct lane *);
int cq_poll_stamped(struct cq *, struct wc *, uint64_t *ns);

/* Moves up to 'n' completions of 'cq' to 'wc', which has room for them.
 * Returns how many, 0 if there is none. */
static inline int
cq_poll(struct cq *cq, int n, struct wc *wc)
{
    struct lane *sole = atomic_load_explicit(&cq->sole, memory_order_acquire);
    return sole ? cq_poll_sole(cq, n, wc, sole) : cq_poll_lanes(cq, n, wc);
}

#endif /* lib/progress/cq-poll.h */
