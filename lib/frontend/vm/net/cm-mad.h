/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_CM_MAD_H
#define FRONTEND_VM_NET_CM_MAD_H 1

/* Management datagrams of the communication manager.
 * ==================================================
 *
 * Converts between the 256 bytes of a CM MAD (IBTA 12.6, 12.11) and a
 * structure with the fields that matter on Ethernet.  The private data of REQ
 * and SIDR_REQ begin with rdma_cm's IP header (IBTA A11.4), which decoding
 * strips and encoding builds from the GIDs.
 *
 * Place: cm-proxy.c and vm-roce.c call this.
 *
 * Thread-safety: the functions have no state.
 *
 * Trust: decoding accepts any bytes, and limits each field to its width. */

#include <stddef.h>
#include <stdint.h>

#include "wire/cm-msg.h"

#define CM_MAD_SIZE 256
#define CM_MAD_MAX_PRIVATE 196

/* Attribute IDs. */
enum cm_mad_kind {
    CM_MAD_REQ = 0x10,
    CM_MAD_MRA = 0x11,
    CM_MAD_REJ = 0x12,
    CM_MAD_REP = 0x13,
    CM_MAD_RTU = 0x14,
    CM_MAD_DREQ = 0x15,
    CM_MAD_DREP = 0x16,
    CM_MAD_SIDR_REQ = 0x17,
    CM_MAD_SIDR_REP = 0x18,
};

/* The message that an MRA or a REJ answers. */
enum cm_mad_subject {
    CM_MAD_ABOUT_REQ = 0,
    CM_MAD_ABOUT_REP = 1,
    CM_MAD_ABOUT_OTHER = 2,
};

#define CM_MAD_TRANSPORT_RC 0

/* A MAD, in host byte order.  Members that its kind lacks are 0. */
struct cm_mad {
    uint64_t kind;              /* enum cm_mad_kind. */
    uint64_t tid;               /* Transaction ID. */
    uint64_t local_id;          /* Sender's communication ID. */
    uint64_t remote_id;         /* Receiver's communication ID. */
    uint64_t service_id;        /* Port space << 16 | port number. */
    uint64_t guid;              /* Sender's CA.  In a REJ: for a time-out. */
    uint64_t qpn;               /* Sender's QP.  In a DREQ: receiver's. */
    uint64_t qkey;              /* Q_Key of 'qpn', in a SIDR_REP. */
    uint64_t psn;               /* First PSN that the sender expects. */
    uint64_t responder_resources;       /* READs that the sender answers. */
    uint64_t initiator_depth;   /* READs that the sender has outstanding. */
    uint64_t transport;         /* Transport service type. */
    uint64_t flow_control;      /* End-to-end flow control. */
    uint64_t retry_count;       /* For both QPs. */
    uint64_t rnr_retry_count;   /* For the receiver's QP. */
    uint64_t srq;               /* The sender's QP has an SRQ. */
    uint64_t path_mtu;          /* As enum ibv_mtu. */
    uint64_t traffic_class;     /* For both directions. */
    uint64_t ack_timeout;       /* 4.096 us << this. */
    uint64_t subject;           /* enum cm_mad_subject. */
    uint64_t reason;            /* enum cm_reason or cm_sidr_status. */
    uint64_t ip_version;        /* Of the IP header.  Encoding ignores it. */
    uint64_t port;              /* Sender's port number, from the IP header. */

    /* The consumer's data: cm_mad_private_size() bytes, then zeros. */
    uint8_t private_data[CM_MAD_MAX_PRIVATE];
};

size_t cm_mad_private_size(uint64_t kind);
bool cm_mad_decode(const uint8_t raw[CM_MAD_SIZE], struct cm_mad *);
void cm_mad_encode(const struct cm_mad *, const uint8_t sgid[16],
                   const uint8_t dgid[16], uint8_t raw[CM_MAD_SIZE]);

bool cm_mad_is_from(const uint8_t raw[CM_MAD_SIZE], const uint8_t sgid[16],
                    const uint8_t dgid[16], const uint8_t *guid);
bool cm_mad_opens(const uint8_t raw[CM_MAD_SIZE]);
void cm_mad_adjust_req(uint8_t raw[CM_MAD_SIZE], uint8_t min_ack_timeout,
                       uint8_t traffic_class);
void cm_mad_default_level(uint8_t raw[CM_MAD_SIZE], uint8_t service_level);

#endif /* lib/frontend/vm/net/cm-mad.h */
