/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/question.h"

#include "agent/cluster/remote-ports.h"
#include "agent/port/registry.h"
#include "agent/rules/pairs.h"
#include "common/source-address.h"
#include "common/value.h"
#include "packets.h"

/* A guest has the address 'own', with a 'prefix' or with -1.  Without one, the
 * usual length is guessed. */
static void
describe_subnet(const struct in6_addr *own, int prefix,
                const struct in6_addr *peer, struct half_end *out)
{
    bool is_ipv4 = IN6_IS_ADDR_V4MAPPED(own);
    int length = prefix >= 0 ? prefix : is_ipv4 ? 24 : 64;
    struct in6_addr mask = ipv6_create_mask(length + (is_ipv4 ? 96 : 0));
    struct in6_addr differences = ipv6_addr_bitxor(own, peer);

    if (is_ipv4 == IN6_IS_ADDR_V4MAPPED(peer)) {
        differences = ipv6_addr_bitand(&differences, &mask);
        out->is_off_link &= ipv6_addr_is_set(&differences);
        out->knows_prefix |= prefix >= 0
                             && ipv6_addr_equals(own, &out->address);
    }
}

/* A guest sends to its router what is outside the subnets of its NIC.  'port'
 * is NULL for a guest on another host. */
static void
describe_link(const struct port *port, const struct in6_addr *peer,
              struct half_end *out)
{
    if (!port) {
        return;
    }

    const struct port_options *o = &port->options;
    out->router = o->has_router_mac ? &o->router_mac : NULL;
    out->is_off_link = !IN6_IS_ADDR_LINKLOCAL(peer);
    out->knows_prefix = !out->is_off_link;
    if (port_options_has_other_nic(o)) {
        describe_subnet(&o->companion_ip, o->companion_prefix, peer, out);
        return;
    }
    for (size_t i = 0; i < o->n_ips; i++) {
        describe_subnet(&o->ips[i], o->prefixes[i], peer, out);
    }
}

/* Returns the port of end 'i', or NULL if that is on another host. */
static const struct port *
describe_end(const struct pair *pair, int i, struct half_end *out)
{
    const struct pair_end *end = &pair->ends[i];
    const struct port *port = end->host ? NULL : registry_lookup(end->port);
    const struct remote_port *remote
        = end->host ? remote_port_lookup(pair->bridge, end->port) : NULL;

    *out = (struct half_end) { .port = end->port, .is_local = !end->host,
                               .mac = end->mac, .address = end->address };
    if (port) {
        out->companion = port->options.companion;
        out->vlan = port->vlan;
    } else if (remote) {
        out->tunnel = remote->tunnel;
    }

    /* The rules know the guest by another NIC. */
    const struct path_nic *nic = port ? &port->path.nic
                                 : remote ? &remote->path.nic : NULL;
    if (nic && !IN6_IS_ADDR_UNSPECIFIED(&nic->ip)) {
        out->mac = nic->mac;
        out->address = nic->ip;
    }
    return port;
}

/* Returns the address from which the kernel would reach 'ip', or zeros. */
static struct in6_addr
find_source(const struct in6_addr *ip)
{
    char text[INET6_ADDRSTRLEN];

    value_format_ip(ip, text);
    return source_address_get_default(&in6addr_any, text);
}

/* Does the other host's tunnel end at an address that the host of 'port', this
 * one, lacks? */
static bool
is_tunnel_astray(const struct pair *pair, const struct port *port)
{
    const struct in6_addr *end
        = &pair->crossing.frames[MEDIUM_TUNNEL].tunnel.remote;

    if (!ipv6_addr_is_set(end)
        || (port && ipv6_addr_equals(end, &port->tunnel))
        || ipv6_addr_equals(end, &pair->departure.crossing
                                      .frames[MEDIUM_TUNNEL].tunnel.local)) {
        return false;
    }

    struct in6_addr source = find_source(end);
    return !ipv6_addr_equals(&source, end);
}

/* Fills '*q'.  Returns false, and fills '*half', if 'probe' needs no trace. */
bool
question_make(const struct probe *probe, struct half_question *q,
              struct half *half)
{
    const struct pair *pair = probe->pair;
    const struct pair_end *from = &pair->ends[probe->sender];
    const struct pair_end *to = &pair->ends[!probe->sender];

    if (!from->is_up || !to->is_up) {
        half_set(half, FINDING_UNKNOWN, "a VM is moving");
        return false;
    }
    if (!from->has_companion || (from->host && !to->has_companion)) {
        *half = (struct half) { .finding = FINDING_PASS };
        return false;
    }
    if (from->host && (!pair->has_crossing || !pair->has_departure)) {
        half_set(half, FINDING_UNKNOWN, "it is not known how packets come");
        return false;
    }

    const struct port *sender = describe_end(pair, probe->sender, &q->from);
    const struct port *receiver = describe_end(pair, !probe->sender, &q->to);
    if (IN6_IS_ADDR_V4MAPPED(&q->from.address)
        != IN6_IS_ADDR_V4MAPPED(&q->to.address)) {
        half_set(half, FINDING_DROP, "options:companion-ip is of another "
                 "family than the peer's address");
        return false;
    }
    describe_link(sender, &q->to.address, &q->from);
    describe_link(receiver, &q->from.address, &q->to);
    q->own = pair->has_departure ? &pair->departure : NULL;
    q->peers = pair->has_crossing ? &pair->crossing : NULL;
    q->is_tunnel_astray = from->host && is_tunnel_astray(pair, receiver);
    return true;
}

/* The kernel's datapath leaves the source of a tunnel to the routes. */
void
question_complete_departure(struct departure *d)
{
    struct frame_tunnel *t = &d->crossing.frames[MEDIUM_TUNNEL].tunnel;

    if (d->crossing.takes[MEDIUM_TUNNEL] && !ipv6_addr_is_set(&t->local)) {
        t->local = find_source(&t->remote);
    }
}
