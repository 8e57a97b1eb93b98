/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_ABSENCE_H
#define BASE_ABSENCE_H 1

/* How long a thread has computed or blocked between two calls.
 * ============================================================
 *
 * Time in which the thread was preempted is not the program's doing, and is
 * left out.  Only the kernel can tell that time, by the thread's processor
 * time and its voluntary switches.  The thread asks for those only in the
 * second after a long absence, and then a few times a millisecond.  The first
 * long absence therefore counts in full.
 *
 *     since_ns = absence_begin();
 *     ...return to the program...
 *     away_ns = absence_end(since_ns);
 *
 * Thread-safety: each thread has its own state.  An absence that another
 * thread has begun may count in full. */

#include <stdint.h>

uint64_t absence_begin(void);
uint64_t absence_end(uint64_t since_ns);
void absence_note_sleep(void);

#endif /* lib/base/absence.h */
