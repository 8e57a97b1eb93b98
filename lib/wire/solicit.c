/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "wire/solicit.h"

#include <string.h>

#include "wire/checksum.h"

/* Offsets in a frame. */
enum {
    AT_ETH_DST = 0,
    AT_ETH_SRC = 6,
    AT_ETH_TYPE = 12,

    AT_ARP_OPERATION = 20,
    AT_ARP_SENDER_MAC = 22,
    AT_ARP_SENDER = 28,
    AT_ARP_TARGET_MAC = 32,
    AT_ARP_TARGET = 38,
    AT_ARP_END = 42,

    AT_IP6_VERSION = 14,
    AT_IP6_LENGTH = 18,
    AT_IP6_NEXT_HEADER = 20,
    AT_IP6_HOP_LIMIT = 21,
    AT_IP6_SRC = 22,
    AT_IP6_DST = 38,
    AT_ND_TYPE = 54,
    AT_ND_CODE = 55,
    AT_ND_CHECKSUM = 56,
    AT_ND_FLAGS = 58,
    AT_ND_TARGET = 62,
    AT_ND_OPTIONS = 78,
};

#define MIN_FRAME 60
#define TYPE_IP6 0x86dd
#define PROTOCOL_ICMP6 58
#define ARP_REQUEST 1
#define ARP_REPLY 2
#define ND_SOLICITATION 135
#define ND_ADVERTISEMENT 136
#define ND_HOP_LIMIT 255
#define ND_FLAG_SOLICITED 0x40
#define ND_FLAG_OVERRIDE 0x20
#define ND_OPTION_SOURCE_MAC 1
#define ND_OPTION_TARGET_MAC 2
#define ND_OPTION_UNIT 8

/* The Ethernet type and the fixed fields of ARP for IPv4 over Ethernet. */
static const uint8_t arp_head[8] = { 0x08, 0x06, 0, 1, 0x08, 0x00, 6, 4 };

static const uint8_t ip4_prefix[12] = { [10] = 0xff, [11] = 0xff };

static unsigned int
get16(const uint8_t *p)
{
    return (unsigned int) p[0] << 8 | p[1];
}

static void
put16(uint8_t *p, unsigned int value)
{
    p[0] = (uint8_t) (value >> 8);
    p[1] = (uint8_t) value;
}

static bool
is_ip4(const uint8_t gid[16])
{
    return !memcmp(gid, ip4_prefix, sizeof ip4_prefix);
}

static void
get_ip4(const uint8_t *p, uint8_t gid[16])
{
    memcpy(gid, ip4_prefix, sizeof ip4_prefix);
    memcpy(&gid[12], p, 4);
}

static bool
is_unspecified(const uint8_t gid[16])
{
    static const uint8_t zeros[16];

    return is_ip4(gid) ? !memcmp(&gid[12], zeros, 4) : !memcmp(gid, zeros, 16);
}

/* Is 'gid' neither unspecified nor multicast? */
static bool
is_unicast(const uint8_t gid[16])
{
    return !is_unspecified(gid)
           && (is_ip4(gid) ? gid[12] < 224 : gid[0] != 0xff);
}

/* Returns the ICMPv6 checksum of 'frame', whose message ends at offset 'end'.
 * It is 0 if the frame holds the right one. */
static unsigned int
nd_checksum(const uint8_t *frame, size_t end)
{
    size_t size = end - AT_ND_TYPE;

    return checksum_finish(checksum_add(
        checksum_pseudo(&frame[AT_IP6_SRC], 16, PROTOCOL_ICMP6, size),
        &frame[AT_ND_TYPE], size));
}

static bool
is_arp(const uint8_t *frame, size_t size, unsigned int operation)
{
    return size >= AT_ARP_END && size <= SOLICIT_MAX_FRAME
           && !memcmp(&frame[AT_ETH_TYPE], arp_head, sizeof arp_head)
           && get16(&frame[AT_ARP_OPERATION]) == operation;
}

/* Is 'frame' a message of 'type' that is valid by RFC 4861, 7.1? */
static bool
is_nd(const uint8_t *frame, size_t size, uint8_t type)
{
    if (size < AT_ND_OPTIONS || size > SOLICIT_MAX_FRAME
        || get16(&frame[AT_ETH_TYPE]) != TYPE_IP6
        || frame[AT_IP6_VERSION] >> 4 != 6
        || frame[AT_IP6_NEXT_HEADER] != PROTOCOL_ICMP6
        || frame[AT_IP6_HOP_LIMIT] != ND_HOP_LIMIT
        || frame[AT_ND_TYPE] != type || frame[AT_ND_CODE]
        || is_ip4(&frame[AT_IP6_SRC]) || is_ip4(&frame[AT_ND_TARGET])) {
        return false;
    }

    size_t end = AT_ND_TYPE + (size_t) get16(&frame[AT_IP6_LENGTH]);
    size_t at = AT_ND_OPTIONS;

    if (end > size) {
        return false;
    }
    while (at + ND_OPTION_UNIT <= end && frame[at + 1]) {
        at += (size_t) frame[at + 1] * ND_OPTION_UNIT;
    }
    return at == end && !nd_checksum(frame, end);
}

/* Returns the MAC in the 'option' of the valid ND message in 'frame', or else
 * the frame's source. */
static const uint8_t *
find_mac(const uint8_t *frame, uint8_t option)
{
    size_t end = AT_ND_TYPE + (size_t) get16(&frame[AT_IP6_LENGTH]);

    for (size_t at = AT_ND_OPTIONS; at < end;
         at += (size_t) frame[at + 1] * ND_OPTION_UNIT) {
        if (frame[at] == option) {
            return &frame[at + 2];
        }
    }
    return &frame[AT_ETH_SRC];
}

/* Decodes a request or a solicitation, whatever address its sender has. */
static bool
decode_question(const uint8_t *frame, size_t size, struct solicit *solicit)
{
    if (is_arp(frame, size, ARP_REQUEST)) {
        get_ip4(&frame[AT_ARP_TARGET], solicit->target);
        get_ip4(&frame[AT_ARP_SENDER], solicit->sender);
        memcpy(solicit->sender_mac, &frame[AT_ARP_SENDER_MAC], 6);
    } else if (is_nd(frame, size, ND_SOLICITATION)) {
        memcpy(solicit->target, &frame[AT_ND_TARGET], 16);
        memcpy(solicit->sender, &frame[AT_IP6_SRC], 16);
        memcpy(solicit->sender_mac, find_mac(frame, ND_OPTION_SOURCE_MAC), 6);
    } else {
        return false;
    }
    return is_unicast(solicit->target) && !(solicit->sender_mac[0] & 1);
}

/* Returns true, and fills '*solicit', if the 'size' bytes at 'frame' ask for
 * the MAC of an address.  Probes for duplicate addresses (RFC 5227, RFC 4862)
 * and announcements are not such questions: an answer would make the guest
 * give up its address. */
bool
solicit_decode(const uint8_t *frame, size_t size, struct solicit *solicit)
{
    return decode_question(frame, size, solicit) && is_unicast(solicit->sender)
           && memcmp(solicit->target, solicit->sender, 16) != 0;
}

/* As solicit_decode(), for a probe, whose sender has no address yet. */
bool
solicit_decode_probe(const uint8_t *frame, size_t size,
                     struct solicit *solicit)
{
    return decode_question(frame, size, solicit)
           && is_unspecified(solicit->sender);
}

/* Returns true if the 'size' bytes at 'frame' are an ARP reply or a neighbour
 * advertisement, and stores the address that it resolves in 'target'. */
bool
solicit_decode_answer(const uint8_t *frame, size_t size, uint8_t target[16])
{
    if (is_arp(frame, size, ARP_REPLY)) {
        get_ip4(&frame[AT_ARP_SENDER], target);
        return true;
    }
    if (is_nd(frame, size, ND_ADVERTISEMENT)) {
        memcpy(target, &frame[AT_ND_TARGET], 16);
        return true;
    }
    return false;
}

/* Writes to 'frame' the answer that the target of '*solicit' has 'mac'.
 * Returns its size in bytes. */
size_t
solicit_encode_answer(const struct solicit *solicit, const uint8_t mac[6],
                      uint8_t frame[SOLICIT_MAX_ANSWER])
{
    memset(frame, 0, SOLICIT_MAX_ANSWER);
    memcpy(&frame[AT_ETH_DST], solicit->sender_mac, 6);
    memcpy(&frame[AT_ETH_SRC], mac, 6);
    if (is_ip4(solicit->target)) {
        memcpy(&frame[AT_ETH_TYPE], arp_head, sizeof arp_head);
        put16(&frame[AT_ARP_OPERATION], ARP_REPLY);
        memcpy(&frame[AT_ARP_SENDER_MAC], mac, 6);
        memcpy(&frame[AT_ARP_SENDER], &solicit->target[12], 4);
        memcpy(&frame[AT_ARP_TARGET_MAC], solicit->sender_mac, 6);
        memcpy(&frame[AT_ARP_TARGET], &solicit->sender[12], 4);
        return MIN_FRAME;
    }

    put16(&frame[AT_ETH_TYPE], TYPE_IP6);
    frame[AT_IP6_VERSION] = 6 << 4;
    put16(&frame[AT_IP6_LENGTH], SOLICIT_MAX_ANSWER - AT_ND_TYPE);
    frame[AT_IP6_NEXT_HEADER] = PROTOCOL_ICMP6;
    frame[AT_IP6_HOP_LIMIT] = ND_HOP_LIMIT;
    memcpy(&frame[AT_IP6_SRC], solicit->target, 16);
    memcpy(&frame[AT_IP6_DST], solicit->sender, 16);
    frame[AT_ND_TYPE] = ND_ADVERTISEMENT;
    /* Without the override flag the owner's own answer takes precedence. */
    frame[AT_ND_FLAGS] = ND_FLAG_SOLICITED;
    memcpy(&frame[AT_ND_TARGET], solicit->target, 16);
    frame[AT_ND_OPTIONS] = ND_OPTION_TARGET_MAC;
    frame[AT_ND_OPTIONS + 1] = 1;
    memcpy(&frame[AT_ND_OPTIONS + 2], mac, 6);
    put16(&frame[AT_ND_CHECKSUM], nd_checksum(frame, SOLICIT_MAX_ANSWER));
    return SOLICIT_MAX_ANSWER;
}

/* Returns true if the 'size' bytes at 'frame' answer or announce that 'gid'
 * has 'mac', and stores both. */
bool
solicit_decode_claim(const uint8_t *frame, size_t size, uint8_t gid[16],
                     uint8_t mac[6])
{
    if (is_arp(frame, size, ARP_REPLY)
        || (is_arp(frame, size, ARP_REQUEST)
            && !memcmp(&frame[AT_ARP_SENDER], &frame[AT_ARP_TARGET], 4))) {
        get_ip4(&frame[AT_ARP_SENDER], gid);
        memcpy(mac, &frame[AT_ARP_SENDER_MAC], 6);
    } else if (is_nd(frame, size, ND_ADVERTISEMENT)) {
        memcpy(gid, &frame[AT_ND_TARGET], 16);
        memcpy(mac, find_mac(frame, ND_OPTION_TARGET_MAC), 6);
    } else {
        return false;
    }
    return is_unicast(gid) && !(mac[0] & 1);
}

/* Addresses the ND message in 'frame' to 'group', and renews its checksum. */
static void
send_to_group(uint8_t frame[SOLICIT_MAX_ANSWER], const uint8_t group[16])
{
    put16(&frame[AT_ETH_DST], 0x3333);
    memcpy(&frame[AT_ETH_DST + 2], &group[12], 4);
    memcpy(&frame[AT_IP6_DST], group, 16);
    put16(&frame[AT_ND_CHECKSUM], 0);
    put16(&frame[AT_ND_CHECKSUM], nd_checksum(frame, SOLICIT_MAX_ANSWER));
}

/* Writes the question '*solicit' to 'frame', for all who may know the answer.
 * Returns its size in bytes. */
size_t
solicit_encode(const struct solicit *solicit,
               uint8_t frame[SOLICIT_MAX_ANSWER])
{
    uint8_t group[16] = { 0xff, 0x02, [11] = 0x01, 0xff };
    struct solicit reverse = { .sender_mac = { 0 } };

    /* A question differs little from its sender's answer to the target. */
    memcpy(reverse.target, solicit->sender, 16);
    memcpy(reverse.sender, solicit->target, 16);

    size_t size = solicit_encode_answer(&reverse, solicit->sender_mac, frame);
    if (is_ip4(solicit->sender)) {
        memset(&frame[AT_ETH_DST], 0xff, 6);
        put16(&frame[AT_ARP_OPERATION], ARP_REQUEST);
    } else {
        frame[AT_ND_TYPE] = ND_SOLICITATION;
        frame[AT_ND_FLAGS] = 0;
        frame[AT_ND_OPTIONS] = ND_OPTION_SOURCE_MAC;
        memcpy(&frame[AT_ND_TARGET], solicit->target, 16);
        memcpy(&group[13], &solicit->target[13], 3);
        send_to_group(frame, group);
    }
    return size;
}

/* Writes to 'frame' the announcement that 'gid' has 'mac' (RFC 5227, 2.3;
 * RFC 4861, 7.2.6).  Returns its size in bytes. */
size_t
solicit_encode_announcement(const uint8_t gid[16], const uint8_t mac[6],
                            uint8_t frame[SOLICIT_MAX_ANSWER])
{
    static const uint8_t all_nodes[16] = { 0xff, 0x02, [15] = 0x01 };
    struct solicit self;

    memcpy(self.target, gid, 16);
    memcpy(self.sender, gid, 16);
    memcpy(self.sender_mac, mac, 6);
    if (is_ip4(gid)) {
        return solicit_encode(&self, frame);
    }

    size_t size = solicit_encode_answer(&self, mac, frame);
    frame[AT_ND_FLAGS] = ND_FLAG_OVERRIDE;
    send_to_group(frame, all_nodes);
    return size;
}

/* Writes to 'frame' the answer to '*probe' that its target is in use by 'mac'
 * (RFC 5227, 2.5; RFC 4861, 7.2.4).  Returns its size in bytes. */
size_t
solicit_encode_defence(const struct solicit *probe, const uint8_t mac[6],
                       uint8_t frame[SOLICIT_MAX_ANSWER])
{
    return is_ip4(probe->target)
           ? solicit_encode_answer(probe, mac, frame)
           : solicit_encode_announcement(probe->target, mac, frame);
}
