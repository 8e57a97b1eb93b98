/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* From the stream to messages.
 *
 * One recv() fills a buffer that may hold many small messages.  Of a large
 * one the buffer has the head; its payload is received where it belongs, and
 * with it just enough of what follows to see the next heads: reading further
 * ahead would copy the next payload twice.  Storage protocols put a short
 * message between two large ones, so the read-ahead grows again only when
 * short messages use it up. */

#include "transport/tcp-private.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "base/clock.h"
#include "base/copy.h"
#include "base/spinlock.h"

/* Behind a payload that is larger than this little is read ahead. */
#define LARGE 8192
#define LITTLE 512U
#define AHEAD_GROWTH 4

/* Who naps is to find at least so much. */
#define NAP_MAX_NS (100 * CLOCK_NS_PER_US)
#define NAP_MIN (64u << 10)

/* Looks in a row without a byte after which what the peer said would follow is
 * believed no more. */
#define DOUBT_LOOKS 64

/* Forgets what came. */
void
tcp_rx_reset(struct tcp_lane *lane)
{
    struct tcp_rx *in = &lane->rx;

    in->start = in->end = 0;
    in->need = sizeof(struct chan_hdr);
    in->ahead = TCP_RX_SIZE;
    in->skip = in->idle = 0;
    in->partial = in->filled = false;
    in->total = in->sure = in->asleep_total = 0;
    lane->up.due = 0;
}

/* Notes what a receive call that was to get 'asked' bytes said.  Returns 0 if
 * it got some, EAGAIN if there were none, or another errno: the end. */
static int
received(struct tcp_lane *lane, ssize_t n, size_t asked)
{
    struct tcp_rx *in = &lane->rx;

    if (n > 0) {
        in->total += n;
        lane->up.due = in->sure > in->total ? in->sure - in->total : 0;
        lane->up.fresh = (size_t) n == asked;
        lane->up.got = lane->up.heard = true;
        in->idle = 0;
        return 0;
    }
    lane->up.fresh = false;
    if (PV_LIKELY(n < 0 && (errno == EAGAIN || errno == EINTR))) {
        if (PV_UNLIKELY(lane->tx_error)) {
            return lane->error = lane->tx_error;
        }
        in->idle++;
        if (PV_UNLIKELY(in->idle == DOUBT_LOOKS) && !in->partial) {
            in->sure = in->total;
            lane->up.due = 0;
        }
        return EAGAIN;
    }
    lane->error = n ? errno : ECONNRESET;
    return lane->error;
}

/* Receives into the buffer, so that it has 'need' bytes or more, if they have
 * come.  Returns as received(). */
static int
refill(struct tcp_lane *lane)
{
    struct tcp_rx *in = &lane->rx;

    if (PV_UNLIKELY(lane->error)) {
        return lane->error;
    } else if (!lane->up.fresh && !lane->tx_error) {
        return EAGAIN;
    }
    uint32_t have = in->end - in->start;
    if (!have) {
        in->start = in->end = 0;
    } else if (TCP_RX_SIZE - in->start < in->need) {
        memmove(in->buf, in->buf + in->start, have);
        in->start = 0;
        in->end = have;
    }
    if (PV_UNLIKELY(in->filled) && in->ahead < TCP_RX_SIZE) {
        in->ahead *= AHEAD_GROWTH;
    }
    uint32_t want = in->need - have;
    uint32_t room = TCP_RX_SIZE - in->end;
    want = want < in->ahead ? in->ahead : want;
    want = want < room ? want : room;

    ssize_t n = sys_recv(lane->fd, in->buf + in->end, want,
                         TCP_RECV_FLAGS);
    int error = received(lane, n, want);
    in->filled = lane->up.fresh && !in->partial;
    if (!error) {
        in->end += n;
    }
    return error;
}

/* Drops what is left of a message that nobody wants.  Returns false if more
 * of it is to come. */
static bool
skip(struct tcp_rx *in)
{
    uint32_t have = in->end - in->start;
    uint32_t n = in->skip < have ? in->skip : have;

    in->start += n;
    in->skip -= n;
    in->need = in->skip < TCP_RX_SIZE ? in->skip : TCP_RX_SIZE;
    return !in->skip;
}

/* What is in the buffer is the beginning of 'size' bytes that will come. */
static void
expect(struct tcp_lane *lane, uint32_t size)
{
    struct tcp_rx *in = &lane->rx;
    uint64_t sure = in->total - (in->end - in->start) + size;

    if (sure > in->sure) {
        in->sure = sure;
    }
    lane->up.due = in->sure > in->total ? in->sure - in->total : 0;
}

/* Looks for a message at the head of the buffer.  Returns 0 and fills '*rx';
 * EAGAIN if there is less than that ('need' then says how much it takes);
 * EPROTO. */
static int
parse(struct tcp_lane *lane, struct transport_rx *rx)
{
    struct tcp_rx *in = &lane->rx;

    if (PV_UNLIKELY(in->skip) && !skip(in)) {
        return EAGAIN;
    }
    in->need = sizeof rx->hdr;
    if (in->end - in->start < in->need) {
        return EAGAIN;
    }
    const uint8_t *p = in->buf + in->start;
    memcpy(&rx->hdr, p, sizeof rx->hdr);
    rx->hdr.w0 = le64toh(rx->hdr.w0);
    rx->hdr.w1 = le64toh(rx->hdr.w1);
    uint32_t more = chan_stream_more(rx->hdr.w1);
    rx->hdr.w1 -= (uint64_t) (more / CHAN_STREAM_UNIT) << 24;
    int error = chan_stream_check(rx->hdr);
    if (PV_UNLIKELY(error)) {
        return error;
    }

    uint32_t ext_size = chan_ext_size(chan_op(rx->hdr.w0),
                                      chan_flags(rx->hdr.w0));
    uint32_t length = chan_length(rx->hdr.w0);
    bool whole = length <= TRANSPORT_WHOLE;
    uint32_t offset = in->total - (in->end - in->start);
    in->need = sizeof rx->hdr + ext_size;
    in->need += whole ? length
                      : chan_stream_padding(offset + in->need, length);
    if (in->end - in->start < in->need) {
        return EAGAIN;
    }
    memcpy(rx->ext, p + sizeof rx->hdr, ext_size);
    rx->length = length;
    rx->taken = 0;
    rx->payload = p + sizeof rx->hdr + ext_size;
    rx->slots = in->need;       /* Bytes that it takes in the buffer. */
    if (PV_UNLIKELY(!whole)) {
        in->ahead = length > LARGE ? LITTLE : TCP_RX_SIZE;
        in->filled = false;
        expect(lane, in->need + length + more);
        in->start += in->need;
        lane->one_way = 0;
        in->partial = true;
        in->cur = *rx;
    }
    return 0;
}

PV_FLATTEN int
tcp_peek(struct transport_lane *lane_, struct transport_rx *rx)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);

    if (PV_UNLIKELY(lane->rx.partial)) {
        *rx = lane->rx.cur;
        return lane->error;
    }
    for (;;) {
        int error = parse(lane, rx);
        if (error != EAGAIN) {
            return error;
        }
        error = refill(lane);
        if (error) {
            return error;
        }
    }
}

/* Takes up to 'size' bytes of payload from the buffer.  Returns how many. */
static uint32_t
take_buffered(struct tcp_rx *in, uint8_t *dst, uint32_t size)
{
    uint32_t have = in->end - in->start;
    uint32_t n = size < have ? size : have;

    copy_large(dst, in->buf + in->start, n);
    in->start += n;
    return n;
}

/* As transport_ops has it.  What the buffer lacks is received in one call, and
 * the next heads with it. */
uint32_t
tcp_scatter(struct transport_lane *lane_, const struct transport_iov *iov,
            size_t n_iov)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);
    struct iovec missing[TRANSPORT_MAX_SCATTER + 1];
    struct msghdr msg = { .msg_iov = missing };
    struct tcp_rx *in = &lane->rx;
    uint32_t n_placed = 0, n_missing = 0;

    for (const struct transport_iov *end = iov + n_iov; iov < end; iov++) {
        uint32_t n = n_missing ? 0 : take_buffered(in, iov->base, iov->size);

        n_placed += n;
        if (n < iov->size) {
            missing[msg.msg_iovlen++] = (struct iovec) { iov->base + n,
                                                         iov->size - n };
            n_missing += iov->size - n;
        }
    }
    if (n_missing && lane->up.fresh && !lane->error) {
        uint32_t ahead = in->ahead < TCP_RX_SIZE ? in->ahead : TCP_RX_SIZE;

        missing[msg.msg_iovlen++] = (struct iovec) { in->buf, ahead };
        ssize_t n = sys_recvmsg(lane->fd, &msg, TCP_RECV_FLAGS);
        if (!received(lane, n, n_missing + ahead)) {
            in->start = 0;
            in->end = n > n_missing ? n - n_missing : 0;
            n_placed += n - in->end;
        }
    }
    in->cur.taken += n_placed;
    return n_placed;
}

static uint32_t
copy_partial(struct tcp_lane *lane, uint8_t *dst, uint32_t size)
{
    struct tcp_rx *in = &lane->rx;

    if (size > TRANSPORT_TAIL) {
        return tcp_scatter(&lane->up, &(struct transport_iov) { dst, size },
                           1);
    }
    in->need = size;
    if (in->end - in->start < size) {
        refill(lane);
    }
    if (in->end - in->start < size) {
        return 0;
    }
    in->cur.taken += size;
    return take_buffered(in, dst, size);
}

uint32_t
tcp_copy(struct transport_lane *lane_, const struct transport_rx *rx,
         uint32_t offset, void *dst, uint32_t size)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);

    if (PV_UNLIKELY(lane->rx.partial)) {
        return copy_partial(lane, dst, size);
    }
    copy_large(dst, rx->payload + offset, size);
    return size;
}

/* Returns how many bytes come in 'ns' at the rate since the last sleep. */
static uint64_t
come_in(const struct tcp_rx *in, uint64_t ns, uint64_t now_ns)
{
    return (in->total - in->asleep_total) * ns
           / (now_ns - in->asleep_ns + 1);
}

static void
note_sleep(struct tcp_rx *in, uint64_t now_ns)
{
    in->asleep_ns = now_ns;
    in->asleep_total = in->total;
}

/* As transport_ops has it.  Naps end late, by 50 us if the program did not ask
 * for less; what is known to come is to last for longer than that.  A relay's
 * stream has too little room for it: its sender would wait for us. */
bool
tcp_may_nap(struct transport_lane *lane_)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);
    uint64_t now_ns = clock_now_ns();
    uint64_t soon = come_in(&lane->rx, NAP_MAX_NS, now_ns);

    if (!lane->is_tcp || soon < NAP_MIN || lane->up.due < soon) {
        return false;
    }
    note_sleep(&lane->rx, now_ns);
    return true;
}

/* As transport_ops has it.  If nothing came since the last sleep, discards
 * what the peer announced beyond the current payload. */
void
tcp_set_asleep(struct transport_lane *lane_, bool asleep)
{
    struct tcp_rx *in = &tcp_lane_cast(lane_)->rx;

    (void) asleep;
    if (in->total == in->asleep_total) {
        lane_->due = in->partial ? in->cur.length - in->cur.taken : 0;
        in->sure = in->total + lane_->due;
    }
    note_sleep(in, clock_now_ns());
}

void
tcp_consume(struct transport_lane *lane_, const struct transport_rx *rx)
{
    struct tcp_rx *in = &tcp_lane_cast(lane_)->rx;

    if (PV_UNLIKELY(in->partial)) {
        in->partial = false;
        in->skip = in->cur.length - in->cur.taken;
    } else {
        in->start += rx->slots;
    }
}
