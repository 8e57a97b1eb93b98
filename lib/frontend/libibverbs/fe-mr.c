/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Memory regions. */

#include "frontend.h"

#include <stdlib.h>

#include "frontend/testing/checks.h"
#include "frontend/testing/inject.h"
#include "memory/populate.h"
#include "real.h"
#include "verbs/refusal.h"

/* The core's access flags are libibverbs's. */
#define CORE_ACCESS (IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_WRITE \
                     | IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_ATOMIC \
                     | IBV_ACCESS_MW_BIND | IBV_ACCESS_ZERO_BASED)
_Static_assert((int) ACCESS_LOCAL_WRITE == IBV_ACCESS_LOCAL_WRITE
               && (int) ACCESS_REMOTE_WRITE == IBV_ACCESS_REMOTE_WRITE
               && (int) ACCESS_REMOTE_READ == IBV_ACCESS_REMOTE_READ
               && (int) ACCESS_REMOTE_ATOMIC == IBV_ACCESS_REMOTE_ATOMIC
               && (int) ACCESS_MW_BIND == IBV_ACCESS_MW_BIND
               && (int) ACCESS_ZERO_BASED == IBV_ACCESS_ZERO_BASED,
               "access flags are the same");

/* Flags that may be given and change nothing: a hint, and those that every
 * device may pass over. */
#define IGNORED_ACCESS (IBV_ACCESS_HUGETLB | IBV_ACCESS_OPTIONAL_RANGE)

/* Returns 0 if a region may be registered with 'access', else an errno
 * value. */
static int
check_access(const struct ibv_context *context, uint32_t access)
{
    if (access & IBV_ACCESS_ON_DEMAND) {
        return fe_explain_lack(context, "IBV_ACCESS_ON_DEMAND");
    }
    if (access & ~(CORE_ACCESS | IGNORED_ACCESS)) {
        return fe_explain(context, EINVAL, "ibv_reg_mr: access %#x has an "
                          "unknown flag", access);
    }
    if (access & (IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_REMOTE_ATOMIC)
        && !(access & IBV_ACCESS_LOCAL_WRITE)) {
        return fe_explain(context, EINVAL, "ibv_reg_mr: remote writes and "
                          "atomic operations need IBV_ACCESS_LOCAL_WRITE");
    }
    return 0;
}

/* Faults in the 'length' bytes at 'addr' for 'access', as pinning would.
 * Returns 0, EFAULT or ENOMEM. */
static int
check_memory(void *addr, size_t length, uint32_t access)
{
    return length ? populate(addr, length, access & IBV_ACCESS_LOCAL_WRITE)
                  : 0;
}

/* Registers memory with the core, in the place of 'old' unless that is NULL:
 * see mr_replace().  Returns 0 or an errno value. */
static int
register_memory(struct ibv_pd *pd, void *addr, size_t length, uint64_t iova,
                uint32_t access, struct fe_mr *mr, struct mr *old,
                struct mr **corep)
{
    struct mr_extent extent = { addr, length };
    struct mr_args args = { .pd = fe_pd(pd)->core, .extents = &extent,
                            .n_extents = length != 0, .iova = iova,
                            .access = access & CORE_ACCESS, .aux = mr };
    int error;

    if ((uintptr_t) addr + length < (uintptr_t) addr || iova + length < iova) {
        return fe_explain(pd->context, EINVAL, "ibv_reg_mr: %zu bytes exceed "
                          "the address space", length);
    }
    if (length > mr->ibv.length && checks_pin(length - mr->ibv.length)) {
        return fe_explain(pd->context, ENOMEM, "ibv_reg_mr: the regions "
                          "exceed RLIMIT_MEMLOCK");
    }
    error = check_access(pd->context, access);
    if (!error) {
        error = check_memory(addr, length, access);
        if (error == ENOMEM) {
            refusal_report(fe_context(pd->context)->core, REFUSAL_MEMORY,
                           "cannot register a region whose pages do not fit "
                           "in memory; register less, or raise the cgroup's "
                           "memory.max");
        } else if (error) {
            fe_explain(pd->context, error, "ibv_reg_mr: not all of the %zu "
                       "bytes at %p are mapped and %s", length, addr,
                       access & IBV_ACCESS_LOCAL_WRITE ? "writable"
                                                       : "readable");
        }
    }
    return error ? error
           : old ? mr_replace(old, &args, corep)
           : mr_reg(args.pd, &extent, args.n_extents, iova, args.access, 0, mr,
                    corep);
}

/* Makes 'mr' be 'core'. */
static void
set_core(struct fe_mr *mr, struct mr *core, struct ibv_pd *pd, void *addr,
         size_t length, uint64_t iova, uint32_t access)
{
    checks_count_pinned(length, mr->ibv.length);
    mr->core = core;
    mr->iova = iova;
    mr->access = access;
    mr->ibv.pd = pd;
    mr->ibv.addr = addr;
    mr->ibv.length = length;
    mr->ibv.lkey = mr->ibv.rkey = core->key;
}

static struct ibv_mr *
reg_mr(struct ibv_pd *pd, void *addr, size_t length, uint64_t iova,
       uint32_t access)
{
    struct fe_mr *mr;
    struct mr *core;
    int error;

    error = fe_pd_adopt(pd);
    error = error ? error : inject_call("ibv_reg_mr");
    if (error) {
        return fe_null(error);
    }
    mr = calloc(1, sizeof *mr);
    if (!mr) {
        return fe_null(ENOMEM);
    }
    if (access & IBV_ACCESS_ZERO_BASED) {
        iova = 0;
    }
    error = register_memory(pd, addr, length, iova, access, mr, NULL, &core);
    if (error) {
        free(mr);
        return fe_null(error);
    }
    mr->ibv.context = pd->context;
    mr->ibv.handle = fe_context_new_handle();
    set_core(mr, core, pd, addr, length, iova, access);
    fe_pd_ref(fe_pd(pd));
    fe_context_add(pd->context, FE_MR, &mr->context_node);
    return &mr->ibv;
}

FE_EXPORT struct ibv_mr *
ibv_reg_mr(struct ibv_pd *pd, void *addr, size_t length, int access)
{
    FE_VERB;

    if (!fe_is_ours(pd->context)) {
        return REAL_CALL(ibv_reg_mr, fe_null(ENOSYS), pd, addr, length,
                         access);
    }
    return reg_mr(pd, addr, length, (uintptr_t) addr, access);
}

FE_EXPORT struct ibv_mr *
ibv_reg_mr_iova(struct ibv_pd *pd, void *addr, size_t length, uint64_t iova,
                int access)
{
    FE_VERB;

    if (!fe_is_ours(pd->context)) {
        return REAL_CALL(ibv_reg_mr_iova, fe_null(ENOSYS), pd, addr, length,
                         iova, access);
    }
    return reg_mr(pd, addr, length, iova, access);
}

FE_EXPORT struct ibv_mr *
ibv_reg_mr_iova2(struct ibv_pd *pd, void *addr, size_t length, uint64_t iova,
                 unsigned int access)
{
    FE_VERB;

    if (!fe_is_ours(pd->context)) {
        return REAL_CALL(ibv_reg_mr_iova2, fe_null(ENOSYS), pd, addr, length,
                         iova, access);
    }
    return reg_mr(pd, addr, length, iova, access);
}

/* Changes 'mr' by way of a new region, with the old key unless devices know
 * it.  On errors nothing has changed.  Returns 0 or an errno value. */
static int
rereg_mr(struct fe_mr *mr, uint32_t flags, struct ibv_pd *pd, void *addr,
         size_t length, uint32_t access)
{
    uint64_t iova = (uintptr_t) addr;
    struct mr *core;
    int error;

    if (!(flags & IBV_REREG_MR_CHANGE_TRANSLATION)) {
        addr = mr->ibv.addr;
        length = mr->ibv.length;
        iova = mr->iova;
    }
    if (!(flags & IBV_REREG_MR_CHANGE_PD)) {
        pd = mr->ibv.pd;
    }
    if (!(flags & IBV_REREG_MR_CHANGE_ACCESS)) {
        access = mr->access;
    }
    if (access & IBV_ACCESS_ZERO_BASED) {
        iova = 0;
    }

    error = device_usable(mr->core->pd->device) ? fe_pd_adopt(pd) : EIO;
    if (error) {
        return error;
    }
    error = register_memory(pd, addr, length, iova, access, mr, mr->core,
                            &core);
    if (error == EXDEV) {
        error = register_memory(pd, addr, length, iova, access, mr, NULL,
                                &core);
        if (!error) {
            error = mr_dereg(mr->core);
            if (error) {
                mr_dereg(core);
            }
        }
    }
    if (!error) {
        fe_pd_ref(fe_pd(pd));
        fe_pd_unref(fe_pd(mr->ibv.pd));
        set_core(mr, core, pd, addr, length, iova, access);
    }
    return error;
}

/* Is there sense in what ibv_rereg_mr() was given? */
static bool
rereg_is_valid(const struct ibv_mr *mr, uint32_t flags,
               const struct ibv_pd *pd, const void *addr, size_t length)
{
    return flags && !(flags & ~IBV_REREG_MR_FLAGS_SUPPORTED)
           && !(flags & IBV_REREG_MR_CHANGE_PD
                && (!pd || pd->context != mr->context))
           && !(flags & IBV_REREG_MR_CHANGE_TRANSLATION
                && (!addr || !length));
}

/* Returns 0, or an enum ibv_rereg_mr_err_code and errno: with both of those
 * that we give the region is what it was, and of use. */
FE_EXPORT int
ibv_rereg_mr(struct ibv_mr *ibv, int flags, struct ibv_pd *pd, void *addr,
             size_t length, int access)
{
    FE_VERB;
    int error;

    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_rereg_mr,
                         (fe_error(ENOSYS), IBV_REREG_MR_ERR_INPUT), ibv,
                         flags, pd, addr, length, access);
    }
    if (!rereg_is_valid(ibv, flags, pd, addr, length)) {
        fe_error(fe_explain(ibv->context, EINVAL, "ibv_rereg_mr: the flags "
                            "are 0 or unknown, or their PD or memory is "
                            "missing"));
        return IBV_REREG_MR_ERR_INPUT;
    }
    error = rereg_mr(fe_mr(ibv), flags, pd, addr, length, access);
    return fe_error(error) ? IBV_REREG_MR_ERR_CMD : 0;
}

FE_EXPORT int
ibv_dereg_mr(struct ibv_mr *ibv)
{
    FE_VERB;
    struct fe_mr *mr;
    int error;

    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_dereg_mr, ENOSYS, ibv);
    }
    if (!device_usable(fe_mr(ibv)->core->pd->device)) {
        return 0;               /* It is the parent process's. */
    }
    error = inject_named_call("ibv_dereg_mr");
    if (error) {
        return fe_error(error);
    }
    mr = fe_mr(ibv);
    error = mr_dereg(mr->core);
    if (error == EBUSY) {
        fe_explain(ibv->context, error, "ibv_dereg_mr: a window is still "
                   "bound to lkey %#x", ibv->lkey);
    }
    if (error) {
        return fe_error(error);
    }
    checks_count_pinned(0, ibv->length);
    fe_context_remove(ibv->context, FE_MR, &mr->context_node);
    fe_pd_unref(fe_pd(ibv->pd));
    free(mr);
    return 0;
}
