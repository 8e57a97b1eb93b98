/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/verdict.h"

#include <string.h>

/* For so long a controller that has restarted may leave its old flows. */
#define OLD_FLOWS_MS 3000

/* Returns 'finding', with FINDING_DROPPING for a drop that is too young. */
enum finding
drop_timer_confirm(struct drop_timer *t, enum finding finding,
                   long long int now)
{
    if (finding == FINDING_PASS && now >= t->pass_counts_at) {
        t->patient_until = 0;
    }
    if (!t->is_running) {
        t->since = now;
    }
    t->is_running = finding == FINDING_DROP;
    return t->is_running && (now < t->since + VERDICT_CONFIRM_MS
                             || now < t->patient_until)
           ? FINDING_DROPPING : finding;
}

/* The switch or its controller has restarted, and flows are to come. */
void
drop_timer_note_restart(struct drop_timer *t, bool has_old_flows,
                        long long int now)
{
    t->patient_until = now + VERDICT_GRACE_MS;
    t->pass_counts_at = has_old_flows ? now + OLD_FLOWS_MS : now;
}

void
verdict_init(struct verdict *v, long long int now)
{
    *v = (struct verdict) { .value = PATH_VERDICT_ASKING,
                            .asking_until = now + VERDICT_ASKING_MS };
}

/* The flows may be incomplete from 'now' on. */
void
verdict_note_outage(struct verdict *v, long long int now)
{
    v->grace_until = now + VERDICT_GRACE_MS;
}

/* Takes "pass" from another host.  Returns false if there is a verdict. */
bool
verdict_inherit_pass(struct verdict *v)
{
    if (v->value != PATH_VERDICT_ASKING && v->value != PATH_VERDICT_NONE) {
        return false;
    }
    v->value = PATH_VERDICT_PASS;
    return true;
}

/* Takes in the 'worst' of the present findings. */
void
verdict_update(struct verdict *v, enum finding worst, long long int now)
{
    if (worst == FINDING_PASS) {
        v->value = PATH_VERDICT_PASS;
        v->grace_until = 0;
        return;
    }
    if (v->value == PATH_VERDICT_ASKING) {
        if (worst == FINDING_UNKNOWN && now < v->asking_until) {
            return;
        }
        v->value = PATH_VERDICT_NONE;
    }
    if (worst < FINDING_DROPPING) {
        verdict_note_outage(v, now);
    }
    if (worst == FINDING_DROP && now >= v->grace_until) {
        v->value = PATH_VERDICT_DENIED;
    } else if (worst != FINDING_UNKNOWN && v->value == PATH_VERDICT_PASS) {
        v->value = PATH_VERDICT_DOUBT;
    }
}

/* Addresses. */

enum family { LINK_LOCAL, IPV6, IPV4 };

static enum family
get_family(const uint8_t gid[16])
{
    static const uint8_t ipv4[12] = { [10] = 0xff, [11] = 0xff };

    return !memcmp(gid, ipv4, sizeof ipv4) ? IPV4
           : gid[0] == 0xfe && (gid[1] & 0xc0) == 0x80 ? LINK_LOCAL : IPV6;
}

/* Returns the GID of 'port' in 'family': 'gid' if that is one, else the
 * lowest.  Returns NULL if there is none. */
static const uint8_t *
find_in_family(const struct path_port *port, const uint8_t *gid,
               enum family family)
{
    const uint8_t *lowest = NULL;

    for (size_t i = 0; i < port->n_gids; i++) {
        const uint8_t *own = port->gids[i];

        if (get_family(own) != family) {
            continue;
        }
        if (gid && !memcmp(own, gid, 16)) {
            return gid;
        }
        if (!lowest || memcmp(own, lowest, 16) < 0) {
            lowest = own;
        }
    }
    return lowest;
}

/* Chooses the addresses by which traffic between 'gids' of 'ports' is judged.
 * Each of 'gids' may be NULL.  Rules are seldom written for link-local
 * addresses, so those stand for the ports' other ones, IPv4 first.  The result
 * does not depend on the order of the ports, or of their GIDs. */
void
verdict_choose_addresses(const struct path_port *const ports[2],
                         const uint8_t *const gids[2],
                         struct in6_addr addresses[2])
{
    int best = -1;

    memset(addresses, 0, 2 * sizeof *addresses);
    for (int family = IPV4; family >= LINK_LOCAL; family--) {
        const uint8_t *a = find_in_family(ports[0], gids[0], family);
        const uint8_t *b = find_in_family(ports[1], gids[1], family);
        int n_named = family == LINK_LOCAL ? 0
                      : (a == gids[0]) + (b == gids[1]);

        if (a && b && n_named > best) {
            best = n_named;
            memcpy(&addresses[0], a, 16);
            memcpy(&addresses[1], b, 16);
        }
    }
}
