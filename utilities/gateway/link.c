/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/link.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "wire/served-channel.h"

#define MAX_DEVICES 16
#define MAX_SGES 2              /* A command, and its inline data. */
#define BATCH 32                /* Completions of one poll. */
#define STEP_SHIFT 32           /* In a work request's id, above the index. */

static _Atomic uint32_t window = QUEUE_MAX_WINDOW;      /* Of each queue. */

/* The array can fetch nothing after this, however late the main thread is. */
static void
fail(struct link *link, enum path_cause cause, const char *what,
     const char *why)
{
    if (!link->has_failed) {
        link->has_failed = true;
        link->cause = cause;
        ibv_modify_qp(link->array.id->qp,
                      &(struct ibv_qp_attr) { .qp_state = IBV_QPS_ERR },
                      IBV_QP_STATE);
        snprintf(link->failure, sizeof link->failure, "%s%s", what, why);
        eventfd_write(link->wake_fd, 1);
    }
}

/* Posting. */

static void
check_post(struct link *link, int error)
{
    if (error) {
        fail(link, PATH_CAUSE_GATEWAY, "cannot post a request: ",
             strerror(error));
    }
}

static void
post_gathered(struct link *link)
{
    struct ibv_send_wr *bad = NULL;

    if (link->n_gathered) {
        link->n_gathered = 0;
        check_post(link, ibv_post_send(link->guest.id->qp, link->gathered,
                                       &bad));
    }
}

/* Adds 'wr', which has at most one SGE, to the requests to the guest. */
static void
gather(struct link *link, const struct ibv_send_wr *wr)
{
    size_t i = link->n_gathered++;

    link->gathered[i] = *wr;
    link->gathered[i].sg_list = memcpy(&link->gathered_sges[i], wr->sg_list,
                                       wr->num_sge * sizeof *wr->sg_list);
    if (i) {
        link->gathered[i - 1].next = &link->gathered[i];
    }
    if (link->n_gathered == LINK_MAX_GATHERED) {
        post_gathered(link);
    }
}

static void
post_send(struct link *link, const struct queue_work *work,
          struct ibv_send_wr *wr)
{
    struct ibv_send_wr *bad = NULL;

    wr->opcode = work->step == QUEUE_FETCH ? IBV_WR_RDMA_READ
                 : work->step < QUEUE_RESPOND ? IBV_WR_RDMA_WRITE
                 : IBV_WR_SEND;
    wr->send_flags = work->is_silent ? 0 : IBV_SEND_SIGNALED;
    if (work->step == QUEUE_FETCH || work->step == QUEUE_STORE) {
        wr->wr.rdma.remote_addr = work->command->address + work->offset;
        wr->wr.rdma.rkey = work->command->key;
    } else if (work->step == QUEUE_RESPOND) {
        wr->send_flags |= IBV_SEND_INLINE;
        if (work->command->invalidates) {
            wr->opcode = IBV_WR_SEND_WITH_INV;
            wr->invalidate_rkey = work->command->key;
        }
    }
    if (work->step == QUEUE_PASS) {
        check_post(link, ibv_post_send(link->array.id->qp, wr, &bad));
    } else {
        gather(link, wr);
    }
}

static void
post(void *link_, const struct queue_work *work)
{
    struct link *link = link_;
    bool is_guests = work->step < QUEUE_PASS;
    const struct link_side *side = is_guests ? &link->guest : &link->array;
    uint64_t id = (uint64_t) work->step << STEP_SHIFT | work->index;
    struct ibv_recv_wr *bad = NULL;
    struct ibv_sge sges[MAX_SGES];
    int n = 0;

    if (link->has_failed) {
        return;         /* A response must not follow data that were lost. */
    }
    if (work->message_size) {
        sges[n++] = (struct ibv_sge) { (uintptr_t) work->message,
                                       work->message_size, side->mr->lkey };
    }
    if (work->payload_size) {
        sges[n++] = (struct ibv_sge) {
            (uintptr_t) work->payload, work->payload_size,
            portal_get_key(work->segment,
                           is_guests ? PORTAL_GUEST : PORTAL_ARRAY),
        };
    }

    if (work->step == QUEUE_CAPSULE || work->step == QUEUE_REPLY) {
        check_post(link, ibv_post_recv(side->id->qp, &(struct ibv_recv_wr) {
            .wr_id = id, .sg_list = sges, .num_sge = n }, &bad));
    } else {
        post_send(link, work, &(struct ibv_send_wr) {
            .wr_id = id, .sg_list = sges, .num_sge = n });
    }
}

/* Completions. */

static void
complete(const struct link_side *side, const struct ibv_wc *wc)
{
    struct link *link = side->link;
    enum path_cause cause = side == &link->guest ? PATH_CAUSE_DISCONNECTED
                                                 : PATH_CAUSE_ENDED;

    if (wc->status == IBV_WC_WR_FLUSH_ERR) {
        fail(link, cause, "", "");
    } else if (wc->status == IBV_WC_RETRY_EXC_ERR && side == &link->array) {
        fail(link, PATH_CAUSE_SILENT, "the array does not answer; check the "
             "array and the uplink's network", "");
    } else if (wc->status) {
        fail(link, cause,
             side == &link->guest ? "a request to the guest failed: "
                                  : "a request to the array failed: ",
             ibv_wc_status_str(wc->status));
    } else {
        /* A WRITE with immediate data takes a receive, and leaves it as it
         * was. */
        const char *violation = queue_complete(
            link->queue, wc->wr_id >> STEP_SHIFT, (uint32_t) wc->wr_id,
            wc->opcode == IBV_WC_RECV ? wc->byte_len : 0, clock_now_ns());

        if (violation) {
            fail(link, PATH_CAUSE_GATEWAY, violation, "");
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
        post_gathered(side->link);
    }
    if (n < 0) {
        fail(side->link, PATH_CAUSE_GATEWAY, "cannot poll a completion queue",
             "");
    }
}

static bool
is_working(const struct link *link)
{
    return link->queue && !link->has_failed;
}

/* Tells the other threads what the last work on the queue has changed of
 * 'old', and of 'had_write'. */
static void
announce(struct link *link, const struct queue_facts *old, bool had_write)
{
    const struct queue_facts now = queue_get_facts(link->queue);
    bool has_write = queue_has_open_write(link->queue);

    if (has_write && !link->is_watched) {
        link->is_watched = true;
        eventfd_write(link->watch_fd, 1);
    }
    if (!link->is_timed) {
        link->is_timed = true;
        eventfd_write(link->wake_fd, 1);
    }
    if (now.is_live != old->is_live || now.ana != old->ana
        || now.subsystem != old->subsystem
        || now.awaits_host != old->awaits_host
        || (link->is_quiescing && had_write && !has_write)) {
        link->has_news = true;
        eventfd_write(link->wake_fd, 1);
    }
}

/* The pool has pages for commands of 'link_'. */
static void
resume(void *link_)
{
    struct link *link = link_;

    pthread_mutex_lock(&link->mutex);
    if (is_working(link)) {
        const struct queue_facts old = queue_get_facts(link->queue);
        const char *violation = queue_resume(link->queue, clock_now_ns());

        post_gathered(link);
        if (violation) {
            fail(link, PATH_CAUSE_GATEWAY, violation, "");
        }
        announce(link, &old, false);
    }
    pthread_mutex_unlock(&link->mutex);
}

static void
serve(void *side_)
{
    const struct link_side *side = side_;
    struct link *link = side->link;

    pthread_mutex_lock(&link->mutex);
    if (!is_working(link)) {
        pthread_mutex_unlock(&link->mutex);
        return;
    }

    struct pool *pool = &link->portal->pool;
    const struct queue_facts old = queue_get_facts(link->queue);
    bool had_write = queue_has_open_write(link->queue);
    drain(side);
    if (ibv_req_notify_cq(side->cq, 0)) {
        fail(link, PATH_CAUSE_GATEWAY, "cannot arm a completion queue", "");
    }
    drain(side);
    announce(link, &old, had_write);
    pthread_mutex_unlock(&link->mutex);
    pool_wake(pool);
    if (pool_needs_segment(pool)) {
        eventfd_write(link->wake_fd, 1);
    }
}

static const char *
watch_queue(struct link *link, uint64_t *due_nsp)
{
    *due_nsp = 0;
    if (!is_working(link)) {
        return NULL;
    }

    const char *violation = queue_watch(link->queue, clock_now_ns(), due_nsp);
    post_gathered(link);
    return violation;
}

/* Calls queue_watch() if that is due.  Returns the time for the next call, or
 * 0 if 'watch_fd' will tell. */
uint64_t
link_watch(struct link *link)
{
    uint64_t due_ns = 0;

    if (!link->is_watched) {
        return 0;
    }

    pthread_mutex_lock(&link->mutex);
    const char *violation = watch_queue(link, &due_ns);
    if (violation) {
        /* After a stall of the process, answers may wait in the CQs. */
        pthread_mutex_unlock(&link->mutex);
        serve(&link->array);
        serve(&link->guest);
        pthread_mutex_lock(&link->mutex);
        violation = watch_queue(link, &due_ns);
    }
    if (violation) {
        fail(link, PATH_CAUSE_DISCONNECTED, violation, "");
    }
    link->is_watched = due_ns != 0;
    pthread_mutex_unlock(&link->mutex);
    return due_ns;
}

/* Ends the process if the device is removed: librdmacm cannot let go of one.
 * The VM's other uplinks have gateways of their own. */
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

/* An adapter refuses this.  Its channel has no thread before it to spare. */
static void
let_progress_thread_serve(struct ibv_comp_channel *channel, bool is_guests)
{
    typeof(pvrdma_serve_channel) *serve_channel = dlsym(RTLD_DEFAULT,
                                                        SERVED_CHANNEL_SYMBOL);

    if (serve_channel) {
        serve_channel(channel, (struct served_channel) {
            .handler = serve, .answers_sends = is_guests });
    }
}

/* Returns the channel of 'device', or NULL with errno set. */
static struct ibv_comp_channel *
get_channel(struct ibv_context *device, bool is_guests)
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
    let_progress_thread_serve(channels[n], is_guests);

    int error = pthread_create(&thread, NULL, run_channel, channels[n]);
    if (error) {
        ibv_destroy_comp_channel(channels[n]);
        errno = error;
        return NULL;
    }
    return channels[n++];
}

/* Life cycle. */

/* Registers 'size' bytes of 'memory', and makes a QP with 'cap'.  Returns
 * false with errno set. */
static bool
open_side(struct link_side *side, struct ibv_pd *pd, uint8_t *memory,
          size_t size, struct ibv_qp_cap cap)
{
    struct ibv_comp_channel *channel = get_channel(pd->context,
                                                   side == &side->link->guest);

    if (!channel
        || !(side->cq = ibv_create_cq(
                 pd->context, (int) (cap.max_send_wr + cap.max_recv_wr), side,
                 channel, 0))
        || (errno = ibv_req_notify_cq(side->cq, 0))
        || !(side->mr = ibv_reg_mr(pd, memory, size,
                                   IBV_ACCESS_LOCAL_WRITE))) {
        return false;
    }

    struct ibv_qp_init_attr init = { .send_cq = side->cq, .recv_cq = side->cq,
                                     .qp_type = IBV_QPT_RC, .cap = cap };
    return !rdma_create_qp(side->id, pd, &init);
}

static void
close_side(struct link_side *side)
{
    if (side->id && side->id->qp) {
        rdma_disconnect(side->id);
        rdma_destroy_qp(side->id);
    }
    if (side->mr) {
        ibv_dereg_mr(side->mr);
    }
    if (side->cq) {
        ibv_destroy_cq(side->cq);
    }
    side->mr = NULL;
    side->cq = NULL;
}

/* 'link' is all zeros. */
void
link_init(struct link *link, int wake_fd, int watch_fd)
{
    pthread_mutex_init(&link->mutex, NULL);
    link->wake_fd = wake_fd;
    link->watch_fd = watch_fd;
    link->guest.link = link->array.link = link;
}

/* The VM may move 'rate' bits a second by all 'n_links', or any number if that
 * is 0. */
void
links_set_rate(uint64_t rate, uint32_t n_links)
{
    window = queue_choose_window(rate, n_links);
}

/* Returns the bytes that a link for 'request' registers, beside its portal's.
 */
size_t
link_get_size(const struct nvme_request *request)
{
    return roundup(QUEUE_MESSAGES_SIZE(request->depth)
                   + QUEUE_CAPSULES_SIZE(request->depth), POOL_PAGE);
}

/* Gives both ids of 'link', which have their devices, a QP.  Returns 0 or a
 * positive errno.  link_close() follows in either case. */
int
link_open(struct link *link, const struct nvme_request *request)
{
    struct ibv_context *const devices[] = {
        [PORTAL_GUEST] = link->guest.id->verbs,
        [PORTAL_ARRAY] = link->array.id->verbs,
    };
    uint32_t depth = request->depth;
    size_t size = link_get_size(request);

    link->portal = portal_ref(request, devices);

    uint8_t *memory = !link->portal ? MAP_FAILED
                      : mmap(NULL, size, PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        return errno;
    }
    link->memory = memory;
    link->size = size;

    const struct queue_config config = {
        .depth = depth, .is_admin = !request->queue, .messages = memory,
        .capsules = memory + QUEUE_MESSAGES_SIZE(depth),
        .pool = &link->portal->pool, .window = &window, .post = post,
        .wake = resume, .aux = link,
    };
    const struct ibv_qp_cap array_cap = {
        .max_send_wr = QUEUE_ARRAY_REQUESTS(depth), .max_recv_wr = depth,
        .max_send_sge = MAX_SGES, .max_recv_sge = 1,
    };
    const struct ibv_qp_cap guest_cap = {
        .max_send_wr = QUEUE_GUEST_REQUESTS(depth),
        .max_recv_wr = QUEUE_RECEIVES(depth), .max_send_sge = 1,
        .max_recv_sge = 1, .max_inline_data = NVME_RESPONSE_SIZE,
    };
    if (!open_side(&link->array, link->portal->pds[PORTAL_ARRAY],
                   config.messages, QUEUE_MESSAGES_SIZE(depth), array_cap)
        || !open_side(&link->guest, link->portal->pds[PORTAL_GUEST],
                      config.capsules, QUEUE_CAPSULES_SIZE(depth),
                      guest_cap)) {
        return errno ? errno : EIO;
    }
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
    struct queue *queue = link->queue;
    link->queue = NULL;
    link->has_failed = link->is_quiescing = false;
    link->has_news = false;
    pthread_mutex_unlock(&link->mutex);

    close_side(&link->array);
    close_side(&link->guest);
    queue_destroy(queue);
    if (link->memory) {
        munmap(link->memory, link->size);
    }
    if (link->portal) {
        portal_unref(link->portal);
    }
    link->portal = NULL;
    link->memory = NULL;
    link->size = 0;
}

/* The first step of link_close(), of which the guest hears nothing. */
void
link_leave_array(struct link *link)
{
    pthread_mutex_lock(&link->mutex);
    bool is_open = link->queue != NULL;
    if (is_open) {
        fail(link, PATH_CAUSE_DISCONNECTED, "", "");
    }
    pthread_mutex_unlock(&link->mutex);
    if (is_open) {
        rdma_disconnect(link->array.id);
    }
}

/* As queue_allow_inline(), for an open link. */
void
link_allow_inline(struct link *link, uint32_t size)
{
    pthread_mutex_lock(&link->mutex);
    queue_allow_inline(link->queue, size);
    pthread_mutex_unlock(&link->mutex);
}

/* As queue_set_quiescing(), for an open link.  The main thread is woken when
 * the last write has its reply. */
void
link_set_quiescing(struct link *link, bool is_quiescing)
{
    pthread_mutex_lock(&link->mutex);
    bool resumes = link->is_quiescing && !is_quiescing;
    link->is_quiescing = is_quiescing;
    queue_set_quiescing(link->queue, is_quiescing);
    pthread_mutex_unlock(&link->mutex);
    if (resumes) {
        resume(link);
    }
}

uint64_t
link_get_oldest_ns(struct link *link)
{
    pthread_mutex_lock(&link->mutex);
    uint64_t ns = is_working(link)
                  ? queue_get_oldest_ns(link->queue, clock_now_ns()) : 0;
    pthread_mutex_unlock(&link->mutex);
    return ns;
}

/* Brings '*work' up to date, if 'link' is open.  A link that has rested since
 * then is no longer timed, so that an idle gateway does not wake. */
void
link_get_work(struct link *link, struct gateway_work *work)
{
    pthread_mutex_lock(&link->mutex);
    if (link->queue) {
        const struct gateway_work old = *work;

        *work = queue_get_work(link->queue);
        link->is_timed = memcmp(work, &old, sizeof old) != 0
                         || queue_get_oldest_ns(link->queue, clock_now_ns());
    }
    pthread_mutex_unlock(&link->mutex);
}

bool
link_has_open_write(struct link *link)
{
    pthread_mutex_lock(&link->mutex);
    bool has_write = is_working(link) && queue_has_open_write(link->queue);
    pthread_mutex_unlock(&link->mutex);
    return has_write;
}

/* For an open link whose facts have said that it awaits that. */
const char *
link_get_host(const struct link *link)
{
    return queue_get_host(link->queue);
}

void
link_judge_host(struct link *link, bool is_admitted)
{
    pthread_mutex_lock(&link->mutex);
    queue_judge_host(link->queue, is_admitted);
    pthread_mutex_unlock(&link->mutex);
    resume(link);
}

/* Returns zeros unless 'link' is open. */
struct queue_facts
link_get_facts(struct link *link)
{
    pthread_mutex_lock(&link->mutex);
    const struct queue_facts facts = link->queue ? queue_get_facts(link->queue)
                                                 : (struct queue_facts) {};
    pthread_mutex_unlock(&link->mutex);
    return facts;
}

/* Returns false unless the facts may have changed since the last call. */
bool
link_take_facts(struct link *link, struct queue_facts *facts)
{
    if (!link->has_news) {
        return false;
    }
    pthread_mutex_lock(&link->mutex);
    link->has_news = false;
    *facts = queue_get_facts(link->queue);
    pthread_mutex_unlock(&link->mutex);
    return true;
}

/* If so, 'failure' and 'cause' do not change any more. */
bool
link_has_failed(struct link *link)
{
    pthread_mutex_lock(&link->mutex);
    bool has_failed = link->has_failed;
    pthread_mutex_unlock(&link->mutex);
    return has_failed;
}
