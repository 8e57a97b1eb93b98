/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/vswitchd.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/control-socket.h"
#include "jsonrpc.h"
#include "openvswitch/json.h"
#include "util.h"

struct call {
    vswitchd_callback *callback;        /* NULL: it was cancelled. */
    void *aux;
};

static struct jsonrpc *rpc;
static struct call calls[VSWITCHD_MAX_CALLS];   /* The oldest first. */
static int n_calls;

/* Returns false if ovs-vswitchd does not run. */
bool
vswitchd_connect(void)
{
    if (!rpc) {
        free(control_socket_open("ovs-vswitchd", &rpc));
    }
    return rpc;
}

/* Fewer than VSWITCHD_MAX_CALLS must be open. */
void
vswitchd_call(vswitchd_callback *callback, void *aux, const char *command,
              const char *const arguments[], size_t n)
{
    struct json *params = json_array_create_empty();

    ovs_assert(rpc && n_calls < VSWITCHD_MAX_CALLS);
    for (size_t i = 0; i < n; i++) {
        json_array_add(params, json_string_create(arguments[i]));
    }
    calls[n_calls++] = (struct call) { callback, aux };
    jsonrpc_send(rpc, jsonrpc_create_request(command, params, NULL));
}

/* Drops the answers to the calls with 'aux'. */
void
vswitchd_cancel(const void *aux)
{
    for (int i = 0; i < n_calls; i++) {
        if (calls[i].aux == aux) {
            calls[i].callback = NULL;
        }
    }
}

int
vswitchd_count_calls(void)
{
    return n_calls;
}

static const char *
get_text(const struct json *json)
{
    return json && json->type == JSON_STRING ? json_string(json) : NULL;
}

static void
take_answer(const struct jsonrpc_msg *msg)
{
    const struct call call = calls[0];
    const char *error = get_text(msg->error);

    memmove(calls, &calls[1], --n_calls * sizeof *calls);
    if (call.callback) {
        call.callback(call.aux, get_text(msg->result), error ? error : "");
    }
}

/* Calls back with the answers.  Returns true if the connection has ended, and
 * the open calls with it. */
bool
vswitchd_run(void)
{
    int error = 0;

    if (!rpc) {
        return false;
    }
    jsonrpc_run(rpc);
    for (int i = 0; i < VSWITCHD_MAX_CALLS && !error; i++) {
        struct jsonrpc_msg *msg = NULL;

        error = jsonrpc_recv(rpc, &msg);
        if (!error && n_calls) {
            take_answer(msg);
        }
        jsonrpc_msg_destroy(msg);
    }
    if (error && error != EAGAIN) {
        vswitchd_close();
    }
    return !rpc;
}

void
vswitchd_wait(void)
{
    if (rpc) {
        jsonrpc_wait(rpc);
        jsonrpc_recv_wait(rpc);
    }
}

void
vswitchd_close(void)
{
    jsonrpc_close(rpc);
    rpc = NULL;
    n_calls = 0;
}
