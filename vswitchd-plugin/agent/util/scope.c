/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#include <config.h>

#include "agent/util/scope.h"

#include <stdlib.h>

#include "openvswitch/shash.h"
#include "util.h"

const struct scope scope_of_all
    = SCOPE_INITIALIZER((struct scope *) &scope_of_all, true);

/* Leaves 'scope' empty, and without memory. */
void
scope_uninit(struct scope *scope)
{
    sset_destroy(&scope->ports);
    sset_destroy(&scope->switches);
    sset_destroy(&scope->hosts);
    *scope = (struct scope) SCOPE_INITIALIZER(scope, false);
}

static void
add_names(struct sset *names, const struct sset *more)
{
    const char *name = NULL;

    SSET_FOR_EACH (name, more) {
        sset_add(names, name);
    }
}

void
scope_add(struct scope *scope, const struct scope *more)
{
    scope->all |= more->all;
    if (!scope->all) {
        add_names(&scope->ports, &more->ports);
        add_names(&scope->switches, &more->switches);
        add_names(&scope->hosts, &more->hosts);
    }
}

/* Adds 'from' to 'to', and empties it. */
void
scope_move(struct scope *to, struct scope *from)
{
    scope_add(to, from);
    scope_uninit(from);
}

/* Does nothing if 'item' is NULL. */
void
selection_add(struct selection *s, const void *item)
{
    if (!item) {
        return;
    }
    if (s->n == s->allocated) {
        s->items = (const void **) x2nrealloc((void *) s->items, &s->allocated,
                                              sizeof *s->items);
    }
    s->items[s->n++] = item;
}

void
selection_uninit(struct selection *s)
{
    free((void *) s->items);
}

/* Returns NULL after the last. */
void *
selection_next(struct selection *s)
{
    return s->next < s->n ? CONST_CAST(void *, s->items[s->next++]) : NULL;
}

/* Selects the nodes of 'table' with 'names', which is a set of 'scope'. */
struct selection
scope_select(const struct scope *scope, const struct sset *names,
             const struct shash *table)
{
    struct selection s = { .n = 0 };
    const struct shash_node *node = NULL;
    const char *name = NULL;

    if (scope->all) {
        SHASH_FOR_EACH (node, table) {
            selection_add(&s, node);
        }
    } else {
        SSET_FOR_EACH (name, names) {
            selection_add(&s, shash_find(table, name));
        }
    }
    return s;
}
