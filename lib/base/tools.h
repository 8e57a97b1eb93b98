/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_TOOLS_H
#define BASE_TOOLS_H 1

/* The debugging tools that a program may run under. */

/* Is this library itself built with ThreadSanitizer? */
#if defined(__SANITIZE_THREAD__)
#define TOOLS_HAS_TSAN 1
#elif defined(__has_feature)
#define TOOLS_HAS_TSAN __has_feature(thread_sanitizer)
#else
#define TOOLS_HAS_TSAN 0
#endif

bool tools_in_valgrind(void);
void tools_hide_thread(bool hide);

#endif /* lib/base/tools.h */
