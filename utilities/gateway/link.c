/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/link.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "gateway/queue.h"

#define MAX_DEVICES 16
#define BATCH 32                /* Completions of one poll. */
#define STEP_SHIFT 32           /* In a work request's id, above the index. */

static void
fail(struct link *link, const char *what, const char *why)
{
    if (!link->has_failed) {
        link->has_failed = true;
        snprintf(link->failure, sizeof link->failure, "%s%s", what, why);
        eventfd_write(link->wake_fd, 1);
    }
}

/* Posting. */

static int
post_send(const struct link_side *side, const struct queue_work *work,
          uint64_t id, struct ibv_sge *sge)
{
    struct ibv_send_wr *bad = NULL, wr = {
        .wr_id = id, .sg_list = sge, .num_sge = work->size != 0,
        .opcode = work->step == QUEUE_FETCH ? IBV_WR_RDMA_READ
                  : work->step < QUEUE_RESPOND ? IBV_WR_RDMA_WRITE
                  : IBV_WR_SEND,
        .send_flags = work->step == QUEUE_STORE ? 0 : IBV_SEND_SIGNALED,
    };

    if (work->step == QUEUE_FETCH || work->step == QUEUE_STORE) {
        sge->lkey = side->pool->lkey;
        wr.wr.rdma.remote_addr = work->command->address;
        wr.wr.rdma.rkey = work->command->key;
    } else if (work->step == QUEUE_RESPOND) {
        wr.send_flags |= IBV_SEND_INLINE;
        if (work->command->invalidates) {
            wr.opcode = IBV_WR_SEND_WITH_INV;
            wr.invalidate_rkey = work->command->key;
        }
    }
    return ibv_post_send(side->id->qp, &wr, &bad);
}

static void
post(void *link_, const struct queue_work *work)
{
    struct link *link = link_;
    const struct link_side *side = work->step < QUEUE_PASS ? &link->guest
                                                           : &link->array;
    struct ibv_sge sge = { (uintptr_t) work->data, work->size,
                           side->messages->lkey };
    struct ibv_recv_wr *bad = NULL, wr = {
        .wr_id = (uint64_t) work->step << STEP_SHIFT | work->index,
        .sg_list = &sge, .num_sge = 1,
    };

    /* A response must not follow data that were not posted. */
    int error = link->has_failed ? 0
                : work->step == QUEUE_CAPSULE || work->step == QUEUE_REPLY
                ? ibv_post_recv(side->id->qp, &wr, &bad)
                : post_send(side, work, wr.wr_id, &sge);
    if (error) {
        fail(link, "cannot post a request: ", strerror(error));
    }
}

/* Completions. */

static void
complete(const struct link_side *side, const struct ibv_wc *wc)
{
    struct link *link = side->link;

    if (wc->status == IBV_WC_WR_FLUSH_ERR) {
        fail(link, "", "");
    } else if (wc->status == IBV_WC_RETRY_EXC_ERR && side == &link->array) {
        fail(link, "the array does not answer; check the array and the "
             "uplink's network", "");
    } else if (wc->status) {
        fail(link, side == &link->guest ? "a request to the guest failed: "
                                        : "a request to the array failed: ",
             ibv_wc_status_str(wc->status));
    } else {
        /* A WRITE with immediate data takes a receive, and leaves it as it
         * was. */
        const char *violation = queue_complete(
            link->queue, wc->wr_id >> STEP_SHIFT, (uint32_t) wc->wr_id,
            wc->opcode == IBV_WC_RECV ? wc->byte_len : 0, clock_now_ns());

        if (violation) {
            fail(link, violation, "");
        }
    }
}

/* Handles at least all that the CQ has now, and not without end. */
static void
drain(const struct link_side *side)
{
    struct ibv_wc wcs[BATCH];
    int n = 1;

    for (int left = side->cq->cqe; n > 0 && left > 0; left -= n) {
        n = ibv_poll_cq(side->cq, BATCH, wcs);
        for (int i = 0; i < n && !side->link->has_failed; i++) {
            complete(side, &wcs[i]);
        }
    }
    if (n < 0) {
        fail(side->link, "cannot poll a completion queue", "");
    }
}

static void
serve(const struct link_side *side)
{
    pthread_mutex_lock(&side->link->mutex);
    if (side->link->queue) {
        drain(side);
        if (ibv_req_notify_cq(side->cq, 0)) {
            fail(side->link, "cannot arm a completion queue", "");
        }
        drain(side);
    }
    pthread_mutex_unlock(&side->link->mutex);
}

/* Ends the process if the device is removed: librdmacm cannot let go of one.
 * The agent starts another gateway. */
static void *
run_channel(void *channel)
{
    for (;;) {
        struct ibv_cq *cq = NULL;
        void *side = NULL;

        if (!ibv_get_cq_event(channel, &cq, &side)) {
            ibv_ack_cq_events(cq, 1);
            serve(side);
        } else if (errno != EINTR) {
            _exit(1);
        }
    }
}

/* Returns the channel of 'device', or NULL with errno set. */
static struct ibv_comp_channel *
get_channel(struct ibv_context *device)
{
    static struct ibv_comp_channel *channels[MAX_DEVICES];
    static size_t n;
    pthread_t thread;

    for (size_t i = 0; i < n; i++) {
        if (channels[i]->context == device) {
            return channels[i];
        }
    }
    errno = EMFILE;
    if (n == MAX_DEVICES || !(channels[n] = ibv_create_comp_channel(device))) {
        return NULL;
    }

    int error = pthread_create(&thread, NULL, run_channel, channels[n]);
    if (error) {
        ibv_destroy_comp_channel(channels[n]);
        errno = error;
        return NULL;
    }
    return channels[n++];
}

/* Life cycle. */

/* Returns false with errno set. */
static bool
open_side(struct link_side *side, const struct queue_config *config,
          uint32_t n_requests, unsigned int pool_rights)
{
    struct ibv_context *device = side->id->verbs;
    struct ibv_comp_channel *channel = get_channel(device);

    if (!channel || !(side->pd = ibv_alloc_pd(device))
        || !(side->cq = ibv_create_cq(device,
                                      (int) (n_requests + config->depth),
                                      side, channel, 0))
        || (errno = ibv_req_notify_cq(side->cq, 0))
        || !(side->messages = ibv_reg_mr(side->pd, config->messages,
                                         QUEUE_MESSAGES_SIZE(config->depth),
                                         IBV_ACCESS_LOCAL_WRITE))
        || !(side->pool = ibv_reg_mr(side->pd, config->pool, config->pool_size,
                                     IBV_ACCESS_LOCAL_WRITE | pool_rights))) {
        return false;
    }

    struct ibv_qp_init_attr init = {
        .send_cq = side->cq, .recv_cq = side->cq, .qp_type = IBV_QPT_RC,
        .cap = {
            .max_send_wr = n_requests, .max_recv_wr = config->depth,
            .max_send_sge = 1, .max_recv_sge = 1,
            .max_inline_data = pool_rights ? 0 : NVME_RESPONSE_SIZE,
        },
    };
    return !rdma_create_qp(side->id, side->pd, &init);
}

static void
close_side(struct link_side *side)
{
    if (side->id && side->id->qp) {
        rdma_disconnect(side->id);
        rdma_destroy_qp(side->id);
    }
    if (side->pool) {
        ibv_dereg_mr(side->pool);
    }
    if (side->messages) {
        ibv_dereg_mr(side->messages);
    }
    if (side->cq) {
        ibv_destroy_cq(side->cq);
    }
    if (side->pd) {
        ibv_dealloc_pd(side->pd);
    }
    side->pool = side->messages = NULL;
    side->cq = NULL;
    side->pd = NULL;
}

/* 'link' is all zeros. */
void
link_init(struct link *link, int wake_fd)
{
    pthread_mutex_init(&link->mutex, NULL);
    link->wake_fd = wake_fd;
    link->guest.link = link->array.link = link;
}

/* Gives both ids of 'link', which have their devices, a QP.  Returns 0 or a
 * positive errno.  link_close() follows in either case. */
int
link_open(struct link *link, const struct nvme_request *request,
          size_t pool_size)
{
    size_t size = pool_size + QUEUE_MESSAGES_SIZE(request->depth);
    uint8_t *memory = mmap(NULL, size, PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    if (memory == MAP_FAILED) {
        return errno;
    }
    link->memory = memory;
    link->size = size;

    struct queue_config config = {
        .depth = request->depth, .is_admin = !request->queue, .pool = memory,
        .pool_size = pool_size, .messages = memory + pool_size, .post = post,
        .aux = link,
    };
    if (!open_side(&link->array, &config, config.depth,
                   IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_WRITE)
        || !open_side(&link->guest, &config,
                      QUEUE_GUEST_REQUESTS(config.depth), 0)) {
        return errno ? errno : EIO;
    }
    config.pool_key = link->array.pool->rkey;
    pthread_mutex_lock(&link->mutex);
    link->queue = queue_create(&config);
    pthread_mutex_unlock(&link->mutex);
    return link->queue ? 0 : ENOMEM;
}

/* Disconnects the array first, which can fetch nothing once the guest hears of
 * the end.  The ids stay. */
void
link_close(struct link *link)
{
    pthread_mutex_lock(&link->mutex);
    queue_destroy(link->queue);
    link->queue = NULL;
    link->has_failed = false;
    pthread_mutex_unlock(&link->mutex);

    close_side(&link->array);
    close_side(&link->guest);
    if (link->memory) {
        munmap(link->memory, link->size);
    }
    link->memory = NULL;
    link->size = 0;
}

/* If so, 'failure' does not change any more. */
bool
link_has_failed(struct link *link)
{
    pthread_mutex_lock(&link->mutex);
    bool has_failed = link->has_failed;
    pthread_mutex_unlock(&link->mutex);
    return has_failed;
}
