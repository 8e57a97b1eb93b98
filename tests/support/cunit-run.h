/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_CUNIT_RUN_H
#define SUPPORT_CUNIT_RUN_H 1

#include <CUnit/Basic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Runs the registered tests, in the form that build-aux/count-tests reads, and
 * frees them.  Returns an exit status. */
static inline int
cunit_run(void)
{
    CU_basic_set_mode(CU_BRM_VERBOSE);
    CU_basic_run_tests();

    unsigned int n_failed = CU_get_number_of_failures();
    CU_cleanup_registry();
    return n_failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* Runs 'tests', up to CU_TEST_INFO_NULL, and ends the process: as its exit
 * status says, well or not. */
static inline int
cunit_run_and_exit(const char *suite, CU_TestInfo *tests)
{
    CU_SuiteInfo suites[] = { { .pName = suite, .pTests = tests },
                              CU_SUITE_INFO_NULL };

    if (CU_initialize_registry() != CUE_SUCCESS
        || CU_register_suites(suites) != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }
    int status = cunit_run();
    fflush(stdout);
    _exit(status);              /* Threads run on. */
}

#endif /* tests/support/cunit-run.h */
