/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_WALK_H
#define AGENT_RULES_WALK_H 1

/* Does this packet, and no copy of it, reach the peer?
 * ====================================================
 *
 * A walk answers that for one half (half.h), in steps.  Each step is one
 * ofproto/trace-packet-out, and ends where the packet leaves the switch, goes
 * to the connection tracker, or meets the action NORMAL.
 *
 * That command never follows a recirculation, in any version of Open vSwitch.
 * ofproto/trace does, and before 3.1.5 without a bound, so that one mistyped
 * flow hangs the switch.  Here the next step goes on from the fork's
 * registers, and has the tracker's fields that a trace would leave at zero.
 *
 * After NORMAL, the next step sends the packet to each port that carries its
 * VLAN and could lead to the peer.  So a bridge's table of MACs never counts,
 * and a guest's false frames can neither hide a drop nor fake one.
 *
 * Place: tracer.c makes the calls.  Pure.
 *
 * Life cycle:
 *
 *     walk = walk_create();
 *     while ((call = walk_next(walk, q, ports, &result))) {
 *         ...ask the switch...
 *         walk_take(walk, q, ports, answer, error);
 *     }
 *     walk_destroy(walk);
 *
 * 'q' and 'ports' may be made anew for each of those. */

#include "agent/rules/half.h"

#define WALK_COMMAND "ofproto/trace-packet-out"
#define WALK_MAX_DEPTH 32       /* Steps that follow from each other. */
#define WALK_MAX_STEPS 1024

struct walk_call {
    char *arguments[3];         /* Of WALK_COMMAND. */
};

struct walk_result {
    struct half half;
    struct departure departure; /* If a half to another host passes. */

    /* A drop is an outage if this bridge has no flows.  "": there is none. */
    char bare_bridge[64];
};

struct walk *walk_create(void);
void walk_destroy(struct walk *);

const struct walk_call *walk_next(struct walk *, const struct half_question *,
                                  const struct switch_ports *,
                                  struct walk_result *);
void walk_take(struct walk *, const struct half_question *,
               const struct switch_ports *, const char *answer,
               const char *error);

#endif /* agent/rules/walk.h */
