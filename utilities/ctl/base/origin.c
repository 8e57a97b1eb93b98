/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/base/origin.h"

#include <stdlib.h>

#include "db-ctl-base.h"
#include "util.h"
#include "uuid.h"

struct origin {
    struct uuid row;
    const char *file;
    unsigned int line;
};

static struct origin *origins;
static size_t n_origins, allocated;

/* 'file' must stay valid until origin_clear(). */
void
origin_note(const struct uuid *row, const char *file, unsigned int line)
{
    if (n_origins == allocated) {
        origins = x2nrealloc(origins, &allocated, sizeof *origins);
    }
    origins[n_origins++] = (struct origin) { *row, file, line };
}

/* If ctx->error is set, 'row' is its cause.  Only the first such call
 * counts. */
void
origin_blame(struct ctl_context *ctx, const struct uuid *row)
{
    char *cause = ctx->error;

    if (!cause) {
        return;
    }
    for (size_t i = 0; i < n_origins; i++) {
        if (uuid_equals(&origins[i].row, row)) {
            ctx->error = xasprintf(ORIGIN_FMT "%s", origins[i].file,
                                   origins[i].line, cause);
            free(cause);
            break;
        }
    }
    origin_clear();
}

void
origin_clear(void)
{
    n_origins = 0;
}
