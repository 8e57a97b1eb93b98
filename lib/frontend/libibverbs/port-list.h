/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_PORT_LIST_H
#define FRONTEND_PORT_LIST_H 1

/* The ports that the environment gives to a process.
 * ==================================================
 *
 * PVRDMA_PORTS, which pvrdma-run sets, lists their directories.  Without it
 * the ports are the entries of the directory PVRDMA_PORTS_DIR, by default the
 * one where a container runtime mounts them.  A setuid program has only that
 * default.
 *
 * Place: fe-device.c, once per process. */

char *port_list_get(void);
bool port_list_hides_host(void);

#endif /* port-list.h */
