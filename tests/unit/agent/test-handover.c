/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "agent/gateway/handover-plan.h"
#include "openvswitch/dynamic-string.h"
#include "test-agent.h"
#include "util.h"
#include "wire/gateway-msg.h"

#define PATH_BYTES (UINT64_C(10) << 20)

static struct handover_step step;
static uint64_t max_pinned = UINT64_MAX;

/* A word is a gateway's letter, the digits of an address and a subsystem, and
 * marks.  Gateways with small letters retire.  Marks: "!" forced, "a" admin,
 * "p" partial, "?" unknown, "x" unreached, "r" no route back, "s" settling,
 * "l" local, "Q" 600 queues.  ANA: "n" none, "m" some, and "g" or "h" for two
 * sets of groups.  The queues of a path pin PATH_BYTES. */
static struct handover_path
parse(const char *word)
{
    const char *marks = word + 3;

    return (struct handover_path) {
        .gateway = { word[0] },
        .path = {
            .array.s6_addr[15] = word[1], .subsystem = word[2] - '0',
            .state = strchr(marks, 'a') ? GATEWAY_PATH_ADMIN
                     : strchr(marks, 'p') ? GATEWAY_PATH_PARTIAL
                     : strchr(marks, '?') ? GATEWAY_PATH_UNKNOWN
                     : strchr(marks, 's') ? GATEWAY_PATH_SETTLING
                     : GATEWAY_PATH_LIVE,
            .ana = strchr(marks, 'n') ? GATEWAY_ANA_NONE
                   : strchr(marks, 'm') ? GATEWAY_ANA_SOME
                   : strpbrk(marks, "gh") ? (uint32_t) *strpbrk(marks, "gh")
                   : GATEWAY_ANA_ALL,
            .n_queues = strchr(marks, 'Q') ? 600 : 2, .n_bytes = PATH_BYTES,
        },
        .retirement = word[0] < 'a' ? RETIRE_NO
                      : strchr(marks, '!') ? RETIRE_FORCED : RETIRE_SAFELY,
        .is_reached = !strchr(marks, 'x'),
        .is_local = strchr(marks, 'l'), .uplink = "up",
        .way = strchr(marks, 'r') ? HANDOVER_NO_ROUTE : HANDOVER_ROUTED,
    };
}

/* Do the paths in 'text' get 'verdict', and a step of the paths 'ending'? */
static bool
next(const char *text, enum handover_verdict verdict, const char *ending)
{
    struct handover_path paths[8];
    char word[8], seen[32] = "";
    struct in6_addr array;
    size_t n = 0;

    for (int at = 0; ovs_scan_len(text, &at, " %7s", word);) {
        paths[n++] = parse(word);
    }

    bool is_right = handover_plan(&step, paths, n, max_pinned, &array)
                    == verdict;
    for (size_t i = 0; i < step.n; i++) {
        seen[2 * i] = step.paths[i].gateway[0];
        seen[2 * i + 1] = (char) step.paths[i].path.array.s6_addr[15];
    }
    return is_right && !strcmp(seen, ending);
}

static bool
first(const char *text, enum handover_verdict verdict, const char *ending)
{
    step.n = 0;
    return next(text, verdict, ending);
}

static void
test_handover_takes_fabrics_in_turn(void)
{
    CU_ASSERT(first("a11 a21 b31 b41", HANDOVER_ENDING, "a1a2"));
    CU_ASSERT(next("a21 b31 b41", HANDOVER_ENDING, "a1a2"));
    CU_ASSERT(next("b31 b41", HANDOVER_AWAITING, "a1a2"));
    CU_ASSERT(next("A11 A21p b31 b41", HANDOVER_AWAITING, "a1a2"));
    CU_ASSERT(next("A11 A22 b31 b41", HANDOVER_AWAITING, "a1a2"));
    CU_ASSERT(next("A11 A21 b31 b41", HANDOVER_ENDING, "b3b4"));
    CU_ASSERT(next("A11 A21", HANDOVER_DONE, ""));

    /* One fabric with two addresses. */
    CU_ASSERT(first("a11 a21", HANDOVER_ENDING, "a1"));
}

static void
test_handover_keeps_a_last_path(void)
{
    CU_ASSERT(first("a11", HANDOVER_LAST_PATH, ""));
    CU_ASSERT(first("a11 B21p", HANDOVER_LAST_PATH, ""));
    CU_ASSERT(first("a11 B21x", HANDOVER_LAST_PATH, ""));
    CU_ASSERT(first("a11 a12 B21", HANDOVER_LAST_PATH, ""));
    CU_ASSERT(first("a11 a12 b21", HANDOVER_ENDING, "b2"));
    CU_ASSERT(first("a10? a20?", HANDOVER_UNKNOWN_PATH, ""));
    CU_ASSERT(first("a11r B21", HANDOVER_NO_WAY_BACK, ""));
    CU_ASSERT(first("a11x B21", HANDOVER_UNREACHED, ""));

    /* A discovery controller has no disk. */
    CU_ASSERT(first("a19a", HANDOVER_ENDING, "a1"));

    /* The other path fails before the order is carried out. */
    CU_ASSERT(first("a11 b21", HANDOVER_ENDING, "a1"));
    CU_ASSERT(next("a11", HANDOVER_LAST_PATH, "a1"));
}

static void
test_handover_counts_usable_paths(void)
{
    /* multipathd needs time.  A path that keeps changing never has it. */
    CU_ASSERT(first("a11 B21s", HANDOVER_SETTLING, ""));
    CU_ASSERT(first("a11! b21s!", HANDOVER_ENDING, "b2"));
    CU_ASSERT(first("a11s! b21s!", HANDOVER_ENDING, "a1"));
    CU_ASSERT(first("a11 b21", HANDOVER_ENDING, "a1"));
    CU_ASSERT(next("A11s b21", HANDOVER_SETTLING, "a1"));

    /* Active and standby. */
    CU_ASSERT(first("a11 B21n", HANDOVER_LAST_ACCESSIBLE, ""));
    CU_ASSERT(first("a11 b21n", HANDOVER_ENDING, "b2"));
    CU_ASSERT(next("a11 B21n", HANDOVER_LAST_ACCESSIBLE, ""));

    /* Each controller has its own groups. */
    CU_ASSERT(first("a11g B21h", HANDOVER_LAST_ACCESSIBLE, ""));
    CU_ASSERT(first("a11g a21h B31g B41h", HANDOVER_ENDING, "a1a2"));
    CU_ASSERT(first("a11g B21", HANDOVER_ENDING, "a1"));
    CU_ASSERT(first("a11m B21m", HANDOVER_LAST_ACCESSIBLE, ""));
}

static void
test_handover_needs_room(void)
{
    max_pinned = 2 * (PATH_BYTES + GATEWAY_POOL_BYTES);
    CU_ASSERT(first("a11 B21l", HANDOVER_ENDING, "a1"));
    CU_ASSERT(first("a11l b21l", HANDOVER_ENDING, "a1"));
    max_pinned--;
    CU_ASSERT(first("a11 B21l", HANDOVER_NO_ROOM, ""));
    CU_ASSERT(first("a11l b21l", HANDOVER_NO_ROOM, ""));
    CU_ASSERT(first("a11 B21", HANDOVER_ENDING, "a1"));
    max_pinned = UINT64_MAX;
    CU_ASSERT(first("a11Q B21lQ", HANDOVER_NO_ROOM, ""));
}

static void
test_handover_takes_a_return_to_a_retiring_gateway(void)
{
    CU_ASSERT(first("a11 b21", HANDOVER_ENDING, "a1"));
    CU_ASSERT(next("b21 c11", HANDOVER_ENDING, "b2"));
}

static void
test_handover_obeys_the_operator(void)
{
    CU_ASSERT(first("a10?! a20?!", HANDOVER_ENDING, "a1"));
    CU_ASSERT(next("a20?!", HANDOVER_AWAITING, "a1"));
    CU_ASSERT(next("A11 a20?!", HANDOVER_ENDING, "a2"));

    /* The guest does not return. */
    CU_ASSERT(first("a11 b21", HANDOVER_ENDING, "a1"));
    CU_ASSERT(next("b21", HANDOVER_AWAITING, "a1"));
    CU_ASSERT(next("b21!", HANDOVER_ENDING, "b2"));
}

static void
test_handover_finds_paths(void)
{
    static const struct { uint8_t array, queue, subsystem, is_live; } links[]
        = { { 1, 0, 1, 1 }, { 1, 1, 1, 1 }, { 1, 0, 2, 1 }, { 2, 0, 1, 1 },
            { 2, 1, 1, 1 }, { 2, 2, 0, 0 }, { 3, 1, 1, 1 } };
    static struct gateway_status status;
    struct gateway_path *paths = NULL, *parsed = NULL;
    struct ds text = DS_EMPTY_INITIALIZER;

    status.n_links = ARRAY_SIZE(links);
    for (size_t i = 0; i < ARRAY_SIZE(links); i++) {
        status.links[i] = (struct gateway_link) {
            .route.array = { 0xfd, [15] = links[i].array },
            .queue = links[i].queue, .subsystem = links[i].subsystem,
            .is_live = links[i].is_live,
        };
    }

    size_t n = gateway_paths_find(&status, 0, &paths);
    for (size_t i = 0; i < n; i++) {
        gateway_path_format(&paths[i], &text);
    }
    CU_ASSERT_STRING_EQUAL(ds_cstr(&text), "fd00::1/0000000000000001/live "
                           "fd00::1/0000000000000002/admin "
                           "fd00::2/0000000000000001/partial "
                           "fd00::2/0000000000000000/partial "
                           "fd00::3/0000000000000001/partial");

    ds_put_cstr(&text, " nonsense 1.2.3/0/live 192.0.2.1/ff/later");
    CU_ASSERT_FATAL(gateway_paths_parse(ds_cstr(&text), &parsed) == n + 1);
    for (size_t i = 0; i < n; i++) {
        CU_ASSERT(IN6_ARE_ADDR_EQUAL(&parsed[i].array, &paths[i].array)
                  && parsed[i].subsystem == paths[i].subsystem
                  && parsed[i].state == paths[i].state);
    }
    CU_ASSERT(parsed[n].subsystem == 0xff
              && parsed[n].state == GATEWAY_PATH_UNKNOWN);
    ds_destroy(&text);
    free(parsed);
    free(paths);
}

/* Returns the only path of an admin queue and an I/O queue. */
static struct gateway_path
judge(uint32_t logged, uint32_t seen, int64_t changed_ms)
{
    static struct gateway_status status = { .n_links = 2 };
    struct gateway_path *paths = NULL;

    for (int i = 0; i < 2; i++) {
        status.links[i] = (struct gateway_link) {
            .queue = i, .is_live = 1, .subsystem = 1, .n_bytes = 100,
            .ana = i ? seen : logged, .changed_ms = i ? 0 : changed_ms,
        };
    }
    CU_ASSERT_FATAL(gateway_paths_find(&status, 50, &paths) == 1);

    struct gateway_path path = paths[0];
    free(paths);
    return path;
}

static void
test_handover_judges_paths(void)
{
    const uint32_t some = GATEWAY_ANA_SOME;
    const struct gateway_path plain = judge(0, 0, 50);

    CU_ASSERT(plain.state == GATEWAY_PATH_LIVE && plain.ana == GATEWAY_ANA_ALL
              && plain.n_queues == 2 && plain.n_bytes == 200);
    CU_ASSERT(judge(0, 0, 51).state == GATEWAY_PATH_SETTLING);
    CU_ASSERT(judge(0, some, 0).ana == some);
    CU_ASSERT(judge(77, some, 0).ana == 77);
}

CU_TestInfo handover_tests[] = {
    { "fabrics in turn", test_handover_takes_fabrics_in_turn },
    { "last paths", test_handover_keeps_a_last_path },
    { "usable paths", test_handover_counts_usable_paths },
    { "room", test_handover_needs_room },
    { "two handovers", test_handover_takes_a_return_to_a_retiring_gateway },
    { "states of paths", test_handover_judges_paths },
    { "the operator's word", test_handover_obeys_the_operator },
    { "paths of links", test_handover_finds_paths },
    CU_TEST_INFO_NULL,
};
