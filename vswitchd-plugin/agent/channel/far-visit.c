/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-visit.h"

#include "agent/channel/far-channel-private.h"
#include "agent/channel/far-hca.h"
#include "agent/channel/far-ipsec.h"
#include "agent/peer/data-paths.h"
#include "agent/port/registry.h"
#include "coverage.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

COVERAGE_DEFINE(far_channel_visit);

/* A channel that was asked for and not opened for so long is given up: the
 * endpoints ask again. */
#define OPEN_MS 10000

static long long int
get_open_deadline(const struct channel *c)
{
    return far_channel_is_open(c) || c->far->streams[0].attempt.is_queued
           ? LLONG_MAX : c->far->since + OPEN_MS;
}

static long long int
get_due(const struct channel *c)
{
    /* In these, 0 is no deadline. */
    const long long int deadlines[] = {
        get_open_deadline(c), c->far->gone_at, c->far->transport.hold_until,
        c->hca ? c->hca->revoke_at : 0,
    };
    long long int due = far_stream_get_due(c);

    for (size_t i = 0; i < ARRAY_SIZE(deadlines); i++) {
        due = deadlines[i] ? MIN(due, deadlines[i]) : due;
    }
    return due;
}

static void
visit(struct channel *c, long long int now)
{
    COVERAGE_INC(far_channel_visit);
    if (c->hca && c->hca->again_due) {
        c->hca->again_due = false;
        far_hca_send_again(c);
    }
    if (c->hca && c->hca->revoke_at && now >= c->hca->revoke_at) {
        const char *problem = far_hca_get_problem(c);

        channel_revoke(c, problem ? problem : "the uplink is gone",
                       "not all QPs have left in time", false);
    } else if (now >= get_open_deadline(c)) {
        channel_revoke(c, "the peer's host is not reached",
                       "no stream came about", true);
    } else if (c->far->gone_at && now >= c->far->gone_at) {
        channel_revoke(c, "the peer's port is gone",
                       "the peer's port is gone from its host", false);
    } else {
        far_stream_run(c, now);
        far_transport_run(c);
        far_ipsec_check(c);

        long long int due = get_due(c);
        far_timers_set(c, MAX(due, now + 1));   /* Not again in this round. */
    }
}

static void
follow_shared_facts(void)
{
    static uint64_t last_seqno;
    uint64_t seqno = registry_get_seqno() + data_paths_get_seqno();

    if (seqno != last_seqno) {
        last_seqno = seqno;
        far_timers_wake_all();
    }
}

void
far_visit_run(void)
{
    long long int now = time_msec();

    follow_shared_facts();
    far_stream_start_queued();
    for (struct channel *c; (c = far_timers_get_due(now));) {
        visit(c, now);
    }
}

void
far_visit_wait(void)
{
    follow_shared_facts();
    far_timers_wait();
    if (attempt_window_has_next()) {
        poll_immediate_wake();
    }
}
