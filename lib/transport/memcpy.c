/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The memcpy path: rings and pools in memory that two processes share.
 *
 * See wire/chan-shm.h for the layout, and
 * Documentation/topics/shared-memory.rst for the reasons. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/pages.h"
#include "base/syscalls.h"
#include "base/wrap.h"
#include "transport/ring.h"

/* How much may be consumed before the producer is told. */
#define PUBLISH_SLOTS 64
#define PUBLISHES_PER_POOL 16

/* The part of a pool that stays in memory while a lane is idle. */
#define KEPT_SIZE (32 * 1024)
#define KEPT_GRANULES (KEPT_SIZE / CHAN_POOL_GRANULE)

/* ACKs without a doorbell must leave room for a message that has one. */
#define MAX_UNREAD_SLOTS (CHAN_N_SLOTS / 8)

/* Beyond so much payload, the peer had better copy while we do. */
#define MAX_HELD_SIZE (32 * 1024)

_Static_assert(CHAN_SMALL_POOL_SIZE >= 2 * CHAN_MAX_SEGMENT, "small pool");

/* Where a pool payload lies; follows the extension in the head's body. */
struct pool_ref {
    uint32_t start;             /* Granule in the pool. */
    uint32_t end;               /* Producer's free-running count after it. */
};

static struct ring_end *
ring_cast(struct transport_lane *lane)
{
    return (struct ring_end *) (void *) lane;
}

/* Rings the peer.  A full doorbell is as good as a rung one. */
static void
memcpy_ring(struct transport_lane *lane_)
{
    struct ring_end *lane = ring_cast(lane_);

    if (lane->local) {
        uint64_t one = 1;
        ssize_t n = sys_write(lane->doorbell, &one, sizeof one);
        (void) n;
    } else {
        sys_send(lane->doorbell, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
}

/* Returns the number of slots written. */
static uint32_t
tx_head(const struct ring_end *lane)
{
    return lane->tx_lap + (uint32_t) (lane->tx_slot - lane->tx->ring);
}

/* Learns from the consumer how far it is.  What it says is believed only as
 * far as it can harm the consumer alone: a nonsensical count makes the ring
 * look full, and frees nothing of the pool. */
static void
read_consumed(struct ring_end *lane)
{
    /* Acquire: pairs with memcpy_flush(); the consumer has read what it
     * frees. */
    uint64_t word = atomic_load_explicit(&lane->tx->consumed,
                                         memory_order_acquire);
    uint32_t n_freed = (uint32_t) (word >> 32) - lane->pool_consumed;

    lane->consumed = word;
    if (n_freed <= lane->pool_head - lane->pool_consumed) {
        lane->pool_consumed += n_freed;
    }
}

/* Returns the number of slots that are not known to be consumed. */
static uint32_t
n_used(const struct ring_end *lane)
{
    return tx_head(lane) - lane->consumed;
}

/* Returns true if the message just published can wait for the next one that
 * wakes the peer.  Only one may, unless the peer signals in time: one that
 * signals nothing and never polls needs these ACKs to empty its send queue. */
static bool
may_lie_unread(struct ring_end *lane, uint32_t peer_asleep)
{
    enum transport_ack ack = lane->up.ack;

    if (ack == TRANSPORT_ACK_URGENT
        || (ack != TRANSPORT_ACK_EARLY
            && !(peer_asleep & CHAN_ASLEEP_NO_ACKS))) {
        return false;
    }
    read_consumed(lane);
    return ack == TRANSPORT_ACK_EARLY || peer_asleep & CHAN_ASLEEP_SIGNALS
           ? n_used(lane) <= MAX_UNREAD_SLOTS
           : ack == TRANSPORT_ACK_ONE_IDLE
             && (!lane->has_spared_bell || n_used(lane) <= 1);
}

/* Rings the peer, which has asked for it. */
void
ring_wake(struct ring_end *lane)
{
    _Atomic uint32_t *word = &lane->tx->asleep;
    uint32_t peer_asleep = atomic_load_explicit(word, memory_order_relaxed);

    lane->has_spared_bell = may_lie_unread(lane, peer_asleep);
    if (lane->has_spared_bell && lane->up.ack == TRANSPORT_ACK_EARLY) {
        lane->awaits_answer = true;
    } else if (lane->has_spared_bell) {
        lane->rung_at = tx_head(lane);
    } else if (lane->holds_bell && lane->held_size <= MAX_HELD_SIZE) {
        lane->owes_bell = true;
    } else {
        bool is_last = (peer_asleep & CHAN_ASLEEP_COUNT) != 2;

        atomic_store_explicit(word, is_last ? 0 : peer_asleep - 1,
                              memory_order_relaxed);
        lane->rung_at = tx_head(lane);
        lane->owes_bell = lane->awaits_answer = false;
        memcpy_ring(&lane->up);
    }
}

/* The messages until ring_release_bell() share one doorbell.  A peer that is
 * woken by the first could take this processor, and sleep again for each. */
void
ring_hold_bell(struct ring_end *lane)
{
    lane->holds_bell = true;
    lane->held_size = 0;
}

void
ring_release_bell(struct ring_end *lane)
{
    lane->holds_bell = false;
    if (lane->owes_bell && ring_peer_sleeps(lane)) {
        ring_wake(lane);
    }
    lane->owes_bell = false;
}

/* Returns true if the peer needs no further doorbell for what was sent. */
bool
ring_has_woken(const struct ring_end *lane)
{
    return lane->rung_at == tx_head(lane);
}

/* Starts a new lap if it is due, and sets the producer's limit.  Returns
 * whether 'n' slots are free. */
static PV_NOINLINE bool
tx_update(struct ring_end *lane, uint32_t n)
{
    struct chan_slot *end = lane->tx->ring + CHAN_N_SLOTS;

    if (lane->tx_slot >= end) {
        lane->tx_slot -= CHAN_N_SLOTS;
        lane->tx_lap += CHAN_N_SLOTS;
        lane->tx_phase ^= RING_PHASE;
    }
    if (n_used(lane) > CHAN_N_SLOTS - n) {
        read_consumed(lane);
    }
    uint32_t room = n_used(lane) < CHAN_N_SLOTS ? CHAN_N_SLOTS - n_used(lane)
                                                : 0;
    lane->tx_limit = room < end - lane->tx_slot ? lane->tx_slot + room : end;
    return room >= n;
}

static inline bool
has_room(struct ring_end *lane, uint32_t n)
{
    return PV_LIKELY(lane->tx_slot + n <= lane->tx_limit)
           || tx_update(lane, n);
}

/* The part of ring_fill() for a body with continuations. */
struct chan_slot *
ring_spread(struct chan_slot *head, size_t ext_size, const uint8_t *src,
            size_t size, uint64_t phase)
{
    const uint8_t *p = src + CHAN_HEAD_BODY - ext_size;
    const uint8_t *end = src + size;
    struct chan_slot *slot = head + 1;

#pragma GCC unroll 4
    for (int i = 0; i < RING_MAX_CONT; i++) {
        prefetch_write(slot + RING_OWN_AHEAD);
        atomic_store_explicit(&slot->w0, phase, memory_order_relaxed);
        if (i == RING_MAX_CONT - 1 || end - p <= CHAN_CONT_BODY) {
            break;
        }
        memcpy((uint8_t *) slot++ + sizeof slot->w0, p, CHAN_CONT_BODY);
        p += CHAN_CONT_BODY;
    }
    copy_small((uint8_t *) slot + sizeof slot->w0, p, end - p);

    /* The peer polls the first slot and so takes its line away.  It is written
     * last, in one burst. */
    if (PV_LIKELY(!ext_size)) {
        memcpy(head->body, src, CHAN_HEAD_BODY);
    } else {
        copy_small(head->body + ext_size, src, CHAN_HEAD_BODY - ext_size);
    }
    return slot + 1;
}

/* Sends a message whose body has at most RING_MAX_BODY bytes.  It may be in
 * any number of pieces, and its slots may wrap around. */
static int
send_slots(struct ring_end *lane, struct chan_hdr hdr,
           const void *ext, uint32_t ext_size,
           const struct transport_iov *iov, size_t n_iov, uint32_t length)
{
    uint32_t n = ring_n_slots(ext_size + length);
    uint8_t body[RING_MAX_BODY + CHAN_CONT_BODY] = { 0 };
    size_t size = ext_size;

    if (!has_room(lane, n)) {
        return EAGAIN;
    }
    copy_small(body, ext, ext_size);
    for (size_t i = 0; i < n_iov; size += iov[i++].size) {
        memcpy(body + size, iov[i].base, iov[i].size);
    }
    for (uint32_t i = 1; i < n; i++) {
        size_t index = lane->tx_slot - lane->tx->ring + i;
        struct chan_slot *slot = &lane->tx->ring[index % CHAN_N_SLOTS];

        atomic_store_explicit(&slot->w0, lane->tx_phase
                                         ^ index / CHAN_N_SLOTS * RING_PHASE,
                              memory_order_relaxed);
        memcpy((uint8_t *) slot + sizeof slot->w0,
               body + CHAN_HEAD_BODY + (i - 1) * CHAN_CONT_BODY,
               CHAN_CONT_BODY);
    }
    memcpy(lane->tx_slot->body, body, CHAN_HEAD_BODY);
    ring_publish(lane, lane->tx_slot, lane->tx_slot + n, hdr);
    return 0;
}

static bool
pool_is_empty(struct ring_end *lane)
{
    if (lane->pool_consumed != lane->pool_head) {
        read_consumed(lane);
    }
    return lane->pool_consumed == lane->pool_head;
}

/* A payload lies beyond KEPT_SIZE. */
static void
note_excess(struct ring_end *lane)
{
    lane->has_used_excess = true;
    if (PV_UNLIKELY(!lane->up.has_excess)) {
        lane->up.has_excess = true;
        if (lane->up.kick_fd) {
            sys_write(lane->up.kick_fd, &(uint64_t) { 1 }, sizeof(uint64_t));
        }
    }
}

static void
memcpy_trim(struct transport_lane *lane_)
{
    struct ring_end *lane = ring_cast(lane_);
    uint8_t *pool = lane->tx->pool;

    if (!lane->has_used_excess && pool_is_empty(lane)) {
        pages_release(pool + KEPT_SIZE,
                      pool + (size_t) lane->n_granules * CHAN_POOL_GRANULE,
                      MADV_REMOVE);
        lane->up.has_excess = false;
    }
    lane->has_used_excess = false;
}

/* Takes 'n' contiguous granules.  Returns 0 and the first in '*startp', or
 * EAGAIN. */
static int
pool_alloc(struct ring_end *lane, uint32_t n, uint32_t *startp)
{
    uint32_t size = lane->n_granules;
    uint32_t start = lane->pool_head & (size - 1);

    /* An empty pool starts again, so that single messages touch few pages. */
    if (start && start + n > KEPT_GRANULES && pool_is_empty(lane)) {
        lane->pool_consumed = lane->pool_head += size - start;
        start = 0;
    }

    uint32_t skip = start + n > size ? size - start : 0;
    for (int try = 0; ; try++) {
        uint32_t used = lane->pool_head - lane->pool_consumed;
        if (used <= size && size - used >= skip + n) {
            break;
        }
        if (try) {
            return EAGAIN;
        }
        read_consumed(lane);
    }
    lane->pool_head += skip + n;
    *startp = skip ? 0 : start;
    if (*startp + n > KEPT_GRANULES) {
        note_excess(lane);
    }
    return 0;
}

static int
send_pool(struct ring_end *lane, struct chan_hdr hdr,
          const void *ext, uint32_t ext_size,
          const struct transport_iov *iov, size_t n_iov, uint32_t length)
{
    if (!has_room(lane, 1)) {
        return EAGAIN;
    }

    struct pool_ref ref;
    int error = pool_alloc(lane, (length + CHAN_POOL_GRANULE - 1)
                                 / CHAN_POOL_GRANULE, &ref.start);
    if (error) {
        return error;
    }
    ref.end = lane->pool_head;
    lane->held_size += length;

    uint8_t *p = lane->tx->pool + (size_t) ref.start * CHAN_POOL_GRANULE;
    for (size_t i = 0; i < n_iov; i++) {
        copy_to_reader(p, iov[i].base, iov[i].size);
        p += iov[i].size;
    }

    struct chan_slot *slot = lane->tx_slot;
    if (ext_size) {
        memcpy(slot->body, ext, ext_size);
    }
    memcpy(slot->body + ext_size, &ref, sizeof ref);
    hdr.w0 |= (uint64_t) CHAN_POOL << 24;
    ring_publish(lane, slot, slot + 1, hdr);
    return 0;
}

static int
memcpy_send(struct transport_lane *lane_, struct chan_hdr hdr,
            const void *ext, uint32_t ext_size,
            const struct transport_iov *iov, size_t n_iov, uint32_t length)
{
    return (ext_size + length <= RING_MAX_BODY ? send_slots : send_pool)(
        ring_cast(lane_), hdr, ext, ext_size, iov, n_iov, length);
}

static int
memcpy_peek(struct transport_lane *lane_, struct transport_rx *rx)
{
    const struct ring_end *lane = ring_cast(lane_);
    struct pool_ref ref;
    uint64_t w0 = 0;

    if (!ring_look(lane, &w0)) {
        return EAGAIN;
    }
    bool fits = ring_parse(ring_rx_slot(lane), w0,
                           chan_ext_size(chan_op(w0), chan_flags(w0)), rx);
    if (!(chan_flags(w0) & CHAN_POOL)) {
        return fits ? 0 : EPROTO;
    }
    copy_once(&ref, rx->payload, sizeof ref);
    if (rx->length > CHAN_MAX_SEGMENT || ref.start >= lane->n_granules
        || rx->length > (lane->n_granules - ref.start) * CHAN_POOL_GRANULE) {
        return EPROTO;
    }
    rx->n_direct = 0;
    rx->payload = lane->rx->pool + (size_t) ref.start * CHAN_POOL_GRANULE;
    rx->slots = 1;
    rx->pool_end = ref.end;
    return 0;
}

/* Copies a payload of 'size' bytes from adjacent slots to 'dst'.  The 'first'
 * < 'size' bytes are at 'src', the end of the first slot. */
void
ring_collect(uint8_t *dst, const uint8_t *src, size_t first, size_t size)
{
    const uint8_t *end = dst + size;

    if (PV_LIKELY(first == CHAN_HEAD_BODY)) {
        memcpy(dst, src, CHAN_HEAD_BODY);
    } else {
        copy_small(dst, src, first);
    }
    src += first + CHAN_SLOT_SIZE - CHAN_CONT_BODY;
    dst += first;
#pragma GCC unroll 4
    for (int i = 1; i < RING_MAX_CONT; i++) {
        if (end - dst <= CHAN_CONT_BODY) {
            break;
        }
        memcpy(dst, src, CHAN_CONT_BODY);
        dst += CHAN_CONT_BODY;
        src += CHAN_SLOT_SIZE;
    }
    copy_small(dst, src, end - dst);
}

static uint32_t
memcpy_copy(struct transport_lane *lane_, const struct transport_rx *rx,
            uint32_t offset, void *dst, uint32_t size)
{
    const struct chan_slot *ring = ring_cast(lane_)->rx->ring;
    size_t index = ring_rx_slot(ring_cast(lane_)) - ring;
    const uint8_t *src = rx->payload;
    uint32_t here = rx->n_direct;

    if (chan_flags(rx->hdr.w0) & CHAN_POOL) {
        copy_large(dst, src + offset, size);
        return size;
    }
    for (uint32_t done = 0; done < size; here = CHAN_CONT_BODY) {
        uint32_t skip = offset < here ? offset : here;
        uint32_t n = size - done < here - skip ? size - done : here - skip;

        copy_small((uint8_t *) dst + done, src + skip, n);
        offset -= skip;
        done += n;
        src = (const uint8_t *) &ring[++index % CHAN_N_SLOTS].w1;
    }
    return size;
}

/* Returns the number of slots consumed. */
static uint32_t
rx_tail(const struct ring_end *lane)
{
    return lane->rx_lap + (uint32_t) (ring_rx_slot(lane) - lane->rx->ring);
}

static void
memcpy_flush(struct transport_lane *lane_)
{
    struct ring_end *lane = ring_cast(lane_);

    if (lane->published != rx_tail(lane)) {
        lane->published = rx_tail(lane);
        lane->pool_published = lane->pool_tail;
        /* Release: pairs with the acquire in read_consumed(). */
        atomic_store_explicit(&lane->rx->consumed,
                              (uint64_t) lane->pool_tail << 32
                              | lane->published, memory_order_release);
    }
}

/* The part of ring_advance() at the consumer's limit. */
void
ring_rx_update(struct ring_end *lane)
{
    if (ring_rx_slot(lane) >= lane->rx->ring + CHAN_N_SLOTS) {
        lane->up.next = (lane->up.next - sizeof lane->rx->ring) ^ 1;
        lane->rx_lap += CHAN_N_SLOTS;
    }
    if (rx_tail(lane) - lane->published >= PUBLISH_SLOTS
        || lane->pool_tail - lane->pool_published
           >= lane->n_granules / PUBLISHES_PER_POOL) {
        memcpy_flush(&lane->up);
    }
    uint32_t limit = lane->published + PUBLISH_SLOTS - lane->rx_lap;
    lane->rx_limit = (uintptr_t) (lane->rx->ring
                                  + (limit < CHAN_N_SLOTS ? limit
                                                          : CHAN_N_SLOTS));
}

static void
memcpy_consume(struct transport_lane *lane_, const struct transport_rx *rx)
{
    struct ring_end *lane = ring_cast(lane_);

    if (chan_flags(rx->hdr.w0) & CHAN_POOL) {
        lane->pool_tail = rx->pool_end;
        lane->rx_limit = 0;
    }
    ring_advance(lane, rx->slots);
}

static bool
memcpy_pending(struct transport_lane *lane_)
{
    struct ring_end *lane = ring_cast(lane_);

    if (n_used(lane)) {
        read_consumed(lane);
    }
    return n_used(lane);
}

static void
memcpy_set_asleep(struct transport_lane *lane_, bool asleep)
{
    struct ring_end *lane = ring_cast(lane_);

    /* A second doorbell keeps the request standing over the next message. */
    uint32_t count = lane_->is_guarded ? 2 : 1;
    uint32_t flag = lane_->ignores_acks ? CHAN_ASLEEP_NO_ACKS : 0;
    uint32_t signals = lane_->signals_in_time ? CHAN_ASLEEP_SIGNALS : 0;
    uint32_t old = atomic_exchange(&lane->rx->asleep,
                                   asleep ? count | flag | signals : 0);

    if (!old || (old & CHAN_ASLEEP_NO_ACKS) > flag) {
        lane_->is_guarded = false;
    }
    /* The caller looks at the ring after this; the flag must be out first. */
    atomic_thread_fence(memory_order_seq_cst);
}

static void
memcpy_close(struct transport_lane *lane_)
{
    struct ring_end *lane = ring_cast(lane_);

    /* Others may be looking whether a message has come. */
    mmap(lane->shm, CHAN_SHM_SIZE, PROT_READ,
         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED, -1, 0);
    if (lane->owns_doorbell && lane->doorbell >= 0) {
        sys_close(lane->doorbell);
    }
    free(lane);
}

const struct transport_pace memcpy_pace = {
    .polled_ms = 4, .turns = 4,
};

static const struct transport_ops memcpy_ops = {
    .name = "memcpy",
    .pace = &memcpy_pace,
    .max_segment = CHAN_MAX_SEGMENT,
    .send = memcpy_send,
    .peek = memcpy_peek,
    .copy = memcpy_copy,
    .consume = memcpy_consume,
    .flush = memcpy_flush,
    .pending = memcpy_pending,
    .set_asleep = memcpy_set_asleep,
    .ring = memcpy_ring,
    .trim = memcpy_trim,
    .close = memcpy_close,
};

static void
start_counts(struct ring_end *lane)
{
    uint32_t slots = wrap_first_count(CHAN_N_SLOTS);
    uint32_t granules = wrap_first_count(CHAN_POOL_GRANULES);

    lane->tx_lap = lane->consumed = lane->rung_at = slots;
    lane->rx_lap = lane->published = slots;
    lane->pool_head = lane->pool_consumed = granules;
    lane->pool_tail = lane->pool_published = granules;
    if (slots) {
        atomic_compare_exchange_strong(&lane->tx->consumed, &(uint64_t) { 0 },
                                       (uint64_t) granules << 32 | slots);
    }
}

/* Opens the 'side' (0 or 1) of a channel whose memory, 'size' bytes, is
 * 'shm_fd' (not taken; -1 for private memory of this process).  'flags' says
 * who the peer is: see enum memcpy_flags.  'doorbell_fd' becomes the lane's,
 * on success only: a connected Unix stream; with MEMCPY_LOCAL an eventfd.
 * The memory is mapped at 'va', CHAN_SHM_SIZE bytes of address space that the
 * caller owns and that stay readable after close().
 *
 * Returns 0, EINVAL for a wrong 'size', or what mmap() and malloc() say. */
int
memcpy_lane_open(int shm_fd, uint64_t size, unsigned int side,
                 unsigned int flags, int doorbell_fd, void *va,
                 struct transport_lane **lanep)
{
    *lanep = NULL;
    if ((size != CHAN_SHM_SIZE && size != CHAN_SMALL_SHM_SIZE) || side > 1) {
        return EINVAL;
    }

    /* In cache lines of its own: another lane is another thread's. */
    struct ring_end *lane = aligned_alloc(64, (sizeof *lane + 63) / 64 * 64);
    if (!lane) {
        return ENOMEM;
    }
    *lane = (struct ring_end) { .up.ops = &memcpy_ops };
    void *p = mmap(va, size, PROT_READ | PROT_WRITE,
                   MAP_SHARED | MAP_FIXED | (shm_fd < 0 ? MAP_ANONYMOUS : 0),
                   shm_fd, 0);
    if (p == MAP_FAILED) {
        int error = errno;
        free(lane);
        return error;
    }
    lane->shm = p;
    lane->n_granules = (size / 2 - offsetof(struct chan_dir, pool))
                       / CHAN_POOL_GRANULE;
    lane->tx = (void *) (lane->shm + side * size / 2);
    lane->rx = flags & MEMCPY_SELF ? lane->tx
                                   : (void *) (lane->shm + !side * size / 2);
    lane->tx_slot = lane->tx_limit = lane->tx->ring;
    lane->tx_phase = RING_PHASE;
    start_counts(lane);
    lane->doorbell = doorbell_fd;
    lane->owns_doorbell = !(flags & MEMCPY_BORROWS);
    lane->local = flags & MEMCPY_LOCAL;
    lane->up.ring = lane;
    lane->up.next = (uintptr_t) lane->rx->ring | 1;
    *lanep = &lane->up;
    return 0;
}
