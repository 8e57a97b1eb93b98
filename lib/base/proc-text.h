/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_PROC_TEXT_H
#define BASE_PROC_TEXT_H 1

/* The kernel's text files in /proc and /sys.
 * ==========================================
 *
 * The scanf() and strtol() families are not used: with glibc 2.38 they bind to
 * symbols that older systems lack. */

#include <stdint.h>
#include <stdio.h>
#include <string.h>

/* Opens 'path' for reading, without cancellation points. */
static inline FILE *
proc_text_open(const char *path)
{
    return fopen(path, "rce");
}

/* Returns the number in 'base', 10 or 16, that follows any blanks at '*textp',
 * and advances '*textp' past it.  Returns 0 if there are no digits. */
static inline uint64_t
proc_text_number(const char **textp, unsigned int base)
{
    static const char digits[] = "0123456789abcdef";
    const char *text = *textp + strspn(*textp, " \t");
    uint64_t value = 0;

    for (const char *digit; (digit = memchr(digits, *text, base)); text++) {
        value = value * base + (uint64_t) (digit - digits);
    }
    *textp = text;
    return value;
}

/* If 'line' is 'key' followed by a decimal number, stores the number in
 * '*valuep' and returns true. */
static inline bool
proc_text_value(const char *line, const char *key, uint64_t *valuep)
{
    size_t length = strlen(key);

    if (strncmp(line, key, length) != 0) {
        return false;
    }
    const char *text = line + length + strspn(line + length, " \t");
    if (*text < '0' || *text > '9') {
        return false;
    }
    *valuep = proc_text_number(&text, 10);
    return true;
}

#endif /* lib/base/proc-text.h */
