/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_AH_H
#define VERBS_AH_H 1

/* Address handles.
 * ================
 *
 * Where datagrams go, but for the QP number and Q_Key, which stand in each
 * work request.  A handle is only data, checked once: what it leads to is
 * found by the QP that sends (ud-dest.h), and its contents are copied into
 * each request, so that it may be destroyed as soon as that is posted.
 *
 * Life cycle: ah_create() .. ah_destroy().
 *
 * Thread-safety: immutable after creation. */

#include <stdint.h>
#include <string.h>

#include "verbs/wr.h"

struct pd;

struct ah_attr {
    uint8_t dgid[16];           /* A port's, or a multicast group's. */
    uint8_t sgid_index;         /* Of the device's GIDs. */
    uint8_t sl;                 /* Service level, 4 bits; for an HCA. */
    uint8_t traffic_class;
    uint8_t hop_limit;
    uint32_t flow_label;        /* 20 bits. */
};

struct ah {
    struct pd *pd;
    void *aux;                  /* The front end's. */
    struct wr_address to;       /* Without QPN and Q_Key. */
};

int ah_create(struct pd *, const struct ah_attr *, void *aux, struct ah **);
int ah_destroy(struct ah *);

/* Is 'gid' a multicast group's (IBTA 4.1.1)? */
static inline bool
gid_is_multicast(const uint8_t gid[16])
{
    return gid[0] == 0xff;
}

/* Is 'gid' an IPv4 multicast address as RoCEv2 writes it, ::ffff:224.0.0.0 to
 * ::ffff:239.255.255.255? */
static inline bool
gid_is_ipv4_multicast(const uint8_t gid[16])
{
    static const uint8_t mapped[12] = { [10] = 0xff, [11] = 0xff };

    return !memcmp(gid, mapped, sizeof mapped) && gid[12] >> 4 == 0xe;
}

/* Copies 'gid', from a guest, to 'out' in the form that the core, the agents
 * and peers use.  There the GID of every group begins with 0xff: an IPv4 group
 * has the form of RoCEv1, ff0e::ffff:a.b.c.d. */
static inline void
gid_normalize(uint8_t out[16], const uint8_t gid[16])
{
    memcpy(out, gid, 16);
    if (gid_is_ipv4_multicast(out)) {
        out[0] = 0xff;
        out[1] = 0x0e;
    }
}

#endif /* lib/verbs/ah.h */
