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
test_uplink_options_qos(void)
{
    static const struct {
        const char *value;
        int traffic_class;      /* -1: refused. */
    } cases[] = {
        { "106", 106 }, { " 255 ", 255 }, { "0x6A", 106 }, { "dscp26", 104 },
        { "DSCP 26", 104 }, { "dscp=0x1a", 104 }, { "AF31", 104 },
        { "dscp af43", 152 }, { "cs3", 96 }, { "EF", 184 },
        { "", -1 }, { "256", -1 }, { "-1", -1 }, { "0x", -1 }, { "0x100", -1 },
        { "0x-1", -1 }, { "dscp", -1 }, { "dscp64", -1 }, { "af34", -1 },
        { "af20", -1 }, { "cs8", -1 }, { "106x", -1 }, { "lossless", -1 },
    };
    struct uplink_options o;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        char *error = parse("rxe0", "traffic-class", cases[i].value, &o);

        CU_ASSERT_EQUAL(error ? -1 : o.traffic_class, cases[i].traffic_class);
        CU_ASSERT(!error || strstr(error, "options:traffic-class must be"));
        free(error);
    }
    CU_ASSERT_PTR_NULL(parse("rxe0", "service-level", "15", &o));
    CU_ASSERT_EQUAL(o.service_level, 15);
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
        { "rxe0", "service-level", "16", "options:service-level must be" },
        { "rxe0", "tos", "106", "traffic-class, service-level" },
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
    { "traffic class and service level", test_uplink_options_qos },
    { "mistakes", test_uplink_options_mistakes },
    CU_TEST_INFO_NULL,
};
