/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/roce/peer.h"

#include <arpa/inet.h>
#include <libdeflate.h>
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conformance/harness/conf-handover.h"
#include "verbs/device-private.h"

#define WAIT_MS 20000
#define IP 14                   /* The offset of the IP header. */

const uint8_t peer_mac[6] = { 2, 0, 0, 0, 0, 9 };
static const uint8_t ep_mac[6] = { 2, 0, 0, 0, 0, 1 };

bool
peer_await_path(const struct qp *qp)
{
    CONF_WHILE (WAIT_MS, conf_path(qp) != PORT_PATH_ROCE) {
        sched_yield();
    }
    return conf_path(qp) == PORT_PATH_ROCE;
}

/* Resets the QP of 'peer', and connects it. */
bool
peer_connect(struct peer *peer)
{
    const struct qp_attr reset = { .state = QPS_RESET };
    struct conf_opts opts = conf_patient_opts();
    struct qp_attr attr = {
        .state = QPS_RTR, .path_mtu = peer->path_mtu ? peer->path_mtu : 3,
        .dest_qpn = PEER_QPN, .rq_psn = PEER_PSN, .max_dest_rd_atomic = 4,
        .has_grh = true, .sgid_index = !peer->v6, .min_rnr_timer = 12,
        .traffic_class = 0x6a,
    };

    opts.psn = PEER_PSN;
    opts.timeout = peer->timeout;
    opts.retry_cnt = peer->retry_cnt;
    opts.rnr_retry = 2;
    memcpy(attr.dgid, peer->gid, sizeof attr.dgid);
    memcpy(attr.dmac, peer_mac, sizeof attr.dmac);
    return !qp_modify(peer->qp, &reset, QP_STATE)
           && !conf_qp_init(peer->qp, &opts)
           && !qp_modify(peer->qp, &attr, QP_STATE | QP_AV | QP_PATH_MTU
                         | QP_DEST_QPN | QP_RQ_PSN | QP_MAX_DEST_RD_ATOMIC
                         | QP_MIN_RNR_TIMER)
           && !conf_qp_rts(peer->qp, &opts) && peer_await_path(peer->qp);
}

/* Makes a tap for the next session of the endpoint. */
static bool
open_tap(struct peer *peer)
{
    int fds[2];

    if (peer->taps) {
        memcpy(fds, peer->taps, sizeof fds);
    } else if (socketpair(AF_UNIX,
                          SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0,
                          fds)) {
        return false;
    }
    /* Some cases need a long reply to fill the tap. */
    setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &(int) { 100000 }, sizeof(int));
    fake_agent_give_tap(conf_agent, fds[0],
                        peer->link_mtu ? peer->link_mtu : 9000);
    peer->fd = fds[1];
    peer->n_sent = 0;
    return true;
}

/* Opens an endpoint of port 0 with a tap, and connects a QP to 'peer'. */
bool
peer_open(struct peer *peer)
{
    if (!open_tap(peer)) {
        return false;
    }
    inet_pton(AF_INET6, peer->v6 ? "fe80::9" : "::ffff:10.0.0.9", peer->gid);
    inet_pton(AF_INET6, peer->v6 ? "fe80::1" : "::ffff:10.0.0.1",
              peer->ep_gid);
    fake_agent_use_ipv4(conf_agent);
    peer->ep = peer->leaves ? conf_handover_open(0, 4 << 20)
                            : conf_ep_open(0, 4 << 20);
    peer->qp = peer->ep ? conf_qp_create(peer->ep, NULL) : NULL;
    return peer->qp && peer_connect(peer);
}

/* Moves the endpoint and its QP to a new session, which has a new tap. */
bool
peer_hand_over(struct peer *peer)
{
    int old_fd = peer->fd;

    if (!open_tap(peer)) {
        return false;
    }
    peer->qp = conf_hand_over(peer->ep);
    close(old_fd);
    return peer->qp != NULL;
}

/* Returns a UD QP of the endpoint, in RTS with PEER_QKEY, or NULL. */
struct qp *
peer_open_ud(const struct peer *peer)
{
    static const uint32_t masks[] = {
        [QPS_INIT] = QP_PKEY_INDEX | QP_PORT | QP_QKEY, [QPS_RTS] = QP_SQ_PSN,
    };
    struct qp_attr attr = { .port = 1, .qkey = PEER_QKEY, .sq_psn = PEER_PSN };
    struct conf_opts opts = conf_default_opts();

    opts.type = QP_UD;
    struct qp *qp = conf_qp_create(peer->ep, &opts);
    for (attr.state = QPS_INIT; qp && attr.state <= QPS_RTS; attr.state++) {
        qp = qp_modify(qp, &attr, QP_STATE | masks[attr.state]) ? NULL : qp;
    }
    return qp;
}

void
peer_close(struct peer *peer)
{
    if (peer->ep) {
        conf_ep_close(peer->ep);
        close(peer->fd);
        peer->ep = NULL;
    }
}

uint64_t
peer_counter(const struct conf_ep *ep, enum counters_roce counter)
{
    device_quiesce(ep->device);
    return counters_roce(ep->device->counters)[counter];
}

static void
put(uint8_t *p, size_t size, uint64_t value)
{
    for (size_t i = 0; i < size; i++) {
        p[i] = value >> 8 * (size - 1 - i);
    }
}

/* Returns the big-endian number in the 'size' bytes at 'p'. */
uint64_t
peer_field(const uint8_t *p, size_t size)
{
    uint64_t value = 0;

    for (size_t i = 0; i < size; i++) {
        value = value << 8 | p[i];
    }
    return value;
}

/* Appends a big-endian field to 'packet'. */
void
peer_add(struct peer_packet *packet, size_t size, uint64_t value)
{
    put(packet->data + packet->size, size, value);
    packet->size += size;
}

static size_t
udp_offset(const struct peer *peer)
{
    return IP + (peer->v6 ? 40 : 20);
}

/* Sets the IPv4 checksum and the ICRC of 'frame'. */
void
peer_seal(const struct peer *peer, uint8_t *frame, size_t size)
{
    uint8_t copy[PEER_MAX_FRAME];
    size_t udp = udp_offset(peer);

    memcpy(copy, frame, size);
    memset(copy, 0xff, IP);
    if (peer->v6) {
        put(copy + IP, 4, 0x6fffffff);
        copy[IP + 7] = 0xff;
    } else {
        uint64_t sum = 0;

        put(frame + IP + 10, 2, 0);
        for (size_t i = IP; i < udp; i += 2) {
            sum += peer_field(frame + i, 2);
        }
        put(frame + IP + 10, 2, 0xfffe - (sum - 1) % 0xffff);
        copy[IP + 1] = copy[IP + 8] = copy[IP + 10] = copy[IP + 11] = 0xff;
    }
    copy[udp + 6] = copy[udp + 7] = copy[udp + 12] = 0xff;
    put(frame + size - 4, 4, __builtin_bswap32(
        libdeflate_crc32(0, copy + IP - 8, size - 4 - (IP - 8))));
}

/* Writes 'packet' as the peer sends it, or with 'from_ep' as the endpoint
 * must. */
static size_t
encode(const struct peer *peer, const struct peer_packet *packet, bool from_ep,
       uint8_t frame[PEER_MAX_FRAME])
{
    const uint8_t *source = from_ep ? peer->ep_gid : peer->gid;
    const uint8_t *target = from_ep ? peer->gid : peer->ep_gid;
    uint8_t *udp = frame + udp_offset(peer);
    size_t pad = -packet->size % 4;
    size_t length = 8 + 12 + packet->size + pad + 4;

    memset(frame, 0, udp_offset(peer) + length);
    memcpy(frame, from_ep ? peer_mac : ep_mac, 6);
    memcpy(frame + 6, from_ep ? ep_mac : peer_mac, 6);
    if (peer->v6) {
        put(frame + 12, 4, 0x86dd6000 | packet->tos << 4);
        put(frame + IP + 4, 4, length << 16 | 0x1140);
        memcpy(frame + IP + 8, source, 16);
        memcpy(frame + IP + 24, target, 16);
    } else {
        put(frame + 12, 4, 0x08004500 | packet->tos);
        put(frame + IP + 2, 2, 20 + length);
        put(frame + IP + 6, 4, 0x40004011);
        memcpy(frame + IP + 12, source + 12, 4);
        memcpy(frame + IP + 16, target + 12, 4);
    }
    put(udp + 2, 2, 4791);
    put(udp + 4, 2, length);
    udp[8] = packet->opcode;
    udp[9] = pad << 4 | (from_ep && packet->opcode != OP_CNP ? 0x40 : 0);
    put(udp + 10, 3, packet->opcode == OP_CNP ? 0xffff40 : 0xffff00);
    put(udp + 13, 3, packet->qpn || from_ep ? packet->qpn : peer->qp->qpn);
    udp[16] = packet->ack_req ? 0x80 : 0;
    put(udp + 17, 3, PEER_PSN + packet->seq);
    memcpy(udp + 20, packet->data, packet->size);
    return udp_offset(peer) + length;
}

/* Writes the frame of 'packet', and returns its size. */
size_t
peer_encode(const struct peer *peer, const struct peer_packet *packet,
            uint8_t frame[PEER_MAX_FRAME])
{
    size_t size = encode(peer, packet, false, frame);

    peer_seal(peer, frame, size);
    return size;
}

/* Reads the endpoint's 'frame'.  Returns true if each of its bytes is
 * right. */
bool
peer_decode(const struct peer *peer, const uint8_t *frame, size_t size,
            struct peer_packet *packet)
{
    const uint8_t *udp = frame + udp_offset(peer);
    uint8_t expected[PEER_MAX_FRAME];

    packet->opcode = udp[8];
    packet->tos = peer_field(frame + IP, 2) >> (peer->v6 ? 4 : 0);
    packet->ack_req = udp[16];
    packet->qpn = peer_field(udp + 13, 3);
    packet->seq = (peer_field(udp + 17, 3) - PEER_PSN) & CHAN_PSN_MASK;
    packet->size = size - udp_offset(peer) - 24 - (udp[9] >> 4 & 3);
    if (packet->size > sizeof packet->data) {
        return false;
    }
    memcpy(packet->data, udp + 20, packet->size);
    if (encode(peer, packet, true, expected) != size) {
        return false;
    }
    put(expected + udp_offset(peer), 2, 0xc000 | peer_field(udp, 2));
    peer_seal(peer, expected, size);
    return !memcmp(frame, expected, size);
}

/* Sends 'frame', and waits until the endpoint has handled it. */
bool
peer_send_frame(struct peer *peer, const uint8_t *frame, size_t size)
{
    if (write(peer->fd, frame, size) < 0) {
        return false;
    }
    peer->n_sent++;
    CONF_WHILE (WAIT_MS,
                peer_counter(peer->ep, ROCE_RX_PACKETS) < peer->n_sent) {
        usleep(10);
    }
    return peer_counter(peer->ep, ROCE_RX_PACKETS) == peer->n_sent;
}

bool
peer_send(struct peer *peer, const struct peer_packet *packet)
{
    uint8_t frame[PEER_MAX_FRAME];

    return peer_send_frame(peer, frame, peer_encode(peer, packet, frame));
}

/* Waits for the endpoint's next packet.  Nobody polls the endpoint. */
bool
peer_receive(const struct peer *peer, struct peer_packet *packet)
{
    uint8_t frame[PEER_MAX_FRAME];

    poll(&(struct pollfd) { .fd = peer->fd, .events = POLLIN }, 1, WAIT_MS);
    ssize_t size = read(peer->fd, frame, sizeof frame);
    return size > 0 && peer_decode(peer, frame, size, packet);
}

/* Returns true if the endpoint sends nothing, although it is served. */
bool
peer_hears_nothing(const struct peer *peer)
{
    for (int i = 0; i < 4 * LANE_LOOK_EVERY; i++) {
        conf_pump();
    }
    device_quiesce(peer->ep->device);
    return !poll(&(struct pollfd) { .fd = peer->fd, .events = POLLIN }, 1, 0);
}
