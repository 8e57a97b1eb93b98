/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* pvrdma-vm: gives a virtual machine a port of the switch as a PVRDMA device.
 *
 * The device itself is lib/frontend/vm.  This program waits for the port,
 * makes the sockets for QEMU, gives up its privileges, and then keeps a child
 * running that serves them (vm/keeper.h). */

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <net/if.h>
#include <netinet/ether.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "frontend/vm/vm-device.h"
#include "pvrdma-commit.h"
#include "tool/port-dir.h"
#include "tool/tool.h"
#include "verbs/device.h"
#include "vm/confine.h"
#include "vm/domain.h"
#include "vm/doorbell-mount.h"
#include "vm/identity.h"
#include "vm/inspector.h"
#include "vm/keeper.h"
#include "vm/listener.h"
#include "vm/notify.h"
#include "vm/print.h"
#include "vm/proxmox/proxmox.h"
#include "vm/qemu-option.h"
#include "vm/title.h"
#include "vm/waiting.h"
#include "vm/worker.h"

#define DEFAULT_USER "pvrdma-vm"
#define DEFAULT_SOCKET_DIR "/run/pvrdma-vm"
#define DEFAULT_MEMORY_MIB 1024
#define EXIT_USAGE 2

static const char usage_text[] =
    "usage: pvrdma-vm [--port NAME] [--socket PATH] [OPTION]...\n"
    "       pvrdma-vm [--port NAME] [--socket PATH] --print qemu|libvirt\n"
    "       pvrdma-vm [--port NAME] --print proxmox --domain FILE|-\n"
    "\n"
    "Serves a port of the switch to QEMU (10.1 or later) as a PVRDMA device.\n"
    "\n"
    "  -p, --port NAME      a port of this host's switch (the only one)\n"
    "  -s, --socket PATH    the socket for QEMU (" DEFAULT_SOCKET_DIR
    "/NAME.sock)\n"
    "  --doorbells auto|mapped|trapped|polled\n"
    "                       whose doorbells bypass QEMU: the guest kernel's,\n"
    "                       those without a signal, nobody's, or all (the\n"
    "                       port's option, else auto)\n"
    "  --max-pause TIME     the longest wait of such a doorbell (the port's\n"
    "                       option, else 2ms)\n"
    "  --no-fuse            poll such doorbells also while idle, not sleep\n"
    "  --user USER          started as root, become USER (" DEFAULT_USER ")\n"
    "  --socket-owner USER[:GROUP]\n"
    "                       the user and group that may connect to PATH\n"
    "\n"
    "  --print qemu|libvirt print the arguments or XML for the VM, and exit\n"
    "  --print proxmox      print the VM's args and hookscript, and exit\n"
    "  --memory SIZE        with --print: the VM's RAM, as 512M or 4G (1G)\n"
    "  --tap NAME           with --print: attach the vmxnet3 to this tap\n"
    "  --slot SLOT          with --print: the PCI slot, as 17 or 0x11 (0x10);"
    "\n"
    "                       another slot gets RAM only with --memory; with\n"
    "                       --domain, auto takes a free one\n"
    "  --reserve-slot       with --domain: keep libvirt from using that slot\n"
    "  --root-port          with --print, for q35: the guest's own NICs sort\n"
    "                       first, as cloud-init needs\n"
    "  --fixed-bus          with --print qemu, for pc or with --root-port:\n"
    "                       a bus without hot-plug, whose functions have ids\n"
    "  --mac MAC            with --print: the port's MAC, if it has none yet\n"
    "  --migratable         with --print: the VM can be migrated and saved\n"
    "  --domain FILE|-      with --print libvirt: print this domain with the\n"
    "                       device added; with proxmox: the VM's ID.conf\n"
    "  --brief              with --domain: tag losses and refusals for scripts"
    "\n"
    "\n"
    "  -h, --help           this text\n"
    "  -V, --version        version\n"
    "\n"
    "SIGUSR2 hands the VM to the installed program, without loss.\n"
    "Ports are looked up in $PVRDMA_RUNDIR, else $OVS_RUNDIR, else\n"
    PVRDMA_DEFAULT_RUNDIR ".\n";

enum format { FORMAT_NONE, FORMAT_QEMU, FORMAT_LIBVIRT, FORMAT_PROXMOX };

/* The command line. */
static struct {
    const char *port;           /* The port's name. */
    char *port_dir;             /* The port's directory. */
    char *socket_path;          /* Absolute with --print. */
    struct vm_config worker;    /* With --doorbells and --max-pause, or 0. */
    bool no_fuse;               /* --no-fuse. */
    int keeper_fd;              /* --keeper, or 0. */
    const char *user;           /* --user, or NULL. */
    struct listener_owner owner;                /* --socket-owner. */
    enum format print;          /* --print. */
    uint64_t memory_mib;        /* --memory, or 0. */
    const char *tap;            /* --tap, or NULL. */
    unsigned int slot;          /* --slot, or 0. */
    bool reserve_slot;          /* --reserve-slot. */
    bool root_port;             /* --root-port. */
    bool fixed_bus;             /* --fixed-bus. */
    const char *mac;            /* --mac, or NULL. */
    bool migratable;            /* --migratable. */
    const char *domain;         /* --domain, or NULL. */
    bool brief;                 /* --brief. */
} options = { .owner = { (uid_t) -1, (gid_t) -1 } };

/* The vfio-user socket is last: scripts wait for that one. */
enum { CARRIER, QTEST, NIC, VFIO, N_LISTENERS };
static const char *const suffixes[N_LISTENERS] = {
    LISTENER_CARRIER_SUFFIX, LISTENER_QTEST_SUFFIX, LISTENER_NIC_SUFFIX, "",
};
static struct listener listeners[N_LISTENERS];
static pid_t main_pid;          /* The process that removes those. */

/* --- Options --- */

static uint64_t
memory_from_string(const char *string)
{
    char *unit;
    uint64_t n = strtoull(string, &unit, 10);

    if (!isdigit((unsigned char) string[0]) || !n || n > UINT32_MAX
        || (unit[0] && (unit[1] || !strchr("MmGg", unit[0])))) {
        fatal(EXIT_USAGE, "--memory: \"%s\" is not a size; give a whole "
              "number of MiB or GiB, as 512M or 4G", string);
    }
    return toupper((unsigned char) unit[0]) == 'G' ? n * 1024 : n;
}

/* Takes a decimal number, or a hexadecimal one with "0x" or a letter. */
static unsigned int
slot_from_string(const char *string)
{
    if (!strcasecmp(string, "auto")) {
        return DOMAIN_FREE_SLOT;
    }

    bool is_decimal = !string[strspn(string, "0123456789")];
    char *end = NULL;
    unsigned long slot = strtoul(string, &end, is_decimal ? 10 : 16);

    if (!isxdigit((unsigned char) string[0]) || *end || !slot
        || slot >= QEMU_N_SLOTS) {
        fatal(EXIT_USAGE, "--slot: \"%s\" is not a PCI slot for a device; "
              "give 1 to 31, or 0x01 to 0x1f", string);
    }
    return slot;
}

static int
keeper_fd_from_string(const char *string)
{
    char *end = NULL;
    long fd = strtol(string, &end, 10);

    if (*end || fd <= 0 || fd > INT_MAX || fcntl((int) fd, F_GETFD) < 0) {
        fatal(EXIT_USAGE, "--keeper is for the program's own children; leave "
              "it out");
    }
    return (int) fd;
}

static enum format
format_from_string(const char *string)
{
    enum format format = !strcmp(string, "qemu") ? FORMAT_QEMU
                         : !strcmp(string, "libvirt") ? FORMAT_LIBVIRT
                         : !strcmp(string, "proxmox") ? FORMAT_PROXMOX
                         : FORMAT_NONE;

    if (!format) {
        fatal(EXIT_USAGE, "--print: \"%s\" is unknown; give qemu, libvirt or "
              "proxmox", string);
    }
    return format;
}

/* 'must' is what a parser has said of 'value', or NULL. */
static void
check_value(const char *option, const char *value, const char *must)
{
    if (must) {
        fatal(EXIT_USAGE, "%s: \"%s\" is unknown; it %s", option, value, must);
    }
}

static const char *
parse_name(const char *option, const char *value)
{
    if (!value[0]) {
        fatal(EXIT_USAGE, "%s: the name is empty", option);
    }
    for (const char *p = value; *p; p++) {
        if (iscntrl((unsigned char) *p)) {
            fatal(EXIT_USAGE, "%s: the name has a control character", option);
        }
    }
    return value;
}

/* Completes 'options' with the port and with the socket 'path', which is NULL
 * for the default. */
static void
resolve_paths(const char *path)
{
    options.port_dir = !options.port ? port_dir_find_only()
                       : options.print && !options.mac
                       ? port_dir_find(options.port)
                       : port_dir_path(options.port);
    options.port = basename(options.port_dir);
    options.worker.port_dir = options.port_dir;

    if (!path) {
        options.socket_path = xasprintf(DEFAULT_SOCKET_DIR "/%s.sock",
                                        options.port);
    } else if (options.print && path[0] != '/') {
        char *cwd = getcwd(NULL, 0);

        if (!cwd) {
            fatal(tool_failure, "current directory: %s; give --socket an "
                  "absolute name", strerror(errno));
        }
        options.socket_path = xasprintf("%s/%s", cwd[1] ? cwd : "", path);
        free(cwd);
    } else {
        options.socket_path = xasprintf("%s", path);
    }
    listener_check_length(options.socket_path);
}

static void
parse_options(int argc, char *argv[])
{
    enum {
        OPT_DOORBELLS = 256,
        OPT_MAX_PAUSE,
        OPT_NO_FUSE,
        OPT_MOUNT_DOORBELLS,
        OPT_USER,
        OPT_SOCKET_OWNER,
        OPT_PRINT,
        OPT_MEMORY,
        OPT_TAP,
        OPT_SLOT,
        OPT_RESERVE_SLOT,
        OPT_ROOT_PORT,
        OPT_FIXED_BUS,
        OPT_MAC,
        OPT_MIGRATABLE,
        OPT_DOMAIN,
        OPT_KEEPER, OPT_BRIEF,
    };
    static const struct option known[] = {
        { "port", required_argument, NULL, 'p' },
        { "socket", required_argument, NULL, 's' },
        { "doorbells", required_argument, NULL, OPT_DOORBELLS },
        { "max-pause", required_argument, NULL, OPT_MAX_PAUSE },
        { "no-fuse", no_argument, NULL, OPT_NO_FUSE },
        { "mount-doorbells", no_argument, NULL, OPT_MOUNT_DOORBELLS },
        { "user", required_argument, NULL, OPT_USER },
        { "socket-owner", required_argument, NULL, OPT_SOCKET_OWNER },
        { "print", required_argument, NULL, OPT_PRINT },
        { "memory", required_argument, NULL, OPT_MEMORY },
        { "tap", required_argument, NULL, OPT_TAP },
        { "slot", required_argument, NULL, OPT_SLOT },
        { "reserve-slot", no_argument, NULL, OPT_RESERVE_SLOT },
        { "root-port", no_argument, NULL, OPT_ROOT_PORT },
        { "fixed-bus", no_argument, NULL, OPT_FIXED_BUS },
        { "mac", required_argument, NULL, OPT_MAC },
        { "migratable", no_argument, NULL, OPT_MIGRATABLE },
        { "domain", required_argument, NULL, OPT_DOMAIN },
        { "brief", no_argument, NULL, OPT_BRIEF },
        { "keeper", required_argument, NULL, OPT_KEEPER },
        { "help", no_argument, NULL, 'h' },
        { "version", no_argument, NULL, 'V' },
        { NULL, 0, NULL, 0 },
    };
    const char *path = NULL;
    int c;

    while ((c = getopt_long(argc, argv, "p:s:hV", known, NULL)) != -1) {
        switch (c) {
        case 'p':
            options.port = optarg;
            break;
        case 's':
            path = parse_name("--socket", optarg);
            break;
        case OPT_DOORBELLS:
            check_value("--doorbells", optarg,
                        doorbells_parse_mode(optarg,
                                             &options.worker.doorbells));
            break;
        case OPT_MAX_PAUSE:
            check_value("--max-pause", optarg,
                        doorbells_parse_pause(optarg,
                                              &options.worker.max_pause_us));
            break;
        case OPT_NO_FUSE:
            options.no_fuse = true;
            break;
        case OPT_MOUNT_DOORBELLS:
            if (argc > 2) {
                fatal(EXIT_USAGE, "--mount-doorbells is a step of its own in "
                      "the unit; give it without other options");
            }
            exit(doorbell_mount_store());
        case OPT_USER:
            options.user = optarg;
            break;
        case OPT_SOCKET_OWNER:
            listener_owner_from_string(optarg, &options.owner);
            break;
        case OPT_PRINT:
            options.print = format_from_string(optarg);
            break;
        case OPT_MEMORY:
            options.memory_mib = memory_from_string(optarg);
            break;
        case OPT_TAP:
            options.tap = parse_name("--tap", optarg);
            break;
        case OPT_SLOT:
            options.slot = slot_from_string(optarg);
            break;
        case OPT_RESERVE_SLOT:
            options.reserve_slot = true;
            break;
        case OPT_ROOT_PORT:
            options.root_port = true;
            break;
        case OPT_FIXED_BUS:
            options.fixed_bus = true;
            break;
        case OPT_MAC:
            options.mac = optarg;
            break;
        case OPT_MIGRATABLE:
            options.migratable = true;
            break;
        case OPT_DOMAIN:
            options.domain = parse_name("--domain", optarg);
            break;
        case OPT_BRIEF:
            options.brief = true;
            break;
        case OPT_KEEPER:
            options.keeper_fd = keeper_fd_from_string(optarg);
            break;
        case 'h':
            fputs(usage_text, stdout);
            exit(EXIT_SUCCESS);
        case 'V':
            puts("pvrdma-vm (ovs-pvrdma) " PVRDMA_VERSION);
            fputs(PVRDMA_COMMIT_LINE, stdout);
            exit(EXIT_SUCCESS);
        default:
            fputs("try pvrdma-vm --help\n", stderr);
            exit(EXIT_USAGE);
        }
    }
    if (optind < argc) {
        fatal(EXIT_USAGE, "\"%s\" is not an option; try pvrdma-vm --help",
              argv[optind]);
    }
    if (!options.print && (options.memory_mib || options.tap)) {
        fatal(EXIT_USAGE, "--memory and --tap describe the VM; give them "
              "only with --print");
    }
    if (!options.print && options.slot) {
        fatal(EXIT_USAGE, "--slot describes the VM; give it only with "
              "--print");
    }
    if (options.slot == DOMAIN_FREE_SLOT && !options.domain) {
        fatal(EXIT_USAGE, "--slot: only a domain tells which slots are free; "
              "give --domain, or a number");
    }

    bool edits_xml = options.print == FORMAT_LIBVIRT && options.domain;
    if (options.reserve_slot && !edits_xml) {
        fatal(EXIT_USAGE, "--reserve-slot changes a domain of libvirt; give "
              "it only with --print libvirt --domain");
    }
    if (options.brief && !edits_xml) {
        fatal(EXIT_USAGE, "--brief reports on a domain of libvirt; give it "
              "only with --print libvirt --domain");
    }
    if (options.root_port && !edits_xml && options.print != FORMAT_QEMU) {
        fatal(EXIT_USAGE, "--root-port adds bridges to the VM; give it only "
              "with --print qemu, or with --print libvirt --domain");
    }
    if (options.fixed_bus && options.print != FORMAT_QEMU) {
        fatal(EXIT_USAGE, "--fixed-bus is for QEMU's command line; give it "
              "only with --print qemu, since libvirt and Proxmox VE do not "
              "unplug the device");
    }
    if (!options.print && options.mac) {
        fatal(EXIT_USAGE, "--mac describes the VM; give it only with --print, "
              "and set the port's options:mac");
    }
    if (!options.print && options.migratable) {
        fatal(EXIT_USAGE, "--migratable describes the VM; give it only with "
              "--print, since the device needs no option");
    }
    if (options.domain && (!options.print || options.print == FORMAT_QEMU)) {
        fatal(EXIT_USAGE, "--domain names a VM's definition; give it only "
              "with --print libvirt or --print proxmox");
    }
    if (options.print == FORMAT_PROXMOX
        && (!options.domain || options.memory_mib)) {
        fatal(EXIT_USAGE, "--print proxmox takes the VM's size and machine "
              "type from its file; give --domain "
              "/etc/pve/qemu-server/ID.conf, and no --memory");
    }
    if (options.domain && options.memory_mib) {
        fatal(EXIT_USAGE, "--memory: the domain keeps its own size; leave "
              "the option out, and change <memory> in the XML");
    }
    if (options.tap && strlen(options.tap) >= IFNAMSIZ) {
        fatal(EXIT_USAGE, "--tap: \"%s\" is longer than the %d bytes of an "
              "interface name", options.tap, IFNAMSIZ - 1);
    }
    resolve_paths(path);
}

/* --- Start-up --- */

/* Tries whether 'id' can open the device.  A child does that, since this
 * process must keep its privileges and stay without threads.  Returns 0 or a
 * positive errno, EACCES if the process cannot become 'id'. */
static int
probe_as(const struct identity *id)
{
    enum { CANNOT_BECOME = 255 };       /* An exit status that is no errno. */
    int status;
    pid_t pid = fork();

    if (!pid) {
        struct vm_device *dev = NULL;
        int error = identity_assume(id) ? CANNOT_BECOME
                    : vm_device_open(&options.worker, &dev);

        vm_device_close(dev);
        _exit(error);
    }
    if (pid < 0 || waitpid(pid, &status, 0) < 0) {
        return errno;
    }
    if (!WIFEXITED(status)) {
        fatal(tool_failure, "port %s: opening it ended with signal %d",
              options.port, WTERMSIG(status));
    }
    if (WEXITSTATUS(status) == CANNOT_BECOME && options.user) {
        fatal(tool_failure, "--user: this process may not become %s; start it "
              "as root", options.user);
    }
    return WEXITSTATUS(status) == CANNOT_BECOME ? EACCES : WEXITSTATUS(status);
}

/* Waits until the port admits 'user' or, if that is NULL or only the default,
 * 'self'.  Returns the identity that it admits, or NULL if the program is to
 * stop.  Tells the service manager why it waits. */
static const struct identity *
wait_for_port(const struct identity *user, const struct identity *self)
{
    const struct identity *wanted = user ? user : self;
    int last_error = 0;
    int error;

    do {
        error = probe_as(wanted);
        if (error == EACCES && user && !options.user) {
            error = probe_as(self);

            /* The agent may just have been setting the socket's owner. */
            if (!error && probe_as(user) == EACCES) {
                wanted = self;
            }
        }
        if (error != last_error) {
            notify_errno(error);
        }
    } while (error && waiting_retry(options.port, error, &last_error));
    return error ? NULL : wanted;
}

static void
close_listeners(void)
{
    for (int i = N_LISTENERS - 1; i >= 0 && getpid() == main_pid; i--) {
        listener_close(&listeners[i]);
    }
}

/* As doorbell_mount_get(), if the options have a use for the mount.  The unit
 * makes one in any case. */
static bool
get_mount(struct doorbell_mount *mount)
{
    if (!doorbell_mount_get(mount)) {
        return false;
    }
    if (options.no_fuse || options.worker.doorbells == DOORBELLS_TRAPPED) {
        doorbell_mount_close(mount);
        return false;
    }
    return true;
}

/* Waits for the port, makes the sockets, gives up all privileges, and
 * completes '*config'.  Returns false if the program is to stop. */
static bool
start(struct keeper_config *config)
{
    struct identity self;
    struct identity user = { 0 };

    identity_init_current(&self);
    bool has_user = (options.user || !self.uid)
        && identity_init_user(&user, options.user ? options.user
                                                  : DEFAULT_USER);
    if (options.user && !has_user) {
        fatal(tool_failure, "--user: there is no user \"%s\"", options.user);
    }
    bool other_user = has_user && user.uid != self.uid;

    char *paths[N_LISTENERS];
    for (int i = N_LISTENERS - 1; i >= 0; i--) {
        paths[i] = xasprintf("%s%s", options.socket_path, suffixes[i]);
        listener_prepare(paths[i]);
    }

    const struct identity *id = wait_for_port(other_user ? &user : NULL,
                                              &self);
    if (id) {
        if (!id->uid && !options.user) {
            tool_log("staying user id 0, without capabilities: %s", has_user
                     ? "user " DEFAULT_USER " may not open the port; set its "
                       "options:socket-owner=" DEFAULT_USER
                     : "there is no user " DEFAULT_USER "; add it, or give "
                       "--user");
        }

        config->inspector_fd = inspector_start();

        main_pid = getpid();
        atexit(close_listeners);
        for (int i = 0; i < N_LISTENERS; i++) {
            listener_open(&listeners[i], paths[i], &options.owner);
        }
        config->notify_fd = notify_connect();
        confine_keep_hca_directory();

        struct doorbell_mount mount;
        bool has_mount = get_mount(&mount);
        int error = identity_assume(id);
        if (error) {
            fatal(tool_failure, "cannot become user id %u: %s",
                  (unsigned) id->uid, strerror(error));
        }
        config->doorbells = has_mount ? doorbell_watchdog_start(&mount)
                                      : DOORBELL_WATCHDOG_NONE;
        config->listen_fd = listeners[VFIO].fd;
        config->nic_listen_fd = listeners[NIC].fd;
        config->carrier_listen_fd = listeners[CARRIER].fd;
        config->qtest_listen_fd = listeners[QTEST].fd;
        config->socket_path = options.socket_path;
    }
    for (int i = 0; i < N_LISTENERS; i++) {
        free(paths[i]);
    }
    identity_uninit(&user);
    identity_uninit(&self);
    return id != NULL;
}

/* Each peer and each file of guest memory costs descriptors.  The port's
 * max-pinned limits what an HCA pins, but the kernel counts a page once for
 * each registration. */
static void
raise_limits(void)
{
    const struct rlimit none = { RLIM_INFINITY, RLIM_INFINITY };
    struct rlimit limit;

    if (!getrlimit(RLIMIT_NOFILE, &limit)) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
    if (setrlimit(RLIMIT_MEMLOCK, &none)
        && !getrlimit(RLIMIT_MEMLOCK, &limit)) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_MEMLOCK, &limit);
    }
}

/* The worker maps the guest's RAM, so the OOM killer would rank it with QEMU,
 * and free nothing by killing it.  Only root can lower the score; the unit has
 * the same value.  A score that the operator has set stays. */
static void
avoid_oom_killer(void)
{
    FILE *file = fopen("/proc/self/oom_score_adj", "r+e");

    if (file) {
        if (fgetc(file) == '0') {
            rewind(file);
            fputs("-900", file);
        }
        fclose(file);
    }
}

/* --- Serving --- */

/* Returns an exit status. */
static int
serve(char *argv[])
{
    struct keeper_config config = { .worker = &options.worker, .argv = argv };

    title_set_port(basename(options.worker.port_dir));
    waiting_init();
    if (options.keeper_fd) {
        return worker_run(&options.worker, options.keeper_fd);
    }
    keeper_catch_signals();
    raise_limits();
    avoid_oom_killer();
    return start(&config) ? keeper_run(&config) : EXIT_SUCCESS;
}

static const char *
domain_name(void)
{
    return strcmp(options.domain, "-") != 0 ? options.domain
                                            : "standard input";
}

/* Returns the bytes of --domain, which the caller frees.  'wanted' describes
 * the right file. */
static char *
read_domain(const char *wanted, size_t *sizep)
{
    bool is_stdin = !strcmp(options.domain, "-");
    FILE *file = is_stdin ? stdin : fopen(options.domain, "re");
    char *data = file ? malloc(DOMAIN_MAX_SIZE + 1) : NULL;

    *sizep = data ? fread(data, 1, DOMAIN_MAX_SIZE + 1, file) : 0;
    if (!data || ferror(file)) {
        fatal(tool_failure, "%s: %s; give --domain %s, or - for standard "
              "input", domain_name(), strerror(errno), wanted);
    }
    fclose(file);
    return data;
}

static void
print_proxmox(const struct print_vm *vm)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyz0123456789"
                                "ABCDEFGHIJKLMNOPQRSTUVWXYZ_.:-";
    const char *port = options.port;

    if (port[strspn(port, plain)] || strchr(".:-", port[0])) {
        fatal(tool_failure, "port %s: the hookscript cannot start a unit of "
              "that name; use letters, digits and \"_\", and after the first "
              "of those also \".\", \":\" and \"-\"", port);
    }

    size_t size = 0;
    char *data = read_domain("the VM's file in /etc/pve/qemu-server", &size);
    bool ok = proxmox_print(domain_name(), data, size, port, vm, stdout);

    free(data);
    if (!ok) {
        exit(tool_failure);
    }

    char *usual = xasprintf(DEFAULT_SOCKET_DIR "/%s.sock", port);
    if (strcmp(vm->socket_path, usual) != 0) {
        tool_log("--socket: the hookscript starts the unit, whose socket is "
                 "%s; add the option to OPTIONS in /etc/default/pvrdma-vm-%s",
                 usual, port);
    }
    free(usual);
}

/* Prints the domain of --domain with the device 'vm' added. */
static void
print_domain(const struct print_vm *vm)
{
    size_t size = 0;
    char *xml = read_domain("a file with the output of \"virsh dumpxml\"",
                            &size);
    char *result = NULL;
    long line = 0;
    char *error = domain_add_device(xml, size, vm, &result, &line);
    free(xml);
    if (error) {
        if (line && !vm->is_brief) {
            tool_log("%s: line %ld: %s", domain_name(), line, error);
        } else {
            tool_log("%s: %s", vm->is_brief ? "refusal" : domain_name(),
                     error);
        }
        free(error);
        exit(tool_failure);
    }
    fputs(result, stdout);
    free(result);
}

/* Stores the MAC of --mac in 'mac', or else that of the port. */
static void
get_mac(uint8_t mac[6])
{
    static const struct device_ops no_ops;
    static const uint8_t no_mac[6];
    struct device_attr attr;
    struct device *core;

    if (options.mac) {
        const struct ether_addr *given = ether_aton(options.mac);

        if (!given || strlen(options.mac) != PRINT_MAC_SIZE - 1) {
            fatal(EXIT_USAGE, "--mac: \"%s\" is not a MAC address; give one "
                  "as 52:54:00:00:00:01", options.mac);
        }
        memcpy(mac, given, sizeof no_mac);
        return;
    }

    int error = device_open(options.port_dir, &no_ops, NULL, &core);
    if (error) {
        fatal(tool_failure, "port %s: %s", options.port,
              waiting_explain(error));
    }
    device_get_attr(core, &attr);
    device_close(core);
    if (!memcmp(attr.mac, no_mac, sizeof no_mac)) {
        fatal(tool_failure, "port %s: the agent does not tell its MAC "
              "address; upgrade ovs-pvrdmad", options.port);
    }
    memcpy(mac, attr.mac, sizeof no_mac);
}

static void
print_configuration(void)
{
    struct print_vm vm = {
        .socket_path = options.socket_path,
        .tap = options.tap,
        .memory_mib = options.memory_mib,
        .slot = options.slot,
        .has_root_port = options.root_port,
        .has_fixed_bus = options.fixed_bus,
        .reserves_slot = options.reserve_slot,
        .migratable = options.migratable,
        .is_brief = options.brief,
    };

    char *flaw = print_check(&vm, options.print == FORMAT_LIBVIRT);
    if (flaw) {
        tool_log("%s", flaw);
        free(flaw);
        exit(tool_failure);
    }

    get_mac(vm.mac);
    if (options.print == FORMAT_PROXMOX) {
        print_proxmox(&vm);
    } else if (options.domain) {
        print_domain(&vm);
    } else {
        /* The default size must not replace that of a VM's first device. */
        vm.slot = vm.slot ? vm.slot : PRINT_DEFAULT_SLOT;
        if (!vm.memory_mib && vm.slot == PRINT_DEFAULT_SLOT) {
            vm.memory_mib = DEFAULT_MEMORY_MIB;
        }
        (options.print == FORMAT_QEMU ? print_qemu : print_libvirt)(&vm);
    }
    if (fflush(stdout) || ferror(stdout)) {
        fatal(tool_failure, "standard output: %s", strerror(errno));
    }
}

int
main(int argc, char *argv[])
{
    tool_name = "pvrdma-vm";
    title_init(argv);
    parse_options(argc, argv);
    if (!options.print) {
        return serve(argv);
    }
    print_configuration();
    return EXIT_SUCCESS;
}
