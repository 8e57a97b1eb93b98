/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/definitions/port-hosts.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "common/value.h"
#include "ctl/db/hostnames.h"
#include "ctl/db/pvctl.h"
#include "db-ctl-base.h"
#include "openvswitch/dynamic-string.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "util.h"

void
port_hosts_clear(const struct pvrec_port *port)
{
    pvrec_port_set_requested_host(port, NULL);
    if (port->n_hosts) {
        pvrec_port_set_hosts(port, NULL, 0);
    }
}

/* Returns the host that is to have 'port' first if "*" is all that is given,
 * or NULL. */
static const char *
choose_first(struct ctl_context *ctx, const struct pvrec_port *port)
{
    const struct pvrec_port_binding *holder = pvctl_port_holder(port);
    const struct pvrec_switch *sw = pvctl_switch_find(port->switch_);

    return port->requested_host ? port->requested_host
           : holder ? holder->host
           : sw && sw->n_hosts ? sw->hosts[0] : NULL;
}

/* Adds the names in 'value' to 'hosts'.  Returns the first that is a host's,
 * malloc()ed, or NULL. */
static char *
parse_list(struct ctl_context *ctx, const char *value, struct sset *hosts)
{
    char *copy = xstrdup(value);
    char *first = NULL;
    char *save = NULL;

    for (char *word = strtok_r(copy, VALUE_SEPARATORS, &save); word;
         word = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        const char *id = hostnames_resolve(ctx, word);

        sset_add(hosts, id);
        if (!first && strcmp(word, CLAIMS_ALL_HOSTS) != 0) {
            first = xstrdup(id);
        }
    }
    free(copy);
    return first;
}

/* Applies host='value' to 'port'.  Sets ctx->error on a mistake. */
void
port_hosts_set(struct ctl_context *ctx, const struct pvrec_port *port,
               const char *value)
{
    struct sset hosts = SSET_INITIALIZER(&hosts);
    char *first = pvctl_host_find(value) ? xstrdup(value)
                                         : parse_list(ctx, value, &hosts);

    if (!first && !sset_is_empty(&hosts)) {
        first = nullable_xstrdup(choose_first(ctx, port));
    }
    if (!first) {
        ctl_error(ctx, "host: \"%s\" names no host that has port %s first; "
                  "give one, as host=h1,h2 or host='h1,*'", value, port->name);
        sset_destroy(&hosts);
        return;
    }
    port_hosts_clear(port);
    pvrec_port_set_requested_host(port, first);
    sset_add_and_free(&hosts, first);
    if (sset_count(&hosts) > 1 && !ctx->error) {
        const char **names = sset_array(&hosts);

        pvrec_port_set_hosts(port, names, sset_count(&hosts));
        free((void *) names);
    }
    sset_destroy(&hosts);
}

/* Returns the value of host= for 'port', malloc()ed, or NULL. */
char *
port_hosts_format(const struct pvrec_port *port)
{
    struct ds ds = DS_EMPTY_INITIALIZER;

    if (port->requested_host) {
        ds_put_cstr(&ds, port->requested_host);
    }
    for (size_t i = 0; i < port->n_hosts; i++) {
        if (!nullable_string_is_equal(port->hosts[i], port->requested_host)) {
            ds_put_format(&ds, "%s%s", ds.length ? "," : "", port->hosts[i]);
        }
    }
    return ds.string ? ds_steal_cstr(&ds) : NULL;
}

/* Returns the host that is to have 'port' now, or NULL. */
const char *
port_hosts_get_place(const struct pvrec_port *port)
{
    const struct pvrec_port_binding *holder
        = port->n_hosts ? pvctl_port_holder(port) : NULL;

    return holder ? holder->host : port->requested_host;
}
