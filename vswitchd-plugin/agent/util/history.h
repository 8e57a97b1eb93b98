/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_HISTORY_H
#define AGENT_HISTORY_H 1

/* The last path changes, with their reasons.
 * ==========================================
 *
 * What happened to whose path, for an operator who asks afterwards.
 *
 * Place: connect.c and agent/channel/channel.c write; the command
 * pvrdma/history reads. */

#include "openvswitch/compiler.h"

struct ds;
struct json;

#define HISTORY_SIZE 100

void history_add(const char *format, ...) OVS_PRINTF_FORMAT(1, 2);
void history_format(struct ds *);
struct json *history_to_json(void);
void history_clear(void);

#endif /* agent/util/history.h */
