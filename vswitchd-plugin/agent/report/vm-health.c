/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/vm-health.h"

#include <limits.h>

#include "agent/cluster/cluster.h"
#include "agent/gateway/gateways.h"
#include "agent/gateway/vm-paths.h"
#include "agent/port/registry.h"
#include "agent/report/cpu-wait.h"
#include "agent/report/gateway-report.h"
#include "base/clock.h"
#include "openvswitch/poll-loop.h"
#include "sset.h"
#include "timeval.h"

#define MIN_LOOK_MS 1000        /* After news of gateways or ports. */
#define MAX_LOOK_MS 5000        /* While a device or a gateway runs. */

/* As the alerts have them.  Starvation ends at half of its threshold. */
#define SLOW_S 5
#define STARVED_PERCENT 20
#define STARVED_WINDOW_MS 10000

static uint64_t seqno;          /* The gateways', at the last look. */
static long long int looked_at;
static bool is_watching;

/* Takes 'new'.  Returns true if it differs. */
static bool
replace(struct sset *old, struct sset *new)
{
    bool differs = !sset_equals(old, new);

    sset_swap(old, new);
    sset_destroy(new);
    return differs;
}

static bool
follow_live(struct port *port)
{
    struct sset live = SSET_INITIALIZER(&live);

    if (port->for_vm && !port_stands_by(port)) {
        vm_paths_find_live(port, &live);
    }
    return replace(&port->health.live_arrays, &live);
}

static bool
follow_slow(struct port *port)
{
    const struct gateway *g = gateways_find_owner(port);
    struct sset slow = SSET_INITIALIZER(&slow);
    char text[INET6_ADDRSTRLEN];

    for (uint32_t i = 0; g && i < g->process.status->n_links; i++) {
        const struct gateway_link *link = &g->process.status->links[i];

        if (link->oldest_s > SLOW_S) {
            sset_add(&slow, gateway_report_address(link->route.array, text));
        }
    }
    return replace(&port->health.slow_arrays, &slow);
}

static bool
follow_waiting(struct port *port)
{
    struct port_health *h = &port->health;
    long long int ms = looked_at - h->window_start;
    bool was_starved = h->is_starved;

    if (ms >= STARVED_WINDOW_MS) {
        uint64_t ns = cpu_wait_get_ns(port);
        uint64_t percent = 100 * ((ns - h->waited_ns) / CLOCK_NS_PER_MS) / ms;

        h->is_starved = percent > STARVED_PERCENT / (was_starved ? 2U : 1U);
        h->window_start = looked_at;
        h->waited_ns = ns;
    }
    return h->is_starved != was_starved;
}

static long long int
get_due(void)
{
    return seqno != gateways_get_seqno() ? looked_at + MIN_LOOK_MS
           : is_watching ? looked_at + MAX_LOOK_MS : LLONG_MAX;
}

void
vm_health_run(void)
{
    struct port *port = NULL;

    if (time_msec() < get_due()) {
        return;
    }
    seqno = gateways_get_seqno();
    looked_at = time_msec();
    is_watching = false;
    REGISTRY_FOR_EACH_PORT (port) {
        if (port->for_vm || port->gateway_for) {
            bool has_changed = port->health.told_crashes != port->n_crashes;

            port->health.told_crashes = port->n_crashes;
            has_changed |= follow_live(port);
            has_changed |= follow_slow(port);
            has_changed |= follow_waiting(port);
            is_watching |= port->n_sessions || port->health.is_starved;
            if (has_changed) {
                cluster_port_changed(port->name);
                poll_immediate_wake();
            }
        }
    }
}

void
vm_health_wait(void)
{
    poll_timer_wait_until(get_due());
}
