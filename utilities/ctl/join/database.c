/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The cluster's Pvrdma database and the other hosts, for "host-join" and
 * "host-leave".  Changes are made by pvrdma-ctl's own commands in a child
 * process, so that they pass the same checks as an operator's. */

#include <config.h>

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/host-digest.h"
#include "common/ovs-compat.h"
#include "common/schema-age.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/commands/define.h"
#include "ctl/join/join-private.h"
#include "openvswitch/dynamic-string.h"
#include "timeval.h"
#include "util.h"

/* In the order of "enum join_table". */
static const char rows_query[] =
    "[\"Pvrdma\""
    JOIN_SELECT("Global", "\"_uuid\"")
    JOIN_SELECT("Host", "\"name\",\"hostname\",\"encap_ip\",\"encap_port\","
                "\"instance\",\"features\"")
    JOIN_SELECT("Host_Private", "\"host\"")
    JOIN_SELECT("Switch", "\"name\",\"hosts\",\"options\",\"external_ids\","
                "\"created_by\"")
    "]";

static const char id_query[] =
    "[\"Pvrdma\"" JOIN_SELECT("Global", "\"_uuid\"") "]";

/* Inserts an operator's row, and aborts: the error tells the rights. */
static const char rights_query[] =
    "[\"Pvrdma\",{\"op\":\"insert\",\"table\":\"Switch\",\"row\":{}},"
    "{\"op\":\"abort\"}]";

static void
transact(struct probe *probe, const char *server, const char *params)
{
    probe_start(probe, server, "transact", params);
    probe_run(probe, 1, join_get_timeout_ms() / 3);
}

static const char *
get_id(const struct probe *probe)
{
    return join_get_uuid(probe_get_element(probe_get_rows(probe, 0), 0));
}

/* --- Choosing the connections --- */

/* Returns why 'server' is of no use, or NULL.  'probes' asked it for its
 * schema and its id. */
static char *
check_server(const char *server, const struct probe probes[2])
{
    const char *version = probe_get_string(probes[0].result, "version");
    int error = probes[0].error;
    const char *remedy;

    if (!error && schema_version_is_refused(version)) {
        return xasprintf("%s: " SCHEMA_REFUSAL, server);
    } else if (!error && !probes[1].error) {
        return (get_id(&probes[1])[0] ? NULL
                : xasprintf("%s has a database that is not set up; run "
                            "\"pvrdma-ctl init\" there", server));
    }

    const struct probe *failed = &probes[error ? 0 : 1];
    error = failed->error;
    if (failed->refusal) {
        remedy = "name a server of the Pvrdma database, at its port for "
                 "clients (6646)";
    } else if (error == ECONNREFUSED) {
        remedy = "start the server there (pvrdma-cluster start), or correct "
                 "the address and port";
    } else if (error == ETIMEDOUT || error == EHOSTUNREACH
               || error == ENETUNREACH) {
        remedy = "check the address and port, the routes and the firewalls";
    } else if (!strncmp(server, "ssl:", 4)) {
        remedy = "give this host keys of the cluster's CA, write tcp: if the "
                 "cluster has no keys, or correct the port (6646 for clients)";
    } else {
        remedy = "write ssl: and give keys if the cluster has keys, or "
                 "correct the port (6646 for clients)";
    }
    return xasprintf("%s: %s; %s", server, probe_strerror(failed), remedy);
}

/* Sets 'server' and 'id' of 'db' from the first of 'servers' that answers. */
static char *
choose_server(struct join_db *db, const struct svec *servers)
{
    struct probe *probes = xcalloc(2 * servers->n, sizeof *probes);
    char *failure = NULL, *mixture = NULL;

    for (size_t i = 0; i < servers->n; i++) {
        probe_start(&probes[2 * i], servers->names[i], "get_schema",
                    "[\"Pvrdma\"]");
        probe_start(&probes[2 * i + 1], servers->names[i], "transact",
                    id_query);
    }
    probe_run(probes, 2 * servers->n, join_get_timeout_ms() / 3);
    for (size_t i = 0; i < servers->n; i++) {
        char *error = check_server(servers->names[i], &probes[2 * i]);
        const char *id = get_id(&probes[2 * i + 1]);

        if (error && !failure) {
            failure = error;
        } else if (error) {
            free(error);
        } else if (!db->server) {
            db->server = xstrdup(servers->names[i]);
            db->id = xstrdup(id);
        } else if (!mixture && strcmp(db->id, id) != 0) {
            mixture = xasprintf("%s and %s have different databases; name "
                                "the servers of one cluster", db->server,
                                servers->names[i]);
        }
        probe_uninit(&probes[2 * i]);
        probe_uninit(&probes[2 * i + 1]);
    }
    free(probes);
    if (db->server) {
        free(failure);
        return mixture;
    }
    return failure;
}

/* Returns the error, malloc()ed, with which 'server' refuses an operator's
 * change, or "". */
static char *
get_refusal(const char *server)
{
    struct probe probe;

    transact(&probe, server, rights_query);

    char *refusal = xstrdup(
        probe.error ? probe_strerror(&probe)
        : probe_get_string(probe_get_element(probe.result, 0), "error"));
    probe_uninit(&probe);
    return refusal;
}

/* Has 'db' write by the connection 'other' if that leads to the same database
 * and has an operator's rights. */
static void
consider_writer(struct join_db *db, const char *other)
{
    bool answered = false;
    struct sset servers;
    const char *server;

    sset_from_delimited_string(&servers, other, ", ");
    SSET_FOR_EACH (server, &servers) {
        struct probe probe;

        transact(&probe, server, id_query);
        answered = !strcmp(get_id(&probe), db->id);
        probe_uninit(&probe);
        if (answered) {
            char *refusal = get_refusal(server);

            if (!refusal[0]) {
                free(db->writer);
                db->writer = xstrdup(other);
                db->may_define = true;
            }
            free(refusal);
            break;
        }
    }
    sset_destroy(&servers);
    if (!answered) {
        ovs_error(0, "warning: %s is not the database at %s, or is down, but "
                  "other commands go there; correct --db or PVRDMA_DB, or "
                  "stop this machine's server (pvrdma-cluster stop)", other,
                  db->remote);
    }
}

/* Initializes the zeroed 'db' for 'servers', and reads its rows.  'default_db'
 * is what --db, PVRDMA_DB or a server on this machine names, or NULL. */
char *
join_db_open(struct join_db *db, const struct svec *servers,
             const char *default_db)
{
    char *error = choose_server(db, servers);

    db->remote = svec_join(servers, ",", "");
    db->writer = xstrdup(db->remote);
    if (error) {
        return error;
    }
    if (!join_db_read(db)) {
        return xasprintf("%s has stopped answering; repeat the command when "
                         "it runs", db->server);
    }
    if (default_db) {
        consider_writer(db, default_db);
    }
    if (!db->may_define) {
        char *refusal = get_refusal(db->server);

        db->may_define = !refusal[0];
        if (refusal[0] && strcmp(refusal, "permission error") != 0) {
            error = xasprintf("%s takes no changes (%s); name a connection "
                              "that is not read-only", db->server, refusal);
        }
        free(refusal);
    }
    return error;
}

/* --- Reading --- */

/* Reads the rows again.  Returns false, and keeps the old ones, on failure. */
bool
join_db_read(struct join_db *db)
{
    struct probe probe;

    transact(&probe, db->server, rows_query);
    if (!probe_get_rows(&probe, JOIN_SWITCHES)) {
        probe_uninit(&probe);
        return false;
    }
    probe_uninit(&db->rows);
    db->rows = probe;
    return true;
}

/* Returns the row of 'table' for 'name', valid until the next read, or
 * NULL. */
const struct json *
join_db_find(const struct join_db *db, enum join_table table, const char *name)
{
    const struct json *rows = probe_get_rows(&db->rows, table), *row;
    const char *column = table == JOIN_HEARTBEATS ? "host" : "name";

    for (size_t i = 0; (row = probe_get_element(rows, i)); i++) {
        if (!strcmp(probe_get_string(row, column), name)) {
            return row;
        }
    }
    return NULL;
}

/* Has an operator added 'host' to the switch 'sw', which may be NULL? */
bool
join_switch_has_host(const struct json *sw, const char *host)
{
    const struct json *name;

    for (size_t i = 0; (name = join_get_member(sw, "hosts", i)); i++) {
        if (name->type == JSON_STRING && !strcmp(json_string(name), host)) {
            return !probe_get_string(sw, "created_by")[0];
        }
    }
    return false;
}

/* Adds the 'column' of the operators' rows in 'table' whose 'key' is 'value'
 * to 'names'.  Returns false if the server does not tell. */
static bool
select_names(const struct join_db *db, const char *table, const char *column,
             const char *key, const char *value, struct sset *names)
{
    struct ds ds = DS_EMPTY_INITIALIZER;
    const struct json *rows, *row;
    struct probe probe;

    ds_put_format(&ds, "[\"Pvrdma\",{\"op\":\"select\",\"table\":\"%s\","
                  "\"where\":[[\"%s\",\"==\",", table, key);
    json_string_escape(value, &ds);
    ds_put_cstr(&ds, "]]}]");
    transact(&probe, db->server, ds_cstr(&ds));
    ds_destroy(&ds);

    rows = probe_get_rows(&probe, 0);
    for (size_t i = 0; (row = probe_get_element(rows, i)); i++) {
        if (!probe_get_string(row, "created_by")[0]) {
            sset_add(names, probe_get_string(row, column));
        }
    }

    bool told = rows != NULL;
    probe_uninit(&probe);
    return told;
}

/* Does the switch 'sw' have nothing but, at most, the member 'host'? */
bool
join_db_is_unused(const struct join_db *db, const struct json *sw,
                  const char *host)
{
    static const char *const tables[] = {
        "Port", "Port_Binding", "Port_Group", "Uplink", "Uplink_Definition",
        "Native_Endpoint",
    };
    struct sset found = SSET_INITIALIZER(&found);
    bool unused = (sw && !join_get_member(sw, "options", 0)
                   && !join_get_member(sw, "external_ids", 0)
                   && !join_get_member(sw, "hosts",
                                       join_switch_has_host(sw, host)));

    for (size_t i = 0; unused && i < ARRAY_SIZE(tables); i++) {
        unused = (select_names(db, tables[i], "switch", "switch",
                               probe_get_string(sw, "name"), &found)
                  && sset_is_empty(&found));
    }
    sset_destroy(&found);
    return unused;
}

/* Adds the ports whose definitions place them on 'host' to 'ports'. */
void
join_db_list_ports(const struct join_db *db, const char *host,
                   struct sset *ports)
{
    select_names(db, "Port", "name", "requested_host", host, ports);
}

/* --- The other hosts --- */

/* Removes from 'late' each host whose agent has read the hosts that 'db' has,
 * or cannot tell, since it is down. */
static void
ask_others(const struct join_db *db, struct sset *late)
{
    const struct json *rows = probe_get_rows(&db->rows, JOIN_HOSTS);
    size_t n = json_array_size(rows);
    struct probe *probes = xcalloc(n + 1, sizeof *probes);
    struct sset still = SSET_INITIALIZER(&still);
    uint32_t digest = 0;

    for (size_t i = 0; i < n; i++) {
        const struct json *row = json_array_at(rows, i);
        const char *name = probe_get_string(row, "name");
        const char *ip = probe_get_string(row, "encap_ip");

        digest += host_digest_term(name, ip);
        if (sset_contains(late, name)) {
            probe_start_agent(&probes[i], ip,
                              probe_get_integer(row, "encap_port"));
        }
    }
    probe_run(probes, n, join_get_timeout_ms() / 10);
    for (size_t i = 0; i < n; i++) {
        const struct json *seen = probe_get(probes[i].result, "hosts",
                                            JSON_INTEGER);
        const char *name = probe_get_string(json_array_at(rows, i), "name");
        bool is_busy = !probes[i].error && !probes[i].result;

        if (sset_contains(late, name)
            && (is_busy || (seen && json_integer(seen) != digest))) {
            sset_add(&still, name);
        }
        probe_uninit(&probes[i]);
    }
    sset_swap(late, &still);
    sset_destroy(&still);
    free(probes);
}

/* Waits until the other hosts' agents have read the row of 'host'.  Adds those
 * that have not in time to the empty 'late'. */
void
join_db_await_others(struct join_db *db, const char *host, struct sset *late)
{
    const struct json *rows = probe_get_rows(&db->rows, JOIN_HOSTS), *row;
    long long int deadline = time_msec() + join_get_timeout_ms();

    for (size_t i = 0; (row = probe_get_element(rows, i)); i++) {
        sset_add(late, probe_get_string(row, "name"));
    }
    sset_find_and_delete(late, host);
    for (ask_others(db, late);
         !sset_is_empty(late) && join_pause(deadline); ask_others(db, late)) {
        join_db_read(db);
    }
}

/* --- Changes --- */

/* Adds a command of pvrdma-ctl to 'words'.  'second' may be NULL. */
void
join_add_command(struct svec *words, const char *option, const char *command,
                 const char *first, const char *second)
{
    if (words->n) {
        svec_add(words, "--");
    }
    svec_add(words, option);
    svec_add(words, command);
    svec_add(words, first);
    if (second) {
        svec_add(words, second);
    }
}

/* Runs 'commands', if there are any, as one transaction.  Their own messages
 * go to the standard error. */
char *
join_db_run(const struct join_db *db, const struct svec *commands)
{
    struct svec argv = SVEC_EMPTY_INITIALIZER;
    struct ds output = DS_EMPTY_INITIALIZER;

    if (!commands->n) {
        return NULL;
    }
    svec_add_nocopy(&argv, follow_symlinks("/proc/self/exe"));
    svec_add_nocopy(&argv, xasprintf("--db=%s", db->writer));
    svec_add_nocopy(&argv, xasprintf("--timeout=%d",
                                     join_get_timeout_ms() / 1000));
    svec_add(&argv, "--end-traffic");   /* The callers have checked that. */
    if (pvctl_options.private_key) {
        svec_add_nocopy(&argv, xasprintf("--private-key=%s",
                                         pvctl_options.private_key));
        svec_add_nocopy(&argv, xasprintf("--certificate=%s",
                                         pvctl_options.certificate));
        svec_add_nocopy(&argv, xasprintf("--ca-cert=%s",
                                         pvctl_options.ca_cert));
    }
    svec_append(&argv, commands);
    svec_terminate(&argv);

    int status = pvctl_local_spawn((const char *const *) argv.names, false,
                                   &output);
    ds_destroy(&output);
    svec_destroy(&argv);
    return (status ? xasprintf("%s did not take the change", db->writer)
            : NULL);
}

/* Prints 'commands' as a line for an operator's shell, after their 'aim'. */
void
join_ask_operator(const char *aim, const struct svec *commands)
{
    struct ds line = DS_EMPTY_INITIALIZER;
    const char *word;
    size_t i;

    ds_put_cstr(&line, "pvrdma-ctl");
    SVEC_FOR_EACH (i, word, commands) {
        ds_put_char(&line, ' ');
        for (; *word; word++) {
            if (strchr(" !\"#$&'()*;<>?[\\]^`{|}~", *word)) {
                ds_put_char(&line, '\\');
            }
            ds_put_char(&line, *word);
        }
    }
    join_say("%s, run this on a server of the database:\n    %s", aim,
             ds_cstr(&line));
    ds_destroy(&line);
}
