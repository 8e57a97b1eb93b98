/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_CM_MSG_H
#define WIRE_CM_MSG_H 1

/* What the two ends of a connection say to each other before it is one.
 * =====================================================================
 *
 * The messages are those of the IBTA's communication manager (12.7), without
 * what only a subnet needs.  What is not answered is said again after some
 * seconds: agents are restarted, and hosts come and go.
 *
 *     active                              passive
 *        | REQ (QPN, PSN, ...) ------------> |  or, UD: SIDR_REQ
 *        | <------------ REP (QPN, PSN, ...) |          SIDR_REP
 *        | RTU ----------------------------> |
 *        |                                   |
 *        | DREQ ---------------------------> |  from either
 *        | <---------------------------- DREP|
 *
 * REJ instead of REP or RTU ends it.  KEEP says that the sender is there: that
 * it has got a REQ, and thinks, or, now and then, that the connection stands.
 * Who knows nothing of that answers REJ.
 *
 * The host's kernel chooses both PSNs and the path MTU of a connection to a
 * native endpoint (port_cm_is_native()).  That peer's REQ or REP has them, and
 * those in the session's own message are ignored.
 *
 * Integers are in network order.
 *
 * Trust: every byte is the peer's.  A message is copied once and checked by
 * cm_msg_check(); ids are looked up, and belong to the endpoint that a message
 * came from, or it is ignored. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CM_MSG_VERSION 1
#define CM_MSG_MAX_PRIVATE 255

enum cm_msg_kind {
    CM_MSG_REQ = 1,
    CM_MSG_REP = 2,
    CM_MSG_RTU = 3,
    CM_MSG_REJ = 4,
    CM_MSG_DREQ = 5,
    CM_MSG_DREP = 6,
    CM_MSG_KEEP = 7,
};

/* Reasons of a REJ (IBTA 12.6.7.2). */
enum cm_reason {
    CM_REJ_NO_RESOURCES = 3,
    CM_REJ_TIMEOUT = 4,
    CM_REJ_UNSUPPORTED = 5,
    CM_REJ_INVALID_SERVICE_ID = 8,
    CM_REJ_INVALID_TRANSPORT = 9,
    CM_REJ_INVALID_GID = 12,
    CM_REJ_CONSUMER = 28,
    CM_REJ_VENDOR_OPTION = 35,
};

/* What a REJ is for datagrams: the status of a SIDR_REP (IBTA 16.8.4.2). */
enum cm_sidr_status {
    CM_SIDR_SUCCESS = 0,
    CM_SIDR_UNSUPPORTED = 1,
    CM_SIDR_REJECT = 2,
};

#define CM_QPT_RC 2             /* As enum ibv_qp_type. */
#define CM_QPT_UD 4

/* The kernel's ACK time-out on RoCE, 4.096 us << 19 or 2.1 s: twice its
 * CMA_IBOE_PACKET_LIFETIME. */
#define CM_ACK_TIMEOUT 19

struct cm_msg {
    uint8_t version;            /* CM_MSG_VERSION. */
    uint8_t kind;               /* enum cm_msg_kind. */
    uint8_t reason;             /* REJ: enum cm_reason. */
    uint8_t qp_type;            /* REQ: as enum ibv_qp_type. */
    uint32_t from;              /* Sender's number of the connection. */
    uint32_t to;                /* Receiver's; first REQ: 0. */
    uint32_t qpn;
    uint32_t psn;               /* Of the first request. */
    union {
        uint32_t qkey;          /* UD. */
        uint32_t send_psn;      /* A native endpoint's REQ or REP for RC: the
                                 * PSN of the receiver's first request. */
        uint32_t error;         /* A native endpoint's REJ or DREP: the errno
                                 * if the peer never answered, else 0. */
    };
    uint16_t port;              /* REQ: sender's port number. */
    uint8_t responder_resources;        /* READs and atomic operations that the
                                         * sender answers... */
    uint8_t initiator_depth;    /* ...and asks for at once. */
    uint8_t retry_count;
    uint8_t rnr_retry_count;
    uint8_t flow_control;
    uint8_t srq;
    uint8_t traffic_class;      /* REQ: of both ways (IBTA 12.6.5). */
    uint8_t path_mtu;           /* REQ of a VM, REQ or REP of a native
                                 * endpoint: as enum ibv_mtu; else 0. */
    uint8_t ack_timeout;        /* REQ: 4.096 us << this; 0: CM_ACK_TIMEOUT. */
    uint8_t private_size;       /* Bytes of: */
    uint8_t private_data[CM_MSG_MAX_PRIVATE];
    uint8_t flags;              /* See below. */
};

/* In a VM's REQ or REP: 'qpn' is not that of one of its QPs on the HCA.  A
 * native endpoint must not see it, since another guest may have that number
 * there, and the endpoint would end that one's connection as stale. */
#define CM_MSG_QPN_VIRTUAL 1

/* Release 0.9.0 sets 2 in each message.  Nothing reads it. */

/* This KEEP stands for all established connections between the two sessions
 * and GIDs.  'qpn' is their number, and 'psn' the sum of their cm_msg_term()s.
 * 'from' and 'to' name one of them. */
#define CM_MSG_SUM 4

/* This KEEP answers a sum that differs from the sender's own.  The receiver is
 * to send a plain KEEP for each connection. */
#define CM_MSG_SUM_DIFFERS 8

/* This KEEP acknowledges a new REQ.  The sender's agent holds it for a moment,
 * and drops it if the answer follows meanwhile. */
#define CM_MSG_FIRST 16

/* In a REQ: the sender follows PORT_CM_REDIRECT. */
#define CM_MSG_FOLLOWS 32

/* This REQ has followed one, and has a struct cm_msg_target behind the guest's
 * private data.  Its connection has no periodic KEEPs: the array at the other
 * side of the gateway ends it if the guest falls silent. */
#define CM_MSG_REDIRECTED 64

/* In the REP to such a REQ: the gateway has left the array before it sends a
 * DREP, a DREQ or a REJ.  It also leaves the array by itself if a write is
 * open, and the guest's QP has answered no request of the last CM_LOST_MS. */
#define CM_MSG_FENCES 128

#define CM_LOST_MS 3000

#define CM_MSG_TARGET_OFS 56

/* What the guest has asked for. */
struct cm_msg_target {
    uint8_t gid[16];
    uint32_t service;
};

/* Returns the term of the connection with these numbers, in host order. */
static inline uint32_t
cm_msg_term(uint32_t from, uint32_t to)
{
    uint64_t x = ((uint64_t) from << 32 | to) * UINT64_C(0x9e3779b97f4a7c15);

    return (x ^ x >> 29) * UINT64_C(0x9e3779b97f4a7c15) >> 32;
}

_Static_assert(sizeof(struct cm_msg) == 292, "no holes");

/* Enhanced connection establishment (ECE): two numbers that the programs at
 * the ends give each other in REQ and REP.  They stand at CM_MSG_ECE_OFS of
 * 'private_data' if 'private_size' ends before that.  A sender that does not
 * know ECE leaves zeros there, which mean "none". */
struct cm_msg_ece {
    uint32_t vendor_id;         /* 24 bits. */
    uint32_t attr_mod;          /* The vendor's options. */
};

#define CM_MSG_ECE_OFS (CM_MSG_MAX_PRIVATE - sizeof(struct cm_msg_ece))

/* Returns a retry count as its three bits hold it. */
static inline uint8_t
cm_clamp_retries(uint8_t count)
{
    return count < 7 ? count : 7;
}

static inline enum cm_sidr_status
cm_sidr_status_of(uint8_t reason)
{
    return reason == CM_REJ_INVALID_SERVICE_ID ? CM_SIDR_UNSUPPORTED
                                               : CM_SIDR_REJECT;
}

static inline enum cm_reason
cm_reason_of(uint64_t sidr_status)
{
    return sidr_status == CM_SIDR_UNSUPPORTED ? CM_REJ_INVALID_SERVICE_ID
                                              : CM_REJ_CONSUMER;
}

/* Can the 'size' bytes at 'msg' be a message? */
static inline bool
cm_msg_check(const struct cm_msg *msg, size_t size)
{
    return size == sizeof *msg && msg->version == CM_MSG_VERSION
           && msg->kind >= CM_MSG_REQ && msg->kind <= CM_MSG_KEEP;
}

#endif /* lib/wire/cm-msg.h */
