/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A peer that sends as an adapter does: all at once, and again from the PSN of
 * each NAK.  It has no ACK time-out, so a case fails where it would need one.
 * The endpoint is kept from reading during a burst, as if it were slow. */

#include <errno.h>
#include <unistd.h>

#include "conformance/roce/bridge.h"
#include "conformance/roce/test-roce.h"

#define QUEUE 24                /* Frames that the modelled tap holds. */
#define RETRIES 7
#define QUIET_US 100000         /* Longer than all pauses together. */

static bool
open_adapter(uint8_t retry_cnt)
{
    peer.retry_cnt = retry_cnt;
    if (!peer_open(&peer)) {
        return false;
    }
    bridge_configure(peer.ep,
                     (struct packet_settings) { .queue_length = QUEUE });
    return true;
}

/* A full socket drops the packet, as a tap does. */
static bool
put_packet(const struct peer_packet *packet)
{
    uint8_t frame[PEER_MAX_FRAME];
    bool sent = write(peer.fd, frame, peer_encode(&peer, packet, frame)) > 0;

    peer.n_sent += sent;
    return sent || errno == EAGAIN;
}

static void
add_reth(struct peer_packet *packet, size_t n_packets)
{
    peer_add(packet, 8, (uintptr_t) peer.ep->buf + packet->seq * MTU);
    peer_add(packet, 4, peer.ep->mr->key);
    peer_add(packet, 4, n_packets * MTU);
}

/* Sends packet 'seq' of a series of WRITEs with 'each' > 1 packets. */
static bool
put_write(uint32_t seq, uint32_t each)
{
    struct peer_packet packet = { .opcode = OP_WRITE_MIDDLE, .seq = seq };

    if (seq % each == 0) {
        packet.opcode = OP_WRITE_FIRST;
        add_reth(&packet, each);
    } else if (seq % each == each - 1) {
        packet.opcode = OP_WRITE_LAST;
    }
    conf_fill(packet.data + packet.size, MTU, seq);
    packet.size += MTU;
    return put_packet(&packet);
}

static bool
put_read(uint32_t seq, uint32_t n_packets)
{
    struct peer_packet packet = { .opcode = OP_READ, .seq = seq };

    add_reth(&packet, n_packets);
    return put_packet(&packet);
}

/* Fills the tap with the packets of another QP. */
static bool
crowd_tap(void)
{
    const struct peer_packet other = { .opcode = OP_SEND, .qpn = 0xabcdef };
    bool ok = true;

    qp_lock(peer.qp);
    for (int i = 0; i < QUEUE; i++) {
        ok = ok && put_packet(&other);
    }
    qp_unlock(peer.qp);
    return ok;
}

static bool
burst(uint32_t first, uint32_t end, uint32_t each)
{
    bool ok = true;

    qp_lock(peer.qp);
    for (uint32_t seq = first; seq < end && seq < first + QUEUE; seq++) {
        ok = ok && put_write(seq, each);
    }
    qp_unlock(peer.qp);
    return ok;
}

/* Goes back at each NAK until 'total' packets are acknowledged and exact. */
static bool
finish(uint32_t total, uint32_t each)
{
    uint32_t done = 0, spent = 0;
    bool ok = true;

    for (int i = 0; ok && done < total; i++) {
        ok = i < 1000 && peer_receive(&peer, &got) && got.opcode == OP_ACK;

        bool is_nak = got.data[0] != ACK;
        if (got.seq + !is_nak > done) {
            done = got.seq + !is_nak;
            spent = 0;
        }
        if (ok && is_nak) {
            ok = ++spent < RETRIES && burst(done, total, each);
        }
    }
    qp_lock(peer.qp);
    for (uint32_t seq = 0; seq < total; seq++) {
        ok = ok && conf_is_filled(peer.ep->buf + seq * MTU, MTU, seq);
    }
    qp_unlock(peer.qp);
    return ok;
}

static bool
stays_quiet(void)
{
    usleep(QUIET_US);
    return peer_hears_nothing(&peer);
}

static void
test_adapter_loses_tails_within_messages(void)
{
    REQUIRE(open_adapter(RETRIES) && burst(0, 250, 50) && finish(250, 50));
}

static void
test_adapter_loses_tails_between_messages(void)
{
    REQUIRE(open_adapter(RETRIES) && burst(0, 10 * QUEUE, QUEUE));
    REQUIRE(finish(10 * QUEUE, QUEUE));
}

/* The lane's timers have stopped by then. */
static void
test_adapter_loses_whole_burst(void)
{
    REQUIRE(open_adapter(RETRIES) && stays_quiet() && stays_quiet());
    REQUIRE(crowd_tap() && finish(4, 4));
}

static void
test_adapter_loses_first_repetition(void)
{
    REQUIRE(open_adapter(RETRIES) && burst(1, 4, 4));
    REQUIRE(expect_nak(0, CHAN_NAK_SEQUENCE));
    REQUIRE(burst(1, 4, 4) && finish(4, 4));
}

static void
test_adapter_keeps_retries(void)
{
    static const uint8_t naks[][2] = { { 7, 5 }, { 4, 3 }, { 2, 1 } };

    REQUIRE(open_adapter(RETRIES));
    for (size_t i = 0; i < sizeof naks / sizeof naks[0]; i++) {
        peer.retry_cnt = naks[i][0];
        REQUIRE(peer_connect(&peer) && put_write(1, 4));
        for (int j = 0; j < naks[i][1]; j++) {
            REQUIRE(expect_nak(0, CHAN_NAK_SEQUENCE));
        }
        REQUIRE(stays_quiet());
    }
    REQUIRE(COUNTER(TX_REMINDERS) == 4 + 2);
}

static void
test_adapter_may_pause(void)
{
    REQUIRE(open_adapter(RETRIES) && burst(0, 2, 3) && stays_quiet());
    REQUIRE(put_write(2, 3) && expect_ack(2, 1) && stays_quiet());

    /* A sequence NAK would cut the wait after an RNR NAK short. */
    REQUIRE(send_data(OP_SEND, 3, 8) && expect_ack(2, 1));
    REQUIRE(expect_nak(3, CHAN_RNR_NAK | 12) && send_data(OP_SEND, 4, 8));
    REQUIRE(crowd_tap() && stays_quiet());
}

/* Its timer expires twelve times while the endpoint has no processor. */
static void
test_adapter_repeats_reads(void)
{
    bool ok = true;

    REQUIRE(open_adapter(0));
    conf_fill(peer.ep->buf, 8 * MTU, 1);
    qp_lock(peer.qp);
    for (uint32_t i = 0; i < 4 * 13; i++) {
        ok = ok && put_read(i % 4 * 2, 2);
    }
    ok = ok && put_read(3, 1);
    qp_unlock(peer.qp);
    REQUIRE(ok);
    for (uint32_t i = 0; i < 8 + 2; i++) {
        REQUIRE(expect(i % 2 ? OP_DATA_LAST : OP_DATA_FIRST, i % 8, 4 + MTU));
    }
    REQUIRE(expect(OP_DATA, 3, 4 + MTU) && peer_hears_nothing(&peer));
    REQUIRE(!memcmp(got.data + 4, peer.ep->buf + 3 * MTU, MTU));
}

/* A READ that a duplicate has displaced is still refused when its key goes. */
static void
test_adapter_repeats_unanswered_read(void)
{
    REQUIRE(open_adapter(0));
    struct mr *mr = conf_mr(peer.ep, peer.ep->buf, 8, ACCESS_REMOTE_READ);
    REQUIRE(mr);
    uint32_t key = mr->key;

    REQUIRE(put_read(0, 4000) && send_rdma(OP_READ, 4000, key, 0, 8));
    REQUIRE(put_read(3998, 2) && !conf_mr_dereg(peer.ep, mr));
    REQUIRE(send_rdma(OP_READ, 4000, key, 0, 8));
    for (int i = 0; i < 4000 && peer_receive(&peer, &got); i++) {
        if (got.opcode == OP_DATA_LAST) {
            break;
        }
    }
    REQUIRE(got.seq == 3999 && expect_nak(4000, CHAN_NAK_ACCESS));
}

CU_TestInfo adapter_tests[] = {
    TEST(test_adapter_loses_tails_within_messages),
    TEST(test_adapter_loses_tails_between_messages),
    TEST(test_adapter_loses_whole_burst),
    TEST(test_adapter_loses_first_repetition),
    TEST(test_adapter_keeps_retries),
    TEST(test_adapter_may_pause),
    TEST(test_adapter_repeats_reads),
    TEST(test_adapter_repeats_unanswered_read),
    CU_TEST_INFO_NULL,
};
