/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef AGENT_UTIL_SCOPE_H
#define AGENT_UTIL_SCOPE_H 1

/* What a change concerns.
 * =======================
 *
 * Each stage between the databases and the ports takes a scope, forgets what
 * it knows of the names in it, and derives that again from the rows.  A stage
 * widens the scope by what depends on those names, and hands it on.  The first
 * pass has a scope of everything.  A name too many only costs time.
 *
 * A port's name stands for the ports and uplinks of that name on all switches.
 *
 * Thread-safety: one thread. */

#include <stddef.h>

#include "sset.h"

struct shash;

struct scope {
    bool all;                   /* Then the names do not count. */
    struct sset ports;
    struct sset switches;
    struct sset hosts;
};

#define SCOPE_INITIALIZER(SCOPE, ALL)                                   \
    { (ALL), SSET_INITIALIZER(&(SCOPE)->ports),                         \
      SSET_INITIALIZER(&(SCOPE)->switches), SSET_INITIALIZER(&(SCOPE)->hosts) }

extern const struct scope scope_of_all;

void scope_uninit(struct scope *);
void scope_add(struct scope *, const struct scope *more);
void scope_move(struct scope *to, struct scope *from);

static inline bool
scope_has_port(const struct scope *scope, const char *name)
{
    return scope->all || sset_contains(&scope->ports, name);
}

static inline bool
scope_has_switch(const struct scope *scope, const char *name)
{
    return scope->all || sset_contains(&scope->switches, name);
}

/* Pointers to what is in a scope.  All zeros is empty. */
struct selection {
    const void **items;
    size_t n, allocated;
    size_t next;
};

void selection_add(struct selection *, const void *item);
void selection_uninit(struct selection *);
void *selection_next(struct selection *);
struct selection scope_select(const struct scope *, const struct sset *names,
                              const struct shash *);

/* Consumes SELECTION.  The body may change what that was selected from. */
#define SELECTION_FOR_EACH(ITEM, SELECTION)                             \
    for (__attribute__((cleanup(selection_uninit)))                     \
         struct selection ITEM##_of = (SELECTION);                      \
         ((ITEM) = selection_next(&ITEM##_of));)

#endif /* agent/util/scope.h */
