/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/half.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "agent/rules/switch-ports.h"
#include "base/text.h"
#include "common/value.h"
#include "packets.h"
#include "util.h"
#include "vlan-bitmap.h"

/* RoCEv2's ports: the lowest for the source, and the registered one. */
#define SOURCE_PORT 49152
#define ROCE_PORT 4791

void
half_set(struct half *half, enum finding finding, const char *format, ...)
{
    va_list args;

    half->finding = finding;
    va_start(args, format);
    vsnprintf(half->why, sizeof half->why, format, args);
    va_end(args);
    text_trim(half->why);
}

bool
crossing_equals(const struct crossing *a, const struct crossing *b)
{
    for (int m = 0; m < N_MEDIA; m++) {
        const struct frame *x = &a->frames[m], *y = &b->frames[m];

        if (a->takes[m] != b->takes[m] || !eth_addr_equals(x->src, y->src)
            || !eth_addr_equals(x->dst, y->dst) || x->vlan != y->vlan
            || x->key != y->key || x->option != y->option) {
            return false;
        }
    }
    return true;
}

static const struct switch_port *
find_port(const struct switch_ports *ports, const char *name)
{
    return name ? shash_find_data(&ports->by_name, name) : NULL;
}

/* The question. */

struct address {
    char text[INET6_ADDRSTRLEN];
};

static struct address
format_address(const struct in6_addr *ip)
{
    struct address a;

    value_format_ip(ip, a.text);
    return a;
}

/* In OpenFlow's terms.  'in' is NULL for a packet from no port.  With a
 * dp_hash, a group of type "select" chooses its bucket within the trace. */
static void
put_flow(const struct half_question *q, const struct switch_port *in,
         const struct frame *f, struct ds *ds)
{
    bool is_ipv4 = IN6_IS_ADDR_V4MAPPED(&q->from.address);
    const char *ip = is_ipv4 ? "nw" : "ipv6";

    if (in) {
        ds_put_format(ds, "in_port=%"PRIu32",", in->ofport);
    }
    if (f->vlan) {
        ds_put_format(ds, "dl_vlan=%u,", f->vlan);
    }
    ds_put_format(ds, "dp_hash=1,dl_src="ETH_ADDR_FMT",dl_dst="ETH_ADDR_FMT
                  ",%s,%s_src=%s,%s_dst=%s,nw_ttl=64,udp_src=%d,udp_dst=%d",
                  ETH_ADDR_ARGS(f->src), ETH_ADDR_ARGS(f->dst),
                  is_ipv4 ? "udp" : "udp6",
                  ip, format_address(&q->from.address).text,
                  ip, format_address(&q->to.address).text,
                  SOURCE_PORT, ROCE_PORT);
}

/* In the datapath's terms, so that the switch itself finds the tunnel's port
 * and the field of its option. */
static void
put_tunnel_flow(const struct half_question *q, const struct switch_port *in,
                const struct frame *f, struct ds *ds)
{
    const struct in6_addr *remote = &q->own->remote;
    const struct in6_addr *local = ipv6_addr_is_set(&q->own->local)
                                   ? &q->own->local : remote;
    const char *outer = IN6_IS_ADDR_V4MAPPED(remote) ? "" : "ipv6_";
    bool is_ipv4 = IN6_IS_ADDR_V4MAPPED(&q->from.address);

    ds_put_format(ds, "dp_hash(0x1),tunnel(tun_id=%#"PRIx64",%ssrc=%s,"
                  "%sdst=%s,ttl=64,", f->key, outer,
                  format_address(remote).text, outer,
                  format_address(local).text);
    if (f->option_class) {
        ds_put_format(ds, "geneve({class=%#x,type=%#x,len=4,0x%"PRIx32"}),",
                      f->option_class, f->option_type, f->option);
    }
    ds_put_format(ds, "flags(key)),in_port(%"PRIu32"),eth(src="ETH_ADDR_FMT
                  ",dst="ETH_ADDR_FMT"),", in->number, ETH_ADDR_ARGS(f->src),
                  ETH_ADDR_ARGS(f->dst));
    if (f->vlan) {
        ds_put_format(ds, "eth_type(0x8100),vlan(vid=%u,pcp=0),encap(",
                      f->vlan);
    }
    ds_put_format(ds, "eth_type(%s(src=%s,dst=%s,proto=17,%s=64,frag=no),"
                  "udp(src=%d,dst=%d)%s",
                  is_ipv4 ? "0x0800),ipv4" : "0x86dd),ipv6",
                  format_address(&q->from.address).text,
                  format_address(&q->to.address).text,
                  is_ipv4 ? "ttl" : "hlimit", SOURCE_PORT, ROCE_PORT,
                  f->vlan ? ")" : "");
}

static bool
has_medium(const struct crossing *c)
{
    return c->takes[MEDIUM_TUNNEL] || c->takes[MEDIUM_NIC];
}

/* Where no Ethernet joins the hosts, the packet comes from no port. */
static bool
is_wireless(const struct half_question *q)
{
    return !has_medium(&q->own->crossing) || !has_medium(q->peers);
}

void
half_call_init(struct half_call *call)
{
    call->command = "ofproto/trace";
    call->n_arguments = 2;
    for (size_t i = 0; i < ARRAY_SIZE(call->arguments); i++) {
        ds_init(&call->arguments[i]);
    }
}

void
half_call_uninit(struct half_call *call)
{
    for (size_t i = 0; i < ARRAY_SIZE(call->arguments); i++) {
        ds_destroy(&call->arguments[i]);
    }
}

/* Could 'port' be the last one of this host on the way to 'to'? */
static bool
is_exit(const struct switch_port *port, const struct half_end *to)
{
    return to->is_local ? nullable_string_is_equal(port->name, to->companion)
                        : port->kind != SWITCH_PORT_LOCAL;
}

/* Spells out the flood of 'q->flood' on 'bridge', to the ports that count. */
static void
ask_flood(const struct half_question *q, const struct switch_ports *ports,
          const char *bridge, const struct switch_port *in,
          struct half_call *call)
{
    uint16_t vlan = q->flood->vlan || !in ? q->flood->vlan : in->native_vlan;
    struct ds *actions = &call->arguments[2];
    const struct shash_node *node;

    call->command = "ofproto/trace-packet-out";
    call->n_arguments = 3;
    ds_put_cstr(&call->arguments[0], bridge);
    put_flow(q, in, q->flood, &call->arguments[1]);
    ds_put_cstr(actions, "note:00");    /* The list must not be empty. */
    SHASH_FOR_EACH (node, &ports->by_name) {
        const struct switch_port *port = node->data;

        if (strcmp(port->bridge, bridge) != 0
            || !(port->is_patch || is_exit(port, &q->to))
            || (port->vlans && !bitmap_is_set(port->vlans, vlan))) {
            continue;
        }
        ds_put_format(actions, ",clone(load:%u->vlan_tci,output:%"PRIu32")",
                      vlan && vlan != port->untagged_vlan ? vlan | VLAN_CFI
                                                          : 0, port->ofport);
    }
}

/* 'in' is as for put_flow(). */
static void
ask_bridge(const struct half_question *q, const struct switch_ports *ports,
           const char *bridge, const struct switch_port *in,
           struct half_call *call, struct frame *sent)
{
    if (q->flood) {
        *sent = *q->flood;
        ask_flood(q, ports, bridge, in, call);
    } else if (in && in->kind == SWITCH_PORT_TUNNEL && !q->from.is_local) {
        ds_put_cstr(&call->arguments[0], in->datapath);
        put_tunnel_flow(q, in, sent, &call->arguments[1]);
    } else {
        ds_put_cstr(&call->arguments[0], bridge);
        put_flow(q, in, sent, &call->arguments[1]);
    }
}

static bool
ask_inward(const struct half_question *q, const struct switch_ports *ports,
           const struct switch_port *companion, struct half_call *call,
           struct frame *sent, struct half *half)
{
    const bool *own = q->own->crossing.takes, *peers = q->peers->takes;
    enum medium m = own[MEDIUM_TUNNEL] && peers[MEDIUM_TUNNEL] ? MEDIUM_TUNNEL
                                                               : MEDIUM_NIC;
    const struct switch_port *in = find_port(ports, own[m] ? q->own->ports[m]
                                                           : NULL);

    if (!is_wireless(q) && !(own[m] && peers[m])) {
        half_set(half, FINDING_DROP, "one guest's packets leave by a tunnel, "
                 "and the other's by a NIC");
        return false;
    }
    if ((own[m] && !in)
        || (is_wireless(q) && (own[MEDIUM_TUNNEL] || peers[MEDIUM_TUNNEL]))) {
        half_set(half, FINDING_UNKNOWN, "the way between the hosts is away");
        return false;
    }
    if (peers[m]) {
        *sent = q->peers->frames[m];
    } else if (own[m]) {
        sent->vlan = q->own->crossing.frames[m].vlan;
    }

    /* A router between the NICs has its own addresses. */
    if (m == MEDIUM_NIC && !eth_addr_equals(sent->dst, q->to.mac)) {
        sent->src = q->to.router ? *q->to.router : sent->dst;
        sent->dst = q->to.mac;
    }
    ask_bridge(q, ports, (in ? in : companion)->bridge, in, call, sent);
    return true;
}

/* Words 'q' in 'call', which is initialized, and stores the packet's headers
 * in '*sent'.  Returns false, and fills '*half', if there is nothing to trace.
 */
bool
half_ask(const struct half_question *q, const struct switch_ports *ports,
         struct half_call *call, struct frame *sent, struct half *half)
{
    const struct half_end *ends[] = { &q->to, &q->from };
    const struct switch_port *companion = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        const char *name = ends[i]->companion;

        companion = name ? find_port(ports, name) : companion;
        if (name && !companion) {
            half_set(half, FINDING_UNKNOWN, "ovs-vswitchd has not opened %s",
                     name);
            return false;
        }
    }
    if (!companion) {
        half_set(half, FINDING_UNKNOWN, "neither port has a companion here");
        return false;
    }

    *sent = (struct frame) {
        .src = q->from.mac,
        .dst = q->by_router ? *q->from.router : q->to.mac,
    };
    if (!q->from.is_local) {
        return ask_inward(q, ports, companion, call, sent, half);
    }
    sent->vlan = companion->is_trunk ? q->from.vlan : 0;
    ask_bridge(q, ports, companion->bridge, companion, call, sent);
    return true;
}

/* The answer. */

static bool
reaches(const struct trace_text *t, const struct switch_port *port)
{
    for (size_t i = 0; port && i < t->n_outputs; i++) {
        if (t->outputs[i].port == port->number) {
            return true;
        }
    }
    return false;
}

/* Fills '*d' by the outputs that lead to other hosts.  A flood has many,
 * of which the tunnel to the peer is preferred to other tunnels. */
static void
find_departure(const struct half_question *q, const struct switch_ports *ports,
               const char *datapath, const struct trace_text *t,
               struct departure *d)
{
    int best[N_MEDIA] = { 0 };

    for (size_t i = 0; i < t->n_outputs; i++) {
        const struct trace_output *o = &t->outputs[i];
        const struct switch_port *port
            = o->port == TRACE_BOND
              ? switch_ports_find_bond(ports, &t->normal_bridges)
              : switch_ports_find(ports, datapath, o->port, &o->remote);
        if (!port || switch_ports_mirror_to(ports, o->frame.vlan)) {
            continue;
        }

        bool is_tunnel = port->kind == SWITCH_PORT_TUNNEL;
        enum medium m = is_tunnel ? MEDIUM_TUNNEL : MEDIUM_NIC;
        int score = (int) port->kind
                    + (is_tunnel && ipv6_addr_equals(&o->remote,
                                                     &q->to.tunnel));
        if (score <= best[m]) {
            continue;
        }
        best[m] = score;
        d->crossing.takes[m] = true;
        d->crossing.frames[m] = o->frame;
        ovs_strlcpy(d->ports[m], port->name, sizeof d->ports[m]);
        if (is_tunnel) {
            d->local = o->local;
            d->remote = o->remote;
        }
    }
}

/* When ovn-controller is stopped on either host, the tunnel between the two
 * goes away together with the flows that use it. */
static bool
has_lost_tunnel(const struct half_question *q,
                const struct switch_ports *ports)
{
    const struct in6_addr *remote = q->own ? &q->own->remote : &q->to.tunnel;

    return ipv6_addr_is_set(remote)
           && !switch_ports_have_tunnel(ports, remote);
}

/* Has 'bridge' a port for 'to', so that no bridge comes after it? */
static bool
is_last_bridge(const struct switch_ports *ports, const char *bridge,
               const struct half_end *to)
{
    const struct switch_port *port;

    HMAP_FOR_EACH (port, node, &ports->by_number) {
        if (is_exit(port, to) && !strcmp(port->bridge, bridge)) {
            return true;
        }
    }
    return false;
}

/* Judges the trace 't' for 'q'.  If an outward half to another host passes,
 * stores how it leaves in '*d'. */
void
half_judge(const struct half_question *q, const struct switch_ports *ports,
           const struct trace_text *t, struct half *half, struct departure *d)
{
    const struct switch_port *from = find_port(ports, q->from.companion);
    bool is_misled = t->is_normal && t->is_misled;
    bool is_normal = t->is_normal || (q->flood && !t->flow[0]);
    bool is_away = t->has_outage
                   || (is_misled && is_last_bridge(ports, t->bridge, &q->to));
    bool passes;

    memset(d, 0, sizeof *d);
    if (t->is_unreadable) {
        half_set(half, FINDING_UNREADABLE, "its ofproto/trace has an action "
                 "that is not understood");
        return;
    }
    if (!q->to.is_local) {
        find_departure(q, ports, from ? from->datapath : "", t, d);
        is_away = is_away || has_lost_tunnel(q, ports)
                  || switch_ports_find_bond(ports, &t->normal_bridges);
        passes = has_medium(&d->crossing)
                 || (is_normal && !is_away && !is_misled);
    } else if (q->to.companion) {
        passes = reaches(t, find_port(ports, q->to.companion))
                 || (is_normal && !q->from.is_local && is_wireless(q));
    } else {
        passes = is_normal || reaches(t, find_port(ports, q->to.port));
    }

    if (passes) {
        *half = (struct half) { .finding = FINDING_PASS };
    } else if (is_away) {
        half_set(half, FINDING_UNKNOWN, "a link, a tunnel or a neighbour is "
                 "missing after bridge %s, %s", t->bridge, t->flow);
    } else {
        half_set(half, FINDING_DROP, "bridge %s%s%s%s", t->bridge,
                 t->flow[0] ? ", " : "", t->flow,
                 is_normal ? ", whose action NORMAL separates them" : "");
    }
}
