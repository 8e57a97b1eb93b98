/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Which VMs count as stuck, whatever is installed later. */

#include <string.h>

#include "common/qemu-verdict.h"
#include "support/cunit-run.h"

static enum vm_qemu
step(enum vm_qemu vm, enum host_qemu host, bool repeats)
{
    return qemu_verdict_step(vm, (struct qemu_facts) { host, true, repeats });
}

static void
test_qemu_verdict_start(void)
{
    static const struct {
        enum host_qemu host;
        bool repeats;
        enum vm_qemu seen, unseen;      /* Its start was seen, or not. */
    } rows[] = {
        { HOST_QEMU_MIGRATES, false, VM_QEMU_FREE, VM_QEMU_FREE },
        { HOST_QEMU_BLOCKS, true, VM_QEMU_BLOCKED, VM_QEMU_DOUBTFUL },
        { HOST_QEMU_LIFTS, true, VM_QEMU_FREE, VM_QEMU_DOUBTFUL },
        { HOST_QEMU_LIFTS, false, VM_QEMU_BLOCKED, VM_QEMU_DOUBTFUL },
        { HOST_QEMU_UNKNOWN, true, VM_QEMU_FOUND, VM_QEMU_FOUND },
        { HOST_QEMU_USELESS, true, VM_QEMU_FOUND, VM_QEMU_FOUND },
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        enum vm_qemu seen = VM_QEMU_NONE, unseen = VM_QEMU_UNSEEN;

        /* At once, and after a trial that is under way. */
        for (int round = 0; round < 2; round++) {
            CU_ASSERT_EQUAL(step(seen, rows[i].host, rows[i].repeats),
                            rows[i].seen);
            CU_ASSERT_EQUAL(step(unseen, rows[i].host, rows[i].repeats),
                            rows[i].unseen);
            seen = step(seen, HOST_QEMU_UNTRIED, rows[i].repeats);
            unseen = step(unseen, HOST_QEMU_UNTRIED, rows[i].repeats);
            CU_ASSERT(!qemu_verdict_is_stuck(seen)
                      && !qemu_verdict_is_stuck(unseen));
        }
    }
}

static void
test_qemu_verdict_lasts(void)
{
    for (enum vm_qemu vm = VM_QEMU_FREE; vm < N_VM_QEMUS; vm++) {
        for (enum host_qemu host = 0; host <= HOST_QEMU_UNTRIED; host++) {
            CU_ASSERT_EQUAL(step(vm, host, true), vm);
            CU_ASSERT_EQUAL(
                qemu_verdict_step(vm, (struct qemu_facts) { .host = host }),
                VM_QEMU_NONE);
        }
    }
}

static void
test_qemu_verdict_words(void)
{
    for (enum vm_qemu vm = 0; vm < N_VM_QEMUS; vm++) {
        CU_ASSERT_EQUAL(qemu_verdict_from_string(qemu_verdict_format(vm)), vm);
        if (qemu_verdict_is_stuck(vm)) {
            CU_ASSERT_PTR_NOT_NULL(strstr(qemu_verdict_get_remedy(vm, true),
                                          QEMU_REMEDY));
            CU_ASSERT_PTR_NULL(strstr(qemu_verdict_get_remedy(vm, false),
                                      QEMU_REMEDY));
        }
    }
    CU_ASSERT_EQUAL(qemu_verdict_from_string(NULL), VM_QEMU_UNSEEN);
    CU_ASSERT_EQUAL(qemu_verdict_from_string("other"), VM_QEMU_UNSEEN);
}

int
main(void)
{
    CU_initialize_registry();

    CU_pSuite suite = CU_add_suite("qemu-verdict", NULL, NULL);
    CU_ADD_TEST(suite, test_qemu_verdict_start);
    CU_ADD_TEST(suite, test_qemu_verdict_lasts);
    CU_ADD_TEST(suite, test_qemu_verdict_words);
    return cunit_run();
}
