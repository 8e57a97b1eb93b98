/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Which host holds a port, and which hosts may. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "common/heartbeat.h"
#include "common/port-terms.h"
#include "ctl/db/liveness.h"
#include "ctl/db/pvctl.h"
#include "openvswitch/dynamic-string.h"
#include "ovsdb-idl-provider.h"
#include "util.h"

/* Does 'port' follow its VM? */
bool
pvctl_port_follows_vm(const struct pvrec_port *port)
{
    return port->n_hosts && !port->created_by[0];
}

/* As logical_port_lists_host() of the agent. */
bool
pvctl_port_allows(const struct pvrec_port *port, const char *host)
{
    if (nullable_string_is_equal(port->requested_host, host)) {
        return true;
    }
    for (size_t i = 0; i < port->n_hosts; i++) {
        if (!strcmp(port->hosts[i], host)) {
            return true;
        }
    }

    const struct pvrec_switch *sw = pvctl_switch_find(port->switch_);
    if (sw && sw->n_hosts && !sw->created_by[0]
        && !pvctl_is_member(sw, host)) {
        return false;
    }
    return claims_lists_host(port->hosts, port->n_hosts, host);
}

bool
pvctl_host_alive(const char *name)
{
    int64_t age = liveness_get_age_ms(name);

    return age >= 0 && age < HEARTBEAT_DEAD_MS;
}

/* Is 'b' without its companion while no VM runs there?  libvirt makes a tap
 * only for that time, so this is no fault. */
bool
pvctl_binding_awaits_vm(const struct pvrec_port_binding *b)
{
    return b->companion_ip[0] && !b->companion_mac[0]
           && smap_get(&b->options, "companion")
           && !smap_get(&b->options, PORT_TERMS_FAULTY)
           && !smap_get(&b->options, "in-use");
}

/* Returns what about 'b' keeps it from holding 'port', or NULL. */
const char *
pvctl_binding_is_unfit(const struct pvrec_port *port,
                       const struct pvrec_port_binding *b)
{
    struct pvrec_port_gid *target;
    const struct pvrec_port_gid *g;
    size_t n = 0, n_allowed = 0;

    if (port->created_by[0]) {
        return NULL;            /* A host decides nothing. */
    }
    if (port->n_hosts && !pvctl_port_allows(port, b->host)) {
        return "which is not among its hosts";
    }
    if (port->n_vlan && *port->vlan != b->vlan
        && !smap_get(&b->options, "defined")) {
        return "on another VLAN";       /* A defined port follows. */
    }
    if (!port->n_allowed_gids) {
        return NULL;
    }
    target = pvctl_gids_of(port->switch_, port->name);
    PVREC_PORT_GID_FOR_EACH_EQUAL (g, target, pvctl_indexes.gid) {
        if (strcmp(g->host, b->host) != 0) {
            continue;
        }
        n++;
        for (size_t i = 0; i < port->n_allowed_gids; i++) {
            char gid[CLAIMS_GID_SIZE];

            if (!strcmp(g->gid, claims_format_gid(port->allowed_gids[i],
                                                  gid))) {
                n_allowed++;
                break;
            }
        }
    }
    pvrec_port_gid_index_destroy_row(target);
    return n_allowed < n ? "with a gid that is not allowed" : NULL;
}

/* Returns, malloc()ed, the reasons of the live hosts that claim 'port' and
 * have it down; "" if there are none. */
char *
pvctl_port_claim_reasons(const struct pvrec_port *port)
{
    struct pvrec_port_binding *target
        = pvctl_bindings_of(port->switch_, port->name);
    struct ds reasons = DS_EMPTY_INITIALIZER;
    const struct pvrec_port_binding *b;

    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target, pvctl_indexes.binding) {
        if (b->reason[0] && pvctl_host_alive(b->host)) {
            ds_put_format(&reasons, "%sdown on %s: %s",
                          reasons.length ? ".  " : "", b->host, b->reason);
        }
    }
    pvrec_port_binding_index_destroy_row(target);
    return ds_steal_cstr(&reasons);
}

/* Returns the binding that holds 'port', or NULL.  The agents compute the same
 * from the same rows, but here a dead host holds no port. */
const struct pvrec_port_binding *
pvctl_port_holder(const struct pvrec_port *port)
{
    struct pvrec_port_binding *target
        = pvctl_bindings_of(port->switch_, port->name);
    const struct pvrec_port_binding *b, *holder = NULL;
    struct claim *claims = NULL;
    size_t n = 0, allocated = 0;

    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target, pvctl_indexes.binding) {
        const struct pvrec_host *host = pvctl_host_find(b->host);

        if (n >= allocated) {
            claims = x2nrealloc(claims, &allocated, sizeof *claims);
        }
        claims[n++] = (struct claim) {
            .host = b->host,
            .first = !b->claim[0],
            .claimed_at = b->claimed_at,
            .dead = !pvctl_host_alive(b->host),
            .drained = host && host->drain,
            .unfit = pvctl_binding_is_unfit(port, b) != NULL,
            .turn = claims_get_turn(&b->options),
        };
    }

    const struct claim *winner
        = pvctl_port_follows_vm(port)
          ? claims_get_latest(claims, n, port->requested_host)
          : claims_get_holder(claims, n, port->created_by[0]
                                         ? NULL : port->requested_host);
    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target, pvctl_indexes.binding) {
        if (winner && !winner->dead && b->host == winner->host) {
            holder = b;         /* The string is the row's own. */
        }
    }
    pvrec_port_binding_index_destroy_row(target);
    free(claims);
    return holder;
}
