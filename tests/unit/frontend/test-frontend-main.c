/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <stdlib.h>

#include <CUnit/Basic.h>

#include "test-frontend-core.h"

/* Opens the first of our devices.  Does not return on failure: the tests
 * would have nothing to test. */
struct ibv_context *
test_open(void)
{
    struct ibv_device **list = ibv_get_device_list(NULL);
    struct ibv_context *context = list ? ibv_open_device(list[0]) : NULL;

    if (!context) {
        abort();
    }
    ibv_free_device_list(list);
    return context;
}

int
main(void)
{
    unsigned int n_failed;

    setenv("PVRDMA_PORTS", "/nowhere/p1:relative:/nowhere/p2", 1);
    if (CU_initialize_registry() != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }
    test_add_objects();
    test_add_events();
    test_add_post();
    test_add_mw();
    test_add_extended();
    test_add_ud();
    test_add_cm();
    test_add_cm_kernel();
    test_add_cm_listen();
    CU_basic_set_mode(CU_BRM_VERBOSE);
    CU_basic_run_tests();
    n_failed = CU_get_number_of_failures();
    CU_cleanup_registry();
    return n_failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
