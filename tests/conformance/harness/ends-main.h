/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_ENDS_MAIN_H
#define CONFORMANCE_ENDS_MAIN_H 1

/* What programs that test by hca-ends.h have for a main(). */

#include <CUnit/Basic.h>

int ends_run_tests(const char *suite, CU_TestInfo *);

#endif /* tests/conformance/harness/ends-main.h */
