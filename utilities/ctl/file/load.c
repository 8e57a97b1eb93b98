/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/file/load.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/value.h"
#include "ctl/base/origin.h"
#include "ctl/definitions/settings.h"
#include "ctl/file/export.h"
#include "ctl/file/statement.h"
#include "openvswitch/dynamic-string.h"
#include "util.h"

#define MAX_SIZE ((size_t) STATEMENTS_MAX_MIB << 20)

/* Returns 0, EFBIG or another positive errno. */
static int
read_all(int fd, struct ds *text)
{
    char chunk[65536];
    struct stat st;

    if (!fstat(fd, &st) && S_ISREG(st.st_mode)
        && (size_t) st.st_size > MAX_SIZE) {
        return EFBIG;
    }
    while (text->length <= MAX_SIZE) {
        ssize_t n = read(fd, chunk, sizeof chunk);

        if (n > 0) {
            ds_put_buffer(text, chunk, n);
        } else if (!n || errno != EINTR) {
            return n ? errno : 0;
        }
    }
    return EFBIG;
}

static char *
read_file(const char *file, struct ds *text)
{
    int fd = strcmp(file, "-") ? open(file, O_RDONLY | O_CLOEXEC)
                               : dup(STDIN_FILENO);
    int error = fd < 0 ? errno : read_all(fd, text);

    if (fd >= 0) {
        close(fd);
    }
    if (error == EFBIG) {
        return xasprintf("%s: too large, a file may have at most %d MiB; give "
                         "each switch a file of its own", file,
                         STATEMENTS_MAX_MIB);
    }
    return error ? xasprintf("%s: %s; name a file as \"export\" prints it",
                             file, ovs_strerror(error)) : NULL;
}

/* Returns the malloc()ed spelling that an export has for the key 'typed'. */
static char *
normalize_key(enum statement_kind kind, const char *typed)
{
    size_t n = strcspn(typed, ":") + 1;

    if (!strncasecmp(typed, STATEMENT_EXTERNAL_IDS, n)
        || !strncasecmp(typed, "external_ids:", n)) {
        return xasprintf(STATEMENT_EXTERNAL_IDS "%s", typed + n);
    }
    if (kind == STATEMENT_SWITCH && !strncasecmp(typed, STATEMENT_OPTIONS, n)
        && strncmp(typed + n, "pvrdma-", strlen("pvrdma-")) != 0) {
        return xasprintf(STATEMENT_OPTIONS "%s", typed + n);
    }
    return strchr(typed, '=') ? xstrdup(typed) : settings_normalize_key(typed);
}

static char *
normalize_keys(struct statement *s)
{
    struct smap typed = SMAP_INITIALIZER(&typed);
    const struct smap_node *node;
    char *error = NULL;

    hmap_swap(&typed.map, &s->settings.map);
    SMAP_FOR_EACH (node, &typed) {
        char *key = normalize_key(s->kind, node->key);

        if (!smap_add_once(&s->settings, key, node->value) && !error) {
            error = xasprintf("%s is given twice; give it once", key);
        }
        free(key);
    }
    smap_destroy(&typed);
    return error;
}

/* Address and VLAN say which native endpoint is meant. */
static char *
normalize_native(struct statement *s)
{
    char *address = export_address(s->name);
    uint16_t vlan = 0;
    char *must = value_parse_vlan(smap_get_def(&s->settings, "vlan", "0"),
                                  &vlan);
    char *error = must ? xasprintf("vlan %s", must) : NULL;

    free(s->name);
    s->name = address;
    smap_remove(&s->settings, "vlan");
    smap_add_format(&s->settings, "vlan", "%"PRIu16, vlan);
    free(must);
    return error;
}

/* Sorts 'list', and refuses duplicates.  Returns as statements_parse(). */
char *
load_sort(struct statements *list, unsigned int *linep)
{
    statements_sort(list);
    for (size_t i = 1; i < list->n; i++) {
        const struct statement *a = list->all[i - 1], *b = list->all[i];

        if (!statement_compare(a, b)) {
            *linep = MAX(a->line, b->line);
            return xasprintf("%s %s is defined twice, first in line %u; keep "
                             "one", statement_words[a->kind], a->name,
                             MIN(a->line, b->line));
        }
    }
    return NULL;
}

/* Normalizes and sorts 'list'.  Returns as statements_parse(). */
static char *
normalize(struct statements *list, unsigned int *linep)
{
    for (size_t i = 0; i < list->n; i++) {
        struct statement *s = list->all[i];
        char *error = normalize_keys(s);

        if (!error && s->kind == STATEMENT_NATIVE) {
            error = normalize_native(s);
        }
        if (error) {
            *linep = s->line;
            return error;
        }
    }
    return load_sort(list, linep);
}

/* Initializes 'list' with the statements in the 'size' bytes of 'text', with
 * the order and the keys of an export.  Returns NULL, or a malloc()ed sentence
 * about a mistake, which names 'file'. */
char *
load_text(const char *file, const char *text, size_t size,
          struct statements *list)
{
    unsigned int line = 0;

    statements_init(list);

    char *cause = statements_parse(list, text, size, &line);
    cause = cause ? cause : normalize(list, &line);

    char *error = cause ? xasprintf(ORIGIN_FMT "%s", file, line, cause) : NULL;
    free(cause);
    return error;
}

/* The same for 'file', or with "-" for the standard input. */
char *
load_file(const char *file, struct statements *list)
{
    struct ds text = DS_EMPTY_INITIALIZER;
    char *error = read_file(file, &text);

    if (error) {
        statements_init(list);
    } else {
        error = load_text(file, ds_cstr(&text), text.length, list);
    }
    ds_destroy(&text);
    return error;
}
