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

#include "base/syscalls.h"
#include "transport/ring.h"

/* Bodies up to this many bytes go through slots, longer ones through the
 * pool. */
#define MAX_CONT 4
#define MAX_SLOT_BODY (CHAN_HEAD_BODY + MAX_CONT * CHAN_CONT_BODY)

/* How much may be consumed before the producer is told. */
#define PUBLISH_GRANULES (64u * 1024 / CHAN_POOL_GRANULE)

/* Where a pool payload lies; follows the extension in the head's body. */
struct pool_ref {
    uint32_t start;             /* Granule, < CHAN_POOL_GRANULES. */
    uint32_t end;               /* Producer's free-running count after it. */
};

struct memcpy_lane {
    struct transport_lane up;

    struct ring_end ring;

    /* Producer. */
    uint32_t pool_head;         /* Granules taken, free-running. */
    uint32_t pool_consumed;     /* Granules known to be consumed. */

    /* Consumer. */
    uint32_t pool_tail;         /* Granules consumed, free-running... */
    uint32_t pool_published;    /* ...as the producer was told last. */

    /* Immutable. */
    bool owns_doorbell;
    int doorbell;               /* A Unix stream, or, 'local', an
                                 * eventfd. */
    bool local;
    struct chan_shm *shm;
};

static struct memcpy_lane *
memcpy_lane_cast(struct transport_lane *lane)
{
    return (struct memcpy_lane *) (void *) lane;
}

static inline uint32_t
slots_for(uint32_t body)
{
    return body <= CHAN_HEAD_BODY
           ? 1 : 1 + (body - CHAN_HEAD_BODY + CHAN_CONT_BODY - 1)
                     / CHAN_CONT_BODY;
}

/* Rings the peer.  A full doorbell is as good as a rung one. */
static void
memcpy_ring(struct transport_lane *lane_)
{
    struct memcpy_lane *lane = memcpy_lane_cast(lane_);

    if (lane->local) {
        uint64_t one = 1;
        ssize_t n = sys_write(lane->doorbell, &one, sizeof one);
        (void) n;
    } else {
        sys_send(lane->doorbell, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
}

/* Learns from the consumer how far it is.  What it says is believed only as
 * far as it can harm the consumer alone: a nonsensical count makes the ring
 * look full. */
static void
read_consumed(struct memcpy_lane *lane)
{
    /* Acquire: pairs with publish(); the consumer has read what it frees. */
    uint64_t word = atomic_load_explicit(&lane->ring.tx->consumed,
                                         memory_order_acquire);
    lane->ring.consumed = word;
    lane->pool_consumed = word >> 32;
}

/* As ring_publish(), and rings the peer if need be. */
static inline void
publish_slots(struct memcpy_lane *lane, struct chan_hdr hdr, uint32_t n)
{
    if (PV_UNLIKELY(ring_publish(&lane->ring, hdr, n))) {
        memcpy_ring(&lane->up);
    }
}

/* Writes bytes into the body of a message: into the head slot, then the
 * continuations. */
struct slot_writer {
    struct chan_dir *dir;
    uint32_t index;             /* Slot being written. */
    uint8_t *p;
    uint32_t room;              /* Left in it. */
};

static void
slot_write(struct slot_writer *w, const uint8_t *src, size_t size)
{
    while (size) {
        if (!w->room) {
            struct chan_slot *slot = ring_slot(w->dir, ++w->index);
            atomic_store_explicit(&slot->w0, ring_phase(w->index),
                                  memory_order_relaxed);
            w->p = (uint8_t *) &slot->w1;
            w->room = CHAN_CONT_BODY;
        }
        size_t n = size < w->room ? size : w->room;
        copy_small(w->p, src, n);
        w->p += n;
        w->room -= n;
        src += n;
        size -= n;
    }
}

static int
send_slots(struct memcpy_lane *lane, struct chan_hdr hdr,
           const void *ext, uint32_t ext_size,
           const struct transport_iov *iov, size_t n_iov, uint32_t length)
{
    uint32_t n = slots_for(ext_size + length);
    if (PV_UNLIKELY(!ring_has_room(&lane->ring, n))) {
        read_consumed(lane);
        if (!ring_has_room(&lane->ring, n)) {
            return EAGAIN;
        }
    }

    /* The peer looks at the first slot again and again, and so takes it away
     * from us: what is in it is written last, in one go. */
    uint8_t head[CHAN_HEAD_BODY] = { 0 };
    struct slot_writer w = { lane->ring.tx, lane->ring.head, head,
                             sizeof head };
    slot_write(&w, ext, ext_size);
    for (size_t i = 0; i < n_iov; i++) {
        slot_write(&w, iov[i].base, iov[i].size);
    }
    memcpy(ring_slot(lane->ring.tx, lane->ring.head)->body, head, sizeof head);
    publish_slots(lane, hdr, n);
    return 0;
}

/* Takes 'n' contiguous granules.  Returns 0 and the first in '*startp', or
 * EAGAIN. */
static int
pool_alloc(struct memcpy_lane *lane, uint32_t n, uint32_t *startp)
{
    uint32_t start = lane->pool_head & (CHAN_POOL_GRANULES - 1);
    uint32_t skip = start + n > CHAN_POOL_GRANULES
                    ? CHAN_POOL_GRANULES - start : 0;

    for (int try = 0; ; try++) {
        uint32_t used = lane->pool_head - lane->pool_consumed;
        if (used <= CHAN_POOL_GRANULES
            && CHAN_POOL_GRANULES - used >= skip + n) {
            break;
        }
        if (try) {
            return EAGAIN;
        }
        read_consumed(lane);
    }
    lane->pool_head += skip + n;
    *startp = skip ? 0 : start;
    return 0;
}

static int
send_pool(struct memcpy_lane *lane, struct chan_hdr hdr,
          const void *ext, uint32_t ext_size,
          const struct transport_iov *iov, size_t n_iov, uint32_t length)
{
    if (!ring_has_room(&lane->ring, 1)) {
        read_consumed(lane);
        if (!ring_has_room(&lane->ring, 1)) {
            return EAGAIN;
        }
    }

    struct pool_ref ref;
    int error = pool_alloc(lane, (length + CHAN_POOL_GRANULE - 1)
                                 / CHAN_POOL_GRANULE, &ref.start);
    if (error) {
        return error;
    }
    ref.end = lane->pool_head;

    uint8_t *p = lane->ring.tx->pool + (size_t) ref.start * CHAN_POOL_GRANULE;
    for (size_t i = 0; i < n_iov; i++) {
        copy_to_reader(p, iov[i].base, iov[i].size);
        p += iov[i].size;
    }

    struct chan_slot *slot = ring_slot(lane->ring.tx, lane->ring.head);
    if (ext_size) {
        memcpy(slot->body, ext, ext_size);
    }
    memcpy(slot->body + ext_size, &ref, sizeof ref);
    hdr.w0 |= (uint64_t) CHAN_POOL << 24;
    publish_slots(lane, hdr, 1);
    return 0;
}

static int
memcpy_send(struct transport_lane *lane_, struct chan_hdr hdr,
            const void *ext, uint32_t ext_size,
            const struct transport_iov *iov, size_t n_iov, uint32_t length)
{
    struct memcpy_lane *lane = memcpy_lane_cast(lane_);

    /* Most messages: all in one slot. */
    if (PV_LIKELY(ext_size + length <= CHAN_HEAD_BODY && n_iov <= 1
                  && ring_has_room(&lane->ring, 1))) {
        struct chan_slot *slot = ring_slot(lane->ring.tx, lane->ring.head);
        if (ext_size) {
            copy_small(slot->body, ext, ext_size);
        }
        if (length) {
            copy_small(slot->body + ext_size, iov->base, length);
        }
        publish_slots(lane, hdr, 1);
        return 0;
    }
    return (ext_size + length <= MAX_SLOT_BODY
            ? send_slots : send_pool)(lane, hdr, ext, ext_size, iov, n_iov,
                                      length);
}

/* Checks and completes '*rx', whose header is the copy of 'slot''s first
 * words.  Returns 0 or EPROTO. */
static int
parse_slot(struct memcpy_lane *lane, const struct chan_slot *slot,
           struct transport_rx *rx)
{
    unsigned int flags = chan_flags(rx->hdr.w0);
    uint32_t ext_size = chan_ext_size(chan_op(rx->hdr.w0), flags);

    rx->length = chan_length(rx->hdr.w0);
    rx->taken = 0;
    rx->pool_end = lane->pool_tail;
    rx->slots = 1;
    if (ext_size) {
        copy_once(rx->ext, slot->body, CHAN_MAX_EXT);
    }

    if (PV_LIKELY(!(flags & CHAN_POOL))) {
        if (PV_UNLIKELY(ext_size + rx->length > MAX_SLOT_BODY)) {
            return EPROTO;
        }
        rx->slots = slots_for(ext_size + rx->length);
        rx->payload = slot->body + ext_size;
        return 0;
    }

    struct pool_ref ref;
    copy_once(&ref, slot->body + ext_size, sizeof ref);
    if (rx->length > CHAN_MAX_SEGMENT || ref.start >= CHAN_POOL_GRANULES
        || rx->length > CHAN_POOL_SIZE - ref.start * CHAN_POOL_GRANULE) {
        return EPROTO;
    }
    rx->payload = lane->ring.rx->pool + (size_t) ref.start * CHAN_POOL_GRANULE;
    rx->pool_end = ref.end;
    return 0;
}

static int
memcpy_peek(struct transport_lane *lane_, struct transport_rx *rx)
{
    struct memcpy_lane *lane = memcpy_lane_cast(lane_);
    if (!ring_look(&lane->ring, &rx->hdr.w0)) {
        return EAGAIN;
    }
    struct chan_slot *slot = ring_slot(lane->ring.rx, lane->ring.tail);
    copy_once(&rx->hdr.w1, &slot->w1, sizeof slot->w1);
    return parse_slot(lane, slot, rx);
}

/* Reads the stretch [offset, offset + size) of a payload in slots. */
static void
slot_read(struct memcpy_lane *lane, const struct transport_rx *rx,
          uint32_t offset, uint8_t *dst, uint32_t size)
{
    uint32_t index = lane->ring.tail;
    const struct chan_slot *head = ring_slot(lane->ring.rx, index);
    const uint8_t *p = rx->payload;
    uint32_t here = head->body + CHAN_HEAD_BODY - p;

    for (;;) {
        if (offset < here) {
            uint32_t n = size < here - offset ? size : here - offset;
            copy_small(dst, p + offset, n);
            dst += n;
            size -= n;
            offset = 0;
        } else {
            offset -= here;
        }
        if (!size) {
            return;
        }
        p = (const uint8_t *) &ring_slot(lane->ring.rx, ++index)->w1;
        here = CHAN_CONT_BODY;
    }
}

static uint32_t
memcpy_copy(struct transport_lane *lane_, const struct transport_rx *rx,
            uint32_t offset, void *dst, uint32_t size)
{
    struct memcpy_lane *lane = memcpy_lane_cast(lane_);

    if (chan_flags(rx->hdr.w0) & CHAN_POOL) {
        copy_large(dst, rx->payload + offset, size);
    } else if (rx->slots == 1) {
        copy_small(dst, rx->payload + offset, size);
    } else {
        slot_read(lane, rx, offset, dst, size);
    }
    return size;
}

static void
memcpy_flush(struct transport_lane *lane_)
{
    struct memcpy_lane *lane = memcpy_lane_cast(lane_);

    if (lane->ring.published != lane->ring.tail
        || lane->pool_published != lane->pool_tail) {
        lane->ring.published = lane->ring.tail;
        lane->pool_published = lane->pool_tail;
        /* Release: pairs with the acquire in read_consumed(). */
        atomic_store_explicit(&lane->ring.rx->consumed,
                              (uint64_t) lane->pool_tail << 32
                              | lane->ring.tail,
                              memory_order_release);
    }
}

static void
memcpy_consume(struct transport_lane *lane_, const struct transport_rx *rx)
{
    struct memcpy_lane *lane = memcpy_lane_cast(lane_);

    lane->pool_tail = rx->pool_end;
    ring_advance(lane_, &lane->ring, rx->slots);
    if (ring_owes_room(&lane->ring)
        || lane->pool_tail - lane->pool_published >= PUBLISH_GRANULES) {
        memcpy_flush(lane_);
    }
}

static bool
memcpy_pending(struct transport_lane *lane_)
{
    struct memcpy_lane *lane = memcpy_lane_cast(lane_);

    if (lane->ring.consumed != lane->ring.head) {
        read_consumed(lane);
    }
    return lane->ring.consumed != lane->ring.head;
}

static void
memcpy_expect_send(struct transport_lane *lane_,
                   const struct transport_rx *rx)
{
    struct memcpy_lane *lane = memcpy_lane_cast(lane_);
    for (uint32_t i = 0; i < rx->slots; i++) {
        prefetch_write(ring_slot(lane->ring.tx, lane->ring.head + i));
    }
}

static void
memcpy_set_asleep(struct transport_lane *lane_, bool asleep)
{
    struct memcpy_lane *lane = memcpy_lane_cast(lane_);

    atomic_store_explicit(&lane->ring.rx->asleep, asleep,
                          memory_order_seq_cst);
    /* The caller looks at the ring after this; the flag must be out first. */
    atomic_thread_fence(memory_order_seq_cst);
}

static void
memcpy_close(struct transport_lane *lane_)
{
    struct memcpy_lane *lane = memcpy_lane_cast(lane_);

    /* Others may be looking whether a message has come. */
    mmap(lane->shm, CHAN_SHM_SIZE, PROT_READ,
         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED, -1, 0);
    if (lane->owns_doorbell && lane->doorbell >= 0) {
        sys_close(lane->doorbell);
    }
    free(lane);
}

const struct transport_pace memcpy_pace = {
    .idle_visits = 16, .polled_ms = 1, .turns = 4,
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
    .expect_send = memcpy_expect_send,
    .set_asleep = memcpy_set_asleep,
    .ring = memcpy_ring,
    .close = memcpy_close,
};

/* Opens the 'side' (0 or 1) of a channel whose memory, 'size' bytes, is
 * 'shm_fd' (not taken; -1 for private memory of this process).  'flags' says
 * who the peer is: see enum memcpy_flags.  'doorbell_fd' becomes the lane's,
 * on success only: a connected Unix stream; with MEMCPY_LOCAL an eventfd.
 * The memory is mapped at 'va', 'size' bytes of address space that the caller
 * owns and that stay readable after close().
 *
 * Returns 0, EINVAL for a wrong 'size', or what mmap() and malloc() say. */
int
memcpy_lane_open(int shm_fd, uint64_t size, unsigned int side,
                 unsigned int flags, int doorbell_fd, void *va,
                 struct transport_lane **lanep)
{
    *lanep = NULL;
    if (size != CHAN_SHM_SIZE || side > 1) {
        return EINVAL;
    }

    /* In cache lines of its own: another lane is another thread's. */
    struct memcpy_lane *lane = aligned_alloc(64,
                                             (sizeof *lane + 63) / 64 * 64);
    if (!lane) {
        return ENOMEM;
    }
    *lane = (struct memcpy_lane) { .up.ops = &memcpy_ops };
    void *p = mmap(va, size, PROT_READ | PROT_WRITE,
                   MAP_SHARED | MAP_FIXED | (shm_fd < 0 ? MAP_ANONYMOUS : 0),
                   shm_fd, 0);
    if (p == MAP_FAILED) {
        int error = errno;
        free(lane);
        return error;
    }
    lane->shm = p;
    lane->ring.tx = &lane->shm->dir[side];
    lane->ring.rx = flags & MEMCPY_SELF ? lane->ring.tx
                                        : &lane->shm->dir[1 - side];
    lane->doorbell = doorbell_fd;
    lane->owns_doorbell = !(flags & MEMCPY_BORROWS);
    lane->local = flags & MEMCPY_LOCAL;
    lane->up.ring = &lane->ring;
    lane->up.next = ring_next(&lane->ring);
    *lanep = &lane->up;
    return 0;
}
