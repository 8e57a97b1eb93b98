/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/uplink-options.h"
#include "test-agent.h"

#include <stdlib.h>
#include <string.h>

#include "smap.h"
#include "util.h"

static char *
parse(const char *device, const char *key, const char *value,
      struct uplink_options *o)
{
    struct smap args = SMAP_INITIALIZER(&args);

    if (device) {
        smap_add(&args, "device", device);
    }
    if (key) {
        smap_replace(&args, key, value);
    }
    char *error = uplink_options_parse("up0", &args, o);
    smap_destroy(&args);
    return error;
}

static void
test_uplink_options_defaults(void)
{
    struct uplink_options o;

    CU_ASSERT_PTR_NULL(parse("rxe0", NULL, NULL, &o));
    CU_ASSERT_STRING_EQUAL(o.device, "rxe0");
    CU_ASSERT_EQUAL(o.port, 1);
    CU_ASSERT_EQUAL(o.gid_index, UPLINK_GID_AUTO);
    CU_ASSERT_EQUAL(o.priority, 0);
}

static void
test_uplink_options_values(void)
{
    struct uplink_options o;

    CU_ASSERT_PTR_NULL(parse("mlx5_0", "port", "255", &o));
    CU_ASSERT_EQUAL(o.port, 255);
    CU_ASSERT_PTR_NULL(parse("mlx5_0", "gid-index", "0", &o));
    CU_ASSERT_EQUAL(o.gid_index, 0);
    CU_ASSERT_PTR_NULL(parse("mlx5_0", "gid-index", "auto", &o));
    CU_ASSERT_EQUAL(o.gid_index, UPLINK_GID_AUTO);
    CU_ASSERT_PTR_NULL(parse("mlx5_0", "priority", "65535", &o));
    CU_ASSERT_EQUAL(o.priority, 65535);
}

static void
test_uplink_options_mistakes(void)
{
    static const struct {
        const char *device, *key, *value, *says;
    } cases[] = {
        { "", NULL, NULL, "options:device must name" },
        { "..", NULL, NULL, "options:device must name" },
        { "a/b", NULL, NULL, "options:device must name" },
        { "a b", NULL, NULL, "options:device must name" },
        { "0123456789012345678901234567890123456789012345678901234567890123",
          NULL, NULL, "options:device must name" },
        { "rxe0", "port", "0", "options:port must be" },
        { "rxe0", "port", "256", "options:port must be" },
        { "rxe0", "port", "-1", "options:port must be" },
        { "rxe0", "port", "", "options:port must be" },
        { "rxe0", "port", "1x", "options:port must be" },
        { "rxe0", "gid-index", "256", "options:gid-index must be" },
        { "rxe0", "gid-index", "any", "options:gid-index must be" },
        { "rxe0", "priority", "65536", "options:priority must be" },
        { "rxe0", "priority", "4294967296", "options:priority must be" },
        { "rxe0", "speed", "fast", "unknown option \"speed\"" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct uplink_options o;
        char *error = parse(cases[i].device, cases[i].key, cases[i].value,
                            &o);

        CU_ASSERT(error && strstr(error, cases[i].says));
        CU_ASSERT(error && !strncmp(error, "up0: ", 5));
        free(error);
    }
}

CU_TestInfo uplink_options_tests[] = {
    { "defaults", test_uplink_options_defaults },
    { "values", test_uplink_options_values },
    { "mistakes", test_uplink_options_mistakes },
    CU_TEST_INFO_NULL,
};
