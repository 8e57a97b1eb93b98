/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_FILE_STATEMENT_H
#define CTL_FILE_STATEMENT_H 1

/* The lines of a definition file.
 * ===============================
 *
 *     pvrdma-definition 1
 *
 *     switch dvs0 path=tcp
 *         host h1
 *         portgroup storage vlan=20
 *         port vm1 portgroup=storage host=h1 ip=10.0.20.1
 *
 * pvrdma-ctl(8) has the syntax.  statement.c writes it and parse.c reads it;
 * neither knows what a setting means.
 *
 * Place: export.c makes statements of rows, and apply.c rows of statements.
 *
 * Thread-safety: no state.
 *
 * Trust: statements_parse() takes any bytes.  Its strings are UTF-8. */

#include <stddef.h>

#include "smap.h"
#include "sset.h"

struct ds;

#define STATEMENTS_FORMAT "pvrdma-definition"
#define STATEMENTS_VERSION "1"

/* A line that marks the export of a cluster with keys.  It is a comment to
 * releases before 0.8.0. */
#define STATEMENTS_NEEDS_KEYS "#pvrdma-needs-keys"

/* The limits of a file. */
#define STATEMENTS_MAX_MIB 64
#define STATEMENTS_MAX 500000

/* Prefixes of keys whose rest is a key of that column, letter for letter. */
#define STATEMENT_EXTERNAL_IDS "external-ids:"
#define STATEMENT_OPTIONS "options:"

/* A port's id (common/definition.h), in a spelling that every release reads.
 */
#define STATEMENT_ID STATEMENT_EXTERNAL_IDS DEFINITION_ID_KEY
#define STATEMENT_DOMAIN STATEMENT_EXTERNAL_IDS DEFINITION_DOMAIN

/* In the order of a file. */
enum statement_kind {
    STATEMENT_SWITCH,
    STATEMENT_HOST,
    STATEMENT_UPLINK,
    STATEMENT_NATIVE,
    STATEMENT_GROUP,
    STATEMENT_PORT,
    N_STATEMENT_KINDS
};

/* The word for each kind, and then NULL. */
extern const char *const statement_words[N_STATEMENT_KINDS + 1];

struct statement {
    enum statement_kind kind;
    const char *switch_;        /* Owned by the list. */
    char *host;                 /* Of an uplink, otherwise NULL. */
    char *name;                 /* Of a native endpoint: its address. */
    struct smap settings;       /* The words KEY=VALUE. */

    unsigned int line;          /* In the file that it was read from, or 0. */
    const void *row;            /* The record that it was made of, or NULL. */
};

struct statements {
    struct statement **all;
    size_t n, allocated;        /* Of 'all'. */
    struct sset switches;       /* The names of their switches. */
    bool needs_keys;            /* The file has STATEMENTS_NEEDS_KEYS. */
};

void statements_init(struct statements *);
void statements_uninit(struct statements *);
struct statement *statements_add(struct statements *, enum statement_kind,
                                 const char *switch_, const char *name);
void statements_sort(struct statements *);
const struct statement *statements_find(const struct statements *,
                                        const struct statement *);
void statements_format(const struct statements *, struct ds *);
char *statements_parse(struct statements *, const char *text, size_t size,
                       unsigned int *linep);

int statement_compare(const struct statement *, const struct statement *);
void statement_format(const struct statement *, struct ds *);
const char *statement_find_lookalike(const char *);

#endif /* ctl/file/statement.h */
