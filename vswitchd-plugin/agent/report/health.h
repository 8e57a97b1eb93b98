/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_HEALTH_H
#define AGENT_REPORT_HEALTH_H 1

/* The agent's facts for "pvrdma-ctl doctor".
 * ==========================================
 *
 * The command "pvrdma/health" returns what pvrdma/show lacks, as one object:
 *
 *     version             the agent's
 *     clock               its wall clock, in milliseconds
 *     database_connected  boolean, of the Pvrdma database
 *     defined             by name, whether a port is centrally defined
 *     fds, max_fds        open descriptors and RLIMIT_NOFILE
 *     hosts               other hosts: name, encap_ip, encap_port
 *     pinning             by name, true for each port that can pin memory
 *     native              by name, for each port with ids=native: why it
 *                         cannot reach native endpoints, or ""
 *
 * Place: registered by commands.c, read by utilities/ctl/doctor/.
 *
 * Thread-safety: main thread only. */

void health_init(void);

#endif /* agent/report/health.h */
