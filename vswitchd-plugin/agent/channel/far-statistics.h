/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_FAR_STATISTICS_H
#define AGENT_CHANNEL_FAR_STATISTICS_H 1

/* What the operator sees of the streams to other hosts.
 * =====================================================
 *
 * TCP's figures are read for each report, and when a stream ends.
 *
 * Place: agent/report/ asks, and far-stream.c at a stream's end.
 *
 * Trust: after the agent's restart an endpoint presents its own socket, and so
 * can falsify its own port's figures. */

#include "agent/port/session.h"
#include "agent/stream/stream-machine.h"

struct channel;
struct json;

enum stream_kind far_statistics_get_kind(const struct channel *,
                                         unsigned int lane);
void far_statistics_sample_lane(const struct channel *, unsigned int lane);
void far_statistics_sample(const struct session *);
void far_statistics_put(struct json *, const struct session *);
session_handler far_statistics_handle_held;

#endif /* agent/channel/far-statistics.h */
