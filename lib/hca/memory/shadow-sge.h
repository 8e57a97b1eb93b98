/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_SHADOW_SGE_H
#define HCA_SHADOW_SGE_H 1

/* SGEs for an HCA.
 * ================
 *
 * The mlx5 provider gets small payloads of receives, READs and atomic
 * operations inside the completion, and copies them in its poll function to
 * the SGE's address, as a pointer and without looking at the key.  So the
 * address of a physical SGE is always a pointer that was checked here:
 *
 *   - A region's lkey belongs to a registration whose addresses are its
 *     pointers.  If peers name it by other addresses, its rkey belongs to a
 *     second registration.
 *
 *   - An SGE that is invalid, but is posted so that the HCA fails it in its
 *     turn, points to a buffer that nobody reads.  shadow_sge_received() fails
 *     the receive if the provider did not.
 *
 * Place: all SGEs of applications pass through shadow_translate_sge().
 *
 * Thread-safety: the caller holds a lane or the device's mutex.
 *
 * Trust: the SGE is the application's or the guest's, in our own copy. */

#include "hca/memory/shadow-memory.h"
#include "hca/state/shadow-state.h"
#include "verbs/mr-private.h"

/* The most that a provider copies from a completion. */
#define SHADOW_SGE_MAX_COPY 64

int shadow_translate_sge_slow(const struct pd *, struct shadow_link *,
                              const struct sge *, uint32_t access,
                              struct hca_sge *);
const struct hca_wc *shadow_sge_recheck(struct shadow_qp *, const struct pd *,
                                        const struct rwqe *,
                                        const struct hca_wc *,
                                        struct hca_wc *failed);

/* Stores in '*out' what 'sge', of a queue in 'pd' that needs the rights
 * 'access', is on 'link'.  On failure '*out' is an SGE that the HCA refuses.
 *
 * Returns 0; EACCES if the key, the range or a right is wrong; EAGAIN if
 * shadow_register() has to run first; with SHADOW_UNFIT why that failed. */
static inline int
shadow_translate_sge(const struct pd *pd, struct shadow_link *link,
                     const struct sge *sge, uint32_t access,
                     struct hca_sge *out)
{
    const struct mr *mr = mr_lookup(pd->device, sge->lkey);
    const struct shadow_mr *m
        = PV_LIKELY(mr && mr_covers(mr, pd, sge->addr, sge->length, access))
          ? shadow_mr_find(mr, link) : NULL;

    if (PV_UNLIKELY(!m)) {
        return shadow_translate_sge_slow(pd, link, sge, access, out);
    }
    *out = (struct hca_sge) { sge->addr + m->to_pointer, sge->length,
                              m->lkey };
    return 0;
}

/* Returns 'wc', the completion of 'rwqe' of a queue in 'pd' on 's', or
 * 'failed' with a protection error if the payload may have gone nowhere. */
static inline const struct hca_wc *
shadow_sge_received(struct shadow_qp *s, const struct pd *pd,
                    const struct rwqe *rwqe, const struct hca_wc *wc,
                    struct hca_wc *failed)
{
    return PV_UNLIKELY(atomic_load_explicit(&s->sl->link->bad_receives,
                                            memory_order_relaxed))
           ? shadow_sge_recheck(s, pd, rwqe, wc, failed) : wc;
}

#endif /* lib/hca/memory/shadow-sge.h */
