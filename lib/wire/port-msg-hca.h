/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_PORT_MSG_HCA_H
#define WIRE_PORT_MSG_HCA_H 1

/* Messages of the port socket for path hca.
 * =========================================
 *
 * HCA_CHANNEL stands in for CHANNEL: there is nothing to hand over.  Each
 * endpoint opens the device that it names, gives each QP that is BOUND to the
 * channel a physical one there, and tells its peer of it with HCA_QP:
 *
 *     endpoint          agent     agent          endpoint
 *        | <- HCA_CHANNEL |         | HCA_CHANNEL -> |
 *        | <- BOUND       |         |       BOUND -> |
 *        | HCA_QP MADE -----------------------> MADE |   hca_qpn, psn
 *        | MADE <------------------------ MADE HCA_QP|
 *        | HCA_QP READY ---------------------> READY |   is in RTR: may be
 *        | READY <---------------------- READY HCA_QP|   sent to
 *        | HCA_KEY ASK ------------------------> ASK |   rkey
 *        | ANSWER <-------------------- ANSWER HCA_KEY|  hca_rkey
 *
 * A QP that is reset and connected again has another physical one, and may get
 * what the peer's last one said: so READY names whom it takes requests of, and
 * who hears MADE of another than it is connected to connects anew.
 *
 * The agents pass HCA_QP and HCA_KEY on, in their order, after looking at
 * their form and at whom they may be about.  Nothing else that is said of a
 * channel comes between.  When the agents' connection was cut, or an agent
 * was restarted, messages may have been lost: HCA_AGAIN then tells both ends
 * to repeat each QP's last HCA_QP, and the HCA_KEYs that were not answered.
 * So each of them may arrive twice.
 *
 * HCA_QP with SEALED or FAILED: 'hca_qpn' is of no more use, its QP is in ERR
 * and all its completions were taken.  FAILED has the errno for the reason
 * (ENODEV: the device is gone; ENOMEM, EINVAL...: it cannot carry this QP);
 * the agents then take another path.  Once it was sent, or received, the QP is
 * bound to nothing, and what it was told to send waits until it is BOUND to
 * another channel; an ANSWER may come before.
 *
 * A QP leaves the device, and goes on on another channel, when the agents give
 * it one (BOUND with PORT_BOUND_MOVE), or when the device is of no more use.
 * (An end that is to do what the device cannot says UNFIT.)  Both have to:
 *
 *        | <- BOUND, move |         |  BOUND, move ->|
 *        | HCA_QP LEAVING, DRAINED -----> <-----------|   goal
 *        | HCA_QP LEFT -----------------> <-----------|   psn, goal
 *
 * LEFT follows when both are drained, or after a while; from LEFT on there is
 * no way back.  Each end learns from the other's how far its requests were
 * executed, repeats the others on the new channel, and is there then.  Where
 * the goals differ that of side 0 counts, unless it names none, or the channel
 * that is left.  LEAVING, DRAINED and LEFT may come more than once, and a LEFT
 * is answered with LEFT also by who is elsewhere already.  Who left says so
 * only with CONNECT.
 *
 * HCA_KEY.  'rkey' is a key of the owner's namespace: who asks has it from
 * its guest, for a QP whose other end is the channel's.  The owner answers
 * with its key on the device, or with an errno (EINVAL: it has no such key;
 * else the device cannot have it).  The answer holds until INVALIDATE,
 * which the other end confirms with INVALIDATED when no request with it can
 * be posted any more; before that the owner gives 'rkey' to nothing new.  A
 * channel's end ends all that was answered on it.
 *
 * On a channel with 'tell_keys' (the port is in mode "translated") the owner
 * does not wait for the question.  While a region is being registered it says
 * TELL, which holds as an answer does, and the other end says TOLD.
 *
 * Place: a part of port-msg.h, for those who deal with RDMA devices.
 *
 * Trust: an endpoint that opens the device is trusted with it
 * (options:hca=trusted).  Agents pass on only what concerns a QP that is
 * bound, or a channel that the sender is at. */

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>

#include "wire/port-msg.h"

/* With PORT_HCA_QOS, 'hdr.flags' of HCA_CHANNEL and HCA_AGAIN holds the
 * uplink's class and level.  Unless 0, each replaces the application's:
 *
 *     15   14  12 11            8 7             0
 *     | 1 |  0   | service level | traffic class |
 *
 * The agent sends HCA_AGAIN when they change. */
#define PORT_HCA_QOS 0x8000

static inline uint16_t
port_hca_qos(uint8_t traffic_class, uint8_t service_level)
{
    return PORT_HCA_QOS | (service_level & 0xf) << 8 | traffic_class;
}

static inline uint8_t
port_hca_qos_traffic_class(uint16_t qos)
{
    return qos & 0xff;
}

static inline uint8_t
port_hca_qos_service_level(uint16_t qos)
{
    return qos >> 8 & 0xf;
}

struct port_msg_hca_channel {
    struct port_msg_hdr hdr;
    uint32_t channel;           /* Id, unique in the agent's life. */
    uint8_t side;               /* 0 or 1, the peer has the other. */
    uint8_t native;             /* 1: its peers are no ports, see
                                 * hca/qp/shadow-native.c. */
    uint16_t mtu;               /* Path MTU that both ends carry: 256, 512,
                                 * 1024, 2048 or 4096. */
    char device[PORT_MSG_NAME_SIZE];    /* As libibverbs names it. */
    uint8_t device_port;        /* 1 ... 255. */
    uint8_t gid_index;          /* Of 'gid'. */
    uint16_t peer_lid;          /* InfiniBand; 0 for Ethernet. */
    uint32_t tell_keys;         /* 1: tell the peer of each new region. */
    uint64_t max_pinned;        /* Bytes that the port may have pinned. */
    uint8_t gid[16];            /* The device's... */
    uint8_t peer_hca_gid[16];   /* ...and the one of the peer's device. */
    uint8_t peer_gid[16];       /* The first GID that led to the peer. */
    char peer_port[PORT_MSG_NAME_SIZE];
    struct port_ticket ticket;
};

enum port_hca_qp_state {
    PORT_HCA_QP_MADE = 1,       /* psn: of its first request. */
    PORT_HCA_QP_READY = 2,      /* It takes requests of 'to'; the same
                                 * psn. */
    PORT_HCA_QP_SEALED = 3,     /* It takes none any more; psn: the next that
                                 * it would have taken. */
    PORT_HCA_QP_FAILED = 4,     /* It is none, see 'error'. */

    /* It is to go on elsewhere. */
    PORT_HCA_QP_LEAVING = 5,    /* Nothing more is posted... */
    PORT_HCA_QP_DRAINED = 6,    /* ...and what was is executed. */
    PORT_HCA_QP_LEFT = 7,       /* As SEALED; with 'error' the device does not
                                 * say how far it was: psn is 0. */
    PORT_HCA_QP_UNFIT = 8,      /* To the agents: it waits for another path. */
};

/* In 'hdr.flags' of MADE and READY: the sender's device executes no atomic
 * operations. */
#define PORT_HCA_QP_NO_ATOMICS 1

struct port_msg_hca_qp {
    struct port_msg_hdr hdr;
    uint32_t channel;           /* As this endpoint knows it. */
    uint32_t qpn;               /* Of this endpoint's QP, whether it sends
                                 * or gets the message... */
    uint32_t peer_qpn;          /* ...and of its peer. */
    /* Of the sender's QP. */
    uint32_t state;             /* enum port_hca_qp_state. */
    uint32_t hca_qpn;           /* Its number on the device; FAILED: 0. */
    uint32_t psn;               /* FAILED, LEAVING, DRAINED: 0. */
    uint32_t error;             /* FAILED, UNFIT: a positive errno.  LEFT: the
                                 * same, or 0.  Else 0. */
    uint32_t goal;              /* LEAVING...LEFT: the channel that it is to be
                                 * on, as this endpoint knows it; LEFT: may be
                                 * 0.  Else 0. */
    uint32_t to;                /* READY: the number on its device of the
                                 * peer's QP that it is connected to.  Else
                                 * 0. */
};

enum port_hca_key_op {
    PORT_HCA_KEY_ASK = 1,
    PORT_HCA_KEY_ANSWER = 2,
    PORT_HCA_KEY_INVALIDATE = 3,
    PORT_HCA_KEY_INVALIDATED = 4,
    /* 5, 6, 9 and 10 are no longer sent. */
    PORT_HCA_KEY_TELL = 7,
    PORT_HCA_KEY_TOLD = 8,
};

struct port_msg_hca_key {
    struct port_msg_hdr hdr;
    uint32_t channel;           /* As this endpoint knows it. */
    uint32_t op;                /* enum port_hca_key_op. */
    uint32_t rkey;              /* Of the owner's namespace. */
    uint32_t hca_rkey;          /* TELL, and ANSWER without error; else 0. */
    uint32_t error;             /* ANSWER: 0 or a positive errno.  Else 0. */
    uint32_t reserved[3];
};

struct port_msg_hca_again {
    struct port_msg_hdr hdr;
    uint32_t channel;
    uint32_t reserved;
};

bool port_msg_hca_qp_is_valid(const struct port_msg_hca_qp *);
bool port_msg_hca_key_is_valid(const struct port_msg_hca_key *);

#endif /* lib/wire/port-msg-hca.h */
