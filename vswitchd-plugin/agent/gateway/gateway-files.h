/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_GATEWAY_FILES_H
#define AGENT_GATEWAY_GATEWAY_FILES_H 1

/* What the next agent is to know of gateways and handovers.
 * =========================================================
 *
 * The files are in the run directory; ovs-pvrdma-nvme(8) lists them.
 *
 * Place: gateways.c and handover.c.
 *
 * Trust: a file may hold anything, and then counts as none. */

struct gateway;
struct handover_step;

void gateway_files_save(const struct gateway *);
void gateway_files_remove(const struct gateway *);
void gateway_files_load_all(void (*adopt)(const struct gateway *));

void gateway_files_save_step(const char *vm, const struct handover_step *,
                             char **savedp);
char *gateway_files_load_step(const char *vm, struct handover_step *);

#endif /* agent/gateway/gateway-files.h */
