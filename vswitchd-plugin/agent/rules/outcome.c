/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/outcome.h"

#include <string.h>

#include "agent/rules/switch-ports.h"
#include "agent/rules/trace-actions.h"
#include "agent/rules/trace-text.h"
#include "packets.h"
#include "util.h"

/* 'half' is what holds if the steps show nothing. */
void
outcome_init(struct outcome *o, const struct half *half, const char *start)
{
    *o = (struct outcome) { .result.half = *half, .detail = "" };
    ovs_strlcpy(o->start, start, sizeof o->start);
    ovs_strlcpy(o->bridge, start, sizeof o->bridge);
}

void
outcome_note_cause(struct outcome *o, enum cause cause)
{
    o->result.half.cause = MAX(o->result.half.cause, cause);
}

/* The way to the receiver. */

/* Could 'port' be the last one of this host on that way? */
bool
outcome_is_goal(const struct switch_port *port, const void *question)
{
    const struct half_end *to = &((const struct half_question *) question)->to;

    return !to->is_local ? port->kind != SWITCH_PORT_LOCAL
           : !strcmp(port->name, to->companion ? to->companion : to->port);
}

static bool
is_live_goal(const struct switch_port *port, const void *question)
{
    const struct half_question *q = question;

    return outcome_is_goal(port, q) && (q->to.is_local || port->is_live);
}

static bool
is_on_bridge(const struct switch_port *port, const void *bridge)
{
    return !strcmp(port->bridge->name, bridge);
}

static bool
leads_on(const struct outcome_scene *s, const struct trace_event *e)
{
    return switch_ports_lead_to(s->ports, e->bridge,
                                e->headers.seen.in_port.ofp_port,
                                outcome_is_goal, s->q);
}

/* Has an outward half left by an uplink before? */
static bool
knows_uplink(const struct half_question *q)
{
    return !q->to.is_local && q->own && crossing_has_medium(&q->own->crossing);
}

/* 'e' has not found the port that it names, or leaves the choice to its
 * bridge.  Is that for want of the port by which the packet should go on? */
static bool
misses_way(const struct outcome *o, const struct outcome_scene *s,
           const struct trace_event *e)
{
    if (!knows_uplink(s->q)) {
        return !switch_ports_lead_to(s->ports, o->start, OFPP_NONE,
                                     is_live_goal, s->q);
    }
    for (int m = 0; m < N_MEDIA; m++) {
        const struct uplink_port *last = &s->q->own->ports[m];
        const struct switch_port *port = switch_ports_lookup(s->ports,
                                                             last->name);

        if (!s->q->own->crossing.takes[m]) {
            continue;
        }
        if (!strcmp(e->bridge, last->bridge)
            ? ((!port || !port->is_live)
               && (e->port == OFPP_ALL || e->port == last->ofport))
            : !switch_ports_lead_to(s->ports, e->bridge, OFPP_NONE,
                                    is_on_bridge, last->bridge)) {
            return true;
        }
    }
    return false;
}

/* When ovn-controller is stopped on either host, the tunnel between the two
 * goes away together with the flows that use it. */
static bool
has_lost_tunnel(const struct half_question *q,
                const struct switch_ports *ports)
{
    return !q->to.is_local && ipv6_addr_is_set(&q->to.tunnel)
           && (!q->own || q->own->crossing.takes[MEDIUM_TUNNEL])
           && !switch_ports_have_tunnel(ports, &q->to.tunnel);
}

/* Outputs. */

static bool
is_for_guest(const struct flow *flow, const struct half_end *to,
             const struct switch_port *companion)
{
    struct in6_addr address = frame_get_destination(flow);

    return eth_addr_equals(flow->dl_dst, to->mac)
           && frame_get_vlan(flow) == (companion->is_trunk ? to->vlan : 0)
           && !frame_has_two_tags(flow)
           && ipv6_addr_equals(&address, &to->address)
           && flow->tp_dst == htons(FRAME_ROCE_PORT);
}

static bool
is_to_peers_host(const struct half_question *q, const struct frame *frame)
{
    const struct in6_addr *remote = &frame->tunnel.remote;

    return ipv6_addr_equals(remote, &q->to.tunnel)
           || (q->peers && ipv6_addr_equals(
                   remote, &q->peers->frames[MEDIUM_TUNNEL].tunnel.local));
}

/* While the tunnel to the peer's host is away, a flood still takes others. */
static bool
is_makeshift(const struct outcome_scene *s, const struct frame *frame)
{
    const struct half_question *q = s->q;
    const struct departure *own = q->own;

    return has_lost_tunnel(q, s->ports)
           || (own && own->crossing.takes[MEDIUM_TUNNEL]
               && !is_to_peers_host(q, frame)
               && (is_to_peers_host(q, &own->crossing.frames[MEDIUM_TUNNEL])
                   || !switch_ports_lookup(s->ports,
                                           own->ports[MEDIUM_TUNNEL].name)));
}

/* Of a flood's many outputs, a tunnel to the peer's host is preferred, then a
 * NIC to a veth, a frame to the peer itself, and a link that is up.  A
 * mirror's copy may differ from the packet of 'e' by its tunnel's key alone.
 */
static void
depart(struct outcome *o, const struct half_question *q,
       const struct trace_event *e, const struct switch_port *port,
       const struct frame *frame)
{
    bool is_tunnel = port->kind == SWITCH_PORT_TUNNEL;
    bool is_to_host = is_tunnel && is_to_peers_host(q, frame);
    bool has_key = is_tunnel && htonll(frame->tunnel.key)
                                == e->headers.seen.tunnel.tun_id;
    int score = ((int) port->kind + is_to_host) << 3 | has_key << 2
                | eth_addr_equals(frame->flow.dl_dst, q->to.mac) << 1
                | port->is_live;
    enum medium m = is_tunnel ? MEDIUM_TUNNEL : MEDIUM_NIC;
    struct departure *d = &o->result.departure;

    if (score <= o->scores[m]) {
        return;
    }
    o->scores[m] = score;
    d->crossing.takes[m] = true;
    d->crossing.frames[m] = (struct frame) { .flow = frame->flow };
    ovs_strlcpy(d->ports[m].name, port->name, sizeof d->ports[m].name);
    ovs_strlcpy(d->ports[m].bridge, port->bridge->name,
                sizeof d->ports[m].bridge);
    d->ports[m].ofport = port->ofport;
    if (is_tunnel) {
        struct frame_tunnel *t = &d->crossing.frames[m].tunnel;

        *t = frame->tunnel;
        ovs_strlcpy(t->kind, port->tunnel_kind, sizeof t->kind);
    }
}

/* The flows send the packet of 'e' to the goal 'port'.  Returns true if the
 * datapath has any output there. */
static bool
note_goal(struct outcome *o, const struct outcome_scene *s,
          const struct trace_event *e, const struct switch_port *port)
{
    bool has_output = false, is_confirmed = false;

    for (size_t i = 0; i < s->actions->n_outputs; i++) {
        const struct trace_output *out = &s->actions->outputs[i];

        if (out->is_recirculation || out->number != port->number
            || (ipv6_addr_is_set(&port->remote)
                && !ipv6_addr_equals(&port->remote,
                                     &out->frame.tunnel.remote))) {
            continue;
        }
        has_output = true;
        if (!frame_headers_equal(&out->frame.flow, &e->headers.real)) {
            continue;
        }
        is_confirmed = true;
        if (s->q->to.is_local) {
            o->has_arrived = true;
        } else if (frame_has_two_tags(&out->frame.flow)) {
            outcome_note_cause(o, CAUSE_ACTION);
        } else if (port->kind == SWITCH_PORT_TUNNEL
                   && is_makeshift(s, &out->frame)) {
            outcome_note_cause(o, CAUSE_THIRD_HOST);
        } else {
            o->has_arrived = true;
            depart(o, s->q, e, port, &out->frame);
        }
    }
    o->is_unreadable |= !is_confirmed
                        && (has_output || s->actions->is_unreadable);
    return has_output;
}

static void
note_port(struct outcome *o, const struct outcome_scene *s,
          const struct trace_event *e, const struct switch_port *port)
{
    const struct half_end *to = &s->q->to;

    if (!outcome_is_goal(port, s->q)) {
        if (port->kind != SWITCH_PORT_LOCAL && s->q->from.is_local
            && !eth_addr_equals(e->headers.real.dl_dst, to->mac)) {
            outcome_note_cause(o, port->kind == SWITCH_PORT_TUNNEL
                                  ? CAUSE_THIRD_HOST : CAUSE_OUTER_ROUTER);
        }
    } else if (to->is_local && !to->companion) {
        o->has_arrived = true;
    } else if (to->is_local && !is_for_guest(&e->headers.real, to, port)) {
        o->detail = ", with a MAC, tag or address that is not the receiver's";
    } else if (!note_goal(o, s, e, port)
               && (e->port != OFPP_ALL
                   || (e->has_underlay
                       && port->kind == SWITCH_PORT_TUNNEL))) {
        /* A spanning tree, or a tunnel's underlay, has kept it back. */
        o->is_away = true;
    }
}

static void
note_output(struct outcome *o, const struct outcome_scene *s,
            const struct trace_event *e, bool is_last)
{
    const struct switch_bridge *bridge = shash_find_data(&s->ports->bridges,
                                                         e->bridge);
    const struct switch_port *port = switch_ports_find(s->ports, e->bridge,
                                                       e->port);

    if (port) {
        note_port(o, s, e, port);
        if (is_last && port->kind == SWITCH_PORT_LOCAL && !port->peer[0]
            && !outcome_is_goal(port, s->q)) {
            outcome_note_cause(o, CAUSE_MIDDLEBOX);
        }
    } else if (bridge && e->port == OFPP_ALL) {
        LIST_FOR_EACH (port, list_node, &bridge->ports) {
            if (outcome_is_goal(port, s->q)) {
                note_port(o, s, e, port);
            }
        }
        o->is_away |= misses_way(o, s, e);
    }
}

static void
note_blocked(struct outcome *o, const struct outcome_scene *s,
             const struct trace_event *e)
{
    const struct switch_port *port = switch_ports_find(s->ports, e->bridge,
                                                       e->port);
    const struct switch_port *peer = port ? switch_ports_lookup(s->ports,
                                                                port->peer)
                                          : NULL;

    o->is_away |= peer ? switch_ports_lead_to(s->ports, peer->bridge->name,
                                              peer->ofport, outcome_is_goal,
                                              s->q)
                       : port && outcome_is_goal(port, s->q);
}

static bool
is_patch_beside(const struct switch_port *port, const void *event)
{
    const struct trace_event *e = event;

    return port->peer[0] && is_on_bridge(port, e->bridge)
           && port->ofport != e->headers.seen.in_port.ofp_port;
}

static bool
is_uplink(const struct switch_port *port, const void *bridge)
{
    return (port->kind != SWITCH_PORT_LOCAL || port->is_mirrors_nic)
           && (!bridge || is_on_bridge(port, bridge));
}

/* Does no Ethernet lead from the action NORMAL of 'e' to the receiver, so that
 * no further rule can apply? */
static bool
ends_ethernet(const struct outcome *o, const struct outcome_scene *s,
              const struct trace_event *e)
{
    const struct half_question *q = s->q;

    if (q->to.is_local && !q->to.companion) {
        return true;
    }
    return (q->to.is_local
            ? half_is_wireless(q) && leads_on(s, e)
            : !knows_uplink(q) && !has_lost_tunnel(q, s->ports)
              && !switch_ports_lead_to(s->ports, o->start, OFPP_NONE,
                                       is_uplink, NULL))
           && !switch_ports_lead_to(s->ports, e->bridge, OFPP_NONE,
                                    is_patch_beside, e);
}

static void
note_normal(struct outcome *o, const struct outcome_scene *s,
            const struct trace_event *e)
{
    const struct half_question *q = s->q;

    o->has_arrived |= ends_ethernet(o, s, e);
    o->is_away |= misses_way(o, s, e);
    if (q->from.is_local && q->to.is_local
        && !eth_addr_equals(e->headers.real.dl_dst, q->to.mac)
        && switch_ports_lead_to(s->ports, e->bridge, OFPP_NONE, is_uplink,
                                e->bridge)) {
        outcome_note_cause(o, CAUSE_OUTER_ROUTER);
    }
    if (!strcmp(o->bridge, e->bridge)) {
        o->detail = ", whose action NORMAL separates them";
    }
}

static void
note_bridge(struct outcome *o, const struct outcome_scene *s,
            const struct trace_event *e)
{
    bool is_on_way = leads_on(s, e);

    if (is_on_way || !o->flow[0]) {
        ovs_strlcpy(o->bridge, e->bridge, sizeof o->bridge);
        ovs_strlcpy(o->flow, e->flow, sizeof o->flow);
        o->detail = "";
    }
    if (e->is_miss && (is_on_way || !strcmp(e->bridge, o->start))) {
        ovs_strlcpy(o->result.bare_bridge, e->bridge,
                    sizeof o->result.bare_bridge);
    }
}

/* 'is_last' if the walk has nothing after 'e'. */
void
outcome_note(struct outcome *o, const struct outcome_scene *s,
             const struct trace_event *e, bool is_last)
{
    switch (e->type) {
    case TRACE_BRIDGE:
        note_bridge(o, s, e);
        break;
    case TRACE_OUTPUT:
        note_output(o, s, e, is_last);
        break;
    case TRACE_ABSENT:
        o->is_away |= misses_way(o, s, e);
        note_blocked(o, s, e);  /* The list of ports may be older. */
        break;
    case TRACE_BLOCKED:
        note_blocked(o, s, e);
        break;
    case TRACE_NORMAL:
        note_normal(o, s, e);
        break;
    case TRACE_CONTROLLER:
        outcome_note_cause(o, CAUSE_CONTROLLER);
        break;
    case TRACE_NEIGHBOUR:
        outcome_note_cause(o, CAUSE_NEIGHBOUR);
        break;
    case TRACE_FORK:
        break;
    }
}

/* Completes 'o->result'. */
void
outcome_judge(struct outcome *o, const struct half_question *q,
              const struct switch_ports *ports)
{
    const struct half_end *own = q->from.is_local ? &q->from : &q->to;
    struct half *half = &o->result.half;
    enum cause cause = half->cause;

    if (o->has_arrived) {
        *half = (struct half) { .finding = FINDING_PASS };
        return;
    }
    if (o->is_unreadable) {
        cause = CAUSE_ACTION;
    } else if (o->is_away || has_lost_tunnel(q, ports)) {
        half_set(half, FINDING_UNKNOWN, "a link, a tunnel or a neighbour is "
                 "missing after bridge %s, %s", o->bridge, o->flow);
        return;
    } else if (own->is_off_link && !own->router) {
        cause = MAX(cause, CAUSE_NO_ROUTER);
    }

    /* OVN may forget a MAC again while nothing but RDMA flows. */
    enum finding finding = o->is_unreadable ? FINDING_UNREADABLE
                           : cause == CAUSE_NEIGHBOUR ? FINDING_UNKNOWN
                           : FINDING_DROP;
    const char *what = cause_get_words(cause)->what;
    if (!what) {
        half_set(half, finding, "bridge %s%s%s%s", o->bridge,
                 o->flow[0] ? ", " : "", o->flow, o->detail);
    } else if (o->flow[0]) {
        half_set(half, finding, "%s, after bridge %s, %s", what, o->bridge,
                 o->flow);
    } else {
        half_set(half, finding, "%s", what);
    }
    half->cause = cause;
}
