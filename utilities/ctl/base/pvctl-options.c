/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/base/pvctl-options.h"

#include <ctype.h>
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "command-line.h"
#include "common/host-keys.h"
#include "common/value.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "pvrdma-commit.h"
#include "stream-ssl.h"
#include "stream.h"
#include "util.h"

#define MAX_SCHEMA_MIB 1

struct pvctl_options pvctl_options = {
    .style = TABLE_STYLE_DEFAULT,
    .local = { .server = "ovsdb-server" },
};

OVS_NO_RETURN static void
usage(void)
{
    printf("\
%s: the database of para-virtual RDMA for Open vSwitch\n\
usage: %s [OPTIONS] COMMAND [ARG...] [-- COMMAND [ARG...]]...\n\
\n\
At a glance:\n\
  status                      print the cluster's faults, and a summary\n\
  top [--interval=MS] [PORT]  print the traffic of this host, or of a port\n\
  allow-stale PORT            let a reverted VM of this host reach arrays\n\
  allow-stuck PORT            let a VM move to a QEMU that it cannot leave\n\
  ping [--array-port=N] PORT DESTINATION\n\
                              try an array or a peer without the guest\n\
  show                        print switches, ports and hosts\n\
  graph                       print a graph in the language of Graphviz\n\
  bundle FILE                 collect reports and logs for a bug report\n\
  qemu-build                  install a patched QEMU, or rebuild it\n\
  doctor [--qemu=PROGRAM] [PORT]\n\
                              check what this host's ports need\n\
  qemu-check [PROGRAM]        try whether a QEMU blocks migration\n\
  cdi [--output=FILE] [--preload=file|environment] [PORT]...\n\
                              describe ports to container runtimes\n\
\n\
Domains of libvirt:\n\
  vm-attach SWITCH DOMAIN [KEY=VALUE]...\n\
                              give it a port, as port-add, and a device\n\
  vm-detach [SWITCH] DOMAIN   take them back\n\
\n\
Switches:\n\
  export [SWITCH]             print all that is defined, as a file\n\
  apply FILE                  make the switches in FILE equal to it\n\
  switch-add|switch-set SWITCH [KEY=VALUE]...\n\
                              path, protect-traffic\n\
  switch-del SWITCH           delete a switch and all that belongs to it\n\
  switch-list                 list the switches\n\
  switch-add-host SWITCH HOST...\n\
                              have these hosts create the bridge and ports\n\
  switch-del-host SWITCH HOST...\n\
  definition-list [SWITCH]    list definitions and what became of each\n\
  portgroup-add|portgroup-set SWITCH GROUP [KEY=VALUE]...\n\
                              vlan, path, peers, arrays, or a port's option\n\
  portgroup-unset SWITCH GROUP KEY...\n\
  portgroup-del SWITCH GROUP, portgroup-list [SWITCH]\n\
  uplink-add SWITCH HOST DEVICE|type=roce [KEY=VALUE]...\n\
  uplink-set SWITCH HOST UPLINK KEY=VALUE...\n\
  uplink-unset SWITCH HOST UPLINK KEY...\n\
  uplink-del SWITCH HOST UPLINK\n\
  port-add|port-set SWITCH PORT [KEY=VALUE]...\n\
                              host, portgroup, or what overrides the group\n\
  port-unset SWITCH PORT KEY...\n\
  port-del SWITCH PORT        delete a port\n\
  port-list [SWITCH]          list ports, and the hosts that have them\n\
  native-add SWITCH GID [VLAN] [DESCRIPTION]\n\
             [protocol=nvme [name=ARRAY] [wire-vlan=N]]\n\
                              declare an RDMA device that is no port\n\
  native-del SWITCH GID [VLAN]\n\
                              delete it\n\
  native-list [SWITCH]        list them\n\
\n\
Hosts:\n\
  host-join REMOTE [--switch=SWITCH] [--name=NAME] [--ip=ADDRESS]\n\
                              put this host into the cluster at REMOTE\n\
  host-leave [--force]        take this host out of its cluster\n\
  host-list                   list hosts, alive and dead\n\
  host-drain HOST             hand its ports and NVMe paths to others\n\
  host-ok-to-stop HOST        fail if a VM or program depends on it\n\
  host-undrain HOST           let it have ports again\n\
  host-del HOST               delete all rows of a host that is gone\n\
  uplink-list [HOST]          list the HCAs that hosts give to switches\n\
  sync                        wait until all hosts are up to date\n\
\n\
The database itself:\n\
  init-local                  have the local ovsdb-server serve it\n\
  init [TARGET...]            set up a cluster's database\n\
  get-connection, del-connection\n\
  set-connection [role=ROLE] [read-only] TARGET...\n\
  get-ssl, del-ssl\n\
  set-ssl PRIVATE-KEY CERT CA-CERT [PROTOCOLS] [CIPHERS]\n\
\n\
%s\
%s\
\n\
Options:\n\
  --db=DATABASE               connect to DATABASE (default: $PVRDMA_DB, or\n\
                              %s)\n\
  --leader-only               talk to the leader of a cluster only\n\
  --wait[=none|hosts]         wait until all hosts have acted on the change\n\
  -t, --timeout=SECS          wait at most SECS seconds\n\
  --dry-run                   do not commit changes to database\n\
  --end-traffic               let a change end the traffic of ports in use\n\
  --oneline                   print exactly one line of output per command\n\
  --schema=FILE, --file=FILE, --server=TARGET\n\
                              for init-local: the schema, the database's\n\
                              file, the ovsdb-server\n",
           program_name, program_name, ctl_get_db_cmd_usage(),
           ctl_list_db_tables_usage(), pvctl_options.db);
    table_usage();
    vlog_usage();
    stream_usage("database", true, true, true);
    printf("\nOther options:\n"
           "  -h, --help                  display this help message\n"
           "  -V, --version               display version information\n");
    exit(EXIT_SUCCESS);
}

/* --- Options --- */

enum {
    OPT_DB = UCHAR_MAX + 1,
    OPT_ONELINE,
    OPT_NO_SYSLOG,
    OPT_DRY_RUN,
    OPT_END_TRAFFIC,
    OPT_LEADER_ONLY,
    OPT_NO_LEADER_ONLY,
    OPT_WAIT,
    OPT_SCHEMA,
    OPT_FILE,
    OPT_SERVER,
    OPT_PEER_CA_CERT,
    OPT_BOOTSTRAP_CA_CERT,
    OPT_COMMAND,                /* One of a command's own. */
    OPT_COMMANDS,
    OPT_OPTIONS,
    VLOG_OPTION_ENUMS,
    TABLE_OPTION_ENUMS,
    SSL_OPTION_ENUMS,
};

static const struct option long_options[] = {
    {"db", required_argument, NULL, OPT_DB},
    {"no-syslog", no_argument, NULL, OPT_NO_SYSLOG},
    {"dry-run", no_argument, NULL, OPT_DRY_RUN},
    {"end-traffic", no_argument, NULL, OPT_END_TRAFFIC},
    {"oneline", no_argument, NULL, OPT_ONELINE},
    {"leader-only", no_argument, NULL, OPT_LEADER_ONLY},
    {"no-leader-only", no_argument, NULL, OPT_NO_LEADER_ONLY},
    {"wait", required_argument, NULL, OPT_WAIT},
    {"timeout", required_argument, NULL, 't'},
    {"schema", required_argument, NULL, OPT_SCHEMA},
    {"file", required_argument, NULL, OPT_FILE},
    {"server", required_argument, NULL, OPT_SERVER},
    {"commands", no_argument, NULL, OPT_COMMANDS},
    {"options", no_argument, NULL, OPT_OPTIONS},
    {"help", no_argument, NULL, 'h'},
    {"version", no_argument, NULL, 'V'},
    VLOG_LONG_OPTIONS,
    TABLE_LONG_OPTIONS,
    STREAM_SSL_LONG_OPTIONS,
    {"peer-ca-cert", required_argument, NULL, OPT_PEER_CA_CERT},
    {"bootstrap-ca-cert", required_argument, NULL, OPT_BOOTSTRAP_CA_CERT},
    {NULL, 0, NULL, 0},
};

static void
set_wait(const char *arg)
{
    if (!value_is_word(arg, "none") && !value_is_word(arg, "hosts")) {
        ctl_fatal("--wait=%s: it is none or hosts", arg);
    }
    pvctl_options.wait_hosts = value_is_word(arg, "hosts");
}

/* Takes SECS, or a number with the unit "s" or "m". */
void
pvctl_options_set_timeout(const char *arg)
{
    size_t n = strspn(arg, "0123456789");
    const char *unit = arg + n;
    bool minutes = value_is_word(unit, "m") || value_is_word(unit, "min");
    unsigned long count = strtoul(arg, NULL, 10);

    if (!n || !count || count > UINT_MAX / (minutes ? 60 : 1)
        || !(minutes || value_is_word(unit, "s") || value_is_word(unit, ""))) {
        ctl_fatal("--timeout=%s: it is a number of seconds", arg);
    }
    pvctl_options.timeout = count * (minutes ? 60 : 1);
}

static void
add_command_option(struct shash *command_options, const char *name)
{
    char *full = xasprintf("--%s", name);

    if (!shash_add_once(command_options, full, nullable_xstrdup(optarg))) {
        ctl_fatal("%s is given twice", full);
    }
    free(full);
}

/* Handles those options that need no more than a flag or a string set. */
static void
handle_simple_option(int c)
{
    switch (c) {
    case OPT_DB:
        pvctl_options.db = optarg;
        break;
    case OPT_ONELINE:
        pvctl_options.oneline = true;
        break;
    case OPT_NO_SYSLOG:
        vlog_set_levels(vlog_module_from_name("pvrdma_ctl"), VLF_SYSLOG,
                        VLL_WARN);
        break;
    case OPT_DRY_RUN:
        pvctl_options.dry_run = true;
        break;
    case OPT_END_TRAFFIC:
        pvctl_options.end_traffic = true;
        break;
    case OPT_LEADER_ONLY:
    case OPT_NO_LEADER_ONLY:
        pvctl_options.leader_only = c == OPT_LEADER_ONLY;
        break;
    case OPT_SCHEMA:
        pvctl_options.local.schema = optarg;
        break;
    case OPT_FILE:
        pvctl_options.local.file = optarg;
        break;
    case OPT_SERVER:
        pvctl_options.local.server = optarg;
        break;
    default:
        exit(EXIT_FAILURE);     /* getopt has said why. */
    }
}

/* Refuses a 'file' above 'max_mib', and a device, which may be endless.  Its
 * reader reports a file that is missing. */
static void
check_size(const char *file, int max_mib, const char *wanted)
{
    struct stat st;

    if (stat(file, &st)) {
        return;
    }
    if (S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode)) {
        ctl_fatal("%s is not a regular file; name %s", file, wanted);
    }
    if (st.st_size > (off_t) max_mib << 20) {
        ctl_fatal("%s is larger than %d MiB; name %s", file, max_mib, wanted);
    }
}

static void
handle_option(int c, const char *name, struct shash *command_options)
{
    if (c == 'p' || c == 'c' || c == 'C' || c == OPT_BOOTSTRAP_CA_CERT
        || c == OPT_PEER_CA_CERT) {
        check_size(optarg, HOST_KEYS_MAX_MIB,
                   "a key or certificate in PEM format");
    } else if (c == OPT_SCHEMA) {
        check_size(optarg, MAX_SCHEMA_MIB, "a pvrdma.ovsschema");
    }
    if (c == 'p') {
        pvctl_options.private_key = optarg;
    } else if (c == 'c') {
        pvctl_options.certificate = optarg;
    } else if (c == 'C' || c == OPT_BOOTSTRAP_CA_CERT) {
        pvctl_options.ca_cert = optarg;
    }
    switch (c) {
    case OPT_COMMAND:
        add_command_option(command_options, name);
        break;
    case OPT_COMMANDS:
        ctl_print_commands();
        exit(EXIT_SUCCESS);
    case OPT_OPTIONS:
        ctl_print_options(long_options);
        exit(EXIT_SUCCESS);
    case OPT_WAIT:
        set_wait(optarg);
        break;
    case 't':
        pvctl_options_set_timeout(optarg);
        break;
    case 'h':
        usage();
    case 'V':
        ovs_print_version(0, 0);
        printf("DB Schema %s\n", pvrec_get_db_version());
        fputs(PVRDMA_COMMIT_LINE, stdout);
        exit(EXIT_SUCCESS);
    case OPT_PEER_CA_CERT:
        stream_ssl_set_peer_ca_cert_file(optarg);
        break;
    case OPT_BOOTSTRAP_CA_CERT:
        stream_ssl_set_ca_cert_file(optarg, true);
        break;

    VLOG_OPTION_HANDLERS
    TABLE_OPTION_HANDLERS(&pvctl_options.style)
    STREAM_SSL_OPTION_HANDLERS

    default:
        handle_simple_option(c);
    }
    pvctl_options.format_given = pvctl_options.format_given || c == 'f'
                           || c == OPT_BARE;
}

/* Handles and removes --dry-run and --end-traffic among the commands, since
 * people add them to the end of a line.  Returns the new 'argc'. */
static int
take_late_options(int argc, char *argv[])
{
    bool in_comment = false;
    int n = optind;

    for (int i = optind; i < argc; i++) {
        if (n == optind || !strcmp(argv[n - 1], "--")) {
            in_comment = !strcmp(argv[i], "comment");
        }
        if (!in_comment && !strcmp(argv[i], "--dry-run")) {
            handle_simple_option(OPT_DRY_RUN);
        } else if (!in_comment && !strcmp(argv[i], "--end-traffic")) {
            handle_simple_option(OPT_END_TRAFFIC);
        } else {
            argv[n++] = argv[i];
        }
    }
    argv[n] = NULL;
    return n;
}

/* Parses options and sets 'optind' to the first command.  Options that belong
 * to the first command itself, with their arguments, are added to
 * 'command_options'.  Returns the new 'argc'. */
int
pvctl_options_parse(int argc, char *argv[], struct shash *command_options)
{
    const size_t n_long_options = ARRAY_SIZE(long_options) - 1;
    char *letters = ovs_cmdl_long_options_to_short_options(long_options);
    char *short_options = xasprintf("+%s", letters);
    struct option *all = xmemdup(long_options, sizeof long_options);
    size_t allocated = ARRAY_SIZE(long_options);
    size_t n = n_long_options;

    ctl_add_cmd_options(&all, &n, &allocated, OPT_COMMAND);
    for (;;) {
        int i = -1;
        int c = getopt_long(argc, argv, short_options, all, &i);

        if (c == -1) {
            break;
        }
        if (c == OPT_WAIT && optarg == argv[optind - 1]
            && !value_is_word(optarg, "none")
            && !value_is_word(optarg, "hosts")) {
            /* "--wait" stands alone, and getopt took the next word. */
            pvctl_options.wait_hosts = true;
            optind--;
            continue;
        }
        if (c == 'f' || c == 'd') {
            for (char *p = optarg; *p; p++) {
                *p = tolower((unsigned char) *p);
            }
        }
        handle_option(c, i >= 0 ? all[i].name : NULL, command_options);
    }
    for (size_t i = n_long_options; all[i].name; i++) {
        free(CONST_CAST(char *, all[i].name));
    }
    free(all);
    free(short_options);
    free(letters);
    return take_late_options(argc, argv);
}

/* For a command that runs alone.  Returns true if 'word' names a format, which
 * then is the one of the output. */
bool
pvctl_options_take_format(const char *word)
{
    bool is_json = !strcasecmp(word, "--format=json");

    if (!is_json && strcasecmp(word, "--format=text") != 0) {
        return false;
    }
    pvctl_options.style.format = is_json ? TF_JSON : TF_TABLE;
    return true;
}

/* Ends the program unless the output is to be text or JSON. */
void
pvctl_options_require_plain(const char *command)
{
    if (pvctl_options.style.format == TF_CSV
        || pvctl_options.style.format == TF_HTML) {
        ctl_fatal("%s: the output is text or JSON; use --format=json",
                  command);
    }
}
