/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Keeps the module loadable on an old glibc when it is built on a later one;
 * moved-symbols.c has the rest of that.
 *
 * With _GNU_SOURCE, the headers of glibc 2.38 and later redirect the strtol()
 * and scanf() families, and atoi() through them, to new symbols __isoc23_*.
 * Those differ from the old ones only by accepting binary numbers, "0b1".
 * This file defines the new names inside the module, hidden, and passes the
 * calls to the old symbols.  check-exports.sh fails the build if any other
 * symbol of a later glibc is needed. */

#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#define HIDDEN __attribute__((visibility("hidden")))

#define FORWARD_STRTO(TYPE, NAME)                                       \
    TYPE old_##NAME(const char *, char **, int) __asm__(#NAME);         \
    HIDDEN TYPE new_##NAME(const char *, char **, int)                  \
        __asm__("__isoc23_" #NAME);                                     \
    TYPE                                                                \
    new_##NAME(const char *string, char **endp, int base)               \
    {                                                                   \
        return old_##NAME(string, endp, base);                          \
    }

#define FORWARD_SCANF(SOURCE, NAME)                                     \
    int old_v##NAME(SOURCE, const char *, va_list)                      \
        __asm__("__isoc99_v" #NAME);                                    \
    HIDDEN int new_v##NAME(SOURCE, const char *, va_list)               \
        __asm__("__isoc23_v" #NAME);                                    \
    HIDDEN int new_##NAME(SOURCE, const char *, ...)                    \
        __asm__("__isoc23_" #NAME);                                     \
    int                                                                 \
    new_v##NAME(SOURCE source, const char *format, va_list args)        \
    {                                                                   \
        return old_v##NAME(source, format, args);                       \
    }                                                                   \
    int                                                                 \
    new_##NAME(SOURCE source, const char *format, ...)                  \
    {                                                                   \
        va_list args;                                                   \
                                                                        \
        va_start(args, format);                                         \
        int n = old_v##NAME(source, format, args);                      \
        va_end(args);                                                   \
        return n;                                                       \
    }

FORWARD_STRTO(long, strtol)
FORWARD_STRTO(unsigned long, strtoul)
FORWARD_STRTO(long long, strtoll)
FORWARD_STRTO(unsigned long long, strtoull)
FORWARD_STRTO(intmax_t, strtoimax)
FORWARD_STRTO(uintmax_t, strtoumax)
FORWARD_SCANF(const char *, sscanf)
FORWARD_SCANF(FILE *, fscanf)
