/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_HCA_H
#define AGENT_FAR_HCA_H 1

/* Channels of path hca, to endpoints of other hosts.
 * ==================================================
 *
 * As far-channel.h has it, but no stream is made: the agents tell each
 * other which device of theirs is the uplink, and each its endpoint.
 *
 *     driver                                    other agent
 *        open {path hca, its uplink} ----------->  HCA_CHANNEL to its endpoint
 *        <-------------- opened {path, its uplink}
 *        HCA_CHANNEL to its endpoint
 *
 * A channel stays by the two uplinks that it began with, and by their GIDs.
 * When a host takes another one, since that one is down or a better one is up,
 * or has another GID index, MTU or LID, its agent says so
 * ("stale"): the QPs leave by tcp, and come to a channel by the new one.
 *
 * Place: far-channel.c for channels of this path. */

#include <stdbool.h>
#include <stdint.h>

#include "common/uplink-options.h"
#include "openvswitch/json.h"
#include "wire/port-msg-hca.h"

struct channel;
struct uplink;

/* What a channel of path hca has besides. */
struct channel_hca {
    /* Of this host's uplink.  'device' is empty if that is unknown, after an
     * agent's restart: it was removed meanwhile, or the ticket is an old
     * one. */
    char device[UPLINK_DEVICE_SIZE];
    uint8_t port;
    uint8_t gid_index;
    uint8_t gid[16];
    uint16_t lid;
    uint16_t mtu;
    uint16_t path_mtu;          /* Less if the fabric loses such packets. */
    uint16_t qos;               /* PORT_HCA_QOS, as the endpoint was told. */
    /* Of the other's. */
    uint8_t peer_gid[16];
    uint16_t peer_lid;
    uint16_t peer_mtu;

    bool removed;               /* It was removed meanwhile. */
    bool stale;                 /* Here or there another uplink is in use now:
                                 * its QPs are to leave, and no other comes. */
    bool closed;                /* The other end has left it, and ours not. */
    bool again_due;             /* The endpoint is to get HCA_AGAIN. */
    long long int revoke_at;    /* time_msec(); 0: it is of use. */
};

char *far_hca_init(struct channel *);
void far_hca_resume(struct channel *, uint64_t uplink);
void far_hca_put(const struct channel *, struct json *);
bool far_hca_take(struct channel *, const struct json *);
void far_hca_hand_over(struct channel *);
void far_hca_send_again(const struct channel *);
void far_hca_host_up(const char *host);
const char *far_hca_get_problem(const struct channel *);
void far_hca_follow_uplink(struct channel *);
void far_hca_follow_qos(struct channel *);
bool far_hca_uses_uplink(const struct channel *, const struct uplink *);
bool far_hca_is_path_mtu(uint32_t);
const char *far_hca_describe_error(int error);

#endif /* agent/channel/far-hca.h */
