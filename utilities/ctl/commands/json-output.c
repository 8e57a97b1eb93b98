/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/commands/json-output.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/escape.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/base/warnings.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/outcome.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "ovsdb-data.h"
#include "table.h"
#include "util.h"

/* The members of the object that "show" prints. */
static const struct section {
    const char *key;
    const char *command;        /* Fills the member's table. */
    const struct ctl_command_syntax *commands;  /* Has 'command'. */
} sections[] = {
    { "switches", "switch-list", pvctl_switch_commands },
    { "ports", "port-list", pvctl_switch_commands },
    { "native", "native-list", pvctl_switch_commands },
    { "hosts", "host-list", pvctl_host_commands },
    { "uplinks", "uplink-list", pvctl_host_commands },
    { "definitions", "definition-list", outcome_commands },
};

static struct json *
json_from_table(const struct table *table)
{
    struct ds text = DS_EMPTY_INITIALIZER;

    table_format(table, &pvctl_options.style, &text);

    struct json *json = json_from_string(ds_cstr(&text));
    ds_destroy(&text);
    return json;
}

/* Reads an atom as "get" prints it, and advances '*sp'.  The caller frees the
 * atom's text, which is stored in '*textp'. */
static struct json *
scan_atom(const char **sp, char **textp)
{
    const char *start = *sp;
    char *error = ovsdb_token_parse(sp, textp);

    if (error) {
        free(error);
        *sp = start + strlen(start);
        *textp = xstrdup(start);
        return json_string_create(start);
    }

    /* The parser takes a number or a Boolean only in an array. */
    char *array = xasprintf("[%s]", *textp);
    struct json *parsed = json_from_string(array);
    bool is_literal = parsed->type == JSON_ARRAY
                      && strcmp(*textp, "null") != 0;
    long long int n;
    struct json *json;

    if (*start == '"') {
        char *quoted = *textp;

        json_string_unescape(quoted + 1, strlen(quoted) - 2, textp);
        free(quoted);
        json = json_string_create(*textp);
    } else if (!is_literal) {
        json = json_string_create(*textp);
    } else if (str_to_llong(*textp, 10, &n)) {
        json = json_integer_create(n);
    } else {
        json = json_boolean_create(!strcmp(*textp, "true"));
    }
    json_destroy(parsed);
    free(array);
    return json;
}

/* Converts one line of "get" or "create": an atom, a set or a map. */
static struct json *
json_from_value(const char *s)
{
    bool is_map = *s == '{';
    char *text;

    if (!is_map && *s != '[') {
        struct json *atom = scan_atom(&s, &text);

        free(text);
        return atom;
    }

    struct json *json = is_map ? json_object_create()
                               : json_array_create_empty();
    for (s++; *s && !strchr("]}", *s); s += strspn(s, ", ")) {
        struct json *atom = scan_atom(&s, &text);

        if (is_map) {
            char *key = text;

            json_destroy(atom);
            s += *s == '=';
            json_object_put(json, key, scan_atom(&s, &text));
            free(key);
        } else {
            json_array_add(json, atom);
        }
        free(text);
    }
    return json;
}

/* Returns an array with what 'convert' makes of each line of 'text'. */
static struct json *
json_from_lines(const char *text, struct json *(*convert)(const char *))
{
    struct json *lines = json_array_create_empty();

    while (*text) {
        size_t n = strcspn(text, "\n");
        char *line = xmemdup0(text, n);

        json_array_add(lines, convert(line));
        free(line);
        text += n + (text[n] != '\0');
    }
    return lines;
}

/* Returns the result of 'c', or NULL if it is a command without one. */
static struct json *
json_from_command(struct ctl_command *c)
{
    const char *text = ds_cstr(&c->output);
    const char *name = c->syntax->name;

    if (c->table) {
        return json_from_table(c->table);
    }
    if (!text[0]) {
        return !strcmp(name, "get") && c->argc > 3 ? json_null_create() : NULL;
    }
    if (!strcmp(name, "get") || !strcmp(name, "create")) {
        const char *end = strchr(text, '\n');

        if (end && end[1]) {
            return json_from_lines(text, json_from_value);
        }
        ds_chomp(&c->output, '\n');
        return (c->output.length ? json_from_value(ds_cstr(&c->output))
                : json_null_create());
    }

    struct json *json = json_from_string(text);
    if (json->type != JSON_OBJECT) {
        json_destroy(json);
        json = json_object_create();
        json_object_put(json, "lines",
                        json_from_lines(text, json_string_create));
    }
    return json;
}

/* Returns what stands for no result: an object with the codes, if any. */
static struct json *
json_from_codes(void)
{
    const char **sorted = sset_sort(&warnings.codes);
    struct json *json = json_object_create();

    if (!sset_is_empty(&warnings.codes)) {
        struct json *codes = json_array_create_empty();

        for (size_t i = 0; sorted[i]; i++) {
            json_array_add(codes, json_string_create(sorted[i]));
        }
        json_object_put(json, "codes", codes);
    }
    free((void *) sorted);
    return json;
}

/* Prints and frees 'json'; NULL stands for no result.  It gets '*changed'
 * unless that is NULL. */
static void
print(struct json *json, const bool *changed)
{
    int flags = pvctl_options.oneline ? JSSF_SORT
                                      : pvctl_options.style.json_flags;

    if (!json) {
        json = json_from_codes();
    }
    if (changed && json->type == JSON_OBJECT) {
        json_object_put(json, "changed", json_boolean_create(*changed));
    }

    char *raw = json_to_string(json, flags);
    char *text = escape_string(raw, TEXT_JSON);
    puts(text);
    free(text);
    free(raw);
    json_destroy(json);
}

/* Prints the results of the 'n' 'commands'. */
void
json_output_print(struct ctl_command *commands, size_t n, bool has_changed)
{
    const bool *changed = ctl_might_write_to_db(commands, n) ? &has_changed
                                                             : NULL;
    bool printed = false;

    for (size_t i = 0; i < n; i++) {
        struct json *json = json_from_command(&commands[i]);

        if (json || pvctl_options.oneline) {
            /* A map's keys are the user's. */
            print(json, strcmp(commands[i].syntax->name, "get") != 0 ? changed
                                                                     : NULL);
            printed = true;
        }
    }
    if (!printed) {
        print(NULL, changed);
    }
}

/* Prints the 'code' of a refusal that ends the program, if JSON is wanted. */
void
json_output_refusal(const char *code)
{
    if (pvctl_wants_json()) {
        warnings_clear();
        sset_add(&warnings.codes, code);
        print(NULL, NULL);
    }
}

static const struct ctl_command_syntax *
section_syntax(const struct section *section)
{
    const struct ctl_command_syntax *syntax = section->commands;

    while (strcmp(syntax->name, section->command) != 0) {
        syntax++;
    }
    return syntax;
}

void
json_output_pre_show(struct ctl_context *ctx)
{
    if (!pvctl_wants_json()) {
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(sections); i++) {
        section_syntax(&sections[i])->prerequisites(ctx);
    }
}

/* Writes the JSON form of "show" to ctx->output. */
void
json_output_show(struct ctl_context *ctx)
{
    struct json *json = json_object_create();

    for (size_t i = 0; i < ARRAY_SIZE(sections) && !ctx->error; i++) {
        section_syntax(&sections[i])->run(ctx);
        if (ctx->table) {
            json_object_put(json, sections[i].key,
                            json_from_table(ctx->table));
            table_destroy(ctx->table);
            free(ctx->table);
            ctx->table = NULL;
        }
    }
    json_to_ds(json, JSSF_SORT, &ctx->output);
    json_destroy(json);
}
