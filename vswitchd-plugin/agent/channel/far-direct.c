/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-direct.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/stream/direct-stream.h"
#include "common/appctl.h"
#include "common/value.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"
#include "wire/chan-stream.h"

/* A network may end each direct stream soon after its start. */
#define MIN_BACKOFF_MS 100
#define MAX_BACKOFF_MS 60000

static enum relay_cause
get_own_cause(const struct channel *c)
{
    return relay_cause_of_session(far_own_session(c), c->far->host);
}

/* The same before an attempt, whose requests must not fill the queue of an
 * endpoint that does not read. */
static enum relay_cause
get_cause_now(const struct channel *c)
{
    const struct session *s = far_own_session(c);
    enum relay_cause cause = get_own_cause(c);

    return cause ? cause
           : s->n_queued >= SESSION_MAX_BEHIND ? RELAY_SLOW
           : relay_cause_is_unreachable(s->port, c->far->host, c->far->port)
           ? RELAY_UNREACHABLE : RELAY_NO_CAUSE;
}

/* Takes the other agent's cause, unless this one has its own. */
static void
take_cause(struct far_direct *d, const struct json *params)
{
    uint32_t cause = 0;

    if (!d->next_cause) {
        d->next_cause = far_get_number(params, "relay", N_RELAY_CAUSES - 1,
                                       &cause) ? cause : RELAY_OLD_AGENT;
    }
}

/* --- Messages --- */

void
far_direct_put_open(struct channel *c, unsigned int lane, struct json *json)
{
    struct far_stream *s = &c->far->streams[lane];
    struct far_direct *d = &s->direct;

    d->next_cause = d->failure ? d->failure : get_cause_now(c);
    d->is_asked = !d->next_cause && !(s->open && s->broken);
    d->was_forbidden = get_own_cause(c) != RELAY_NO_CAUSE;
    d->upgrade_at = 0;
    far_put_number(json, "relay", d->next_cause);
    if (d->is_asked) {
        far_put_number(json, "direct", CHAN_STREAM_VERSION);
    }
}

/* Returns true if the endpoint is to listen. */
bool
far_direct_get_open(struct channel *c, unsigned int lane,
                    const struct json *params)
{
    struct far_direct *d = &c->far->streams[lane].direct;
    uint32_t version = 0;
    bool is_asked = far_get_number(params, "direct", UINT32_MAX, &version);

    d->next_cause = is_asked && version != CHAN_STREAM_VERSION
                    ? RELAY_OLD_AGENT : get_cause_now(c);
    d->was_forbidden = get_own_cause(c) != RELAY_NO_CAUSE;
    take_cause(d, params);
    return is_asked && !d->next_cause;
}

/* 'offer' is NULL for the tunnel. */
void
far_direct_put_opened(const struct far_direct *d,
                      const struct direct_offer *offer, struct json *json)
{
    far_put_number(json, "relay", d->next_cause);
    if (offer) {
        far_put_gid(json, "address", offer->ip.s6_addr);
        far_put_number(json, "tcp_port", offer->port);
        far_put_bytes(json, "greeting", offer->ticket, sizeof offer->ticket);
        far_put_bytes(json, "proof", offer->proof, sizeof offer->proof);
    }
}

static bool
is_peers_address(const struct channel *c, const struct in6_addr *ip)
{
    const struct remote_host *host = remote_host_lookup(c->far->host);
    struct in6_addr encap_ip = in6addr_any;
    char *error = value_parse_ip(host ? host->encap_ip : "", &encap_ip);
    bool found = !error && IN6_ARE_ADDR_EQUAL(ip, &encap_ip);
    struct path_decision d;

    free(error);
    far_channel_decide(c, &d);
    for (size_t i = 0; d.path != PORT_PATH_NONE && i < d.dst->n_gids; i++) {
        found |= !memcmp(d.dst->gids[i], ip, sizeof *ip);
    }
    return found;
}

/* Returns true if the other agent has answered with a listener.  Then fills
 * '*offer', or sets the lane's 'failure'. */
bool
far_direct_get_opened(struct channel *c, unsigned int lane,
                      const struct json *params, struct direct_offer *offer)
{
    struct far_direct *d = &c->far->streams[lane].direct;
    bool was_asked = d->is_asked;
    uint32_t port = 0;

    d->is_asked = false;
    take_cause(d, params);
    if (!was_asked || !far_get_gid(params, "address", offer->ip.s6_addr)) {
        return false;
    }
    if (!far_get_number(params, "tcp_port", UINT16_MAX, &port)
        || !far_get_bytes(params, "greeting", offer->ticket,
                          sizeof offer->ticket)
        || !far_get_bytes(params, "proof", offer->proof, sizeof offer->proof)
        || port < IPPORT_RESERVED || !is_peers_address(c, &offer->ip)) {
        d->failure = RELAY_NO_ADDRESS;
    }
    offer->port = port;
    return true;
}

/* --- The stream in use --- */

/* The endpoint gets a stream.  A failure counts against the pair only now:
 * before, the peer might have ended, or the network been down. */
void
far_direct_note_stream(struct channel *c, unsigned int lane, bool is_direct)
{
    struct far_direct *d = &c->far->streams[lane].direct;

    if (d->failure == RELAY_UNREACHABLE) {
        relay_cause_note_unreachable(far_own_session(c)->port, c->far->host,
                                     c->far->port);
    }
    d->failure = RELAY_NO_CAUSE;
    d->in_use = is_direct;
    d->cause = d->next_cause;
    if (c->far->driver && !is_direct && !d->cause) {
        d->upgrade_at = time_msec() + d->backoff_ms;
        d->backoff_ms = MIN(2 * d->backoff_ms + MIN_BACKOFF_MS,
                            MAX_BACKOFF_MS);
    }
}

/* Returns true if a setting that decided on the stream of 'lane' has changed
 * since. */
bool
far_direct_is_outdated(const struct channel *c, unsigned int lane)
{
    const struct far_direct *d = &c->far->streams[lane].direct;

    return d->in_use ? get_own_cause(c) != RELAY_NO_CAUSE
                     : d->was_forbidden && !get_own_cause(c);
}

/* Returns why the endpoint of 'c' has a relay, or NULL if it has none. */
const struct relay_explanation *
far_direct_explain(const struct channel *c)
{
    for (int lane = 0; c->far && lane < PORT_CHANNEL_MAX_LANES; lane++) {
        const struct far_stream *s = &c->far->streams[lane];

        if (s->relayed) {
            enum relay_cause own = get_own_cause(c);

            return relay_cause_explain(own ? own : s->direct.cause);
        }
    }
    return NULL;
}

static void
handle_retry(struct unixctl_conn *conn, int argc OVS_UNUSED,
             const char *argv[] OVS_UNUSED, void *aux OVS_UNUSED)
{
    struct channel *c = NULL;

    relay_cause_forget();
    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        for (int lane = 0; c->far && lane < PORT_CHANNEL_MAX_LANES; lane++) {
            c->far->streams[lane].direct.was_forbidden = true;
            c->far->streams[lane].direct.backoff_ms = 0;
        }
    }
    poll_immediate_wake();
    appctl_reply(conn, NULL);
}

void
far_direct_init(void)
{
    appctl_register("pvrdma/retry-streams", "", 0, 0, handle_retry, NULL);
}
