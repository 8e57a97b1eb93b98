/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_SHADOW_FAST_H
#define HCA_SHADOW_FAST_H 1

/* Fast regions on an HCA.
 * =======================
 *
 * User-space verbs have no fast registration, so a type 2 window stands in for
 * the key.  The software state of the region (verbs/mr-fast.h) is always up to
 * date, and the window mirrors it for the peer of the QP that registered it.
 *
 *                          WR_REG_MR
 *          FREE -------------------------------> BOUND
 *           ^ ^       the peer's SEND with        | |
 *           | +-----------invalidate--------------+ | WR_LOCAL_INV
 *           +------------- UNBINDING <--------------+
 *             completion
 *
 * A bound window can be invalidated only through its own QP.  If the region is
 * invalidated elsewhere, or its pages are unplugged, the window is deallocated
 * instead.  It is then lost, since a new one would have another index.
 *
 * This serves native peers, and the window's key is the region's.  A QP whose
 * peer is a port leaves the offload at its first registration.
 *
 * Place: shadow-bus.h provides the regions that windows are bound to.
 *
 * Thread-safety: as each function says.  The fast region's lock guards its
 * windows, and is taken after a lane.
 *
 * Trust: keys are a guest's or a peer's, and are looked up in the QP's domain.
 * Only a window has remote rights. */

#include <stdint.h>

struct hca_sge;
struct hca_wc;
struct mr;
struct sge;
struct shadow_lane;
struct shadow_link;
struct shadow_qp;
struct swqe;

/* With the QP's lane held. */
int shadow_fast_post(struct shadow_qp *, struct swqe *);
int shadow_fast_translate_sge(const struct shadow_qp *, const struct sge *,
                              uint32_t access, struct hca_sge *);
void shadow_fast_sent(struct shadow_qp *, const struct hca_wc *);
void shadow_fast_received(struct shadow_qp *, uint32_t key);

/* With the region's lock held. */
void shadow_fast_invalidated(struct mr *);

/* With the mutex held and no lane. */
int shadow_fast_make_native(struct mr *, struct shadow_lane *);
bool shadow_fast_prepare(struct shadow_qp *);
void shadow_fast_end_qp(struct shadow_qp *);
void shadow_fast_end_lane(struct shadow_lane *);

/* With no lock held. */
void shadow_fast_forget(struct mr *);

#endif /* lib/hca/memory/shadow-fast.h */
