/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_RANGE_TREE_H
#define BASE_RANGE_TREE_H 1

/* A set of address ranges, which may overlap.
 * ===========================================
 *
 * The caller embeds the nodes, so no operation allocates.  That matters to
 * watch.c, whose lock the allocator can wait for.  The tree is a treap whose
 * priorities are hashes of the nodes' addresses.
 *
 * Thread-safety: the caller serializes all calls on a tree. */

#include <stdint.h>

struct range_node {
    /* The caller's; immutable while the node is in a tree. */
    uintptr_t start;            /* First byte. */
    uintptr_t end;              /* One past the last byte. */

    /* The tree's. */
    uintptr_t max_end;          /* The largest 'end' in this subtree. */
    struct range_node *child[2];        /* Lower and higher nodes. */
};

/* All zeros is an empty tree. */
struct range_tree {
    struct range_node *root;
};

/* Returns true to end the visit at 'node'. */
typedef bool range_visitor(struct range_node *node, void *aux);

void range_tree_insert(struct range_tree *tree, struct range_node *node);
void range_tree_remove(struct range_tree *tree, struct range_node *node);
struct range_node *range_tree_visit(const struct range_tree *tree,
                                    uintptr_t start, uintptr_t end,
                                    range_visitor *visitor, void *aux);

#endif /* lib/base/range-tree.h */
