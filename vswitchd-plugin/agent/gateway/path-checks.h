/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef AGENT_GATEWAY_PATH_CHECKS_H
#define AGENT_GATEWAY_PATH_CHECKS_H 1

/* Tries an array when a running VM's last I/O queue to it has ended.
 * ==================================================================
 *
 * The end does not tell its cause.  Linux also disconnects after a time-out,
 * and an array also ends the queues of a VM that is paused.  So the gateway
 * that had the queue connects once more.  If that fails, the path is lost.
 *
 * Place: the main loop runs it after the gateways.  It tells vm-paths.h.
 *
 * Trust: a guest causes one attempt for each path that it ends. */

void path_checks_run(void);
void path_checks_wait(void);

#endif /* agent/gateway/path-checks.h */
