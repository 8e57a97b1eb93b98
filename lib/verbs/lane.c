/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/lane.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/clock.h"
#include "rc/marks.h"
#include "rc/requester.h"
#include "rc/responder.h"
#include "rc/shortcut.h"
#include "rc/turn.h"
#include "ud/ud.h"
#include "verbs/cq.h"
#include "verbs/device-private.h"
#include "verbs/offload.h"
#include "verbs/qp.h"
#include "wire/chan-shm.h"

/* Empty visits (real ones, see LANE_LOOK_EVERY) after which what is owed to
 * the peer is sent: an application that answers at once saves us the
 * message. */
#define FLUSH_AFTER 2

/* Empty visits between two looks at whether the peer sleeps. */
#define STUCK_EVERY 16

/* How old what we sent must be before we ring the peer, and how long at most
 * between two rings that do not help. */
#define RING_AFTER_NS (50 * CLOCK_NS_PER_US)
#define RING_AFTER_MAX_NS (100 * CLOCK_NS_PER_MS)

static void
free_parts(struct lane *lane)
{
    if (lane->va != MAP_FAILED) {
        munmap(lane->va, CHAN_SHM_SIZE);
    }
    free(lane->missing);
    free(lane->map.slots);
    lane->map.slots = NULL;
}

/* Makes '*lane' a lane of 'device' without a transport.  Returns 0 or
 * ENOMEM. */
int
lane_init(struct lane *lane, struct device *device)
{
    *lane = (struct lane) { .device = device, .ring_after_ns = RING_AFTER_NS };
    lane->stream = LANE_NO_STREAM;
    lane->bell = -1;
    volley_reset(&lane->volley);
    spin_init(&lane->lock);
    express_lane_init(&lane->express);
    list_init(&lane->turns);
    list_init(&lane->ack_list);
    lane->map.mask = 15;
    lane->map.slots = calloc(lane->map.mask + 1, sizeof *lane->map.slots);
    lane->missing = calloc(lane->map.mask + 1, sizeof *lane->missing);
    lane->va = mmap(NULL, CHAN_SHM_SIZE, PROT_READ,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (!lane->map.slots || !lane->missing || lane->va == MAP_FAILED) {
        free_parts(lane);
        return ENOMEM;
    }
    return 0;
}

/* Gives 'lane' its 'transport', or takes it away (NULL).  The caller holds
 * the lane and closes the old transport. */
void
lane_set_transport(struct lane *lane, struct transport_lane *transport)
{
    lane->transport = transport;
    lane->ring = transport ? transport->ring : NULL;
    lane->epoch += transport != NULL;
    lane->n_missing = 0;
    lane->may_lose = transport && transport->may_lose;
    atomic_store_explicit(&lane->next, transport ? transport->next : 0,
                          memory_order_relaxed);
}

/* Frees what 'lane', which has no QP left, holds; not 'lane' itself. */
void
lane_uninit(struct lane *lane)
{
    if (lane->transport) {
        lane->transport->ops->close(lane->transport);
        lane->transport = NULL;
    }
    free_parts(lane);
}

static uint32_t
map_hash(uint32_t qpn)
{
    return qpn * 0x9e3779b1u >> 8;
}

static void
map_insert(struct lane_map *map, struct qp *qp)
{
    uint32_t i = map_hash(qp->qpn);

    while (map->slots[i & map->mask]) {
        i++;
    }
    map->slots[i & map->mask] = qp;
    map->n++;
}

static int
map_grow(struct lane *lane)
{
    struct lane_map *map = &lane->map;
    struct lane_map new = { .mask = map->mask * 2 + 1 };
    uint32_t *missing = realloc(lane->missing,
                                (new.mask + 1) * sizeof *missing);

    if (!missing) {
        return ENOMEM;
    }
    lane->missing = missing;
    new.slots = calloc(new.mask + 1, sizeof *new.slots);
    if (!new.slots) {
        return ENOMEM;
    }
    for (uint32_t i = 0; i <= map->mask; i++) {
        if (map->slots[i]) {
            map_insert(&new, map->slots[i]);
        }
    }
    free(map->slots);
    *map = new;
    return 0;
}

/* Makes sure that the next lane_add_qp() to 'lane', which the caller holds,
 * succeeds.  Returns 0 or ENOMEM. */
int
lane_reserve(struct lane *lane)
{
    const struct lane_map *map = &lane->map;

    return map->n * 2 >= map->mask || map->n + lane->n_missing >= map->mask
           ? map_grow(lane) : 0;
}

/* Binds 'qp' to 'lane', which the caller holds.  Returns 0 or ENOMEM. */
int
lane_add_qp(struct lane *lane, struct qp *qp)
{
    int error = lane_reserve(lane);
    if (!error) {
        map_insert(&lane->map, qp);
        qp->rqst.stalled_ns = clock_now_ns();   /* Silence before that was
                                                 * others'. */
        qp->rqst.missed_ns = 0;
    }
    return error;
}

/* Takes 'qp' out of 'lane', which the caller holds.  No-op if it is not in
 * it. */
void
lane_remove_qp(struct lane *lane, struct qp *qp)
{
    struct lane_map *map = &lane->map;
    uint32_t i = map_hash(qp->qpn) & map->mask;

    lane_settle(lane);          /* Its buffers may be used again. */
    turn_leave(&qp->rqst.turn);
    list_remove(&qp->resp.ack_node);
    lane_note_gone(lane, qp->qpn);
    turn_leave(&qp->replies.turn);
    if (qp->rqst.wait) {
        lane->n_waiting--;
        qp->rqst.wait = REQUESTER_GO;
    }
    if (lane->last_qp == qp) {
        lane->last_qp = NULL;
    }
    if (lane->partial_qp == qp) {
        lane->partial_qp = NULL;
    }
    for (; map->slots[i] != qp; i = (i + 1) & map->mask) {
        if (!map->slots[i]) {
            return;
        }
    }
    map->n--;
    marks_leave_lane(lane, qp);

    /* Close the gap, so that probing needs no tombstones. */
    uint32_t gap = i;
    for (;;) {
        i = (i + 1) & map->mask;
        if (!map->slots[i]) {
            break;
        }
        uint32_t home = map_hash(map->slots[i]->qpn) & map->mask;
        if (((i - home) & map->mask) >= ((i - gap) & map->mask)) {
            map->slots[gap] = map->slots[i];
            gap = i;
        }
    }
    map->slots[gap] = NULL;
}

/* Returns the QP numbered 'qpn' that is bound to 'lane', or NULL. */
struct qp *
lane_lookup_qp(struct lane *lane, uint32_t qpn)
{
    if (PV_LIKELY(lane->last_qp && lane->last_qp->qpn == qpn)) {
        return lane->last_qp;
    }

    const struct lane_map *map = &lane->map;
    for (uint32_t i = map_hash(qpn); map->slots[i & map->mask]; i++) {
        struct qp *qp = map->slots[i & map->mask];
        if (qp->qpn == qpn) {
            lane->last_qp = qp;
            return qp;
        }
    }
    return NULL;
}

/* The peer has no QP numbered 'peer_qpn': tell those of ours that want it. */
static void
handle_no_qp(struct lane *lane, uint32_t peer_qpn, struct cq_poller *poller)
{
    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        struct qp *qp = lane->map.slots[i];
        if (qp && qp->peer_qpn == peer_qpn) {
            requester_no_qp(qp, poller);
        }
    }
    if (atomic_load_explicit(&lane->device->n_uds, memory_order_relaxed)) {
        ud_no_qp(lane, peer_qpn);
    }
}

/* Notes whether the message at the head of 'lane' is 'done', or stays there
 * although all of it is here.  Returns 'done'. */
static bool
hold_up(struct lane *lane, bool done)
{
    lane->held_up = !done;
    return done;
}

/* Handles one message.  Returns false if it has to stay where it is. */
static bool
lane_dispatch(struct lane *lane, const struct transport_rx *rx,
              struct cq_poller *poller)
{
    unsigned int op = chan_op(rx->hdr.w0);
    if (PV_UNLIKELY(op == CHAN_OP_NO_QP)) {
        handle_no_qp(lane, chan_qpn(rx->hdr.w0), poller);
        return true;
    }

    struct qp *qp = lane_lookup_qp(lane, chan_qpn(rx->hdr.w0));
    if (PV_UNLIKELY(!qp)) {
        return hold_up(lane, lane_unknown_qp(lane, rx, poller));
    }
    lane->unknown = false;
    if (PV_UNLIKELY(rx->taken && lane->partial_qp != qp)) {
        return true;            /* Begun by one that is gone, or was reset. */
    }

    bool done;
    if (op == CHAN_OP_ACK) {
        requester_handle_ack(qp, rx->hdr.w1, poller);
        return true;
    } else if (PV_UNLIKELY(op > CHAN_OP_ACK)) {
        if (op >= CHAN_OP_MOVE_ASK) {
            return hold_up(lane, lane_note_told(lane, rx));
        }
        done = requester_rd_handle(qp, rx, poller);
    } else {
        uint32_t acked = chan_acked(rx->hdr.w1);
        if (acked != qp->rqst.acked) {
            requester_acked(qp, acked, poller);
        }
        uint8_t state = atomic_load_explicit(&qp->state,
                                             memory_order_relaxed);
        if (PV_UNLIKELY(state == QPS_ERR || state < QPS_RTR)) {
            return hold_up(lane, lane_owe_no_qp(lane, qp->qpn));
        }
        done = responder_handle(qp, rx, poller);
    }
    if (PV_UNLIKELY(!done)) {
        lane->partial_qp = qp;
    }
    return done;
}

/* Sends the acknowledgements that are owed, as far as there is room, and
 * tells the peer what we have consumed.  'lane' is held. */
void
lane_flush(struct lane *lane)
{
    lane->flushed_heard = lane->n_heard;
    lane->owed_ns = 0;
    while (!list_is_empty(&lane->ack_list)) {
        struct list *node = lane->ack_list.next;
        responder_send_ack(LIST_ELEMENT(node, struct qp, resp.ack_node));
        if (lane->ack_list.next == node) {
            break;              /* No room. */
        }
    }
    while (lane->n_missing && list_is_empty(&lane->ack_list)
           && lane_send_no_qp(lane, lane->missing[lane->n_missing - 1])) {
        lane->n_missing--;
    }
    if (lane->transport) {
        lane->transport->ops->flush(lane->transport);
    }
}

/* Rings the peer if what we sent lies unread for some time. */
void
lane_check_stuck(struct lane *lane, uint64_t now_ns)
{
    struct transport_lane *t = lane->transport;

    if (!t || !t->ops->pending(t)) {
        lane->stuck_ns = 0;
        lane->ring_after_ns = RING_AFTER_NS;
    } else if (!lane->stuck_ns) {
        lane->stuck_ns = now_ns;
        lane->ring_after_ns = RING_AFTER_NS;    /* It was heard since. */
    } else if (now_ns - lane->stuck_ns > lane->ring_after_ns) {
        t->ops->ring(t);
        lane->stuck_ns = now_ns;
        if (lane->ring_after_ns < RING_AFTER_MAX_NS) {
            lane->ring_after_ns *= 2;
        }
    }
}

static void
lane_idle(struct lane *lane, struct cq_poller *poller)
{
    if (PV_UNLIKELY(lane->transport->due) && lane_stream_is_coming(lane)) {
        return;                 /* It is not idle. */
    }
    lane->idle_polls++;
    if (!poller && PV_UNLIKELY(volley_may_wait(&lane->volley))) {
        return;
    }
    if (!poller || lane->idle_polls == FLUSH_AFTER
        || (lane->idle_polls > FLUSH_AFTER
            && (!list_is_empty(&lane->ack_list) || lane->n_missing))) {
        lane_flush(lane);       /* Also what found no room before. */
    }
    if (!(lane->idle_polls % STUCK_EVERY)) {
        lane_check_stuck(lane, clock_now_ns());
    }
}

/* The transport says that nothing more comes, for 'error'.  Returns true if
 * the lane lives on: it waits for another stream. */
static bool
peek_failed(struct lane *lane, int error)
{
    bool over = error != EPROTO && error != EFAULT;

    if (error == EPROTO) {
        device_log(lane->device, "channel %"PRIu32": peer broke the "
                   "protocol, channel closed", lane->channel);
    }
    lane_stream_over(lane, error);
    if (!over) {
        lane_die(lane);
    }
    return over;
}

/* Sends what a visit of 'lane' gathered, and looks at its stream if the
 * background thread asked for that: it has left the lane to pollers. */
static inline void
end_visit(struct lane *lane)
{
    if (PV_UNLIKELY(atomic_load_explicit(&lane->stream.check_asked,
                                         memory_order_relaxed))
        && lane->transport) {
        lane_stream_unlist(lane);
        lane_stream_run_timers(lane, clock_now_ns());
    }
    lane_push(lane);
}

/* Serves 'lane', which the caller holds: takes incoming messages, sends what
 * waited for room, acknowledges.  Completions go to 'poller', if not NULL and
 * where they fit, and else to their CQs.
 *
 * Returns the number of messages taken and of QPs that sent something, 0 if
 * there was nothing. */
unsigned int
lane_progress(struct lane *lane, struct cq_poller *poller)
{
    struct transport_lane *t = lane->transport;
    struct transport_rx rx;
    unsigned int n = 0;

    if (PV_UNLIKELY(!t)) {
        return lane->offload ? lane->offload->progress(lane, poller) : 0;
    } else if (PV_UNLIKELY(lane_stream_is_over(lane))) {
        return 0;
    }
    lane->held_up = false;
    t->fresh = true;
    t->quiet = false;
    t->got = false;
    t->expected = 0;
    if (lane->n_one_way >= LANE_ONE_WAY && t->ops->expect_stream) {
        t->expected = lane->n_together;
        t->ops->expect_stream(t);
    }
    if (lane->ring && poller) {
        n = shortcut_receive(lane, poller, LANE_BATCH);
        rx.slots = 1;
    }
    while (n < LANE_BATCH && !(poller && poller->got == poller->n)) {
        int error = t->ops->peek(t, &rx);
        if (error) {
            if (PV_UNLIKELY(error != EAGAIN) && !peek_failed(lane, error)) {
                return n;
            }
            break;
        }
        if (lane->sent_last) {
            lane->sent_last = false;
            lane->n_one_way = 0;
            if (t->ops->expect_send) {
                t->ops->expect_send(t, &rx);
            }
        }
        if (!lane_dispatch(lane, &rx, poller)) {
            break;
        }
        t->ops->consume(t, &rx);
        atomic_store_explicit(&lane->next, t->next, memory_order_relaxed);
        n += chan_n_segments(rx.length);        /* A long one counts more. */
    }

    if (PV_UNLIKELY(t->next != atomic_load_explicit(&lane->next,
                                                    memory_order_relaxed))) {
        atomic_store_explicit(&lane->next, t->next, memory_order_relaxed);
    }
    unsigned int n_turns = 0;
    if (!list_is_empty(&lane->turns) && !turn_can_wait(lane, poller)) {
        if (PV_UNLIKELY(lane->n_missing)) {
            lane_flush(lane);   /* Turns would take all the room. */
        }
        n_turns = turn_run(lane, poller);
    }
    if (n) {
        lane_took(lane, n, n < LANE_BATCH
                           && !(poller && poller->got == poller->n));
        if (lane->ring && poller && n == 1) {
            atomic_store_explicit(&lane->more_slots, rx.slots - 1,
                                  memory_order_relaxed);
        }
    } else {
        lane_idle(lane, poller);
    }
    end_visit(lane);
    return n + n_turns;
}

/* Takes what has come on 'lane' by now, unless its head has to wait.  The
 * caller does not hold it, and others get it in between. */
void
lane_drain(struct lane *lane)
{
    bool more = true;

    for (int i = 0; more && i < LANE_DRAIN_ROUNDS; i++) {
        spin_lock(&lane->lock);
        uint32_t heard = lane->n_heard;
        if (lane->transport) {
            lane_progress(lane, NULL);
        }
        more = lane->n_heard != heard;
        lane_unlock(lane);
    }
    device_kick(lane->device);  /* It may sleep until all of that is there. */
}

/* The peer is gone, or must not be talked to any more.  'lane' is held.  What
 * QPs have outstanding fails; those with nothing to send stay as they are. */
void
lane_die(struct lane *lane)
{
    struct transport_lane *t = lane->transport;

    if (lane->offload) {
        lane->dead = true;
        lane->offload->die(lane);
    }
    if (!t) {
        return;
    }
    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        if (lane->map.slots[i]) {
            marks_read(lane->map.slots[i]);
        }
    }
    lane->dead = true;
    if (lane->stream.fd >= 0) {
        lane_stream_unlist(lane);
        lane->stream.fd = -1;
    }
    lane->bell = -1;
    lane_settle(lane);
    lane_set_transport(lane, NULL);
    ud_lane_died(lane);
    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        if (lane->map.slots[i]) {
            requester_mourn(lane->map.slots[i], NULL);
        }
    }
    t->ops->close(t);
}
