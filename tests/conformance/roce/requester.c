/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The requests that a QP puts on the wire, and what answers do to it. */

#include <arpa/inet.h>

#include "conformance/roce/bridge.h"
#include "conformance/roce/test-roce.h"
#include "rc/flow.h"

static bool
has_reth(size_t offset, size_t length)
{
    return peer_field(got.data, 8) == FAR_ADDRESS + offset
           && peer_field(got.data + 8, 4) == FAR_KEY
           && peer_field(got.data + 12, 4) == length;
}

static void
test_requester_segments_at_each_mtu(void)
{
    REQUIRE(peer_open(&peer));
    conf_fill(peer.ep->buf, 9000, 1);
    for (peer.path_mtu = 1; peer.path_mtu <= 5; peer.path_mtu++) {
        size_t mtu = 128U << peer.path_mtu;

        REQUIRE(peer_connect(&peer));
        REQUIRE(post(WR_RDMA_WRITE_WITH_IMM, 2 * mtu + 1));
        REQUIRE(expect(OP_WRITE_FIRST, 0, 16 + mtu));
        REQUIRE(has_reth(0, 2 * mtu + 1) && !got.ack_req && got.tos == 0x6a);
        REQUIRE(expect(OP_WRITE_MIDDLE, 1, mtu));
        REQUIRE(!memcmp(got.data, peer.ep->buf + mtu, mtu));
        REQUIRE(expect(OP_WRITE_LAST_IMM, 2, 5) && got.ack_req);
        REQUIRE(peer_field(got.data, 4) == ntohl(FAR_KEY));
        REQUIRE(send_answer(OP_ACK, 2, 0, 0));  /* Zero credits. */
        REQUIRE(conf_expect(peer.ep, 0, WC_SUCCESS));
    }
}

static void
test_requester_invalidates(void)
{
    REQUIRE(peer_open(&peer) && post(WR_SEND_WITH_INV, 2 * MTU));
    REQUIRE(expect(OP_SEND_FIRST, 0, MTU));
    REQUIRE(expect(OP_SEND_LAST_INV, 1, 4 + MTU));
    REQUIRE(peer_field(got.data, 4) == FAR_KEY);
}

static void
test_requester_swaps(void)
{
    struct peer_packet answer = { .opcode = OP_ATOMIC_ACK };
    const uint64_t old = 0x0102030405060708;

    REQUIRE(peer_open(&peer) && post(WR_ATOMIC_CMP_AND_SWP, 8));
    REQUIRE(expect(OP_CMP_SWAP, 0, 28) && has_reth(0, 0));
    REQUIRE(peer_field(got.data + 12, 8) == 6);
    REQUIRE(peer_field(got.data + 20, 8) == 5);
    peer_add(&answer, 4, 0);
    peer_add(&answer, 8, old);
    REQUIRE(peer_send(&peer, &answer) && conf_expect(peer.ep, 0, WC_SUCCESS));
    REQUIRE(!memcmp(peer.ep->buf, &old, sizeof old));
}

/* Reads middle packets from 'seq' to before 'end'.  Returns true if no more
 * come, and some have asked for an ACK. */
static bool
expect_window(uint32_t seq, uint32_t end)
{
    unsigned int n_asking = 0;

    for (; seq < end && expect(OP_SEND_MIDDLE, seq, MTU); seq++) {
        n_asking += got.ack_req;
    }
    return seq == end && n_asking >= 2 && peer_hears_nothing(&peer);
}

static void
test_requester_keeps_to_window(void)
{
    REQUIRE(peer_open(&peer) && post(WR_SEND, 1000 * MTU));
    REQUIRE(expect(OP_SEND_FIRST, 0, MTU) && expect_window(1, 128));
    REQUIRE(send_answer(OP_ACK, 128, ACK, 0));  /* It was never sent. */
    REQUIRE(peer_hears_nothing(&peer));
    REQUIRE(send_answer(OP_ACK, 10, CHAN_NAK_SEQUENCE, 0));
    REQUIRE(expect_window(10, 10 + 64));
    REQUIRE(COUNTER(RETRANSMITS) == 64 && COUNTER(RX_NAKS) == 1);
    REQUIRE(send_answer(OP_ACK, 99, ACK, 0) && expect_window(100, 100 + 65));
}

/* Each CNP takes two packets off the window, and ACKs widen it. */
static void
test_requester_slows_down(void)
{
    REQUIRE(peer_open(&peer) && post(WR_SEND, 1000 * MTU));
    REQUIRE(expect(OP_SEND_FIRST, 0, MTU) && expect_window(1, 128));
    peer.gid[15]++;
    REQUIRE(send_data(OP_CNP, 0, 16) && !COUNTER(SLOWDOWNS));
    peer.gid[15]--;
    REQUIRE(send_data(OP_CNP, 0, 16) && send_data(OP_CNP, 0, 16));
    REQUIRE(send_answer(OP_ACK, 127, ACK, 0) && expect_window(128, 253));
    REQUIRE(send_answer(OP_ACK, 252, ACK, 0) && expect_window(253, 379));
    REQUIRE(COUNTER(SLOWDOWNS) && !COUNTER(RETRANSMITS));
}

static void
test_requester_without_ecn(void)
{
    REQUIRE(peer_open(&peer));
    bridge_configure(peer.ep, (struct packet_settings) { .no_ecn = true });
    REQUIRE(send_data(OP_CNP, 0, 16) && post(WR_SEND, 1000 * MTU));
    REQUIRE(expect(OP_SEND_FIRST, 0, MTU) && expect_window(1, 128));
    REQUIRE(got.tos == 0x68 && COUNTER(RX_CNPS) && !COUNTER(SLOWDOWNS));
}

static void
test_requester_reads_in_parts(void)
{
    const uint32_t n = FLOW_READ_PACKETS;

    REQUIRE(peer_open(&peer) && post(WR_RDMA_READ, n * MTU + 7));
    REQUIRE(expect(OP_READ, 0, 16) && has_reth(0, n * MTU));
    REQUIRE(send_answer(OP_DATA_FIRST, 0, ACK, MTU));
    REQUIRE(send_data(OP_DATA_MIDDLE, 2, MTU));
    REQUIRE(send_data(OP_DATA_MIDDLE, 3, MTU));
    REQUIRE(expect(OP_READ, 1, 16) && has_reth(MTU, (n - 1) * MTU));
    REQUIRE(COUNTER(RX_OUT_OF_SEQUENCE) == 2);

    /* Soft-RoCE may begin the repetition with a middle packet. */
    for (uint32_t seq = 1; seq < n - 1; seq++) {
        REQUIRE(send_data(OP_DATA_MIDDLE, seq, MTU));
    }
    REQUIRE(peer_hears_nothing(&peer));
    REQUIRE(send_answer(OP_DATA_LAST, n - 1, ACK, MTU));
    REQUIRE(expect(OP_READ, n, 16) && has_reth(n * MTU, 7));
    REQUIRE(send_answer(OP_DATA, n, ACK, 7));
    REQUIRE(conf_expect(peer.ep, 0, WC_SUCCESS));
    for (uint32_t i = 0; i <= n; i++) {
        REQUIRE(conf_is_filled(peer.ep->buf + i * MTU, i < n ? MTU : 7, i));
    }
}

static void
test_requester_refuses_long_response(void)
{
    REQUIRE(peer_open(&peer) && post(WR_RDMA_READ, 2 * MTU));
    REQUIRE(send_answer(OP_DATA, 0, ACK, 2 * MTU));
    REQUIRE(conf_expect(peer.ep, 0, WC_BAD_RESP_ERR));
    REQUIRE(conf_is_byte(peer.ep->buf, 2 * MTU, 0));
}

static void
test_requester_counts_rnr_naks(void)
{
    REQUIRE(peer_open(&peer) && post(WR_SEND, 8) && expect(OP_SEND, 0, 8));
    for (int i = 0; i < 2; i++) {
        uint64_t start_ns = clock_now_ns();

        REQUIRE(send_answer(OP_ACK, 0, CHAN_RNR_NAK | 22, 0));
        REQUIRE(send_answer(OP_ACK, -1, ACK, 0) && expect(OP_SEND, 0, 8));
        REQUIRE(clock_now_ns() - start_ns >= 20480 * CLOCK_NS_PER_US);
    }
    REQUIRE(send_answer(OP_ACK, 0, CHAN_RNR_NAK, 0));
    REQUIRE(conf_expect(peer.ep, 0, WC_RNR_RETRY_EXC_ERR));
}

/* A peer that has reset knows no such QP, and is silent too. */
static void
test_requester_gives_up_and_reconnects(void)
{
    peer.timeout = 8;
    peer.retry_cnt = 6;
    REQUIRE(peer_open(&peer) && post(WR_SEND, 8));
    for (int i = 0; i <= 6; i++) {
        REQUIRE(expect(OP_SEND, 0, 8));
    }
    REQUIRE(conf_expect(peer.ep, 0, WC_RETRY_EXC_ERR));
    REQUIRE(conf_state(peer.qp) == QPS_ERR && COUNTER(TIMEOUTS) == 7);
    REQUIRE(send_data(OP_SEND, 0, 8) && peer_hears_nothing(&peer));

    peer.timeout = 0;
    REQUIRE(peer_connect(&peer) && post(WR_SEND, 9) && expect(OP_SEND, 0, 9));
    REQUIRE(send_answer(OP_ACK, 0, ACK, 0));
    REQUIRE(conf_expect(peer.ep, 0, WC_SUCCESS));
}

static void
test_requester_outlasts_a_pause(void)
{
    peer.timeout = 31;
    peer.retry_cnt = 1;
    REQUIRE(peer_open(&peer) && post(WR_SEND, 8));
    for (int i = 0; i < 3; i++) {
        REQUIRE(expect(OP_SEND, 0, 8));
    }
    REQUIRE(send_answer(OP_ACK, 0, ACK, 0));
    REQUIRE(conf_expect(peer.ep, 0, WC_SUCCESS) && !COUNTER(TIMEOUTS));
}

CU_TestInfo requester_tests[] = {
    TEST(test_requester_segments_at_each_mtu),
    TEST(test_requester_invalidates),
    TEST(test_requester_swaps),
    TEST(test_requester_slows_down),
    TEST(test_requester_without_ecn),
    TEST(test_requester_keeps_to_window),
    TEST(test_requester_reads_in_parts),
    TEST(test_requester_refuses_long_response),
    TEST(test_requester_counts_rnr_naks),
    TEST(test_requester_gives_up_and_reconnects),
    TEST(test_requester_outlasts_a_pause),
    CU_TEST_INFO_NULL,
};
