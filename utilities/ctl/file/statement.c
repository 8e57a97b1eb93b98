/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/file/statement.h"

#include <stdlib.h>
#include <string.h>

#include "common/escape.h"
#include "openvswitch/dynamic-string.h"
#include "util.h"

const char *const statement_words[N_STATEMENT_KINDS + 1] = {
    [STATEMENT_SWITCH] = "switch",      [STATEMENT_HOST] = "host",
    [STATEMENT_UPLINK] = "uplink",      [STATEMENT_NATIVE] = "native",
    [STATEMENT_GROUP] = "portgroup",    [STATEMENT_PORT] = "port",
};

void
statements_init(struct statements *list)
{
    *list = (struct statements) { .all = NULL };
    sset_init(&list->switches);
}

void
statements_uninit(struct statements *list)
{
    for (size_t i = 0; i < list->n; i++) {
        free(list->all[i]->host);
        free(list->all[i]->name);
        smap_destroy(&list->all[i]->settings);
        free(list->all[i]);
    }
    free((void *) list->all);
    sset_destroy(&list->switches);
}

/* Appends and returns a statement without settings. */
struct statement *
statements_add(struct statements *list, enum statement_kind kind,
               const char *switch_, const char *name)
{
    struct statement *s = xzalloc(sizeof *s);

    sset_add(&list->switches, switch_);
    s->kind = kind;
    s->switch_ = sset_find(&list->switches, switch_)->name;
    s->name = xstrdup(name);
    smap_init(&s->settings);
    if (list->n == list->allocated) {
        list->all = (struct statement **) x2nrealloc(
            (void *) list->all, &list->allocated, sizeof(void *));
    }
    list->all[list->n++] = s;
    return s;
}

/* Gives the order of a file.  Returns 0 if both are about one object. */
int
statement_compare(const struct statement *a, const struct statement *b)
{
    int order = strcmp(a->switch_, b->switch_);

    if (!order) {
        order = (int) a->kind - (int) b->kind;
    }
    if (!order && a->kind == STATEMENT_UPLINK) {
        order = strcmp(a->host, b->host);
    }
    if (!order) {
        order = strcmp(a->name, b->name);
    }
    if (!order && a->kind == STATEMENT_NATIVE) {
        order = strcmp(smap_get_def(&a->settings, "vlan", ""),
                       smap_get_def(&b->settings, "vlan", ""));
    }
    return order;
}

static int
compare_pointers(const void *a, const void *b)
{
    return statement_compare(*(const struct statement *const *) a,
                             *(const struct statement *const *) b);
}

void
statements_sort(struct statements *list)
{
    if (list->n) {
        qsort((void *) list->all, list->n, sizeof(void *), compare_pointers);
    }
}

/* Returns the statement of the sorted 'list' that is about the same object as
 * 's', or NULL. */
const struct statement *
statements_find(const struct statements *list, const struct statement *s)
{
    const void *found = (list->n ? bsearch((const void *) &s,
                                           (const void *) list->all, list->n,
                                           sizeof(void *), compare_pointers)
                         : NULL);

    return found ? *(const struct statement *const *) found : NULL;
}

/* Word processors and web pages put in characters that look like the syntax.
 * Returns words for the one that 's' begins with, or NULL. */
const char *
statement_find_lookalike(const char *s)
{
    static const char *const lookalikes[][2] = {
        { "\xc2\xa0", "a no-break space" },
        { "\xe2\x80\x8b", "a zero-width space" },
        { "\xef\xbb\xbf", "a byte-order mark" },
        { "\xe2\x80\x98", "a curved quotation mark" },
        { "\xe2\x80\x99", "a curved quotation mark" },
        { "\xe2\x80\x9c", "a curved quotation mark" },
        { "\xe2\x80\x9d", "a curved quotation mark" },
    };

    for (size_t i = 0; *s & 0x80 && i < ARRAY_SIZE(lookalikes); i++) {
        if (!strncmp(s, lookalikes[i][0], strlen(lookalikes[i][0]))) {
            return lookalikes[i][1];
        }
    }
    return NULL;
}

/* Appends 's', in quotation marks if it needs them. */
static void
put_word(struct ds *out, const char *s)
{
    struct ds raw = DS_EMPTY_INITIALIZER;
    bool quote = !s[0];

    for (const char *p = s; *p; p++) {
        if (*p == '"' || *p == '\\') {
            ds_put_char(&raw, '\\');
        }
        ds_put_char(&raw, *p);
        quote = quote || statement_find_lookalike(p);
    }

    char *text = escape_string(ds_cstr(&raw), TEXT_LINE);
    ds_put_format(out, quote || strpbrk(text, " #=\\'") ? "\"%s\"" : "%s",
                  text);
    free(text);
    ds_destroy(&raw);
}

/* The settings that say most stand first, and other systems' last. */
static size_t
rank_key(const char *key)
{
    static const char *const first[] = { "portgroup", "host", "vlan", "ip" };

    for (size_t i = 0; i < ARRAY_SIZE(first); i++) {
        if (!strcmp(key, first[i])) {
            return i;
        }
    }
    return ARRAY_SIZE(first) + (strchr(key, ':') != NULL);
}

static int
compare_settings(const void *a_, const void *b_)
{
    const char *a = (*(const struct smap_node *const *) a_)->key;
    const char *b = (*(const struct smap_node *const *) b_)->key;
    int order = (int) rank_key(a) - (int) rank_key(b);

    return order ? order : strcmp(a, b);
}

/* Appends the line of 's'. */
void
statement_format(const struct statement *s, struct ds *out)
{
    const struct smap_node **settings = smap_sort(&s->settings);
    size_t n = smap_count(&s->settings);

    ds_put_format(out, "%s%s ", s->kind == STATEMENT_SWITCH ? "" : "    ",
                  statement_words[s->kind]);
    if (s->host) {
        put_word(out, s->host);
        ds_put_char(out, ' ');
    }
    put_word(out, s->name);
    if (n) {
        qsort((void *) settings, n, sizeof(void *), compare_settings);
    }
    for (size_t i = 0; i < n; i++) {
        ds_put_char(out, ' ');
        put_word(out, settings[i]->key);
        ds_put_char(out, '=');
        put_word(out, settings[i]->value);
    }
    ds_put_char(out, '\n');
    free((void *) settings);
}

/* Appends a whole file. */
void
statements_format(const struct statements *list, struct ds *out)
{
    ds_put_cstr(out, STATEMENTS_FORMAT " " STATEMENTS_VERSION "\n");
    if (list->needs_keys) {
        ds_put_cstr(out, STATEMENTS_NEEDS_KEYS "\n");
    }
    for (size_t i = 0; i < list->n; i++) {
        if (list->all[i]->kind == STATEMENT_SWITCH) {
            ds_put_char(out, '\n');
        }
        statement_format(list->all[i], out);
    }
}
