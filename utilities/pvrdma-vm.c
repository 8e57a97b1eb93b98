/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* pvrdma-vm: gives a virtual machine a port of the switch as a PVRDMA device.
 *
 * The device itself is lib/frontend/vm.  This program waits for the port,
 * makes the sockets for QEMU, gives up its privileges, and then opens a new
 * device for each QEMU that connects. */

#include <ctype.h>
#include <errno.h>
#include <getopt.h>
#include <net/if.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "frontend/vm/vm-device.h"
#include "port-dir.h"
#include "tool.h"
#include "verbs/device.h"
#include "vm/confine.h"
#include "vm/domain.h"
#include "vm/identity.h"
#include "vm/inspector.h"
#include "vm/listener.h"
#include "vm/print.h"
#include "vm/providers.h"
#include "vm/qemu-option.h"

#define DEFAULT_USER "pvrdma-vm"
#define DEFAULT_SOCKET_DIR "/run/pvrdma-vm"
#define DEFAULT_MEMORY_MIB 1024
#define EXIT_USAGE 2

/* Pause between attempts while the port or its agent is absent, and after any
 * other error, which the agent may log each time. */
#define RETRY_ABSENT_MS 100
#define RETRY_REFUSED_MS 1000

const char tool_name[] = "pvrdma-vm";
const int tool_failure = EXIT_FAILURE;

static const char usage_text[] =
    "usage: pvrdma-vm [--port NAME] [--socket PATH] [OPTION]...\n"
    "       pvrdma-vm [--port NAME] [--socket PATH] --print qemu|libvirt\n"
    "\n"
    "Serves a port of the switch to QEMU (10.1 or later) as a PVRDMA device.\n"
    "\n"
    "  -p, --port NAME      a port of this host's switch (the only one)\n"
    "  -s, --socket PATH    the socket for QEMU (" DEFAULT_SOCKET_DIR
    "/NAME.sock)\n"
    "  --doorbells auto|trapped|polled\n"
    "                       whose doorbells cause no exit: the guest kernel's,"
    "\n"
    "                       nobody's, or all (the port's option, else "
    "auto)\n"
    "  --max-pause TIME     the longest wait of such a doorbell (the port's\n"
    "                       option, else 2ms)\n"
    "  --user USER          started as root, become USER (" DEFAULT_USER ")\n"
    "  --socket-owner USER[:GROUP]\n"
    "                       the user and group that may connect to PATH\n"
    "\n"
    "  --print qemu|libvirt print the arguments or XML for the VM, and exit\n"
    "  --memory SIZE        with --print: the VM's RAM, as 512M or 4G (1G)\n"
    "  --tap NAME           with --print: attach the vmxnet3 to this tap\n"
    "  --slot SLOT          with --print: the PCI slot, as 17 or 0x11 (0x10);"
    "\n"
    "                       another slot gets RAM only with --memory\n"
    "  --domain FILE|-      with --print libvirt: print this domain with the\n"
    "                       device added\n"
    "\n"
    "  -h, --help           this text\n"
    "  -V, --version        version\n"
    "\n"
    "Ports are looked up in $PVRDMA_RUNDIR, else $OVS_RUNDIR, else\n"
    PVRDMA_DEFAULT_RUNDIR ".\n";

/* The command line. */
static struct {
    const char *port;           /* The port's name. */
    char *port_dir;             /* The port's directory. */
    char *socket_path;          /* Absolute with --print. */
    enum doorbells doorbells;   /* --doorbells, or 0. */
    uint32_t max_pause_us;      /* --max-pause, or 0. */
    const char *user;           /* --user, or NULL. */
    struct listener_owner owner;                /* --socket-owner. */
    void (*print)(const struct print_vm *);     /* --print, or NULL. */
    uint64_t memory_mib;        /* --memory, or 0. */
    const char *tap;            /* --tap, or NULL. */
    unsigned int slot;          /* --slot, or 0. */
    const char *domain;         /* --domain, or NULL. */
} options = { .owner = { (uid_t) -1, (gid_t) -1 } };

static struct listener vfio_listener;
static struct listener nic_listener;

/* Readable once a signal has asked the program to stop. */
static int stop_fd = -1;

/* The open device or NULL.  The SIGBUS handler reads it in any thread. */
static struct vm_device *_Atomic device;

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

/* Returns false if 'value' is 'first' and true if it is 'second'. */
static bool
parse_choice(const char *option, const char *value, const char *first,
             const char *second)
{
    if (strcmp(value, first) != 0 && strcmp(value, second) != 0) {
        fatal(EXIT_USAGE, "%s: \"%s\" is unknown; give %s or %s", option,
              value, first, second);
    }
    return !strcmp(value, second);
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
                       : options.print ? port_dir_find(options.port)
                       : port_dir_path(options.port);
    options.port = basename(options.port_dir);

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
        OPT_USER,
        OPT_SOCKET_OWNER,
        OPT_PRINT,
        OPT_MEMORY,
        OPT_TAP,
        OPT_SLOT,
        OPT_DOMAIN,
    };
    static const struct option known[] = {
        { "port", required_argument, NULL, 'p' },
        { "socket", required_argument, NULL, 's' },
        { "doorbells", required_argument, NULL, OPT_DOORBELLS },
        { "max-pause", required_argument, NULL, OPT_MAX_PAUSE },
        { "user", required_argument, NULL, OPT_USER },
        { "socket-owner", required_argument, NULL, OPT_SOCKET_OWNER },
        { "print", required_argument, NULL, OPT_PRINT },
        { "memory", required_argument, NULL, OPT_MEMORY },
        { "tap", required_argument, NULL, OPT_TAP },
        { "slot", required_argument, NULL, OPT_SLOT },
        { "domain", required_argument, NULL, OPT_DOMAIN },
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
                        doorbells_parse_mode(optarg, &options.doorbells));
            break;
        case OPT_MAX_PAUSE:
            check_value("--max-pause", optarg,
                        doorbells_parse_pause(optarg, &options.max_pause_us));
            break;
        case OPT_USER:
            options.user = optarg;
            break;
        case OPT_SOCKET_OWNER:
            listener_owner_from_string(optarg, &options.owner);
            break;
        case OPT_PRINT:
            options.print = parse_choice("--print", optarg, "qemu", "libvirt")
                            ? print_libvirt : print_qemu;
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
        case OPT_DOMAIN:
            options.domain = parse_name("--domain", optarg);
            break;
        case 'h':
            fputs(usage_text, stdout);
            exit(EXIT_SUCCESS);
        case 'V':
            puts("pvrdma-vm (ovs-pvrdma) " PVRDMA_VERSION);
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
    if (options.domain && options.print != print_libvirt) {
        fatal(EXIT_USAGE, "--domain names libvirt's XML; give it only with "
              "--print libvirt");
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

/* --- Signals --- */

/* A file of guest memory that shrinks under its mapping raises SIGBUS. */
static void
handle_sigbus(int signal_number, siginfo_t *info, void *context)
{
    struct vm_device *dev = device;
    int saved_errno = errno;

    if (info->si_code <= 0 || !dev || !vm_device_fault(dev, info->si_addr)) {
        signal(signal_number, SIG_DFL);
        raise(signal_number);
    }
    errno = saved_errno;
}

static void
init_signals(void)
{
    static const int stop_signals[] = { SIGHUP, SIGINT, SIGTERM };
    const struct sigaction sigbus = { .sa_sigaction = handle_sigbus,
                                      .sa_flags = SA_SIGINFO };
    sigset_t set;

    sigaction(SIGBUS, &sigbus, NULL);
    signal(SIGCHLD, SIG_DFL);
    signal(SIGPIPE, SIG_IGN);

    sigemptyset(&set);
    for (size_t i = 0; i < sizeof stop_signals / sizeof *stop_signals; i++) {
        struct sigaction old;

        /* A signal that nohup(1) or a shell ignores for us stays ignored. */
        sigaction(stop_signals[i], NULL, &old);
        if (old.sa_handler != SIG_IGN) {
            sigaddset(&set, stop_signals[i]);
        }
    }
    sigprocmask(SIG_SETMASK, &set, NULL);
    stop_fd = signalfd(-1, &set, SFD_CLOEXEC);
    if (stop_fd < 0) {
        fatal(tool_failure, "cannot make a signalfd: %s", strerror(errno));
    }
}

/* Waits until 'fd', which may be -1, is readable, or for 'timeout_ms'.
 * Returns false if the program is to stop. */
static bool
wait_for(int fd, int timeout_ms)
{
    struct pollfd fds[] = { { stop_fd, POLLIN }, { fd, POLLIN } };

    poll(fds, 2, timeout_ms);
    return !fds[0].revents;
}

/* --- The port --- */

/* Returns the cause of, and the remedy for, an 'error' of device_open(). */
static const char *
explain(int error)
{
    switch (error) {
    case ENOENT:
        return "it does not exist; add an interface of type pvrdma with this "
               "name, and start ovs-pvrdmad";
    case ECONNREFUSED:
    case ETIMEDOUT:
        return "the agent does not answer; start ovs-pvrdmad";
    case EACCES:
    case EPERM:
        return "this user may not open its socket; set the port's "
               "options:socket-owner";
    case EUSERS:
        return "it has as many sessions as it may have; end one, or raise "
               "options:max-sessions";
    case ECONNRESET:
        return "the agent refused the session; see the log of ovs-pvrdmad";
    case ENAMETOOLONG:
        return "its socket's name is too long; use a shorter run directory";
    default:
        return strerror(error);
    }
}

/* Pauses after an attempt to open the port failed with 'error'.  Logs the
 * cause unless it is that of '*last_errorp', the previous attempt's error or
 * 0.  Returns false if the program is to stop. */
static bool
wait_to_retry(int error, int *last_errorp)
{
    if (error == ENAMETOOLONG) {
        fatal(tool_failure, "port %s: %s", options.port, explain(error));
    }
    if (error != *last_errorp) {
        tool_log("waiting for port %s: %s", options.port, explain(error));
        *last_errorp = error;
    }
    return wait_for(-1, error == ENOENT || error == ECONNREFUSED
                        ? RETRY_ABSENT_MS : RETRY_REFUSED_MS);
}

static void
log_device_line(void *aux, const char *line)
{
    tool_log("%s", line);
}

/* Opens 'device'.  Returns 0 or a positive errno. */
static int
try_open_device(void)
{
    static struct vm_config config = { .look_up_sharing = inspector_ask,
                                       .log = log_device_line };
    struct vm_device *dev;

    config.port_dir = options.port_dir;
    config.doorbells = options.doorbells;
    config.max_pause_us = options.max_pause_us;
    int error = vm_device_open(&config, &dev);
    device = error ? NULL : dev;
    return error;
}

/* Opens 'device', however long that takes.  Returns false if the program is to
 * stop instead. */
static bool
open_device(void)
{
    int last_error = 0;
    int error;

    do {
        error = try_open_device();
    } while (error && wait_to_retry(error, &last_error));
    return !error;
}

static void
close_device(void)
{
    if (device) {
        vm_device_close(device);
        device = NULL;
    }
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
        int error = identity_assume(id) ? CANNOT_BECOME : try_open_device();

        close_device();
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
 * stop. */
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
                return self;
            }
        }
    } while (error && wait_to_retry(error, &last_error));
    return error ? NULL : wanted;
}

static void
close_listeners(void)
{
    listener_close(&vfio_listener);
    listener_close(&nic_listener);
}

/* Returns a socket connected to the service manager, or -1. */
static int
connect_notify_socket(void)
{
    const char *name = getenv("NOTIFY_SOCKET");
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    size_t size = name ? strnlen(name, sizeof un.sun_path) : 0;

    if (!size) {
        return -1;
    }
    memcpy(un.sun_path, name, size);
    if (name[0] == '@') {
        un.sun_path[0] = '\0';  /* The abstract namespace. */
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, (struct sockaddr *) &un,
                           offsetof(struct sockaddr_un, sun_path) + size)) {
        tool_log("NOTIFY_SOCKET %s: %s", name, strerror(errno));
        close(fd);
        fd = -1;
    }
    return fd;
}

/* Waits for the port, makes the sockets, and confines the process.  Stores the
 * service manager's socket or -1 in '*notify_fdp'.  Returns false if the
 * program is to stop. */
static bool
start(int *notify_fdp)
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

    char *nic_path = xasprintf("%s" LISTENER_NIC_SUFFIX, options.socket_path);
    listener_prepare(options.socket_path);
    listener_prepare(nic_path);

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

        inspector_start();

        /* The vfio-user socket is last: scripts wait for that one. */
        atexit(close_listeners);
        listener_open(&nic_listener, nic_path, &options.owner);
        listener_open(&vfio_listener, options.socket_path, &options.owner);
        *notify_fdp = connect_notify_socket();
        confine_keep_hca_directory();

        int error = identity_assume(id);
        if (error) {
            fatal(tool_failure, "cannot become user id %u: %s",
                  (unsigned) id->uid, strerror(error));
        }
        bool hca = confine_can_allow_hca();
        if (!hca) {
            providers_disable();
        }
        confine_process(options.socket_path, hca && providers_load());
    }
    free(nic_path);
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

/* --- Serving --- */

/* Returns the next client's socket, or -1 if the program is to stop. */
static int
accept_client(void)
{
    while (wait_for(vfio_listener.fd, -1)) {
        int fd = accept4(vfio_listener.fd, NULL, NULL, SOCK_CLOEXEC);

        if (fd >= 0) {
            return fd;
        }
        if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {
            tool_log("%s: cannot accept a client: %s", options.socket_path,
                     strerror(errno));
            wait_for(-1, RETRY_REFUSED_MS);
        }
    }
    return -1;
}

/* Returns true if the port has a socket on which no agent listens. */
static bool
agent_is_down(void)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd < 0) {
        return false;
    }
    snprintf(un.sun_path, sizeof un.sun_path, "%s/sock", options.port_dir);
    bool down = connect(fd, (struct sockaddr *) &un, sizeof un)
                && errno == ECONNREFUSED;
    close(fd);
    return down;
}

/* Serves the next client; 'device' is open.  Returns false if the program is
 * to stop. */
static bool
serve_client(void)
{
    int fd = accept_client();

    if (fd < 0) {
        return false;
    }

    /* A device keeps the version, address and limits that it was opened with,
     * and the agent does not announce every change of them.  So the client
     * gets a new device, or the waiting one while the agent is down. */
    if (!agent_is_down()) {
        close_device();
        if (!open_device()) {
            close(fd);
            return false;
        }
    }

    tool_log("port %s: a client connected", options.port);
    if (vm_device_serve(device, fd, vfio_listener.fd, nic_listener.fd, stop_fd)
        == ECANCELED) {
        return false;
    }
    tool_log("port %s: the client is gone", options.port);
    return true;
}

static void
serve(void)
{
    int notify_fd = -1;

    init_signals();
    raise_limits();
    if (!start(&notify_fd) || !open_device()) {
        return;
    }

    tool_log("port %s: ready at %s for -device vfio-user-pci, which needs "
             "QEMU 10.1 or later", options.port, options.socket_path);
    if (notify_fd >= 0) {
        send(notify_fd, "READY=1", strlen("READY=1"), 0);
        close(notify_fd);
    }

    bool go_on;
    do {
        go_on = serve_client();
        close_device();
    } while (go_on && open_device());
}

/* Prints the domain of --domain with the device 'vm' added. */
static void
print_domain(const struct print_vm *vm)
{
    bool is_stdin = !strcmp(options.domain, "-");
    const char *name = is_stdin ? "standard input" : options.domain;
    FILE *file = is_stdin ? stdin : fopen(name, "re");
    char *xml = file ? malloc(DOMAIN_MAX_SIZE + 1) : NULL;
    size_t size = xml ? fread(xml, 1, DOMAIN_MAX_SIZE + 1, file) : 0;
    char *result = NULL;

    if (!xml || ferror(file)) {
        fatal(tool_failure, "%s: %s; give --domain a file with the output of "
              "\"virsh dumpxml\", or - for standard input", name,
              strerror(errno));
    }
    fclose(file);

    char *error = domain_add_device(xml, size, vm, &result);
    free(xml);
    if (error) {
        tool_log("%s: %s", name, error);
        free(error);
        exit(tool_failure);
    }
    fputs(result, stdout);
    free(result);
}

static void
print_configuration(void)
{
    static const struct device_ops no_ops;
    static const uint8_t no_mac[6];
    struct print_vm vm = {
        .socket_path = options.socket_path,
        .tap = options.tap,
        .memory_mib = options.memory_mib,
        .slot = options.slot,
    };
    struct device_attr attr;
    struct device *core;

    int error = device_open(options.port_dir, &no_ops, NULL, &core);
    if (error) {
        fatal(tool_failure, "port %s: %s", options.port, explain(error));
    }
    device_get_attr(core, &attr);
    device_close(core);
    if (!memcmp(attr.mac, no_mac, sizeof no_mac)) {
        fatal(tool_failure, "port %s: the agent does not tell its MAC "
              "address; upgrade ovs-pvrdmad", options.port);
    }

    memcpy(vm.mac, attr.mac, sizeof vm.mac);
    if (options.domain) {
        print_domain(&vm);
    } else {
        /* The default size must not replace that of a VM's first device. */
        vm.slot = vm.slot ? vm.slot : PRINT_DEFAULT_SLOT;
        if (!vm.memory_mib && vm.slot == PRINT_DEFAULT_SLOT) {
            vm.memory_mib = DEFAULT_MEMORY_MIB;
        }
        options.print(&vm);
    }
    if (fflush(stdout) || ferror(stdout)) {
        fatal(tool_failure, "standard output: %s", strerror(errno));
    }
}

int
main(int argc, char *argv[])
{
    parse_options(argc, argv);
    if (options.print) {
        print_configuration();
    } else {
        serve();
    }
    return EXIT_SUCCESS;
}
