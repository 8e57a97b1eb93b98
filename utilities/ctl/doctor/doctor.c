/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/doctor/doctor.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/rules/switch-ports.h"
#include "common/escape.h"
#include "common/host-keys.h"
#include "common/host-names.h"
#include "common/ovs-compat.h"
#include "ctl/base/probe.h"
#include "ctl/base/pvctl-options.h"
#include "dirs.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/vlog.h"
#include "timeval.h"

#define N_ROUNDS 4
#define DEFAULT_TIMEOUT_S 12
#define GRACE_S 20

#define SELECT(TABLE, WHERE, COLUMNS)                                   \
    ",{\"op\":\"select\",\"table\":\"" TABLE "\",\"where\":[" WHERE     \
    "],\"columns\":[" COLUMNS "]}"

static const char config_query[] =
    "[\"Open_vSwitch\""
    SELECT("Open_vSwitch", "", "\"external_ids\"")
    SELECT("SSL", "", "\"private_key\",\"certificate\",\"ca_cert\","
           "\"external_ids\"")
    SELECT("Interface", "[\"type\",\"==\",\"pvrdma\"]", "\"name\",\"error\","
           "\"options\",\"other_config\",\"external_ids\"")
    SELECT("Bridge", "", "\"name\",\"controller\",\"fail_mode\","
           "\"other_config\"")
    SELECT("Interface", "[\"external_ids\",\"includes\","
           "[\"map\",[[\"kubernetes-port\",\"1\"]]]]", "\"name\"")
    SELECT("Open_vSwitch", "[\"iface_types\",\"excludes\",\"pvrdma\"]",
           "\"_uuid\"")
    "]";

/* The probes of the first round. */
enum { CONFIG, SWITCH, SHOW, HEALTH, N_LOCAL_PROBES };

/* Reports whether 'daemon' answered 'probe'; 'start' says how to start it. */
static void
check_daemon(struct doctor *doctor, const char *daemon,
             const struct probe *probe, const char *start)
{
    int error = probe->error;

    if (!error) {
        doctor_report(doctor, DOCTOR_OK, daemon, NULL, "answers");
    } else if (error == EACCES || error == EPERM) {
        doctor_report(doctor, DOCTOR_SKIP, daemon, "run this command as root",
                      "its socket in %s is closed to this user", ovs_rundir());
    } else if (error == ENOENT || error == ECONNREFUSED || error == ESRCH) {
        doctor_report(doctor, DOCTOR_FAIL, daemon, start,
                      "does not run in %s", ovs_rundir());
    } else {
        doctor_report(doctor, DOCTOR_FAIL, daemon,
                      "read its log, and restart it if it hangs", "%s",
                      probe_strerror(probe));
    }
}

static void
check_versions(struct doctor *doctor, const struct probe probes[])
{
    const struct json *stock = probe_get_rows(&probes[CONFIG], 5);
    const char *version = probe_get_string(doctor->health, "version");

    if (probes[SWITCH].result && probe_get_element(stock, 0)) {
        doctor_report(doctor, DOCTOR_OK, "version", NULL,
                      "this ovs-vswitchd has no port type pvrdma, which "
                      "ports do not need; see ovs-vswitchd-pvrdma(8)");
    }
    if (version[0] || probes[HEALTH].refusal) {
        doctor_report(doctor,
                      strcmp(version, PVRDMA_VERSION) ? DOCTOR_WARN
                                                      : DOCTOR_OK,
                      "version", "systemctl restart ovs-pvrdmad",
                      "ovs-pvrdmad %s, pvrdma-ctl " PVRDMA_VERSION,
                      version[0] ? version : "of an earlier release");
    }
}

/* Finds the keys of a host with the rows 'root' of table Open_vSwitch and
 * 'ssl' of table SSL, which may be NULL.  Returns whether 'root' has them. */
bool
doctor_find_keys(const struct json *root, const struct json *ssl,
                 struct doctor_keys *keys)
{
    *keys = (struct doctor_keys) {
        probe_get_key(root, "external_ids", HOST_KEYS_PRIVATE_KEY),
        probe_get_key(root, "external_ids", HOST_KEYS_CERTIFICATE),
        probe_get_key(root, "external_ids", HOST_KEYS_CA_CERT),
    };
    if (keys->private_key[0] && keys->certificate[0] && keys->ca_cert[0]) {
        return true;
    }
    keys->private_key = ssl ? probe_get_string(ssl, "private_key") : NULL;
    keys->certificate = ssl ? probe_get_string(ssl, "certificate") : NULL;
    keys->ca_cert = ssl ? probe_get_string(ssl, "ca_cert") : NULL;
    return false;
}

/* Up to release 0.7.0, "host-join" and the manual put our keys into 'ssl'. */
static void
read_keys(struct doctor *doctor, const struct json *root,
          const struct json *ssl)
{
    doctor_find_keys(root, ssl, &doctor->keys);
    doctor->keys_reach_ovn = (
        strstr(probe_get_key(root, "external_ids", "ovn-remote"), "ssl:")
        && (probe_get_key(ssl, "external_ids", "pvrdma-joined")[0]
            || strstr(probe_get_string(ssl, "ca_cert"), "/pvrdma/ca.pem")));
}

static void
read_config(struct doctor *doctor, const struct probe *probe)
{
    const struct json *row = probe_get_element(probe_get_rows(probe, 0), 0);
    const char *name = probe_get_key(row, "external_ids", "system-id");
    char hostname[HOST_NAME_MAX + 1] = "";

    if (!row) {
        return;
    }
    if (!name[0]) {
        name = probe_get_key(row, "external_ids", "hostname");
    }
    if (!name[0] && !gethostname(hostname, sizeof hostname - 1)) {
        name = hostname;
    }
    doctor->host = xstrdup(name);
    doctor->remote = probe_get_key(row, "external_ids", "pvrdma-remote");
    doctor->encap_ip = probe_get_key(row, "external_ids", "pvrdma-encap-ip");
    doctor->in_pod = probe_get_key(row, "external_ids", "kubernetes-node")[0];
    read_keys(doctor, row, probe_get_element(probe_get_rows(probe, 1), 0));
    doctor->interfaces = probe_get_rows(probe, 2);
    doctor->bridges = probe_get_rows(probe, 3);
    doctor->has_pods = probe_get_element(probe_get_rows(probe, 4), 0);
    doctor->admin_policies = probe_get_key(row, "external_ids",
                                           "kubernetes-admin-policies");
}

/* Repeats what the agent knows to be wrong with the host. */
static void
check_problems(struct doctor *doctor)
{
    const struct json *item;
    bool any = false;

    for (size_t i = 0; (item = probe_get_element(doctor->show, i)); i++) {
        const char *problem = probe_get_string(item, "problem");

        if (problem[0]) {
            doctor_report(doctor, DOCTOR_FAIL, "host", NULL, "%s", problem);
            any = true;
        }
    }
    if (doctor->show && !any) {
        doctor_report(doctor, DOCTOR_OK, "host", NULL,
                      "the agent reports no problem");
    }
}

/* Runs all checks.  'doctor' borrows from 'probes' afterward. */
static void
ask_host(struct doctor *doctor, struct probe probes[N_LOCAL_PROBES])
{
    char *local = xasprintf("unix:%s/db.sock", ovs_rundir());

    probe_start(&probes[CONFIG], local, "transact", config_query);
    probe_start_appctl(&probes[SWITCH], "ovs-vswitchd", "version", "[]");
    probe_start_appctl(&probes[SHOW], "ovs-pvrdmad", "pvrdma/show",
                       "[\"--format=json\"]");
    probe_start_appctl(&probes[HEALTH], "ovs-pvrdmad", "pvrdma/health", "[]");
    probe_run(probes, N_LOCAL_PROBES, doctor->timeout_ms);
    free(local);

    probe_parse_text(&probes[SHOW], JSON_ARRAY);
    probe_parse_text(&probes[HEALTH], JSON_OBJECT);
    doctor->show = probes[SHOW].result;
    doctor->health = probes[HEALTH].result;
    read_config(doctor, &probes[CONFIG]);
}

static void
check_host(struct doctor *doctor, struct probe probes[N_LOCAL_PROBES])
{
    ask_host(doctor, probes);
    if (doctor->host) {
        doctor_read_clock(doctor, doctor->host, &probes[HEALTH]);
    }

    check_daemon(doctor, "ovsdb-server", &probes[CONFIG],
                 "systemctl start ovsdb-server, or set OVS_RUNDIR");
    if (!doctor->in_pod) {
        check_daemon(doctor, "ovs-vswitchd", &probes[SWITCH],
                     "systemctl start ovs-vswitchd");
    }
    check_daemon(doctor, "ovs-pvrdmad", &probes[SHOW],
                 "systemctl start ovs-pvrdmad");
    check_versions(doctor, probes);
    check_problems(doctor);
    doctor_check_keys(doctor);
    doctor_check_cluster(doctor);
    doctor_check_ports(doctor);
    doctor_check_limits(doctor);
    if (doctor->has_vm) {
        doctor_check_shared_ram(doctor);
    }
    doctor_check_admin_policies(doctor);
    doctor_check_selinux(doctor);
    doctor_check_rebuild(doctor);
    doctor_check_domains(doctor);
    doctor_check_qemu(doctor);
}

static bool
exists_in(const char *dir, const char *name)
{
    char *path = xasprintf("%s/%s", dir, name);
    bool exists = !access(path, F_OK) || errno != ENOENT;

    free(path);
    return exists;
}

/* Returns false on a machine without a switch, such as a database server. */
static bool
has_switch(void)
{
    return (exists_in(ovs_rundir(), "db.sock")
            || exists_in(ovs_rundir(), "pvrdma")
            || exists_in(ovs_dbdir(), "conf.db"));
}

static void
print_findings(const struct json *findings, bool as_json)
{
    struct ds ds = DS_EMPTY_INITIALIZER;
    const struct json *item;

    if (as_json) {
        char *text = json_to_string(findings, JSSF_SORT);

        ds_put_format(&ds, "%s\n", text);
        free(text);
    }
    for (size_t i = 0; !as_json && (item = json_array_at(findings, i)); i++) {
        const char *status = probe_get_string(item, "status");
        const char *remedy = probe_get_string(item, "remedy");

        ds_put_format(&ds, "%-5s %-13s ",
                      !strcmp(status, "fail") ? "FAIL" : status,
                      probe_get_string(item, "check"));
        escape_format(&ds, "%s%s%s\n", probe_get_string(item, "message"),
                      remedy[0] ? "; remedy: " : "", remedy);
    }

    char *output = host_names_apply(ds_steal_cstr(&ds));
    if (fputs(output, stdout) == EOF || fflush(stdout)) {
        ctl_fatal("standard output: %s", ovs_strerror(errno));
    }
    free(output);
}

static void
set_qemu(struct doctor *doctor, const char *program)
{
    if (!program[0] || program[0] == '-') {
        ctl_fatal("doctor: --qemu names no program; write, for example, "
                  "--qemu=/usr/bin/qemu-system-x86_64");
    } else if (doctor->qemu) {
        ctl_fatal("doctor: --qemu is given twice; run the command once for "
                  "each QEMU");
    }
    doctor->qemu = program;
}

static void
parse_arguments(struct doctor *doctor, int argc, char *argv[])
{
    for (int i = 1; i < argc; i++) {
        char *slash = strchr(argv[i], '/');

        if (pvctl_options_take_format(argv[i])) {
            /* Done. */
        } else if (!strncmp(argv[i], "--qemu=", strlen("--qemu="))) {
            set_qemu(doctor, argv[i] + strlen("--qemu="));
        } else if (!strcmp(argv[i], "--qemu")) {
            set_qemu(doctor, i + 1 < argc ? argv[++i] : "");
        } else if (argv[i][0] == '-' || !argv[i][0] || doctor->port) {
            ctl_fatal("doctor: unexpected argument; usage: pvrdma-ctl "
                      "[OPTIONS] doctor [--format=json] [--qemu=PROGRAM] "
                      "[PORT]");
        } else if (slash) {
            *slash = '\0';
            doctor->bridge = argv[i];
            doctor->port = slash + 1;
        } else {
            doctor->port = argv[i];
        }
    }
}

static void
begin(struct doctor *doctor, const char *command)
{
    unsigned int seconds = pvctl_options.timeout;

    pvctl_options_require_plain(command);
    seconds = seconds ? MIN(seconds, 3600) : DEFAULT_TIMEOUT_S;
    doctor->timeout_ms = (int) seconds * 1000 / N_ROUNDS;
    doctor->findings = json_array_create_empty();
    shash_init(&doctor->clocks);
    sset_init(&doctor->listed);
    doctor->private_key = pvctl_options.private_key;
    doctor->certificate = pvctl_options.certificate;
    doctor->ca_cert = pvctl_options.ca_cert;

    /* The findings repeat what the libraries would log. */
    vlog_set_levels(NULL, VLF_CONSOLE, VLL_EMER);
    vlog_set_levels(NULL, VLF_SYSLOG, VLL_OFF);

    /* Resolving a server's name blocks, outside the probes' deadlines. */
    time_alarm((N_ROUNDS + 1) * doctor->timeout_ms / 1000 + GRACE_S);
}

/* Prints the findings, and returns the exit status. */
static int
finish(struct doctor *doctor, struct probe probes[N_LOCAL_PROBES])
{
    print_findings(doctor->findings, pvctl_wants_json());
    for (size_t i = 0; i < N_LOCAL_PROBES; i++) {
        probe_uninit(&probes[i]);
    }
    if (doctor->switch_ports) {
        switch_ports_uninit(doctor->switch_ports);
        free(doctor->switch_ports);
    }
    shash_destroy_free_data(&doctor->clocks);
    sset_destroy(&doctor->listed);
    json_destroy(doctor->findings);
    free(doctor->host);
    return doctor->failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* Runs another 'command' that has findings, as doctor_main().  'check' gets a
 * doctor that knows this host and its keys, and has found nothing yet. */
int
doctor_run(const char *command, const char *db,
           void (*check)(struct doctor *, void *aux), void *aux)
{
    struct probe probes[N_LOCAL_PROBES] = { { .error = 0 } };
    struct doctor doctor = { .db = db };

    begin(&doctor, command);
    if (!db || has_switch()) {
        ask_host(&doctor, probes);
        doctor_check_keys(&doctor);
        json_destroy(doctor.findings);
        doctor.findings = json_array_create_empty();
        doctor.failed = false;
    }
    check(&doctor, aux);
    return finish(&doctor, probes);
}

/* Runs the command in 'argv' and returns the exit status.  'db' is the
 * database that the user or a local cluster server names, or NULL.
 * The first finding tells '*changed' of the caller, unless that is NULL. */
int
doctor_main(int argc, char *argv[], const char *db, const bool *changed)
{
    struct probe probes[N_LOCAL_PROBES] = { { .error = 0 } };
    struct doctor doctor = { .db = db };

    parse_arguments(&doctor, argc, argv);
    begin(&doctor, argv[0]);
    if (db && !doctor.port && !has_switch()) {
        doctor_report(&doctor, DOCTOR_SKIP, "host",
                      "run this command on each host, too",
                      "this machine has no switch");
        doctor_check_cluster(&doctor);
        if (doctor.qemu) {
            doctor_check_qemu(&doctor);
        }
    } else {
        check_host(&doctor, probes);
    }
    doctor_check_server(&doctor);
    doctor_check_server_keys(&doctor);
    if (changed) {
        json_object_put(CONST_CAST(struct json *,
                                   json_array_at(doctor.findings, 0)),
                        "changed", json_boolean_create(*changed));
    }
    return finish(&doctor, probes);
}
