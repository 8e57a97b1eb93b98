/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/lane.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>

#include "base/clock.h"
#include "base/wrap.h"
#include "verbs/device-private.h"
#include "verbs/mr.h"
#include "verbs/qp.h"
#include "wire/chan-shm.h"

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
    *lane = (struct lane) { .device = device, .pace = &memcpy_pace };
    lane->stream = LANE_NO_STREAM;
    lane->polls = lane->n_heard = lane->flush_at
        = wrap_first_count(WRAP_STEPS);
    lane->bell = -1;
    volley_reset(&lane->volley);
    lane_forget_mrs(lane);
    spin_init(&lane->lock);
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
    lane->pacer.inner = NULL;
    if (transport) {
        lane->pace = transport->ops->pace ? transport->ops->pace
                                          : &memcpy_pace;
        lane->epoch++;
    }
    withdrawal_end_stream(&lane->withdrawal);
    lane->n_missing = 0;
    lane->may_lose = transport && transport->may_lose;
    atomic_store_explicit(&lane->next, transport ? transport->next : 0,
                          memory_order_relaxed);
}

/* Lets 'transport', to the same peer, stand in for that of 'lane', which stays
 * open.  The present stream carries no more messages.  The caller holds the
 * lane and the device's mutex. */
void
lane_swap_transport(struct lane *lane, struct transport_lane *transport)
{
    stream_set_remove(&lane->device->streams, lane);
    atomic_store(&lane->sleep.n_armings, 0);
    pacer_detach(lane);
    lane->transport = transport;
    lane->pace = transport->ops->pace;
    atomic_store(&lane->next, transport->next);
    pacer_attach(lane);
}

/* Has the progress thread serve 'lane'.  Returns true if the caller must wake
 * that thread with device_kick().  Needs no lock. */
bool
lane_hand_over(struct lane *lane, enum hand_over_cause cause)
{
    if (!server_is_program(lane_change_server(lane, SERVER_HAND_OVER))) {
        return false;
    }
    atomic_fetch_add_explicit(&lane->device->n_hand_overs[cause], 1,
                              memory_order_relaxed);
    return true;
}

/* A call ends with output on 'lane' that waits for the next one, or could
 * have.  A VM's poller is the library's own thread, which never stays away. */
void
lane_note_deferred(struct lane *lane)
{
    if (!lane->device->attach.is_vm) {
        atomic_store_explicit(&lane->deferred_ns, absence_begin(),
                              memory_order_relaxed);
    }
}

/* A QP of 'lane', which is held, waits for the ACK of a request that may be
 * unsignaled.  From now on every ACK wakes this end. */
void
lane_await_acks(struct lane *lane)
{
    struct transport_lane *t = lane->transport;

    if (t && PV_UNLIKELY(t->ignores_acks)) {
        t->ignores_acks = false;
        t->ops->set_asleep(t, true);
        device_kick(lane->device);
    }
}

/* Lets the background thread know, or no longer, when the peer of 'lane',
 * which is held, rings; in any case, when it hangs up. */
void
lane_watch_bell(struct device *device, struct lane *lane, bool watch)
{
    if (lane->bell >= 0 && lane->bell_watched != watch) {
        struct epoll_event event = { .events = watch ? EPOLLIN : 0,
                                     .data.ptr = lane->owner };
        epoll_ctl(device->epoll_fd, EPOLL_CTL_MOD, lane->bell, &event);
        lane->bell_watched = watch;
    }
}

/* Takes the stream of 'lane', which is held, out of the background thread's
 * epoll set, until that sleeps over it again.  While it is there the kernel
 * tells epoll of each packet, even if no event is wanted. */
void
lane_stream_unlist(struct lane *lane)
{
    if (lane->stream.listed) {
        device_unwatch(lane->device, lane->stream.fd);
        lane->stream.listed = false;
    }
}

/* Closes the transport of 'lane', which is held, and marks the lane dead. */
void
lane_close(struct lane *lane)
{
    struct transport_lane *t = lane->transport;

    lane->dead = true;
    if (lane->stream.fd >= 0) {
        stream_set_remove(&lane->device->streams, lane);
        lane_stream_unlist(lane);
        lane->stream.fd = -1;
    }
    lane->bell = -1;
    lane_settle(lane);
    lane_set_transport(lane, NULL);
    if (t) {
        t->ops->close(t);
    }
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

/* Empties the cache of regions of 'lane', which is held. */
void
lane_forget_mrs(struct lane *lane)
{
    for (size_t i = 0; i < LANE_N_MRS; i++) {
        lane->mrs[i] = &mr_none;
    }
}

static void
map_insert(struct lane_map *map, struct qp *qp)
{
    uint32_t i = lane_map_hash(qp->qpn);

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
    struct lane_missing *missing = realloc(lane->missing,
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
        qp->engine->enter_lane(qp);
        if (lane->bypass) {
            lane->bypass->update(lane, qp, true);
        }
    }
    return error;
}

/* Removes the mark of 'qp' from the memory of 'lane', which the QP leaves.
 * Its next connection may use the same PSNs. */
static void
marks_leave_lane(struct lane *lane, const struct qp *qp)
{
    if (lane->ring) {
        _Atomic uint64_t *word
            = &lane->ring->rx->marks[qp->qpn % CHAN_N_MARKS];

        if (mark_qpn(atomic_load_explicit(word, memory_order_relaxed))
            == qp->qpn) {
            /* Release: pairs with the acquire in marks_read(), whose caller
             * then finds the QP's last ACK in the ring. */
            atomic_store_explicit(word, 0, memory_order_release);
        }
    }
}

/* Takes 'qp' out of 'lane', which the caller holds.  No-op if it is not in
 * it. */
void
lane_remove_qp(struct lane *lane, struct qp *qp)
{
    struct lane_map *map = &lane->map;
    uint32_t i = lane_map_hash(qp->qpn) & map->mask;

    lane_reclaim(lane, qp);     /* Its buffers may be used again. */
    turn_leave(&qp->sq.turn);
    lane_note_gone(lane, qp->qpn);
    qp->engine->leave_lane(qp, lane);
    if (lane->bypass) {
        lane->bypass->update(lane, qp, false);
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
        uint32_t home = lane_map_hash(map->slots[i]->qpn) & map->mask;
        if (((i - home) & map->mask) >= ((i - gap) & map->mask)) {
            map->slots[gap] = map->slots[i];
            gap = i;
        }
    }
    map->slots[gap] = NULL;
}

/* Has a QP numbered 'qpn' left 'lane' lately? */
bool
lane_is_gone(const struct lane *lane, uint32_t qpn)
{
    const struct lane_gone *gone = &lane->gone;

    for (size_t i = 0; i < sizeof gone->qpns / sizeof gone->qpns[0]; i++) {
        if (gone->qpns[i] == qpn) {
            return true;
        }
    }
    return false;
}

/* Notes that one has, or that there is none. */
void
lane_note_gone(struct lane *lane, uint32_t qpn)
{
    struct lane_gone *gone = &lane->gone;

    if (!lane_is_gone(lane, qpn)) {
        gone->qpns[gone->next++ % (sizeof gone->qpns / sizeof gone->qpns[0])]
            = qpn;
    }
}

/* Tells the peer, which may wait for answers, that our QP 'qpn' is of no use
 * to it in 'binding' (0: in any).  Returns false if there is no room. */
bool
lane_send_no_qp(struct lane *lane, uint32_t qpn, uint8_t binding)
{
    struct chan_hdr hdr = {
        .w0 = chan_w0(CHAN_OP_NO_QP, 0, CHAN_FIRST | CHAN_LAST, qpn),
        .w1 = chan_w1(0, binding, 0),
    };
    return !lane_send(lane, NULL, hdr, NULL, 0, NULL, 0);
}

/* Tells the peer that its target 'qpn' does not take requests; where there is
 * no room for that, later: a message must not wait for room in the other
 * direction, or two ends whose rings are full would wait for each other.  What
 * the peer is owed from before, a NAK of that target perhaps, goes first.
 * Returns false if too many targets wait, never for a QP of 'lane'. */
bool
lane_owe_no_qp(struct lane *lane, uint32_t qpn, uint8_t binding)
{
    for (uint32_t i = 0; i < lane->n_missing; i++) {
        if (lane->missing[i].qpn == qpn) {
            if (lane->missing[i].binding != binding) {
                lane->missing[i].binding = 0;   /* A QP has one entry. */
            }
            return true;
        }
    }
    if (!lane->n_missing && list_is_empty(&lane->ack_list)
        && lane_send_no_qp(lane, qpn, binding)) {
        return true;
    }
    if (lane->n_missing + lane->map.n > lane->map.mask
        && !lane_lookup_qp(lane, qpn)) {
        return false;
    }
    lane->missing[lane->n_missing++] = (struct lane_missing) { qpn, binding };
    return true;
}

/* Its address stands for this thread. */
static __thread uint64_t self;

/* Returns the user that the calling thread is. */
spread_user
spread_self(void)
{
    return (spread_user) &self;
}

/* The caller found 'lane' taken when it wanted it for the QP or CQ whose user
 * '*userp' is. */
void
spread_note_miss(struct lane *lane, _Atomic spread_user *userp)
{
    struct spread_lane *s = &lane->spread;
    spread_user me = spread_self();
    spread_user user = atomic_load_explicit(userp, memory_order_relaxed);

    if (atomic_load_explicit(&s->background, memory_order_relaxed)
        || atomic_load_explicit(&lane->device->controlling,
                                memory_order_relaxed)) {
        return;                 /* It is nobody who could be elsewhere. */
    }
    if (user != me) {
        atomic_store_explicit(userp, user ? SPREAD_MANY : me,
                              memory_order_relaxed);
    }
    /* Threads may lose each other's counts. */
    atomic_store_explicit(&s->n_misses,
                          atomic_load_explicit(&s->n_misses,
                                               memory_order_relaxed) + 1,
                          memory_order_relaxed);
}
