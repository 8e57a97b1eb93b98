/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_CHAN_FRAMES_H
#define WIRE_CHAN_FRAMES_H 1

/* Messages in the SENDs of an RDMA adapter.
 * =========================================
 *
 * Two endpoints have two RC QPs for a lane.  Each SEND on the first is a
 * frame, in little-endian order:
 *
 *     +------------+--------+--------+---------+---------+---------+
 *     | chan_frame | record | ...    | padding | payload | ...     |
 *     +------------+--------+--------+---------+---------+---------+
 *     |<--------- head_size -------->|         |<- payload_size -->|
 *
 * A record is a chan-msg header, its extension, and a payload of at most
 * CHAN_FRAME_INLINE bytes.  Larger payloads follow the head in the order of
 * their records.  Each of them begins at a multiple of CHAN_FRAME_ALIGN.
 *
 * Credits.  Each frame but CONTROL takes one of CHAN_FRAME_CREDITS, which the
 * receiver returns when it has posted the buffer again.  CONTROL frames have
 * CHAN_FRAME_SPARES receives of their own.  One is sent only to return
 * CHAN_FRAME_CREDIT_BATCH credits, or with grants if fewer than
 * CHAN_FRAME_GRANT_FRAMES earlier ones are without their first payload.
 *
 * Offers.  An OFFER is a frame whose last record is its only one with a large
 * payload, and which lacks that payload.  The receiver posts receives for it
 * on the second QP, the bulk QP, and grants it.  The payload then follows in
 * SENDs of chan_frame_chunk() bytes.  Offers are granted in order.
 *
 * Start.  Each end sends HELLO and PROBE, the passive end when it has a HELLO.
 * If the lane is to use the adapter, an end whose PROBE has passed both ways
 * stops sending on the lane's TCP stream and sends SWITCH.  Its messages
 * continue in frames.
 *
 * Trust: every byte is the peer's.  The peer has no remote key, so a frame
 * does not change after its completion.  chan_frame_check() covers the frame
 * and all its records. */

#include <stdint.h>

#include "wire/chan-msg.h"

#define CHAN_FRAME_VERSION 1

#define CHAN_FRAME_ALIGN 64U
#define CHAN_FRAME_INLINE 512U
#define CHAN_FRAME_MAX_HEAD 2048U
#define CHAN_FRAME_MAX_PAYLOAD CHAN_MAX_SEGMENT
#define CHAN_FRAME_PROBE_PAYLOAD 4096U  /* The largest path MTU. */

#define CHAN_FRAME_CREDITS 24
#define CHAN_FRAME_CREDIT_BATCH 8
#define CHAN_FRAME_GRANT_FRAMES 5
#define CHAN_FRAME_SPARES \
    (CHAN_FRAME_CREDITS / CHAN_FRAME_CREDIT_BATCH + CHAN_FRAME_GRANT_FRAMES)

/* SGEs in a request of the bulk QP.  With fewer an end takes no offers. */
#define CHAN_FRAME_PAGE 4096U
#define CHAN_FRAME_MIN_SGE 3
#define CHAN_FRAME_MAX_SGE (CHAN_FRAME_MAX_PAYLOAD / CHAN_FRAME_PAGE + 1)

enum chan_frame_kind {
    CHAN_FRAME_HELLO = 1,       /* 'value': the sender's SGEs. */
    CHAN_FRAME_PROBE = 2,       /* Has a payload without a record. */
    CHAN_FRAME_SWITCH = 3,      /* 'value': bytes sent by TCP, modulo 2^32. */
    CHAN_FRAME_CONTROL = 4,
    CHAN_FRAME_DATA = 5,
    CHAN_FRAME_OFFER = 6,
};

struct chan_frame {
    uint8_t version;            /* CHAN_FRAME_VERSION. */
    uint8_t kind;               /* enum chan_frame_kind. */
    uint8_t credits;            /* Returned since the last frame. */
    uint8_t grants;             /* Offers granted since the last frame. */
    uint8_t wants_offers;       /* 1: offers would save the sender a copy. */
    uint8_t reserved;
    uint16_t head_size;         /* Bytes, with this structure. */
    uint32_t payload_size;      /* Bytes, also those of an offer. */
    uint32_t value;             /* Depends on 'kind'. */
};
static_assert(sizeof(struct chan_frame) == 16, "wire format");

/* A record of a frame.  Offsets count from the frame's first byte. */
struct chan_record {
    struct chan_hdr hdr;
    uint32_t ext;               /* Offset of the extension. */
    uint32_t payload;           /* Offset of the payload. */
    uint32_t next;              /* Offset of the next record. */
    uint32_t payloads_end;      /* Offset behind the large payloads so far. */
};

static inline uint32_t
chan_frame_align(uint32_t size)
{
    return (size + CHAN_FRAME_ALIGN - 1) & -CHAN_FRAME_ALIGN;
}

/* Returns the bytes that 'n_sge' SGEs cover in any list of pages. */
static inline uint32_t
chan_frame_chunk(uint32_t n_sge)
{
    return (n_sge - 1) * CHAN_FRAME_PAGE;
}

/* Returns the bytes of the SEND that carries 'frame'. */
static inline uint32_t
chan_frame_size(const struct chan_frame *frame)
{
    return chan_frame_align(frame->head_size)
           + (frame->kind == CHAN_FRAME_OFFER ? 0 : frame->payload_size);
}

bool chan_frame_check(const uint8_t *bytes, uint32_t size,
                      struct chan_frame *);
struct chan_record chan_frame_begin(const struct chan_frame *);
bool chan_frame_next(const struct chan_frame *, const uint8_t *bytes,
                     struct chan_record *);

#endif /* lib/wire/chan-frames.h */
