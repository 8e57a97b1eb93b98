/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/appctl.h"

#include <stdlib.h>
#include <string.h>

#include "common/escape.h"
#include "common/host-names.h"
#include "common/ovs-compat.h"
#include "openvswitch/json.h"
#include "util.h"

#define JSON_OPTION "--format=json"

/* A command that takes JSON_OPTION.  It lasts as long as the process. */
struct appctl_command {
    unixctl_cb_func *run;       /* The handler. */
    void *aux;                  /* The handler's last argument. */
};

static void
run_command(struct unixctl_conn *conn, int argc, const char *argv[],
            void *command_)
{
    const struct appctl_command *command = command_;

    if (!compat_unixctl_wants_json(conn)) {
        command->run(conn, argc, argv, command->aux);
        return;
    }

    /* The option replaces any format among the arguments, so that a forwarded
     * command stays within the agent's number of arguments. */
    const char **args = xcalloc(argc + 2, sizeof *args);
    int n_args = 0;

    for (int i = 0; i < argc; i++) {
        if (strcmp(argv[i], JSON_OPTION) != 0
            && strcmp(argv[i], "--format=text") != 0) {
            args[n_args++] = argv[i];
        }
    }
    args[n_args++] = JSON_OPTION;
    command->run(conn, n_args, args, command->aux);
    free((void *) args);
}

const struct appctl_usage appctl_usages[] = {
    { "pvrdma/show", "[port] [--format=json]" },
    { "pvrdma/qps", "[port] [--format=json]" },
    { "pvrdma/channels", "[port] [--format=json]" },
    { "pvrdma/ids", "[port] [--format=json]" },
    { "pvrdma/allow-stale", "port" },
    { "pvrdma/allow-stuck", "port" },
    { "pvrdma/find-qp", "number [--format=json]" },
    { "pvrdma/forget-policy", "[--end-traffic]" },
    { "pvrdma/health", "" },
    { "pvrdma/history", "[--format=json]" },
    { "pvrdma/metrics", "" },
    { "pvrdma/replace-gateways", "[port] [--end-traffic]" },
    { "pvrdma/retry-streams", "" },
    { "pvrdma/top", "[port] [--interval=ms] [--format=json]" },
    { "pvrdma/trace", "src-port dst [--qp-type=RC|UC|UD] [--probe[=ms]] "
                      "[--array-port=n] [--format=json]" },
    { NULL, NULL },
};

/* 'name' is one of 'appctl_usages'. */
const char *
appctl_get_usage(const char *name)
{
    for (const struct appctl_usage *c = appctl_usages; c->name; c++) {
        if (!strcmp(c->name, name)) {
            return c->usage;
        }
    }
    OVS_NOT_REACHED();
}

/* Registers a command, with the arguments of unixctl_command_register().
 * 'usage' is NULL for one of 'appctl_usages'. */
void
appctl_register(const char *name, const char *usage, int min_args,
                int max_args, unixctl_cb_func *run, void *aux)
{
    usage = usage ? usage : appctl_get_usage(name);
    if (strstr(usage, JSON_OPTION)) {
        struct appctl_command *command = xmalloc(sizeof *command);

        *command = (struct appctl_command) { .run = run, .aux = aux };
        run = run_command;
        aux = command;
    }
    unixctl_command_register(name, usage, min_args, max_args, run, aux);
}

/* Returns the result that reports 'text' to 'conn': a string, or what the
 * text says if the client wants JSON. */
struct json *
appctl_make_result(struct unixctl_conn *conn, const char *text)
{
    if (compat_unixctl_wants_json(conn)) {
        struct json *json = json_from_string(text);

        if (json->type == JSON_OBJECT || json->type == JSON_ARRAY) {
            /* The client serializes it, and leaves C1 controls raw. */
            return escape_json(json);
        }
        json_destroy(json);
    }
    return json_string_create_nocopy(
        host_names_apply(escape_string(text, TEXT_LINES)));
}

/* Reports success, with 'text', which may be NULL. */
void
appctl_reply(struct unixctl_conn *conn, const char *text)
{
    struct json *result = appctl_make_result(conn, text ? text : "");

    if (result->type == JSON_STRING) {
        unixctl_command_reply(conn, json_string(result));
        json_destroy(result);
    } else {
        compat_unixctl_reply_json(conn, result);
    }
}
