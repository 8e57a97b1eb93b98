/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The steps of "host-join". */

#include <config.h>

#include "ctl/join/join.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/config/host-config.h"
#include "base/text.h"
#include "common/common-name.h"
#include "common/host-keys.h"
#include "common/value.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/doctor/doctor.h"
#include "ctl/join/join-private.h"
#include "dirs.h"
#include "timeval.h"
#include "util.h"

struct join {
    /* What was found. */
    struct join_request request;
    struct join_host host;      /* Before any change. */
    struct join_db db;
    struct svec servers;        /* Of the database, in their clean form. */
    const char *old_remote;     /* The host's pvrdma-remote, or "". */
    bool had_row;               /* Was the host in table Host? */
    bool names_keys;            /* Has the command an option for keys? */

    /* What is to be. */
    char *name;                 /* The host's system-id. */
    char *ip;                   /* Its pvrdma-encap-ip. */
    bool sets_keys;             /* Does it get those in pvctl_options? */
    bool writes_file;           /* Does it get a system-id.conf? */
    struct sset new_switches;   /* To be made. */
    struct svec define;         /* Commands that make the host a member. */
    struct sset entered;        /* The switches that those name. */
};

/* --- Keys and name --- */

static bool
has_same_contents(const char *path_a, const char *path_b)
{
    FILE *a = fopen(path_a, "re"), *b = fopen(path_b, "re");
    bool same = a && b;

    for (int c = 0; same && c != EOF;) {
        c = getc(a);
        same = c == getc(b);
    }
    if (a) {
        fclose(a);
    }
    if (b) {
        fclose(b);
    }
    return same;
}

/* Checks 'file', the value of 'option' or NULL.  Returns whether it differs
 * from the file 'old' that the host has, which may be NULL too. */
static bool
is_new_file(const char *option, const char *file, const char *old)
{
    struct stat st;

    if (file && (stat(file, &st) || access(file, R_OK))) {
        ctl_fatal("--%s=%s: %s; name a file that root can read", option,
                  file, ovs_strerror(errno));
    } else if (file && !S_ISREG(st.st_mode)) {
        ctl_fatal("--%s=%s is not a regular file; name one", option, file);
    }
    return file && !(old && has_same_contents(file, old));
}

static const char *
require_file(const char *option, const char *file)
{
    if (!file) {
        ctl_fatal("--%s is missing; give --private-key, --certificate and "
                  "--ca-cert", option);
    }
    return abs_file_name(NULL, file);   /* Kept for good. */
}

/* Leaves the host's keys, old or new, in pvctl_options. */
static void
choose_keys(struct join *j)
{
    const struct doctor_keys *old = &j->host.keys;
    struct pvctl_options *o = &pvctl_options;

    j->names_keys = o->private_key || o->certificate || o->ca_cert;
    j->sets_keys = is_new_file("ca-cert", o->ca_cert, old->ca_cert);
    j->sets_keys |= is_new_file("private-key", o->private_key,
                                old->private_key);
    j->sets_keys |= is_new_file("certificate", o->certificate,
                                old->certificate);
    if (!j->sets_keys) {
        o->private_key = old->private_key;
        o->certificate = old->certificate;
        o->ca_cert = old->ca_cert;
    } else if (j->host.has_own_keys) {
        ctl_fatal("this host has other keys already (%s); leave the options "
                  "out, or first change " HOST_KEYS_SETTINGS,
                  old->certificate);
    } else {
        o->private_key = require_file("private-key", o->private_key);
        o->certificate = require_file("certificate", o->certificate);
        o->ca_cert = require_file("ca-cert", o->ca_cert);
    }
}

/* Keys in table SSL may be another daemon's.  They give way to a 'certificate'
 * that was made for this host, unless the host has joined with them. */
static bool
overrides_ssl(const struct join *j, const char *certificate)
{
    const char *id = smap_get_def(&j->host.ids, JOIN_NAME, "");
    char *name = NULL;
    bool overrides = !j->old_remote[0] && !common_name_read(certificate, &name)
                     && !strcmp(name, id);

    free(name);
    return overrides;
}

/* Gives a host without keys those of "pvrdma-cluster keys", if they exist. */
static void
take_default_keys(struct join *j)
{
    struct pvctl_options *o = &pvctl_options;
    char *certificate = xasprintf("%s/pvrdma/cert.pem", ovs_sysconfdir());

    if (!j->names_keys && !j->host.has_own_keys && !access(certificate, F_OK)
        && (!j->host.ssl || overrides_ssl(j, certificate))) {
        o->private_key = xasprintf("%s/pvrdma/key.pem", ovs_sysconfdir());
        o->certificate = xstrdup(certificate);
        o->ca_cert = xasprintf("%s/pvrdma/ca.pem", ovs_sysconfdir());
        j->sets_keys = true;
    }
    free(certificate);
}

static void
choose_name(struct join *j)
{
    const char *own = smap_get_def(&j->host.ids, JOIN_NAME, "");
    const char *wanted = j->request.name;
    char *path = join_host_get_name_file();
    char *folder = dir_name(path);
    char *filed = join_host_read_name_file();

    if (own[0] && filed[0] && strcmp(own, filed) != 0) {
        ctl_fatal("this host's system-id is %s, but %s has %s, which counts "
                  "from the next start of Open vSwitch; make the two equal",
                  own, path, filed);
    }
    own = own[0] ? own : filed;
    if (own[0] && wanted && strcmp(own, wanted) != 0) {
        ctl_fatal("--name=%s: this host has the system-id %s already, which "
                  "OVN may use too; leave the option out, or rename the host "
                  "first (ovs-vsctl set Open_vSwitch . external_ids:"
                  "system-id=%s, and write the name to %s)", wanted, own,
                  SHELL_WORD(wanted), path);
    }
    j->name = own[0] ? xstrdup(own) : nullable_xstrdup(wanted);
    if (!j->name && pvctl_options.certificate) {
        common_name_read(pvctl_options.certificate, &j->name);
    }
    if (!j->name) {
        j->name = join_host_get_name(&j->host);
    }
    join_check_name("a host", j->name);
    if (strlen(j->name) > HOST_CONFIG_NAME_MAX || !strcmp(j->name, "*")) {
        ctl_fatal("\"%s\" cannot name a host: choose a name of at most %d "
                  "bytes, other than '*'", j->name, HOST_CONFIG_NAME_MAX);
    }
    j->writes_file = !access(folder, W_OK) && access(path, F_OK) != 0;
    free(filed);
    free(folder);
    free(path);
}

/* Has the doctor check the keys, and adopt them for connections. */
static void
check_keys(const struct join *j)
{
    if (!pvctl_options.private_key) {
        if (!strncmp(j->servers.names[0], "ssl:", 4)) {
            ctl_fatal("%s needs keys, and this host has none; run "
                      "\"pvrdma-cluster keys HOST\" on the server, or give "
                      "--private-key, --certificate and --ca-cert",
                      j->servers.names[0]);
        }
        return;
    }

    struct doctor doctor = {
        .host = j->name, .remote = j->servers.names[0],
        .keys = { pvctl_options.private_key, pvctl_options.certificate,
                  pvctl_options.ca_cert },
        .findings = json_array_create_empty(),
    };
    const struct json *finding;

    doctor_check_keys(&doctor);
    for (size_t i = 0; (finding = probe_get_element(doctor.findings, i));
         i++) {
        const char *status = probe_get_string(finding, "status");

        if (!strcmp(status, "fail") || !strcmp(status, "skip")) {
            ctl_fatal("%s; %s", probe_get_string(finding, "message"),
                      probe_get_string(finding, "remedy"));
        }
    }
    json_destroy(doctor.findings);
}

/* --- The host in the cluster --- */

static void
choose_ip(struct join *j)
{
    const char *own = smap_get(&j->host.ids, JOIN_IP);

    if (j->request.ip) {
        j->ip = xstrdup(j->request.ip);
        join_check_own_address(j->ip, "--ip");
    } else if (own) {
        char clean[INET6_ADDRSTRLEN];
        struct in6_addr ip;
        char *must = value_parse_ip(own, &ip);

        value_format_ip(must ? &in6addr_any : &ip, clean);
        j->ip = xstrdup(must ? own : clean);
        free(must);
        join_check_own_address(j->ip, "external_ids:" JOIN_IP);
    } else {
        j->ip = join_get_source(j->db.server);
        if (join_is_loopback(j->ip)) {
            ctl_fatal("this host reaches %s from the loopback address %s, at "
                      "which no other host reaches it; name the server by its "
                      "address on the network, or give --ip", j->db.server,
                      j->ip);
        }
    }
}

static bool
is_own_row(const struct join *j, const struct json *row)
{
    return row && !strcmp(probe_get_string(row, "instance"), j->host.instance);
}

/* Refuses a host that is in another cluster. */
static void
check_old_remote(const struct join *j)
{
    bool same = is_own_row(j, join_db_find(&j->db, JOIN_HOSTS, j->name));
    const char *server;
    size_t i;

    SVEC_FOR_EACH (i, server, &j->servers) {
        same = same || strcasestr(j->old_remote, server);
    }
    if (j->old_remote[0] && !same) {
        ctl_fatal("this host is in the cluster at %s; run \"pvrdma-ctl "
                  "host-leave\" first", j->old_remote);
    }
}

/* Refuses a name or an address that another host has. */
static void
check_rivals(struct join *j)
{
    const struct json *rows = probe_get_rows(&j->db.rows, JOIN_HOSTS), *row;
    uint16_t port = HOST_CONFIG_DATA_PORT;

    free(value_parse_tcp_port(smap_get_def(&j->host.ids, "pvrdma-encap-port",
                                           ""), UINT16_MAX - 1, &port));
    for (size_t i = 0; (row = probe_get_element(rows, i)); i++) {
        const char *name = probe_get_string(row, "name");
        const char *ip = probe_get_string(row, "encap_ip");
        bool has_name = !strcmp(name, j->name);
        bool has_ip = (!strcmp(ip, j->ip)
                       && probe_get_integer(row, "encap_port") == port);

        /* A row with both is this host's from before a reboot. */
        if (has_name && !has_ip && !is_own_row(j, row)) {
            ctl_fatal("the name %s belongs to the host %s%s%s; give this host "
                      "another (external_ids:system-id, or --name if it has "
                      "none), or run \"pvrdma-ctl host-del %s\" on a server "
                      "if that host is gone", name,
                      probe_get_string(row, "hostname"), ip[0] ? " at " : "",
                      ip, SHELL_WORD(name));
        } else if (has_ip && !has_name) {
            ctl_fatal("the address %s belongs to the host %s; give another "
                      "with --ip, or run \"pvrdma-ctl host-del %s\" on a "
                      "server if that is an earlier name of this host", ip,
                      name, SHELL_WORD(name));
        }
        j->had_row = j->had_row || has_name;
    }
}

static void
plan_switches(struct join *j)
{
    const char *name;

    SSET_FOR_EACH (name, &j->request.switches) {
        const struct json *sw = join_db_find(&j->db, JOIN_SWITCHES, name);

        if (join_switch_has_host(sw, j->name)) {
            continue;
        }
        if (!sw) {
            sset_add(&j->new_switches, name);
        }
        sset_add(&j->entered, name);
        join_add_command(&j->define, "--may-exist", "switch-add", name, NULL);
        join_add_command(&j->define, "--may-exist", "switch-add-host", name,
                         j->name);
    }
}

/* --- Changes --- */

static bool
has_setting(const struct join *j, const char *key, const char *value)
{
    return !strcmp(smap_get_def(&j->host.ids, key, ""), value);
}

static bool
has_changes(const struct join *j)
{
    return j->sets_keys || j->writes_file || (j->define.n && j->db.may_define)
           || !has_setting(j, JOIN_NAME, j->name)
           || !has_setting(j, JOIN_REMOTE, j->db.remote)
           || !has_setting(j, JOIN_IP, j->ip);
}

static char *
store_settings(const struct join *j)
{
    struct sset added;
    struct smap ids;
    const char *name;

    sset_clone(&added, &j->host.added);
    if (!smap_get_def(&j->host.ids, JOIN_NAME, "")[0]) {
        sset_add_and_free(&added, xasprintf("system-id=%s", j->name));
    }
    if (j->writes_file) {
        sset_add(&added, "system-id.conf");
    }
    if (!smap_get(&j->host.ids, JOIN_IP)) {
        sset_add(&added, "encap-ip");
    }
    SSET_FOR_EACH (name, &j->new_switches) {
        if (j->db.may_define) {
            sset_add_and_free(&added, xasprintf("switch=%s", name));
        }
    }

    smap_clone(&ids, &j->host.ids);
    smap_replace(&ids, JOIN_NAME, j->name);
    smap_replace(&ids, JOIN_REMOTE, j->db.remote);
    smap_replace(&ids, JOIN_IP, j->ip);
    if (j->sets_keys) {
        sset_add(&added, "keys");
        smap_replace(&ids, HOST_KEYS_PRIVATE_KEY, pvctl_options.private_key);
        smap_replace(&ids, HOST_KEYS_CERTIFICATE, pvctl_options.certificate);
        smap_replace(&ids, HOST_KEYS_CA_CERT, pvctl_options.ca_cert);
    }
    if (!sset_is_empty(&added)) {
        smap_replace_nocopy(&ids, JOIN_ADDED, join_list(&added, " "));
    }

    char *error = join_host_store(&ids, false);
    smap_destroy(&ids);
    sset_destroy(&added);
    return error;
}

/* Returns true if the agent has written its rows and, with 'bridges', made the
 * bridges; or if it cannot, and then sets '*errorp'. */
static bool
has_agent_acted(struct join *j, bool bridges, char **errorp)
{
    if (!join_host_follows(j->db.remote) || !join_db_read(&j->db)) {
        return false;
    }

    const struct json *row = join_db_find(&j->db, JOIN_HOSTS, j->name);
    bool acted = (is_own_row(j, row)
                  && !strcmp(probe_get_string(row, "encap_ip"), j->ip)
                  && join_db_find(&j->db, JOIN_HEARTBEATS, j->name));
    const char *name;

    SSET_FOR_EACH (name, &j->request.switches) {
        if (acted && bridges && !*errorp
            && (j->db.may_define || join_switch_has_host(
                    join_db_find(&j->db, JOIN_SWITCHES, name), j->name))) {
            char *failed = xasprintf("failed/%s", name);
            char *made = xasprintf("bridge/%s", name);

            *errorp = nullable_xstrdup(join_get_key(row, "features", failed));
            acted = *errorp || join_get_key(row, "features", made);
            free(made);
            free(failed);
        }
    }
    return acted;
}

static char *
await_agent(struct join *j, bool bridges)
{
    long long int deadline = time_msec() + join_get_timeout_ms();
    char *error = NULL;

    while (!join_is_interrupted() && !has_agent_acted(j, bridges, &error)) {
        if (!join_pause(deadline)) {
            error = join_host_get_problem();
            return error ? error : xasprintf(
                "ovs-pvrdmad has not reported to %s in %d s; read its log, "
                "and check that most of the servers run", j->db.remote,
                join_get_timeout_ms() / 1000);
        }
    }
    return !error && join_is_interrupted() ? xstrdup("interrupted") : error;
}

static char *
write_name_file(const struct join *j)
{
    char *path = join_host_get_name_file();
    FILE *file = fopen(path, "wxe");
    bool written = file && fprintf(file, "%s\n", j->name) > 0;
    char *error = NULL;

    if (!file || fclose(file) || !written) {
        error = xasprintf("%s: %s; write the host's name to that file", path,
                          ovs_strerror(errno));
        if (file) {
            unlink(path);
        }
    }
    free(path);
    return error;
}

/* Makes the changes.  The host becomes a member only when its agent has
 * reported, so that no definition names a host that fails to join. */
static char *
change(struct join *j)
{
    char *error = store_settings(j);

    if (!error) {
        error = await_agent(j, false);
    }
    if (!error && j->db.may_define) {
        error = join_db_run(&j->db, &j->define);
    }
    if (!error) {
        error = await_agent(j, true);
    }
    if (!error && j->writes_file) {
        error = write_name_file(j);
    }
    return error;
}

/* Takes back what change() did.  Returns false if something is left. */
static bool
undo(struct join *j)
{
    struct svec commands = SVEC_EMPTY_INITIALIZER;
    const char *name;
    bool undone = join_report(join_host_store(&j->host.ids, false));

    if (undone && !j->old_remote[0]) {
        undone = (join_report(join_host_await_alone())
                  && join_report(join_host_remove_defined(j->db.id)));
    }
    undone = join_db_read(&j->db) && undone;
    SSET_FOR_EACH (name, &j->entered) {
        const struct json *sw = join_db_find(&j->db, JOIN_SWITCHES, name);

        if (j->db.may_define && sset_contains(&j->new_switches, name)
            && join_db_is_unused(&j->db, sw, j->name)) {
            join_add_command(&commands, "--if-exists", "switch-del", name,
                             NULL);
        } else if (join_switch_has_host(sw, j->name)) {
            join_add_command(&commands, "--if-exists", "switch-del-host", name,
                             j->name);
        }
    }
    if (!j->had_row && !j->old_remote[0]
        && is_own_row(j, join_db_find(&j->db, JOIN_HOSTS, j->name))) {
        join_add_command(&commands, "--force", "host-del", j->name, NULL);
    }
    if (!join_report(join_db_run(&j->db, &commands))) {
        join_ask_operator("To remove the host from the database", &commands);
        undone = false;
    }
    svec_destroy(&commands);
    return undone;
}

/* --- The command --- */

static void
warn_of_own_ports(const struct join *j)
{
    struct sset ports = SSET_INITIALIZER(&ports);

    join_host_list_own_ports(&j->host, &ports);
    if (!sset_is_empty(&ports)) {
        char *list = join_list(&ports, ", ");

        ovs_error(0, "warning: this host's own database defines %s; those "
                  "ports stay as they are until the cluster defines them too "
                  "(port-add).  \"pvrdma-ctl --db=unix:%s/db.sock export\" "
                  "prints their settings", list, SHELL_WORD(ovs_rundir()));
        free(list);
    }
    sset_destroy(&ports);
}

static void
await_others(struct join *j)
{
    struct sset late = SSET_INITIALIZER(&late);

    join_db_await_others(&j->db, j->name, &late);
    if (!sset_is_empty(&late)) {
        char *list = join_list(&late, ", ");

        ovs_error(0, "warning: these hosts do not see this one yet: %s; run "
                  "\"pvrdma-ctl doctor\" there", list);
        free(list);
    }
    sset_destroy(&late);
}

static void
print_result(const struct join *j, const char *verb)
{
    char *list = join_list(&j->request.switches, ", ");
    const char *name;

    join_say("Host %s at %s %s the cluster at %s.", j->name, j->ip, verb,
             j->db.remote);
    if (j->define.n && !j->db.may_define) {
        join_ask_operator("This host's role may not define switches.  To add "
                          "the host", &j->define);
    } else if (list[0]) {
        join_say("It %s a member of %s.",
                 pvctl_options.dry_run ? "would be" : "is", list);
        SSET_FOR_EACH (name, &j->new_switches) {
            if (pvctl_options.dry_run) {
                join_say("Switch %s would be new.", name);
            } else {
                join_say("Switch %s is new.  If that name is a mistake, "
                         "\"pvrdma-ctl switch-del %s\" deletes it.", name,
                         SHELL_WORD(name));
            }
        }
    }
    free(list);
}

/* Runs the command in 'argv' and returns the exit status.  'options' stood
 * before the command.  'db' is the database that the user or a server on this
 * machine names, or NULL. */
int
join_main(int argc, char *argv[], const struct shash *options, const char *db)
{
    static struct join join;
    struct join *j = &join;

    sset_init(&j->new_switches);
    sset_init(&j->entered);
    join_request_parse(&j->request, argc, argv, options);
    join_host_read(&j->host);
    j->old_remote = join_host_get_remote(&j->host);
    choose_keys(j);
    join_parse_servers(&j->request.servers, pvctl_options.private_key != NULL,
                       &j->servers);
    if (!strncmp(j->servers.names[0], "ssl:", 4)) {
        take_default_keys(j);
    }
    choose_name(j);
    check_keys(j);

    char *error = join_host_check_agent(&j->host);
    error = error ? error : join_db_open(&j->db, &j->servers, db);
    if (!join_report(error)) {
        return EXIT_FAILURE;
    }
    check_old_remote(j);
    choose_ip(j);
    check_rivals(j);
    plan_switches(j);
    warn_of_own_ports(j);

    bool changes = has_changes(j);
    if (pvctl_options.dry_run) {
        print_result(j, "would be in");
        if (pvctl_wants_json()) {
            printf("{\"changed\":%s}\n", changes ? "true" : "false");
        }
        return EXIT_SUCCESS;
    }

    join_catch_signals(true);
    if (!join_report(change(j))) {
        ovs_error(0, "the host has not joined; %s",
                  undo(j) ? "all changes were taken back"
                  : "\"pvrdma-ctl host-list\" on a server shows whether rows "
                    "of it are left, and \"host-del\" deletes them");
        return EXIT_FAILURE;
    }
    join_catch_signals(false);
    await_others(j);

    char *doctor[] = { "doctor", NULL };
    bool has_fault = doctor_main(1, doctor, NULL, &changes) != EXIT_SUCCESS;

    print_result(j, "is in");
    if (has_fault) {
        join_say("The host has joined, but the doctor has found a fault: see "
                 "the lines with FAIL.");
        return JOIN_EXIT_INCOMPLETE;
    }
    join_say("The doctor has found no fault.");
    return EXIT_SUCCESS;
}
