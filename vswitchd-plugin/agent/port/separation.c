/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/separation.h"

#include <stdlib.h>

#include "agent/cluster/logical-ports.h"
#include "agent/port/port.h"
#include "common/peer-list.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_separation);

/* Does the list 'peers' admit ports that it does not name?  A null list admits
 * everybody. */
static bool
admits_by_address(const struct sset *peers)
{
    uint8_t first[16];
    uint8_t last[16];
    const char *item;

    if (!peers) {
        return true;
    }
    SSET_FOR_EACH (item, peers) {
        if (peer_list_get_range(item, first, last)) {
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

/* Judges 'port' by the VLAN and the lists of peers that are in force.  The
 * caller must call port_update_state() next, since the state borrows the
 * reason. */
void
separation_update(struct port *port)
{
    struct separation *s = &port->separation;
    char *reason = NULL;
    char *warning = NULL;
    bool is_unseen = s->has_rules && !port->options.companion
                     && !port->policy.ignores_rules;

    if (is_unseen && !s->has_iface_id) {
        warning = xasprintf(
            "the OpenFlow rules of bridge %s do not apply between ports "
            "without a companion: give it one, or check its VLAN and its list "
            "of peers", port->bridge);
    } else if (is_unseen && !port->vlan) {
        const struct sset *own = (port->policy.restricted
                                  ? &port->policy.allowed_peers : NULL);
        const struct sset *central = logical_port_get_peers(
            logical_port_lookup(port->bridge, port->name));

        /* The reason is short because a trace quotes it in 256 bytes. */
        if (!own && !central) {
            reason = xasprintf(
                "the rules for its iface-id need a companion: give it one, a "
                "VLAN (tag) or a list of peers (pvrdma-allowed-peers), or set "
                "other_config:" POLICY_RULES_KEY "=warn on Bridge %s",
                port->bridge);
        } else if (admits_by_address(own) && admits_by_address(central)) {
            warning = xstrdup(
                "its list of peers has addresses, which other tenants "
                "may use too: list ports or port groups instead, or give the "
                "tenant a VLAN");
        }
    }
    set_sentence(port, &s->reason, reason);
    set_sentence(port, &s->warning, warning);
}

void
separation_uninit(struct separation *s)
{
    free(s->reason);
    free(s->warning);
}
