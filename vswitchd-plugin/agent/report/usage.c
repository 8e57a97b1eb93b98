/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/usage.h"

#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/direct.h"
#include "agent/channel/far-hca.h"
#include "agent/gateway/gateways.h"
#include "agent/port/active-ports.h"
#include "agent/port/counters-page.h"
#include "agent/port/pins.h"
#include "agent/port/session.h"
#include "agent/uplink/uplinks.h"
#include "util.h"

static void
count_on_uplinks(const struct session *s, const struct channel *c,
                 uint64_t tx_bytes, uint64_t rx_bytes)
{
    const struct gateway *g = gateways_find_owner(s->port);

    for (size_t i = 0; i < uplinks_count(); i++) {
        struct uplink *u = CONST_CAST(struct uplink *, uplinks_get(i));

        if (g && !strcmp(g->uplink, u->name)) {
            add_saturating(&u->tx_bytes, rx_bytes);
            add_saturating(&u->rx_bytes, tx_bytes);
        }
        if (c && far_hca_uses_uplink(c, u)) {
            add_saturating(&u->tx_bytes, tx_bytes);
            add_saturating(&u->rx_bytes, rx_bytes);
        }
    }
}

/* Adds 'n' to 'claim', a member of the way of 'c' from its end 'from'. */
static void
count_way(struct channel *c, int from, uint64_t *claim, uint64_t n)
{
    const struct channel_way *way = &c->ways[from];
    uint64_t before = MAX(way->sent, way->received);

    add_saturating(claim, n);
    n = MAX(way->sent, way->received) - before;
    add_saturating(&c->n_carried, n);
    add_saturating(&c->ends[from].session->traffic[c->path].tx_bytes, n);
    add_saturating(&c->ends[!from].session->traffic[c->path].rx_bytes, n);
}

/* As 'carried' in struct port_observer.  The channel may be gone. */
bool
usage_count(struct session *s, uint32_t channel, uint64_t tx_bytes,
            uint64_t rx_bytes)
{
    struct channel *c = channel_lookup(channel);

    if (!tx_bytes && !rx_bytes) {
        return false;
    }
    count_on_uplinks(s, c, tx_bytes, rx_bytes);
    if (c && direct_is_allowed(c)) {
        int side = c->ends[0].session != s;

        count_way(c, side, &c->ways[side].sent, tx_bytes);
        count_way(c, !side, &c->ways[!side].received, rx_bytes);
        return true;
    }

    /* A peer on this host counts as sent what 's' has received. */
    if (c) {
        c->n_carried += tx_bytes + (c->far || c->native ? rx_bytes : 0);
    }
    return false;
}

/* Has 's' a channel by 'u'? */
static bool
uses_uplink(const struct session *s, const struct uplink *u)
{
    const struct channel_end *end = NULL;

    LIST_FOR_EACH (end, node, &s->ends) {
        if (far_hca_uses_uplink(end->channel, u)) {
            return true;
        }
    }
    return false;
}

struct uplink_usage
usage_get(const struct uplink *u)
{
    struct uplink_usage usage = { .n_channels = 0 };
    const struct gateway *g = NULL;
    const struct channel *c = NULL;
    const struct port *port = NULL;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        if (far_hca_uses_uplink(c, u)) {
            usage.n_channels++;
            usage.n_qps += ovs_list_size(&c->wishes);
        }
    }
    ACTIVE_PORT_FOR_EACH (port) {
        const struct session *s = NULL;

        LIST_FOR_EACH (s, node, &port->sessions) {
            usage.pinned += uses_uplink(s, u) ? pins_get_bytes(s) : 0;
        }
    }
    HMAP_FOR_EACH (g, node, gateways_get_all()) {
        if (!strcmp(g->uplink, u->name)) {
            usage.n_queues += g->process.status->n_links;
            add_saturating(&usage.pinned, g->process.status->pinned);
        }
    }
    return usage;
}
