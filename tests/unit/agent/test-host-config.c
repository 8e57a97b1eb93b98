/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/host-config.h"

#include "test-agent.h"

#include <string.h>

#include "smap.h"
#include "vswitch-idl.h"

/* Checks that 'system_id' makes a name of 'size' bytes, and whether it is
 * found to be wrong. */
static void
check_name(const char *system_id, size_t size, bool wrong)
{
    struct ovsrec_open_vswitch row = { .ssl = NULL };
    struct host_config hc;

    smap_init(&row.external_ids);
    smap_add(&row.external_ids, "system-id", system_id);
    host_config_init(&hc, &row, "unix:db.sock");
    CU_ASSERT_EQUAL(strlen(hc.name), size);
    CU_ASSERT_EQUAL(strncmp(hc.name, system_id, size), 0);
    CU_ASSERT_EQUAL(hc.problem != NULL, wrong);
    host_config_uninit(&hc);
    smap_destroy(&row.external_ids);
}

static void
test_host_config_limits_name(void)
{
    char name[100];

    memset(name, 'x', sizeof name);
    name[HOST_CONFIG_NAME_MAX] = '\0';
    check_name(name, HOST_CONFIG_NAME_MAX, false);
    name[HOST_CONFIG_NAME_MAX] = 'x';
    name[sizeof name - 1] = '\0';
    check_name(name, HOST_CONFIG_NAME_MAX, true);

    /* What is left has to be UTF-8. */
    memcpy(&name[HOST_CONFIG_NAME_MAX - 2], "\xe2\x82\xac", 3);
    check_name(name, HOST_CONFIG_NAME_MAX - 2, true);
}

CU_TestInfo host_config_tests[] = {
    { "limits name", test_host_config_limits_name },
    CU_TEST_INFO_NULL,
};
