/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

#include "frontend/vm/net/cm-mad.h"

#include <string.h>

/* The common MAD header (IBTA 13.4.2) begins with base version 1, class CM,
 * class version 2 and method Send. */
static const uint8_t preamble[4] = { 1, 7, 2, 3 };
#define HDR_TID 8
#define HDR_KIND 16
#define HDR_SIZE 24

/* All other offsets count from the end of that header, as the IBTA's tables
 * do. */
#define REQ_SGID 56
#define REQ_DGID 72
#define REQ_CLASS 92
#define REQ_LEVEL 94
#define REQ_ACK_TIMEOUT 95
#define REQ_ALTERNATE 96
#define REQ_IP 140
#define SIDR_REQ_IP 16

/* The IP header: 0 version, 1 IP version, 2 port, then the addresses. */
#define IP_SRC 4
#define IP_DST 20
#define IP_SIZE 36

/* The service IDs that have such a header: those with these upper 40 bits, and
 * in Linux those of this port space. */
#define IP_SERVICE_PREFIX 1
#define IPOIB_PORT_SPACE 2

/* A REJ for this reason names its sender's CA. */
#define REASON_TIMEOUT 4

/* A big-endian field.  It is a member of struct cm_mad, or a constant that
 * only encoding uses. */
struct field {
    uint8_t kind;               /* enum cm_mad_kind. */
    uint8_t byte;               /* First byte. */
    uint8_t bit;                /* First bit in it; 0 is the highest. */
    uint8_t n_bits;             /* Width. */
    int member;                 /* Offset in struct cm_mad, or -1. */
    uint16_t constant;          /* The value, if 'member' is -1. */
};

#define FIELD(KIND, BYTE, BIT, N_BITS, MEMBER) \
    { CM_MAD_##KIND, BYTE, BIT, N_BITS, offsetof(struct cm_mad, MEMBER), 0 }
#define FIXED(KIND, BYTE, BIT, N_BITS, VALUE) \
    { CM_MAD_##KIND, BYTE, BIT, N_BITS, -1, VALUE }

/* Times are 4.096 us << n.  These are the values of Linux's rdma_cm. */
#define RESPONSE_TIMEOUT 20
#define SERVICE_TIMEOUT 24

static const struct field fields[] = {
    FIELD(REQ, 0, 0, 32, local_id),
    FIELD(REQ, 8, 0, 64, service_id),
    FIELD(REQ, 16, 0, 64, guid),
    FIELD(REQ, 32, 0, 24, qpn),
    FIELD(REQ, 35, 0, 8, responder_resources),
    FIELD(REQ, 39, 0, 8, initiator_depth),
    FIXED(REQ, 43, 0, 5, RESPONSE_TIMEOUT),
    FIELD(REQ, 43, 5, 2, transport),
    FIELD(REQ, 43, 7, 1, flow_control),
    FIELD(REQ, 44, 0, 24, psn),
    FIXED(REQ, 47, 0, 5, RESPONSE_TIMEOUT),
    FIELD(REQ, 47, 5, 3, retry_count),
    FIXED(REQ, 48, 0, 16, 0xffff),      /* P_Key. */
    FIELD(REQ, 50, 0, 4, path_mtu),
    FIELD(REQ, 50, 5, 3, rnr_retry_count),
    FIXED(REQ, 51, 0, 4, 15),           /* CM retries. */
    FIELD(REQ, 51, 4, 1, srq),
    FIXED(REQ, 52, 0, 16, 0xffff),      /* Local LID: permissive. */
    FIXED(REQ, 54, 0, 16, 0xffff),      /* Remote LID: permissive. */
    FIELD(REQ, REQ_CLASS, 0, 8, traffic_class),
    FIXED(REQ, 93, 0, 8, 64),           /* Hop limit. */
    FIELD(REQ, REQ_ACK_TIMEOUT, 0, 5, ack_timeout),
    FIELD(REQ, REQ_IP + 1, 0, 4, ip_version),
    FIELD(REQ, REQ_IP + 2, 0, 16, port),

    FIELD(MRA, 0, 0, 32, local_id),
    FIELD(MRA, 4, 0, 32, remote_id),
    FIELD(MRA, 8, 0, 2, subject),
    FIXED(MRA, 9, 0, 5, SERVICE_TIMEOUT),

    FIELD(REJ, 0, 0, 32, local_id),
    FIELD(REJ, 4, 0, 32, remote_id),
    FIELD(REJ, 8, 0, 2, subject),
    FIELD(REJ, 10, 0, 16, reason),
    FIELD(REJ, 12, 0, 64, guid),        /* Additional reject information. */

    FIELD(REP, 0, 0, 32, local_id),
    FIELD(REP, 4, 0, 32, remote_id),
    FIELD(REP, 12, 0, 24, qpn),
    FIELD(REP, 20, 0, 24, psn),
    FIELD(REP, 24, 0, 8, responder_resources),
    FIELD(REP, 25, 0, 8, initiator_depth),
    FIELD(REP, 26, 7, 1, flow_control),
    FIELD(REP, 27, 0, 3, rnr_retry_count),
    FIELD(REP, 27, 3, 1, srq),
    FIELD(REP, 28, 0, 64, guid),

    FIELD(RTU, 0, 0, 32, local_id),
    FIELD(RTU, 4, 0, 32, remote_id),

    FIELD(DREQ, 0, 0, 32, local_id),
    FIELD(DREQ, 4, 0, 32, remote_id),
    FIELD(DREQ, 8, 0, 24, qpn),

    FIELD(DREP, 0, 0, 32, local_id),
    FIELD(DREP, 4, 0, 32, remote_id),

    FIELD(SIDR_REQ, 0, 0, 32, local_id),
    FIXED(SIDR_REQ, 4, 0, 16, 0xffff),  /* P_Key. */
    FIELD(SIDR_REQ, 8, 0, 64, service_id),
    FIELD(SIDR_REQ, SIDR_REQ_IP + 1, 0, 4, ip_version),
    FIELD(SIDR_REQ, SIDR_REQ_IP + 2, 0, 16, port),

    FIELD(SIDR_REP, 0, 0, 32, remote_id),
    FIELD(SIDR_REP, 4, 0, 8, reason),
    FIELD(SIDR_REP, 8, 0, 24, qpn),
    FIELD(SIDR_REP, 12, 0, 64, service_id),
    FIELD(SIDR_REP, 20, 0, 32, qkey),
};

#define N_FIELDS (sizeof fields / sizeof *fields)
#define REJ_INFO_LENGTH 9       /* Upper 7 bits. */

static uint64_t
get_bits(const uint8_t *p, unsigned int first, unsigned int n_bits)
{
    uint64_t value = 0;

    for (unsigned int i = first; i < first + n_bits; i++) {
        value = value << 1 | (p[i / 8] >> (7 - i % 8) & 1);
    }
    return value;
}

static void
put_bits(uint8_t *p, unsigned int first, unsigned int n_bits, uint64_t value)
{
    for (unsigned int i = first + n_bits; i-- > first; value >>= 1) {
        unsigned int mask = 0x80u >> i % 8;

        p[i / 8] = value & 1 ? p[i / 8] | mask : p[i / 8] & ~mask;
    }
}

/* Returns how many bytes of the consumer's data a MAD of 'kind' carries.  They
 * are the MAD's last bytes.  rdma_cm has none in MRA, RTU, DREQ and DREP. */
size_t
cm_mad_private_size(uint64_t kind)
{
    switch (kind) {
    case CM_MAD_REQ:
        return 92 - IP_SIZE;
    case CM_MAD_REJ:
        return 148;
    case CM_MAD_REP:
        return CM_MAD_MAX_PRIVATE;
    case CM_MAD_SIDR_REQ:
        return 216 - IP_SIZE;
    case CM_MAD_SIDR_REP:
        return 136;
    default:
        return 0;
    }
}

/* Decodes 'raw' into '*mad'.  Returns false if it is no CM MAD of a kind in
 * enum cm_mad_kind. */
bool
cm_mad_decode(const uint8_t raw[CM_MAD_SIZE], struct cm_mad *mad)
{
    *mad = (struct cm_mad) { .kind = get_bits(raw + HDR_KIND, 0, 16),
                             .tid = get_bits(raw + HDR_TID, 0, 64) };
    if (memcmp(raw, preamble, sizeof preamble) != 0
        || mad->kind < CM_MAD_REQ || mad->kind > CM_MAD_SIDR_REP) {
        return false;
    }
    for (const struct field *f = fields; f < fields + N_FIELDS; f++) {
        if (f->kind == mad->kind && f->member >= 0) {
            uint64_t value = get_bits(raw + HDR_SIZE + f->byte, f->bit,
                                      f->n_bits);

            memcpy((char *) mad + f->member, &value, sizeof value);
        }
    }

    size_t size = cm_mad_private_size(mad->kind);
    memcpy(mad->private_data, raw + CM_MAD_SIZE - size, size);
    return true;
}

/* Fills in the version and the addresses of the IP header at 'ip'.  An IPv4
 * address takes the last 4 of its 16 bytes. */
static void
encode_ip(uint8_t *ip, const uint8_t sgid[16], const uint8_t dgid[16])
{
    static const uint8_t mapped[12] = { [10] = 0xff, [11] = 0xff };
    size_t skip = memcmp(dgid, mapped, sizeof mapped) ? 0 : sizeof mapped;

    put_bits(ip + 1, 0, 4, skip ? 4 : 6);
    memcpy(ip + IP_SRC + skip, sgid + skip, 16 - skip);
    memcpy(ip + IP_DST + skip, dgid + skip, 16 - skip);
}

/* Encodes 'mad', which goes from 'sgid' to 'dgid', into 'raw'.  A value that
 * is wider than its field loses its upper bits. */
void
cm_mad_encode(const struct cm_mad *mad, const uint8_t sgid[16],
              const uint8_t dgid[16], uint8_t raw[CM_MAD_SIZE])
{
    size_t size = cm_mad_private_size(mad->kind);
    uint8_t *body = raw + HDR_SIZE;

    memset(raw, 0, CM_MAD_SIZE);
    memcpy(raw, preamble, sizeof preamble);
    put_bits(raw + HDR_TID, 0, 64, mad->tid);
    put_bits(raw + HDR_KIND, 0, 16, mad->kind);
    for (const struct field *f = fields; f < fields + N_FIELDS; f++) {
        if (f->kind == mad->kind) {
            uint64_t value = f->constant;

            if (f->member >= 0) {
                memcpy(&value, (const char *) mad + f->member, sizeof value);
            }
            put_bits(body + f->byte, f->bit, f->n_bits, value);
        }
    }
    memcpy(raw + CM_MAD_SIZE - size, mad->private_data, size);

    if (mad->kind == CM_MAD_REQ) {
        memcpy(body + REQ_SGID, sgid, 16);
        memcpy(body + REQ_DGID, dgid, 16);
        encode_ip(body + REQ_IP, sgid, dgid);
    } else if (mad->kind == CM_MAD_SIDR_REQ) {
        encode_ip(body + SIDR_REQ_IP, sgid, dgid);
    } else if (mad->kind == CM_MAD_REJ && mad->guid) {
        put_bits(body + REJ_INFO_LENGTH, 0, 7, sizeof mad->guid);
    }
}

/* Has the request '*mad' no IP header at 'ip', or one with these addresses? */
static bool
has_addresses(const struct cm_mad *mad, const uint8_t *ip,
              const uint8_t sgid[16], const uint8_t dgid[16])
{
    uint8_t expected[IP_SIZE];

    memcpy(expected, ip, IP_SIZE);
    encode_ip(expected, sgid, dgid);
    return (mad->service_id >> 24 != IP_SERVICE_PREFIX
            && mad->service_id >> 16 != IPOIB_PORT_SPACE)
           || !memcmp(expected, ip, IP_SIZE);
}

/* Returns true if 'raw' is a CM MAD that names no addresses but 'sgid' and
 * 'dgid', those of its packet.  A receiver trusts what the MAD names.
 *
 * Unless the 8 bytes of 'guid' are NULL, it must not name another CA either:
 * a receiver ends an older connection of the same CA and QP as stale. */
bool
cm_mad_is_from(const uint8_t raw[CM_MAD_SIZE], const uint8_t sgid[16],
               const uint8_t dgid[16], const uint8_t *guid)
{
    static const uint8_t no_path[REQ_IP - REQ_ALTERNATE];
    const uint8_t *body = raw + HDR_SIZE;
    struct cm_mad mad;

    if (!cm_mad_decode(raw, &mad)) {
        return false;
    }

    bool own_ca = !guid || mad.guid == get_bits(guid, 0, 64);
    switch (mad.kind) {
    case CM_MAD_REQ:
        return own_ca && !memcmp(body + REQ_SGID, sgid, 16)
               && !memcmp(body + REQ_DGID, dgid, 16)
               && !memcmp(body + REQ_ALTERNATE, no_path, sizeof no_path)
               && has_addresses(&mad, body + REQ_IP, sgid, dgid);
    case CM_MAD_SIDR_REQ:
        return has_addresses(&mad, body + SIDR_REQ_IP, sgid, dgid);
    case CM_MAD_REP:
        return own_ca;
    case CM_MAD_REJ:
        return own_ca || mad.reason != REASON_TIMEOUT;
    default:
        return true;
    }
}

/* Is the CM MAD 'raw' the first that a client sends to a service? */
bool
cm_mad_opens(const uint8_t raw[CM_MAD_SIZE])
{
    uint64_t kind = get_bits(raw + HDR_KIND, 0, 16);

    return kind == CM_MAD_REQ || kind == CM_MAD_SIDR_REQ;
}

/* If the CM MAD 'raw' is a REQ, changes what it asks of the receiver's QP: a
 * finite time-out is raised, and a traffic class of 0 is replaced. */
void
cm_mad_adjust_req(uint8_t raw[CM_MAD_SIZE], uint8_t min_ack_timeout,
                  uint8_t traffic_class)
{
    uint8_t *body = raw + HDR_SIZE;
    uint64_t timeout = get_bits(body + REQ_ACK_TIMEOUT, 0, 5);

    if (get_bits(raw + HDR_KIND, 0, 16) != CM_MAD_REQ) {
        return;
    }
    if (timeout && timeout < min_ack_timeout) {
        put_bits(body + REQ_ACK_TIMEOUT, 0, 5, min_ack_timeout);
    }
    if (!body[REQ_CLASS]) {
        body[REQ_CLASS] = traffic_class;
    }
}

/* If the CM MAD 'raw' is a REQ with the service level 0, asks the receiver's
 * QP for 'service_level' instead. */
void
cm_mad_default_level(uint8_t raw[CM_MAD_SIZE], uint8_t service_level)
{
    uint8_t *level = raw + HDR_SIZE + REQ_LEVEL;

    if (get_bits(raw + HDR_KIND, 0, 16) == CM_MAD_REQ
        && !get_bits(level, 0, 4)) {
        put_bits(level, 0, 4, service_level);
    }
}
