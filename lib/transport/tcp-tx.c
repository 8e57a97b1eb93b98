/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* From messages to the stream.
 *
 * Messages are gathered until the lane's holder has nothing more to say, or
 * until there is a good deal, and then go out with one system call.  What the
 * socket does not take stays here: when there is no room for more, the core
 * hears EAGAIN and its own queues wait. */

#include "transport/tcp-private.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "base/copy.h"
#include "base/spinlock.h"
#include "memory/watch.h"

/* Pieces of payload up to this size are copied rather than pointed to. */
#define COPY_MAX 1024

/* Copying up to so many bytes costs less than a packet for them alone. */
#define SETTLE_COPY_MAX (32u << 10)

/* Payload of messages of which the peer is told what follows them. */
#define MARK_MIN (16u << 10)

/* Bytes that are sent without waiting for more; the same in a burst of the
 * largest segments. */
#define PUSH_AT (1u << 20)
#define PUSH_LONG_AT (TCP_SPILL_SIZE - CHAN_STREAM_MAX_SEGMENT)

/* Bytes that go one way before they go in bursts: where the peer sends, too,
 * what it sends meanwhile piles up, and falls out of the caches. */
#define BURST_AFTER (32u << 20)

/* Bytes of payload up to which more is taken while the socket is full: what is
 * sent next has to wait for them. */
#define BACKLOG_MAX (2u << 20)

/* Everything is sent, or lost. */
void
tcp_tx_reset(struct tcp_lane *lane)
{
    struct tcp_tx *tx = &lane->tx;

    tx->small_used = tx->spill_used = 0;
    tx->foreign = tx->bytes = tx->total = tx->n_marks = 0;
    tx->first = tx->n = 0;
    tx->full = false;
    lane->up.unsent = 0;
}

static inline bool
is_foreign(const struct tcp_tx *tx, const struct iovec *iov)
{
    const uint8_t *p = iov->iov_base;
    return !(p >= tx->small && p < tx->small + TCP_SMALL_SIZE)
           && !(p >= tx->spill && p < tx->spill + TCP_SPILL_SIZE);
}

/* Ends the stream if the program has taken away memory that pieces point to.
 * Their messages cannot be left out.  They are repeated on the next stream,
 * and fail then. */
static void
check_foreign(struct tcp_lane *lane)
{
    struct tcp_tx *tx = &lane->tx;
    uint64_t since = tx->n_changes;

    tx->n_changes = watch_n_changes();
    for (uint32_t i = tx->first; i < tx->n; i++) {
        const struct iovec *iov = &tx->iov[i];

        if (is_foreign(tx, iov)
            && watch_has_changed(iov->iov_base, iov->iov_len, since)) {
            lane->tx_error = ECONNABORTED;
            tcp_tx_reset(lane);
        }
    }
}

/* Takes 'size' sent bytes out of the pieces. */
static void
drop_sent(struct tcp_tx *tx, size_t size)
{
    tx->bytes -= size;
    while (size) {
        struct iovec *iov = &tx->iov[tx->first];
        size_t n = size < iov->iov_len ? size : iov->iov_len;
        if (is_foreign(tx, iov)) {
            tx->foreign -= n;
        }
        iov->iov_base = (uint8_t *) iov->iov_base + n;
        iov->iov_len -= n;
        size -= n;
        if (!iov->iov_len) {
            tx->first++;
        }
    }
}

/* Tells the peer, in the headers of large messages, how much follows them. */
static void
stamp(struct tcp_tx *tx)
{
    uint32_t sent = tx->total - tx->bytes;
    uint32_t n = 0;

    for (uint32_t i = 0; i < tx->n_marks; i++) {
        struct tcp_mark mark = tx->marks[i];
        uint32_t more = (tx->total - mark.end) / CHAN_STREAM_UNIT;
        uint32_t rest = mark.rest / CHAN_STREAM_UNIT;
        more = more > rest ? more : rest;
        if (mark.start >= sent) {
            tx->small[mark.head + CHAN_STREAM_MORE_AT]
                = more < CHAN_STREAM_MAX_MORE ? more : CHAN_STREAM_MAX_MORE;
            tx->marks[n++] = mark;
        }
    }
    tx->n_marks = n;
}

/* Sends the pieces that there are, as far as there is room.  Returns true if
 * nothing is left of them, or the stream is over. */
static bool
send_pieces(struct tcp_lane *lane)
{
    struct tcp_tx *tx = &lane->tx;
    struct iovec *iov = &tx->iov[tx->first];
    struct msghdr msg = { .msg_iov = iov, .msg_iovlen = tx->n - tx->first };
    ssize_t n = 0;

    do {
        n = msg.msg_iovlen == 1
            ? sys_send(lane->fd, iov->iov_base, iov->iov_len, TCP_SEND_FLAGS)
            : sys_sendmsg(lane->fd, &msg, TCP_SEND_FLAGS);
    } while (n < 0 && errno == EINTR);

    if (n == tx->bytes) {
        return true;
    }
    if (n >= 0) {
        drop_sent(tx, n);
    } else if (errno != EAGAIN && errno != ENOBUFS && errno != ENOMEM) {
        lane->tx_error = errno;
        return true;
    }
    return false;
}

/* Sends what there is, as far as there is room. */
void
tcp_push(struct transport_lane *lane_)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);
    struct tcp_tx *tx = &lane->tx;

    if (tx->foreign && PV_UNLIKELY(tx->n_changes != watch_n_changes())) {
        check_foreign(lane);
    }
    if (!tx->bytes) {
        return;
    }
    stamp(tx);
    if (send_pieces(lane)) {
        tcp_tx_reset(lane);
    } else {
        tx->full = true;
        lane->up.unsent = tx->bytes;
    }
}

/* Lets go of memory that belongs to others. */
void
tcp_settle(struct transport_lane *lane_)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);
    struct tcp_tx *tx = &lane->tx;

    if (tx->foreign > (lane_->has_stable_memory ? SETTLE_COPY_MAX : 0)) {
        tcp_push(lane_);
    }
    if (tx->foreign && !lane_->has_stable_memory) {
        check_foreign(lane);    /* Truncation is not counted as a change. */
    }
    for (uint32_t i = tx->first; tx->foreign && i < tx->n; i++) {
        struct iovec *iov = &tx->iov[i];
        if (is_foreign(tx, iov)) {
            uint8_t *p = tx->spill + tx->spill_used;
            copy_large(p, iov->iov_base, iov->iov_len);
            iov->iov_base = p;
            tx->spill_used += iov->iov_len;
            tx->foreign -= iov->iov_len;
        }
    }
}

/* As transport_ops has it. */
void
tcp_acked(struct transport_lane *lane_, uint32_t qpn, uint32_t psn)
{
    const struct tcp_tx *tx = &tcp_lane_cast(lane_)->tx;

    for (uint32_t i = tx->first; tx->foreign && i < tx->n; i++) {
        if (PV_UNLIKELY(tx->owners[i].qpn == qpn
                        && chan_psn_diff(tx->owners[i].psn, psn) <= 0
                        && is_foreign(tx, &tx->iov[i]))) {
            tcp_settle(lane_);
            return;
        }
    }
}

static inline bool
has_room(const struct tcp_tx *tx, size_t n_iov, uint32_t length)
{
    bool full = tx->spill_used || tx->full;
    uint32_t most = full && length > COPY_MAX ? BACKLOG_MAX : TCP_SPILL_SIZE;

    return tx->n + n_iov + 1 <= TCP_MAX_PIECES
           && tx->small_used + TCP_MAX_HEAD
              + (n_iov * COPY_MAX < length ? n_iov * COPY_MAX : length)
              <= TCP_SMALL_SIZE
           && tx->spill_used + tx->foreign + length <= most;
}

static inline uint8_t *
end_of(const struct iovec *iov)
{
    return (uint8_t *) iov->iov_base + iov->iov_len;
}

/* Appends 'size' bytes, for which has_room() said there is room.  Returns
 * where they are to be written. */
static inline uint8_t *
append(struct tcp_tx *tx, uint32_t size)
{
    uint8_t *p = tx->small + tx->small_used;

    tx->small_used += size;
    tx->bytes += size;
    if (tx->n != tx->first && end_of(&tx->iov[tx->n - 1]) == p) {
        tx->iov[tx->n - 1].iov_len += size;
    } else {
        tx->iov[tx->n++] = (struct iovec) { p, size };
    }
    return p;
}

/* Appends 'hdr', and 'size' bytes behind it; returns where these are. */
static inline uint8_t *
append_header(struct tcp_tx *tx, struct chan_hdr hdr, uint32_t size)
{
    uint8_t *p = append(tx, sizeof hdr + size);

    hdr.w0 = htole64(hdr.w0);
    hdr.w1 = htole64(hdr.w1);
    memcpy(p, &hdr, sizeof hdr);
    return p + sizeof hdr;
}

/* A message with 'length' bytes of payload was added to the pieces.  Sends
 * them if they are enough. */
static inline void
accepted(struct tcp_lane *lane, uint32_t length)
{
    lane->up.unsent = lane->tx.bytes;
    lane->one_way += length;
    lane->up.may_burst = lane->is_tcp && lane->one_way >= BURST_AFTER;

    bool bursts = lane->up.may_burst && length == CHAN_STREAM_MAX_SEGMENT;
    if (PV_UNLIKELY(lane->tx.bytes >= (bursts ? PUSH_LONG_AT : PUSH_AT))) {
        tcp_push(&lane->up);
    }
}

int
tcp_send(struct transport_lane *lane_, struct chan_hdr hdr, const void *ext,
         uint32_t ext_size, const struct transport_iov *iov, size_t n_iov,
         uint32_t length)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);
    struct tcp_tx *tx = &lane->tx;
    uint32_t rest = lane->up.rest;

    lane->up.rest = 0;
    lane->up.quiet = false;
    if (PV_UNLIKELY(lane->error || lane->tx_error || lane->is_paused)) {
        return EAGAIN;          /* Until there is another stream. */
    }
    if (PV_UNLIKELY(!has_room(tx, n_iov, length))) {
        tcp_push(lane_);
        if (lane->tx_error || !has_room(tx, n_iov, length)) {
            return EAGAIN;
        }
    }

    struct tcp_owner owner = {
        .qpn = chan_op(hdr.w0) < CHAN_OP_ACK ? chan_qpn(hdr.w0) : UINT32_MAX,
        .psn = (chan_psn(hdr.w1) + chan_n_segments(length) - 1)
               & CHAN_PSN_MASK,
    };
    uint32_t head_size = sizeof hdr + ext_size;
    uint32_t padding = chan_stream_padding(tx->offset + head_size, length);
    head_size += padding;
    if (length >= MARK_MIN && tx->n_marks < TCP_MAX_MARKS) {
        tx->marks[tx->n_marks++] = (struct tcp_mark) {
            .head = tx->small_used,
            .start = tx->total,
            .end = tx->total + head_size + length,
            .rest = rest,
        };
    }
    tx->total += head_size + length;
    tx->offset += head_size + length;
    uint8_t *p = append_header(tx, hdr, ext_size + padding);
    if (ext_size) {
        memcpy(p, ext, ext_size);
    }
    if (padding) {
        memset(p + ext_size, 0, padding);
    }
    for (size_t i = 0; i < n_iov; i++) {
        if (iov[i].size <= COPY_MAX) {
            copy_small(append(tx, iov[i].size), iov[i].base, iov[i].size);
        } else {
            if (!tx->foreign) {
                tx->n_changes = watch_n_changes();
            }
            tx->owners[tx->n] = owner;
            tx->iov[tx->n++] = (struct iovec) { iov[i].base, iov[i].size };
            tx->foreign += iov[i].size;
            tx->bytes += iov[i].size;
        }
    }
    accepted(lane, length);
    return 0;
}
