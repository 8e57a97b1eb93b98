/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_CHAN_STREAM_H
#define WIRE_CHAN_STREAM_H 1

/* Messages on a stream.
 * =====================
 *
 * A tcp channel is a stream of chan-msg messages, each direction on its own,
 * one after the other:
 *
 *     +--------+--------+-------------------+---------+--------------------+
 *     | w0 (8) | w1 (8) | extension (0..40) | padding | payload (0..1 MiB) |
 *     +--------+--------+-------------------+---------+--------------------+
 *
 * Padding, zeros, is there only before a payload of CHAN_STREAM_ALIGN_FROM
 * bytes or more, which begins at a multiple of CHAN_STREAM_ALIGN bytes from
 * the beginning of the stream: kernels copy it faster so.
 *
 * Integers are in little-endian order (but for what chan-msg.h calls network
 * order), so what a little-endian machine has in memory is what goes out.
 * Phase and CHAN_POOL belong to shared memory and are 0 here; the size of the
 * extension follows from op and flags.
 *
 * Bits 31..24 of w1 say how much follows the message at least, in units of
 * CHAN_STREAM_UNIT bytes: it was there to be sent when this was, or will be as
 * soon as there is room, so a receiver that sleeps need not be woken for each
 * packet.  A hint, 0 where in doubt, and ignored after at most 4 KiB of
 * payload.
 *
 * The stream has no beginning of its own: what versions are spoken, and who
 * may, the agents settle before they hand it over.  Nor has it an end: it is
 * closed between two messages or anywhere else, and what was not delivered in
 * full was not delivered.
 *
 * Trust: every byte is the peer's.  chan_stream_check() says whether a header
 * can be; there is no way to find the next message behind one that cannot, so
 * that is the end of the channel. */

#include <errno.h>

#include "wire/chan-msg.h"

/* What the agents call this format. */
#define CHAN_STREAM_VERSION 4

/* Largest payload of a segment of a SEND, WRITE or READ, bytes.  It takes as
 * many PSNs as CHAN_MAX_SEGMENT fits into it, and has that of the first. */
#define CHAN_STREAM_MAX_SEGMENT (1u << 20)

#define CHAN_STREAM_UNIT (16u << 10)
#define CHAN_STREAM_MAX_MORE 255

#define CHAN_STREAM_ALIGN 64
#define CHAN_STREAM_ALIGN_FROM (16u << 10)

/* Where that byte stands in a header as it goes out. */
#define CHAN_STREAM_MORE_AT 11

/* Returns how many bytes follow a message with 'w1' at least. */
static inline uint32_t
chan_stream_more(uint64_t w1)
{
    return (w1 >> 24 & CHAN_STREAM_MAX_MORE) * CHAN_STREAM_UNIT;
}

/* Returns how much padding precedes 'length' bytes of payload if it would
 * otherwise begin 'offset' bytes, modulo 2^32, from the stream's beginning. */
static inline uint32_t
chan_stream_padding(uint32_t offset, uint32_t length)
{
    return length < CHAN_STREAM_ALIGN_FROM ? 0 : -offset % CHAN_STREAM_ALIGN;
}

/* Returns 0 if a message can have the header 'hdr', or EPROTO. */
static inline int
chan_stream_check(struct chan_hdr hdr)
{
    unsigned int op = chan_op(hdr.w0);
    unsigned int flags = chan_flags(hdr.w0);
    uint32_t length = chan_length(hdr.w0);
    bool whole = (flags & (CHAN_FIRST | CHAN_LAST))
                 == (CHAN_FIRST | CHAN_LAST);

    if (hdr.w0 >> 63
        || flags & ~(unsigned int) (CHAN_FIRST | CHAN_LAST | CHAN_SOLICITED
                                    | CHAN_ACK_REQ)
        || length > CHAN_STREAM_MAX_SEGMENT) {
        return EPROTO;
    }
    switch (op) {
    case CHAN_OP_SEND:
    case CHAN_OP_SEND_IMM:
    case CHAN_OP_SEND_INV:
    case CHAN_OP_WRITE:
    case CHAN_OP_WRITE_IMM:
    case CHAN_OP_READ_RESP:
        return 0;

    case CHAN_OP_READ_REQ:
    case CHAN_OP_CMP_SWP:
    case CHAN_OP_FETCH_ADD:
    case CHAN_OP_ACK:
    case CHAN_OP_NO_QP:
    case CHAN_OP_ATOMIC_RESP:
    case CHAN_OP_MOVE_ASK:
    case CHAN_OP_MOVE_AGREE:
    case CHAN_OP_MOVE_DECLINE:
        return length || !whole ? EPROTO : 0;

    case CHAN_OP_UD:
    case CHAN_OP_UD_IMM:
        return length > CHAN_MAX_DATAGRAM || !whole ? EPROTO : 0;

    default:
        return EPROTO;
    }
}

#endif /* lib/wire/chan-stream.h */
