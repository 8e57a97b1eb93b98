/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRAMS_MIX_H
#define PROGRAMS_MIX_H 1

/* SENDs, WRITEs, READs and fetch-adds in turn, so that a test can tell whether
 * any was lost, doubled or damaged.
 *
 * Their target is memory for DEPTH WRITEs and, behind it, a counter.  No WRITE
 * is taken on trust: before another one takes its place a READ fetches it,
 * long after it was executed and long before the next is sent.  mix_verify()
 * checks those that are there at the end.
 *
 * It is plain data, so that it can go on in another process. */

#include <stdint.h>

#ifndef DEPTH
#define DEPTH 64                /* Of queues, and of targets. */
#endif
#define MAX_SIZE 65536          /* With the header of a datagram. */
#define MIX_RD_ATOMIC 4         /* READs and fetch-adds under way. */

/* In the order in which they are sent. */
enum mix_kind { MIX_SEND, MIX_WRITE, MIX_READ, MIX_ADD, MIX_KINDS };

struct mix {
    uint32_t size;              /* Of each but the fetch-adds, at least 8. */
    uint32_t rkey;
    uint64_t addr;              /* Of the target. */
    uint64_t first_send;        /* Number of the first SEND: its bytes. */
    uint64_t n_posted, n_done;  /* Of all kinds. */
    uint64_t done[MIX_KINDS];
    uint64_t first_add;         /* What the first one found. */
    uint64_t n_wrong;           /* WRITEs, and results of fetch-adds. */
};

/* What is to be posted. */
struct mix_request {
    enum mix_kind kind;
    uint32_t length;
    uint64_t remote_addr;       /* But for SENDs. */
};

/* Returns how many requests of 'm' are under way. */
static inline uint64_t
mix_under_way(const struct mix *m)
{
    return m->n_posted - m->n_done;
}

struct mix_request mix_next(const struct mix *, uint8_t *data);
void mix_executed(struct mix *, const uint8_t *data);
void mix_print(const struct mix *);
void mix_verify(const uint8_t *target, uint64_t n, uint32_t size,
                uint32_t more);

#endif /* programs/mix.h */
