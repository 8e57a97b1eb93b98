/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_GUARD_CHANGE_H
#define CTL_GUARD_CHANGE_H 1

/* What a transaction does to one switch, and the guard's findings.
 * ================================================================
 *
 * Place: guard.c gives a change to each of the checks.
 *
 * Thread-safety: one thread. */

#include "compiler.h"
#include "ctl/guard/snapshot.h"

struct ctl_context;
struct svec;

enum finding {
    FINDING_ENDS,               /* The port's traffic ends. */
    FINDING_MAY_END,            /* That cannot be ruled out. */
    FINDING_TAKES,              /* The port loses a host NQN to another. */
    FINDING_WIDENS,             /* The port has more access. */
    N_FINDINGS
};

struct change {
    struct ctl_context *ctx;    /* A refusal is its 'error'. */
    const struct snapshot *before;      /* All switches, without the change. */
    const struct snapshot *after;       /* With it. */
    const struct switch_state *old;     /* The switch in 'before'. */
    const struct switch_state *new;     /* In 'after'. */
    bool removes;               /* Is "remove" among the commands? */
    bool deletes_hosts;         /* Is "switch-del-host"? */
    bool is_applied;            /* Does the file of "apply" name the switch? */
    bool protects;              /* Is the end of traffic refused? */
    bool changes_nqns;          /* See nqns_may_change(). */
    bool is_rehearsal;          /* Will the transaction be dropped? */

    struct svec *warnings;      /* Sentences. */
    struct shash findings[N_FINDINGS];  /* An sset of ports for each cause. */
};

/* change.c */
void change_refuse(struct change *, const struct uuid *row, const char *format,
                   ...) OVS_PRINTF_FORMAT(3, 4);
void change_warn(struct change *, const char *format, ...)
    OVS_PRINTF_FORMAT(2, 3);
void change_find(struct change *, enum finding, const char *port,
                 const char *cause_format, ...) OVS_PRINTF_FORMAT(4, 5);
void change_take_findings(struct change *, enum finding, struct svec *);
bool change_ends_owner(const struct change *, const char *item);
const struct port_state *change_find_named(const struct switch_state *,
                                           const char *item);
const struct port_state *change_get_new(const struct change *,
                                        const struct port_state *old);
char *change_join(const struct sset *, size_t max);

void references_check(struct change *);
void hosts_check(struct change *);
void dhcp_check(struct change *);
void older_agents_check(struct change *);
void access_check(struct change *);
void gateways_check(struct change *);
bool nqns_may_change(const struct snapshot *before,
                     const struct snapshot *after);
void nqns_check(struct change *);
void traffic_check(struct change *);

/* Names a "struct port_state" in a format. */
#define PORT_STATE_FMT "port %s%s of switch %s"
#define PORT_STATE_ARGS(STATE) \
    (STATE)->is_group ? "group " : "", (STATE)->name, (STATE)->sw->name

#endif /* ctl/guard/change.h */
