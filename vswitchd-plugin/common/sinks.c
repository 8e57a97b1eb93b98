/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/sinks.h"

#include <errno.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/escape.h"
#include "common/host-names.h"
#include "util.h"

/* A longer error keeps only END_SIZE bytes of each end. */
#define MAX_ERROR_SIZE 8192
#define END_SIZE 256

static _Atomic enum text_mode mode = TEXT_LINE;

/* Lets messages have several lines, as those of ovs-vswitchd do. */
void
sinks_keep_newlines(void)
{
    mode = TEXT_LINES;
}

/* Returns the start of the UTF-8 character that 'p' points into. */
static const char *
find_character(const char *p)
{
    for (int i = 0; i < 3 && (*p & 0xc0) == 0x80; i++) {
        p--;
    }
    return p;
}

/* Returns 'raw', which it takes, without its middle if it is huge.  The ends
 * have the object and the remedy. */
static char *
shorten(char *raw)
{
    size_t length = strlen(raw);

    if (length <= MAX_ERROR_SIZE) {
        return raw;
    }

    const char *gap = find_character(raw + END_SIZE);
    const char *rest = find_character(raw + length - END_SIZE);
    char *text = xasprintf("%.*s[... %"PRIuSIZE" bytes left out ...]%s",
                           (int) (gap - raw), raw, (size_t) (rest - gap),
                           rest);

    free(raw);
    return text;
}

/* Returns 'raw', which it takes, escaped and without a final newline. */
static char *
escape_message(char *raw)
{
    size_t length = strlen(raw);

    if (length && raw[length - 1] == '\n') {
        raw[length - 1] = '\0';
    }

    char *message = escape_string(raw, mode);
    free(raw);
    return host_names_apply(message);
}

static void OVS_PRINTF_FORMAT(3, 0)
log_valist(const struct vlog_module *module, enum vlog_level level,
           const char *format, va_list args)
{
    int saved_errno = errno;
    char *raw = xvasprintf(format, args);
    char *message = escape_message(level <= VLL_ERR ? shorten(raw) : raw);

    __real_vlog(module, level, "%s", message);
    free(message);
    errno = saved_errno;
}

static void OVS_PRINTF_FORMAT(2, 0)
error_valist(int error, const char *format, va_list args)
{
    int saved_errno = errno;
    char *message = escape_message(shorten(xvasprintf(format, args)));

    __real_ovs_error(error, "%s", message);
    free(message);
    errno = saved_errno;
}

void
__wrap_vlog(const struct vlog_module *module, enum vlog_level level,
            const char *format, ...)
{
    va_list args;

    va_start(args, format);
    log_valist(module, level, format, args);
    va_end(args);
}

void
__wrap_vlog_rate_limit(const struct vlog_module *module, enum vlog_level level,
                       struct vlog_rate_limit *rl, const char *format, ...)
{
    if (!vlog_should_drop(module, level, rl)) {
        va_list args;

        va_start(args, format);
        log_valist(module, level, format, args);
        va_end(args);
    }
}

void
__wrap_ovs_error(int error, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    error_valist(error, format, args);
    va_end(args);
}

void
__wrap_ovs_fatal(int error, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    error_valist(error, format, args);
    va_end(args);
    exit(EXIT_FAILURE);
}

void
__wrap_unixctl_command_reply_error(struct unixctl_conn *conn, const char *raw)
{
    char *message = raw ? escape_message(xstrdup(raw)) : NULL;

    __real_unixctl_command_reply_error(conn, message);
    free(message);
}

char *
__wrap_json_to_string(const struct json *json, int flags)
{
    char *raw = __real_json_to_string(json, flags);
    char *text = escape_string(raw, TEXT_JSON);

    free(raw);
    return text;
}
