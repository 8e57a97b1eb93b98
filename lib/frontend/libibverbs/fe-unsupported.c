/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What our devices do not offer: device memory, dma-bufs, importing, counters
 * of completions, enhanced connection establishment.  Their attributes say so
 * too (fe-query.c).
 *
 * These functions are here all the same: the real ones would look for our
 * contexts' private part.  Whoever implements one moves it to a file of its
 * subject. */

#include "frontend.h"

#include <string.h>

#include "real.h"

/* Defines NAME, which returns a pointer. */
#define UNSUPPORTED_POINTER(TYPE, NAME, CONTEXT, PARAMS, ...)           \
    FE_EXPORT TYPE *                                                    \
    NAME PARAMS                                                         \
    {                                                                   \
        return (fe_is_ours(CONTEXT)                                     \
                ? fe_null(fe_explain_lack(CONTEXT, #NAME))              \
                : REAL_CALL(NAME, fe_null(EOPNOTSUPP), __VA_ARGS__));   \
    }

/* Defines NAME, which returns an errno value. */
#define UNSUPPORTED_INT(NAME, CONTEXT, PARAMS, ...)             \
    FE_EXPORT int                                               \
    NAME PARAMS                                                 \
    {                                                           \
        return (fe_is_ours(CONTEXT)                             \
                ? fe_error(fe_explain_lack(CONTEXT, #NAME))     \
                : REAL_CALL(NAME, EOPNOTSUPP, __VA_ARGS__));    \
    }

/* Memory that is not a process's own. */
UNSUPPORTED_POINTER(struct ibv_mr, ibv_reg_dmabuf_mr, pd->context,
                    (struct ibv_pd *pd, uint64_t offset, size_t length,
                     uint64_t iova, int fd, int access),
                    pd, offset, length, iova, fd, access)

/* Hints for the bus. */
UNSUPPORTED_POINTER(struct ibv_dmah, ibv_alloc_dmah, context,
                    (struct ibv_context *context,
                     struct ibv_dmah_init_attr *attr),
                    context, attr)

/* Counters of a queue pair's completions. */
UNSUPPORTED_INT(_ibv_query_comp_cntr_caps, context,
                (struct ibv_context *context,
                 struct ibv_comp_cntr_caps *caps, size_t size),
                context, caps, size)
UNSUPPORTED_POINTER(struct ibv_comp_cntr, ibv_create_comp_cntr, context,
                    (struct ibv_context *context,
                     struct ibv_comp_cntr_init_attr *attr),
                    context, attr)
UNSUPPORTED_INT(ibv_qp_attach_comp_cntr, qp->context,
                (struct ibv_qp *qp, struct ibv_comp_cntr *counter,
                 struct ibv_qp_attach_comp_cntr_attr *attr),
                qp, counter, attr)

/* Importing.  What was never imported cannot be given back, either. */
UNSUPPORTED_POINTER(struct ibv_pd, ibv_import_pd, context,
                    (struct ibv_context *context, uint32_t handle),
                    context, handle)
UNSUPPORTED_POINTER(struct ibv_mr, ibv_import_mr, pd->context,
                    (struct ibv_pd *pd, uint32_t handle), pd, handle)
UNSUPPORTED_POINTER(struct ibv_dm, ibv_import_dm, context,
                    (struct ibv_context *context, uint32_t handle),
                    context, handle)

FE_EXPORT void
ibv_unimport_pd(struct ibv_pd *pd)
{
    if (!fe_is_ours(pd->context)) {
        REAL_CALL(ibv_unimport_pd, (void) 0, pd);
    }
}

FE_EXPORT void
ibv_unimport_mr(struct ibv_mr *mr)
{
    if (!fe_is_ours(mr->context)) {
        REAL_CALL(ibv_unimport_mr, (void) 0, mr);
    }
}

FE_EXPORT void
ibv_unimport_dm(struct ibv_dm *dm)
{
    if (!fe_is_ours(dm->context)) {
        REAL_CALL(ibv_unimport_dm, (void) 0, dm);
    }
}

/* Enhanced connection establishment: options between NICs of one vendor.
 * librdmacm tries them for each connection, so a refusal gets no debug line,
 * and leaves errno alone. */
FE_EXPORT int
ibv_set_ece(struct ibv_qp *qp, struct ibv_ece *ece)
{
    return (fe_is_ours(qp->context)
            ? EOPNOTSUPP
            : REAL_CALL(ibv_set_ece, EOPNOTSUPP, qp, ece));
}

FE_EXPORT int
ibv_query_ece(struct ibv_qp *qp, struct ibv_ece *ece)
{
    if (!fe_is_ours(qp->context)) {
        return REAL_CALL(ibv_query_ece, EOPNOTSUPP, qp, ece);
    }
    memset(ece, 0, sizeof *ece);
    return EOPNOTSUPP;
}

/* No promise: only the last bytes of a message are last. */
FE_EXPORT int
ibv_query_qp_data_in_order(struct ibv_qp *qp, enum ibv_wr_opcode op,
                           uint32_t flags)
{
    return (fe_is_ours(qp->context)
            ? 0
            : REAL_CALL(ibv_query_qp_data_in_order, 0, qp, op, flags));
}
