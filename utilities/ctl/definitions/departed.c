/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/definitions/departed.h"

#include <stdlib.h>

#include "common/setting.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/inherit.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "svec.h"
#include "util.h"

static struct sset departed = SSET_INITIALIZER(&departed);  /* SWITCH\tITEM. */

void
departed_clear(void)
{
    sset_clear(&departed);
}

/* 'prefix' and 'name' make an item of a list. */
void
departed_add(const char *switch_, const char *prefix, const char *name)
{
    sset_add_and_free(&departed, xasprintf("%s\t%s%s", switch_, prefix, name));
}

/* Makes 'rest' the list of 'n' 'items' without the departed.  Returns true if
 * it had any.  An empty list would admit everybody. */
static bool
find_rest(const char *switch_, char *const items[], size_t n,
          struct svec *rest)
{
    svec_clear(rest);
    for (size_t i = 0; i < n; i++) {
        char *key = xasprintf("%s\t%s", switch_, items[i]);

        if (!sset_contains(&departed, key)) {
            svec_add(rest, items[i]);
        }
        free(key);
    }
    if (rest->n == n) {
        return false;
    }
    if (!rest->n) {
        svec_add(rest, SETTING_NOBODY);
    }
    return true;
}

void
departed_run(const struct ovsdb_idl *idl)
{
    struct svec rest = SVEC_EMPTY_INITIALIZER;
    const struct pvrec_port_group *group = NULL;
    const struct pvrec_port *port = NULL;

    if (sset_is_empty(&departed)) {
        return;
    }
    PVREC_PORT_GROUP_FOR_EACH (group, idl) {
        if (!pvctl_column_is_written(&group->header_,
                                     &pvrec_port_group_col_allowed_peers)
            && find_rest(group->switch_, group->allowed_peers,
                         group->n_allowed_peers, &rest)) {
            pvrec_port_group_set_allowed_peers(
                group, (const char **) rest.names, rest.n);
        }
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        if (!port->created_by[0] && inherit_owns_peers(port)
            && !pvctl_column_is_written(&port->header_,
                                        &pvrec_port_col_allowed_peers)
            && find_rest(port->switch_, port->allowed_peers,
                         port->n_allowed_peers, &rest)) {
            pvrec_port_set_allowed_peers(port, (const char **) rest.names,
                                         rest.n);
            inherit_forget(port, "peers");
        }
    }
    svec_destroy(&rest);
}
