/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/path/path.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/path/path-rules.h"
#include "base/text.h"
#include "sset.h"
#include "util.h"

/* Returns the GID 'gid' of 'port' as the device of 'uplink' has it, on the
 * port's VLAN, or NULL. */
const struct hca_gid *
path_uplink_find_gid(const struct path_uplink *uplink,
                     const struct path_port *port, const uint8_t gid[16])
{
    for (size_t i = 0; i < uplink->n_gids; i++) {
        const struct hca_gid *g = &uplink->gids[i];

        if (!memcmp(g->raw, gid, 16) && g->vlan == port->vlan
            && g->v2 == !port->roce_v1) {
            return g;
        }
    }
    return NULL;
}

/* A reason to hold back new connections. */
struct hold {
    const char *rule;
    const char *question;
    const char *guest_reason;
};

static const struct hold no_policy = {
    "no policy", "is the cluster's policy known?",
    "the host has no policy from its cluster yet",
};
static const struct hold no_verdict = {
    PATH_RULE_NETWORK, "may a new connection begin?",
    "the network's rules are being asked",
};

/* Holds back the path that the rules chose in '*d'.  Fills 'step' unless it is
 * NULL. */
static void
hold_back(const struct hold *hold, const char *reason, struct path_decision *d,
          struct path_step *step)
{
    d->held_path = d->path;
    d->path = PORT_PATH_NONE;
    d->answer = PORT_ANSWER_WAITING;
    d->rule = hold->rule;
    text_copy(d->reason, reason, sizeof d->reason);
    text_copy(d->guest_reason, hold->guest_reason, sizeof d->guest_reason);
    if (step) {
        *step = (struct path_step) {
            .rule = d->rule, .question = hold->question, .decided = true,
        };
        text_copy(step->found, reason, sizeof step->found);
    }
}

/* Makes '*d' the decision for a connection that is neither bound nor moving.
 */
void
path_decision_begin(struct path_decision *d)
{
    if (d->verdict == PATH_VERDICT_DOUBT && d->path != PORT_PATH_NONE) {
        hold_back(&no_verdict, "the network's rules have stopped passing "
                  "RoCEv2 between the ports", d, NULL);
    }
}

/* Makes '*d' the decision for a connection that exists, which a hold on new
 * ones does not concern. */
void
path_decision_keep(struct path_decision *d)
{
    if (d->held_path) {
        d->path = d->held_path;
        d->held_path = PORT_PATH_NONE;
        d->answer = 0;
    }
}

/* Asks the rules.  Fills 'steps', unless that is NULL, and returns their
 * number. */
static size_t
ask_rules(struct path_query *q, struct path_decision *d,
          struct path_step *steps)
{
    memset(d, 0, sizeof *d);
    d->dst = q->dst;
    if (q->gid) {
        inet_ntop(AF_INET6, q->gid, q->gid_string, sizeof q->gid_string);
    } else {
        strcpy(q->gid_string, "-");
    }
    for (size_t i = 0; i < n_path_rules; i++) {
        const struct path_rule *rule = &path_rules[i];

        q->step = steps ? &steps[i] : NULL;
        if (q->step) {
            *q->step = (struct path_step) { .rule = rule->name,
                                            .question = rule->question };
        }
        if (rule->decide(q, d)) {
            const char *hold = (q->src->hold ? q->src->hold
                                : q->dst ? q->dst->hold : NULL);

            if (hold && d->path != PORT_PATH_NONE) {
                hold_back(&no_policy, hold, d, steps ? &steps[i + 1] : NULL);
                return i + 2;
            }
            if (d->verdict > PATH_VERDICT_DOUBT && d->path != PORT_PATH_NONE) {
                char reason[sizeof d->reason];

                snprintf(reason, sizeof reason, "RoCEv2 is not known to pass "
                         "%s", q->why_held);
                text_trim(reason);
                hold_back(&no_verdict, reason, d,
                          steps ? &steps[i + 1] : NULL);
                return i + 2;
            }
            d->rule = rule->name;
            if (q->step) {
                q->step->decided = true;
            }
            return i + 1;
        }
    }
    OVS_NOT_REACHED();          /* The last rule always decides. */
}

/* Decides how a QP of 'qp_type' of 'src' reaches 'dst_gid', as 'view' stands,
 * and fills '*d'. */
void
path_decide(const struct path_view *view, const struct path_port *src,
            const uint8_t dst_gid[16], enum port_qp_type qp_type,
            struct path_decision *d)
{
    path_decide_qp(view, src, dst_gid, qp_type, NULL, d);
}

/* The same for one QP, which an HCA cannot carry because of 'no_hca', unless
 * that is NULL. */
void
path_decide_qp(const struct path_view *view, const struct path_port *src,
               const uint8_t dst_gid[16], enum port_qp_type qp_type,
               const char *no_hca, struct path_decision *d)
{
    const struct path_obstacles qp = { .no_hca = no_hca,
                                       .no_transport = no_hca };

    path_decide_pair(view, src, NULL, dst_gid, qp_type, &qp, d);
}

/* The same for a QP at 'src_gid' that an HCA may serve in one way and not in
 * the other.  'src_gid' and 'qp' may be NULL. */
void
path_decide_pair(const struct path_view *view, const struct path_port *src,
                 const uint8_t *src_gid, const uint8_t dst_gid[16],
                 enum port_qp_type qp_type, const struct path_obstacles *qp,
                 struct path_decision *d)
{
    struct path_query q = { .view = view, .src = src, .src_gid = src_gid,
                            .gid = dst_gid, .qp_type = qp_type };

    if (qp) {
        q.qp = *qp;
    }
    ask_rules(&q, d, NULL);
}

/* Decides as if the network had no rules, and so starts no trace. */
void
path_decide_unjudged(const struct path_view *view, const struct path_port *src,
                     const uint8_t dst_gid[16], struct path_decision *d)
{
    struct path_query q = { .view = view, .src = src, .gid = dst_gid,
                            .is_unjudged = true, .qp_type = PORT_QP_RC };

    ask_rules(&q, d, NULL);
}

/* Decides for 'port' and a native endpoint that is admitted and among its
 * allowed peers.  Returns true if there is a path. */
bool
path_check_native(const struct path_port *port, struct path_decision *d)
{
    static const uint8_t any_gid[16] = { [10] = 0xff, 0xff, 192, 0, 2, 1 };
    struct path_port source = *port;
    struct path_view empty;

    source.native_any = true;
    source.is_ruled = path_is_unseparated(port)
                      && (!port->kept_peers
                          || sset_is_empty(port->kept_peers));
    source.allowed_peers = source.cluster_peers = NULL;
    source.hold = NULL;
    path_view_init(&empty);
    path_decide(&empty, &source, any_gid, PORT_QP_RC, d);
    path_view_uninit(&empty);
    return d->path != PORT_PATH_NONE;
}

/* Decides as path_decide() where the destination's port is known, whichever of
 * its GIDs is meant. */
void
path_decide_ports(const struct path_port *src, const struct path_port *dst,
                  enum port_qp_type qp_type, struct path_decision *d)
{
    struct path_query q = {
        .src = src, .dst = dst,
        .gid = dst->n_gids ? dst->gids[0] : NULL,
        .qp_type = qp_type,
    };

    ask_rules(&q, d, NULL);
}

/* As path_decide(), and tells what each rule that was asked found.  Returns
 * the number of 'steps' filled; the last one decided.  'no_uplinks' says why
 * the uplinks are of no use between ports, or is NULL. */
size_t
path_trace(const struct path_view *view, const struct path_port *src,
           const uint8_t dst_gid[16], enum port_qp_type qp_type,
           const char *no_uplinks, struct path_decision *d,
           struct path_step steps[PATH_MAX_STEPS])
{
    struct path_query q = {
        .view = view, .src = src, .gid = dst_gid, .qp_type = qp_type,
        .src_gid = src->n_gids ? src->gids[0] : NULL,
        .qp = { .no_offload = no_uplinks, .no_transport = no_uplinks },
    };
    size_t n_steps = ask_rules(&q, d, steps);

    path_decision_begin(d);
    return n_steps;
}

/* Returns the uplink that 'host' uses for 'bridge', or NULL if none is up. */
const struct path_uplink *
path_host_get_uplink(const struct path_host *host, const char *bridge)
{
    for (size_t i = 0; i < host->n_uplinks; i++) {
        if (host->uplinks[i].up && !strcmp(host->uplinks[i].bridge, bridge)) {
            return &host->uplinks[i];
        }
    }
    return NULL;
}

/* Returns why uplinks on 'a' and 'b' cannot reach each other, or NULL. */
const char *
path_compare_fabrics(enum hca_fabric a, enum hca_fabric b)
{
    return a == b ? NULL
           : a == HCA_FABRIC_INFINIBAND || b == HCA_FABRIC_INFINIBAND
           ? "one uplink is on InfiniBand and the other on Ethernet"
           : "one uplink has an IPv4 address and the other an IPv6 address";
}

/* Is 'p' on the other host named 'host', and named 'port' unless that is NULL?
 * Returns false if 'p' or 'host' is NULL. */
bool
path_is_at(const struct path_port *p, const char *host, const char *port)
{
    return (path_is_far(p) && host && !strcmp(p->host->name, host)
            && (!port || !strcmp(p->name, port)));
}
