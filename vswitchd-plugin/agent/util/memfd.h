/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_MEMFD_H
#define AGENT_MEMFD_H 1

/* Memory to share with guests.
 * ============================
 *
 * Sealed against shrinking, growing and further sealing, so that no holder
 * can make another's access fault.
 *
 * Place: agent/port/counters-page.c, agent/channel/channel.c. */

#include <stddef.h>

int memfd_create_sealed(const char *name, size_t size, int *fdp);

#endif /* agent/util/memfd.h */
