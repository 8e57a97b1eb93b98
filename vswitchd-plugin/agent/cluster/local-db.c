/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/local-db.h"

#include <errno.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/config/host-config.h"
#include "agent/util/helper.h"
#include "agent/util/programs.h"
#include "common/control-socket.h"
#include "dirs.h"
#include "jsonrpc.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_local_db);

/* Between two requests, and how long an answer may take. */
#define RETRY_MS 2000

static struct jsonrpc *rpc;     /* A request is under way, or NULL. */
static long long int not_before;        /* Of the next request, msec. */
static bool has_converted;      /* Or tried to, since the last request. */

static bool
is_local(const char *remote)
{
    return !strncmp(remote, "unix:", 5);
}

/* Asks the server to serve the host's database, if there is one. */
static void
ask(void)
{
    char *file = xasprintf("%s/pvrdma.db", ovs_dbdir());

    if (!access(file, R_OK)) {
        free(control_socket_open("ovsdb-server", &rpc));
    }
    if (rpc) {
        struct json *params = json_array_create_1(json_string_create(file));

        jsonrpc_send(rpc, jsonrpc_create_request("ovsdb-server/add-db",
                                                 params, NULL));
    }
    free(file);
}

/* Takes the answer, if it is there.  Returns true if the server did it. */
static bool
take_answer(void)
{
    struct jsonrpc_msg *msg = NULL;
    bool done = false;
    int error;

    jsonrpc_run(rpc);
    error = jsonrpc_recv(rpc, &msg);
    if (error == EAGAIN && time_msec() < not_before) {
        return false;
    }
    if (!error && msg->type == JSONRPC_REPLY) {
        VLOG_INFO("the local ovsdb-server serves this host's database again");
        done = true;
        has_converted = false;
    }
    jsonrpc_msg_destroy(msg);
    jsonrpc_close(rpc);
    rpc = NULL;
    return done;
}

/* To be called in each round: 'remote' is where the cluster database should
 * be, 'connected' whether it is.  Returns true if it has just come to be
 * served, and is worth a new attempt at once. */
bool
local_db_run(const char *remote, bool connected)
{
    if (rpc) {
        return take_answer();
    }
    if (!connected && is_local(remote) && time_msec() >= not_before) {
        not_before = time_msec() + RETRY_MS;
        ask();
    }
    return false;
}

/* Has the served database brought up to this release's schema, in the
 * background.  The server replaces the file only by a whole new one. */
void
local_db_convert(void)
{
    if (has_converted || !host_config_has_own_database()) {
        return;
    }

    char *argv[] = { programs_find_utility("pvrdma-ctl"), "--timeout=60",
                     "init-local", NULL };
    pid_t pid = 0;
    int error = posix_spawn(&pid, argv[0], NULL, NULL, argv, environ);

    if (error) {
        VLOG_WARN("%s: %s, so this host's database keeps its older schema; "
                  "run \"pvrdma-ctl init-local\"", argv[0],
                  ovs_strerror(error));
    } else {
        VLOG_INFO("converting this host's database");
        helper_release(pid);
    }
    has_converted = true;
    free(argv[0]);
}

void
local_db_wait(const char *remote, bool connected)
{
    if (rpc) {
        jsonrpc_wait(rpc);
        jsonrpc_recv_wait(rpc);
    }
    if (rpc || (!connected && is_local(remote))) {
        poll_timer_wait_until(not_before);
    }
}

void
local_db_destroy(void)
{
    jsonrpc_close(rpc);
    rpc = NULL;
}
