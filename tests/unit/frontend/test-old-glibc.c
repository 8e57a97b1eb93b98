/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Calls the module's definitions of glibc 2.38's symbols.  The old functions
 * are told from the new ones by "0b11", of which they read only the zero. */

/* NOLINTNEXTLINE(bugprone-suspicious-include) */
#include "frontend/libibverbs/old-glibc.c"

#include <stdlib.h>

#include <CUnit/Basic.h>

#include "support/cunit-run.h"

static void
test_old_glibc_strto(void)
{
    char *end;

    CU_ASSERT_EQUAL(new_strtol("-12x", &end, 10), -12);
    CU_ASSERT_EQUAL(*end, 'x');
    CU_ASSERT_EQUAL(new_strtoul("ff", NULL, 16), 255);
    CU_ASSERT_EQUAL(new_strtoll("0b11", NULL, 0), 0);
    CU_ASSERT_EQUAL(new_strtoull("0xffffffffffffffff", NULL, 0), UINT64_MAX);
    CU_ASSERT_EQUAL(new_strtoimax("-010", NULL, 0), -8);
    CU_ASSERT_EQUAL(new_strtoumax("0b11", NULL, 0), 0);
}

static void
test_old_glibc_scanf(void)
{
    char text[] = "231:0b11";
    FILE *file = fmemopen(text, sizeof text, "r");
    int first = -1, second = -1;

    CU_ASSERT_EQUAL(new_fscanf(file, "%d:%i", &first, &second), 2);
    CU_ASSERT(first == 231 && second == 0);
    fclose(file);
    CU_ASSERT_EQUAL(new_sscanf("7/0x10", "%d/%i", &first, &second), 2);
    CU_ASSERT(first == 7 && second == 16);
}

int
main(void)
{
    if (CU_initialize_registry() != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }

    CU_pSuite suite = CU_add_suite("old-glibc", NULL, NULL);

    CU_ADD_TEST(suite, test_old_glibc_strto);
    CU_ADD_TEST(suite, test_old_glibc_scanf);
    return cunit_run();
}
