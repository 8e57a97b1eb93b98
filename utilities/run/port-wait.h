/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_RUN_PORT_WAIT_H
#define UTILITIES_RUN_PORT_WAIT_H 1

/* Waiting for an agent that restarts, and explaining a port that is down.
 * =======================================================================
 *
 * A running agent locks the file '.down' beside the ports' directories (see
 * agent/port/down-list.h).  A container may not see that file.
 *
 * Place: pvrdma-run, before it looks up and checks its ports.
 *
 * Trust: the file is the agent's; it is read as null-terminated strings. */

int port_wait_connect(const char *dir);
bool port_wait_agent_runs(const char *base);
void port_wait(const char *base, const char *dir, double *budgetp);
char *port_wait_down_reason(const char *base, const char *name);

#endif /* utilities/run/port-wait.h */
