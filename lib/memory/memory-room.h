/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef MEMORY_MEMORY_ROOM_H
#define MEMORY_MEMORY_ROOM_H 1

/* How much more memory the process can take.
 * ==========================================
 *
 * The least of what the host and each memory cgroup (version 1 or 2) above the
 * process have left.  Caches that the kernel can drop and free swap space
 * count as room.  A file that cannot be read sets no limit.
 *
 * Place: called by populate.c.  A call reads several files.
 *
 * Thread-safety: any thread.  The result is an estimate that reserves nothing.
 */

#include <stdint.h>

uint64_t memory_room(const char *root);

#endif /* lib/memory/memory-room.h */
