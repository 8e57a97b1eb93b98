/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_POLICY_MERGE_H
#define AGENT_CLUSTER_POLICY_MERGE_H 1

/* What a change of the database does to a rule that is kept.
 * ==========================================================
 *
 * A kept rule has a value in force, and another one in the database.  An
 * operator who changes the latter has decided, and the database's value takes
 * effect.  But pvrdma-ctl also changes a list by single items, as "port-del"
 * does, so two lists are merged: an item that only the backup has stays out
 * until it has left the database's list.  An item that only the kept list has
 * stays in until the operator takes another item away, other than by
 * deleting its port.
 *
 * A value is a JSON array of strings, sorted if it is a list.  [] says that
 * the database has no operator's row, and [""] that the row has no value.
 *
 * Place: agent/cluster/kept-policy.c.
 *
 * Thread-safety: pure functions. */

struct json;
struct sset;

struct policy_form {
    bool is_list;               /* Are the strings items? */
    bool may_be_nobody;         /* Can that list admit nothing? */
    bool is_grant;              /* Does a new row without a value end it? */
};

struct json *policy_merge(struct policy_form, const struct json *kept,
                          const struct json *before, const struct json *now,
                          const struct sset *deleted);

bool policy_value_is_none(const struct json *);
bool policy_value_has(const struct json *, const char *item);

#endif /* agent/cluster/policy-merge.h */
