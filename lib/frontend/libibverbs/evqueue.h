/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_EVQUEUE_H
#define FRONTEND_LIBIBVERBS_EVQUEUE_H 1

/* A queue of things with events, and a file descriptor that says so.
 * ==================================================================
 *
 * Behind completion channels and asynchronous events: programs poll the
 * descriptor, make it non-blocking or leave it blocking, and then ask for the
 * next event.  Whatever has events is in the queue once, however many it has;
 * nothing is allocated to report one.
 *
 * The descriptor is an eventfd, readable while the queue is not empty.  The
 * reader takes the eventfd's count first, so that the program's O_NONBLOCK
 * and its signal handlers' SA_RESTART work as they do on the kernel's own
 * descriptors, then the lock and the first node, and makes the descriptor
 * readable again if more is left.  It may be readable for nothing when a node
 * is taken out by evqueue_forget() while another thread is about to read.
 *
 * A thread that goes on to produce events itself says so, evqueue_attend(): it
 * looks for them afterwards, evqueue_look(), and no one has to be woken.
 *
 * Thread-safety: members and nodes are guarded by 'lock'.  No section of it
 * blocks: it may be taken with a lane held.
 *
 * Example:
 *
 *     producer:  evqueue_lock(q); n++; evqueue_add(q, node); evqueue_unlock(q)
 *     consumer:  if (!evqueue_wait(q, &node)) {
 *                    n--;
 *                    evqueue_release(q, node, n > 0);
 *                } */

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/list.h"

struct evqueue {
    int fd;                     /* Owned. */
    pthread_mutex_t lock;
    struct list ready;          /* Nodes with events, oldest first. */
    pid_t pid;                  /* Who made it. */
    unsigned int n_attending;   /* Threads between evqueue_attend() and
                                 * evqueue_look(). */
    bool raise;                 /* 'fd' is to be made readable... */
    _Atomic unsigned int n_raising;     /* ...and threads are at it. */
};

int evqueue_init(struct evqueue *);
void evqueue_init_fd(struct evqueue *, int fd);
void evqueue_uninit(struct evqueue *);
void evqueue_lock(struct evqueue *);
void evqueue_unlock(struct evqueue *);
void evqueue_add(struct evqueue *, struct list *node);
int evqueue_wait(struct evqueue *, struct list **nodep);
bool evqueue_try(struct evqueue *, struct list **nodep);
bool evqueue_attend(struct evqueue *);
bool evqueue_look(struct evqueue *, struct list **nodep);
void evqueue_keep_attending(struct evqueue *);
void evqueue_release(struct evqueue *, struct list *node, bool more);
void evqueue_forget(struct evqueue *, struct list *node);

#endif /* lib/frontend/libibverbs/evqueue.h */
