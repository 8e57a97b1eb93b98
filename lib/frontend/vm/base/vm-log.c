/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/base/vm-log.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "frontend/vm/vm-private.h"

/* One line a second passes, after a burst of this many. */
#define LOG_BURST 30
#define LOG_INTERVAL_NS (1000 * CLOCK_NS_PER_MS)

static bool
admits(struct vm_log_limit *limit)
{
    uint64_t now_ns = clock_now_ns();
    uint64_t paid_ns = atomic_load(&limit->paid_ns);
    uint64_t from_ns = 0;

    do {
        from_ns = paid_ns > now_ns ? paid_ns : now_ns;
        if (from_ns - now_ns >= LOG_BURST * LOG_INTERVAL_NS) {
            atomic_fetch_add(&limit->n_dropped, 1);
            return false;
        }
    } while (!atomic_compare_exchange_weak(&limit->paid_ns, &paid_ns,
                                           from_ns + LOG_INTERVAL_NS));
    return true;
}

static __attribute__((format(printf, 3, 0))) void
write_line(const struct vm_config *config, struct vm_log_limit *limit,
           const char *format, va_list args)
{
    char line[600];

    if (!config->log || !admits(limit)) {
        return;
    }
    vsnprintf(line, sizeof line, format, args);

    uint32_t n_dropped = atomic_exchange(&limit->n_dropped, 0);
    size_t length = strlen(line);
    if (n_dropped) {
        snprintf(line + length, sizeof line - length,
                 " (lines dropped before this one: %"PRIu32")", n_dropped);
    }
    config->log(config->aux, line);
}

/* Logs a line about the device or its host, if the rate allows. */
void
vm_device_log(struct vm_device *dev, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    write_line(&dev->config, &dev->log_limit, format, args);
    va_end(args);
}

/* The same about a command or a work request of the guest that has failed. */
void
vm_log_guest_error(struct vm_device *dev, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    write_line(&dev->config, &dev->guest_log_limit, format, args);
    va_end(args);
}
