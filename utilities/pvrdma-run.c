/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* pvrdma-run: runs a program with ports of the switch as its RDMA devices.
 *
 * It finds the ports' directories, tells the front end of them in
 * PVRDMA_PORTS, puts the front end into LD_PRELOAD, and becomes the program.
 * What would make that fail silently later (no agent, a program that the
 * dynamic linker does not preload into) is an error here. */

#include "base/selinux.h"
#include "tool/port-dir.h"
#include "pvrdma-commit.h"
#include "run/elf-info.h"
#include "run/front-end.h"
#include "run/port-wait.h"
#include "tool/tool.h"

#include <errno.h>
#include <getopt.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include <unistd.h>

/* As env(1). */
enum {
    EXIT_OURS = 125,            /* pvrdma-run itself failed. */
    EXIT_CANNOT_EXEC = 126,
    EXIT_NOT_FOUND = 127,
};

#define MAX_PORTS 64
#define DEFAULT_WAIT_S 5

struct options {
    struct {
        const char *arg;        /* NULL: the only port that there is. */
        bool is_dir;            /* 'arg' is from --socket, not --port. */
    } ports[MAX_PORTS];
    int n_ports;
    double wait_s;              /* Time left for an agent to start. */
    bool force;                 /* Run a program that ignores LD_PRELOAD. */
};

static const char usage_text[] =
    "usage: pvrdma-run [--port NAME | --socket DIR]... [--] COMMAND...\n"
    "\n"
    "Runs COMMAND with the named switch ports as its RDMA devices pvrdma0,\n"
    "pvrdma1, ... in the order given, next to real ones.  COMMAND may begin\n"
    "with NAME=VALUE words, as for env.\n"
    "\n"
    "  -p, --port NAME    a port of this host's switch\n"
    "  -s, --socket DIR   a port's directory (with the socket 'sock' in it)\n"
    "  -w, --wait SECS    time for an agent to restart (default: 5)\n"
    "  -f, --force        run a static or set-uid COMMAND, too\n"
    "  -h, --help         this text\n"
    "  -V, --version      version\n"
    "\n"
    "Without -p and -s, the only port there is.  Ports are looked up in\n"
    "$PVRDMA_RUNDIR, else $OVS_RUNDIR, else " PVRDMA_DEFAULT_RUNDIR ".\n";

/* --- Ports --- */

/* Says who may open 'path', which we may not. */
static void
fatal_access(const char *path)
{
    struct stat st;

    if (selinux_has_denied(path)) {
        fatal(EXIT_OURS, "%s: " SELINUX_DENIAL, path);
    }
    if (stat(path, &st)) {
        fatal(EXIT_OURS, "%s is not accessible to user id %u: the directory "
              "is closed to it", path, (unsigned) getuid());
    }
    struct passwd *owner = getpwuid(st.st_uid);
    char *user = owner ? xasprintf("%s", owner->pw_name)
        : xasprintf("%u", (unsigned) st.st_uid);
    struct group *group = getgrgid(st.st_gid);
    fatal(EXIT_OURS, "%s is not accessible: it is of user %s, group %s, mode "
          "%03o; run as one of these, or set the port's "
          "options:socket-owner", path, user, group ? group->gr_name : "?",
          (unsigned) st.st_mode & 0777);
}

/* Ends the program unless an agent answers at the port in 'dir', which is in
 * the directory 'base'. */
static void
check_agent(const char *base, const char *dir)
{
    char *path = xasprintf("%s/sock", dir);
    int error = port_wait_connect(dir);

    if (error == ENAMETOOLONG) {
        fatal(EXIT_OURS, "%s: longer than the %zu bytes of a socket path",
              path, sizeof ((struct sockaddr_un *) 0)->sun_path - 1);
    } else if (error == EACCES || error == EPERM) {
        fatal_access(path);
    } else if ((error == ENOENT || error == ECONNREFUSED)
               && port_wait_agent_runs(base)) {
        fatal(EXIT_OURS, "%s: ovs-pvrdmad runs but does not serve this port; "
              "\"ovs-appctl -t ovs-pvrdmad pvrdma/show\" tells why", path);
    } else if (error == ENOENT) {
        fatal(EXIT_OURS, "%s is missing: no port has its socket there, "
              "or ovs-pvrdmad is not running", path);
    } else if (error == ECONNREFUSED) {
        fatal(EXIT_OURS, "%s: nobody answers; ovs-pvrdmad is not "
              "running: start it", path);
    } else if (error) {
        fatal(EXIT_OURS, "%s: %s", path, strerror(error));
    }
    free(path);
}

/* Returns the absolute name of the port directory 'dir', which must exist. */
static char *
resolve_dir(const char *dir)
{
    char *absolute = realpath(dir, NULL);

    if (!absolute) {
        if (errno == EACCES) {
            fatal_access(dir);
        }
        fatal(EXIT_OURS, "%s: %s", dir, strerror(errno));
    }
    return absolute;
}

/* Reports the agent's reason if the port in 'dir' is down.  That is fatal only
 * without a socket: a program can wait for its device's port to come up. */
static void
report_down(const char *base, const char *dir)
{
    const char *name = strrchr(dir, '/') + 1;
    char *reason = port_wait_down_reason(base, name);

    if (reason) {
        size_t n = strlen(name);
        bool named = (!strncmp(reason, name, n)
                      && !strncmp(reason + n, ": ", 2));

        tool_log("port %s is down: %s", name, reason + (named ? n + 2 : 0));
        if (port_wait_connect(dir)) {
            exit(EXIT_OURS);
        }
        free(reason);
    }
}

/* Returns the absolute directory of port 'i' of 'options', at which an agent
 * answers. */
static char *
find_port(struct options *options, int i)
{
    const char *arg = options->ports[i].arg;
    bool is_dir = options->ports[i].is_dir;
    char *base, *dir;

    if (is_dir) {
        dir = resolve_dir(arg);
        base = xasprintf("%s/..", dir);
    } else {
        base = port_dir_base();
        if (!arg) {
            port_wait(base, NULL, &options->wait_s);
        }
        dir = arg ? port_dir_path(arg) : port_dir_find_only();
    }

    /* A port's directory keeps its socket while the agent restarts. */
    if (!is_dir || port_wait_connect(dir) == ECONNREFUSED) {
        port_wait(base, dir, &options->wait_s);
    }
    report_down(base, dir);
    if (arg && !is_dir) {
        free(port_dir_find(arg));       /* Lists the ports if it is none. */
    }

    char *absolute = resolve_dir(dir);
    check_agent(base, absolute);
    free(dir);
    free(base);
    return absolute;
}

/* Returns the value for PVRDMA_PORTS: directories, separated by colons. */
static char *
find_ports(struct options *options)
{
    char *list;
    size_t size;
    FILE *stream = open_memstream(&list, &size);

    for (int i = 0; stream && i < options->n_ports; i++) {
        char *dir = find_port(options, i);

        fputs(i ? ":" : "", stream);
        for (const char *p = dir; *p; p++) {
            fprintf(stream, "%s%c", strchr(":\\", *p) ? "\\" : "", *p);
        }
        free(dir);
    }
    if (!stream || fclose(stream)) {
        fatal(EXIT_OURS, "out of memory");
    }
    return list;
}

/* --- The front end --- */

/* Puts 'item', unless it is empty, first in the environment's list 'name'. */
static void
prepend(const char *name, const char *item)
{
    const char *old = getenv(name);
    char *list = old && old[0] ? xasprintf("%s:%s", item, old)
                               : xasprintf("%s", item);

    if (item[0] && setenv(name, list, 1)) {
        fatal(EXIT_OURS, "out of memory");
    }
    free(list);
}

/* Puts the front end first in LD_PRELOAD, and so before the runtime of a
 * program's sanitizer, which finds the front end's defaults only there. */
static void
set_preload(void)
{
    char *path = front_end_find();
    struct elf_info info;

    if (!path) {
        fatal(EXIT_OURS, "out of memory");
    }
    int error = elf_info_read(path, &info);
    if (error) {
        fatal(EXIT_OURS, "the front end %s: %s; build or install ovs-pvrdma",
              path, strerror(error));
    }
    if (strpbrk(path, " :")) {
        fatal(EXIT_OURS, "%s: LD_PRELOAD takes no path with a space or a "
              "colon in it", path);
    }

    /* A sanitized front end cannot run before its runtime has started. */
    prepend("LD_PRELOAD", path);
    prepend("LD_PRELOAD", info.sanitizer);
    prepend("ASAN_OPTIONS", "verify_asan_link_order=0");
    free(path);
}

/* Has UCX 1.19 and newer take its peers for reachable, as older ones do.  It
 * looks for a route from the network device that has the GID; no device of the
 * host's has ours, and the host's routes tell nothing about the switch.  Older
 * ones do not know the variable, and would warn of it. */
static void
configure_ucx(void)
{
    const char *mode = "UCX_IB_ROCE_REACHABILITY_MODE";

    if (!getenv(mode) && (setenv(mode, "all", 1)
                          || setenv("UCX_WARN_UNUSED_ENV_VARS", "n", 0))) {
        fatal(EXIT_OURS, "out of memory");
    }
}

/* --- The program --- */

static bool
is_executable(const char *file)
{
    struct stat st;

    return !stat(file, &st) && S_ISREG(st.st_mode) && !access(file, X_OK);
}

/* Returns the first file that execvp() can try for 'name', or NULL. */
static char *
find_program(const char *name)
{
    const char *path = getenv("PATH");

    if (strchr(name, '/')) {
        return is_executable(name) ? xasprintf("%s", name) : NULL;
    }
    for (const char *p = path ? path : "/bin:/usr/bin"; p;) {
        const char *end = strchrnul(p, ':');
        char *file = xasprintf("%.*s%s%s", (int) (end - p), p,
                               end > p ? "/" : "./", name);

        if (is_executable(file)) {
            return file;
        }
        free(file);
        p = *end ? end + 1 : NULL;
    }
    return NULL;
}

/* Ends the program if the dynamic linker would ignore LD_PRELOAD in 'name',
 * which '*info' describes. */
static void
check_program(const char *name, const struct elf_info *info)
{
    struct stat st;

    if (!stat(name, &st)
        && ((st.st_mode & S_ISUID && st.st_uid != getuid())
            || (st.st_mode & S_ISGID && st.st_gid != getgid())
            || (getuid() && getxattr(name, "security.capability", NULL, 0)
                > 0))) {
        fatal(EXIT_OURS, "%s is a set-uid, set-gid or privileged program: "
              "nothing can be preloaded into it; run a copy without that "
              "mark", name);
    }
    if (info->is_elf && info->is_foreign) {
        fatal(EXIT_OURS, "%s is a program of another word size than this "
              "build of ovs-pvrdma", name);
    }
    if (info->is_elf && !info->is_dynamic) {
        fatal(EXIT_OURS, "%s is statically linked: nothing can be preloaded "
              "into it; link it with the shared libibverbs", name);
    }
}

/* Warns if the program 'file' can find no device, and checks it unless 'force'
 * is true.  Any script is accepted, because the programs that it starts have
 * the devices. */
static void
inspect_program(const char *file, bool force)
{
    struct elf_info info;

    if (elf_info_read(file, &info) || !info.is_elf) {
        return;
    }
    if (!force) {
        check_program(file, &info);
    }
    if (info.embeds_verbs) {
        tool_log("%s has libibverbs linked in statically, and will find no "
                 "device; link it with the shared libibverbs", file);
    }
}

/* Returns true if 'arg' is NAME=VALUE, not a path with "=" in it. */
static bool
is_assignment(const char *arg)
{
    return arg[0] != '=' && arg[strcspn(arg, "=/")] == '=';
}

static void
assign(char *arg)
{
    if (!strncmp(arg, "PVRDMA_PORTS=", strlen("PVRDMA_PORTS="))) {
        fatal(EXIT_OURS, "%s: pvrdma-run sets this variable; name the ports "
              "with --port or --socket", arg);
    }
    if (putenv(arg)) {
        fatal(EXIT_OURS, "out of memory");
    }
}

static double
parse_seconds(const char *arg)
{
    char *end;
    double seconds = strtod(arg, &end);

    if (end == arg || (*end && strcmp(end, "s"))
        || !(seconds >= 0 && seconds <= 86400)) {
        fatal(EXIT_OURS, "--wait: \"%s\" is not a time; give 0 to 86400 "
              "seconds", arg);
    }
    return seconds;
}

static void
parse_options(int argc, char *argv[], struct options *o)
{
    static const struct option options[] = {
        { "port", required_argument, NULL, 'p' },
        { "socket", required_argument, NULL, 's' },
        { "wait", required_argument, NULL, 'w' },
        { "force", no_argument, NULL, 'f' },
        { "help", no_argument, NULL, 'h' },
        { "version", no_argument, NULL, 'V' },
        { NULL, 0, NULL, 0 },
    };
    int c;

    *o = (struct options) { .wait_s = DEFAULT_WAIT_S };
    while ((c = getopt_long(argc, argv, "+p:s:w:fhV", options, NULL)) != -1) {
        if (c == 'h') {
            fputs(usage_text, stdout);
            exit(0);
        } else if (c == 'V') {
            puts("pvrdma-run (ovs-pvrdma) " PVRDMA_VERSION);
            fputs(PVRDMA_COMMIT_LINE, stdout);
            exit(0);
        } else if (c == 'w') {
            o->wait_s = parse_seconds(optarg);
        } else if (c == 'f') {
            o->force = true;
        } else if (c != 'p' && c != 's') {
            fputs("try pvrdma-run --help\n", stderr);
            exit(EXIT_OURS);
        } else if (o->n_ports == MAX_PORTS) {
            fatal(EXIT_OURS, "more than %d ports", MAX_PORTS);
        } else {
            o->ports[o->n_ports].arg = optarg;
            o->ports[o->n_ports++].is_dir = c == 's';
        }
    }
    o->n_ports = o->n_ports ? o->n_ports : 1;
}

int
main(int argc, char *argv[])
{
    struct options options;

    tool_name = "pvrdma-run";
    tool_failure = EXIT_OURS;
    parse_options(argc, argv, &options);
    char **command = argv + optind;
    while (*command && is_assignment(*command)) {
        command++;
    }
    if (!*command) {
        fatal(EXIT_OURS, "no command; try pvrdma-run --help");
    }

    char *ports = find_ports(&options);
    for (char **arg = argv + optind; arg < command; arg++) {
        assign(*arg);
    }

    char *file = find_program(*command);
    if (file) {
        inspect_program(file, options.force);
    }
    set_preload();
    if (setenv("PVRDMA_PORTS", ports, 1)) {
        fatal(EXIT_OURS, "out of memory");
    }
    configure_ucx();

    execvp(*command, command);
    if (errno != ENOENT) {
        fatal(EXIT_CANNOT_EXEC, "%s: %s", *command, strerror(errno));
    }
    fatal(EXIT_NOT_FOUND, "%s: %s", file ? file : *command,
          file ? "its interpreter does not exist; check the \"#!\" line or "
                 "the dynamic linker's path"
          : strchr(*command, '/') ? strerror(ENOENT)
          : "no such command in PATH");
}
