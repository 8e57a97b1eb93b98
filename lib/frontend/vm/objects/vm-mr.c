/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* User contexts, protection domains and memory regions.
 *
 * A key is valid only on QPs of its domain.  The DMA region and fast
 * registration name memory by bus address, so only the kernel's domains may
 * have them: a program writes its own work requests and could otherwise reach
 * all of the guest's memory. */

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "frontend/vm/vm-private.h"
#include "verbs/mr.h"
#include "verbs/wr.h"

#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE \
                | ACCESS_REMOTE_READ | ACCESS_REMOTE_ATOMIC)

/* What the core keeps for each page of a fast region, at most. */
#define BYTES_PER_PAGE 24

/* A region with shorter runs on average keeps its pages, which are found
 * without a search. */
#define MIN_RUN_PAGES 8

/* A context's handle is the index of its UAR page. */
int
vm_context_create(struct vm_device *dev)
{
    uint64_t page = dev->request.command.uar_pfn - dev->shared.uar_pfn;

    if (dev->version < ABI_VERSION_PFN64) {
        page = (uint32_t) page;
    }
    if (!page || page >= VM_N_UARS) {
        return command_refuse(dev, EINVAL, "page frame %#"PRIx64" is no "
                              "program's UAR page",
                              dev->request.command.uar_pfn);
    }
    /* The page may be marked already: a driver whose wait for the response is
     * interrupted frees it without a command. */
    dev->contexts[page] = true;
    dev->request.response.handle = page;
    return 0;
}

/* As vm_qp_reclaim(), for the objects of 'table' that 'context' owns. */
static void
reclaim_in(struct vm_table *table, uint32_t context,
           int (*destroy)(struct vm_object *))
{
    VM_TABLE_FOR_EACH (struct vm_object, object, table) {
        if (object->context == context) {
            destroy(object);
        }
    }
}

int
vm_context_destroy(struct vm_device *dev)
{
    uint32_t handle = dev->request.command.handle;

    if (!handle) {
        return command_refuse(dev, EINVAL, "context 0 is the kernel's");
    }
    if (command_check_context(dev, handle)) {
        return EINVAL;
    }
    reclaim_in(&dev->pds, handle, vm_pd_destroy);
    reclaim_in(&dev->cqs, handle, vm_cq_destroy);
    dev->contexts[handle] = false;
    return 0;
}

int
vm_pd_create(struct vm_device *dev)
{
    uint32_t context = dev->request.command.handle;

    if (command_check_context(dev, context)) {
        return EINVAL;
    }
    struct vm_pd *pd = vm_object_create(dev, &dev->pds, sizeof *pd, 0);
    if (!pd) {
        return ENOMEM;
    }
    int error = pd_alloc(dev->core, pd, &pd->core);
    if (error) {
        vm_object_destroy(&pd->up, &dev->pds);
        return error;
    }
    pd->up.context = context;
    dev->request.response.handle = pd->up.handle;
    return 0;
}

/* As vm_qp_reclaim(), for all objects of 'pd'. */
static void
reclaim_users(const struct vm_object *pd)
{
    vm_qp_reclaim(pd);
    VM_TABLE_FOR_EACH (struct vm_srq, srq, &pd->dev->srqs) {
        if (&srq->pd->up == pd) {
            vm_srq_destroy(&srq->up);
        }
    }
    VM_TABLE_FOR_EACH (struct vm_mr, mr, &pd->dev->mrs) {
        if (&mr->pd->up == pd) {
            vm_mr_destroy(&mr->up);
        }
    }
}

int
vm_pd_destroy(struct vm_object *object)
{
    struct pd *core = ((struct vm_pd *) object)->core;

    if (atomic_load(&core->n_users)) {
        reclaim_users(object);
    }
    int error = pd_dealloc(core);
    if (!error) {
        vm_object_destroy(object, &object->dev->pds);
    }
    return error;
}

/* The core checks the order of the saved runs, and that they cover 'mr'. */
static int
recall_runs(struct vm_mr *mr, uint32_t n_pages, struct mr_args *args)
{
    const struct vm_original *original = &mr->up.dev->request.original;

    if (n_pages > ABI_MAX_PAGES || original->runs[original->n_runs - 1].end
                                   != (uint64_t) n_pages * ABI_PAGE_SIZE) {
        return EINVAL;
    }
    mr->up.n_pages = n_pages;
    args->runs = original->runs;
    args->n_runs = original->n_runs;
    return vm_object_charge(&mr->up, args->n_runs * sizeof *args->runs);
}

/* Gives 'args' the pages of 'mr', or their runs.  Those are in '*runsp', which
 * the caller frees. */
static int
read_list(struct vm_mr *mr, const struct abi_create_mr *create,
          struct mr_args *args, struct mr_run **runsp)
{
    int error = vm_object_read_pages(&mr->up, create->directory,
                                     create->n_pages);
    if (error) {
        return error;
    }
    args->pages = mr->up.pages;
    args->n_pages = create->n_pages;

    size_t n = mr_find_runs(args->pages, args->n_pages, NULL);
    if (n <= args->n_pages / MIN_RUN_PAGES) {
        args->runs = *runsp = calloc(n + 1, sizeof **runsp);
        if (!*runsp) {
            return ENOMEM;
        }
        args->n_runs = mr_find_runs(args->pages, args->n_pages, *runsp);
    }
    return 0;
}

/* Completes '*args' from 'create', for 'mr'.  'runsp' is as for read_list().
 * Returns 0 or a positive errno. */
static int
describe_mr(struct vm_mr *mr, const struct abi_create_mr *create,
            struct mr_args *args, struct mr_run **runsp)
{
    struct vm_device *dev = mr->up.dev;

    if (!create->flags) {
        args->kind = MR_PAGES;
        args->iova = create->start;
        args->size = create->length;
        return dev->request.original.n_runs
               ? recall_runs(mr, create->n_pages, args)
               : read_list(mr, create, args, runsp);
    }
    if (mr->up.context) {
        return command_refuse(dev, EPERM, "a program's PD can have no DMA "
                              "region and no fast region");
    }
    if (create->flags == ABI_MR_DMA) {
        args->kind = MR_DMA;
        return 0;
    }
    if (create->flags != ABI_MR_FAST) {
        return command_refuse(dev, EINVAL, "its flags %#"PRIx32" are unknown",
                              create->flags);
    }
    args->kind = MR_FAST;
    args->n_pages = create->n_pages;
    return command_check_limit(dev, "the number of pages", create->n_pages,
                               ABI_MAX_FAST_PAGES)
           ? EINVAL
           : vm_object_charge(&mr->up, args->n_pages * BYTES_PER_PAGE);
}

int
vm_mr_create(struct vm_device *dev)
{
    const struct abi_create_mr *create = &dev->request.command.create_mr;
    struct vm_pd *pd = command_find(dev, &dev->pds, "PD", create->pd);

    if (!pd) {
        return EINVAL;
    }
    struct vm_mr *mr = vm_object_create(dev, &dev->mrs, sizeof *mr, 0);
    if (!mr) {
        return ENOMEM;
    }
    mr->pd = pd;
    mr->up.context = pd->up.context;

    /* The driver passes on flags that only concern the guest's kernel. */
    struct mr_args args = { .pd = pd->core, .bus = &dev->memory.bus,
                            .access = create->access & RIGHTS,
                            .key = dev->request.original.id, .aux = mr };
    struct mr_run *runs = NULL;
    int error = describe_mr(mr, create, &args, &runs);
    if (error) {
        return vm_mr_finish(&mr->up, NULL, error);
    }
    mr_reg_async(&args, command_defer(&mr->up));
    if (mr->up.pages) {
        vm_object_drop_pages(&mr->up,
                             runs ? args.n_runs * sizeof *runs
                                  : args.n_pages * sizeof *args.pages);
    }
    free(runs);
    return EINPROGRESS;
}

/* Returns why the core has found 'create' invalid. */
static const char *
explain_invalid(const struct abi_create_mr *create)
{
    return create->flags == ABI_MR_DMA
           ? "a DMA region can have no remote rights"
           : create->access & (ACCESS_REMOTE_WRITE | ACCESS_REMOTE_ATOMIC)
             && !(create->access & ACCESS_LOCAL_WRITE)
           ? "the right to remote writes needs that to local writes"
           : "its pages do not cover its start and length";
}

int
vm_mr_finish(struct vm_object *object, void *core, int error)
{
    struct vm_request *request = &object->dev->request;
    struct vm_mr *mr = (struct vm_mr *) object;

    if (error == EINVAL) {
        command_refuse(object->dev, error, "%s",
                       explain_invalid(&request->command.create_mr));
    }
    if (error) {
        vm_object_destroy(object, &object->dev->mrs);
        return error;
    }
    mr->core = core;
    mr->key = mr->core->key;
    if (request->command.create_mr.flags == ABI_MR_DMA && !mr->pd->dma_key
        && !request->original.handle) {
        mr->pd->dma_key = mr->key;
    }
    request->response.create_mr.handle = object->handle;
    request->response.create_mr.lkey = mr->key;
    request->response.create_mr.rkey = mr->key;
    return 0;
}

int
vm_mr_destroy(struct vm_object *object)
{
    struct vm_mr *mr = (struct vm_mr *) object;
    int error = mr_dereg(mr->core);

    if (!error) {
        if (mr->pd->dma_key == mr->key) {
            mr->pd->dma_key = 0;
        }
        vm_object_destroy(object, &object->dev->mrs);
    }
    return error;
}
