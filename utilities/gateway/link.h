/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_LINK_H
#define GATEWAY_LINK_H 1

/* The two QPs of a queue, and the threads that serve them.
 * ========================================================
 *
 * A link has its own memory for capsules and messages, and takes the payload's
 * from its portal.  Each device has a thread that sleeps on a completion
 * channel.  On the VM's port the progress thread does most of that thread's
 * work, since it wakes first (wire/served-channel.h).
 *
 * Place: connections.c opens and closes links.  queue.c says what to post.
 *
 * Thread-safety: the main thread calls all functions but link_watch().  The
 * memory of a link must stay for ever, since a thread may hold an event for a
 * closed one. */

#include <pthread.h>
#include <rdma/rdma_cma.h>
#include <stdatomic.h>

#include "gateway/portal.h"
#include "gateway/queue.h"

#define LINK_FAILURE_SIZE 160
#define LINK_MAX_GATHERED 8

/* The end of a link on one device. */
struct link_side {
    struct link *link;          /* Immutable. */
    struct rdma_cm_id *id;      /* The caller's; it has the QP. */
    struct ibv_cq *cq;
    struct ibv_mr *mr;          /* The capsules, or the messages. */
};

struct link {
    pthread_mutex_t mutex;
    int wake_fd;                /* An eventfd, for the main thread. */
    int watch_fd;               /* An eventfd, for link_watch(). */

    /* Guarded by 'mutex'. */
    struct queue *queue;        /* NULL unless the link is open. */
    bool has_failed;            /* It has left the array, and posts nothing. */
    bool is_quiescing;          /* As its queue. */
    char failure[LINK_FAILURE_SIZE];    /* Empty after a plain disconnect. */
    enum path_cause cause;      /* Of 'has_failed'. */

    /* The same.  Requests to the guest, which are posted as one list before
     * 'mutex' is released, and so share a doorbell. */
    struct ibv_send_wr gathered[LINK_MAX_GATHERED];
    struct ibv_sge gathered_sges[LINK_MAX_GATHERED];
    size_t n_gathered;

    /* Written under 'mutex'.  Without it they are hints, which an eventfd
     * follows. */
    atomic_bool is_watched;     /* link_watch() is due. */
    atomic_bool is_timed;       /* link_get_work() is due. */
    atomic_bool has_news;       /* For link_take_facts(). */

    /* The main thread's, and immutable while the link is open. */
    struct link_side guest, array;
    struct portal *portal;
    uint8_t *memory;            /* The messages, and then the capsules. */
    size_t size;                /* Of 'memory'. */
};

void links_set_rate(uint64_t rate, uint32_t n_links);

void link_init(struct link *, int wake_fd, int watch_fd);
size_t link_get_size(const struct nvme_request *);
int link_open(struct link *, const struct nvme_request *);
void link_close(struct link *);
bool link_has_failed(struct link *);
void link_leave_array(struct link *);
void link_allow_inline(struct link *, uint32_t size);
void link_set_quiescing(struct link *, bool is_quiescing);
const char *link_get_host(const struct link *);
void link_judge_host(struct link *, bool is_admitted);
struct queue_facts link_get_facts(struct link *);
uint64_t link_get_oldest_ns(struct link *);
void link_get_work(struct link *, struct gateway_work *);
bool link_has_open_write(struct link *);
bool link_take_facts(struct link *, struct queue_facts *);
uint64_t link_watch(struct link *);

#endif /* gateway/link.h */
