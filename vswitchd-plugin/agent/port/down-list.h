/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_DOWN_LIST_H
#define AGENT_PORT_DOWN_LIST_H 1

/* The file that tells users why a port is down.
 * =============================================
 *
 * A user who cannot connect to a port cannot ask the agent either, because the
 * control socket is root's.  So the agent keeps '<rundir>/pvrdma/.down', with
 * one record "NAME/REASON" and a null byte for each port that is down.  The
 * agent holds an exclusive flock() on the file, which shows that it runs and
 * has made its ports' sockets.
 *
 * Place: written for agent/port/registry.c, read by utilities/run/port-wait.c.
 *
 * Thread-safety: main thread only. */

#include <stddef.h>

struct port;

void down_list_init(const char *dir);
void down_list_update(const struct port *const ports[], size_t n);
void down_list_uninit(bool remove_file);

#endif /* agent/port/down-list.h */
