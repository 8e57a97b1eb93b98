/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/policy-merge.h"

#include <string.h>

#include "agent/cluster/claims.h"
#include "common/ovs-compat.h"
#include "common/setting.h"
#include "sset.h"
#include "svec.h"

/* Is 'value' [] or [""]? */
bool
policy_value_is_none(const struct json *value)
{
    return !json_array_size(value) || !json_string(json_array_at(value, 0))[0];
}

bool
policy_value_has(const struct json *value, const char *item)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        if (!strcmp(json_string(json_array_at(value, i)), item)) {
            return true;
        }
    }
    return false;
}

/* Does the list 'value' name all that it admits? */
static bool
is_explicit(const struct json *value)
{
    return !policy_value_is_none(value)
           && !policy_value_has(value, SETTING_EVERYBODY)
           && !policy_value_has(value, CLAIMS_ALL_HOSTS);
}

static void
read_items(const struct json *value, struct sset *items)
{
    sset_init(items);
    for (size_t i = 0; i < json_array_size(value); i++) {
        sset_add(items, json_string(json_array_at(value, i)));
    }
    sset_find_and_delete(items, SETTING_NOBODY);
}

/* Returns the merged list, which may be empty. */
static struct json *
merge_lists(const struct json *kept_list, const struct json *before_list,
            const struct json *now_list, const struct sset *deleted)
{
    struct svec merged = SVEC_EMPTY_INITIALIZER;
    struct json *value = json_array_create_empty();
    bool is_narrowed = policy_value_has(now_list, SETTING_NOBODY)
                       && sset_is_empty(deleted);
    struct sset kept, before, now;
    const char *item = NULL;

    read_items(kept_list, &kept);
    read_items(before_list, &before);
    read_items(now_list, &now);
    SSET_FOR_EACH (item, &now) {
        if (sset_contains(&kept, item) || !sset_contains(&before, item)) {
            svec_add(&merged, item);
        }
    }
    SSET_FOR_EACH (item, &before) {
        is_narrowed |= sset_contains(&kept, item) && !sset_contains(&now, item)
                       && !sset_contains(deleted, item);
    }
    SSET_FOR_EACH (item, &kept) {
        if (!is_narrowed && !sset_contains(&now, item)
            && !sset_contains(&before, item)) {
            svec_add(&merged, item);
        }
    }
    svec_sort(&merged);
    for (size_t i = 0; i < merged.n; i++) {
        json_array_add(value, json_string_create(merged.names[i]));
    }
    svec_destroy(&merged);
    sset_destroy(&kept);
    sset_destroy(&before);
    sset_destroy(&now);
    return value;
}

/* Returns the value that is in force in the place of 'kept', after that of the
 * database has gone from 'before' to 'now'.  The caller destroys it.
 * 'deleted' has the items that have left the list together with their ports.
 */
struct json *
policy_merge(struct policy_form form, const struct json *kept,
             const struct json *before, const struct json *now,
             const struct sset *deleted)
{
    bool is_new_row = !json_array_size(before) && policy_value_is_none(now);

    if (json_equal(before, now) || (is_new_row && !form.is_grant)) {
        return json_clone(kept);
    }
    if (!form.is_list || !is_explicit(kept) || !is_explicit(before)
        || !is_explicit(now)) {
        return json_clone(now);
    }

    struct json *merged = merge_lists(kept, before, now, deleted);
    if (json_array_size(merged)) {
        return merged;
    }
    json_destroy(merged);
    return form.may_be_nobody
           ? json_array_create_1(json_string_create(SETTING_NOBODY))
           : json_clone(now);
}
