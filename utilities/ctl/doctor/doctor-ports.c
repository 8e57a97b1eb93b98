/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of ports, uplinks and resource limits. */

#include <config.h>

#include "ctl/doctor/doctor.h"

#include <errno.h>
#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/selinux.h"
#include "base/text.h"
#include "common/port-options.h"
#include "ctl/base/probe.h"
#include "dirs.h"
#include "openvswitch/shash.h"
#include "socket-util.h"
#include "sset.h"
#include "util.h"

#define KIB 1024ULL
#define MIB (1024 * KIB)

/* Checks the socket that the unit makes for the device of 'port'. */
static void
check_device_socket(struct doctor *doctor, const char *port)
{
    char *path = xasprintf("/run/pvrdma-vm/%s.sock", port);
    const struct group *kvm = getgrnam("kvm");
    struct stat st;

    if (kvm && !lstat(path, &st) && st.st_gid == kvm->gr_gid
        && st.st_mode & S_IWGRP) {
        char *remedy = xasprintf("restart the device when its VM is down; a "
                                 "QEMU that is neither root's nor libvirt's "
                                 "then needs \"pvrdma-vm-unit --user USER "
                                 "start %s\"", SHELL_WORD(port));

        doctor_report(doctor, DOCTOR_WARN, "vm", remedy,
                      "each member of the group kvm can open %s", path);
        free(remedy);
    }
    free(path);
}

static void
check_socket(struct doctor *doctor, const char *port)
{
    const char *rundir = getenv("PVRDMA_RUNDIR");
    char *path = xasprintf("%s/pvrdma/%s/sock",
                           rundir && rundir[0] ? rundir : ovs_rundir(), port);
    int fd = make_unix_socket(SOCK_SEQPACKET, true, NULL, path);
    struct stat st;

    if (fd == -EACCES && selinux_has_denied(path)) {
        doctor_report(doctor, DOCTOR_FAIL, "socket",
                      "see Documentation/howto/packages.rst",
                      "SELinux denies this process %s", path);
    } else if (stat(path, &st)) {
        int error = errno;

        doctor_report(doctor, DOCTOR_FAIL, "socket",
                      error == EACCES ? "open the directories above it"
                      : "check the port's name, and restart ovs-pvrdmad",
                      "%s: %s", path, ovs_strerror(error));
    } else if (fd >= 0 || fd == -EACCES) {
        bool open = fd >= 0 && st.st_mode & (S_IWUSR | S_IWGRP | S_IWOTH);

        doctor_report(doctor, open ? DOCTOR_OK : DOCTOR_FAIL, "socket",
                      "set the port's options:socket-owner to the programs' "
                      "user", "%s %s (owner %u:%u, mode %03o)", path,
                      open ? "admits this user" : "is closed", st.st_uid,
                      st.st_gid, st.st_mode & 0777);
    } else {
        doctor_report(doctor, DOCTOR_FAIL, "socket",
                      "systemctl restart ovs-pvrdmad", "%s: %s", path,
                      ovs_strerror(-fd));
    }
    if (fd >= 0) {
        close(fd);
    }
    free(path);
}

/* Checks the port 'name', which the agent shows as 'port'. */
static void
check_state(struct doctor *doctor, const char *name, const struct json *port)
{
    const char *error = probe_get_string(port, "config_error");
    const char *warning = probe_get_string(port, "warning");
    const char *reason = probe_get_string(port, "reason");
    const struct json *defined = probe_get(doctor->health, "defined",
                                           JSON_OBJECT);

    if (probe_get(port, "standby", JSON_TRUE)) {
        doctor_report(doctor, DOCTOR_OK, "port", NULL, "%s stands by: %s",
                      name, reason);
    } else if (probe_get(port, "unseparated", JSON_TRUE)) {
        char *remedy = doctor_format_separation(doctor, port);

        doctor_report(doctor, DOCTOR_FAIL, "port", remedy, "%s is down: %s",
                      name, reason);
        free(remedy);
        if (warning[0]) {
            /* It may say why a remedy that was tried is not in force. */
            doctor_report(doctor, DOCTOR_WARN, "port", NULL, "%s: %s", name,
                          warning);
        }
    } else if (strcmp(probe_get_string(port, "state"), "up") != 0) {
        doctor_report(doctor, DOCTOR_FAIL, "port", NULL, "%s is down: %s",
                      name, reason);
    } else if (error[0]) {
        doctor_report(doctor, DOCTOR_FAIL, "port",
                      probe_get(defined, name, JSON_TRUE)
                      ? "correct it with \"pvrdma-ctl port-set\""
                      : "correct it with \"ovs-vsctl set Interface\"",
                      "%s has a setting that is not in force: %s", name,
                      error);
    } else {
        doctor_report(doctor, warning[0] ? DOCTOR_WARN : DOCTOR_OK, "port",
                      NULL, "%s is up%s%s", name, warning[0] ? ": " : "",
                      warning);
    }
}

/* Checks what the port 'name' needs to reach native endpoints. */
static void
check_native(struct doctor *doctor, const char *name)
{
    const struct json *native = probe_get(
        probe_get(doctor->health, "native", JSON_OBJECT), name, JSON_STRING);
    const struct json *admitted = probe_get(doctor->health, "natives_admitted",
                                            JSON_OBJECT);

    if (!native) {
        if (probe_get(admitted, name, JSON_TRUE)) {
            doctor_report(doctor, DOCTOR_OK, "native", NULL,
                          "%s: the VM reaches only ports; native endpoints "
                          "need protocol=nvme, an uplink of type=roce, or "
                          "options:ids=native, with which "PORT_NATIVE_PRICE,
                          name);
        }
        return;
    }

    const char *problem = json_string(native);
    doctor_report(doctor, problem[0] ? DOCTOR_FAIL : DOCTOR_OK, "native",
                  "see Documentation/howto/native.rst", "%s: %s", name,
                  problem[0] ? problem : "can reach native endpoints");
    if (probe_get(admitted, name, JSON_FALSE)) {
        doctor_report(doctor, DOCTOR_WARN, "native",
                      "pvrdma-ctl native-add SWITCH ADDRESS [VLAN]",
                      "%s: no native endpoint is admitted to its switch and "
                      "VLAN", name);
    }
}

/* Checks the VM of the port 'name', which the agent shows as 'port'. */
static void
check_vm(struct doctor *doctor, const char *name, const struct json *port)
{
    const struct json *sessions = probe_get(port, "sessions", JSON_ARRAY);
    const struct json *session;

    for (size_t i = 0; (session = probe_get_element(sessions, i)); i++) {
        const struct json *vm = probe_get(session, "vm", JSON_OBJECT);
        const char *problem = probe_get_string(vm, "problem");

        if (vm) {
            doctor->has_vm = true;
            doctor_check_code(doctor, name, probe_get_integer(session, "pid"));
            check_device_socket(doctor, name);
        }
        if (problem[0]) {
            doctor_report(doctor, DOCTOR_WARN, "vm", NULL, "%s: %s", name,
                          problem);
        }
    }
}

/* Names each cause of a relay once. */
static void
check_relays(struct doctor *doctor, const char *name, const struct json *port)
{
    const struct json *sessions = probe_get(port, "sessions", JSON_ARRAY);
    struct sset seen = SSET_INITIALIZER(&seen);
    const struct json *session, *relay;

    for (size_t i = 0; (session = probe_get_element(sessions, i)); i++) {
        const struct json *relays = probe_get(session, "relays", JSON_ARRAY);

        for (size_t j = 0; (relay = probe_get_element(relays, j)); j++) {
            const char *cause = probe_get_string(relay, "cause");
            const char *remedy = probe_get_string(relay, "remedy");

            if (sset_add(&seen, cause)) {
                doctor_report(doctor, remedy[0] ? DOCTOR_WARN : DOCTOR_OK,
                              "relay", remedy[0] ? remedy : NULL,
                              "%s: the stream to %s takes the slower relay, "
                              "because %s", name,
                              probe_get_string(relay, "peer_port"), cause);
            }
        }
    }
    sset_destroy(&seen);
}

static void
report_ipsec(struct doctor *doctor, const char *name,
             const struct json *stream)
{
    const char *verdict = probe_get_string(stream, "ipsec");
    const char *host = probe_get_string(stream, "peer_host");
    const char *kind = probe_get_string(stream, "kind");

    if (!strcmp(verdict, "selected")) {
        doctor_report(doctor, DOCTOR_OK, "ipsec", NULL, "%s: a policy selects "
                      "the %s stream to host %s", name, kind, host);
    } else if (!strcmp(verdict, "unknown")
               && probe_get_string(stream, "address")[0]) {
        doctor_report(doctor, DOCTOR_WARN, "ipsec", "see whether \"ip -s xfrm "
                      "state\" counts the stream's traffic", "%s: the %s "
                      "stream to host %s may be in clear: its policy needs a "
                      "mark or a device, does not require ESP, or yields to "
                      "another", name, kind, host);
    } else if (!strcmp(verdict, "unknown")) {
        doctor_report(doctor, DOCTOR_WARN, "ipsec", "compare \"ss -tn\" with "
                      "\"ip xfrm policy\"", "%s: the addresses of the %s "
                      "stream to host %s are unknown", name, kind, host);
    } else {
        /* These kinds exist only if the operator has allowed them. */
        bool is_allowed = !strcmp(kind, "direct") || !strcmp(kind, "adapter");

        doctor_report(doctor, is_allowed ? DOCTOR_OK : DOCTOR_WARN, "ipsec",
                      "add a policy for the stream's addresses and ports, "
                      "which pvrdma/show has", "%s: no policy selects the %s "
                      "stream to host %s, so IPsec does not encrypt it", name,
                      kind, host);
    }
}

/* Says what IPsec does to the streams in use, where it covers the peer. */
static void
check_ipsec(struct doctor *doctor, const char *name, const struct json *port)
{
    const struct json *sessions = probe_get(port, "sessions", JSON_ARRAY);
    struct sset seen = SSET_INITIALIZER(&seen);
    const struct json *session, *stream;

    for (size_t i = 0; (session = probe_get_element(sessions, i)); i++) {
        const struct json *streams = probe_get(session, "streams", JSON_ARRAY);

        for (size_t j = 0; (stream = probe_get_element(streams, j)); j++) {
            const char *verdict = probe_get_string(stream, "ipsec");

            if (verdict[0] && sset_add_and_free(&seen, xasprintf(
                    "%s %s %s", verdict, probe_get_string(stream, "kind"),
                    probe_get_string(stream, "peer_host")))) {
                report_ipsec(doctor, name, stream);
            }
        }
    }
    sset_destroy(&seen);
}

static void
check_crash(struct doctor *doctor, const char *name, const struct json *port)
{
    const long long int shown_s = 24LL * 60 * 60;
    long long int age_s = probe_get_integer(port, "crash_age_s");

    if (probe_get(port, "crash_age_s", JSON_INTEGER) && age_s < shown_s) {
        doctor_report(doctor, DOCTOR_WARN, "vm", "report it with the log of "
                      "pvrdma-vm", "%s: the device crashed %lld s ago, and "
                      "the VM's QPs failed", name, age_s);
    }
}

/* Lists the peers that the network's rules do not clearly pass.  A denial that
 * is obeyed is what the operator asked for, unless a limit of the traces may
 * have caused it.  Guests of two tenants seldom have a router between them. */
static void
check_rules(struct doctor *doctor, const char *name, const struct json *port)
{
    const struct json *pairs = probe_get(port, "rules", JSON_ARRAY);
    const struct json *pair;

    for (size_t i = 0; (pair = probe_get_element(pairs, i)); i++) {
        bool is_denied = !strcmp(probe_get_string(pair, "verdict"), "denied");
        const char *peer = probe_get_string(pair, "peer_port");
        const char *reason = probe_get_string(pair, "reason");
        const char *partial = probe_get_string(pair, "partial");
        const char *cause = probe_get_string(pair, "cause");

        if (cause[0] && strcmp(cause, "no-router") != 0) {
            doctor_report(doctor, DOCTOR_WARN, "rules",
                          probe_get_string(pair, "remedy"), "%s: the traces "
                          "cannot follow RoCEv2 %s (limit \"%s\" of "
                          "Documentation/topics/rules.rst)", name, reason,
                          cause);
        } else if (is_denied && probe_get(pair, "ignored", JSON_TRUE)) {
            doctor_report(doctor, DOCTOR_WARN, "rules", "allow UDP port 4791 "
                          "both ways, or set options:router-mac, before you "
                          "remove other_config:pvrdma-rules", "%s reaches %s "
                          "only by pvrdma-rules=warn: RoCEv2 is dropped %s",
                          name, peer, reason);
        } else if (is_denied) {
            doctor_report(doctor, DOCTOR_OK, "rules", NULL, "%s is kept from "
                          "%s: RoCEv2 is dropped %s", name, peer, reason);
        } else if (reason[0]) {
            doctor_report(doctor, DOCTOR_WARN, "rules", "see that the two "
                          "agents run, and that ovs-vswitchd has its flows",
                          "%s: RoCEv2 is not known to pass %s", name, reason);
        } else if (partial[0]) {
            doctor_report(doctor, DOCTOR_WARN, "rules", "keep VLANs or lists "
                          "of peers meanwhile", "%s: the rules on the side of "
                          "%s are not seen, since %s", name, peer, partial);
        }
    }
}

static void
check_port(struct doctor *doctor, const char *name)
{
    const struct json *row = probe_find(doctor->interfaces, "name", name);
    const struct json *port = probe_find(doctor->show, "port", name);
    const char *error = probe_get_string(row, "error");

    if (port && doctor->bridge
        && strcmp(probe_get_string(port, "bridge"), doctor->bridge) != 0) {
        doctor_report(doctor, DOCTOR_FAIL, "port", "name that switch",
                      "%s is on switch %s", name,
                      probe_get_string(port, "bridge"));
    } else if (port) {
        check_state(doctor, name, port);
        doctor_check_separation(doctor, port);
        if (!doctor_check_gateways(doctor, name, port)
            && !probe_get(port, "natives_closed", JSON_TRUE)) {
            check_native(doctor, name);
        }
        check_vm(doctor, name, port);
        check_crash(doctor, name, port);
        check_rules(doctor, name, port);
        check_relays(doctor, name, port);
        check_ipsec(doctor, name, port);
        doctor_check_tap(doctor, name, port);
    } else if (error[0]) {
        doctor_report(doctor, DOCTOR_FAIL, "port", NULL, "%s: %s", name,
                      error);
    } else if (doctor->show || (doctor->interfaces && !row)) {
        doctor_report(doctor, DOCTOR_FAIL, "port",
                      "\"pvrdma-ctl port-list\" shows each port's host",
                      "this host has no port %s", name);
        return;
    } else {
        doctor_report(doctor, DOCTOR_SKIP, "port", NULL,
                      "the state of %s is unknown without the agent", name);
    }
    check_socket(doctor, name);
}

/* Checks the uplinks of 'bridge', or all if it is "". */
static void
check_uplinks(struct doctor *doctor, const char *bridge)
{
    const struct json *item;
    bool any = false;

    for (size_t i = 0; (item = probe_get_element(doctor->show, i)); i++) {
        const char *name = probe_get_string(item, "uplink");

        if (!name[0] || (bridge[0] && strcmp(probe_get_string(item, "bridge"),
                                             bridge) != 0)) {
            continue;
        }
        any = true;
        if (probe_get(item, "type", JSON_STRING)) {
            doctor_check_roce_uplink(doctor, item);
        } else if (!strcmp(probe_get_string(item, "state"), "up")) {
            doctor_report(doctor, DOCTOR_OK, "uplink", NULL,
                          "%s is up, on device %s", name,
                          probe_get_string(item, "device"));
            doctor_check_fabric(doctor, name);
        } else {
            doctor_report(doctor, DOCTOR_FAIL, "uplink",
                          "correct that (\"rdma link\" lists the devices), or "
                          "delete the uplink", "%s is down: %s", name,
                          probe_get_string(item, "reason"));
        }
    }
    if (doctor->show && !any) {
        doctor_report(doctor, DOCTOR_OK, "uplink", NULL,
                      "there is none; traffic to other hosts takes TCP");
    }
}

/* Checks the port that was named, or all, and their uplinks. */
void
doctor_check_ports(struct doctor *doctor)
{
    const struct json *list = doctor->show ? doctor->show : doctor->interfaces;
    const struct json *item;
    size_t n = 0;

    if (doctor->port) {
        item = probe_find(doctor->show, "port", doctor->port);
        check_uplinks(doctor, probe_get_string(item, "bridge"));
        check_port(doctor, doctor->port);
        doctor_check_copies(doctor, doctor->port);
        return;
    }
    check_uplinks(doctor, "");
    for (size_t i = 0; (item = probe_get_element(list, i)); i++) {
        const char *name = probe_get_string(item,
                                            doctor->show ? "port" : "name");

        if (name[0]) {
            check_port(doctor, name);
            doctor_check_copies(doctor, name);
            n++;
        }
    }
    if (list && !n) {
        doctor_report(doctor, DOCTOR_WARN, "port", "pvrdma-ctl port-add "
                      "SWITCH PORT host=HOST, or by hand ovs-vsctl add-port "
                      "SWITCH PORT -- set Interface PORT type=pvrdma",
                      "this host has none");
    }
}

/* Grades 'value', which fails below 'least' and is enough from 'ample'. */
static enum doctor_status
grade(unsigned long long int value, unsigned long long int least,
      unsigned long long int ample)
{
    return value < least ? DOCTOR_FAIL : value < ample ? DOCTOR_WARN
                                                       : DOCTOR_OK;
}

static void
check_memlock(struct doctor *doctor)
{
    const struct json *ports = probe_get(doctor->health, "pinning",
                                         JSON_OBJECT);
    bool pins = (doctor->port ? probe_get(ports, doctor->port, JSON_TRUE)
                                != NULL
                 : ports && !shash_is_empty(json_object(ports)));
    struct rlimit limit;

    if (getrlimit(RLIMIT_MEMLOCK, &limit) || limit.rlim_cur == RLIM_INFINITY) {
        doctor_report(doctor, DOCTOR_OK, "memlock", NULL, "unlimited");
        return;
    }
    doctor_report(doctor,
                  pins ? grade(limit.rlim_cur, MIB, 256 * MIB)
                  : ports ? DOCTOR_OK : DOCTOR_SKIP, "memlock",
                  pins ? "\"ulimit -l unlimited\", or LimitMEMLOCK=infinity "
                  "in the programs' unit" : NULL,
                  "programs started here may pin %llu KiB%s",
                  limit.rlim_cur / KIB,
                  pins ? ", and path hca pins all registered memory"
                  : "; only path hca pins memory");
}

/* Checks the agent's limits, and those that programs started from the same
 * shell as the doctor would inherit. */
void
doctor_check_limits(struct doctor *doctor)
{
    long long int max = probe_get_integer(doctor->health, "max_fds");
    long long int used = probe_get_integer(doctor->health, "fds");
    struct rlimit limit;

    check_memlock(doctor);
    if (!getrlimit(RLIMIT_NOFILE, &limit)) {
        doctor_report(doctor, grade(limit.rlim_max, 128, 1024), "descriptors",
                      "raise \"ulimit -Hn\", or LimitNOFILE= in the programs' "
                      "unit", "programs started here may open %llu",
                      (unsigned long long int) limit.rlim_max);
    }
    if (max > 0 && used >= 0) {
        doctor_report(doctor, grade(MAX(max - used, 0), 64, 512),
                      "descriptors", "raise LimitNOFILE= of "
                      "ovs-pvrdmad.service", "the agent uses %lld of %lld",
                      used, max);
    }
}
