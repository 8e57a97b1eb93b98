/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/stream/relay-cause.h"

#include <errno.h>
#include <stdlib.h>

#include "agent/cluster/remote-hosts.h"
#include "agent/config/host-config.h"
#include "agent/peer/ipsec.h"
#include "agent/port/session.h"
#include "openvswitch/shash.h"
#include "timeval.h"
#include "util.h"

/* Pairs of ports that are remembered as unreachable. */
#define MAX_UNREACHABLE 65536

/* Between two retries of such a pair, however many lanes it has. */
#define RETRY_MS 4000

#define CHOOSE "set external_ids:pvrdma-direct-streams on both hosts, to " \
    "true if direct streams are encrypted too or need not be, else to false"

static const struct relay_explanation explanations[N_RELAY_CAUSES] = {
    [RELAY_NO_CAUSE] = { "a direct stream is about to replace it", NULL },
    [RELAY_OLD_AGENT] = {
        "the other host's agent is of another release", "upgrade both hosts" },
    [RELAY_VM] = {
        "a VM's device does not run as the VMs' user",
        "run it as the user in external_ids:pvrdma-vm-user" },
    [RELAY_TRUSTED_PEER] = {
        "the peer is a VM or has options:trust=host, and so uses the tunnel",
        "set options:trust=host if this port's programs may use the host's "
        "network" },
    [RELAY_TRUST_NONE] = { "a port has options:trust=none", NULL },
    [RELAY_RATE] = { "a port has a rate limit", NULL },
    [RELAY_SETTING] = {
        "a host has external_ids:pvrdma-direct-streams=false", NULL },
    [RELAY_IPSEC] = { "an IPsec policy covers the tunnel", CHOOSE },
    [RELAY_IPSEC_UNKNOWN] = {
        "an agent cannot tell whether IPsec covers the tunnel", CHOOSE },
    [RELAY_NO_ADDRESS] = {
        "a program's network has neither its host's address nor its port's",
        "give the port an options:ip that is an address in that network" },
    [RELAY_NO_PORT] = {
        "no TCP port was free for a listener",
        "widen external_ids:pvrdma-stream-ports" },
    [RELAY_NO_SOCKET] = {
        "a program could not make a TCP socket",
        "allow it TCP, and raise its limit of descriptors" },
    [RELAY_SLOW] = {
        "a program was stopped or slow when it connected",
        "let it run; the agents try again by themselves" },
    [RELAY_UNREACHABLE] = {
        "the programs cannot reach each other by TCP: a firewall drops or "
        "refuses the connection",
        "allow the ports of external_ids:pvrdma-stream-ports (by default "
        HOST_CONFIG_STREAM_PORTS ") between them; if they are allowed, check "
        "the routes both ways" },
    [RELAY_RESUMED] = { "it was relayed before the agent's restart",
                        "run \"ovs-appctl -t ovs-pvrdmad "
                        "pvrdma/retry-streams\"" },
    [RELAY_MTU] = {
        "the programs' network drops packets of the size of their MTU",
        "lower the MTU of the programs' interfaces, or raise that of the "
        "network between them" },
    [RELAY_NO_ROUTE] = {
        "the programs cannot reach each other by TCP: their network reports "
        "that it has no route",
        "add the route; a firewall that rejects the ports of "
        "external_ids:pvrdma-stream-ports may report the same" },
};

/* A pair of ports whose network has defeated a direct stream. */
struct unreachable {
    enum relay_cause cause;
    long long int retry_at;     /* time_msec(). */
};

static const struct host_config *config;
static struct shash unreachable = SHASH_INITIALIZER(&unreachable);

const struct relay_explanation *
relay_cause_explain(enum relay_cause cause)
{
    return &explanations[explanations[cause].cause ? cause : RELAY_OLD_AGENT];
}

static bool
is_networks(enum relay_cause cause)
{
    return cause == RELAY_UNREACHABLE || cause == RELAY_MTU
           || cause == RELAY_NO_ROUTE;
}

/* Returns true if 'cause' may end without either agent's knowledge. */
bool
relay_cause_passes(enum relay_cause cause)
{
    return !cause || is_networks(cause) || cause == RELAY_NO_ADDRESS
           || cause == RELAY_NO_PORT || cause == RELAY_NO_SOCKET
           || cause == RELAY_SLOW || cause == RELAY_RESUMED;
}

/* 'error' is that of an endpoint's socket call.  A route of type "blackhole"
 * gives EINVAL. */
enum relay_cause
relay_cause_from_errno(int error)
{
    return error == EADDRNOTAVAIL ? RELAY_NO_ADDRESS
           : error == EADDRINUSE ? RELAY_NO_PORT
           : error == ENETUNREACH || error == EHOSTUNREACH || error == EINVAL
           ? RELAY_NO_ROUTE : RELAY_NO_SOCKET;
}

/* 'hc' must stay valid. */
void
relay_cause_configure(const struct host_config *hc)
{
    config = hc;
    relay_cause_forget();
}

/* Returns RELAY_IPSEC if IPsec covers the tunnel to the host 'name',
 * RELAY_IPSEC_UNKNOWN, or RELAY_NO_CAUSE. */
enum relay_cause
relay_cause_of_ipsec(const char *name)
{
    if (ipsec_is_unused()) {
        return RELAY_NO_CAUSE;
    }

    const struct remote_host *host = remote_host_lookup(name);
    return !config || !host || !ipsec_is_known() ? RELAY_IPSEC_UNKNOWN
           : ipsec_covers(host->encap_ip, config->encap_port, host->data_port)
           ? RELAY_IPSEC : RELAY_NO_CAUSE;
}

static enum relay_cause
of_host(const char *name)
{
    return !config || config->direct_streams == SETTING_FALSE ? RELAY_SETTING
           : config->direct_streams == SETTING_TRUE ? RELAY_NO_CAUSE
           : relay_cause_of_ipsec(name);
}

/* Returns what keeps any program on 'port' from direct streams to 'host'. */
enum relay_cause
relay_cause_of_port(const struct port *port, const char *host)
{
    return port->options.trust_none ? RELAY_TRUST_NONE
           : port->limit.rate ? RELAY_RATE : of_host(host);
}

/* The same for 's'.  RELAY_TRUSTED_PEER is a cause only for the other end. */
enum relay_cause
relay_cause_of_session(const struct session *s, const char *host)
{
    if (session_may_hold_tcp(s)) {
        return RELAY_TRUSTED_PEER;
    }
    if (s->makes_sockets || s->port->options.trust_none) {
        return relay_cause_of_port(s->port, host);
    }
    return RELAY_VM;
}

/* --- Cache of the port pairs that cannot connect directly --- */

static char *
make_key(struct relay_pair_name pair)
{
    return xasprintf("%s\n%s\n%s", pair.port, pair.host, pair.peer);
}

static struct unreachable *
lookup(struct relay_pair_name pair)
{
    if (shash_is_empty(&unreachable)) {
        return NULL;
    }

    char *key = make_key(pair);
    struct unreachable *u = shash_find_data(&unreachable, key);

    free(key);
    return u;
}

/* An attempt of 'pair' has ended with 'cause', or has succeeded. */
void
relay_cause_note_attempt(struct relay_pair_name pair, enum relay_cause cause)
{
    char *key = make_key(pair);

    free(shash_find_and_delete(&unreachable, key));
    if (is_networks(cause)) {
        const struct unreachable u = { cause, time_msec() + RETRY_MS };

        if (shash_count(&unreachable) >= MAX_UNREACHABLE) {
            relay_cause_forget();
        }
        shash_add(&unreachable, key, xmemdup(&u, sizeof u));
    }
    free(key);
}

/* Returns how the network has defeated the last attempt of 'pair', if so. */
enum relay_cause
relay_cause_of_pair(struct relay_pair_name pair)
{
    const struct unreachable *u = lookup(pair);

    return u ? u->cause : RELAY_NO_CAUSE;
}

/* Returns true if it is the caller's turn to try a direct stream. */
bool
relay_cause_claim_retry(struct relay_pair_name pair)
{
    struct unreachable *u = lookup(pair);

    if (u && time_msec() < u->retry_at) {
        return false;
    }
    if (u) {
        u->retry_at = time_msec() + RETRY_MS;
    }
    return true;
}

void
relay_cause_forget(void)
{
    shash_clear_free_data(&unreachable);
}
