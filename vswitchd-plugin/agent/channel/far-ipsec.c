/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-ipsec.h"

#include <sys/socket.h>

#include "agent/channel/far-channel-private.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/peer/ipsec.h"
#include "agent/peer/sources.h"
#include "agent/util/history.h"

static bool
is_selected(const struct far_stream *s)
{
    return ipsec_selects(&s->stats.ips[0], &s->stats.ips[1], s->stats.ports);
}

static void
check_stream(struct channel *c, unsigned int lane,
             const struct remote_host *host)
{
    const struct far_stream *s = &c->far->streams[lane];

    if (relay_cause_of_ipsec(host->name) != RELAY_IPSEC) {
        return;
    }
    if (!s->stats.cookie) {
        /* Only an earlier agent knew the addresses. */
        if (s->machine.socket == STREAM_RELAYED) {
            far_stream_renew(c, lane);
        }
    } else if (s->machine.socket == STREAM_DIRECT
               ? !is_selected(s) && relay_cause_of_session(far_own_session(c),
                                                           host->name)
               : sources_evades_ipsec(&s->stats, host->encap_ip,
                                      c->far->driver)) {
        history_add("stream %"PRIu32".%u to host %s ends: it goes round IPsec",
                    c->id, lane, host->name);
        shutdown(s->fd, SHUT_RDWR);
    }
}

/* Checks each stream of 'c' that is new, or older than the policies. */
void
far_ipsec_check(struct channel *c)
{
    unsigned int seqno = ipsec_get_seqno();

    for (int i = 0; seqno && !c->hca && i < c->n_lanes; i++) {
        struct far_stream *s = &c->far->streams[i];
        const struct remote_host *host
            = s->ipsec_seqno != seqno ? remote_host_lookup(c->far->host)
                                      : NULL;

        if (host) {
            s->ipsec_seqno = seqno;
            check_stream(c, i, host);
        }
    }
}
