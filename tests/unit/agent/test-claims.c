/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/claims.h"
#include "test-agent.h"

#include <string.h>

#include "util.h"

/* Three bindings: host, when, dead, drained, unfit, first, idle; who is
 * requested; who holds. */
static const struct {
    struct claim claims[3];
    const char *requested;
    const char *holder;
} rows[] = {
    /* The earliest, and among equals the first by name. */
    { { { "b", 2, 0, 0, 0 }, { "a", 3, 0, 0, 0 }, { "c", 1, 0, 0, 0 } },
      NULL, "c" },
    { { { "b", 1, 0, 0, 0 }, { "a", 1, 0, 0, 0 }, { "c", 1, 0, 0, 0 } },
      NULL, "a" },
    /* Who is requested, if it can. */
    { { { "b", 2, 0, 0, 0 }, { "a", 3, 0, 0, 0 }, { "c", 1, 0, 0, 0 } },
      "a", "a" },
    { { { "b", 2, 0, 0, 0 }, { "a", 3, 1, 0, 0 }, { "c", 1, 0, 0, 0 } },
      "a", "c" },
    { { { "b", 2, 0, 0, 0 }, { "a", 3, 0, 1, 0 }, { "c", 1, 0, 0, 0 } },
      "a", "c" },
    { { { "b", 2, 0, 0, 0 }, { "a", 3, 0, 0, 0 }, { "c", 1, 0, 0, 0 } },
      "x", "c" },
    /* A dead host's port goes to a live one that has it, a drained host's
     * too; a drained host is better than a dead one. */
    { { { "b", 2, 0, 0, 0 }, { "a", 1, 1, 0, 0 }, { "c", 3, 0, 0, 0 } },
      NULL, "b" },
    { { { "b", 2, 0, 0, 0 }, { "a", 1, 0, 1, 0 }, { "c", 3, 0, 0, 0 } },
      NULL, "b" },
    { { { "b", 2, 1, 0, 0 }, { "a", 9, 0, 1, 0 }, { "c", 3, 1, 0, 0 } },
      NULL, "a" },
    { { { "b", 2, 1, 0, 0 }, { "a", 9, 1, 0, 0 }, { "c", 3, 1, 1, 0 } },
      NULL, "b" },
    /* One that is not what the port is to be does not count, whatever else;
     * if none is, nobody has it. */
    { { { "b", 1, 0, 0, 1 }, { "a", 3, 0, 0, 0 }, { "c", 2, 0, 0, 1 } },
      NULL, "a" },
    { { { "b", 1, 0, 0, 1 }, { "a", 3, 1, 0, 0 }, { "c", 2, 0, 0, 1 } },
      "b", "a" },
    { { { "b", 1, 0, 0, 1 }, { "a", 3, 0, 0, 1 }, { "c", 2, 0, 0, 1 } },
      "b", NULL },
    /* Who was the first, whatever time another one writes; unless somebody
     * else is requested, or it is dead, drained or unfit. */
    { { { "b", 9, 0, 0, 0, 1 }, { "a", 1, 0, 0, 0 }, { "c", 2, 0, 0, 0 } },
      NULL, "b" },
    { { { "b", 9, 0, 0, 0, 1 }, { "a", 1, 0, 0, 0 }, { "c", 2, 0, 0, 0 } },
      "c", "c" },
    { { { "b", 9, 1, 0, 0, 1 }, { "a", 1, 0, 0, 0 }, { "c", 2, 0, 0, 0 } },
      NULL, "a" },
    { { { "b", 9, 0, 1, 0, 1 }, { "a", 1, 0, 0, 0 }, { "c", 2, 0, 0, 0 } },
      NULL, "a" },
    { { { "b", 9, 0, 0, 1, 1 }, { "a", 1, 0, 0, 0 }, { "c", 2, 0, 0, 0 } },
      NULL, "a" },
    /* Whose port is down anyway stands back, but not behind the dead. */
    { { { "b", 1, 0, 0, 0, 1, 1 }, { "a", 2, 1, 0, 0 }, { "c", 3, 0, 1, 0 } },
      NULL, "c" },
    { { { "b", 1, 0, 0, 0, 0, 1 }, { "a", 2, 1, 0, 0, 1 }, { "c", 3, 1 } },
      NULL, "b" },
};

static void
test_claims_table(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        /* The order of the rows must not matter. */
        for (int shift = 0; shift < 3; shift++) {
            struct claim turned[3];

            for (int j = 0; j < 3; j++) {
                turned[j] = rows[i].claims[(j + shift) % 3];
            }
            const struct claim *holder
                = claims_get_holder(turned, 3, rows[i].requested);
            CU_ASSERT_EQUAL(!holder, !rows[i].holder);
            if (holder && rows[i].holder) {
                CU_ASSERT_STRING_EQUAL(holder->host, rows[i].holder);
            }
        }
    }
    CU_ASSERT_PTR_NULL(claims_get_holder(NULL, 0, NULL));
}

/* However an operator writes a GID, there is one form to compare. */
static void
test_claims_gids(void)
{
    static const char *const forms[][2] = {
        { "10.0.0.1", "::ffff:10.0.0.1" },
        { "::FFFF:10.0.0.1", "::ffff:10.0.0.1" },
        { "FE80:0:0:0::1", "fe80::1" },
        { "nonsense", "nonsense" },
        { "", "" },
    };
    char gid[CLAIMS_GID_SIZE], s[256];

    for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
        CU_ASSERT_STRING_EQUAL(claims_format_gid(forms[i][0], gid),
                               forms[i][1]);
    }
    memset(s, 'a', sizeof s - 1);
    s[sizeof s - 1] = '\0';
    CU_ASSERT_EQUAL(strlen(claims_format_gid(s, gid)), CLAIMS_GID_SIZE - 1);
}

CU_TestInfo claims_tests[] = {
    { "table", test_claims_table },
    { "gids", test_claims_gids },
    CU_TEST_INFO_NULL,
};
