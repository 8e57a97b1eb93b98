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

/* ThreadSanitizer sees our calls of memcpy() and the like, but not our locks,
 * and would report false races.  An adapter's copies are invisible to it
 * too. */
FE_EXPORT __attribute__((no_sanitize("address", "thread"))) const char *
__tsan_default_suppressions(void)
{
    return TOOLS_HAS_TSAN ? "" : "called_from_lib:libpvrdma-ibverbs.so\n";
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* That suppression goes by a call's return address.  After a tail call the
 * runtime would see an unlock without its lock, so the linker leads all of our
 * calls here. */
#define WITHOUT_TAIL_CALL(NAME)                                         \
    int real_##NAME(pthread_mutex_t *) __asm__("__real_" #NAME);        \
    int wrap_##NAME(pthread_mutex_t *) __asm__("__wrap_" #NAME);        \
    __attribute__((visibility("hidden"))) int                           \
    wrap_##NAME(pthread_mutex_t *mutex)                                 \
    {                                                                   \
        volatile int error = real_##NAME(mutex);                        \
        return error;                                                   \
    }
WITHOUT_TAIL_CALL(pthread_mutex_lock)
WITHOUT_TAIL_CALL(pthread_mutex_unlock)
