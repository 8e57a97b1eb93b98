/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_DETACHED_H
#define BASE_DETACHED_H 1

/* Threads that nobody waits for.
 * ==============================
 *
 * Such a thread blocks all signals but its own faults, so the process's
 * handlers never run on it.
 *
 * Thread-safety: any thread may call this. */

int detached_start(void *(*function)(void *), void *aux);

#endif /* lib/base/detached.h */
