/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/lease.h"
#include "test-agent.h"

#include <errno.h>

static int a, b;                /* Owners. */

static void
test_lease_never_reuses_soon(void)
{
    struct lease_space space;
    struct lease *l;

    lease_space_init(&space, LEASE_QPN_FIRST);
    CU_ASSERT_EQUAL(lease_take(&space, 0, 4, &a, &l), 0);
    CU_ASSERT_EQUAL(l->first, 0x11);
    CU_ASSERT_TRUE(lease_release(&space, 0x11, &a));
    CU_ASSERT_EQUAL(lease_take(&space, 0, 4, &a, &l), 0);
    CU_ASSERT_EQUAL(l->first, 0x15);
    CU_ASSERT_EQUAL(space.n_qpns, 4);
    lease_space_uninit(&space);
}

static void
test_lease_wraps_around(void)
{
    struct lease_space space;
    struct lease *l;

    lease_space_init(&space, LEASE_QPN_MAX - 1);
    CU_ASSERT_EQUAL(lease_take(&space, 0, 2, &a, &l), 0);
    CU_ASSERT_EQUAL(l->first, LEASE_QPN_MAX - 1);
    CU_ASSERT_EQUAL(lease_take(&space, 0, 256, &a, &l), 0);
    CU_ASSERT_EQUAL(l->first, LEASE_QPN_FIRST);
    lease_space_uninit(&space);
}

static void
test_lease_given_numbers(void)
{
    struct lease_space space;
    struct lease *l;

    lease_space_init(&space, 0);
    CU_ASSERT_EQUAL(lease_take(&space, 0x100, 16, &a, &l), 0);
    CU_ASSERT_EQUAL(lease_take(&space, 0x10f, 1, &b, &l), EADDRINUSE);
    CU_ASSERT_EQUAL(lease_take(&space, 0xff, 2, &b, &l), EADDRINUSE);
    CU_ASSERT_EQUAL(lease_take(&space, 0x110, 1, &b, &l), 0);
    CU_ASSERT_EQUAL(lease_take(&space, 1, 1, &b, &l), EINVAL);
    CU_ASSERT_EQUAL(lease_take(&space, 0xffffff, 1, &b, &l), EINVAL);
    CU_ASSERT_EQUAL(lease_take(&space, LEASE_QPN_MAX, 2, &b, &l), EINVAL);
    CU_ASSERT_EQUAL(lease_take(&space, 0, 0, &b, &l), EINVAL);
    CU_ASSERT_EQUAL(lease_take(&space, 0, 257, &b, &l), EINVAL);
    CU_ASSERT_PTR_EQUAL(lease_lookup(&space, 0x10f)->owner, &a);
    CU_ASSERT_PTR_EQUAL(lease_lookup(&space, 0x110)->owner, &b);
    CU_ASSERT_PTR_NULL(lease_lookup(&space, 0x111));
    CU_ASSERT_PTR_NULL(lease_lookup(&space, 0xff));
    lease_space_uninit(&space);
}

static void
test_lease_belongs_to_its_owner(void)
{
    struct lease_space space;
    struct lease *l;

    lease_space_init(&space, 0);
    CU_ASSERT_EQUAL(lease_take(&space, 0x20, 2, &a, &l), 0);
    CU_ASSERT_EQUAL(lease_take(&space, 0x30, 2, &b, &l), 0);
    CU_ASSERT_EQUAL(lease_take(&space, 0x40, 2, &a, &l), 0);
    CU_ASSERT_FALSE(lease_release(&space, 0x20, &b));
    CU_ASSERT_FALSE(lease_release(&space, 0x21, &a));
    lease_release_all(&space, &a);
    CU_ASSERT_EQUAL(space.n_qpns, 2);
    CU_ASSERT_PTR_NULL(lease_lookup(&space, 0x20));
    CU_ASSERT_PTR_NOT_NULL(lease_lookup(&space, 0x31));
    lease_space_uninit(&space);
}

CU_TestInfo lease_tests[] = {
    { "never reuses soon", test_lease_never_reuses_soon },
    { "wraps around", test_lease_wraps_around },
    { "given numbers", test_lease_given_numbers },
    { "belongs to its owner", test_lease_belongs_to_its_owner },
    CU_TEST_INFO_NULL,
};
