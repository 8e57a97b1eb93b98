/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UNIT_TEST_CORE_H
#define UNIT_TEST_CORE_H 1

/* Unit tests of what the verbs core stands on. */

#include <CUnit/CUnit.h>
#include <stdint.h>

uint32_t test_random(void);

void test_add_attach(void);
void test_add_base(void);
void test_add_deferral(void);
void test_add_grh(void);
void test_add_lane(void);
void test_add_memcpy(void);
void test_add_shadow_slot(void);
void test_add_tcp(void);
void test_add_tcp_sleep(void);
void test_add_server(void);
void test_add_waiter(void);
void test_add_wire(void);
void test_add_withdrawal(void);

#endif /* tests/unit/test-core.h */
