/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* pvrdma-run: runs a program with ports of the switch as its RDMA devices.
 *
 * It finds the ports' directories, tells the front end of them in
 * PVRDMA_PORTS, puts the front end into LD_PRELOAD, and becomes the program.
 * What would make that fail silently later (no agent, a program that the
 * dynamic linker does not preload into) is an error here. */

#include "elf-info.h"
#include "port-dir.h"
#include "tool.h"

#include <errno.h>
#include <getopt.h>
#include <grp.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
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

#define FRONT_END "libpvrdma-ibverbs.so"
#define MAX_PORTS 64

static const char usage_text[] =
    "usage: pvrdma-run [--port NAME | --socket DIR]... [--] COMMAND...\n"
    "\n"
    "Runs COMMAND with the named switch ports as its RDMA devices pvrdma0,\n"
    "pvrdma1, ... in the order given, next to real ones.\n"
    "\n"
    "  -p, --port NAME    a port of this host's switch\n"
    "  -s, --socket DIR   a port's directory (with the socket 'sock' in it)\n"
    "  -h, --help         this text\n"
    "  -V, --version      version\n"
    "\n"
    "With neither, the only port that there is.  Ports are looked up in\n"
    "$PVRDMA_RUNDIR, else $OVS_RUNDIR, else " PVRDMA_DEFAULT_RUNDIR ".\n";

const char tool_name[] = "pvrdma-run";
const int tool_failure = EXIT_OURS;

/* --- Ports --- */

/* Says who may open 'path', which we may not. */
static void
fatal_access(const char *path)
{
    struct stat st;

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

/* Ends the program unless an agent answers at the port in 'dir'. */
static void
check_agent(const char *dir)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    char *path = xasprintf("%s/sock", dir);

    if (strlen(path) >= sizeof address.sun_path) {
        fatal(EXIT_OURS, "%s: longer than the %zu bytes of a socket path",
              path, sizeof address.sun_path - 1);
    }
    strcpy(address.sun_path, path);
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        fatal(EXIT_OURS, "cannot make a socket: %s", strerror(errno));
    }
    if (connect(fd, (struct sockaddr *) &address, sizeof address)) {
        switch (errno) {
        case EACCES:
        case EPERM:
            fatal_access(path);
            break;
        case ENOENT:
            fatal(EXIT_OURS, "%s is missing: no port has its socket there, "
                  "or ovs-pvrdmad is not running", path);
        case ECONNREFUSED:
            fatal(EXIT_OURS, "%s: nobody answers; ovs-pvrdmad is not "
                  "running: start it", path);
        default:
            fatal(EXIT_OURS, "%s: %s", path, strerror(errno));
        }
    }
    close(fd);
    free(path);
}

/* Adds the port directory 'dir' to '*listp', colon-separated.  A colon in
 * 'dir' gets a backslash. */
static void
add_port(char **listp, const char *dir)
{
    char *absolute = realpath(dir, NULL);
    if (!absolute) {
        if (errno == EACCES) {
            fatal_access(dir);
        }
        fatal(EXIT_OURS, "%s: %s", dir, strerror(errno));
    }
    check_agent(absolute);
    for (char *p = strchr(absolute, ':'); p; p = strchr(p + 2, ':')) {
        size_t n = p - absolute;
        char *escaped = xasprintf("%.*s\\%s", (int) n, absolute, p);

        free(absolute);
        absolute = escaped;
        p = absolute + n;
    }
    char *list = *listp ? xasprintf("%s:%s", *listp, absolute)
        : xasprintf("%s", absolute);
    free(*listp);
    free(absolute);
    *listp = list;
}

/* --- The front end --- */

/* Returns the front end's path: in the build tree that we stand in, else
 * where it is installed, also under a root that the whole was moved to. */
static char *
find_front_end(void)
{
    static const char *const built[] = {
        ".libs", "lib/frontend/libibverbs/.libs", "lib/.libs",
    };
    const char *given = getenv("PVRDMA_FRONTEND");
    char self[PATH_MAX];
    ssize_t n = readlink("/proc/self/exe", self, sizeof self - 1);

    if (given && given[0]) {
        return xasprintf("%s", given);
    }
    self[n > 0 ? n : 0] = '\0';
    char *dir = dirname(self);
    for (size_t i = 0; i < sizeof built / sizeof built[0]; i++) {
        char *path = xasprintf("%s/../%s/" FRONT_END, dir, built[i]);
        char *absolute = realpath(path, NULL);
        if (absolute) {
            return absolute;
        }
        free(path);
    }
    size_t root = strlen(dir);
    root = root >= strlen(PVRDMA_BINDIR)
        && !strcmp(dir + root - strlen(PVRDMA_BINDIR), PVRDMA_BINDIR)
        ? root - strlen(PVRDMA_BINDIR) : 0;
    return xasprintf("%.*s" PVRDMA_PKGLIBDIR "/" FRONT_END, (int) root, dir);
}

/* Puts the front end first in LD_PRELOAD, but for a sanitizer's runtime. */
static void
set_preload(const struct elf_info *program)
{
    char *path = find_front_end();
    struct elf_info info;
    const char *old = getenv("LD_PRELOAD");

    int error = elf_info_read(path, &info);
    if (error) {
        fatal(EXIT_OURS, "the front end %s: %s; build or install ovs-pvrdma",
              path, strerror(error));
    }
    if (strpbrk(path, " :")) {
        fatal(EXIT_OURS, "%s: LD_PRELOAD takes no path with a space or a "
              "colon in it", path);
    }
    const char *sanitizer = program->sanitizer[0] ? program->sanitizer
        : info.sanitizer;
    char *list = xasprintf("%s%s%s%s%s", sanitizer, sanitizer[0] ? ":" : "",
                           path, old && old[0] ? ":" : "", old ? old : "");
    if (setenv("LD_PRELOAD", list, 1)) {
        fatal(EXIT_OURS, "out of memory");
    }
    free(list);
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

/* Returns the path of the program 'name' as execvp() finds it. */
static char *
find_program(const char *name)
{
    const char *path = getenv("PATH");
    int error = ENOENT;

    if (strchr(name, '/')) {
        if (access(name, X_OK)) {
            fatal(errno == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXEC,
                  "%s: %s", name, strerror(errno));
        }
        return xasprintf("%s", name);
    }
    for (const char *p = path ? path : "/bin:/usr/bin"; p;) {
        const char *end = strchrnul(p, ':');
        char *file = xasprintf("%.*s%s%s", (int) (end - p), p,
                               end > p ? "/" : "./", name);
        struct stat st;

        if (!stat(file, &st) && S_ISREG(st.st_mode)) {
            if (!access(file, X_OK)) {
                return file;
            }
            error = errno;
        }
        free(file);
        p = *end ? end + 1 : NULL;
    }
    fatal(error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXEC,
          "%s: %s", name, error == ENOENT ? "no such command in PATH"
          : strerror(error));
}

/* Ends the program if the dynamic linker would ignore LD_PRELOAD in 'file',
 * as far as can be seen; fills '*info'. */
static void
check_program(const char *file, struct elf_info *info)
{
    char name[sizeof info->interpreter];
    struct stat st;

    snprintf(name, sizeof name, "%s", file);
    if (elf_info_read(file, info)) {
        return;
    }
    if (info->interpreter[0]) {         /* A script: what runs it counts. */
        snprintf(name, sizeof name, "%s", info->interpreter);
        if (elf_info_read(name, info)) {
            return;
        }
    }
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

/* Reads the options; returns the list of port directories. */
static char *
parse_options(int argc, char *argv[])
{
    static const struct option options[] = {
        { "port", required_argument, NULL, 'p' },
        { "socket", required_argument, NULL, 's' },
        { "help", no_argument, NULL, 'h' },
        { "version", no_argument, NULL, 'V' },
        { NULL, 0, NULL, 0 },
    };
    char *dirs[MAX_PORTS];
    int n_dirs = 0;
    char *list = NULL;
    int c;

    while ((c = getopt_long(argc, argv, "+p:s:hV", options, NULL)) != -1) {
        if (c == 'h') {
            fputs(usage_text, stdout);
            exit(0);
        } else if (c == 'V') {
            puts("pvrdma-run (ovs-pvrdma) " PVRDMA_VERSION);
            exit(0);
        } else if (c != 'p' && c != 's') {
            fputs("try pvrdma-run --help\n", stderr);
            exit(EXIT_OURS);
        } else if (n_dirs == MAX_PORTS) {
            fatal(EXIT_OURS, "more than %d ports", MAX_PORTS);
        }
        dirs[n_dirs++] = c == 'p' ? port_dir_find(optarg) : optarg;
    }
    if (optind == argc) {
        fatal(EXIT_OURS, "no command; try pvrdma-run --help");
    }
    if (!n_dirs) {
        dirs[n_dirs++] = port_dir_find_only();
    }
    for (int i = 0; i < n_dirs; i++) {
        add_port(&list, dirs[i]);
    }
    return list;
}

int
main(int argc, char *argv[])
{
    struct elf_info info;
    char *ports = parse_options(argc, argv);
    char *file = find_program(argv[optind]);

    check_program(file, &info);
    set_preload(&info);
    if (setenv("PVRDMA_PORTS", ports, 1)) {
        fatal(EXIT_OURS, "out of memory");
    }
    configure_ucx();
    execv(file, argv + optind);
    fatal(errno == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXEC, "%s: %s",
          file, strerror(errno));
}
