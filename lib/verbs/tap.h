/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_TAP_H
#define VERBS_TAP_H 1

/* A device's tap, as its front end sees it.
 * =========================================
 *
 * The tap is a channel of path roce, which leads to all native endpoints.  The
 * agent binds QPs and UD destinations to it as to any channel.  The core
 * handles their packets.  Address resolution and QP 1 are the front end's.
 *
 * Life cycle: from the agent's CHANNEL to its REVOKE.
 *
 * Thread-safety: sending takes the device's mutex.  The callbacks run in
 * any thread, with the mutex or a lane held, and must neither block nor call
 * the core.  Their arguments are valid during the call only.
 *
 * Trust: the core writes all headers of a MAD, and checks its source address.
 * The front end checks the content of each frame and MAD, in both directions,
 * and that the destination of those that it sends is admitted. */

#include "transport/packet.h"

struct device;
struct lane;

#define TAP_GSI_QPN 1
#define TAP_GSI_QKEY 0x80010000U
#define TAP_MAD_SIZE 256

/* 'aux' is the device's.  The last four may be NULL. */
struct tap_ops {
    /* Opens the transport: roce_lane_open(). */
    int (*open)(int fd, const struct packet_link *, struct packet_lane **);

    /* Returns true if datagrams and MADs from 'peer_gid' are admitted.  A
     * connected QP takes packets only from the peer that it is bound to. */
    bool (*admits)(void *aux, const uint8_t peer_gid[16]);

    /* The device has a new tap. */
    void (*opened)(void *aux);

    /* Takes a frame that is not RoCEv2, for the port's MAC or for a group.  It
     * has at least an Ethernet header. */
    void (*frame)(void *aux, const uint8_t *peer_frame, size_t size);

    /* Takes a MAD for QP 1 and one of the port's addresses, from an admitted
     * endpoint. */
    void (*mad)(void *aux, const struct packet_flow *, uint32_t peer_qpn,
                const uint8_t peer_mad[TAP_MAD_SIZE]);

    /* Takes a fault of the configuration, with its cause and remedy. */
    void (*problem)(void *aux, const char *text);
};

void tap_configure(struct device *, const struct packet_settings *);
int tap_send_frame(struct device *, const void *frame, size_t size);
int tap_send_mad(struct device *, const struct packet_flow *,
                 uint32_t peer_qpn, const uint8_t mad[TAP_MAD_SIZE]);

/* For the engines, which hold the lane. */
void tap_check_mtu(struct lane *, const struct packet_flow *,
                   uint32_t path_mtu);
void tap_start_timers(struct lane *);
void tap_answer_congestion(struct lane *, const struct packet_flow *,
                           uint32_t peer_qpn, uint64_t *notified_nsp);

#endif /* lib/verbs/tap.h */
