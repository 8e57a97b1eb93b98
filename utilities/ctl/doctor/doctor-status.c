/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The command "status": the whole cluster on one screen, from the database. */

#include <config.h>

#include "ctl/doctor/doctor.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "common/array-names.h"
#include "common/escape.h"
#include "common/gateway-keys.h"
#include "common/ovs-compat.h"
#include "common/path-causes.h"
#include "common/qemu-verdict.h"
#include "common/roce-options.h"
#include "ctl/base/probe.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/arrays.h"
#include "openvswitch/shash.h"
#include "svec.h"
#include "timeval.h"
#include "util.h"

#define MAX_FAULT_LINES 14      /* With the summary, that is a screen. */
#define MAX_KEEPERS 4           /* That a line of text names. */
#define CRASH_SHOWN_MS (60 * 60 * 1000LL)

/* Of some things, how many are well. */
struct tally {
    size_t n, n_well;
};

static bool
count(struct tally *tally, bool is_well)
{
    tally->n++;
    tally->n_well += is_well;
    return is_well;
}

/* Gives the last finding the member 'name'. */
static void
put_number(const struct doctor *doctor, const char *name, size_t n)
{
    const struct json *last = json_array_at(
        doctor->findings, json_array_size(doctor->findings) - 1);

    json_object_put(CONST_CAST(struct json *, last), name,
                    json_integer_create((long long int) n));
}

static void
report_tally(struct doctor *doctor, const char *check, const char *adjective,
             struct tally tally)
{
    doctor_report(doctor, DOCTOR_OK, check, NULL,
                  "%"PRIuSIZE" of %"PRIuSIZE" %s", tally.n_well, tally.n,
                  adjective);
    put_number(doctor, adjective, tally.n_well);
    put_number(doctor, "total", tally.n);
}

/* Does what 'host' says count, and is nobody working on it? */
static bool
is_in_service(const char *host)
{
    const struct pvrec_host *row = pvctl_host_find(host);

    return row && !row->drain && pvctl_host_alive(host);
}

static void
check_hosts(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    size_t n_alive = 0, n_drained = 0, n_dead = 0;
    struct ds drained = DS_EMPTY_INITIALIZER;
    const struct pvrec_host *host = NULL;

    PVREC_HOST_FOR_EACH (host, idl) {
        if (host->qemu_blocks && pvctl_host_alive(host->name)) {
            doctor_report(doctor, DOCTOR_WARN, "qemu", QEMU_REMEDY,
                          "%s has a QEMU that blocks migration, so a VM that "
                          "starts or arrives there cannot leave", host->name);
        }
        if (host->drain) {
            ds_put_format(&drained, "%s%s", n_drained++ ? ", " : " (",
                          host->name);
        } else if (pvctl_host_alive(host->name)) {
            n_alive++;
        } else {
            n_dead++;
            doctor_report(doctor, DOCTOR_FAIL, "host",
                          "run \"pvrdma-ctl doctor\" there", "%s is dead",
                          host->name);
        }
    }
    doctor_report(doctor, DOCTOR_OK, "hosts", NULL, "%"PRIuSIZE" alive, "
                  "%"PRIuSIZE" dead, %"PRIuSIZE" drained%s%s", n_alive, n_dead,
                  n_drained, ds_cstr(&drained), n_drained ? ")" : "");
    put_number(doctor, "alive", n_alive);
    put_number(doctor, "dead", n_dead);
    put_number(doctor, "drained", n_drained);
    ds_destroy(&drained);
}

static void
check_uplink(struct doctor *doctor, struct tally *uplinks, const char *host,
             const char *name, bool is_up)
{
    if (is_in_service(host) && !count(uplinks, is_up)) {
        doctor_report(doctor, DOCTOR_FAIL, "uplink",
                      "run \"pvrdma-ctl doctor\" there", "%s on %s is down",
                      name, host);
    }
}

static void
check_uplinks(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    static const char roce[] = ROCE_TYPE "/";
    const struct pvrec_uplink *uplink = NULL;
    const struct pvrec_host *host = NULL;
    const struct smap_node *node = NULL;
    struct tally uplinks = { .n = 0 };

    PVREC_UPLINK_FOR_EACH (uplink, idl) {
        check_uplink(doctor, &uplinks, uplink->host, uplink->name,
                     !strcmp(uplink->state, "up"));
    }
    PVREC_HOST_FOR_EACH (host, idl) {
        SMAP_FOR_EACH (node, &host->features) {
            if (!strncmp(node->key, roce, strlen(roce))) {
                check_uplink(doctor, &uplinks, host->name,
                             strrchr(node->key, '/') + 1,
                             !strncmp(node->value, "up", 2));
            }
        }
    }
    report_tally(doctor, "uplinks", "up", uplinks);
}

/* Reports 'fault', which it frees, of the binding 'b' or of the VM that it is
 * a gateway for.  The remedy is to run 'command' for the VM. */
static void
report_port(struct doctor *doctor, enum doctor_status status,
            const struct pvrec_port_binding *b, const char *command,
            char *fault)
{
    const char *vm = smap_get_def(&b->options, GATEWAY_KEY_FOR, b->port);
    char *remedy = xasprintf("run \"pvrdma-ctl %s %s\" there", command,
                             SHELL_WORD(vm));

    doctor_report(doctor, status, "port", remedy, "%s on %s: %s", vm, b->host,
                  fault);
    free(remedy);
    free(fault);
}

static void
check_vm(struct doctor *doctor, const struct pvrec_port_binding *b)
{
    if (b->up && b->reason[0]) {
        report_port(doctor, DOCTOR_FAIL, b, "doctor", xstrdup(b->reason));
    }
    for (size_t i = 0; i < b->n_lost_arrays; i++) {
        const struct path_cause_words *cause = &path_causes[
            path_cause_from_string(smap_get(&b->lost_causes,
                                            b->lost_arrays[i]))];

        doctor_report(doctor, DOCTOR_FAIL, "port", cause->remedy,
                      "%s on %s: the path to the array %s is lost%s: %s",
                      b->port, b->host, b->lost_arrays[i],
                      b->n_live_arrays ? "" : ", and no other is live",
                      cause->text);
    }
    for (size_t i = 0; i < b->n_slow_arrays; i++) {
        report_port(doctor, DOCTOR_FAIL, b, "top", xasprintf(
            "the array %s is slow, and has had an I/O for over 5 s",
            b->slow_arrays[i]));
    }
    if (b->crashed_at > time_wall_msec() - CRASH_SHOWN_MS) {
        report_port(doctor, DOCTOR_WARN, b, "doctor", xasprintf(
            "the device crashed %lld min ago",
            MAX(0, time_wall_msec() - b->crashed_at) / 60000));
    }
    if (b->starved) {
        report_port(doctor, DOCTOR_WARN, b, "top", xasprintf(
            "the %s is starved of processor time",
            smap_get(&b->options, GATEWAY_KEY_FOR) ? "gateway" : "device"));
    }
}

/* A VM whose port has one host loses only saving, so it gets a warning. */
static void
check_stuck(struct doctor *doctor, const struct pvrec_port *port,
            const struct pvrec_port_binding *b)
{
    const struct pvrec_host *host = pvctl_host_find(b->host);
    enum vm_qemu vm = qemu_verdict_from_string(b->qemu);

    if (host && qemu_verdict_is_stuck(vm)) {
        doctor_report(doctor,
                      vm == VM_QEMU_BLOCKED && pvctl_port_follows_vm(port)
                      ? DOCTOR_FAIL : DOCTOR_WARN, "qemu",
                      qemu_verdict_get_remedy(vm, host->qemu_blocks),
                      "%s on %s: %s", b->port, b->host,
                      qemu_verdict_explain(vm));
    }
}

/* Two commands at once can leave a declaration without its array. */
static void
check_declaration(struct doctor *doctor, const char *kind, const char *name,
                  const char *switch_, char *const arrays[], size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(arrays[i], ARRAY_NAME_NONE) != 0
            && !arrays_count_addresses(switch_, arrays[i])) {
            doctor_report(doctor, DOCTOR_FAIL, "array", "give it its "
                          "addresses with \"pvrdma-ctl native-add\"",
                          "%s %s declares the array %s, which switch %s lacks",
                          kind, name, arrays[i], switch_);
        }
    }
}

static void
check_declarations(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    const struct pvrec_port_group *group = NULL;
    const struct pvrec_port *port = NULL;

    PVREC_PORT_GROUP_FOR_EACH (group, idl) {
        check_declaration(doctor, "port group", group->name, group->switch_,
                          group->arrays, group->n_arrays);
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        check_declaration(doctor, "port", port->name, port->switch_,
                          port->arrays,
                          port->created_by[0] ? 0 : port->n_arrays);
    }
}

static void
check_ports(struct doctor *doctor)
{
    struct tally ports = { .n = 0 }, paths = { .n = 0 };
    const struct pvrec_port *port = NULL;

    PVREC_PORT_FOR_EACH_BYINDEX (port, pvctl_indexes.port) {
        const struct pvrec_port_binding *b = pvctl_port_holder(port);

        if (!b) {
            continue;
        }
        if (!smap_get(&b->options, GATEWAY_KEY_FOR) && is_in_service(b->host)
            && !pvctl_binding_awaits_vm(b)
            && !count(&ports, b->up)) {
            report_port(doctor, DOCTOR_WARN, b, "doctor",
                        xasprintf("it is down: %s", b->reason));
        }
        check_vm(doctor, b);
        check_stuck(doctor, port, b);
        paths.n += b->n_live_arrays + b->n_lost_arrays;
        paths.n_well += b->n_live_arrays;
    }
    report_tally(doctor, "ports", "up", ports);
    report_tally(doctor, "paths", "live", paths);
}

/* The hosts that keep one setting from an earlier database. */
struct keepers {
    const struct smap_node *entry;      /* Of Host_Private:kept. */
    struct svec hosts;                  /* Their names. */
};

/* Returns NULL or the malloc()ed remedy for 'value' of Host_Private:kept.  A
 * host has written that, so the shell must see nothing but arguments. */
static char *
make_adoption(const char *value)
{
    struct json *words = json_from_string(value);
    size_t n = words->type == JSON_ARRAY ? json_array_size(words) : 0;
    struct ds command = DS_EMPTY_INITIALIZER;

    for (size_t i = 0; i < n; i++) {
        const struct json *word = json_array_at(words, i);
        const char *text = word->type == JSON_STRING ? json_string(word) : "";
        size_t size = TEXT_QUOTED_SIZE(strlen(text));
        char *quoted = xmalloc(size);

        ds_put_format(&command, " %s", text_quote(quoted, size, text));
        free(quoted);
    }

    char *remedy = !n ? NULL : xasprintf(
        "adopt it with \"pvrdma-ctl%s\", or drop all that a host keeps with "
        "\"ovs-appctl -t ovs-pvrdmad pvrdma/forget-policy\" there",
        ds_cstr(&command));
    ds_destroy(&command);
    json_destroy(words);
    return remedy;
}

static void
report_keepers(struct doctor *doctor, struct keepers *k)
{
    size_t n = pvctl_wants_json() ? k->hosts.n : MIN(k->hosts.n, MAX_KEEPERS);
    struct ds names = DS_EMPTY_INITIALIZER;
    char *remedy = make_adoption(k->entry->value);

    svec_sort(&k->hosts);
    for (size_t i = 0; i < n; i++) {
        ds_put_format(&names, "%s%s", i ? ", " : "", k->hosts.names[i]);
    }
    if (n < k->hosts.n) {
        ds_put_format(&names, " and %"PRIuSIZE" more", k->hosts.n - n);
    }
    doctor_report(doctor, DOCTOR_FAIL, "kept", remedy,
                  "%s keep%s from an earlier database %s", ds_cstr(&names),
                  k->hosts.n > 1 ? "" : "s", k->entry->key);
    ds_destroy(&names);
    free(remedy);
}

static void
check_kept(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    struct shash all = SHASH_INITIALIZER(&all);
    const struct pvrec_host_private *row = NULL;
    const struct smap_node *entry = NULL;

    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        if (!pvctl_host_alive(row->host)) {
            continue;           /* Its row may be the backup's. */
        }
        SMAP_FOR_EACH (entry, &row->kept) {
            char *key = xasprintf("%s\n%s", entry->key, entry->value);
            struct keepers *k = shash_find_data(&all, key);

            if (!k) {
                k = xmalloc(sizeof *k);
                *k = (struct keepers) { entry, SVEC_EMPTY_INITIALIZER };
                shash_add(&all, key, k);
            }
            svec_add(&k->hosts, row->host);
            free(key);
        }
    }

    const struct shash_node **sorted = shash_sort(&all);
    for (size_t i = 0; i < shash_count(&all); i++) {
        struct keepers *k = sorted[i]->data;

        report_keepers(doctor, k);
        svec_destroy(&k->hosts);
    }
    free((void *) sorted);
    shash_destroy_free_data(&all);
}

static void
summarize(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    check_hosts(doctor, idl);
    check_uplinks(doctor, idl);
    check_ports(doctor);
    check_declarations(doctor, idl);
    check_kept(doctor, idl);
    doctor_summarize_separation(doctor, idl);
}

/* Adds the findings of 'all' that have 'status'.  Text takes only so many as
 * '*roomp' allows.  Returns the number of those left out. */
static size_t
take(struct doctor *doctor, const struct json *all, const char *status,
     size_t *roomp)
{
    const struct json *finding = NULL;
    size_t n_left = 0;

    for (size_t i = 0; (finding = probe_get_element(all, i)); i++) {
        if (strcmp(probe_get_string(finding, "status"), status) != 0) {
            continue;
        }
        if (*roomp) {
            --*roomp;
            json_array_add(doctor->findings, json_clone(finding));
        } else {
            n_left++;
        }
    }
    return n_left;
}

static void
check_cluster(struct doctor *doctor, void *aux OVS_UNUSED)
{
    size_t room = pvctl_wants_json() ? SIZE_MAX : MAX_FAULT_LINES;

    doctor->summarize = summarize;
    if (!doctor->db && !doctor->remote) {
        doctor->db = ctl_default_db();
    }

    struct json *hosts = doctor_check_database(doctor);
    if (!hosts && !doctor->failed) {
        doctor_report(doctor, DOCTOR_FAIL, "database", "run this command as "
                      "root on a host or a server; a host outside a cluster "
                      "needs \"pvrdma-ctl init-local\"",
                      "none could be read, so the status is unknown");
    }
    json_destroy(hosts);

    struct json *all = doctor->findings;
    doctor->findings = json_array_create_empty();

    size_t n_left = take(doctor, all, "fail", &room);
    n_left += take(doctor, all, "warn", &room);
    if (n_left) {
        doctor_report(doctor, DOCTOR_WARN, "more", "give --format=json",
                      "%"PRIuSIZE" further faults", n_left);
    }
    room = SIZE_MAX;
    take(doctor, all, "skip", &room);
    take(doctor, all, "ok", &room);
    json_destroy(all);
}

/* As doctor_main(). */
int
doctor_status_main(int argc, char *argv[], const char *db)
{
    for (int i = 1; i < argc; i++) {
        if (!pvctl_options_take_format(argv[i])) {
            ctl_fatal("status: unexpected argument; usage: pvrdma-ctl "
                      "[OPTIONS] status [--format=json]");
        }
    }
    return doctor_run(argv[0], db, check_cluster, NULL);
}
