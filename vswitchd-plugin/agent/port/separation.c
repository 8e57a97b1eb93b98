/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/separation.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/logical-ports.h"
#include "agent/cluster/remote-natives.h"
#include "agent/cluster/remote-ports.h"
#include "agent/port/port.h"
#include "common/peer-list.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_separation);

void
separation_init(struct separation *s)
{
    reprieve_init(&s->reprieve);
}

void
separation_uninit(struct separation *s)
{
    reprieve_uninit(&s->reprieve);
    free(s->reason);
    free(s->warning);
}

/* Does the bridge of 'port' have rules, and enforce them? */
bool
separation_is_ruled(const struct port *port)
{
    return port->separation.has_rules && !port->policy.ignores_rules;
}

/* Is 'gid' the address of a native endpoint, which no port can take? */
static bool
is_native(const struct port *port, const uint8_t gid[16])
{
    size_t n = 0;
    const struct path_native *natives = remote_natives_get(&n);

    for (size_t i = 0; i < n; i++) {
        if (!memcmp(natives[i].gid, gid, sizeof natives[i].gid)
            && natives[i].vlan == port->vlan
            && !strcmp(natives[i].bridge, port->bridge)) {
            return true;
        }
    }
    return false;
}

/* Does the list 'peers' of 'port' admit ports that it does not name?  A null
 * list admits everybody. */
static bool
admits_by_address(const struct port *port, const struct sset *peers)
{
    uint8_t first[16];
    uint8_t last[16];
    const char *item;

    if (!peers) {
        return true;
    }
    SSET_FOR_EACH (item, peers) {
        if (peer_list_get_range(item, first, last)
            && (memcmp(first, last, sizeof first) != 0
                || !is_native(port, first))) {
            return true;
        }
    }
    return false;
}

/* Makes 'sentence', which it takes over and which may be NULL, the value of
 * '*memberp'.  Logs a new one. */
static void
set_sentence(const struct port *port, char **memberp, char *sentence)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(120, 120);

    if (nullable_string_is_equal(*memberp, sentence)) {
        free(sentence);
        return;
    }
    if (sentence) {
        VLOG_WARN_RL(&rl, "%s: %s", port->name, sentence);
    }
    free(*memberp);
    *memberp = sentence;
}

/* Was 'port' up under release 0.9.0, if its bridge had rules? */
static bool
was_open(const struct port *port)
{
    return port->options.companion || !port->separation.has_iface_id;
}

/* An agent of release 0.9.0 has had 'port' until now.  Returns as
 * separation_update(). */
bool
separation_take_over(struct port *port)
{
    return reprieve_set(&port->separation.reprieve,
                        separation_is_ruled(port) && was_open(port), NULL);
}

/* A port that follows its VM has the reprieve of the host that holds it.  If
 * that host does not tell, a survey begins when the VM arrives. */
static bool
follow_holder(struct port *port, const struct remote_port *holder)
{
    bool may_keep = separation_is_ruled(port) && was_open(port);

    return reprieve_set(&port->separation.reprieve,
                        may_keep && holder->may_be_open,
                        may_keep ? &holder->kept_peers : NULL);
}

/* Judges 'port' by the VLAN and the lists of peers that are in force.  The
 * caller must call port_update_state() next, since the state borrows the
 * reason.  Returns true if the reprieve has changed, for port_remember(). */
bool
separation_update(struct port *port)
{
    const struct logical_port *lp = logical_port_lookup(port->bridge,
                                                        port->name);
    const struct remote_port *holder = remote_port_lookup(port->bridge,
                                                          port->name);
    const struct sset *central = logical_port_get_peers(lp);
    const struct sset *own = (port->policy.restricted
                              ? &port->policy.allowed_peers : NULL);
    struct separation *s = &port->separation;
    bool is_unseen = separation_is_ruled(port) && !port->options.companion;
    bool is_separated = port->vlan || own || central;
    bool has_changed = false;
    char *reason = NULL;
    char *warning = NULL;

    if (is_separated) {
        has_changed = reprieve_set(&s->reprieve, false, NULL);
    } else if (holder && logical_port_follows_vm(lp)) {
        has_changed = follow_holder(port, holder);
    }

    if (separation_is_ruled(port) && !sset_is_empty(&s->reprieve.peers)) {
        warning = xstrdup(
            "it keeps the peers that it was using before the upgrade, though "
            "the OpenFlow rules cannot be asked for them, and loses them when "
            "its VM or last program ends: give it a list of peers");
    } else if (is_unseen && !is_separated && !s->reprieve.is_surveying) {
        /* The reason is short because a trace quotes it in 256 bytes. */
        reason = xasprintf(
            "the OpenFlow rules of bridge %s cannot see a port without a "
            "companion: give it one, a VLAN (tag) or a list of peers "
            "(pvrdma-allowed-peers)", port->bridge);
    } else if (is_unseen && is_separated && !port->vlan
               && admits_by_address(port, own)
               && admits_by_address(port, central)) {
        warning = xstrdup(
            "its list of peers has addresses, which other tenants "
            "may use too: list ports or port groups instead, or give the "
            "tenant a VLAN");
    }
    set_sentence(port, &s->reason, reason);
    set_sentence(port, &s->warning, warning);
    return has_changed;
}
