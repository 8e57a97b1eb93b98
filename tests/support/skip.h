/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_SKIP_H
#define SUPPORT_SKIP_H 1

/* Skipping a CUnit case.
 * ======================
 *
 * CUnit counts a case that returns early as passed.  A case that cannot run
 * prints a "SKIP:" line instead, by which build-aux/count-tests moves it from
 * the passed to the skipped.  tests/allowed-skips must name the reason.
 * build-aux/check-style refuses any other early return from a case. */

#include <CUnit/CUnit.h>
#include <stdio.h>

/* Reports the current case as skipped; 'reason' is a noun phrase. */
static inline void
skip_report(const char *reason)
{
    printf("\nSKIP: %s/%s (%s)\n", CU_get_current_suite()->pName,
           CU_get_current_test()->pName, reason);
    /* The assertion tells a skipped case from one that checked nothing. */
    CU_PASS("skipped");
}

/* Leaves the case, as skipped, if 'CONDITION' is true. */
#define SKIP_IF(CONDITION, REASON)      \
    do {                                \
        if (CONDITION) {                \
            skip_report(REASON);        \
            return;                     \
        }                               \
    } while (0)

#endif /* tests/support/skip.h */
