/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The parser of definition files.  Its functions return NULL, or a malloc()ed
 * sentence about a mistake. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "ctl/file/statement.h"
#include "openvswitch/dynamic-string.h"
#include "unicode.h"
#include "util.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define BLANKS " \t"
#define FIRST_LINE "\"" STATEMENTS_FORMAT " " STATEMENTS_VERSION "\""

/* Of a name, in bytes.  Statements are sorted by their switches' names, so a
 * long one would cost time for each line. */
#define MAX_NAME_SIZE 1024

struct parser {
    struct statements *list;    /* What has been read. */
    bool has_version;           /* Was the first line seen? */
    const char *switch_;        /* Of the lines that follow, or NULL. */
    unsigned int line;          /* Its number. */
    const char *next;           /* The rest of the line. */

    /* The last word. */
    struct ds word;             /* All of it, or its KEY. */
    struct ds value;            /* Its VALUE. */
    bool is_setting;            /* Has it the form KEY=VALUE? */
};

/* Reads what follows a backslash. */
static char *
read_escape(struct parser *p, struct ds *out)
{
    bool ok = false;

    if (*p->next == '"' || *p->next == '\\') {
        ds_put_char(out, *p->next++);
        return NULL;
    }

    uintmax_t byte = *p->next == 'x' ? hexits_value(p->next + 1, 2, &ok) : 0;
    if (!ok || !byte) {
        return xstrdup("a backslash must begin \\\", \\\\ or \\x01 to \\xff");
    }
    ds_put_char(out, (char) byte);
    p->next += 3;
    return NULL;
}

/* Reads what follows the opening 'quote'. */
static char *
read_quoted(struct parser *p, char quote, struct ds *out)
{
    char *error = NULL;

    while (!error && *p->next) {
        char c = *p->next++;

        if (c == quote) {
            return NULL;
        }
        if (c == '\\' && quote == '"') {
            error = read_escape(p, out);
        } else {
            ds_put_char(out, c);
        }
    }
    return error ? error
           : xasprintf("a quotation is not closed; end it with %c", quote);
}

static char *
check_utf8(struct ds *text)
{
    char *error = utf8_validate(ds_cstr(text), NULL);
    bool valid = !error;

    free(error);
    return valid ? NULL : xstrdup("a word is not UTF-8; save the file so");
}

/* Skips blanks.  Returns true if a word follows. */
static bool
has_word(struct parser *p)
{
    p->next += strspn(p->next, BLANKS);
    return *p->next && *p->next != '#';
}

static char *
read_word(struct parser *p)
{
    struct ds *out = &p->word;
    char *error = NULL;

    ds_clear(&p->word);
    ds_clear(&p->value);
    while (!error && *p->next && !strchr(BLANKS, *p->next)) {
        const char *lookalike = statement_find_lookalike(p->next);
        char c = *p->next++;

        if (lookalike) {
            error = xasprintf("it has %s; type that place anew in a plain "
                              "editor", lookalike);
        } else if (c == '"' || c == '\'') {
            error = read_quoted(p, c, out);
        } else if (c == '=' && out == &p->word) {
            out = &p->value;
        } else if (c == '#' || c == '\\' || (unsigned char) c < ' ') {
            error = xasprintf("a word with '%c' needs quotation marks; a "
                              "comment follows a blank, and a statement takes "
                              "one line", c);
        } else {
            ds_put_char(out, c);
        }
    }
    p->is_setting = out == &p->value;
    error = error ? error : check_utf8(&p->word);
    return error ? error : check_utf8(&p->value);
}

static char *
read_name(struct parser *p, enum statement_kind kind)
{
    bool found = has_word(p);
    char *error = found ? read_word(p) : NULL;

    if (!error && (!found || p->is_setting)) {
        error = xasprintf("a name is missing; write \"%s %s\" before any "
                          "setting", statement_words[kind],
                          kind == STATEMENT_UPLINK ? "HOST NAME"
                          : kind == STATEMENT_NATIVE ? "ADDRESS" : "NAME");
    } else if (!error && p->word.length > MAX_NAME_SIZE) {
        error = xasprintf("a name may have at most %d bytes", MAX_NAME_SIZE);
    }
    return error;
}

static char *
read_settings(struct parser *p, struct statement *s)
{
    while (has_word(p)) {
        char *error = read_word(p);
        const char *key = ds_cstr(&p->word);

        if (error) {
            return error;
        }
        if (s->kind == STATEMENT_HOST) {
            return xasprintf("\"%.80s\": a host has no settings; give each "
                             "host a line of its own", key);
        }
        if (!p->is_setting || !key[0]) {
            return xasprintf("\"%.80s\": a setting has the form KEY=VALUE; "
                             "remove the blanks in it, or put the value in "
                             "quotation marks", key);
        }
        if (!smap_add_once(&s->settings, key, ds_cstr(&p->value))) {
            return xasprintf("%.80s is given twice; give it once", key);
        }
    }
    return NULL;
}

static char *
read_statement(struct parser *p, enum statement_kind kind)
{
    if (kind != STATEMENT_SWITCH && !p->switch_) {
        return xasprintf("this %s belongs to no switch; put \"switch NAME\" "
                         "before it", statement_words[kind]);
    }
    if (p->list->n >= STATEMENTS_MAX) {
        return xasprintf("a file may have at most %d statements; give each "
                         "switch a file of its own", STATEMENTS_MAX);
    }

    char *error = read_name(p, kind);
    char *host = NULL;
    if (!error && kind == STATEMENT_UPLINK) {
        host = xstrdup(ds_cstr(&p->word));
        error = read_name(p, kind);
    }
    if (error) {
        free(host);
        return error;
    }

    const char *name = ds_cstr(&p->word);
    struct statement *s = statements_add(
        p->list, kind, kind == STATEMENT_SWITCH ? name : p->switch_, name);
    s->host = host;
    s->line = p->line;
    p->switch_ = s->switch_;
    return read_settings(p, s);
}

/* The line may come again, so that files can be joined. */
static char *
read_version(struct parser *p)
{
    char *error = has_word(p) ? read_word(p) : NULL;

    if (!error && (strcmp(ds_cstr(&p->word), STATEMENTS_VERSION) != 0
                   || p->is_setting || has_word(p))) {
        error = xstrdup("this pvrdma-ctl reads only the format version "
                        FIRST_LINE "; use the one that exported the file");
    }
    p->has_version = true;
    p->switch_ = NULL;
    return error;
}

static char *
read_line(struct parser *p)
{
    int kind = STATEMENT_GROUP;

    if (!strncmp(p->next, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK))) {
        p->next += strlen(BYTE_ORDER_MARK);
    }
    if (!has_word(p)) {
        p->list->needs_keys |= !strncmp(p->next, STATEMENTS_NEEDS_KEYS,
                                        strlen(STATEMENTS_NEEDS_KEYS));
        return NULL;
    }

    char *error = read_word(p);
    const char *word = p->is_setting ? "" : ds_cstr(&p->word);
    if (error) {
        return error;
    }
    if (value_is_word(word, STATEMENTS_FORMAT)) {
        return read_version(p);
    }
    if (!p->has_version) {
        return xstrdup("the format version is missing; begin the file with "
                       FIRST_LINE ", as \"export\" does");
    }

    char *must = (value_is_word(word, "port-group") ? NULL
                  : value_parse_word(word, statement_words, &kind));
    if (must) {
        error = xasprintf("the first word %s, not \"%.80s\"", must,
                          ds_cstr(&p->word));
        free(must);
        return error;
    }
    return read_statement(p, kind);
}

/* Appends the statements in the 'size' bytes of 'text' to 'list'.  Returns
 * NULL, or a malloc()ed sentence about the first mistake, which is in line
 * '*linep'. */
char *
statements_parse(struct statements *list, const char *text, size_t size,
                 unsigned int *linep)
{
    struct parser p = { .list = list, .word = DS_EMPTY_INITIALIZER,
                        .value = DS_EMPTY_INITIALIZER };
    char *copy = xmemdup0(text, size);
    char *error = NULL;

    for (char *line = copy; !error && line < copy + size;) {
        char *end = line + strcspn(line, "\r\n");

        p.line++;
        p.next = line;
        if (!*end && end < copy + size) {
            error = xstrdup("it has a null byte, as UTF-16 or a damaged file "
                            "does; save the file as UTF-8");
        } else {
            line = end + (end[0] == '\r' && end[1] == '\n' ? 2 : 1);
            *end = '\0';
            error = read_line(&p);
        }
    }
    if (!error && !p.has_version) {
        error = xstrdup("the file is empty; \"export\" prints one that begins "
                        "with " FIRST_LINE);
    }
    *linep = MAX(p.line, 1);
    ds_destroy(&p.word);
    ds_destroy(&p.value);
    free(copy);
    return error;
}
