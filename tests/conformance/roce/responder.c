/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A QP's answers to right and wrong requests from the wire. */

#include "conformance/roce/test-roce.h"
#include "rc/rc.h"

static void
test_responder_acks_when_asked(void)
{
    const struct peer_packet middle = { .opcode = OP_SEND_MIDDLE, .seq = 1,
                                        .ack_req = true, .size = MTU };
    struct wc wc;

    REQUIRE(peer_open(&peer) && !conf_recv(peer.qp, 0, peer.ep->buf, 9000));
    REQUIRE(send_data(OP_SEND_FIRST, 0, MTU) && peer_hears_nothing(&peer));
    REQUIRE(peer_send(&peer, &middle) && expect_ack(1, 0));
    REQUIRE(send_data(OP_SEND_LAST_IMM, 2, 4 + 3) && expect_ack(2, 1));
    REQUIRE(conf_wait(peer.ep, &wc, 1000) && wc.byte_len == 2 * MTU + 3);
    REQUIRE(wc.wc_flags == WC_WITH_IMM);
    REQUIRE(conf_is_filled((const uint8_t *) &wc.imm, 4, 2));
}

static void
test_responder_naks_each_gap_once(void)
{
    REQUIRE(peer_open(&peer));
    uint32_t key = peer.ep->mr->key;

    REQUIRE(send_rdma(OP_WRITE, 1, key, 8, 8));
    REQUIRE(expect_nak(0, CHAN_NAK_SEQUENCE));
    REQUIRE(send_rdma(OP_WRITE, 2, key, 8, 8) && peer_hears_nothing(&peer));
    REQUIRE(send_rdma(OP_WRITE, 0, key, 0, 8) && expect_ack(0, 1));
    REQUIRE(send_rdma(OP_WRITE, 0, key, 8, 8) && expect_ack(0, 1));
    REQUIRE(send_rdma(OP_WRITE, 2, key, 8, 8));
    REQUIRE(expect_ack(0, 1) && expect_nak(1, CHAN_NAK_SEQUENCE));
    REQUIRE(conf_is_filled(peer.ep->buf, 8, 0));
    REQUIRE(conf_is_byte(peer.ep->buf + 8, 8, 0));
    REQUIRE(COUNTER(RX_OUT_OF_SEQUENCE) == 3 && COUNTER(RX_DUPLICATES) == 1);
    REQUIRE(COUNTER(TX_NAKS) == 2);
}

static void
test_responder_never_acks_a_read(void)
{
    REQUIRE(peer_open(&peer));
    uint32_t key = peer.ep->mr->key;

    REQUIRE(send_rdma(OP_WRITE, 0, key, 0, 8) && expect_ack(0, 1));
    REQUIRE(send_rdma(OP_READ, 1, key, 0, 8) && expect(OP_DATA, 1, 12));
    REQUIRE(send_rdma(OP_WRITE, 3, key, 0, 8));
    REQUIRE(expect_nak(2, CHAN_NAK_SEQUENCE));
    REQUIRE(send_rdma(OP_WRITE, 0, key, 0, 8) && expect_ack(0, 2));
    REQUIRE(send_data(OP_SEND, 2, 8));
    REQUIRE(expect_ack(0, 2) && expect_nak(2, CHAN_RNR_NAK | 12));
    REQUIRE(send_rdma(OP_WRITE, 2, key, 0, 8) && expect_ack(2, 3));
    REQUIRE(send_rdma(OP_WRITE, 0, key, 0, 8) && expect_ack(2, 3));
}

static void
test_responder_is_not_ready(void)
{
    REQUIRE(peer_open(&peer));
    REQUIRE(send_rdma(OP_WRITE_FIRST, 0, peer.ep->mr->key, 0, MTU + 4));
    REQUIRE(send_data(OP_WRITE_LAST_IMM, 1, 8));
    REQUIRE(expect_ack(0, 0) && expect_nak(1, CHAN_RNR_NAK | 12));
    REQUIRE(!conf_recv(peer.qp, 0, NULL, 0));
    REQUIRE(send_data(OP_WRITE_LAST_IMM, 1, 8) && expect_ack(1, 1));
    REQUIRE(conf_expect(peer.ep, 0, WC_SUCCESS));
}

static void
test_responder_refuses_wrong_key(void)
{
    REQUIRE(peer_open(&peer));
    for (int i = 0; i < 2; i++) {       /* The first NAK may be lost. */
        REQUIRE(send_rdma(OP_WRITE, 0, peer.ep->mr->key ^ 1, 0, 8));
        REQUIRE(expect_nak(0, CHAN_NAK_ACCESS));
    }
    REQUIRE(conf_expect_event(peer.ep, EVENT_QP_ACCESS_ERR));
    REQUIRE(conf_is_byte(peer.ep->buf, 8, 0) && COUNTER(TX_NAKS) == 2);
}

static void
test_responder_refuses_invalid_requests(void)
{
    static const struct {
        uint8_t opcode;
        size_t length;
    } wrong[] = {
        { OP_SEND_FIRST, MTU - 4 }, { OP_SEND, MTU + 4 }, { 0x1f, 0 },
        { OP_SEND_MIDDLE, MTU }, { OP_SEND_LAST_IMM, 8 },
    };

    REQUIRE(peer_open(&peer));
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        REQUIRE(!conf_recv(peer.qp, 0, peer.ep->buf, 9000));
        REQUIRE(send_data(wrong[i].opcode, 0, wrong[i].length));
        REQUIRE(expect_nak(0, CHAN_NAK_INV_REQ));
        REQUIRE(conf_expect(peer.ep, 0, WC_WR_FLUSH_ERR));
        REQUIRE(peer_connect(&peer));
    }
    REQUIRE(send_rdma(OP_WRITE, 0, peer.ep->mr->key, 0, MTU + 1));
    REQUIRE(expect_nak(0, CHAN_NAK_INV_REQ));
    REQUIRE(conf_is_byte(peer.ep->buf, 9000, 0));
    REQUIRE(COUNTER(RX_MALFORMED) == 3);
}

static void
test_responder_adds_once(void)
{
    struct peer_packet add = { .opcode = OP_FETCH_ADD };
    static uint64_t word = 40;

    REQUIRE(peer_open(&peer));
    struct mr *mr = conf_mr(peer.ep, &word, sizeof word,
                            ACCESS_LOCAL_WRITE | ACCESS_REMOTE_ATOMIC);
    REQUIRE(mr);
    peer_add(&add, 8, (uintptr_t) &word);
    peer_add(&add, 4, mr->key);
    peer_add(&add, 8, 2);
    peer_add(&add, 8, 0);
    for (int i = 0; i < 2; i++) {
        REQUIRE(peer_send(&peer, &add) && expect(OP_ATOMIC_ACK, 0, 12));
        REQUIRE(peer_field(got.data + 1, 3) == 1);
        REQUIRE(peer_field(got.data + 4, 8) == 40 && word == 42);
    }
}

/* Skips middle responses.  Returns true if the next other packet is 'opcode'
 * and 'seq', with the right part of the buffer. */
static bool
skip_to(enum peer_opcode opcode, uint32_t seq)
{
    for (int i = 0; i < 4096 && peer_receive(&peer, &got); i++) {
        if (got.opcode != OP_DATA_MIDDLE) {
            return got.opcode == opcode && got.seq == seq
                   && !memcmp(got.data + 4, peer.ep->buf + seq * MTU, MTU);
        }
    }
    return false;
}

/* The long reply does not fit into the tap, so it is still queued. */
static void
test_responder_restarts_reads(void)
{
    REQUIRE(peer_open(&peer));
    uint32_t key = peer.ep->mr->key;

    conf_fill(peer.ep->buf, 4096 * MTU, 1);
    REQUIRE(send_rdma(OP_READ, 0, key, 0, MTU) && skip_to(OP_DATA, 0));
    REQUIRE(send_rdma(OP_READ, 1, key, MTU, 4095 * MTU));
    REQUIRE(skip_to(OP_DATA_FIRST, 1));
    REQUIRE(send_rdma(OP_READ, 0, key, 0, MTU) && skip_to(OP_DATA, 0));
    REQUIRE(send_rdma(OP_READ, 3, key, 3 * MTU, 4093 * MTU));
    REQUIRE(skip_to(OP_DATA_FIRST, 3) && skip_to(OP_DATA_LAST, 4095));
    REQUIRE(peer_field(got.data + 1, 3) == 2 && peer_hears_nothing(&peer));
}

static void
test_responder_refuses_reads(void)
{
    REQUIRE(peer_open(&peer));
    uint32_t key = peer.ep->mr->key;

    REQUIRE(send_rdma(OP_READ, 0, key, peer.ep->size - MTU, MTU + 1));
    REQUIRE(expect_nak(0, CHAN_NAK_ACCESS) && peer_connect(&peer));

    /* One more than max_dest_rd_atomic, behind a reply that is queued. */
    REQUIRE(send_rdma(OP_READ, 0, key, 0, 4000 * MTU));
    for (uint32_t seq = 4000; seq < 4004; seq++) {
        REQUIRE(send_rdma(OP_READ, seq, key, seq * MTU, MTU));
    }
    REQUIRE(skip_to(OP_DATA_FIRST, 0) && skip_to(OP_DATA_LAST, 3999));
    for (uint32_t seq = 4000; seq < 4003; seq++) {
        REQUIRE(skip_to(OP_DATA, seq));
    }
    REQUIRE(expect_nak(4003, CHAN_NAK_INV_REQ));
}

static void
test_responder_survives_stale_read(void)
{
    REQUIRE(peer_open(&peer));
    struct mr *mr = conf_mr(peer.ep, peer.ep->buf, 8, ACCESS_REMOTE_READ);
    REQUIRE(mr);
    uint32_t key = mr->key;

    REQUIRE(send_rdma(OP_READ, 0, key, 0, 8) && expect(OP_DATA, 0, 12));
    REQUIRE(!conf_mr_dereg(peer.ep, mr));
    REQUIRE(send_rdma(OP_READ, 0, key, 0, 8) && peer_hears_nothing(&peer));
    REQUIRE(conf_state(peer.qp) == QPS_RTS);
}

static void
test_responder_travels_within_messages(void)
{
    peer.leaves = true;
    REQUIRE(peer_open(&peer) && post(WR_SEND, MTU + 5));
    REQUIRE(expect(OP_SEND_FIRST, 0, MTU) && expect(OP_SEND_LAST, 1, 5));
    REQUIRE(send_answer(OP_ACK, 0, ACK, 0));
    REQUIRE(send_rdma(OP_WRITE, 0, 0, 0, 0) && expect_ack(0, 1));
    REQUIRE(send_rdma(OP_WRITE_FIRST, 1, peer.ep->mr->key, 0, MTU + 9));

    REQUIRE(peer_hand_over(&peer));
    REQUIRE(expect_nak(2, CHAN_NAK_SEQUENCE) && expect(OP_SEND_LAST, 1, 5));
    REQUIRE(send_data(OP_WRITE_LAST, 2, 9) && expect_ack(2, 2));
    REQUIRE(conf_is_filled(peer.ep->buf + MTU, 9, 2));
    REQUIRE(send_answer(OP_ACK, 1, ACK, 0));
    REQUIRE(conf_expect(peer.ep, 0, WC_SUCCESS));
}

/* From the least budget on, 1000 packets take at least 12 ticks of 2 ms.  A
 * slow machine can only lengthen that. */
static void
test_responder_slows_down(void)
{
    REQUIRE(peer_open(&peer));
    uint32_t key = peer.ep->mr->key;

    CONF_WHILE (conf_ms(4000), COUNTER(SLOWDOWNS) < 4) {
        REQUIRE(send_data(OP_CNP, 0, 16));
    }

    uint64_t start_ns = clock_now_ns();
    REQUIRE(send_rdma(OP_READ, 0, key, 0, 1000 * MTU));
    REQUIRE(skip_to(OP_DATA_FIRST, 0));
    REQUIRE(skip_to(OP_DATA_LAST, 999) && got.tos % 4 == 2);
    REQUIRE(clock_now_ns() - start_ns > 20 * CLOCK_NS_PER_MS);
    REQUIRE(qp_rc(peer.qp)->flow.congestion.rate > 16); /* It recovers. */
}

CU_TestInfo responder_tests[] = {
    TEST(test_responder_slows_down),
    TEST(test_responder_acks_when_asked),
    TEST(test_responder_naks_each_gap_once),
    TEST(test_responder_never_acks_a_read),
    TEST(test_responder_is_not_ready),
    TEST(test_responder_refuses_wrong_key),
    TEST(test_responder_refuses_invalid_requests),
    TEST(test_responder_adds_once),
    TEST(test_responder_restarts_reads),
    TEST(test_responder_refuses_reads),
    TEST(test_responder_survives_stale_read),
    TEST(test_responder_travels_within_messages),
    CU_TEST_INFO_NULL,
};
