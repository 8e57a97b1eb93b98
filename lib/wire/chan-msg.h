/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_CHAN_MSG_H
#define WIRE_CHAN_MSG_H 1

/* Messages between two endpoints.
 * ===============================
 *
 * One header serves every path.  A verbs message of any length goes as one or
 * more segments, each a message of a channel with a packet sequence number
 * (PSN) of its own, as an IBTA packet is.  (On streams one may be longer, and
 * has several: see chan-stream.h.)
 *
 *     w0   63      62..56  55..32          31..24  23..0
 *          phase   op      payload bytes   flags   destination QPN
 *     w1   63..56    55..32      31..24    23..0
 *          syndrome  acked PSN   0         PSN
 *                                (streams: see chan-stream.h)
 *
 * The acknowledgement half of w1 rides on every message and speaks of the
 * opposite direction of the same QP pair (AETH, IBTA 9.7.5.2.1).  ACK
 * messages carry nothing else.
 *
 * Binding number.  Bits 62..56 of w1 have the number that the destination QP
 * took for this connection (CONNECT and BOUND in port-msg.h); an ACK, which
 * needs its syndrome, has it in place of the PSN.  In NO_QP it is the number
 * that the missing QP had.  It is 0 in datagrams and wherever the sender was
 * told none, so a receiver that knows no numbers never sees one.
 *
 * Between header and payload stands the extension, by op and flags:
 *
 *     WRITE*, first segment    struct chan_reth       (16 bytes)
 *     *_IMM, *_INV, last       uint32_t               (4 bytes)
 *     READ_REQ                 struct chan_reth       (16 bytes)
 *     CMP_SWP, FETCH_ADD       struct chan_atomic_eth (32 bytes)
 *     ATOMIC_RESP              uint64_t               (8 bytes)
 *     MOVE_*                   struct chan_move       (16 bytes)
 *     UD*                      struct chan_deth       (40 bytes)
 *
 * A READ is one request and takes as many PSNs as its payload has segments;
 * it is answered by READ_RESPs, which have these PSNs.  An atomic operation
 * takes one PSN and is answered by ATOMIC_RESP with it.  A response
 * acknowledges what was sent before it, and itself (IBTA 9.7.5.1.9).
 *
 * A datagram is one message of at most CHAN_MAX_DATAGRAM bytes.  It is for
 * any UD QP of the endpoint at the other end, needs no binding, and is never
 * answered; the acknowledgement half is 0.  With destination QPN
 * CHAN_QPN_MCAST it is for every QP that is attached to the extension's
 * 'dgid'.  Where it comes from is the channel's peer: the sender names one of
 * that port's GIDs by its index.
 *
 * Trust: a receiver copies w0 and w1 once, checks the copies, and believes
 * nothing else: the destination QPN must be bound to the channel that the
 * message came on, the length must fit what the op and the ring allow. */

#include <stdbool.h>
#include <stdint.h>

enum chan_op {
    CHAN_OP_SEND = 1,
    CHAN_OP_SEND_IMM = 2,
    CHAN_OP_SEND_INV = 3,
    CHAN_OP_WRITE = 4,
    CHAN_OP_WRITE_IMM = 5,
    CHAN_OP_READ_REQ = 6,       /* Of 'length' bytes of the RETH. */
    CHAN_OP_CMP_SWP = 7,
    CHAN_OP_FETCH_ADD = 8,
    CHAN_OP_UD = 9,             /* A datagram... */
    CHAN_OP_UD_IMM = 10,        /* ...with an immediate. */

    /* Answers: from here on, what is for a requester. */
    CHAN_OP_ACK = 16,           /* Only the acknowledgement half. */
    CHAN_OP_NO_QP = 17,         /* The QPN (of the receiver of *this*
                                 * message's peer) that does not exist:
                                 * 'destination QPN' is the missing one. */
    CHAN_OP_READ_RESP = 18,
    CHAN_OP_ATOMIC_RESP = 19,   /* The value before the operation. */

    /* About moving a QP pair to another lane of its channel. */
    CHAN_OP_MOVE_ASK = 24,
    CHAN_OP_MOVE_AGREE = 25,
    CHAN_OP_MOVE_DECLINE = 26,

    CHAN_OP_RECEIPT = 27,       /* Reserved: see chan-stream.h. */
};

enum chan_flags {
    CHAN_FIRST = 1 << 0,        /* First segment of a verbs message. */
    CHAN_LAST = 1 << 1,         /* Last segment. */
    CHAN_SOLICITED = 1 << 2,    /* Last: solicited event. */
    CHAN_LONG_RESP = 1 << 2,    /* READ_REQ: one response may stand for several
                                 * segments, where the lane carries such. */
    CHAN_POOL = 1 << 3,         /* Payload lies in the pool (memcpy path). */
    CHAN_ACK_REQ = 1 << 4,      /* Last: the requester has a completion to give
                                 * for it, as BTH's AckReq (IBTA 9.2.2). */
    CHAN_REFERENCE = 1 << 5,    /* A SEND's payload is a struct chan_reference,
                                 * and CHAN_LAST is clear: see direct.h. */
};

/* AETH syndromes, IBTA table 47 and 48. */
enum chan_syndrome {
    CHAN_ACK = 0x00,
    CHAN_RNR_NAK = 0x20,        /* | timer code, 5 bits */
    CHAN_NAK_SEQUENCE = 0x60,
    CHAN_NAK_INV_REQ = 0x61,
    CHAN_NAK_ACCESS = 0x62,
    CHAN_NAK_OPERATIONAL = 0x63,
};

struct chan_reth {
    uint64_t va;                /* In the responder's region's iova space. */
    uint32_t rkey;
    uint32_t length;            /* Of the whole verbs message, bytes. */
};

/* A segment of a SEND whose payload is in the sender's memory. */
struct chan_reference {
    struct chan_reth payload;   /* By the sender's key; one segment at most. */
    uint32_t imm;               /* The segment's extension, if it has one. */
    uint32_t flags;             /* The segment's enum chan_flags. */
};

struct chan_atomic_eth {
    uint64_t va;                /* As in a RETH; a multiple of 8. */
    uint32_t rkey;
    uint32_t reserved;          /* 0. */
    uint64_t swap_add;          /* CMP_SWP: to be stored.  FETCH_ADD: to be
                                 * added. */
    uint64_t compare;           /* CMP_SWP. */
};

/* MOVE_ASK says that its sender has nothing outstanding on this lane, sends no
 * request until it is answered, and would like to go on on lane 'target', or,
 * CHAN_MOVE_GOAL, on the channel that the agent has told both of last, or,
 * CHAN_MOVE_DEVICE, on that if it is one by a device.
 * MOVE_AGREE is the last message of the pair on this lane, from an end that
 * has nothing outstanding either and is on 'target' already.  MOVE_DECLINE:
 * both stay. */
struct chan_move {
    uint32_t seq;               /* The asker's, new for each attempt; an
                                 * answer repeats it. */
    uint32_t from;              /* The sender's QPN. */
    uint32_t psn;               /* ASK: PSN of the sender's next request, or
                                 * CHAN_MOVE_NO_PSN. */
    uint8_t target;             /* Number of a lane of the channel. */
    uint8_t reason;             /* DECLINE: enum chan_move_reason. */
    uint16_t goal;              /* CHAN_MOVE_GOAL: low bits of the agent's
                                 * number of that channel; CHAN_MOVE_DEVICE:
                                 * of the sender's QPN there.  Else 0. */
};

#define CHAN_MOVE_DEVICE 0xfe
#define CHAN_MOVE_GOAL 0xff
#define CHAN_MOVE_NO_PSN UINT32_MAX     /* It never sent one: it is in RTR. */

enum chan_move_reason {
    CHAN_MOVE_BUSY = 1,         /* Did not get done in time; or not now. */
    CHAN_MOVE_NO_LANE = 2,      /* There is no such lane here. */
    CHAN_MOVE_NO_QP = 3,        /* Nor such a QP, in a state to move. */
};

/* Of datagrams, as DETH (IBTA 9.3.1) and GRH (8.3) are on a wire. */
struct chan_deth {
    uint32_t qkey;
    uint32_t src;               /* See chan_deth_src(). */
    uint32_t imm;               /* UD_IMM: network order.  Else 0. */
    uint32_t class_flow;        /* Traffic class << 20 | flow label. */
    uint8_t hop_limit;
    uint8_t reserved[7];        /* 0. */
    uint8_t dgid[16];           /* One of the receiving port's, or a multicast
                                 * group's. */
};

_Static_assert(sizeof(struct chan_deth) == 40, "no holes");

#define CHAN_MAX_EXT 40         /* Largest extension, bytes. */
#define CHAN_PSN_MASK 0xffffffu
#define CHAN_QPN_MASK 0xffffffu

#define CHAN_MAX_BINDING 127    /* Binding numbers are 1 to this. */

/* Largest payload of a segment, bytes. */
#define CHAN_SEGMENT_SHIFT 16
#define CHAN_MAX_SEGMENT (1u << CHAN_SEGMENT_SHIFT)

/* Largest payload of a datagram, bytes. */
#define CHAN_MAX_DATAGRAM 4096

/* Destination of multicast datagrams (IBTA 10.5.2). */
#define CHAN_QPN_MCAST 0xffffffu

struct chan_hdr {
    uint64_t w0, w1;
};

static inline uint64_t
chan_w0(enum chan_op op, uint32_t length, unsigned int flags, uint32_t qpn)
{
    return (uint64_t) op << 56 | (uint64_t) length << 32
           | (uint64_t) flags << 24 | qpn;
}

static inline uint64_t
chan_w1(uint32_t psn, unsigned int syndrome, uint32_t acked)
{
    return (uint64_t) syndrome << 56 | (uint64_t) acked << 32 | psn;
}

static inline unsigned int chan_op(uint64_t w0) { return w0 >> 56 & 0x7f; }
static inline uint32_t chan_length(uint64_t w0) { return w0 >> 32 & 0xffffff; }
static inline unsigned int chan_flags(uint64_t w0) { return w0 >> 24 & 0xff; }
static inline uint32_t chan_qpn(uint64_t w0) { return w0 & CHAN_QPN_MASK; }
static inline uint32_t chan_psn(uint64_t w1) { return w1 & CHAN_PSN_MASK; }
static inline unsigned int chan_syndrome(uint64_t w1) { return w1 >> 56; }

/* Returns the binding number of the message with header 'hdr', or 0. */
static inline unsigned int
chan_binding(struct chan_hdr hdr)
{
    return (chan_op(hdr.w0) == CHAN_OP_ACK ? hdr.w1 : hdr.w1 >> 56)
           & CHAN_MAX_BINDING;
}

/* Is 'op' a datagram's? */
static inline bool
chan_is_datagram(unsigned int op)
{
    return op == CHAN_OP_UD || op == CHAN_OP_UD_IMM;
}

/* Returns the 'src' of a datagram from QP 'qpn', by the GID that has 'place'
 * among those of its port, the smallest first: other hosts do not know their
 * indices. */
static inline uint32_t
chan_deth_src(uint32_t qpn, uint8_t place)
{
    return (qpn & CHAN_QPN_MASK) | (uint32_t) place << 24;
}

static inline uint32_t
chan_acked(uint64_t w1)
{
    return w1 >> 32 & CHAN_PSN_MASK;
}

/* Returns a - b of two PSNs as a signed distance. */
static inline int32_t
chan_psn_diff(uint32_t a, uint32_t b)
{
    return (int32_t) ((a - b) << 8) >> 8;
}

/* Returns chan_psn_diff(a, b) < 0. */
static inline bool
chan_psn_is_before(uint32_t a, uint32_t b)
{
    return (a - b) & (CHAN_PSN_MASK / 2 + 1);
}

/* Returns the number of segments, and so of PSNs, that 'length' bytes take. */
static inline uint32_t
chan_n_segments(uint32_t length)
{
    return length <= CHAN_MAX_SEGMENT
           ? 1 : (length - 1) / CHAN_MAX_SEGMENT + 1;
}

/* Returns the bytes of extension that a message of 'op' with 'flags' has. */
static inline uint32_t
chan_ext_size(unsigned int op, unsigned int flags)
{
    enum { RETH = sizeof(struct chan_reth), IMM = sizeof(uint32_t) };
#define ALWAYS(TYPE) { sizeof(TYPE), sizeof(TYPE), sizeof(TYPE), sizeof(TYPE) }
    /* By op, and by CHAN_FIRST and CHAN_LAST. */
    static const uint8_t sizes[128][4] = {
        [CHAN_OP_SEND_IMM] = { 0, 0, IMM, IMM },
        [CHAN_OP_SEND_INV] = { 0, 0, IMM, IMM },
        [CHAN_OP_WRITE] = { 0, RETH, 0, RETH },
        [CHAN_OP_WRITE_IMM] = { 0, RETH, IMM, RETH + IMM },
        [CHAN_OP_READ_REQ] = ALWAYS(struct chan_reth),
        [CHAN_OP_CMP_SWP] = ALWAYS(struct chan_atomic_eth),
        [CHAN_OP_FETCH_ADD] = ALWAYS(struct chan_atomic_eth),
        [CHAN_OP_UD] = ALWAYS(struct chan_deth),
        [CHAN_OP_UD_IMM] = ALWAYS(struct chan_deth),
        [CHAN_OP_ATOMIC_RESP] = ALWAYS(uint64_t),
        [CHAN_OP_MOVE_ASK] = ALWAYS(struct chan_move),
        [CHAN_OP_MOVE_AGREE] = ALWAYS(struct chan_move),
        [CHAN_OP_MOVE_DECLINE] = ALWAYS(struct chan_move),
    };
#undef ALWAYS

    return sizes[op & 0x7f][flags & (CHAN_FIRST | CHAN_LAST)];
}

#endif /* lib/wire/chan-msg.h */
