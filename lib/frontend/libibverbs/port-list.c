/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "port-list.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/container.h"
#include "base/environment.h"

static int
is_visible(const struct dirent *entry)
{
    return entry->d_name[0] != '.';
}

/* Unlike alphasort(), gives the same order in every locale. */
static int
compare_entries(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static void
put_escaped(FILE *stream, const char *s)
{
    for (; *s; s++) {
        fprintf(stream, "%s%c", *s == ':' || *s == '\\' ? "\\" : "", *s);
    }
}

static char *
list_directory(const char *dir)
{
    struct dirent **entries;
    int n = scandir(dir, &entries, is_visible, compare_entries);
    char *list = NULL;
    size_t size;

    if (n < 0) {
        return NULL;
    }
    FILE *stream = n ? open_memstream(&list, &size) : NULL;
    for (int i = 0; i < n; i++) {
        if (stream) {
            fputs(i ? ":" : "", stream);
            put_escaped(stream, dir);
            fputc('/', stream);
            put_escaped(stream, entries[i]->d_name);
        }
        free(entries[i]);
    }
    free(entries);
    if (stream && fclose(stream)) {
        free(list);
        return NULL;
    }
    return list;
}

/* Returns the ports' directories in the syntax of PVRDMA_PORTS, or NULL if
 * there are none.  The caller frees the string. */
char *
port_list_get(void)
{
    const char *ports = secure_getenv("PVRDMA_PORTS");
    const char *dir = secure_getenv("PVRDMA_PORTS_DIR");

    return (ports && ports[0] ? strdup(ports)
            : list_directory(dir && dir[0] ? dir : CONTAINER_PORTS_DIR));
}

/* Returns true if a process with ports is not to see the host's devices. */
bool
port_list_hides_host(void)
{
    return !environment_flag("PVRDMA_HOST_DEVICES", true);
}
