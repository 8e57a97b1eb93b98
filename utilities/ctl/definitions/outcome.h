/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DEFINITIONS_OUTCOME_H
#define CTL_DEFINITIONS_OUTCOME_H 1

/* Central definitions and what became of each.
 * ============================================
 *
 * Compares the definitions with what agents report in Host:features,
 * Port_Binding and Uplink.
 *
 * Place: the commands "definition-list" and "portgroup-list"; "show" calls
 * outcome_show_*().  Commands name what they define with outcome_expect(), and
 * --wait=hosts ends with outcome_check().  The doctor uses outcome_visit().
 *
 * Thread-safety: one thread.
 *
 * Trust: hosts write the reports.  They are escaped before they are
 * printed. */

#include "db-ctl-base.h"
#include "openvswitch/dynamic-string.h"

struct ovsdb_idl;
struct pvrec_port;
struct pvrec_port_group;
struct pvrec_switch;

/* One definition, and what became of it. */
struct outcome {
    const char *kind;           /* "host", "portgroup", "uplink" or "port". */
    const char *name;           /* Of the definition. */
    const char *host;           /* That is to realise it, or "". */
    struct ds settings;         /* As the commands take them. */
    const char *state;          /* "realised", "pending", "failed" or "". */
    struct ds detail;           /* Cause and remedy, a remark, or empty. */
    const char *note;           /* What of a port is not in force, or NULL. */
};

typedef void outcome_func(struct ctl_context *, const struct pvrec_switch *,
                          struct outcome *);

extern const struct ctl_command_syntax outcome_commands[];

void outcome_pre(struct ctl_context *);
void outcome_visit(struct ctl_context *, const struct pvrec_switch *,
                   outcome_func *);
void outcome_show_switch(struct ctl_context *, const struct pvrec_switch *);
void outcome_show_port(struct ctl_context *, const struct pvrec_switch *,
                       const struct pvrec_port *);

void outcome_expect(const char *switch_, const char *kind, const char *host,
                    const char *name);
bool outcome_hosts_define(const struct ovsdb_idl *);
bool outcome_check(struct ovsdb_idl *);

bool outcome_port_is_in(const struct pvrec_port *,
                        const struct pvrec_port_group *);
char *outcome_escape(const char *);

#endif /* ctl/definitions/outcome.h */
