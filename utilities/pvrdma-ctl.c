/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* pvrdma-ctl, the operator's hand on the Pvrdma database.  Here: the
 * transaction that all commands of one call share, and waiting for hosts. */

#include <config.h>

#include <errno.h>
#include <getopt.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/escape.h"
#include "common/schema-age.h"
#include "ctl/attach/attach.h"
#include "ctl/base/deadline.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/base/warnings.h"
#include "ctl/commands/allow-stale.h"
#include "ctl/commands/cdi.h"
#include "ctl/commands/define.h"
#include "ctl/commands/drain.h"
#include "ctl/commands/generic.h"
#include "ctl/commands/json-output.h"
#include "ctl/commands/top.h"
#include "ctl/db/hostnames.h"
#include "ctl/db/liveness.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/arrays.h"
#include "ctl/definitions/clean.h"
#include "ctl/definitions/departed.h"
#include "ctl/definitions/inherit.h"
#include "ctl/definitions/outcome.h"
#include "ctl/doctor/doctor.h"
#include "ctl/file/apply.h"
#include "ctl/file/export.h"
#include "ctl/file/rehearse.h"
#include "ctl/guard/guard.h"
#include "ctl/join/join.h"
#include "db-ctl-base.h"
#include "dirs.h"
#include "fatal-signal.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "ovsdb-idl.h"
#include "process.h"
#include "sset.h"
#include "stream-ssl.h"
#include "table.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_ctl);

static struct ovsdb_idl *the_idl;       /* It lasts until the exit. */
static struct ovsdb_idl_txn *the_txn;
static bool has_changed;                /* Or would have, in a dry run. */

/* How "list" and friends find rows by a name. */
static const struct ctl_table_class tables[PVREC_N_TABLES] = {
    [PVREC_TABLE_SWITCH].row_ids = { { &pvrec_switch_col_name, NULL, NULL } },
    [PVREC_TABLE_PORT].row_ids = { { &pvrec_port_col_name, NULL, NULL } },
    [PVREC_TABLE_PORT_GROUP].row_ids
        = { { &pvrec_port_group_col_name, NULL, NULL } },
    [PVREC_TABLE_UPLINK_DEFINITION].row_ids
        = { { &pvrec_uplink_definition_col_name, NULL, NULL } },
    [PVREC_TABLE_PORT_BINDING].row_ids
        = { { &pvrec_port_binding_col_port, NULL, NULL } },
    [PVREC_TABLE_PORT_GID].row_ids
        = { { &pvrec_port_gid_col_gid, NULL, NULL } },
    [PVREC_TABLE_HOST].row_ids = { { &pvrec_host_col_name, NULL, NULL } },
    [PVREC_TABLE_HOST_PRIVATE].row_ids
        = { { &pvrec_host_private_col_host, NULL, NULL } },
    [PVREC_TABLE_UPLINK].row_ids = { { &pvrec_uplink_col_name, NULL, NULL } },
    [PVREC_TABLE_NATIVE_ENDPOINT].row_ids
        = { { &pvrec_native_endpoint_col_gid, NULL, NULL } },
    [PVREC_TABLE_CONNECTION].row_ids
        = { { &pvrec_connection_col_target, NULL, NULL } },
    [PVREC_TABLE_RBAC_ROLE].row_ids
        = { { &pvrec_rbac_role_col_name, NULL, NULL } },
    [PVREC_TABLE_RBAC_PERMISSION].row_ids
        = { { &pvrec_rbac_permission_col_table, NULL, NULL } },
};

OVS_NO_RETURN static void
pvrdma_ctl_exit(int status)
{
    if (the_txn) {
        ovsdb_idl_txn_abort(the_txn);
        ovsdb_idl_txn_destroy(the_txn);
    }
    exit(status);               /* Freeing the rows would only take time. */
}

static const char *local_db;    /* The database, unless the switch has it
                                 * elsewhere; or NULL. */

/* Where the database is if nobody says it: on a server of the cluster that
 * server, else where the switch has it: see follow_switch(). */
static const char *
default_db(void)
{
    static char *db;            /* Kept for good. */
    const char *env = getenv("PVRDMA_DB");
    char *member = xasprintf("%s/pvrdma-db.sock", ovs_rundir());

    if (env && env[0]) {
        db = xstrdup(env);
    } else if (!access(member, F_OK)) {
        db = xasprintf("unix:%s", member);
    } else {
        local_db = db = xstrdup(ctl_default_db());
    }
    free(member);
    return db;
}

/* Nobody said where the database is: it is where this host's switch has it. */
static void
follow_switch(void)
{
    char *remote = pvctl_local_get_remote();

    if (remote && strstr(remote, "ssl:") && !stream_ssl_is_configured()
        && !pvctl_local_use_keys()) {
        ctl_fatal("this host's switch is one of the cluster at %s, and "
                  "its settings name no keys that you may read: run "
                  "pvrdma-ctl as root or on one of the cluster's servers, or "
                  "give --private-key, --certificate and --ca-cert", remote);
    }
    pvctl_options.db = remote ? remote : pvctl_options.db;
}

/* --- Commands --- */

static void
cmd_sync(struct ctl_context *ctx OVS_UNUSED)
{
    pvctl_options.wait_hosts = true;
}

static void
pre_sync(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_global, &pvrec_table_host_private,
              &pvrec_table_switch);
}

static void
pre_standalone(struct ctl_context *ctx)
{
    ctl_error(ctx, "%s cannot be combined with other commands; run it alone",
              ctx->argv[0]);
}

static const struct ctl_command_syntax own_commands[] = {
    { "sync", 0, 0, "", pre_sync, cmd_sync, NULL, "", RW },
    /* These need no transaction; main() runs them. */
    { "allow-stale", 1, 1, "PORT", pre_standalone, NULL, NULL, "", RO },
    { "allow-stuck", 1, 1, "PORT", pre_standalone, NULL, NULL, "", RO },
    { "cdi", 0, INT_MAX, "[PORT]...", pre_standalone, NULL, NULL, "--output=",
      RO },
    { "doctor", 0, 1, "[PORT]", pre_standalone, NULL, NULL, "", RO },
    { "ping", 2, 2, "PORT DESTINATION", pre_standalone, NULL, NULL, "--host=",
      RO },
    { "qemu-check", 0, 1, "[PROGRAM]", pre_standalone, NULL, NULL, "", RO },
    { "status", 0, 0, "", pre_standalone, NULL, NULL, "", RO },
    { "top", 0, 1, "[PORT]", pre_standalone, NULL, NULL, "--host=", RO },
    /* These two change two databases; main() runs them. */
    { "host-join", 1, INT_MAX, "REMOTE...", pre_standalone, NULL, NULL,
      "--switch=,--name=,--ip=", RW },
    { "host-leave", 0, 0, "", pre_standalone, NULL, NULL, "--force", RW },
    /* Runs before there is a database; then "init" runs under its name. */
    { "init-local", 0, 0, "", NULL, NULL, NULL, "", RW },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};

static void
register_commands(void)
{
    ctl_init(&pvrec_idl_class, pvrec_table_classes, tables, NULL,
             pvrdma_ctl_exit);
    ctl_register_commands(own_commands);
    ctl_register_commands(apply_commands);
    ctl_register_commands(attach_commands);
    ctl_register_commands(define_commands);
    ctl_register_commands(define_uplink_commands);
    ctl_register_commands(drain_commands);
    ctl_register_commands(export_commands);
    ctl_register_commands(outcome_commands);
    ctl_register_commands(pvctl_host_commands);
    ctl_register_commands(pvctl_server_commands);
    ctl_register_commands(pvctl_show_commands);
    ctl_register_commands(pvctl_switch_commands);
}

static void
run_prerequisites(struct ctl_command *commands, size_t n,
                  struct ovsdb_idl *idl)
{
    struct ctl_context ctx;

    if (pvctl_options.wait_hosts) {
        ctl_context_init(&ctx, NULL, idl, NULL, NULL, NULL);
        pre_sync(&ctx);
        ctl_context_done(&ctx, NULL);
    }
    for (struct ctl_command *c = commands; c < &commands[n]; c++) {
        ds_init(&c->output);
        c->table = NULL;
        guard_pre(c, idl);
        generic_pre(c, idl);
        if (c->syntax->prerequisites) {
            ctl_context_init(&ctx, c, idl, NULL, NULL, NULL);
            c->syntax->prerequisites(&ctx);
            if (ctx.error) {
                ctl_fatal("%s", ctx.error);
            }
            ctl_context_done(&ctx, c);
        }
    }
}

/* Runs each command once.  Returns false if they have to run again when the
 * database has changed. */
static bool
run_commands(struct ctl_command *commands, size_t n, struct ovsdb_idl *idl,
             struct ovsdb_idl_txn *txn, struct ovsdb_symbol_table *symtab)
{
    struct ctl_context ctx = { .error = NULL };     /* Even if 'n' is 0. */
    bool done = true;

    guard_begin(idl);
    departed_clear();
    arrays_begin(idl);
    ctl_context_init(&ctx, NULL, idl, txn, symtab, NULL);
    for (struct ctl_command *c = commands; c < &commands[n] && done; c++) {
        /* None counts as the last one, whose "add" and "set" would be left to
         * the server and hidden from the checks below. */
        ctl_context_init_command(&ctx, c, false);
        if (c->syntax->run) {
            generic_run(c, &ctx);
        }
        if (ctx.error) {
            ctl_fatal("%s", ctx.error);
        }
        ctl_context_done_command(&ctx, c);
        done = !ctx.try_again;
        if (!done) {
            deadline_describe(xasprintf("the condition of \"%s\" has not come "
                                        "true", c->syntax->name));
        }
    }
    if (done) {
        pvctl_take_over(idl);
        clean_run(&ctx, guard_is_active());
        if (!ctx.error) {
            departed_run(idl);
            inherit_run(&ctx);
        }
        if (!ctx.error && guard_is_active()) {
            arrays_check(&ctx);
        }
        if (!ctx.error) {
            apply_end(idl, commands, n);
            guard_end(&ctx, commands, n, apply_get_switches());
            done = !ctx.try_again;
        }
        if (ctx.error) {
            ctl_fatal("%s", ctx.error);
        }
    }
    if (done && pvctl_options.wait_hosts) {
        /* It is forced only without commands, so that it hides from nobody
         * whether they have changed something. */
        ovsdb_idl_txn_increment(txn, &pvctl_global(&ctx)->header_,
                                &pvrec_global_col_cfg, !n);
    }
    ctl_context_done(&ctx, NULL);
    return done;
}

static void
check_symbols(const struct ovsdb_symbol_table *symtab)
{
    struct shash_node *node;

    SHASH_FOR_EACH (node, &symtab->sh) {
        const struct ovsdb_symbol *symbol = node->data;

        if (!symbol->created) {
            ctl_fatal("row id \"%s\" is referred to but not created (e.g. "
                      "with \"-- --id=%s create ...\")",
                      node->name, node->name);
        }
    }
}

static void
postprocess(struct ctl_command *commands, size_t n, struct ovsdb_idl *idl,
            struct ovsdb_idl_txn *txn, struct ovsdb_symbol_table *symtab)
{
    for (struct ctl_command *c = commands; c < &commands[n]; c++) {
        struct ctl_context ctx;

        if (c->syntax->postprocess) {
            ctl_context_init(&ctx, c, idl, txn, symtab, NULL);
            c->syntax->postprocess(&ctx);
            if (ctx.error) {
                ctl_fatal("%s", ctx.error);
            }
            ctl_context_done(&ctx, c);
        }
    }
}

/* Says what a transaction's end means.  Returns false if it has to be
 * repeated. */
static bool
check_status(enum ovsdb_idl_txn_status status, const struct ovsdb_idl_txn *txn)
{
    const char *error = ovsdb_idl_txn_get_error(txn);

    switch (status) {
    case TXN_UNCHANGED:
    case TXN_SUCCESS:
        return true;
    case TXN_TRY_AGAIN:
        return false;
    case TXN_ERROR:
        if (strstr(error, "permission")) {
            json_output_refusal(WARNINGS_DENIED);
            ctl_fatal("%s: this connection may not do that, because its role "
                      "limits a host to its own rows; run the command as root "
                      "on a server of the database", pvctl_options.db);
        }
        if (strstr(error, "unknown column") || strstr(error, "No table")) {
            ctl_fatal("%s: the database has an older schema (%s); "
                      SCHEMA_REMEDY, pvctl_options.db, error);
        }
        ctl_fatal("transaction error: %s", error);
    case TXN_UNCOMMITTED:
    case TXN_INCOMPLETE:
    case TXN_ABORTED:
    case TXN_NOT_LOCKED:
    default:
        ctl_fatal("transaction ended with %s",
                  ovsdb_idl_txn_status_to_string(status));
    }
}

/* Lets the commands print into 'commands', and commits.  Returns false, with
 * nothing done, if that has to be repeated.  Stores the configuration that
 * hosts are to be waited for in '*cfgp', if there is a new one. */
static bool
transact(const char *args, struct ctl_command *commands, size_t n,
         struct ovsdb_idl *idl, int64_t *cfgp)
{
    struct ovsdb_symbol_table *symtab = ovsdb_symbol_table_create();
    struct ovsdb_idl_txn *txn = the_txn = ovsdb_idl_txn_create(idl);
    bool done;

    if (pvctl_options.dry_run) {
        ovsdb_idl_txn_set_dry_run(txn);
    }
    hostnames_read(idl);
    ovsdb_idl_txn_add_comment(txn, "pvrdma-ctl: %s", args);
    for (struct ctl_command *c = commands; c < &commands[n]; c++) {
        ds_init(&c->output);
        c->table = NULL;
    }
    done = run_commands(commands, n, idl, txn, symtab);
    if (done) {
        check_symbols(symtab);

        enum ovsdb_idl_txn_status status = ovsdb_idl_txn_commit_block(txn);
        done = check_status(status, txn);
        has_changed = has_changed || (n && status == TXN_SUCCESS);
        if (status == TXN_SUCCESS && pvctl_options.wait_hosts) {
            *cfgp = ovsdb_idl_txn_get_increment_new_value(txn);
        }
    }
    if (done) {
        guard_report();
        postprocess(commands, n, idl, txn, symtab);
    } else {
        ovsdb_idl_txn_abort(txn);
        for (struct ctl_command *c = commands; c < &commands[n]; c++) {
            ds_destroy(&c->output);
            table_destroy(c->table);
            free(c->table);
        }
    }
    ovsdb_idl_txn_destroy(txn);
    the_txn = NULL;
    ovsdb_symbol_table_destroy(symtab);
    return done;
}

/* --- Output --- */

/* Ours are tables unless the user says otherwise; those of db-ctl-base are
 * lists. */
static void
print_table(const struct ctl_command *c)
{
    struct table_style style = pvctl_options.style;

    if (!pvctl_options.format_given && strcmp(c->syntax->name, "list")
        && strcmp(c->syntax->name, "find")) {
        style.format = TF_TABLE;
    }
    escape_print_table(c->table, &style);
}

static void
print_line(const char *s)
{
    for (; *s; s++) {
        if (*s == '\n') {
            fputs(s[1] ? "\\n" : "", stdout);
        } else if (*s == '\\') {
            fputs("\\\\", stdout);
        } else {
            putchar(*s);
        }
    }
    putchar('\n');
}

static void
print_output(struct ctl_command *commands, size_t n)
{
    if (pvctl_wants_json()) {
        json_output_print(commands, n, has_changed);
    }
    for (struct ctl_command *c = commands; c < &commands[n]; c++) {
        char *text = escape_string(ds_cstr(&c->output), TEXT_LINES);

        ds_clear(&c->output);
        ds_put_and_free_cstr(&c->output, text);
        if (pvctl_wants_json()) {
            /* Printed above. */
        } else if (c->table) {
            print_table(c);
        } else if (pvctl_options.oneline) {
            print_line(ds_cstr(&c->output));
        } else {
            fputs(ds_cstr(&c->output), stdout);
        }
        ds_destroy(&c->output);
        table_destroy(c->table);
        free(c->table);
        shash_destroy_free_data(&c->options);
    }
    if (fflush(stdout)) {
        ctl_fatal("standard output: %s", ovs_strerror(errno));
    }
}

/* --- The loop --- */

/* Runs the IDL until it has news. */
static void
run_idl(struct ovsdb_idl *idl)
{
    ovsdb_idl_run(idl);
    if (!ovsdb_idl_is_alive(idl)) {
        int error = ovsdb_idl_get_last_error(idl);

        if (error && error != EOF) {
            ctl_fatal("%s: %s: is ovsdb-server running there?  Another "
                      "database is named with --db or PVRDMA_DB",
                      pvctl_options.db, ovs_retval_to_string(error));
        }
        ctl_fatal("%s: the server has no database Pvrdma, or ended.  "
                  "\"pvrdma-ctl init-local\" makes a host's own, and "
                  "\"pvrdma-ctl host-join\" joins a cluster.  Another "
                  "database is named with --db or PVRDMA_DB",
                  pvctl_options.db);
    }
}

/* Returns a malloc()ed sentence about the late 'hosts'. */
static char *
describe_late(const struct sset *hosts)
{
    const char **names = sset_sort(hosts);
    char *list = inherit_join((char *const *) names, sset_count(hosts));
    char *text = outcome_escape(list);
    char *sentence = xasprintf(
        "the change is stored, but these hosts have not acted on it: %s; "
        "check that ovs-pvrdmad runs there and reaches the database", text);

    free(text);
    free(list);
    free(names);
    return sentence;
}

/* Waits until all hosts that are alive have acted on configuration 'cfg'.
 * Ends the program if one dies before it has. */
static void
wait_for_hosts(struct ovsdb_idl *idl, int64_t cfg)
{
    struct sset awaited = SSET_INITIALIZER(&awaited);

    for (;;) {
        struct sset late = SSET_INITIALIZER(&late);
        const struct pvrec_host_private *priv;
        unsigned int seqno = ovsdb_idl_get_seqno(idl);
        bool behind = false;

        liveness_ask(idl, deadline_limit_ms(LIVENESS_ANSWER_MS));
        PVREC_HOST_PRIVATE_FOR_EACH (priv, idl) {
            bool alive = pvctl_host_alive(priv->host);

            if (priv->cfg < cfg
                && (alive || sset_contains(&awaited, priv->host))) {
                VLOG_DBG("waiting for host %s", priv->host);
                sset_add(&late, priv->host);
                behind = behind || alive;
            }
        }
        sset_swap(&awaited, &late);
        sset_destroy(&late);
        if (sset_is_empty(&awaited)) {
            sset_destroy(&awaited);
            return;
        }
        if (!behind) {
            ctl_fatal("%s", describe_late(&awaited));
        }
        deadline_describe(describe_late(&awaited));
        while (seqno == ovsdb_idl_get_seqno(idl)) {
            run_idl(idl);
            if (seqno == ovsdb_idl_get_seqno(idl)) {
                ovsdb_idl_wait(idl);
                poll_timer_wait(1000);  /* For hosts that die meanwhile. */
                poll_block();
                break;
            }
        }
    }
}

/* Returns a new configuration that is the same as the last. */
static int64_t
renew_cfg(struct ctl_command *commands, struct ovsdb_idl *idl)
{
    unsigned int seqno = ovsdb_idl_get_seqno(idl);
    int64_t cfg = 0;

    while (!transact("sync", commands, 0, idl, &cfg)) {
        for (run_idl(idl); seqno == ovsdb_idl_get_seqno(idl); run_idl(idl)) {
            ovsdb_idl_wait(idl);
            poll_block();
        }
        seqno = ovsdb_idl_get_seqno(idl);
    }
    return cfg;
}

/* A conversion begins with "init". */
static void
check_schema(const struct ovsdb_idl *idl, const struct ctl_command *commands,
             size_t n)
{
    if (ovsdb_idl_has_ever_connected(idl) && schema_is_refused(idl)
        && (n != 1 || strcmp(commands[0].syntax->name, "init") != 0)) {
        ctl_fatal("%s: " SCHEMA_REFUSAL, pvctl_options.db);
    }
}

static void
run_all(const char *args, struct ctl_command *commands, size_t n)
{
    /* Of several servers one that answers is enough; a single one that does
     * not answer is an error. */
    bool retry = strchr(pvctl_options.db, ',') != NULL;
    struct ovsdb_idl *idl = the_idl
        = ovsdb_idl_create(pvctl_options.db, &pvrec_idl_class, false, retry);
    unsigned int seqno = ovsdb_idl_get_seqno(idl);
    bool asks_again = false;
    int64_t cfg = 0;

    ovsdb_idl_set_leader_only(idl, pvctl_options.leader_only);
    run_prerequisites(commands, n, idl);
    hostnames_pre(idl);
    ovsdb_idl_add_table(idl, &pvrec_table_gateway_path);    /* Its schema. */
    deadline_describe(xasprintf(
        "%s does not answer, and a change may or may not be stored; check "
        "that its servers run, most of them in a cluster", pvctl_options.db));
    for (;;) {
        run_idl(idl);
        if (seqno != ovsdb_idl_get_seqno(idl) || asks_again) {
            check_schema(idl, commands, n);
            liveness_ask(idl, deadline_limit_ms(LIVENESS_ANSWER_MS));
            seqno = ovsdb_idl_get_seqno(idl);
            if (transact(args, commands, n, idl, &cfg)) {
                break;
            }
            asks_again = liveness_has_new_doubts();
        }
        if (seqno == ovsdb_idl_get_seqno(idl) && !asks_again) {
            ovsdb_idl_wait(idl);
            poll_block();
        }
    }
    if (pvctl_options.wait_hosts && !pvctl_options.dry_run && !cfg) {
        cfg = renew_cfg(commands, idl);
    }
    deadline_describe(xstrdup(
        "the commands have run, but their output is incomplete; check the "
        "program that reads it, or raise --timeout"));
    print_output(commands, n);
    if (pvctl_options.wait_hosts && !pvctl_options.dry_run) {
        deadline_describe(xasprintf(
            "the change is stored, but %s has not shown whether the hosts "
            "have acted on it; check that its servers run", pvctl_options.db));
        wait_for_hosts(idl, cfg);

        /* Hosts acknowledge a change together with the ports that they have
         * realised for it.  A second round has each see the others' ports. */
        if (outcome_hosts_define(idl)) {
            wait_for_hosts(idl, renew_cfg(commands, idl));
        }
        if (!outcome_check(idl)) {
            pvrdma_ctl_exit(EXIT_FAILURE);
        }
    }
    deadline_describe(xstrdup(
        "the commands have run and their output is complete, but the last "
        "checks need more time; raise --timeout"));
    rehearse_run(idl);
}

static char *
default_schema(void)
{
    const char *dir = getenv("PVRDMA_PKGDATADIR");

    return xasprintf("%s/pvrdma.ovsschema",
                     dir && dir[0] ? dir : PVRDMA_PKGDATADIR);
}

/* "init-local" makes the database that the rest, "init", can then fill. */
static void
init_local(int argc, char *argv[])
{
    char *problem;

    if (argc > 1) {
        ctl_fatal("init-local takes no arguments and no further commands");
    }
    if (pvctl_options.dry_run) {
        ctl_fatal("init-local has no dry run: it changes files and the "
                  "server; leave --dry-run out");
    }
    if (!pvctl_options.local.schema) {
        pvctl_options.local.schema = default_schema();
    }
    problem = pvctl_local_init(&pvctl_options.local, &has_changed);
    if (problem) {
        ctl_fatal("init-local: %s", problem);
    }
    pvctl_options.db = ctl_default_db();
    argv[0] = "init";
}

/* Runs 'argv' and exits, if it is a command without a transaction. */
static void
exit_if_alone(int argc, char *argv[], const struct shash *options)
{
    const char *db = pvctl_options.db == local_db ? NULL : pvctl_options.db;
    bool has_output = shash_find(options, "--output");

    if (!strcmp(argv[0], "host-join")) {
        exit(join_main(argc, argv, options, db));
    } else if (!strcmp(argv[0], "host-leave")) {
        exit(leave_main(argc, argv, options, db));
    } else if (!strcmp(argv[0], "cdi") && shash_count(options) == has_output) {
        exit(cdi_main(argc, argv, shash_find_data(options, "--output")));
    } else if (!shash_is_empty(options)) {
        return;
    } else if (!strcmp(argv[0], "allow-stale")
               || !strcmp(argv[0], "allow-stuck")) {
        exit(allow_stale_main(argc, argv));
    } else if (!strcmp(argv[0], "doctor")) {
        exit(doctor_main(argc, argv, db, NULL));
    } else if (!strcmp(argv[0], "ping")) {
        exit(doctor_ping_main(argc, argv, db));
    } else if (!strcmp(argv[0], "qemu-check")) {
        exit(doctor_qemu_main(argc, argv));
    } else if (!strcmp(argv[0], "status")) {
        exit(doctor_status_main(argc, argv, db));
    } else if (!strcmp(argv[0], "top")) {
        exit(top_main(argc, argv));
    }
}

int
main(int argc, char *argv[])
{
    struct shash command_options = SHASH_INITIALIZER(&command_options);
    struct ctl_command *commands;
    size_t n_commands;

    ovs_set_program_name(argv[0], PVRDMA_VERSION);
    fatal_ignore_sigpipe();
    vlog_set_levels(NULL, VLF_CONSOLE, VLL_WARN);
    vlog_set_levels_from_string_assert("reconnect:warn");
    /* A slow server is no fault of ours, nor the caller's. */
    vlog_set_levels_from_string_assert("timeval:console:err");
    /* An older schema has a message of its own. */
    vlog_set_levels_from_string_assert("ovsdb_idl:console:err");

    register_commands();
    pvctl_options.db = default_db();
    char *args = process_escape_args(argv);
    char **as_typed = xmemdup(argv, (argc + 1) * sizeof *argv);
    argc = pvctl_options_parse(argc, argv, &command_options);
    attach_exec_if_named(as_typed, optind);
    free(as_typed);
    if (optind < argc) {
        exit_if_alone(argc - optind, argv + optind, &command_options);
    }
    deadline_start(pvctl_options.timeout);
    if (optind < argc && !strcmp(argv[optind], "init-local")) {
        init_local(argc - optind, argv + optind);
    } else if (pvctl_options.local.schema || pvctl_options.local.file) {
        ctl_fatal("--schema and --file are options of init-local; a database "
                  "that is served is named with --db");
    } else if (pvctl_options.db == local_db) {
        follow_switch();
    }
    char *error = ctl_parse_commands(argc - optind, argv + optind,
                                     &command_options, &commands,
                                     &n_commands);
    if (error) {
        ctl_fatal("%s", error);
    }
    VLOG(ctl_might_write_to_db(commands, n_commands) ? VLL_INFO : VLL_DBG,
         "Called as %s", args);
    run_all(args, commands, n_commands);
    free(commands);
    free(args);
    exit(EXIT_SUCCESS);
}
