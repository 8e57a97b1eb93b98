/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_COMMANDS_JSON_OUTPUT_H
#define CTL_COMMANDS_JSON_OUTPUT_H 1

/* The output of pvrdma-ctl with --format=json.
 * ============================================
 *
 * Each command that has a result prints one JSON text; pvrdma-ctl(8) describes
 * the shapes.  A command needs no code for it: a table is printed as such, a
 * JSON object as it is, and other text as a list of lines.
 *
 * Place: pvrdma-ctl.c prints with it; "show" is made of the listing commands.
 *
 * Thread-safety: one thread. */

#include <stddef.h>

struct ctl_command;
struct ctl_context;

void json_output_print(struct ctl_command *, size_t n, bool has_changed);
void json_output_refusal(const char *code);

void json_output_pre_show(struct ctl_context *);
void json_output_show(struct ctl_context *);

#endif /* ctl/commands/json-output.h */
