/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/memory/shadow-sge.h"

#include "hca/memory/shadow-bus.h"

/* Where invalid SGEs point.  It has room for any packet. */
static uint8_t sink[4096];

static int
translate(const struct pd *pd, struct shadow_link *link, const struct sge *sge,
          uint32_t access, struct hca_sge *out)
{
    const struct mr *mr = mr_lookup(pd->device, sge->lkey);

    if (!mr || !mr_covers(mr, pd, sge->addr, sge->length, access)) {
        return mr_fast_is_key(pd->device, sge->lkey)
               ? SHADOW_UNFIT | EOPNOTSUPP : EACCES;
    } else if (mr->kind == MR_DMA) {
        return shadow_bus_translate(link, mr, sge, access, out);
    }
    return shadow_mr_why_not(mr);
}

/* The part of shadow_translate_sge() for regions without a shadow. */
int
shadow_translate_sge_slow(const struct pd *pd, struct shadow_link *link,
                          const struct sge *sge, uint32_t access,
                          struct hca_sge *out)
{
    *out = (struct hca_sge) { (uintptr_t) sink, sge->length, SHADOW_BAD_KEY };
    return sge->length ? translate(pd, link, sge, access, out) : 0;
}

/* The part of shadow_sge_received() for an HCA that has had invalid receives.
 * If it returns 'failed', the QP fails too. */
const struct hca_wc *
shadow_sge_recheck(struct shadow_qp *s, const struct pd *pd,
                   const struct rwqe *rwqe, const struct hca_wc *wc,
                   struct hca_wc *failed)
{
    uint64_t done = 0;

    if (wc->status || wc->opcode != WC_RECV
        || wc->byte_len > SHADOW_SGE_MAX_COPY) {
        return wc;
    }
    for (uint32_t i = 0; i < rwqe->n_sge && done < wc->byte_len; i++) {
        struct hca_sge unused;

        if (shadow_translate_sge(pd, s->sl->link, &rwqe->sge[i],
                                 ACCESS_LOCAL_WRITE, &unused)) {
            *failed = *wc;
            failed->status = WC_LOC_PROT_ERR;
            s->blamed = true;
            /* No request has this index, so none takes the blame. */
            shadow_fail_request(s, s->qp->sq.sent, WC_WR_FLUSH_ERR);
            return failed;
        }
        done += rwqe->sge[i].length;
    }
    return wc;
}
