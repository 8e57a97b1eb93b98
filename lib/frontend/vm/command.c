/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The command slot.
 *
 * The driver writes REQUEST and reads ERR at once.  If that is 0 and the
 * command has a response, the driver then waits up to 10 s for the interrupt.
 * QEMU holds the whole machine while a register access lasts, so a command
 * that has to wait for the agent shows 0 in ERR and is answered later.
 *
 * A signal ends the driver's wait, and it then forgets the command.  Ids are
 * leased ahead to keep that wait short, and vm_object_reclaim() removes what
 * was made in vain. */

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <sys/eventfd.h>

#include "frontend/vm/vm-private.h"

/* How long a command waits for the agent; less than the driver waits. */
#define TIMEOUT_MS 8000

#define TABLE(NAME) offsetof(struct vm_device, NAME)

static const struct command {
    /* One of these two: the second gets the object that the command names in
     * the table at offset 'table' of the device. */
    int (*run)(struct vm_device *);
    int (*run_on)(struct vm_object *);
    size_t table;

    bool responds;              /* The driver waits for a response. */

    /* For a command that may wait: takes the core's result, and frees the
     * object if it returns an error.  'undo' destroys what it has made. */
    int (*finish)(struct vm_object *, void *core, int error);
    int (*undo)(struct vm_object *);
} commands[ABI_N_OPCODES] = {
    [ABI_QUERY_PORT] = { vm_port_query, .responds = true },
    [ABI_QUERY_PKEY] = { vm_port_query_pkey, .responds = true },
    [ABI_CREATE_BIND] = { vm_port_bind },
    [ABI_DESTROY_BIND] = { vm_port_unbind },
    [ABI_CREATE_UC] = { vm_context_create, .responds = true },
    [ABI_DESTROY_UC] = { vm_context_destroy },
    [ABI_CREATE_PD] = { vm_pd_create, .responds = true },
    [ABI_DESTROY_PD] = { NULL, vm_pd_destroy, TABLE(pds) },
    [ABI_CREATE_MR] = { vm_mr_create, .responds = true,
                        .finish = vm_mr_finish, .undo = vm_mr_destroy },
    [ABI_DESTROY_MR] = { NULL, vm_mr_destroy, TABLE(mrs) },
    [ABI_CREATE_CQ] = { vm_cq_create, .responds = true,
                        .finish = vm_cq_finish, .undo = vm_cq_destroy },
    [ABI_DESTROY_CQ] = { NULL, vm_cq_destroy, TABLE(cqs) },
    [ABI_CREATE_QP] = { vm_qp_create, .responds = true,
                        .finish = vm_qp_finish, .undo = vm_qp_destroy },
    [ABI_MODIFY_QP] = { NULL, vm_qp_modify, TABLE(qps), .responds = true,
                        .finish = vm_qp_finish_modify },
    [ABI_QUERY_QP] = { NULL, vm_qp_query, TABLE(qps), .responds = true },
    [ABI_DESTROY_QP] = { NULL, vm_qp_destroy, TABLE(qps) },
    [ABI_CREATE_SRQ] = { vm_srq_create, .responds = true },
    [ABI_MODIFY_SRQ] = { NULL, vm_srq_modify, TABLE(srqs) },
    [ABI_QUERY_SRQ] = { NULL, vm_srq_query, TABLE(srqs), .responds = true },
    [ABI_DESTROY_SRQ] = { NULL, vm_srq_destroy, TABLE(srqs) },
};

/* Writes the response, which tells of 'error' if that is not 0, and interrupts
 * the guest.  Returns 0, or EFAULT if the slot is not mapped. */
static int
respond(struct vm_device *dev, int error)
{
    struct vm_request *request = &dev->request;
    struct abi_response *response = &request->response;

    if (request->made) {
        journal_note_object(request->made, true);
        request->made = NULL;
    }
    journal_note_device(dev);
    response->cookie = request->command.cookie;
    response->ack = error ? 0 : ABI_ACK | request->command.opcode;
    if (error) {
        response->error = error;
    }
    if (!guest_memory_write(&dev->memory.bus, dev->shared.response_slot,
                            response, sizeof *response)) {
        return EFAULT;
    }
    interrupt_respond(&dev->interrupts);
    return 0;
}

static void
op_done(struct control_op *op, int error, void *core)
{
    struct vm_request *request = LIST_ELEMENT(op, struct vm_request, op);
    struct vm_device *dev = LIST_ELEMENT(request, struct vm_device, request);

    request->core = core;
    request->error = error;
    /* Release: pairs with the acquire in is_done(). */
    atomic_store_explicit(&request->done, true, memory_order_release);
    vm_device_wake(dev);
}

static bool
is_done(const struct vm_request *request)
{
    return atomic_load_explicit(&request->done, memory_order_acquire);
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

/* Finishes the command that waits, if the core has ended its operation.
 * Returns the command's result, or EINPROGRESS. */
static int
try_finish(struct vm_request *request)
{
    const struct command *command = &commands[request->command.opcode];
    int error = EINPROGRESS;

    while (error == EINPROGRESS && is_done(request)) {
        struct vm_object *object = request->object;

        request->object = NULL;
        error = command->finish(object, request->core, request->error);
    }
    return error;
}

static void
log_failure(struct vm_device *dev, int error)
{
    if (error == EAGAIN) {
        vm_device_log(dev, "a command of the guest failed because the agent "
                      "does not answer; start ovs-pvrdmad");
    } else if (error == ENOMEM) {
        vm_device_log(dev, "a command of the guest failed at a limit; see the "
                      "port's options max-qp, max-cq and max-mr");
    }
}

/* Answers the command that waited, if its result has come. */
void
command_run(struct vm_device *dev)
{
    int error = dev->request.object ? try_finish(&dev->request) : EINPROGRESS;

    if (error != EINPROGRESS) {
        log_failure(dev, error);
        respond(dev, error);
    }
}

/* Abandons the command that waits, if there is one: the driver has given up on
 * it, or is gone. */
void
command_cancel(struct vm_device *dev)
{
    struct vm_request *request = &dev->request;
    struct vm_object *object = request->object;

    if (!object) {
        return;
    }
    control_cancel(dev->core, &request->op);
    while (!is_done(request)) {
        sched_yield();          /* The progress thread is about to end it. */
    }
    const struct command *command = &commands[request->command.opcode];
    request->object = NULL;
    if (!command->finish(object, request->core,
                         request->error ? ECANCELED : 0) && command->undo) {
        command->undo(object);
    }
}

/* Executes the command in the slot.  Returns the value for ERR. */
int
command_execute(struct vm_device *dev)
{
    struct vm_request *request = &dev->request;

    command_cancel(dev);
    if (!dev->active) {
        return ENODEV;
    }
    if (!guest_memory_read(&dev->memory.bus, dev->shared.command_slot,
                           &request->command, sizeof request->command)) {
        return EFAULT;
    }
    if (request->command.opcode >= ABI_N_OPCODES) {
        return EOPNOTSUPP;
    }
    memset(&request->response, 0, sizeof request->response);
    request->n_tries = 0;

    const struct command *command = &commands[request->command.opcode];
    int error = EOPNOTSUPP;
    if (command->run) {
        error = command->run(dev);
    } else if (command->run_on) {
        const struct vm_table *table = (void *) ((char *) dev
                                                 + command->table);
        struct vm_object *object = vm_table_get(table,
                                                request->command.handle);
        error = object ? command->run_on(object) : EINVAL;
    }
    if (error == EINPROGRESS) {
        error = try_finish(request);
    }
    if (command->responds) {
        /* Before version 20 the device chooses the QP numbers itself. */
        control_lease_ahead(dev->core,
                            dev->common_version >= ABI_VERSION_QP_HANDLE);
    }
    if (error == EINPROGRESS) {
        /* The late interrupt of a forgotten command may end the wait for this
         * one.  The driver must not take that command's response. */
        const struct abi_response none = { .ack = 0 };

        guest_memory_write(&dev->memory.bus, dev->shared.response_slot, &none,
                           sizeof none);
        return 0;
    }
    log_failure(dev, error);
    return error || !command->responds ? error : respond(dev, 0);
}

/* Leaves the command that waits, if there is one, to command_resume(). */
void
command_postpone(struct vm_device *dev)
{
    command_run(dev);
    dev->request.postponed = dev->request.object != NULL;
    command_cancel(dev);
}

/* Executes the command that a predecessor has left unanswered, if any. */
void
command_resume(struct vm_device *dev)
{
    if (dev->request.postponed) {
        dev->request.postponed = false;

        int error = command_execute(dev);
        if (error && dev->active) {
            respond(dev, error);
        }
    }
}

/* Makes 'original' again by 'create', and waits for the agent if need be.  The
 * guest is not told.  Returns 0 or a positive errno. */
int
command_replay(struct vm_device *dev, const struct abi_command *create,
               const struct vm_original *original)
{
    struct pollfd wake = { .fd = dev->wake_fd, .events = POLLIN };
    struct vm_request *request = &dev->request;
    eventfd_t unused = 0;

    request->command = *create;
    request->original = *original;

    /* The core ends each operation within TIMEOUT_MS. */
    int error = commands[create->opcode].run(dev);
    while (error == EINPROGRESS) {
        if (!is_done(request) && poll(&wake, 1, -1) > 0) {
            eventfd_read(wake.fd, &unused);
        }
        error = try_finish(request);
    }
    request->original = (struct vm_original) { .handle = 0 };
    request->made = NULL;
    return error;
}
