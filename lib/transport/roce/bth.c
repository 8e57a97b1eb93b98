/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "transport/roce/bth.h"

#include "transport/roce/big-endian.h"

/* An opcode is a service and an operation. */
enum { SERVICE_RC = 0x00, SERVICE_UC = 0x20, SERVICE_UD = 0x60 };
enum operation {
    SEND_FIRST, SEND_MIDDLE, SEND_LAST, SEND_LAST_IMM, SEND_ONLY,
    SEND_ONLY_IMM, WRITE_FIRST, WRITE_MIDDLE, WRITE_LAST, WRITE_LAST_IMM,
    WRITE_ONLY, WRITE_ONLY_IMM, READ_REQUEST, READ_FIRST, READ_MIDDLE,
    READ_LAST, READ_ONLY, ACKNOWLEDGE, ATOMIC_ACKNOWLEDGE, COMPARE_SWAP,
    FETCH_ADD, RESYNC, SEND_LAST_INV, SEND_ONLY_INV,
};
#define OPERATION_MASK 0x1fU
#define OPCODE_CNP 0x81
#define CNP_RESERVED_SIZE 16

#define FLAG_SOLICITED 0x80U
#define FLAG_MIGRATED 0x40U
#define PAD_SHIFT 4
#define VERSION_MASK 0xfU
#define PKEY_DEFAULT 0xffffU
#define PKEY_FULL_MEMBER 0x8000U
#define QPN_BECN (1U << 30)
#define PSN_ACK_REQ (1U << 31)

/* An AETH's syndrome is a kind and a value. */
#define SYNDROME_MASK 0x7fU
#define SYNDROME_KIND 0x60U
#define SYNDROME_RESERVED 0x40U
#define SYNDROME_NO_CREDITS 0x1fU

/* The parts behind a BTH. */
enum part {
    DETH = 1 << 0, RETH = 1 << 1, ATOMIC_ETH = 1 << 2, AETH = 1 << 3,
    IMM = 1 << 4, IETH = 1 << 5, RESULT = 1 << 6, DATA = 1 << 7,
};
enum {
    DETH_SIZE = 8, RETH_SIZE = 16, ATOMIC_ETH_SIZE = 28, AETH_SIZE = 4,
    IMM_SIZE = 4, RESULT_SIZE = 8,
};

#define ONLY (CHAN_FIRST | CHAN_LAST)

struct format {
    uint8_t op;                 /* enum chan_op; 0: unknown. */
    uint8_t position;           /* CHAN_FIRST and CHAN_LAST. */
    uint8_t parts;              /* enum part. */
};

/* Of connected QPs, by operation. */
static const struct format formats[OPERATION_MASK + 1] = {
    [SEND_FIRST] = { CHAN_OP_SEND, CHAN_FIRST, DATA },
    [SEND_MIDDLE] = { CHAN_OP_SEND, 0, DATA },
    [SEND_LAST] = { CHAN_OP_SEND, CHAN_LAST, DATA },
    [SEND_LAST_IMM] = { CHAN_OP_SEND_IMM, CHAN_LAST, IMM | DATA },
    [SEND_LAST_INV] = { CHAN_OP_SEND_INV, CHAN_LAST, IETH | DATA },
    [SEND_ONLY] = { CHAN_OP_SEND, ONLY, DATA },
    [SEND_ONLY_IMM] = { CHAN_OP_SEND_IMM, ONLY, IMM | DATA },
    [SEND_ONLY_INV] = { CHAN_OP_SEND_INV, ONLY, IETH | DATA },
    [WRITE_FIRST] = { CHAN_OP_WRITE, CHAN_FIRST, RETH | DATA },
    [WRITE_MIDDLE] = { CHAN_OP_WRITE, 0, DATA },
    [WRITE_LAST] = { CHAN_OP_WRITE, CHAN_LAST, DATA },
    [WRITE_LAST_IMM] = { CHAN_OP_WRITE_IMM, CHAN_LAST, IMM | DATA },
    [WRITE_ONLY] = { CHAN_OP_WRITE, ONLY, RETH | DATA },
    [WRITE_ONLY_IMM] = { CHAN_OP_WRITE_IMM, ONLY, RETH | IMM | DATA },
    [READ_REQUEST] = { CHAN_OP_READ_REQ, ONLY, RETH },
    [READ_FIRST] = { CHAN_OP_READ_RESP, CHAN_FIRST, AETH | DATA },
    [READ_MIDDLE] = { CHAN_OP_READ_RESP, 0, DATA },
    [READ_LAST] = { CHAN_OP_READ_RESP, CHAN_LAST, AETH | DATA },
    [READ_ONLY] = { CHAN_OP_READ_RESP, ONLY, AETH | DATA },
    [ACKNOWLEDGE] = { CHAN_OP_ACK, ONLY, AETH },
    [ATOMIC_ACKNOWLEDGE] = { CHAN_OP_ATOMIC_RESP, ONLY, AETH | RESULT },
    [COMPARE_SWAP] = { CHAN_OP_CMP_SWP, ONLY, ATOMIC_ETH },
    [FETCH_ADD] = { CHAN_OP_FETCH_ADD, ONLY, ATOMIC_ETH },
};

/* By enum chan_op and position. */
static const uint8_t opcodes[][ONLY + 1] = {
    [CHAN_OP_SEND] = { SEND_MIDDLE, SEND_FIRST, SEND_LAST, SEND_ONLY },
    [CHAN_OP_SEND_IMM] = { SEND_MIDDLE, SEND_FIRST, SEND_LAST_IMM,
                           SEND_ONLY_IMM },
    [CHAN_OP_SEND_INV] = { SEND_MIDDLE, SEND_FIRST, SEND_LAST_INV,
                           SEND_ONLY_INV },
    [CHAN_OP_WRITE] = { WRITE_MIDDLE, WRITE_FIRST, WRITE_LAST, WRITE_ONLY },
    [CHAN_OP_WRITE_IMM] = { WRITE_MIDDLE, WRITE_FIRST, WRITE_LAST_IMM,
                            WRITE_ONLY_IMM },
    [CHAN_OP_READ_REQ] = { [ONLY] = READ_REQUEST },
    [CHAN_OP_CMP_SWP] = { [ONLY] = COMPARE_SWAP },
    [CHAN_OP_FETCH_ADD] = { [ONLY] = FETCH_ADD },
    [CHAN_OP_UD] = { [ONLY] = SERVICE_UD | SEND_ONLY },
    [CHAN_OP_UD_IMM] = { [ONLY] = SERVICE_UD | SEND_ONLY_IMM },
    [CHAN_OP_ACK] = { [ONLY] = ACKNOWLEDGE },
    [CHAN_OP_READ_RESP] = { READ_MIDDLE, READ_FIRST, READ_LAST, READ_ONLY },
    [CHAN_OP_ATOMIC_RESP] = { [ONLY] = ATOMIC_ACKNOWLEDGE },
};

/* Returns the format of 'opcode'.  It has no parts if such a packet is to be
 * dropped.  An unknown RC request is passed on, because it draws a NAK. */
static struct format
format_of(unsigned int opcode)
{
    unsigned int operation = opcode & OPERATION_MASK;
    unsigned int service = opcode - operation;

    if (service == SERVICE_RC
        || (service == SERVICE_UC && operation <= WRITE_ONLY_IMM)) {
        return formats[operation].op ? formats[operation]
                                     : (struct format) { 0, ONLY, DATA };
    }
    if (opcode == (SERVICE_UD | SEND_ONLY)) {
        return (struct format) { CHAN_OP_UD, ONLY, DETH | DATA };
    }
    if (opcode == (SERVICE_UD | SEND_ONLY_IMM)) {
        return (struct format) { CHAN_OP_UD_IMM, ONLY, DETH | IMM | DATA };
    }
    return (struct format) { 0 };
}

static size_t
headers_size(unsigned int parts)
{
    return BTH_SIZE + (parts & DETH ? DETH_SIZE : 0)
           + (parts & RETH ? RETH_SIZE : 0)
           + (parts & ATOMIC_ETH ? ATOMIC_ETH_SIZE : 0)
           + (parts & AETH ? AETH_SIZE : 0)
           + (parts & (IMM | IETH) ? IMM_SIZE : 0)
           + (parts & RESULT ? RESULT_SIZE : 0);
}

/* Writes the 'parts', but for an AETH, of the extension 'ext' to 'p'. */
static void
encode_parts(uint8_t *p, unsigned int parts, const uint8_t *ext)
{
    if (parts & DETH) {
        struct chan_deth deth;

        memcpy(&deth, ext, sizeof deth);
        be32_put(p, deth.qkey);
        be32_put(p + 4, deth.src & CHAN_QPN_MASK);
        p += DETH_SIZE;
        ext += offsetof(struct chan_deth, imm);
    } else if (parts & RETH) {
        struct chan_reth reth;

        memcpy(&reth, ext, sizeof reth);
        be64_put(p, reth.va);
        be32_put(p + 8, reth.rkey);
        be32_put(p + 12, reth.length);
        p += RETH_SIZE;
        ext += sizeof reth;
    } else if (parts & ATOMIC_ETH) {
        struct chan_atomic_eth eth;

        memcpy(&eth, ext, sizeof eth);
        be64_put(p, eth.va);
        be32_put(p + 8, eth.rkey);
        be64_put(p + 12, eth.swap_add);
        be64_put(p + 20, eth.compare);
    } else if (parts & RESULT) {
        uint64_t result = 0;

        memcpy(&result, ext, sizeof result);
        be64_put(p + AETH_SIZE, result);
    } else if (parts & IETH) {
        uint32_t rkey = 0;

        memcpy(&rkey, ext, sizeof rkey);
        be32_put(p, rkey);
    }
    if (parts & IMM) {
        memcpy(p, ext, IMM_SIZE);
    }
}

/* Writes the headers of the message with 'hdr' and 'ext' to 'body'.  The
 * message is a request, a datagram, an ACK or a response.  Returns the size of
 * the headers, or 0 if the QP's service lacks the operation. */
size_t
bth_encode(uint8_t *body, struct chan_hdr hdr, const void *ext,
           const struct packet_flow *flow)
{
    unsigned int op = chan_op(hdr.w0);
    unsigned int flags = chan_flags(hdr.w0);
    unsigned int opcode = opcodes[op][flags & ONLY]
                          | (flow->unreliable ? SERVICE_UC : 0);
    unsigned int parts = format_of(opcode).parts;
    bool solicited = flags & CHAN_SOLICITED && op != CHAN_OP_WRITE
                     && op != CHAN_OP_READ_REQ;
    uint32_t psn = chan_psn(hdr.w1);
    uint32_t syndrome = 0;

    if (op == CHAN_OP_ACK) {
        /* A NAK names the PSN behind the last that it acknowledges. */
        syndrome = chan_syndrome(hdr.w1);
        psn = (chan_acked(hdr.w1) + (syndrome != 0)) & CHAN_PSN_MASK;
    } else if (op <= CHAN_OP_FETCH_ADD && !flow->unreliable
               && (flags & CHAN_LAST || !(~psn & flow->ack_mask))) {
        psn |= PSN_ACK_REQ;
    }
    body[0] = opcode;
    body[BTH_FLAGS] = (solicited ? FLAG_SOLICITED : 0) | FLAG_MIGRATED
                      | (-chan_length(hdr.w0) % 4) << PAD_SHIFT;
    be16_put(body + BTH_PKEY, PKEY_DEFAULT);
    be32_put(body + BTH_QPN, chan_qpn(hdr.w0));
    be32_put(body + BTH_PSN, psn);
    if (parts & AETH) {
        be32_put(body + BTH_SIZE,
                 (syndrome ? syndrome : SYNDROME_NO_CREDITS) << 24
                 | (flow->msn & CHAN_PSN_MASK));
    }
    encode_parts(body + BTH_SIZE, parts, ext);
    return parts ? headers_size(parts) : 0;
}

/* Writes a CNP for 'peer_qpn' to 'body', and returns its size. */
size_t
bth_encode_cnp(uint8_t *body, uint32_t peer_qpn)
{
    memset(body, 0, BTH_SIZE + CNP_RESERVED_SIZE);
    body[0] = OPCODE_CNP;
    be16_put(body + BTH_PKEY, PKEY_DEFAULT);
    be32_put(body + BTH_QPN, QPN_BECN | peer_qpn);
    return BTH_SIZE + CNP_RESERVED_SIZE;
}

/* The reverse of encode_parts().  A datagram's addresses are left 0. */
static void
decode_parts(const uint8_t *p, unsigned int parts, uint8_t *ext)
{
    if (parts & DETH) {
        const struct chan_deth deth = {
            .qkey = be32_get(p), .src = be32_get(p + 4) & CHAN_QPN_MASK,
        };

        memcpy(ext, &deth, sizeof deth);
        p += DETH_SIZE;
        ext += offsetof(struct chan_deth, imm);
    } else if (parts & RETH) {
        const struct chan_reth reth = { be64_get(p), be32_get(p + 8),
                                        be32_get(p + 12) };

        memcpy(ext, &reth, sizeof reth);
        p += RETH_SIZE;
        ext += sizeof reth;
    } else if (parts & ATOMIC_ETH) {
        const struct chan_atomic_eth eth = {
            .va = be64_get(p), .rkey = be32_get(p + 8),
            .swap_add = be64_get(p + 12), .compare = be64_get(p + 20),
        };

        memcpy(ext, &eth, sizeof eth);
    } else if (parts & RESULT) {
        uint64_t result = be64_get(p + AETH_SIZE);

        memcpy(ext, &result, sizeof result);
    } else if (parts & IETH) {
        uint32_t rkey = be32_get(p);

        memcpy(ext, &rkey, sizeof rkey);
    }
    if (parts & IMM) {
        memcpy(ext, p, IMM_SIZE);
    }
}

/* Stores the second header word of the packet at 'body' in '*w1p'.  Returns
 * false if its syndrome is impossible.  An ACK's credits are ignored. */
static bool
decode_w1(const uint8_t *body, struct format format, uint64_t *w1p)
{
    uint32_t psn = be32_get(body + BTH_PSN) & CHAN_PSN_MASK;
    uint32_t previous = (psn - 1) & CHAN_PSN_MASK;
    uint8_t syndrome = format.parts & AETH ? body[BTH_SIZE] & SYNDROME_MASK
                                           : 0;
    unsigned int kind = syndrome & SYNDROME_KIND;

    if (format.op != CHAN_OP_ACK) {
        *w1p = chan_w1(psn, 0, format.op > CHAN_OP_ACK ? previous : 0);
        return !kind;
    }
    *w1p = kind ? chan_w1(0, syndrome, previous) : chan_w1(0, CHAN_ACK, psn);
    return kind != SYNDROME_RESERVED;
}

/* Decodes the 'size' >= BTH_SIZE bytes at 'body'.  With BTH_MESSAGE it has
 * filled '*rx', whose payload stays in 'body'.  With that or BTH_CNP, '*flow'
 * has the QP. */
enum bth_verdict
bth_decode(const uint8_t *body, size_t size, struct packet_flow *flow,
           struct transport_rx *rx)
{
    struct format format = format_of(body[0]);
    size_t headers = headers_size(format.parts);
    size_t overhead = headers + (body[BTH_FLAGS] >> PAD_SHIFT) % 4;
    size_t max_length = format.parts & DATA ? BTH_MAX_PAYLOAD : 0;
    uint64_t w1 = 0;

    flow->own_qpn = be32_get(body + BTH_QPN) & CHAN_QPN_MASK;
    if (body[0] == OPCODE_CNP) {
        return BTH_CNP;
    }
    if (!format.parts || size < overhead || size - overhead > max_length
        || body[BTH_FLAGS] & VERSION_MASK
        || (be16_get(body + BTH_PKEY) | PKEY_FULL_MEMBER) != PKEY_DEFAULT
        || !decode_w1(body, format, &w1)) {
        return BTH_MALFORMED;
    }

    uint32_t length = size - overhead;
    unsigned int flags = format.position;
    if (body[BTH_FLAGS] & FLAG_SOLICITED && format.parts & DATA) {
        flags |= CHAN_SOLICITED;
    }
    if (be32_get(body + BTH_PSN) & PSN_ACK_REQ) {
        flags |= CHAN_ACK_REQ;
    }
    flow->unreliable = (body[0] & ~OPERATION_MASK) == SERVICE_UC;
    *rx = (struct transport_rx) {
        .hdr = { chan_w0(format.op, length, flags, flow->own_qpn), w1 },
        .length = length, .payload = body + headers,
    };
    decode_parts(body + BTH_SIZE, format.parts, rx->ext);
    return BTH_MESSAGE;
}
