/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Names of hosts that match nothing. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "base/text.h"
#include "ctl/db/pvctl.h"
#include "ctl/guard/change.h"
#include "util.h"

#define MAX_NAMES 50            /* Of the ports that a warning names. */

/* Does the transaction take 'host' from the switch by a command that does not
 * say so? */
static bool
is_dropped(const struct change *c, const char *host)
{
    return !c->deletes_hosts && sset_contains(&c->old->hosts, host)
           && !sset_contains(&c->new->hosts, host);
}

/* Notes 'port' in 'strays', by host, if no agent creates it on 'host'.  On a
 * switch without hosts all ports are made by hand. */
static void
check_port_host(const struct change *c, const struct pvrec_port *port,
                const char *host, struct shash *strays)
{
    bool is_stated = c->is_applied || pvctl_row_is_written(&port->header_);

    if (is_dropped(c, host)
        || (is_stated && !sset_is_empty(&c->new->hosts)
            && !sset_contains(&c->new->hosts, host))) {
        struct sset *ports = shash_find_data(strays, host);

        if (!ports) {
            ports = xmalloc(sizeof *ports);
            sset_init(ports);
            shash_add(strays, host, ports);
        }
        sset_add(ports, port->name);
    }
}

static void
check_ports(struct change *c)
{
    struct shash strays = SHASH_INITIALIZER(&strays);
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &c->new->ports) {
        const struct port_state *state = node->data;
        const struct pvrec_port *port
            = pvrec_port_get_for_uuid(c->ctx->idl, &state->uuid);

        if (!state->is_operators) {
            continue;
        }
        if (port->requested_host) {
            check_port_host(c, port, port->requested_host, &strays);
        }
        for (size_t i = 0; i < port->n_hosts; i++) {
            if (strcmp(port->hosts[i], CLAIMS_ALL_HOSTS) != 0) {
                check_port_host(c, port, port->hosts[i], &strays);
            }
        }
    }
    SHASH_FOR_EACH (node, &strays) {
        struct sset *ports = node->data;
        const char *plural = sset_count(ports) > 1 ? "s" : "";
        char *list = change_join(ports, MAX_NAMES);

        change_warn(c, "port%s %s: host %s was not added to switch %s, so no "
                    "agent creates the port%s there; correct the name, or run "
                    "\"switch-add-host %s %s\"", plural, list, node->name,
                    c->new->name, plural, SHELL_WORD(c->new->name),
                    SHELL_WORD(node->name));
        free(list);
        sset_destroy(ports);
    }
    shash_destroy_free_data(&strays);
}

static void
check_uplinks(struct change *c)
{
    const struct pvrec_uplink_definition *u;

    PVCTL_FOR_EACH_UPLINK_OF (u, c->new->name) {
        bool is_stated = c->is_applied || pvctl_row_is_written(&u->header_);

        if (!sset_contains(&c->new->hosts, u->host)
            && (is_stated || is_dropped(c, u->host))) {
            change_warn(c, "uplink %s: switch %s has no host %s, so no agent "
                        "creates the uplink; correct the name, or run "
                        "\"switch-add-host %s %s\"", u->name, u->switch_,
                        u->host, SHELL_WORD(u->switch_), SHELL_WORD(u->host));
        }
    }
}

/* Returns a host with an agent that the new host 'name' may be a misspelling
 * of: one that differs in letter case, or one whose place it takes. */
static const char *
find_meant(const struct change *c, const char *name)
{
    const struct pvrec_host *host;
    const char *meant = NULL;

    PVREC_HOST_FOR_EACH (host, c->ctx->idl) {
        if (!strcasecmp(host->name, name)) {
            return host->name;
        }
        if (is_dropped(c, host->name)
            && (!meant || strcmp(host->name, meant) < 0)) {
            meant = host->name;
        }
    }
    return meant;
}

/* A host may be added before it joins, so an unknown name is no error. */
static void
check_added(struct change *c)
{
    struct sset unknown = SSET_INITIALIZER(&unknown);
    const char *name;

    SSET_FOR_EACH (name, &c->new->hosts) {
        if (sset_contains(&c->old->hosts, name) || pvctl_host_find(name)) {
            continue;
        }

        const char *meant = find_meant(c, name);
        if (meant) {
            change_warn(c, "host %s of switch %s matches no agent, but %s "
                        "does; correct the name, or start an agent with that "
                        "external_ids:system-id", name, c->new->name, meant);
        } else {
            sset_add(&unknown, name);
        }
    }
    if (!sset_is_empty(&unknown)) {
        char *list = change_join(&unknown, MAX_NAMES);

        change_warn(c, "switch %s: no host has joined as %s; take the name "
                    "from \"host-list\", unless it is the system-id of a host "
                    "that joins later", c->new->name, list);
        free(list);
    }
    sset_destroy(&unknown);
}

void
hosts_check(struct change *c)
{
    check_ports(c);
    check_uplinks(c);
    check_added(c);
}
