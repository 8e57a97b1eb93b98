/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PVCTL_H
#define PVCTL_H 1

/* pvrdma-ctl, in parts.
 * =====================
 *
 * pvrdma-ctl.c has main() and the transaction.  A folder calls only those
 * below it; "make check-layers" holds that.
 *
 *     join/          host-join and host-leave
 *     doctor/        the checks of a host and its cluster
 *     attach/        vm-attach and vm-detach, in Python
 *     file/          export and apply
 *     commands/      the other commands, as tables of db-ctl-base.h
 *     guard/         the check of a whole transaction
 *     definitions/   settings, their clean form, inheritance and outcome
 *     db/            finding rows; which hosts live, and which holds a port
 *     base/          options, warnings, deadlines, and probes of daemons
 *
 * Life cycle: a command's prerequisites name tables with pvctl_pre(), its
 * run function reads and writes rows and fills ctx->output or ctx->table.  It
 * may run again, from the start, if the database changed meanwhile.
 *
 * Thread-safety: one thread.
 *
 * Trust: rows may have been written by any host and hold anything that the
 * schema allows. */

#include <stdbool.h>
#include <stdint.h>

#include "db-ctl-base.h"
#include "ovsdb/pvrdma-idl.h"

#define PVCTL_HOST_ROLE "pvrdma-host"

/* Tables of commands, each ended by an all-NULL one. */
extern const struct ctl_command_syntax pvctl_host_commands[];
extern const struct ctl_command_syntax pvctl_server_commands[];
extern const struct ctl_command_syntax pvctl_show_commands[];
extern const struct ctl_command_syntax pvctl_switch_commands[];

/* What "init-local" is told. */
struct pvctl_local {
    const char *schema;         /* File with the schema. */
    const char *file;           /* The database's file, or NULL. */
    const char *server;         /* ovsdb-server, as for ovs-appctl -t. */
};

char *pvctl_local_init(const struct pvctl_local *, bool *changedp);
int pvctl_local_spawn(const char *const argv[], bool quiet, struct ds *output);
char *pvctl_local_get_remote(void);
bool pvctl_local_use_keys(void);

/* pvctl.c. */
#define pvctl_pre(CTX, ...)                                             \
    pvctl_pre__(CTX, (const struct ovsdb_idl_table_class *const[]) {    \
                __VA_ARGS__, NULL })
void pvctl_pre__(struct ctl_context *,
                 const struct ovsdb_idl_table_class *const tables[]);

void pvctl_take_over(struct ovsdb_idl *);
void pvctl_take_over_switch(const struct pvrec_switch *);
void pvctl_clear_port(const struct pvrec_port *);
void pvctl_take_over_port(const struct pvrec_port *);
bool pvctl_row_is_written(const struct ovsdb_idl_row *);
bool pvctl_row_is_changed(const struct ovsdb_idl_row *);
bool pvctl_column_is_written(const struct ovsdb_idl_row *,
                             const struct ovsdb_idl_column *);

/* pvctl-switch.c. */
const struct pvrec_switch *pvctl_switch_insert(struct ctl_context *,
                                               const char *name);
void pvctl_port_delete(const struct pvrec_port *);

struct table *pvctl_table_create(const char *const headings[]);
void pvctl_cell_string(struct table *, const char *);
void pvctl_cell_integer(struct table *, int64_t);
void pvctl_cell_host(struct table *, const char *id);
void pvctl_cell_nocopy(struct table *, char *);

bool pvctl_parse_vlan(struct ctl_context *, const char *, int64_t *vlanp);

/* Indexes of the IDL, for databases with thousands of ports; each is there if
 * a prerequisite named its table. */
struct pvctl_indexes {
    struct ovsdb_idl_index *host;           /* Host by name. */
    struct ovsdb_idl_index *host_private;   /* Host_Private by host. */
    struct ovsdb_idl_index *port;           /* Port by switch, name. */
    struct ovsdb_idl_index *binding;        /* Port_Binding by switch, port. */
    struct ovsdb_idl_index *binding_host;   /* Port_Binding by host. */
    struct ovsdb_idl_index *gid;            /* Port_Gid by switch, port. */
    struct ovsdb_idl_index *uplink;         /* Uplink by host. */
    struct ovsdb_idl_index *group;          /* Port_Group by switch, name. */
    struct ovsdb_idl_index *uplink_definition;      /* By host, name. */
    struct ovsdb_idl_index *uplink_switch;  /* The same by switch, host. */
    struct ovsdb_idl_index *native_endpoint;        /* By switch, GID. */
    struct ovsdb_idl_index *switch_;        /* Switch by name. */
};
extern struct pvctl_indexes pvctl_indexes;

struct ovsdb_idl_cursor pvctl_seek(struct ovsdb_idl_index *,
                                   const struct ovsdb_idl_column *,
                                   const char *value);

/* Visits the rows of the switch named SWITCH, in the order of INDEX.  The body
 * may delete ROW. */
#define PVCTL_FOR_EACH_OF__(TABLE, INDEX, ROW, SWITCH)                  \
    for (struct ovsdb_idl_cursor ROW##_at = pvctl_seek(                 \
             pvctl_indexes.INDEX, &pvrec_##TABLE##_col_switch_, SWITCH); \
         ROW##_at.position                                              \
         && ((ROW) = pvrec_##TABLE##_cursor_data(&ROW##_at),            \
             ovsdb_idl_cursor_next(&ROW##_at),                          \
             !strcmp((ROW)->switch_, SWITCH));)
#define PVCTL_FOR_EACH_PORT_OF(ROW, SWITCH) \
    PVCTL_FOR_EACH_OF__(port, port, ROW, SWITCH)
#define PVCTL_FOR_EACH_GROUP_OF(ROW, SWITCH) \
    PVCTL_FOR_EACH_OF__(port_group, group, ROW, SWITCH)
#define PVCTL_FOR_EACH_UPLINK_OF(ROW, SWITCH) \
    PVCTL_FOR_EACH_OF__(uplink_definition, uplink_switch, ROW, SWITCH)
#define PVCTL_FOR_EACH_NATIVE_OF(ROW, SWITCH) \
    PVCTL_FOR_EACH_OF__(native_endpoint, native_endpoint, ROW, SWITCH)

struct pvrec_port_binding *pvctl_bindings_of(const char *switch_,
                                             const char *port);
struct pvrec_port_binding *pvctl_bindings_on(const char *host);
struct pvrec_port_gid *pvctl_gids_of(const char *switch_, const char *port);
struct pvrec_uplink *pvctl_uplinks_of(const char *host);

const struct pvrec_global *pvctl_global(struct ctl_context *);
bool pvctl_listens_by(const struct ctl_context *, const char *prefix);
const struct pvrec_switch *pvctl_switch_find(const char *name);
bool pvctl_check_switch(struct ctl_context *, const char *name);
bool pvctl_is_member(const struct pvrec_switch *, const char *host);
const struct pvrec_host *pvctl_host_find(const char *name);
const struct pvrec_host_private *pvctl_host_private_find(const char *name);
const struct pvrec_port *pvctl_port_find(const char *switch_,
                                         const char *name);
const struct pvrec_port_group *pvctl_group_find(const char *switch_,
                                                const char *name);
const struct pvrec_uplink_definition *
pvctl_uplink_definition_find(const char *host, const char *name);
char *pvctl_host_address(const struct pvrec_host *);

/* pvctl-holder.c.  The rows belong to the IDL. */
bool pvctl_host_alive(const char *name);
bool pvctl_port_follows_vm(const struct pvrec_port *);
bool pvctl_port_allows(const struct pvrec_port *, const char *host);
const struct pvrec_port_binding *
pvctl_port_holder(const struct pvrec_port *);
char *pvctl_port_claim_reasons(const struct pvrec_port *);
bool pvctl_binding_awaits_vm(const struct pvrec_port_binding *);
const char *pvctl_binding_is_unfit(const struct pvrec_port *,
                                   const struct pvrec_port_binding *);

#endif /* pvctl.h */
