/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/policy-merge.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <CUnit/Basic.h>

#include "openvswitch/json.h"
#include "sset.h"
#include "support/cunit-run.h"
#include "util.h"

static const struct policy_form peers = { .is_list = true,
                                          .may_be_nobody = true };
static const struct policy_form hosts = { .is_list = true, .is_grant = true };
static const struct policy_form vlan = { .is_list = false };

/* 'text' has items with blanks between.  "-" is a row without a value. */
static struct json *
parse(const char *text)
{
    struct json *value = json_array_create_empty();
    char item[16];

    for (int n = 0; ovs_scan_len(text, &n, " %15s", item);) {
        json_array_add(value,
                       json_string_create(strcmp(item, "-") ? item : ""));
    }
    return value;
}

/* The port "gone" has been deleted. */
static bool
merges(struct policy_form form, const char *kept, const char *before,
       const char *now, const char *expected)
{
    struct json *in[] = { parse(kept), parse(before), parse(now),
                          parse(expected) };
    struct sset deleted = SSET_INITIALIZER(&deleted);

    if (strstr(before, "gone")) {
        sset_add(&deleted, "gone");
    }
    struct json *merged = policy_merge(form, in[0], in[1], in[2], &deleted);
    bool is_right = json_equal(merged, in[3]);

    sset_destroy(&deleted);
    json_destroy(merged);
    for (size_t i = 0; i < ARRAY_SIZE(in); i++) {
        json_destroy(in[i]);
    }
    return is_right;
}

static void
test_policy_merge_values(void)
{
    CU_ASSERT(merges(vlan, "20", "10", "10", "20"));
    CU_ASSERT(merges(vlan, "20", "", "", "20"));
    CU_ASSERT(merges(vlan, "20", "10", "30", "30"));
    CU_ASSERT(merges(vlan, "20", "-", "30", "30"));
    CU_ASSERT(merges(vlan, "20", "10", "-", "-"));
}

static void
test_policy_merge_rows(void)
{
    CU_ASSERT(merges(peers, "a", "", "-", "a"));
    CU_ASSERT(merges(hosts, "a", "", "-", "-"));
    CU_ASSERT(merges(hosts, "a", "-", "-", "a"));
    CU_ASSERT(merges(peers, "a", "-", "", ""));
    CU_ASSERT(merges(peers, "a", "a b", "", ""));
    CU_ASSERT(merges(peers, "a", "", "b", "b"));
}

static void
test_policy_merge_removed_items(void)
{
    CU_ASSERT(merges(peers, "a", "a b", "a b c", "a c"));
    CU_ASSERT(merges(peers, "a c", "a b c", "a b", "a"));
    CU_ASSERT(merges(peers, "a", "a b", "b", "nobody"));
    CU_ASSERT(merges(peers, "nobody", "a", "a b", "b"));
    CU_ASSERT(merges(peers, "a", "a b", "a", "a"));
    CU_ASSERT(merges(hosts, "a", "a b", "b", "b"));
}

static void
test_policy_merge_added_items(void)
{
    CU_ASSERT(merges(peers, "a b c", "a", "a b", "a b c"));
    CU_ASSERT(merges(peers, "a c", "a b", "a", "a c"));
    CU_ASSERT(merges(peers, "a b", "a", "c", "c"));
    CU_ASSERT(merges(peers, "a", "b", "nobody", "nobody"));
    CU_ASSERT(merges(peers, "a", "nobody", "b", "a b"));
    CU_ASSERT(merges(peers, "a b gone", "a gone", "a", "a b"));
    CU_ASSERT(merges(peers, "b gone", "gone", "nobody", "b"));
}

static void
test_policy_merge_wildcards(void)
{
    CU_ASSERT(merges(peers, "a", "everybody", "everybody", "a"));
    CU_ASSERT(merges(peers, "a", "a b", "everybody", "everybody"));
    CU_ASSERT(merges(peers, "everybody", "a", "a b", "a b"));
    CU_ASSERT(merges(hosts, "*", "a", "a b", "a b"));
}

int
main(void)
{
    CU_TestInfo tests[] = {
        { "values", test_policy_merge_values },
        { "rows", test_policy_merge_rows },
        { "removed_items", test_policy_merge_removed_items },
        { "added_items", test_policy_merge_added_items },
        { "wildcards", test_policy_merge_wildcards },
        CU_TEST_INFO_NULL,
    };
    CU_SuiteInfo suites[] = { { .pName = "policy-merge", .pTests = tests },
                              CU_SUITE_INFO_NULL };

    if (CU_initialize_registry() || CU_register_suites(suites)) {
        return 99;
    }
    return cunit_run();
}
