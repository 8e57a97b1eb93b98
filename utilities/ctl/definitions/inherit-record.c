/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Port:inherited, the record of what a port has from its group (inherit.h). */

#include <config.h>

#include <stdlib.h>

#include "ctl/definitions/inherit.h"
#include "openvswitch/dynamic-string.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "util.h"

/* Returns the 'n' 'strings' joined by commas, malloc()ed. */
char *
inherit_join(char *const *strings, size_t n)
{
    struct ds list = DS_EMPTY_INITIALIZER;

    for (size_t i = 0; i < n; i++) {
        ds_put_format(&list, "%s%s", i ? "," : "", strings[i]);
    }
    return ds_steal_cstr(&list);
}

/* Returns true if 'port' has a VLAN that it did not get from a group. */
bool
inherit_owns_vlan(const struct pvrec_port *port)
{
    return port->n_vlan
           && *port->vlan != smap_get_int(&port->inherited, "vlan", -1);
}

/* Returns true if the allowed peers of 'port' override those of a group. */
bool
inherit_owns_peers(const struct pvrec_port *port)
{
    if (!port->n_allowed_peers) {
        return false;
    }
    char *peers = inherit_join(port->allowed_peers, port->n_allowed_peers);
    bool owns = !nullable_string_is_equal(peers,
                                          smap_get(&port->inherited, "peers"));

    free(peers);
    return owns;
}

/* Makes the present value of 'key', "vlan" or "peers", the port's own. */
void
inherit_forget(const struct pvrec_port *port, const char *key)
{
    struct smap inherited;

    if (smap_get(&port->inherited, key)) {
        smap_clone(&inherited, &port->inherited);
        smap_remove(&inherited, key);
        pvrec_port_set_inherited(port, &inherited);
        smap_destroy(&inherited);
    }
}
