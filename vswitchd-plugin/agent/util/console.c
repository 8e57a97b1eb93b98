/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/console.h"

#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "util.h"

static unsigned long long int n_dropped;        /* Since the last notice. */

/* Returns whether all of 'data' found room.  POLLOUT promises room for
 * PIPE_BUF bytes. */
static bool
try_write(const char *data, size_t size)
{
    while (size) {
        struct pollfd room = { .fd = STDERR_FILENO, .events = POLLOUT };
        ssize_t n = (poll(&room, 1, 0) == 1
                     ? write(STDERR_FILENO, data, MIN(size, PIPE_BUF)) : 0);

        if (n <= 0) {
            return false;
        }
        data += n;
        size -= n;
    }
    return true;
}

static ssize_t
write_or_drop(void *cookie OVS_UNUSED, const char *data, size_t size)
{
    if (n_dropped) {
        char notice[128];
        int length = snprintf(notice, sizeof notice, "Dropped %llu log "
                              "messages, because nobody read them in time\n",
                              n_dropped);

        n_dropped = try_write(notice, length) ? 0 : n_dropped;
    }
    if (n_dropped || !try_write(data, size)) {
        n_dropped++;
    }
    return (ssize_t) size;
}

void
console_init(void)
{
    FILE *stream = fopencookie(NULL, "w", (cookie_io_functions_t) {
        .write = write_or_drop,
    });

    if (stream) {
        setvbuf(stream, NULL, _IONBF, 0);
        stderr = stream;
    }
}
