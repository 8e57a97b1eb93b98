/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-direct.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/peer/data-paths.h"
#include "agent/peer/sources.h"
#include "agent/stream/direct-stream.h"
#include "common/appctl.h"
#include "common/value.h"
#include "util.h"
#include "wire/chan-stream.h"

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
           : s->n_queued >= SESSION_MAX_BEHIND || s->owes_socket ? RELAY_SLOW
           : RELAY_NO_CAUSE;
}

static struct relay_pair_name
get_pair(const struct channel *c)
{
    return (struct relay_pair_name) { far_own_session(c)->port->name,
                                      c->far->host, c->far->port };
}

/* Returns why the driver tries no direct stream for a lane that lacks a
 * stream. */
static enum relay_cause
get_drivers_cause(const struct channel *c, const struct far_direct *d)
{
    enum relay_cause cause = d->failure ? d->failure : get_cause_now(c);

    return cause || data_paths_get_lasting_error(c->far->host)
           ? cause : relay_cause_of_pair(get_pair(c));
}

/* Fills in the members of '*f' that decide on a direct stream. */
void
far_direct_get_facts(const struct channel *c, unsigned int lane,
                     struct stream_facts *f)
{
    const struct far_stream *s = &c->far->streams[lane];
    const struct far_direct *d = &s->direct;

    f->may_be_direct = !get_own_cause(c);
    if (s->machine.state == STREAM_OPENING
        || s->machine.state == STREAM_REPLACING) {
        f->tunnel_fails = data_paths_get_lasting_error(c->far->host);
        f->direct_may_work = !get_drivers_cause(c, d);
    } else {
        f->direct_may_work = d->own_cause || (c->far->driver
                                              && relay_cause_passes(d->cause));
    }
}

/* Returns true if the driver may try to upgrade 'lane' now. */
bool
far_direct_claim_upgrade(struct channel *c, unsigned int lane)
{
    struct far_direct *d = &c->far->streams[lane].direct;

    if (d->own_cause || !d->cause) {
        d->own_cause = RELAY_NO_CAUSE;
        d->cause = get_drivers_cause(c, d);
    }
    return !get_cause_now(c) && relay_cause_claim_retry(get_pair(c));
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

    d->own_cause = get_own_cause(c);
    if (s->asked == STREAM_DIRECT) {
        d->next_cause = RELAY_NO_CAUSE;
        far_put_number(json, "direct", CHAN_STREAM_VERSION);
    } else {
        d->next_cause = get_drivers_cause(c, d);
    }
    far_put_number(json, "relay", d->next_cause);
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
    d->own_cause = get_own_cause(c);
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

/* Returns true if the address in 'offer' is the peer's, and chooses the source
 * for it.  The routes choose the source for the address of a port. */
static bool
take_address(const struct channel *c, struct direct_offer *offer)
{
    const struct in6_addr *ip = &offer->ip;
    const struct remote_host *host = remote_host_lookup(c->far->host);
    struct in6_addr encap_ip = in6addr_any;
    char *error = value_parse_ip(host ? host->encap_ip : "", &encap_ip);
    bool found = !error && IN6_ARE_ADDR_EQUAL(ip, &encap_ip);
    const struct in6_addr *from = host && found ? sources_get(host->encap_ip)
                                                : NULL;
    struct path_decision d;

    free(error);
    offer->from = from ? *from : in6addr_any;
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
    struct far_stream *s = &c->far->streams[lane];
    struct far_direct *d = &s->direct;
    bool was_asked = s->asked == STREAM_DIRECT;
    uint32_t port = 0;

    s->asked = STREAM_NONE;
    take_cause(d, params);
    if (!was_asked || !far_get_gid(params, "address", offer->ip.s6_addr)) {
        return false;
    }
    if (!far_get_number(params, "tcp_port", UINT16_MAX, &port)
        || !far_get_bytes(params, "greeting", offer->ticket,
                          sizeof offer->ticket)
        || !far_get_bytes(params, "proof", offer->proof, sizeof offer->proof)
        || port < IPPORT_RESERVED || !take_address(c, offer)) {
        d->failure = RELAY_NO_ADDRESS;
    }
    offer->port = port;
    return true;
}

/* This agent ends an attempt, and the stream in use stays. */
void
far_direct_put_later(struct channel *c, unsigned int lane, struct json *json)
{
    far_direct_note_stream(c, lane, false);
    far_put_number(json, "relay", c->far->streams[lane].direct.cause);
}

void
far_direct_get_later(struct far_direct *d, const struct json *params)
{
    uint32_t cause = 0;

    if (far_get_number(params, "relay", N_RELAY_CAUSES - 1, &cause)) {
        d->cause = cause;
    }
    far_direct_forget_failure(d);
}

/* --- The stream in use --- */

/* The endpoint gets or keeps a stream.  A failure counts against the pair only
 * now: before, the peer might have ended, or the network been down. */
void
far_direct_note_stream(struct channel *c, unsigned int lane, bool is_direct)
{
    struct far_direct *d = &c->far->streams[lane].direct;

    if (is_direct || d->failure) {
        d->next_cause = is_direct ? RELAY_NO_CAUSE : d->failure;
        relay_cause_note_attempt(get_pair(c), d->next_cause);
    }
    d->failure = RELAY_NO_CAUSE;
    d->cause = d->next_cause;
}

/* Returns why the endpoint of 'c' has a relay, or NULL if it has none. */
const struct relay_explanation *
far_direct_explain(const struct channel *c)
{
    for (int lane = 0; c->far && lane < PORT_CHANNEL_MAX_LANES; lane++) {
        const struct far_stream *s = &c->far->streams[lane];

        if (s->machine.socket == STREAM_RELAYED) {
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
            struct far_stream *s = &c->far->streams[lane];

            s->direct.own_cause = RELAY_RESUMED;
            s->machine.direct = (struct stream_backoff) { .retry_at = 0 };
        }
    }
    far_timers_wake_all();
    appctl_reply(conn, NULL);
}

void
far_direct_init(void)
{
    appctl_register("pvrdma/retry-streams", NULL, 0, 0, handle_retry, NULL);
}
