/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "unit/test-core.h"

#include <CUnit/Basic.h>
#include <stdlib.h>

#include "support/cunit-run.h"

/* The same numbers in every run. */
uint32_t
test_random(void)
{
    static uint32_t x = 2463534242u;
    x ^= x << 13;
    x ^= x >> 17;
    x ^= x << 5;
    return x;
}

int
main(void)
{
    if (CU_initialize_registry() != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }
    test_add_attach();
    test_add_base();
    test_add_wire();
    test_add_grh();
    test_add_lane();
    test_add_deferral();
    test_add_server();
    test_add_withdrawal();
    test_add_waiter();
    test_add_memcpy();
    test_add_shadow_slot();
    test_add_tcp();
    test_add_tcp_sleep();
    return cunit_run();
}
