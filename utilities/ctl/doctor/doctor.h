/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DOCTOR_DOCTOR_H
#define CTL_DOCTOR_DOCTOR_H 1

/* The commands "doctor", "status" and "ping".
 * ===========================================
 *
 * The doctor checks what a working port needs, a line for each check.  It runs
 * outside pvrdma-ctl's transaction, because any server may be down.  There are
 * four rounds of probes, each with a deadline: this host's daemons, the
 * database servers, the definitions, the other hosts.  QEMU has a deadline of
 * its own.  A check whose input is missing is skipped.
 *
 * The other two make some of its checks and their own, and print alike.
 *
 * Place: main() calls doctor_main().  doctor.c has the arguments, the output
 * and the daemons; each doctor-SUBJECT.c the checks of one subject.
 *
 * Trust: names and messages come from any host, and are escaped on output. */

#include <stdint.h>

#include "compiler.h"
#include "openvswitch/shash.h"
#include "sset.h"

struct expiry_chain;
struct json;
struct ovsdb_idl;
struct probe;

enum doctor_status {
    DOCTOR_OK,
    DOCTOR_SKIP,                /* Could not be checked. */
    DOCTOR_WARN,                /* Ports work, but may not for long. */
    DOCTOR_FAIL,                /* The exit status is 1. */
};

#define DOCTOR_RENEW_SERVER \
    "issue a new one and restart the server, or correct the clock"

/* The files of a host's keys, or three null pointers. */
struct doctor_keys {
    const char *private_key;
    const char *certificate;
    const char *ca_cert;
};

struct doctor {
    /* From the command line. */
    const char *port;           /* The only port to check, or NULL. */
    const char *bridge;         /* The switch of "SWITCH/PORT", or NULL. */
    const char *db;             /* For a host that names none, or NULL. */
    const char *qemu;           /* The program that runs VMs, or NULL. */
    int timeout_ms;             /* Of one round of probes. */

    /* Of "status", or NULL.  It gets the rows, in place of the checks of
     * single ports and of the upgrade. */
    void (*summarize)(struct doctor *, const struct ovsdb_idl *);

    /* From the Open_vSwitch database; NULL where it did not answer. */
    char *host;                 /* This host's name. */
    const char *remote;         /* external_ids:pvrdma-remote, or "". */
    const char *encap_ip;       /* external_ids:pvrdma-encap-ip, or "". */
    struct doctor_keys keys;    /* Those that the agent uses. */
    bool keys_reach_ovn;        /* Ours are in table SSL, and OVN uses TLS. */
    const struct json *interfaces;      /* Rows of type pvrdma. */
    const struct json *bridges; /* All rows. */
    bool in_pod;                /* The manifest for Kubernetes runs the agent,
                                 * and no ovs-vswitchd. */
    bool has_pods;              /* Its plugin has made a port here. */
    const char *admin_policies; /* What that plugin has found, or "". */

    /* From the agent; NULL where it did not answer. */
    const struct json *show;    /* pvrdma/show. */
    const struct json *health;  /* pvrdma/health. */

    /* From the cluster's database. */
    struct sset listed;         /* "SWITCH/PORT" if it has a list of peers. */

    /* The files of the keys that probes use, or NULL. */
    const char *private_key;
    const char *certificate;
    const char *ca_cert;

    /* Results. */
    int64_t ca_not_after;       /* Of the CA that was reported last, or 0. */
    int handshakes_ms;          /* Spent on fetching certificates. */
    bool keys_closed;           /* This user may not read the host's keys. */
    bool has_vm;                /* A checked port has a VM's device. */
    bool no_traces;             /* ofproto/trace has failed once. */
    struct switch_ports *switch_ports;  /* NULL before the first trace. */
    struct shash clocks;        /* Of doctor-clocks.c, by host. */
    struct json *findings;      /* An array with an object for each line. */
    bool failed;                /* A finding has DOCTOR_FAIL. */
};

int doctor_main(int argc, char *argv[], const char *db, const bool *changed);
int doctor_status_main(int argc, char *argv[], const char *db);
int doctor_ping_main(int argc, char *argv[], const char *db);
int doctor_qemu_main(int argc, char *argv[]);
int doctor_run(const char *command, const char *db,
               void (*check)(struct doctor *, void *aux), void *aux);

void doctor_report(struct doctor *, enum doctor_status, const char *check,
                   const char *remedy, const char *format, ...)
    OVS_PRINTF_FORMAT(5, 6);

bool doctor_find_keys(const struct json *root, const struct json *ssl,
                      struct doctor_keys *);
void doctor_check_keys(struct doctor *);
bool doctor_check_expiry(struct doctor *, const struct expiry_chain *,
                         const char *owner, const char *remedy);
void doctor_fetch_expiry(struct doctor *, const char *target,
                         const struct probe *, struct expiry_chain *);
void doctor_check_server_keys(struct doctor *);
struct json *doctor_check_database(struct doctor *);
void doctor_check_cluster(struct doctor *);
void doctor_check_peer(struct doctor *, const char *name);
void doctor_check_definitions(struct doctor *, const char *server);
void doctor_check_upgrade(struct doctor *, const struct ovsdb_idl *);
void doctor_read_heartbeats(struct doctor *, const struct ovsdb_idl *);
void doctor_read_clock(struct doctor *, const char *host,
                       const struct probe *);
void doctor_check_clocks(struct doctor *);
void doctor_check_server(struct doctor *);
void doctor_check_ports(struct doctor *);
char *doctor_format_separation(const struct doctor *, const struct json *port);
void doctor_check_separation(struct doctor *, const struct json *port);
void doctor_summarize_separation(struct doctor *, const struct ovsdb_idl *);
void doctor_check_code(struct doctor *, const char *port, long long int pid);
void doctor_check_roce_uplink(struct doctor *, const struct json *uplink);
void doctor_check_fabric(struct doctor *, const char *uplink);
void doctor_check_copies(struct doctor *, const char *port);
void doctor_check_tap(struct doctor *, const char *name,
                      const struct json *port);
bool doctor_check_gateways(struct doctor *, const char *name,
                           const struct json *port);
void doctor_check_limits(struct doctor *);
void doctor_check_shared_ram(struct doctor *);
void doctor_check_admin_policies(struct doctor *);
void doctor_check_selinux(struct doctor *);
void doctor_check_rebuild(struct doctor *);
void doctor_check_domains(struct doctor *);
void doctor_check_qemu(struct doctor *);

#endif /* ctl/doctor/doctor.h */
