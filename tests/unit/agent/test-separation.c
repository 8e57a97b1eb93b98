/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include <string.h>

#include "agent/path/path-rules.h"
#include "agent/port/reprieve.h"
#include "sset.h"
#include "util.h"

#include "test-agent.h"

/* What the path rules close. */

static const uint8_t gids[3][1][16] = {
    { { 0xfe, 0x80, [15] = 1 } }, { { 0xfe, 0x80, [15] = 2 } },
    { { 0xfe, 0x80, [15] = 3 } },
};

static enum path_verdict
pass_all(const struct path_port *src OVS_UNUSED,
         const uint8_t *src_gid OVS_UNUSED,
         const struct path_port *dst OVS_UNUSED,
         const uint8_t *dst_gid OVS_UNUSED, const char **whyp OVS_UNUSED)
{
    return PATH_VERDICT_PASS;
}

/* 'traits' has 'r' for a bridge with rules, 'c' for a companion and 'v' for a
 * VLAN.  With 'l' the port's list is 'all', and with 'k' its kept peers. */
static struct path_port
make_port(int i, const char *traits, const struct sset *all)
{
    static const struct path_host host = { .name = "h1", .local = true,
                                           .judge = pass_all };

    return (struct path_port) {
        .name = i ? "b" : "a", .bridge = "br", .up = true, .host = &host,
        .gids = gids[i], .n_gids = 1, .roce_uplink = "roce",
        .is_ruled = strchr(traits, 'r'), .has_companion = strchr(traits, 'c'),
        .vlan = strchr(traits, 'v') ? 5 : 0,
        .cluster_peers = strchr(traits, 'l') ? all : NULL,
        .kept_peers = strchr(traits, 'k') ? all : NULL,
    };
}

static void
test_separation_pairs(void)
{
    static const struct {
        const char *a, *b;
        bool is_open;
    } cases[] = {
        { "", "", true },       { "c", "", true },      { "rc", "rc", true },
        { "rc", "c", true },    { "rc", "", false },    { "rc", "l", true },
        { "rcl", "", true },    { "rcv", "v", true },   { "rv", "rv", true },
        { "rl", "", true },     { "rl", "rc", true },   { "rk", "rk", true },
        { "rk", "", true },     { "rk", "rc", false },  { "rk", "rck", true },
        { "rk", "r", false },   { "r", "rl", false },   { "rck", "", true },
    };
    struct sset all;

    sset_from_delimited_string(&all, "a,b", ",");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct path_port ports[] = { make_port(0, cases[i].a, &all),
                                           make_port(1, cases[i].b, &all) };

        for (int src = 0; src < 2; src++) {
            struct path_decision d;

            path_decide_ports(&ports[src], &ports[!src], PORT_QP_UD, &d);
            CU_ASSERT_STRING_EQUAL(d.rule, cases[i].is_open
                                           ? "same host" : PATH_RULE_NETWORK);
            CU_ASSERT_EQUAL(d.dst != NULL, cases[i].is_open);
        }
    }
    sset_destroy(&all);
}

static void
test_separation_natives(void)
{
    static const struct {
        const char *traits;
        bool reaches_named, reaches_other;
    } cases[] = {
        { "", true, true },     { "rc", false, false }, { "rcv", true, true },
        { "rcl", true, false }, { "rl", true, false },  { "rck", true, false },
    };
    struct path_view view;
    struct sset named;

    path_view_init(&view);
    sset_from_delimited_string(&named, "fe80::2", ",");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct path_port port = make_port(0, cases[i].traits, &named);
        struct path_decision d;

        CU_ASSERT_EQUAL(path_check_native(&port, &d), cases[i].reaches_named);
        port.native_any = true;
        path_decide(&view, &port, gids[1][0], PORT_QP_RC, &d);
        CU_ASSERT_EQUAL(d.path == PORT_PATH_ROCE, cases[i].reaches_named);
        path_decide(&view, &port, gids[2][0], PORT_QP_RC, &d);
        CU_ASSERT_EQUAL(d.path == PORT_PATH_ROCE, cases[i].reaches_other);
    }
    sset_destroy(&named);
    path_view_uninit(&view);
}

/* Reprieves. */

/* Steps a survey twice in REPRIEVE_MS, a letter each: the port is 'u'sed,
 * 'i'dle or 'a'way.  Returns the states: 's'urveying, 'k'eeping, 'c'losed. */
static const char *
play(const char *uses)
{
    static char states[32];
    struct reprieve r;
    size_t n = 0;

    reprieve_init(&r);
    reprieve_set(&r, true, NULL);
    for (; uses[n]; n++) {
        if (reprieve_step(&r, uses[n] != 'a', uses[n] == 'u',
                          (long long int) n * REPRIEVE_MS / 2)
            == REPRIEVE_SURVEYED && uses[n] == 'u') {
            sset_add(&r.peers, "peer");
        }
        states[n] = "cks"[reprieve_is_active(&r) + r.is_surveying];
    }
    states[n] = '\0';
    reprieve_uninit(&r);
    return states;
}

static void
test_separation_reprieves(void)
{
    CU_ASSERT_STRING_EQUAL(play("iiiu"), "sscc");
    CU_ASSERT_STRING_EQUAL(play("iuuuuu"), "sskkkk");
    CU_ASSERT_STRING_EQUAL(play("uuuiiiu"), "sskkkcc");
    CU_ASSERT_STRING_EQUAL(play("uuuiiuiiu"), "sskkkkkkk");
    CU_ASSERT_STRING_EQUAL(play("aaaauuuaaaau"), "sssssskkkkkk");
}

CU_TestInfo separation_tests[] = {
    { "pairs", test_separation_pairs },
    { "native endpoints", test_separation_natives },
    { "reprieves", test_separation_reprieves },
    CU_TEST_INFO_NULL,
};
