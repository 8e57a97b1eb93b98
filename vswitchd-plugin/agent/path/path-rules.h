/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PATH_RULES_H
#define AGENT_PATH_RULES_H 1

/* The rules of the path decision.
 * ===============================
 *
 * One function each, in the table path_rules[], asked in that order.  A rule
 * looks at the query and either decides, by filling the decision, or lets the
 * next one be asked.  Where the operator traces, it also says what it saw.
 *
 * Place: agent/path/path.c asks them.
 *
 * Thread-safety: pure functions. */

#include <netinet/in.h>

#include "agent/path/path.h"
#include "openvswitch/compiler.h"

/* What a rule looks at. */
struct path_query {
    const struct path_view *view;       /* NULL: 'dst' is given. */
    const struct path_port *src;
    const struct path_port *dst;        /* Found by the rule for it, or... */
    const struct path_native *native;   /* ...this. */
    const uint8_t *gid;                 /* Destination, or NULL. */
    const uint8_t *src_gid;             /* NULL: any of 'src'. */
    bool is_unjudged;                   /* The network is not asked. */
    const char *why_held;               /* What it lacks for a verdict. */
    enum port_qp_type qp_type;
    struct path_obstacles qp;
    char gid_string[INET6_ADDRSTRLEN];
    struct path_step *step;             /* Traced: to be filled.  Or NULL. */
};

/* The rule that asks the network. */
#define PATH_RULE_NETWORK "network's rules"

struct path_rule {
    const char *name;
    const char *question;

    /* Returns true if the rule decides, with '*d' filled, false to go on. */
    bool (*decide)(struct path_query *, struct path_decision *d);
};

extern const struct path_rule path_rules[];
extern const size_t n_path_rules;

/* path.c: who is meant by the GID of 'q'? */
const struct path_port *path_find_port(const struct path_query *);
const struct path_native *path_find_native(const struct path_query *);
const struct path_native *path_find_native_any_vlan(const struct path_query *);

#endif /* agent/path/path-rules.h */
