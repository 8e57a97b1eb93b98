/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_COMPLAIN_H
#define BASE_COMPLAIN_H 1

/* Lines on the program's stderr.
 * ==============================
 *
 * An errno value cannot say which limit was reached or how to raise it, so the
 * library adds a line.  Programs retry, often in a tight loop: each distinct
 * line is written once in the life of a process, and at most COMPLAIN_MAX
 * lines are.  A line therefore holds nothing that differs between two tries,
 * such as a QP number.
 *
 * Thread-safety: any thread, with any lock held.  No cancellation point. */

#define COMPLAIN_MAX 64

void complain(const char *object, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void complain_resource(const char *object, const char *action, int error);

#endif /* lib/base/complain.h */
