/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_STREAM_H
#define AGENT_FAR_STREAM_H 1

/* The streams of channels to other hosts.
 * =======================================
 *
 * Each lane of such a channel has one.  They are asked for, made, handed over
 * and, when they break, replaced each on its own, by the rules in
 * far-channel.h.  A channel that goes by an HCA has none: what lane 0
 * has here then stands for the question for the channel itself.
 *
 * An endpoint that could do with a lane more says so; the agent that does not
 * drive passes it on ("want-lane"), and the driver opens the next one.
 *
 * Place: far-channel.c has the channels, and calls far_stream_run() for
 * each of them.
 *
 * Trust: as there. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/channel/far-direct.h"
#include "openvswitch/json.h"
#include "wire/port-msg.h"

struct channel;

/* At our end. */
struct far_stream {
    bool open;                  /* Has our endpoint the lane? */
    bool broken;                /* Has it no stream that works? */
    bool under_way;             /* One is being made. */
    bool answered;              /* Has the other agent expected one? */
    bool relayed;               /* Does our endpoint hold a relay's? */
    uint32_t wanted_generation; /* Of the one being made. */
    int fd;                     /* Our duplicate, to revoke; -1: none. */
    long long int retry_at;     /* time_msec(); under way: given up then. */
    int backoff_ms;
    struct far_direct direct;
};

void far_stream_init(struct far_stream *);
void far_stream_uninit(struct far_stream *);
void far_stream_resume(struct channel *, uint16_t flags);
uint16_t far_stream_get_flags(const struct channel *, unsigned int lane);

bool far_stream_may_follow(const struct channel *, unsigned int lane);
void far_stream_ask(struct channel *, unsigned int lane);
void far_stream_retry_later(struct channel *, unsigned int lane);
void far_stream_expect(struct channel *, unsigned int lane,
                       uint32_t generation, const struct json *params);
void far_stream_dial(struct channel *, unsigned int lane,
                     const struct json *params);
char *far_stream_want(struct channel *, uint32_t n_lanes);
void far_stream_broken(struct channel *, unsigned int lane,
                       uint32_t generation);

void far_stream_host_up(struct channel *);
void far_stream_replace(struct channel *);
void far_stream_run(struct channel *, long long int now);
void far_stream_wait(const struct channel *);

#endif /* agent/channel/far-stream.h */
