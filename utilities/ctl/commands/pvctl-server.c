/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The database server's own settings, which it keeps in the database:
 * connections, keys, and what a host's role may write. */

#include <config.h>

#include "ctl/db/pvctl.h"

#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "ctl/base/pvctl-options.h"
#include "dirs.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/vconn.h"
#include "stream.h"
#include "svec.h"
#include "table.h"
#include "util.h"

/* What hosts may write.  The authorization column never is among the columns
 * that may be updated: a row stays with who inserted it. */
static const struct permission {
    const char *table;
    const char *authorization;
    const char *update[21];     /* Ends with NULL. */
} permissions[] = {
    { "Switch", "created_by", { NULL } },
    { "Port", "created_by", { NULL } },
    { "Port_Binding", "host",
      { "vlan", "mac", "up", "reason", "generation", "claim", "hw_version",
        "ids", "options", "live_arrays", "lost_arrays", "slow_arrays",
        "starved", "crashed_at", "ruled", "kept_peers", "companion_ip",
        "companion_mac", "qemu", "lost_causes" } },
    { "Port_Gid", "host", { "type", "claim" } },
    { "Host", "name",
      { "hostname", "encap_ip", "encap_port", "instance", "version",
        "features", "qemu_blocks", "overdue" } },
    { "Host_Private", "host",
      { "alive_at", "cfg", "ports_in_use", "resuming", "connections",
        "connections_state", "kept", "fast_at" } },
    { "Uplink", "host",
      { "name", "gid", "link_layer", "mtu", "state", "priority",
        "options" } },
    { "Translation", "host", { "physical_id" } },
    { "Live_Path", "host", { NULL } },
    { "Live_Connection", "host", { NULL } },
    { "Gateway_Path", "host", { NULL } },
};

static void
pre_server(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_global, &pvrec_table_connection,
              &pvrec_table_ssl, &pvrec_table_rbac_role,
              &pvrec_table_rbac_permission);
}

/* --- init --- */

static const struct pvrec_rbac_role *
role_get(struct ctl_context *ctx, const char *name)
{
    const struct pvrec_rbac_role *role;

    PVREC_RBAC_ROLE_FOR_EACH (role, ctx->idl) {
        if (!strcmp(role->name, name)) {
            return role;
        }
    }
    role = pvrec_rbac_role_insert(ctx->txn);
    pvrec_rbac_role_set_name(role, name);
    return role;
}

/* Returns what 'role' has for 'table', or NULL. */
static struct pvrec_rbac_permission *
permission_find(const struct pvrec_rbac_role *role, const char *table)
{
    for (size_t i = 0; i < role->n_permissions; i++) {
        if (!strcmp(role->key_permissions[i], table)) {
            return role->value_permissions[i];
        }
    }
    return NULL;
}

/* Gives 'role' what 'permissions' says, and nothing else.  Changes nothing if
 * it has that already. */
static void
set_permissions(struct ctl_context *ctx, const struct pvrec_rbac_role *role)
{
    struct pvrec_rbac_permission *values[ARRAY_SIZE(permissions)];
    const char *keys[ARRAY_SIZE(permissions)];

    for (size_t i = 0; i < ARRAY_SIZE(permissions); i++) {
        const struct permission *p = &permissions[i];
        struct pvrec_rbac_permission *row = permission_find(role, p->table);
        const char *authorization = p->authorization;
        size_t n = 0;

        if (!row) {
            row = pvrec_rbac_permission_insert(ctx->txn);
        }
        while (p->update[n]) {
            n++;
        }
        pvrec_rbac_permission_set_table(row, p->table);
        pvrec_rbac_permission_set_authorization(row, &authorization, 1);
        pvrec_rbac_permission_set_insert_delete(row, true);
        pvrec_rbac_permission_set_update(
            row, CONST_CAST(const char **, p->update), n);
        keys[i] = p->table;
        values[i] = row;
    }
    for (size_t i = 0; i < role->n_permissions; i++) {
        struct pvrec_rbac_permission *old = role->value_permissions[i];
        bool kept = false;

        for (size_t j = 0; j < ARRAY_SIZE(permissions); j++) {
            kept = kept || values[j] == old;
        }
        if (!kept) {
            pvrec_rbac_permission_delete(old);
        }
    }
    pvrec_rbac_role_set_permissions(role, keys, values,
                                    ARRAY_SIZE(permissions));
}

static void set_connections(struct ctl_context *, const char *default_role);

static void
cmd_init(struct ctl_context *ctx)
{
    const struct pvrec_global *global = pvctl_global(ctx);

    pvrec_global_set_internal_version(global, PVRDMA_VERSION);
    set_permissions(ctx, role_get(ctx, PVCTL_HOST_ROLE));
    if (ctx->argc > 1) {
        set_connections(ctx, PVCTL_HOST_ROLE);
    } else if (shash_find(&ctx->options, "--inactivity-probe")) {
        ctl_error(ctx, "--inactivity-probe is a setting of connections; name "
                  "them after \"init\"");
    }
}

/* --- Connections --- */

struct connection_words {
    const char *role;
    bool read_only;
};

/* Does 'target' have a TCP port where "ptcp:" and "pssl:" need one? */
static bool
has_valid_port(const char *target)
{
    if (strncmp(target, "ptcp:", 5) && strncmp(target, "pssl:", 5)) {
        return true;
    }

    const char *port = target + 5;
    size_t n = strspn(port, "0123456789");
    return ((!port[n] || port[n] == ':')
            && (!n || strtoul(port, NULL, 10) <= UINT16_MAX));
}

/* Inserts a Connection for 'target', or returns NULL with ctx->error set. */
static struct pvrec_connection *
connection_insert(struct ctl_context *ctx, const char *target,
                  const struct connection_words *words)
{
    const char *probe = shash_find_data(&ctx->options, "--inactivity-probe");
    struct pvrec_connection *c;
    unsigned int probe_ms;

    if ((stream_verify_name(target) && pstream_verify_name(target))
        || !has_valid_port(target)) {
        ctl_error(ctx, "%s: no connection; it should be like pssl:6646 (with "
                  "keys) or ptcp:6646 (in clear)", target);
        return NULL;
    }
    if (probe && !str_to_uint(probe, 10, &probe_ms)) {
        ctl_error(ctx, "--inactivity-probe=%s: it takes milliseconds", probe);
        return NULL;
    }
    c = pvrec_connection_insert(ctx->txn);
    pvrec_connection_set_target(c, target);
    pvrec_connection_set_role(c, words->role);
    pvrec_connection_set_read_only(c, words->read_only);
    if (probe) {
        int64_t ms = probe_ms;

        pvrec_connection_set_inactivity_probe(c, &ms, 1);
    }
    return c;
}

/* Does the wish for connections equal what there is?  Then a repeated command
 * must not make the server close them all. */
static bool
connections_differ(const struct pvrec_global *global,
                   struct pvrec_connection *const *new, size_t n)
{
    if (global->n_connections != n) {
        return true;
    }
    for (size_t i = 0; i < n; i++) {
        bool found = false;

        for (size_t j = 0; j < n; j++) {
            const struct pvrec_connection *old = global->connections[j];
            bool same_probe
                = (old->n_inactivity_probe == new[i]->n_inactivity_probe
                   && (!old->n_inactivity_probe
                       || *old->inactivity_probe
                          == *new[i]->inactivity_probe));

            found = found || (!strcmp(old->target, new[i]->target)
                              && !strcmp(old->role, new[i]->role)
                              && old->read_only == new[i]->read_only
                              && same_probe);
        }
        if (!found) {
            return true;
        }
    }
    return false;
}

static void
delete_connections(const struct pvrec_global *global)
{
    for (size_t i = 0; i < global->n_connections; i++) {
        pvrec_connection_delete(global->connections[i]);
    }
    pvrec_global_set_connections(global, NULL, 0);
}

/* Makes the connections that ctx->argv names the only ones.  Words before a
 * target hold for it and those after it.  pssl and ssl connections have
 * 'default_role' unless a word says otherwise. */
static void
set_connections(struct ctl_context *ctx, const char *default_role)
{
    const struct pvrec_global *global = pvctl_global(ctx);
    struct pvrec_connection **new = xmalloc(ctx->argc * sizeof *new);
    struct connection_words words = { .role = NULL };
    size_t n = 0;

    for (int i = 1; i < ctx->argc && !ctx->error; i++) {
        const char *arg = ctx->argv[i];
        size_t n_before = n;

        if (!strncasecmp(arg, "role=", 5)) {
            words.role = (value_is_word(arg + 5, PVCTL_HOST_ROLE)
                          ? PVCTL_HOST_ROLE : arg + 5);
        } else if (value_is_word(arg, "read-only")) {
            words.read_only = true;
        } else if (value_is_word(arg, "read-write")) {
            words.read_only = false;
        } else {
            struct connection_words w = words;
            char *target = value_trim(arg);

            for (char *p = target; strchr(p, ':') && *p != ':'; p++) {
                *p = tolower((unsigned char) *p);
            }
            if (!w.role) {
                w.role = strstr(target, "ssl:") ? default_role : "";
            }
            new[n++] = connection_insert(ctx, target, &w);
            free(target);
        }
        if (n && n == n_before && i == ctx->argc - 1) {
            ctl_error(ctx, "%s applies to the targets after it, and there is "
                      "none; put it before its target", arg);
        }
    }
    if (!ctx->error && !n) {
        ctl_error(ctx, "no connection is named; \"del-connection\" deletes "
                  "them");
    }
    if (!ctx->error && connections_differ(global, new, n)) {
        delete_connections(global);
        pvrec_global_set_connections(global, new, n);
    } else if (!ctx->error) {
        for (size_t i = 0; i < n; i++) {
            pvrec_connection_delete(new[i]);
        }
    }
    free(new);
}

static void
cmd_set_connection(struct ctl_context *ctx)
{
    set_connections(ctx, "");
}

static void
cmd_get_connection(struct ctl_context *ctx)
{
    const struct pvrec_connection *c;
    struct svec lines = SVEC_EMPTY_INITIALIZER;
    const char *line;
    size_t i;

    if (pvctl_wants_json()) {
        ctx->table = pvctl_table_create(
            (const char *const[]) { "target", "role", "access", NULL });
        PVREC_CONNECTION_FOR_EACH (c, ctx->idl) {
            table_add_row(ctx->table);
            pvctl_cell_string(ctx->table, c->target);
            pvctl_cell_string(ctx->table, c->role);
            pvctl_cell_string(ctx->table,
                              c->read_only ? "read-only" : "read-write");
        }
        return;
    }
    PVREC_CONNECTION_FOR_EACH (c, ctx->idl) {
        svec_add_nocopy(&lines, xasprintf("%s role=\"%s\" %s", c->read_only
                                          ? "read-only" : "read-write",
                                          c->role, c->target));
    }
    svec_sort(&lines);
    SVEC_FOR_EACH (i, line, &lines) {
        ds_put_format(&ctx->output, "%s\n", line);
    }
    svec_destroy(&lines);
}

static void
cmd_del_connection(struct ctl_context *ctx)
{
    delete_connections(pvctl_global(ctx));
}

/* --- Keys --- */

static void
cmd_set_ssl(struct ctl_context *ctx)
{
    const struct pvrec_global *global = pvctl_global(ctx);
    struct pvrec_ssl *ssl;
    char *member = xasprintf("unix:%s/pvrdma-db.sock", ovs_rundir());
    bool is_member = !strcmp(pvctl_options.db, member);

    free(member);
    if (is_member) {
        ctl_error(ctx, "set-ssl: a server of pvrdma-cluster does not read its "
                  "keys from the database; give them to \"pvrdma-cluster "
                  "start\"");
        return;
    }
    for (int i = 1; i <= 3; i++) {
        if (ctx->argv[i][0] != '/') {
            ctl_error(ctx, "%s: give the file's full name: the server, not "
                      "this program, opens it", ctx->argv[i]);
            return;
        }
    }
    ssl = global->ssl ? global->ssl : pvrec_ssl_insert(ctx->txn);
    pvrec_ssl_set_private_key(ssl, ctx->argv[1]);
    pvrec_ssl_set_certificate(ssl, ctx->argv[2]);
    pvrec_ssl_set_ca_cert(ssl, ctx->argv[3]);
    pvrec_ssl_set_bootstrap_ca_cert(
        ssl, shash_find(&ctx->options, "--bootstrap") != NULL);
    pvrec_ssl_set_ssl_protocols(ssl, ctx->argc > 4 ? ctx->argv[4] : "");
    pvrec_ssl_set_ssl_ciphers(ssl, ctx->argc > 5 ? ctx->argv[5] : "");
    pvrec_global_set_ssl(global, ssl);
}

static void
cmd_get_ssl(struct ctl_context *ctx)
{
    const struct pvrec_global *global = pvrec_global_first(ctx->idl);
    const struct pvrec_ssl *ssl = global ? global->ssl : NULL;

    if (pvctl_wants_json()) {
        ctx->table = pvctl_table_create((const char *const[]) {
            "private_key", "certificate", "ca_cert", "bootstrap", NULL });
        if (ssl) {
            table_add_row(ctx->table);
            pvctl_cell_string(ctx->table, ssl->private_key);
            pvctl_cell_string(ctx->table, ssl->certificate);
            pvctl_cell_string(ctx->table, ssl->ca_cert);
            pvctl_cell_string(ctx->table,
                              ssl->bootstrap_ca_cert ? "true" : "false");
        }
    } else if (ssl) {
        ds_put_format(&ctx->output, "Private key: %s\n", ssl->private_key);
        ds_put_format(&ctx->output, "Certificate: %s\n", ssl->certificate);
        ds_put_format(&ctx->output, "CA Certificate: %s\n", ssl->ca_cert);
        ds_put_format(&ctx->output, "Bootstrap: %s\n",
                      ssl->bootstrap_ca_cert ? "true" : "false");
    }
}

static void
cmd_del_ssl(struct ctl_context *ctx)
{
    const struct pvrec_global *global = pvctl_global(ctx);

    if (global->ssl) {
        pvrec_ssl_delete(global->ssl);
        pvrec_global_set_ssl(global, NULL);
    }
}

const struct ctl_command_syntax pvctl_server_commands[] = {
    { "init", 0, INT_MAX, "[TARGET...]", pre_server, cmd_init, NULL,
      "--inactivity-probe=", RW },
    { "get-connection", 0, 0, "", pre_server, cmd_get_connection, NULL, "",
      RO },
    { "del-connection", 0, 0, "", pre_server, cmd_del_connection, NULL, "",
      RW },
    { "set-connection", 1, INT_MAX, "[role=ROLE] [read-only] TARGET...",
      pre_server, cmd_set_connection, NULL, "--inactivity-probe=", RW },
    { "get-ssl", 0, 0, "", pre_server, cmd_get_ssl, NULL, "", RO },
    { "del-ssl", 0, 0, "", pre_server, cmd_del_ssl, NULL, "", RW },
    { "set-ssl", 3, 5, "PRIVATE-KEY CERT CA-CERT [PROTOCOLS] [CIPHERS]",
      pre_server, cmd_set_ssl, NULL, "--bootstrap", RW },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};
