/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of the host's QEMU: whether it has the types that
 * "pvrdma-vm --print" uses, and whether it lets such a VM migrate. */

#include <config.h>

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ctl/base/probe.h"
#include "ctl/doctor/doctor.h"
#include "ctl/doctor/qemu-probe.h"
#include "openvswitch/dynamic-string.h"
#include "timeval.h"
#include "util.h"

#define OR_NAME ", or name the QEMU of this host's VMs with --qemu"
#define MAX_REASONS_SIZE 1000

struct qemu {
    struct doctor *doctor;
    const char *program;
    char *name;                 /* The program and its version. */
    long long int deadline_ms;  /* For all probes, in time_msec(). */

    /* Of a QEMU that cannot run any VM on a port.  That fails the check only
     * if the user has named the QEMU: a host may serve only processes. */
    enum doctor_status useless;
};

/* Returns the program 'name' in the first 'length' bytes of 'dir', or NULL. */
static char *
find_in(const char *dir, size_t length, const char *name)
{
    char *path = xasprintf("%.*s/%s", (int) length, dir, name);
    struct stat st;

    if (dir[0] == '/' && !stat(path, &st) && S_ISREG(st.st_mode)
        && !access(path, X_OK)) {
        return path;
    }
    free(path);
    return NULL;
}

/* Returns the host's QEMU, which the caller frees, or NULL.  Relative entries
 * of $PATH are skipped, since root may be in any directory. */
static char *
find_qemu(void)
{
    const char *path = getenv("PATH");

    for (const char *dir = path ? path : "/usr/bin"; *dir;) {
        size_t length = strcspn(dir, ":");
        char *program = find_in(dir, length, "qemu-system-x86_64");

        if (program) {
            return program;
        }
        dir += length + (dir[length] == ':');
    }
    return find_in("/usr/libexec", strlen("/usr/libexec"), "qemu-kvm");
}

/* 'types' is the result of qom-list-types. */
static bool
has_type(const struct json *types, const char *name)
{
    const struct json *type = NULL;

    for (size_t i = 0; (type = probe_get_element(types, i)); i++) {
        if (!strcmp(probe_get_string(type, "name"), name)) {
            return true;
        }
    }
    return false;
}

/* Reports each type that 'qemu' lacks.  Returns true if it has all. */
static bool
check_types(const struct qemu *qemu, const struct json *types)
{
    static const struct {
        const char *type;
        bool is_vital;          /* No VM can do without it. */
        const char *effect, *remedy;
    } needs[] = {
        { "vfio-user-pci", true, "no VM can use a port",
          "install QEMU 10.1 or later" OR_NAME },
        { "vmxnet3", true, "the guest's driver would refuse the RDMA device",
          "install a QEMU that was built with vmxnet3" OR_NAME },
        { "vhost-user-fs-pci", false,
          "a VM with --migratable cannot start, and no VM on a port can "
          "migrate or be saved",
          "install a QEMU that was built with vhost-user" },
        { "qtest", false,
          "a VM with --migratable cannot start, and no VM on a port can "
          "migrate or be saved",
          "install a QEMU that has the object qtest" },
        { "ivshmem-plain", false, "a VM without --migratable cannot start",
          "install a QEMU that was built with ivshmem, or print each VM's "
          "configuration with --migratable" },
    };
    bool has_all = true;

    for (size_t i = 0; i < ARRAY_SIZE(needs); i++) {
        if (!has_type(types, needs[i].type)) {
            doctor_report(qemu->doctor,
                          needs[i].is_vital ? qemu->useless : DOCTOR_WARN,
                          "qemu", needs[i].remedy, "%s lacks %s, so %s",
                          qemu->name, needs[i].type, needs[i].effect);
            has_all = false;
        }
    }
    return has_all;
}

/* Reports the blockers of a machine with a vfio-user device.  Returns true if
 * there is none. */
static bool
check_blockers(const struct qemu *qemu)
{
    struct ds text = DS_EMPTY_INITIALIZER;
    const struct json *reason = NULL;
    struct qemu_probe probe;

    qemu_probe_run(&probe, qemu->program, QEMU_PROBE_VFIO_USER,
                   "query-migrate", qemu->deadline_ms);

    const struct json *reasons = probe_get(probe.result, "blocked-reasons",
                                           JSON_ARRAY);
    for (size_t i = 0; (reason = probe_get_element(reasons, i)); i++) {
        ds_put_format(&text, "%s%s", i ? "; " : "",
                      reason->type == JSON_STRING ? json_string(reason) : "?");
    }

    bool is_blocked = probe_get_element(reasons, 0);
    if (probe.error) {
        doctor_report(qemu->doctor, DOCTOR_WARN, "qemu",
                      "correct that, or give a slow host a larger --timeout",
                      "the trial of %s with a vfio-user device has no result, "
                      "so whether VMs can migrate is unknown: %s", qemu->name,
                      probe.error);
    } else if (is_blocked) {
        doctor_report(qemu->doctor, DOCTOR_WARN, "qemu",
                      "run VMs that must move under a QEMU without that "
                      "blocker, such as 11.1.4",
                      "%s blocks migration with a vfio-user device (%.*s), so "
                      "a VM on a port can move onto this QEMU, but can "
                      "neither move off it nor be saved", qemu->name,
                      MAX_REASONS_SIZE, ds_cstr(&text));
    }

    bool can_migrate = !probe.error && !is_blocked;
    ds_destroy(&text);
    qemu_probe_uninit(&probe);
    return can_migrate;
}

static void
check_qemu(struct qemu *qemu)
{
    struct qemu_probe probe;

    qemu_probe_run(&probe, qemu->program, QEMU_PROBE_EMPTY, "qom-list-types",
                   qemu->deadline_ms);
    if (probe.error) {
        doctor_report(qemu->doctor, qemu->useless, "qemu",
                      "give a slow host a larger --timeout, repair that "
                      "QEMU" OR_NAME, "%s cannot be asked: %s", qemu->program,
                      probe.error);
        qemu_probe_uninit(&probe);
        return;
    }

    const struct json *version = probe_get(probe.version, "qemu", JSON_OBJECT);
    qemu->name = xasprintf("%s (%lld.%lld.%lld)", qemu->program,
                           probe_get_integer(version, "major"),
                           probe_get_integer(version, "minor"),
                           probe_get_integer(version, "micro"));

    bool has_all = check_types(qemu, probe.result);
    if (has_type(probe.result, "vfio-user-pci") && check_blockers(qemu)
        && has_all) {
        doctor_report(qemu->doctor, DOCTOR_OK, "qemu", NULL,
                      "%s can run, migrate and save VMs on ports", qemu->name);
    }
    free(qemu->name);
    qemu_probe_uninit(&probe);
}

/* Checks the QEMU that the user has named, or else the host's. */
void
doctor_check_qemu(struct doctor *doctor)
{
    char *found = doctor->qemu ? NULL : find_qemu();
    struct qemu qemu = {
        .doctor = doctor,
        .program = doctor->qemu ? doctor->qemu : found,
        .deadline_ms = time_msec() + doctor->timeout_ms,
        .useless = doctor->qemu ? DOCTOR_FAIL : DOCTOR_WARN,
    };

    if (qemu.program) {
        check_qemu(&qemu);
    } else {
        doctor_report(doctor, DOCTOR_SKIP, "qemu",
                      "if this host runs VMs, name their QEMU with --qemu",
                      "no QEMU was found; ports for processes need none");
    }
    free(found);
}
