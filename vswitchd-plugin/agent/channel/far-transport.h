/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_FAR_TRANSPORT_H
#define AGENT_CHANNEL_FAR_TRANSPORT_H 1

/* The uplinks as the transport of a tcp channel to another host.
 * ==============================================================
 *
 * The driver (far-channel.h) has both endpoints connect QPs for a lane, either
 * to probe the fabric (uplink-proof.h) or to carry the lane too.
 * wire/port-msg-transport.h has the endpoints' part.
 *
 *     driver                                       other agent
 *        transport-open {lane, attempt, its end} --->
 *        <--- transport-opened {lane, attempt, its end}
 *        <--- transport-end {lane, attempt, error} --->
 *
 * A lane leaves the uplinks by getting a new TCP stream (far-stream.h).
 *
 * Place: agent/connect/ says what its QPs want.  The lane's machine
 * (agent/stream/stream-machine.h) starts and times the attempts.
 *
 * Trust: an endpoint that may open the adapter can report a wrong result.  A
 * false failure keeps the host's QPs on tcp until the next probe. */

#include <stdint.h>

#include "agent/channel/far-channel.h"
#include "agent/port/session.h"
#include "agent/stream/stream-machine.h"

enum far_transport_goal {
    FAR_TRANSPORT_NOTHING,
    FAR_TRANSPORT_PROBE,
    FAR_TRANSPORT_CARRY,
};

/* Of one lane. */
struct far_transport_lane {
    enum far_transport_goal goal;       /* Of the attempt, if there is one. */
    uint32_t attempt;
    uint32_t uplink;            /* uplink_get_digest() at its start. */
    uint16_t mtu;               /* Bytes. */
    enum stream_adapter use;    /* UNUSED until the attempt has succeeded. */
    int error;                  /* Why the last attempt did not succeed. */

    /* The adapters' QP numbers; 0 if there is no such QP, or it is unknown. */
    uint32_t qpn, bulk_qpn, peer_qpn;
};

#define FAR_TRANSPORT_MAX_QPS (2 * PORT_CHANNEL_MAX_LANES)

/* Of a channel. */
struct far_transport {
    struct far_transport_lane lanes[PORT_CHANNEL_MAX_LANES];

    /* The driver's. */
    enum far_transport_goal wanted;
    uint32_t digest;            /* The proof's digest when 'wanted' was set. */
    long long int hold_until;   /* New pairs wait until this time_msec(), or
                                 * 0. */
};

bool far_transport_want(struct channel *, enum far_transport_goal);
bool far_transport_holds_pairs(const struct channel *);
const char *far_transport_get_problem(const struct channel *);
size_t far_transport_get_qpns(const struct channel *,
                              int64_t qpns[FAR_TRANSPORT_MAX_QPS],
                              uint32_t *peer_qpnp);
void far_transport_recheck(struct channel *);

long long int far_transport_get_next_attempt(const struct channel *,
                                             unsigned int lane);
void far_transport_start(struct channel *, unsigned int lane);
void far_transport_give_up(struct channel *, unsigned int lane);
void far_transport_note_stream(struct channel *, unsigned int lane);

void far_transport_run(struct channel *);
void far_transport_uninit(struct channel *);

session_handler far_transport_handle;
far_channel_handler far_transport_handle_open;
far_channel_handler far_transport_handle_opened;
far_channel_handler far_transport_handle_end;

#endif /* agent/channel/far-transport.h */
