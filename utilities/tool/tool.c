/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "tool/tool.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"

const char *tool_name = "";
int tool_failure = EXIT_FAILURE;

/* Writes control characters as \xNN: names come from others. */
static void __attribute__((format(printf, 1, 0)))
log_valist(const char *format, va_list args)
{
    char raw[8192];
    char line[sizeof raw];

    vsnprintf(raw, sizeof raw, format, args);
    text_escape(line, sizeof line, raw, TEXT_LINE);

    /* One write, so that the lines of two threads do not mix. */
    fprintf(stderr, "%s: %s\n", tool_name, line);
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
