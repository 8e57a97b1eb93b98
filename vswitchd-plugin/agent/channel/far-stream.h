/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_STREAM_H
#define AGENT_FAR_STREAM_H 1

/* The streams of channels to other hosts.
 * =======================================
 *
 * Each lane of such a channel has one.  They are asked for, made, handed over
 * and, when they break, replaced each on its own.  far-channel.h has the
 * messages, and agent/stream/stream-machine.h says when they are sent.
 *
 * A channel that goes by an HCA has none: what lane 0 has here then stands for
 * the question for the channel itself.
 *
 * An endpoint that could do with a lane more says so; the agent that does not
 * drive passes it on ("want-lane"), and the driver opens the next one.
 *
 * Place: far-channel.c has the channels, and far-visit.c calls
 * far_stream_run() for each that is due.
 *
 * Trust: as there. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/channel/far-direct.h"
#include "agent/peer/tcp-stats.h"
#include "agent/stream/attempt-window.h"
#include "agent/stream/stream-machine.h"
#include "openvswitch/json.h"
#include "wire/port-msg.h"

struct channel;

/* At our end. */
struct far_stream {
    struct channel *channel;    /* Immutable. */
    struct stream_machine machine;
    struct far_direct direct;

    /* The stream in use. */
    int fd;                     /* Our duplicate, to revoke; -1: none. */
    long long int since;        /* time_msec(); 0: before this agent. */
    long long int broken_at;    /* When its end was reported, or 0. */
    struct tcp_stats stats;     /* Of its connection to the other host. */
    bool is_narrow;             /* This agent has asked for small segments. */
    unsigned int ipsec_seqno;   /* Of the policies that it has passed. */

    /* The stream that is being made. */
    struct attempt attempt;     /* The driver's place in the window. */
    long long int queued_at;    /* When it last had to wait there. */
    long long int started_at;   /* When the attempt began to run. */
    long long int check_at;     /* The next check for a backlog. */
    bool had_unread;            /* The session, at the last such check. */
    uint32_t wanted_generation;
    enum stream_kind asked;     /* The driver's; NONE after the answer. */
    bool answered;              /* Has the other agent ever expected one? */
};

/* Has our endpoint the lane? */
static inline bool
far_stream_is_open(const struct far_stream *s)
{
    return s->machine.socket != STREAM_NONE;
}

void far_stream_init(struct channel *, unsigned int lane);
void far_stream_uninit(struct channel *, unsigned int lane);
void far_stream_resume(struct channel *, uint16_t flags);
uint16_t far_stream_get_flags(const struct channel *, unsigned int lane);

bool far_stream_may_follow(const struct channel *, unsigned int lane);
void far_stream_open(struct channel *, unsigned int lane);
void far_stream_put_off(struct channel *, unsigned int lane,
                        const struct json *params);
void far_stream_expect(struct channel *, unsigned int lane,
                       uint32_t generation, const struct json *params);
void far_stream_dial(struct channel *, unsigned int lane,
                     const struct json *params);
char *far_stream_want(struct channel *, uint32_t n_lanes);
void far_stream_broken(struct channel *, unsigned int lane,
                       uint32_t generation);

void far_stream_host_up(struct channel *);
void far_stream_renew(struct channel *, unsigned int lane);
void far_stream_replace(struct channel *);
void far_stream_run(struct channel *, long long int now);
long long int far_stream_get_due(const struct channel *);
void far_stream_start_queued(void);

#endif /* agent/channel/far-stream.h */
