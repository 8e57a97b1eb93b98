/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/sources.h"

#include <stdlib.h>

#include "agent/cluster/remote-hosts.h"
#include "agent/peer/ipsec.h"
#include "agent/peer/own-address.h"
#include "agent/peer/tcp-stats.h"
#include "agent/util/history.h"
#include "common/data-probe.h"
#include "common/source-address.h"
#include "common/value.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_sources);

/* The time of a check, and the least between the starts of two. */
#define CHECK_MS 3500

struct source {
    struct data_probe own;      /* From the encap-ip. */
    struct data_probe routed;   /* From the route's source. */
    long long int next_check;   /* time_msec(). */
    uint16_t port;              /* The peer's data port. */
    bool uses_route;            /* The result. */
};

static struct shash sources = SHASH_INITIALIZER(&sources);  /* By peer's IP. */

/* Returns the source for 'peer_ip', or NULL if the route is to choose it. */
const struct in6_addr *
sources_get(const char *peer_ip)
{
    const struct source *s = shash_find_data(&sources, peer_ip);

    return s && s->uses_route ? NULL : own_address_get();
}

/* --- IPsec --- */

/* 'own' may be NULL. */
static bool
is_selected(const struct in6_addr *own, const char *peer_ip,
            const uint16_t ports[2])
{
    struct in6_addr peer = in6addr_any;

    if (!own || !ipsec_get_seqno()) {
        return false;
    }
    free(value_parse_ip(peer_ip, &peer));
    return ipsec_selects(own, &peer, ports);
}

static bool
is_route_selected(const char *peer_ip, const uint16_t ports[2])
{
    struct in6_addr routed = source_address_get_default(&in6addr_any, peer_ip);

    return is_selected(&routed, peer_ip, ports);
}

/* Returns true if IPsec protects connections to 'port' of 'peer_ip' from the
 * encap-ip, and not from the route's source. */
bool
sources_is_fixed(const char *peer_ip, uint16_t port)
{
    const uint16_t ports[2] = { 0, port };

    return is_selected(own_address_get(), peer_ip, ports)
           && !is_route_selected(peer_ip, ports);
}

/* As sources_get(), for the tunnel's 'port'.  A policy may name the route's
 * source, which releases before 0.6.0 used. */
const struct in6_addr *
sources_get_for_tunnel(const char *peer_ip, uint16_t port)
{
    const struct in6_addr *own = sources_get(peer_ip);
    const uint16_t ports[2] = { 0, port };

    return ipsec_get_seqno() && !is_selected(own, peer_ip, ports)
           && is_route_selected(peer_ip, ports) ? NULL : own;
}

/* Returns true if the tunnel's 'connection' with the host at 'peer_ip' misses
 * a policy only because of the address that it was dialed from. */
bool
sources_evades_ipsec(const struct tcp_stats *connection, const char *peer_ip,
                     bool is_dialed)
{
    const uint16_t *ports = connection->ports;

    return ipsec_get_seqno()
           && !ipsec_selects(&connection->ips[0], &connection->ips[1], ports)
           && (is_selected(own_address_get(), peer_ip, ports)
               || (is_dialed && is_route_selected(peer_ip, ports)));
}

/* --- Probes --- */

static void
run_source(struct source *s, const char *peer_ip)
{
    bool goes_on = data_probe_run(&s->own);

    data_probe_run(&s->routed);
    if (s->own.size) {
        s->uses_route = false;
    } else if (!goes_on && s->routed.size && !s->uses_route) {
        char *text = xasprintf("%s is not reached from this host's "
                               "pvrdma-encap-ip, so connections to it leave "
                               "from the route's address", peer_ip);

        s->uses_route = true;
        VLOG_INFO("%s", text);
        history_add("%s", text);
        free(text);
    }
}

/* This host has not yet reached 'host', which may be NULL. */
void
sources_check(const struct remote_host *host)
{
    const struct in6_addr *own = own_address_get();

    if (!own || !host || !host->encap_ip[0]) {
        return;
    }

    struct source *s = shash_find_data(&sources, host->encap_ip);
    if (!s) {
        s = xzalloc(sizeof *s);
        shash_add(&sources, host->encap_ip, s);
    }
    if (time_msec() < s->next_check) {
        return;
    }
    run_source(s, host->encap_ip);      /* The last probes' time is over. */
    s->port = host->data_port;
    if (!source_address_is_default(own, host->encap_ip)
        && !sources_is_fixed(host->encap_ip, s->port)) {
        data_probe_start(&s->routed, host->encap_ip, host->data_port,
                         CHECK_MS);
        source_address_set(own);
        data_probe_start(&s->own, host->encap_ip, host->data_port, CHECK_MS);
        source_address_set(NULL);
    }
    s->next_check = time_msec() + CHECK_MS;
}

static void
delete_source(struct shash_node *node)
{
    struct source *s = node->data;

    data_probe_cancel(&s->own);
    data_probe_cancel(&s->routed);
    free(s);
    shash_delete(&sources, node);
}

/* The policies have changed.  Ends each fallback that would go round one. */
void
sources_follow_ipsec(void)
{
    struct shash_node *node = NULL;

    SHASH_FOR_EACH_SAFE (node, &sources) {
        const struct source *s = node->data;

        if (sources_is_fixed(node->name, s->port)) {
            delete_source(node);
        }
    }
}

void
sources_run(void)
{
    long long int now = time_msec();
    struct shash_node *node = NULL;

    SHASH_FOR_EACH_SAFE (node, &sources) {
        struct source *s = node->data;

        run_source(s, node->name);
        if (!s->uses_route && now >= s->next_check) {
            delete_source(node);
        }
    }
}

void
sources_wait(void)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &sources) {
        const struct source *s = node->data;

        data_probe_wait(&s->own);
        data_probe_wait(&s->routed);
    }
}

void
sources_clear(void)
{
    while (!shash_is_empty(&sources)) {
        delete_source(shash_first(&sources));
    }
}
