/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/identity.h"
#include "common/port-options.h"
#include "test-agent.h"

#include <stdlib.h>
#include <string.h>

#include "smap.h"
#include "util.h"

/* Parses the option 'key'='value', or none if 'key' is NULL. */
static char *
parse(const char *key, const char *value, struct port_options *o)
{
    struct smap args = SMAP_INITIALIZER(&args);

    if (key) {
        smap_add(&args, key, value);
    }
    char *error = port_options_parse("p1", &args, o);
    smap_destroy(&args);
    return error;
}

static void
test_port_options_defaults(void)
{
    struct port_options o;

    CU_ASSERT_PTR_NULL(parse(NULL, NULL, &o));
    CU_ASSERT_EQUAL(o.max_sessions, 256);
    CU_ASSERT(o.max_qp == 65536 && o.max_cq == 65536);
    CU_ASSERT(o.shown_max_qp == 16384 && o.shown_max_cq == 16384);
    CU_ASSERT_EQUAL(o.max_mr, 262144);
    CU_ASSERT_EQUAL(o.max_shm, UINT64_C(4) << 30);
    CU_ASSERT_EQUAL(o.hw_version, 18);
    CU_ASSERT_FALSE(o.rocev1 || o.trust_host || o.hca_trusted || o.has_mac);
    CU_ASSERT_STRING_EQUAL(port_ids_name(&o), "namespace");
    port_options_uninit(&o);
}

static void
test_port_options_mistakes(void)
{
    static const char *const bad[][2] = {
        { "foo", "1" }, { "mac", "x" }, { "mac", "01:00:00:00:00:01" },
        { "mac", "00:00:00:00:00:00" }, { "ip", "" }, { "ip", "10.0.0.0/24" },
        { "ip", "10.0.0.1,10.0.0.1" }, { "ip", "ff02::1" }, { "ip", "::" },
        { "hw-version", "12" }, { "hw-version", "-1" },
        { "ids", "mine" }, { "protocol", "ib" }, { "trust", "all" },
        { "hca", "on" }, { "socket-owner", "a:" }, { "socket-owner", ":b" },
        { "max-qp", "0" }, { "max-qp", "1k" }, { "max-shm", "1X" },
        { "max-shm", "99999999999T" }, { "companion", "p1" },
        { "companion", "" }, { "calls-per-second", "0" },
        { "native-listen", "" }, { "native-listen", "4420,860" },
        { "native-listen", "65536" }, { "native-listen", "4420-4421" },
        { "doorbells", "signal" }, { "max-pause", "2" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        struct port_options o;
        char *error = parse(bad[i][0], bad[i][1], &o);

        CU_ASSERT_PTR_NOT_NULL(error);
        CU_ASSERT_TRUE(error && strstr(error, bad[i][0])
                       && !strncmp(error, "p1: ", 4));
        free(error);
        port_options_uninit(&o);
    }
}

static void
test_port_options_identity(void)
{
    static const uint8_t gid1[16] = { [10] = 0xff, 0xff, 10, 0, 0, 1 };
    struct port_options o;
    struct identity id;

    CU_ASSERT_PTR_NULL(parse("ip", "10.0.0.1, fd00::1", &o));
    CU_ASSERT_EQUAL(o.n_ips, 2);
    o.has_mac = true;
    o.mac = (struct eth_addr) { .ea = { 2, 0, 0, 0, 0, 1 } };
    identity_init(&id, "dvs0", "p1", &o, NULL);
    static const uint8_t gid0[16] = { 0xfe, 0x80, 0, 0, 0, 0, 0, 0,
                                      0, 0, 0, 0xff, 0xfe, 0, 0, 1 };
    CU_ASSERT_EQUAL(id.n_gids, 3);
    CU_ASSERT_EQUAL(memcmp(id.gids[0], gid0, 16), 0);
    CU_ASSERT_EQUAL(memcmp(id.gids[1], gid1, 16), 0);
    o.has_mac = false;
    identity_init(&id, "dvs0", "p1", &o, NULL);
    CU_ASSERT_EQUAL(id.mac.ea[0], 2);
    struct identity other;
    identity_init(&other, "dvs0p", "1", &o, NULL);
    CU_ASSERT_NOT_EQUAL(memcmp(&id.mac, &other.mac, 6), 0);
    port_options_uninit(&o);
}

static void
test_port_options_names(void)
{
    static const char *const bad[] = { "", ".", "..", "a/b", ".x",
                                       "host.key" };

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        char *error = port_name_check(bad[i]);

        CU_ASSERT_PTR_NOT_NULL(error);
        free(error);
    }
    CU_ASSERT_PTR_NULL(port_name_check("vm1.rdma-0"));
}

static void
test_port_options_ids(void)
{
    static const char *const cases[][3] = {
        { "hw-version", "16", "translated" },
        { "hw-version", "17", "namespace" },
        { "ids", "translated", "translated" },
        { "ids", "native", "native" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct port_options o;

        CU_ASSERT_PTR_NULL(parse(cases[i][0], cases[i][1], &o));
        CU_ASSERT_STRING_EQUAL(port_ids_name(&o), cases[i][2]);
        CU_ASSERT_EQUAL(port_ids_are_translated(&o),
                        !strcmp(cases[i][2], "translated"));
        port_options_uninit(&o);
    }
}

static void
test_port_options_dhcp(void)
{
    static const struct {
        const char *ip;
        int prefix;             /* Of 10.0.0.1, or 0 with... */
        const char *error;
    } cases[] = {
        { "fd00::1/64, 10.0.0.1/8, 10.0.1.1", 8, NULL },
        { "10.0.0.1/31", 31, NULL },
        { "::ffff:10.0.0.1/120", 24, NULL },
        { "fd00::1/64", 0, "an IPv4 address" },
        { "10.0.0.1,10.0.1.1/24", 0, "ip=10.0.0.1/24" },
        { "10.0.0.1/0", 0, "from 8 to 31" },
        { "10.0.0.1/32", 0, "from 8 to 31" },
        { "10.0.0.3/30", 0, "broadcast" },
    };
    struct smap args = SMAP_INITIALIZER(&args);
    struct port_options o;
    char *error = NULL;

    smap_add(&args, "dhcp", "Yes");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        smap_replace(&args, "ip", cases[i].ip);
        error = port_options_parse("p1", &args, &o);
        CU_ASSERT(cases[i].error ? error && strstr(error, cases[i].error)
                  : (!error && o.dhcp && o.dhcp_prefix == cases[i].prefix
                     && o.dhcp_address == htonl(0x0a000001)));
        free(error);
        port_options_uninit(&o);
    }

    smap_replace(&args, "ip", "10.0.0.1/24");
    smap_add(&args, "companion", "tap0");
    error = port_options_parse("p1", &args, &o);
    CU_ASSERT(error && strstr(error, "options:companion"));
    free(error);
    port_options_uninit(&o);

    /* The mistake holds back no other option. */
    struct smap good = SMAP_INITIALIZER(&good);
    struct smap merged = SMAP_INITIALIZER(&merged);
    smap_add(&args, "hw-version", "17");
    port_options_merge("p1", &args, &good, &merged);
    smap_remove(&args, "dhcp");
    CU_ASSERT(smap_equal(&merged, &args));
    smap_destroy(&merged);
    smap_destroy(&args);
}

/* Without a feature, pvrdma-ctl would store a new option for an older agent
 * without a warning. */
static void
test_port_options_features(void)
{
    const size_t n_of_last_release = 27;

    for (size_t i = 0; port_option_name(i); i++) {
        CU_ASSERT(!port_option_feature(port_option_name(i))
                  == (i < n_of_last_release));
    }
}

CU_TestInfo port_options_tests[] = {
    { "defaults", test_port_options_defaults },
    { "dhcp", test_port_options_dhcp },
    { "features", test_port_options_features },
    { "ids", test_port_options_ids },
    { "mistakes", test_port_options_mistakes },
    { "identity", test_port_options_identity },
    { "names", test_port_options_names },
    CU_TEST_INFO_NULL,
};
