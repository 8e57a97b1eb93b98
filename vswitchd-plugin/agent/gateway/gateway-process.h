/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_GATEWAY_PROCESS_H
#define AGENT_GATEWAY_GATEWAY_PROCESS_H 1

/* The agent's socket to an ovs-pvrdma-nvme.
 * =========================================
 *
 * Place: gateways.c.
 *
 * Life cycle: init, then any number of attempts to start or to adopt a
 * process, and uninit.
 *
 * Trust: as wire/gateway-msg.h.  'status' has valid counts, and the failures
 * are printable. */

#include <sys/types.h>

#include "agent/util/events.h"
#include "wire/gateway-msg.h"

#define GATEWAY_FILE_PREFIX "pvrdma-nvme."

struct gateway_process {
    /* Immutable. */
    const char *name;           /* Of the gateway's port. */
    char *path;                 /* Of the socket's file. */
    void (*changed)(void);      /* Called after each status and at the end. */

    struct event_source socket; /* Its 'fd' is -1 without a process. */
    pid_t pid;                  /* 0 if an earlier agent started it. */
    int error_fd;               /* Has its standard error; or -1. */
    struct gateway_config *config;      /* The latest, or NULL. */
    struct gateway_status *status;      /* The latest, or an empty one. */
    bool has_reported;          /* 'status' is the process's. */
    struct gateway_work counted[GATEWAY_MAX_ACCOUNTS];  /* By array-work.c. */
    struct gateway_ends ends;   /* The latest, or zeros. */
    bool has_told_ends;         /* 'ends' are the process's. */
    uint32_t taken[GATEWAY_MAX_ENDS];   /* Their serials, as last taken. */

    /* Of all processes so far. */
    uint64_t n_failures;
    char *failure;              /* The last one, or NULL. */
    long long int failed_at;    /* Its time_msec(). */
};

void gateway_process_init(struct gateway_process *, const char *name,
                          void (*changed)(void));
void gateway_process_uninit(struct gateway_process *);
void gateway_process_start(struct gateway_process *, const char *vm);
void gateway_process_adopt(struct gateway_process *);
void gateway_process_configure(struct gateway_process *,
                               const struct gateway_config *);
bool gateway_process_has_route(const struct gateway_process *,
                               const uint8_t array[16]);
const struct gateway_end *gateway_process_take_end(struct gateway_process *);

#endif /* agent/gateway/gateway-process.h */
