/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "agent/rules/switch-ports.h"
#include "agent/rules/verdict.h"
#include "common/value.h"
#include "util.h"
#include "vswitch-idl.h"

#include "test-agent.h"

/* Verdicts. */

/* Gives a new verdict one trace a second, a letter each: 'p'ass, 'd'rop,
 * 'u'nknown, un'r'eadable; 'c' is a pass as the controller restarts.  Returns
 * the verdicts: 'p'ass, '?' for doubt, 'a'sking, 'n'one, 'D'enied. */
static const char *
play(const char *traces)
{
    static const char findings[] = "pur_d";
    static char verdicts[64];
    struct drop_timer timer = { .is_running = false };
    long long int now = 100000;
    struct verdict v;
    size_t n = 0;

    verdict_init(&v, now);
    for (; traces[n]; n++, now += 1000) {
        const char *letter = strchr(findings, traces[n]);

        if (!letter) {
            drop_timer_note_restart(&timer, true, now);
        }
        verdict_update(&v, drop_timer_confirm(
            &timer, letter ? letter - findings : FINDING_PASS, now), now);
        verdicts[n] = "p?anD"[v.value];
    }
    verdicts[n] = '\0';
    return verdicts;
}

#define TEN(S) S S S S S S S S S S
#define GRACE(S) TEN(S) TEN(S) S S S S S S S S S

static void
test_rules_verdicts(void)
{
    static const char *const cases[][2] = {
        { "dddp", "nnDp" },
        { "pdddup", "p??DDp" },
        { "pddpddp", "p??p??p" },
        { "uuuup", "aaanp" },
        { "uddd", "annD" },
        { "p" TEN("uuuu"), "p" TEN("pppp") },
        { "prp", "p?p" },
        { "r", "n" },
        { "pu" GRACE("d") "d", "pp" GRACE("?") "D" },
        { "uuuu" GRACE("d") "d", "aaan" GRACE("n") "D" },
        { "pupddd", "ppp??D" },
        { "pc" GRACE("d") "d", "pp" GRACE("?") "D" },
        { "pcpddd", "ppp???" },
        { "pcpppddd", "ppppp??D" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CU_ASSERT_STRING_EQUAL(play(cases[i][0]), cases[i][1]);
    }
}

static void
test_rules_inheritance(void)
{
    struct verdict v;

    verdict_init(&v, 0);
    verdict_note_outage(&v, 0);
    verdict_update(&v, FINDING_DROP, 1);
    CU_ASSERT(verdict_inherit_pass(&v));
    verdict_update(&v, FINDING_DROP, 2);
    CU_ASSERT_EQUAL(v.value, PATH_VERDICT_DOUBT);
    verdict_update(&v, FINDING_DROP, VERDICT_GRACE_MS);
    CU_ASSERT(!verdict_inherit_pass(&v) && v.value == PATH_VERDICT_DENIED);
}

static void
test_rules_addresses(void)
{
    static const char *const texts[2][4] = {
        { "fe80::1", "fd00::1", "10.0.1.1", "10.0.0.1" },
        { "fe80::2", "fd00::2", "10.0.1.2", "10.0.0.2" },
    };
    /* Numbers of GIDs; those named, or -1; those chosen. */
    static const int cases[][3][2] = {
        { { 4, 4 }, { 0, 0 }, { 3, 3 } }, { { 4, 4 }, { -1, -1 }, { 3, 3 } },
        { { 4, 4 }, { 2, 2 }, { 2, 2 } }, { { 4, 4 }, { 0, 2 }, { 3, 2 } },
        { { 4, 4 }, { 1, -1 }, { 1, 1 } }, { { 4, 4 }, { 1, 2 }, { 3, 2 } },
        { { 2, 4 }, { 0, 3 }, { 1, 1 } }, { { 1, 4 }, { 0, 3 }, { 0, 0 } },
    };
    struct in6_addr gids[2][4];

    for (int i = 0; i < 8; i++) {
        free(value_parse_ip(texts[i / 4][i % 4], &gids[i / 4][i % 4]));
    }
    for (size_t i = 0; i < 2 * ARRAY_SIZE(cases); i++) {
        const int (*c)[2] = cases[i / 2];
        struct path_port ports[2];
        const uint8_t *named[2];
        struct in6_addr chosen[2];

        for (size_t j = 0; j < 2; j++) {
            size_t k = j ^ i % 2;       /* Each case runs in both orders. */

            ports[j] = (struct path_port) { .gids = (void *) gids[k],
                                            .n_gids = c[0][k] };
            named[j] = c[1][k] < 0 ? NULL : gids[k][c[1][k]].s6_addr;
        }
        verdict_choose_addresses(
            (const struct path_port *[]) { &ports[0], &ports[1] }, named,
            chosen);
        for (size_t j = 0; j < 2; j++) {
            size_t k = j ^ i % 2;

            CU_ASSERT(!memcmp(&chosen[j], &gids[k][c[2][k]], 16));
        }
    }
}

/* Ports. */

static void
test_rules_kinds_of_ports(void)
{
    struct ovsrec_interface eth0 = { .name = "eth0", .type = "" };
    struct ovsrec_interface veth = { .name = "veth", .type = "" };
    struct ovsrec_port port = {
        .interfaces = (struct ovsrec_interface *[]) { &eth0, &veth },
        .n_interfaces = 2,
    };
    struct ovsrec_bridge br = {
        .name = "br0", .ports = (struct ovsrec_port *[]) { &port },
        .n_ports = 1,
    };

    smap_init(&br.external_ids);
    smap_init(&eth0.external_ids);
    smap_init(&veth.external_ids);
    smap_init(&eth0.status);
    smap_init(&veth.status);
    smap_add(&veth.status, "driver_name", "veth");
    for (int is_tap = 0; is_tap < 2; is_tap++) {
        struct switch_ports ports;

        smap_replace(&eth0.status, "driver_name", is_tap ? "tun" : "ice");
        switch_ports_init(&ports, "system@ovs-system: hit:0\n  br0:\n"
                          "    eth0 1/1: (system)\n    veth 2/2: (system)\n");
        switch_ports_describe(&ports, &br);
        CU_ASSERT_EQUAL(switch_ports_lookup(&ports, "eth0")->kind,
                        is_tap ? SWITCH_PORT_LOCAL : SWITCH_PORT_NIC);
        CU_ASSERT_EQUAL(switch_ports_lookup(&ports, "veth")->kind,
                        is_tap ? SWITCH_PORT_VETH : SWITCH_PORT_LOCAL);
        switch_ports_uninit(&ports);
    }
    smap_destroy(&eth0.status);
    smap_destroy(&veth.status);
}

CU_TestInfo rules_tests[] = {
    { "verdicts", test_rules_verdicts },
    { "inheritance", test_rules_inheritance },
    { "addresses", test_rules_addresses },
    { "kinds of ports", test_rules_kinds_of_ports },
    CU_TEST_INFO_NULL,
};
