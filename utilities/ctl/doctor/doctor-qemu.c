/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of the host's QEMU: whether it has the types that
 * "pvrdma-vm --print" uses, and whether it lets such a VM migrate.  The
 * command "qemu-check" makes the second check alone. */

#include <config.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/qemu-program.h"
#include "common/qemu-verdict.h"
#include "ctl/base/probe.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/doctor/doctor.h"
#include "ctl/doctor/qemu-probe.h"
#include "db-ctl-base.h"
#include "openvswitch/dynamic-string.h"
#include "timeval.h"
#include "util.h"

#define OR_NAME ", or name the QEMU of this host's VMs with --qemu"
#define MAX_REASONS_SIZE 1000
#define CHECK_TIMEOUT_S 120     /* Of "qemu-check", by default. */

struct qemu {
    struct doctor *doctor;
    const char *program;
    char *name;                 /* The program and its version. */
    long long int deadline_ms;  /* For all probes, in time_msec(). */

    /* Of a QEMU that cannot run any VM on a port.  That fails the check only
     * if the user has named the QEMU: a host may serve only processes. */
    enum doctor_status useless;
};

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

/* Returns the blockers in 'probe' of query-migrate, or NULL for none. */
static const struct json *
get_blockers(const struct qemu_probe *probe)
{
    const struct json *reasons = probe_get(probe->result, "blocked-reasons",
                                           JSON_ARRAY);

    return probe_get_element(reasons, 0) ? reasons : NULL;
}

/* Has this host a port that follows its VM to other hosts? */
static bool
has_migratable_ports(const struct doctor *doctor)
{
    return probe_get_integer(doctor->health, "migratable_ports") > 0;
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

    const struct json *reasons = get_blockers(&probe);
    for (size_t i = 0; (reason = probe_get_element(reasons, i)); i++) {
        ds_put_format(&text, "%s%s", i ? "; " : "",
                      reason->type == JSON_STRING ? json_string(reason) : "?");
    }

    if (probe.error) {
        doctor_report(qemu->doctor, DOCTOR_WARN, "qemu",
                      "correct that, or give a slow host a larger --timeout",
                      "the trial of %s with a vfio-user device has no result, "
                      "so whether VMs can migrate is unknown: %s", qemu->name,
                      probe.error);
    } else if (reasons) {
        doctor_report(qemu->doctor,
                      has_migratable_ports(qemu->doctor) ? DOCTOR_FAIL
                                                         : DOCTOR_WARN,
                      "qemu", QEMU_REMEDY,
                      "%s blocks migration with a vfio-user device (%.*s), so "
                      "a VM on a port can neither move off it nor be saved",
                      qemu->name, MAX_REASONS_SIZE, ds_cstr(&text));
    }

    bool can_migrate = !probe.error && !reasons;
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

/* Names the VMs that the agent knows to be stuck. */
static void
check_vms(struct doctor *doctor)
{
    const struct json *vms = probe_get(doctor->health, "stuck_vms",
                                       JSON_OBJECT);
    bool host_blocks = probe_get(doctor->health, "qemu_blocks", JSON_TRUE);
    const struct shash_node **sorted = vms ? shash_sort(json_object(vms))
                                           : NULL;

    for (size_t i = 0; sorted && i < shash_count(json_object(vms)); i++) {
        const char *port = sorted[i]->name;
        enum vm_qemu vm = qemu_verdict_from_string(probe_get_string(vms,
                                                                    port));

        if (qemu_verdict_is_stuck(vm)
            && (!doctor->port || !strcmp(doctor->port, port))) {
            doctor_report(doctor, DOCTOR_WARN, "vm",
                          qemu_verdict_get_remedy(vm, host_blocks), "%s: %s",
                          port, qemu_verdict_explain(vm));
        }
    }
    free((void *) sorted);
}

/* Checks the QEMU that the user has named, or else the host's, and those of
 * the running VMs. */
void
doctor_check_qemu(struct doctor *doctor)
{
    char *found = doctor->qemu ? NULL : qemu_program_find();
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
    check_vms(doctor);
}

/* The command "qemu-check". */

static void
run_probe(struct qemu_probe *probe, const char *program,
          enum qemu_probe_machine machine, const char *command)
{
    unsigned int seconds = pvctl_options.timeout ? pvctl_options.timeout
                                                 : CHECK_TIMEOUT_S;

    qemu_probe_run(probe, program, machine, command,
                   time_msec() + seconds * 1000LL);
}

static bool
lacks_device(const char *program)
{
    struct qemu_probe probe;

    run_probe(&probe, program, QEMU_PROBE_EMPTY, "qom-list-types");

    bool lacks = probe.result && !has_type(probe.result, "vfio-user-pci");
    qemu_probe_uninit(&probe);
    return lacks;
}

/* Returns whether 'program' blocks, migrates or is useless with 'machine', or
 * exits. */
static enum host_qemu
try_machine(const char *program, enum qemu_probe_machine machine)
{
    struct qemu_probe probe;

    run_probe(&probe, program, machine, "query-migrate");
    if (probe.error && !lacks_device(program)) {
        ctl_fatal("qemu-check: %s cannot be asked: %s; repair that QEMU, or "
                  "name another", program, probe.error);
    }

    enum host_qemu verdict = probe.error ? HOST_QEMU_USELESS
                             : get_blockers(&probe) ? HOST_QEMU_BLOCKS
                             : HOST_QEMU_MIGRATES;
    qemu_probe_uninit(&probe);
    return verdict;
}

static enum host_qemu
try_qemu(const char *program)
{
    enum host_qemu plain = try_machine(program, QEMU_PROBE_PLAIN_VFIO_USER);

    return plain == HOST_QEMU_BLOCKS
           && try_machine(program, QEMU_PROBE_VFIO_USER) == HOST_QEMU_MIGRATES
           ? HOST_QEMU_LIFTS : plain;
}

/* Returns the exit status, an enum host_qemu. */
int
doctor_qemu_main(int argc, char *argv[])
{
    static const char *const findings[] = {
        [HOST_QEMU_MIGRATES] = "has no blocker for VMs on ports",
        [HOST_QEMU_LIFTS] = "lifts its blocker for VMs on ports",
        [HOST_QEMU_BLOCKS] = "blocks the migration of VMs on ports",
        [HOST_QEMU_USELESS] = "lacks vfio-user-pci",
    };

    if (argc > 2 || (argc == 2 && (!argv[1][0] || argv[1][0] == '-'))) {
        ctl_fatal("qemu-check: unexpected argument; usage: pvrdma-ctl "
                  "qemu-check [PROGRAM]");
    }
    pvctl_options_require_plain(argv[0]);

    char *program = argc == 2 ? xstrdup(argv[1]) : qemu_program_find();
    if (!program) {
        ctl_fatal("qemu-check: no QEMU was found; name the program");
    }

    enum host_qemu verdict = try_qemu(program);
    printf("%s %s\n", program, findings[verdict]);
    free(program);
    return (int) verdict;
}
