/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/port-arrival.h"

#include <stdlib.h>
#include <string.h>

#include "common/roce-options.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "sset.h"
#include "util.h"

static bool
has_natives(const struct ovsdb_idl *idl, const struct pvrec_port_binding *b)
{
    const struct pvrec_native_endpoint *row = NULL;

    PVREC_NATIVE_ENDPOINT_FOR_EACH (row, idl) {
        if (row->vlan == b->vlan && !strcmp(row->switch_, b->switch_)) {
            return true;
        }
    }
    return false;
}

/* Returns the MTU of the roce uplink that is up for 'b', or 0.  The binding
 * itself has one only while a device runs there. */
static unsigned int
get_uplink_mtu(const struct ovsdb_idl *idl, const struct pvrec_port_binding *b)
{
    char *prefix = xasprintf(ROCE_TYPE "/%s/", b->switch_);
    const struct pvrec_host *host = NULL;
    const struct smap_node *node = NULL;
    unsigned int mtu = 0;

    PVREC_HOST_FOR_EACH (host, idl) {
        if (strcmp(host->name, b->host) != 0) {
            continue;
        }
        SMAP_FOR_EACH (node, &host->features) {
            if (!strncmp(node->key, prefix, strlen(prefix))
                && ovs_scan(node->value, "up %u", &mtu)) {
                break;
            }
        }
    }
    free(prefix);
    return mtu;
}

static char *
compare_roce(const struct ovsdb_idl *idl,
             const struct pvrec_port_binding *from,
             const struct pvrec_port_binding *to, bool native_any)
{
    unsigned int mtu = smap_get_uint(&from->options, ROCE_TYPE, 0);

    if (!mtu || !(native_any || has_natives(idl, from))) {
        return NULL;
    }
    return get_uplink_mtu(idl, to) < mtu
           ? xasprintf("port %s would lose path roce on host %s, which needs "
                       "a roce uplink of switch %s that is up with MTU %u or "
                       "more", to->port, to->host, to->switch_, mtu)
           : smap_get(&to->options, "companion")
           ? xasprintf("port %s would lose path roce on host %s, where it has "
                       "options:companion", to->port, to->host)
           : NULL;
}

/* Has the port of 'b' a VLAN or a list of peers on its host? */
static bool
is_separated(const struct ovsdb_idl *idl, const struct pvrec_port_binding *b)
{
    const struct pvrec_port *port = NULL;

    if (b->vlan || smap_get(&b->options, "allowed-peers")) {
        return true;
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        if (port->n_allowed_peers && !strcmp(port->name, b->port)
            && !strcmp(port->switch_, b->switch_)) {
            return true;
        }
    }
    return false;
}

/* A port without a companion is down on such a host, and takes no VM. */
static char *
compare_rules(const struct ovsdb_idl *idl,
              const struct pvrec_port_binding *from,
              const struct pvrec_port_binding *to, bool native_any)
{
    return from->n_ruled && !from->ruled[0] && to->n_ruled && to->ruled[0]
           && !is_separated(idl, to)
           && (native_any || has_natives(idl, from))
           ? xasprintf("port %s would lose its native endpoints on host %s, "
                       "whose bridge has OpenFlow rules, so that it needs a "
                       "VLAN or a list of peers", to->port, to->host)
           : NULL;
}

static void
add_gids(const struct ovsdb_idl *idl, const struct pvrec_port_binding *b,
         struct sset *gids)
{
    const struct pvrec_port_gid *row = NULL;

    PVREC_PORT_GID_FOR_EACH (row, idl) {
        if (!strcmp(row->port, b->port) && !strcmp(row->host, b->host)) {
            sset_add(gids, row->gid);
        }
    }
}

/* A port whose GID another port of its host has is down, and has no rows. */
static char *
compare_gids(const struct ovsdb_idl *idl,
             const struct pvrec_port_binding *from,
             const struct pvrec_port_binding *to)
{
    struct sset old = SSET_INITIALIZER(&old), new = SSET_INITIALIZER(&new);
    const char *gid = NULL;
    char *obstacle = NULL;

    add_gids(idl, from, &old);
    add_gids(idl, to, &new);
    SSET_FOR_EACH (gid, &old) {
        if (!obstacle && !sset_is_empty(&new) && !sset_contains(&new, gid)) {
            obstacle = xasprintf("port %s would lose the address %s on host "
                                 "%s, where it needs the same options:ip",
                                 to->port, gid, to->host);
        }
    }
    sset_destroy(&old);
    sset_destroy(&new);
    return obstacle;
}

/* Returns NULL if the host of 'to' would take the VM of 'from' as far as 'idl'
 * shows, or else a malloc()ed sentence.  'native_any' is the port's. */
char *
port_arrival_find_obstacle(const struct ovsdb_idl *idl,
                           const struct pvrec_port_binding *from,
                           const struct pvrec_port_binding *to,
                           bool native_any)
{
    char *obstacle = compare_roce(idl, from, to, native_any);

    obstacle = obstacle ? obstacle : compare_rules(idl, from, to, native_any);
    return obstacle || smap_get(&from->options, "defined")
           ? obstacle : compare_gids(idl, from, to);
}
