/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/vm-mad.h"

#include <stddef.h>
#include <string.h>

#define HEADER_SIZE 24
#define CM_SEND 0x01070203      /* Version, class, its version, method. */
#define CM_TIMEOUT 20

/* A place in a MAD, and the direction in which fields are copied. */
struct cursor {
    uint8_t *raw;
    size_t bit;                 /* 0 is the first byte's highest. */
    bool encodes;               /* Into 'raw', which began as zeros. */
};

/* Copies '*value' to or from the next 'n_bits'. */
static void
field(struct cursor *c, unsigned int n_bits, uint64_t *value)
{
    for (; n_bits--; c->bit++) {
        uint8_t *byte = &c->raw[c->bit / 8];
        unsigned int shift = 7 - c->bit % 8;

        if (c->encodes) {
            *byte |= (*value >> n_bits & 1) << shift;
        } else {
            *value |= (uint64_t) (*byte >> shift & 1) << n_bits;
        }
    }
}

/* A field that decoding ignores. */
static void
fixed(struct cursor *c, unsigned int n_bits, uint64_t value)
{
    field(c, n_bits, &value);
}

static void
bytes(struct cursor *c, uint8_t *p, size_t size)
{
    uint8_t *at = &c->raw[c->bit / 8];

    memcpy(c->encodes ? at : p, c->encodes ? p : at, size);
    c->bit += 8 * size;
}

/* Moves to 'offset' bytes after the common header. */
static void
seek(struct cursor *c, size_t offset)
{
    c->bit = 8 * (HEADER_SIZE + offset);
}

static void
copy_req(struct cursor *c, struct drv_mad *mad)
{
    seek(c, 8);
    field(c, 64, &mad->service_id);
    field(c, 64, &mad->guid);
    seek(c, 32);
    field(c, 24, &mad->qpn);
    field(c, 8, &mad->responder_resources);
    seek(c, 39);
    field(c, 8, &mad->initiator_depth);
    seek(c, 43);
    fixed(c, 5, CM_TIMEOUT);
    fixed(c, 2, 0);             /* RC. */
    field(c, 1, &mad->flow_control);
    field(c, 24, &mad->psn);
    fixed(c, 5, CM_TIMEOUT);
    field(c, 3, &mad->retry_count);
    fixed(c, 16, 0xffff);       /* P_Key. */
    field(c, 4, &mad->path_mtu);
    fixed(c, 1, 0);             /* No RDC. */
    field(c, 3, &mad->rnr_retry_count);
    fixed(c, 4, 15);            /* Retries of MADs. */
    seek(c, 52);
    fixed(c, 32, 0xffffffff);   /* Both LIDs are permissive. */
    bytes(c, mad->sgid, sizeof mad->sgid);
    bytes(c, mad->dgid, sizeof mad->dgid);
    seek(c, 92);
    field(c, 8, &mad->traffic_class);
    fixed(c, 8, 64);            /* Hop limit. */
    seek(c, 95);
    field(c, 5, &mad->ack_timeout);

    /* The IP header has IPv4 addresses without their GIDs' prefix. */
    bool ipv4 = !memcmp(mad->dgid, "\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
    size_t prefix = ipv4 ? 12 : 0;
    seek(c, 141);
    fixed(c, 8, ipv4 ? 0x40 : 0x60);
    field(c, 16, &mad->port);
    if (c->encodes) {
        seek(c, 144 + prefix);
        bytes(c, mad->sgid + prefix, 16 - prefix);
        seek(c, 160 + prefix);
        bytes(c, mad->dgid + prefix, 16 - prefix);
    }
    seek(c, 176);
    bytes(c, mad->private_data, 56);
}

static void
copy_rep(struct cursor *c, struct drv_mad *mad)
{
    seek(c, 12);
    field(c, 24, &mad->qpn);
    seek(c, 20);
    field(c, 24, &mad->psn);
    seek(c, 24);
    field(c, 8, &mad->responder_resources);
    field(c, 8, &mad->initiator_depth);
    fixed(c, 7, 0);             /* ACK delay, failover. */
    field(c, 1, &mad->flow_control);
    field(c, 3, &mad->rnr_retry_count);
    seek(c, 28);
    field(c, 64, &mad->guid);
    bytes(c, mad->private_data, DRV_MAD_MAX_PRIVATE);
}

/* Returns false if the MAD is not of the CM. */
static bool
copy_mad(struct cursor *c, struct drv_mad *mad)
{
    uint64_t start = c->encodes ? CM_SEND : 0;

    field(c, 32, &start);
    fixed(c, 32, 0);            /* Status. */
    field(c, 64, &mad->tid);
    field(c, 16, &mad->kind);
    seek(c, 0);
    field(c, 32, &mad->local_id);
    if (mad->kind == DRV_MAD_REQ) {
        copy_req(c, mad);
    } else {
        field(c, 32, &mad->remote_id);
    }
    if (mad->kind == DRV_MAD_REP) {
        copy_rep(c, mad);
    } else if (mad->kind == DRV_MAD_DREQ) {
        field(c, 24, &mad->qpn);
    } else if (mad->kind == DRV_MAD_REJ) {
        seek(c, 10);
        field(c, 16, &mad->reason);
        seek(c, 84);
        bytes(c, mad->private_data, 148);
    }
    return start == CM_SEND;
}

void
vm_mad_encode(const struct drv_mad *mad, uint8_t raw[DRV_MAD_SIZE])
{
    struct drv_mad copy = *mad;

    memset(raw, 0, DRV_MAD_SIZE);
    copy_mad(&(struct cursor) { .raw = raw, .encodes = true }, &copy);
}

/* Returns false if 'raw' is of another class than the CM's. */
bool
vm_mad_decode(const uint8_t raw[DRV_MAD_SIZE], struct drv_mad *mad)
{
    uint8_t copy[DRV_MAD_SIZE];

    memcpy(copy, raw, sizeof copy);
    *mad = (struct drv_mad) { .kind = 0 };
    return copy_mad(&(struct cursor) { .raw = copy }, mad);
}
