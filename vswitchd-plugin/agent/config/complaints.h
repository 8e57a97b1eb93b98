/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_COMPLAINTS_H
#define AGENT_CONFIG_COMPLAINTS_H 1

/* Complaints about the configuration.
 * ===================================
 *
 * A complaint is a sentence about a setting that has no effect, or about a
 * change that lifted a restriction.  It does not take a port down.  It is
 * logged when it appears, and stands in pvrdma/show and in the status of the
 * Interfaces that it concerns until its cause is gone.
 *
 * Place: the readers of both databases add them, agent/report*.c shows them.
 *
 * Life cycle: after a change a source states those complaints anew whose
 * causes are in the change's scope, and those that have no cause:
 * complaints_begin(), complaints_set_cause() and complaints_add()...,
 * complaints_end().
 *
 * Thread-safety: one thread. */

#include <stdint.h>

struct json;
struct scope;

enum complaint_source {
    COMPLAINTS_LOCAL,           /* The Open_vSwitch database. */
    COMPLAINTS_CLUSTER,         /* The Pvrdma database. */
    COMPLAINTS_DISK,            /* The state files. */
    N_COMPLAINT_SOURCES
};

void complaints_begin(enum complaint_source, const struct scope *);
void complaints_set_cause(const char *bridge, const char *port);
void complaints_add(const char *bridge, const char *port, char *sentence);
void complaints_end(void);

uint64_t complaints_get_seqno(void);
char *complaints_of_port(const char *bridge, const char *port);
void complaints_report(struct json *array);

#endif /* agent/config/complaints.h */
