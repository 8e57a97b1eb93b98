/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "tool/port-dir.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "tool/tool.h"

static const char *
run_dir(void)
{
    static const char *const names[] = { "PVRDMA_RUNDIR", "OVS_RUNDIR" };

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const char *value = getenv(names[i]);

        if (value && value[0]) {
            return value;
        }
    }
    return PVRDMA_DEFAULT_RUNDIR;
}

/* Returns the directory that holds the ports' directories. */
char *
port_dir_base(void)
{
    return xasprintf("%s/pvrdma", run_dir());
}

/* Returns the sorted names of the ports, as "p1, p2", and stores their number
 * in '*np'. */
static char *
list_ports(int *np)
{
    char *dir = port_dir_base();
    char *list = xasprintf("%s", "");
    struct dirent **all = NULL;
    int n = scandir(dir, &all, NULL, alphasort);

    if (n < 0 && errno != ENOENT) {
        fatal(tool_failure, "%s: %s", dir, strerror(errno));
    }
    *np = 0;
    for (int i = 0; i < n; i++) {
        const char *name = all[i]->d_name;
        char *path = xasprintf("%s/%s", dir, name);
        struct stat st;

        if (name[0] != '.' && !stat(path, &st) && S_ISDIR(st.st_mode)) {
            char *longer = xasprintf("%s%s%s", list, *np ? ", " : "", name);

            free(list);
            list = longer;
            ++*np;
        }
        free(path);
        free(all[i]);
    }
    free(all);
    free(dir);
    return list;
}

/* Exits with 'problem' and the ports that exist, or a remedy if none does. */
[[noreturn]] static void
fatal_with_ports(const char *problem)
{
    int n;
    char *list = list_ports(&n);

    if (n) {
        fatal(tool_failure, "%s: ports there: %s", problem, list);
    }
    fatal(tool_failure, "%s: there is none in %s/pvrdma; is ovs-pvrdmad "
          "running, and has a bridge an interface of type pvrdma?", problem,
          run_dir());
}

/* Returns the directory of the port 'name', which need not exist yet. */
char *
port_dir_path(const char *name)
{
    if (!name[0] || name[0] == '.' || strchr(name, '/')) {
        fatal(tool_failure, "\"%s\" is no port name", name);
    }
    return xasprintf("%s/pvrdma/%s", run_dir(), name);
}

/* Returns the directory of the port 'name', which must exist. */
char *
port_dir_find(const char *name)
{
    char *dir = port_dir_path(name);
    struct stat st;

    if (stat(dir, &st) && errno == ENOENT) {
        fatal_with_ports(xasprintf("no port %s", name));
    }
    return dir;
}

/* Returns the directory of the host's port, which must have exactly one. */
char *
port_dir_find_only(void)
{
    int n;
    char *name = list_ports(&n);

    if (n != 1) {
        fatal_with_ports(n ? "name a port with --port" : "no port");
    }
    char *dir = port_dir_find(name);
    free(name);
    return dir;
}
