/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The command that is being executed: how a handler refuses it, or lets it
 * wait for the agent.  objects/command.c runs the handlers. */

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "frontend/vm/vm-private.h"

/* How long a command waits for the agent; less than the driver waits. */
#define TIMEOUT_MS 8000

/* Notes why the current command fails with 'error', unless it has a cause
 * already.  Returns 'error'. */
int
command_refuse(struct vm_device *dev, int error, const char *format, ...)
{
    char *cause = dev->request.cause;
    va_list args;

    if (!cause[0]) {
        va_start(args, format);
        vsnprintf(cause, sizeof dev->request.cause, format, args);
        va_end(args);
    }
    return error;
}

/* Each of these checks returns 0, or refuses the command with EINVAL. */

int
command_check_limit(struct vm_device *dev, const char *name, uint32_t value,
                    uint32_t limit)
{
    return value <= limit ? 0
           : command_refuse(dev, EINVAL, "%s is %"PRIu32", and can be at most "
                            "%"PRIu32, name, value, limit);
}

int
command_check_pages(struct vm_device *dev, uint64_t n_given, uint64_t n_needed)
{
    return n_given >= n_needed ? 0
           : command_refuse(dev, EINVAL, "its ring needs %"PRIu64" pages, and "
                            "the guest gives %"PRIu64, n_needed, n_given);
}

/* 0 is the kernel's context, which always exists. */
int
command_check_context(struct vm_device *dev, uint32_t context)
{
    return !context || (context < VM_N_UARS && dev->contexts[context]) ? 0
           : command_refuse(dev, EINVAL, "there is no context %"PRIu32,
                            context);
}

/* Returns the object with 'handle' in 'table', whose objects are of 'kind'.
 * If there is none, refuses the command and returns NULL. */
void *
command_find(struct vm_device *dev, const struct vm_table *table,
             const char *kind, uint32_t handle)
{
    void *object = vm_table_get(table, handle);

    if (!object) {
        command_refuse(dev, EINVAL, "there is no %s with handle %"PRIu32, kind,
                       handle);
    }
    return object;
}

static void
op_done(struct control_op *op, int error, void *core)
{
    struct vm_request *request = LIST_ELEMENT(op, struct vm_request, op);
    struct vm_device *dev = LIST_ELEMENT(request, struct vm_device, request);

    request->core = core;
    request->error = error;
    /* Release: pairs with the acquire in command.c's is_done(). */
    atomic_store_explicit(&request->done, true, memory_order_release);
    vm_device_wake(dev);
}

/* Lets the current command wait for the core's part of 'object'.  Returns the
 * operation to pass to the core. */
struct control_op *
command_defer(struct vm_object *object)
{
    struct vm_request *request = &object->dev->request;

    request->object = object;
    request->op = (struct control_op) { .done = op_done,
                                        .timeout_ms = TIMEOUT_MS };
    atomic_store(&request->done, false);
    return &request->op;
}
