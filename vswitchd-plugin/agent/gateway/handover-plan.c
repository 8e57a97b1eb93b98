/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/handover-plan.h"

#include <stdlib.h>
#include <string.h>

#include "util.h"
#include "wire/gateway-msg.h"

struct plan {
    struct handover_step *step;
    const struct handover_path *paths;
    size_t n;
    uint64_t max_pinned;        /* For the gateways of the VM's host. */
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

/* Does 'other' reach each namespace that the guest uses by 'p'? */
static bool
covers(const struct gateway_path *other, const struct gateway_path *p)
{
    return other->ana == GATEWAY_ANA_ALL
           || (other->ana > GATEWAY_ANA_SOME && other->ana == p->ana)
           || p->ana == GATEWAY_ANA_NONE || p->state == GATEWAY_PATH_ADMIN;
}

/* Returns why the subsystem of 'p' needs that path, or HANDOVER_ENDING. */
static enum handover_verdict
find_need(const struct plan *plan, const struct handover_path *p)
{
    bool has_io = false, has_live = false, has_settling = false;

    for (size_t i = 0; i < plan->n; i++) {
        const struct handover_path *other = &plan->paths[i];
        enum gateway_path_state state = other->path.state;

        if (other->path.subsystem != p->path.subsystem) {
            continue;
        }
        has_io = has_io || state != GATEWAY_PATH_ADMIN;
        if (plan->ends[i] || !other->is_reached
            || (state != GATEWAY_PATH_LIVE
                && state != GATEWAY_PATH_SETTLING)) {
            continue;
        }
        if (!covers(&other->path, &p->path)) {
            has_live = true;
        } else if (state == GATEWAY_PATH_LIVE) {
            return HANDOVER_ENDING;
        } else {
            has_settling = true;
        }
    }
    return !has_io ? HANDOVER_ENDING
           : has_settling ? HANDOVER_SETTLING
           : has_live ? HANDOVER_LAST_ACCESSIBLE : HANDOVER_LAST_PATH;
}

/* Is the path 'i' on the VM's host when the marked ones have returned? */
static bool
will_be_local(const struct plan *plan, size_t i)
{
    return plan->paths[i].is_local || plan->ends[i];
}

/* Would the marked paths fit into max-pinned, and those by the uplink of 'p'
 * into one gateway? */
static bool
has_room(const struct plan *plan, const struct handover_path *p)
{
    uint64_t n_bytes = 0, n_queues = 0;

    for (size_t i = 0; i < plan->n; i++) {
        const struct handover_path *one = &plan->paths[i];
        bool has_pool = false;

        if (!will_be_local(plan, i)) {
            continue;
        }
        for (size_t j = 0; j < i && !has_pool; j++) {
            has_pool = will_be_local(plan, j)
                       && IN6_ARE_ADDR_EQUAL(&plan->paths[j].path.array,
                                             &one->path.array);
        }
        n_bytes += one->path.n_bytes + (has_pool ? 0 : GATEWAY_POOL_BYTES);
        if ((plan->ends[i] || !one->retirement)
            && nullable_string_is_equal(one->uplink, p->uplink)) {
            n_queues += one->path.n_queues;
        }
    }
    return n_bytes <= plan->max_pinned && n_queues <= GATEWAY_MAX_LINKS;
}

/* Returns why the marked path 'p' must not end, or HANDOVER_ENDING.  Time
 * alone removes HANDOVER_SETTLING, so that comes last. */
static enum handover_verdict
judge(const struct plan *plan, const struct handover_path *p)
{
    if (!p->is_reached) {
        return HANDOVER_UNREACHED;
    }
    if (p->path.state == GATEWAY_PATH_UNKNOWN) {
        return HANDOVER_UNKNOWN_PATH;
    }

    enum handover_verdict need = find_need(plan, p);
    return (need != HANDOVER_ENDING && need != HANDOVER_SETTLING)
           || p->path.state == GATEWAY_PATH_ADMIN ? need
           : p->way != HANDOVER_ROUTED ? HANDOVER_NO_WAY_BACK
           : !has_room(plan, p) ? HANDOVER_NO_ROOM : need;
}

/* Returns why the marked paths must not end, or HANDOVER_ENDING.  Stores the
 * address of the obstacle in '*arrayp'. */
static enum handover_verdict
find_obstacle(const struct plan *plan, struct in6_addr *arrayp)
{
    for (size_t i = 0; i < plan->n; i++) {
        const struct handover_path *p = &plan->paths[i];
        enum handover_verdict verdict = plan->ends[i] ? judge(plan, p)
                                                      : HANDOVER_ENDING;

        if (verdict != HANDOVER_ENDING) {
            *arrayp = p->path.array;
            return verdict;
        }
    }
    return HANDOVER_ENDING;
}

/* Returns HANDOVER_DONE if the path 'old' of the step is live again, or if
 * there is none to wait for.  Its new gateway may retire too. */
static enum handover_verdict
await_return(const struct plan *plan, const struct handover_path *old)
{
    enum handover_verdict verdict = HANDOVER_AWAITING;

    /* Queues that had named no subsystem return under another number. */
    if (old->path.state == GATEWAY_PATH_ADMIN
        || (old->path.state == GATEWAY_PATH_PARTIAL && !old->path.subsystem)
        || old->way == HANDOVER_NO_GATEWAY) {
        return HANDOVER_DONE;
    }
    for (size_t i = 0; i < plan->n; i++) {
        const struct handover_path *p = &plan->paths[i];

        if (!IN6_ARE_ADDR_EQUAL(&p->path.array, &old->path.array)
            || (p->path.subsystem != old->path.subsystem
                && old->path.state != GATEWAY_PATH_UNKNOWN)) {
            continue;
        }
        if (!p->is_reached) {
            verdict = HANDOVER_UNREACHED;
        } else if (p->path.state == GATEWAY_PATH_LIVE) {
            return HANDOVER_DONE;
        } else if (p->path.state == GATEWAY_PATH_SETTLING) {
            verdict = HANDOVER_SETTLING;
        }
    }
    return verdict;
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
        enum handover_verdict verdict = await_return(plan, &step->paths[j]);

        if (verdict != HANDOVER_DONE) {
            *arrayp = step->paths[j].path.array;
            return verdict;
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
        if (!first_obstacle || verdict == HANDOVER_SETTLING) {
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

/* Advances 'step' for a VM that has the 'n' 'paths' now, and whose gateways
 * may pin 'max_pinned' bytes on its host.  Unless the verdict is
 * HANDOVER_DONE, stores an address that it is about in '*arrayp'. */
enum handover_verdict
handover_plan(struct handover_step *step, const struct handover_path paths[],
              size_t n, uint64_t max_pinned, struct in6_addr *arrayp)
{
    struct plan plan = { step, paths, n, max_pinned,
                         xcalloc(n + 1, sizeof(bool)) };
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
