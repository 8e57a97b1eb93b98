/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/ibv/windows.h"

#include <strings.h>

#include "hca/ibv/real.h"

#define RXE_VARIABLE "PVRDMA_RXE_WINDOWS"

/* The kernel's IB_WC_WITH_INVALIDATE, which rdma_rxe gives to user space in
 * place of IBV_WC_WITH_INV. */
#define RXE_WC_WITH_INV (1 << 2)
static_assert(HCA_WC_MAY_INVALIDATE == (RXE_WC_WITH_INV | IBV_WC_WITH_INV),
              "both flags");

struct hca_mw {
    struct ibv_mw *ibv;
};

/* Returns whether 'value' is one of the four 'words', in any case. */
static bool
is_one_of(const char *value, const char *const words[4])
{
    for (int i = 0; i < 4; i++) {
        if (!strcasecmp(value, words[i])) {
            return true;
        }
    }
    return false;
}

/* Every version of rdma_rxe up to Linux 6.12.122, and later ones as far as is
 * known, dereferences a null pointer in rxe_do_invalidate_mw() if the window
 * is not bound.  A peer reaches that with a second SEND with invalidate.  The
 * driver also checks an access against the region, not against the window. */
static const char *
why_not_on_rxe(void)
{
    static const char *const yes[] = { "yes", "true", "on", "1" };
    static const char *const no[] = { "no", "false", "off", "0" };
    const char *value = secure_getenv(RXE_VARIABLE);

    if (!value || !*value || is_one_of(value, no)) {
        return "a peer can crash the host's kernel through a memory window "
               "of rdma_rxe; use another device or, if all peers are "
               "trusted, set " RXE_VARIABLE "=yes for pvrdma-vm";
    }
    return is_one_of(value, yes)
           ? NULL : RXE_VARIABLE " has an unknown value; set it to yes or no";
}

/* Returns NULL if windows may be used on 'hca', otherwise the cause and the
 * remedy. */
const char *
hca_why_no_windows(const struct hca *hca)
{
    if (!hca->has_windows) {
        return "the HCA or its provider has no type 2 memory windows; use a "
               "device that has them";
    }
    return hca->is_rxe ? why_not_on_rxe() : NULL;
}

/* Returns whether 'hca' executes a bind again, and fails it, when it
 * retransmits an earlier request. */
bool
hca_repeats_binds(const struct hca *hca)
{
    return hca->is_rxe;
}

/* Returns whether a successful receive with 'wc_flags' on a connected QP of
 * 'hca' has invalidated a key. */
bool
hca_wc_invalidates(const struct hca *hca, uint32_t wc_flags)
{
    return wc_flags & (hca->is_rxe ? HCA_WC_MAY_INVALIDATE : IBV_WC_WITH_INV);
}

/* Returns whether 'error', of allocating a window, means that there are none.
 * libibverbs fills a provider's missing operation with one that says
 * EOPNOTSUPP, or ENOSYS in old versions.  The kernel says EPROTONOSUPPORT for
 * a method that a driver lacks, and drivers EINVAL for the type. */
static bool
is_unsupported(int error)
{
    return error == EOPNOTSUPP || error == ENOSYS || error == EPROTONOSUPPORT
           || error == EINVAL;
}

/* Allocates a window in 'pd'.  Returns 0; EOPNOTSUPP if hca_why_no_windows()
 * has a reason; or the device's error.
 *
 * The reason may be new: bnxt_re advertises windows that only the kernel can
 * use, and nothing but this call shows that. */
int
hca_mw_alloc(struct hca_pd *pd, struct hca_mw **mwp)
{
    *mwp = NULL;
    if (hca_why_no_windows(pd->hca)) {
        return EOPNOTSUPP;
    }
    struct hca_mw *mw = malloc(sizeof *mw);
    if (!mw) {
        return ENOMEM;
    }
    errno = 0;
    mw->ibv = ibv_alloc_mw(pd->ibv, IBV_MW_TYPE_2);
    if (!mw->ibv) {
        int error = hca_errno();
        free(mw);
        if (is_unsupported(error)) {
            pd->hca->has_windows = false;
            return EOPNOTSUPP;
        }
        return error;
    }
    *mwp = mw;
    return 0;
}

/* Deallocates 'mw', bound or not; takes NULL.  Returns 0, or why it is still
 * there. */
int
hca_mw_dealloc(struct hca_mw *mw)
{
    return mw ? hca_ended(mw, ibv_dealloc_mw(mw->ibv)) : 0;
}

/* Returns the key of the last bind that was posted, or the initial one. */
uint32_t
hca_mw_rkey(const struct hca_mw *mw)
{
    return mw->ibv->rkey;
}

/* Posts a signaled request that binds 'mw', which is free by then.  Returns 0
 * or a positive errno. */
int
hca_post_bind(struct hca_qp *qp, uint64_t wr_id, struct hca_mw *mw,
              const struct hca_bind *bind)
{
    uint32_t rkey = (mw->ibv->rkey & ~UINT32_C(0xff)) | bind->tag;
    struct ibv_send_wr wr = {
        .wr_id = wr_id,
        .opcode = IBV_WR_BIND_MW,
        .send_flags = IBV_SEND_SIGNALED,
        .bind_mw = { mw->ibv, rkey, { bind->mr->ibv, bind->addr, bind->length,
                                      bind->access } },
    };
    struct ibv_send_wr *bad;
    int error = ibv_post_send(qp->ibv, &wr, &bad);

    if (!error) {
        mw->ibv->rkey = rkey;   /* Providers name a window by its last key. */
    }
    return error;
}

/* Posts a signaled request that invalidates 'mw', which 'qp' has bound.
 * Returns 0 or a positive errno. */
int
hca_post_invalidate(struct hca_qp *qp, uint64_t wr_id, const struct hca_mw *mw)
{
    struct ibv_send_wr wr = {
        .wr_id = wr_id,
        .opcode = IBV_WR_LOCAL_INV,
        .send_flags = IBV_SEND_SIGNALED,
        .invalidate_rkey = mw->ibv->rkey,
    };
    struct ibv_send_wr *bad;

    return ibv_post_send(qp->ibv, &wr, &bad);
}
