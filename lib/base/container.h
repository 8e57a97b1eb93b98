/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_CONTAINER_H
#define BASE_CONTAINER_H 1

/* Where a container has its ports and the library.
 * ================================================
 *
 * "pvrdma-ctl cdi" and the plugin for Kubernetes mount them there. */

#include <string.h>

#define CONTAINER_LIB_DIR "/run/pvrdma/lib"
#define CONTAINER_PORTS_DIR "/run/pvrdma/ports"

/* Returns true if 'port_dir' is the port of a Kubernetes pod. */
static inline bool
container_port_is_pods(const char *port_dir)
{
    return !strcmp(port_dir, CONTAINER_PORTS_DIR "/pod");
}

#endif /* lib/base/container.h */
