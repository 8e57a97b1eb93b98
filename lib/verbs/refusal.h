/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_REFUSAL_H
#define VERBS_REFUSAL_H 1

/* Reports of what a limit, a permission or a missing resource refused.
 * ====================================================================
 *
 * Each refusal is counted in the session's counters page, where the agent
 * reads it without a message, and explained on stderr as base/complain.h
 * describes.
 *
 * Thread-safety: any thread, with any lock held. */

#include "wire/counters.h"

struct device;

#define REFUSAL_PORT_DOWN \
    "cannot reach a peer: the port is down; \"ovs-appctl -t ovs-pvrdmad " \
    "pvrdma/show\" gives the reason"

void refusal_report(struct device *, enum counters_refusal,
                    const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void refusal_report_resource(struct device *, const char *action, int error);

/* For the core. */
void refusal_count(struct device *, enum counters_refusal);
void refusal_report_lease(struct device *, uint32_t kind, int error);
void refusal_report_path(struct device *, const char *reason);
bool refusal_hears_hca_problems(const struct device *);
void refusal_set_hca_problem(struct device *, const char *text);
void refusal_set_page(struct device *, struct counters_head *);

#endif /* lib/verbs/refusal.h */
