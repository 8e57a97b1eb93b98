/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_LIST_H
#define BASE_LIST_H 1

/* A doubly linked list whose nodes live inside their elements.
 * ============================================================
 *
 * An empty list, and a node in no list, points at itself. */

#include <stdbool.h>
#include <stddef.h>

struct list {
    struct list *prev, *next;
};

#define LIST_ELEMENT(NODE, TYPE, MEMBER) \
    ((TYPE *) (void *) ((char *) (NODE) - offsetof(TYPE, MEMBER)))

/* Returns the element that has 'node' at 'offset', or NULL at the end of
 * 'list'. */
static inline void *
list_element(const struct list *list, struct list *node, size_t offset)
{
    return node == list ? NULL : (char *) node - offset;
}

/* Declares VAR and runs it over LIST, whose elements are of TYPE and linked by
 * MEMBER.  The body must not remove VAR and go on. */
#define LIST_FOR_EACH(TYPE, VAR, MEMBER, LIST)                               \
    for (__typeof__(TYPE) *VAR                                               \
         = list_element(LIST, (LIST)->next, offsetof(TYPE, MEMBER)); VAR;    \
         VAR = list_element(LIST, VAR->MEMBER.next, offsetof(TYPE, MEMBER)))

/* As LIST_FOR_EACH, but the body may remove VAR. */
#define LIST_FOR_EACH_SAFE(TYPE, VAR, MEMBER, LIST)                          \
    for (__typeof__(TYPE) *VAR##_next, *VAR                                  \
         = list_element(LIST, (LIST)->next, offsetof(TYPE, MEMBER));         \
         VAR && (VAR##_next = list_element(LIST, VAR->MEMBER.next,           \
                                           offsetof(TYPE, MEMBER)), true);   \
         VAR = VAR##_next)

static inline void
list_init(struct list *list)
{
    list->prev = list->next = list;
}

static inline bool
list_is_empty(const struct list *list)
{
    return list->next == list;
}

static inline void
list_push_back(struct list *list, struct list *node)
{
    node->prev = list->prev;
    node->next = list;
    list->prev->next = node;
    list->prev = node;
}

/* Takes 'node' out of its list, if it is in one. */
static inline void
list_remove(struct list *node)
{
    node->prev->next = node->next;
    node->next->prev = node->prev;
    list_init(node);
}

static inline void *
list_pop(struct list *list, size_t offset)
{
    void *element = list_element(list, list->next, offset);

    list_remove(list->next);    /* No-op for an empty list. */
    return element;
}

/* As LIST_FOR_EACH, but removes each element before the body sees it. */
#define LIST_FOR_EACH_POP(TYPE, VAR, MEMBER, LIST) \
    for (__typeof__(TYPE) *VAR;                    \
         (VAR = list_pop(LIST, offsetof(TYPE, MEMBER)));)

#endif /* lib/base/list.h */
