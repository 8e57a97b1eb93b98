/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_POLICY_TEXT_H
#define AGENT_CLUSTER_POLICY_TEXT_H 1

/* A kept rule in an operator's words, and the command that adopts it.
 *
 * Place: agent/cluster/kept-policy.c.
 *
 * Thread-safety: pure functions. */

struct json;
struct policy_rule;
struct smap;

void policy_text_report(const struct policy_rule *, const struct json *kept,
                        const struct json *stored, struct smap *report);

#endif /* agent/cluster/policy-text.h */
