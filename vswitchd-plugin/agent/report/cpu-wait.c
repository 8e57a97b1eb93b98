/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/cpu-wait.h"

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/port/port.h"
#include "agent/port/session.h"
#include "util.h"

static uint64_t
read_thread(const char *path)
{
    FILE *file = fopen(path, "re");
    uint64_t ns = 0;
    char line[80];

    if (file) {
        if (fgets(line, sizeof line, file)) {
            ovs_scan(line, "%*s %"SCNu64, &ns);
        }
        fclose(file);
    }
    return ns;
}

/* Adds what 's' has waited since the last call to its port's 'waited_ns'.  The
 * first call adds nothing, since the process may be older than the agent. */
static void
sample(struct session *s)
{
    char *pattern = xasprintf("/proc/%ld/task/*/schedstat", (long int) s->pid);
    uint64_t ns = 0;
    glob_t threads;

    if (!glob(pattern, GLOB_NOSORT, NULL, &threads)) {
        for (size_t i = 0; i < threads.gl_pathc; i++) {
            ns += read_thread(threads.gl_pathv[i]);
        }
        globfree(&threads);
    }
    if (s->waited_ns && ns > s->waited_ns) {
        s->port->waited_ns += ns - s->waited_ns;
    }
    s->waited_ns = ns;
    free(pattern);
}

/* Returns the sum for the devices or the gateway that 'port' has had. */
uint64_t
cpu_wait_get_ns(struct port *port)
{
    struct session *s = NULL;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->vm || port->gateway_for) {
            sample(s);
        }
    }
    return port->waited_ns;
}
