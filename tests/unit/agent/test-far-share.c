/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/far-share.h"

#include "test-agent.h"

#define MAX 100

static unsigned int
take_all(struct far_share *share, const char *host)
{
    unsigned int n = 0;

    while (far_share_take(share, host, MAX)) {
        n++;
    }
    return n;
}

static void
test_far_share_leaves_room(void)
{
    struct far_share share = FAR_SHARE_INITIALIZER(&share);

    CU_ASSERT_EQUAL(take_all(&share, "h1"), 50);
    CU_ASSERT_EQUAL(take_all(&share, "h2"), 25);
    CU_ASSERT_EQUAL(take_all(&share, "h1"), 0);
    CU_ASSERT_TRUE(far_share_take(&share, "h3", MAX));

    /* What one gives back, others may have. */
    for (int i = 0; i < 50; i++) {
        far_share_give_back(&share, "h1");
    }
    CU_ASSERT_EQUAL(share.n, 26);
    CU_ASSERT_FALSE(simap_contains(&share.hosts, "h1"));
    CU_ASSERT_EQUAL(take_all(&share, "h2"), 25);
    simap_destroy(&share.hosts);
}

CU_TestInfo far_share_tests[] = {
    { "leaves room", test_far_share_leaves_room },
    CU_TEST_INFO_NULL,
};
