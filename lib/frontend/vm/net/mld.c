/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/net/mld.h"

#include <net/ethernet.h>
#include <netinet/in.h>
#include <string.h>

#include "transport/roce/big-endian.h"
#include "wire/checksum.h"

/* Offsets in a frame. */
enum {
    AT_SOURCE_MAC = 6, AT_TYPE = 12, AT_VERSION = 14, AT_LENGTH = 18,
    AT_NEXT_HEADER = 20, AT_HOP_LIMIT = 21, AT_SOURCE = 22, AT_TARGET = 38,
    AT_OPTIONS = 54,
};

/* Offsets in a message, and its least size in each version. */
enum {
    MSG_CHECKSUM = 2, MSG_DELAY = 4, MSG_N_RECORDS = 6, MSG_GROUP = 8,
    MSG_RECORD_TYPE = 8, MSG_RECORD_GROUP = 12, V1_SIZE = 24, V2_SIZE = 28,
};

enum { TYPE_QUERY = 130, TYPE_V1_REPORT = 131, TYPE_V2_REPORT = 143 };
enum { MODE_IS_EXCLUDE = 2, CHANGE_TO_EXCLUDE = 4 };

#define OPTIONS_UNIT 8

static const uint8_t unspecified[16];

/* Returns the checksum of the 'size' bytes at 'msg' in 'frame', or 0 if they
 * have the right one. */
static uint16_t
checksum(const uint8_t *frame, const uint8_t *msg, size_t size)
{
    return checksum_finish(checksum_add(
        checksum_pseudo(frame + AT_SOURCE, 16, IPPROTO_ICMPV6, size), msg,
        size));
}

/* A switch that has no address queries from the unspecified one. */
static bool
may_query(const uint8_t source[16])
{
    return (be16_get(source) & 0xffc0) == 0xfe80
           || !memcmp(source, unspecified, sizeof unspecified);
}

/* Returns true, and fills '*query', if the 'size' bytes at 'frame' are a
 * query. */
bool
mld_decode_query(const uint8_t *frame, size_t size, struct mld_query *query)
{
    if (size < AT_OPTIONS + OPTIONS_UNIT
        || be16_get(frame + AT_TYPE) != ETHERTYPE_IPV6
        || frame[AT_VERSION] >> 4 != 6 || frame[AT_HOP_LIMIT] != 1
        || frame[AT_NEXT_HEADER] != IPPROTO_HOPOPTS
        || frame[AT_OPTIONS] != IPPROTO_ICMPV6
        || !may_query(frame + AT_SOURCE)) {
        return false;
    }

    size_t start = AT_OPTIONS + (frame[AT_OPTIONS + 1] + 1) * OPTIONS_UNIT;
    size_t end = AT_OPTIONS + be16_get(frame + AT_LENGTH);
    if (end > size || (end != start + V1_SIZE && end < start + V2_SIZE)
        || frame[start] != TYPE_QUERY
        || checksum(frame, frame + start, end - start)) {
        return false;
    }
    memcpy(query->group, frame + start + MSG_GROUP, sizeof query->group);
    query->delay_ms = be16_get(frame + start + MSG_DELAY);
    query->is_v1 = end == start + V1_SIZE;
    return true;
}

/* Stores the solicited-node group of 'address' (RFC 4291, 2.7.1). */
static void
get_group(const uint8_t address[16], uint8_t group[16])
{
    static const uint8_t prefix[13] = { 0xff, 0x02, [11] = 0x01, 0xff };

    memcpy(group, address, 16);
    memcpy(group, prefix, sizeof prefix);
}

/* Does '*query' concern the solicited-node group of 'address'? */
bool
mld_asks_for(const struct mld_query *query, const uint8_t address[16])
{
    uint8_t group[16];

    get_group(address, group);
    return !memcmp(query->group, unspecified, sizeof unspecified)
           || !memcmp(query->group, group, sizeof group);
}

/* Writes to 'frame' a report of the solicited-node group of 'address', from
 * 'link_local' and 'mac'.  Returns its size in bytes. */
size_t
mld_encode_report(enum mld_report kind, const uint8_t address[16],
                  const uint8_t link_local[16], const uint8_t mac[6],
                  uint8_t frame[MLD_MAX_REPORT])
{
    static const uint8_t v2_routers[16] = { 0xff, 0x02, [15] = 0x16 };
    static const uint8_t router_alert[OPTIONS_UNIT] = {
        IPPROTO_ICMPV6, 0, 5, 2, 0, 0, 1, 0,
    };
    uint8_t *msg = frame + AT_OPTIONS + OPTIONS_UNIT;
    size_t size = kind == MLD_V1 ? V1_SIZE : V2_SIZE;

    memset(frame, 0, MLD_MAX_REPORT);
    if (kind == MLD_V1) {
        get_group(address, frame + AT_TARGET);
        msg[0] = TYPE_V1_REPORT;
        get_group(address, msg + MSG_GROUP);
    } else {
        memcpy(frame + AT_TARGET, v2_routers, sizeof v2_routers);
        msg[0] = TYPE_V2_REPORT;
        be16_put(msg + MSG_N_RECORDS, 1);
        msg[MSG_RECORD_TYPE] = kind == MLD_JOINED ? CHANGE_TO_EXCLUDE
                                                  : MODE_IS_EXCLUDE;
        get_group(address, msg + MSG_RECORD_GROUP);
    }
    be16_put(frame, 0x3333);
    memcpy(frame + 2, frame + AT_TARGET + 12, 4);
    memcpy(frame + AT_SOURCE_MAC, mac, ETH_ALEN);
    be16_put(frame + AT_TYPE, ETHERTYPE_IPV6);
    frame[AT_VERSION] = 6 << 4;
    be16_put(frame + AT_LENGTH, OPTIONS_UNIT + size);
    frame[AT_NEXT_HEADER] = IPPROTO_HOPOPTS;
    frame[AT_HOP_LIMIT] = 1;
    memcpy(frame + AT_SOURCE, link_local, 16);
    memcpy(frame + AT_OPTIONS, router_alert, sizeof router_alert);
    be16_put(msg + MSG_CHECKSUM, checksum(frame, msg, size));
    return AT_OPTIONS + OPTIONS_UNIT + size;
}
