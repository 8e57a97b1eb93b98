/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "switch/agent-call.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/control-socket.h"
#include "jsonrpc.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

struct agent_call {
    struct jsonrpc *rpc;        /* NULL: there is no agent. */
    struct json *id;            /* Of the request. */
    char *problem;              /* Why 'rpc' is NULL. */
    long long int deadline;     /* time_msec(). */
};

static char *
no_agent(const char *detail)
{
    return xasprintf("the agent ovs-pvrdmad does not run (%s); start it with "
                     "\"systemctl start ovs-pvrdmad\" or, where there is no "
                     "such service, "
                     "\"ovs-pvrdmad --detach --pidfile --log-file\"",
                     detail);
}

/* Sends 'command' with the 'argc' arguments in 'argv'. */
struct agent_call *
agent_call_start(const char *command, int argc, const char *argv[],
                 int timeout_ms)
{
    struct agent_call *call = xzalloc(sizeof *call);
    char *problem = control_socket_open("ovs-pvrdmad", &call->rpc);

    call->deadline = time_msec() + timeout_ms;
    if (problem) {
        call->problem = no_agent(problem);
        free(problem);
    } else {
        struct json *params = json_array_create_empty();

        for (int i = 0; i < argc; i++) {
            json_array_add(params, json_string_create(argv[i]));
        }
        struct jsonrpc_msg *request
            = jsonrpc_create_request(command, params, &call->id);
        int error = jsonrpc_send(call->rpc, request);
        if (error) {
            call->problem = no_agent(ovs_strerror(error));
        }
    }
    return call;
}

static char *
take_text(struct json *json)
{
    return xstrdup(json && json->type == JSON_STRING ? json_string(json)
                   : "");
}

/* Takes what 'msg' says.  Returns true if it is the answer. */
static bool
take_answer(const struct agent_call *call, const struct jsonrpc_msg *msg,
            char **resultp, char **errorp)
{
    if (!msg->id || !json_equal(msg->id, call->id)) {
        return false;
    }
    if (msg->type == JSONRPC_REPLY) {
        *resultp = take_text(msg->result);
    } else if (msg->type == JSONRPC_ERROR) {
        *errorp = take_text(msg->error);
    } else {
        return false;
    }
    return true;
}

/* Returns true if 'call' is over, and stores either the agent's answer into
 * '*resultp' or why there is none into '*errorp', the caller's to free. */
bool
agent_call_run(struct agent_call *call, char **resultp, char **errorp)
{
    struct jsonrpc_msg *msg;

    *resultp = *errorp = NULL;
    if (call->problem) {
        *errorp = xstrdup(call->problem);
        return true;
    }

    jsonrpc_run(call->rpc);
    int error = jsonrpc_recv(call->rpc, &msg);
    if (!error) {
        bool done = take_answer(call, msg, resultp, errorp);

        jsonrpc_msg_destroy(msg);
        if (done) {
            return true;
        }
    } else if (error != EAGAIN) {
        *errorp = no_agent(error == EOF ? "it hung up"
                           : ovs_strerror(error));
        return true;
    }
    if (time_msec() >= call->deadline) {
        *errorp = xstrdup("the agent ovs-pvrdmad does not answer; see its "
                          "log, and restart it if it hangs");
        return true;
    }
    return false;
}

/* Wakes the poll loop up when agent_call_run() has something to do. */
void
agent_call_wait(struct agent_call *call)
{
    if (call->problem) {
        poll_immediate_wake();
        return;
    }
    jsonrpc_wait(call->rpc);
    jsonrpc_recv_wait(call->rpc);
    poll_timer_wait_until(call->deadline);
}

void
agent_call_destroy(struct agent_call *call)
{
    if (call) {
        jsonrpc_close(call->rpc);
        json_destroy(call->id);
        free(call->problem);
        free(call);
    }
}
