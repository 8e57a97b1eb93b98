/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/port-terms.h"

#include <inttypes.h>
#include <string.h>

#include "common/gateway-keys.h"
#include "common/peer-list.h"
#include "common/port-options.h"
#include "common/setting.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "sset.h"
#include "util.h"

/* The numbers of PORT_TERMS_DEVICE. */
enum { ROCE_V1, DOORBELLS, MAX_QP, MAX_CQ, MAX_MR, MAX_RATE, N_NUMBERS };

/* For a port that is made by hand. */
void
port_terms_put_device(const struct port_options *o, struct smap *options)
{
    smap_add_format(options, PORT_TERMS_DEVICE, "%d,%d,%u,%u,%u,%"PRIu64,
                    o->rocev1, doorbells_get_mode(o->doorbells),
                    o->shown_max_qp, o->shown_max_cq, o->max_mr, o->max_rate);
}

static const char *
get_own_peers(const struct pvrec_port_binding *b)
{
    return smap_get(&b->options, "defined")
           && !smap_get(&b->options, PORT_TERMS_OWN_PEERS)
           ? NULL : smap_get(&b->options, "allowed-peers");
}

/* Any list of 'to' counts, be it the host's own or the definition's. */
static bool
admits_more(const struct pvrec_port_binding *from,
            const struct pvrec_port_binding *to)
{
    const char *old = get_own_peers(from);
    const char *new = smap_get(&to->options, "allowed-peers");
    struct sset old_items, new_items;
    const char *item = NULL;
    bool is_wider = false;

    if (!old || !new) {
        return old != NULL;
    }
    sset_from_delimited_string(&old_items, old, ",");
    sset_from_delimited_string(&new_items, new, ",");
    sset_find_and_delete(&new_items, SETTING_NOBODY);
    SSET_FOR_EACH (item, &new_items) {
        is_wider = is_wider || !peer_list_covers(&old_items, item);
    }
    sset_destroy(&old_items);
    sset_destroy(&new_items);
    return is_wider;
}

static bool
lacks(const struct pvrec_port_binding *from,
      const struct pvrec_port_binding *to, const char *key)
{
    return smap_get(&from->options, key) && !smap_get(&to->options, key);
}

static bool
get_numbers(const struct pvrec_port_binding *b, uint64_t n[N_NUMBERS])
{
    return ovs_scan(smap_get_def(&b->options, PORT_TERMS_DEVICE, ""),
                    "%"SCNu64",%"SCNu64",%"SCNu64",%"SCNu64",%"SCNu64
                    ",%"SCNu64, &n[ROCE_V1], &n[DOORBELLS], &n[MAX_QP],
                    &n[MAX_CQ], &n[MAX_MR], &n[MAX_RATE]);
}

static const char *
find_option(const struct pvrec_port_binding *from,
            const struct pvrec_port_binding *to)
{
    uint64_t old[N_NUMBERS] = { 0 }, new[N_NUMBERS] = { 0 };

    if (!get_numbers(from, old) || !get_numbers(to, new)) {
        return NULL;
    }
    return to->hw_version < from->hw_version ? "options:hw-version"
           : strcmp(to->mac, from->mac) != 0 ? "options:mac"
           : new[ROCE_V1] != old[ROCE_V1] ? "options:protocol"
           : new[DOORBELLS] != old[DOORBELLS] ? "options:doorbells"
           : new[MAX_QP] < old[MAX_QP] ? "options:max-qp"
           : new[MAX_CQ] < old[MAX_CQ] ? "options:max-cq"
           : new[MAX_MR] < old[MAX_MR] ? "options:max-mr"
           : old[MAX_RATE] && (!new[MAX_RATE] || new[MAX_RATE] > old[MAX_RATE])
           ? "options:max-rate" : NULL;
}

/* Returns NULL if a VM loses nothing between two bindings of its port, or else
 * a malloc()ed sentence. */
char *
port_terms_find_loss(const struct pvrec_port_binding *from,
                     const struct pvrec_port_binding *to)
{
    bool is_defined = smap_get(&from->options, "defined");
    const char *what
        = !is_defined && to->vlan != from->vlan ? "the tag"
          : admits_more(from, to) ? "other_config:pvrdma-allowed-peers"
          : lacks(from, to, "protected") ? "protected=true"
          : smap_get(&from->options, "companion")
            && lacks(to, from, PORT_TERMS_UNRULED)
          ? "options:companion with pvrdma-rules=enforce"
          : lacks(from, to, PORT_TERMS_DISABLED) ? "the state down"
          : !is_defined && lacks(from, to, GATEWAY_KEY_OFF) ? "options:hca=off"
          : find_option(from, to);

    return what ? xasprintf("on host %s, port %s lacks %s that it has on "
                            "host %s", to->host, from->port, what, from->host)
                : NULL;
}
