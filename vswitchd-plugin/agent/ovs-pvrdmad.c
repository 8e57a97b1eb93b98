/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* ovs-pvrdmad, the control plane of one host: reads the Open_vSwitch
 * database, serves the sockets of its pvrdma ports, and decides which path
 * each QP pair takes.  It never touches a payload byte.  One thread does all
 * but the writing of state files. */

#include <config.h>

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/channel/channel.h"
#include "agent/channel/roce-channel.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/last-policy.h"
#include "agent/cluster/realise.h"
#include "agent/cm/cm-native.h"
#include "agent/cm/cm.h"
#include "agent/config/certificate.h"
#include "agent/config/host-backup.h"
#include "agent/config/host-config.h"
#include "agent/config/installed-qemu.h"
#include "agent/config/ovs-view.h"
#include "agent/config/state-writer.h"
#include "agent/config/tls-versions.h"
#include "agent/config/vm-user.h"
#include "agent/connect/connect.h"
#include "agent/connect/floods.h"
#include "agent/far.h"
#include "agent/gateway/gateways.h"
#include "agent/gateway/handover.h"
#include "agent/gateway/vm-paths.h"
#include "agent/observers.h"
#include "agent/peer/ipsec.h"
#include "agent/port/active-ports.h"
#include "agent/port/mobility.h"
#include "agent/port/port-socket.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/privileges.h"
#include "agent/report/array-work.h"
#include "agent/report/commands.h"
#include "agent/report/kept-peers.h"
#include "agent/report/top.h"
#include "agent/report/trace.h"
#include "agent/report/vm-health.h"
#include "agent/rules/rules.h"
#include "agent/tap-maker.h"
#include "agent/ud/companion.h"
#include "agent/uplink/host-routes.h"
#include "agent/uplink/roce-uplinks.h"
#include "agent/uplink/taps.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/console.h"
#include "agent/util/events.h"
#include "command-line.h"
#include "common/appctl.h"
#include "common/host-keys.h"
#include "common/ovs-compat.h"
#include "common/stall-guard.h"
#include "daemon.h"
#include "dirs.h"
#include "fatal-signal.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "pvrdma-commit.h"
#include "socket-util.h"
#include "stream.h"
#include "stream-ssl.h"
#include "timeval.h"
#include "unixctl.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(ovs_pvrdmad);

/* Who replaces the files of keys writes one after the other.  A certificate
 * without its key would end the use of the old ones, so they are read when
 * none has changed for so long. */
#define KEYS_REST_MS 1000

static long long int keys_due = LLONG_MAX;      /* When they are to be read. */

static const char *certificate_option;  /* --certificate, or NULL. */
static const char *ca_cert_option;      /* --ca-cert, or NULL. */

struct agent_exit {
    bool exiting;
    bool cleanup;               /* Withdraw the ports' sockets? */
};

OVS_NO_RETURN static void
usage(void)
{
    printf("%s: control plane of para-virtual RDMA for Open vSwitch\n"
           "usage: %s [OPTIONS] [DATABASE]\n"
           "where DATABASE is a socket on which ovsdb-server is listening\n"
           "      (default: \"unix:%s/db.sock\").\n",
           program_name, program_name, ovs_rundir());
    stream_usage("DATABASE", true, false, true);
    daemon_usage();
    vlog_usage();
    printf("\nOther options:\n"
           "  --unixctl=SOCKET          override default control socket name\n"
           "  --random-qpns             begin QP numbers at a random one\n"
           "  --public-sockets          let all users open the ports\n"
           "  -h, --help                display this help message\n"
           "  -V, --version             display version information\n");
    exit(EXIT_SUCCESS);
}

/* Returns the database's remote, malloc()ed. */
static char *
parse_options(int argc, char *argv[], char **unixctl_pathp)
{
    enum {
        OPT_PEER_CA_CERT = UCHAR_MAX + 1,
        OPT_BOOTSTRAP_CA_CERT,
        OPT_UNIXCTL,
        OPT_RANDOM_QPNS,
        OPT_PUBLIC_SOCKETS,
        VLOG_OPTION_ENUMS,
        DAEMON_OPTION_ENUMS,
        SSL_OPTION_ENUMS,
    };
    static const struct option long_options[] = {
        {"help",        no_argument, NULL, 'h'},
        {"version",     no_argument, NULL, 'V'},
        {"unixctl",     required_argument, NULL, OPT_UNIXCTL},
        {"random-qpns", no_argument, NULL, OPT_RANDOM_QPNS},
        {"public-sockets", no_argument, NULL, OPT_PUBLIC_SOCKETS},
        DAEMON_LONG_OPTIONS,
        VLOG_LONG_OPTIONS,
        STREAM_SSL_LONG_OPTIONS,
        {"peer-ca-cert", required_argument, NULL, OPT_PEER_CA_CERT},
        {"bootstrap-ca-cert", required_argument, NULL, OPT_BOOTSTRAP_CA_CERT},
        {NULL, 0, NULL, 0},
    };
    char *short_options = ovs_cmdl_long_options_to_short_options(long_options);

    for (;;) {
        int c = getopt_long(argc, argv, short_options, long_options, NULL);
        if (c == -1) {
            break;
        }
        if (c == 'c') {
            certificate_option = optarg;
        } else if (c == 'C' || c == OPT_BOOTSTRAP_CA_CERT) {
            ca_cert_option = optarg;
        }
        if (c == OPT_SSL_PROTOCOLS) {
            char *error = tls_versions_set(optarg);
            if (error) {
                ovs_fatal(0, "%s", error);
            }
            continue;
        }

        switch (c) {
        case 'h':
            usage();

        case 'V':
            ovs_print_version(0, 0);
            puts("ovs-pvrdma " PVRDMA_AGENT_VERSION);
            fputs(PVRDMA_COMMIT_LINE, stdout);
            exit(EXIT_SUCCESS);

        case OPT_UNIXCTL:
            *unixctl_pathp = optarg;
            break;

        case OPT_RANDOM_QPNS:
            registry_randomize_qpns();
            break;

        case OPT_PUBLIC_SOCKETS:
            port_socket_open_to_all();
            break;

        VLOG_OPTION_HANDLERS
        DAEMON_OPTION_HANDLERS
        STREAM_SSL_OPTION_HANDLERS

        case OPT_PEER_CA_CERT:
            stream_ssl_set_peer_ca_cert_file(optarg);
            break;

        case OPT_BOOTSTRAP_CA_CERT:
            stream_ssl_set_ca_cert_file(optarg, true);
            break;

        default:
            exit(EXIT_FAILURE);
        }
    }
    free(short_options);

    if (argc - optind > 1) {
        VLOG_FATAL("at most one non-option argument accepted; "
                   "use --help for usage");
    }
    return (optind < argc ? xstrdup(argv[optind])
            : xasprintf("unix:%s/db.sock", ovs_rundir()));
}

static void
handle_exit(struct unixctl_conn *conn, int argc, const char *argv[],
            void *exit_)
{
    struct agent_exit *exit = exit_;

    if (argc > 1 && strcmp(argv[1], "--cleanup")) {
        unixctl_command_reply_error(conn, "the only argument is --cleanup");
        return;
    }
    exit->exiting = true;
    exit->cleanup = argc > 1;
    appctl_reply(conn, NULL);
}

/* May others than root put a symbolic link where the log is?  With the
 * control socket they could then have root write what they like, wherever they
 * like. */
static bool
others_may_move_log(void)
{
    char *log = vlog_get_log_file();
    char *dir = log ? dir_name(log) : NULL;
    struct stat s;
    bool may = dir && (stat(dir, &s) || s.st_uid
                       || s.st_mode & (S_IWGRP | S_IWOTH));

    free(dir);
    free(log);
    return may;
}

/* A switch that runs with --user=USER asks this daemon by its control socket,
 * which is root's.  The run directory is USER's then, who could put another
 * socket there anyway: gives this one to its owner.
 *
 * USER may have put something else there by now.  So what changes hands is a
 * socket of root's with no other name. */
static void
share_control(const struct unixctl_server *unixctl)
{
    const char *path = unixctl_server_get_path(unixctl);
    struct stat dir, s;

    if (!path || geteuid() || stat(ovs_rundir(), &dir) || !dir.st_uid) {
        return;
    }
    if (others_may_move_log()) {
        VLOG_WARN("others than root may write to the log file's directory, "
                  "so a switch that runs as another user cannot ask this "
                  "agent: give --log-file=FILE in one of root's, or no "
                  "--log-file");
        return;
    }
    int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &s) || !S_ISSOCK(s.st_mode) || s.st_uid
        || s.st_nlink != 1
        || fchownat(fd, "", dir.st_uid, -1, AT_EMPTY_PATH)) {
        VLOG_WARN("%s cannot be given to the owner of its directory, so a "
                  "switch that runs as that user cannot ask this agent: see "
                  "what is there, and restart the agent", path);
    }
    if (fd >= 0) {
        close(fd);
    }
}

static struct unixctl_server *
create_control(const char *path)
{
    struct unixctl_server *unixctl;

    if (unixctl_server_create(path, &unixctl)) {
        exit(EXIT_FAILURE);
    }
    share_control(unixctl);
    return unixctl;
}

/* Each session takes two descriptors. */
static void
raise_limits(void)
{
    struct rlimit limit;

    if (!getrlimit(RLIMIT_NOFILE, &limit)
        && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }

    /* For gateways, which max-pinned bounds. */
    limit = (struct rlimit) { RLIM_INFINITY, RLIM_INFINITY };
    if (setrlimit(RLIMIT_MEMLOCK, &limit)
        && !getrlimit(RLIMIT_MEMLOCK, &limit)) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_MEMLOCK, &limit);
    }
}

static bool
same_time(const struct timespec *a, const struct timespec *b)
{
    return a->tv_sec == b->tv_sec && a->tv_nsec == b->tv_nsec;
}

/* Returns 'file', or a 'longer' name of it, malloc()ed. */
static char *
spell(const char *file, bool longer)
{
    return xasprintf("%s%s", !longer ? "" : file[0] == '/' ? "/." : "./",
                     file);
}

/* A host that is alone may have keys for other purposes, under any name. */
static void
check_certificate(const struct host_config *hc)
{
    certificate_check(!hc->has_remote && !hc->has_encap ? NULL
                      : hc->certificate ? hc->certificate : certificate_option,
                      hc->ca_cert ? hc->ca_cert : ca_cert_option, hc->name);
}

/* Reads the keys of '*hc', which is 'new', or whose files may have changed:
 * then once they rest.
 *
 * Open vSwitch reads a key and a certificate again only when it finds both
 * changed at once, by name or time: not a certificate that is renewed for the
 * same key, or comes later than its key.  So it gets another spelling of both
 * names each time. */
static void
read_keys(const struct host_config *hc, bool new)
{
    const char *const files[] = { hc->private_key, hc->certificate,
                                  hc->ca_cert };
    static struct timespec times[ARRAY_SIZE(files)];
    static bool longer;

    if (!hc->private_key) {
        keys_due = LLONG_MAX;
        if (new) {
            check_certificate(hc);
        }
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        struct timespec mtime;

        get_mtime(files[i], &mtime);
        if (!same_time(&mtime, &times[i])) {
            times[i] = mtime;
            keys_due = time_msec() + KEYS_REST_MS;
        }
    }
    if (!new && time_msec() < keys_due) {
        return;
    }
    keys_due = LLONG_MAX;
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        struct stat st;

        if (!stat(files[i], &st) && st.st_size > HOST_KEYS_MAX_MIB << 20) {
            VLOG_WARN("%s is larger than %d MiB, so the keys are not read; "
                      "name a file with only the key or certificate", files[i],
                      HOST_KEYS_MAX_MIB);
            return;
        }
    }
    longer = !longer;
    char *key = spell(hc->private_key, longer);
    char *cert = spell(hc->certificate, longer);

    stream_ssl_set_key_and_cert(key, cert);
    free(key);
    free(cert);
    stream_ssl_set_ca_cert_file(hc->ca_cert, false);
    check_certificate(hc);
}

/* Takes in what this host is to be in the cluster.  Returns true if that has
 * changed. */
static bool
configure_host(const struct ovs_view *view, struct host_config *hc)
{
    struct host_config new;

    ovs_view_get_host(view, &new);
    if (host_config_equal(&new, hc)) {
        host_config_uninit(&new);
        return false;
    }
    last_policy_configure(new.has_remote);
    read_keys(&new, true);
    registry_set_host_name(new.name);
    host_config_uninit(hc);
    *hc = new;
    far_configure(hc);
    return true;
}

static void
configure_uplinks(const struct ovs_view *view)
{
    struct shash configs = SHASH_INITIALIZER(&configs);

    ovs_view_get_uplinks(view, ROCE_TYPE, &configs);
    roce_uplinks_configure(&configs);
    uplink_configs_clear(&configs);
    ovs_view_get_uplinks(view, "hca", &configs);
    uplinks_configure(&configs);
    uplink_configs_clear(&configs);
    shash_destroy(&configs);
}

/* Follows the Open_vSwitch database. */
static void
run_host(struct ovs_view *view, struct host_config *hc)
{
    struct scope scope = SCOPE_INITIALIZER(&scope, false);
    struct shash configs = SHASH_INITIALIZER(&configs);

    if (ovs_view_run(view, &scope)) {
        if (!host_backup_is_repairing()) {
            scope.all |= configure_host(view, hc);
        }
        vm_user_configure(ovs_view_get_vm_user(view));
        if (scope.all) {
            configure_uplinks(view);
        }
        ovs_view_get_ports(view, &scope, &configs);
        gateways_adopt();
        registry_update(&configs, &scope);
        last_policy_follow(&scope);
        realise_follow(&scope);
        taps_follow(&scope);
        port_configs_clear(&configs);
        shash_destroy(&configs);
        scope_uninit(&scope);
    }
}

/* Follows the cluster database, and the uplinks' states. */
static void
run_cluster(const struct host_config *hc)
{
    struct scope scope = SCOPE_INITIALIZER(&scope, false);
    bool changed = uplinks_run();

    changed = host_routes_run() || changed;
    if ((hc->name && cluster_run(hc, &scope)) || changed) {
        registry_refresh(changed ? &scope_of_all : &scope);
    }
    scope_uninit(&scope);
}

static void
run_once(struct ovs_view *view, struct host_config *hc)
{
    run_host(view, hc);
    read_keys(hc, false);
    vm_user_run();
    last_policy_run();
    run_cluster(hc);
    far_run();
    cm_native_run();
    cm_run(gateways_run());
    handover_run();
    vm_paths_run(connect_count_bound);
    channel_stream_run();
    registry_run();
    events_run();
    session_reap();
    mobility_run();
    floods_run();
    rules_run();
    connect_run();
    roce_channel_run();
    companion_run();
    top_run();
    trace_run();
    array_work_run();
    vm_health_run();
    kept_peers_run();
    stuck_vms_run();
    state_writer_run();
    active_ports_prune();
}

static void
wait_once(const struct agent_exit *exit, struct ovs_view *view,
          struct unixctl_server *unixctl)
{
    ovs_view_wait(view);
    uplinks_wait();
    host_routes_wait();
    cluster_wait();
    far_wait();
    cm_native_wait();
    gateways_wait();
    cm_wait();
    handover_wait();
    vm_paths_wait();
    channel_stream_wait();
    registry_wait();
    session_wait();
    rules_wait();
    roce_channel_wait();
    companion_wait();
    vm_user_wait();
    last_policy_wait();
    top_wait();
    trace_wait();
    vm_health_wait();
    kept_peers_wait();
    installed_qemu_wait();
    state_writer_wait();
    events_wait();
    unixctl_server_wait(unixctl);
    poll_timer_wait_until(keys_due);
    if (exit->exiting) {
        poll_immediate_wake();
    }
    stall_guard_rest();
    poll_block();
    stall_guard_work();
}

int
main(int argc, char *argv[])
{
    struct agent_exit exit_request = { .exiting = false };
    struct host_config host_config = { .name = NULL };
    char *unixctl_path = NULL;

    ovs_cmdl_proctitle_init(argc, argv);
    set_program_name(argv[0]);
    tls_versions_init();
    char *remote = parse_options(argc, argv, &unixctl_path);
    fatal_ignore_sigpipe();

    compat_daemonize_start();
    console_init();
    raise_limits();
    tap_device_set_maker(tap_maker_start());
    ipsec_init();
    privileges_drop();
    struct unixctl_server *unixctl = create_control(unixctl_path);
    appctl_register("exit", "[--cleanup]", 0, 1, handle_exit,
                    &exit_request);

    int error = events_init();
    if (error) {
        VLOG_FATAL("epoll: %s", ovs_strerror(error));
    }
    session_keep_spare();
    observers_init();
    char *problem = registry_init(ovs_rundir());
    if (problem) {
        VLOG_FATAL("%s", problem);
    }
    error = state_writer_init();
    if (error) {
        VLOG_FATAL("eventfd: %s", ovs_strerror(error));
    }
    last_policy_init();
    uplinks_init();
    handover_init();
    far_init();
    struct ovs_view *view = ovs_view_create(remote);
    realise_init(ovs_view_get_idl(view));
    taps_init(ovs_view_get_idl(view));
    rules_init(ovs_view_get_idl(view));
    commands_init(view);
    daemonize_complete();
    error = stall_guard_init();
    if (error) {
        VLOG_WARN("no timer (%s), so guests can hold this process up: raise "
                  "its limit of pending signals (ulimit -i)",
                  ovs_strerror(error));
    }

    while (!exit_request.exiting) {
        run_once(view, &host_config);
        unixctl_server_run(unixctl);
        wait_once(&exit_request, view, unixctl);
    }

    handover_destroy();
    gateways_destroy(exit_request.cleanup);
    if (exit_request.cleanup) {
        cluster_withdraw();
    }
    installed_qemu_destroy();
    top_destroy();
    trace_destroy();
    if (!exit_request.cleanup) {
        far_let_go();
    }
    cm_native_let_go(exit_request.cleanup);
    companion_clear();
    registry_destroy(exit_request.cleanup);
    uplinks_destroy();
    host_routes_destroy();
    far_destroy();
    rules_destroy();
    cluster_destroy();
    last_policy_destroy();
    state_writer_flush();
    host_config_uninit(&host_config);
    ovs_view_destroy(view);
    unixctl_server_destroy(unixctl);
    free(remote);
    return 0;
}
