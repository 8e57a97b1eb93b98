/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/path/path.h"
#include "agent/port/last-state.h"
#include "test-agent.h"

#include "util.h"

static const struct last_state nobody;

static void
test_last_state_one_host(void)
{
    struct last_state own = nobody;

    CU_ASSERT_FALSE(last_state_has_run(&own, &nobody, 7));
    last_state_note_image(&own, 7, 0);
    CU_ASSERT_FALSE(last_state_has_run(&own, &nobody, 7));
    CU_ASSERT_TRUE(last_state_has_run(&own, &nobody, 5));
    last_state_note_run(&own, 0);
    CU_ASSERT_TRUE(last_state_has_run(&own, &nobody, 7));
    CU_ASSERT_EQUAL(own.copy, VM_COPY_NONE);
}

/* This host has saved image 7 in 'turn'. */
static void
test_last_state_other_hosts(void)
{
    static const struct {
        uint64_t turn;
        struct last_state holder;
        bool has_run, is_overtaken;
    } cases[] = {
        { 0, { true, 0, 2 }, false, false },    /* The port got a list. */
        { 4, { true, 0, 2 }, false, false },    /* The database lags. */
        { 4, { true, 5, 5 }, false, false },    /* Saved without the port. */
        { 4, { true, 0, 6 }, true, true },
        { 4, { true, 9, 7 }, true, true },
        { 4, { false, 0, 7 }, false, true },    /* The holder has forgotten. */
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct last_state *holder = &cases[i].holder;
        struct last_state own = nobody;

        last_state_note_image(&own, 7, cases[i].turn);
        CU_ASSERT_EQUAL(last_state_has_run(&own, holder, 7), cases[i].has_run);
        last_state_follow(&own, holder);
        CU_ASSERT_EQUAL(last_state_has_run(&own, holder, 7), cases[i].has_run);
        CU_ASSERT_EQUAL(own.copy, cases[i].is_overtaken ? VM_COPY_OVERTAKEN
                                                        : VM_COPY_WAITS);

        /* The holder leaves the cluster, and its image 9 comes here. */
        CU_ASSERT_EQUAL(last_state_has_run(&own, &nobody, 9),
                        !cases[i].is_overtaken);
    }
}

static void
test_last_state_no_copy(void)
{
    struct last_state own = nobody;

    last_state_note_run(&own, 2);
    last_state_follow(&own, &(struct last_state) { true, 0, 4 });
    CU_ASSERT_EQUAL(own.copy, VM_COPY_NONE);
}

/* A VM in native mode cannot be saved, but its port can get that mode. */
static void
test_last_state_refuses_hca(void)
{
    static const struct path_uplink uplink = { .name = "up0", .bridge = "dvs0",
                                               .up = true };
    static const struct path_host host = { .name = "h1", .local = true,
                                           .uplinks = &uplink,
                                           .n_uplinks = 1 };
    struct path_port vm = { .name = "vm1", .bridge = "dvs0", .up = true,
                            .host = &host, .native_ids = true,
                            .hca_trusted = true };
    struct path_decision d;

    CU_ASSERT_TRUE(path_check_native(&vm, &d));
    CU_ASSERT_EQUAL(d.path, PORT_PATH_HCA);
    vm.vm_is_stale = true;
    CU_ASSERT_FALSE(path_check_native(&vm, &d));
    CU_ASSERT_EQUAL(d.answer, PORT_ANSWER_REFUSED);
}

CU_TestInfo last_state_tests[] = {
    { "one host", test_last_state_one_host },
    { "other hosts", test_last_state_other_hosts },
    { "no copy", test_last_state_no_copy },
    { "refuses hca", test_last_state_refuses_hca },
    CU_TEST_INFO_NULL,
};
