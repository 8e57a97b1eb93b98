/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SWITCH_NETDEV_PVRDMA_H
#define SWITCH_NETDEV_PVRDMA_H 1

/* Netdev classes "pvrdma" and "hca".
 * ==================================
 *
 * Ports that have an OpenFlow port number, configuration, status and
 * statistics, but no packets: as patch ports they never reach a datapath (see
 * switch/hook.c).  A pvrdma port's options are validated here, so that
 * 'Interface:error' names a mistake at once; what they mean is the agent's
 * business.  The same goes for an hca port, an uplink.
 *
 * Where a bad change would take a working port away, the last good
 * configuration stays in force and 'Interface:status:config_error' (and the
 * log) says what is wrong.
 *
 * Place: registered by switch/hook.c in ovs-vswitchd's main thread.
 *
 * Thread-safety: each device has a mutex. */

#include <stdbool.h>

struct netdev;

bool netdev_pvrdma_get_error(const char *name, char **errorp);
void netdev_pvrdma_register(void);
bool netdev_is_pvrdma(const struct netdev *);

#endif /* switch/netdev-pvrdma.h */
