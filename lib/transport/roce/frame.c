/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "transport/roce/frame.h"

#include <libdeflate.h>
#include <net/ethernet.h>
#include <netinet/in.h>
#include <netinet/ip.h>

#include "transport/roce/big-endian.h"
#include "transport/roce/bth.h"
#include "wire/checksum.h"

/* Offsets in each header, and its size. */
enum { ETH_SOURCE = 6, ETH_TYPE = 12 };
enum {
    V4_TOS = 1, V4_LENGTH = 2, V4_ID = 4, V4_FRAGMENT = 6, V4_TTL = 8,
    V4_PROTOCOL = 9, V4_CHECKSUM = 10, V4_SOURCE = 12, V4_TARGET = 16,
    V4_SIZE = 20,
};
enum {
    V6_LENGTH = 4, V6_PROTOCOL = 6, V6_HOP_LIMIT = 7, V6_SOURCE = 8,
    V6_TARGET = 24, V6_SIZE = 40,
};
enum { UDP_TARGET = 2, UDP_LENGTH = 4, UDP_CHECKSUM = 6, UDP_SIZE = 8 };

#define V4_NO_OPTIONS 0x45      /* Version and header length. */
#define PRIORITY_SHIFT 13       /* In a VLAN tag. */
#define ROCE_PORT 4791
#define FIRST_SOURCE_PORT 0xc000U
#define DEFAULT_HOP_LIMIT 64

/* The parts of 'class_flow'. */
#define CLASS_SHIFT 20
#define DSCP_MASK 0xfc00000U
#define ECN_MASK 0x300000U
#define ECT 0x200000U           /* ECT(0), as adapters send it. */
#define LABEL_MASK 0xfffffU

/* The ICRC begins with ones in place of InfiniBand's local route header. */
#define LRH_SIZE 8

static const uint8_t v4_prefix[12] = { [10] = 0xff, [11] = 0xff };

static bool
is_v4(const uint8_t gid[16])
{
    return !memcmp(gid, v4_prefix, sizeof v4_prefix);
}

/* Returns the bytes of a frame of 'flow' that precede its body. */
size_t
frame_headers_size(const struct packet_flow *flow)
{
    return FRAME_ETH_SIZE + (is_v4(flow->own_gid) ? V4_SIZE : V6_SIZE)
           + UDP_SIZE;
}

/* Returns true if the addresses of 'flow' are of one family, and its next hop
 * is no group. */
bool
frame_can_address(const struct packet_flow *flow)
{
    return is_v4(flow->own_gid) == is_v4(flow->peer_gid)
           && !(flow->peer_mac[0] & 1);
}

/* Returns the ICRC of the headers at 'ip' and of 'body', in the byte order of
 * the wire.  The fields that routers change count as ones. */
static uint32_t
icrc_of(const uint8_t *ip, size_t ip_size, const uint8_t *body,
        size_t body_size)
{
    uint8_t masked[LRH_SIZE + V6_SIZE + UDP_SIZE + BTH_SIZE];
    size_t size = ip_size + UDP_SIZE + BTH_SIZE;
    uint8_t *copy = masked + LRH_SIZE;

    memset(masked, 0xff, LRH_SIZE);
    if (ip_size == V4_SIZE) {
        memcpy(copy, ip, V4_SIZE + UDP_SIZE);
        copy[V4_TOS] = copy[V4_TTL] = UINT8_MAX;
        be16_put(copy + V4_CHECKSUM, UINT16_MAX);
    } else {
        memcpy(copy, ip, V6_SIZE + UDP_SIZE);
        be32_put(copy, be32_get(ip) | DSCP_MASK | ECN_MASK | LABEL_MASK);
        copy[V6_HOP_LIMIT] = UINT8_MAX;
    }
    be16_put(copy + ip_size + UDP_CHECKSUM, UINT16_MAX);
    memcpy(copy + ip_size + UDP_SIZE, body, BTH_SIZE);
    copy[ip_size + UDP_SIZE + BTH_QPN] = UINT8_MAX;     /* FECN and BECN. */

    uint32_t crc = libdeflate_crc32(0, masked, LRH_SIZE + size);
    return htole32(libdeflate_crc32(crc, body + BTH_SIZE,
                                    body_size - BTH_SIZE));
}

static void
encode_ip(uint8_t *ip, const struct packet_flow *flow, size_t udp_size,
          uint16_t id)
{
    uint8_t hop_limit = flow->hop_limit ? flow->hop_limit : DEFAULT_HOP_LIMIT;
    uint32_t class = (flow->class_flow & DSCP_MASK) | (flow->is_ect ? ECT : 0);

    if (is_v4(flow->own_gid)) {
        ip[0] = V4_NO_OPTIONS;
        ip[V4_TOS] = class >> CLASS_SHIFT;
        be16_put(ip + V4_LENGTH, V4_SIZE + udp_size);
        be16_put(ip + V4_ID, id);
        be16_put(ip + V4_FRAGMENT, IP_DF);
        ip[V4_TTL] = hop_limit;
        ip[V4_PROTOCOL] = IPPROTO_UDP;
        be16_put(ip + V4_CHECKSUM, 0);
        memcpy(ip + V4_SOURCE, flow->own_gid + sizeof v4_prefix, 4);
        memcpy(ip + V4_TARGET, flow->peer_gid + sizeof v4_prefix, 4);
        be16_put(ip + V4_CHECKSUM, checksum_of(ip, V4_SIZE));
    } else {
        be32_put(ip, 6U << 28 | class | (flow->class_flow & LABEL_MASK));
        be16_put(ip + V6_LENGTH, udp_size);
        ip[V6_PROTOCOL] = IPPROTO_UDP;
        ip[V6_HOP_LIMIT] = hop_limit;
        memcpy(ip + V6_SOURCE, flow->own_gid, sizeof flow->own_gid);
        memcpy(ip + V6_TARGET, flow->peer_gid, sizeof flow->peer_gid);
    }
}

/* A QP keeps one source port, so that multipath routing keeps its order. */
static uint16_t
source_port(const struct packet_flow *flow)
{
    uint32_t label = flow->class_flow & LABEL_MASK;
    uint32_t entropy = label ? label : flow->own_qpn;

    return FIRST_SOURCE_PORT | (entropy ^ entropy >> 14);
}

/* Writes the headers of 'frame', from 'mac' and with the IP identification
 * 'id', for a body of 'body_size' bytes. */
void
frame_encode_headers(uint8_t *frame, const uint8_t mac[6],
                     const struct packet_flow *flow, size_t body_size,
                     uint16_t id)
{
    bool v4 = is_v4(flow->own_gid);
    size_t ip_size = v4 ? V4_SIZE : V6_SIZE;
    size_t udp_size = UDP_SIZE + body_size + FRAME_ICRC_SIZE;
    uint8_t *ip = frame + FRAME_ETH_SIZE;
    uint8_t *udp = ip + ip_size;

    memcpy(frame, flow->peer_mac, ETH_ALEN);
    memcpy(frame + ETH_SOURCE, mac, ETH_ALEN);
    be16_put(frame + ETH_TYPE, v4 ? ETHERTYPE_IP : ETHERTYPE_IPV6);
    encode_ip(ip, flow, udp_size, id);
    be16_put(udp, source_port(flow));
    be16_put(udp + UDP_TARGET, ROCE_PORT);
    be16_put(udp + UDP_LENGTH, udp_size);
    be16_put(udp + UDP_CHECKSUM, 0);
}

static size_t
ip_size_of(const uint8_t *frame)
{
    return be16_get(frame + ETH_TYPE) == ETHERTYPE_IP ? V4_SIZE : V6_SIZE;
}

/* Appends the ICRC to 'body', which goes on the wire behind 'headers'. */
void
frame_seal(const uint8_t *headers, uint8_t *body, size_t body_size)
{
    uint32_t icrc = icrc_of(headers + FRAME_ETH_SIZE, ip_size_of(headers),
                            body, body_size);

    memcpy(body + body_size, &icrc, sizeof icrc);
}

/* Writes the headers and the ICRC of 'frame', from 'mac', around its body of
 * 'body_size' bytes.  Returns the frame's size. */
size_t
frame_encode(uint8_t *frame, const uint8_t mac[6],
             const struct packet_flow *flow, size_t body_size)
{
    size_t size = frame_headers_size(flow);

    frame_encode_headers(frame, mac, flow, body_size, 0);
    frame_seal(frame, frame + size, body_size);
    return size + body_size + FRAME_ICRC_SIZE;
}

/* Stores the sum of the pseudo-header as the UDP checksum of 'frame', for a
 * kernel or a NIC that completes it. */
void
frame_begin_checksum(uint8_t *frame)
{
    size_t ip_size = ip_size_of(frame);
    uint8_t *ip = frame + FRAME_ETH_SIZE;
    uint16_t size = be16_get(ip + ip_size + UDP_LENGTH);
    uint64_t sum = ip_size == V4_SIZE
                   ? checksum_pseudo(ip + V4_SOURCE, 4, IPPROTO_UDP, size)
                   : checksum_pseudo(ip + V6_SOURCE, 16, IPPROTO_UDP, size);

    be16_put(ip + ip_size + UDP_CHECKSUM, ~checksum_finish(sum));
}

/* Gives 'frame' an 802.1Q tag with 'priority' and no VLAN.  Returns its new
 * start, FRAME_TAG_SIZE bytes earlier. */
uint8_t *
frame_push_priority(uint8_t *frame, unsigned int priority)
{
    uint8_t *start = frame - FRAME_TAG_SIZE;

    memmove(start, frame, ETH_TYPE);
    be16_put(start + ETH_TYPE, ETHERTYPE_VLAN);
    be16_put(start + ETH_TYPE + 2, priority << PRIORITY_SHIFT);
    return start;
}

/* Returns the size of the IP header if 'frame' is for RoCEv2's UDP port,
 * otherwise 0. */
static size_t
find_udp(const uint8_t *frame, size_t size)
{
    const uint8_t *ip = frame + FRAME_ETH_SIZE;
    uint16_t type = be16_get(frame + ETH_TYPE);
    size_t ip_size = type == ETHERTYPE_IP ? V4_SIZE : V6_SIZE;

    if (size < FRAME_ETH_SIZE + ip_size + UDP_SIZE) {
        return 0;
    }
    bool is_udp = type == ETHERTYPE_IP
                  ? ip[0] == V4_NO_OPTIONS && ip[V4_PROTOCOL] == IPPROTO_UDP
                  : type == ETHERTYPE_IPV6 && ip[V6_PROTOCOL] == IPPROTO_UDP;
    return is_udp && be16_get(ip + ip_size + UDP_TARGET) == ROCE_PORT
           ? ip_size : 0;
}

static bool
decode_v4(const uint8_t *ip, size_t udp_size, struct packet_flow *flow)
{
    memcpy(flow->own_gid, v4_prefix, sizeof v4_prefix);
    memcpy(flow->own_gid + sizeof v4_prefix, ip + V4_TARGET, 4);
    memcpy(flow->peer_gid, v4_prefix, sizeof v4_prefix);
    memcpy(flow->peer_gid + sizeof v4_prefix, ip + V4_SOURCE, 4);
    flow->class_flow = (uint32_t) ip[V4_TOS] << CLASS_SHIFT;
    flow->hop_limit = ip[V4_TTL];
    return be16_get(ip + V4_LENGTH) == V4_SIZE + udp_size
           && !(be16_get(ip + V4_FRAGMENT) & (IP_MF | IP_OFFMASK))
           && !checksum_of(ip, V4_SIZE);
}

/* A mapped address in an IPv6 header would pass for an IPv4 peer. */
static bool
decode_v6(const uint8_t *ip, size_t udp_size, struct packet_flow *flow)
{
    memcpy(flow->own_gid, ip + V6_TARGET, sizeof flow->own_gid);
    memcpy(flow->peer_gid, ip + V6_SOURCE, sizeof flow->peer_gid);
    flow->class_flow = be32_get(ip) & (DSCP_MASK | ECN_MASK | LABEL_MASK);
    flow->hop_limit = ip[V6_HOP_LIMIT];
    return ip[0] >> 4 == 6 && be16_get(ip + V6_LENGTH) == udp_size
           && !is_v4(flow->own_gid) && !is_v4(flow->peer_gid);
}

/* Checks the 'size' bytes at 'frame', which the port with 'mac' has received.
 * With FRAME_ROCE it has filled the addresses in '*flow', and '*body'. */
enum frame_verdict
frame_decode(const uint8_t *frame, size_t size, const uint8_t mac[6],
             struct packet_flow *flow, struct frame_body *body)
{
    if (size < FRAME_ETH_SIZE) {
        return FRAME_MALFORMED;
    }
    bool is_ours = !memcmp(frame, mac, ETH_ALEN);
    size_t ip_size = find_udp(frame, size);
    if (!ip_size && (is_ours || frame[0] & 1)) {
        return FRAME_FOREIGN;
    }
    if (!is_ours) {
        return FRAME_NOT_OURS;
    }

    /* Ethernet may have padded the frame. */
    const uint8_t *ip = frame + FRAME_ETH_SIZE;
    size_t udp_size = be16_get(ip + ip_size + UDP_LENGTH);
    if (udp_size < UDP_SIZE + BTH_SIZE + FRAME_ICRC_SIZE || udp_size % 4
        || FRAME_ETH_SIZE + ip_size + udp_size > size
        || !(ip_size == V4_SIZE ? decode_v4(ip, udp_size, flow)
                                : decode_v6(ip, udp_size, flow))) {
        return FRAME_MALFORMED;
    }
    memcpy(flow->peer_mac, frame + ETH_SOURCE, ETH_ALEN);
    body->data = ip + ip_size + UDP_SIZE;
    body->size = udp_size - UDP_SIZE - FRAME_ICRC_SIZE;
    body->congested = (flow->class_flow & ECN_MASK) == ECN_MASK;

    uint32_t icrc = icrc_of(ip, ip_size, body->data, body->size);
    return memcmp(&icrc, body->data + body->size, sizeof icrc) != 0
           ? FRAME_BAD_ICRC : FRAME_ROCE;
}
