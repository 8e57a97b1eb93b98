/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/peer-silence.h"

#include <errno.h>

#include "agent/cluster/remote-hosts.h"
#include "common/host-verdict.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"
#include "wire/port-msg.h"

/* TCP sends at least three SYNs in this time. */
#define PROBE_MS 3500

void
peer_silence_reset(struct peer_silence *s)
{
    data_probe_cancel(&s->probe);
    *s = (struct peer_silence) { .heard_at = 0 };
}

/* The host has given a sign of life. */
void
peer_silence_hear(struct peer_silence *s)
{
    peer_silence_reset(s);
    s->heard_at = time_msec();
}

/* To be called in each round in which 'host' is dialed in vain. */
void
peer_silence_run(struct peer_silence *s, const struct remote_host *host)
{
    long long int now = time_msec();

    if (!s->lost_at) {
        s->lost_at = s->heard_at ? s->heard_at + PORT_PATIENCE_MS
                                 : now + HOST_SILENCE_MS;
    }
    if (!s->is_probed && now >= s->lost_at - PROBE_MS) {
        s->lost_at = now + PROBE_MS;    /* This agent may have been stopped. */
        s->is_probed = true;
        data_probe_start(&s->probe, host->encap_ip, host->data_port, PROBE_MS);
    }
    data_probe_run(&s->probe);
    if (s->probe.error == ECONNREFUSED) {
        peer_silence_hear(s);
        s->lost_at = now + PORT_PATIENCE_MS;
    }
    s->is_lost = now >= s->lost_at;
}

void
peer_silence_wait(const struct peer_silence *s)
{
    data_probe_wait(&s->probe);
    if (s->lost_at && !s->is_lost) {
        poll_timer_wait_until(s->lost_at - (s->is_probed ? 0 : PROBE_MS));
    }
}
