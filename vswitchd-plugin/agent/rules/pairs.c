/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/pairs.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/logical-ports.h"
#include "agent/cluster/remote-ports.h"
#include "agent/port/registry.h"
#include "agent/rules/vswitchd.h"
#include "agent/rules/walk.h"
#include "agent/util/history.h"
#include "base/text.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "packets.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_rules);

static struct hmap pairs = HMAP_INITIALIZER(&pairs);
static struct ovs_list news = OVS_LIST_INITIALIZER(&news);
static struct heap queues[N_PROBE_QUEUES];
static bool has_changed;        /* Has a verdict? */
static long long int asking_until = LLONG_MAX;  /* The earliest, or before. */

/* Probes. */

static void
probe_stop(struct probe *probe)
{
    if (probe->queue) {
        heap_remove(probe->queue, &probe->node);
        probe->queue = NULL;
    }
    vswitchd_cancel(probe);
}

/* Probes that are due at the same time keep their order. */
void
probe_schedule(struct probe *probe, enum probe_queue queue, long long int due)
{
    static uint32_t order;

    probe_stop(probe);
    due = MAX(due, probe->not_before);
    probe->due = due;
    probe->queue = &queues[queue];
    heap_insert(probe->queue, &probe->node,
                ~((uint64_t) due << 20 | (order++ & 0xfffff)));
    poll_timer_wait_until(due);
}

/* Gives up the walk under way, and begins another one soon.  What an earlier
 * walk has found opens no pair meanwhile. */
void
probe_restart(struct probe *probe)
{
    if (probe->half.finding == FINDING_PASS
        && probe->pair->verdict.value != PATH_VERDICT_PASS) {
        half_set(&probe->half, FINDING_UNKNOWN, "its way has changed");
    }
    walk_destroy(probe->walk);
    probe->walk = NULL;
    probe_schedule(probe, PROBE_URGENT, time_msec());
}

static struct probe *
get_first(enum probe_queue queue)
{
    return heap_is_empty(&queues[queue]) ? NULL
           : CONTAINER_OF(heap_max(&queues[queue]), struct probe, node);
}

/* Returns LLONG_MAX if 'queue' is empty. */
long long int
probes_get_due(enum probe_queue queue)
{
    const struct probe *probe = get_first(queue);

    return probe ? probe->due : LLONG_MAX;
}

/* Returns a probe that is due, or NULL.  The caller must schedule it again. */
struct probe *
probes_take(enum probe_queue queue, long long int now)
{
    struct probe *probe = get_first(queue);

    if (!probe || probe->due > now) {
        return NULL;
    }
    probe_stop(probe);
    return probe;
}

/* Verdicts. */

/* Counts and records that 'pair' has become denied, or is so no longer. */
static void
record(const struct pair *pair)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(30, 30);
    bool is_denied = pair->verdict.value == PATH_VERDICT_DENIED;
    bool only_warns = false;

    for (int i = 0; i < 2; i++) {
        struct port *port = pair->ends[i].host ? NULL
                            : registry_lookup(pair->ends[i].port);

        if (port) {
            port->n_rule_denials += is_denied;
            only_warns = port->policy.ignores_rules;
        }
    }

    char *line = is_denied
                 ? xasprintf("the network's rules drop RoCEv2 %s%s", pair->why,
                             only_warns ? " (pvrdma-rules=warn)" : "")
                 : xasprintf("the network's rules pass RoCEv2 between %s and "
                             "%s", pair->ends[0].port, pair->ends[1].port);
    history_add("%s", line);
    VLOG_INFO_RL(&rl, "%s", line);
    free(line);
}

/* Finds the worst half, and words it in 'pair->why'.  An inward half depends
 * on the outward ones, so those come first. */
static enum finding
find_worst(struct pair *pair)
{
    int far = pair_get_far_end(pair);
    enum finding worst = FINDING_PASS;

    pair->why[0] = '\0';
    pair->cause = CAUSE_NONE;
    for (int i = 0; i < (far < 0 ? 2 : 4); i++) {
        int sender = i % 2;
        bool is_own = (i < 2) == (sender != far);
        const struct half *half = is_own ? &pair->probes[sender].half
                                         : &pair->peer_halves[sender];

        if (half->finding > worst
            && (is_own || pair->ends[far].has_companion)) {
            worst = half->finding;
            pair->cause = half->cause;
            snprintf(pair->why, sizeof pair->why, "from %s to %s%s%s: %s",
                     pair->ends[sender].port, pair->ends[!sender].port,
                     is_own ? "" : " on host ",
                     is_own ? "" : pair->ends[far].host, half->why);
            text_trim(pair->why);
        }
    }
    return worst;
}

/* Brings the verdict up to date with the halves. */
void
pair_update(struct pair *pair)
{
    enum path_verdict old = pair->verdict.value;

    verdict_update(&pair->verdict, find_worst(pair), time_msec());
    if (pair->verdict.value != old) {
        has_changed = true;
        poll_immediate_wake();
        if (old == PATH_VERDICT_DENIED
            || pair->verdict.value == PATH_VERDICT_DENIED) {
            record(pair);
        }
    }
}

/* Returns true if a verdict has changed since the last call. */
bool
pairs_take_change(void)
{
    bool result = has_changed;

    has_changed = false;
    return result;
}

/* Ends the first wait of the pairs that got no answer.  Returns when it is to
 * be called again. */
long long int
pairs_end_asking(void)
{
    struct pair *pair;

    if (time_msec() >= asking_until) {
        asking_until = LLONG_MAX;
        HMAP_FOR_EACH (pair, node, &pairs) {
            if (pair->verdict.value == PATH_VERDICT_ASKING) {
                pair_update(pair);
            }
            if (pair->verdict.value == PATH_VERDICT_ASKING) {
                asking_until = MIN(asking_until, pair->verdict.asking_until);
            }
        }
    }
    return asking_until;
}

/* The other host. */

/* The other host is to be told how 'pair' stands. */
void
pair_note_news(struct pair *pair)
{
    if (ovs_list_is_empty(&pair->news_node)) {
        ovs_list_push_back(&news, &pair->news_node);
        poll_immediate_wake();
    }
}

struct pair *
pairs_take_news(void)
{
    if (ovs_list_is_empty(&news)) {
        return NULL;
    }

    struct ovs_list *node = ovs_list_pop_front(&news);
    ovs_list_init(node);
    return CONTAINER_OF(node, struct pair, news_node);
}

/* What the other host has said of 'pair' holds no longer.  Its crossing stays,
 * so that this host's rules count while the other agent is away. */
void
pair_forget_peer(struct pair *pair)
{
    pair->is_heard = pair->peer_wants = false;
    for (int i = 0; i < 2; i++) {
        half_set(&pair->peer_halves[i], FINDING_UNKNOWN,
                 "its agent has not answered");
    }
    pair_note_news(pair);
}

/* The table. */

static uint32_t
hash_ports(const char *bridge, const char *const ports[2])
{
    return hash_string(bridge,
                       hash_string(ports[0], hash_string(ports[1], 0)));
}

/* 'ports' are in the order of their names.  If 'addresses' is NULL, returns
 * their pair with the best verdict. */
struct pair *
pairs_lookup(const char *bridge, const char *const ports[2],
             const struct in6_addr addresses[2])
{
    struct pair *pair, *best = NULL;

    HMAP_FOR_EACH_WITH_HASH (pair, node, hash_ports(bridge, ports), &pairs) {
        bool matches = !strcmp(pair->bridge, bridge);

        for (int i = 0; i < 2 && matches; i++) {
            matches = !strcmp(pair->ends[i].port, ports[i])
                      && (!addresses
                          || ipv6_addr_equals(&pair->ends[i].address,
                                              &addresses[i]));
        }
        if (matches && (!best || pair->verdict.value < best->verdict.value)) {
            best = pair;
        }
    }
    return best;
}

const struct hmap *
pairs_get_all(void)
{
    return &pairs;
}

/* Returns the port 'name' where it is now, and stores its MAC; or NULL. */
static const struct path_port *
find_port(const char *bridge, const char *name, struct eth_addr *mac)
{
    const struct remote_port *remote = remote_port_lookup(bridge, name);
    const struct port *port = registry_lookup(name);

    if (port && !strcmp(port->bridge, bridge) && (port->path.up || !remote)) {
        *mac = port->id.mac;
        return &port->path;
    }
    *mac = remote ? remote->mac : eth_addr_zero;
    return remote ? &remote->path : NULL;
}

/* Makes 'end' what 'port' is.  Returns true if that is a change. */
static bool
place_end(struct pair_end *end, const struct path_port *port)
{
    const char *host = path_is_far(port) ? port->host->name : NULL;

    if (nullable_string_is_equal(host, end->host) && end->is_up == port->up
        && end->has_companion == port->has_companion) {
        return false;
    }
    free(end->host);
    end->host = nullable_xstrdup(host);
    end->is_up = port->up;
    end->has_companion = port->has_companion;
    return true;
}

/* Forgets all findings, but not the verdict. */
static void
start_over(struct pair *pair)
{
    pair->has_departure = pair->has_crossing = false;
    pair_forget_peer(pair);
    for (int i = 0; i < 2; i++) {
        struct probe *probe = &pair->probes[i];

        probe_stop(probe);
        walk_destroy(probe->walk);
        *probe = (struct probe) { .pair = pair, .sender = i };
        half_set(&probe->half, FINDING_UNKNOWN,
                 "ovs-vswitchd has not answered");
        probe_schedule(probe, PROBE_URGENT, time_msec());
    }
    find_worst(pair);
}

/* Has a port of 'pair' just come to this host?  A controller binds it late. */
static bool
has_just_moved(const struct pair *pair)
{
    for (int i = 0; i < 2; i++) {
        const struct port *port = pair->ends[i].host ? NULL
                                  : registry_lookup(pair->ends[i].port);

        if (port && port->mobility.moved_at
            && time_msec() < port->mobility.moved_at + VERDICT_GRACE_MS) {
            return true;
        }
    }
    return false;
}

/* The other host's verdict is "pass".  That counts only for a port's new host,
 * where the VM's connections would else stall.  pair_update() must follow. */
void
pair_inherit_pass(struct pair *pair)
{
    if (has_just_moved(pair) && verdict_inherit_pass(&pair->verdict)) {
        has_changed = true;
        poll_immediate_wake();
    }
}

/* Takes the arguments of pairs_lookup().  Returns NULL if a port is gone. */
struct pair *
pair_create(const char *bridge, const char *const ports[2],
            const struct in6_addr addresses[2])
{
    struct pair *pair = xzalloc(sizeof *pair);
    bool is_whole = true;

    pair->bridge = xstrdup(bridge);
    ovs_list_init(&pair->news_node);
    hmap_insert(&pairs, &pair->node, hash_ports(bridge, ports));
    for (int i = 0; i < 2; i++) {
        struct pair_end *end = &pair->ends[i];
        const struct path_port *port = find_port(bridge, ports[i], &end->mac);

        end->port = xstrdup(ports[i]);
        end->address = addresses[i];
        is_whole = is_whole && port;
        if (port) {
            place_end(end, port);
        }
    }
    if (!is_whole || (pair->ends[0].host && pair->ends[1].host)) {
        pair_destroy(pair);
        return NULL;
    }
    verdict_init(&pair->verdict, time_msec());
    asking_until = MIN(asking_until, pair->verdict.asking_until);
    if (has_just_moved(pair)) {
        verdict_note_outage(&pair->verdict, time_msec());
    }
    start_over(pair);
    return pair;
}

void
pair_destroy(struct pair *pair)
{
    for (int i = 0; i < 2; i++) {
        probe_stop(&pair->probes[i]);
        walk_destroy(pair->probes[i].walk);
        free(pair->ends[i].port);
        free(pair->ends[i].host);
    }
    ovs_list_remove(&pair->news_node);
    hmap_remove(&pairs, &pair->node);
    free(pair->bridge);
    free(pair);
}

/* A path decision depends on 'pair'. */
void
pair_use(struct pair *pair)
{
    pair->used_at = time_msec();
    if (!pair->is_wanted) {
        pair->is_wanted = true;
        pair_note_news(pair);
    }
}

/* Gives up the pairs without a use since 'used_since'. */
void
pairs_age(long long int used_since)
{
    struct pair *pair;

    HMAP_FOR_EACH (pair, node, &pairs) {
        if (pair->is_wanted && pair->used_at < used_since) {
            pair->is_wanted = false;
            pair_note_news(pair);
        }
    }
}

/* Returns false if 'pair' is about other guests from now on, or none. */
static bool
follow_ports(struct pair *pair)
{
    bool has_moved = false;

    for (int i = 0; i < 2; i++) {
        struct pair_end *end = &pair->ends[i];
        struct eth_addr mac;
        const struct path_port *port = find_port(pair->bridge, end->port,
                                                 &mac);

        if (!port || !eth_addr_equals(mac, end->mac)
            || (!port->up && !logical_port_follows_vm(
                    logical_port_lookup(pair->bridge, end->port)))) {
            return false;
        }
        if (port->moving && pair->is_wanted) {
            pair_use(pair);
        }
        has_moved = place_end(end, port) || has_moved;
    }
    if (pair->ends[0].host && pair->ends[1].host) {
        return false;
    }
    if (has_moved) {
        verdict_note_outage(&pair->verdict, time_msec());
        start_over(pair);
    }
    return true;
}

void
pairs_follow_ports(void)
{
    struct pair *pair;

    HMAP_FOR_EACH_SAFE (pair, node, &pairs) {
        if (!follow_ports(pair)) {
            pair_destroy(pair);
        }
    }
}
