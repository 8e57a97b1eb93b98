/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/rules/half.h"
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

/* Traces. */

static const char dpif_show[] =
    "system@ovs-system: hit:5 missed:1\n"
    "  br0:\n"
    "    br0 65534/1: (internal)\n"
    "    eth0 1/2: (system)\n"
    "    patch 2/none: (patch: peer=other)\n"
    "    t3 3/3: (geneve: csum=true, key=flow, remote_ip=10.2.0.3)\n"
    "    t2 4/3: (geneve: csum=true, key=flow, remote_ip=10.2.0.2)\n"
    "    tap 5/4: (tap)\n"
    "    peer 6/5: (tap)\n";

#define FLOW "bridge(\"br0\")\n 0. ip, priority 9, cookie 0xab\n"
#define NORMAL FLOW "    NORMAL\n"
#define ACTIONS "Datapath actions: "
#define OPTION "{class=0x102,type=0x80,len=4,0x10002}"
#define TUNNEL(IP) "set(tunnel(tun_id=0x7,dst=" IP ",ttl=64,tp_dst=6081," \
                   "geneve(" OPTION "),flags(df|csum|key))),3"

static struct departure departure;
static struct half half;

/* Judges 'text' for a peer on this host, or else at the tunnel 'remote'. */
static enum finding
judge(const char *text, const char *remote)
{
    struct half_question q = {
        .from = { .port = "a", .companion = "tap", .is_local = true },
        .to = { .port = "b", .companion = remote ? NULL : "peer",
                .is_local = !remote },
    };
    struct switch_ports ports;
    struct trace_text trace;

    free(value_parse_ip(remote ? remote : "", &q.to.tunnel));
    switch_ports_init(&ports, dpif_show);
    trace_text_parse(text, &(struct frame) { .vlan = 0 }, &trace);
    half_judge(&q, &ports, &trace, &half, &departure);
    trace_text_uninit(&trace);
    switch_ports_uninit(&ports);
    return half.finding;
}

static void
test_rules_one_host(void)
{
    static const struct {
        enum finding finding;
        const char *text;
    } cases[] = {
        { FINDING_PASS, FLOW ACTIONS "1,5" },
        { FINDING_PASS, ACTIONS "meter(1),clone(ct(commit,nat(src)),5)" },
        { FINDING_PASS, ACTIONS "check_pkt_len(size=9,gt(drop),le(5))" },
        { FINDING_PASS, ACTIONS "ct(zone=1),recirc(0x1a)\n"
          "recirc(0x1a) - resume conntrack\n" ACTIONS "5" },
        { FINDING_DROP, FLOW ACTIONS "drop" },
        { FINDING_DROP, FLOW ACTIONS "1,2,55" },
        { FINDING_DROP, ACTIONS "trunc(60),5" },
        { FINDING_DROP, ACTIONS "sample(sample=1.0%,actions(5))" },
        { FINDING_DROP, ACTIONS "check_pkt_len(size=9,gt(5),le(drop))" },
        { FINDING_DROP, ACTIONS "userspace(pid=5,controller(reason=1))" },
        { FINDING_DROP, NORMAL "  -> no learned MAC, flooding\n" ACTIONS "1" },
        { FINDING_DROP, NORMAL "  -> forwarding to learned port\n"
          "  >> OFPPC_NO_FWD set, skipping output\n" ACTIONS "drop" },
        { FINDING_UNKNOWN, NORMAL "  -> forwarding to learned port\n"
          ACTIONS "2" },
        { FINDING_UNKNOWN, FLOW "  >> Nonexistent output port\n"
          ACTIONS "drop" },
        { FINDING_UNREADABLE, "" },
        { FINDING_UNREADABLE, NORMAL },
        { FINDING_UNREADABLE, ACTIONS "future(1),5" },
        { FINDING_UNREADABLE, ACTIONS "5,clone(5" },
        { FINDING_UNREADABLE, ACTIONS "5,recirc(0x1)" },
        { FINDING_UNREADABLE, ACTIONS "5\nTranslation failed (too deep)" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        if (judge(cases[i].text, NULL) != cases[i].finding) {
            CU_FAIL("another finding");
            printf("%d for:\n%s\n", half.finding, cases[i].text);
        }
    }
    judge(FLOW ACTIONS "drop", NULL);
    CU_ASSERT_STRING_EQUAL(half.why, "bridge br0, table 0, priority 9, cookie "
                           "0xab: ip");
}

static void
test_rules_departures(void)
{
    const struct crossing *c = &departure.crossing;

    CU_ASSERT(!judge(NORMAL ACTIONS "1,5", "") && !c->takes[MEDIUM_NIC]);
    CU_ASSERT(!judge(ACTIONS "1,push_vlan(vid=7,pcp=0),2,pop_vlan,5", ""));
    CU_ASSERT(c->takes[MEDIUM_NIC] && c->frames[MEDIUM_NIC].vlan == 7);

    /* The headers outlast a recirculation, but not a clone. */
    CU_ASSERT(!judge(ACTIONS "set(eth(src=02:00:00:00:00:09)),"
                     "clone(push_vlan(vid=7,pcp=0),5),recirc(0x1)\n"
                     "recirc(0x1) - resume\n" ACTIONS TUNNEL("10.2.0.3") ","
                     TUNNEL("10.2.0.2"), "10.2.0.2"));
    CU_ASSERT_STRING_EQUAL(departure.ports[MEDIUM_TUNNEL], "t2");

    const struct frame *f = &c->frames[MEDIUM_TUNNEL];
    CU_ASSERT(f->key == 7 && f->option == 0x10002 && f->option_class == 0x102
              && f->option_type == 0x80 && f->src.ea[5] == 9 && !f->vlan);

    CU_ASSERT(!judge(ACTIONS "tnl_push(tnl_port(3),header(size=58,type=5,"
                     "eth(dst=02:00:00:00:00:02,src=02:00:00:00:00:01),"
                     "ipv4(src=10.2.0.1,dst=10.2.0.2,proto=17),udp(src=0,"
                     "dst=6081),geneve(crit,vni=0x8,options(" OPTION "))),"
                     "out_port(1)),2", ""));
    CU_ASSERT(f->key == 8 && f->option == 0x10002 && !c->takes[MEDIUM_NIC]);

    CU_ASSERT_EQUAL(judge(FLOW ACTIONS "1", ""), FINDING_DROP);
    CU_ASSERT_EQUAL(judge(FLOW ACTIONS "drop", "10.2.0.2"), FINDING_DROP);
    CU_ASSERT_EQUAL(judge(FLOW ACTIONS "drop", "10.2.0.4"), FINDING_UNKNOWN);
    CU_ASSERT_EQUAL(judge(NORMAL FLOW ACTIONS "drop", ""), FINDING_DROP);
    CU_ASSERT_EQUAL(judge(ACTIONS "set(tunnel(dst=10.2.0.2,geneve(" OPTION
                          OPTION "))),3", ""), FINDING_UNREADABLE);
}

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
        CU_ASSERT_EQUAL(switch_ports_find(&ports, "system", 1, &in6addr_any)
                        ->kind, is_tap ? SWITCH_PORT_LOCAL : SWITCH_PORT_NIC);
        CU_ASSERT_EQUAL(switch_ports_find(&ports, "system", 2, &in6addr_any)
                        ->kind, is_tap ? SWITCH_PORT_VETH : SWITCH_PORT_LOCAL);
        switch_ports_uninit(&ports);
    }
    smap_destroy(&eth0.status);
    smap_destroy(&veth.status);
}

CU_TestInfo rules_tests[] = {
    { "verdicts", test_rules_verdicts },
    { "inheritance", test_rules_inheritance },
    { "addresses", test_rules_addresses },
    { "one host", test_rules_one_host },
    { "departures", test_rules_departures },
    { "kinds of ports", test_rules_kinds_of_ports },
    CU_TEST_INFO_NULL,
};
