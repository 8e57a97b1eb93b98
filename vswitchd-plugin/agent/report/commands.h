/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_COMMANDS_H
#define AGENT_COMMANDS_H 1

/* The agent's pvrdma/... commands.
 * ================================
 *
 *     pvrdma/show [PORT]          ports, sessions, QPs and their paths
 *     pvrdma/qps [PORT]           one line a QP, with its counters
 *     pvrdma/channels [PORT]      who shares memory with whom
 *     pvrdma/ids [PORT]           namespaces and leased ids
 *     pvrdma/history              the last path changes
 *     pvrdma/port-changes [TOKEN] the same without idle ports
 *
 * Each builds one JSON value, which '--format=json' prints; without it, a
 * text is made of that value, so the two never differ.
 *
 * Place: this file takes the arguments; agent/report/report.c builds,
 * agent/report/report-text.c prints. */

struct ovs_view;

void commands_init(const struct ovs_view *);

#endif /* agent/report/commands.h */
