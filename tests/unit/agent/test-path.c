/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/path/path.h"
#include "test-agent.h"

#include <string.h>

#include "util.h"

static const uint8_t gids[5][1][16] = {
    { { 0xfe, 0x80, [15] = 1 } }, { { 0xfe, 0x80, [15] = 2 } },
    { { 0xfe, 0x80, [15] = 3 } }, { { 0xfe, 0x80, [15] = 4 } },
    { { 0xfe, 0x80, [15] = 5 } },
};

static const struct path_port path_ports[] = {
    { .name = "p1", .bridge = "dvs0", .vlan = 10, .up = true,
      .reason = NULL, .gids = gids[0], .n_gids = 1 },
    { .name = "p2", .bridge = "dvs0", .vlan = 10, .up = true,
      .reason = NULL, .gids = gids[1], .n_gids = 1 },
    { .name = "p3", .bridge = "dvs0", .vlan = 20, .up = true,
      .reason = NULL, .gids = gids[2], .n_gids = 1 },
    { .name = "p4", .bridge = "dvs1", .vlan = 10, .up = true,
      .reason = NULL, .gids = gids[3], .n_gids = 1 },
    { .name = "p5", .bridge = "dvs0", .vlan = 10, .up = false,
      .reason = "duplicate gid", .gids = gids[4], .n_gids = 1 },
};

/* Source, last byte of the GID, and what comes of it. */
static const struct {
    int src;
    uint8_t gid;
    enum port_path path;
    enum port_answer answer;
    const char *rule;
    const char *words;          /* In the reason. */
} cases[] = {
    { 0, 2, PORT_PATH_MEMCPY, 0, "same host", "" },
    { 0, 1, PORT_PATH_MEMCPY, 0, "same host", "" },
    { 0, 9, PORT_PATH_NONE, PORT_ANSWER_NO_TARGET, "no such gid",
      "no port has gid fe80::9" },
    { 0, 3, PORT_PATH_NONE, PORT_ANSWER_REFUSED, "other VLAN",
      "gid fe80::3 belongs to p3 on VLAN 20, p1 is on VLAN 10" },
    { 0, 4, PORT_PATH_NONE, PORT_ANSWER_REFUSED, "other switch",
      "(ovs-vsctl del-port" },
    { 0, 5, PORT_PATH_NONE, PORT_ANSWER_NO_TARGET, "destination port down",
      "duplicate gid" },
    { 4, 1, PORT_PATH_NONE, PORT_ANSWER_REFUSED, "source port down",
      "p5 is down: duplicate gid" },
};

static void
test_path_table(void)
{
    struct path_decision d;
    struct path_view view;

    path_view_init(&view);
    for (size_t i = 0; i < ARRAY_SIZE(path_ports); i++) {
        path_view_add(&view, &path_ports[i]);
    }
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const uint8_t gid[16] = { 0xfe, 0x80, [15] = cases[i].gid };

        path_decide(&view, &path_ports[cases[i].src], gid, PORT_QP_RC, &d);
        CU_ASSERT_EQUAL(d.path, cases[i].path);
        CU_ASSERT_EQUAL(d.answer, cases[i].answer);
        CU_ASSERT_STRING_EQUAL(d.rule, cases[i].rule);
        CU_ASSERT_PTR_NOT_NULL(strstr(d.reason, cases[i].words));
        CU_ASSERT_TRUE(d.path == PORT_PATH_NONE || d.dst);
        /* A guest learns nothing about other ports. */
        CU_ASSERT_PTR_NULL(strstr(d.guest_reason, "p3"));
        CU_ASSERT_PTR_NULL(strstr(d.guest_reason, "dvs"));
    }
    path_view_uninit(&view);
}

static void
test_path_prefers_reachable_twin(void)
{
    const struct path_port twin = { .name = "p6", .bridge = "dvs0",
                                    .vlan = 20, .up = true,
                                    .gids = gids[1], .n_gids = 1 };
    struct path_decision d;
    struct path_view view;

    path_view_init(&view);
    path_view_add(&view, &twin);
    path_view_add(&view, &path_ports[1]);
    path_decide(&view, &path_ports[0], gids[1][0], PORT_QP_RC, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_MEMCPY);
    CU_ASSERT_PTR_EQUAL(d.dst, &path_ports[1]);
    path_decide(&view, &path_ports[2], gids[1][0], PORT_QP_RC, &d);
    CU_ASSERT_PTR_EQUAL(d.dst, &twin);
    path_view_uninit(&view);
}

static void
test_path_of_two_ports(void)
{
    struct path_decision d;

    path_decide_ports(&path_ports[0], &path_ports[1], PORT_QP_RC, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_MEMCPY);
    path_decide_ports(&path_ports[0], &path_ports[2], PORT_QP_RC, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_NONE);
}

/* Decides for one QP between two hosts with uplinks; 'pin': a policy. */
static void
decide_far(const char *no_hca, enum port_path pin, struct path_decision *d)
{
    static const struct path_uplink uplinks[] = { { "up0", "dvs0", true,
                                                    NULL } };
    static const struct path_host here = { "a", true, NULL, uplinks, 1 };
    static const struct path_host there = { "b", false, NULL, uplinks, 1 };
    struct path_port src = path_ports[0], dst = path_ports[1];
    struct path_view view;

    src.host = &here;
    dst.host = &there;
    src.hca_trusted = dst.hca_trusted = true;
    src.pin = pin;
    src.pinned_by = "Interface p1";
    path_view_init(&view);
    path_view_add(&view, &dst);
    path_decide_qp(&view, &src, dst.gids[0], PORT_QP_RC, no_hca, d);
    path_view_uninit(&view);
}

static void
test_path_qp_without_hca(void)
{
    static const char why[] = "its program is an old one";
    struct path_decision d;

    decide_far(NULL, PORT_PATH_NONE, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_HCA);
    CU_ASSERT_FALSE(d.pinned);
    decide_far(why, PORT_PATH_NONE, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_TCP);
    decide_far(NULL, PORT_PATH_HCA, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_HCA);
    CU_ASSERT_TRUE(d.pinned);
    decide_far(why, PORT_PATH_HCA, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_NONE);
    CU_ASSERT_PTR_NOT_NULL(strstr(d.reason, why));
    CU_ASSERT_PTR_NOT_NULL(strstr(d.reason, "remove Interface p1 "));
}

/* Either port's limit keeps a pair off the HCA, whatever the pin says. */
static void
test_path_rate_limit(void)
{
    static const struct path_uplink uplink = { "up0", "dvs0", true, NULL };
    static const struct path_host here = { "a", true, NULL, &uplink, 1 };
    static const struct path_host there = { "b", false, NULL, &uplink, 1 };

    for (int i = 0; i < 4; i++) {
        struct path_port ports[] = { path_ports[0], path_ports[1] };
        struct path_port *limited = &ports[i % 2];
        struct path_step steps[PATH_MAX_STEPS];
        struct path_decision d;
        struct path_view view;
        bool is_explained = false;
        char words[64];

        ports[0].host = &here;
        ports[1].host = &there;
        ports[0].hca_trusted = ports[1].hca_trusted = true;
        ports[0].pin = i / 2 ? PORT_PATH_HCA : PORT_PATH_NONE;
        ports[0].pinned_by = "Interface p1";
        limited->is_limited = true;
        snprintf(words, sizeof words, "%s has a rate limit", limited->name);
        path_view_init(&view);
        path_view_add(&view, &ports[1]);

        size_t n = path_trace(&view, &ports[0], ports[1].gids[0], PORT_QP_RC,
                              NULL, &d, steps);
        for (size_t j = 0; j < n; j++) {
            is_explained = is_explained || strstr(steps[j].found, words);
        }
        CU_ASSERT_EQUAL(d.path, PORT_PATH_TCP);
        CU_ASSERT_TRUE(is_explained);
        path_view_uninit(&view);
    }
}

/* A pin holds against a QP that an HCA cannot carry. */
static void
test_path_pinned_and_unfit(void)
{
    static const struct path_uplink uplink = { "up0", "dvs0", true, NULL };
    static const struct path_host here = { "a", true, NULL, &uplink, 1 };
    static const struct path_host there = { "b", false, NULL, &uplink, 1 };

    for (int i = 0; i < 2; i++) {
        const struct path_obstacles qp = {
            .no_offload = "a kernel's QP",
            .no_transport = "an end may not use an HCA",
        };
        struct path_port src = path_ports[0], dst = path_ports[1];
        struct path_decision d;
        struct path_view view;

        src.host = &here;
        src.hca_trusted = true;
        src.pin = PORT_PATH_HCA;
        src.pinned_by = "Interface p1";
        dst.host = &there;
        dst.hca_trusted = i;
        path_view_init(&view);
        path_view_add(&view, &dst);
        path_decide_pair(&view, &src, NULL, dst.gids[0], PORT_QP_RC, &qp, &d);
        CU_ASSERT_EQUAL(d.path, PORT_PATH_NONE);
        path_view_uninit(&view);
    }
}

/* A policy of path tcp, while the peer's host is not reached: who is bound
 * stays, and others wait. */
static void
test_path_pinned_and_not_reached(void)
{
    static const struct path_host here = { .name = "a", .local = true };
    static const struct path_host there = { .name = "b",
                                            .unreachable = "closed" };
    struct path_port src = path_ports[0], dst = path_ports[1];
    struct path_decision d;

    src.host = &here;
    dst.host = &there;
    src.pin = PORT_PATH_TCP;
    src.pinned_by = "Interface p1";
    path_decide_ports(&src, &dst, PORT_QP_RC, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_NONE);
    CU_ASSERT_EQUAL(d.answer, PORT_ANSWER_WAITING);
    CU_ASSERT_PTR_NOT_NULL(strstr(d.reason, "closed"));
}

/* A tunnel, to a host that was not contacted yet, that answers, and that does
 * not. */
static void
test_path_tunnel(void)
{
    static const struct path_host here = { .name = "a", .local = true };
    struct path_host there = { .name = "b" };
    struct path_port src = path_ports[0], dst = path_ports[1];
    struct path_decision d;

    src.host = &here;
    dst.host = &there;
    path_decide_ports(&src, &dst, PORT_QP_RC, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_TCP);
    CU_ASSERT_PTR_NOT_NULL(strstr(d.reason, "not known"));
    there.reached = true;
    path_decide_ports(&src, &dst, PORT_QP_RC, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_TCP);
    CU_ASSERT_STRING_EQUAL(d.reason, "a and b are joined by a tunnel");
    there.unreachable = "closed";
    path_decide_ports(&src, &dst, PORT_QP_RC, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_NONE);
    CU_ASSERT_PTR_NOT_NULL(strstr(d.reason, "closed (ovs-pvrdmad must run"));
}

CU_TestInfo path_tests[] = {
    { "by a tunnel", test_path_tunnel },
    { "pinned, with a QP that is unfit", test_path_pinned_and_unfit },
    { "pinned, and not reached", test_path_pinned_and_not_reached },
    { "a QP that an HCA cannot carry", test_path_qp_without_hca },
    { "a rate limit", test_path_rate_limit },
    { "table", test_path_table },
    { "prefers reachable twin", test_path_prefers_reachable_twin },
    { "of two ports", test_path_of_two_ports },
    CU_TEST_INFO_NULL,
};
