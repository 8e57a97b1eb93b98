/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_RESERVE_H
#define BASE_RESERVE_H 1

/* Memory for events and messages.
 * ===============================
 *
 * Those have no caller that could take an error.  If one were lost, a program,
 * its peer or the agent would wait for it for ever.  So a few blocks are kept
 * for the time in which the heap has none.
 *
 * Thread-safety: any thread, with any lock. */

#include <stddef.h>

#define RESERVE_BLOCK_SIZE 512

void *reserve_alloc(size_t);
void reserve_free(void *);

#endif /* lib/base/reserve.h */
