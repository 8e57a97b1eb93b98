/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* lib/hca/shadow-slot: QPs are found by number, and still are when there is
 * no memory for one more. */

#include <errno.h>
#include <stdlib.h>

#include "hca/state/shadow-state.h"
#include "unit/test-core.h"

#define N 4                     /* Slots, before there are more. */

void *__wrap_calloc(size_t, size_t);
void *__real_calloc(size_t, size_t);

static bool no_memory;

void *
__wrap_calloc(size_t n, size_t size)
{
    return no_memory ? NULL : __real_calloc(n, size);
}

static void
test_shadow_slot_no_memory(void)
{
    static struct lane lane;
    static struct qp qp;
    static struct shadow_qp qps[N + 1];
    struct shadow_lane sl = { .lane = &lane };

    for (uint32_t i = 0; i <= N; i++) {
        /* In twice as many slots, they would be in the upper half. */
        qps[i] = (struct shadow_qp) { .qp = &qp, .sl = &sl,
                                      .hca_qpn = 2 * N + i,
                                      .srq = (void *) &qp };
        no_memory = i == N;
        CU_ASSERT(shadow_enter_slot(&sl, &qps[i]) == (i < N ? 0 : ENOMEM));
        no_memory = false;
    }
    for (uint32_t i = 0; i <= N; i++) {
        CU_ASSERT(shadow_by_qpn(&sl, 2 * N + i) == (i < N ? &qps[i] : NULL));
    }
    CU_ASSERT(!shadow_enter_slot(&sl, &qps[N]));
    CU_ASSERT(shadow_by_qpn(&sl, qps[N].hca_qpn) == &qps[N]);
    free(sl.slots);
    free(sl.generations);
    free(sl.express);
    free(sl.by_qpn);
}

void
test_add_shadow_slot(void)
{
    CU_pSuite suite = CU_add_suite("shadow-slot", NULL, NULL);
    CU_ADD_TEST(suite, test_shadow_slot_no_memory);
}
