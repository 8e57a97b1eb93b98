/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/control-socket.h"

#include <stdio.h>
#include <stdlib.h>

#include "dirs.h"
#include "jsonrpc.h"
#include "packets.h"
#include "stream.h"
#include "util.h"

/* Returns the process id in 'pidfile', or 0 if there is none. */
static long int
read_pid(const char *pidfile)
{
    FILE *stream = fopen(pidfile, "re");
    char line[32];
    bool ok = stream && fgets(line, sizeof line, stream);

    if (stream) {
        fclose(stream);
    }
    return ok ? strtol(line, NULL, 10) : 0;
}

/* Stores a connection to 'daemon' in '*rpcp' and returns NULL, or returns why
 * there is none, malloc()ed. */
char *
control_socket_open(const char *daemon, struct jsonrpc **rpcp)
{
    char *pidfile = xasprintf("%s/%s.pid", ovs_rundir(), daemon);
    long int pid = read_pid(pidfile);
    char *name = xasprintf("unix:%s/%s.%ld.ctl", ovs_rundir(), daemon, pid);
    struct stream *stream = NULL;
    int error = pid > 0 ? stream_open(name, &stream, DSCP_DEFAULT) : 0;
    char *problem = pid <= 0 ? xasprintf("there is no %s", pidfile)
                    : error ? xasprintf("%s: %s", name, ovs_strerror(error))
                    : NULL;

    *rpcp = problem ? NULL : jsonrpc_open(stream);
    free(name);
    free(pidfile);
    return problem;
}
