/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/base/warnings.h"

#include <stdarg.h>

#include "util.h"

struct warnings warnings = { SVEC_EMPTY_INITIALIZER,
                             SSET_INITIALIZER(&warnings.codes) };

void
warnings_add(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    svec_add_nocopy(&warnings.sentences, xvasprintf(format, args));
    va_end(args);
}

/* The commands are about to run, perhaps again. */
void
warnings_clear(void)
{
    svec_clear(&warnings.sentences);
    sset_clear(&warnings.codes);
}

/* Prints the sentences, and keeps the codes for the JSON output. */
void
warnings_print(void)
{
    for (size_t i = 0; i < warnings.sentences.n; i++) {
        ovs_error(0, "warning: %s", warnings.sentences.names[i]);
    }
    svec_clear(&warnings.sentences);
}
