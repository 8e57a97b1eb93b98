/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/kept-peers.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdlib.h>

#include "agent/cluster/remote-ports.h"
#include "agent/gateway/vm-paths.h"
#include "agent/port/registry.h"
#include "agent/port/vm-session.h"
#include "agent/report/live-connections.h"
#include "agent/report/ports-in-use.h"
#include "common/value.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

/* Nothing tells this module that the use of a port has ended. */
#define LOOK_MS 500

static uint64_t seqno;                  /* The registry's, at the last look. */
static long long int due = LLONG_MAX;   /* Of the next look. */

/* The ports whose survey ends in this run. */
static struct sset surveyed = SSET_INITIALIZER(&surveyed);

static void
keep_address(struct port *port, const uint8_t gid[16])
{
    char text[INET6_ADDRSTRLEN];

    sset_add(&port->separation.reprieve.peers,
             inet_ntop(AF_INET6, gid, text, sizeof text));
}

/* A peer that is not known is kept, since the database may be away. */
static void
keep_port(struct port *port, const char *name)
{
    const struct remote_port *far = remote_port_lookup(port->bridge, name);
    const struct port *near = registry_lookup(name);
    const struct path_port *peer = far ? &far->path
                                   : near ? &near->path : NULL;
    struct path_port ruled = port->path;

    ruled.is_ruled = true;
    if (near != port && (!peer || (!peer->gateway_for
                                   && path_needs_reprieve(&ruled, peer)))) {
        sset_add(&port->separation.reprieve.peers, name);
    }
}

/* The receiver of datagrams has no connection of its own. */
static void
keep_connection(const char *port, const char *peer, const uint8_t *peer_gid)
{
    if (sset_contains(&surveyed, port) && peer) {
        keep_port(registry_lookup(port), peer);
    } else if (sset_contains(&surveyed, port)) {
        keep_address(registry_lookup(port), peer_gid);
    }
    if (peer && sset_contains(&surveyed, peer)) {
        keep_port(registry_lookup(peer), port);
    }
}

/* A gateway may be on another host, and a guest goes on trying a lost path. */
static void
keep_arrays(struct port *port)
{
    const char *array = NULL;
    struct sset arrays = SSET_INITIALIZER(&arrays);
    const struct smap_node *lost = NULL;

    SMAP_FOR_EACH (lost, &port->arrays.lost) {
        sset_add(&arrays, lost->key);
    }
    vm_paths_find_live(port, &arrays);
    SSET_FOR_EACH (array, &arrays) {
        struct in6_addr address;
        char *error = value_parse_ip(array, &address);

        if (!error) {
            keep_address(port, address.s6_addr);
        }
        free(error);
    }
    sset_destroy(&arrays);
}

static enum reprieve_step
step(struct port *port, long long int now)
{
    const struct turn *turn = &port->mobility.turn;

    return reprieve_step(&port->separation.reprieve,
                         !turn_is_over(turn) && !vm_session_is_awaited(port),
                         ports_in_use_has(port) || turn->image, now);
}

void
kept_peers_run(void)
{
    long long int now = time_msec();

    if (now < due && seqno == registry_get_seqno()) {
        return;
    }

    struct scope changed = SCOPE_INITIALIZER(&changed, false);
    const char *name = NULL;
    struct port *port = NULL;

    due = LLONG_MAX;
    seqno = registry_get_seqno();
    REGISTRY_FOR_EACH_PORT (port) {
        if (reprieve_is_active(&port->separation.reprieve)) {
            enum reprieve_step result = step(port, now);

            due = now + LOOK_MS;
            if (result == REPRIEVE_SURVEYED) {
                sset_add(&surveyed, port->name);
                keep_arrays(port);
            }
            if (result != REPRIEVE_WAITS) {
                sset_add(&changed.ports, port->name);
            }
        }
    }
    if (!sset_is_empty(&surveyed)) {
        live_connections_visit(keep_connection);
        sset_clear(&surveyed);
    }
    SSET_FOR_EACH (name, &changed.ports) {
        port_remember(registry_lookup(name));
    }
    if (!sset_is_empty(&changed.ports)) {
        registry_refresh(&changed);
        poll_immediate_wake();
    }
    scope_uninit(&changed);
}

void
kept_peers_wait(void)
{
    poll_timer_wait_until(due);
}
