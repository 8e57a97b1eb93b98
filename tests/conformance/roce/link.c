/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Frames, addresses and datagrams on a tap, for each family of IP. */

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conformance/roce/test-roce.h"
#include "transport/roce/frame.h"
#include "wire/grh.h"
#include "wire/port-msg.h"

#define GOOD_HOST 9             /* The last byte of the peer's address. */

/* What the front end was given.  The endpoint's lane guards it. */
static struct heard {
    size_t frame_size;
    unsigned int n_mads;
    struct packet_flow mad_flow;
    char problem[256];
} heard;

static bool
admits(void *aux, const uint8_t peer_gid[16])
{
    return peer_gid[15] == GOOD_HOST;
}

static void
take_frame(void *aux, const uint8_t *peer_frame, size_t size)
{
    heard.frame_size = size;
}

static void
take_mad(void *aux, const struct packet_flow *flow, uint32_t peer_qpn,
         const uint8_t peer_mad[TAP_MAD_SIZE])
{
    heard.n_mads += peer_qpn == PEER_QPN
                    && conf_is_filled(peer_mad, TAP_MAD_SIZE, 0);
    heard.mad_flow = *flow;
}

static void
take_problem(void *aux, const char *text)
{
    snprintf(heard.problem, sizeof heard.problem, "%s", text);
}

static bool
open_link(void)
{
    heard = (struct heard) { 0 };
    conf_tap_ops.admits = admits;
    conf_tap_ops.frame = take_frame;
    conf_tap_ops.mad = take_mad;
    conf_tap_ops.problem = take_problem;
    return peer_open(&peer) && !conf_recv(peer.qp, 0, peer.ep->buf, 64);
}

static bool
send_datagram(uint32_t qpn, uint32_t qkey, size_t length)
{
    struct peer_packet packet = { .opcode = OP_UD, .qpn = qpn };

    peer_add(&packet, 4, qkey);
    peer_add(&packet, 4, PEER_QPN);
    conf_fill(packet.data + packet.size, length, 0);
    packet.size += length;
    return peer_send(&peer, &packet);
}

static bool
post_datagram(struct qp *qp, uint32_t qpn, uint32_t length)
{
    qp_lock(qp);
    struct swqe *wqe = sq_next(qp);

    *wqe = (struct swqe) {
        .opcode = WR_SEND, .flags = WR_SIGNALED, .n_sge = 1, .length = length,
        .to = { .sgid_index = !peer.v6, .qpn = qpn, .qkey = PEER_QKEY },
    };
    wqe->sge[0] = conf_sge(peer.ep, peer.ep->buf, length);
    memcpy(wqe->to.dgid, peer.gid, sizeof peer.gid);
    memcpy(wqe->dmac, peer_mac, sizeof peer_mac);
    int error = sq_commit(qp);
    qp_unlock(qp);
    return !error;
}

/* A CNP that a ConnectX-4 Lx has sent, as scapy's tests record it. */
static void
test_link_has_icrc_of_hardware(void)
{
    static const uint8_t cnp[] = {
        0xe4, 0x1d, 0x2d, 0xab, 0x2b, 0xc2, 0x7c, 0xfe, 0x90, 0x64, 0x3b, 0x32,
        0x08, 0x00, 0x45, 0xc2, 0x00, 0x3c, 0x71, 0x8c, 0x40, 0x00, 0x40, 0x11,
        0x91, 0x61, 0x0a, 0x00, 0x11, 0x01, 0x0a, 0x00, 0x12, 0x01, 0x00, 0x00,
        0x12, 0xb7, 0x00, 0x28, 0x00, 0x00, 0x81, 0x00, 0xff, 0xff, 0x40, 0x00,
        0x01, 0x18, [70] = 0x82, 0xfd, 0x00, 0x2a,
    };
    struct packet_flow flow;
    struct frame_body body;

    REQUIRE(frame_decode(cnp, sizeof cnp, cnp, &flow, &body) == FRAME_ROCE);
}

static void
test_link_drops_wrong_frames(void)
{
    const struct peer_packet good = { .opcode = OP_SEND, .size = 8 };
    const size_t udp = peer.v6 ? 54 : 34;
    const struct {
        size_t offset;
        uint8_t flip;
        enum counters_roce counter;
    } faults[] = {
        { 5, 1, ROCE_RX_BAD_ADDRESS },                  /* MAC. */
        { peer.v6 ? 19 : 17, 4, ROCE_RX_MALFORMED },    /* IP length. */
        { peer.v6 ? 14 : 20, 0x20, ROCE_RX_MALFORMED }, /* Version, MF. */
        { peer.v6 ? 37 : 29, 1, ROCE_RX_BAD_ADDRESS },  /* Source. */
        { udp - 1, 2, ROCE_RX_BAD_ADDRESS },            /* Destination. */
        { udp + 4, 1, ROCE_RX_MALFORMED },              /* UDP length. */
        { udp + 8, OP_UC, ROCE_RX_NO_QP },              /* Service. */
        { udp + 8, OP_SEND ^ OP_WRITE, ROCE_RX_MALFORMED },     /* No RETH. */
        { udp + 9, 1, ROCE_RX_MALFORMED },              /* Version. */
        { udp + 11, 1, ROCE_RX_MALFORMED },             /* P_Key. */
        { udp + 13, 1, ROCE_RX_NO_QP },                 /* QPN. */
        { udp + 20, 1, ROCE_RX_BAD_ICRC },              /* Payload. */
    };
    uint8_t frame[PEER_MAX_FRAME] = { 0 };

    REQUIRE(open_link());
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        uint64_t before = peer_counter(peer.ep, faults[i].counter);
        size_t size = peer_encode(&peer, &good, frame);

        frame[faults[i].offset] ^= faults[i].flip;
        if (faults[i].counter != ROCE_RX_BAD_ICRC) {
            peer_seal(&peer, frame, size);
        }
        REQUIRE(peer_send_frame(&peer, frame, size));
        REQUIRE(peer_counter(peer.ep, faults[i].counter) == before + 1);
    }
    size_t size = peer_encode(&peer, &good, frame);
    for (size_t n = 1; n < size; n++) {
        REQUIRE(peer_send_frame(&peer, frame, n));
    }
    REQUIRE(peer_hears_nothing(&peer) && conf_quiet(peer.ep, 1));

    /* Reserved bits, a UDP checksum and Ethernet's padding do no harm. */
    frame[udp + 6] = frame[udp + 12] = frame[udp + 16] = 0x3f;
    peer_seal(&peer, frame, size);
    REQUIRE(peer_send_frame(&peer, frame, size + 3) && expect_ack(0, 1));
}

static void
test_link_answers_congestion(void)
{
    const struct peer_packet marked = { .opcode = OP_SEND, .tos = 3 };
    const struct peer_packet capable = { .opcode = OP_SEND, .tos = 2 };

    REQUIRE(open_link() && peer_send(&peer, &capable) && expect_ack(0, 1));
    REQUIRE(peer_send(&peer, &marked));
    REQUIRE(expect(OP_CNP, -PEER_PSN, 16) && got.tos == 48 << 2);
    REQUIRE(expect_ack(0, 1) && COUNTER(TX_CNPS) == 1);
    REQUIRE(send_data(OP_CNP, 0, 16) && COUNTER(RX_CNPS) == 1);
}

static void
test_link_checks_datagrams(void)
{
    struct grh grh;
    struct wc wc;

    REQUIRE(open_link());
    struct qp *qp = peer_open_ud(&peer);
    REQUIRE(qp && !conf_recv(qp, 7, peer.ep->buf, 100));
    REQUIRE(send_datagram(qp->qpn, 1, 1) && COUNTER(RX_BAD_QKEY) == 1);
    REQUIRE(send_datagram(peer.qp->qpn, 0, 2) && COUNTER(RX_NO_QP) == 1);
    peer.gid[15]++;
    REQUIRE(send_datagram(qp->qpn, PEER_QKEY, 3));
    peer.gid[15]--;
    peer.ep_gid[15]++;
    REQUIRE(send_datagram(qp->qpn, PEER_QKEY, 4));
    peer.ep_gid[15]--;
    REQUIRE(COUNTER(RX_BAD_ADDRESS) == 2);
    conf_tap_ops.mad = NULL;
    REQUIRE(send_datagram(1, 0, 2) && COUNTER(RX_NO_QP) == 2);
    REQUIRE(send_datagram(0xfffff0, 0, 2) && COUNTER(RX_NO_QP) == 3);
    conf_tap_ops.mad = take_mad;
    if (peer.v6) {
        uint8_t first = peer.ep_gid[0];

        peer.ep_gid[0] = 0xff;
        REQUIRE(send_datagram(qp->qpn, PEER_QKEY, 4));
        peer.ep_gid[0] = first;
    }

    REQUIRE(send_datagram(qp->qpn, PEER_QKEY, 5));
    REQUIRE(conf_wait(peer.ep, &wc, 1000) && wc.byte_len == GRH_SIZE + 5);
    REQUIRE(wc.src_qp == PEER_QPN && grh_decode(peer.ep->buf, &grh));
    REQUIRE(!memcmp(grh.sgid, peer.gid, sizeof grh.sgid));

    REQUIRE(post_datagram(qp, PEER_QPN, 5) && expect(OP_UD, 0, 8 + 5));
    REQUIRE(peer_field(got.data, 4) == PEER_QKEY);
    REQUIRE(peer_field(got.data + 4, 4) == qp->qpn);
    REQUIRE(conf_expect(peer.ep, 0, WC_SUCCESS));
    REQUIRE(post_datagram(qp, TAP_GSI_QPN, 5));
    REQUIRE(conf_expect(peer.ep, 0, WC_LOC_QP_OP_ERR));
    REQUIRE(peer_hears_nothing(&peer));
}

static void
test_link_passes_mads_and_arp(void)
{
    uint8_t arp[42] = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, [12] = 8, 6 };
    const uint8_t mad[TAP_MAD_SIZE] = { 1, 7 };
    struct packet_flow *flow = &heard.mad_flow;

    REQUIRE(open_link() && peer_send_frame(&peer, arp, sizeof arp));
    struct device *device = peer.ep->device;
    REQUIRE(heard.frame_size == sizeof arp);
    REQUIRE(!tap_send_frame(device, arp, sizeof arp));
    REQUIRE(read(peer.fd, got.data, sizeof got.data) == sizeof arp);

    REQUIRE(send_datagram(TAP_GSI_QPN, PEER_QKEY, TAP_MAD_SIZE));
    REQUIRE(send_datagram(TAP_GSI_QPN, TAP_GSI_QKEY, TAP_MAD_SIZE + 4));
    REQUIRE(send_datagram(TAP_GSI_QPN, TAP_GSI_QKEY, TAP_MAD_SIZE));
    REQUIRE(heard.n_mads == 1 && !tap_send_mad(device, flow, PEER_QPN, mad));
    REQUIRE(expect(OP_UD, -PEER_PSN, 8 + sizeof mad));
    REQUIRE(peer_field(got.data, 8) == 0x8001000000000001);
    flow->peer_mac[0] |= 1;
    REQUIRE(tap_send_mad(device, flow, PEER_QPN, mad) == EINVAL);
    flow->own_gid[15]++;
    REQUIRE(tap_send_mad(device, flow, PEER_QPN, mad) == EADDRNOTAVAIL);
}

static void
test_link_names_small_mtu(void)
{
    peer.link_mtu = 1500;
    REQUIRE(open_link() && peer_hears_nothing(&peer) && !heard.problem[0]);
    peer.path_mtu = 4;
    REQUIRE(peer_connect(&peer) && post(WR_SEND, 2048));
    REQUIRE(conf_expect(peer.ep, 0, WC_LOC_QP_OP_ERR));
    REQUIRE(strstr(heard.problem, "2048 exceeds the link's MTU of 1500"));
    REQUIRE(strstr(heard.problem, peer.v6 ? "to 2132" : "to 2112"));
    REQUIRE(COUNTER(TX_TOO_LONG) == 1 && peer_hears_nothing(&peer));
}

static void
test_link_loses_its_tap(void)
{
    REQUIRE(open_link() && post(WR_SEND, 8));
    REQUIRE(!shutdown(peer.fd, SHUT_RDWR));
    REQUIRE(conf_expect(peer.ep, 0, WC_RETRY_EXC_ERR));
    REQUIRE(tap_send_frame(peer.ep->device, got.data, 64) == ENOTCONN);
}

static _Atomic bool flooding;

/* Sends packets of all opcodes to the RC QP, which takes them for duplicates,
 * and datagrams to a QP without receives.  It reads no answer. */
static void *
flood(void *ud)
{
    struct peer_packet packet = { .seq = -1000 };
    uint8_t frame[PEER_MAX_FRAME];

    peer_add(&packet, 4, PEER_QKEY);
    packet.size = 16;
    CONF_WHILE (conf_ms(20000), flooding) {
        packet.qpn = packet.opcode < OP_UD ? 0 : ((struct qp *) ud)->qpn;
        if (write(peer.fd, frame, peer_encode(&peer, &packet, frame)) > 0) {
            packet.opcode++;
        }
    }
    return NULL;
}

static void
test_link_withstands_flood(void)
{
    pthread_t thread = 0;

    REQUIRE(open_link());
    struct conf_pair ports = { .a = peer.ep, .b = conf_ep_open(1, 4096) };
    struct qp *ud = peer_open_ud(&peer);
    REQUIRE(ud && ports.b && conf_pair_more(&ports, &ports, NULL));
    REQUIRE(conf_roundtrip(&ports) && conf_path(ports.qa) == PORT_PATH_MEMCPY);

    unsigned int before = n_allocations;
    bool ok = true;
    flooding = true;
    REQUIRE(!pthread_create(&thread, NULL, flood, ud));
    CONF_WHILE (conf_ms(20000), ok && ud->row->rx_drops < 400) {
        ok = conf_roundtrip(&ports);
    }
    flooding = false;
    pthread_join(thread, NULL);
    REQUIRE(ok && ud->row->rx_drops >= 400 && n_allocations - before < 20);
    REQUIRE(conf_state(peer.qp) == QPS_RTS);
}

CU_TestInfo link_tests[] = {
    TEST(test_link_has_icrc_of_hardware),
    TEST(test_link_drops_wrong_frames),
    TEST(test_link_answers_congestion),
    TEST(test_link_checks_datagrams),
    TEST(test_link_passes_mads_and_arp),
    TEST(test_link_names_small_mtu),
    TEST(test_link_loses_its_tap),
    TEST(test_link_withstands_flood),
    CU_TEST_INFO_NULL,
};
