/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/handover-plan.h"

#include <stdlib.h>
#include <string.h>

#include "util.h"

struct plan {
    struct handover_step *step;
    const struct handover_path *paths;
    size_t n;
    bool *ends;                 /* For each of 'paths': is it in the step? */
};

/* Do 'a' and 'b' end together? */
static bool
is_same_address(const struct handover_path *a, const struct handover_path *b)
{
    return IN6_ARE_ADDR_EQUAL(&a->path.array, &b->path.array)
           && !strcmp(a->gateway, b->gateway);
}

static void
mark(struct plan *plan, const struct handover_path *one, bool ends)
{
    for (size_t i = 0; i < plan->n; i++) {
        if (is_same_address(&plan->paths[i], one)) {
            plan->ends[i] = ends;
        }
    }
}

static bool
is_live(const struct handover_path *p)
{
    return p->path.state == GATEWAY_PATH_LIVE && p->is_reached;
}

/* Would the subsystem of 'p' have I/O queues, but no live path? */
static bool
is_last(const struct plan *plan, const struct handover_path *p)
{
    bool has_io = false;

    for (size_t i = 0; i < plan->n; i++) {
        const struct handover_path *other = &plan->paths[i];

        if (other->path.subsystem != p->path.subsystem) {
            continue;
        }
        if (is_live(other) && !plan->ends[i]) {
            return false;
        }
        has_io = has_io || other->path.state != GATEWAY_PATH_ADMIN;
    }
    return has_io;
}

/* Returns why the marked paths must not end, or HANDOVER_ENDING.  Stores the
 * address of the obstacle in '*arrayp'. */
static enum handover_verdict
find_obstacle(const struct plan *plan, struct in6_addr *arrayp)
{
    for (size_t i = 0; i < plan->n; i++) {
        const struct handover_path *p = &plan->paths[i];
        enum handover_verdict verdict
            = !plan->ends[i] ? HANDOVER_ENDING
              : !p->is_reached ? HANDOVER_UNREACHED
              : p->path.state == GATEWAY_PATH_UNKNOWN ? HANDOVER_UNKNOWN_PATH
              : is_last(plan, p) ? HANDOVER_LAST_PATH
              : p->way != HANDOVER_ROUTED
                && p->path.state != GATEWAY_PATH_ADMIN ? HANDOVER_NO_WAY_BACK
              : HANDOVER_ENDING;

        if (verdict != HANDOVER_ENDING) {
            *arrayp = p->path.array;
            return verdict;
        }
    }
    return HANDOVER_ENDING;
}

/* Is the path 'old' of the step live again, or is there none to wait for? */
static bool
has_returned(const struct plan *plan, const struct handover_path *old)
{
    for (size_t i = 0; i < plan->n; i++) {
        const struct handover_path *p = &plan->paths[i];

        if (!p->retirement && is_live(p)
            && IN6_ARE_ADDR_EQUAL(&p->path.array, &old->path.array)
            && (p->path.subsystem == old->path.subsystem
                || old->path.state == GATEWAY_PATH_UNKNOWN)) {
            return true;
        }
    }

    /* Queues that had named no subsystem return under another number. */
    return old->path.state == GATEWAY_PATH_ADMIN
           || (old->path.state == GATEWAY_PATH_PARTIAL && !old->path.subsystem)
           || old->way == HANDOVER_NO_GATEWAY;
}

/* Returns HANDOVER_DONE if the step is over.  The order for a step may be on
 * its way, so an obstacle suspends the step, and chooses no other. */
static enum handover_verdict
follow_step(struct plan *plan, enum retirement retirement,
            struct in6_addr *arrayp)
{
    const struct handover_step *step = plan->step;
    const struct handover_path *left = NULL;

    for (size_t i = 0; i < plan->n; i++) {
        const struct handover_path *p = &plan->paths[i];

        for (size_t j = 0; j < step->n && p->retirement && p->is_reached;
             j++) {
            if (is_same_address(p, &step->paths[j])) {
                plan->ends[i] = true;
                left = p;
            }
        }
    }
    if (left) {
        *arrayp = left->path.array;
        return left->retirement == RETIRE_FORCED ? HANDOVER_ENDING
                                                 : find_obstacle(plan, arrayp);
    }

    /* An operator who asks for more has given the missing paths up. */
    for (size_t j = 0; j < step->n && retirement <= step->retirement; j++) {
        if (!has_returned(plan, &step->paths[j])) {
            *arrayp = step->paths[j].path.array;
            return HANDOVER_AWAITING;
        }
    }
    return HANDOVER_DONE;
}

/* Marks the next step.  Returns HANDOVER_ENDING, or the first obstacle. */
static enum handover_verdict
choose_step(struct plan *plan, struct in6_addr *arrayp)
{
    const struct handover_path *chosen = NULL, *forced = NULL;
    enum handover_verdict first_obstacle = HANDOVER_DONE;

    for (size_t i = 0; i < plan->n; i++) {
        const struct handover_path *p = &plan->paths[i];
        struct in6_addr array;

        if (!p->retirement || plan->ends[i]
            || (chosen && strcmp(chosen->gateway, p->gateway) != 0)) {
            continue;
        }
        mark(plan, p, true);

        enum handover_verdict verdict = find_obstacle(plan, &array);
        if (verdict == HANDOVER_ENDING) {
            chosen = p;
            continue;
        }
        mark(plan, p, false);
        if (!first_obstacle) {
            first_obstacle = verdict;
            *arrayp = array;
        }
        if (!forced && p->retirement == RETIRE_FORCED && p->is_reached) {
            forced = p;
        }
    }
    chosen = chosen ? chosen : forced;
    if (!chosen) {
        return first_obstacle;
    }
    mark(plan, chosen, true);
    *arrayp = chosen->path.array;
    return HANDOVER_ENDING;
}

/* Makes the marked paths the step. */
static void
take_step(const struct plan *plan, enum retirement retirement)
{
    struct handover_step *step = plan->step;

    step->paths = xrealloc(step->paths, (plan->n + 1) * sizeof *step->paths);
    step->n = 0;
    step->retirement = retirement;
    for (size_t i = 0; i < plan->n; i++) {
        if (plan->ends[i]) {
            step->paths[step->n++] = plan->paths[i];
        }
    }
}

/* Advances 'step' for a VM that has the 'n' 'paths' now.  Unless the verdict
 * is HANDOVER_DONE, stores an address that it is about in '*arrayp'. */
enum handover_verdict
handover_plan(struct handover_step *step, const struct handover_path paths[],
              size_t n, struct in6_addr *arrayp)
{
    struct plan plan = { step, paths, n, xcalloc(n + 1, sizeof(bool)) };
    enum retirement retirement = RETIRE_NO;

    for (size_t i = 0; i < n; i++) {
        retirement = MAX(retirement, paths[i].retirement);
    }

    enum handover_verdict verdict
        = retirement ? follow_step(&plan, retirement, arrayp) : HANDOVER_DONE;
    if (verdict == HANDOVER_DONE) {
        verdict = choose_step(&plan, arrayp);
        take_step(&plan, retirement);
    }
    free(plan.ends);
    return verdict;
}
