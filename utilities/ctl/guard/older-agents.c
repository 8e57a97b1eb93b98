/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Options that the agent of one of the switch's hosts does not know.
 *
 * A port can migrate or be drained to any host of its switch, so all of those
 * count.  The check warns when the option is new, or the host is, or when the
 * port goes to that host. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "common/port-options.h"
#include "common/release-age.h"
#include "ctl/db/pvctl.h"
#include "ctl/guard/change.h"
#include "db-ctl-base.h"
#include "util.h"

static bool
lacks(const struct pvrec_host *host, const char *feature)
{
    return feature && !smap_get(&host->features, feature);
}

static void
add_setting(struct sset *unknown, const struct smap_node *option)
{
    sset_add_and_free(unknown, xasprintf("%s=%s", option->key, option->value));
}

/* Adds the settings of 'states', ports or port groups, that 'host' does not
 * know, unless 'old_states' has them too.  That may be NULL. */
static void
check_states(const struct pvrec_host *host, const struct shash *old_states,
             const struct shash *states, struct sset *unknown)
{
    const struct smap_node *option;
    const struct shash_node *node;

    SHASH_FOR_EACH (node, states) {
        const struct port_state *new = node->data;
        const struct port_state *old
            = old_states ? shash_find_data(old_states, new->name) : NULL;
        bool arrives = !old
            || (nullable_string_is_equal(new->host, host->name)
                && !nullable_string_is_equal(old->host, host->name));

        SMAP_FOR_EACH (option, &new->options) {
            if (lacks(host, port_option_feature(option->key))
                && (arrives || !nullable_string_is_equal(
                        smap_get(&old->options, option->key),
                        option->value))) {
                add_setting(unknown, option);
            }
        }
    }
}

static void
check_host(struct change *c, const struct pvrec_host *host)
{
    bool is_new = !sset_contains(&c->old->hosts, host->name);
    struct sset unknown = SSET_INITIALIZER(&unknown);

    check_states(host, is_new ? NULL : &c->old->groups, &c->new->groups,
                 &unknown);
    check_states(host, is_new ? NULL : &c->old->ports, &c->new->ports,
                 &unknown);
    if (!sset_is_empty(&unknown)) {
        char *settings = change_join(&unknown, 5);

        change_warn(c, "the agent of host %s is too old for %s, so that is "
                    "not in force there, and may keep a new port down; "
                    "upgrade the agent", host->name, settings);
        free(settings);
    }
    sset_destroy(&unknown);
}

void
older_agents_check(struct change *c)
{
    const char *name;

    SSET_FOR_EACH (name, &c->new->hosts) {
        const struct pvrec_host *host = pvctl_host_find(name);

        if (host && release_is_outdated(host->version)) {
            change_warn(c, RELEASE_REFUSAL_FMT ", and may ignore this change; "
                        RELEASE_REMEDY, name);
        } else if (host) {
            check_host(c, host);
        }
    }
}
