/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_HOSTILE_H
#define CONFORMANCE_HOSTILE_H 1

/* The honest ends of a channel that a peer scribbles on.
 * ======================================================
 *
 * Each end has QPs of all kinds, and registered memory between guards:
 *
 *     | none | guard | granted | guard | readable | guard | source | guard |
 *     | sink | guard | none |
 *
 *     granted    the peer may write, read and operate on it
 *     readable   the peer may read it
 *     source     is sent from; local
 *     sink       receives and what READs bring; local
 *     guard      not registered; begins and ends in the middle of a page
 *     none       not even mapped
 *
 * Whatever the peer writes into the channel, only 'granted' and 'sink' may
 * change.
 *
 * Place: hostile.c scribbles; hostile-end.c works; hostile-witness.c is at the
 * same time the peer of somebody who must not notice. */

#include "conformance/harness/conf.h"
#include "verbs/srq.h"
#include "wire/chan-msg.h"
#include "wire/chan-shm.h"

#define HOSTILE_AREA (160u << 10)       /* Bytes; more than two segments. */
#define HOSTILE_QPS 4                   /* RC, RC with an SRQ, UC, UD. */

struct hostile_end {
    struct conf_ep *ep;
    uint8_t *map;               /* All of it... */
    size_t map_size;
    uint8_t *pristine;          /* A copy of it, as it was at first. */
    uint8_t *granted, *readable, *source, *sink;
    struct mr *granted_mr, *readable_mr, *local_mr[2];  /* Source, sink. */
    struct srq *srq;
    struct qp *qps[HOSTILE_QPS];
    uint32_t n_done[2];         /* Completions: good ones, others. */
};

bool hostile_end_open(struct hostile_end *, unsigned int port);
void hostile_end_close(struct hostile_end *);
bool hostile_ends_connect(struct hostile_end[2]);
bool hostile_end_is_bound(const struct hostile_end *);
bool hostile_end_failed(const struct hostile_end *);
void hostile_end_work(struct hostile_end *, const struct hostile_end *,
                      uint64_t random);
bool hostile_end_is_intact(const struct hostile_end *);
struct lane *hostile_end_lane(const struct hostile_end *, const struct qp *);
_Atomic uint64_t *hostile_end_next(const struct hostile_end *,
                                   const struct qp *, uint64_t *phase);
bool hostile_end_is_dead(const struct hostile_end *);
void hostile_end_deth(const struct hostile_end *, bool group,
                      struct chan_deth *);

/* The peer's view of the channel; hostile_keep_shm() is a conf_shm_hook. */
extern _Atomic(struct chan_shm *) hostile_shm;
void hostile_keep_shm(int shm_fd);
void hostile_drop_shm(void);

/* A witness: a QP pair between two processes, on which the first end sends a
 * message, the second one answers, and so on; both check every byte. */
#define WITNESS_SIZE 4096u      /* Largest message, bytes. */

struct witness {
    struct conf_ep *ep;
    struct cq *cq;
    struct qp *qp;
    struct mr *mr;              /* Of 'tx' and 'rx'. */
    bool first;
    uint32_t n_sent, n_received;
    unsigned int n_under_way;   /* First: completions to come. */
    bool failed;
    uint8_t tx[WITNESS_SIZE], rx[WITNESS_SIZE];
};

bool witness_open(struct witness *, struct conf_ep *, bool first);
void witness_listen(struct witness *);
void witness_run(struct witness *, bool more);

#endif /* tests/conformance/hostile/hostile.h */
