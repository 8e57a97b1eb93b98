/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/transport/hca-lane.h"

#include <errno.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "base/pages.h"
#include "base/syscalls.h"
#include "verbs/bus.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"
#include "wire/port-msg-transport.h"

#define N_RECEIVES (CHAN_FRAME_CREDITS + CHAN_FRAME_SPARES)
#define N_SENDS (CHAN_FRAME_CREDITS + HCA_LANE_CONTROLS)
#define N_BULK (CHAN_FRAME_CREDITS * HCA_LANE_MAX_CHUNKS)
#define CONTROLS_SIZE ((size_t) HCA_LANE_CONTROLS * CHAN_FRAME_ALIGN)

/* HELLO and PROBE. */
#define N_PROBE_FRAMES 2

#define POLL_BATCH 64

/* How long a lane that closes waits for its last frames to leave. */
#define CLOSE_NS (50 * CLOCK_NS_PER_MS)

/* Ends the transport for 'error', unless that is 0 or it has ended. */
void
hca_lane_fail(struct hca_lane *hl, int error)
{
    int none = 0;

    if (error && atomic_compare_exchange_strong(&hl->error, &none, error)) {
        device_kick(hl->lane->device);
    }
}

/* --- Completions --- */

static void
handle_completion(struct hca_lane *hl, const struct hca_wc *wc)
{
    enum hca_lane_request request = wc->wr_id >> 32;
    uint32_t index = wc->wr_id;

    if (request == HCA_LANE_RECV) {
        hca_lane_received(hl, index, wc->byte_len);
    } else if (request == HCA_LANE_BULK_RECV) {
        hca_lane_filled(hl, index, wc->byte_len);
    } else {
        hca_lane_sent(hl, request, index);
    }
}

/* Takes the adapter's completions.  Returns true if there may be more. */
bool
hca_lane_poll(struct hca_lane *hl)
{
    struct hca_wc wcs[POLL_BATCH];
    int n = hl->error ? 0 : hca_poll(hl->cq, POLL_BATCH, wcs);
    int error = n < 0 ? EIO : 0;

    for (int i = 0; i < n && !hl->error; i++) {
        if (wcs[i].status == WC_RETRY_EXC_ERR) {
            error = PORT_TRANSPORT_UNREACHABLE; /* It may follow flushes. */
        } else if (wcs[i].status) {
            error = error ? error : EIO;
        } else if (!error) {
            handle_completion(hl, &wcs[i]);
        }
    }
    hca_lane_fail(hl, error);
    return n == POLL_BATCH;
}

/* One step of a wait for a completion, of at most 'limit_ns'.  '*deadline_nsp'
 * starts as 0.  Returns false if the caller must give up. */
bool
hca_lane_poll_until(struct hca_lane *hl, uint64_t limit_ns,
                    uint64_t *deadline_nsp)
{
    if (hl->error || (*deadline_nsp && clock_now_ns() > *deadline_nsp)) {
        return false;
    }
    if (*deadline_nsp) {
        spin_nap();             /* Soft-RoCE needs the processor. */
    } else {
        *deadline_nsp = clock_now_ns() + limit_ns;
    }
    hca_lane_poll(hl);
    return true;
}

/* Asks for an event, and takes what has completed before. */
void
hca_lane_arm(struct hca_lane *hl, bool solicited_only)
{
    if (!hl->armed) {
        hl->armed = true;
        hca_lane_fail(hl, hca_cq_arm(hl->cq, solicited_only) ? EIO : 0);
    }
    if (hca_lane_poll(hl)) {
        device_kick(hl->lane->device);
    }
}

/* --- The guest's memory --- */

/* Returns the guest's registered RAM, for a large payload; or NULL. */
const struct hca_ram *
hca_lane_want_ram(struct hca_lane *hl)
{
    if (!hl->domain->wants_ram && hl->max_sge) {
        hl->domain->wants_ram = true;
        device_kick(hl->lane->device);
    }
    return hl->domain->ram;
}

/* Returns true if the adapter may write to the guest's pages.  It cannot log
 * them for a migration. */
bool
hca_lane_may_place(const struct hca_lane *hl)
{
    const struct bus *bus = hl->lane->device->bus;

    return hl->max_sge && hl->domain->ram && !atomic_load(&bus->map)->tracked;
}

void
hca_lane_reclaim(struct transport_lane *t, const struct qp *qp)
{
    hca_lane_revoke_grants(hca_lane_cast(t), qp);
    hca_lane_return_borrowed(hca_lane_cast(t), qp);
}

/* --- The other operations --- */

/* The peer sends nothing on the TCP stream, so only its end is an event. */
static void
check_socket(struct hca_lane *hl)
{
    char byte = 0;

    hl->hung_up = sys_recv(hl->lane->stream.fd, &byte, 1,
                           MSG_DONTWAIT | MSG_PEEK) >= 0
                  || (errno != EAGAIN && errno != EINTR);
}

/* Completed sends wake nobody: each frame that matters is solicited. */
static void
hca_lane_set_asleep(struct transport_lane *t, bool asleep)
{
    struct hca_lane *hl = hca_lane_cast(t);
    struct lane *lane = hl->lane;
    uint32_t credits = hl->tx.credits;

    (void) asleep;
    t->quiet = false;
    if (!lane->stream.armed && !hl->hung_up) {
        check_socket(hl);
    }
    hca_lane_arm(hl, true);
    hca_lane_grant(hl);
    if ((hca_lane_has_message(hl) && !lane->held_up)
        || (!credits && hl->tx.credits)) {
        device_kick(lane->device);
    }
}

/* The QP's retries detect silence.  A poll finds the error on rdma_rxe, where
 * it is not solicited.  While pollers have the lane, no thread sleeps on the
 * TCP stream, so only this function finds its end. */
static uint64_t
hca_lane_silent(struct transport_lane *t, uint64_t now_ns)
{
    struct hca_lane *hl = hca_lane_cast(t);

    (void) now_ns;
    if (!hl->hung_up) {
        check_socket(hl);
    }
    hca_lane_poll(hl);
    return 0;
}

/* The last messages before the switch may still be in the TCP stream. */
static bool
hca_lane_holds(struct transport_lane *t)
{
    struct hca_lane *hl = hca_lane_cast(t);

    hca_lane_poll(hl);
    return hl->tcp->ops->holds(hl->tcp)
           || (!hl->is_cut
               && (hl->tx.open || hl->tx.n_done != hl->tx.n_posted));
}

/* An adapter repeats a frame until its QP is in the error state. */
static void
hca_lane_cut(struct transport_lane *t)
{
    struct hca_lane *hl = hca_lane_cast(t);

    hca_bulk_abort(hl);
    hl->is_cut = !hca_qp_to_err(hl->qp);
    hl->tcp->ops->cut(hl->tcp);
}

static bool
hca_lane_pending(struct transport_lane *t)
{
    (void) t;
    return false;
}

static void
hca_lane_nothing(struct transport_lane *t)
{
    (void) t;
}

/* hca-transport.c frees the rest, which needs the device's mutex. */
static void
hca_lane_close(struct transport_lane *t)
{
    struct hca_lane *hl = hca_lane_cast(t);
    uint64_t deadline_ns = 0;

    hca_lane_push(t);
    while (hl->tx.n_done != hl->tx.n_posted && !hl->hung_up
           && hca_lane_poll_until(hl, CLOSE_NS, &deadline_ns)) {
    }
    hca_bulk_abort(hl);
    hl->tcp->ops->close(hl->tcp);
    hl->tcp = NULL;
}

static const struct transport_pace hca_lane_pace = {
    .polled_ms = 1, .turns = 16, .by_kernel = true,
    .no_sleepers = true,
};

static const struct transport_ops hca_lane_ops = {
    .name = "hca",
    .pace = &hca_lane_pace,
    .max_segment = CHAN_FRAME_MAX_PAYLOAD,
    .send = hca_lane_send,
    .push = hca_lane_push,
    .settle = hca_lane_nothing,
    .acked = hca_lane_acked,
    .reclaim = hca_lane_reclaim,
    .peek = hca_lane_peek,
    .copy = hca_lane_copy,
    .consume = hca_lane_consume,
    .flush = hca_lane_flush,
    .pending = hca_lane_pending,
    .set_asleep = hca_lane_set_asleep,
    .ring = hca_lane_nothing,
    .silent = hca_lane_silent,
    .holds = hca_lane_holds,
    .cut = hca_lane_cut,
    .close = hca_lane_close,
};

/* --- Life cycle --- */

static size_t
buffer_size(bool carries)
{
    return CHAN_FRAME_MAX_HEAD
           + (carries ? CHAN_FRAME_MAX_PAYLOAD : CHAN_FRAME_PROBE_PAYLOAD);
}

/* Returns the bytes that a transport pins if it 'carries' messages, or if it
 * only sends a probe. */
size_t
hca_lane_memory_size(bool carries)
{
    size_t n = carries ? CHAN_FRAME_CREDITS + N_RECEIVES : 2 * N_PROBE_FRAMES;

    return pages_round_up(CONTROLS_SIZE + n * buffer_size(carries));
}

static int
make_buffers(struct hca_lane *hl, bool carries)
{
    hl->memory_size = hca_lane_memory_size(carries);
    hl->memory = pages_map(hl->memory_size);
    if (!hl->memory) {
        return ENOMEM;
    }
    hl->buffer_size = buffer_size(carries);
    hl->controls = hl->memory;
    hl->receives = hl->memory + CONTROLS_SIZE;
    hl->tx.credits = carries ? CHAN_FRAME_CREDITS : N_PROBE_FRAMES;
    for (uint32_t i = 0; i < hl->tx.credits; i++) {
        hl->tx.frames[i].bytes = hl->receives;
        hl->receives += hl->buffer_size;
    }
    return hca_mr_reg(hl->domain->pd, hl->memory, hl->memory_size,
                      (uintptr_t) hl->memory,
                      ACCESS_LOCAL_WRITE | HCA_ACCESS_RELAXED, &hl->mr);
}

/* Without a bulk QP all payloads go in frames. */
static void
make_bulk_qp(struct hca_lane *hl)
{
    uint32_t max_sge = MIN(hca_get_attr(hl->domain->hca)->max_sge,
                           CHAN_FRAME_MAX_SGE);
    const struct hca_qp_init init = {
        .type = QP_RC, .max_send_wr = N_BULK, .max_recv_wr = N_BULK,
        .max_send_sge = max_sge, .max_recv_sge = max_sge,
    };

    if (max_sge >= CHAN_FRAME_MIN_SGE
        && !hca_qp_create(hl->domain->pd, hl->cq, &init, &hl->bulk_qp)) {
        hl->max_sge = max_sge;
    }
}

/* Makes the objects of '*hl', which is zeros, with its QPs in INIT.  Returns 0
 * or a positive errno.  The caller calls hca_lane_uninit() in either case. */
int
hca_lane_init(struct hca_lane *hl, struct lane *lane,
              struct hca_lane_domain *domain, bool carries)
{
    static const struct hca_qp_init init = {
        .type = QP_RC, .max_send_wr = N_SENDS, .max_recv_wr = N_RECEIVES,
        .max_send_sge = 2, .max_recv_sge = 1,
    };

    hl->up.ops = &hca_lane_ops;
    hl->up.heard = true;
    hl->up.next = (uintptr_t) lane->va;     /* Zeros: pollers always look. */
    hl->lane = lane;
    hl->domain = domain;
    spin_init(&hl->bulk_lock);

    int error = hca_channel_create(domain->hca, &hl->events);
    if (!error) {
        error = hca_cq_create(domain->hca, N_SENDS + N_RECEIVES + 2 * N_BULK,
                              hl->events, &hl->cq);
    }
    error = error ? error : hca_qp_create(domain->pd, hl->cq, &init, &hl->qp);
    error = error ? error : make_buffers(hl, carries);
    if (error) {
        return error;
    }
    hl->lkey = hca_mr_lkey(hl->mr);
    for (uint32_t i = 0; i < (carries ? N_RECEIVES : N_PROBE_FRAMES); i++) {
        hca_lane_post_buffer(hl, i);
    }
    if (carries) {
        make_bulk_qp(hl);
    }
    return hl->error;
}

void
hca_lane_uninit(struct hca_lane *hl)
{
    hca_qp_destroy(hl->bulk_qp);
    hca_qp_destroy(hl->qp);
    hca_cq_destroy(hl->cq);
    hca_channel_destroy(hl->events);
    hca_mr_dereg(hl->mr);
    pages_unmap(hl->memory, hl->memory_size);
    for (size_t i = 0; i < CHAN_FRAME_CREDITS; i++) {
        hca_lane_end_grant(hl, &hl->rx.frames[i]);
    }
}
