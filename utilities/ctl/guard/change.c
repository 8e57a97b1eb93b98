/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/guard/change.h"

#include <stdarg.h>
#include <stdlib.h>

#include "common/peer-list.h"
#include "ctl/base/origin.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/guard/guard.h"
#include "openvswitch/dynamic-string.h"
#include "svec.h"
#include "util.h"

/* A warning of wider access names this many ports, but all in a dry run. */
#define MAX_NAMES 50

/* Refuses the transaction because of what would be so afterwards.  'row' is
 * the one that is at fault, or NULL.  The first refusal counts. */
void
change_refuse(struct change *c, const struct uuid *row, const char *format,
              ...)
{
    struct ds sentence = DS_EMPTY_INITIALIZER;
    va_list args;

    if (c->ctx->error) {
        return;
    }
    if (!c->is_rehearsal) {
        ds_put_cstr(&sentence, "nothing was changed, because afterwards ");
    }
    va_start(args, format);
    ds_put_format_valist(&sentence, format, args);
    va_end(args);
    c->ctx->error = ds_steal_cstr(&sentence);
    if (row) {
        origin_blame(c->ctx, row);
    }
}

void
change_warn(struct change *c, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    svec_add_nocopy(c->warnings, xvasprintf(format, args));
    va_end(args);
}

/* Notes a finding about 'port'.  Ports with one cause share a sentence. */
void
change_find(struct change *c, enum finding kind, const char *port,
            const char *cause_format, ...)
{
    va_list args;

    va_start(args, cause_format);
    char *cause = xvasprintf(cause_format, args);
    va_end(args);

    struct sset *ports = shash_find_data(&c->findings[kind], cause);
    if (!ports) {
        ports = xmalloc(sizeof *ports);
        sset_init(ports);
        shash_add(&c->findings[kind], cause, ports);
    }
    sset_add(ports, port);
    free(cause);
}

/* Returns the port or group of 'sw' that the peer 'item' names, or NULL. */
const struct port_state *
change_find_named(const struct switch_state *sw, const char *item)
{
    const char *group = peer_list_get_group(item);

    return shash_find_data(group ? &sw->groups : &sw->ports,
                           group ? group : item);
}

/* Does the change delete the port or group that the peer 'item' names?  A port
 * that was made by hand outlives its row. */
bool
change_ends_owner(const struct change *c, const char *item)
{
    const struct port_state *was = change_find_named(c->old, item);
    const struct port_state *is = change_find_named(c->new, item);

    if (!was || was->by_hand || !is) {
        return was && !was->by_hand;
    }
    return was->is_group ? !uuid_equals(&was->uuid, &is->uuid)
                         : was->is_operators && was->id != is->id;
}

/* Returns what 'old' is after the change, with no definition if that has
 * ended. */
const struct port_state *
change_get_new(const struct change *c, const struct port_state *old)
{
    static const struct port_state none = {
        .vlan = -1,
        .allowed_gids = SSET_INITIALIZER(&none.allowed_gids),
        .options = SMAP_INITIALIZER(&none.options),
    };
    const struct port_state *new = shash_find_data(&c->new->ports, old->name);

    return new && !change_ends_owner(c, old->name) ? new : &none;
}

/* Returns the first 'max' of 'names' as a malloc()ed list. */
char *
change_join(const struct sset *names, size_t max)
{
    struct ds list = DS_EMPTY_INITIALIZER;
    const char **sorted = sset_sort(names);
    size_t n = sset_count(names);

    for (size_t i = 0; i < MIN(n, max); i++) {
        ds_put_format(&list, "%s%s", i ? ", " : "", sorted[i]);
    }
    if (n > max) {
        ds_put_format(&list, " and %"PRIuSIZE" more", n - max);
    }
    free((void *) sorted);
    return ds_steal_cstr(&list);
}

/* Turns the findings of 'kind' into 'sentences', and destroys them. */
void
change_take_findings(struct change *c, enum finding kind,
                     struct svec *sentences)
{
    static const char *const deeds[N_FINDINGS] = {
        [FINDING_ENDS] = "ends the traffic of",
        [FINDING_MAY_END] = "may end the traffic of",
        [FINDING_TAKES] = "takes a host NQN from",
        [FINDING_WIDENS] = "widens the access of",
    };
    struct shash_node *node;

    SHASH_FOR_EACH (node, &c->findings[kind]) {
        struct sset *ports = node->data;
        char *list = change_join(ports, kind != FINDING_WIDENS
                                        || pvctl_options.dry_run
                                        ? SIZE_MAX : MAX_NAMES);

        svec_add_nocopy(sentences, xasprintf(
            "this %s port%s %s of switch %s: %s", deeds[kind],
            sset_count(ports) > 1 ? "s" : "", list, c->old->name, node->name));
        free(list);
        sset_destroy(ports);
    }
    shash_destroy_free_data(&c->findings[kind]);
}
