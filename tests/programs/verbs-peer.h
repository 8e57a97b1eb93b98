/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRAMS_VERBS_PEER_H
#define PROGRAMS_VERBS_PEER_H 1

/* Parts of tests/programs/verbs-peer.c that its files share. */

#include <infiniband/verbs.h>
#include <stdbool.h>
#include <stdint.h>

#include "programs/mix.h"

/* The time for the last requests to complete.  After losses, TCP's BBR can
 * pace a healthy stream at 100 kbit/s for more than ten seconds. */
#define DRAIN_MS 50000
#define DRAIN_ERROR "error the last requests did not complete"

#define QUIET_MS 1000           /* After which nothing more is to come. */
#define SURPLUS_MS 100          /* The same if all that was sent has come. */

struct peer {
    struct ibv_qp *qp;
    struct ibv_cq *cq;
    struct ibv_mr *mr;
    struct ibv_ah *ah;          /* UD: where it sends to... */
    uint32_t to_qpn;            /* ...and whom. */
    uint32_t grh;               /* Bytes in front of a received message. */
    uint8_t base;               /* Of the first datagram received. */
    uint8_t *buffer;            /* DEPTH messages to send, DEPTH received. */
    uint64_t n_sent, n_acked;   /* Messages. */
    uint64_t n_posted, n_received;
    uint8_t *target;            /* DEPTH WRITEs, and a counter. */
    struct ibv_mr *target_mr;
    struct ibv_mw *window;
    uint32_t key;               /* That its SENDs invalidate, or 0. */
};

extern struct ibv_pd *pd;

uint64_t now_ms(void);
void idle(void);
bool had_enough(void);
uint8_t *slot(struct peer *, bool received, uint64_t number);

/* Takes the commands "target", "mix" and "verify". */
void peer_run_mix_command(struct peer *, const char *line);

/* The command "window". */
void peer_bind_window(struct peer *);

#endif /* programs/verbs-peer.h */
