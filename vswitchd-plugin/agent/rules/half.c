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
#include "packets.h"
#include "util.h"

/* Leaves '*half' without a cause. */
void
half_set(struct half *half, enum finding finding, const char *format, ...)
{
    va_list args;

    half->finding = finding;
    half->cause = CAUSE_NONE;
    va_start(args, format);
    vsnprintf(half->why, sizeof half->why, format, args);
    va_end(args);
    text_trim(half->why);
}

bool
crossing_equals(const struct crossing *a, const struct crossing *b)
{
    for (int m = 0; m < N_MEDIA; m++) {
        if (a->takes[m] != b->takes[m]
            || !frame_equals(&a->frames[m], &b->frames[m])) {
            return false;
        }
    }
    return true;
}

bool
crossing_has_medium(const struct crossing *c)
{
    return c->takes[MEDIUM_TUNNEL] || c->takes[MEDIUM_NIC];
}

/* Is 'q' about an inward half between hosts that no Ethernet joins? */
bool
half_is_wireless(const struct half_question *q)
{
    return !q->from.is_local && (!crossing_has_medium(&q->own->crossing)
                                 || !crossing_has_medium(q->peers));
}

/* An agent of 0.9.0 tells neither the kind of its tunnel, nor its ends. */
static enum cause
come_by_tunnel(const struct half_question *q, struct half_start *start)
{
    const struct frame_tunnel *own
        = &q->own->crossing.frames[MEDIUM_TUNNEL].tunnel;
    struct frame_tunnel *t = &start->frame.tunnel;

    t->local = own->remote;
    t->remote = ipv6_addr_is_set(&own->local) ? own->local : own->remote;
    return t->kind[0] && strcmp(t->kind, own->kind) != 0 ? CAUSE_MEDIA
           : q->is_tunnel_astray ? CAUSE_THIRD_HOST : CAUSE_NONE;
}

static size_t
find_inward_starts(const struct half_question *q,
                   const struct switch_ports *ports,
                   struct half_start starts[N_MEDIA], struct half *half)
{
    const struct crossing *own = &q->own->crossing;
    bool is_wireless = half_is_wireless(q);
    enum cause cause = CAUSE_NONE;
    struct flow direct = starts[0].frame.flow;
    size_t n = 0;

    for (int m = 0; m < N_MEDIA; m++) {
        const struct switch_port *in = own->takes[m]
            ? switch_ports_lookup(ports, q->own->ports[m].name) : NULL;

        if ((own->takes[m] && !in)
            || (is_wireless && m == MEDIUM_TUNNEL
                && (own->takes[m] || q->peers->takes[m]))) {
            half_set(half, FINDING_UNKNOWN,
                     "the way between the hosts is away");
            return 0;
        }
        if (!q->peers->takes[m] && !(is_wireless && m == MEDIUM_NIC)) {
            continue;
        }
        if (!in && !is_wireless) {
            cause = MAX(cause, m == MEDIUM_TUNNEL && q->is_tunnel_astray
                               ? CAUSE_THIRD_HOST : CAUSE_MEDIA);
            continue;
        }

        struct half_start *start = &starts[n];
        start->port = in;
        start->bridge = in ? in->bridge->name : start->bridge;
        start->frame = q->peers->frames[m];
        if (!q->peers->takes[m]) {
            start->frame.flow = direct;
            start->frame.flow.vlans[0] = own->frames[m].flow.vlans[0];
        }

        /* A frame to a router passes only if that router is on this host.  No
         * trace sees the policies of any other. */
        enum cause found = m == MEDIUM_TUNNEL ? come_by_tunnel(q, start)
                           : eth_addr_equals(start->frame.flow.dl_dst,
                                             q->to.mac)
                           ? CAUSE_NONE : CAUSE_OUTER_ROUTER;
        cause = MAX(cause, found);
        n += !found || m == MEDIUM_NIC;
    }
    half_set(half, FINDING_DROP, "%s", "");
    half->cause = cause;
    return n;
}

/* Fills 'starts' and returns their number.  Stores in '*half' what holds
 * unless a packet arrives from one of them.  An outward half begins on its way
 * to 'q->from.router' if 'by_router'. */
size_t
half_find_starts(const struct half_question *q,
                 const struct switch_ports *ports, bool by_router,
                 struct half_start starts[N_MEDIA], struct half *half)
{
    const struct half_end *ends[] = { &q->to, &q->from };
    const struct switch_port *companion = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        const char *name = ends[i]->companion;

        companion = name ? switch_ports_lookup(ports, name) : companion;
        if (name && !companion) {
            half_set(half, FINDING_UNKNOWN, "ovs-vswitchd has not opened %s",
                     name);
            return 0;
        }
    }
    if (!companion) {
        half_set(half, FINDING_UNKNOWN, "neither port has a companion here");
        return 0;
    }

    starts[0] = (struct half_start) { .port = companion,
                                      .bridge = companion->bridge->name };
    frame_init(&starts[0].frame.flow, q->from.mac,
               by_router ? *q->from.router : q->to.mac, &q->from.address,
               &q->to.address);
    if (!q->from.is_local) {
        return find_inward_starts(q, ports, starts, half);
    }
    if (companion->is_trunk && q->from.vlan) {
        frame_push_vlan(&starts[0].frame.flow, q->from.vlan);
    }
    half_set(half, FINDING_DROP, "%s", "");
    return 1;
}
