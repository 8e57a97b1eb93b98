/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/escape.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/ovs-compat.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "ovsdb-data.h"
#include "ovsdb-error.h"
#include "table.h"
#include "util.h"

/* Returns 's', escaped, for the caller to free; NULL for NULL. */
char *
escape_string(const char *s, enum text_mode mode)
{
    if (!s) {
        return NULL;
    }

    size_t length = text_escape(NULL, 0, s, mode);
    if (length == strlen(s)) {
        return xmemdup0(s, length);
    }

    char *escaped = xmalloc(length + 1);
    text_escape(escaped, length + 1, s, mode);
    return escaped;
}

/* As ds_put_format(), for at most one line: only a newline that ends 'format'
 * stays one. */
void
escape_format(struct ds *ds, const char *format, ...)
{
    bool ends_line = format[0] && format[strlen(format) - 1] == '\n';
    va_list args;

    va_start(args, format);
    char *raw = xvasprintf(format, args);
    va_end(args);
    raw[strlen(raw) - ends_line] = '\0';

    char *line = escape_string(raw, TEXT_LINE);
    ds_put_format(ds, "%s%s", line, ends_line ? "\n" : "");
    free(line);
    free(raw);
}

/* Returns 'json', which it takes, with each string value as one escaped line.
 * The recursion is as deep as 'json', which this program composed. */
struct json *
escape_json(struct json *json)  /* NOLINT(misc-no-recursion) */
{
    struct json *copy;

    if (json->type == JSON_STRING) {
        copy = json_string_create_nocopy(escape_string(json_string(json),
                                                       TEXT_LINE));
    } else if (json->type == JSON_ARRAY) {
        copy = json_array_create_empty();
        for (size_t i = 0; i < json_array_size(json); i++) {
            json_array_add(copy,
                           escape_json(json_clone(json_array_at(json, i))));
        }
    } else if (json->type == JSON_OBJECT) {
        const struct shash_node *node;

        copy = json_object_create();
        SHASH_FOR_EACH (node, json_object(json)) {
            json_object_put(copy, node->name,
                            escape_json(json_clone(node->data)));
        }
    } else {
        return json;
    }
    json_destroy(json);
    return copy;
}

/* Returns what table_print() would print for 'cell', malloc()ed. */
static char *
format_cell(const struct cell *cell, enum cell_format format)
{
    struct ds text = DS_EMPTY_INITIALIZER;
    struct ovsdb_datum datum;

    if (cell->text || !cell->json) {
        return xstrdup(cell->text ? cell->text : "");
    }
    if (format == CF_JSON || !cell->type) {
        return json_to_string(cell->json, JSSF_SORT);
    }

    struct ovsdb_error *error = ovsdb_datum_from_json(&datum, cell->type,
                                                      cell->json, NULL);
    if (error) {
        ovsdb_error_destroy(error);
        return json_to_string(cell->json, JSSF_SORT);
    }
    if (format == CF_STRING) {
        ovsdb_datum_to_string(&datum, cell->type, &text);
    } else {
        ovsdb_datum_to_bare(&datum, cell->type, &text);
    }
    ovsdb_datum_destroy(&datum, cell->type);
    return ds_steal_cstr(&text);
}

/* Returns true if a spreadsheet would evaluate the cell 's'. */
static bool
is_formula(const char *s)
{
    s += strspn(s, " ");
    return (s[0] == '-' ? s[1 + strspn(s + 1, "0123456789")] != '\0'
            : s[0] && strchr("=+@", s[0]));
}

static void
escape_cells(struct table *table, const struct table_style *style)
{
    for (size_t i = 0; i < table->n_rows * table->n_columns; i++) {
        struct cell *cell = &table->cells[i];
        char *raw = format_cell(cell, style->cell_format);
        char *text = escape_string(raw, TEXT_LINE);

        if (style->format == TF_TABLE && style->max_column_width > 0) {
            text_copy(text, text, (size_t) style->max_column_width + 1);
        }
        free(cell->text);
        cell->text = xasprintf("%s%s", style->format == TF_CSV
                               && is_formula(text) ? "'" : "", text);
        free(text);
        free(raw);
    }
}

/* As table_print(), with cells that are escaped, cut between characters, and
 * in CSV have an apostrophe before a formula.  Changes the cells. */
void
escape_print_table(struct table *table, const struct table_style *style)
{
    struct ds raw = DS_EMPTY_INITIALIZER;
    bool is_json = style->format == TF_JSON;

    if (!is_json) {
        escape_cells(table, style);
    }
    table_format(table, style, &raw);

    char *text = escape_string(ds_cstr(&raw),
                               is_json ? TEXT_JSON : TEXT_LINES);
    fputs(text, stdout);
    free(text);
    ds_destroy(&raw);
}
