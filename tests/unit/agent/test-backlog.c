/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/backlog.h"
#include "test-agent.h"

#define MAX_PACKETS 10000

/* Packets of one size, which 1,024 times is half of the pool. */
struct bed {
    struct backlog backlog;
    size_t n_bytes, n_fds;
    struct backlog_account *packets[MAX_PACKETS];
    size_t n_packets;
};

static bool
is_covered(const struct backlog *backlog, const uint8_t gid[16])
{
    return !backlog_is_overdrawn(backlog, gid);
}

/* Charges 'peer', for ever new sessions and channels, as long as 'may' allows.
 * Returns the number of packets. */
static size_t
fill(struct bed *bed, uint8_t peer,
     bool (*may)(const struct backlog *, const uint8_t gid[16]))
{
    struct backlog_cause cause = { .gid = { peer } };

    while (bed->n_packets < MAX_PACKETS && may(&bed->backlog, cause.gid)) {
        cause.channel++;
        bed->packets[bed->n_packets++] = backlog_charge(
            &bed->backlog, cause.channel, cause, bed->n_bytes, bed->n_fds);
    }
    return cause.channel;
}

static void
drain(struct bed *bed)
{
    while (bed->n_packets) {
        backlog_refund(&bed->backlog, bed->packets[--bed->n_packets],
                       bed->n_bytes, bed->n_fds);
    }
}

static void
check_shares(struct bed *bed)
{
    backlog_init(&bed->backlog);
    CU_ASSERT_EQUAL(fill(bed, 1, backlog_has_room), 1024);
    CU_ASSERT_EQUAL(fill(bed, 1, is_covered), 512);
    CU_ASSERT_EQUAL(fill(bed, 2, backlog_has_room), 256);
    for (uint8_t peer = 2; peer < 100; peer++) {
        fill(bed, peer, is_covered);
    }
    CU_ASSERT(bed->n_packets < 3072 + 100 * BACKLOG_MIN_PACKETS);
    CU_ASSERT_EQUAL(fill(bed, 100, backlog_has_room), BACKLOG_MIN_PACKETS);

    drain(bed);
    CU_ASSERT_EQUAL(fill(bed, 1, backlog_has_room), 1024);
    drain(bed);
    backlog_uninit(&bed->backlog);
}

static void
test_backlog_shares(void)
{
    check_shares(&(struct bed) { .n_bytes = 32768 });
    check_shares(&(struct bed) { .n_fds = 1 });
}

static void
test_backlog_subjects(void)
{
    const struct backlog_cause qp = { .qpn = 7 }, channel = { .channel = 7 };
    struct ovs_list floods = OVS_LIST_INITIALIZER(&floods);
    struct backlog backlog;

    backlog_init(&backlog);
    backlog_charge(&backlog, 1, qp, 1, 0);

    struct backlog_account *account = backlog_charge(&backlog, 1, qp, 1, 0);
    CU_ASSERT_EQUAL(backlog_count(&backlog, 1, qp), 2);
    CU_ASSERT_EQUAL(backlog_count(&backlog, 2, qp), 0);
    CU_ASSERT_EQUAL(backlog_count(&backlog, 1, channel), 0);

    ovs_list_push_back(&floods, &account->flood_node);
    backlog_refund(&backlog, account, 1, 0);
    CU_ASSERT_FALSE(ovs_list_is_empty(&floods));
    backlog_refund(&backlog, account, 1, 0);
    CU_ASSERT_TRUE(ovs_list_is_empty(&floods));
    backlog_uninit(&backlog);
}

CU_TestInfo backlog_tests[] = {
    { "each peer leaves room for the next", test_backlog_shares },
    { "subjects are counted apart", test_backlog_subjects },
    CU_TEST_INFO_NULL,
};
