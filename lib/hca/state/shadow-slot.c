/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Slots: from a completion to its QP. */

#include "hca/state/shadow-state.h"

#include <errno.h>
#include <stdlib.h>

/* What slots without a QP name: a QP that no CQ has. */
static union {
    struct qp qp;
    struct {
        char before[offsetof(struct qp, express_room)];
        struct express express;
    };
} nobody = { .express = { .expected = EXPRESS_NONE } };
struct express *const express_nobody = &nobody.express;
static struct express *only_nobody[] = { &nobody.express };

static int
poll_no_cq(struct ibv_cq *cq, int n, struct ibv_wc *wc)
{
    (void) cq;
    (void) wc;
    return n > 0 ? EXPRESS_NO_CQ : 0;
}

/* Something that QPs of the lane of 'xl', which is held, keep does not hold
 * any more. */
void
express_forget(struct express_lane *xl)
{
    static _Atomic uint64_t last;

    atomic_store_explicit(&xl->warmth, atomic_fetch_add(&last, 1) + 1,
                          memory_order_relaxed);
}

/* 'xl' is of a lane that has no device any more.  The lane is held. */
void
express_lane_reset(struct express_lane *xl)
{
    xl->direct = (struct hca_direct_cq) { NULL, poll_no_cq };
    xl->by_slot = only_nobody;
    xl->mask = 0;
    express_forget(xl);
}

/* Slots or CQs of 'sl', whose lane is held, changed. */
void
express_lane_update(struct shadow_lane *sl)
{
    struct express_lane *xl = lane_express(sl->lane);

    express_lane_reset(xl);
    if (sl->n_cqs == 1 && sl->n_slots) {
        xl->direct = hca_cq_direct(sl->cqs[0].cq);
        xl->by_slot = sl->express;
        xl->mask = sl->n_slots - 1;
    }
}

/* Makes the lane's QPs be found by their numbers on the device, if there are
 * SRQs: their completions name nothing else.  The lane is held. */
static int
index_qpns(struct shadow_lane *sl, bool has_srq)
{
    if (!has_srq && !sl->by_qpn) {
        return 0;
    }
    uint32_t mask = 2 * sl->n_slots - 1;
    uint16_t *by_qpn = calloc(mask + 1, sizeof *by_qpn);
    if (!by_qpn) {
        return ENOMEM;
    }
    for (uint32_t i = 0; i < sl->n_slots; i++) {
        if (sl->slots[i]) {
            uint32_t at = sl->slots[i]->hca_qpn;
            while (by_qpn[at & mask]) {
                at++;
            }
            by_qpn[at & mask] = i + 1;
        }
    }
    free(sl->by_qpn);
    sl->by_qpn = by_qpn;
    sl->by_qpn_mask = mask;
    return 0;
}

/* Returns the QP of 'sl', which is held, with number 'hca_qpn' on the device,
 * or NULL. */
struct shadow_qp *
shadow_by_qpn(const struct shadow_lane *sl, uint32_t hca_qpn)
{
    /* Not by 'n_slots', which may have grown where index_qpns() failed. */
    uint32_t mask = sl->by_qpn_mask;

    for (uint32_t at = hca_qpn; sl->by_qpn && sl->by_qpn[at & mask]; at++) {
        struct shadow_qp *s = sl->slots[sl->by_qpn[at & mask] - 1];
        if (s && s->hca_qpn == hca_qpn) {
            return s;
        }
    }
    return NULL;
}

/* No completion is of 's' any more. */
void
shadow_leave_slot(struct shadow_qp *s)
{
    s->sl->slots[s->slot] = NULL;
    s->sl->express[s->slot] = express_nobody;
}

/* Enters 's' in the lane's slots, which are held.  Returns 0 or ENOMEM. */
int
shadow_enter_slot(struct shadow_lane *sl, struct shadow_qp *s)
{
    uint32_t i = 0;

    while (i < sl->n_slots && sl->slots[i]) {
        i++;
    }
    if (i == sl->n_slots) {
        uint32_t n = sl->n_slots ? sl->n_slots * 2 : 4;
        struct shadow_qp **slots = n <= SHADOW_MAX_SLOTS
                                   ? realloc(sl->slots, n * sizeof *slots)
                                   : NULL;
        if (!slots) {
            return ENOMEM;
        }
        sl->slots = slots;
        uint16_t *generations = realloc(sl->generations,
                                        n * sizeof *generations);
        if (!generations) {
            return ENOMEM;
        }
        sl->generations = generations;
        struct express **express = realloc(sl->express, n * sizeof *express);
        if (!express) {
            return ENOMEM;
        }
        sl->express = express;
        for (uint32_t j = sl->n_slots; j < n; j++) {
            slots[j] = NULL;
            generations[j] = 0;
            express[j] = express_nobody;
        }
        sl->n_slots = n;
        express_lane_update(sl);
    }
    sl->slots[i] = s;
    sl->express[i] = qp_express(s->qp);
    s->slot = i;
    s->wr_id = (uint64_t) i << 48
               | (uint64_t) (++sl->generations[i] & 0x7fff) << 33;
    int error = index_qpns(sl, s->srq != NULL);
    if (error) {
        shadow_leave_slot(s);
    }
    return error;
}
