/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_TOOL_TOOL_H
#define UTILITIES_TOOL_TOOL_H 1

/* Messages and allocation for programs without Open vSwitch's library.
 * ====================================================================
 *
 * Place: pvrdma-run and pvrdma-vm.  Their main() sets the two variables.
 *
 * Thread-safety: any thread may call tool_log(). */

extern const char *tool_name;   /* Prefix of every message. */
extern int tool_failure;        /* Exit status of the program's own errors. */

void tool_log(const char *format, ...) __attribute__((format(printf, 1, 2)));
void fatal(int status, const char *format, ...)
    __attribute__((format(printf, 2, 3), noreturn));
char *xasprintf(const char *format, ...)
    __attribute__((format(printf, 1, 2), returns_nonnull));

#endif /* utilities/tool/tool.h */
