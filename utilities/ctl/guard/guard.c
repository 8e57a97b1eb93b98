/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/guard/guard.h"

#include <stdlib.h>
#include <string.h>

#include "common/escape.h"
#include "common/setting.h"
#include "ctl/base/origin.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/base/warnings.h"
#include "ctl/db/liveness.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/inherit.h"
#include "ctl/guard/change.h"
#include "svec.h"
#include "util.h"

/* The key of Global:options that counts the changes of definitions. */
#define GENERATION_KEY "generation"

static bool active;             /* May a command change a port? */
static bool is_rehearsal;       /* Will the transaction be dropped? */
static struct snapshot *before; /* From guard_begin() to guard_end(). */
static size_t n_rows_before;    /* Of count_rows(). */

static bool
may_change_ports(const struct ctl_command *command)
{
    static const char *const harmless[] = {
        "sync", "init", "set-connection", "del-connection", "set-ssl",
        "del-ssl",
    };

    for (size_t i = 0; i < ARRAY_SIZE(harmless); i++) {
        if (!strcmp(command->syntax->name, harmless[i])) {
            return false;
        }
    }
    return command->syntax->mode == RW;
}

/* Asks for the tables that the guard reads, and ctl/definitions/ before
 * it. */
void
guard_add_tables(struct ovsdb_idl *idl)
{
    struct ctl_context ctx = { .idl = idl };

    inherit_pre(&ctx);
    pvctl_pre(&ctx, &pvrec_table_native_endpoint, &pvrec_table_host,
              &pvrec_table_host_private, &pvrec_table_port_binding,
              &pvrec_table_port_gid, &pvrec_table_uplink,
              &pvrec_table_live_connection);
    ovsdb_idl_add_column(idl, &pvrec_global_col_options);
}

void
guard_pre(const struct ctl_command *command, struct ovsdb_idl *idl)
{
    if (may_change_ports(command)) {
        active = true;
        guard_add_tables(idl);
        liveness_want_connections();
    }
}

/* May the commands change a port?  Then the IDL has all of its tables. */
bool
guard_is_active(void)
{
    return active;
}

/* Counts the rows of operators; if 'unchanged', only those that the
 * transaction has left alone. */
static size_t
count_rows(const struct ovsdb_idl *idl, bool unchanged)
{
    static const struct ovsdb_idl_table_class *const tables[] = {
        &pvrec_table_port_group, &pvrec_table_uplink_definition,
        &pvrec_table_native_endpoint,
    };
    const struct pvrec_switch *sw;
    const struct pvrec_port *port;
    size_t n = 0;

    PVREC_SWITCH_FOR_EACH (sw, idl) {
        n += !sw->created_by[0]
             && !(unchanged && pvctl_row_is_changed(&sw->header_));
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        n += !port->created_by[0]
             && !(unchanged && pvctl_row_is_changed(&port->header_));
    }
    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        for (const struct ovsdb_idl_row *row
                 = ovsdb_idl_first_row(idl, tables[i]);
             row; row = ovsdb_idl_next_row(row)) {
            n += !(unchanged && pvctl_row_is_changed(row));
        }
    }
    return n;
}

/* Makes a transaction that changes definitions conflict with all others. */
static void
serialize(const struct ovsdb_idl *idl)
{
    const struct pvrec_global *global = pvrec_global_first(idl);
    struct smap options;

    if (!global || (count_rows(idl, false) == n_rows_before
                    && count_rows(idl, true) == n_rows_before)) {
        return;
    }
    smap_clone(&options, &global->options);
    smap_remove(&options, GENERATION_KEY);
    smap_add_format(&options, GENERATION_KEY, "%llu",
                    smap_get_ullong(&global->options, GENERATION_KEY, 0) + 1);
    pvrec_global_verify_options(global);
    pvrec_global_set_options(global, &options);
    smap_destroy(&options);
}

static void
drop_before(void)
{
    if (before) {
        snapshot_uninit(before);
        free(before);
        before = NULL;
    }
}

void
guard_begin(const struct ovsdb_idl *idl)
{
    drop_before();
    warnings_clear();
    if (active) {
        before = xmalloc(sizeof *before);
        snapshot_init(before, idl);
        n_rows_before = count_rows(idl, false);
    }
}

/* As guard_begin(), for a transaction that is not the commands'.  Needs
 * guard_add_tables(). */
void
guard_begin_rehearsal(const struct ovsdb_idl *idl)
{
    active = is_rehearsal = true;
    guard_begin(idl);
}

/* Refuses a list that this transaction wrote, if agents would not take each
 * item for what it says. */
static void
check_peers(struct ctl_context *ctx, const struct ovsdb_idl_row *row,
            const struct ovsdb_idl_column *column, const char *name,
            char *const peers[], size_t n)
{
    const struct ovsdb_idl_table_class *table = row->table->class_;

    if (!pvctl_column_is_written(row, column)) {
        return;
    }
    for (size_t i = 0; i < n && !ctx->error; i++) {
        char *clean = NULL;
        char *must = setting_parse_peer(peers[i], &clean);

        if (must) {
            ctl_error(ctx, "allowed_peers of %s %s %s, not \"%s\"",
                      table->name, name, must, peers[i]);
        } else if (n > 1 && !strcmp(clean, SETTING_EVERYBODY)) {
            ctl_error(ctx, "allowed_peers of %s %s cannot have \""
                      SETTING_EVERYBODY "\" beside other peers: set the whole "
                      "list", table->name, name);
        }
        origin_blame(ctx, &row->uuid);
        free(must);
        free(clean);
    }
}

static void
check_lists(struct ctl_context *ctx)
{
    const struct pvrec_port_group *group;
    const struct pvrec_port *port;

    PVREC_PORT_GROUP_FOR_EACH (group, ctx->idl) {
        check_peers(ctx, &group->header_, &pvrec_port_group_col_allowed_peers,
                    group->name, group->allowed_peers, group->n_allowed_peers);
    }
    PVREC_PORT_FOR_EACH (port, ctx->idl) {
        check_peers(ctx, &port->header_, &pvrec_port_col_allowed_peers,
                    port->name, port->allowed_peers, port->n_allowed_peers);
    }
}

static struct ctl_command *
find_command(struct ctl_command *commands, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++) {
        if (!strcmp(commands[i].syntax->name, name)) {
            return &commands[i];
        }
    }
    return NULL;
}

/* Judges one switch.  Adds sentences about what needs --end-traffic to
 * 'ended'.  Returns true if stopping the ports' users would avoid some. */
static bool
check_change(struct change *c, struct svec *ended)
{
    for (int i = 0; i < N_FINDINGS; i++) {
        shash_init(&c->findings[i]);
    }
    references_check(c);
    hosts_check(c);
    dhcp_check(c);
    older_agents_check(c);
    access_check(c);
    gateways_check(c);
    if (c->changes_nqns) {
        nqns_check(c);
    }
    if (!c->ctx->error && !is_rehearsal) {
        traffic_check(c);
    }
    change_take_findings(c, FINDING_WIDENS, &warnings.sentences);
    change_take_findings(c, FINDING_TAKES, ended);

    size_t n_taken = ended->n;
    change_take_findings(c, FINDING_ENDS, ended);
    change_take_findings(c, FINDING_MAY_END, ended);
    return ended->n > n_taken;
}

/* Refuses the transaction for the sentences in 'ended'. */
static void
protect_traffic(struct ctl_context *ctx, struct svec *ended, bool is_in_use)
{
    svec_sort(ended);
    if (pvctl_options.dry_run) {
        svec_append(&warnings.sentences, ended);
        warnings_add("without --end-traffic this change is refused");
        return;
    }

    char *text = svec_join(ended, "; ", "");
    ctl_error(ctx, "nothing was changed, because %s.  %s give --end-traffic",
              text, is_in_use ? "Stop what uses the ports, or"
                              : "If that is meant,");
    free(text);
}

/* Judges what the 'n' 'commands' did.  Sets ctx->error to refuse it, or
 * ctx->try_again to judge after liveness_ask().  If one of them is "apply",
 * 'applied' has the switches of its file. */
void
guard_end(struct ctl_context *ctx, struct ctl_command *commands, size_t n,
          const struct sset *applied)
{
    struct ctl_command *apply = find_command(commands, n, "apply");
    struct svec ended = SVEC_EMPTY_INITIALIZER;
    const struct shash_node *node;
    bool is_in_use = false;
    struct snapshot after;

    if (!active) {
        return;
    }
    check_lists(ctx);
    if (ctx->error) {
        return;
    }
    snapshot_init(&after, ctx->idl);
    SHASH_FOR_EACH (node, &after.switches) {
        snapshot_get_switch(before, node->name);
    }

    bool changes_nqns = nqns_may_change(before, &after);
    SHASH_FOR_EACH (node, &before->switches) {
        struct change c = {
            .ctx = ctx, .before = before, .after = &after, .old = node->data,
            .new = snapshot_get_switch(&after, node->name),
            .removes = find_command(commands, n, "remove") != NULL,
            .deletes_hosts = find_command(commands, n,
                                          "switch-del-host") != NULL,
            .is_applied = apply && sset_contains(applied, node->name),
            .changes_nqns = changes_nqns, .warnings = &warnings.sentences,
            .is_rehearsal = is_rehearsal,
        };

        c.protects = (apply || c.old->protects_traffic)
                     && !pvctl_options.end_traffic;
        is_in_use |= check_change(&c, c.protects ? &ended
                                                 : &warnings.sentences)
                     && c.protects;
    }
    if (ctx->error) {
        ctx->try_again = false;
    } else if (ended.n && !ctx->try_again) {
        protect_traffic(ctx, &ended, is_in_use);
    }
    svec_sort_unique(&warnings.sentences);

    /* They belong to the plan that a dry run of a file is made for. */
    if (apply && pvctl_options.dry_run) {
        for (size_t i = 0; i < warnings.sentences.n; i++) {
            escape_format(&apply->output, "warning: %s\n",
                          warnings.sentences.names[i]);
        }
        svec_clear(&warnings.sentences);
    }
    serialize(ctx->idl);
    svec_destroy(&ended);
    snapshot_uninit(&after);
    drop_before();
}

/* Prints the warnings of the transaction that was committed, which is the last
 * one that is guarded. */
void
guard_report(void)
{
    warnings_print();
    active = false;
}
