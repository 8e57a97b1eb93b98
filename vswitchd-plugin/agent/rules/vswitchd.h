/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_VSWITCHD_H
#define AGENT_RULES_VSWITCHD_H 1

/* Commands to the local ovs-vswitchd, without waiting.
 * ====================================================
 *
 * One connection to its control socket carries them, and it answers in order.
 * A command has no time limit: a switch that stands still changes no flow.
 *
 * Place: tracer.c.
 *
 * Life cycle: vswitchd_connect() before vswitchd_call(); vswitchd_run() and
 * vswitchd_wait() in each round. */

#include <stddef.h>

/* ovs-vswitchd answers so many in one round of its main loop. */
#define VSWITCHD_MAX_CALLS 10

/* Gets the answer, or NULL and an 'error'. */
typedef void vswitchd_callback(void *aux, const char *answer,
                               const char *error);

bool vswitchd_connect(void);
void vswitchd_call(vswitchd_callback *, void *aux, const char *command,
                   const char *const arguments[], size_t n);
void vswitchd_cancel(const void *aux);
int vswitchd_count_calls(void);
bool vswitchd_run(void);
void vswitchd_wait(void);
void vswitchd_close(void);

#endif /* agent/rules/vswitchd.h */
