/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_VERDICT_H
#define AGENT_RULES_VERDICT_H 1

/* From the switches' findings to a verdict.
 * =========================================
 *
 * A new rule must end connections, and an outage must not.  So a drop counts
 * only when a second trace confirms it, and not at all while the flows may be
 * incomplete: for VERDICT_GRACE_MS after an outage, unless a pass comes first.
 * During the outage itself the last verdict holds.
 *
 * Place: pairs.c keeps one verdict for a pair of addresses, and one timer for
 * each trace that it repeats.  Pure: times are arguments, in ms. */

#include <netinet/in.h>

#include "agent/path/path.h"

#define VERDICT_ASKING_MS 3000
#define VERDICT_CONFIRM_MS 2000
#define VERDICT_GRACE_MS 30000

/* What one trace shows.  The greatest decides; agents send these numbers. */
enum finding {
    FINDING_PASS,
    FINDING_UNKNOWN,            /* Something is away. */
    FINDING_UNREADABLE,         /* The switch's answer is not understood. */
    FINDING_DROPPING,           /* A drop that is not confirmed. */
    FINDING_DROP,
};

/* All zeros at first. */
struct drop_timer {
    bool is_running;
    long long int since;        /* The first of the present drops. */
    long long int patient_until;        /* No drop is confirmed before. */
    long long int pass_counts_at;       /* From then a pass ends that. */
};

enum finding drop_timer_confirm(struct drop_timer *, enum finding,
                                long long int now);
void drop_timer_note_restart(struct drop_timer *, bool has_old_flows,
                             long long int now);

struct verdict {
    enum path_verdict value;
    long long int asking_until;
    long long int grace_until;
};

void verdict_init(struct verdict *, long long int now);
void verdict_update(struct verdict *, enum finding worst, long long int now);
void verdict_note_outage(struct verdict *, long long int now);
bool verdict_inherit_pass(struct verdict *);

void verdict_choose_addresses(const struct path_port *const ports[2],
                              const uint8_t *const gids[2],
                              struct in6_addr addresses[2]);

#endif /* agent/rules/verdict.h */
