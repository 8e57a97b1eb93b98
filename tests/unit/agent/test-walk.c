/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Walks by answers that the tests' switch does not give: those of the kernel's
 * datapath, of other versions, and of outages.  The generated networks of the
 * system tests have the rest. */

#include <config.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/rules/switch-ports.h"
#include "agent/rules/walk.h"
#include "common/value.h"
#include "packets.h"
#include "util.h"

#include "test-agent.h"

static const char dpif_show[] =
    "system@ovs-system: hit:5 missed:1\n"
    "  br0:\n"
    "    br0 65534/1: (internal)\n"
    "    eth0 1/2: (system)\n"
    "    patch 2/none: (patch: peer=other)\n"
    "    t3 3/3: (geneve: csum=true, key=flow, remote_ip=10.2.0.3)\n"
    "    t2 4/3: (geneve: csum=true, key=flow, remote_ip=10.2.0.2)\n"
    "    tap 5/4: (tap)\n"
    "    peer 6/5: (tap)\n"
    "    monitor 7/6: (tap)\n"
    "  br1:\n"
    "    other 1/none: (patch: peer=patch)\n";

/* Parts of answers. */
#define FLOW "bridge(\"br0\")\n-------------\n    TABLE\n" \
             " 0. ip, priority 9, cookie 0xab\n"
#define DO(ACTION) "    " ACTION "\n"
#define SAY(REMARK) "     -> " REMARK "\n"
#define WARN(REMARK) "     >> " REMARK "\n"
#define END_BY(MEGAFLOW, ACTIONS) \
    "\nFinal flow: unchanged\nMegaflow: " MEGAFLOW "\nDatapath actions: " \
    ACTIONS "\n"
#define END(ACTIONS) END_BY("ip", ACTIONS)
#define DELIVERS FLOW DO("output:6") END("5")
#define NORMAL(REMARK) FLOW DO("NORMAL") SAY(REMARK)
#define CT(ARGUMENTS) DO("ct(" ARGUMENTS ")")
#define FORKS SAY("A clone of the packet is forked to recirculate. The " \
                  "forked pipeline will be resumed at table 2.") \
              SAY("Sets the packet to an untracked state, and clears all " \
                  "the conntrack fields.")
#define SECTION(FIELDS) \
    "\n====\nrecirc(0x1a) - resume conntrack\n====\n\nFlow: " FIELDS "\n\n" \
    "bridge(\"br0\")\nthaw\n" END_BY("tun_id=0x7,ip", "drop")
#define TRACKS FLOW CT("table=2") DO("drop") FORKS END("ct,recirc(0x1a)") \
               SECTION("udp")
#define OPTION "{class=0x102,type=0x80,len=4,0x10002}"
#define TUNNEL(IP) "set(tunnel(tun_id=0x7,dst=" IP ",ttl=64,tp_dst=6081," \
                   "geneve(" OPTION "),flags(df|csum|key))),3"

static struct half_question question;
static struct walk_result result;
static const char *absent;      /* A port that the switch lacks, or NULL. */
static int n_calls;
static char last_flow[1024], last_actions[1024];

/* The peer is on this host, or else OVN has it at 'tunnel', which may be "".
 */
static void
ask(const char *tunnel)
{
    question = (struct half_question) {
        .from = { .port = "a", .companion = "tap", .is_local = true,
                  .mac = ETH_ADDR_C(02, 00, 00, 00, 00, 01) },
        .to = { .port = "b", .companion = tunnel ? NULL : "peer",
                .is_local = !tunnel,
                .mac = ETH_ADDR_C(02, 00, 00, 00, 00, 02) },
    };
    free(value_parse_ip("10.9.0.1", &question.from.address));
    free(value_parse_ip("10.9.0.2", &question.to.address));
    free(value_parse_ip(tunnel ? tunnel : "", &question.to.tunnel));
    absent = NULL;
}

/* Answers the calls of a walk in turn, and all further ones by the last. */
static enum finding
walk_by(const char *const answers[])
{
    struct walk *walk = walk_create();
    char *show = xstrdup(dpif_show);
    const struct walk_call *call;
    const struct shash_node *node;
    struct switch_ports ports;

    if (absent) {
        strchr(strstr(show, absent), '/')[0] = ' ';
    }
    switch_ports_init(&ports, show);
    SHASH_FOR_EACH (node, &ports.by_name) {
        struct switch_port *port = node->data;

        port->is_switched = port->is_live = true;
    }
    for (n_calls = 0; n_calls < 1000
                      && (call = walk_next(walk, &question, &ports, &result));
         n_calls++) {
        ovs_strlcpy(last_flow, call->arguments[1], sizeof last_flow);
        ovs_strlcpy(last_actions, call->arguments[2], sizeof last_actions);
        walk_take(walk, &question, &ports, answers[0], "");
        answers += answers[1] != NULL;
    }
    walk_destroy(walk);
    switch_ports_uninit(&ports);
    free(show);
    return result.half.finding;
}

#define WALK(...) walk_by((const char *const[]) { __VA_ARGS__, NULL })

static void
test_walk_one_step(void)
{
    static const struct {
        enum finding finding;
        const char *text;
    } cases[] = {
        { FINDING_PASS, FLOW DO("output:6") END("1,5") },
        { FINDING_PASS, FLOW DO("FLOOD") END("meter(1),clone(ct(commit),5)") },
        { FINDING_PASS, FLOW DO("output:NXM_NX_REG0[]") SAY("output port is 6")
          END("5,future(1)") },
        { FINDING_PASS, FLOW DO("clone(mod_tp_dst:9,output:7)")
          DO("mod_tp_dst:9") DO("output:7") DO("output:6")
          END("set(udp(dst=9)),6,set(udp(dst=4791)),5") },

        /* Another bridge's changes end with it. */
        { FINDING_PASS, FLOW DO("output:2") DO("bridge(\"br1\")") DO("-----")
          "         0. priority 1\n            mod_tp_dst:9\n"
          DO("output:6") END("5") },

        /* Only a copy arrives. */
        { FINDING_DROP, FLOW DO("drop") END("5") },
        { FINDING_DROP, FLOW DO("output(port=6,max_len=60)")
          END("trunc(60),5") },
        { FINDING_DROP, FLOW DO("check_pkt_larger(9)->reg0[0]")
          DO("resubmit(,1)") "     1. reg0=1, priority 1\n"
          "            output:6\n" DO("resubmit(,1)") " 1. No match.\n"
          DO("drop") END("check_pkt_len(size=9,gt(5),le(drop))") },

        /* The guest would not take it. */
        { FINDING_DROP, FLOW DO("mod_vlan_vid:3") DO("output:6")
          END("push_vlan(vid=3,pcp=0),5") },
        { FINDING_DROP, FLOW DO("load:0x1->NXM_OF_IP_DST[0..7]") DO("output:6")
          END("set(ipv4(dst=0.0.0.1/0.0.0.255)),5") },
        { FINDING_DROP, FLOW CT("commit,nat(dst=10.9.0.2:80)")
          DO("nat(dst=10.9.0.2:80)") SAY("Sets the packet to an untracked")
          DO("output:6") END("ct(commit,nat(dst=10.9.0.2:80)),5") },

        { FINDING_DROP, FLOW DO("output:6")
          SAY("OFPPC_NO_FWD set, skipping output") END("drop") },
        { FINDING_DROP, FLOW DO("output:9") WARN("Nonexistent output port")
          END("drop") },
        { FINDING_DROP, FLOW DO("output:7")
          WARN("STP not in forwarding state, skipping output") END("drop") },
        { FINDING_DROP, FLOW DO("output:6") END("drop")
          "Translation failed (too deep)" },
        { FINDING_DROP, FLOW DO("drop") END("future(1)") },
        { FINDING_UNKNOWN, FLOW DO("output:6")
          WARN("STP not in forwarding state, skipping output") END("drop") },
        { FINDING_UNREADABLE, "" },
        { FINDING_UNREADABLE, FLOW DO("output:6") },
        { FINDING_UNREADABLE, FLOW DO("output:6") END("future(1),5") },
        { FINDING_UNREADABLE, FLOW DO("output:6") END("clone(5") },
        { FINDING_UNREADABLE, FLOW DO("future") DO("output:6")
          END("set(udp(dst=9)),5") },
    };

    ask(NULL);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        if (WALK(cases[i].text) != cases[i].finding || n_calls != 1) {
            CU_FAIL("another finding");
            printf("%d for:\n%s\n", result.half.finding, cases[i].text);
        }
    }
    WALK(FLOW DO("drop") END("drop"));
    CU_ASSERT_STRING_EQUAL(result.half.why, "bridge br0, table 0, priority 9, "
                           "cookie 0xab: ip");
    CU_ASSERT_EQUAL(result.half.cause, CAUSE_NONE);
}

static void
test_walk_normal(void)
{
    static const char *const remarks[] = {
        NORMAL("no learned MAC for destination, flooding") END("1,2,5,6"),
        NORMAL("forwarding to learned port") END("5"),
        NORMAL("forwarding to learned port") END("6"),
        NORMAL("learned port is input port, dropping") END("drop"),
    };

    ask(NULL);
    for (size_t i = 0; i < ARRAY_SIZE(remarks); i++) {
        CU_ASSERT_EQUAL(WALK(remarks[i], DELIVERS), FINDING_PASS);
        CU_ASSERT_STRING_EQUAL(last_actions, "clone(load:0->vlan_tci,output:2)"
                               ",clone(load:0->vlan_tci,output:6)");
        CU_ASSERT_EQUAL(WALK(remarks[i], "bridge(\"br0\")\n" END("drop")),
                        FINDING_DROP);
    }

    /* A mirror's copy may have taken the packet through NAT with it. */
    CU_ASSERT_EQUAL(WALK(
        "bridge(\"br0\")\n" DO("bridge(\"br1\")") "         0. priority 1\n"
        "            ct(commit,nat(dst=10.1.0.1))\n"
        "            nat(dst=10.1.0.1)\n"
        "             -> Sets the packet to an untracked state\n"
        DO("NORMAL") SAY("forwarding to learned port") END("5"), DELIVERS),
        FINDING_DROP);
    CU_ASSERT_EQUAL(result.half.cause, CAUSE_ACTION);
    CU_ASSERT_EQUAL(WALK(FLOW DO("NORMAL") WARN("disallowed VLAN VID for this "
                                                "input port") END("drop"),
                         DELIVERS), FINDING_DROP);
}

static void
test_walk_tracker(void)
{
    ask(NULL);
    CU_ASSERT_EQUAL(WALK(
        FLOW DO("set_field:0x5->tun_metadata0")
        CT("commit,table=2,zone=3,nat(src=10.1.0.1-10.1.0.9)")
        DO("nat(src=10.1.0.1-10.1.0.9)") FORKS
        END("ct(commit,zone=3,mark=0x2/0xf,nat(src=10.1.0.1-10.1.0.9)),"
            "recirc(0x1a)") SECTION("ct_mark=0x7,udp,reg3=0x5,tun_ttl=0"),
        DELIVERS), FINDING_PASS);
    CU_ASSERT_STRING_EQUAL(last_actions,
                           "load:5->in_port,set_field:0x5->tun_metadata0,"
                           "resubmit(,2)");
    CU_ASSERT(strstr(last_flow, ",ip_src=10.1.0.1,")
              && strstr(last_flow, ",ct_state=0x61,ct_zone=0x3,ct_mark=0x2,"
                        "ct_nw_proto=17,ct_nw_src=10.9.0.1,")
              && strstr(last_flow, ",ct_tp_dst=4791,reg3=0x5,tun_id=0x7"));

    CU_ASSERT_EQUAL(WALK(TRACKS), FINDING_DROP);
    CU_ASSERT(n_calls == WALK_MAX_DEPTH && result.half.cause == CAUSE_LOOP);

    /* A fork's stack is lost. */
    CU_ASSERT_EQUAL(WALK(TRACKS, FLOW DO("pop:NXM_NX_REG0[]")
                         WARN(">> stack underflow <<<<") DO("output:6")
                         END("5")), FINDING_DROP);
    CU_ASSERT_EQUAL(result.half.cause, CAUSE_ACTION);
}

static void
test_walk_hashes(void)
{
    static const char by_hash[] = FLOW DO("output:6")
                                  END_BY("dp_hash=0x0/0x3,ip", "5");

    ask(NULL);
    CU_ASSERT(WALK(by_hash) == FINDING_PASS && n_calls == 4);
    CU_ASSERT_EQUAL(WALK(by_hash, by_hash, by_hash, FLOW END("drop")),
                    FINDING_DROP);
    CU_ASSERT_EQUAL(result.half.cause, CAUSE_HASH);
}

static void
test_walk_routers(void)
{
    static const struct eth_addr router = ETH_ADDR_C(02, 00, 00, 00, 00, fe);

    ask(NULL);
    question.from.is_off_link = question.from.knows_prefix = true;
    WALK(FLOW END("drop"));
    CU_ASSERT_EQUAL(result.half.cause, CAUSE_NO_ROUTER);

    question.from.router = &router;
    CU_ASSERT_EQUAL(WALK(FLOW END("drop"), DELIVERS), FINDING_DROP);
    CU_ASSERT(strstr(last_flow, "eth_dst=02:00:00:00:00:fe") != NULL);

    question.from.knows_prefix = false;
    CU_ASSERT_EQUAL(WALK(FLOW END("drop"), DELIVERS), FINDING_PASS);
    CU_ASSERT(strstr(last_flow, "eth_dst=02:00:00:00:00:02") != NULL);
}

static void
test_walk_departures(void)
{
    const struct crossing *c = &result.departure.crossing;
    const struct frame_tunnel *t = &c->frames[MEDIUM_TUNNEL].tunnel;

    ask("");
    CU_ASSERT(!WALK(FLOW DO("mod_vlan_vid:7") DO("output:1")
                    END("1,push_vlan(vid=7,pcp=0),2")));
    CU_ASSERT(c->takes[MEDIUM_NIC]
              && frame_get_vlan(&c->frames[MEDIUM_NIC].flow) == 7);

    CU_ASSERT(!WALK(FLOW DO("output:4") END(
        "tnl_push(tnl_port(3),header(size=58,type=5,eth(dst=02:00:00:00:00:02,"
        "src=02:00:00:00:00:01),ipv4(src=10.2.0.1,dst=10.2.0.2,proto=17),"
        "udp(src=0,dst=6081),geneve(crit,vni=0x8,options(" OPTION "))),"
        "out_port(1)),push_vlan(vid=7,pcp=0),2")));
    CU_ASSERT(t->key == 8 && t->option == 0x10002 && !c->takes[MEDIUM_NIC]);

    CU_ASSERT_EQUAL(WALK(FLOW DO("output:4") END(
        "set(tunnel(dst=10.2.0.2,geneve(" OPTION OPTION "))),3")),
        FINDING_UNREADABLE);

    ask("10.2.0.2");
    CU_ASSERT(!WALK(FLOW DO("output:3") DO("output:4")
                    END(TUNNEL("10.2.0.3") "," TUNNEL("10.2.0.2"))));
    CU_ASSERT_STRING_EQUAL(result.departure.ports[MEDIUM_TUNNEL].name, "t2");
    CU_ASSERT(t->key == 7 && t->option == 0x10002 && t->option_class == 0x102
              && t->option_type == 0x80 && !strcmp(t->kind, "geneve"));
}

static void
test_walk_outages(void)
{
#define MISSES(PORT) FLOW DO("output:" #PORT) WARN("Nonexistent output port") \
                     END("drop")
    struct departure last;

    ask("");
    CU_ASSERT(!WALK(FLOW DO("output:1") END("2")));
    last = result.departure;
    question.own = &last;
    CU_ASSERT_EQUAL(WALK(MISSES(9)), FINDING_DROP);

    /* Only the way to the peer is excused. */
    absent = "eth0";
    CU_ASSERT_EQUAL(WALK(MISSES(1)), FINDING_UNKNOWN);
    CU_ASSERT_EQUAL(WALK(MISSES(9)), FINDING_DROP);
    CU_ASSERT_EQUAL(WALK(FLOW DO("drop") END("drop")), FINDING_DROP);
    CU_ASSERT_EQUAL(WALK(NORMAL("forwarding to learned port") END("6"),
                         "bridge(\"br0\")\n" END("drop")), FINDING_UNKNOWN);

    ask("10.2.0.2");
    CU_ASSERT_EQUAL(WALK(FLOW DO("output:4") SAY("neighbor cache miss")
                         END("drop")), FINDING_UNKNOWN);
    CU_ASSERT_EQUAL(WALK(FLOW DO("ALL") SAY("output to native tunnel")
                         END("drop")), FINDING_UNKNOWN);
    CU_ASSERT_EQUAL(WALK(FLOW DO("drop") END("drop")), FINDING_DROP);

    /* The list of ports still has the tunnel that the flood misses. */
    CU_ASSERT(!WALK(FLOW DO("output:4") END(TUNNEL("10.2.0.2"))));
    last = result.departure;
    question.own = &last;
    CU_ASSERT_EQUAL(WALK(FLOW DO("output:4") WARN("Nonexistent output port")
                         DO("output:3") END(TUNNEL("10.2.0.3"))),
                    FINDING_UNKNOWN);
    absent = "t2";
    CU_ASSERT_EQUAL(WALK(FLOW DO("drop") END("drop")), FINDING_UNKNOWN);

    /* A bridge without flows excuses nothing unless it is on the way. */
    ask(NULL);
    WALK(FLOW DO("output:2") "bridge(\"br1\")\n 0. No match.\n" END("drop"));
    CU_ASSERT_STRING_EQUAL(result.bare_bridge, "");
    WALK("bridge(\"br0\")\n 0. No match.\n" END("drop"));
    CU_ASSERT_STRING_EQUAL(result.bare_bridge, "br0");
}

CU_TestInfo walk_tests[] = {
    { "one step", test_walk_one_step },
    { "NORMAL", test_walk_normal },
    { "tracker", test_walk_tracker },
    { "hashes", test_walk_hashes },
    { "routers", test_walk_routers },
    { "departures", test_walk_departures },
    { "outages", test_walk_outages },
    CU_TEST_INFO_NULL,
};
