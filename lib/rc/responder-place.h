/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_RESPONDER_PLACE_H
#define VERBS_RESPONDER_PLACE_H 1

/* Placing the payload of requests in the responder's memory.
 * ==========================================================
 *
 * On a stream the payload may come in pieces.  What has come is placed at
 * once, and EAGAIN says that the rest is missing: the message then stays at
 * the head of the lane and is handed in again.  Keys, ranges and rights are
 * looked up each time, since a region may go away in between.
 *
 * Place: called by the responder with the QP's lane held.
 *
 * Trust: addresses, keys and lengths are the peer's; nothing is placed before
 * they are checked against the protection domain and the rights. */

#include <stdbool.h>
#include <stdint.h>

struct qp;
struct rwqe;
struct transport_rx;

int place_recv(struct qp *, const struct transport_rx *, const struct rwqe *);
bool place_may_write(const struct qp *, uint64_t va, uint32_t length);
int place_write(struct qp *, const struct transport_rx *, uint64_t va);

#endif /* lib/rc/responder-place.h */
