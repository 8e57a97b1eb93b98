/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_IBV_WINDOWS_H
#define HCA_IBV_WINDOWS_H 1

/* Type 2 memory windows of a real device.
 * =======================================
 *
 * A window's key keeps its index for life and takes a new tag at each bind.  A
 * bound window is accessible only through the QP that bound it, and must be
 * invalidated or deallocated before that QP or its region is destroyed.
 *
 * Place: as hca.h.
 *
 * Thread-safety: the caller serializes the calls for one window. */

#include <stdint.h>

struct hca;
struct hca_mr;
struct hca_mw;
struct hca_pd;
struct hca_qp;

/* The bits of 'wc_flags' that hca_wc_invalidates() looks at. */
#define HCA_WC_MAY_INVALIDATE (1 << 2 | 1 << 3)

/* The part of a region that a window is bound to. */
struct hca_bind {
    struct hca_mr *mr;          /* Registered with IBV_ACCESS_MW_BIND. */
    uint64_t addr;              /* First address, in the region's iova. */
    uint64_t length;            /* Bytes, > 0. */
    uint32_t access;            /* Remote rights of enum ibv_access_flags. */
    uint8_t tag;                /* The low bits of the new key. */
};

const char *hca_why_no_windows(const struct hca *);
bool hca_repeats_binds(const struct hca *);
bool hca_wc_invalidates(const struct hca *, uint32_t wc_flags);

[[nodiscard]] int hca_mw_alloc(struct hca_pd *, struct hca_mw **);
int hca_mw_dealloc(struct hca_mw *);
uint32_t hca_mw_rkey(const struct hca_mw *);

[[nodiscard]] int hca_post_bind(struct hca_qp *, uint64_t wr_id,
                                struct hca_mw *, const struct hca_bind *);
[[nodiscard]] int hca_post_invalidate(struct hca_qp *, uint64_t wr_id,
                                      const struct hca_mw *);

#endif /* lib/hca/ibv/windows.h */
