/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Contexts: opening and closing a device.
 *
 * A context keeps lists of its objects, for the program that closes it with
 * objects left: a kernel would clean up behind it, so we do. */

#include "frontend.h"

#include <errno.h>
#include <stdlib.h>

#include "base/complain.h"
#include "frontend/testing/board.h"
#include "frontend/testing/checks.h"
#include "frontend/testing/inject.h"
#include "frontend/testing/opened.h"
#include "loop.h"
#include "real.h"

/* Puts the object whose 'node' it is on 'context''s list. */
void
fe_context_add(struct ibv_context *context, enum fe_kind kind,
               struct list *node)
{
    struct fe_context *fc = fe_context(context);

    pthread_mutex_lock(&fc->objects_lock);
    list_push_back(&fc->objects[kind], node);
    fc->n_objects[kind]++;
    pthread_mutex_unlock(&fc->objects_lock);
}

void
fe_context_remove(struct ibv_context *context, enum fe_kind kind,
                  struct list *node)
{
    struct fe_context *fc = fe_context(context);

    pthread_mutex_lock(&fc->objects_lock);
    list_remove(node);
    fc->n_objects[kind]--;
    pthread_mutex_unlock(&fc->objects_lock);
}

/* Returns ENOMEM if 'context' has as many objects of 'kind' as the device
 * reports, else 0.  The agent's quotas do that for the other kinds. */
int
fe_context_check_room(struct ibv_context *context, enum fe_kind kind)
{
    static const char *const names[FE_N_KINDS] = {
        [FE_SRQ] = "srq", [FE_CQ] = "cq", [FE_AH] = "ah", [FE_PD] = "pd",
    };
    struct fe_context *fc = fe_context(context);
    struct device_attr attr;

    device_get_attr(fc->core, &attr);
    pthread_mutex_lock(&fc->objects_lock);
    uint32_t n = fc->n_objects[kind];
    pthread_mutex_unlock(&fc->objects_lock);
    return n < fe_max_objects(&attr, kind) ? 0
           : fe_explain(context, ENOMEM, "the context has reached the "
                        "device's max_%s, %u", names[kind], n);
}

/* Returns a number for an object's 'handle' member, which programs print. */
uint32_t
fe_context_new_handle(void)
{
    static _Atomic uint32_t last;
    return atomic_fetch_add_explicit(&last, 1, memory_order_relaxed) + 1;
}

/* Returns the operations by which this process posts, polls and arms. */
const struct ibv_context_ops *
fe_get_queue_ops(void)
{
    static const struct ibv_context_ops usual_ops = {
        .poll_cq = fe_cq_poll,
        .req_notify_cq = fe_cq_arm,
        .post_send = fe_post_send,
        .post_recv = fe_post_recv,
        .post_srq_recv = fe_post_srq_recv,
    };

    return board_get() ? &tested_ops : &usual_ops;
}

static void
set_ops(struct verbs_context *verbs)
{
    struct ibv_context_ops *ops = &verbs->context.ops;

    fe_errno_init();
    *ops = *fe_get_queue_ops();
    ops->_compat_query_device = ibv_query_device;
    ops->_compat_query_port = ibv_query_port;
    ops->alloc_mw = fe_mw_alloc;
    ops->bind_mw = fe_mw_bind;
    ops->dealloc_mw = fe_mw_dealloc;

    /* Inline functions of <infiniband/verbs.h> answer EOPNOTSUPP for what
     * stays NULL. */
    verbs->sz = sizeof *verbs;
    verbs->query_port = fe_query_port;
    verbs->query_device_ex = fe_query_device;
    verbs->create_cq_ex = fe_cq_ex_create;
    verbs->modify_cq = fe_cq_modify;
    verbs->create_qp_ex = fe_qp_ex_create;
    verbs->create_srq_ex = fe_srq_ex_create;
    verbs->query_rt_values = fe_query_rt_values;
    verbs->alloc_td = fe_td_alloc;
    verbs->dealloc_td = fe_td_dealloc;
    verbs->alloc_parent_domain = fe_parent_domain_alloc;
}

FE_EXPORT struct ibv_context *
ibv_open_device(struct ibv_device *ibv)
{
    FE_VERB;
    struct fe_device *device;
    struct fe_context *fc;
    struct ibv_context *context;
    int error;

    if (!fe_device_is_ours(ibv)) {
        return REAL_CALL(ibv_open_device, fe_null(ENOSYS), ibv);
    }
    device = FE_CONTAINER(ibv, struct fe_device, ibv);
    opened_note(device->dir);
    error = inject_call("ibv_open_device");
    if (error) {
        return fe_null(error);
    }
    fc = calloc(1, sizeof *fc);
    if (!fc) {
        return fe_null(ENOMEM);
    }
    error = evqueue_init(&fc->async);
    if (error) {
        complain_resource(ibv->name, "open the device", error);
        goto free;
    }
    fe_async_source_init(&fc->port, NULL, NULL);
    pthread_mutex_init(&fc->adopt_lock, NULL);
    pthread_mutex_init(&fc->objects_lock, NULL);
    for (int i = 0; i < FE_N_KINDS; i++) {
        list_init(&fc->objects[i]);
    }

    context = &fc->verbs.context;
    context->device = ibv;
    context->cmd_fd = -1;
    context->async_fd = fc->async.fd;
    context->num_comp_vectors = 1;
    context->abi_compat = __VERBS_ABI_IS_EXTENDED;
    pthread_mutex_init(&context->mutex, NULL);
    set_ops(&fc->verbs);

    /* Last: events may come before it returns. */
    error = fe_session_open(device, fc);
    if (error) {
        goto uninit;
    }
    device_get_attr(fc->core, &fc->limits);
    fe_device_tell_guid(device, &fc->limits);
    return context;

uninit:
    pthread_mutex_destroy(&context->mutex);
    pthread_mutex_destroy(&fc->objects_lock);
    pthread_mutex_destroy(&fc->adopt_lock);
    evqueue_uninit(&fc->async);
free:
    free(fc);
    return fe_null(error);
}

/* Takes the first object of 'kind' out of the core and returns true, or
 * returns false if there is none.  Our part stays allocated, as libibverbs's
 * would: the program may still look at it. */
static bool
abandon_one(struct fe_context *fc, enum fe_kind kind)
{
    struct list *node = fc->objects[kind].next;

    if (node == &fc->objects[kind]) {
        return false;
    }
    list_remove(node);
    switch (kind) {
    case FE_QP:
        tested_forget_qp(LIST_ELEMENT(node, struct fe_qp, context_node));
        qp_destroy(LIST_ELEMENT(node, struct fe_qp, context_node)->core);
        break;
    case FE_SRQ:
        srq_destroy(LIST_ELEMENT(node, struct fe_srq, context_node)->core);
        break;
    case FE_MW:
        mw_dealloc(LIST_ELEMENT(node, struct fe_mw, context_node)->core);
        break;
    case FE_MR:
        checks_count_pinned(
            0, LIST_ELEMENT(node, struct fe_mr, context_node)->ibv.length);
        mr_dereg(LIST_ELEMENT(node, struct fe_mr, context_node)->core);
        break;
    case FE_CQ:
        cq_destroy(LIST_ELEMENT(node, struct fe_cq, context_node)->core);
        break;
    case FE_AH:
        ah_destroy(LIST_ELEMENT(node, struct fe_ah, context_node)->core);
        break;
    case FE_PD:
        pd_dealloc(LIST_ELEMENT(node, struct fe_pd, context_node)->core);
        break;
    case FE_N_KINDS:
        break;
    }
    return true;
}

FE_EXPORT int
ibv_close_device(struct ibv_context *context)
{
    FE_VERB;
    struct fe_context *fc;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_close_device, ENOSYS, context);
    }
    fc = fe_context(context);
    if (fe_context_is_inherited(fc)) {
        fe_context_disown(fc);
        free(fc);
        return 0;
    }
    for (int kind = 0; kind < FE_N_KINDS; kind++) {
        while (abandon_one(fc, kind)) {
            continue;
        }
    }
    loop_forget_all();
    fe_session_close(FE_CONTAINER(context->device, struct fe_device, ibv), fc);
    pthread_mutex_destroy(&context->mutex);
    pthread_mutex_destroy(&fc->objects_lock);
    pthread_mutex_destroy(&fc->adopt_lock);
    evqueue_uninit(&fc->async);
    free(fc);
    return 0;
}
