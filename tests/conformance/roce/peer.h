/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_ROCE_PEER_H
#define CONFORMANCE_ROCE_PEER_H 1

/* A native endpoint that a test plays packet by packet.
 * =====================================================
 *
 * It holds the far end of an endpoint's tap.  It shares no code with
 * lib/transport/roce, so it also checks the format of every frame.
 *
 * Life cycle: peer_open() .. peer_close(), with 'conf_agent' running. */

#include "conformance/harness/conf.h"

#define PEER_QPN 0x654321
#define PEER_PSN 0xfffffeU      /* The first of each direction. */
#define PEER_QKEY 0x1234
#define PEER_MAX_FRAME 4400

/* IBTA table 38. */
enum peer_opcode {
    OP_SEND_FIRST, OP_SEND_MIDDLE, OP_SEND_LAST, OP_SEND_LAST_IMM, OP_SEND,
    OP_SEND_IMM, OP_WRITE_FIRST, OP_WRITE_MIDDLE, OP_WRITE_LAST,
    OP_WRITE_LAST_IMM, OP_WRITE, OP_WRITE_IMM, OP_READ, OP_DATA_FIRST,
    OP_DATA_MIDDLE, OP_DATA_LAST, OP_DATA, OP_ACK, OP_ATOMIC_ACK, OP_CMP_SWAP,
    OP_FETCH_ADD, OP_SEND_LAST_INV = 22, OP_SEND_INV, OP_UC = 0x20,
    OP_UD = 0x64, OP_UD_IMM, OP_CNP = 0x81,
};

struct peer_packet {
    uint8_t opcode;             /* enum peer_opcode. */
    uint8_t tos;                /* DSCP and ECN. */
    bool ack_req;               /* The BTH's bit. */
    uint32_t qpn;               /* The destination; 0: the peer's 'qp'. */
    uint32_t seq;               /* The PSN less PEER_PSN. */
    size_t size;                /* Of 'data'. */
    uint8_t data[4200];         /* Further headers and the payload. */
};

struct peer {
    /* Set before peer_open(). */
    bool v6;                    /* IPv6 in place of IPv4. */
    uint32_t link_mtu;          /* 0: enough for all. */
    uint8_t path_mtu;           /* As enum ibv_mtu; 0: 1024 bytes. */
    uint8_t timeout;            /* The QP's.  If this and 'retry_cnt' are 0, */
    uint8_t retry_cnt;          /* it repeats only what a NAK asks for. */
    bool leaves;                /* For peer_hand_over(). */
    const int *taps;            /* Real ones for both ends, or NULL. */

    struct conf_ep *ep;         /* The endpoint under test. */
    struct qp *qp;              /* Its RC QP, connected to PEER_QPN. */
    uint8_t gid[16];            /* The peer's address. */
    uint8_t ep_gid[16];         /* The endpoint's address. */
    int fd;                     /* The far end of the tap. */
    uint64_t n_sent;            /* Frames written to it. */
};

extern const uint8_t peer_mac[6];

bool peer_open(struct peer *);
bool peer_connect(struct peer *);
bool peer_await_path(const struct qp *);
struct qp *peer_open_ud(const struct peer *);
bool peer_hand_over(struct peer *);
void peer_close(struct peer *);
uint64_t peer_counter(const struct conf_ep *, enum counters_roce);

void peer_add(struct peer_packet *, size_t size, uint64_t value);
uint64_t peer_field(const uint8_t *, size_t size);
size_t peer_encode(const struct peer *, const struct peer_packet *,
                   uint8_t frame[PEER_MAX_FRAME]);
void peer_seal(const struct peer *, uint8_t *frame, size_t size);
bool peer_decode(const struct peer *, const uint8_t *frame, size_t size,
                 struct peer_packet *);

bool peer_send_frame(struct peer *, const uint8_t *frame, size_t size);
bool peer_send(struct peer *, const struct peer_packet *);
bool peer_receive(const struct peer *, struct peer_packet *);
bool peer_hears_nothing(const struct peer *);

#endif /* tests/conformance/roce/peer.h */
