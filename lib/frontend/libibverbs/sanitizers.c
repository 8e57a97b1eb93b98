/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Defaults for the sanitizers of a program.  A shared runtime, as gcc's, finds
 * these functions unless the program has its own. */

#include "frontend.h"

#include "base/tools.h"

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
const char *__asan_default_options(void);
const char *__tsan_default_suppressions(void);

/* The runtime refuses to start behind a preloaded library, although ours
 * passes every call on to it. */
FE_EXPORT __attribute__((no_sanitize("address", "thread"))) const char *
__asan_default_options(void)
{
    return "verify_asan_link_order=0";
}

/* The runtime sees our calls of memcpy() and the like, but not our locks.  It
 * sees neither of an adapter. */
FE_EXPORT __attribute__((no_sanitize("address", "thread"))) const char *
__tsan_default_suppressions(void)
{
    return TOOLS_HAS_TSAN ? "" : "called_from_lib:libpvrdma-ibverbs.so\n";
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
