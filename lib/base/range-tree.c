/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/range-tree.h"

#include <stddef.h>

/* NOLINTBEGIN(misc-no-recursion): the depth is logarithmic. */

static uint64_t
priority(const struct range_node *node)
{
    uint64_t hash = (uintptr_t) node * UINT64_C(0x9e3779b97f4a7c15);

    return (hash ^ hash >> 32) * UINT64_C(0x9e3779b97f4a7c15);
}

/* Returns the index of the child of 'parent' under which 'node' belongs. */
static bool
side_of(const struct range_node *parent, const struct range_node *node)
{
    return node->start != parent->start ? node->start > parent->start
           : (uintptr_t) node > (uintptr_t) parent;
}

/* Recomputes 'max_end' of 'node', and returns 'node'. */
static struct range_node *
refresh(struct range_node *node)
{
    node->max_end = node->end;
    for (int i = 0; i < 2; i++) {
        if (node->child[i] && node->child[i]->max_end > node->max_end) {
            node->max_end = node->child[i]->max_end;
        }
    }
    return node;
}

/* Returns the new root. */
static struct range_node *
insert(struct range_node *root, struct range_node *node)
{
    if (!root) {
        node->child[0] = node->child[1] = NULL;
        return refresh(node);
    }
    bool side = side_of(root, node);
    struct range_node *child = insert(root->child[side], node);

    if (priority(child) <= priority(root)) {
        root->child[side] = child;
        return refresh(root);
    }
    root->child[side] = child->child[!side];
    child->child[!side] = refresh(root);
    return refresh(child);
}

/* Returns one tree of 'low' and 'high', whose nodes all follow those of
 * 'low'. */
static struct range_node *
join(struct range_node *low, struct range_node *high)
{
    if (!low || !high) {
        return low ? low : high;
    }
    if (priority(low) > priority(high)) {
        low->child[1] = join(low->child[1], high);
        return refresh(low);
    }
    high->child[0] = join(low, high->child[0]);
    return refresh(high);
}

/* Returns the new root. */
static struct range_node *
take_out(struct range_node *root, const struct range_node *node)
{
    if (root == node) {
        return join(root->child[0], root->child[1]);
    }
    bool side = side_of(root, node);

    root->child[side] = take_out(root->child[side], node);
    return refresh(root);
}

static struct range_node *
visit(struct range_node *node, uintptr_t start, uintptr_t end,
      range_visitor *visitor, void *aux)
{
    for (; node && node->max_end > start; node = node->child[1]) {
        struct range_node *found = visit(node->child[0], start, end, visitor,
                                         aux);
        if (found || node->start >= end) {
            return found;
        }
        if (node->end > start && (!visitor || visitor(node, aux))) {
            return node;
        }
    }
    return NULL;
}

/* NOLINTEND(misc-no-recursion) */

void
range_tree_insert(struct range_tree *tree, struct range_node *node)
{
    tree->root = insert(tree->root, node);
}

/* 'node' must be in 'tree'. */
void
range_tree_remove(struct range_tree *tree, struct range_node *node)
{
    tree->root = take_out(tree->root, node);
}

/* Calls 'visitor' for each node that overlaps ['start', 'end'), by ascending
 * 'start'.  The visitor must not change the tree.  Returns the node at which
 * it ended the visit, or NULL.  Without a visitor, returns the first node. */
struct range_node *
range_tree_visit(const struct range_tree *tree, uintptr_t start, uintptr_t end,
                 range_visitor *visitor, void *aux)
{
    return visit(tree->root, start, end, visitor, aux);
}
