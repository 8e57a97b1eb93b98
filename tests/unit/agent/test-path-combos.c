/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The path decision over every combination of what its rules look at, against
 * an oracle that is written from the other end: the path that comes out,
 * rather than rules in order. */

#include <config.h>

#include "agent/config/policy.h"
#include "agent/path/path.h"
#include "test-agent.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/syscalls.h"
#include "smap.h"
#include "sset.h"
#include "util.h"

enum uplink { NO_UPLINK, UPLINK_DOWN, UPLINK_UP, N_UPLINK };

/* VM hardware versions without RDMA, with it, and with native endpoints. */
static const unsigned int hw_versions[] = { 12, 17, 18 };

/* One combination. */
struct combo {
    bool src_up, dst_up, same_switch, same_vlan, same_host, reachable;
    bool native;                /* The destination is no port. */
    bool allowed[2], trusted[2];
    unsigned int hw_version[2];
    enum uplink uplink[2];
    enum port_path pin[2];
    enum port_qp_type type;
};

static const uint8_t gid_a[1][16] = { { 0xfe, 0x80, [15] = 1 } };
static const uint8_t gid_b[1][16] = { { 0xfe, 0x80, [15] = 2 } };

static bool
oracle_hca(const struct combo *c)
{
    return !c->same_host && c->uplink[0] == UPLINK_UP
           && c->uplink[1] == UPLINK_UP
           && c->trusted[0] && c->trusted[1] && c->type != PORT_QP_UD;
}

/* Only an HCA reaches native endpoints, of which nothing else is known. */
static enum port_path
oracle_native(const struct combo *c)
{
    return c->src_up && c->same_switch && c->same_vlan && c->allowed[0]
           && c->trusted[0] && c->uplink[0] == UPLINK_UP
           && c->hw_version[0] == 18
           && (!c->pin[0] || c->pin[0] == PORT_PATH_HCA)
           ? PORT_PATH_HCA : PORT_PATH_NONE;
}

static enum port_path
oracle(const struct combo *c)
{
    enum port_path pin = c->pin[0] ? c->pin[0] : c->pin[1];
    bool tcp = c->same_host || c->reachable;

    if (!c->src_up || !c->dst_up || !c->same_switch || !c->same_vlan
        || !c->allowed[0] || !c->allowed[1]
        || c->hw_version[0] == 12 || c->hw_version[1] == 12
        || (c->pin[0] && c->pin[1] && c->pin[0] != c->pin[1])) {
        return PORT_PATH_NONE;
    }
    switch (pin) {
    case PORT_PATH_MEMCPY:
        return c->same_host ? PORT_PATH_MEMCPY : PORT_PATH_NONE;
    case PORT_PATH_HCA:
        return oracle_hca(c) ? PORT_PATH_HCA : PORT_PATH_NONE;
    case PORT_PATH_TCP:
        return tcp ? PORT_PATH_TCP : PORT_PATH_NONE;
    case PORT_PATH_NONE:
    default:
        return c->same_host ? PORT_PATH_MEMCPY
               : oracle_hca(c) ? PORT_PATH_HCA
               : tcp ? PORT_PATH_TCP : PORT_PATH_NONE;
    }
}

/* Picks the next digit, of base 'n', off '*rest'. */
static unsigned int
digit(unsigned int *rest, unsigned int n)
{
    unsigned int d = *rest % n;
    *rest /= n;
    return d;
}

/* What each end has, be it source (0) or destination (1). */
static void
combo_init_end(struct combo *c, int k, unsigned int *rest)
{
    c->allowed[k] = digit(rest, 2);
    c->trusted[k] = digit(rest, 2);
    c->uplink[k] = digit(rest, N_UPLINK);
    c->pin[k] = digit(rest, 4);
    c->hw_version[k] = hw_versions[digit(rest, ARRAY_SIZE(hw_versions))];
}

/* Makes the combination numbered 'i' of those with a native destination, which
 * has no more than a place, or of those with a port.  Returns false beyond the
 * last. */
static bool
combo_init(struct combo *c, bool native, unsigned int i)
{
    *c = (struct combo) { .native = native };
    c->src_up = digit(&i, 2);
    c->same_switch = digit(&i, 2);
    c->same_vlan = digit(&i, 2);
    c->type = PORT_QP_RC + digit(&i, 3);
    combo_init_end(c, 0, &i);
    if (!native) {
        c->dst_up = digit(&i, 2);
        c->same_host = digit(&i, 2);
        c->reachable = digit(&i, 2);
        combo_init_end(c, 1, &i);
    }
    return !i;
}

/* Is what was decided also explained? */
static bool
is_explained(const struct path_decision *d)
{
    return d->rule && d->reason[0]
           && (d->path != PORT_PATH_NONE
               || (d->answer && d->guest_reason[0]
                   && !strstr(d->guest_reason, "vm")));
}

/* Returns the number of mistakes in the trace of what was decided as '*d'. */
static unsigned int
check_trace(const struct path_view *view, const struct path_port *src,
            enum port_qp_type type, const struct path_decision *d)
{
    struct path_step steps[PATH_MAX_STEPS];
    struct path_decision traced;
    bool all_found = true;

    size_t n = path_trace(view, src, gid_b[0], type, NULL, &traced, steps);
    for (size_t i = 0; i < n; i++) {
        all_found = all_found && steps[i].found[0]
                    && steps[i].decided == (i == n - 1);
    }
    return (traced.path != d->path) + (strcmp(traced.rule, d->rule) != 0)
           + !all_found;
}

/* Returns the number of mistakes, with 'trace' those of the trace, too. */
static unsigned int
check_combo(const struct combo *c, bool trace)
{
    static struct sset nobody = SSET_INITIALIZER(&nobody);
    const struct path_uplink uplinks[2] = {
        { "up0", "dvs0", c->uplink[0] == UPLINK_UP, "no carrier" },
        { "up1", c->same_switch ? "dvs0" : "dvs1",
          c->uplink[1] == UPLINK_UP, "no carrier" },
    };
    const struct path_host hosts[2] = {
        { "hostA", true, NULL, &uplinks[0], c->uplink[0] != NO_UPLINK },
        { "hostB", false, c->reachable ? NULL : "does not answer",
          &uplinks[1], c->uplink[1] != NO_UPLINK },
    };
    const struct path_port a = {
        .name = "vm1", .bridge = "dvs0", .vlan = 10, .up = c->src_up,
        .gids = gid_a, .n_gids = 1, .host = &hosts[0],
        .hw_version = c->hw_version[0], .native_ids = c->native,
        .hca_trusted = c->trusted[0], .pin = c->pin[0],
        .pinned_by = "Interface vm1",
        .allowed_peers = c->allowed[0] ? NULL : &nobody,
    };
    const struct path_port b = {
        .name = "vm2", .bridge = c->same_switch ? "dvs0" : "dvs1",
        .vlan = c->same_vlan ? 10 : 20, .up = c->dst_up,
        .gids = gid_b, .n_gids = 1, .host = &hosts[!c->same_host],
        .hw_version = c->hw_version[1],
        .hca_trusted = c->trusted[1], .pin = c->pin[1],
        .pinned_by = "Interface vm2",
        .allowed_peers = c->allowed[1] ? NULL : &nobody,
    };
    const struct path_native native = {
        b.bridge, b.vlan, { 0xfe, 0x80, [15] = 2 }, "storage array",
    };
    struct path_decision ab, ba;
    struct path_view view;

    path_view_init(&view);
    path_view_add(&view, &a);
    if (c->native) {
        path_view_add_native(&view, &native);
    } else {
        path_view_add(&view, &b);
    }
    path_decide(&view, &a, gid_b[0], c->type, &ab);
    path_decide_ports(&b, &a, c->type, &ba);
    unsigned int n_wrong = trace ? check_trace(&view, &a, c->type, &ab) : 0;
    path_view_uninit(&view);

    return n_wrong + (ab.path != (c->native ? oracle_native(c) : oracle(c)))
           + (!c->native && ba.path != ab.path) + !is_explained(&ab);
}

static void
test_path_every_combination(void)
{
    unsigned int n_wrong = 0, n[2] = { 0, 0 };
    struct combo c;

    for (int native = 0; native < 2; native++) {
        while (combo_init(&c, native, n[native])) {
            /* A trace takes as long as the rest, and sanitizers ten times as
             * long.  Each fifth or seventh meets all values of all digits,
             * whose bases are 2, 3 and 4. */
            if (!SYS_SANITIZED || n[native] % 7 == 0) {
                n_wrong += check_combo(&c, n[native] % 5 == 0);
            }
            n[native]++;
        }
    }
    const unsigned int n_ends = 2 * 2 * N_UPLINK * 4 * ARRAY_SIZE(hw_versions);
    CU_ASSERT_EQUAL(n[true], 8 * 3 * n_ends);
    CU_ASSERT_EQUAL(n[false], 8 * 3 * n_ends * 8 * n_ends);
    CU_ASSERT_EQUAL(n_wrong, 0);
}

/* Native endpoints: by an HCA, or refused with the condition that fails. */
static void
test_path_native(void)
{
    static const struct path_uplink uplink = { "up0", "dvs0", true, NULL };
    static const struct path_host bare = { .name = "hostA", .local = true };
    static const struct path_host host = { "hostA", true, NULL, &uplink, 1 };
    static const struct path_native native = {
        "dvs0", 0, { 0xfe, 0x80, [15] = 9 }, "storage array",
    };
    static const struct {
        unsigned int hw_version;
        bool native_ids, trusted, uplink;
        enum port_path pin, path;
        const char *words;
    } rows[] = {
        { 18, true, true, true, 0, PORT_PATH_HCA, "uplink up0" },
        { 18, true, true, true, PORT_PATH_HCA, PORT_PATH_HCA, "uplink up0" },
        { 18, true, true, true, PORT_PATH_TCP, PORT_PATH_NONE,
          "pvrdma-path=tcp of Interface vm1 cannot be" },
        { 17, true, true, true, 0, PORT_PATH_NONE, "hw-version=18" },
        { 18, false, true, true, 0, PORT_PATH_NONE, "ids=native" },
        { 18, true, false, true, 0, PORT_PATH_NONE, "hca=trusted" },
        { 18, true, true, false, 0, PORT_PATH_NONE, "no uplink" },
    };
    struct path_view view;

    path_view_init(&view);
    path_view_add_native(&view, &native);
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct path_port src = {
            .name = "vm1", .bridge = "dvs0", .up = true, .gids = gid_a,
            .n_gids = 1, .host = rows[i].uplink ? &host : &bare,
            .hw_version = rows[i].hw_version,
            .native_ids = rows[i].native_ids,
            .hca_trusted = rows[i].trusted,
            .pin = rows[i].pin, .pinned_by = "Interface vm1",
        };
        struct path_decision d;

        path_decide(&view, &src, native.gid, PORT_QP_RC, &d);
        CU_ASSERT_EQUAL(d.path, rows[i].path);
        CU_ASSERT_STRING_EQUAL(d.rule, "native endpoint");
        CU_ASSERT_PTR_NOT_NULL(strstr(d.reason, rows[i].words));
        CU_ASSERT_PTR_EQUAL(d.native, &native);
        src.vlan = 5;           /* It is on another VLAN then. */
        path_decide(&view, &src, native.gid, PORT_QP_RC, &d);
        CU_ASSERT_STRING_EQUAL(d.rule, "no such gid");
    }
    path_view_uninit(&view);
}

/* Allowed peers that are native endpoints which nobody has listed. */
static void
test_path_native_any(void)
{
    static const struct path_uplink uplink = { "up0", "dvs0", true, NULL };
    static const struct path_host host = { "hostA", true, NULL, &uplink, 1 };
    static const uint8_t gids[2][16] = {
        { [10] = 0xff, 0xff, 192, 0, 2, 50 },
        { [10] = 0xff, 0xff, 192, 0, 2, 51 },
    };
    struct sset peers = SSET_INITIALIZER(&peers);
    const struct path_port by_host = {
        .name = "vm1", .bridge = "dvs0", .up = true, .gids = gid_a,
        .n_gids = 1, .host = &host, .native_ids = true, .native_any = true,
        .hca_trusted = true, .allowed_peers = &peers,
    };
    struct path_port by_cluster = by_host;
    struct path_decision d;
    struct path_view view;

    sset_add(&peers, "::ffff:192.0.2.50");
    by_cluster.allowed_peers = NULL;
    by_cluster.cluster_peers = &peers;
    path_view_init(&view);
    for (int i = 0; i < 2; i++) {
        const struct path_port *src = i ? &by_cluster : &by_host;

        path_decide(&view, src, gids[0], PORT_QP_RC, &d);
        CU_ASSERT_EQUAL(d.path, PORT_PATH_HCA);
        path_decide(&view, src, gids[1], PORT_QP_RC, &d);
        CU_ASSERT_STRING_EQUAL(d.rule, "peer not allowed");
    }
    path_view_uninit(&view);
    sset_destroy(&peers);
}

/* Allowed peers, by name and by GID in any spelling; and old hardware. */
static void
test_path_policy(void)
{
    struct smap own = SMAP_INITIALIZER(&own), bridge
        = SMAP_INITIALIZER(&bridge);
    struct path_port a = { .name = "vm1", .bridge = "dvs0", .up = true,
                           .gids = gid_a, .n_gids = 1 };
    const struct path_port b = { .name = "vm2", .bridge = "dvs0", .up = true,
                                 .gids = gid_b, .n_gids = 1 };
    static const struct {
        const char *peers;
        bool allowed;
    } rows[] = {
        { "vm2", true }, { "vm3, FE80:0::2", true }, { "vm3", false },
        { "", false }, { "10.0.0.1 vm2", true }, { "fe80::3", false },
    };
    struct path_decision d;
    struct policy policy;

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        smap_replace(&own, "pvrdma-allowed-peers", rows[i].peers);
        CU_ASSERT_PTR_NULL(policy_init(&policy, "vm1", &own, "dvs0",
                                       &bridge));
        a.allowed_peers = &policy.allowed_peers;
        path_decide_ports(&a, &b, PORT_QP_RC, &d);
        CU_ASSERT_EQUAL(d.path == PORT_PATH_MEMCPY, rows[i].allowed);
        path_decide_ports(&b, &a, PORT_QP_RC, &d);
        CU_ASSERT_EQUAL(d.path == PORT_PATH_MEMCPY, rows[i].allowed);
        policy_uninit(&policy);
    }
    /* The cluster's list and the host's own both have to hold. */
    struct sset cluster = SSET_INITIALIZER(&cluster);
    struct sset both = SSET_INITIALIZER(&both);

    sset_add(&cluster, "vm3");
    sset_add_array(&both, (char *[]) { "vm2", "vm3" }, 2);
    a.allowed_peers = &both;
    a.cluster_peers = &cluster;
    path_decide_ports(&a, &b, PORT_QP_RC, &d);
    CU_ASSERT_STRING_EQUAL(d.rule, "peer not allowed");
    CU_ASSERT_PTR_NOT_NULL(strstr(d.reason, "the cluster's allowed peers"));
    a.cluster_peers = &both;
    path_decide_ports(&b, &a, PORT_QP_RC, &d);
    CU_ASSERT_EQUAL(d.path, PORT_PATH_MEMCPY);
    a.allowed_peers = &cluster;
    path_decide_ports(&b, &a, PORT_QP_RC, &d);
    CU_ASSERT_STRING_EQUAL(d.rule, "peer not allowed");
    sset_destroy(&cluster);
    sset_destroy(&both);

    a.allowed_peers = a.cluster_peers = NULL;
    a.hw_version = 12;
    path_decide_ports(&b, &a, PORT_QP_RC, &d);
    CU_ASSERT_STRING_EQUAL(d.rule, "hardware version");
    smap_destroy(&own);
    smap_destroy(&bridge);
}

/* The Interface's word is before the Bridge's, and a mistake is explained. */
static void
test_policy_pin(void)
{
    static const struct {
        const char *own, *bridge;
        enum port_path pin;
        const char *by;
    } rows[] = {
        { NULL, NULL, PORT_PATH_NONE, NULL },
        { "tcp", NULL, PORT_PATH_TCP, "Interface vm1" },
        { NULL, "memcpy", PORT_PATH_MEMCPY, "Bridge dvs0" },
        { "hca", "memcpy", PORT_PATH_HCA, "Interface vm1" },
        { "fast", "memcpy", PORT_PATH_NONE, NULL },
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct smap own = SMAP_INITIALIZER(&own);
        struct smap bridge = SMAP_INITIALIZER(&bridge);
        struct policy policy, clone;

        if (rows[i].own) {
            smap_add(&own, "pvrdma-path", rows[i].own);
        }
        if (rows[i].bridge) {
            smap_add(&bridge, "pvrdma-path", rows[i].bridge);
        }
        char *error = policy_init(&policy, "vm1", &own, "dvs0", &bridge);
        bool bad = rows[i].own && !strcmp(rows[i].own, "fast");
        CU_ASSERT_EQUAL(error != NULL, bad);
        CU_ASSERT_TRUE(!error || strstr(error, "not \"fast\""));
        CU_ASSERT_EQUAL(policy.pin, rows[i].pin);
        policy_clone(&clone, &policy);
        policy_uninit(&policy);
        CU_ASSERT_TRUE(rows[i].by ? clone.pinned_by
                       && !strcmp(clone.pinned_by, rows[i].by)
                       : !clone.pinned_by);
        policy_uninit(&clone);
        free(error);
        smap_destroy(&own);
        smap_destroy(&bridge);
    }
}

CU_TestInfo path_combo_tests[] = {
    { "every combination", test_path_every_combination },
    { "native endpoints", test_path_native },
    { "any native endpoint", test_path_native_any },
    { "allowed peers", test_path_policy },
    { "pinned paths", test_policy_pin },
    CU_TEST_INFO_NULL,
};
