/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A link that passes only short packets, for each kind of long one. */

#include "conformance/roce/test-roce.h"
#include "verbs/device-private.h"

#define JUMBO ((size_t) 4096)
#define NEEDED 4160             /* The link MTU for that, with IPv4. */

static bool
open_jumbo(void)
{
    peer.path_mtu = 5;
    return peer_open(&peer);
}

static uint32_t
finding(void)
{
    device_quiesce(peer.ep->device);
    return *counters_lost_mtu(peer.ep->device->counters);
}

static void
test_small_mtu_drops_requests_of_peer(void)
{
    REQUIRE(open_jumbo());
    for (int i = 0; i < 3; i++) {
        REQUIRE(!finding() && send_data(OP_SEND, 1, 16));
    }
    REQUIRE(peer_connect(&peer) && send_rdma(OP_WRITE, 0, 0, 0, 0));
    REQUIRE(finding() == NEEDED);

    /* A gap with a long packet behind it has another cause. */
    REQUIRE(send_data(OP_SEND, 2, JUMBO));
    for (int i = 0; i < 4; i++) {
        REQUIRE(send_data(OP_SEND, 3, 16) && !finding());
    }
}

static void
test_small_mtu_drops_own_responses(void)
{
    REQUIRE(open_jumbo());
    for (int i = 0; i < 4; i++) {
        REQUIRE(!finding());
        REQUIRE(send_rdma(OP_READ, 0, peer.ep->mr->key, 0, JUMBO));
        REQUIRE(expect(OP_DATA, 0, 4 + JUMBO));
    }
    REQUIRE(finding() == NEEDED);
    REQUIRE(send_rdma(OP_WRITE, 1, 0, 0, 0) && !finding());
}

static void
test_small_mtu_drops_responses_of_peer(void)
{
    peer.retry_cnt = 7;
    REQUIRE(open_jumbo() && post(WR_RDMA_READ, JUMBO + 8));
    REQUIRE(expect(OP_READ, 0, 16));
    for (int i = 0; i < 3; i++) {
        REQUIRE(!finding() && send_answer(OP_DATA_LAST, 1, ACK, 8));
    }
    REQUIRE(finding() == NEEDED);
    REQUIRE(send_answer(OP_DATA_FIRST, 0, ACK, JUMBO) && !finding());
}

static void
test_small_mtu_drops_own_requests(void)
{
    peer.timeout = 8;
    peer.retry_cnt = 3;
    REQUIRE(open_jumbo() && post(WR_SEND, 8));
    REQUIRE(conf_expect(peer.ep, 0, WC_RETRY_EXC_ERR) && !finding());
    REQUIRE(peer_connect(&peer) && post(WR_SEND, JUMBO));
    REQUIRE(conf_expect(peer.ep, 0, WC_RETRY_EXC_ERR) && finding() == NEEDED);
}

CU_TestInfo small_mtu_tests[] = {
    TEST(test_small_mtu_drops_requests_of_peer),
    TEST(test_small_mtu_drops_own_responses),
    TEST(test_small_mtu_drops_responses_of_peer),
    TEST(test_small_mtu_drops_own_requests),
    CU_TEST_INFO_NULL,
};
