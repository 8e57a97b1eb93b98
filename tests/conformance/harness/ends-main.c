/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/harness/ends-main.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Runs 'tests', up to CU_TEST_INFO_NULL, and ends the process: as its exit
 * status says, well or not. */
int
ends_run_tests(const char *suite, CU_TestInfo *tests)
{
    CU_SuiteInfo suites[] = { { .pName = suite, .pTests = tests },
                              CU_SUITE_INFO_NULL };

    if (CU_initialize_registry() != CUE_SUCCESS
        || CU_register_suites(suites) != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }
    CU_basic_set_mode(CU_BRM_VERBOSE);
    CU_basic_run_tests();
    unsigned int n_failed = CU_get_number_of_failures();
    CU_cleanup_registry();
    fflush(stdout);
    _exit(n_failed ? EXIT_FAILURE : EXIT_SUCCESS);      /* Threads run on. */
}
