/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/file/rehearse.h"

#include <stdlib.h>
#include <string.h>

#include "ctl/base/origin.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/clean.h"
#include "ctl/definitions/inherit.h"
#include "ctl/file/apply.h"
#include "ctl/file/export.h"
#include "ctl/file/statement.h"
#include "ctl/guard/guard.h"
#include "openvswitch/dynamic-string.h"
#include "svec.h"
#include "util.h"

#define FILE_NAME "export"      /* In messages. */

static struct svec texts = SVEC_EMPTY_INITIALIZER;

void
rehearse_add(const char *text)
{
    svec_add(&texts, text);
}

static void
delete_table(struct ovsdb_idl *idl, const struct ovsdb_idl_table_class *table)
{
    const struct ovsdb_idl_row *next = ovsdb_idl_first_row(idl, table);

    while (next) {
        const struct ovsdb_idl_row *row = next;

        next = ovsdb_idl_next_row(row);
        ovsdb_idl_txn_delete(row);
    }
}

/* Deletes the definitions, and unless 'with_hosts' what hosts report. */
static void
empty(struct ovsdb_idl *idl, bool with_hosts)
{
    const struct pvrec_port *port;

    delete_table(idl, &pvrec_table_switch);
    delete_table(idl, &pvrec_table_port_group);
    delete_table(idl, &pvrec_table_uplink_definition);
    delete_table(idl, &pvrec_table_native_endpoint);
    PVREC_PORT_FOR_EACH_SAFE (port, idl) {
        if (!with_hosts || !port->created_by[0]) {
            pvrec_port_delete(port);
        }
    }
    if (!with_hosts) {
        delete_table(idl, &pvrec_table_host);
        delete_table(idl, &pvrec_table_port_binding);
        delete_table(idl, &pvrec_table_port_gid);
    }
}

/* Returns a malloc()ed sentence about the first line of 'text' that the export
 * of 'idl' has otherwise, or NULL. */
static char *
compare(const struct ovsdb_idl *idl, const char *text)
{
    struct ds again = DS_EMPTY_INITIALIZER;
    struct statements list;
    unsigned int line = 1;
    size_t start = 0;
    size_t i = 0;

    export_read(idl, NULL, &list);
    list.needs_keys = strstr(text, "\n" STATEMENTS_NEEDS_KEYS "\n");
    statements_format(&list, &again);
    statements_uninit(&list);
    for (; text[i] && text[i] == again.string[i]; i++) {
        if (text[i] == '\n') {
            start = i + 1;
            line++;
        }
    }

    const char *new = again.string + start + strspn(again.string + start, " ");
    char *problem = (text[i] == again.string[i] ? NULL : xasprintf(
        ORIGIN_FMT "\"apply\" would store this line as '%.*s'; if that is not "
        "meant, correct the database and export again", FILE_NAME, line,
        (int) strcspn(new, "\n"), new));

    ds_destroy(&again);
    return problem;
}

/* Returns a malloc()ed sentence about the refusal 'error'. */
static char *
describe_refusal(const char *error)
{
    return xasprintf("%s.  \"apply\" will refuse to restore this export: "
                     "correct the database and export again", error);
}

/* Returns NULL if 'text' restores, otherwise a malloc()ed sentence. */
static char *
rehearse(struct ovsdb_idl *idl, const char *text, bool with_hosts)
{
    struct ctl_context ctx = { .idl = idl, .txn = ovsdb_idl_txn_create(idl) };

    empty(idl, with_hosts);
    guard_begin_rehearsal(idl);
    apply_text(&ctx, FILE_NAME, text);
    if (!ctx.error) {
        clean_run(&ctx, true);
    }
    if (!ctx.error) {
        inherit_run(&ctx);
    }
    if (!ctx.error) {
        guard_end(&ctx, NULL, 0, NULL);
    }

    char *problem = (ctx.error ? describe_refusal(ctx.error)
                     : compare(idl, text));
    free(ctx.error);
    ovsdb_idl_txn_abort(ctx.txn);
    ovsdb_idl_txn_destroy(ctx.txn);
    return problem;
}

static bool
has_ports_by_hand(const struct ovsdb_idl *idl)
{
    const struct pvrec_port_binding *b;

    PVREC_PORT_BINDING_FOR_EACH (b, idl) {
        if (!smap_get(&b->options, "defined")) {
            return true;
        }
    }
    return false;
}

/* Warns of each text that does not restore.  A new cluster may be empty, or
 * its agents may have written the ports that were made by hand. */
void
rehearse_run(struct ovsdb_idl *idl)
{
    for (size_t i = 0; i < texts.n; i++) {
        char *problem = rehearse(idl, texts.names[i], false);

        if (!problem && has_ports_by_hand(idl)) {
            problem = rehearse(idl, texts.names[i], true);
        }
        if (problem) {
            ovs_error(0, "warning: %s", problem);
        }
        free(problem);
    }
    svec_clear(&texts);
}
