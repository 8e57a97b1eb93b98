/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_SHADOW_UD_H
#define VERBS_SHADOW_UD_H 1

/* Datagrams by a device: UD in native mode.
 * =========================================
 *
 * A UD QP sends to anybody and hears anybody: ports by memcpy or tcp, native
 * endpoints by the device.  So the device is to it what a transport is.  It
 * takes a datagram's bytes, which completes the request, and hands in what
 * comes, which then finds its receive as any other datagram does:
 *
 *     send queue --> ud_run() --> lane of a port, or
 *                       |         buffer -> device's send queue
 *                       v
 *                  completion
 *
 *     receives <-- deliver() <-- lane of a port, or
 *                                buffer <- device's receive queue
 *
 * The program's own receives are not lent to the device.  A queue has to
 * complete in order, and the next datagram may come by either way; and who
 * posted a single receive gets whatever comes first.  A copy of at most an MTU
 * is the price; and what is not for one of the port's GIDs, which the device
 * does not tell apart, is dropped before it is in the program's memory.
 *
 * Address handles of devices hold the peer's MAC.  They are made when a
 * destination turns out to be native, and live until the last datagram that
 * was posted with them is out.
 *
 * Place: a part of path hca (shadow.h) that UD uses through engine.h.
 *
 * Life cycle: made with the QP by shadow_native_make(); from RTR to ERR or
 * RESET the device takes datagrams.
 *
 * Thread-safety: as each function says. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cq_poller;
struct device;
struct hca_wc;
struct lane;
struct qp;
struct offload_ah;
struct shadow_lane;
struct shadow_qp;
struct swqe;
struct transport_iov;
struct wr_address;

/* Datagrams that a QP has on the device, each way, at most. */
#define SHADOW_UD_MAX_WR 128

/* With the device's mutex held, and no lane. */
[[nodiscard]] int shadow_ud_make(struct shadow_qp *);
void shadow_ud_unmake(struct shadow_qp *);
[[nodiscard]] int shadow_ud_modify(struct qp *, uint8_t from, uint8_t to,
                                   uint32_t mask);
void shadow_ud_stop(struct qp *);
void shadow_ud_mend(struct qp *);
int shadow_ah_make(struct qp *, const struct wr_address *, uint8_t gid_index,
                   struct offload_ah **);
void shadow_ah_end(struct shadow_lane *);
void shadow_ah_reap(struct device *);

/* With any locks. */
void shadow_ah_put(struct offload_ah *);

/* With the lane held. */
int shadow_ud_send(struct qp *, const struct lane *, const struct swqe *,
                   uint32_t qkey, struct offload_ah *,
                   const struct transport_iov *, size_t n_iov);
bool shadow_ud_is_sending(const struct qp *, const struct lane *);
void shadow_ud_completed(struct shadow_qp *, const struct hca_wc *,
                         struct cq_poller *);
void shadow_ud_died(struct shadow_lane *);

#endif /* lib/hca/ud/shadow-ud.h */
