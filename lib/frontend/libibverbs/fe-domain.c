/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Protection domains, thread domains and parent domains. */

#include "frontend.h"

#include <stdlib.h>

#include "frontend/testing/inject.h"
#include "real.h"

FE_EXPORT struct ibv_pd *
ibv_alloc_pd(struct ibv_context *context)
{
    FE_VERB;
    struct fe_context *fc;
    struct fe_pd *pd;
    struct pd *core;
    int error;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_alloc_pd, fe_null(ENOSYS), context);
    }
    fc = fe_context(context);
    error = fe_context_adopt(context);
    error = error ? error : inject_call("ibv_alloc_pd");
    error = error ? error : fe_context_check_room(context, FE_PD);
    if (error) {
        return fe_null(error);
    }
    pd = calloc(1, sizeof *pd);
    if (!pd) {
        return fe_null(ENOMEM);
    }
    error = pd_alloc(fc->core, pd, &core);
    if (error) {
        free(pd);
        return fe_null(error);
    }
    pd->core = core;
    pd->ibv.context = context;
    pd->ibv.handle = fe_context_new_handle();
    fe_context_add(context, FE_PD, &pd->context_node);
    return &pd->ibv;
}

static void
unref_td(struct fe_td *td)
{
    if (td) {
        atomic_fetch_sub_explicit(&td->n_users, 1, memory_order_relaxed);
    }
}

static int
dealloc_parent_domain(struct fe_pd *pd)
{
    fe_pd_unref(pd->parent);
    unref_td(pd->td);
    free(pd);
    return 0;
}

/* Of parent domains, too. */
FE_EXPORT int
ibv_dealloc_pd(struct ibv_pd *ibv)
{
    FE_VERB;
    struct fe_pd *pd;
    int error;

    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_dealloc_pd, ENOSYS, ibv);
    }
    pd = fe_pd(ibv);
    if (fe_pd_is_inherited(pd)) {
        unref_td(pd->td);
        return 0;               /* It is the parent process's. */
    }
    error = inject_named_call("ibv_dealloc_pd");
    if (error) {
        return fe_error(error);
    }
    if (atomic_load_explicit(&pd->n_users, memory_order_relaxed)) {
        error = EBUSY;
    } else if (pd->parent) {
        return dealloc_parent_domain(pd);
    } else {
        error = pd_dealloc(pd->core);
    }
    if (error == EBUSY) {
        fe_explain(ibv->context, error, "ibv_dealloc_pd: the PD still has a "
                   "QP, SRQ, region, window, address handle or parent domain");
    }
    if (error) {
        return fe_error(error);
    }
    fe_context_remove(ibv->context, FE_PD, &pd->context_node);
    free(pd);
    return 0;
}

/* ibv_alloc_td().  What is in a thread domain is used by one thread at a time:
 * the core tries to keep such things apart from others'. */
struct ibv_td *
fe_td_alloc(struct ibv_context *context, struct ibv_td_init_attr *attr)
{
    FE_VERB;
    struct fe_td *td;

    if (attr->comp_mask) {
        return fe_null(fe_explain_lack(context, "options of thread domains"));
    }
    td = calloc(1, sizeof *td);
    if (!td) {
        return fe_null(ENOMEM);
    }
    td->ibv.context = context;
    td->id = fe_context_new_handle();
    return &td->ibv;
}

/* ibv_dealloc_td(). */
int
fe_td_dealloc(struct ibv_td *ibv)
{
    FE_VERB;
    struct fe_td *td = FE_CONTAINER(ibv, struct fe_td, ibv);

    if (atomic_load_explicit(&td->n_users, memory_order_relaxed)) {
        return fe_error(fe_explain(ibv->context, EBUSY, "ibv_dealloc_td: a "
                                   "parent domain still uses it"));
    }
    free(td);
    return 0;
}

/* ibv_alloc_parent_domain().  We take no allocators: our queues are none of
 * the program's memory. */
struct ibv_pd *
fe_parent_domain_alloc(struct ibv_context *context,
                       struct ibv_parent_domain_init_attr *attr)
{
    FE_VERB;
    struct fe_pd *pd, *parent;

    if (attr->comp_mask
        & ~(unsigned int) IBV_PARENT_DOMAIN_INIT_ATTR_PD_CONTEXT) {
        return fe_null(fe_explain_lack(context, "a program's allocators"));
    }
    if (!attr->pd || attr->pd->context != context || fe_pd(attr->pd)->parent
        || (attr->td && attr->td->context != context)) {
        return fe_null(fe_explain(context, EINVAL, "ibv_alloc_parent_domain: "
                                  "it needs a plain PD of this context"));
    }
    int error = fe_pd_adopt(attr->pd);
    if (error) {
        return fe_null(error);
    }
    pd = calloc(1, sizeof *pd);
    if (!pd) {
        return fe_null(ENOMEM);
    }
    parent = fe_pd(attr->pd);
    pd->ibv.context = context;
    pd->ibv.handle = attr->pd->handle;
    pd->core = parent->core;
    pd->parent = parent;
    list_init(&pd->context_node);
    fe_pd_ref(parent);
    if (attr->td) {
        pd->td = FE_CONTAINER(attr->td, struct fe_td, ibv);
        atomic_fetch_add_explicit(&pd->td->n_users, 1, memory_order_relaxed);
    }
    return &pd->ibv;
}
