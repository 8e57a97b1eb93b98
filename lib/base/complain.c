/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/complain.h"

#include <errno.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "base/fnv.h"
#include "base/syscalls.h"
#include "base/text.h"

/* Hashes of the lines that were written; 0 marks a free slot. */
static _Atomic uint64_t written[COMPLAIN_MAX];

/* Records 'line'.  Returns true if it is new and there was a slot for it. */
static bool
is_new(const char *line)
{
    uint64_t hash = fnv_hash(line, strlen(line)) | 1;

    for (size_t i = 0; i < COMPLAIN_MAX; i++) {
        uint64_t found = 0;

        if (atomic_compare_exchange_strong(&written[i], &found, hash)) {
            return true;
        } else if (found == hash) {
            break;
        }
    }
    return false;
}

/* Writes "pvrdma: 'object': " and the formatted cause and remedy as one line,
 * unless that line was written before.  Preserves errno. */
void
complain(const char *object, const char *format, ...)
{
    int saved_errno = errno;
    char raw[640];
    char line[sizeof raw];
    va_list args;
    int n = snprintf(raw, sizeof raw, "pvrdma: %.200s: ", object);

    va_start(args, format);
    vsnprintf(raw + n, sizeof raw - n, format, args);
    va_end(args);
    text_escape(line, sizeof line, raw, TEXT_LINE);
    if (is_new(line)) {
        size_t size = strlen(line);

        /* One call, so that lines of several processes do not mix. */
        line[size] = '\n';
        sys_write(STDERR_FILENO, line, size + 1);
    }
    errno = saved_errno;
}

/* Reports that 'action' failed with 'error', which a system call returned,
 * and names the limit of the process or the system that causes it. */
void
complain_resource(const char *object, const char *action, int error)
{
    struct rlimit limit;

    if (error == EMFILE && !getrlimit(RLIMIT_NOFILE, &limit)) {
        complain(object, "cannot %s: the process is out of file descriptors "
                 "(RLIMIT_NOFILE is %ju, hard limit %ju); raise it with "
                 "\"ulimit -n\" or LimitNOFILE=", action,
                 (uintmax_t) limit.rlim_cur, (uintmax_t) limit.rlim_max);
        return;
    }
    complain(object, "cannot %s: %s", action,
             error == EMFILE
             ? "the process is out of file descriptors; raise RLIMIT_NOFILE "
               "with \"ulimit -n\" or LimitNOFILE="
             : error == ENFILE
             ? "the system is out of open files; raise fs.file-max"
             : error == ENOMEM
             ? "the process is out of memory or address space; raise "
               "RLIMIT_AS (\"ulimit -v\"), vm.max_map_count or the cgroup's "
               "memory.max"
             : error == EAGAIN
             ? "the process cannot start a thread; raise RLIMIT_NPROC "
               "(\"ulimit -u\"), the cgroup's pids.max or RLIMIT_AS "
               "(\"ulimit -v\")"
             : strerror(error));
}
