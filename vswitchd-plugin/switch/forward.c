/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "switch/forward.h"

#include <stdlib.h>

#include "common/appctl.h"
#include "openvswitch/list.h"
#include "switch/agent-call.h"
#include "unixctl.h"
#include "util.h"

#define FORWARD_TIMEOUT_MS 5000

/* A command that the agent has not answered yet. */
struct forward {
    struct ovs_list node;       /* In 'forwards'. */
    struct unixctl_conn *conn;  /* Waits for our reply. */
    struct agent_call *call;
};

static struct ovs_list forwards = OVS_LIST_INITIALIZER(&forwards);

static void
start_forward(struct unixctl_conn *conn, int argc, const char *argv[],
              void *aux OVS_UNUSED)
{
    struct forward *f = xmalloc(sizeof *f);

    f->conn = conn;
    f->call = agent_call_start(argv[0], argc - 1, argv + 1,
                               FORWARD_TIMEOUT_MS);
    ovs_list_push_back(&forwards, &f->node);
}

void
forward_init(void)
{
    for (const struct appctl_usage *c = appctl_usages; c->name; c++) {
        appctl_register(c->name, c->usage, 0, 8, start_forward, NULL);
    }
}

/* Replies to what the agent answered. */
void
forward_run(void)
{
    struct forward *f;

    LIST_FOR_EACH_SAFE (f, node, &forwards) {
        char *result, *error;

        if (!agent_call_run(f->call, &result, &error)) {
            continue;
        }
        if (error) {
            unixctl_command_reply_error(f->conn, error);
        } else {
            appctl_reply(f->conn, result);
        }
        free(result);
        free(error);
        agent_call_destroy(f->call);
        ovs_list_remove(&f->node);
        free(f);
    }
}

void
forward_wait(void)
{
    struct forward *f;

    LIST_FOR_EACH (f, node, &forwards) {
        agent_call_wait(f->call);
    }
}
