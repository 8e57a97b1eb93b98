/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/environment.h"

#include <stdlib.h>
#include <strings.h>

#include "base/complain.h"

/* Returns the variable 'name' as a Boolean, or 'fallback' if it is unset or
 * empty.  Any other word counts as "no", with a line on stderr. */
bool
environment_flag(const char *name, bool fallback)
{
    static const char *const words[][2] = {
        { "no", "yes" }, { "n", "y" }, { "off", "on" }, { "0", "1" },
        { "false", "true" }, { "disable", "enable" },
        { "disabled", "enabled" },
    };
    const char *value = secure_getenv(name);

    if (!value || !*value) {
        return fallback;
    }
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        for (int on = 0; on < 2; on++) {
            if (!strcasecmp(value, words[i][on])) {
                return on;
            }
        }
    }
    complain(name, "\"%.32s\" is not a Boolean, and counts as no; write yes "
             "or no", value);
    return false;
}
