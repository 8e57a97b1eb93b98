/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The steps of "host-leave". */

#include <config.h>

#include "ctl/join/join.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/host-keys.h"
#include "common/state-file.h"
#include "common/value.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/join/join-private.h"
#include "stream-ssl.h"
#include "util.h"

struct leave {
    struct join_request request;
    struct join_host host;      /* Before any change. */
    struct join_db db;
    const char *remote;         /* The host's pvrdma-remote. */
    char *name;                 /* The host's name. */
    bool has_agent;             /* Does the agent answer? */
    bool has_db;                /* Does a server answer? */
};

/* Returns true if 'error', which it frees, is NULL.  Otherwise ends the
 * program, or with --force returns false. */
static bool
require(const struct leave *l, char *error)
{
    if (error && !l->request.force) {
        ctl_fatal("%s.  With --force the host leaves all the same", error);
    }
    return join_report(error);
}

static void
check_traffic(void)
{
    struct sset ports = SSET_INITIALIZER(&ports);

    join_host_list_used_ports(&ports);
    if (!sset_is_empty(&ports) && !pvctl_options.end_traffic) {
        ctl_fatal("ports of this host are in use: %s; migrate or stop their "
                  "VMs and programs, or give --end-traffic",
                  join_list(&ports, ", "));
    }
    sset_destroy(&ports);
}

static char *
open_database(struct leave *l, const char *db)
{
    struct pvctl_options *o = &pvctl_options;
    struct svec servers = SVEC_EMPTY_INITIALIZER;
    const char *server;
    struct sset words;

    if (l->host.keys.private_key && !stream_ssl_is_configured()) {
        o->private_key = l->host.keys.private_key;
        o->certificate = l->host.keys.certificate;
        o->ca_cert = l->host.keys.ca_cert;
        pvctl_local_use_keys();
    }
    sset_from_delimited_string(&words, l->remote, VALUE_SEPARATORS);
    SSET_FOR_EACH (server, &words) {
        char *copy = xstrdup(server);

        for (char *p = copy; *p && *p != ':'; p++) {
            *p = (char) tolower((unsigned char) *p);
        }
        svec_add_nocopy(&servers, copy);
    }
    svec_sort(&servers);

    char *error = join_db_open(&l->db, &servers, db);
    sset_destroy(&words);
    svec_destroy(&servers);
    return error;
}

/* Did "host-join" add the thing 'kind' with 'name'? */
static bool
was_added(const struct leave *l, const char *kind, const char *name)
{
    char *word = xasprintf("%s=%s", kind, name);
    bool added = sset_contains(&l->host.added, word);

    free(word);
    return added;
}

/* Removes the remote, and what "host-join" added and nothing else uses. */
static char *
remove_settings(const struct leave *l)
{
    const struct join_host *host = &l->host;
    bool drops_name = (was_added(l, "system-id", l->name)
                       && !join_host_has_ovn(host));
    bool clears_ssl = (join_get_key(host->ssl, "external_ids", JOIN_ADDED)
                       && !join_host_shares_keys(host));
    struct smap ids;

    smap_clone(&ids, &host->ids);
    smap_remove(&ids, JOIN_REMOTE);
    smap_remove(&ids, JOIN_ADDED);
    if (sset_contains(&host->added, "encap-ip")) {
        smap_remove(&ids, JOIN_IP);
    }
    if (sset_contains(&host->added, "keys")) {
        smap_remove(&ids, HOST_KEYS_PRIVATE_KEY);
        smap_remove(&ids, HOST_KEYS_CERTIFICATE);
        smap_remove(&ids, HOST_KEYS_CA_CERT);
    }
    if (drops_name) {
        smap_remove(&ids, JOIN_NAME);
    }

    char *error = join_host_store(&ids, clears_ssl);
    if (!error && drops_name
        && sset_contains(&host->added, "system-id.conf")) {
        char *path = join_host_get_name_file();
        char *filed = join_host_read_name_file();

        if (!strcmp(filed, l->name)) {
            unlink(path);
        }
        free(filed);
        free(path);
    }
    smap_destroy(&ids);
    return error;
}

/* Is 'row', which has this host's name, that of another machine?  A clone has
 * its original's name. */
static bool
is_foreign(const struct leave *l, const struct json *row)
{
    return row && (l->has_agent
                   ? strcmp(probe_get_string(row, "instance"),
                            l->host.instance) != 0
                   : strcmp(probe_get_string(row, "encap_ip"),
                            smap_get_def(&l->host.ids, JOIN_IP, "")) != 0);
}

/* Adds the commands that take the host out of its switches to 'commands'. */
static void
plan_switches(const struct leave *l, struct svec *commands)
{
    const struct json *rows = probe_get_rows(&l->db.rows, JOIN_SWITCHES), *sw;

    for (size_t i = 0; (sw = probe_get_element(rows, i)); i++) {
        const char *name = probe_get_string(sw, "name");

        if (was_added(l, "switch", name)
            && join_db_is_unused(&l->db, sw, l->name)) {
            join_add_command(commands, "--if-exists", "switch-del", name,
                             NULL);
        } else if (join_switch_has_host(sw, l->name)) {
            join_add_command(commands, "--if-exists", "switch-del-host", name,
                             l->name);
        }
    }
}

/* Removes the host from the database, as far as its role allows.  Returns
 * false if that fails. */
static bool
remove_rows(struct leave *l)
{
    struct svec own = SVEC_EMPTY_INITIALIZER, others = SVEC_EMPTY_INITIALIZER;

    join_db_read(&l->db);

    const struct json *row = join_db_find(&l->db, JOIN_HOSTS, l->name);
    if (is_foreign(l, row)) {
        join_say("The rows of host %s are another machine's, and stay.",
                 l->name);
        return true;
    }
    plan_switches(l, l->db.may_define ? &own : &others);
    if (row) {
        join_add_command(&own, "--force", "host-del", l->name, NULL);
    }

    bool removed = join_report(join_db_run(&l->db, &own));
    if (!removed) {
        join_ask_operator("To remove the host from the database", &own);
    }
    if (others.n) {
        join_ask_operator("This host's role may not define switches.  To take "
                          "the host out of them", &others);
    }
    svec_destroy(&others);
    svec_destroy(&own);
    return removed;
}

static void
warn_of_definitions(const struct leave *l)
{
    struct sset ports = SSET_INITIALIZER(&ports);

    join_db_list_ports(&l->db, l->name, &ports);
    if (!sset_is_empty(&ports)) {
        char *list = join_list(&ports, ", ");

        ovs_error(0, "warning: these ports stay defined for host %s: %s; give "
                  "them another host (port-set), or delete them (port-del)",
                  l->name, list);
        free(list);
    }
    sset_destroy(&ports);
}

/* Makes the changes, and returns the exit status.  The agent leaves first, or
 * it would write its rows again. */
static int
change(struct leave *l)
{
    join_catch_signals(true);
    if (!join_report(remove_settings(l))) {
        return EXIT_FAILURE;
    }

    bool done = join_report(l->has_agent
                            ? join_host_await_alone()
                            : state_file_remove(STATE_FILE_HOST));
    done = join_report(join_host_remove_defined(l->has_db ? l->db.id : NULL))
           && done;
    join_say("Host %s has left the cluster at %s.", l->name, l->remote);
    if (l->has_db) {
        done = remove_rows(l) && done;
    } else {
        struct svec commands = SVEC_EMPTY_INITIALIZER;

        join_add_command(&commands, "--if-exists", "switch-del-host", "SWITCH",
                         l->name);
        join_add_command(&commands, "--force", "host-del", l->name, NULL);
        join_ask_operator("To remove the host from the database", &commands);
        svec_destroy(&commands);
    }
    return done ? EXIT_SUCCESS : JOIN_EXIT_INCOMPLETE;
}

/* As join_main(). */
int
leave_main(int argc, char *argv[], const struct shash *options, const char *db)
{
    static struct leave leave;
    struct leave *l = &leave;
    int status = EXIT_SUCCESS;

    join_request_parse(&l->request, argc, argv, options);
    join_host_read(&l->host);
    l->name = join_host_get_name(&l->host);
    l->remote = join_host_get_remote(&l->host);
    if (!l->remote[0]) {
        join_say("This host is in no cluster.");
    } else {
        l->has_agent = require(l, join_host_check_agent(&l->host));
        check_traffic();
        l->has_db = require(l, open_database(l, db));
        if (l->has_db) {
            warn_of_definitions(l);
        }
        if (pvctl_options.dry_run) {
            join_say("Host %s would leave the cluster at %s.", l->name,
                     l->remote);
        } else {
            status = change(l);
        }
    }
    if (pvctl_wants_json()) {
        printf("{\"changed\":%s}\n", l->remote[0] ? "true" : "false");
    }
    return status;
}
