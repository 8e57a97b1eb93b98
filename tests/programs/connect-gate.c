/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A library for LD_PRELOAD that holds a program's second rdma_connect() until
 * the file that $CONNECT_GATE names exists.
 *
 * With -R, perftest connects twice.  Its server listens for the second time
 * only after it has told the client to go on, and the client of perftest 4.5
 * crashes if it is rejected. */

#include <dlfcn.h>
#include <errno.h>
#include <rdma/rdma_cma.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PAUSE_US 20000
#define MAX_PAUSES 15000

static int
await_gate(const char *name)
{
    fputs("at the gate\n", stderr);
    for (int i = 0; i < MAX_PAUSES; i++) {
        if (!access(name, F_OK)) {
            return 0;
        }
        usleep(PAUSE_US);
    }
    errno = ETIMEDOUT;
    return -1;
}

__attribute__((visibility("default"))) int
rdma_connect(struct rdma_cm_id *id, struct rdma_conn_param *conn_param)
{
    static int n_calls;
    typeof(rdma_connect) *next = dlsym(RTLD_NEXT, "rdma_connect");
    const char *name = getenv("CONNECT_GATE");

    if (++n_calls == 2 && name && await_gate(name)) {
        return -1;
    }
    return next(id, conn_param);
}
