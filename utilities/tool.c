/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "tool.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* Returns the number of bytes of the control character at 's', in ASCII or
 * UTF-8, or 0 if there is none. */
static size_t
control_size(const unsigned char *s)
{
    return (s[0] < 0x20 || s[0] == 0x7f ? 1
            : s[0] == 0xc2 && s[1] >= 0x80 && s[1] < 0xa0 ? 2 : 0);
}

/* Writes control characters as \xNN: names come from others. */
static void __attribute__((format(printf, 1, 0)))
log_valist(const char *format, va_list args)
{
    unsigned char raw[8192];
    char line[sizeof raw];
    size_t n_control = 0;
    size_t n = 0;

    vsnprintf((char *) raw, sizeof raw, format, args);
    for (size_t i = 0; raw[i] && n + sizeof "\\xNN" < sizeof line; i++) {
        n_control = n_control > 1 ? n_control - 1 : control_size(&raw[i]);
        n += snprintf(&line[n], sizeof line - n, n_control ? "\\x%02x" : "%c",
                      raw[i]);
    }

    /* One write, so that the lines of two threads do not mix. */
    fprintf(stderr, "%s: %.*s\n", tool_name, (int) n, line);
}

/* Writes a line to stderr.  'format' has no newline. */
void
tool_log(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    log_valist(format, args);
    va_end(args);
}

/* Writes a line to stderr and exits with 'status'. */
void
fatal(int status, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    log_valist(format, args);
    va_end(args);
    exit(status);
}

/* Returns a new string, which the caller frees.  Exits if memory is short. */
char *
xasprintf(const char *format, ...)
{
    va_list args;
    char *string;

    va_start(args, format);
    int n = vasprintf(&string, format, args);
    va_end(args);
    if (n < 0) {
        fatal(tool_failure, "out of memory");
    }
    return string;
}
