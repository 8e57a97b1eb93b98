/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The command "export": it prints what export.c reads, and rehearses that. */

#include <config.h>

#include "ctl/base/warnings.h"
#include "ctl/db/pvctl.h"
#include "ctl/file/export.h"
#include "ctl/file/rehearse.h"
#include "ctl/file/statement.h"
#include "ctl/guard/guard.h"
#include "sset.h"

static void
pre_export(struct ctl_context *ctx)
{
    guard_add_tables(ctx->idl);
    pvctl_pre(ctx, &pvrec_table_connection);
}

static void
cmd_export(struct ctl_context *ctx)
{
    struct sset only = SSET_INITIALIZER(&only);
    struct statements list;

    if (ctx->argc > 1 && !pvctl_check_switch(ctx, ctx->argv[1])) {
        return;
    }
    sset_add_array(&only, ctx->argv + 1, ctx->argc - 1);
    export_read(ctx->idl, ctx->argc > 1 ? &only : NULL, &list);
    list.needs_keys = pvctl_listens_by(ctx, "pssl:");
    statements_format(&list, &ctx->output);
    if (list.n > STATEMENTS_MAX
        || ctx->output.length > (size_t) STATEMENTS_MAX_MIB << 20) {
        warnings_add("this is more than \"apply\" takes at once; export each "
                     "switch by itself");
    }
    statements_uninit(&list);
    sset_destroy(&only);
}

static void
post_export(struct ctl_context *ctx)
{
    rehearse_add(ds_cstr(&ctx->output));
}

const struct ctl_command_syntax export_commands[] = {
    { "export", 0, 1, "[SWITCH]", pre_export, cmd_export, post_export, "",
      RO },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};
