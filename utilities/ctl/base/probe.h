/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_BASE_PROBE_H
#define CTL_BASE_PROBE_H 1

/* Connections and JSON-RPC calls with a deadline.
 * ===============================================
 *
 * The probes of a batch run at the same time, so that any number of silent
 * servers costs one timeout.
 *
 * Place: "pvrdma-ctl doctor", and liveness.c.
 *
 * Life cycle: one of the probe_start*() functions for each probe, probe_run()
 * for the batch, probe_uninit() for each.
 *
 * Trust: a result is any JSON; the probe_get*() functions check types. */

#include <stddef.h>

#include "common/data-probe.h"
#include "openvswitch/json.h"

struct probe {
    /* Outcome, after probe_run(). */
    int error;                  /* 0, errno, EOF; EPROTO with 'refusal'. */
    char *refusal;              /* The server's error message, or NULL. */
    struct json *result;        /* The reply, an agent's hello, or NULL. */
    long long int result_at;    /* time_wall_msec() when 'result' came. */

    /* While 'error' is EAGAIN, one of these is open. */
    struct stream *stream;      /* Without a request. */
    struct jsonrpc *rpc;        /* With one. */
    struct data_probe data;     /* To a data port. */
    bool wants_hello;           /* 'stream' leads to a control port. */
    bool needs_hello;           /* The caller may set it before probe_run():
                                 * a silent agent is then ETIMEDOUT. */
    long long int hello_until;  /* Once it is connected, in time_msec(). */
};

void probe_start(struct probe *, const char *target, const char *method,
                 const char *params);
void probe_start_appctl(struct probe *, const char *daemon,
                        const char *command, const char *params);
void probe_start_agent(struct probe *, const char *ip,
                       long long int data_port);
void probe_start_data(struct probe *, const char *ip, uint16_t port,
                      int timeout_ms);
void probe_run(struct probe[], size_t n, int timeout_ms);
void probe_uninit(struct probe *);

const char *probe_strerror(const struct probe *);
void probe_parse_text(struct probe *, enum json_type);

const struct json *probe_get(const struct json *object, const char *name,
                             enum json_type);
const char *probe_get_string(const struct json *object, const char *name);
long long int probe_get_integer(const struct json *object, const char *name);
const struct json *probe_get_element(const struct json *array, size_t i);
const char *probe_get_key(const struct json *row, const char *column,
                          const char *key);
const struct json *probe_find(const struct json *array, const char *key,
                              const char *name);
const struct json *probe_get_rows(const struct probe *, size_t operation);

#endif /* ctl/base/probe.h */
