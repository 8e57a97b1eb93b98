/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/commands.h"

#include <stdlib.h>
#include <string.h>

#include "agent/config/host-backup.h"
#include "agent/config/ovs-view.h"
#include "agent/port/registry.h"
#include "agent/port/start-claim.h"
#include "agent/port/vm-session.h"
#include "agent/report/health.h"
#include "agent/report/metrics.h"
#include "agent/report/qp-ids.h"
#include "agent/report/report.h"
#include "agent/report/snapshot.h"
#include "agent/report/top.h"
#include "agent/report/trace.h"
#include "agent/util/history.h"
#include "common/appctl.h"
#include "common/escape.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "unixctl.h"
#include "util.h"

static const struct ovs_view *view;

static struct json *
report_history(const struct port *only OVS_UNUSED)
{
    return history_to_json();
}

static void
format_history(const struct json *json OVS_UNUSED, struct ds *ds)
{
    history_format(ds);
}

static const struct command {
    const char *name;
    int max_args;
    struct json *(*report)(const struct port *only);
    void (*format)(const struct json *, struct ds *);
} commands[] = {
    { "pvrdma/show", 2, report_show, report_format_show },
    { "pvrdma/qps", 2, report_qps, report_format_qps },
    { "pvrdma/channels", 2, report_channels, report_format_channels },
    { "pvrdma/ids", 2, report_ids, report_format_ids },
    { "pvrdma/history", 1, report_history, format_history },
};

/* Takes the arguments of 'command'.  Returns NULL or a malloc()ed error. */
static char *
parse_arguments(const struct command *command, int argc, const char *argv[],
                bool *as_json, const struct port **only)
{
    *as_json = false;
    *only = NULL;
    for (int i = 1; i < argc; i++) {
        if (!strcmp(argv[i], "--format=json")) {
            *as_json = true;
        } else if (!strcmp(argv[i], "--format=text")) {
            *as_json = false;
        } else if (argv[i][0] == '-') {
            return xasprintf("%s: unknown option %s; --format=json and "
                             "--format=text are known", command->name,
                             argv[i]);
        } else if (*only || command->max_args < 2) {
            return xasprintf("%s: too many arguments, usage: %s %s",
                             command->name, command->name,
                             appctl_get_usage(command->name));
        } else {
            char *error = registry_find(argv[i], only);
            if (error) {
                return error;
            }
        }
    }
    return NULL;
}

static void
reply_json(struct unixctl_conn *conn, struct json *json)
{
    char *body = json_to_string(json, JSSF_SORT);

    appctl_reply(conn, body);
    free(body);
    json_destroy(json);
}

struct listing {
    const struct command *command;
    const struct port *only;    /* NULL: all ports. */
    bool as_json;
};

static char *
write_listing(const void *listing_)
{
    const struct listing *listing = listing_;
    const struct command *command = listing->command;
    struct json *json = command->report(listing->only);
    struct ds ds = DS_EMPTY_INITIALIZER;

    if (listing->as_json) {
        ds_put_and_free_cstr(&ds, json_to_string(json, JSSF_SORT));
    } else {
        json = escape_json(json);
        command->format(json, &ds);
        if (command->report != report_show && command->max_args > 1) {
            report_format_down(listing->only, &ds);
        }
    }
    json_destroy(json);
    return ds_steal_cstr(&ds);
}

static void
run_command(struct unixctl_conn *conn, int argc, const char *argv[],
            void *command_)
{
    const struct command *command = command_;
    const struct port *only;
    bool as_json;

    if (host_backup_get_hold()) {
        unixctl_command_reply_error(conn, host_backup_get_hold());
        return;
    }
    if (!ovs_view_is_complete(view)) {
        unixctl_command_reply_error(conn, "the agent has not yet seen the "
                                    "Open_vSwitch database: is ovsdb-server "
                                    "running?");
        return;
    }
    char *error = parse_arguments(command, argc, argv, &as_json, &only);
    if (error) {
        unixctl_command_reply_error(conn, error);
        free(error);
        return;
    }

    snapshot_reply(conn, write_listing,
                   &(struct listing) { command, only, as_json });
}

static void
run_port_changes(struct unixctl_conn *conn, int argc, const char *argv[],
                 void *aux OVS_UNUSED)
{
    reply_json(conn, report_port_changes(argc > 1 ? argv[1] : NULL));
}

static void
reply_outcome(struct unixctl_conn *conn, char *error)
{
    if (error) {
        unixctl_command_reply_error(conn, error);
    } else {
        appctl_reply(conn, NULL);
    }
    free(error);
}

static void
run_allow_stale(struct unixctl_conn *conn, int argc OVS_UNUSED,
                const char *argv[], void *aux OVS_UNUSED)
{
    const struct port *port = NULL;
    char *error = registry_find(argv[1], &port);

    reply_outcome(conn, error ? error : vm_session_allow_stale(port));
}

static void
run_allow_stuck(struct unixctl_conn *conn, int argc OVS_UNUSED,
                const char *argv[], void *aux OVS_UNUSED)
{
    const struct port *port = NULL;
    char *error = registry_find(argv[1], &port);

    reply_outcome(conn,
                  error ? error : stuck_vms_allow(registry_lookup(argv[1])));
}

static void
run_claim(struct unixctl_conn *conn, int argc OVS_UNUSED, const char *argv[],
          void *aux OVS_UNUSED)
{
    static const char *const answers[] = {
        [START_CLAIM_READY] = "ready",
        [START_CLAIM_WAITING] = "waiting",
        [START_CLAIM_REFUSED] = "refused",
    };
    const struct port *port = NULL;
    char *error = registry_find(argv[1], &port);

    if (error) {
        reply_outcome(conn, error);
        return;
    }

    struct json *json = json_object_create();
    struct ds reason = DS_EMPTY_INITIALIZER;

    json_object_put_string(
        json, "answer",
        answers[start_claim_ask(registry_lookup(argv[1]), &reason)]);
    json_object_put_string(json, "reason", ds_cstr(&reason));
    ds_destroy(&reason);
    reply_json(conn, json);
}

/* Registers the commands, which tell of what 'view_' saw. */
void
commands_init(const struct ovs_view *view_)
{
    view = view_;
    for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
        const struct command *c = &commands[i];

        appctl_register(c->name, NULL, 0, c->max_args, run_command,
                        CONST_CAST(struct command *, c));
    }
    appctl_register("pvrdma/port-changes", "[TOKEN]", 0, 1, run_port_changes,
                    NULL);
    appctl_register("pvrdma/allow-stale", NULL, 1, 1, run_allow_stale, NULL);
    appctl_register("pvrdma/allow-stuck", NULL, 1, 1, run_allow_stuck, NULL);
    appctl_register("pvrdma/claim", "PORT", 1, 1, run_claim, NULL);
    health_init();
    metrics_init(view);
    qp_ids_init();
    top_init();
    trace_init();
}
