/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_APPCTL_H
#define COMMON_APPCTL_H 1

/* Commands for ovs-appctl, with both ways to ask for JSON.
 * ========================================================
 *
 *     ovs-appctl pvrdma/show --format=json     any Open vSwitch
 *     ovs-appctl --format=json pvrdma/show     3.4 and later
 *
 * A command implements only the first form: it lists "--format=json" in its
 * usage, takes that argument, and replies with the JSON as text.  For the
 * second form, appctl_register() supplies the argument and appctl_reply()
 * sends the value instead of its text.  A command that has only text gets
 * Open vSwitch's object {"reply-format": "plain", "reply": ...}.
 *
 * Place: the agent and the switch plugin, in place of
 * unixctl_command_register() and unixctl_command_reply().  Errors are text in
 * both forms: use unixctl_command_reply_error().
 *
 * Thread-safety: the main thread only. */

#include <config.h>

#include "unixctl.h"

/* The agent's commands for operators, which the switch forwards. */
extern const struct appctl_usage {
    const char *name;           /* NULL ends the array. */
    const char *usage;
} appctl_usages[];

const char *appctl_get_usage(const char *name);
void appctl_register(const char *name, const char *usage, int min_args,
                     int max_args, unixctl_cb_func *, void *aux);
void appctl_reply(struct unixctl_conn *, const char *text);
struct json *appctl_make_result(struct unixctl_conn *, const char *text);

#endif /* common/appctl.h */
