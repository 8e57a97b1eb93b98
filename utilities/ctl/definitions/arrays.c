/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/definitions/arrays.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "common/array-names.h"
#include "common/value.h"
#include "ctl/base/origin.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/clean.h"
#include "sset.h"
#include "util.h"
#include "wire/disks.h"

#define NAME_CHARACTERS \
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_."
#define MAX_NAME_LENGTH 63

/* Returns false, with ctx->error set, if 'name' cannot be an array's. */
static bool
check_name(struct ctl_context *ctx, const char *name)
{
    char *gid = clean_gid(name);

    if (gid) {
        ctl_error(ctx, "%s is an address, and an array is declared by its "
                  "name; give it one (--may-exist native-add SWITCH %s "
                  "protocol=nvme name=NAME)", name, name);
    } else if (!name[0] || name[strspn(name, NAME_CHARACTERS)]
               || strlen(name) > MAX_NAME_LENGTH) {
        ctl_error(ctx, "\"%.80s\" cannot name an array: choose up to %d "
                  "letters, digits, '-', '_' and '.'", name, MAX_NAME_LENGTH);
    }
    free(gid);
    return !ctx->error;
}

/* Adds the items of the setting's 'value' to 'names'. */
void
arrays_parse(struct ctl_context *ctx, const char *value, struct sset *names)
{
    const char *word = NULL;
    struct sset words;

    sset_from_delimited_string(&words, value, VALUE_SEPARATORS);
    SSET_FOR_EACH (word, &words) {
        if (!ctx->error && check_name(ctx, word)) {
            sset_add(names, value_is_word(word, ARRAY_NAME_NONE)
                            ? ARRAY_NAME_NONE : word);
        }
    }
    sset_destroy(&words);
    if (!ctx->error
        && (sset_is_empty(names) || (sset_count(names) > 1
                                     && sset_contains(names,
                                                      ARRAY_NAME_NONE)))) {
        ctl_error(ctx, "arrays: give the names of arrays, or "
                  ARRAY_NAME_NONE " alone");
    }
}

/* Makes 'native' an address of the array 'name', or of none. */
void
arrays_name_native(struct ctl_context *ctx,
                   const struct pvrec_native_endpoint *native,
                   const char *name)
{
    char *trimmed = value_trim(name);

    if (!value_is_word(trimmed, ARRAY_NAME_NONE)) {
        if (check_name(ctx, trimmed)) {
            pvrec_native_endpoint_set_array(native, trimmed);
        }
    } else if (native->array) {
        pvrec_native_endpoint_set_array(native, NULL);
    }
    free(trimmed);
}

size_t
arrays_count_addresses(const char *switch_, const char *name)
{
    const struct pvrec_native_endpoint *native = NULL;
    struct sset gids = SSET_INITIALIZER(&gids);

    PVCTL_FOR_EACH_NATIVE_OF (native, switch_) {
        if (nullable_string_is_equal(native->array, name)) {
            sset_add(&gids, native->gid);
        }
    }

    size_t n = sset_count(&gids);
    sset_destroy(&gids);
    return n;
}

/* The check of a transaction. */

static size_t n_named;          /* Native endpoints, at its beginning. */

/* Counts the named endpoints; if 'unchanged', only those left alone. */
static size_t
count_named(const struct ovsdb_idl *idl, bool unchanged)
{
    const struct pvrec_native_endpoint *native = NULL;
    size_t n = 0;

    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, idl) {
        n += native->array
             && !(unchanged && pvctl_row_is_changed(&native->header_));
    }
    return n;
}

void
arrays_begin(const struct ovsdb_idl *idl)
{
    n_named = count_named(idl, false);
}

/* 'command' begins the names of the commands for that 'kind' of object. */
static void
check_declaration(struct ctl_context *ctx, const char *kind,
                  const char *command, const char *switch_, const char *name,
                  char *const arrays[], size_t n_arrays)
{
    size_t n_addresses = 0;

    for (size_t i = 0; i < n_arrays && !ctx->error; i++) {
        size_t n = arrays_count_addresses(switch_, arrays[i]);

        if (!n && strcmp(arrays[i], ARRAY_NAME_NONE) != 0) {
            ctl_error(ctx, "%s %s declares the array %s, which would have no "
                      "address in switch %s; give it one (native-add %s "
                      "ADDRESS protocol=nvme name=%s), or declare others "
                      "(%s-set %s %s arrays=...)", kind, name, arrays[i],
                      switch_, SHELL_WORD(switch_), SHELL_WORD(arrays[i]),
                      command, SHELL_WORD(switch_), SHELL_WORD(name));
        }
        n_addresses += n;
    }
    if (!ctx->error && n_addresses > DISKS_MAX_ADDRESSES) {
        ctl_error(ctx, "the arrays of %s %s would have %"PRIuSIZE" addresses, "
                  "and a guest can be told %d; give the further addresses "
                  "another name", kind, name, n_addresses,
                  DISKS_MAX_ADDRESSES);
    }
}

/* Checks the declarations that the transaction writes, and all if it changes
 * an array.  The IDL must have the tables of definitions. */
void
arrays_check(struct ctl_context *ctx)
{
    const struct pvrec_native_endpoint *native = NULL;
    const struct pvrec_port_group *group = NULL;
    const struct pvrec_port *port = NULL;
    bool all = count_named(ctx->idl, true) != n_named
               || count_named(ctx->idl, false) != n_named;

    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, ctx->idl) {
        if (!ctx->error && all && native->array && !native->protocol) {
            ctl_error(ctx, "the native endpoint %s has the name %s, but only "
                      "NVMe arrays have names; give protocol=nvme, or "
                      "name=" ARRAY_NAME_NONE, native->gid, native->array);
            origin_blame(ctx, &native->header_.uuid);
        }
    }
    PVREC_PORT_GROUP_FOR_EACH (group, ctx->idl) {
        if (!ctx->error
            && (all || pvctl_column_is_written(
                    &group->header_, &pvrec_port_group_col_arrays))) {
            check_declaration(ctx, "port group", "portgroup", group->switch_,
                              group->name, group->arrays, group->n_arrays);
            origin_blame(ctx, &group->header_.uuid);
        }
    }
    PVREC_PORT_FOR_EACH (port, ctx->idl) {
        if (!ctx->error && !port->created_by[0]
            && (all || pvctl_column_is_written(&port->header_,
                                               &pvrec_port_col_arrays))) {
            check_declaration(ctx, "port", "port", port->switch_, port->name,
                              port->arrays, port->n_arrays);
            origin_blame(ctx, &port->header_.uuid);
        }
    }
}
