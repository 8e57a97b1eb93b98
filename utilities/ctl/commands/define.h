/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_COMMANDS_DEFINE_H
#define CTL_COMMANDS_DEFINE_H 1

/* The commands that define a switch centrally.
 * ============================================
 *
 * They write the hosts of a switch, port groups, ports and uplinks.  The
 * agents of those hosts create the rest (agent/cluster/realise.h).
 *
 * Place: registered by pvrdma-ctl.c.
 *
 * Thread-safety: one thread. */

#include "db-ctl-base.h"

struct pvrec_native_endpoint;
struct pvrec_port;
struct pvrec_port_group;
struct settings;

extern const struct ctl_command_syntax define_commands[];
extern const struct ctl_command_syntax define_uplink_commands[];

int define_parse_target(struct ctl_context *, const char **switchp,
                        const char **namep);
void define_set_protocol(struct ctl_context *,
                         const struct pvrec_native_endpoint *, const char *);
void define_pre(struct ctl_context *);
const struct pvrec_switch *define_get_switch(struct ctl_context *,
                                             const char *name);
bool define_is_nvme(const char *word);
const struct pvrec_port *define_insert_port(struct ctl_context *,
                                            const char *switch_,
                                            const char *name);
void define_set_port(struct ctl_context *, const struct pvrec_port *,
                     const struct settings *);
void define_set_group(struct ctl_context *, const struct pvrec_port_group *,
                      const struct settings *);
void define_delete_switch(struct ctl_context *, const char *name);

#endif /* ctl/commands/define.h */
