/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_PEER_SILENCE_H
#define AGENT_PEER_PEER_SILENCE_H 1

/* When a host that does not answer is lost.
 * =========================================
 *
 * The cluster's verdict on a host (common/host-verdict.h) takes minutes, and
 * never comes for a host that only this one cannot reach.  Requests cannot
 * wait for that.  A host is lost when its agent has been silent for
 * PORT_PATIENCE_MS, or has not answered a first call within HOST_SILENCE_MS.
 *
 * A kernel that refuses connections shows that only the agent is away, as in
 * an upgrade.  So the data port is probed before the time is over.  A
 * connection that succeeds shows nothing: a proxy may have accepted it.
 *
 * Place: peers.c has one for each peer.
 *
 * Life cycle: all zeros at first; peer_silence_reset() at the end. */

#include "common/data-probe.h"

struct remote_host;

struct peer_silence {
    long long int heard_at;     /* time_msec() of the agent's last byte. */
    long long int lost_at;      /* 0 while no silence is timed. */
    bool is_probed;             /* 'probe' was started for 'lost_at'. */
    struct data_probe probe;
    bool is_lost;               /* The result. */
};

void peer_silence_reset(struct peer_silence *);
void peer_silence_hear(struct peer_silence *);
void peer_silence_run(struct peer_silence *, const struct remote_host *);
void peer_silence_wait(const struct peer_silence *);

#endif /* agent/peer/peer-silence.h */
